//! Integration tests of `manager`, in one executable so that they link once and run in parallel.

#![allow(clippy::unwrap_used, reason = "a panic in a helper fails the test")]

mod applications;
mod clusters;
mod common;
mod cost;
mod fairness;
mod generated_values;
mod handovers;
mod hostile;
mod inventory_model;
mod late_restores;
mod mounts;
mod moves;
mod namespaces;
mod owners;
mod permit_endings;
mod permit_model;
mod permits;
mod pools;
mod removals;
mod replicas;
mod replications;
mod restored_merges;
mod restores;
mod retention;
mod several_parents;
mod tables;
mod unapplied_orphans;
mod velero;
mod withdrawals;
