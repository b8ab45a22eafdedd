//! Optimistic concurrency, shared by server-side and three-way apply.

use client::DeleteParams;

pub use runtime::conflict::{WriteError, retry_on_conflict};

/// Returns delete options that fail with a conflict if the object was changed or recreated after it was read.
pub fn delete_if_unchanged(uid: &str, resource_version: &str) -> DeleteParams {
    DeleteParams { uid: uid.to_owned(), resource_version: resource_version.to_owned(), ..DeleteParams::default() }
}
