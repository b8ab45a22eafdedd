//! The checks that a kubelet makes before it accepts a Pod. Messages are those of Kubernetes 1.33.

use crate::fit::{is_selected, tolerates};
use crate::pods;
use crate::simulated::requests::{Amounts, Footprint, Shortage, Usage, of_node};
use apiserver::internal::simulated::DOMAIN;
use kinds::read::Read;
use object::{Value, go};
use std::sync::Arc;

/// The sysctls that a kubelet allows by default.
const SAFE_SYSCTLS: [&str; 12] = [
    "kernel.shm_rmid_forced",
    "net.ipv4.ip_local_port_range",
    "net.ipv4.ip_local_reserved_ports",
    "net.ipv4.ip_unprivileged_port_start",
    "net.ipv4.ping_group_range",
    "net.ipv4.tcp_fin_timeout",
    "net.ipv4.tcp_keepalive_intvl",
    "net.ipv4.tcp_keepalive_probes",
    "net.ipv4.tcp_keepalive_time",
    "net.ipv4.tcp_rmem",
    "net.ipv4.tcp_syncookies",
    "net.ipv4.tcp_wmem",
];

/// Why a kubelet rejects a Pod.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Rejection {
    pub reason: String,
    pub message: String,
}

/// Returns why a node rejects a Pod. `on_node` returns all Pods of the node, and is called only if they matter.
pub(super) fn check(pod: &Value, node: &Value, on_node: impl FnOnce() -> Vec<Arc<Value>>) -> Option<Rejection> {
    if let Some(rejection) = check_alone(pod, node) {
        return Some(rejection);
    }
    if was_placed(pod) {
        return None;
    }
    let mut earlier = on_node();
    earlier.retain(|other| !pods::is_terminal(other) && arrival(other) < arrival(pod));
    earlier.sort_by_key(|other| arrival(other));
    let (allocatable, footprint, mut usage) = (of_node(node), Footprint::of(pod), Usage::default());
    let has_room_for_all = allocatable.get("pods").is_none_or(|most| most / 1000 > earlier.len() as i128);
    if footprint == Footprint::default() && has_room_for_all {
        return None;
    }
    for other in earlier {
        let occupied = Footprint::of(&other);
        let is_accepted = || check_alone(&other, node).is_none() && usage.shortages(&occupied, &allocatable).is_empty();
        if is_settled(&other) || is_accepted() {
            usage.add(&occupied);
        }
    }
    usage.shortages(&footprint, &allocatable).first().map(|it| explain(it, &footprint, &usage, &allocatable))
}

/// Returns whether the default scheduler has found room for a Pod.
fn was_placed(pod: &Value) -> bool {
    pod.sub("spec").text("schedulerName") == "default-scheduler" && pods::condition(pod, "PodScheduled").is_some()
}

/// Returns whether a Pod has its room, regardless of later arrivals on the node.
fn is_settled(pod: &Value) -> bool {
    pod.sub("status").has("startTime") || was_placed(pod)
}

/// Returns the key by which Pods get room on a node.
fn arrival(pod: &Value) -> (bool, Option<jiff::Timestamp>, u64) {
    let created = pods::time(pod.sub("metadata"), "creationTimestamp");
    (!is_settled(pod), created, pod.meta_str("resourceVersion").parse().unwrap_or_default())
}

/// Makes the checks that do not involve other Pods.
fn check_alone(pod: &Value, node: &Value) -> Option<Rejection> {
    let spec = pod.sub("spec");
    let allowed = || node.annotation(&format!("{DOMAIN}/allowed-unsafe-sysctls")).unwrap_or_default().split(',');
    let is_allowed = |name: &str| {
        let name = if name.split('.').next().is_some_and(|it| it.contains('/')) {
            name.replace('/', ".")
        } else {
            name.to_owned()
        };
        let matches =
            |pattern: &str| pattern.strip_suffix('*').map_or(pattern == name, |prefix| name.starts_with(prefix));
        SAFE_SYSCTLS.contains(&name.as_str()) || allowed().map(str::trim).any(matches)
    };
    let mut sysctls = spec.sub("securityContext").list("sysctls").iter().map(|sysctl| sysctl.text("name"));
    if let Some(name) = sysctls.find(|name| !is_allowed(name)) {
        return Some(rejection("SysctlForbidden", format!("forbidden sysctl: {} not allowlisted", go::quote(name))));
    }
    let os = spec.sub("os").text("name");
    if !os.is_empty() && node.label("kubernetes.io/os").is_some_and(|own| own != os) {
        return Some(rejection(
            "PodOSNotSupported",
            "Failed to admit pod as the OS field doesn't match node OS".to_owned(),
        ));
    }
    if !is_selected(spec, node) {
        return Some(predicate("NodeAffinity", "node(s) didn't match Pod's node affinity/selector"));
    }
    let repels = |taint: &Value| {
        taint.text("effect") == "NoExecute" && !spec.list("tolerations").iter().any(|it| tolerates(it, taint))
    };
    let is_repelled = node.sub("spec").list("taints").iter().any(repels);
    is_repelled.then(|| predicate("TaintToleration", "node(s) had taints that the pod didn't tolerate"))
}

fn explain(shortage: &Shortage<'_>, pod: &Footprint, usage: &Usage, allocatable: &Amounts) -> Rejection {
    let amount = |amounts: &Amounts, name: &str| amounts.get(name).unwrap_or(&0) / if name == "cpu" { 1 } else { 1000 };
    let (name, requested, used) = match *shortage {
        Shortage::Port => return predicate("NodePorts", "node(s) didn't have free ports for the requested pod ports"),
        Shortage::Pods => ("pods", 1, i128::from(usage.pods)),
        Shortage::Resource(name) => (name, amount(&pod.requests, name), amount(&usage.requests, name)),
    };
    let capacity = amount(allocatable, name);
    let message =
        format!("Node didn't have enough resource: {name}, requested: {requested}, used: {used}, capacity: {capacity}");
    rejection(&format!("OutOf{name}"), message)
}

fn predicate(name: &str, cause: &str) -> Rejection {
    rejection(name, format!("Predicate {name} failed: {cause}"))
}

fn rejection(reason: &str, message: String) -> Rejection {
    Rejection { reason: reason.to_owned(), message }
}
