//! How the writer handles a full disk.
//!
//! A regular commit must leave the reserve large enough for a snapshot plus some headroom. If it cannot, the writer
//! replaces the log with a snapshot. If that is not enough, it rejects new data and takes deletes from the headroom.

use std::sync::atomic::Ordering;
use std::time::Instant;

use super::{SNAPSHOT_RETRY, Writer, passed};
use crate::replica::{Record, Version};
use crate::{Change, Stats, Write, WriteError};

/// An upper estimate of the bytes that framing and encryption add to a stored key.
const RECORD_OVERHEAD: u64 = 128;
/// File systems allocate in units of about this size.
const BLOCK: u64 = 4096;
/// How much an update may add to a value on a full disk: enough for a deletion timestamp and a few conditions.
const SMALL_GROWTH: usize = 2048;

/// Returns whether a write may use the reserve. Deleting an object often takes updates, for example of finalizers.
pub(super) fn is_essential(write: &Write, current: Option<&Version>) -> bool {
    match &write.change {
        Change::Delete => true,
        Change::Put { value, .. } => current.is_some_and(|current| value.len() <= current.value.len() + SMALL_GROWTH),
    }
}

impl Writer {
    /// Stores a commit without using the reserve, reclaiming space if necessary.
    pub(super) fn store_regular(&mut self, now: u64, records: &[Record]) -> Result<(), WriteError> {
        if records.is_empty() || self.journal.is_none() {
            return Ok(());
        }
        let (needed, headroom) = (self.reserve_bytes() + stored_bytes(records), self.headroom());
        let reserved = self.reserve.as_ref().map_or(0, |reserve| reserve.bytes());
        // The slack keeps most commits from resizing the file.
        let roomy = if (needed..needed + 2 * headroom).contains(&reserved) { reserved } else { needed + headroom / 2 };
        let is_full = |result: &Result<(), WriteError>| matches!(result, Err(WriteError::NoSpace { .. }));
        let mut result = self.store_reserving(roomy, now, records);
        if is_full(&result) {
            self.end_snapshot();
            self.reclaim();
            result = self.store_reserving(needed, now, records);
        }
        if is_full(&result) {
            self.report_full();
        } else if result.is_ok() && !self.reserve.as_ref().is_some_and(|reserve| reserve.is_effective()) {
            self.report_space();
        }
        result
    }

    /// Stores a commit of essential writes, taking its space from the reserve if necessary.
    pub(super) fn store_essential(&mut self, now: u64, records: &[Record]) -> Result<(), WriteError> {
        match self.store(now, records) {
            Err(WriteError::NoSpace { .. }) => {}
            result => return result,
        }
        let reserved = self.reserve.as_ref().map_or(0, |reserve| reserve.bytes());
        let left = reserved.saturating_sub(stored_bytes(records) + 4 * BLOCK);
        // Updates must leave room for the snapshot. Deletes make it smaller.
        if left < self.snapshot_bytes() && records.iter().any(|record| record.put.is_some()) {
            return Err(self.no_space());
        }
        self.store_reserving(left, now, records)
    }

    /// Updates the out-of-space state without waiting for a write, reclaiming space if that helps.
    pub(super) fn probe_space(&mut self) {
        let needed = self.reserve_bytes();
        let roomy = needed + self.headroom() / 2;
        if !(self.resize_reserve(roomy) || self.reclaim() && self.resize_reserve(roomy)) {
            self.report_full();
        } else if self.reserve.as_ref().is_some_and(|reserve| reserve.is_effective()) {
            self.report_space();
        }
    }

    /// Replaces all files with a snapshot in the space of the reserve. Writes wait meanwhile; reads and watches do not.
    pub(super) fn checkpoint(&mut self) -> Result<(), WriteError> {
        self.end_snapshot();
        let before = self.reserve.as_ref().map_or(0, |reserve| reserve.bytes());
        self.resize_reserve(0);
        let Some(journal) = &mut self.journal else { return Ok(()) };
        let result = journal.checkpoint(&self.shared.replica.space).map_err(|error| journal.error(error));
        self.shared.disk_bytes.store(journal.bytes(), Ordering::Relaxed);
        if result.is_ok() {
            let Stats { live_bytes, keys, .. } = self.shared.replica.stats();
            self.key_overhead = journal.bytes().saturating_sub(live_bytes).div_ceil(keys.max(1));
        }
        if !self.resize_reserve(self.reserve_bytes()) {
            self.resize_reserve(before);
        }
        result
    }

    pub(super) fn is_full(&self) -> bool {
        self.shared.out_of_space.lock().is_some()
    }

    pub(super) fn no_space(&self) -> WriteError {
        WriteError::NoSpace { dir: self.journal.as_ref().map(|journal| journal.dir.clone()).unwrap_or_default() }
    }

    /// Writes a checkpoint if enough of the files is obsolete. Returns whether space was freed.
    fn reclaim(&mut self) -> bool {
        let Some(journal) = &self.journal else { return false };
        let Stats { live_bytes, keys, .. } = self.shared.replica.stats();
        let obsolete = journal.bytes().saturating_sub(live_bytes + keys * self.key_overhead);
        let unchanged = journal.snapshot.revision == journal.active.last;
        if unchanged || obsolete < self.headroom() / 4 || !passed(self.reclaim_after) {
            return false;
        }
        let result = self.checkpoint();
        match &result {
            Ok(()) => tracing::warn!(freed_bytes = obsolete, "low on disk space: compacted the log early"),
            Err(error) => tracing::error!(%error, "failed to compact the log"),
        }
        self.reclaim_after = result.is_err().then(|| Instant::now() + SNAPSHOT_RETRY);
        result.is_ok()
    }

    fn store_reserving(&mut self, reserve: u64, now: u64, records: &[Record]) -> Result<(), WriteError> {
        if self.resize_reserve(reserve) { self.store(now, records) } else { Err(self.no_space()) }
    }

    fn resize_reserve(&mut self, bytes: u64) -> bool {
        self.reserve.as_mut().is_none_or(|reserve| reserve.resize(bytes))
    }

    fn report_full(&self) {
        let error = self.no_space();
        if self.shared.out_of_space.lock().replace(error.to_string()).is_none() {
            tracing::error!(%error, "the disk is full: new data may be rejected until objects are deleted or space is added");
        }
    }

    fn report_space(&self) {
        if self.shared.out_of_space.lock().take().is_some() {
            tracing::warn!("disk space is available again");
        }
    }

    fn snapshot_bytes(&self) -> u64 {
        let space = self.shared.replica.space.read();
        space.live_bytes() + space.keys() * RECORD_OVERHEAD
    }

    fn headroom(&self) -> u64 {
        (self.shared.options.segment_bytes / 4).min(2 << 20) + self.snapshot_bytes() / 16
    }

    fn reserve_bytes(&self) -> u64 {
        self.snapshot_bytes() + self.headroom()
    }
}

fn stored_bytes(records: &[Record]) -> u64 {
    let content = |record: &Record| record.key.len() + record.put.as_ref().map_or(0, |(value, _)| value.len());
    records.iter().map(|record| content(record) as u64 + RECORD_OVERHEAD).sum()
}
