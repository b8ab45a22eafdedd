//! The controllers of workloads: ReplicaSets, ReplicationControllers, Deployments, StatefulSets and DaemonSets.
//!
//! The rules are pure functions of objects and the time. A thin layer beside them reads and writes.

mod batches;
pub(crate) mod claim;
pub(crate) mod conditions;
pub(crate) mod daemonset;
pub(crate) mod deployment;
mod hash;
mod meta;
pub(crate) mod owned;
mod pods;
mod ranking;
pub(crate) mod replicaset;
mod revisions;
mod share;
pub(crate) mod statefulset;
