//! Plugins that only reject: AlwaysDeny, DenyServiceExternalIPs and LimitPodHardAntiAffinityTopology.

use super::{Plugin, RequestAttributes};
use crate::admission::{Admit, Attributes, Context, Phase, Step, forbidden};
use crate::api::response::Outcome;
use crate::registry::catalogue::Resource;
use kinds::read::Read;
use object::Value;
use std::collections::HashSet;

/// The AlwaysDeny plugin, which rejects every write.
#[derive(Clone, Copy, Debug)]
pub struct DenyAll;

impl Admit for DenyAll {
    fn mutate<'a>(
        &'a self,
        _: &'a Context,
        permission: Attributes<'a>,
        object: Option<&'a mut Value>,
        _: &'a mut Vec<String>,
    ) -> Step<'a, bool> {
        let status = forbidden(permission, object.as_deref(), "admission control is denying all modifications");
        Box::pin(std::future::ready(Err(status.into())))
    }

    fn concerns(&self, _: &Resource) -> bool {
        true
    }

    fn name(&self, _: Phase) -> &'static str {
        Plugin::AlwaysDeny.name()
    }
}

/// Rejects a Service that gains an external IP.
pub(super) fn check_external_ips(attributes: RequestAttributes<'_>, service: &Value) -> Outcome<()> {
    if !attributes.subresource.is_empty() || !attributes.has(Plugin::DenyServiceExternalIPs) {
        return Ok(());
    }
    let existing: HashSet<&str> =
        attributes.old.iter().flat_map(|old| old.sub("spec").strings("externalIPs")).collect();
    if service.sub("spec").strings("externalIPs").iter().all(|ip| existing.contains(ip)) {
        return Ok(());
    }
    Err(attributes.forbid(service, "Use of external IPs is denied by admission control"))
}

/// Rejects a pod whose required anti-affinity extends beyond one node.
pub(super) fn check_anti_affinity(attributes: RequestAttributes<'_>, pod: &Value) -> Outcome<()> {
    const HOSTNAME: &str = "kubernetes.io/hostname";
    if !attributes.subresource.is_empty() || !attributes.has(Plugin::LimitPodHardAntiAffinityTopology) {
        return Ok(());
    }
    let rules = pod.sub("spec").sub("affinity").sub("podAntiAffinity");
    let terms = rules.list("requiredDuringSchedulingIgnoredDuringExecution");
    let Some(key) = terms.iter().map(|term| term.text("topologyKey")).find(|key| *key != HOSTNAME) else {
        return Ok(());
    };
    let field = "affinity.PodAntiAffinity.RequiredDuringScheduling";
    Err(attributes.forbid(pod, &format!("{field} has TopologyKey {key} but only key {HOSTNAME} is allowed")))
}
