//! Disk space that is set aside for recovery from a full disk.
//!
//! Shortening the log needs room for a snapshot, and a delete needs room in the log. An allocated file holds both.

use std::io;
use std::os::unix::fs::MetadataExt;
use std::path::PathBuf;
use std::sync::Arc;

use super::disk::Disk;
use super::journal::Journal;

/// The name of the file.
pub(super) const NAME: &str = "reserve";

pub(super) struct Reserve {
    disk: Arc<dyn Disk>,
    path: PathBuf,
    bytes: u64,
    /// Whether the last allocation failed for another reason than a full disk.
    unavailable: bool,
}

impl Reserve {
    pub fn new(journal: &Journal) -> Self {
        let path = journal.dir.join(NAME);
        // A copy of the file may be sparse.
        let bytes = path.metadata().map_or(0, |file| file.len().min(file.blocks() * 512));
        Reserve { disk: journal.disk.clone(), path, bytes, unavailable: false }
    }

    pub fn bytes(&self) -> u64 {
        self.bytes
    }

    /// Returns whether a successful [`Reserve::resize`] proves that there is space.
    pub fn is_effective(&self) -> bool {
        !self.unavailable
    }

    /// Sets the size. Returns false if the disk is too full. Other errors leave the store working without a reserve.
    pub fn resize(&mut self, bytes: u64) -> bool {
        if bytes == self.bytes {
            return true;
        }
        match self.disk.allocate(&self.path, self.bytes, bytes) {
            Ok(()) => self.unavailable &= bytes < self.bytes,
            Err(error) if matches!(error.kind(), io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded) => {
                return false;
            }
            Err(error) => {
                if !std::mem::replace(&mut self.unavailable, true) {
                    tracing::warn!(%error, "failed to reserve disk space; a full disk may need manual recovery");
                }
            }
        }
        self.bytes = bytes;
        true
    }
}
