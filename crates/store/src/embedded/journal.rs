//! The files of a store: a log of commits in segments, and the latest snapshot.
//!
//! A commit is appended to the newest segment and made durable before it is acknowledged. A snapshot holds the state
//! at the compacted revision; segments older than it are deleted. So the files always give the present state and the
//! history since the snapshot, and do not grow without bound.

use std::collections::VecDeque;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::AtomicBool;

use parking_lot::RwLock;

use super::anchor::Anchor;
use super::directory::Lock;
use super::disk::{Disk, DiskFile};
use super::frame::{self, HEADER_LEN, LOG_MAGIC};
use super::mark::Mark;
use super::snapshot;
use crate::durable::is_full;
use crate::replica::{Keyspace, Record};
use crate::{Revision, Transformer, WriteError};

/// The files, open for writing.
pub(super) struct Journal {
    pub disk: Arc<dyn Disk>,
    pub dir: PathBuf,
    pub anchor: Anchor,
    /// The size at which a new segment is started. Space is reclaimed in whole segments.
    pub segment_bytes: u64,
    /// The segments before the newest, oldest first.
    pub closed: VecDeque<Segment>,
    pub active: Active,
    pub snapshot: Snapshot,
    pub transformer: Arc<dyn Transformer>,
    /// A segment whose creation failed. Its name claims the next revision, so it must be durably gone before the active
    /// segment grows.
    pub abandoned: Option<PathBuf>,
    pub _lock: Lock,
}

/// A segment nothing is appended to any more.
#[derive(Debug)]
pub(super) struct Segment {
    pub path: PathBuf,
    /// The revision of its last write.
    pub last: Revision,
    pub bytes: u64,
}

/// The segment that grows.
pub(super) struct Active {
    pub path: PathBuf,
    /// The revision that it starts with.
    pub first: Revision,
    pub file: Box<dyn DiskFile>,
    /// The length of the durable part.
    pub bytes: u64,
    /// The revision of its last write, or the one before its first.
    pub last: Revision,
    /// There may be something after `bytes`.
    pub dirty: bool,
}

/// The newest snapshot.
#[derive(Debug, Clone, Default)]
pub(super) struct Snapshot {
    /// Where it is; `None` before the first one.
    pub path: Option<PathBuf>,
    /// The revision whose state it holds.
    pub revision: Revision,
    pub bytes: u64,
}

impl Journal {
    /// Appends a frame that ends with revision `last` and makes it durable. After an error nothing of it remains.
    pub fn append(&mut self, frame: &[u8], last: Revision) -> Result<(), WriteError> {
        if self.active.bytes >= self.segment_bytes
            && let Err(error) = self.rotate()
        {
            // The old segment still takes the write, if anything can be written at all.
            tracing::warn!(%error, "failed to start a new log segment");
        }
        self.repair().map_err(|error| self.error(error))?;
        self.active.dirty = true;
        let written = self.active.file.append(frame).and_then(|()| self.active.file.sync());
        match written {
            Ok(()) => {
                self.active.dirty = false;
                self.active.bytes += frame.len() as u64;
                self.active.last = last;
                Ok(())
            }
            Err(error) => {
                // The writers are notified that nothing was stored, so none of it may appear after a restart. If the
                // file cannot be truncated now, that is retried before the next write.
                if let Err(error) = self.repair() {
                    tracing::error!(%error, path = %self.active.path.display(), "failed to truncate the log");
                    return Err(WriteError::Uncertain(format!("{}: {error}", self.active.path.display())));
                }
                Err(self.error(error))
            }
        }
    }

    /// Truncates the remains of a failed write.
    fn repair(&mut self) -> io::Result<()> {
        if let Some(path) = &self.abandoned {
            self.disk.remove(path)?;
            self.disk.sync_dir(&self.dir)?;
            self.abandoned = None;
        }
        if self.active.dirty {
            self.active.file.truncate(self.active.bytes)?;
            self.active.file.sync()?;
            self.active.dirty = false;
        }
        Ok(())
    }

    fn rotate(&mut self) -> io::Result<()> {
        self.repair()?;
        if self.active.last < self.active.first {
            return Ok(());
        }
        self.abandoned = Some(segment_path(&self.dir, self.active.last + 1));
        let fresh = create_segment(&*self.disk, &self.dir, self.active.last)?;
        self.abandoned = None;
        Mark::of(&fresh).write(&self.dir);
        let full = std::mem::replace(&mut self.active, fresh);
        self.closed.push_back(Segment { path: full.path, last: full.last, bytes: full.bytes });
        Ok(())
    }

    pub fn error(&self, error: io::Error) -> WriteError {
        if is_full(&error) {
            WriteError::NoSpace { dir: self.dir.clone() }
        } else {
            WriteError::Io { path: self.active.path.clone(), error: Arc::new(error) }
        }
    }

    /// Appends a commit.
    pub fn commit(&mut self, buffer: &mut Vec<u8>, millis: u64, records: &[Record]) -> Result<(), WriteError> {
        let Some(last) = records.last() else { return Ok(()) };
        let mut encoded = records.to_vec();
        for Record { key, put, .. } in &mut encoded {
            if let Some((value, _)) = put {
                *value =
                    self.transformer.encode(key, value.clone()).map_err(|error| self.error(io::Error::other(error)))?;
            }
        }
        frame::write_commit(buffer, millis, &encoded);
        self.append(buffer, last.revision)
    }

    /// Replaces all files with a snapshot of the current state and an empty log. No other snapshot may be in progress.
    pub fn checkpoint(&mut self, space: &RwLock<Keyspace>) -> io::Result<()> {
        self.rotate()?;
        let never = AtomicBool::new(false);
        let snapshot = snapshot::write(&*self.disk, &self.dir, &*self.transformer, space, self.active.last, &never)?;
        self.adopt(snapshot);
        self.disk.sync_dir(&self.dir)
    }

    /// Marks the end of the log as complete: damage to it will not be taken for an unfinished write.
    pub fn mark_closed(&mut self) {
        let mut buffer = Vec::new();
        frame::write_closed(&mut buffer);
        if let Err(error) = self.append(&buffer, self.active.last) {
            tracing::warn!(%error, "failed to mark the log as closed");
        }
        // The mark bypasses `disk`, and would make another store at this path unreadable.
        if self.anchor.check().is_ok() {
            Mark::of(&self.active).write(&self.dir);
        }
    }

    /// Whether a snapshot at `revision` would shorten the log by as much as it costs.
    pub fn is_snapshot_worthwhile(&self, revision: Revision) -> bool {
        self.reclaimable(revision) >= self.snapshot.bytes.max(2 * self.segment_bytes)
    }

    /// Bytes of the segments that a snapshot at `revision` makes superfluous.
    pub fn reclaimable(&self, revision: Revision) -> u64 {
        self.closed.iter().take_while(|segment| segment.last <= revision).map(|segment| segment.bytes).sum()
    }

    /// Bytes of all files.
    pub fn bytes(&self) -> u64 {
        self.snapshot.bytes + self.closed.iter().map(|segment| segment.bytes).sum::<u64>() + self.active.bytes
    }

    /// Adopts a written snapshot, and deletes the files that it replaces.
    pub fn adopt(&mut self, snapshot: Snapshot) {
        let old = std::mem::replace(&mut self.snapshot, snapshot);
        if let Some(path) = old.path.filter(|path| self.snapshot.path.as_ref() != Some(path)) {
            remove(&*self.disk, &path);
        }
        while let Some(first) = self.closed.front()
            && first.last <= self.snapshot.revision
        {
            remove(&*self.disk, &first.path);
            self.closed.pop_front();
        }
    }
}

/// Deletes a file that is no longer needed. That it stays is no harm: it is deleted at the next start.
pub(super) fn remove(disk: &dyn Disk, path: &Path) {
    if let Err(error) = disk.remove(path) {
        tracing::warn!(%error, path = %path.display(), "failed to delete an obsolete file");
    }
}

/// Makes the segment for the writes after revision `last`.
pub(super) fn create_segment(disk: &dyn Disk, dir: &Path, last: Revision) -> io::Result<Active> {
    let path = segment_path(dir, last + 1);
    let mut file = disk.create(&path)?;
    let header = frame::header(LOG_MAGIC, last + 1);
    let written = file.append(&header).and_then(|()| file.sync()).and_then(|()| disk.sync_dir(dir));
    if let Err(error) = written {
        remove(disk, &path);
        return Err(error);
    }
    Ok(Active { path, first: last + 1, file, bytes: HEADER_LEN, last, dirty: false })
}

/// The name of the segment that starts with a revision.
pub(super) fn segment_path(dir: &Path, first: Revision) -> PathBuf {
    dir.join(format!("log-{first:020}"))
}

/// The name of the snapshot of a revision.
pub(super) fn snapshot_path(dir: &Path, revision: Revision) -> PathBuf {
    dir.join(format!("snapshot-{revision:020}"))
}
