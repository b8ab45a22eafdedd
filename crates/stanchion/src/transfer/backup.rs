//! A backup of a whole cluster: a directory with an export of the objects and a copy of `pki`.

use super::{Error, ExportArgs, Location, export};
use crate::server::identity::{self, Marker};
use crate::server::pki::Pki;
use crate::storage::inherit_owner;
use crate::terminal::note;
use clap::Args;
use std::fs;
use std::io::{self, Write};
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use store::durable::{self, AtomicFile};

const OBJECTS: &str = "objects.jsonl";
const PKI: &str = "pki";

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
    let has_moved = Marker::read(&pki)?.is_some_and(|marker| marker.storage == identity::Location::Etcd);
    if has_moved && !location.storage.is_etcd() {
        return Err("the data of this cluster is in etcd: pass --storage".into());
    }
    if directory.exists() {
        return Err(format!("{} exists: name a new directory", directory.display()).into());
    }
    let saved = publish(&directory, |staged| {
        export(&ExportArgs::to_file(location, staged.join(OBJECTS)))?;
        Ok(copy(&pki.folder, &staged.join(PKI))?)
    });
    saved.map_err(|error| format!("failed to back up to {}: {error}", directory.display()))?;
    note!("saved the objects and the keys in {}", directory.display());
    Ok(())
}

/// Returns the export that a path stands for: the file itself, or the one in a backup.
pub(super) fn objects(path: &Path) -> PathBuf {
    if path.is_dir() { path.join(OBJECTS) } else { path.to_owned() }
}

/// Completes a data directory after its objects have been loaded from `source`, which may be a backup.
pub(super) fn restore_keys(source: &Path, location: &Location) -> Result<(), Error> {
    // Objects can be loaded into etcd on a machine that has no data directory.
    if location.storage.is_etcd() && location.data_dir.is_none() && !source.is_dir() {
        return Ok(());
    }
    let (saved, own) = (Pki { folder: source.join(PKI) }, Pki { folder: location.data_dir()?.join(PKI) });
    if source.is_dir() && !is_same_cluster(&saved, &own)? {
        if own.folder.exists() {
            let aside = own.folder.with_file_name(format!("pki-before-restore-{}", jiff::Timestamp::now().as_second()));
            fs::rename(&own.folder, &aside)?;
            note!("moved the keys of another cluster to {}", aside.display());
        }
        publish(&own.folder, |staged| Ok(copy(&saved.folder, staged)?))?;
        note!("restored the keys in {}", own.folder.display());
    }
    if let Some(marker) = Marker::read(&own)?.filter(|_| !location.storage.is_etcd()) {
        Marker { storage: identity::Location::Directory, ..marker }.write(&own)?;
    }
    inherit_owner(&own.folder)
}

/// Returns whether `own` has the keys of the saved cluster, which may have been rotated since.
fn is_same_cluster(saved: &Pki, own: &Pki) -> Result<bool, Error> {
    let ca = saved.ca()?.certificate;
    let Ok(own_ca) = own.ca() else { return Ok(false) };
    let same_id = Marker::read(saved)?.zip(Marker::read(own)?).is_some_and(|(saved, own)| saved.id == own.id);
    Ok(own.file("sa.key").exists() && (same_id || own_ca.certificate.key_id() == ca.key_id()))
}

/// Fills a temporary directory, and renames it to `destination`.
fn publish(destination: &Path, fill: impl FnOnce(&Path) -> Result<(), Error>) -> Result<(), Error> {
    let destination = std::path::absolute(destination)?;
    let staged = destination.with_extension(format!("partial-{}", std::process::id()));
    durable::create_dir(&staged)?;
    let filled = fill(&staged).and_then(|()| Ok(fs::rename(&staged, &destination)?));
    filled.inspect_err(|_| _ = fs::remove_dir_all(&staged))?;
    Ok(destination.parent().map_or(Ok(()), durable::sync_dir)?)
}

/// Copies a directory durably. Links are followed, because keys can be on another volume.
fn copy(from: &Path, to: &Path) -> io::Result<()> {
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
