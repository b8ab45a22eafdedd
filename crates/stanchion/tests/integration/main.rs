//! Integration tests of `stanchion`, in one executable so that they link once and run in parallel.

#![allow(clippy::unwrap_used, reason = "a panic in a helper fails the test")]

mod application_reports;
mod applications;
mod attacks;
mod audit;
mod builtin_versions;
mod check;
mod check_schemas;
mod cli;
mod clusters;
mod connections;
mod crash;
mod envtest;
mod etcd;
mod golden;
mod hostile;
mod identity;
mod kills;
mod kubeconfig;
mod lifecycle;
mod manager;
mod operations;
mod ownership;
mod packaging;
mod permit;
mod pod_limit;
mod reference;
mod repositories;
mod semantics;
mod slow_watchers;
mod soak;
mod tenant;
mod trace_command;
mod tracing;
mod transfer;
mod unreadable;
mod version_rules;
mod webhooks;
