//! Lets a release take over the objects that its component had in the previous version. Performs no I/O.
//!
//! Helm imports an existing object only if it has the metadata of the release. Such objects are therefore shown to Helm with that
//! metadata. They really get it when Helm or the dispatcher writes them, so a lookup changes nothing.

use std::collections::HashSet;

use keeper::{Identity, ObjectKey};
use object::Value;

use super::inventory::is_active;
use super::record::{RELEASE_NAME, RELEASE_NAMESPACE};
use super::tracked::{Release, Target};
use crate::tracker::{Entry, Trackers};

/// The objects that a release may take over.
#[derive(Default)]
pub(super) struct Handover(HashSet<ObjectKey>);

impl Handover {
    /// Returns the objects that a component has deployed as plain manifests, or in a release that it has since replaced.
    /// A component that is no longer among the `declared` ones may be an earlier name of it.
    pub fn of(trackers: &Trackers, component: &str, declared: &[String], target: &Target) -> Self {
        let is_here = |entry: &&Entry| entry.cluster == target.cluster && !entry.deleted;
        let previous =
            trackers.history.iter().filter(|tracker| is_active(tracker)).flat_map(|tracker| &tracker.entries);
        let is_gone = |name: &str| !name.is_empty() && declared.iter().all(|it| it != name);
        let is_own = |entry: &&Entry| entry.component == component || is_gone(&entry.component);
        let previous: Vec<&Entry> = previous.filter(is_here).filter(is_own).collect();
        let wanted = trackers.current.as_ref().map(Release::all).unwrap_or_default();
        let releases = Vec::from_iter(previous.iter().filter_map(|entry| Target::of_record(entry)));
        let yields = |old: Target| releases.contains(&old) && wanted.iter().all(|release| release.target != old);
        let is_free = |entry: &&Entry| {
            Target::of_record(entry).is_none()
                && entry.raw.as_ref().is_some_and(|raw| Target::of_member(raw, &target.cluster).is_none_or(yields))
        };
        let mut objects: HashSet<ObjectKey> =
            previous.iter().copied().filter(is_free).map(|entry| entry.identity.object()).collect();
        let current = trackers.current.iter().flat_map(|tracker| &tracker.entries).filter(is_here);
        for entry in current.filter(|entry| !target.has_entry(entry)) {
            objects.remove(&entry.identity.object());
        }
        Handover(objects)
    }

    pub fn has_name(&self, name: &str) -> bool {
        self.0.iter().any(|key| key.name == name)
    }

    pub fn has(&self, object: &Value) -> bool {
        Identity::of(object).is_some_and(|id| self.0.contains(&id.object()))
    }
}

/// Adds the metadata by which Helm recognizes the objects of a release to an object or a patch.
pub(super) fn claim(object: &mut Value, target: &Target) {
    object.set_at(&["metadata", "labels", "app.kubernetes.io/managed-by"], "Helm".into());
    object.set_at(&["metadata", "annotations", RELEASE_NAME], target.name.as_str().into());
    object.set_at(&["metadata", "annotations", RELEASE_NAMESPACE], target.namespace.as_str().into());
}

/// Returns whether an object is a Secret that has returned with a retained volume, whose data needs its values.
pub(super) fn is_restored(live: &Value) -> bool {
    live.annotation(crate::api::names::RESTORED_SECRET).is_some()
}

/// Returns a key of a Secret that a write would change or remove.
pub(super) fn changed_key<'a>(live: &'a Value, written: &Value) -> Option<&'a str> {
    let mut data = live.get("data")?.as_object()?.iter();
    data.find(|(key, value)| written.at(&["data", key]) != Some(value)).map(|(key, _)| key)
}
