//! The labels and annotations that a Tenant specifies for its namespaces and their objects.
//!
//! A set of metadata is a value of the form `{labels, annotations}`.

use crate::api::labels::{self, METADATA};
use crate::api::matching::{glob, selects};
use crate::index::TENANT_LABEL;
use crate::resources::render::Names;
use kinds::read::Read;
use object::{Map, Value, map};
use template::fast;

/// A group, a version and a kind.
pub type GroupVersionKind<'a> = (&'a str, &'a str, &'a str);
/// The kind Namespace.
pub const NAMESPACE: GroupVersionKind<'static> = ("", "v1", "Namespace");

/// Returns the metadata that a Tenant's fields other than `rules` specify for a namespace.
pub fn of_namespace(tenant: &Value, namespace: &Value) -> Result<Value, String> {
    let spec = tenant.sub("spec");
    let options = spec.sub("namespaceOptions");
    let names = Names { tenant: tenant.name(), namespace: namespace.name() };
    let mut metadata = Value::from(Map::new());
    // The first entry that sets a key takes precedence.
    for entry in options.list("additionalMetadataList").iter().rev().chain([options.sub("additionalMetadata")]) {
        if selects(entry.sub("namespaceSelector"), namespace)? {
            for (field, key, value) in entries(entry) {
                metadata.set_at(&[field, &fast::render(key, &names)], fast::tree(value, &names));
            }
        }
    }
    let mut annotate = |key: &str, value: &str| {
        if !value.is_empty() {
            metadata.set_at(&["annotations", key], value.into());
        }
    };
    annotate(labels::NODE_SELECTOR, &node_selector(tenant));
    for (name, list) in [
        ("ingress-classes", spec.sub("ingressOptions").sub("allowedClasses")),
        ("storage-classes", spec.sub("storageClasses")),
        ("allowed-registries", spec.sub("containerRegistries")),
    ] {
        annotate(&format!("capsule.clastix.io/{name}"), &list.strings("allowed").join(","));
        annotate(&format!("capsule.clastix.io/{name}-regexp"), list.text("allowedRegex"));
    }
    for (key, value) in tenant.sub("metadata").members("annotations").iter() {
        if key.starts_with("capsule.clastix.io/forbidden-namespace-") {
            metadata.set_at(&["annotations", key], value.clone());
        } else if key.starts_with(labels::COUNT_QUOTA) {
            metadata.set_at(&["labels", "projectcapsule.dev/custom-resources"], "true".into());
        }
    }
    if spec.flag("cordoned") {
        metadata.set_at(&["labels", labels::CORDONED], "true".into());
    }
    metadata.remove_at(&["labels", TENANT_LABEL]);
    metadata.remove_at(&["labels", labels::NAME]);
    Ok(metadata)
}

/// Returns a Tenant's `nodeSelector` in the format of the namespace annotation.
pub fn node_selector(tenant: &Value) -> String {
    let terms = tenant.sub("spec").members("nodeSelector").iter();
    let mut terms: Vec<String> =
        terms.map(|(key, value)| format!("{key}={}", value.as_str().unwrap_or_default())).collect();
    terms.sort();
    terms.join(",")
}

/// Sets `declared` on a namespace. Under `managedMetadataOnly`, also removes the keys that nothing declares.
pub fn apply_to_namespace(tenant: &Value, rules: &[&Value], declared: &Value, namespace: &mut Value) {
    if tenant.sub("spec").sub("namespaceOptions").flag("managedMetadataOnly") {
        let ruled = ["default", "managed"].map(|mode| of_rules(rules, NAMESPACE, mode));
        for field in METADATA {
            let Some(present) = namespace.metadata_mut().get_mut(field).and_then(Value::as_object_mut) else {
                continue;
            };
            present.retain(|key, _| {
                [TENANT_LABEL, labels::NAME].contains(&key)
                    || keeper::tracking::is_tracking_label(key)
                    || ruled.iter().any(|metadata| metadata.sub(field).has(key))
            });
        }
    }
    set(namespace, declared);
}

/// Returns the metadata that `podOptions` or `serviceOptions` add to a kind.
pub fn of_options<'a>(tenant: &'a Value, (group, _, kind): GroupVersionKind<'_>) -> &'a Value {
    match (group, kind) {
        ("", "Pod") => tenant.sub("spec").sub("podOptions").sub("additionalMetadata"),
        ("", "Service") | ("discovery.k8s.io", "EndpointSlice") => {
            tenant.sub("spec").sub("serviceOptions").sub("additionalMetadata")
        }
        _ => &Value::Null,
    }
}

/// Returns the `default` or the `managed` values (`mode`) that `enforce` bodies specify for a kind.
pub fn of_rules(rules: &[&Value], kind: GroupVersionKind<'_>, mode: &str) -> Value {
    let mut metadata = Value::from(Map::new());
    for rule in rules.iter().flat_map(|enforce| enforce.list("metadata")).filter(|rule| targets(rule, kind)) {
        for (field, key, policy) in entries(rule).filter(|(_, _, policy)| policy.has(mode)) {
            metadata.set_at(&[field, key], policy.sub(mode).clone());
        }
    }
    metadata
}

/// Returns whether a metadata rule applies to a kind. Wildcards do not match Namespace.
pub fn targets(rule: &Value, (group, version, kind): GroupVersionKind<'_>) -> bool {
    let is_namespace = group.is_empty() && kind == "Namespace";
    let is_kind = |pattern: &&str| if is_namespace { pattern.trim() == kind } else { glob(pattern.trim(), kind) };
    let is_group = |pattern: &&str| match *pattern {
        "v1" => group.is_empty(),
        pattern if pattern.contains('/') => !group.is_empty() && glob(pattern, &format!("{group}/{version}")),
        pattern => glob(pattern, group),
    };
    rule.strings("kinds").iter().any(is_kind) && api_groups(rule).iter().any(is_group)
}

/// Returns a metadata rule's `apiGroups`, with `v1` for the core group.
pub fn api_groups(rule: &Value) -> Vec<&str> {
    let mut groups = Vec::new();
    for group in
        rule.strings("apiGroups").into_iter().map(str::trim).map(|group| if group.is_empty() { "v1" } else { group })
    {
        if !groups.contains(&group) {
            groups.push(group);
        }
    }
    if groups.is_empty() { vec!["v1"] } else { groups }
}

/// Returns the field, key and value of each label and annotation.
pub fn entries(metadata: &Value) -> impl Iterator<Item = (&'static str, &str, &Value)> {
    METADATA
        .into_iter()
        .flat_map(move |field| metadata.members(field).iter().map(move |(key, value)| (field, key, value)))
}

/// Sets metadata on an object. Returns whether the object changed.
pub fn set(object: &mut Value, metadata: &Value) -> bool {
    entries(metadata).fold(false, |changed, (field, key, value)| {
        object.metadata_mut().object_entry(field).insert(key, value.clone()).as_ref() != Some(value) || changed
    })
}

/// Removes the keys of `metadata` from an object.
pub fn remove(object: &mut Value, metadata: &Value) {
    entries(metadata).for_each(|(field, key, _)| _ = object.remove_at(&["metadata", field, key]));
}

/// Combines sets of metadata. A later set takes precedence.
pub fn union(sets: &[&Value]) -> Value {
    let mut union = Value::from(Map::new());
    for (field, key, value) in sets.iter().flat_map(|set| entries(set)) {
        union.set_at(&[field, key], value.clone());
    }
    union
}

/// Returns whether `old` has a key that `new` lacks.
pub fn drops_keys(old: &Value, new: &Value) -> bool {
    entries(old).any(|(field, key, _)| new.at(&[field, key]).is_none())
}

/// Returns a patch that changes nothing, and fails with a conflict if the object has changed.
pub fn precondition(object: &Value) -> client::Patch {
    let metadata = map! { "resourceVersion" => object.meta_str("resourceVersion") };
    client::Patch::Merge(map! { "metadata" => metadata }.into())
}

/// Returns the merge patch that turns the labels and annotations of `live` into those of `desired`, if they differ.
pub fn patch(live: &Value, desired: &Value) -> Option<client::Patch> {
    let (old, new) = (live.sub("metadata"), desired.sub("metadata"));
    let mut changes = Map::new();
    for (field, key, _) in entries(old).chain(entries(new)) {
        if old.at(&[field, key]) != new.at(&[field, key]) {
            changes.object_entry(field).insert(key, new.sub(field).sub(key).clone());
        }
    }
    (!changes.is_empty()).then(|| {
        changes.insert("resourceVersion", live.meta_str("resourceVersion"));
        client::Patch::Merge(map! { "metadata" => changes }.into())
    })
}
