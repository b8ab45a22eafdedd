//! Tracks the clusters that an Application uses.

use std::collections::{BTreeSet, HashSet};

use client::events::EventType;
use compact_str::CompactString;
use object::Value;

use super::Controller;
use crate::api::names;
use crate::api::spec::text;
use crate::api::status::Status;
use crate::dispatch::record::Slot;
use crate::dispatch::{Dispatcher, Error};
use crate::policy::placement;
use crate::tracker::{Entry, ResourceKey, Trackers};

/// The field of the status with the clusters that selectors found.
pub(super) const SELECTED: &str = "selectedClusters";

impl Controller {
    /// Records the clusters that an Application uses, and reports those that are unreachable.
    pub(super) fn place(&self, key: &str, trackers: &Trackers, status: &mut Status) {
        let entries = trackers.iter().filter(|tracker| !tracker.is_archived()).flat_map(|tracker| &tracker.entries);
        let mut clusters: BTreeSet<CompactString> = entries.map(|entry| entry.cluster.clone()).collect();
        let services = status.services();
        clusters.extend(services.iter().map(|service| self.fleet.name_now(&text(service, "cluster"))));
        let troubles: Vec<String> = clusters.iter().filter_map(|cluster| self.fleet.trouble(cluster)).collect();
        self.fleet.place(key, clusters);
        match troubles.is_empty() {
            true => status.drop_conditions(&["ClustersReachable"]),
            false => status.condition("ClustersReachable", false, "Unreachable", &troubles.join("; ")),
        }
    }

    /// Returns the clusters that the label selectors of an Application match, if it has any.
    pub(super) fn selection(&self, application: &Value) -> Option<Vec<String>> {
        placement::selection(application, self.fleet.as_ref())
    }

    /// Returns the objects that do not return with an earlier version: those in clusters that its selectors no longer match.
    pub(super) fn retired(&self, application: &Value, trackers: &Trackers) -> HashSet<ResourceKey> {
        let is_return = trackers.is_superseded() && self.selection(application).is_some();
        let Some(tracker) = trackers.current.as_ref().filter(|_| is_return) else { return HashSet::new() };
        let reach = placement::reach(application, self.fleet.as_ref());
        let is_placed = |entry: &Entry| {
            entry.cluster.is_empty()
                || reach.iter().any(|name| *name == entry.cluster)
                || entry.raw.as_ref().is_some_and(|raw| raw.annotation(names::OWN_CLUSTER).is_some())
        };
        tracker.entries.iter().filter(|entry| !is_placed(entry)).map(Entry::key).collect()
    }

    /// Emits an Event for each cluster that has left the selection but still has objects of the current version.
    pub(super) fn report_deselected(&self, application: &Value, clusters: &[String], trackers: &Trackers) {
        for cluster in clusters {
            let name = self.fleet.name_now(cluster);
            let mut entries = trackers.current.iter().flat_map(|current| &current.entries);
            if name == cluster && entries.any(|entry| entry.cluster == name) {
                let message =
                    format!("cluster {cluster} is no longer selected; its objects stay until the next version");
                self.record_event(application, EventType::Warning, "ClusterDeselected", &message);
            }
        }
    }
}

/// Removes the `retired` objects from the current version. If no later version has succeeded, they still exist. They then move to
/// the tracker of the version that is being replaced, and are pruned with it.
pub(super) async fn retire(retired: &HashSet<ResourceKey>, dispatcher: &mut Dispatcher<'_>) -> Result<(), Error> {
    let api = dispatcher.api();
    let Trackers { current, history, .. } = &mut dispatcher.trackers;
    if let Some(current) = current.as_ref().filter(|current| !current.is_archived() && !retired.is_empty()) {
        let active = history.iter_mut().filter(|tracker| !tracker.is_archived() && !tracker.is_deleting());
        let Some(replaced) = active.max_by_key(|tracker| tracker.position()) else { return Ok(()) };
        let known: HashSet<ResourceKey> = replaced.entries.iter().map(Entry::key).collect();
        let moved =
            current.entries.iter().filter(|entry| retired.contains(&entry.key()) && !known.contains(&entry.key()));
        // A return to the replaced version must not apply the manifests of this one.
        let moved: Vec<Entry> = moved.map(|entry| Entry { raw: None, ..entry.clone() }).collect();
        crate::dispatch::record::update(&api, replaced, |tracker| tracker.record(moved)).await?;
    }
    dispatcher.forget(Slot::Current, retired).await
}

/// Reads a stored selection.
pub(super) fn cluster_names(selection: &Value) -> Option<Vec<String>> {
    Some(selection.as_array()?.iter().filter_map(Value::as_str).map(str::to_owned).collect())
}

/// Records a selection in the status, and in the current tracker if that is stored.
pub(super) async fn record_selection(
    selection: Option<Vec<String>>,
    status: &mut Status,
    dispatcher: &mut Dispatcher<'_>,
) -> Result<(), Error> {
    let Some(selection) = selection.map(Value::from) else {
        status.fields.remove(SELECTED);
        return Ok(());
    };
    status.fields.insert(SELECTED, selection.clone());
    let current = dispatcher.trackers.current.as_ref().filter(|current| current.is_stored());
    if current.is_some_and(|current| current.json_annotation(names::SELECTED_CLUSTERS).as_ref() != Some(&selection)) {
        dispatcher.update(Slot::Current, |it| it.set_json_annotation(names::SELECTED_CLUSTERS, &selection)).await?;
    }
    Ok(())
}
