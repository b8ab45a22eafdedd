//! The authorizer for role-based access control.

mod authorizer;
mod index;
pub(crate) mod rule;

pub(crate) use authorizer::Kind;
pub use authorizer::Rbac;
pub use index::{Granted, Index};
pub use rule::{Rule, compact, uncovered};
