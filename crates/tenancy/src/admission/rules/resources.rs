//! `enforce.workloads.resources`: defaults and constraints for requests and limits.

use super::evaluation::workloads;
use super::{Check, Write, deny};
use crate::quota::usage::quantity;
use kinds::quantity::Quantity;
use kinds::read::{Read, list_mut};
use object::Value;
use std::collections::BTreeMap;

const CONTAINERS: [(&str, &str); 2] = [("initContainers", "pod/initcontainers"), ("containers", "pod/containers")];
/// Requests come first, because limits are derived from them.
const PARTS: [&str; 2] = ["requests", "limits"];

/// The action and the policy of each rule, by resource name.
type Policies<'a> = BTreeMap<&'a str, Vec<(&'a str, &'a Value)>>;

/// Returns whether a resource can be set at the level of the Pod.
pub fn is_pod_level(name: &str) -> bool {
    matches!(name, "cpu" | "memory") || name.starts_with("hugepages-")
}

pub(super) fn mutate(write: &Write<'_>, pod: &mut Value) -> bool {
    let Some(spec) = pod.get_mut("spec") else { return false };
    let mut changed = apply(write, "pod", spec);
    for (field, target) in CONTAINERS {
        list_mut(spec, field).iter_mut().for_each(|container| changed |= apply(write, target, container));
    }
    if changed && !spec.sub("resources").members("limits").is_empty() {
        // The server defaults the requests of a Pod that has limits, but did so before these changes.
        for (name, total) in kinds::admission::quota::usage("", "pods", pod, write.request.now) {
            if let Some(name) = name.strip_prefix("requests.").filter(|name| is_pod_level(name)) {
                pod.object_entry("spec")
                    .object_entry("resources")
                    .object_entry("requests")
                    .get_or_insert(name, || total.to_string().into());
            }
        }
    }
    changed
}

pub(super) fn validate(write: &Write<'_>, pod: &Value) -> Check {
    let spec = pod.sub("spec");
    if write.request.subresource == "ephemeralcontainers" {
        return Ok(());
    }
    // A server without the PodLevelResources feature drops the field, so a rule checks it by default only if it is present.
    if spec.has("resources") || write.rules.iter().any(|rule| rule.sub("workloads").strings("targets").contains(&"pod"))
    {
        check(write, "pod", "spec", spec)?;
    }
    for (field, target) in CONTAINERS {
        for (i, container) in spec.list(field).iter().enumerate() {
            check(write, target, &format!("spec.{field}[{i}]"), container)?;
        }
    }
    Ok(())
}

fn policies<'a>(write: &Write<'a>, target: &str, part: &str) -> Policies<'a> {
    let mut policies = Policies::new();
    for rule in &write.rules {
        for (name, policy) in workloads(rule, target).sub("resources").members(part).iter() {
            if target != "pod" || is_pod_level(name) {
                policies.entry(name).or_default().push((rule.text("action"), policy));
            }
        }
    }
    policies
}

/// Applies the last policy for each resource to a container or a Pod's `spec`.
fn apply(write: &Write<'_>, target: &str, holder: &mut Value) -> bool {
    let mut changed = false;
    for part in PARTS {
        for (name, policies) in policies(write, target, part) {
            let Some((_, policy)) = policies.last() else { continue };
            let (path, request) = (["resources", part, name], amount(holder, "requests", name));
            let current = amount(holder, part, name);
            let desired = match policy.text("policy") {
                "Default" => current.or(quantity(policy.sub("value"))),
                "Remove" => None,
                "MatchRequest" => request.or(current),
                "Ratio" => current.or_else(|| maximum(name, request?, policy)),
                _ => current,
            };
            match desired {
                _ if desired == current => continue,
                Some(amount) => holder.set_at(&path, amount.to_string().into()),
                None => _ = holder.remove_at(&path),
            }
            changed = true;
        }
    }
    changed
}

fn check(write: &Write<'_>, target: &str, path: &str, holder: &Value) -> Check {
    for part in PARTS {
        for (name, policies) in policies(write, target, part) {
            let subject = || {
                format!(
                    "workload resource {} {name:?} at {path}.resources.{part}[{name:?}]",
                    part.trim_end_matches('s')
                )
            };
            // Preserve and Default lift the constraints of earlier rules.
            let constraints = policies
                .rsplit(|(_, policy)| matches!(policy.text("policy"), "Preserve" | "Default"))
                .next()
                .unwrap_or_default();
            let has_allow = constraints.iter().any(|(action, _)| *action == "allow");
            let mut denial = has_allow.then(|| format!("{} does not satisfy any allowed resource policy", subject()));
            for (action, policy) in constraints {
                let violation = violation(holder, part, name, policy);
                match (
                    *action,
                    violation
                        .map(|detail| format!("{} violates policy {}: {detail}", subject(), policy.text("policy"))),
                ) {
                    ("allow", None) => denial = None,
                    ("allow", Some(_)) | (_, None) => {}
                    ("audit", Some(message)) => write.audit(message),
                    (_, message) => denial = message,
                }
            }
            if let Some(message) = denial {
                return deny("ForbiddenPodResources", message);
            }
        }
    }
    Ok(())
}

fn violation(holder: &Value, part: &str, name: &str, policy: &Value) -> Option<String> {
    let (request, limit) = (amount(holder, "requests", name), amount(holder, "limits", name));
    let shown = |amount: Option<Quantity>| amount.map_or_else(|| "<undefined>".to_owned(), |amount| amount.to_string());
    match policy.text("policy") {
        "Remove" => amount(holder, part, name)
            .map(|_| format!("{} must be undefined for policy Remove", part.trim_end_matches('s'))),
        "MatchRequest" => {
            (limit != request).then(|| format!("limit {} must equal request {}", shown(limit), shown(request)))
        }
        _ => match (request.and_then(|request| maximum(name, request, policy)), limit) {
            (None, _) => Some("Ratio requires a request greater than zero".to_owned()),
            (_, None) => Some("limit is undefined".to_owned()),
            (Some(maximum), Some(limit)) => (limit > maximum).then(|| {
                format!(
                    "limit {limit} must not exceed {maximum} (request {} x ratio {})",
                    shown(request),
                    shown(quantity(policy.sub("value")))
                )
            }),
        },
    }
}

fn amount(holder: &Value, part: &str, name: &str) -> Option<Quantity> {
    quantity(holder.at(&["resources", part, name])?)
}

/// Returns request × ratio in the request's format, rounded down to a millicore or a byte. The ratio has three decimals.
fn maximum(name: &str, request: Quantity, policy: &Value) -> Option<Quantity> {
    let ratio = i128::from(quantity(policy.sub("value"))?.milli_value());
    let (units, suffix) = if name == "cpu" { (request.milli_value(), "m") } else { (request.value(), "") };
    let product = Quantity::parse(&format!("{}{suffix}", i128::from(units) * ratio / 1000)).ok()?;
    (units > 0).then(|| request.plus(product.minus(request)))
}
