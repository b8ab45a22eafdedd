//! A backup of a whole cluster: a directory with an export of the objects and a copy of `pki`.

use super::{Error, ExportArgs, Location, block_on, export, import};
use crate::server::identity::{self, Evidence, Marker};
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
    if identity::has_moved(&pki)? && !location.storage.is_etcd() {
        return Err("the data of this cluster is in etcd: pass --storage".into());
    }
    if directory.exists() {
        return Err(format!("{} exists: name a new directory", directory.display()).into());
    }
    if std::path::absolute(&directory)?.starts_with(std::path::absolute(&pki.folder)?) {
        return Err("a backup cannot be inside pki: name another directory".into());
    }
    let saved = publish(&directory, |staged| {
        export(&ExportArgs::to_file(location, staged.join(OBJECTS)))?;
        copy(&pki.folder, &staged.join(PKI))?;
        block_on(async { check_keys(staged) })
    });
    saved.map_err(|error| format!("failed to back up to {}: {error}", directory.display()))?;
    note!("saved the objects and the keys in {}", directory.display());
    Ok(())
}

/// Fails if `source` is a backup whose keys cannot serve its objects.
pub(super) fn check_keys(source: &Path) -> Result<(), Error> {
    if !source.is_dir() {
        return Ok(());
    }
    let mut evidence = Evidence::default();
    import::read(source, |entry| evidence.observe(entry))?;
    let checked = identity::check_saved(&Pki { folder: source.join(PKI) }, evidence);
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

/// Completes a data directory after its objects have been loaded from `source`, which may be a backup.
pub(super) fn restore_keys(source: &Path, location: &Location) -> Result<(), Error> {
    // Objects can be loaded into etcd on a machine that has no data directory.
    if location.storage.is_etcd() && location.data_dir.is_none() && !source.is_dir() {
        return Ok(());
    }
    let (saved, own) = (Pki { folder: source.join(PKI) }, Pki { folder: location.data_dir()?.join(PKI) });
    if source.is_dir() && !keeps_own_keys(&saved, &own)? {
        if own.folder.exists() {
            let mut names =
                (1..=u32::MAX).map(|number| own.folder.with_file_name(format!("pki-before-restore-{number}")));
            let aside = names.find(|name| !name.exists()).ok_or("found no free name for the previous keys")?;
            fs::rename(&own.folder, &aside)?;
            note!("moved the previous keys to {}", aside.display());
        }
        publish(&own.folder, |staged| Ok(copy(&saved.folder, staged)?))?;
        note!("restored the keys in {}", own.folder.display());
    }
    if let Some(marker) = Marker::read(&own)?.filter(|_| !location.storage.is_etcd()) {
        Marker { storage: identity::Location::Directory, ..marker }.write(&own)?;
    }
    inherit_owner(&own.folder)
}

/// Returns whether `own` has the saved keys, or ones that replaced them. Retired keys must not come back.
fn keeps_own_keys(saved: &Pki, own: &Pki) -> Result<bool, Error> {
    let ca = saved.ca()?.certificate;
    if !own.supersedes(saved)? {
        if saved.supersedes(own)? || identity::check_saved(own, Evidence::default()).is_err() {
            return Ok(false);
        }
        if own.ca()?.certificate.key_id() == ca.key_id() {
            return Ok(fs::read(own.file("sa.key"))? == fs::read(saved.file("sa.key"))?);
        }
        if !own.has_switched_from(&ca) {
            return Ok(false);
        }
    }
    note!(
        "kept the keys in {}, which are newer than the backup; if the server reports that it lacks the cluster's \
        CA, start it once with the --accept-identity-change code that it shows",
        own.folder.display()
    );
    Ok(true)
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

#[cfg(test)]
mod tests {
    use super::*;
    use crate::server::pki::rotation::tests::stages;

    #[tokio::test]
    async fn a_restore_selects_the_later_keys_of_a_rotation() {
        let dir = tempfile::tempdir().unwrap();
        let stages = stages(dir.path());
        let foreign = Pki { folder: dir.path().join("foreign") };
        foreign.ensure(&[]).unwrap();
        for (saved_steps, saved) in stages.iter().enumerate() {
            for (own_steps, own) in stages.iter().enumerate() {
                // The first step changes no key that signs.
                let expected = own_steps.max(1) >= saved_steps;
                assert_eq!(keeps_own_keys(saved, own).unwrap(), expected, "{saved_steps} over {own_steps}");
            }
            assert!(!keeps_own_keys(saved, &foreign).unwrap());
        }
        fs::remove_file(stages[3].file("sa.key")).unwrap();
        assert!(keeps_own_keys(&stages[0], &stages[3]).unwrap());
    }
}
