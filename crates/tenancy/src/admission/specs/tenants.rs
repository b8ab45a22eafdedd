//! Validation of a Tenant's fields other than `rules`.

use super::{check_each, check_subject, require, require_none, require_valid};
use crate::admission::rules::services::network;
use crate::api::labels::COUNT_QUOTA;
use crate::api::matching::regex;
use crate::api::metadata::{Field, entries};
use crate::api::tenant::{Binding, Spec};
use object::{Value, names};
use std::cell::Cell;

pub(super) fn validate(spec: &Spec) -> Result<(), String> {
    let (namespaces, services) = (&spec.namespace_options, &spec.service_options);
    check_each("spec.owners", &spec.owners, |path, owner| check_subject(path, &owner.subject()))?;
    check_each("spec.additionalRoleBindings", &spec.additional_role_bindings, check_binding)?;
    check_each("spec.permissions.matchOwners", &spec.permissions.match_owners, require_valid)?;
    if let Some(external) = &services.external_ips {
        check_each("spec.serviceOptions.externalIPs.allowed", &external.allowed, |path, cidr| check_cidr(path, cidr))?;
    }
    check_each("spec.namespaceOptions.additionalMetadataList", &namespaces.additional_metadata_list, |path, entry| {
        require_valid(&format!("{path}.namespaceSelector"), &entry.namespace_selector)?;
        check_metadata(path, entries(&entry.labels, &entry.annotations))
    })?;
    for (path, list) in [
        ("containerRegistries", &spec.container_registries),
        ("storageClasses", &spec.storage_classes),
        ("priorityClasses", &spec.priority_classes),
        ("runtimeClasses", &spec.runtime_classes),
        ("deviceClasses", &spec.device_classes),
        ("ingressOptions.allowedClasses", &spec.ingress_options.allowed_classes),
        ("ingressOptions.allowedHostnames", &spec.ingress_options.allowed_hostnames),
        ("gatewayOptions.allowedClasses", &spec.gateway_options.allowed_classes),
    ] {
        let Some(list) = list else { continue };
        regex(list.pattern()).map_err(|error| format!("unable to compile {path} allowedRegex: {error}"))?;
        require_valid(&format!("spec.{path}"), &list.selector())?;
    }
    for (options, added, forbidden) in [
        ("namespaceOptions", Some(&namespaces.additional_metadata), Some(namespaces.forbidden())),
        ("serviceOptions", services.additional_metadata.as_ref(), Some(services.forbidden())),
        ("podOptions", spec.pod_options.additional_metadata.as_ref(), None),
    ] {
        check_metadata(&format!("spec.{options}.additionalMetadata"), added.into_iter().flat_map(|it| it.entries()))?;
        for (field, list) in forbidden.into_iter().flatten() {
            let pattern = &list.denied_regex;
            regex(pattern)
                .map_err(|error| format!("unable to compile regex {pattern:?} for forbidden {field}: {error}"))?;
        }
    }
    for (field, key, pattern) in namespaces.required_metadata.entries() {
        regex(pattern).map_err(|error| format!("unable to compile required {field}[{key:?}]: {error}"))?;
    }
    Ok(())
}

/// Checks the annotations that limit object counts.
pub(super) fn validate_annotations(tenant: &Value, old: Option<&Value>) -> Result<(), String> {
    for (key, value) in Field::Annotations.of(tenant).iter() {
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

pub(super) fn check_binding(path: &str, binding: &Binding) -> Result<(), String> {
    check_each(&format!("{path}.subjects"), &binding.subjects, |path, subject| match subject.kind.as_str() {
        "ServiceAccount" => require_none(&format!("{path}.name"), names::dns1123_subdomain(&subject.name)),
        _ => Ok(()),
    })
}

pub(super) fn check_cidr(path: &str, cidr: &str) -> Result<(), String> {
    require(network(cidr).is_ok(), &format!("{path} {cidr:?}"), "must be a valid IP or CIDR")
}

fn check_metadata<'a>(path: &str, entries: impl Iterator<Item = (Field, &'a str, &'a String)>) -> Result<(), String> {
    for (field, key, value) in entries {
        let (is_templated, is_known) = (path.starts_with("spec.namespaceOptions"), Cell::new(true));
        let sample = |name: &str| {
            is_known.set(is_known.get() && matches!(name, "tenant.name" | "namespace"));
            Some("x".to_owned())
        };
        let path = format!("{path}.{field}[{key:?}]");
        let [key, value] = [key, value.as_str()]
            .map(|text| if is_templated { template::fast::render(text, &sample) } else { text.to_owned() });
        require(
            is_known.get(),
            &path,
            "unsupported template; only {{ tenant.name }} and {{ namespace }} are available",
        )?;
        require_none(&format!("{path}.key"), names::qualified_name(&key))?;
        if field == Field::Labels {
            require_none(&format!("{path}.value"), names::label_value(&value))?;
        }
    }
    Ok(())
}
