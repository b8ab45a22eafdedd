//! The relations between workloads and the objects that they control or may adopt.

use super::meta;
use crate::selectors::{self, ReadSelector, Selectors};
use crate::{Wiring, batch, controller_of};
use client::{Cache, Resource};
use kinds::read::Read;
use object::Value;
use object::selector::Labels;
use runtime::internal::controller::is_declared_change;
use std::sync::Arc;
use std::time::Duration;

/// The index of the objects without a controller, by their labels.
const ORPHANS: &str = "orphans";
/// The index of objects by the UID of their controller.
const CONTROLLED: &str = "controlled";

/// Returns the selector of an owner, unless it is missing or invalid.
pub(crate) fn selector(owner: &Value) -> Option<Labels> {
    let selector = meta::spec(owner).get("selector").filter(|s| s.as_object().is_some())?;
    Labels::from_object(selector).ok()
}

/// Returns whether an owner has an empty selector, which matches everything.
pub(crate) fn selects_all(owner: &Value) -> bool {
    selector(owner).is_some_and(|s| s.is_empty())
}

/// Adds the indexes that [`orphans`] and [`controlled`] read.
pub(crate) fn index(cache: &Cache) {
    cache.index(ORPHANS, |object| match controller_of(object) {
        None => selectors::terms(object),
        Some(_) => Vec::new(),
    });
    cache.index(CONTROLLED, |object| match meta::controller_uid(object) {
        "" => Vec::new(),
        uid => vec![uid.to_owned()],
    });
}

/// Returns the objects that an owner controls.
pub(crate) fn controlled(cache: &Cache, owner: &Value) -> Vec<Arc<Value>> {
    controlled_by_uid(cache, meta::uid(owner))
}

/// Returns the objects that the owner with a UID controls.
pub(crate) fn controlled_by_uid(cache: &Cache, uid: &str) -> Vec<Arc<Value>> {
    if uid.is_empty() { Vec::new() } else { cache.indexed(CONTROLLED, uid) }
}

/// Returns the objects without a controller that match an owner's selector.
pub(crate) fn orphans(cache: &Cache, owner: &Value, selector: &Labels) -> Vec<Arc<Value>> {
    selectors::select_in(cache, ORPHANS, owner.namespace(), selector)
}

/// Returns the objects that an owner controls or may adopt.
pub(crate) fn candidates(cache: &Cache, owner: &Value, selector: &Labels) -> Vec<Arc<Value>> {
    let mut found = controlled(cache, owner);
    found.extend(orphans(cache, owner, selector));
    found
}

/// Queues an owner at once when it is edited. It is queued in a batch when its status changes, when an object that it
/// controls changes, and when an orphan begins to match its selector.
pub(crate) fn watch(
    wiring: &mut Wiring,
    owners: &Arc<Cache>,
    resource: &Resource,
    read_selector: ReadSelector,
    dependents: &[&Arc<Cache>],
) {
    let selectors = Selectors::watch(wiring, owners, read_selector);
    wiring.on(owners, |change, queue| {
        queue.after(change.key(), if is_declared_change(change) { Duration::ZERO } else { delay(change.object()) });
    });
    for objects in dependents {
        index(objects);
        let (owners, resource, selectors) = (owners.clone(), resource.clone(), selectors.clone());
        wiring.on(objects, move |change, queue| {
            let (old, new) = (change.old.as_deref(), change.new.as_deref());
            let former = old.filter(|old| controller_of(old) != new.and_then(controller_of));
            let controllers = former.into_iter().chain(new).filter_map(|it| controller(&owners, &resource, it));
            let adopters = selectors.matching(new.filter(|new| is_new_orphan(old, new)));
            for owner in controllers.chain(adopters.keys().filter_map(|key| owners.get_key(key))) {
                queue.after(client::cache::key(&owner), delay(&owner));
            }
        });
    }
}

/// Returns how long an owner collects changes.
pub(super) fn delay(owner: &Value) -> Duration {
    let status = meta::status(owner);
    let pods = meta::replicas(owner).max(status.int("replicas")).max(status.int("desiredNumberScheduled"));
    let pods = usize::try_from(pods).unwrap_or_default();
    // A Deployment reads only its ReplicaSets.
    batch::delay(if owner.text("kind") == "Deployment" { pods.min(batch::FEW) } else { pods })
}

fn is_new_orphan(old: Option<&Value>, new: &Value) -> bool {
    let was_the_same = |old: &Value| meta::labels(old) == meta::labels(new) && controller_of(old).is_none();
    controller_of(new).is_none() && !meta::is_deleting(new) && !old.is_some_and(was_the_same)
}

/// Returns the controller of an object if it is among the owners.
fn controller(owners: &Cache, resource: &Resource, object: &Value) -> Option<Arc<Value>> {
    let reference = controller_of(object).filter(|reference| reference.text("kind") == resource.kind)?;
    let group = reference.text("apiVersion").rsplit_once('/').map_or("", |(group, _)| group);
    let owner = owners.get(object.namespace(), reference.text("name"))?;
    (group == resource.group && meta::uid(&owner) == reference.text("uid")).then_some(owner)
}

#[cfg(test)]
mod tests {
    use super::super::meta::tests::value;
    use super::*;

    fn has_controller(object: &Value) -> bool {
        let owners = Cache::of(vec![value(r#"{"metadata":{"namespace":"n","name":"web","uid":"u"}}"#)]);
        controller(&owners, &client::resources::REPLICA_SETS, object).is_some()
    }

    #[test]
    fn a_controller_is_found_by_kind_name_and_uid() {
        let owned = |version: &str, kind: &str, uid: &str| {
            value(&format!(
                r#"{{"metadata":{{"namespace":"n","ownerReferences":[
                {{"apiVersion":"{version}","kind":"{kind}","name":"web","uid":"{uid}","controller":true}}]}}}}"#
            ))
        };
        assert!(has_controller(&owned("apps/v1", "ReplicaSet", "u")));
        for (version, kind, uid) in [("v1", "ReplicaSet", "u"), ("apps/v1", "Job", "u"), ("apps/v1", "ReplicaSet", "v")]
        {
            assert!(!has_controller(&owned(version, kind, uid)));
        }
    }

    #[test]
    fn candidates_are_owned_objects_and_orphans() {
        let cache = Cache::of(vec![
            value(r#"{"metadata":{"namespace":"n","name":"mine","ownerReferences":[{"uid":"u","controller":true}]}}"#),
            value(
                r#"{"metadata":{"namespace":"n","name":"theirs","ownerReferences":[{"uid":"v","controller":true}]}}"#,
            ),
            value(r#"{"metadata":{"namespace":"n","name":"orphan","ownerReferences":[{"uid":"u"}]}}"#),
            value(r#"{"metadata":{"namespace":"m","name":"elsewhere"}}"#),
        ]);
        index(&cache);
        let owner = value(r#"{"metadata":{"namespace":"n","uid":"u"}}"#);
        let names: Vec<String> =
            candidates(&cache, &owner, &Labels::default()).iter().map(|o| o.name().to_owned()).collect();
        assert_eq!(names, ["mine", "orphan"]);
    }
}
