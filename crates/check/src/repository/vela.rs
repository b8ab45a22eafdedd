//! The `helmchart` components of Applications.

use super::fields::{given, is_true, list, merge, scalar, text};
use super::helm::{Location, Owner, Release, RemoteChart, Values};
use super::references::{References, ValuesSource, reference};
use super::{Build, Context, wildcard};
use crate::input::Manifest;
use object::Value;

/// Returns a release for each component, and one for each entry of an `override` policy that changes its properties.
pub(super) fn releases(
    context: &Context<'_>,
    references: &References,
    manifest: &Manifest,
    build: &mut Build,
) -> Vec<Release> {
    let mut releases = Vec::new();
    let components = list(&manifest.value, &["spec", "components"]).iter().enumerate();
    for (index, component) in components.filter(|(_, it)| text(it, &["type"]) == "helmchart") {
        let (name, Some(base)) = (text(component, &["name"]), component.get("properties")) else { continue };
        let overrides = overrides(&manifest.value, name);
        let is_changed_later = ["traits", "inputs"].iter().any(|key| !list(component, &[key]).is_empty());
        let lacks_values = is_changed_later || !overrides.is_empty();
        for (field, patch) in [(format!("spec.components[{index}].properties"), base)].into_iter().chain(overrides) {
            let (mut owner, mut properties) = (Owner::new(manifest, &field), base.clone());
            merge(&mut properties, patch);
            owner.title = format!("component {name} of {}", owner.title);
            let mut release = release(references, &owner, name, &properties, build);
            release.values.splice(..0, lacks_values.then_some(Values::Unknown));
            if context.sources.reviews {
                release.upgrade_flags = Some([&release.flags[..], &["--is-upgrade".to_owned()]].concat());
            }
            releases.push(release);
        }
    }
    releases
}

/// Returns the properties that policies give a component, with their fields.
fn overrides<'a>(application: &'a Value, component: &str) -> Vec<(String, &'a Value)> {
    let applies = |entry: &Value| match given(entry, &["name"]) {
        Some(pattern) => wildcard::matches(pattern, component),
        None => ["", "helmchart"].contains(&text(entry, &["type"])),
    };
    let policies = list(application, &["spec", "policies"]).iter().enumerate();
    let entries = policies.filter(|(_, it)| text(it, &["type"]) == "override").flat_map(|(i, policy)| {
        let entries = list(policy, &["properties", "components"]).iter().enumerate();
        entries.map(move |(j, entry)| (format!("spec.policies[{i}].properties.components[{j}].properties"), entry))
    });
    entries
        .filter(|(_, entry)| applies(entry))
        .filter_map(|(field, entry)| Some((field, entry.get("properties")?)))
        .collect()
}

fn release(references: &References, owner: &Owner, component: &str, properties: &Value, build: &mut Build) -> Release {
    let (source, version) = (text(properties, &["chart", "source"]), scalar(properties, &["chart", "version"]));
    let chart = match source.contains("://") {
        true => RemoteChart::new(source, "", &version),
        false => RemoteChart::new(text(properties, &["chart", "repoURL"]), source, &version),
    };
    let name = given(properties, &["release", "name"]).unwrap_or(component);
    let namespace = given(properties, &["release", "namespace"]).unwrap_or(owner.manifest.value.namespace());
    let mut release = Release::declared(owner, Location::Remote(chart), name, namespace);
    for (index, entry) in list(properties, &["valuesFrom"]).iter().enumerate() {
        let (key, is_optional) = (given(entry, &["key"]).unwrap_or("values.yaml"), is_true(entry, &["optional"]));
        let source = ValuesSource {
            object: reference(entry, namespace),
            key,
            is_optional,
            field: format!("valuesFrom[{index}]"),
        };
        references.add_values(&source, &mut release, build);
    }
    release.add_values(properties.get("values"), owner.place("values"));
    release.flags.push("--skip-tests".to_owned());
    release.add_flag_if(is_true(properties, &["options", "skipHooks"]), "--no-hooks");
    release
}
