//! Decoding of etcd's values, and the handling of those that fail.
//!
//! While the store opens, an undecodable value is an error, because the configuration is probably wrong. Later, it comes
//! from another server with a newer key. The replica then holds a placeholder, and only reads that include it fail.

use bytes::Bytes;
use std::sync::atomic::{AtomicBool, Ordering};
use store::internal::unreadable;
use store::{Entry, ReadError, TransformError, Transformer};

/// The policy for values that cannot be decoded.
#[derive(Default)]
pub(crate) struct Unreadable {
    is_tolerated: AtomicBool,
    /// Whether a placeholder was ever made. Until then, reads need not look for one.
    was_found: AtomicBool,
}

impl Unreadable {
    /// Replaces undecodable values with placeholders from now on.
    pub(crate) fn tolerate(&self) {
        self.is_tolerated.store(true, Ordering::SeqCst);
    }

    /// Returns the decoded value or a placeholder.
    pub(crate) fn decode(&self, with: &dyn Transformer, key: &str, stored: Bytes) -> Result<Bytes, TransformError> {
        match with.decode(key, stored) {
            Err(error) if self.is_tolerated.load(Ordering::SeqCst) => {
                if !self.was_found.swap(true, Ordering::SeqCst) {
                    tracing::error!(%error, "failed to read a stored object; requests that include it will fail");
                }
                Ok(unreadable::placeholder(&error))
            }
            result => result.map(|decoded| decoded.value),
        }
    }

    /// Fails if one of the entries is a placeholder.
    pub(crate) fn check(&self, entries: &[Entry]) -> Result<(), ReadError> {
        if !self.was_found.load(Ordering::SeqCst) {
            return Ok(());
        }
        let cause = entries.iter().find_map(|entry| unreadable::cause(&entry.value));
        cause.map_or(Ok(()), |cause| Err(ReadError::Unavailable(cause.to_owned())))
    }
}

/// Returns whether two entries are the same write, even if only one of them could be decoded.
pub(crate) fn is_same_write(a: &Entry, b: &Entry) -> bool {
    let revisions = |entry: &Entry| (entry.create_revision, entry.mod_revision, entry.version);
    let is_unreadable = |entry: &Entry| unreadable::cause(&entry.value).is_some();
    revisions(a) == revisions(b) && (a.value == b.value || is_unreadable(a) || is_unreadable(b))
}
