//! The kinds of `core.oam.dev`: CRDs, well-known names, and typed views of specs and statuses.

pub(crate) mod auto_rollback;
pub mod compression;
pub(crate) mod confinement;
pub(crate) mod crd;
pub(crate) mod cron_job;
pub(crate) mod digest;
pub(crate) mod error;
pub(crate) mod expression;
pub(crate) mod field;
pub(crate) mod hold;
pub mod kinds;
mod long_window;
pub(crate) mod metadata;
pub mod names;
pub(crate) mod pod;
pub mod revision;
pub(crate) mod roles;
pub(crate) mod rollbacks;
pub(crate) mod rollouts;
pub(crate) mod runs;
pub(crate) mod secret;
pub(crate) mod semantics;
pub mod spec;
pub mod status;
pub(crate) mod suggestion;
pub(crate) mod values;
pub(crate) mod view;
