//! The comparable form of one version of an object, and the significance of a change to it.

use super::exact::Exact;
use super::order::ORDER;
use super::{Fields, Id, differing, is_within, items, text};
use crate::checks::Strictness;
use serde_json::Value;
use std::collections::BTreeMap;
use store::Revision;

/// The annotations in which kopf records the attempts of its handlers.
const KOPF_ANNOTATIONS: &str = ".metadata.annotations.kopf.zalando.org/";

/// One version of an object.
#[derive(Clone, Debug)]
pub(crate) struct Object {
    pub id: Id,
    pub uid: String,
    /// The commit of this version, or 0 outside a run.
    pub revision: Revision,
    pub has_generated_name: bool,
    /// Whether a built-in controller derives it from an object that is compared in its place.
    pub is_derived: bool,
    pub bears_data: bool,
    pub fields: Fields,
    pub exact: Exact,
    /// Digests of the values that differ between runs but not within one: the exact Pod template, and each UUID.
    pub digests: BTreeMap<String, u64>,
    /// The message of each condition of a custom resource, by the condition's path. They are not compared or masked.
    pub messages: BTreeMap<String, String>,
    /// The reason of each condition, in the same way.
    pub reasons: BTreeMap<String, String>,
}

impl Object {
    pub const DELETION: &str = ".metadata.deletionTimestamp";
    /// The finalizer of an object that waits for the deletion of its dependents.
    pub const FOREGROUND: &str = "foregroundDeletion";
    /// Set if the condition that reports readiness is about an earlier generation.
    pub const OUTDATED_CONDITION: &str = ".status.~outdatedCondition";
    pub const TEMPLATE: &str = ".spec.template";
    /// The value of a field that has only a time or a UID. Within a longer text, `*` stands for one.
    pub const VOLATILE: &str = "<time or UID>";

    pub fn is_terminating(&self) -> bool {
        self.fields.contains_key(Self::DELETION)
    }

    pub fn has_finalizer(&self, name: &str) -> bool {
        self.text_at(".metadata.finalizers").split(", ").any(|finalizer| finalizer == name)
    }

    /// Returns the fields with which a user can configure it: all but its status and its finalizers.
    pub fn settings(&self) -> impl Iterator<Item = (&String, &Value)> {
        self.fields.iter().filter(|(path, _)| !is_within(path, ".status") && !is_within(path, ".metadata.finalizers"))
    }

    /// Returns whether its status names an earlier generation.
    pub fn has_outdated_status(&self) -> bool {
        self.fields.contains_key(Self::OUTDATED_CONDITION)
            || self.fields.get(".status.observedGeneration").is_some_and(|generation| generation != "current")
    }

    /// Returns whether it holds data that creating it again does not restore.
    pub fn has_content(&self) -> bool {
        match self.id.builtin_kind() {
            "Service" | "StatefulSet" => false,
            // An ephemeral volume ends with its Pod.
            "PersistentVolumeClaim" => !self.text_at(".metadata.ownerReferences").starts_with("Pod/"),
            _ => self.bears_data,
        }
    }

    /// Returns the number of Pods that it is meant to keep running.
    pub fn desired_pods(&self) -> u64 {
        match self.id.builtin_kind() {
            _ if self.is_terminating() => 0,
            "Pod" => u64::from(!matches!(self.text_at(".status.phase"), "Succeeded" | "Failed")),
            kind if kind == "ReplicaSet" || self.id.is_workload() => {
                self.fields.get(".spec.replicas").and_then(Value::as_u64).unwrap_or(1)
            }
            _ => 0,
        }
    }

    /// Returns whether replacing this version with `new` stops Pods. `None` stands for a deletion.
    pub fn stops_pods(&self, new: Option<&Object>) -> bool {
        new.map_or(0, Object::desired_pods) < self.desired_pods() && !new.is_some_and(|new| new.has_finalizer("orphan"))
    }

    /// Returns the name, with `*` for a suffix that the server has generated.
    pub fn stable_id(&self) -> Id {
        let prefix = self.id.name.get(..self.id.name.len().saturating_sub(5)).filter(|_| self.has_generated_name);
        Id { name: prefix.map_or_else(|| self.id.name.clone(), |prefix| format!("{prefix}*")), ..self.id.clone() }
    }

    pub(super) fn text_at(&self, path: &str) -> &str {
        self.fields.get(path).map_or("", text)
    }

    pub fn is_owned_by(&self, owner: &Id) -> bool {
        let owners = self.text_at(".metadata.ownerReferences");
        // A child can have the kind and the name of its owner in another API group.
        self.id != *owner
            && (owner.namespace.is_empty() || owner.namespace == self.id.namespace)
            && owners.split(", ").any(|entry| entry.split_once('/') == Some((&owner.kind, &owner.name)))
    }
}

/// The significance of a write, from the least to the most.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Change {
    /// A finalizer, a default in a custom resource, or a framework's record of its progress.
    Preparation,
    /// The status of a custom resource, which may report a result or only an attempt.
    Status,
    /// Anything else.
    Work,
}

impl Change {
    /// Classifies the write that has replaced `old` with `new`. `None` stands for an object that does not exist.
    pub fn of(old: Option<&Object>, new: Option<&Object>) -> Change {
        let (old, new) = match (old, new) {
            (Some(old), Some(new)) => (old, new),
            // Only the removal of the last finalizer deletes a terminating object.
            (Some(old), None) if old.is_terminating() => return Change::Preparation,
            _ => return Change::Work,
        };
        let is_custom = new.id.builtin_kind().is_empty();
        let changes = differing(&old.fields, &new.fields).map(|(path, old, _)| {
            let is_default = is_custom && (old.is_none() || path.ends_with(ORDER)) && is_within(path, ".spec");
            if is_default || path == ".metadata.finalizers" || path.starts_with(KOPF_ANNOTATIONS) {
                Change::Preparation
            } else if is_custom && is_within(path, ".status") {
                Change::Status
            } else {
                Change::Work
            }
        });
        changes.max().unwrap_or(Change::Preparation)
    }
}

/// Returns whether the server has generated the end of an object's name.
pub(super) fn has_generated_name(id: &Id, metadata: &Value) -> bool {
    let prefix = text(&metadata["generateName"]);
    !prefix.is_empty() && id.name.len() == prefix.len().min(58) + 5
}

/// Returns whether an object is the lock of a leader election.
pub(crate) fn is_lock(object: &Value) -> bool {
    (object["kind"] == "Lease" && object["spec"]["leaseDurationSeconds"].is_number())
        || object["metadata"]["annotations"]["control-plane.alpha.kubernetes.io/leader"].is_string()
}

pub(super) fn is_derived(id: &Id, metadata: &Value, strictness: Strictness) -> bool {
    let is_workload = |owner: &Value| matches!(text(&owner["apiVersion"]), "apps/v1" | "batch/v1");
    match id.builtin_kind() {
        "Pod" | "ReplicaSet" | "Job" => items(&metadata["ownerReferences"]).iter().any(is_workload),
        "PersistentVolume" => metadata["annotations"]["pv.kubernetes.io/provisioned-by"].is_string(),
        "ConfigMap" => id.name == "kube-root-ca.crt",
        // An operator writes them itself for a Service without a selector.
        "Endpoints" | "EndpointSlice" if strictness == Strictness::Strict && id.path() != "default/kubernetes" => {
            let label = |key| text(&metadata["labels"][key]);
            label("endpoints.kubernetes.io/managed-by") == "endpoint-controller"
                || label("endpointslice.kubernetes.io/managed-by").ends_with("-controller.k8s.io")
        }
        kind => matches!(kind, "ControllerRevision" | "Endpoints" | "EndpointSlice" | "IPAddress"),
    }
}

#[cfg(test)]
mod tests {
    use super::super::Rules;
    use super::*;
    use serde_json::json;

    #[test]
    fn preparations_are_not_work() {
        let finalizer = json!({"metadata": {"finalizers": ["a.io/f"]}});
        let terminating = json!({"metadata": {"finalizers": ["a.io/f"], "deletionTimestamp": "now"}});
        let progress = json!({"metadata": {"annotations": {"kopf.zalando.org/create": "{}"}}});
        let (custom, builtin) = ("a.io/v1", "v1");
        for (version, old, new, expected) in [
            (custom, json!({}), finalizer.clone(), Change::Preparation),
            (builtin, json!({}), finalizer, Change::Preparation),
            (custom, terminating, Value::Null, Change::Preparation),
            (custom, json!({}), progress, Change::Preparation),
            (custom, json!({}), json!({"spec": {"tier": "a"}}), Change::Preparation),
            (custom, json!({}), json!({"spec": {"tier": "a"}, "status": {"a": 1}}), Change::Status),
            (custom, json!({"spec": {"size": 1}}), json!({"spec": {"size": 2}}), Change::Work),
            (custom, json!({}), json!({"metadata": {"labels": {"a": "b"}}}), Change::Work),
            (builtin, json!({}), json!({"spec": {"tier": "a"}}), Change::Work),
            (builtin, json!({}), json!({"status": {"a": 1}}), Change::Work),
            (custom, Value::Null, json!({}), Change::Work),
            (custom, json!({}), Value::Null, Change::Work),
        ] {
            let [before, after] = [&old, &new].map(|value| {
                let mut object = Value::Object(value.as_object()?.clone());
                object["apiVersion"] = json!(version);
                object["kind"] = json!("Pod");
                object["metadata"]["name"] = json!("a");
                Rules::default().reduce(object)
            });
            assert_eq!(Change::of(before.as_ref(), after.as_ref()), expected, "{version}: {old} {new}");
        }
    }

    #[test]
    fn deleting_or_scaling_down_stops_pods() {
        let replicas = |count: u8| json!({"spec": {"replicas": count}});
        for (kind, old, new, expected) in [
            ("Deployment", replicas(1), None, true),
            ("Deployment", replicas(1), Some(replicas(0)), true),
            ("Deployment", replicas(1), Some(replicas(2)), false),
            ("ReplicaSet", replicas(0), None, false),
            ("Pod", json!({}), Some(json!({"metadata": {"deletionTimestamp": "now"}})), true),
            ("Pod", json!({"status": {"phase": "Succeeded"}}), None, false),
            ("ConfigMap", json!({}), None, false),
        ] {
            let reduce = |mut object: Value| {
                object["kind"] = kind.into();
                object["metadata"]["name"] = "a".into();
                Rules::default().reduce(object).unwrap()
            };
            assert_eq!(reduce(old).stops_pods(new.map(reduce).as_ref()), expected, "{kind}");
        }
    }
}
