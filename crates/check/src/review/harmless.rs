//! The edits that are known to destroy no data.
//!
//! The code of an operator is unknown, so any other edit of its resource may remove a member, a volume or a database.

use super::diff::{self, Difference};
use super::public::last_word;
use crate::field;
use crate::input::origin::scalar_text;
use crate::input::path;
use crate::repository::fields::{list, text};
use kinds::quantity::Quantity;
use object::Value;
use std::collections::BTreeMap;

/// The keys with which custom resources configure volumes. Below one of them, only a larger amount is harmless.
pub(super) const STORAGE_KEYS: [&str; 7] = [
    "persistence",
    "storage",
    "storageClass",
    "storageClassName",
    "volume",
    "volumeClaimTemplate",
    "volumeClaimTemplates",
];

/// The fields of a Pod that operators pass on. Their content decides only how a container runs.
const POD_SECTIONS: [&str; 8] = [
    "affinity",
    "imagePullSecrets",
    "livenessProbe",
    "readinessProbe",
    "securityContext",
    "startupProbe",
    "tolerations",
    "topologySpreadConstraints",
];

/// The keys of the scalars that select a program, its compute resources, or the time at which it runs.
const RUNTIME_KEYS: [&str; 14] = [
    "cpu",
    "description",
    "enablePodMonitor",
    "ephemeral-storage",
    "image",
    "imageName",
    "imagePullPolicy",
    "interval",
    "logLevel",
    "memory",
    "priorityClassName",
    "refreshInterval",
    "schedule",
    "version",
];

/// The keys of the maps that only hold labels and compute resources, and that ask for nothing by themselves.
const HOLDERS: [&str; 4] = ["limits", "metadata", "requests", "resources"];

/// The last words of the keys that set a number of members.
const COUNT_KEYS: [&str; 7] = ["count", "instances", "members", "nodes", "replicas", "servers", "shards"];

/// The last words of the keys that set a capacity. The value 0 can mean that there is no limit.
const CAPACITY_KEYS: [&str; 5] = ["capacity", "connections", "partitions", "size", "storage"];

/// The domains of the labels and annotations that neither an operator nor a deployer obeys.
const COMMON_DOMAINS: [&str; 2] = ["kubernetes.io", "prometheus.io"];

/// The domains of the options of deployers, which can delete an object. The review models them on a known object.
const DEPLOYER_DOMAINS: [&str; 3] = ["argoproj.io", "fluxcd.io", "helm.sh"];

/// Returns the first field whose edit is not known to be harmless.
pub(super) fn unproven_field(old: &Value, new: &Value) -> Option<String> {
    let retains_claims = text(new, &["spec", "persistentVolumeClaimRetentionPolicy", "whenScaled"]) == "Retain";
    let mut differences = diff::differences("", old, new).into_iter();
    let edited = differences.find(|difference| !is_harmless(difference, retains_claims));
    edited.map(|difference| difference.field).or_else(|| lost_part("", old, new))
}

/// Returns a map or a list below `path` that an edit removes whole. Even if each of its fields is harmless, its presence
/// can ask for something, as `postgres: {version: 16}` does.
pub(super) fn lost_part(path: &str, old: &Value, new: &Value) -> Option<String> {
    let key = path.rsplit('.').next().unwrap_or_default();
    match old {
        _ if allows_any_value(path) => None,
        Value::Object(_) if HOLDERS.contains(&key) => None,
        Value::Object(_) | Value::Array(_) if new.is_null() => Some(path.to_owned()),
        Value::Object(fields) => fields
            .iter()
            .find_map(|(key, part)| lost_part(&field::child(path, key), part, new.get(key).unwrap_or(&Value::Null))),
        Value::Array(items) => items.iter().enumerate().find_map(|(index, item)| {
            lost_part(&format!("{path}[{index}]"), item, list(new, &[]).get(index).unwrap_or(&Value::Null))
        }),
        _ => None,
    }
}

/// Returns whether a field is harmless with any value.
pub(super) fn allows_any_value(field: &str) -> bool {
    let steps = path::parse(field, false);
    let steps = Vec::from_iter(steps.iter().map(String::as_str));
    match steps[..] {
        ["apiVersion"] | ["status", ..] | ["metadata", "name" | "namespace"] => true,
        _ if steps.iter().any(|step| STORAGE_KEYS.contains(step)) => false,
        [.., "labels" | "annotations"] | [.., "image", "tag"] => true,
        ["metadata", "labels" | "annotations", key] if has_domain(key, &DEPLOYER_DOMAINS) => true,
        [.., "labels" | "annotations", key] => !key.contains('/') || has_domain(key, &COMMON_DOMAINS),
        [.., key] if RUNTIME_KEYS.contains(&key) => true,
        _ => steps.iter().any(|step| POD_SECTIONS.contains(step)),
    }
}

/// Returns whether the edit of a document changes only fields that are harmless with any value, and removes no part.
pub(super) fn keeps_essence(old: &Value, new: &Value) -> bool {
    let [before, after] = [old, new].map(|document| {
        BTreeMap::from_iter(field::leaves("", document).into_iter().filter(|(field, _)| !allows_any_value(field)))
    });
    before == after && lost_part("", old, new).is_none()
}

fn is_harmless(Difference { field, old, new, .. }: &Difference, retains_claims: bool) -> bool {
    let word = last_word(field.rsplit(['.', '_', '-']).next().unwrap_or_default());
    let has_ending = |endings: &[&str]| endings.contains(&word.as_str());
    let amount = |value: Option<&Value>| Quantity::parse(&scalar_text(value?)?).ok();
    match amount(*old).zip(amount(*new)) {
        Some((before, after)) if has_ending(&COUNT_KEYS) => before <= after || retains_claims,
        Some((before, after)) if has_ending(&CAPACITY_KEYS) => {
            before <= after && amount(Some(&0.into())) < Some(before)
        }
        _ => allows_any_value(field) || old.is_none() && field.starts_with("metadata.labels"),
    }
}

fn has_domain(key: &str, domains: &[&str]) -> bool {
    key.split_once('/').is_some_and(|(prefix, _)| domains.iter().any(|domain| prefix.ends_with(domain)))
}
