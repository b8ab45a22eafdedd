//! Component, trait, policy and workflow step definitions: lookup, revisions and the built-in library.

pub mod catalog;
pub(crate) mod kind;
pub mod library;
pub(crate) mod revisions;
