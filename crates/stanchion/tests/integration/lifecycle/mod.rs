//! The manager under failures and partial installations, and upgrades from earlier releases and Kubernetes versions.

mod failures;
mod installation;
mod releases;
mod simulated;
mod support;
mod versions;
