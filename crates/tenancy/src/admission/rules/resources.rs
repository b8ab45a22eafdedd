//! `enforce.workloads.resources`: defaults and constraints for requests and limits.

use super::{Check, Write, deny};
use crate::api::objects::{PodSpec, Requirements};
use crate::api::rule::{Action, Policy, ResourcePolicy};
use crate::quota::usage::quantity;
use kinds::quantity::Quantity;
use kinds::read::list_mut;
use object::Value;
use runtime::internal::typed::{self, Raw};
use std::collections::BTreeMap;

const CONTAINERS: [(&str, &str); 2] = [("initContainers", "pod/initcontainers"), ("containers", "pod/containers")];
/// Requests come first, because limits are derived from them.
const PARTS: [&str; 2] = ["requests", "limits"];

/// The action and the policy of each rule, by resource name.
type Policies<'a> = BTreeMap<&'a str, Vec<(Action, &'a ResourcePolicy)>>;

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
    if changed && !requirements(spec).limits.is_empty() {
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

pub(super) fn validate(write: &Write<'_>, pod: &PodSpec<'_>) -> Check {
    if write.request.subresource == "ephemeralcontainers" {
        return Ok(());
    }
    // A server without the PodLevelResources feature drops the field, so a rule checks it by default only if it is present.
    if pod.resources.is_some() || write.enforced().any(|rule| rule.workloads.targets.iter().any(|it| it == "pod")) {
        check(write, "pod", "spec", pod.resources.as_ref().unwrap_or(&Requirements::default()))?;
    }
    for ((field, target), containers) in CONTAINERS.into_iter().zip([&pod.init_containers, &pod.containers]) {
        for (i, container) in containers.iter().enumerate() {
            check(write, target, &format!("spec.{field}[{i}]"), &container.resources)?;
        }
    }
    Ok(())
}

fn policies<'a>(write: &Write<'a>, target: &str, part: &str) -> Policies<'a> {
    let mut policies = Policies::new();
    for rule in write.enforced() {
        let Some(resources) = rule.workloads_for(target).and_then(|it| it.resources.as_ref()) else { continue };
        for (name, policy) in if part == "requests" { &resources.requests } else { &resources.limits } {
            if target != "pod" || is_pod_level(name) {
                policies.entry(name.as_str()).or_default().push((rule.action, policy));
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
            let (path, present) = (["resources", part, name], requirements(holder));
            let (request, current) = (amount(&present, "requests", name), amount(&present, part, name));
            let desired = match policy.policy {
                Policy::Default => current.or(quantity(&policy.value)),
                Policy::Remove => None,
                Policy::MatchRequest => request.or(current),
                Policy::Ratio => current.or_else(|| maximum(name, request?, policy)),
                Policy::Preserve => current,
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

fn check(write: &Write<'_>, target: &str, path: &str, holder: &Requirements) -> Check {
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
                .rsplit(|(_, policy)| matches!(policy.policy, Policy::Preserve | Policy::Default))
                .next()
                .unwrap_or_default();
            let has_allow = constraints.iter().any(|(action, _)| *action == Action::Allow);
            let mut denial = has_allow.then(|| format!("{} does not satisfy any allowed resource policy", subject()));
            for (action, policy) in constraints {
                let violation = violation(holder, part, name, policy);
                match (
                    *action,
                    violation.map(|detail| format!("{} violates policy {:?}: {detail}", subject(), policy.policy)),
                ) {
                    (Action::Allow, None) => denial = None,
                    (Action::Allow, Some(_)) | (_, None) => {}
                    (Action::Audit, Some(message)) => write.audit(message),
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

fn violation(holder: &Requirements, part: &str, name: &str, policy: &ResourcePolicy) -> Option<String> {
    let (request, limit) = (amount(holder, "requests", name), amount(holder, "limits", name));
    let shown = |amount: Option<Quantity>| amount.map_or_else(|| "<undefined>".to_owned(), |amount| amount.to_string());
    match policy.policy {
        Policy::Remove => amount(holder, part, name)
            .map(|_| format!("{} must be undefined for policy Remove", part.trim_end_matches('s'))),
        Policy::MatchRequest => {
            (limit != request).then(|| format!("limit {} must equal request {}", shown(limit), shown(request)))
        }
        _ => match (request.and_then(|request| maximum(name, request, policy)), limit) {
            (None, _) => Some("Ratio requires a request greater than zero".to_owned()),
            (_, None) => Some("limit is undefined".to_owned()),
            (Some(maximum), Some(limit)) => (limit > maximum).then(|| {
                format!(
                    "limit {limit} must not exceed {maximum} (request {} x ratio {})",
                    shown(request),
                    shown(quantity(&policy.value))
                )
            }),
        },
    }
}

/// Returns the `resources` of a container or a Pod's `spec`. Validation rejects those that cannot be parsed.
fn requirements(holder: &Value) -> Requirements {
    holder.get("resources").and_then(|resources| typed::read(resources).ok()).unwrap_or_default()
}

fn amount(present: &Requirements, part: &str, name: &str) -> Option<Quantity> {
    let Raw(value) = if part == "requests" { &present.requests } else { &present.limits }.get(name)?;
    quantity(value)
}

/// Returns request × ratio in the request's format, rounded down to a millicore or a byte. The ratio has three decimals.
fn maximum(name: &str, request: Quantity, policy: &ResourcePolicy) -> Option<Quantity> {
    let ratio = i128::from(quantity(&policy.value)?.milli_value());
    let (units, suffix) = if name == "cpu" { (request.milli_value(), "m") } else { (request.value(), "") };
    let product = Quantity::parse(&format!("{}{suffix}", i128::from(units) * ratio / 1000)).ok()?;
    (units > 0).then(|| request.plus(product.minus(request)))
}
