//! The digests that bind trust to one version of an object. Performs no I/O.

use crate::api::PERMITS;
use crate::api::labels::TENANT_LABELS;
use crate::api::metadata::Uid;
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use client::Resource;
use kinds::read::Read;
use object::{Map, Value, json, map};
use runtime::internal::confinement::{UNCONFINE, is_confined};
use runtime::status::{generation, is_deleted};

/// Labels and annotations that controllers add or remove by themselves, and that do not select what is executed.
const VOLATILE: [&str; 11] = [
    UNCONFINE,
    keeper::internal::moves::TARGET_TENANTS,
    keeper::internal::restore::GENERATED_AS,
    keeper::internal::skip::SKIP_RESTORE,
    "app.oam.dev/restart-workflow",
    "app.stanchion.dev/last-revision",
    "app.stanchion.dev/records",
    "kubectl.kubernetes.io/last-applied-configuration",
    "prune.stanchion.dev/approve",
    "prune.stanchion.dev/release",
    "reconcile.projectcapsule.dev/requestedAt",
];

/// Annotation of a ConfigMap or Secret: the keys that a member has written, or that were not trusted in the source of a copy,
/// separated by commas. Unlike a record, it survives a restore.
pub(crate) const UNTRUSTED_KEYS: &str = "app.stanchion.dev/untrusted-keys";

/// The key of the one part of a ConfigMap or Secret that has more than [`MOST_KEYS`] values.
pub(crate) const ALL_KEYS: &str = "*";
/// The most keys for which a record has an entry each. With many more, it would not fit into an object.
const MOST_KEYS: usize = 4000;

/// A part of an object that is trusted as a whole.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Content {
    /// The key in a ConfigMap or Secret. It is empty for other kinds, which have one part.
    pub key: String,
    /// SHA-256 of the object's UID and the part.
    pub digest: String,
    /// The generation, which keeps an earlier version from being restored.
    pub generation: i64,
}

impl Content {
    /// Returns whether the part includes a key.
    pub fn covers(&self, key: &str) -> bool {
        self.key == key || self.key == ALL_KEYS
    }

    /// Returns whether the annotation [`UNTRUSTED_KEYS`] of an object lists a key of the part.
    pub fn is_marked(&self, object: &Value) -> bool {
        object
            .annotation(UNTRUSTED_KEYS)
            .is_some_and(|keys| keys.split(',').any(|key| key == ALL_KEYS || self.covers(key)))
    }
}

/// Returns whether a kind can hold Helm values.
pub(crate) fn holds_values(resource: &Resource) -> bool {
    resource.group.is_empty()
}

/// Returns whether a kind is a snapshot that a controller writes once.
pub(crate) fn is_revision(resource: &Resource) -> bool {
    resource.kind.ends_with("Revision")
}

/// Returns the parts of an object that can be trusted. A confined object has none, except for the snapshot of a permit.
pub(crate) fn contents(resource: &Resource, object: &Value) -> Vec<Content> {
    let content = |key: &str, value: Value| {
        let text = json::to_vec(&Value::Array(vec![object.uid().into(), value]));
        let digest = ring::digest::digest(&ring::digest::SHA256, &text);
        let digest = digest.as_ref().iter().map(|byte| format!("{byte:02x}")).collect();
        // The start of a deletion increments the generation, without an update that admission would see.
        let generation = (generation(object) - i64::from(is_deleted(object))).max(0);
        Content { key: key.to_owned(), digest, generation }
    };
    if holds_values(resource) {
        match Vec::from_iter(values(resource, object)) {
            all if all.len() > MOST_KEYS => vec![content(ALL_KEYS, object.sub("data").clone())],
            all => all.into_iter().map(|(key, text)| content(key, text.clone())).collect(),
        }
    } else if *resource == PERMITS {
        snapshot(object).map(|snapshot| Content { generation: 0, ..content("", snapshot) }).into_iter().collect()
    } else if is_confined(object) {
        Vec::new()
    } else if is_revision(resource) {
        // The controller sees it decompressed, so only its UID and generation identify it.
        vec![content("", Value::Null)]
    } else {
        vec![content("", declared(object))]
    }
}

/// Returns the entries of a ConfigMap or Secret that are valid Helm values.
fn values<'a>(resource: &Resource, object: &'a Value) -> impl Iterator<Item = (&'a str, &'a Value)> {
    let is_secret = resource.kind == "Secret";
    let has_other_use = ["kubernetes.io/", "helm.sh/"].iter().any(|prefix| object.text("type").starts_with(prefix));
    let data = object.get("data").and_then(Value::as_object).filter(|_| !has_other_use);
    data.into_iter().flat_map(Map::iter).filter(move |(_, text)| {
        let text = text.as_str().unwrap_or_default();
        let bytes = if is_secret { STANDARD.decode(text).unwrap_or_default() } else { text.into() };
        matches!(object::yaml::parse(&bytes), Ok(Value::Object(_) | Value::Null))
    })
}

/// Returns the objects that a permit applies and the identity that it uses, once the controller has rendered it.
fn snapshot(permit: &Value) -> Option<Value> {
    let request = permit.sub("status").sub("request");
    let snapshot = map! {
        "resources" => request.get("resources")?.clone(),
        "impersonation" => request.sub("impersonation").clone(),
        "template" => permit.sub("spec").sub("template").clone(),
        "confined" => is_confined(permit),
    };
    Some(snapshot.into())
}

/// Returns everything in an object that its author declares.
fn declared(object: &Value) -> Value {
    let mut body = object.as_object().cloned().unwrap_or_default();
    body.retain(|key, _| !["apiVersion", "kind", "metadata", "status"].contains(&key));
    let [labels, annotations] = ["labels", "annotations"].map(|field| {
        let mut entries = object.sub("metadata").sub(field).as_object().cloned().unwrap_or_default();
        entries.retain(|key, _| !VOLATILE.contains(&key) && !TENANT_LABELS.contains(&key));
        entries
    });
    map! { "body" => body, "labels" => labels, "annotations" => annotations }.into()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::api::TENANT_RESOURCES;
    use client::resources::{CONFIG_MAPS, SECRETS};

    fn of(resource: &Resource, text: &str) -> Vec<Content> {
        contents(resource, &object::yaml::parse(text.as_bytes()).unwrap())
    }

    #[test]
    fn a_digest_covers_the_identity_and_what_the_author_declares() {
        let original = of(&TENANT_RESOURCES, "{metadata: {uid: a, generation: 2}, spec: {x: 1}}");
        for (metadata, rest, is_same) in [
            ("uid: a, generation: 2, finalizers: [f], resourceVersion: '9'", "spec: {x: 1}, status: {y: 1}", true),
            ("uid: a, generation: 2, labels: {capsule.clastix.io/tenant: t}", "spec: {x: 1}", true),
            ("uid: a, generation: 3, deletionTimestamp: '2026-01-01T00:00:00Z'", "spec: {x: 1}", true),
            ("uid: a, generation: 2, annotations: {app.stanchion.dev/records: r}", "spec: {x: 1}", true),
            ("uid: a, generation: 2, annotations: {tenancy.stanchion.dev/generated-as: g}", "spec: {x: 1}", true),
            ("uid: b, generation: 2", "spec: {x: 1}", false),
            ("uid: a, generation: 4", "spec: {x: 1}", false),
            ("uid: a, generation: 2", "spec: {x: 2}", false),
            ("uid: a, generation: 2", "spec: {x: 1}, steps: []", false),
            ("uid: a, generation: 2, annotations: {app.oam.dev/username: root}", "spec: {x: 1}", false),
            ("uid: a, generation: 2, labels: {app.stanchion.dev/confined: 'true'}", "spec: {x: 1}", false),
        ] {
            let text = format!("{{metadata: {{{metadata}}}, {rest}}}");
            assert_eq!(of(&TENANT_RESOURCES, &text) == original, is_same, "{text}");
        }
    }

    #[test]
    fn only_entries_that_can_be_values_have_a_digest() {
        let keys =
            |resource: &Resource, text: &str| of(resource, text).into_iter().map(|it| it.key).collect::<Vec<_>>();
        assert_eq!(keys(&CONFIG_MAPS, "data: {a: 'x: 1', b: word, c: '', d: '[1'}"), ["a", "c"]);
        assert_eq!(keys(&SECRETS, "data: {a: eDogMQ==, b: d29yZA==}"), ["a"]);
        assert!(keys(&SECRETS, "{type: kubernetes.io/dockerconfigjson, data: {a: e30=}}").is_empty());
    }
}
