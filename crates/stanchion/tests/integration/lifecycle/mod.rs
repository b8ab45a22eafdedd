//! The manager under failures and partial installations, and upgrades from earlier releases and Kubernetes versions.

mod failures;
mod installation;
mod namespaces;
pub mod process;
mod release_0_3;
mod release_0_4;
mod release_outputs;
mod releases;
mod simulated;
mod step_outputs;
pub mod support;
mod upgrades;
mod versions;
mod write_errors;
