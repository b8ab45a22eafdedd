//! Toleration rules of the PodTolerationRestriction and ExtendedResourceToleration plugins.

use crate::pod;
use crate::read::Read;
use object::{Value, map};
use std::collections::BTreeSet;

/// Adds `defaults` to a pod's tolerations, and the memory pressure toleration unless the pod is BestEffort. If anything
/// is added, tolerations that others make redundant are removed.
pub fn merge_defaults(object: &mut Value, defaults: &[Value]) {
    let spec = object.sub("spec");
    let own = spec.list("tolerations");
    let mut all = [own, defaults].concat();
    if pod::qos_class(spec) != "BestEffort" {
        all.push(no_schedule("node.kubernetes.io/memory-pressure"));
    }
    if all.len() == own.len() {
        return;
    }
    let mut kept: Vec<Value> = Vec::new();
    for toleration in all {
        if !kept.iter().any(|other| covers(other, &toleration)) {
            kept.retain(|other| !covers(&toleration, other));
            kept.push(toleration);
        }
    }
    object.set_at(&["spec", "tolerations"], kept.into());
}

/// Returns whether `allowed` covers each of a pod's tolerations. An empty list allows all.
pub fn are_allowed(object: &Value, allowed: &[Value]) -> bool {
    let mut own = object.sub("spec").list("tolerations").iter();
    allowed.is_empty() || own.all(|toleration| allowed.iter().any(|other| covers(other, toleration)))
}

/// Adds a toleration for each extended resource that a pod requests.
pub fn tolerate_extended_resources(object: &mut Value) {
    let spec = object.sub("spec");
    let containers = spec.list("containers").iter().chain(spec.list("initContainers"));
    let requested = containers.flat_map(|container| container.sub("resources").members("requests").keys());
    let extended: BTreeSet<&str> = requested.filter(|name| pod::resources::is_extended(name)).collect();
    let own = spec.list("tolerations");
    let missing: Vec<Value> = extended.into_iter().map(no_schedule).filter(|new| !own.contains(new)).collect();
    if !missing.is_empty() {
        object.set_at(&["spec", "tolerations"], [own, &missing].concat().into());
    }
}

fn no_schedule(key: &str) -> Value {
    map! { "key" => key, "operator" => "Exists", "effect" => "NoSchedule" }.into()
}

/// Returns whether `wide` tolerates every taint that `narrow` does, for at least as long.
fn covers(wide: &Value, narrow: &Value) -> bool {
    let same = |field: &str| wide.text(field) == narrow.text(field);
    let seconds = |toleration: &Value| toleration.opt_int("tolerationSeconds").unwrap_or(i64::MAX);
    let matches_taint = match wide.text("operator") {
        "Exists" => same("key") || wide.text("key").is_empty(),
        "Equal" | "" => same("key") && same("value") && narrow.text("operator") == "Equal",
        _ => false,
    };
    let matches_effect = match wide.text("effect") {
        "" => true,
        "NoExecute" => same("effect") && seconds(narrow) <= seconds(wide),
        _ => same("effect"),
    };
    wide == narrow || (matches_taint && matches_effect)
}
