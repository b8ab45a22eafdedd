//! The copy of a data directory's objects that an upgrade leaves behind.

use super::{ROOT, expiry};
use object::internal::version::Version;
use std::path::{Path, PathBuf};
use store::{Embedded, ListOptions, OpenError, Range, ReadError, Store, Transformer};

/// The prefix of a backup's name.
const PREFIX: &str = "backup-1.";

/// Why there is no backup, and therefore no upgrade.
#[derive(Debug, thiserror::Error)]
pub enum BackupError {
    #[error("failed to back up the data before the upgrade: {0}")]
    Read(#[from] ReadError),
    #[error("failed to back up the data before the upgrade, which needs free space for one copy: {0}")]
    Write(#[from] OpenError),
}

/// Saves all objects of `version` as another data directory within `data_dir`, encrypted like the store. Returns its path.
pub(super) async fn save(
    store: &dyn Store,
    data_dir: &Path,
    version: Version,
    transformer: &dyn Transformer,
) -> Result<PathBuf, BackupError> {
    let time = jiff::Timestamp::now().strftime("%Y%m%dT%H%M%S%3fZ");
    let path = data_dir.join(format!("{PREFIX}{}-{time}", version.minor()));
    let page = store.list(&Range::prefix(ROOT), ListOptions::default()).await?;
    let entries = page.entries.into_iter().map(|entry| (expiry(&entry.key), entry));
    let entries = entries.map(|(expires, entry)| (entry, expires)).collect();
    Embedded::restore_with(path.join("store"), page.revision, entries, transformer).inspect_err(|_| discard(&path))?;
    Ok(path)
}

/// Deletes the backup of an upgrade that has not taken place.
pub(super) fn discard(path: &Path) {
    if let Some(error) = std::fs::remove_dir_all(path).err().filter(|_| path.exists()) {
        tracing::warn!(%error, path = %path.display(), "failed to delete an unused backup");
    }
}

/// Returns the backups in a data directory.
pub(super) fn find(data_dir: &Path) -> Vec<PathBuf> {
    let entries = std::fs::read_dir(data_dir).into_iter().flatten().flatten();
    entries.filter(|entry| entry.file_name().to_string_lossy().starts_with(PREFIX)).map(|entry| entry.path()).collect()
}
