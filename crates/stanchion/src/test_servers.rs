//! The registry of a user's running test servers: a private directory with one file per server.
//!
//! A server locks its file while it runs. The kernel releases the lock however the server ends, so a file that is not
//! locked is stale.

use object::{Value, json};
use std::fs::{self, DirBuilder, File};
use std::io::{self, Write};
use std::os::unix::fs::{DirBuilderExt, MetadataExt};
use std::path::{Path, PathBuf};

/// The variable that moves the registry.
pub const VARIABLE: &str = "STANCHION_TEST_SERVERS_DIR";
const EXTENSION: &str = "server";
const FAILURE: &str = "last-failure";

/// Why the registry cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum RegistryError {
    #[error("{} is not a directory that only you can access; remove it or set {VARIABLE}", .0.display())]
    NotPrivate(PathBuf),
    #[error("failed to access {}: {source}", path.display())]
    Io { path: PathBuf, source: io::Error },
}

/// The registry's directory, checked to be private.
pub struct Registry(PathBuf);

/// A server's entry, which is removed when the value is dropped.
pub struct Registration {
    path: PathBuf,
    _locked: File,
}

impl Registry {
    /// Opens the registry, and creates it if necessary.
    ///
    /// The default does not depend on `TMPDIR` or `XDG_RUNTIME_DIR`, which often differ between an IDE and a terminal.
    pub fn open() -> Result<Self, RegistryError> {
        let user = rustix::process::geteuid().as_raw();
        let chosen = std::env::var_os(VARIABLE).filter(|path| !path.is_empty());
        let path = chosen.map_or_else(|| format!("/tmp/stanchion-test-servers-{user}").into(), PathBuf::from);
        DirBuilder::new().recursive(true).mode(0o700).create(&path).map_err(at(&path))?;
        let metadata = path.symlink_metadata().map_err(at(&path))?;
        if !metadata.is_dir() || metadata.uid() != user || metadata.mode() & 0o077 != 0 {
            return Err(RegistryError::NotPrivate(path));
        }
        Ok(Registry(path))
    }

    /// Adds this process, and removes stale entries.
    pub fn register(&self, entry: &Value) -> Result<Registration, RegistryError> {
        self.list()?;
        let _ = fs::remove_file(self.0.join(FAILURE));
        let temporary = self.0.join(format!("{}-{}", jiff::Timestamp::now().as_nanosecond(), std::process::id()));
        let path = temporary.with_extension(EXTENSION);
        // Readers see the file only after it is locked and complete.
        let mut file = File::create_new(&temporary).map_err(at(&temporary))?;
        let written = file.lock().and_then(|()| file.write_all(json::to_string(entry).as_bytes()));
        if let Err(error) = written.and_then(|()| fs::rename(&temporary, &path)) {
            let _ = fs::remove_file(&temporary);
            return Err(at(&path)(error));
        }
        Ok(Registration { path, _locked: file })
    }

    /// Returns the entries of the running servers, oldest first, and removes the others.
    pub fn list(&self) -> Result<Vec<Value>, RegistryError> {
        let files = fs::read_dir(&self.0).map_err(at(&self.0))?.flatten().map(|file| file.path());
        let mut paths: Vec<PathBuf> = files.filter(|path| path.extension().is_some_and(|e| e == EXTENSION)).collect();
        paths.sort();
        Ok(paths.iter().filter_map(|path| read_unless_stale(path)).collect())
    }

    /// Returns the error of the last start, unless a server has started since.
    pub fn last_failure(&self) -> Option<String> {
        fs::read_to_string(self.0.join(FAILURE)).ok()
    }

    /// Records why a server failed to start.
    pub fn record_failure(&self, text: &str) -> Result<(), RegistryError> {
        fs::write(self.0.join(FAILURE), text).map_err(at(&self.0))
    }
}

impl Drop for Registration {
    fn drop(&mut self) {
        let _ = fs::remove_file(&self.path);
    }
}

/// Returns a file's entry. A server can remove its file at any time, so a failure is not an error.
fn read_unless_stale(path: &Path) -> Option<Value> {
    if File::open(path).ok()?.try_lock_shared().is_ok() {
        let _ = fs::remove_file(path);
        return None;
    }
    json::parse(&fs::read(path).ok()?).ok()
}

fn at(path: &Path) -> impl FnOnce(io::Error) -> RegistryError {
    move |source| RegistryError::Io { path: path.to_owned(), source }
}
