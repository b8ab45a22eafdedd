//! Tenants: their owners, namespaces, rules and generated objects.

mod bindings;
pub(crate) mod controller;
mod execute;
pub(crate) mod fairness;
pub(crate) mod identity;
pub(crate) mod keys;
mod limits;
pub(crate) mod metadata;
pub(crate) mod narrowing;
pub(crate) mod owners;
mod plan;
pub(crate) mod provisioner;
pub mod roles;
pub(crate) mod rule_status;
pub(crate) mod summaries;
pub(crate) mod volumes;
