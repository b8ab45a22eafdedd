//! The controller for KubeVela's kinds.
//!
//! [`Controller`] reconciles an Application in stages:
//!
//! 1. resolve its [`definition`]s and each [`policy`];
//! 2. [`render`] components into objects;
//! 3. run the [`workflow`];
//! 4. [`dispatch`] the objects, recording each in a [`tracker`] first, and correct drift (state-keep);
//! 5. assess [`health`];
//! 6. collect garbage ([`gc`]).
//!
//! [`api`] has the kinds, and [`multicluster`] the connections to managed clusters.
//!
//! A module imports only those before it in this order: `cue_template`, `egress`, `api`, `merge`, `policy`, `tracker`,
//! `multicluster`, `render`, `definition`, `dispatch`, `gc`, `helm`, `health`, `workflow`, `version`, `ops`, `admission`,
//! `controller`.
#![cfg_attr(not(test), deny(clippy::disallowed_methods))]

pub mod admission;
pub mod api;
mod controller;
mod cue_template;
pub mod definition;
pub mod dispatch;
pub mod egress;
pub mod gc;
pub mod health;
mod helm;
mod merge;
pub mod multicluster;
pub mod ops;
pub mod policy;
pub mod render;
pub mod tracker;
mod version;
pub mod workflow;

pub use controller::{Controller, Options};

/// Items that only the other crates of Stanchion use. They can change in any release.
#[doc(hidden)]
pub mod internal {
    pub use crate::admission::validation::validate_with_warnings;
    pub use crate::api::error::Error as AdmissionError;
    pub use crate::api::semantics::{ConflictingSemantics, Semantics};
    pub use crate::api::suggestion::did_you_mean;
    pub use crate::merge::three_way::merge_as_kubectl;

    /// The operations that the command line and the console share.
    pub mod operations {
        pub use crate::ops::applications::Applications;
        pub use crate::ops::error::OperationError as Error;
        pub use crate::ops::losses::Command;
        pub use crate::ops::ownership::reclaim_restored_spec;
        pub use crate::ops::pause::{pause, unpause};
        pub use crate::ops::rollback::RollbackRequest;
        pub use crate::ops::seen::Seen;
        pub use crate::ops::summary::{service_health, summary};
        pub use crate::ops::wait::{Awaited, Verdict};
    }

    /// Objects that the deletion guard holds.
    pub mod held {
        pub use crate::ops::held::{Held, decide, list};
        pub use crate::tracker::held::Hold;
    }

    /// Rendering with the properties that have no effect.
    pub mod review {
        pub use crate::ops::review::{Review, UnknownProperty, Updates};
    }

    /// The Applications that `--semantics 0.5` would change.
    pub mod semantics {
        pub use crate::ops::semantics::{Comparison, compare};
    }

    /// The settings for `helmchart` components.
    pub mod helm {
        pub use crate::helm::{Settings, Substitute, configure, loses_last_line, substitute};
    }

    pub use crate::admission::confinement::Author;
    pub use crate::api::roles::apply as apply_roles;
    pub use crate::multicluster::boundary::{ALLOWED_CLUSTERS, Boundary, Limits, Tenant};
    pub use crate::multicluster::restrictions::{ReferenceScope, ResourceTypes, Restrictions};

    /// Admission for the record that confines an Application.
    pub mod confinement {
        pub use crate::admission::confinement::{concerns, executed_kinds, mutate, validate, warnings};
        pub use crate::helm::{ValuesReference, declared_values, values_references};
    }
}
