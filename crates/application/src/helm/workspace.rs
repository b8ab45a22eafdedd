//! The private directory of one Helm operation.

use std::fs::{self, File, Permissions};
use std::io;
use std::os::unix::fs::{MetadataExt, PermissionsExt};
use std::path::Path;
use std::sync::Once;

use rustix::process::{Pid, Signal};
use tempfile::TempDir;

const PREFIX: &str = "stanchion-helm-";
/// The file with the ID of the process that works in a directory. It is written after the directory is locked.
const PID_FILE: &str = "pid";

/// A directory that is locked while it is in use, and removed when it is dropped.
pub(super) struct Workspace {
    directory: TempDir,
    _lock: File,
}

impl Workspace {
    pub fn create() -> io::Result<Self> {
        static CLEANED: Once = Once::new();
        CLEANED.call_once(|| remove_abandoned(&std::env::temp_dir()));
        let directory = tempfile::Builder::new().prefix(PREFIX).permissions(Permissions::from_mode(0o700)).tempdir()?;
        let lock = File::open(directory.path())?;
        lock.lock()?;
        fs::write(directory.path().join(PID_FILE), "")?;
        Ok(Workspace { directory, _lock: lock })
    }

    pub fn path(&self) -> &Path {
        self.directory.path()
    }

    pub fn note_process(&self, id: u32) -> io::Result<()> {
        fs::write(self.path().join(PID_FILE), id.to_string())
    }
}

/// Removes the directories that killed managers have left, and ends the Helm processes that still work in them.
fn remove_abandoned(parent: &Path) {
    for entry in fs::read_dir(parent).into_iter().flatten().flatten() {
        if !entry.file_name().to_string_lossy().starts_with(PREFIX)
            || !entry.metadata().is_ok_and(|it| it.is_dir() && it.uid() == rustix::process::geteuid().as_raw())
        {
            continue;
        }
        let directory = entry.path();
        let Ok(id) = fs::read_to_string(directory.join(PID_FILE)) else { continue };
        if !File::open(&directory).is_ok_and(|lock| lock.try_lock().is_ok()) {
            continue;
        }
        // The ID may have been reused, so the process is identified by its working directory.
        let is_orphan = |id: &i32| {
            let cwd = fs::read_link(format!("/proc/{id}/cwd")).ok();
            cwd.is_some() && cwd == directory.canonicalize().ok()
        };
        if let Some(orphan) = id.parse().ok().filter(is_orphan).and_then(Pid::from_raw) {
            _ = rustix::process::kill_process(orphan, Signal::KILL);
        }
        _ = fs::remove_dir_all(&directory);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_abandoned_directories_are_removed() {
        let parent = tempfile::tempdir().unwrap();
        let names = ["stanchion-helm-abandoned", "stanchion-helm-in-use", "other"];
        let directories = names.map(|name| parent.path().join(name));
        for directory in &directories {
            fs::create_dir(directory).unwrap();
            fs::write(directory.join(PID_FILE), "").unwrap();
        }
        let lock = File::open(&directories[1]).unwrap();
        lock.lock().unwrap();
        remove_abandoned(parent.path());
        assert_eq!(directories.map(|directory| directory.exists()), [false, true, true]);
    }
}
