//! The clusters into which applications deploy: which there are, how they are reached, and whether they are.
//!
//! * [`Access`]: the Secret of a cluster, in the format of KubeVela's cluster-gateway;
//! * [`Circuit`]: the circuit breaker of a cluster;
//! * [`Remote`]: a cluster behind a circuit breaker, so that an unreachable one delays only itself;
//! * [`Fleet`]: all of them, kept up to date;
//! * [`records`]: the tracker entries of a cluster.

mod access;
pub mod actor;
pub(crate) mod boundary;
mod circuit;
mod fleet;
pub(crate) mod journal;
mod observed;
pub mod records;
mod remote;
pub(crate) mod restrictions;
mod server_version;
mod stall;

pub use access::{Access, Credential, Route, former_names, names};
pub use circuit::Circuit;
pub use fleet::{ClusterEvent, Connector, Fleet, Site};
pub use remote::Remote;
