//! An administrator moves a namespace between tenants, while its replications work, fail or are cordoned.

use super::Workload;
use crate::dice::Dice;
use crate::generate::manifests::{claim, config_map, namespace, object, tenant, tenant_namespace};
use crate::scenario::{Actor, Operation, User};
use serde_json::{Value, json};

const PARENTS: [(&str, &str); 2] = [("TenantResource", "home/local"), ("GlobalTenantResource", "global")];

pub const WORKLOAD: Workload = Workload {
    name: "departures",
    weight: 1,
    target: Actor::Manager,
    has_history: false,
    resources: &["tenantresources", "globaltenantresources", "namespaces", "configmaps", "persistentvolumeclaims"],
    set_up: |dice| {
        let mut objects = Vec::from(["solar", "wind"].map(|name| tenant(name, json!({}))));
        objects.extend(["home", "roaming"].map(|name| tenant_namespace(name, "solar")));
        objects.extend(PARENTS.map(|parent| replication(dice, parent, 0)));
        objects
    },
    next,
};

fn next(dice: &mut Dice) -> (User, Operation) {
    let (parent, tenant) = (dice.pick(&PARENTS), dice.pick(&["solar", "wind"]));
    let manifest = match dice.below(100) {
        0..35 => replication(dice, parent, 30),
        35..75 => tenant_namespace("roaming", tenant),
        75..88 => namespace("roaming", json!({})),
        _ => tenant_namespace("home", tenant),
    };
    (User::Admin, Operation::Apply(manifest))
}

/// Returns a replication that has each obstacle with a chance in percent.
fn replication(dice: &mut Dice, (kind, path): (&str, &str), chance: u32) -> Value {
    let name = kind.to_lowercase();
    let items = [config_map(&name, json!({"renderedFor": "{{tenant.name}}"})), claim(&format!("{name}-data"))];
    let spec = json!({
        "resyncPeriod": "24h",
        "cordoned": dice.percent(chance),
        "dependsOn": dice.subset(&[json!({"name": "missing"})], chance),
        "resources": [{"rawItems": items}],
    });
    object(kind, path, json!({"spec": spec}))
}
