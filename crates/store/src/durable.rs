//! File system operations that survive a power failure.
//!
//! Sync only with [`File::sync_all`] or [`File::sync_data`]. On macOS they use `F_FULLFSYNC`, whereas `fsync` leaves
//! the data in the drive's cache.

use std::fs::{self, File, OpenOptions, TryLockError};
use std::hash::{BuildHasher, RandomState};
use std::io::{self, Write};
use std::os::unix::fs::{DirBuilderExt, OpenOptionsExt};
use std::path::{Path, PathBuf};

/// Creates a directory and its missing parents, accessible only to the owner, and makes their names durable.
pub fn create_dir(dir: &Path) -> io::Result<()> {
    let missing: Vec<&Path> = dir.ancestors().take_while(|dir| !dir.as_os_str().is_empty() && !dir.exists()).collect();
    fs::DirBuilder::new().recursive(true).mode(0o700).create(dir)?;
    missing.into_iter().try_for_each(|dir| sync_dir(parent(dir)))
}

/// Makes the names in a directory durable.
pub fn sync_dir(dir: &Path) -> io::Result<()> {
    File::open(dir)?.sync_all()
}

/// Locks a directory until the returned handle is dropped. Returns `None` if it is already locked.
///
/// Unlike a lock file, the lock cannot be deleted by mistake. On a file system that cannot lock directories, such as
/// NFS, the handle holds no lock.
pub fn lock_dir(dir: &Path) -> io::Result<Option<File>> {
    let handle = File::open(dir)?;
    match handle.try_lock() {
        Ok(()) => {}
        Err(TryLockError::WouldBlock) => return Ok(None),
        Err(TryLockError::Error(error)) => tracing::warn!(%error, dir = %dir.display(), "failed to lock the directory"),
    }
    Ok(Some(handle))
}

/// Returns whether an error means that a disk, a quota or the file size limit is exhausted.
pub fn is_full(error: &io::Error) -> bool {
    use io::ErrorKind::{FileTooLarge, QuotaExceeded, StorageFull};
    matches!(error.kind(), StorageFull | QuotaExceeded | FileTooLarge)
}

/// A file that replaces its destination only when it is complete. Dropping it leaves the destination unchanged.
#[derive(Debug)]
pub struct AtomicFile {
    file: File,
    temporary: PathBuf,
    destination: PathBuf,
}

impl AtomicFile {
    /// Starts a file with the permissions `mode`. If `destination` is a symbolic link, its target is replaced.
    pub fn create(destination: &Path, mode: u32) -> io::Result<Self> {
        let destination = destination.canonicalize().unwrap_or_else(|_| destination.to_owned());
        let temporary = parent(&destination).join(format!(".stanchion-{:016x}.tmp", RandomState::new().hash_one(0)));
        let file = OpenOptions::new().write(true).create_new(true).mode(mode).open(&temporary)?;
        Ok(AtomicFile { file, temporary, destination })
    }

    /// Makes the content durable and moves it to the destination.
    pub fn commit(self) -> io::Result<()> {
        self.file.sync_all()?;
        fs::rename(&self.temporary, &self.destination)?;
        sync_dir(parent(&self.destination))
    }
}

impl Write for AtomicFile {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.file.write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.file.flush()
    }
}

impl Drop for AtomicFile {
    fn drop(&mut self) {
        // After a commit the name no longer exists.
        let _ = fs::remove_file(&self.temporary);
    }
}

fn parent(path: &Path) -> &Path {
    path.parent().filter(|parent| !parent.as_os_str().is_empty()).unwrap_or(Path::new("."))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_commit_replaces_the_destination() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("backup");
        fs::write(&path, "old").unwrap();
        let start = || {
            let mut file = AtomicFile::create(&path, 0o600).unwrap();
            file.write_all(b"new").unwrap();
            file
        };
        drop(start());
        assert_eq!(fs::read(&path).unwrap(), b"old");
        start().commit().unwrap();
        assert_eq!(fs::read(&path).unwrap(), b"new");
        assert_eq!(fs::read_dir(dir.path()).unwrap().count(), 1);
    }
}
