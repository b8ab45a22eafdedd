//! The errors of the store, by operation.

use std::io;
use std::path::PathBuf;
use std::sync::Arc;

use crate::{Entry, Revision};

/// The reason why a read failed.
#[derive(Debug, Clone, thiserror::Error)]
pub enum ReadError {
    /// The revision is older than the history that is kept.
    #[error("revision {requested} has been compacted; the oldest available is {oldest}")]
    Compacted {
        /// The requested revision.
        requested: Revision,
        /// The oldest revision that can be read.
        oldest: Revision,
    },
    /// The revision has not been reached yet.
    #[error("revision {requested} is in the future, the store is at {current}")]
    Future {
        /// The requested revision.
        requested: Revision,
        /// The revision the store is at.
        current: Revision,
    },
    /// The store was closed.
    #[error("the store is closed")]
    Closed,
    /// The backend is unavailable.
    #[error("failed to read from the store: {0}")]
    Unavailable(String),
}

/// Why a write did not happen. Except for [`WriteError::Uncertain`], nothing of it was stored.
#[derive(Debug, Clone, thiserror::Error)]
pub enum WriteError {
    /// The key is not in the state the write expects.
    #[error("the key is not in the expected state")]
    Conflict {
        /// The key's present state; `None` if it does not exist.
        current: Option<Entry>,
    },
    /// Somebody else decided about the same thing meanwhile; see [`Store::write_claimed`](crate::Store::write_claimed).
    #[error("the write conflicts with a concurrent write by another server")]
    Overtaken,
    /// Key or value is larger than the store takes.
    #[error("{what} of {size} bytes exceeds the limit of {}", limit_text(*limit))]
    TooLarge {
        /// `key` or `value`.
        what: &'static str,
        /// The size of it in bytes.
        size: usize,
        /// The most the store takes in bytes; 0 if etcd rejected the write, because etcd does not report its limit.
        limit: usize,
    },
    /// The disk (or the quota) is full. Writes work again once there is space.
    #[error("no space left in {}", dir.display())]
    NoSpace {
        /// The store's directory.
        dir: PathBuf,
    },
    /// Writing to the disk failed for another reason; later writes may work again.
    #[error("failed to write to {}: {error}", path.display())]
    Io {
        /// The file concerned.
        path: PathBuf,
        /// The operating system's error.
        error: Arc<io::Error>,
    },
    /// The backend was unreachable, or rejected the write.
    #[error("failed to write to the store: {0}")]
    Unavailable(String),
    /// It is not known whether the write took place.
    #[error("the outcome of the write is unknown: {0}")]
    Uncertain(String),
    /// The store was closed.
    #[error("the store is closed")]
    Closed,
}

/// Why a watch did not start or came to its end.
#[derive(Debug, Clone, thiserror::Error)]
pub enum WatchError {
    /// The history after the requested revision is no longer kept.
    #[error("the events after revision {requested} have been compacted; the history starts after {oldest}")]
    Compacted {
        /// The revision the watch was to start after.
        requested: Revision,
        /// The oldest revision a watch can start after.
        oldest: Revision,
    },
    /// The reader was so slow that events it has not seen yet were dropped from the history.
    #[error("the watch fell behind: it is at revision {delivered}, but the history starts after {oldest}")]
    Lagged {
        /// The revision up to which the reader has seen everything.
        delivered: Revision,
        /// The oldest revision a watch can start after.
        oldest: Revision,
    },
    /// The store was closed.
    #[error("the store is closed")]
    Closed,
    /// The backend is unavailable.
    #[error("failed to watch the store: {0}")]
    Unavailable(String),
}

/// Why an embedded store could not be opened.
#[derive(Debug, thiserror::Error)]
pub enum OpenError {
    /// Another process has the store open.
    #[error("the data directory {} is in use by another process{}", dir.display(), owner_text(*owner))]
    Locked {
        /// The store's directory.
        dir: PathBuf,
        /// The process id found in the lock file.
        owner: Option<u32>,
    },
    /// A file is corrupted.
    #[error("{} is damaged at byte {offset}: {what}", path.display())]
    Damaged {
        /// The damaged file.
        path: PathBuf,
        /// Where in the file, in bytes.
        offset: u64,
        /// The description of the damage.
        what: String,
    },
    /// A file is gone that data was written to.
    #[error("{} is missing, and with it the latest writes: restore it, or delete {} to start without any data", path.display(), dir.display())]
    Missing {
        /// The file.
        path: PathBuf,
        /// The store's directory.
        dir: PathBuf,
    },
    /// A file has lost its end.
    #[error("{} is truncated: {bytes} of at least {before} bytes are left. Restore it, or delete {} to start without any data", path.display(), dir.display())]
    Cut {
        /// The file.
        path: PathBuf,
        /// How many bytes can be used.
        bytes: u64,
        /// How many there were.
        before: u64,
        /// The store's directory.
        dir: PathBuf,
    },
    /// An import into the directory was interrupted.
    #[error("{} contains an incomplete import: run the import again", dir.display())]
    PartialImport {
        /// The store's directory.
        dir: PathBuf,
    },
    /// A stored value cannot be decoded.
    #[error("failed to read {0}")]
    Transform(#[from] crate::TransformError),
    /// An operating system call failed.
    #[error("cannot {action} {}: {error}", path.display())]
    Io {
        /// The attempted action, as in `cannot open …`.
        action: &'static str,
        /// The file or directory concerned.
        path: PathBuf,
        /// The operating system's error.
        error: io::Error,
    },
}

fn limit_text(limit: usize) -> String {
    if limit == 0 { "etcd (--max-request-bytes)".to_owned() } else { limit.to_string() }
}

fn owner_text(owner: Option<u32>) -> String {
    owner.map(|pid| format!(" (process {pid})")).unwrap_or_default()
}
