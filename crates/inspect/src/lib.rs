//! Read-only views of objects, which the command line and the console share: masked Secrets, line diffs and field ownership.

mod diff;
mod key;
mod mask;
mod ownership;
mod schema;

/// Items that only the other crates of Stanchion use. They can change in any release.
#[doc(hidden)]
pub mod internal {
    pub use crate::diff::{DiffLine, LineDiff, Op};
    pub use crate::key::ObjectKey;
    pub use crate::mask::{mask, mask_changes, mask_pair};
    pub use crate::ownership::{Ownership, TypedObject, ownership};
}
