//! The controllers of a Kubernetes control plane, which run inside the server and behave as `kube-controller-manager`'s.
//!
//! In [`Controller::new`], a [`Controller`] declares its caches and the keys that their changes queue. [`start`] opens
//! each cache once, waits until it has synced, and passes the keys to [`Controller::sync`] through the shared runner. That
//! backs off after failures, and holds a key until the caches show its writes.
//!
//! ```
//! use apiserver::{Options, Server};
//! use controllers::{Context, Settings, start};
//! use std::sync::Arc;
//!
//! # tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap().block_on(async {
//! let store = Arc::new(store::Embedded::in_memory(store::Options::default()));
//! let server = Server::new(store, Options::default()).await.unwrap();
//! let context = Context::new(server, Settings::default());
//! let running = start(&context, |name| name == "serviceaccount-controller");
//! drop(running); // ends them
//! # });
//! ```
//!
//! A controller changes objects through API requests like any other client, but without a socket. Its rules for
//! creation, deletion and status are functions without I/O.
#![cfg_attr(not(test), deny(clippy::disallowed_methods))]

mod autoscaler;
mod batch;
mod bootstrap_tokens;
mod caches;
mod certificates;
mod context;
mod controller;
mod cronjob;
mod disruption;
mod fit;
mod garbage;
mod in_process;
mod job;
mod namespaces;
mod nodes;
mod pod_control;
mod pods;
mod policy_status;
mod quota;
mod registry;
mod root_ca;
mod runner;
mod selectors;
mod service_accounts;
mod service_cidrs;
mod services;
mod simulated;
mod storage_migration;
mod stored;
mod tokens;
mod ttl;
mod volumes;
mod workloads;
mod writes;

pub use certificates::{Authority, AuthorityError};
pub use context::{Context, Settings};
pub use controller::{Controller, Wiring, controller_of};
pub use in_process::InProcess;
pub use registry::{Area, Entry, REGISTRY};
pub use runner::{Running, start};
pub use simulated::Simulated;

/// Items that only the other crates of Stanchion use. They can change in any release.
#[doc(hidden)]
pub mod internal {
    pub use crate::autoscaler::AutoscalerSettings;
    pub use crate::nodes::{NodeSettings, PodRange, PodRangeError};
    pub use crate::registry::{ADD_ON_CONTROLLERS, NODE_CONTROLLERS, SIMULATED_METRICS};
    pub use crate::simulated::{KubeletEvents, KubeletMode};
}
