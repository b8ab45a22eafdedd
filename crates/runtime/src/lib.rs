//! Building blocks for controllers: the runner, status conditions, metrics, admission requests and parameter schemas.

pub mod admission;
pub mod crds;
pub mod expression;
pub mod json_schema;
pub mod metrics;
pub mod runner;
pub mod status;
mod synced;
