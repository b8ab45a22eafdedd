//! Records the Kubernetes version of stored data, so that an earlier version cannot open it and drop newer fields.
//!
//! The record is an ordinary stored object outside every resource. It is therefore part of exports and backups, and is
//! encrypted like the rest. Data without a record is from Kubernetes 1.33.

use apiserver::registry::Stored;
use bytes::Bytes;
use object::internal::version::Version;
use object::map;
use store::{Entry, Expect, ReadError, Revision, Store, Write, WriteError};

/// No built-in resource has this name, and the key of a custom resource starts with a group that contains a dot.
pub(super) const KEY: &str = "/registry/kubernetesversion/data";
const FIELD: &str = "kubernetesVersion";

/// Why a server must not use the stored data.
#[derive(Debug, thiserror::Error)]
pub enum VersionError {
    #[error(
        "the stored data is from Kubernetes 1.{stored}, and {selected} would drop its newer fields: \
         specify --kubernetes-version 1.{stored} or later, or restore a backup from before the upgrade"
    )]
    Newer { stored: u8, selected: Version },
    #[error("failed to read the Kubernetes version of the stored data: {KEY} is damaged or cannot be decrypted")]
    Unreadable,
    #[error("failed to read the Kubernetes version of the stored data: {0}")]
    Read(#[from] ReadError),
    #[error("failed to record the Kubernetes version of the stored data: {0}")]
    Write(WriteError),
}

/// The version of the stored data, as it was read.
#[derive(Clone, Debug)]
pub(super) struct Record {
    pub version: Version,
    /// The stored value and its revision, if there is one.
    stored: Option<(Bytes, Revision)>,
}

impl Record {
    /// Reads the record. Fails if the data is from a later version than `selected`.
    pub async fn read(store: &dyn Store, selected: Version) -> Result<Self, VersionError> {
        Self::parse(store.get(KEY, None).await?, selected)
    }

    /// Like [`Record::read`], for an entry that has been read already.
    pub fn parse(entry: Option<Entry>, selected: Version) -> Result<Self, VersionError> {
        let stored = entry.as_ref().map_or(Some(Version::OLDEST.minor()), minor).ok_or(VersionError::Unreadable)?;
        if stored > selected.minor() {
            return Err(VersionError::Newer { stored, selected });
        }
        let version = Version::from_minor(stored).ok_or(VersionError::Unreadable)?;
        Ok(Record { version, stored: entry.map(|entry| (entry.value, entry.mod_revision)) })
    }

    /// Returns the stored value, if there is one.
    pub fn value(&self) -> Option<Bytes> {
        self.stored.as_ref().map(|(value, _)| value.clone())
    }

    /// Returns the revision of the record, or 0 if there is none.
    pub fn revision(&self) -> Revision {
        self.stored.as_ref().map_or(0, |(_, revision)| *revision)
    }

    /// Records a later version. Returns `None` if another server has changed the record since it was read.
    pub async fn raise(&self, store: &dyn Store, version: Version) -> Result<Option<Record>, VersionError> {
        let record = map! {
            "apiVersion" => "stanchion.dev/v1", "kind" => "KubernetesVersion",
            "metadata" => map! { "name" => "data" }, FIELD => version.to_string(),
        };
        let value = Stored::new(&record.into(), 1).raw().clone();
        let expect = self.stored.as_ref().map_or(Expect::Absent, |(_, revision)| Expect::Revision(*revision));
        match store.write(Write::put(KEY, expect, value.clone())).await {
            Ok(revision) => Ok(Some(Record { version, stored: Some((value, revision)) })),
            Err(WriteError::Conflict { .. }) => Ok(None),
            Err(error) => Err(VersionError::Write(error)),
        }
    }
}

/// Returns the minor version in a record. It may be one that this release does not support yet.
fn minor(entry: &Entry) -> Option<u8> {
    Stored::read(entry.value.clone())?.value(0).str_at(&[FIELD])?.strip_prefix("1.")?.parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;
    use store::Embedded;

    fn version(minor: u8) -> Version {
        Version::from_minor(minor).unwrap()
    }

    #[tokio::test]
    async fn a_record_is_raised_once_and_excludes_earlier_versions() {
        let store = Embedded::in_memory(store::Options::default());
        let unrecorded = Record::read(&store, version(35)).await.unwrap();
        assert_eq!(unrecorded.version, version(33));
        assert!(unrecorded.raise(&store, version(35)).await.unwrap().is_some());
        assert!(unrecorded.raise(&store, version(34)).await.unwrap().is_none());
        assert_eq!(Record::read(&store, version(36)).await.unwrap().version, version(35));
        assert!(matches!(Record::read(&store, version(34)).await, Err(VersionError::Newer { stored: 35, .. })));
    }

    #[tokio::test]
    async fn a_future_or_damaged_record_is_rejected() {
        let stored = |text: &str| Stored::new(&map! { FIELD => text }.into(), 1).raw().clone();
        for (value, expected) in
            [(stored("1.99"), "from Kubernetes 1.99"), (stored("2.0"), "damaged"), ("junk".into(), "damaged")]
        {
            let store = Embedded::in_memory(store::Options::default());
            store.write(Write::put(KEY, Expect::Absent, value)).await.unwrap();
            let error = Record::read(&store, Version::NEWEST).await.unwrap_err().to_string();
            assert!(error.contains(expected), "{error}");
        }
    }
}
