//! Reads and rewrites the tracker entries of a cluster that is renamed or detached.

use std::collections::{BTreeMap, HashSet};

use client::{Api, Client, Error, ListParams};
use object::Value;
use runtime::internal::controller::{WriteError, is_race, retry_on_conflict};

use crate::api::kinds::TRACKERS;
use crate::merge::three_way;
use crate::tracker::parts::{self, Split};
use crate::tracker::{Entry, Tracker};

/// The objects that applications have in a cluster, by application (`NAMESPACE/NAME`), each once.
///
/// # Errors
///
/// If the trackers cannot be read.
pub async fn held(client: &Client, cluster: &str) -> Result<BTreeMap<String, Vec<Entry>>, Error> {
    Ok(all_held(client).await?.remove(cluster).unwrap_or_default())
}

/// Returns the number of managed objects in each cluster that has any. The local cluster has the empty name.
///
/// # Errors
///
/// If the trackers cannot be read.
pub async fn counts(client: &Client) -> Result<BTreeMap<String, usize>, Error> {
    let all = all_held(client).await?;
    Ok(all.into_iter().map(|(cluster, held)| (cluster, held.values().map(Vec::len).sum())).collect())
}

/// The objects of applications, by cluster and application.
async fn all_held(client: &Client) -> Result<BTreeMap<String, BTreeMap<String, Vec<Entry>>>, Error> {
    let mut all: BTreeMap<String, BTreeMap<String, Vec<Entry>>> = BTreeMap::new();
    let mut seen = HashSet::new();
    let api = client.api(&TRACKERS);
    for object in list(&api).await? {
        let tracker = parts::read(&api, &object).await?;
        // The objects of an archived one were collected.
        let Some(owner) = three_way::owner_of(&object).filter(|_| !tracker.is_archived()) else { continue };
        for entry in tracker.entries.into_iter().filter(|entry| !entry.deleted) {
            if seen.insert((owner.clone(), entry.key())) {
                let held = all.entry(entry.cluster.to_string()).or_default();
                held.entry(owner.clone()).or_default().push(entry);
            }
        }
    }
    Ok(all)
}

/// Removes the entries of a cluster from all trackers, or moves them to the cluster with a new name. Returns the number
/// of trackers that changed.
///
/// # Errors
///
/// If trackers cannot be read or written. Earlier changes remain, and another call completes the rest.
pub async fn rewrite(client: &Client, cluster: &str, to: Option<&str>) -> Result<usize, Error> {
    let api = &client.api(&TRACKERS);
    let mut changed = 0;
    for listed in &list(api).await? {
        let rewritten = retry_on_conflict(|earlier| async move {
            let object = if earlier == 0 { Some(listed.clone()) } else { api.find("", listed.name()).await? };
            let Some(object) = object else { return Ok(0) };
            let mut tracker = parts::read(api, &object).await?;
            if !moved(&mut tracker, cluster, to) {
                return Ok(0);
            }
            let split = Split::of(&tracker)?;
            split.store_parts(api).await?;
            match api.update(&split.tracker).await {
                Err(error) if is_race(&error) => return Err(WriteError::Conflict(error)),
                updated => updated?,
            };
            split.delete_replaced(api).await;
            Ok::<usize, WriteError<Error>>(1)
        });
        changed += rewritten.await?;
    }
    Ok(changed)
}

/// Lists all trackers, without their parts.
async fn list(api: &Api) -> Result<Vec<Value>, Error> {
    let mut all = api.list("", &ListParams::default()).await?.items;
    all.retain(|object| parts::application_of(object).is_none());
    Ok(all)
}

/// Moves the entries of a cluster, or takes them out; whether there were any.
fn moved(tracker: &mut Tracker, cluster: &str, to: Option<&str>) -> bool {
    let is_meant = |entry: &Entry| entry.cluster == cluster;
    if !tracker.entries.iter().any(is_meant) {
        return false;
    }
    match to {
        None => tracker.entries.retain(|entry| !is_meant(entry)),
        Some(name) => {
            tracker.rename_clusters(|old| if old == cluster { name.into() } else { old.into() });
            // Of what the tracker has under both names the first counts.
            let mut seen = HashSet::new();
            tracker.entries.retain(|entry| seen.insert(entry.key()));
        }
    }
    true
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn entries_of_a_cluster_move_or_go() {
        let entry = |name: &str, cluster: &str| {
            let text = format!(
                r#"{{"apiVersion":"v1","kind":"ConfigMap","metadata":{{"name":"{name}","labels":{{"app.oam.dev/cluster":"{cluster}"}}}}}}"#
            );
            Entry::of(&object::json::parse(text.as_bytes()).unwrap_or_default()).unwrap_or_default()
        };
        let tracker = || Tracker {
            entries: vec![entry("a", "eu"), entry("b", "local"), entry("a", "europe"), entry("c", "eu")],
            ..Tracker::default()
        };
        let told = |tracker: &Tracker| {
            let all = tracker.entries.iter().map(|e| format!("{}@{}", e.identity.name, e.cluster));
            all.collect::<Vec<_>>().join(" ")
        };
        for (cluster, to, expected) in [
            ("eu", None, "b@ a@europe"),
            ("eu", Some("europe"), "a@europe b@ c@europe"),
            ("us", None, "a@eu b@ a@europe c@eu"),
        ] {
            let mut tracker = tracker();
            assert_eq!(moved(&mut tracker, cluster, to), cluster == "eu");
            assert_eq!(told(&tracker), expected);
        }
    }
}
