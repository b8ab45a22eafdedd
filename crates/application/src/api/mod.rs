//! The kinds of `core.oam.dev`: CRDs, well-known names, and typed views of specs and statuses.

pub mod compression;
pub(crate) mod digest;
pub(crate) mod expression;
pub(crate) mod field;
pub mod kinds;
pub mod names;
pub mod revision;
pub mod spec;
pub mod status;
