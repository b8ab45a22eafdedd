//! Finds the crash or stale cache that breaks an operator, after the method of Sieve (OSDI 2022).
//!
//! [`explore`] records undisturbed runs of a [`Scenario`], plans perturbations from them, and compares each perturbed
//! run with them. Every run has its own thread, in-memory server and operator process.
//!
//! Each module imports only those after it: `search`, `report`, `replay`, `reference`, `plan`, `run`, `rig`,
//! `perturbation`, `scenario`, [`traces`] and [`state`]. This crate is internal.

mod error;
mod perturbation;
mod plan;
mod reference;
mod replay;
mod report;
mod rig;
mod run;
mod scenario;
mod search;
pub mod state;
pub mod traces;

pub use error::Error;
pub use replay::Replay;
pub use report::{Finding, Report};
pub use rig::Environment;
pub use scenario::{Scenario, Step, Timing};
pub use search::{Options, Scope, explore};
