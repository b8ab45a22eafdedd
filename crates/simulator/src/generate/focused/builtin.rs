//! Users edit and scale workloads, while the built-in controllers meet the faults.

use super::Workload;
use crate::dice::Dice;
use crate::generate::manifests::{claim_spec, job, namespace, object};
use crate::id::Id;
use crate::scenario::{Actor, Operation, User};
use serde_json::{Value, json};

pub const WORKLOAD: Workload = Workload {
    name: "workloads",
    weight: 1,
    target: Actor::Controllers,
    has_history: false,
    resources: &[
        "pods",
        "pods",
        "replicasets",
        "deployments",
        "statefulsets",
        "daemonsets",
        "jobs",
        "persistentvolumeclaims",
    ],
    set_up: |_| vec![namespace("work", json!({}))],
    next,
};

fn next(dice: &mut Dice) -> (User, Operation) {
    let kind = dice.pick(&["Deployment", "Deployment", "StatefulSet", "StatefulSet", "DaemonSet", "Job"]);
    let path = format!("work/{}", kind.to_lowercase());
    let operation = match kind {
        _ if dice.percent(15) => Operation::Delete(Id::new(kind, &path)),
        "Job" => Operation::Apply(job(&path, 2)),
        _ => Operation::Apply(object(kind, &path, json!({"spec": spec(dice, kind)}))),
    };
    (User::Admin, operation)
}

fn spec(dice: &mut Dice, kind: &str) -> Value {
    let labels = json!({"app": kind.to_lowercase()});
    let containers = json!([{"name": "main", "image": format!("web:{}", dice.below(3))}]);
    let template = json!({"metadata": {"labels": labels}, "spec": {"containers": containers}});
    let mut spec = json!({"selector": {"matchLabels": labels}, "template": template});
    if kind != "DaemonSet" {
        spec["replicas"] = dice.below(3).into();
    }
    if kind == "StatefulSet" {
        spec["volumeClaimTemplates"] = json!([{"metadata": {"name": "state"}, "spec": claim_spec()}]);
    }
    spec
}
