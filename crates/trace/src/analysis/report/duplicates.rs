//! Duplicates: a client that lost the response to a create with `generateName` creates the same object again.

use super::Call;
use super::finding::{Kind, Symptom};
use crate::analysis::ObjectRef;
use crate::analysis::client::ClientId;
use crate::record::{Change, Effect, FaultKind};
use std::collections::{HashMap, HashSet};
use std::hash::{DefaultHasher, Hash, Hasher};

/// The objects with generated names on one server.
#[derive(Default)]
pub(super) struct Duplicates {
    by_uid: HashMap<String, Generated>,
    /// The owners of those objects that have not been deleted.
    live_owners: HashSet<String>,
}

struct Generated {
    object: ObjectRef,
    client: ClientId,
    /// The hash of the content that the client specified.
    content: u64,
    is_acknowledged: bool,
    is_watched: bool,
}

impl Duplicates {
    pub fn created(&mut self, call: Call<'_>, effect: &Effect, is_watched: bool) {
        // The Pods of a workload are identical by design, and its controller counts them.
        let is_replica = call.request.builtin && effect.resource == "pods";
        if is_replica || !effect.changes.iter().any(|change| change.path == "metadata.generateName") {
            return;
        }
        if !effect.owner.is_empty() {
            self.live_owners.insert(effect.owner.clone());
        }
        let is_acknowledged = call.request.fault.is_none_or(|fault| fault.kind != FaultKind::LostResponse);
        let generated = Generated {
            object: ObjectRef::of(effect),
            client: call.client,
            content: content(effect),
            is_acknowledged,
            is_watched,
        };
        self.by_uid.insert(effect.uid.clone(), generated);
    }

    /// Forgets a surplus object that was cleaned up. One that was deleted with its owner or namespace still counts.
    pub fn deleted(&mut self, call: Call<'_>, effect: &Effect) {
        self.live_owners.remove(&effect.uid);
        let has_lost_owner = !effect.owner.is_empty() && !self.live_owners.contains(&effect.owner);
        if !has_lost_owner && call.request.verb != "deletecollection" {
            self.by_uid.remove(&effect.uid);
        }
    }

    pub fn symptoms(&self) -> Vec<(ObjectRef, Symptom)> {
        let mut groups: HashMap<_, Vec<&Generated>> = HashMap::new();
        for generated in self.by_uid.values() {
            groups.entry((generated.client, generated.content)).or_default().push(generated);
        }
        let is_unintended = |group: &Vec<&Generated>| {
            let acknowledged = group.iter().filter(|generated| generated.is_acknowledged).count();
            // A client that watches the objects can count them, so if it knowingly creates two, it wants replicas.
            let wants_replicas = acknowledged > 1 && group.iter().any(|generated| generated.is_watched);
            group.len() > 1 && acknowledged < group.len() && !wants_replicas
        };
        let symptom = |g: &Generated| (g.object.clone(), Symptom::new(Kind::DuplicateCreate, g.client, 1));
        groups.into_values().filter(is_unintended).flatten().map(symptom).collect()
    }
}

fn content(effect: &Effect) -> u64 {
    let mut hasher = DefaultHasher::new();
    (&effect.group, &effect.resource, &effect.namespace, &effect.owner).hash(&mut hasher);
    for change in effect.changes.iter().filter(|change| !can_differ(change, effect)) {
        (&change.path, &change.new).hash(&mut hasher);
    }
    hasher.finish()
}

/// Returns whether a field can differ between two objects that were created from the same desired state.
fn can_differ(change: &Change, effect: &Effect) -> bool {
    let (path, value) = (change.path.as_str(), change.new.as_deref().unwrap_or_default());
    let is_assigned = match effect.resource.as_str() {
        // Admission mounts a volume with a random name.
        "pods" => matches!(path, "spec.volumes" | "spec.containers" | "spec.initContainers"),
        "services" => matches!(path, "spec.clusterIP" | "spec.clusterIPs" | "spec.ports"),
        _ => false,
    };
    is_assigned
        || path == "metadata.creationTimestamp"
        || path.starts_with("status")
        || value.starts_with("<masked")
        || value.contains(&effect.name)
        || value.contains(&effect.uid)
}
