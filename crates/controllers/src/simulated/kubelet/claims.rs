//! The claims that a Pod refers to. The scheduler checks them too, but it never sees a Pod that is created with `nodeName`.

use super::container::Container;
use crate::fit::reaches;
use crate::pods;
use crate::simulated::KubeletMode;
use crate::simulated::scheduler::{DEVICE_SOURCES, SELECTED_NODE};
use crate::volumes::{claim_name, matching};
use kinds::read::Read;
use object::{Value, go};
use std::sync::Arc;

pub(super) const VOLUME_CLAIM: &str = "PersistentVolumeClaim";
pub(super) const VOLUME: &str = "PersistentVolume";
pub(super) const CLASS: &str = "StorageClass";
/// The fields in which a container uses volumes, each with the `volumeMode` that it needs.
const USES: [(&str, &str); 2] = [("volumeMounts", "Filesystem"), ("volumeDevices", "Block")];

/// The reason and the message of a warning Event.
pub(super) type Problem = (&'static str, String);

/// A volume of a Pod that a container uses, and that a claim provides.
struct Use<'p> {
    volume: &'p Value,
    claim: String,
    /// The entry of [`USES`].
    way: (&'static str, &'static str),
}

/// Returns the name of each claim or template that a Pod needs.
pub(super) fn required(pod: &Value) -> impl Iterator<Item = String> {
    uses(pod).into_iter().map(|it| it.claim).chain(devices(pod).map(|(_, name)| name.to_owned()))
}

/// Returns why the claims of a Pod cannot be used on its node. `find` looks up a kind and a name, in the Pod's namespace if the
/// kind has any.
pub(super) fn check(
    pod: &Value,
    node: &Value,
    mode: KubeletMode,
    find: impl Fn(&str, &str) -> Option<Arc<Value>>,
) -> Vec<Problem> {
    let is_strict = mode == KubeletMode::Strict;
    // Otherwise the scheduler has recorded the warning.
    let is_unchecked = is_strict || pods::condition(pod, "PodScheduled").is_none();
    let not_found = |kind: &str, name: &str| format!("{} {} not found", kind.to_lowercase(), go::quote(name));
    let needs_scheduler = |claim: &Value| {
        let spec = claim.sub("spec");
        spec.text("volumeName").is_empty()
            && claim.annotation(SELECTED_NODE).is_none()
            && find(CLASS, spec.text("storageClassName"))
                .is_some_and(|it| it.text("volumeBindingMode") == "WaitForFirstConsumer")
    };
    let mount_error = |Use { volume, claim: name, way: (field, needed) }: Use<'_>| {
        let unusable = |cause: &str| Some(format!("error processing PVC {}/{name}: {cause}", pod.namespace()));
        match find(VOLUME_CLAIM, &name) {
            Some(claim) if matching::mode(&claim) != needed => {
                let (name, mode) = (volume.text("name"), matching::mode(&claim));
                Some(format!("volume {name} has volumeMode {mode}, but is specified in {field}"))
            }
            _ if !is_unchecked => None,
            // A new claim is unbound for a moment, and an ephemeral one is absent. A lenient kubelet does not warn about that.
            None if is_strict || !volume.has("ephemeral") => unusable(&not_found(VOLUME_CLAIM, &name)),
            None => None,
            Some(claim) if pods::is_deleting(&claim) => unusable("PVC is being deleted"),
            Some(claim) if pods::phase(&claim) != "Bound" && (is_strict || needs_scheduler(&claim)) => {
                unusable("PVC is not bound")
            }
            Some(claim) => {
                let bound = find(VOLUME, claim.sub("spec").text("volumeName")).filter(|it| !reaches(node, it))?;
                let name = go::quote(bound.name());
                Some(format!("MountVolume.NodeAffinity check failed for volume {name} : no matching NodeSelectorTerms"))
            }
        }
    };
    let missing = devices(pod).filter(|(kind, name)| is_unchecked && find(kind, name).is_none());
    let unprepared =
        missing.map(|(kind, name)| format!("Failed to prepare dynamic resources: {}", not_found(kind, name)));
    let unmounted = uses(pod).into_iter().filter_map(mount_error).map(|message| ("FailedMount", message));
    unmounted.chain(unprepared.map(|message| ("FailedPrepareDynamicResources", message))).collect()
}

fn uses(pod: &Value) -> Vec<Use<'_>> {
    let mut all = Vec::new();
    for volume in pod.sub("spec").list("volumes") {
        let Some(claim) = claim_name(pod, volume) else { continue };
        let is_used = |(field, _): &(&str, &str)| {
            Container::specs(pod).flat_map(|it| it.list(field)).any(|it| it.text("name") == volume.text("name"))
        };
        all.extend(USES.into_iter().filter(is_used).map(|way| Use { volume, claim: claim.clone(), way }));
    }
    all
}

/// Returns the kind and the name of each ResourceClaim or template of a Pod.
fn devices(pod: &Value) -> impl Iterator<Item = (&'static str, &str)> {
    let claims = pod.sub("spec").list("resourceClaims").iter();
    claims.flat_map(|claim| DEVICE_SOURCES.map(|(field, kind)| (kind, claim.text(field)))).filter(|it| !it.1.is_empty())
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
            let problems = check(&pod, &Value::Null, mode, |_, _| found.map(|text| Arc::new(parse(text))));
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
        let unscheduled = Some("{volumeBindingMode: WaitForFirstConsumer, status: {phase: Pending}}");
        assert_eq!(messages(KubeletMode::Lenient, unscheduled), ["error processing PVC ns/data: PVC is not bound"]);
        assert!(messages(KubeletMode::Strict, Some("status: {phase: Bound}")).is_empty());
        let block = Some("{spec: {volumeMode: Block}, status: {phase: Bound}}");
        assert_eq!(
            messages(KubeletMode::Lenient, block),
            ["volume v has volumeMode Block, but is specified in volumeMounts"]
        );
        let elsewhere = Some("{spec: {nodeAffinity: {required: {nodeSelectorTerms: [{}]}}}, status: {phase: Bound}}");
        assert!(messages(KubeletMode::Strict, elsewhere)[0].starts_with("MountVolume.NodeAffinity check failed"));
    }

    #[test]
    fn only_a_strict_kubelet_waits_for_an_ephemeral_claim() {
        let pod = b"{metadata: {name: web}, spec: {containers: [{volumeMounts: [{name: v}]}], volumes: [{name: v, ephemeral: {}}]}}";
        let pod = object::yaml::parse(pod).unwrap();
        assert_eq!(Vec::from_iter(required(&pod)), ["web-v"]);
        let problems =
            [KubeletMode::Strict, KubeletMode::Lenient].map(|it| check(&pod, &Value::Null, it, |_, _| None).len());
        assert_eq!(problems, [1, 0]);
    }
}
