//! Pod-level resources: the requests and limits in `spec.resources`, which all containers of a Pod share.

use super::containers::all_containers;
use super::resources::{self, is_huge_page};
use super::totals::{Amounts, amounts, of_container, total};
use crate::check::Errors;
use crate::read::Read;
use object::Value;
use object::field::{FieldError, Path};
use object::internal::version::gate_enabled;

fn is_supported(name: &str) -> bool {
    matches!(name, "cpu" | "memory") || is_huge_page(name)
}

/// Returns the Pod-level amounts in `part`, which is `requests` or `limits`. They replace the containers' totals.
pub(crate) fn of_pod(spec: &Value, part: &str) -> Amounts {
    let mut list = amounts(spec.sub("resources").members(part));
    list.retain(|name, _| is_supported(name));
    list
}

/// Returns whether a Pod has Pod-level requests or limits.
pub(crate) fn is_set(spec: &Value) -> bool {
    ["requests", "limits"].iter().any(|part| spec.sub("resources").members(part).keys().any(is_supported))
}

fn of_containers(spec: &Value, part: &str) -> Amounts {
    total(spec, |container| of_container(container, part))
}

/// Returns whether the defaults are applied after admission, when all containers are known.
pub(crate) fn defaults_late() -> bool {
    gate_enabled("PodLevelResourcesFixDefaulting")
}

/// Defaults the limits of huge pages to the containers' total, and requests to that total or else to the limits.
pub(crate) fn default(spec: &mut Value) {
    let has = |spec: &Value, part: &str, name: &str| spec.sub("resources").members(part).contains_key(name);
    if ["requests", "limits"].iter().all(|part| spec.sub("resources").members(part).is_empty()) {
        return;
    }
    for (name, amount) in of_containers(spec, "limits") {
        if is_huge_page(&name) && !has(spec, "requests", &name) && !has(spec, "limits", &name) {
            spec.set_at(&["resources", "limits", &name], amount.to_string().into());
        }
    }
    if spec.sub("resources").members("limits").is_empty() && !defaults_late() {
        return;
    }
    let requested = of_containers(spec, "requests").into_iter().filter(|(name, _)| name == "cpu" || name == "memory");
    for (name, amount) in requested.chain(of_pod(spec, "limits")) {
        if !has(spec, "requests", &name) {
            spec.set_at(&["resources", "requests", &name], amount.to_string().into());
        }
    }
    // If every container has a limit, so does the Pod.
    let limits = of_containers(spec, "limits");
    for (name, request) in of_pod(spec, "requests").into_iter().filter(|_| defaults_late()) {
        let is_limited = all_containers(spec).all(|(_, _, container)| has(container, "limits", &name));
        if let Some(&limit) = limits.get(&name).filter(|_| is_limited && !has(spec, "limits", &name)) {
            spec.set_at(
                &["resources", "limits", &name],
                if request > limit { request } else { limit }.to_string().into(),
            );
        }
    }
}

pub(super) fn validate(spec: &Value, path: &Path<'_>, out: &mut Errors) {
    let (own, path) = (spec.sub("resources"), path.child("resources"));
    if own.is_null() {
        return;
    }
    if spec.sub("os").text("name") == "windows" {
        return out.push(FieldError::forbidden(&path, "may not be set for a windows pod"));
    }
    if own.has("claims") {
        out.push(FieldError::forbidden(&path.child("claims"), "claims may not be set for Resources at pod-level"));
    }
    resources::requirements(own, resource_name, &path, out);
    for part in ["requests", "limits"] {
        let available = amounts(own.members(part));
        // Only the limits of huge pages add up.
        for (name, needed) in
            of_containers(spec, part).iter().filter(|(name, _)| part == "requests" || is_huge_page(name))
        {
            if let Some(amount) = available.get(name).filter(|amount| needed > amount) {
                let why = format!("must be greater than or equal to aggregate container {part} of {needed}");
                out.push(FieldError::invalid(&path.child(part).key(name), &amount.to_string(), why));
            }
        }
    }
    let limits = amounts(own.members("limits"));
    for (i, container) in spec.list("containers").iter().enumerate() {
        for (name, amount) in of_container(container, "limits") {
            if let Some(limit) = limits.get(&name).filter(|limit| amount > **limit) {
                let why = format!("must be less than or equal to pod limits of {limit}");
                let at = format!("containers[{i}][{name}].limits");
                out.push(FieldError::invalid(&path.child(&at), &amount.to_string(), why));
            }
        }
    }
}

fn resource_name(name: &str, path: &Path<'_>, out: &mut Errors) {
    let before = out.len();
    resources::resource_name(name, path, out);
    if out.len() == before && !is_supported(name) {
        out.push(FieldError::not_supported(path, name, &["cpu", "hugepages-", "memory"]));
    }
}
