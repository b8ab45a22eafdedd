//! The record that a tenant member has written an Application, or an object that Applications are rendered from.

pub use runtime::internal::confinement::{UNCONFINE, confining_patch, is_confined};
