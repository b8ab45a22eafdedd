//! The entries of `.Capabilities.APIVersions`.

use crate::input::{Manifest, is_crd, type_of};
use crate::repository::fields::{is_true, list, text};
use kinds::internal::other_versions;
use object::internal::version::Version;
use std::collections::BTreeSet;

/// Returns the entries of a server without CRDs.
pub(super) fn built_in(target: Version) -> BTreeSet<String> {
    let types = |r: &'static kinds::Resource| r.versions.iter().map(|version| (r.group, version.name, r.kind));
    let added = other_versions::resources().iter().flat_map(types).filter(|(group, version, kind)| {
        other_versions::of_kind(group, version, kind).is_some_and(|span| span.contains(target))
    });
    entries(kinds::resources().flat_map(types).chain(added))
}

/// Returns the entries for the CRDs among `manifests`, and those for the custom resources, whose CRDs must exist too.
pub(in crate::repository) fn custom_types(manifests: &[&Manifest]) -> [BTreeSet<String>; 2] {
    let defined = manifests.iter().map(|it| &it.value).filter(|it| is_crd(it)).flat_map(|crd| {
        let served = list(crd, &["spec", "versions"]).iter().filter(|version| is_true(version, &["served"]));
        served.map(|it| (text(crd, &["spec", "group"]), text(it, &["name"]), text(crd, &["spec", "names", "kind"])))
    });
    [entries(defined), entries(manifests.iter().map(|it| type_of(&it.value)).filter(|(group, ..)| is_custom(group)))]
}

/// Returns whether a text is `GROUP/VERSION` or `GROUP/VERSION/KIND` for a custom group.
pub(super) fn is_custom_entry(text: &str) -> bool {
    let parts = text.split_once("/v").filter(|_| is_well_formed(text));
    parts.is_some_and(|(group, rest)| is_custom(group) && rest.starts_with(|c: char| c.is_ascii_digit()))
}

fn is_custom(group: &str) -> bool {
    group.contains('.') && !kinds::resources().any(|resource| resource.group == group)
}

fn is_well_formed(entry: &str) -> bool {
    entry.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"./-".contains(&byte))
}

fn entries<'a>(types: impl Iterator<Item = (&'a str, &'a str, &'a str)>) -> BTreeSet<String> {
    let entries = types.flat_map(|(group, version, kind)| {
        let api_version = format!("{group}/{version}").trim_start_matches('/').to_owned();
        [format!("{api_version}/{kind}"), api_version]
    });
    entries.filter(|entry| is_well_formed(entry)).collect()
}
