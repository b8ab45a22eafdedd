//! Building blocks for controllers: the runner, status conditions, metrics, admission requests and parameter schemas.
#![cfg_attr(not(test), deny(clippy::disallowed_methods))]

pub mod admission;
mod confinement;
pub mod conflict;
mod controller;
pub mod crds;
mod decisions;
mod error;
pub mod expression;
mod handle;
pub mod json_schema;
mod live;
pub mod metrics;
mod pages;
mod principal;
pub mod runner;
mod sealing;
mod semantics;
pub mod status;
mod synced;
mod typed;
mod worker;

/// Items that other crates of this workspace need. They may change in any release.
#[doc(hidden)]
pub mod internal {
    /// The record that a tenant member has written an object.
    pub mod confinement {
        pub use crate::confinement::{
            Author, BY_NAMESPACE, CONFINED, CONFINED_BECAUSE, UNCONFINE, UNRECORDED, confining_patch, is_confined,
            record, require, warning,
        };
    }
    /// The framework for writing controllers.
    pub mod controller {
        pub use crate::conflict::{WriteError, retry_on_conflict};
        pub use crate::controller::{Controller, is_declared_change, start};
        pub use crate::error::{Error, ignore_gone, is_race, is_transient};
        pub use crate::handle::Handle;
        pub use crate::live::Live;
    }
    /// The log of the rows of decision tables that have applied.
    pub mod decisions {
        pub use crate::decisions::{TARGET, note};
    }
    /// The identity with which a parent acts.
    pub mod principal {
        pub use crate::principal::{Claims, Principal, TENANT_USERS};
    }
    /// The key that seals copies of Secret values.
    pub mod sealing {
        pub use crate::sealing::{key, set_namespace, visible_keys};
    }
    /// Conversions between dynamic objects and structs.
    pub mod typed {
        pub use crate::typed::{Invalid, Raw, compare, read, write};
    }
    pub use crate::pages::{for_each_listed, for_each_served};
    pub use crate::semantics::{Semantics, UnknownSemantics};
    pub use crate::worker::{release_worker, resync_after};
}
