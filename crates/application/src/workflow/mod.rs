//! The workflow of an Application: its steps, their execution, and the state of a run.

pub(crate) mod builtin;
pub(crate) mod condition;
pub(crate) mod context;
pub(crate) mod control;
mod cue_step;
mod deadline;
mod delivery;
pub mod execute;
mod providers;
pub(crate) mod secrecy;
mod state;
mod steps;
pub(crate) mod taint;
pub(crate) mod upgrade;

pub(crate) use delivery::environment;
pub(crate) use state::duration;
pub use state::{Phase, Reason, Run, RunPhase, StepOutcome, StepState, backoff};
pub(crate) use steps::recorded_plan;
pub use steps::{Mode, Plan, Step, plan};
