//! Records which copy of a cluster's data the keys belong to.
//!
//! A restore or a migration leaves the previous copy intact, with the same cluster ID. So it gives the new copy a higher
//! generation, and `pki` remembers that. An address could not identify a copy, because the members of etcd change. The
//! previous copy is never modified, so a restore drill with its own data directory does not affect the cluster.

use crate::server::pki::{self, Pki, PkiError};
use apiserver::registry::Stored;
use bytes::Bytes;
use kinds::read::Read;
use object::map;
use serde::{Deserialize, Serialize};
use std::path::PathBuf;
use store::{Entry, ReadError, Store};
use store_etcd::internal::Anchor;

/// The key of the generation. Data that was never restored has none.
pub(super) const GENERATION: &str = "/registry/clusteridentity/generation";
/// The object whose UID identifies a cluster in the data of any release.
pub(super) const NAMESPACE: &str = "/registry/namespaces/kube-system";
const FILE: &str = "storage.json";

#[derive(Debug, thiserror::Error)]
pub enum HomeError {
    #[error("failed to read {}: {}; delete it, and start the server with its current storage flags", .0.display(), .1)]
    Damaged(PathBuf, serde_json::Error),
    #[error(transparent)]
    File(#[from] PkiError),
}

/// One copy of a cluster's data.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Home {
    /// The UID of the namespace `kube-system`.
    pub(super) cluster: String,
    pub(super) generation: u64,
    /// The flags that select the copy, or `None` for the data directory. The endpoints only serve messages.
    pub(super) etcd: Option<String>,
    /// Whether it was restored together with keys, and so for one data directory. An export is not.
    pub(super) is_reserved: bool,
}

impl std::fmt::Display for Home {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match &self.etcd {
            Some(flags) => write!(f, "etcd ({flags})"),
            None => f.write_str("the data directory (no --storage)"),
        }
    }
}

impl Home {
    /// Identifies the copy with these entries. Returns `None` if they hold no cluster.
    pub fn of<'e>(entries: impl Iterator<Item = &'e Entry> + Clone, storage: &crate::storage::Args) -> Option<Home> {
        let object = |key: &str| {
            let entry = entries.clone().find(|entry| entry.key[..] == *key)?;
            Some(Stored::read(entry.value.clone())?.value(0))
        };
        let restore = object(GENERATION).unwrap_or_default();
        Some(Home {
            cluster: object(NAMESPACE)?.meta_str("uid").to_owned(),
            generation: restore.text("generation").parse().unwrap_or(0),
            is_reserved: restore.flag("isReserved"),
            etcd: storage.etcd_address().map(|(url, prefix)| format!("--storage {url} --etcd-prefix {prefix}")),
        })
    }

    /// Identifies the copy in a store.
    pub(super) async fn of_store(store: &dyn Store, storage: &crate::storage::Args) -> Result<Option<Home>, ReadError> {
        let entries = [store.get(NAMESPACE, None).await?, store.get(GENERATION, None).await?];
        Ok(Home::of(entries.iter().flatten(), storage))
    }

    /// Returns the latest copy of each cluster that the keys have served. The last one is current.
    pub fn all(pki: &Pki) -> Result<Vec<Home>, HomeError> {
        let file = pki.file(FILE);
        if !file.exists() {
            return Ok(Vec::new());
        }
        serde_json::from_str(&pki::read(&file)?).map_err(|error| HomeError::Damaged(file, error))
    }

    /// Makes this copy the current one. Other clusters stay listed, so that a start with a wrong flag erases nothing.
    pub fn record(&self, pki: &Pki) -> Result<(), HomeError> {
        let mut homes = Home::all(pki)?;
        if homes.last() == Some(self) {
            return Ok(());
        }
        // A copy of the lowest rank replaces no other.
        homes.retain(|home| home.cluster != self.cluster && home.rank() > (0, false));
        homes.push(self.clone());
        Ok(pki::write(&pki.file(FILE), &format!("{}\n", serde_json::json!(homes)), 0o644)?)
    }

    /// Returns whether `other` is an outdated copy of the same cluster.
    pub(super) fn replaces(&self, other: &Home) -> bool {
        // A data directory has one store, so a user who moves an earlier one back has chosen it.
        let can_coexist = self.etcd.is_some() || other.etcd.is_some();
        self.cluster == other.cluster && can_coexist && self.rank() > other.rank()
    }

    /// Returns whether `other` is a second copy whose age is unknown, because release 0.4.0 or another tool made it.
    pub(super) fn is_twin(&self, other: &Home) -> bool {
        self.cluster == other.cluster && self.rank() == other.rank() && self.prefix() != other.prefix()
    }

    fn prefix(&self) -> Option<&str> {
        Some(self.etcd.as_ref()?.split_once(" --etcd-prefix ")?.1.trim_matches('/'))
    }

    /// Returns an anchor that accepts any state of this cluster, so that etcd can be restored from its own snapshots.
    pub(super) fn into_anchor(self) -> Anchor {
        let accepts = move |value| Stored::read(value).is_some_and(|it| it.value(0).meta_str("uid") == self.cluster);
        let message = "etcd no longer has this cluster's data: check every endpoint of --storage, and restore a backup if it is lost";
        Anchor { key: NAMESPACE.into(), accepts: Box::new(accepts), message }
    }

    /// Orders copies. Release 0.4.0 migrated to etcd without raising the generation.
    fn rank(&self) -> (u64, bool) {
        (self.generation, self.etcd.is_some())
    }

    /// Raises the generation above those in `known`, and stores it in `entries`.
    pub fn advance(&mut self, known: &[Home], entries: &mut Vec<Entry>, is_reserved: bool) {
        self.is_reserved = is_reserved;
        let highest = known.iter().map(|home| home.generation).fold(self.generation, u64::max);
        // The clock orders the restores of one backup on machines that share no `pki`.
        let now = u64::try_from(jiff::Timestamp::now().as_millisecond()).unwrap_or(0);
        self.generation = now.max(highest.saturating_add(1));
        entries.retain(|entry| entry.key[..] != *GENERATION);
        // The revisions of an existing entry are valid in any store that receives these entries.
        let template = entries.first().cloned();
        entries.extend(template.map(|entry| Entry { key: GENERATION.into(), value: self.encode(), ..entry }));
    }

    pub(super) fn encode(&self) -> Bytes {
        let object = map! {
            "apiVersion" => "stanchion.dev/v1", "kind" => "ClusterIdentity",
            "metadata" => map! { "name" => "generation" }, "generation" => self.generation.to_string(),
            "isReserved" => self.is_reserved,
        };
        Stored::new(&object.into(), 1).raw().clone()
    }
}
