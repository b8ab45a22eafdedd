//! Building blocks for controllers: the runner, status conditions, metrics, admission requests and parameter schemas.
#![cfg_attr(not(test), deny(clippy::disallowed_methods))]

pub mod admission;
mod confinement;
pub mod crds;
pub mod expression;
pub mod json_schema;
pub mod metrics;
pub mod runner;
mod sealing;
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
            Author, CONFINED, CONFINED_BECAUSE, UNCONFINE, UNRECORDED, confining_patch, is_confined, record, require,
            warning,
        };
    }
    /// The key that seals copies of Secret values.
    pub mod sealing {
        pub use crate::sealing::{key, set_namespace, visible_keys};
    }
    /// Conversions between dynamic objects and structs.
    pub mod typed {
        pub use crate::typed::{Invalid, Raw, compare, read, write};
    }
    pub use crate::worker::{release_worker, resync_after};
}
