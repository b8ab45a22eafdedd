//! A backup of a whole cluster: a directory with an export of the objects and a copy of `pki`.

use super::{Error, ExportArgs, Location, PKI, block_on, export, import};
use crate::server::identity::{self, Evidence, Home};
use crate::server::pki::Pki;
use crate::terminal::note;
use clap::Args;
use std::fs;
use std::io::{self, Write};
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use store::durable::{self, AtomicFile};

const OBJECTS: &str = "objects.jsonl";

/// The flags of `stanchion store backup`.
#[derive(Debug, Args)]
#[group(skip)]
pub(super) struct BackupArgs {
    #[command(flatten)]
    location: Location,

    /// Directory to create; it contains the keys and all Secrets unencrypted
    #[arg(value_name = "DIR")]
    directory: PathBuf,
}

/// Saves the objects and the keys. The directory appears only when it is complete.
pub(super) fn backup(BackupArgs { location, directory }: BackupArgs) -> Result<(), Error> {
    let pki = Pki { folder: location.data_dir()?.join(PKI) };
    pki.ca()?;
    let hint =
        Home::all(&pki)?.last().map(|home| format!("; the data of this cluster is in {home}")).unwrap_or_default();
    if directory.exists() {
        return Err(format!("{} exists: name a new directory", directory.display()).into());
    }
    if std::path::absolute(&directory)?.starts_with(std::path::absolute(&pki.folder)?) {
        return Err("a backup cannot be inside pki: name another directory".into());
    }
    let saved = publish(&directory, |staged| {
        export(&ExportArgs::to_file(location.clone(), staged.join(OBJECTS)))
            .map_err(|error| format!("{error}{hint}"))?;
        copy(&pki.folder, &staged.join(PKI))?;
        block_on(async { check_keys(staged, Some(&location.storage)) })
    });
    saved.map_err(|error| format!("failed to back up to {}: {error}", directory.display()))?;
    note!("saved the objects and the keys in {}", directory.display());
    Ok(())
}

/// Fails if `source` is a backup whose keys cannot serve its objects. `origin` is the storage of a new backup.
pub(super) fn check_keys(source: &Path, origin: Option<&crate::storage::Args>) -> Result<(), Error> {
    if !source.is_dir() {
        return Ok(());
    }
    let mut evidence = Evidence::default();
    import::read(source, |entry| evidence.observe(entry))?;
    let checked = identity::check_saved(&Pki { folder: source.join(PKI) }, evidence, origin);
    if !checked.map_err(|error| format!("the keys cannot serve the objects: {error}"))? {
        note!(
            "warning: pki/sa.key does not sign this cluster's tokens; the backup is complete only with the file of \
            --service-account-signing-key-file"
        );
    }
    Ok(())
}

/// Fails if `source` is the backup of an encrypted cluster, and would be stored unencrypted.
pub(super) fn check_encryption(source: &Path, location: &Location) -> Result<(), Error> {
    if identity::is_encrypted(&Pki { folder: source.join(PKI) }) && !location.storage.has_encryption() {
        return Err("this cluster encrypts its data at rest: pass the server's --encryption-provider-config".into());
    }
    Ok(())
}

/// Returns the export that a path stands for: the file itself, or the one in a backup.
pub(super) fn objects(path: &Path) -> PathBuf {
    if path.is_dir() { path.join(OBJECTS) } else { path.to_owned() }
}

/// Fills a temporary directory, and renames it to `destination`.
pub(super) fn publish(destination: &Path, fill: impl FnOnce(&Path) -> Result<(), Error>) -> Result<(), Error> {
    let destination = std::path::absolute(destination)?;
    let staged = destination.with_extension(format!("partial-{}", std::process::id()));
    durable::create_dir(&staged)?;
    let filled = fill(&staged).and_then(|()| Ok(fs::rename(&staged, &destination)?));
    filled.inspect_err(|_| _ = fs::remove_dir_all(&staged))?;
    Ok(destination.parent().map_or(Ok(()), durable::sync_dir)?)
}

/// Copies a directory durably. Links are followed, because keys can be on another volume.
pub(super) fn copy(from: &Path, to: &Path) -> io::Result<()> {
    let metadata = from.metadata()?;
    if metadata.is_dir() {
        durable::create_dir(to)?;
        return fs::read_dir(from)?
            .try_for_each(|entry| entry.and_then(|it| copy(&it.path(), &to.join(it.file_name()))));
    }
    let mut file = AtomicFile::create(to, metadata.permissions().mode() & 0o777)?;
    file.write_all(&fs::read(from)?)?;
    file.commit()
}
