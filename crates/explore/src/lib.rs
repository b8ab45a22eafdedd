//! Finds the crash or stale cache that breaks an operator, after the method of Sieve (OSDI 2022).
//!
//! [`explore`] records undisturbed runs of a [`Scenario`], plans perturbations from them, and compares each perturbed
//! run with them. Every run has its own thread, in-memory server and operator process.
//!
//! Each module imports only those after it: `search`, `project`, `checks`, `verdict`, `report`, `replay`, `reference`,
//! `probe`, `shortcoming`, `evidence`, `priority`, `plan`, `run`, `recording`, `pool`, `judgement`, `custody`, `rig`,
//! `invariant`, `differences`, `leaks`, `inputs`, `workloads`, `generate`, `perturbation`, `scenario`, `tool`,
//! `deadline`, `edit`, [`traces`] and [`state`]; any of them may read the settings in `checks`.
//! This crate is internal.

mod checks;
mod custody;
mod deadline;
mod differences;
mod edit;
mod error;
mod evidence;
mod generate;
mod inputs;
mod invariant;
mod judgement;
mod leaks;
mod observations;
mod perturbation;
mod plan;
mod pool;
mod priority;
mod probe;
mod project;
mod recording;
mod reference;
mod replay;
mod report;
mod rig;
mod run;
mod scenario;
mod search;
mod shortcoming;
pub mod state;
mod tool;
pub mod traces;
mod verdict;
mod workloads;

#[doc(hidden)]
pub use checks::{Checks, ExtraFault, Oracle, parse_name};
pub use error::Error;
pub use replay::Replay;
pub use report::{Finding, Report};
pub use rig::Environment;
pub use scenario::{Scenario, Step, Timing};
pub use search::{Options, Scope, explore};
#[doc(hidden)]
pub use search::{Parallelism, investigate};
#[doc(hidden)]
pub use verdict::{Coverage, Doubt, Limit, Outcome, Verdict};
