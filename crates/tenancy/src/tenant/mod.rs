//! Tenants, their namespaces and the roles of their owners.

pub(crate) mod controller;
pub(crate) mod fairness;
pub mod index;
pub mod roles;
