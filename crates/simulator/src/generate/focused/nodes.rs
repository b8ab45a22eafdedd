//! Nodes fail, recover, and are tainted and deleted, while the node controllers meet the faults.

use super::Workload;
use crate::dice::Dice;
use crate::generate::manifests::{namespace, object};
use crate::id::{Id, KUBELET};
use crate::scenario::{Actor, Operation, User};
use serde_json::{Value, json};

const NODES: [&str; 2] = ["machine-a", "machine-b"];

pub const WORKLOAD: Workload = Workload {
    name: "nodes",
    weight: 2,
    target: Actor::Controllers,
    has_history: false,
    resources: &["nodes", "nodes", "pods", "leases"],
    set_up: |_| vec![namespace("work", json!({})), node(NODES[0], "ready", json!({}))],
    next,
};

fn next(dice: &mut Dice) -> (User, Operation) {
    let name = dice.pick(&NODES);
    let operation = match dice.below(100) {
        0..10 => Operation::Delete(Id::new("Node", name)),
        10..50 => {
            let taints = dice.subset(&[json!({"key": "repair", "effect": "NoExecute"})], 25);
            let spec = json!({"unschedulable": dice.percent(20), "taints": taints});
            Operation::Apply(node(name, dice.pick(&["ready", "ready", "unready", "silent"]), spec))
        }
        _ => Operation::Apply(pod(name, dice.pick(&[0, 5, 20]))),
    };
    (User::Admin, operation)
}

fn node(name: &str, kubelet: &str, spec: Value) -> Value {
    object("Node", name, json!({"metadata": {"labels": {KUBELET: kubelet}}, "spec": spec}))
}

fn pod(node: &str, toleration: u32) -> Value {
    let spec = json!({
        "nodeName": node, "terminationGracePeriodSeconds": 0, "containers": [{"name": "main", "image": "web"}],
        "tolerations": [{"operator": "Exists", "effect": "NoExecute", "tolerationSeconds": toleration}],
    });
    object("Pod", &format!("work/{node}-{toleration}"), json!({"metadata": {"labels": {"app": node}}, "spec": spec}))
}
