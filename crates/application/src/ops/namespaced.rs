//! Substitutes for the objects that a user with only namespaced permissions cannot read.
//!
//! ResourceTrackers are cluster-scoped and hold every Application's Secrets, so tenant members never get access to them.

use std::collections::HashSet;
use std::sync::Arc;

use client::{Client, ListParams};
use futures_util::FutureExt;
use keeper::{Cluster, Identity, Kind};
use object::{Value, json, map};

use super::clusters::Placements;
use super::compare::Rendered;
use super::{Error, history, rollback};
use crate::api::kinds::{APPLICATIONS, POLICIES, POLICY_DEFINITIONS, WORKFLOWS};
use crate::api::metadata::Object;
use crate::api::names;
use crate::api::revision::Revision;
use crate::api::spec::text;
use crate::api::status::PRUNE_PENDING;
use crate::api::view::StatusView;
use crate::definition::catalog::{Catalogue, SYSTEM_NAMESPACE};
use crate::definition::kind::DefinitionKind;
use crate::dispatch::{named, side_by_side};
use crate::merge::normalize::is_core;
use crate::merge::three_way;
use crate::policy::Policies;
use crate::tracker::{Entry, ResourceKey, Tracker, Trackers};
use crate::version::period;

/// Infers trackers from `status.appliedResources`, the live objects and the revisions. They are never stored.
pub(super) async fn trackers(client: &Client, application: &Value) -> Result<Trackers, Error> {
    let revision = match Revision::fetch(client, application.namespace(), history::current(application)).await {
        Err(error) if error.is_forbidden() => None,
        fetched => fetched?,
    };
    let (mut current, mut rendered) = match &revision {
        Some(revision) => (tracker_of(revision), render(client, application, revision).await),
        None => Default::default(),
    };
    let applied = StatusView::of(application).applied_resources.iter().map(applied_entry).collect();
    for (mut entry, live) in with_live(client, applied).await {
        // An error is reported when the operation reads the object itself.
        let live = live.flatten();
        let known = live.as_ref().and_then(last_applied).or_else(|| rendered.entries.remove(&entry.key()));
        if let Some(Entry { component, from_trait, raw, .. }) = known {
            // Only the real tracker knows whether a missing Job has finished.
            let raw = raw.filter(|_| live.is_some() || entry.identity.kind.kind != "Job");
            entry = Entry { component, from_trait, raw, ..entry };
        }
        current.entries.push(entry);
    }
    let reported = StatusView::of(application);
    let has_pruned = reported.run.has_succeeded() && !period::is_pending(&reported);
    let history =
        if has_pruned || revision.is_none() { Vec::new() } else { earlier(client, application, &current).await? };
    Ok(Trackers { current: Some(current), history, ..Trackers::default() })
}

/// Infers the trackers of the versions whose objects remain until the current one succeeds, oldest first.
async fn earlier(client: &Client, application: &Value, current: &Tracker) -> Result<Vec<Tracker>, Error> {
    let mut revisions = match rollback::history(client, application).await {
        Err(Error::Request(error)) if error.is_forbidden() => Vec::new(),
        listed => listed?,
    };
    revisions.retain(|revision| revision.name != history::current(application));
    let complete = revisions.iter().filter(|it| it.succeeded).max_by_key(|it| (it.completed_at(), it.number));
    let complete = complete.map_or(0, |revision| revision.number);
    let is_delayed = StatusView::of(application).condition(PRUNE_PENDING).is_some();
    revisions.retain(|it| is_delayed || it.number == complete || it.number > complete && !it.succeeded);
    let (owner, mut trackers) = (client::cache::key(application), Vec::new());
    let mut known: HashSet<ResourceKey> = current.entries.iter().map(Entry::key).collect();
    while let Some(revision) = revisions.pop() {
        let mut entries = render(client, application, &revision).await.entries;
        entries.retain(|key, _| !known.contains(key));
        let is_own = |live: &Value| {
            three_way::owner_of(live).as_ref() == Some(&owner)
                && live.label(names::APP_REVISION) == Some(&revision.name)
        };
        let mut tracker = tracker_of(&revision);
        for (entry, live) in with_live(client, entries.into_values().collect()).await {
            // An object that cannot be read may still exist.
            if live.as_ref().is_none_or(|live| live.as_ref().is_some_and(is_own)) {
                let raw = live.flatten().as_ref().and_then(last_applied).and_then(|it| it.raw).or(entry.raw);
                tracker.entries.push(Entry { raw, ..entry });
            }
        }
        known.extend(tracker.entries.iter().map(Entry::key));
        trackers.insert(0, tracker);
    }
    Ok(trackers)
}

/// Returns an empty tracker with the name and the policies of a revision.
fn tracker_of(revision: &Revision) -> Tracker {
    let name = revision.name.as_str();
    let metadata = map! { "name" => name, "labels" => map! { names::APP_REVISION => name } };
    let mut tracker = Tracker { metadata: metadata.into(), ..Tracker::default() };
    tracker.set_json_annotation(names::POLICIES, &Policies::list_of(revision.application()));
    tracker
}

fn applied_entry(applied: &Value) -> Entry {
    let kind = Kind::new(&text(applied, "apiVersion"), &text(applied, "kind"));
    let identity = Identity { kind, namespace: text(applied, "namespace").into(), name: text(applied, "name").into() };
    Entry { identity, cluster: text(applied, "cluster").into(), ..Entry::default() }
}

/// Reads the objects of the local cluster concurrently. The outer `None` stands for an object that cannot be read.
async fn with_live(client: &Client, entries: Vec<Entry>) -> Vec<(Entry, Option<Option<Value>>)> {
    let mut reads = Vec::new();
    for entry in entries {
        let cluster = entry.cluster.clone();
        let read = async move {
            let live = if entry.cluster.is_empty() { Cluster::get(client, &entry.identity).await.ok() } else { None };
            (entry, live)
        };
        reads.push((cluster, read.boxed()));
    }
    let mut all = side_by_side(reads).await;
    all.sort_by_key(|(entry, _)| entry.key());
    all
}

/// Returns whether trackers were inferred rather than read.
pub(super) fn are_inferred(trackers: &Trackers) -> bool {
    trackers.iter().any(|tracker| !tracker.is_stored())
}

/// Returns a warning for each object whose desired state could not be inferred.
pub(super) fn unknown_manifests(trackers: &Trackers) -> Vec<String> {
    let entries = trackers.iter().filter(|tracker| !tracker.is_stored()).flat_map(|tracker| &tracker.entries);
    entries.filter(|entry| entry.raw.is_none()).map(unknown_manifest).collect()
}

/// Returns the warning about an object whose desired state could not be inferred.
pub(super) fn unknown_manifest(entry: &Entry) -> String {
    format!("not compared: the manifest of {} is only in a ResourceTracker", named(entry))
}

/// Returns the manifest that was last applied. That of a ConfigMap or Secret is recorded without its values.
fn last_applied(live: &Value) -> Option<Entry> {
    let text = live.annotation(names::LAST_APPLIED).filter(|_| !is_core(live, "ConfigMap") && !is_core(live, "Secret"));
    Entry::of(&json::parse(text?.as_bytes()).ok()?)
}

/// Returns the objects of a revision that can be rendered without running its workflow.
async fn render(client: &Client, application: &Value, revision: &Revision) -> Rendered {
    Rendered::of(client, revision, &Placements::new(None, application)).await.unwrap_or_default()
}

/// Returns the Applications of all namespaces, or those that the user may list. That is enough only for a preview.
pub(super) async fn applications(client: &Client, namespace: &str) -> client::Result<Vec<Arc<Value>>> {
    let api = client.api(&APPLICATIONS);
    let listed = match api.list("", &ListParams::default()).await {
        Err(error) if error.is_forbidden() => api.list(namespace, &ListParams::default()).await,
        listed => listed,
    };
    match listed {
        Err(error) if error.is_forbidden() => Ok(Vec::new()),
        listed => Ok(listed?.items.into_iter().map(Arc::new).collect()),
    }
}

/// Returns the catalogue of a namespace, and a warning if it lacks the definitions of the system namespace.
pub(super) async fn catalogue(
    client: &Client,
    namespace: &str,
    files: &[Value],
) -> Result<(Catalogue, Option<String>), Error> {
    let first = ListParams { limit: 1, ..ListParams::default() };
    if !client.api(&POLICY_DEFINITIONS).list(SYSTEM_NAMESPACE, &first).await.is_err_and(|error| error.is_forbidden()) {
        return Ok((Catalogue::uncached(client, namespace, files).await?, None));
    }
    let mut objects = files.to_vec();
    for resource in DefinitionKind::ALL.map(DefinitionKind::resource).into_iter().chain([POLICIES, WORKFLOWS]) {
        let mut stored = client.api(&resource).list(namespace, &ListParams::default()).await?.items;
        stored.retain(|it| !files.iter().any(|file| file.name() == it.name() && file.kind() == it.kind()));
        objects.extend(stored);
    }
    let warning = format!(
        "definitions in {SYSTEM_NAMESPACE} are not considered; an administrator can bind the ClusterRole stanchion-definition-reader there"
    );
    Ok((Catalogue::offline(&objects), Some(warning)))
}
