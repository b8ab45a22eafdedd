//! Validation of a Tenant's fields other than `rules`.

use super::{check_selector, check_subject, each, require, require_none};
use crate::admission::rules::services::network;
use crate::api::labels::COUNT_QUOTA;
use crate::api::matching::regex;
use crate::tenant::metadata::entries;
use kinds::read::Read;
use object::{Value, names};
use std::cell::Cell;

pub(super) fn validate(tenant: &Value) -> Result<(), String> {
    let spec = tenant.sub("spec");
    let at = |path: &str| path.split('.').fold(spec, Value::sub);
    each("spec", spec, "owners", check_subject)?;
    each("spec", spec, "additionalRoleBindings", check_binding)?;
    each("spec", spec, "permissions.matchOwners", check_selector)?;
    each("spec", spec, "serviceOptions.externalIPs.allowed", check_cidr)?;
    each("spec", spec, "namespaceOptions.additionalMetadataList", check_metadata)?;
    for path in [
        "containerRegistries",
        "storageClasses",
        "priorityClasses",
        "runtimeClasses",
        "deviceClasses",
        "ingressOptions.allowedClasses",
        "ingressOptions.allowedHostnames",
        "gatewayOptions.allowedClasses",
    ] {
        regex(at(path).text("allowedRegex"))
            .map_err(|error| format!("unable to compile {path} allowedRegex: {error}"))?;
        check_selector(&format!("spec.{path}"), at(path))?;
    }
    for options in ["namespaceOptions", "serviceOptions", "podOptions"] {
        check_metadata(&format!("spec.{options}.additionalMetadata"), at(options).sub("additionalMetadata"))?;
        for (field, list) in [("labels", "forbiddenLabels"), ("annotations", "forbiddenAnnotations")] {
            let pattern = at(options).sub(list).text("deniedRegex");
            regex(pattern)
                .map_err(|error| format!("unable to compile regex {pattern:?} for forbidden {field}: {error}"))?;
        }
    }
    for (field, key, pattern) in entries(at("namespaceOptions.requiredMetadata")) {
        regex(pattern.as_str().unwrap_or_default())
            .map_err(|error| format!("unable to compile required {field}[{key:?}]: {error}"))?;
    }
    Ok(())
}

/// Checks the annotations that limit object counts.
pub(super) fn validate_annotations(tenant: &Value, old: Option<&Value>) -> Result<(), String> {
    for (key, value) in tenant.sub("metadata").members("annotations").iter() {
        if key.starts_with(COUNT_QUOTA) && old.and_then(|old| old.annotation(key)) != value.as_str() {
            let is_valid = key.contains('_') && value.as_str().is_some_and(|limit| limit.parse::<u32>().is_ok());
            require(
                is_valid,
                &format!("metadata.annotations[{key:?}]"),
                "expected PLURAL.GROUP_VERSION with a whole number",
            )?;
        }
    }
    Ok(())
}

pub(super) fn check_binding(path: &str, binding: &Value) -> Result<(), String> {
    each(path, binding, "subjects", |path, subject| match subject.text("kind") {
        "ServiceAccount" => require_none(&format!("{path}.name"), names::dns1123_subdomain(subject.text("name"))),
        _ => Ok(()),
    })
}

pub(super) fn check_cidr(path: &str, cidr: &Value) -> Result<(), String> {
    let cidr = cidr.as_str().unwrap_or_default();
    require(network(cidr).is_ok(), &format!("{path} {cidr:?}"), "must be a valid IP or CIDR")
}

fn check_metadata(path: &str, metadata: &Value) -> Result<(), String> {
    check_selector(&format!("{path}.namespaceSelector"), metadata.sub("namespaceSelector"))?;
    for (field, key, value) in entries(metadata) {
        let (is_templated, is_known) = (path.starts_with("spec.namespaceOptions"), Cell::new(true));
        let sample = |name: &str| {
            is_known.set(is_known.get() && matches!(name, "tenant.name" | "namespace"));
            Some("x".to_owned())
        };
        let path = format!("{path}.{field}[{key:?}]");
        let [key, value] = [key, value.as_str().unwrap_or_default()]
            .map(|text| if is_templated { template::fast::render(text, &sample) } else { text.to_owned() });
        require(
            is_known.get(),
            &path,
            "unsupported template; only {{ tenant.name }} and {{ namespace }} are available",
        )?;
        require_none(&format!("{path}.key"), names::qualified_name(&key))?;
        if field == "labels" {
            require_none(&format!("{path}.value"), names::label_value(&value))?;
        }
    }
    Ok(())
}
