//! A request with its client, and the facts about writes that several analyses need.

use super::client::{ClientId, Clients, Identity};
use crate::record::{Action, Change, Effect, Request};
use std::hash::{DefaultHasher, Hash, Hasher};

/// A request with its client.
#[derive(Clone, Copy)]
pub(super) struct Call<'a> {
    pub request: &'a Request,
    pub client: ClientId,
    pub identity: Identity,
}

impl<'a> Call<'a> {
    pub fn new(request: &'a Request, clients: &mut Clients<'_>) -> Self {
        let client = clients.intern(request);
        Call { request, client, identity: clients.identity(client) }
    }
}

/// Returns the change of a field.
pub(super) fn change_of<'a>(effect: &'a Effect, path: &str) -> Option<&'a Change> {
    effect.changes.iter().find(|change| change.path == path)
}

/// Returns the new value of a string field, without its quotes.
pub(super) fn new_text<'a>(effect: &'a Effect, path: &str) -> Option<&'a str> {
    Some(change_of(effect, path)?.new.as_deref()?.trim_matches('"'))
}

/// Returns the `generateName` of a new object.
pub(super) fn generated_prefix(effect: &Effect) -> Option<&str> {
    new_text(effect, "metadata.generateName").filter(|_| effect.action == Action::Created)
}

/// Returns whether a write marks its object for deletion.
pub(super) fn starts_deletion(effect: &Effect) -> bool {
    change_of(effect, "metadata.deletionTimestamp").is_some_and(|change| change.old.is_none())
}

/// Returns whether an object is a workload, which built-in controllers turn into Pods.
pub(super) fn is_workload(effect: &Effect) -> bool {
    matches!(effect.group.as_str(), "apps" | "batch")
}

/// Returns whether objects of a resource are rewritten by design.
pub(super) fn is_periodic(group: &str, resource: &str) -> bool {
    matches!(
        (group, resource),
        ("coordination.k8s.io", "leases" | "leasecandidates") | ("" | "events.k8s.io", "events")
    )
}

pub(super) fn hash(value: &impl Hash) -> u64 {
    let mut hasher = DefaultHasher::new();
    value.hash(&mut hasher);
    hasher.finish()
}
