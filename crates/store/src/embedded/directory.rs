//! The store's directory: its lock and the files in it.

use std::fs::{self, File, OpenOptions, TryLockError};
use std::io::{self, Write};
use std::path::{Path, PathBuf};

use crate::{OpenError, Revision, durable};

/// The file that exists while an import is incomplete.
pub(super) const IMPORTING: &str = "importing";
const LOCK: &str = "lock";
/// Revisions fit a signed 64-bit number, as in etcd.
pub(super) const MAX_REVISION: Revision = i64::MAX as Revision;

/// Keeps other processes out. The lock file also excludes releases that do not lock the directory.
pub(super) struct Lock {
    directory: File,
    file: Option<File>,
}

impl Lock {
    /// Creates the directory if necessary, locks it and records the process ID.
    pub fn for_writing(dir: &Path) -> Result<Self, OpenError> {
        durable::create_dir(dir).map_err(failed("create", dir))?;
        let lock = Self::acquire(dir, OpenOptions::new().write(true).create(true).truncate(false))?;
        // The ID only serves error messages, so a full disk must not prevent the start.
        if let Some(mut file) = lock.file.as_ref()
            && let Err(error) = file.set_len(0).and_then(|()| writeln!(file, "{}", std::process::id()))
        {
            tracing::warn!(%error, "failed to write the process ID to the lock file");
        }
        Ok(lock)
    }

    /// Locks the directory without changing anything in it.
    pub fn for_reading(dir: &Path) -> Result<Self, OpenError> {
        // NFS grants an exclusive lock only on a file that is open for writing, which a read-only mount does not allow.
        match Self::acquire(dir, OpenOptions::new().write(true)) {
            Err(OpenError::Io { .. }) => Self::acquire(dir, OpenOptions::new().read(true)),
            result => result,
        }
    }

    fn acquire(dir: &Path, options: &OpenOptions) -> Result<Self, OpenError> {
        let path = dir.join(LOCK);
        let locked = || {
            let owner = fs::read_to_string(&path).ok().and_then(|text| text.trim().parse().ok());
            OpenError::Locked { dir: dir.to_owned(), owner }
        };
        let directory = durable::lock_dir(dir).map_err(failed("open", dir))?.ok_or_else(locked)?;
        let file = match options.open(&path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => None,
            opened => Some(opened.map_err(failed("open", &path))?),
        };
        match file.as_ref().map_or(Ok(()), File::try_lock) {
            Ok(()) => Ok(Lock { directory, file }),
            Err(TryLockError::WouldBlock) => Err(locked()),
            Err(TryLockError::Error(error)) => Err(failed("lock", &path)(error)),
        }
    }
}

impl Drop for Lock {
    /// Closing is not enough: a child that another thread is starting shares the lock until it executes its program.
    fn drop(&mut self) {
        for handle in self.file.iter().chain([&self.directory]) {
            // If this fails, closing still releases the lock.
            _ = handle.unlock();
        }
    }
}

/// The data files of a directory with their revisions, oldest first.
#[derive(Default)]
pub(super) struct Files {
    pub snapshots: Vec<(Revision, PathBuf)>,
    pub segments: Vec<(Revision, PathBuf)>,
    /// Files that hold nothing that the others do not.
    pub obsolete: Vec<PathBuf>,
    pub importing: bool,
}

impl Files {
    /// Lists a directory. Only the newest snapshot and the segments that continue it count as current.
    pub fn find(dir: &Path) -> Result<Self, OpenError> {
        let mut files = Self::default();
        for entry in fs::read_dir(dir).map_err(failed("read", dir))? {
            let path = entry.map_err(failed("read", dir))?.path();
            let Some(name) = path.file_name().and_then(|name| name.to_str()) else { continue };
            let revision =
                |prefix: &str| name.strip_prefix(prefix)?.parse().ok().filter(|found| *found <= MAX_REVISION);
            if name == IMPORTING {
                files.importing = true;
            } else if name.starts_with("snapshot-") && name.ends_with(".tmp") {
                files.obsolete.push(path);
            } else if let Some(revision) = revision("snapshot-") {
                files.snapshots.push((revision, path));
            } else if let Some(revision) = revision("log-") {
                files.segments.push((revision, path));
            }
        }
        files.snapshots.sort();
        files.segments.sort();
        if let Some(&(revision, _)) = files.snapshots.last() {
            let covered = files.segments.partition_point(|(first, _)| *first <= revision + 1).saturating_sub(1);
            let old = files.snapshots.drain(..files.snapshots.len() - 1).chain(files.segments.drain(..covered));
            files.obsolete.extend(old.map(|(_, path)| path));
        }
        Ok(files)
    }
}

/// Returns a function that adds the operation and the path to an I/O error.
pub(super) fn failed<'a>(action: &'static str, path: &'a Path) -> impl FnOnce(io::Error) -> OpenError + 'a {
    move |error| OpenError::Io { action, path: path.to_owned(), error }
}
