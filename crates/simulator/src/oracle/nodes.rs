//! Nodes share no subnet, only a silent node becomes unreachable, and only a tainted or missing node loses Pods.

use super::{Facts, Invariant};
use crate::id::{Id, KUBELET, condition, items, label, text, uid};
use crate::scenario::Operation;
use crate::state::{Commit, State};
use crate::user::Accepted;
use serde_json::Value;
use std::collections::BTreeSet;

#[derive(Default)]
pub struct Nodes {
    /// The nodes that have been silent since the last recovery.
    silent: BTreeSet<Id>,
    /// The UIDs of the Pods that a user has deleted, or whose node has been tainted or missing since the last recovery.
    removable: BTreeSet<String>,
}

impl Invariant for Nodes {
    fn operation(&mut self, _: &Facts, operation: &Operation, accepted: &Accepted) {
        if matches!(operation, Operation::Delete(_)) {
            self.removable.insert(uid(&accepted.seen).to_owned());
        }
    }

    fn commit(&mut self, &Facts { state, report, .. }: &Facts, Commit { id, before, after }: &Commit) {
        match (id.kind.as_str(), before, after) {
            ("Node", _, Some(node)) => {
                let subnet = text(node, "/spec/podCIDR");
                let holders = state.of_kind("Node").filter(|(_, other)| text(other, "/spec/podCIDR") == subnet);
                if !subnet.is_empty() && holders.count() > 1 {
                    report.violate("shared: Pod subnet", format!("{id} shares {subnet}"));
                }
                if is_unreachable(node) && !before.as_deref().is_some_and(is_unreachable) {
                    report.count("checked unreachable node");
                    if !self.silent.contains(id) {
                        report.violate("unreachable: Node", format!("{id} has sent every heartbeat"));
                    }
                }
            }
            ("Pod", Some(pod), None) if is_pinned(pod) => {
                report.count("checked Pod eviction");
                if !self.removable.contains(uid(pod)) || is_collected_from_present_node(state, pod) {
                    report.violate("evicted: Pod", format!("{id} was deleted from a healthy node"));
                }
            }
            ("Node" | "Pod", ..) => {}
            _ => return,
        }
        self.note_causes(state);
    }

    fn recovered(&mut self, &Facts { state, .. }: &Facts) {
        *self = Nodes::default();
        self.note_causes(state);
    }
}

impl Nodes {
    fn note_causes(&mut self, state: &State) {
        let silent = state.of_kind("Node").filter(|(_, node)| label(node, KUBELET) == "silent");
        self.silent.extend(silent.map(|(id, _)| id.clone()));
        for (_, pod) in state.of_kind("Pod").filter(|(_, pod)| is_pinned(pod)) {
            let node = state.get(&Id::new("Node", text(pod, "/spec/nodeName")));
            if node.is_none_or(|node| items(node, "/spec/taints").iter().any(|taint| taint["effect"] == "NoExecute")) {
                self.removable.insert(uid(pod).to_owned());
            }
        }
    }
}

/// Returns whether a user has placed a Pod on a node.
fn is_pinned(pod: &Value) -> bool {
    pod["spec"]["nodeName"] == label(pod, "app")
}

fn is_unreachable(node: &Value) -> bool {
    condition(node, "Ready") == "Unknown"
}

/// Returns whether a Pod was collected for a missing node that had returned longer ago than a request can take.
fn is_collected_from_present_node(state: &State, pod: &Value) -> bool {
    const LONGEST_REQUEST: i64 = 15;
    let second = |value, pointer| text(value, pointer).parse().ok().map(jiff::Timestamp::as_second);
    let condition = items(pod, "/status/conditions").iter().find(|it| it["reason"] == "DeletionByPodGC");
    let collected = condition.and_then(|it| second(it, "/lastTransitionTime"));
    let node = state.get(&Id::new("Node", text(pod, "/spec/nodeName")));
    let returned = node.and_then(|it| second(it, "/metadata/creationTimestamp"));
    collected.zip(returned).is_some_and(|(collected, returned)| collected - returned > LONGEST_REQUEST)
}
