//! Substitutes for the objects that a user with only namespaced permissions cannot read.
//!
//! ResourceTrackers are cluster-scoped and hold every Application's Secrets, so tenant members never get access to them.

use std::collections::HashMap;

use client::{Client, ListParams};
use keeper::{Cluster, Identity, Kind};
use object::{Value, json};

use super::Error;
use crate::api::kinds::{POLICIES, POLICY_DEFINITIONS, WORKFLOWS};
use crate::api::names;
use crate::api::revision::Revision;
use crate::api::spec::{list, text};
use crate::definition::catalog::{Catalogue, SYSTEM_NAMESPACE};
use crate::definition::kind::DefinitionKind;
use crate::merge::normalize::is_core;
use crate::policy::Policies;
use crate::tracker::{Entry, Tracker, Trackers};
use crate::version::Version;
use crate::version::preview::AnyCluster;

/// Infers a tracker from `status.appliedResources`, the live objects and the latest revision. It is never stored.
pub(super) async fn trackers(client: &Client, application: &Value) -> Result<Trackers, Error> {
    let name = application.str_at(&["status", "latestRevision", "name"]).unwrap_or_default();
    let revision = match Revision::fetch(client, application.namespace(), name).await {
        Err(error) if error.is_forbidden() => None,
        fetched => fetched?,
    };
    let (mut tracker, mut rendered) = (Tracker::default(), HashMap::new());
    if let Some(revision) = &revision {
        tracker.set_json_annotation(names::POLICIES, &Policies::list_of(revision.application()));
        rendered.extend(render(revision).await.iter().filter_map(Entry::of).map(|entry| (entry.key(), entry)));
    }
    for applied in list(application, &["status", "appliedResources"]) {
        let kind = Kind::new(&text(applied, "apiVersion"), &text(applied, "kind"));
        let identity =
            Identity { kind, namespace: text(applied, "namespace").into(), name: text(applied, "name").into() };
        let mut entry = Entry { identity, cluster: text(applied, "cluster").into(), ..Entry::default() };
        // An error is reported when the operation reads the object itself.
        let live =
            if entry.cluster.is_empty() { Cluster::get(client, &entry.identity).await.ok().flatten() } else { None };
        let known = live.as_ref().and_then(last_applied).or_else(|| rendered.remove(&entry.key()));
        if let Some(Entry { component, from_trait, raw, .. }) = known {
            // Only the real tracker knows whether a missing Job has finished.
            let raw = raw.filter(|_| live.is_some() || entry.identity.kind.kind != "Job");
            entry = Entry { component, from_trait, raw, ..entry };
        }
        tracker.entries.push(entry);
    }
    Ok(Trackers { current: Some(tracker), ..Trackers::default() })
}

/// Returns whether trackers were inferred rather than read.
pub(super) fn are_inferred(trackers: &Trackers) -> bool {
    trackers.iter().any(|tracker| !tracker.is_stored())
}

/// Returns a warning for each object whose desired state could not be inferred.
pub(super) fn unknown_manifests(trackers: &Trackers) -> Vec<String> {
    let entries = trackers.iter().filter(|tracker| !tracker.is_stored()).flat_map(|tracker| &tracker.entries);
    let unknown = entries.filter(|entry| entry.raw.is_none()).map(crate::dispatch::named);
    unknown.map(|name| format!("not compared: the manifest of {name} is only in a ResourceTracker")).collect()
}

/// Returns the manifest that was last applied. That of a ConfigMap or Secret is recorded without its values.
fn last_applied(live: &Value) -> Option<Entry> {
    let text = live.annotation(names::LAST_APPLIED).filter(|_| !is_core(live, "ConfigMap") && !is_core(live, "Secret"));
    Entry::of(&json::parse(text?.as_bytes()).ok()?)
}

/// Returns the objects of a revision that can be rendered without running its workflow.
async fn render(revision: &Revision) -> Vec<Value> {
    let catalogue = Catalogue::offline(&[]);
    let Ok(mut version) = Version::resolve(&catalogue, revision.application(), Some(revision)).await else {
        return Vec::new();
    };
    let loaded = version.load_definitions(&catalogue, false).await;
    let preview = loaded.and_then(|()| version.preview(&version.context(&revision.name), &AnyCluster));
    preview.map(|preview| preview.objects).unwrap_or_default()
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
        stored.retain(|it| !files.iter().any(|file| file.name() == it.name() && file.get("kind") == it.get("kind")));
        objects.extend(stored);
    }
    let warning = format!(
        "definitions in {SYSTEM_NAMESPACE} are not considered; an administrator can bind the ClusterRole stanchion-definition-reader there"
    );
    Ok((Catalogue::offline(&objects), Some(warning)))
}
