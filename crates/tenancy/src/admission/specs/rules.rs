//! Validation of a Tenant's `rules`. Values with a template are checked when they are rendered.

use super::tenants::{check_binding, check_cidr};
use super::{check_each, require, require_none, require_valid};
use crate::admission::rejection::Rejection;
use crate::admission::rules::resources::is_pod_level;
use crate::api::discovery;
use crate::api::matching::{Matcher, key_pattern, regex};
use crate::api::rule::{Enforce, MetadataRule, Policy, PortRange, Rule, Workloads};
use crate::api::subject::Subject;
use crate::quota::usage::quantity;
use crate::shared::Shared;
use kinds::quantity::Quantity;
use object::names;

pub(super) fn validate(rules: &[Rule]) -> Result<(), String> {
    check_each("spec.rules", rules, |path, rule| {
        require_valid(&format!("{path}.namespaceSelector"), &rule.namespace_selector)?;
        check_each(&format!("{path}.audience"), &rule.audience, check_audience)?;
        check_each(&format!("{path}.permissions.bindings"), &rule.permissions.bindings, check_binding)?;
        let promotions = &rule.permissions.promotions;
        check_each(&format!("{path}.permissions.promotions"), promotions, |path, it| {
            require_valid(path, &it.selector)
        })?;
        rule.enforce.iter().try_for_each(|enforce| check_enforce(&format!("{path}.enforce"), enforce))
    })
}

/// Checks that the kinds that metadata rules name without wildcards are served and namespaced.
pub(super) async fn validate_kinds(shared: &Shared, rules: &[Rule]) -> Result<(), Rejection> {
    for (i, rule) in rules.iter().enumerate() {
        let Some(enforce) = &rule.enforce else { continue };
        for (j, metadata) in enforce.metadata.iter().enumerate() {
            for (k, kind) in metadata.kinds.iter().enumerate() {
                for (g, group) in metadata.groups().into_iter().enumerate() {
                    if kind.contains(['*', '{']) || group.contains(['*', '{']) {
                        continue;
                    }
                    let path = format!(
                        "spec.rules[{i}].enforce.metadata[{j}].kinds[{k}] {kind:?} for apiGroups[{g}] {group:?}"
                    );
                    let found = discovery::find_kind(&shared.client, group, kind.trim())
                        .await
                        .map_err(|error| Rejection::Unavailable(format!("failed to look up {path}: {error}")))?;
                    require(found.is_some(), &path, &format!("no matches for kind {kind:?}"))?;
                    require(
                        found.is_some_and(|found| found.namespaced || kind == "Namespace"),
                        &path,
                        "unsupported scope: the kind is cluster-scoped",
                    )?;
                }
            }
        }
    }
    Ok(())
}

fn check_audience(path: &str, entry: &Subject) -> Result<(), String> {
    let name = entry.name.as_str();
    require(!name.trim().is_empty(), &format!("{path}.name"), "name is empty")?;
    let is_known = matches!(name, "CapsuleUser" | "Administrator" | "TenantOwner" | "Controller");
    require(entry.kind != "Custom" || is_known, &format!("{path}.name {name:?}"), "unsupported custom audience")
}

fn check_enforce(path: &str, enforce: &Enforce) -> Result<(), String> {
    let Enforce { workloads, services, ingress, .. } = enforce;
    for (field, matchers) in [
        ("workloads.registries", &workloads.registries),
        ("workloads.schedulers", &workloads.schedulers),
        ("services.externalNames.hostnames", &services.external_names.hostnames),
        ("ingress.hostnames", &ingress.hostnames),
    ] {
        check_each(&format!("{path}.{field}"), matchers, check_matcher)?;
    }
    check_each(&format!("{path}.workloads.qosClasses"), &workloads.qos_classes, |path, class| {
        let is_known = matches!(class.as_str(), "Guaranteed" | "Burstable" | "BestEffort");
        require(is_known || is_template(class), path, "must be Guaranteed, Burstable or BestEffort")
    })?;
    check_each(&format!("{path}.services.loadBalancers.cidrs"), &services.load_balancers.cidrs, |path, cidr| {
        if is_template(cidr) { Ok(()) } else { check_cidr(path, cidr) }
    })?;
    check_each(
        &format!("{path}.services.nodePorts.ports"),
        &services.node_ports.ports,
        |path, PortRange { from, to }| {
            require(from <= to, path, &format!("from {from} must be lower than or equal to {to}"))
        },
    )?;
    let (field, other) = if ingress.types.is_empty() { ("types", "hostnames") } else { ("hostnames", "types") };
    let why = format!("{field} must be configured when {other} are configured");
    require(ingress.types.is_empty() == ingress.hostnames.is_empty(), &format!("{path}.ingress.{field}"), &why)?;
    check_each(&format!("{path}.metadata"), &enforce.metadata, check_metadata)?;
    check_resources(&format!("{path}.workloads.resources"), workloads)
}

fn check_matcher(path: &str, Matcher { exact, exp, .. }: &Matcher) -> Result<(), String> {
    require(!exact.is_empty() || !exp.is_empty(), path, "at least one of exact or exp must be set")?;
    let error = regex(exp).err().filter(|_| !is_template(exp));
    require_none(&format!("{path}.exp {exp:?}"), error.into_iter().collect())
}

fn check_metadata(path: &str, rule: &MetadataRule) -> Result<(), String> {
    require(
        rule.labels.is_some() || rule.annotations.is_some(),
        path,
        "at least one of labels or annotations must be set",
    )?;
    let has_wildcard = rule.kinds.iter().map(String::as_str).chain(rule.groups()).any(|pattern| pattern.contains('*'));
    for (field, key, policy) in rule.entries() {
        require(
            !has_wildcard || policy.managed.is_none(),
            path,
            "managed metadata requires concrete apiGroups and kinds",
        )?;
        let path = format!("{path}.{field}[{key:?}]");
        if key.contains(|c| "*[](){}+?|^$\\".contains(c)) {
            require_none(&path, key_pattern(key).err().into_iter().collect())?;
            require(
                policy.default.is_none() && policy.managed.is_none(),
                &path,
                "default and managed require a concrete metadata key",
            )?;
        } else {
            require_none(&path, names::qualified_name(key))?;
        }
        check_each(&format!("{path}.values"), &policy.values, check_matcher)?;
    }
    Ok(())
}

fn check_resources(path: &str, workloads: &Workloads) -> Result<(), String> {
    let Some(resources) = &workloads.resources else { return Ok(()) };
    require(
        !resources.requests.is_empty() || !resources.limits.is_empty(),
        path,
        "at least one of requests or limits must be set",
    )?;
    let targets: Vec<&str> = workloads.targets.iter().map(String::as_str).collect();
    for target in &targets {
        let is_supported = matches!(*target, "pod" | "pod/containers" | "pod/initcontainers");
        require(is_supported, path, &format!("workload target {target:?} does not support resource policies"))?;
    }
    for (part, policies, with_value) in [
        ("requests", &resources.requests, "Default policy"),
        ("limits", &resources.limits, "Default and Ratio policies"),
    ] {
        for (name, entry) in policies {
            let (path, policy, value) = (format!("{path}.{part}[{name:?}]"), entry.policy, quantity(&entry.value));
            require_none(&path, names::qualified_name(name))?;
            require(
                !targets.contains(&"pod") || is_pod_level(name),
                &path,
                &format!("resource {name:?} is not supported by pod-level resources"),
            )?;
            require(
                matches!(policy, Policy::Default | Policy::Ratio) == value.is_some(),
                &path,
                &format!("value must be set only for the {with_value}"),
            )?;
            require(value.is_none_or(|value| value.sign().is_ge()), &path, "quantity must not be negative")?;
            if policy == Policy::Ratio {
                require(
                    matches!(name.as_str(), "cpu" | "memory" | "ephemeral-storage"),
                    &path,
                    "Ratio is only supported for cpu, memory, and ephemeral-storage",
                )?;
                require(value >= Some(Quantity::of_integer(1)), &path, "Ratio must be greater than or equal to 1")?;
            }
            let lacks_request = matches!(policy, Policy::Ratio | Policy::MatchRequest)
                && resources.requests.get(name).is_some_and(|request| request.policy == Policy::Remove);
            require(
                !lacks_request,
                &path,
                &format!("{policy:?} requires a request which is removed by the request policy"),
            )?;
        }
    }
    Ok(())
}

fn is_template(text: &str) -> bool {
    text.contains("{{")
}
