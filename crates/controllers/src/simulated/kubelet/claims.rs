//! The claims that a Pod refers to. The scheduler checks them too, but it never sees a Pod that is created with `nodeName`.

use super::sources::mounted_volumes;
use crate::pods;
use crate::simulated::KubeletMode;
use crate::simulated::scheduler::DEVICE_SOURCES;
use kinds::read::Read;
use object::{Value, go};
use std::sync::Arc;

pub(super) const VOLUME_CLAIM: &str = "PersistentVolumeClaim";

/// The reason and the message of a warning Event.
pub(super) type Problem = (&'static str, String);

/// Returns the kind and the name of each claim or template that a Pod needs.
pub(super) fn required(pod: &Value) -> Vec<(&'static str, &str)> {
    let volumes = mounted_volumes(pod).map(|it| (VOLUME_CLAIM, it.sub("persistentVolumeClaim").text("claimName")));
    let devices = pod.sub("spec").list("resourceClaims").iter();
    let devices = devices.flat_map(|claim| DEVICE_SOURCES.map(|(field, kind)| (kind, claim.text(field))));
    volumes.chain(devices).filter(|(_, name)| !name.is_empty()).collect()
}

/// Returns why the claims of a Pod cannot be used. `find` looks up a kind and a name in the Pod's namespace.
pub(super) fn check(pod: &Value, mode: KubeletMode, find: impl Fn(&str, &str) -> Option<Arc<Value>>) -> Vec<Problem> {
    let is_strict = mode == KubeletMode::Strict;
    let is_scheduled = pod.sub("status").list("conditions").iter().any(|it| it.text("type") == "PodScheduled");
    if is_scheduled && !is_strict {
        // The scheduler has recorded the warning.
        return Vec::new();
    }
    let problem = |(kind, name): (&str, &str)| {
        let cause = match find(kind, name) {
            None => format!("{} {} not found", kind.to_lowercase(), go::quote(name)),
            Some(_) if kind != VOLUME_CLAIM => return None,
            Some(claim) if pods::is_deleting(&claim) => "PVC is being deleted".to_owned(),
            // A new claim is unbound for a moment, which is no reason for a lenient kubelet to warn.
            Some(claim) if is_strict && pods::phase(&claim) != "Bound" => "PVC is not bound".to_owned(),
            Some(_) => return None,
        };
        Some(match kind {
            VOLUME_CLAIM => ("FailedMount", format!("error processing PVC {}/{name}: {cause}", pod.namespace())),
            _ => ("FailedPrepareDynamicResources", format!("Failed to prepare dynamic resources: {cause}")),
        })
    };
    required(pod).into_iter().filter_map(problem).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_pod_with_a_node_name_needs_its_claims() {
        let parse = |text: &str| object::yaml::parse(text.as_bytes()).unwrap();
        let pod = parse(
            "{metadata: {namespace: ns}, spec: {containers: [{name: c, volumeMounts: [{name: v}]}],
              volumes: [{name: v, persistentVolumeClaim: {claimName: data}},
                        {name: unused, persistentVolumeClaim: {claimName: other}}],
              resourceClaims: [{name: g, resourceClaimName: gpu}]}}",
        );
        let messages = |mode, found: Option<&str>| -> Vec<String> {
            let problems = check(&pod, mode, |_, _| found.map(|text| Arc::new(parse(text))));
            problems.into_iter().map(|(_, message)| message).collect()
        };
        let missing = [
            r#"error processing PVC ns/data: persistentvolumeclaim "data" not found"#,
            r#"Failed to prepare dynamic resources: resourceclaim "gpu" not found"#,
        ];
        assert_eq!(messages(KubeletMode::Strict, None), missing);
        assert_eq!(messages(KubeletMode::Lenient, None), missing);
        let pending = Some("status: {phase: Pending}");
        assert_eq!(messages(KubeletMode::Strict, pending), ["error processing PVC ns/data: PVC is not bound"]);
        assert!(messages(KubeletMode::Lenient, pending).is_empty());
        assert!(messages(KubeletMode::Strict, Some("status: {phase: Bound}")).is_empty());
    }
}
