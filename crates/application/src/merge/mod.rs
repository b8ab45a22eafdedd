//! Compares and merges manifests with live objects. Nothing here performs I/O.

pub(crate) mod foreign;
mod last_applied;
mod list_order;
pub(crate) mod normalize;
pub(crate) mod placeholders;
mod repeated;
pub mod three_way;
