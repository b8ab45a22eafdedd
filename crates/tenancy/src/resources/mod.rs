//! The `resources` blocks of replications and permit templates: parsing, loading references and rendering.

pub mod block;
pub(crate) mod boundary;
pub mod condition;
pub(crate) mod executor;
pub mod identity;
pub(crate) mod inventory;
pub mod load;
pub(crate) mod pages;
pub mod render;
pub(crate) mod territory;
