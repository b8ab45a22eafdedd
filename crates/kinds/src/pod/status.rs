//! Validation of the parts of a Pod's status that feature gates add.

use crate::check::{self, Errors};
use crate::read::{Read, list_mut, object_mut};
use object::field::{FieldError, Path};
use object::internal::version::{Behavior, gate_enabled};
use object::{Value, names};
use std::collections::{HashMap, HashSet};

/// Keeps the observed generations that a client omits, because it may not know the fields.
pub(crate) fn keep_observed_generations(pod: &mut Value, old: &Value) {
    let keep = |new: &mut Value, old: &Value| {
        if new.int("observedGeneration") == 0 && old.int("observedGeneration") != 0 {
            new.set_at(&["observedGeneration"], old.sub("observedGeneration").clone());
        }
    };
    let Some(status) = object_mut(pod, &["status"]) else { return };
    keep(status, old.sub("status"));
    let mut earlier: HashMap<&str, Vec<&Value>> = HashMap::new();
    for condition in old.sub("status").list("conditions").iter().rev() {
        earlier.entry(condition.text("type")).or_default().push(condition);
    }
    for condition in list_mut(status, "conditions") {
        if let Some(old) = earlier.get_mut(condition.text("type")).and_then(Vec::pop) {
            keep(condition, old);
        }
    }
}

/// Keeps the statuses of ResourceClaims that a client omits, because the kubelet needs them to stop the Pod.
pub(crate) fn keep_claim_statuses(pod: &mut Value, old: &Value) {
    if !Behavior::PreservedClaimStatuses.is_active() {
        return;
    }
    let is_set = |value: &Value| !value.is_null() && value.as_array().is_none_or(|items| !items.is_empty());
    for field in ["resourceClaimStatuses", "extendedResourceClaimStatus"] {
        let stored = old.sub("status").sub(field);
        if is_set(stored) && !is_set(pod.sub("status").sub(field)) {
            pod.set_at(&["status", field], stored.clone());
        }
    }
}

pub(crate) fn validate(pod: &Value, old: &Value, out: &mut Errors) {
    let (spec, status, path) = (pod.sub("spec"), pod.sub("status"), Path::ROOT.child("status"));
    observed_generation(status, &path, out);
    for (i, condition) in status.list("conditions").iter().enumerate() {
        observed_generation(condition, &path.child("conditions").index(i), out);
    }
    let nominated = status.text("nominatedNodeName");
    if !nominated.is_empty()
        && nominated != old.sub("status").text("nominatedNodeName")
        && !old.sub("spec").text("nodeName").is_empty()
        && gate_enabled("ClearingNominatedNodeNameAfterBinding")
    {
        let why = "may not be set on pods that are already bound to a node";
        out.push(FieldError::forbidden(&path.child("nominatedNodeName"), why));
    }
    let containers = spec.list("initContainers").iter().chain(spec.list("containers"));
    let containers: HashMap<&str, &Value> = containers.map(|container| (container.text("name"), container)).collect();
    if status.has("extendedResourceClaimStatus") {
        let at = path.child("extendedResourceClaimStatus");
        extended_claim(status.sub("extendedResourceClaimStatus"), &containers, &at, out);
    }
    for key in ["containerStatuses", "initContainerStatuses", "ephemeralContainerStatuses"] {
        for (i, container) in status.list(key).iter().enumerate() {
            let resources = container.list("allocatedResourcesStatus");
            if resources.is_empty() {
                continue;
            }
            let at = format!("status.{key}[{i}].allocatedResourcesStatus");
            let at = Path::ROOT.child(&at);
            if key.starts_with("ephemeral") {
                out.push(FieldError::forbidden(&at, "must not be specified in container status"));
                continue;
            }
            for (j, resource) in resources.iter().enumerate() {
                resource_health(resource, containers.get(container.text("name")).copied(), &at.index(j), out);
            }
        }
    }
}

fn observed_generation(parent: &Value, path: &Path<'_>, out: &mut Errors) {
    let generation = parent.int("observedGeneration");
    if generation < 0 {
        out.push(FieldError::invalid(&path.child("observedGeneration"), generation, "must be a non-negative integer"));
    }
}

fn requests(container: &Value, name: &str) -> bool {
    container.sub("resources").members("requests").contains_key(name)
}

/// Validates the mapping from extended resources to the requests of a generated ResourceClaim.
fn extended_claim(status: &Value, containers: &HashMap<&str, &Value>, path: &Path<'_>, out: &mut Errors) {
    const KEYS: [&str; 3] = ["containerName", "resourceName", "requestName"];
    let identity = if Behavior::RevisedDeviceValidation.is_active() { &KEYS[..] } else { &KEYS[..2] };
    let (list, mut seen) = (path.child("requestMappings"), HashSet::new());
    if status.list("requestMappings").is_empty() {
        out.push(FieldError::required(&list, "at least one request mapping is required"));
    }
    for (i, mapping) in status.list("requestMappings").iter().enumerate() {
        let (at, [container, resource, request]) = (list.index(i), KEYS.map(|key| mapping.text(key)));
        match containers.get(container) {
            None => {
                let why = "must match the name of an entry in spec.initContainers.name or spec.containers.name";
                out.push(FieldError::invalid(&at.child("containerName"), container, why));
            }
            Some(container) if !requests(container, resource) => {
                let why = "must match the extended resource name of an entry in \
                           spec.initContainers.resources.requests or spec.containers.resources.requests";
                out.push(FieldError::invalid(&at.child("resourceName"), resource, why));
            }
            Some(_) => {}
        }
        check::name(names::dns1123_label, request, &path.child("requestName"), out);
        if !seen.insert(identity.iter().map(|key| mapping.text(key)).collect::<Vec<_>>()) {
            out.extend(identity.iter().map(|key| FieldError::duplicate(&at.child(key), mapping.text(key))));
        }
    }
    check::required_name(names::dns1123_subdomain, status, "resourceClaimName", path, out);
}

fn resource_health(resource: &Value, container: Option<&Value>, path: &Path<'_>, out: &mut Errors) {
    let name = resource.text("name");
    let why = container.and_then(|container| match name.strip_prefix("claim:") {
        Some(claim) => {
            let (claim, request) = claim.split_once('/').unwrap_or((claim, ""));
            let is_it = |item: &Value| item.text("name") == claim && item.text("request") == request;
            (!container.sub("resources").list("claims").iter().any(is_it)).then_some(
                "must match one of the container's resource claims in a format 'claim:<claimName>/<request>' or \
                 'claim:<claimName>' if request is empty",
            )
        }
        None => (!requests(container, name)).then_some("must match one of the container's resource requests"),
    });
    out.extend(why.map(|why| FieldError::invalid(&path.child("name"), name, why)));
    let (list, mut seen) = (path.child("resources"), HashSet::new());
    for (i, device) in resource.list("resources").iter().enumerate() {
        let at = list.index(i);
        check::one_of(device, "health", &["Healthy", "Unhealthy", "Unknown"], &at, out);
        if device.sub("message").as_str() == Some("") {
            out.push(FieldError::required(&at.child("message"), "must be non-empty if specified"));
        }
        check::max_bytes(device.text("message"), 1024, &at.child("message"), out);
        if !seen.insert(device.text("resourceID")) {
            out.push(FieldError::duplicate(&at.child("resourceID"), device.text("resourceID")));
        }
    }
}
