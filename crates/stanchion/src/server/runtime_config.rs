//! `--runtime-config`: enables and disables built-in API versions and resources.

use super::flag_values::{FlagError, parse_bool};
use apiserver::settings::RuntimeConfig;
use kinds::internal::{other_versions, prerelease};
use object::internal::version::Span;

/// Parses `KEY[=BOOL]` entries. Logs a warning for each entry that names an API that this server does not implement.
pub fn parse(entries: &[String]) -> Result<RuntimeConfig, FlagError> {
    let mut config = RuntimeConfig::default();
    for entry in entries.iter().filter(|entry| !entry.is_empty()) {
        let (key, value) = entry.split_once('=').unwrap_or((entry, ""));
        let enabled = if value.is_empty() { Some(true) } else { parse_bool(value.trim()) };
        let enabled =
            enabled.ok_or_else(|| FlagError::Value("runtime-config", format!("{key} must be true or false")))?;
        let key = match key.trim().split('/').collect::<Vec<_>>()[..] {
            ["v1"] | ["api", "v1"] => "/v1".to_owned(),
            ["v1", resource] | ["api", "v1", resource] => format!("/v1/{resource}"),
            _ => key.trim().to_owned(),
        };
        if matches!(key.as_str(), "api/all" | "api/beta" | "api/alpha") {
            if enabled {
                tracing::warn!(key, "--runtime-config: this server implements only some of the alpha and beta APIs");
            }
        } else if let Some(span) = other_versions_of(&key) {
            tracing::warn!(key, "ignoring --runtime-config entry for an API of Kubernetes {span}");
        } else if !is_implemented(&key) {
            tracing::warn!(key, "ignoring --runtime-config entry for an unsupported API");
        }
        config.0.insert(key, enabled);
    }
    for resource in prerelease::resources().iter().filter(|resource| !prerelease::passes_gate(resource)) {
        let version = format!("{}/{}", resource.group, resource.versions[0].name);
        let is_named = config.0.keys().any(|key| key.starts_with(&version));
        if is_named && config.entry(resource.group, resource.versions[0].name, resource.plural) == Some(true) {
            tracing::warn!(version, "not serving {}: their feature gate is disabled", resource.plural);
        }
    }
    Ok(config)
}

/// Returns the Kubernetes versions that serve an API, if the selected one does not.
fn other_versions_of(key: &str) -> Option<Span> {
    let mut parts = key.split('/');
    let (group, version, plural) = (parts.next()?, parts.next()?, parts.next());
    let named = other_versions::resources().iter().filter(|resource| plural.is_none_or(|p| p == resource.plural));
    let spans = named.filter_map(|resource| other_versions::of_resource(group, version, resource.plural));
    spans.min_by_key(|span| span.since).filter(|_| !is_implemented(key))
}

fn is_implemented(key: &str) -> bool {
    let mut resources =
        kinds::groups().flat_map(kinds::in_group).chain(kinds::optional()).chain(prerelease::resources());
    match key.split('/').collect::<Vec<_>>()[..] {
        ["api", "ga"] => true,
        [group, version] => resources.any(|r| r.group == group && r.version(version).is_some()),
        [group, version, plural] => {
            resources.any(|r| (r.group, r.plural) == (group, plural) && r.version(version).is_some())
        }
        _ => false,
    }
}
