//! ResourcePools and ResourcePoolClaims. An administrator offers capacity, namespaces claim parts of it, and ordinary
//! ResourceQuotas enforce the result.
//!
//! The grants in a pool's status are the only record. A ResourceQuota is raised after its grant is stored, and a grant is
//! removed after its ResourceQuota is lowered. A crash between any two writes therefore cannot overdraw the pool.

pub(crate) mod allocation;
mod claims;
pub(crate) mod controller;
mod metrics;
pub(crate) mod overlap;
mod plan;
mod restores;
pub(crate) mod spec;
pub(crate) mod status;
