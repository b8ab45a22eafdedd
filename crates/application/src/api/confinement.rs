//! The record that a tenant member has written an Application, or an object that Applications are rendered from.

pub use runtime::internal::confinement::{CONFINED, UNCONFINE, is_confined};
