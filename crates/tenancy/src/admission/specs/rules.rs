//! Validation of a Tenant's `rules`. Values with a template are checked when they are rendered.

use super::tenants::{check_binding, check_cidr};
use super::{check_selector, each, require, require_none};
use crate::admission::rules::resources::is_pod_level;
use crate::api::discovery;
use crate::api::matching::{key_pattern, regex};
use crate::quota::usage::quantity;
use crate::shared::Shared;
use crate::tenant::metadata::{api_groups, entries};
use kinds::quantity::Quantity;
use kinds::read::Read;
use object::{Value, names};

pub(super) fn validate(tenant: &Value) -> Result<(), String> {
    each("spec", tenant.sub("spec"), "rules", |path, rule| {
        check_selector(&format!("{path}.namespaceSelector"), rule.sub("namespaceSelector"))?;
        each(path, rule, "audience", check_audience)?;
        each(path, rule, "permissions.bindings", check_binding)?;
        each(path, rule, "permissions.promotions", |path, promotion| check_selector(path, promotion.sub("selector")))?;
        check_enforce(&format!("{path}.enforce"), rule.sub("enforce"))
    })
}

/// Checks that the kinds that metadata rules name without wildcards are served and namespaced.
pub(super) async fn validate_kinds(shared: &Shared, tenant: &Value) -> Result<(), String> {
    for (i, rule) in tenant.sub("spec").list("rules").iter().enumerate() {
        for (j, metadata) in rule.sub("enforce").list("metadata").iter().enumerate() {
            for (k, kind) in metadata.strings("kinds").into_iter().enumerate() {
                for (g, group) in api_groups(metadata).into_iter().enumerate() {
                    if kind.contains(['*', '{']) || group.contains(['*', '{']) {
                        continue;
                    }
                    let path = format!(
                        "spec.rules[{i}].enforce.metadata[{j}].kinds[{k}] {kind:?} for apiGroups[{g}] {group:?}"
                    );
                    let found = discovery::find_kind(&shared.client, group, kind.trim())
                        .await
                        .map_err(|error| format!("failed to look up {path}: {error}"))?;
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

fn check_audience(path: &str, entry: &Value) -> Result<(), String> {
    let name = entry.text("name");
    require(!name.trim().is_empty(), &format!("{path}.name"), "name is empty")?;
    let is_known = matches!(name, "CapsuleUser" | "Administrator" | "TenantOwner" | "Controller");
    require(entry.text("kind") != "Custom" || is_known, &format!("{path}.name {name:?}"), "unsupported custom audience")
}

fn check_enforce(path: &str, enforce: &Value) -> Result<(), String> {
    for field in
        ["workloads.registries", "workloads.schedulers", "services.externalNames.hostnames", "ingress.hostnames"]
    {
        each(path, enforce, field, check_matcher)?;
    }
    each(path, enforce, "workloads.qosClasses", |path, class| {
        let is_known = matches!(class.as_str(), Some("Guaranteed" | "Burstable" | "BestEffort"));
        require(is_known || is_template(class), path, "must be Guaranteed, Burstable or BestEffort")
    })?;
    each(path, enforce, "services.loadBalancers.cidrs", |path, cidr| {
        if is_template(cidr) { Ok(()) } else { check_cidr(path, cidr) }
    })?;
    each(path, enforce, "services.nodePorts.ports", |path, range| {
        let (from, to) = (range.int("from"), range.int("to"));
        require(from <= to, path, &format!("from {from} must be lower than or equal to {to}"))
    })?;
    for (field, other) in [("types", "hostnames"), ("hostnames", "types")] {
        let (ingress, why) =
            (enforce.sub("ingress"), format!("{field} must be configured when {other} are configured"));
        require(ingress.has(field) || !ingress.has(other), &format!("{path}.ingress.{field}"), &why)?;
    }
    each(path, enforce, "metadata", check_metadata)?;
    check_resources(&format!("{path}.workloads.resources"), enforce.sub("workloads"))
}

fn check_matcher(path: &str, matcher: &Value) -> Result<(), String> {
    require(matcher.has("exact") || matcher.has("exp"), path, "at least one of exact or exp must be set")?;
    let error = regex(matcher.text("exp")).err().filter(|_| !is_template(matcher.sub("exp")));
    require_none(&format!("{path}.exp {:?}", matcher.text("exp")), error.into_iter().collect())
}

fn check_metadata(path: &str, rule: &Value) -> Result<(), String> {
    require(rule.has("labels") || rule.has("annotations"), path, "at least one of labels or annotations must be set")?;
    let has_wildcard = [rule.strings("kinds"), api_groups(rule)].concat().iter().any(|pattern| pattern.contains('*'));
    for (field, key, policy) in entries(rule) {
        require(
            !has_wildcard || !policy.has("managed"),
            path,
            "managed metadata requires concrete apiGroups and kinds",
        )?;
        let path = format!("{path}.{field}[{key:?}]");
        if key.contains(|c| "*[](){}+?|^$\\".contains(c)) {
            require_none(&path, key_pattern(key).err().into_iter().collect())?;
            require(
                !policy.has("default") && !policy.has("managed"),
                &path,
                "default and managed require a concrete metadata key",
            )?;
        } else {
            require_none(&path, names::qualified_name(key))?;
        }
        each(&path, policy, "values", check_matcher)?;
    }
    Ok(())
}

fn check_resources(path: &str, workloads: &Value) -> Result<(), String> {
    let Some(resources) = workloads.get("resources") else { return Ok(()) };
    require(
        resources.has("requests") || resources.has("limits"),
        path,
        "at least one of requests or limits must be set",
    )?;
    let targets = workloads.strings("targets");
    for target in &targets {
        let is_supported = matches!(*target, "pod" | "pod/containers" | "pod/initcontainers");
        require(is_supported, path, &format!("workload target {target:?} does not support resource policies"))?;
    }
    for (part, with_value) in [("requests", "Default policy"), ("limits", "Default and Ratio policies")] {
        for (name, entry) in resources.members(part).iter() {
            let (path, policy, value) =
                (format!("{path}.{part}[{name:?}]"), entry.text("policy"), quantity(entry.sub("value")));
            require_none(&path, names::qualified_name(name))?;
            require(
                !targets.contains(&"pod") || is_pod_level(name),
                &path,
                &format!("resource {name:?} is not supported by pod-level resources"),
            )?;
            require(
                matches!(policy, "Default" | "Ratio") == value.is_some(),
                &path,
                &format!("value must be set only for the {with_value}"),
            )?;
            require(value.is_none_or(|value| value.sign().is_ge()), &path, "quantity must not be negative")?;
            if policy == "Ratio" {
                require(
                    matches!(name, "cpu" | "memory" | "ephemeral-storage"),
                    &path,
                    "Ratio is only supported for cpu, memory, and ephemeral-storage",
                )?;
                require(value >= Some(Quantity::of_integer(1)), &path, "Ratio must be greater than or equal to 1")?;
            }
            let lacks_request = matches!(policy, "Ratio" | "MatchRequest")
                && resources.str_at(&["requests", name, "policy"]) == Some("Remove");
            require(
                !lacks_request,
                &path,
                &format!("{policy} requires a request which is removed by the request policy"),
            )?;
        }
    }
    Ok(())
}

fn is_template(value: &Value) -> bool {
    value.as_str().is_some_and(|text| text.contains("{{"))
}
