//! The readiness of a node, and the taints that upstream's node lifecycle controller derives from it.

use super::update_condition;
use crate::pods;
use jiff::Timestamp;
use kinds::read::Read;
use object::{Value, map};

pub(crate) const NOT_READY: &str = "node.kubernetes.io/not-ready";
const UNREACHABLE: &str = "node.kubernetes.io/unreachable";
const UNSCHEDULABLE: &str = "node.kubernetes.io/unschedulable";
/// The conditions that keep new Pods away while they are true, with their taints.
const PROBLEMS: [(&str, &str); 4] = [
    ("MemoryPressure", "node.kubernetes.io/memory-pressure"),
    ("DiskPressure", "node.kubernetes.io/disk-pressure"),
    ("PIDPressure", "node.kubernetes.io/pid-pressure"),
    ("NetworkUnavailable", "node.kubernetes.io/network-unavailable"),
];

/// The status of a node's Ready condition: True, False or Unknown.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Health {
    Ready,
    NotReady,
    Unreachable,
}

impl Health {
    /// Returns the health of a node. A new one that has no condition yet counts as ready.
    pub fn of(node: &Value) -> Health {
        match pods::condition(node, "Ready").map(|condition| condition.text("status")) {
            Some("False") => Health::NotReady,
            Some("Unknown") => Health::Unreachable,
            _ => Health::Ready,
        }
    }
}

/// Returns the taints of a node, with those for its readiness updated. Without `evicts`, its Pods can stay.
pub(crate) fn taints(node: &Value, evicts: bool, now: Timestamp) -> Vec<Value> {
    let effects: &[&str] = if evicts { &["NoSchedule", "NoExecute"] } else { &["NoSchedule"] };
    let (key, effects) = match Health::of(node) {
        Health::Ready => ("", &[][..]),
        Health::NotReady => (NOT_READY, effects),
        Health::Unreachable => (UNREACHABLE, effects),
    };
    let is = |taint: &Value, effect: &str| taint.text("key") == key && taint.text("effect") == effect;
    let mut taints = node.sub("spec").list("taints").to_vec();
    taints.retain(|taint| {
        !matches!(taint.text("key"), NOT_READY | UNREACHABLE) || effects.iter().any(|effect| is(taint, effect))
    });
    for effect in effects {
        if !taints.iter().any(|taint| is(taint, effect)) {
            taints.push(map! { "key" => key, "effect" => *effect, "timeAdded" => pods::seconds(now) }.into());
        }
    }
    taints
}

/// Updates the `NoSchedule` taints for a node's other conditions, and for a cordon.
pub(super) fn with_scheduling_taints(mut taints: Vec<Value>, node: &Value, now: Timestamp) -> Vec<Value> {
    let is_true = |kind| pods::condition(node, kind).is_some_and(|condition| condition.text("status") == "True");
    let problems = PROBLEMS.into_iter().map(|(kind, key)| (key, is_true(kind)));
    for (key, is_wanted) in problems.chain([(UNSCHEDULABLE, node.sub("spec").flag("unschedulable"))]) {
        let matches = |taint: &Value| taint.text("key") == key && taint.text("effect") == "NoSchedule";
        if !is_wanted {
            taints.retain(|taint| !matches(taint));
        } else if !taints.iter().any(matches) {
            taints.push(map! { "key" => key, "effect" => "NoSchedule", "timeAdded" => pods::seconds(now) }.into());
        }
    }
    taints
}

/// Returns whether a node has a `NoExecute` taint for its readiness.
pub(super) fn is_evicting(node: &Value) -> bool {
    let mut taints = node.sub("spec").list("taints").iter();
    taints.any(|taint| matches!(taint.text("key"), NOT_READY | UNREACHABLE) && taint.text("effect") == "NoExecute")
}

/// Returns the conditions of a node whose kubelet is silent.
pub(super) fn unknown(node: &Value, now: Timestamp) -> Vec<Value> {
    let mut conditions = node.sub("status").list("conditions").to_vec();
    for kind in ["Ready", "MemoryPressure", "DiskPressure", "PIDPressure"] {
        let mut fields = match pods::condition(node, kind).map(|condition| condition.text("status")) {
            Some("Unknown") => continue,
            Some(_) => map! { "reason" => "NodeStatusUnknown", "message" => "Kubelet stopped posting node status." },
            None => map! {
                "reason" => "NodeStatusNeverUpdated", "message" => "Kubelet never posted node status.",
                "lastHeartbeatTime" => node.meta_str("creationTimestamp"),
            },
        };
        fields.insert("status", "Unknown");
        fields.insert("lastTransitionTime", pods::seconds(now));
        update_condition(&mut conditions, kind, &fields);
    }
    conditions
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn taints_follow_the_ready_condition() {
        for (status, any_ready, expected) in [
            ("True", true, "own:NoExecute"),
            ("False", true, "own:NoExecute not-ready:NoSchedule not-ready:NoExecute"),
            ("Unknown", true, "own:NoExecute unreachable:NoSchedule unreachable:NoExecute"),
            ("Unknown", false, "own:NoExecute unreachable:NoSchedule"),
        ] {
            let text = format!(
                "{{spec: {{taints: [{{key: own, effect: NoExecute}}, {{key: {NOT_READY}, effect: NoSchedule}}]}},
                  status: {{conditions: [{{type: Ready, status: '{status}'}}]}}}}"
            );
            let taints = taints(&object::yaml::parse(text.as_bytes()).unwrap(), any_ready, Timestamp::UNIX_EPOCH);
            let shown: Vec<String> = taints.iter().map(|t| format!("{}:{}", t.text("key"), t.text("effect"))).collect();
            assert_eq!(shown.join(" ").replace("node.kubernetes.io/", ""), expected);
        }
    }
}
