//! The fields of disabled Pod features that need more than their removal. The table of types marks all others.

use super::containers::all_containers;
use crate::gates::Gate;
use crate::read::{Read, list_mut, object_mut};
use object::internal::version::{self, gate_enabled};
use object::{Map, Value};

/// Drops the fields of disabled features from a Pod or a Pod template, unless `old` uses the feature. `old` is null for
/// a new object.
pub(crate) fn drop_disabled(object: &mut Value, old: &Value) {
    if let Some(spec) = object_mut(object, &["spec"]) {
        drop_from_spec(spec, old.sub("spec"));
    }
}

fn each_container(spec: &mut Value, mut change: impl FnMut(&mut Value)) {
    for list in ["containers", "initContainers", "ephemeralContainers"] {
        list_mut(spec, list).iter_mut().for_each(&mut change);
    }
}

fn drop_from_spec(spec: &mut Value, old: &Value) {
    if !Gate::DynamicResourceAllocation.is_enabled() && old.list("resourceClaims").is_empty() {
        each_container(spec, |container| {
            if container.sub("resources").has("claims") {
                container.remove_at(&["resources", "claims"]);
            }
        });
    }
    if !gate_enabled("ContainerStopSignals") {
        stop_signals(spec, old);
    }
    // Before the gate existed, validation rejected these policies.
    if version::gate("ContainerRestartRules").is_some_and(|g| g.spec(version::selected()).is_some() && !g.is_enabled())
    {
        restart_policies(spec, old);
    }
    Gate::UserNamespacesSupport.drop_field(spec, old, &["hostUsers"]);
    for (gate, drop_fields) in [
        (Gate::ImageVolume, images as fn(&mut Value, &Value)),
        (Gate::MatchLabelKeysInPodTopologySpread, spread_keys),
        (Gate::PodLifecycleSleepAction, sleep_hooks),
        (Gate::ProcMountType, proc_mounts),
    ] {
        if !gate.is_enabled() {
            drop_fields(spec, old);
        }
    }
}

fn stop_signals(spec: &mut Value, old: &Value) {
    if all_containers(old).any(|(_, _, container)| container.sub("lifecycle").has("stopSignal")) {
        return;
    }
    each_container(spec, |container| {
        if container.remove_at(&["lifecycle", "stopSignal"]).is_some()
            && container.sub("lifecycle").as_object().is_some_and(Map::is_empty)
        {
            container.remove_at(&["lifecycle"]);
        }
    });
}

/// Drops the restart policies of containers, except the one that makes an init container a sidecar.
fn restart_policies(spec: &mut Value, old: &Value) {
    const LISTS: [&str; 3] = ["containers", "initContainers", "ephemeralContainers"];
    let is_gated = |list: &str, container: &Value| {
        container.has("restartPolicy") && (list, container.text("restartPolicy")) != ("initContainers", "Always")
    };
    if LISTS.iter().any(|list| old.list(list).iter().any(|c| is_gated(list, c) || c.has("restartPolicyRules"))) {
        return;
    }
    for list in LISTS {
        for container in list_mut(spec, list).iter_mut().filter(|container| is_gated(list, container)) {
            container.remove_at(&["restartPolicy"]);
        }
    }
}

fn spread_keys(spec: &mut Value, old: &Value) {
    if old.list("topologySpreadConstraints").iter().all(|c| c.list("matchLabelKeys").is_empty()) {
        for constraint in list_mut(spec, "topologySpreadConstraints") {
            constraint.remove_at(&["matchLabelKeys"]);
        }
    }
}

fn sleep_hooks(spec: &mut Value, old: &Value) {
    if all_containers(old).any(|(_, _, c)| c.members("lifecycle").values().any(|hook| hook.has("sleep"))) {
        return;
    }
    each_container(spec, |container| {
        for hook in ["postStart", "preStop"] {
            let dropped = container.remove_at(&["lifecycle", hook, "sleep"]).is_some();
            if dropped && container.sub("lifecycle").members(hook).is_empty() {
                container.remove_at(&["lifecycle", hook]);
            }
        }
        if container.members("lifecycle").is_empty() {
            container.remove_at(&["lifecycle"]);
        }
    });
}

fn proc_mounts(spec: &mut Value, old: &Value) {
    const PATH: [&str; 2] = ["securityContext", "procMount"];
    let is_set = |container: &Value| container.str_at(&PATH).is_some_and(|mount| mount != "Default");
    if !all_containers(old).any(|(_, _, container)| is_set(container)) {
        each_container(spec, |container| {
            if is_set(container) {
                container.set_at(&PATH, "Default".into());
            }
        });
    }
}

/// Drops image volumes and their mounts.
fn images(spec: &mut Value, old: &Value) {
    if old.list("volumes").iter().any(|v| v.has("image")) || !spec.list("volumes").iter().any(|v| v.has("image")) {
        return;
    }
    let (images, kept): (Vec<Value>, Vec<Value>) =
        spec.list("volumes").iter().cloned().partition(|volume| volume.has("image"));
    put_list(spec, "volumes", kept);
    let is_image = |mount: &Value| images.iter().any(|image| image.text("name") == mount.text("name"));
    each_container(spec, |container| {
        if container.list("volumeMounts").iter().any(is_image) {
            let kept = container.list("volumeMounts").iter().filter(|m| !is_image(m)).cloned().collect();
            put_list(container, "volumeMounts", kept);
        }
    });
}

fn put_list(object: &mut Value, key: &str, list: Vec<Value>) {
    if list.is_empty() {
        object.remove_at(&[key]);
    } else {
        object.set_at(&[key], list.into());
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use object::json;

    fn drop_disabled(pod: &mut Value, old: &Value) {
        super::drop_disabled(pod, old);
        crate::find("", "v1", "pods").unwrap().0.drop_gated_fields(pod, old);
    }

    #[test]
    fn status_fields_of_disabled_features_are_dropped() {
        const ALL: &str = r#"{"conditions":[{"observedGeneration":2,"type":"Ready"}],"containerStatuses":[{"allocatedResourcesStatus":[],"name":"c"}],"observedGeneration":2,"resourceClaimStatuses":[{"name":"a"}]}"#;
        for (old, wanted) in [
            ("{}", r#"{"conditions":[{"type":"Ready"}],"containerStatuses":[{"name":"c"}]}"#),
            (
                r#"{"spec":{"resourceClaims":[{"name":"a"}]},"status":{"conditions":[{"observedGeneration":1}]}}"#,
                r#"{"conditions":[{"observedGeneration":2,"type":"Ready"}],"containerStatuses":[{"name":"c"}],"observedGeneration":2,"resourceClaimStatuses":[{"name":"a"}]}"#,
            ),
        ] {
            let mut object = json::parse(format!(r#"{{"status":{ALL}}}"#).as_bytes()).unwrap();
            drop_disabled(&mut object, &json::parse(old.as_bytes()).unwrap());
            assert_eq!(json::to_string(object.sub("status")), wanted);
        }
    }

    #[test]
    fn fields_of_features_that_are_off_are_dropped() {
        for (spec, wanted) in [
            (r#"{"resources":{"limits":{"cpu":"1"}}}"#, "{}"),
            (r#"{"containers":[{"lifecycle":{"stopSignal":"SIGUSR1"}}]}"#, r#"{"containers":[{}]}"#),
            (
                r#"{"containers":[{"resources":{"claims":[{"name":"a"}]}}],"resourceClaims":[{"name":"a"}]}"#,
                r#"{"containers":[{"resources":{}}]}"#,
            ),
            (
                r#"{"containers":[{"volumeMounts":[{"name":"i"},{"name":"v"}]}],"volumes":[{"image":{},"name":"i"},{"name":"v"}]}"#,
                r#"{"containers":[{"volumeMounts":[{"name":"v"}]}],"volumes":[{"name":"v"}]}"#,
            ),
        ] {
            let mut object = json::parse(format!(r#"{{"spec":{spec}}}"#).as_bytes()).unwrap();
            drop_disabled(&mut object, &Value::Null);
            assert_eq!(json::to_string(object.sub("spec")), wanted);
            let mut again = json::parse(format!(r#"{{"spec":{spec}}}"#).as_bytes()).unwrap();
            let old = again.clone();
            drop_disabled(&mut again, &old);
            assert_eq!(again, old, "what is in use stays");
        }
    }
}
