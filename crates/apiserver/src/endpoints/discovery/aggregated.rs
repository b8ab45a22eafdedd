//! The aggregated form of discovery (`apidiscovery.k8s.io/v2`).

use super::merged::{Listed, Source};
use crate::registry::catalogue::{Catalogue, Resource, Version};
use crate::rest::apiservice::Backend;
use kinds::read::Read;
use object::{Map, Value, map};
use std::collections::BTreeMap;

/// `/api`
pub(super) fn core(catalogue: &Catalogue) -> Value {
    let versions = catalogue.group("").map(|core| core.versions.iter().map(Source::Local).collect());
    groups(versions.map(|versions| Listed { name: "", versions }).as_slice())
}

/// `/apis`
pub(super) fn groups(groups: &[Listed<'_>]) -> Value {
    list(groups.iter().map(group).collect())
}

fn list(items: Vec<Map>) -> Value {
    Value::Object(map! {
        "apiVersion" => "apidiscovery.k8s.io/v2",
        "kind" => "APIGroupDiscoveryList",
        "metadata" => Map::new(),
        "items" => items,
    })
}

fn group(group: &Listed<'_>) -> Map {
    let mut metadata = crate::api::generated::empty_metadata();
    if !group.name.is_empty() {
        metadata.insert("name", group.name);
    }
    let versions = group.versions.iter().map(|source| match source {
        Source::Local(local) => version(local),
        Source::Remote(backend) => remote_version(backend),
    });
    map! { "metadata" => metadata, "versions" => versions.collect::<Vec<Map>>() }
}

/// Converts the APIResourceList of an extension API server. Fields are copied by type, because a malformed one would
/// make the whole document unreadable for clients.
fn remote_version(backend: &Backend) -> Map {
    let observed = backend.observed.load();
    let mut resources: BTreeMap<&str, Map> = BTreeMap::new();
    for entry in observed.resources.list("resources") {
        let (name, subresource) = entry.text("name").split_once('/').unwrap_or((entry.text("name"), ""));
        let kind: Map = ["group", "version", "kind"].into_iter().map(|field| (field, entry.text(field))).collect();
        let scope = if entry.flag("namespaced") { "Namespaced" } else { "Cluster" };
        let resource = resources.entry(name).or_insert_with(|| {
            map! { "resource" => name, "scope" => scope, "singularResource" => "", "verbs" => Value::Null, "responseKind" => Map::new() }
        });
        if subresource.is_empty() {
            resource.insert("responseKind", kind);
            resource.insert("singularResource", entry.text("singularName"));
            for field in ["verbs", "shortNames", "categories"].into_iter().filter(|field| entry.has(field)) {
                resource.insert(field, entry.strings(field));
            }
        } else if let Value::Array(list) = resource.get_or_insert("subresources", || Value::Array(Vec::new())) {
            list.push(
                map! { "subresource" => subresource, "responseKind" => kind, "verbs" => entry.strings("verbs") }.into(),
            );
        }
    }
    let freshness = if observed.available && !observed.resources.is_null() { "Current" } else { "Stale" };
    let mut out = map! { "version" => backend.version.as_str(), "freshness" => freshness };
    if !resources.is_empty() {
        out.insert("resources", resources.into_values().collect::<Vec<Map>>());
    }
    out
}

fn version(version: &Version) -> Map {
    map! {
        "version" => version.name.as_str(),
        "freshness" => "Current",
        "resources" => version.resources.iter().map(|r| resource(r)).collect::<Vec<Map>>(),
    }
}

fn resource(resource: &Resource) -> Map {
    let mut out = map! {
        "resource" => resource.plural.as_str(),
        "singularResource" => resource.singular.as_str(),
        "responseKind" => kind(resource, &resource.group, &resource.version, &resource.kind),
        "scope" => if resource.namespaced { "Namespaced" } else { "Cluster" },
        "verbs" => resource.verbs.to_vec(),
    };
    for (key, list) in [("shortNames", &resource.short_names), ("categories", &resource.categories)] {
        if !list.is_empty() {
            out.insert(key, list.iter().map(String::as_str).collect::<Vec<_>>());
        }
    }
    let subresources: Vec<Map> = resource
        .subresources
        .iter()
        .map(|sub| {
            map! {
                "subresource" => sub.name.as_str(),
                "responseKind" => kind(resource, &sub.group, &sub.version, &sub.kind),
                "verbs" => sub.verbs.to_vec(),
            }
        })
        .collect();
    if !subresources.is_empty() {
        out.insert("subresources", subresources);
    }
    out
}

/// Returns a group, version and kind. Built-in resources omit their own group and version, but custom resources do not.
fn kind(resource: &Resource, group: &str, version: &str, kind: &str) -> Map {
    let own = (group, version) == (resource.group.as_str(), resource.version.as_str());
    let (group, version) = if own && !resource.is_custom() { ("", "") } else { (group, version) };
    map! { "group" => group, "version" => version, "kind" => kind }
}
