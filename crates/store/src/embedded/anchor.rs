//! Stops the writes of a store whose files were moved, replaced or deleted while it is open.
//!
//! An open file and a lock follow a rename and outlast a deletion. Without this check, the store would acknowledge writes
//! that the next start cannot find, and would change the files of another store that has taken over its path.

use std::io;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use super::disk::{Disk, DiskFile};

#[derive(Debug, thiserror::Error)]
#[error("{} was moved, replaced or deleted while in use: move it back, or stop the server and restore a backup", .0.display())]
struct Displaced(PathBuf);

/// A path and the file that it named. The file must stay open, so that its inode number is not reused.
#[derive(Clone)]
pub(super) struct Anchor {
    path: PathBuf,
    inode: (u64, u64),
}

impl Anchor {
    pub fn new(path: &Path) -> io::Result<Self> {
        Ok(Anchor { path: path.to_owned(), inode: inode(path)? })
    }

    /// Fails unless the path still names the same file.
    pub fn check(&self) -> io::Result<()> {
        match inode(&self.path) {
            Ok(found) if found == self.inode => Ok(()),
            Err(error) if error.kind() != io::ErrorKind::NotFound => Err(error),
            _ => Err(io::Error::other(Displaced(self.path.clone()))),
        }
    }
}

fn inode(path: &Path) -> io::Result<(u64, u64)> {
    path.metadata().map(|metadata| (metadata.dev(), metadata.ino()))
}

/// A disk that works only while the store's directory is in its place.
pub(super) struct AnchoredDisk {
    pub disk: Arc<dyn Disk>,
    pub directory: Anchor,
}

impl AnchoredDisk {
    fn checked(&self) -> io::Result<&dyn Disk> {
        self.directory.check()?;
        Ok(&*self.disk)
    }
}

impl Disk for AnchoredDisk {
    fn create(&self, path: &Path) -> io::Result<Box<dyn DiskFile>> {
        let file = self.checked()?.create(path)?;
        Ok(Box::new(AnchoredFile { file, anchor: Anchor::new(path)? }))
    }

    fn open(&self, path: &Path) -> io::Result<Box<dyn DiskFile>> {
        let file = self.checked()?.open(path)?;
        Ok(Box::new(AnchoredFile { file, anchor: Anchor::new(path)? }))
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        self.checked()?.rename(from, to)
    }

    fn remove(&self, path: &Path) -> io::Result<()> {
        self.checked()?.remove(path)
    }

    fn sync_dir(&self, dir: &Path) -> io::Result<()> {
        self.checked()?.sync_dir(dir)
    }

    fn allocate(&self, path: &Path, from: u64, to: u64) -> io::Result<()> {
        self.checked()?.allocate(path, from, to)
    }
}

struct AnchoredFile {
    file: Box<dyn DiskFile>,
    anchor: Anchor,
}

impl DiskFile for AnchoredFile {
    /// Costs one `stat` call for each commit, because a commit is a single append.
    fn append(&mut self, bytes: &[u8]) -> io::Result<()> {
        self.anchor.check()?;
        self.file.append(bytes)
    }

    fn sync(&mut self) -> io::Result<()> {
        self.file.sync()
    }

    fn truncate(&mut self, len: u64) -> io::Result<()> {
        self.file.truncate(len)
    }
}
