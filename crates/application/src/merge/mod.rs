//! Compares and merges manifests with live objects. Nothing here performs I/O.

mod ambiguities;
pub(crate) mod foreign;
pub(crate) mod irreversible;
mod last_applied;
mod list_order;
pub(crate) mod normalize;
pub(crate) mod placeholders;
pub mod three_way;
