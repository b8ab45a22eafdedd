//! Runs the controllers of the `tenancy` and `application` crates against a cluster.
//!
//! * [`run`], [`Manager`], [`Options`]: startup;
//! * [`admission`]: the admission chain, AdmissionReviews and webhook configurations.
//!
//! The other modules are re-exports that keep released paths working.

pub mod admission;
mod reexports;
mod wiring;

pub use admission::Admission;
pub use reexports::*;
pub use wiring::{Manager, Options, run};
