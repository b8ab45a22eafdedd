//! The readiness of a node, and the taints that upstream's node lifecycle controller derives from it.

use crate::pods;
use jiff::Timestamp;
use kinds::read::Read;
use object::{Value, map};

pub(super) const NOT_READY: &str = "node.kubernetes.io/not-ready";
const UNREACHABLE: &str = "node.kubernetes.io/unreachable";

/// The status of a node's Ready condition: True, False or Unknown.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Health {
    Ready,
    NotReady,
    Unreachable,
}

impl Health {
    /// Returns the health of a simulated node. A new one has no condition yet, and is about to become ready.
    pub fn of(node: &Value) -> Health {
        match pods::condition(node, "Ready").map(|condition| condition.text("status")) {
            Some("False") => Health::NotReady,
            Some("Unknown") => Health::Unreachable,
            _ => Health::Ready,
        }
    }
}

/// Returns the taints that a node should have. If no node is ready, upstream suspects the control plane and evicts
/// nothing.
pub(super) fn taints(node: &Value, any_node_is_ready: bool, now: Timestamp) -> Vec<Value> {
    let effects: &[&str] = if any_node_is_ready { &["NoSchedule", "NoExecute"] } else { &["NoSchedule"] };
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
