//! Component, trait, policy and workflow step definitions: lookup, revisions and the built-in library.

pub mod catalog;
pub(crate) mod declared;
mod error;
pub mod file;
pub(crate) mod kind;
pub mod library;
mod mentions;
pub mod parameters;
pub(crate) mod revisions;
pub(crate) mod schema_config_map;
pub(crate) mod suggestion;
pub(crate) mod validation;
pub(crate) mod workload;

pub use validation::validate;
