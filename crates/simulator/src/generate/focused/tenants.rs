//! An administrator edits Tenants, and moves namespaces between them.

use super::Workload;
use crate::dice::Dice;
use crate::generate::manifests::{claim, config_map, namespace, object, tenant_namespace};
use crate::id::{Id, PROMOTE};
use crate::scenario::{Actor, Operation, User};
use serde_json::{Value, json};

const TENANTS: [&str; 2] = ["solar", "wind"];
const NAMESPACES: [&str; 3] = ["one", "two", "three"];

pub const WORKLOAD: Workload = Workload {
    name: "tenants",
    weight: 3,
    target: Actor::Manager,
    has_history: false,
    resources: &["tenants", "tenants", "namespaces", "namespaces", "rolebindings", "rulestatuses", "configmaps"],
    set_up: |dice| {
        let spec = json!({"allowServiceAccountPromotion": true});
        let mut objects = vec![object("CapsuleConfiguration", "default", json!({"spec": spec}))];
        objects.extend(TENANTS.map(|name| tenant(dice, name)));
        for name in NAMESPACES {
            objects.extend([placed(dice, name), config_map(&format!("{name}/settings"), json!({}))]);
            objects.push(account(dice, name));
        }
        objects
    },
    next,
};

fn next(dice: &mut Dice) -> (User, Operation) {
    let (name, namespace) = (dice.pick(&TENANTS), dice.pick(&NAMESPACES));
    let operation = match dice.below(100) {
        0..45 => Operation::Apply(tenant(dice, name)),
        45..50 => Operation::Delete(Id::new("Tenant", name)),
        50..55 => Operation::Orphan(Id::new("Tenant", name)),
        55..85 => Operation::Apply(placed(dice, namespace)),
        85..88 => Operation::Delete(Id::new("Namespace", namespace)),
        88..92 => Operation::Apply(account(dice, namespace)),
        92..96 => Operation::Apply(config_map(&format!("{namespace}/settings"), json!({}))),
        _ => Operation::Apply(claim(&format!("{namespace}/data"))),
    };
    (User::Admin, operation)
}

/// Returns a namespace in one of the tenants, or in none.
fn placed(dice: &mut Dice, name: &str) -> Value {
    if dice.percent(30) { namespace(name, json!({})) } else { tenant_namespace(name, dice.pick(&TENANTS)) }
}

fn account(dice: &mut Dice, namespace: &str) -> Value {
    let labels = if dice.percent(80) { json!({PROMOTE: "true"}) } else { json!({}) };
    object("ServiceAccount", &format!("{namespace}/robot"), json!({"metadata": {"labels": labels}}))
}

/// Returns a rule that grants roles in one namespace or in all.
fn granting_rule(dice: &mut Dice) -> Value {
    let labels = Value::from_iter(dice.percent(75).then(|| ("kubernetes.io/metadata.name", dice.pick(&NAMESPACES))));
    let binding = json!({"clusterRoleName": "view", "subjects": [{"kind": "User", "name": "dave"}]});
    let permissions = json!({"bindings": dice.subset(&[binding], 50), "promotions": [{"clusterRoles": ["edit"]}]});
    json!({"namespaceSelector": {"matchLabels": labels}, "permissions": permissions})
}

fn tenant(dice: &mut Dice, name: &str) -> Value {
    let managed = json!({"apiGroups": ["v1"], "kinds": ["ConfigMap"], "labels": {"backup": {"managed": "off"}}});
    let features = [
        ("cordoned", json!(true)),
        ("namespaceOptions", json!({"additionalMetadata": {"labels": {"tier": "gold"}}})),
        ("networkPolicies", json!({"items": [{"podSelector": {}, "policyTypes": ["Ingress"]}]})),
        ("limitRanges", json!({"items": [{"limits": [{"type": "Pod", "max": {"cpu": "1"}}]}]})),
        (
            "additionalRoleBindings",
            json!([{"clusterRoleName": "view", "subjects": [{"kind": "User", "name": "carol"}]}]),
        ),
    ];
    let mut spec = Value::from_iter(dice.subset(&features, 30));
    let mut rules = dice.subset(&[json!({"enforce": {"metadata": [managed]}})], 30);
    rules.extend(dice.percent(60).then(|| granting_rule(dice)));
    spec["rules"] = rules.into();
    spec["owners"] = json!([{"kind": "User", "name": dice.pick(&["alice", "bob"])}]);
    object("Tenant", name, json!({"spec": spec}))
}
