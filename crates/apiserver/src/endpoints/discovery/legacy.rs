//! The old form of discovery: versions, groups, and a document for each group and version.

use super::merged::{Listed, Source};
use crate::api::api_version;
use crate::endpoints::Context;
use crate::registry::catalogue::{Group, Resource, Version};
use crate::rest::builtin::storage_version_hash;
use object::{Map, Value, map};

/// `/api`
pub(super) fn versions(context: &Context) -> Value {
    let address = map! { "clientCIDR" => "0.0.0.0/0", "serverAddress" => context.external_address.as_str() };
    Value::Object(map! {
        "kind" => "APIVersions",
        "versions" => vec!["v1"],
        "serverAddressByClientCIDRs" => vec![address],
    })
}

/// `/apis`
pub(super) fn groups(groups: &[Listed<'_>]) -> Value {
    let groups: Vec<Value> = groups.iter().map(|g| group(g, false)).collect();
    Value::Object(map! { "apiVersion" => "v1", "kind" => "APIGroupList", "groups" => groups })
}

/// `/apis/GROUP`, or its entry in the list of groups.
pub(super) fn group(group: &Listed<'_>, alone: bool) -> Value {
    let version = |v: &Source<'_>| map! { "groupVersion" => api_version(group.name, v.name()), "version" => v.name() };
    let mut out = map! {
        "name" => group.name,
        "versions" => group.versions.iter().map(version).collect::<Vec<Map>>(),
    };
    if let Some(preferred) = group.versions.first() {
        out.insert("preferredVersion", version(preferred));
    }
    if alone {
        out.insert("apiVersion", "v1");
        out.insert("kind", "APIGroup");
    }
    Value::Object(out)
}

/// `/apis/GROUP/VERSION`
pub(super) fn resources(group: &Group, version: &Version) -> Value {
    let mut out = map! {
        "kind" => "APIResourceList",
        "groupVersion" => api_version(&group.name, &version.name),
        "resources" => version.resources.iter().flat_map(|r| entries(r)).collect::<Vec<Map>>(),
    };
    if !group.name.is_empty() {
        out.insert("apiVersion", "v1");
    }
    Value::Object(out)
}

/// A resource's entry and those of its subresources.
fn entries(resource: &Resource) -> Vec<Map> {
    let mut own = map! {
        "name" => resource.plural.as_str(),
        "singularName" => resource.singular.as_str(),
        "namespaced" => resource.namespaced,
        "kind" => resource.kind.as_str(),
        "verbs" => resource.verbs.to_vec(),
    };
    for (key, list) in [("shortNames", &resource.short_names), ("categories", &resource.categories)] {
        if !list.is_empty() {
            own.insert(key, list.iter().map(String::as_str).collect::<Vec<_>>());
        }
    }
    if let Some(hash) = storage_version_hash(resource) {
        own.insert("storageVersionHash", hash);
    }
    let subresources = resource.subresources.iter().map(|sub| {
        let mut entry = map! {
            "name" => format!("{}/{}", resource.plural, sub.name),
            "singularName" => "",
            "namespaced" => resource.namespaced,
            "kind" => sub.kind.as_str(),
            "verbs" => sub.verbs.to_vec(),
        };
        if (&sub.group, &sub.version) != (&resource.group, &resource.version) {
            entry.insert("group", sub.group.as_str());
            entry.insert("version", sub.version.as_str());
        }
        entry
    });
    std::iter::once(own).chain(subresources).collect()
}

/// Encodes a document with its fields in the order of upstream's types, because scripts search the text.
pub(super) fn to_json(document: &Value) -> String {
    const ORDER: [&str; 15] = [
        "name",
        "singularName",
        "namespaced",
        "groupVersion",
        "group",
        "version",
        "kind",
        "apiVersion",
        "verbs",
        "shortNames",
        "categories",
        "storageVersionHash",
        "versions",
        "preferredVersion",
        "resources",
    ];
    fn encode(value: &Value, first: &[&str]) -> String {
        match value {
            Value::Array(items) => {
                format!("[{}]", Vec::from_iter(items.iter().map(|item| encode(item, &[]))).join(","))
            }
            Value::Object(fields) => {
                let mut fields = Vec::from_iter(fields.iter());
                fields.sort_by_key(|(key, _)| {
                    first.iter().chain(&ORDER).position(|known| known == key).unwrap_or(usize::MAX)
                });
                let fields = fields.into_iter().map(|(key, value)| format!("\"{key}\":{}", encode(value, &[])));
                format!("{{{}}}", Vec::from_iter(fields).join(","))
            }
            scalar => object::json::to_string(scalar),
        }
    }
    encode(document, &["kind", "apiVersion"])
}
