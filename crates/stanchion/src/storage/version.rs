//! Records the Kubernetes version of stored data, so that an earlier version cannot open it and drop newer fields.
//!
//! The record is an ordinary stored object outside every resource. It is therefore part of exports and backups, and is
//! encrypted like the rest. Data without a record is from Kubernetes 1.33.

use apiserver::registry::Stored;
use object::internal::version::Version;
use object::map;
use store::{Entry, Expect, ReadError, Store, Write, WriteError};

/// No built-in resource has this name, and the key of a custom resource starts with a group that contains a dot.
const KEY: &str = "/registry/kubernetesversion/data";
const FIELD: &str = "kubernetesVersion";
/// The minor version of data without a record.
const UNRECORDED: u8 = 33;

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

/// Fails if the data is from a later version than `selected`. Otherwise, returns the write that records an upgrade to
/// `selected`, if it is one.
pub async fn check(store: &dyn Store, selected: Version) -> Result<Option<Write>, VersionError> {
    let entry = store.get(KEY, None).await?;
    let stored = entry.as_ref().map_or(Some(UNRECORDED), minor).ok_or(VersionError::Unreadable)?;
    if stored > selected.minor() {
        return Err(VersionError::Newer { stored, selected });
    }
    Ok((stored < selected.minor()).then(|| {
        let record = map! {
            "apiVersion" => "stanchion.dev/v1", "kind" => "KubernetesVersion",
            "metadata" => map! { "name" => "data" }, FIELD => selected.to_string(),
        };
        let expect = entry.map_or(Expect::Absent, |entry| Expect::Revision(entry.mod_revision));
        Write::put(KEY, expect, Stored::new(&record.into(), 1).raw().clone())
    }))
}

/// Records `selected` as the version of the data, unless that is a downgrade. Call it before the first other write.
pub async fn record(store: &dyn Store, selected: Version) -> Result<(), VersionError> {
    while let Some(write) = check(store, selected).await? {
        match store.write(write).await {
            Ok(_) => break,
            // Another server recorded its version first.
            Err(WriteError::Conflict { .. }) => {}
            Err(error) => return Err(VersionError::Write(error)),
        }
    }
    Ok(())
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
    async fn only_an_upgrade_writes() {
        let store = Embedded::in_memory(store::Options::default());
        let start = store.revision();
        for (minor, is_allowed, writes) in [(33, true, 0), (35, true, 1), (35, true, 1), (34, false, 1), (36, true, 2)]
        {
            assert_eq!(record(&store, version(minor)).await.is_ok(), is_allowed, "{minor}");
            assert_eq!(store.revision(), start + writes, "{minor}");
        }
    }

    #[tokio::test]
    async fn a_future_or_damaged_record_is_rejected() {
        let stored = |text: &str| Stored::new(&map! { FIELD => text }.into(), 1).raw().clone();
        for (value, expected) in
            [(stored("1.99"), "from Kubernetes 1.99"), (stored("2.0"), "damaged"), ("junk".into(), "damaged")]
        {
            let store = Embedded::in_memory(store::Options::default());
            store.write(Write::put(KEY, Expect::Absent, value)).await.unwrap();
            let error = record(&store, Version::NEWEST).await.unwrap_err().to_string();
            assert!(error.contains(expected), "{error}");
        }
    }
}
