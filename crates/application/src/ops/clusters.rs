//! The clusters of an Application, as far as the caller can see them.

use std::collections::BTreeSet;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use client::Client;
use keeper::{Cluster, Scope};
use object::{Value, map};

use crate::api::spec::list;
use crate::multicluster::Fleet;
use crate::policy::placement::Directory;
use crate::tracker::Entry;
use crate::version::preview::AnyCluster;

/// The name of the cluster that has the Application.
pub(super) const LOCAL: &str = "local";

/// The time after which a read fails. It exceeds the timeout of a member cluster, after which further reads fail at once.
const READ_TIMEOUT: Duration = Duration::from_secs(12);

/// The clusters that an operation reads.
#[derive(Clone, Copy)]
pub(super) struct Clusters<'a> {
    pub fleet: &'a Fleet,
    /// The reason why the caller cannot see member clusters.
    pub denial: Option<&'a str>,
}

/// The reason why the state of an object is unknown.
#[derive(Clone, Debug)]
pub(super) enum Unreadable {
    /// The caller lacks a permission.
    NotVisible(String),
    /// The request failed.
    Failed(String),
}

impl From<client::Error> for Unreadable {
    fn from(error: client::Error) -> Self {
        if error.is_forbidden() {
            Unreadable::NotVisible(error.to_string())
        } else {
            Unreadable::Failed(error.to_string())
        }
    }
}

impl From<String> for Unreadable {
    fn from(why: String) -> Self {
        Unreadable::Failed(why)
    }
}

impl<'a> Clusters<'a> {
    /// Returns the clusters of a complete fleet.
    pub fn all(fleet: &'a Fleet) -> Self {
        Clusters { fleet, denial: None }
    }

    /// Returns the reason why a cluster is not visible.
    pub fn hides(self, cluster: &str) -> Option<&'a str> {
        self.denial.filter(|_| cluster_name(cluster) != LOCAL)
    }

    /// Returns a client for a cluster that is visible.
    pub fn client(self, cluster: &str) -> Result<Client, Unreadable> {
        match self.hides(cluster) {
            Some(why) => Err(Unreadable::NotVisible(why.to_owned())),
            None => Ok(self.fleet.client_as(if cluster == LOCAL { "" } else { cluster }, None)?),
        }
    }

    /// Reads the live object of an entry, or returns `None` if it does not exist.
    pub async fn read(self, entry: &Entry) -> Result<Option<Value>, Unreadable> {
        if let Some(why) = self.hides(&entry.cluster) {
            return Err(Unreadable::NotVisible(why.to_owned()));
        }
        let cluster = self.fleet.site(&entry.cluster)?.cluster;
        in_time(async {
            Ok(match cluster.scope(&entry.identity.kind).await? {
                Some(_) => cluster.get(&entry.identity).await?,
                None => None,
            })
        })
        .await
    }

    /// Returns the directory with which to render a version of `application`.
    pub fn directory(self, application: &'a Value) -> Placements<'a> {
        Placements::new(self.denial.is_none().then_some(self.fleet), application)
    }
}

/// Returns `{visible, reason, items}`, so that a list which cannot be read is never shown as empty.
pub(super) fn part(items: Result<Vec<Value>, Unreadable>) -> Value {
    match items {
        Ok(items) => map! { "visible" => true, "reason" => Value::Null, "items" => items },
        Err(Unreadable::NotVisible(why) | Unreadable::Failed(why)) => {
            map! { "visible" => false, "reason" => why, "items" => Value::Null }
        }
    }
    .into()
}

/// Limits the duration of a read.
pub(super) async fn in_time<T>(read: impl Future<Output = Result<T, Unreadable>>) -> Result<T, Unreadable> {
    let late = |_| Unreadable::Failed(format!("no response within {} s", READ_TIMEOUT.as_secs()));
    tokio::time::timeout(READ_TIMEOUT, read).await.map_err(late)?
}

/// A directory in which every named cluster exists. Without a fleet, a label selector is assumed to match the clusters
/// that the Application is in now.
pub(super) struct Placements<'a> {
    fleet: Option<&'a Fleet>,
    application: &'a Value,
    has_assumed: AtomicBool,
}

impl<'a> Placements<'a> {
    pub fn new(fleet: Option<&'a Fleet>, application: &'a Value) -> Self {
        Placements { fleet, application, has_assumed: AtomicBool::new(false) }
    }

    /// Returns a warning if the result of a selector has been assumed.
    pub fn warning(&self) -> Option<String> {
        let warning = "member clusters are not visible, so label selectors are assumed to match the current clusters";
        self.has_assumed.load(Ordering::Relaxed).then(|| warning.to_owned())
    }
}

impl Directory for Placements<'_> {
    fn name_now(&self, name: &str) -> String {
        self.fleet.map_or_else(|| AnyCluster.name_now(name), |fleet| fleet.name_now(name).into())
    }

    fn has(&self, _: &str) -> bool {
        true
    }

    fn select(&self, labels: &[(String, String)]) -> Vec<String> {
        self.has_assumed.store(self.fleet.is_none(), Ordering::Relaxed);
        match (self.fleet, reported(self.application)) {
            (Some(fleet), _) => fleet.select(labels),
            (None, names) if names.is_empty() => AnyCluster.select(labels),
            (None, names) => names.into_iter().map(str::to_owned).collect(),
        }
    }
}

/// Returns the clusters that the status of an Application names.
pub(super) fn reported(application: &Value) -> BTreeSet<&str> {
    let placed = ["services", "appliedResources"].into_iter().flat_map(|key| list(application, &["status", key]));
    placed.map(cluster_of).collect()
}

/// Returns the cluster of an item of `status.services` or `status.appliedResources`.
pub(super) fn cluster_of(item: &Value) -> &str {
    cluster_name(item.str_at(&["cluster"]).unwrap_or_default())
}

/// Returns the name that users know for a cluster. Entries have none for the local one.
pub(super) fn cluster_name(name: &str) -> &str {
    if name.is_empty() { LOCAL } else { name }
}

/// Returns the key that names the object of an entry in results.
pub(super) fn key(entry: &Entry) -> Value {
    let identity = &entry.identity;
    map! {
        "cluster" => cluster_name(&entry.cluster),
        "apiVersion" => identity.kind.api_version(),
        "kind" => identity.kind.kind.clone(),
        "namespace" => identity.namespace.clone(),
        "name" => identity.name.clone(),
    }
    .into()
}

/// Returns the entry of a rendered object. The local cluster decides whether its kind has namespaces.
pub(super) async fn entry_of(client: &Client, object: &Value) -> Option<Entry> {
    let mut entry = Entry::of(object)?;
    if let Ok(Some(Scope::Cluster)) = Cluster::scope(client, &entry.identity.kind).await {
        entry.identity.namespace.clear();
        entry.raw.iter_mut().for_each(|raw| drop(raw.remove_at(&["metadata", "namespace"])));
    }
    Some(entry)
}
