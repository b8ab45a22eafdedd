//! `enforce.workloads.registries`, and the deprecated `containerRegistries` and `imagePullPolicies`.

use super::evaluation::{Hit, Property, workloads};
use super::{Check, Write, deny};
use crate::api::matching::{describe_allowed, is_allowed};
use kinds::read::Read;
use object::Value;

const REGISTRY: Property =
    Property { message, ..Property::matched("registry", "ForbiddenContainerRegistry", "registries") };
const PULL_POLICY: &str = "ForbiddenPullPolicy";

pub(super) fn validate(write: &Write<'_>, pod: &Value) -> Check {
    let spec = pod.sub("spec");
    for (field, target) in [
        ("initContainers", "pod/initcontainers"),
        ("containers", "pod/containers"),
        ("ephemeralContainers", "pod/ephemeralcontainers"),
    ] {
        for (i, container) in spec.list(field).iter().enumerate() {
            let (image, policy) = (container.text("image"), container.text("imagePullPolicy"));
            check_rules(write, target, &format!("{field}[{i}]"), image, policy)?;
            check_deprecated(write, container.text("name"), image, policy)?;
        }
    }
    for (i, volume) in spec.list("volumes").iter().enumerate().filter(|(_, volume)| volume.has("image")) {
        let (path, image) = (format!("volumes[{i}]({})", volume.text("name")), volume.sub("image"));
        check_rules(write, "pod/volumes", &path, image.text("reference"), image.text("pullPolicy"))?;
    }
    Ok(())
}

fn check_rules(write: &Write<'_>, target: &str, path: &str, image: &str, policy: &str) -> Check {
    let entry = write.evaluate(&REGISTRY, image.trim(), path, |rule| workloads(rule, target).list("registries"))?;
    let mut allowed = entry.map(|entry| entry.strings("policy")).unwrap_or_default();
    if allowed.is_empty() || allowed.contains(&policy) {
        return Ok(());
    }
    allowed.sort_unstable();
    deny(
        PULL_POLICY,
        format!(
            "{path} reference {image:?} uses pullPolicy={policy} which is not allowed (allowed: {})",
            allowed.join(", ")
        ),
    )
}

fn check_deprecated(write: &Write<'_>, container: &str, image: &str, policy: &str) -> Check {
    let policies = write.spec.strings("imagePullPolicies");
    if !policies.is_empty() && !policies.contains(&policy) {
        return deny(
            PULL_POLICY,
            format!(
                "ImagePullPolicy {policy} for container {container} is forbidden, use one of the followings: {}",
                policies.join(", ")
            ),
        );
    }
    let Some(registries) = write.spec.get("containerRegistries") else { return Ok(()) };
    match image.split_once('/') {
        Some((registry, _)) if is_allowed(registries, registry)? => Ok(()),
        _ => deny(
            REGISTRY.reason,
            format!(
                "Container image {image} registry is forbidden for the current Tenant: {}",
                describe_allowed(registries)
            ),
        ),
    }
}

fn message(hit: &Hit<'_>) -> String {
    let mut exact = hit.entry.strings("exact");
    exact.sort_unstable();
    let negate = if hit.entry.flag("negate") { ",negate=true" } else { "" };
    let parts = [
        (!exact.is_empty()).then(|| format!("exact={}", exact.join(","))),
        hit.entry.str_at(&["exp"]).map(|exp| format!("exp={exp}")),
    ];
    let rule = parts.into_iter().flatten().collect::<Vec<_>>().join(";") + negate;
    format!("{} reference {:?} {} registry rule {rule:?}", hit.path, hit.value, hit.outcome())
}
