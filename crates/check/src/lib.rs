//! Offline validation of manifests.
//!
//! [`input::read`] turns files into manifests, [`validate`] sends each one to an API server in this process, and
//! [`report`] formats the findings. The crate has no validation rules for objects of its own, and opens no socket.

mod assumptions;
mod breaking;
mod finding;
pub mod input;
mod node_ports;
mod parallel;
mod platform;
pub mod report;
mod sandbox;
mod unserved;
mod upgrade;
mod validate;
mod versions;
mod worker;

pub use finding::{Finding, Outcome, Severity};
pub use sandbox::StartError;
pub use validate::{Options, validate};

/// Items for the command line. They are not part of the released API.
#[doc(hidden)]
pub mod internal {
    pub use crate::validate::validate_for_requested_version;
    pub use crate::versions::{Comparison, compare};
    pub use crate::worker::{WorkerError, serve};
}
