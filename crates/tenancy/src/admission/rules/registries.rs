//! `enforce.workloads.registries`, and the deprecated `containerRegistries` and `imagePullPolicies`.

use super::evaluation::{Hit, Property};
use super::{Check, Write, deny};
use crate::api::matching::Matcher;
use crate::api::objects::{Container, PodSpec};

const REGISTRY: Property<Matcher> =
    Property { message, ..Property::matched("registry", "ForbiddenContainerRegistry", "registries") };
const PULL_POLICY: &str = "ForbiddenPullPolicy";

pub(super) fn validate(write: &Write<'_>, pod: &PodSpec<'_>) -> Check {
    for (field, target, containers) in [
        ("initContainers", "pod/initcontainers", &pod.init_containers),
        ("containers", "pod/containers", &pod.containers),
        ("ephemeralContainers", "pod/ephemeralcontainers", &pod.ephemeral_containers),
    ] {
        for (i, Container { name, image, image_pull_policy, .. }) in containers.iter().enumerate() {
            check_rules(write, target, &format!("{field}[{i}]"), image, image_pull_policy)?;
            check_deprecated(write, name, image, image_pull_policy)?;
        }
    }
    for (i, volume) in pod.volumes.iter().enumerate() {
        let Some(image) = &volume.image else { continue };
        check_rules(
            write,
            "pod/volumes",
            &format!("volumes[{i}]({})", volume.name),
            image.reference,
            image.pull_policy,
        )?;
    }
    Ok(())
}

fn check_rules(write: &Write<'_>, target: &str, path: &str, image: &str, policy: &str) -> Check {
    let entry = write.evaluate(&REGISTRY, image.trim(), path, |rule| {
        rule.workloads_for(target).into_iter().flat_map(|workloads| &workloads.registries)
    })?;
    let mut allowed = entry.map(|entry| entry.policy.clone()).unwrap_or_default();
    if allowed.is_empty() || allowed.iter().any(|it| it == policy) {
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
    let policies = &write.tenant.spec.image_pull_policies;
    if !policies.is_empty() && !policies.iter().any(|it| it == policy) {
        return deny(
            PULL_POLICY,
            format!(
                "ImagePullPolicy {policy} for container {container} is forbidden, use one of the followings: {}",
                policies.join(", ")
            ),
        );
    }
    let Some(registries) = &write.tenant.spec.container_registries else { return Ok(()) };
    match image.split_once('/') {
        Some((registry, _)) if registries.contains(registry)? => Ok(()),
        _ => deny(
            REGISTRY.reason,
            format!("Container image {image} registry is forbidden for the current Tenant: {registries}"),
        ),
    }
}

fn message(hit: &Hit<'_, Matcher>) -> String {
    let mut exact = hit.entry.exact.clone();
    exact.sort_unstable();
    let negate = if hit.entry.negate { ",negate=true" } else { "" };
    let parts = [
        (!exact.is_empty()).then(|| format!("exact={}", exact.join(","))),
        (!hit.entry.exp.is_empty()).then(|| format!("exp={}", hit.entry.exp)),
    ];
    let rule = parts.into_iter().flatten().collect::<Vec<_>>().join(";") + negate;
    format!("{} reference {:?} {} registry rule {rule:?}", hit.path, hit.value, hit.outcome())
}
