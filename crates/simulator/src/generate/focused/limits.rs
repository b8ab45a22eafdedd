//! Users compete for the capacity of a pool, and for that of a quota that namespaces share.

use super::Workload;
use crate::dice::Dice;
use crate::generate::manifests::{config_map, namespace, object, tenant, tenant_namespace};
use crate::id::{Id, TENANT};
use crate::scenario::{Actor, Operation, User};
use serde_json::{Value, json};

const NAMESPACES: [&str; 2] = ["one", "two"];

pub const POOLS: Workload = Workload {
    name: "pools",
    weight: 2,
    target: Actor::Manager,
    has_history: false,
    resources: &["resourcepools", "resourcepoolclaims", "resourcequotas", "namespaces"],
    set_up: |_| {
        let spec = json!({
            "selectors": [{"matchLabels": {"pool": "shared"}}], "quota": {"hard": {"pods": "6"}}, "config": {"defaultsZero": true},
        });
        vec![pooled("one"), pooled("two"), object("ResourcePool", "shared", json!({"spec": spec}))]
    },
    next: |dice| {
        let namespace = dice.pick(&NAMESPACES);
        let path = format!("{namespace}/{}", dice.pick(&["first", "second"]));
        let spec = json!({"pool": "shared", "claim": {"pods": dice.small(5).to_string()}});
        let operation = match dice.below(100) {
            0..60 => Operation::Apply(object("ResourcePoolClaim", &path, json!({"spec": spec}))),
            60..88 => Operation::Delete(Id::new("ResourcePoolClaim", &path)),
            88..92 => Operation::Delete(Id::new("Namespace", namespace)),
            _ => Operation::Apply(pooled(namespace)),
        };
        (User::Admin, operation)
    },
};

pub const QUOTAS: Workload = Workload {
    name: "quotas",
    weight: 1,
    target: Actor::Manager,
    has_history: false,
    resources: &["quantityledgers", "secrets", "resourcequotas", "globalresourcequotas", "globalcustomquotas"],
    set_up: set_up_quota,
    next: |dice| {
        let path = format!("{}/secret-{}", dice.pick(&NAMESPACES), dice.below(3));
        let create = Operation::Apply(object("Secret", &path, json!({})));
        (User::Member, if dice.percent(70) { create } else { Operation::Delete(Id::new("Secret", &path)) })
    },
};

/// Here an update changes the usage too.
pub const SIZES: Workload = Workload {
    name: "sizes",
    weight: 1,
    target: Actor::Manager,
    has_history: false,
    resources: &["quantityledgers", "configmaps", "globalcustomquotas"],
    set_up: |_| {
        let source = json!({"kind": "ConfigMap", "cel": "quantity(object.data.size)", "selectors": [{"matchLabels": {"sized": "yes"}}]});
        let spec = json!({"limit": 8, "namespaceSelectors": [{"matchLabels": {TENANT: "solar"}}], "sources": [source]});
        let [one, two] = NAMESPACES.map(|name| tenant_namespace(name, "solar"));
        vec![tenant("solar", json!({})), one, two, object("GlobalCustomQuota", "sizes", json!({"spec": spec}))]
    },
    next: |dice| {
        let path = format!("{}/part-{}", dice.pick(&NAMESPACES), dice.below(2));
        let mut part = config_map(&path, json!({"size": dice.small(6).to_string()}));
        part["metadata"]["labels"]["sized"] = "yes".into();
        (User::Member, if dice.percent(90) { Operation::Apply(part) } else { Operation::Delete(Id::of(&part)) })
    },
};

/// The same for a quota of the Tenant.
pub const SERVICES: Workload = Workload {
    name: "services",
    weight: 1,
    target: Actor::Manager,
    has_history: false,
    resources: &["quantityledgers", "services", "services", "resourcequotas"],
    set_up: |_| {
        let rules = json!({"rules": [{"quota": [{"name": "few", "hard": {"services.loadbalancers": "1"}}]}]});
        let [one, two] = NAMESPACES.map(|name| tenant_namespace(name, "solar"));
        vec![tenant("solar", rules), one, two]
    },
    next: |dice| {
        let mut spec = json!({"type": "ClusterIP", "ports": [{"port": 80}]});
        if dice.percent(50) {
            (spec["type"], spec["allocateLoadBalancerNodePorts"]) = ("LoadBalancer".into(), false.into());
        }
        (
            User::Member,
            Operation::Apply(object("Service", &format!("{}/web", dice.pick(&NAMESPACES)), json!({"spec": spec}))),
        )
    },
};

fn pooled(name: &str) -> Value {
    namespace(name, json!({"pool": "shared"}))
}

fn set_up_quota(dice: &mut Dice) -> Vec<Value> {
    let is_custom = dice.percent(50);
    let rules = json!({"rules": [{"quota": [{"name": "few", "hard": {"secrets": "3"}}]}]});
    let mut objects = vec![tenant("solar", if is_custom { json!({}) } else { rules })];
    objects.extend(NAMESPACES.map(|name| tenant_namespace(name, "solar")));
    let spec = json!({
        "limit": 3, "namespaceSelectors": [{"matchLabels": {TENANT: "solar"}}], "sources": [{"kind": "Secret", "op": "count"}],
    });
    objects.extend(is_custom.then(|| object("GlobalCustomQuota", "solar", json!({"spec": spec}))));
    objects
}
