//! Finds the changes by which another client has stopped or undone a rollout. The object then looks ready, but does not run
//! its manifest. Performs no I/O.

use object::Value;

use super::{job, keeps_pods_running, number, resting_state, updates};
use crate::api::metadata::Object;
use crate::dispatch::{drift, dropped};
use crate::merge::foreign::Owners;
use crate::merge::{normalize, three_way};

/// The way in which an object differs from its manifest.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Interference {
    Suspended,
    ScaledToZero,
    NoNodes,
    Partitioned,
    OtherTemplate,
    MissingField,
}

impl Interference {
    /// Returns the explanation for users.
    pub fn reason(self) -> &'static str {
        match self {
            Interference::Suspended => "it is suspended, and its manifest is not; resume it",
            Interference::ScaledToZero => "it is scaled to zero, and its manifest is not; scale it up",
            Interference::NoNodes => "another client has changed its Pod template, and it runs on no node",
            Interference::Partitioned => "an update strategy that its manifest does not have keeps its earlier Pods",
            Interference::OtherTemplate => "another client has changed its Pod template, and apply-once keeps that",
            Interference::MissingField => "it lacks a field of its manifest, which its CRD may not have",
        }
    }
}

/// Returns how an object has been stopped. Healing retains these changes, because the manifest does not have their fields.
pub(super) fn stop(group: &str, manifest: &Value, live: &Value) -> Option<Interference> {
    if !keeps_pods_running(group, live.kind()) {
        let has_work = match (group, live.kind()) {
            ("batch", "Job") => !job(live).healthy,
            // No rollout waits for a scheduled run.
            ("batch", _) => false,
            _ => true,
        };
        let is_suspended = has_work && resting_state(live).is_some() && resting_state(manifest).is_none();
        return is_suspended.then_some(Interference::Suspended);
    }
    let count = |field| number(live, "status", field).unwrap_or_default();
    let is_daemon = live.kind() == "DaemonSet";
    let (wanted, updated) = match is_daemon {
        true => (count("desiredNumberScheduled"), count("updatedNumberScheduled")),
        false => (number(live, "spec", "replicas").unwrap_or(1), count("updatedReplicas")),
    };
    let is_moved = |field| {
        let path = ["spec", "template", "spec", field];
        live.at(&path) != manifest.at(&path)
            && path.iter().fold(Owners::of(live), |owners, name| owners.field(name)).names().next().is_some()
    };
    match wanted {
        0 if is_daemon => ["nodeSelector", "affinity"].into_iter().any(is_moved).then_some(Interference::NoNodes),
        0 => (number(manifest, "spec", "replicas") != Some(0)).then_some(Interference::ScaledToZero),
        _ => (updates(live, wanted).max(updated) < updates(manifest, wanted)).then_some(Interference::Partitioned),
    }
}

/// Returns how an object that is not healed has left its manifest. A value that a webhook has set has no other manager, and the
/// values of a custom resource may be its operator's.
pub(super) fn drift(group: &str, manifest: &Value, live: &Value) -> Option<Interference> {
    if !keeps_pods_running(group, live.kind()) {
        return dropped::first(manifest, live).map(|_| Interference::MissingField);
    }
    let healed = three_way::merge(live, &normalize::manifest(manifest.clone())).ok()?.object;
    let [before, after] = [live.clone(), healed].map(normalize::stored);
    let is_undone = |field: &drift::Field<'_>| {
        let is_removal = matches!(field.before, Value::Null | Value::Array(_));
        field.path.starts_with("spec.template") && (is_removal || !field.managers.is_empty())
    };
    drift::differences(live, &before, &after).iter().any(is_undone).then_some(Interference::OtherTemplate)
}

#[cfg(test)]
mod tests {
    use super::Interference::*;
    use super::*;

    const EDITED: &str = "metadata: {managedFields: [{manager: kubectl, fieldsV1: {'f:spec': {'f:template': {'f:spec':
        {'f:nodeSelector': {}, 'f:hostname': {}}}}}}]}";

    /// Returns the group, the manifest and the live state of an object.
    fn states<'a>(kind: &'a str, declared: &str, live: &str) -> (&'a str, Value, Value) {
        let (group, kind) = kind.split_once('/').unwrap();
        let parse =
            |fields| object::yaml::parse(format!("{{apiVersion: {group}/v1, kind: {kind}, {fields}}}").as_bytes());
        (group, parse(declared).unwrap(), parse(live).unwrap())
    }

    #[test]
    fn only_a_stop_that_the_manifest_lacks_counts() {
        let partition = "spec: {replicas: 2, updateStrategy: {rollingUpdate: {partition: 2}}}";
        let selector = format!("{EDITED}, spec: {{template: {{spec: {{nodeSelector: {{a: b}}}}}}}}");
        for (kind, live, expected) in [
            ("apps/Deployment", "spec: {replicas: 0}", Some(ScaledToZero)),
            ("apps/ReplicaSet", "spec: {replicas: 3}", None),
            ("apps/StatefulSet", partition, Some(Partitioned)),
            ("apps/StatefulSet", &format!("{partition}, status: {{updatedReplicas: 2}}"), None),
            ("apps/DaemonSet", &selector, Some(NoNodes)),
            ("apps/DaemonSet", "spec: {}", None),
            ("batch/Job", "spec: {suspend: true}", Some(Suspended)),
            ("batch/Job", "spec: {suspend: true}, status: {succeeded: 1}", None),
            ("batch/CronJob", "spec: {suspend: true}", None),
            ("db.example/Database", "spec: {suspend: true}", Some(Suspended)),
        ] {
            let (group, manifest, live) = states(kind, "spec: {}", live);
            assert_eq!(stop(group, &manifest, &live), expected, "{kind}");
            assert_eq!(stop(group, &live, &live), None, "{kind}");
        }
    }

    #[test]
    fn a_template_counts_as_undone_unless_a_webhook_has_changed_it() {
        let pod = |fields: &str| format!("spec: {{template: {{spec: {{{fields}}}}}}}");
        for (kind, live, expected) in [
            ("apps/Deployment", pod("hostname: new, subdomain: added"), None),
            ("apps/Deployment", pod("hostname: mutated"), None),
            ("apps/Deployment", format!("{EDITED}, {}", pod("hostname: old")), Some(OtherTemplate)),
            ("apps/Deployment", pod("subdomain: old"), Some(OtherTemplate)),
            ("db.example/Database", pod("hostname: tuned"), None),
            ("db.example/Database", pod(""), Some(MissingField)),
        ] {
            let (group, manifest, live) = states(kind, &pod("hostname: new"), &live);
            assert_eq!(drift(group, &manifest, &live), expected, "{live:?}");
        }
    }
}
