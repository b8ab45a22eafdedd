//! Runs the controllers of the `tenancy` and `application` crates against a cluster.
//!
//! * [`run`], [`Manager`], [`Options`]: startup;
//! * [`admission`]: the admission chain, AdmissionReviews and webhook configurations;
//! * [`webhook`], [`certificates`], [`probes`], [`election`]: the parts of a standalone manager.
//!
//! The other modules are re-exports that keep released paths working.
#![cfg_attr(not(test), deny(clippy::disallowed_methods))]

pub mod admission;
mod boundary;
pub mod certificates;
pub mod election;
mod error;
mod families;
pub mod probes;
mod reexports;
#[doc(hidden)]
pub mod retention;
mod semantics;
pub mod webhook;
mod wiring;

pub use admission::Admission;
#[doc(hidden)]
pub use boundary::application_inputs;
pub use error::Error;
pub use families::Families;
pub use reexports::*;
#[doc(hidden)]
pub use semantics::permission_changes;
pub use wiring::{Manager, Options, install_crds, run};
