//! The data directory that an import or a restore changes: its lock and its keys.

use super::backup::{copy, publish};
use super::{Error, Location, PKI};
use crate::server::identity::{self, Home, Marker};
use crate::server::pki::Pki;
use crate::storage::{self, inherit_owner};
use crate::terminal::note;
use std::fs;
use std::path::Path;

/// The prefix of the directories with the keys that restores have replaced.
const ASIDE: &str = "pki-before-restore-";

#[derive(Debug, thiserror::Error)]
enum DestinationError {
    #[error("{0}: stop the server, or name another --data-dir")]
    Locked(Error),
    #[error("restored the objects, but the cluster's latest keys are unusable: {0}; replace pki with a recent copy")]
    UnusableKeys(Error),
}

/// A data directory that no server is using.
pub(super) struct Destination {
    pub pki: Pki,
    _lock: fs::File,
}

impl Destination {
    /// Locks the data directory. Returns `None` if the objects are loaded without one.
    pub fn lock(source: &Path, location: &Location) -> Result<Option<Self>, Error> {
        let dir = location.data_dir()?;
        let pki = Pki { folder: dir.join(PKI) };
        // An export can be loaded into etcd from any machine, also beside a running server.
        let is_optional = location.storage.is_etcd() && !source.is_dir();
        if is_optional && (location.data_dir.is_none() || !pki.folder.exists()) {
            return Ok(None);
        }
        store::durable::create_dir(&dir).map_err(|error| store::OpenError::Io {
            action: "create",
            path: dir.clone(),
            error,
        })?;
        match storage::lock(&dir) {
            Ok(lock) => Ok(Some(Destination { pki, _lock: lock })),
            Err(error) if is_optional => {
                note!("warning: {error}; its server keeps the current data until it starts with these storage flags");
                Ok(None)
            }
            Err(error) => Err(DestinationError::Locked(error).into()),
        }
    }

    /// Restores the keys if `source` is a backup, and ties the keys to the objects that have been loaded.
    pub fn complete(&self, source: &Path, home: Option<&Home>) -> Result<(), Error> {
        if source.is_dir() {
            restore_keys(Pki { folder: source.join(PKI) }, &self.pki)?;
        }
        if let Some(Err(error)) = home.filter(|_| self.pki.folder.exists()).map(|home| home.record(&self.pki)) {
            note!("warning: failed to record the new storage, so the previous one is still accepted: {error}");
        }
        inherit_owner(&self.pki.folder)?;
        if source.is_dir() {
            identity::check_keys(&self.pki).map_err(DestinationError::UnusableKeys)?;
        }
        Ok(())
    }
}

/// Installs the saved keys, or the latest ones in the data directory that replaced them.
fn restore_keys(saved: Pki, own: &Pki) -> Result<(), Error> {
    let (mut latest, retired) = (saved, own.listed()?);
    for entry in fs::read_dir(own.folder.with_file_name("."))? {
        let entry = entry?;
        let aside = Pki { folder: entry.path() };
        if entry.file_name().to_string_lossy().starts_with(ASIDE) && is_later(&aside, &latest)? {
            latest = aside;
        }
    }
    if keeps_own_keys(&latest, own)? {
        return Ok(());
    }
    if own.folder.exists() {
        let mut names = (1..=u32::MAX).map(|number| own.folder.with_file_name(format!("{ASIDE}{number}")));
        let aside = names.find(|name| !name.exists()).ok_or("found no free name for the previous keys")?;
        fs::rename(&own.folder, &aside)?;
        note!("moved the previous keys to {}", aside.display());
    }
    publish(&own.folder, |staged| {
        copy(&latest.folder, staged)?;
        Ok(Pki { folder: staged.to_owned() }.inherit_list(&retired)?)
    })?;
    note!("restored the keys in {} from {}", own.folder.display(), latest.folder.display());
    Ok(())
}

fn is_usable(pki: &Pki) -> bool {
    identity::check_keys(pki).is_ok()
}

/// Returns whether the keys in `pki` have replaced those in `other`.
fn is_later(pki: &Pki, other: &Pki) -> Result<bool, Error> {
    let has_switched = other.ca().is_ok_and(|ca| pki.has_switched_from(&ca.certificate));
    Ok(pki.supersedes(other)? || has_switched && !other.supersedes(pki)? && is_usable(pki))
}

/// Returns whether `own` has the saved keys, or ones that replaced them. Retired keys must not come back.
fn keeps_own_keys(saved: &Pki, own: &Pki) -> Result<bool, Error> {
    if !is_later(own, saved)? {
        return Ok(!saved.supersedes(own)?
            && is_usable(own)
            && (own.is_rotating()? || !saved.is_rotating()?)
            && Marker::read(own)?.zip(Marker::read(saved)?).is_none_or(|(own, saved)| own.id == saved.id)
            && own.ca()?.certificate.key_id() == saved.ca()?.certificate.key_id()
            && fs::read(own.file("sa.key"))? == fs::read(saved.file("sa.key"))?);
    }
    note!(
        "kept the keys in {}, which are newer than the backup; if the server reports that the data is from before \
        a rotation, start it once with the --accept-identity-change code that it shows",
        own.folder.display()
    );
    Ok(true)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::server::pki::rotation::tests::stages;

    #[tokio::test]
    async fn restoring_a_foreign_backup_does_not_revive_retired_keys() {
        let dir = tempfile::tempdir().unwrap();
        let stages = stages(dir.path());
        let [own, foreign] = [PKI, "foreign"].map(|name| Pki { folder: dir.path().join(name) });
        foreign.ensure(&[]).unwrap();
        restore_keys(foreign.clone(), &own).unwrap();
        assert_eq!(own.trusted(), foreign.trusted());
        restore_keys(stages[0].clone(), &own).unwrap();
        assert_eq!(own.trusted(), stages[3].trusted());
    }

    #[tokio::test]
    async fn a_restore_keeps_the_list_of_retired_keys_that_a_copy_has_brought_back() {
        let dir = tempfile::tempdir().unwrap();
        let stages = stages(dir.path());
        let own = Pki { folder: dir.path().join(PKI) };
        for name in ["ca.crt", "ca.key", "sa.key", "front-proxy-ca.crt", "front-proxy-ca.key"] {
            fs::copy(stages[0].file(name), own.file(name)).unwrap();
        }
        restore_keys(stages[2].clone(), &own).unwrap();
        assert_eq!(own.trusted(), stages[2].trusted());
        assert_eq!(own.listed().unwrap(), stages[0].trusted());
    }

    #[tokio::test]
    async fn a_restore_replaces_any_empty_key() {
        let dir = tempfile::tempdir().unwrap();
        let saved = stages(dir.path()).pop().unwrap();
        let own = Pki { folder: dir.path().join(PKI) };
        for name in ["server.key", "admin.key", "front-proxy-ca.key", "front-proxy-ca.crt", "sa.key", "ca.key"] {
            fs::write(own.file(name), "").unwrap();
            assert!(!is_usable(&own), "{name}");
            restore_keys(saved.clone(), &own).unwrap();
            assert!(is_usable(&own), "{name}");
        }
    }

    #[tokio::test]
    async fn a_restore_selects_the_later_keys_of_a_rotation() {
        let dir = tempfile::tempdir().unwrap();
        let stages = stages(dir.path());
        let foreign = Pki { folder: dir.path().join("foreign") };
        foreign.ensure(&[]).unwrap();
        for (saved_steps, saved) in stages.iter().enumerate() {
            for (own_steps, own) in stages.iter().enumerate() {
                let expected = own_steps >= saved_steps;
                assert_eq!(keeps_own_keys(saved, own).unwrap(), expected, "{saved_steps} over {own_steps}");
            }
            assert!(!keeps_own_keys(saved, &foreign).unwrap());
        }
        fs::remove_file(stages[3].file("sa.key")).unwrap();
        assert!(keeps_own_keys(&stages[0], &stages[3]).unwrap());
    }
}
