//! The built-in part of the catalogue, from the crate `kinds`.

pub(super) mod item_limit;
mod strategy;
mod x509;

pub use strategy::Builtin;

use super::config::RuntimeConfig;
use super::crd::Definitions;
use crate::registry::catalogue::{Catalogue, Group, Resource, Storage, Subresource, Version, serial};
use crate::registry::strategy::Strategy;
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use kinds::internal::prerelease;
use object::internal::version;
use ring::digest::{SHA256, digest};
use std::sync::Arc;

#[cfg(test)]
pub(crate) fn catalogue(optional: &[&str]) -> Catalogue {
    configured(optional, &RuntimeConfig::default())
}

/// Returns the catalogue without CRDs, as `--runtime-config` selects it. `optional` names the alpha and beta admission
/// policies to serve, by plural or by version.
pub(crate) fn configured(optional: &[&str], config: &RuntimeConfig) -> Catalogue {
    let is_enabled = |r: &&kinds::Resource| config.entry(r.group, r.versions[0].name, r.plural) == Some(true);
    let is_named = |r: &&kinds::Resource| optional.iter().any(|name| *name == r.plural || r.version(name).is_some());
    let enabled = prerelease::resources().iter().filter(is_enabled);
    let chosen: Vec<_> = kinds::optional().iter().filter(is_named).chain(enabled).collect();
    let groups = prerelease::all_groups().map(|name| group(name, &chosen, config));
    Catalogue::new(groups.filter(|group| !group.versions.is_empty()))
}

fn group(name: &'static str, optional: &[&'static kinds::Resource], config: &RuntimeConfig) -> Group {
    let optional = || optional.iter().copied().filter(|r| r.group == name);
    let mut names = kinds::group_versions(name);
    for version in optional().flat_map(|r| r.versions).map(|v| v.name) {
        if !names.contains(&version) {
            names.push(version);
        }
    }
    let versions = names.into_iter().map(|version| {
        let resources = kinds::in_group(name).iter().chain(optional()).filter_map(|r| Some((r, r.version(version)?)));
        let served = resources.filter(|(r, _)| prerelease::passes_gate(r) && config.serves(name, version, r.plural));
        Version::new(version, served.map(|(r, v)| Arc::new(resource(r, v))).collect())
    });
    let versions = versions.filter(|version| !version.resources.is_empty());
    Group { name: name.to_owned(), custom: false, versions: versions.collect() }
}

fn resource(resource: &'static kinds::Resource, version: &'static kinds::Version) -> Resource {
    let texts = |texts: &[&str]| texts.iter().map(|t| (*t).to_owned()).collect();
    let builtin = Builtin::new(resource, version);
    let strategy: Arc<dyn Strategy> = match resource.group {
        "apiextensions.k8s.io" => Arc::new(Definitions::new(builtin)),
        _ => Arc::new(builtin),
    };
    let storage = match resource.storage {
        // Upstream's location, which the CRD controller reads.
        Some(storage) if storage.group == "apiextensions.k8s.io" => Storage {
            prefix: crate::rest::crd::PREFIX.to_owned(),
            version: storage.version.to_owned(),
            group: storage.group.to_owned(),
        },
        Some(storage) => Storage {
            prefix: format!("/registry/{}/", storage.resource),
            version: storage.version.to_owned(),
            group: storage.group.to_owned(),
        },
        None => Storage { prefix: String::new(), version: version.name.to_owned(), group: resource.group.to_owned() },
    };
    let subresources = resource.subresources.iter().map(|s| Subresource {
        name: s.name.to_owned(),
        group: if s.version.is_empty() { resource.group } else { s.group }.to_owned(),
        version: if s.version.is_empty() { version.name } else { s.version }.to_owned(),
        kind: s.kind.to_owned(),
        verbs: s.verbs,
    });
    Resource {
        serial: serial(),
        group: resource.group.to_owned(),
        version: version.name.to_owned(),
        plural: resource.plural.to_owned(),
        singular: resource.singular(),
        kind: resource.kind.to_owned(),
        list_kind: if resource.verbs.contains(&"list") { resource.list_kind() } else { String::new() },
        namespaced: resource.namespaced,
        short_names: texts(resource.short_names),
        categories: texts(resource.categories),
        verbs: resource.verbs,
        subresources: subresources.collect(),
        deprecation: deprecation(resource.group, resource.kind).to_owned(),
        storage: Arc::new(storage),
        strategy,
        definition: None,
    }
}

/// Returns the warning for a deprecated kind, or an empty string.
fn deprecation(group: &str, kind: &str) -> &'static str {
    match (group, kind) {
        ("", "Endpoints") => "v1 Endpoints is deprecated in v1.33+; use discovery.k8s.io/v1 EndpointSlice",
        ("", "ComponentStatus") => "v1 ComponentStatus is deprecated in v1.19+",
        _ => "",
    }
}

/// The resources that kube-apiserver stores in a beta version: group, plurals, that version, and the last minor release
/// that does.
const BETA_STORAGE: [(&str, &str, &str, u8); 5] = [
    ("admissionregistration.k8s.io", "mutatingadmissionpolicies mutatingadmissionpolicybindings", "v1beta1", 36),
    ("apiextensions.k8s.io", "customresourcedefinitions", "v1beta1", u8::MAX),
    ("networking.k8s.io", "ipaddresses servicecidrs", "v1beta1", 33),
    ("resource.k8s.io", "deviceclasses resourceclaims resourceclaimtemplates resourceslices", "v1beta2", 34),
    ("storage.k8s.io", "volumeattributesclasses", "v1beta1", 35),
];

/// Returns the hash of a resource's storage group, version and kind, by which migrators detect changes. `None` if it is
/// not stored.
pub(crate) fn storage_version_hash(resource: &Resource) -> Option<String> {
    let (group, version) = if resource.is_custom() {
        (resource.group.as_str(), resource.storage.version.as_str())
    } else {
        let (built_in, _) = kinds::find(&resource.group, &resource.version, &resource.plural)?;
        let storage = built_in.storage?;
        (storage.group, storage.version)
    };
    let is_beta = |(beta_group, plurals, _, until): &&(&str, &str, &str, u8)| {
        *beta_group == group
            && version == "v1"
            && version::selected().minor() <= *until
            && plurals.split(' ').any(|plural| plural == resource.plural)
    };
    let version = BETA_STORAGE.iter().find(is_beta).map_or(version, |(_, _, beta, _)| beta);
    let hash = digest(&SHA256, format!("{group}/{version}/{}", resource.kind).as_bytes());
    Some(STANDARD.encode(&hash.as_ref()[..8]))
}

/// The resources for which a delete responds with the object instead of a `Status`.
pub(crate) const RETURNS_DELETED_OBJECT: &[&str] = &[
    "persistentvolumeclaims",
    "pods",
    "podtemplates",
    "resourcequotas",
    "serviceaccounts",
    "services",
    "persistentvolumes",
    "csidrivers",
    "csinodes",
    "storageclasses",
    "volumeattachments",
    "volumeattributesclasses",
    "deviceclasses",
    "devicetaintrules",
    "resourceclaims",
    "resourceclaimtemplates",
    "resourceslices",
];

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn built_in_kinds_are_found_by_their_path() {
        let catalogue = catalogue(&[]);
        let maps = catalogue.resource("", "v1", "configmaps").unwrap();
        assert_eq!((maps.kind.as_str(), maps.storage.prefix.as_str()), ("ConfigMap", "/registry/configmaps/"));
        assert!(catalogue.resource("apiextensions.k8s.io", "v1", "customresourcedefinitions").is_some());
        assert!(catalogue.resource("apps", "v9", "deployments").is_none());
    }

    #[test]
    fn optional_kinds_are_served_where_they_are_named() {
        let served = |optional: &[&str]| {
            let catalogue = super::catalogue(optional);
            let group = catalogue.group("admissionregistration.k8s.io").unwrap();
            group.versions.iter().map(|v| format!("{} {}", v.name, v.resources.len())).collect::<Vec<_>>()
        };
        assert_eq!(served(&[]), ["v1 4"]);
        let optional = ["mutatingadmissionpolicies", "mutatingadmissionpolicybindings"];
        assert_eq!(served(&optional), ["v1 4", "v1alpha1 2"]);
        assert_eq!(served(&["v1alpha1"]), ["v1 4", "v1alpha1 2"]);
    }
}
