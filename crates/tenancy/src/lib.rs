//! Controllers and admission for Capsule's kinds.
//!
//! * [`api`]: the kinds and their CRDs;
//! * [`tenant`], [`replication`], [`permit`]: one directory per controller;
//! * `quota`: limits that several namespaces share;
//! * `pool`: capacity that namespaces claim;
//! * [`resources`]: the `resources` blocks that replications and permits share;
//! * `trust`: which content may act with the manager's permissions;
//! * [`admission`]: defaults, validation and the protection of managed objects.
//!
//! A module imports only those before it in this order: `api`, `index`, `generated`, `resources`, `trust`, `shared`, `status`,
//! `quota`, `pool`, `limits`, `tenant`, `replication`, `permit`, `abandoned`, `admission`, `controllers`.
#![cfg_attr(not(test), deny(clippy::disallowed_methods))]

mod abandoned;
pub mod admission;
pub mod api;
mod controllers;
mod generated;
pub mod index;
mod limits;
mod metrics;
mod misplaced;
pub mod ops;
pub mod permit;
mod pool;
mod quota;
mod relabel;
pub mod replication;
pub mod resources;
mod shared;
mod status;
pub mod tenant;
mod trust;

pub use controllers::{Controllers, Options};

/// Items that only the other crates of Stanchion use. They can change in any release.
#[doc(hidden)]
pub mod internal {
    pub use crate::admission::boundary::Boundary;
    pub use crate::admission::namespaces::restoration_warning;
    pub use crate::admission::quota::webhooks::QuotaWebhooks;
    pub use crate::admission::rejection::Rejection;
    pub use crate::admission::specs::validate_tenant;
    pub use crate::admission::unmanaged::Unmanaged;
    pub use crate::api::custom_quota::validate as validate_custom_quota;
    pub use crate::api::labels::FORMER_TENANT;
    pub use crate::pool::spec::validate as validate_pool_or_claim;
    pub use crate::replication::inventory::Limits as InventoryLimits;
    pub use crate::tenant::narrowing::{SCOPE_DIGEST, scope_digest};
    pub use crate::trust::family::{Family, ValuesSource};
    pub use crate::trust::marks::has_had_tenant;

    /// The operations that the command line and the console share.
    pub mod ops {
        pub use crate::api::PERMITS;
        pub use crate::api::labels::CORDONED;
        pub use crate::ops::directory::directory;
        pub use crate::ops::overview::overview;
        pub use crate::ops::part::Part;
        pub use crate::ops::permits::change::{BlockPolicy, Change, Effect};
        pub use crate::ops::permits::decision::{Reviewed, Verdict, approve_digest, decide, transition};
        pub use crate::ops::permits::request::{check_parameters, is_unrenderable, withdraw};
        pub use crate::ops::permits::review::{Review, Secrets, review};
        pub use crate::ops::permits::summary::{Summary, summary};
        pub use crate::ops::permits::templates::{Approvals, Parameter, TemplateSummary, Templates, templates};
        pub use crate::ops::quota::{Amount, Quota, ResourceUsage};
        pub use crate::ops::trust::{TrustedInput, TrustedInputs, trusted_inputs};
        pub use crate::ops::usage::{Usage, usage};
        pub use crate::permit::render::missing_parameter;
    }
}
