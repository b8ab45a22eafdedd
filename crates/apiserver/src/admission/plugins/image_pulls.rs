//! AlwaysPullImages: a pod cannot use a cached image without the credentials to pull it.

use super::{Plugin, RequestAttributes};
use crate::api::response::Outcome;
use kinds::read::{Read, list_mut};
use object::{Status, Value};
use std::collections::HashSet;

const CONTAINERS: [&str; 3] = ["initContainers", "containers", "ephemeralContainers"];

/// Sets every pull policy to `Always`.
pub(super) fn force(attributes: RequestAttributes<'_>, pod: &mut Value) {
    if !applies(attributes, pod) {
        return;
    }
    let Some(spec) = pod.get_mut("spec") else { return };
    for list in CONTAINERS {
        list_mut(spec, list).iter_mut().for_each(|container| container.set_at(&["imagePullPolicy"], "Always".into()));
    }
    for volume in list_mut(spec, "volumes").iter_mut().filter(|volume| volume.has("image")) {
        volume.set_at(&["image", "pullPolicy"], "Always".into());
    }
}

/// Rejects a pod whose pull policies were changed by a later admission step.
pub(super) fn check(attributes: RequestAttributes<'_>, pod: &Value) -> Outcome<()> {
    if !applies(attributes, pod) {
        return Ok(());
    }
    let containers = CONTAINERS.map(|list| (list, &["imagePullPolicy"][..]));
    let mut errors = Vec::new();
    for (list, field) in containers.into_iter().chain([("volumes", &["image", "pullPolicy"][..])]) {
        for (index, item) in pod.sub("spec").list(list).iter().enumerate() {
            if let Some(policy) = item.str_at(field).filter(|policy| *policy != "Always") {
                let path = format!("spec.{list}[{index}].{}", field.join("."));
                let why = format!("{path}: Unsupported value: {policy:?}: supported values: \"Always\"");
                errors.push(Status::forbidden(attributes.resource.qualified(), pod.name(), &why).message);
            }
        }
    }
    if errors.is_empty() { Ok(()) } else { Err(Status::unknown(object::field::aggregate(&errors)).into()) }
}

/// Updates that add no image are exempt, so that pods created before the plugin was enabled stay editable.
fn applies(attributes: RequestAttributes<'_>, pod: &Value) -> bool {
    attributes.has(Plugin::AlwaysPullImages)
        && attributes.subresource.is_empty()
        && attributes.old.is_none_or(|old| !images(pod).is_subset(&images(old)))
}

fn images(pod: &Value) -> HashSet<&str> {
    CONTAINERS.iter().flat_map(|list| pod.sub("spec").list(list)).map(|container| container.text("image")).collect()
}
