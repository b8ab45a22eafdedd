//! An administrator edits TenantResources and GlobalTenantResources, and moves objects between them.

use super::Workload;
use crate::dice::Dice;
use crate::generate::manifests::{claim, config_map, namespace, object, tenant, tenant_namespace};
use crate::id::{Id, TENANT};
use crate::scenario::{Actor, Operation, User};
use serde_json::{Value, json};

const PARENTS: [(&str, &str); 3] =
    [("TenantResource", "solar-a/first"), ("TenantResource", "solar-a/second"), ("GlobalTenantResource", "global")];

pub const WORKLOAD: Workload = Workload {
    name: "replications",
    weight: 3,
    target: Actor::Manager,
    has_history: false,
    resources: &["tenantresources", "globaltenantresources", "namespaces", "configmaps", "persistentvolumeclaims"],
    set_up: |_| vec![tenant("solar", json!({})), tenant_namespace("solar-a", "solar")],
    next,
};

fn next(dice: &mut Dice) -> (User, Operation) {
    let (kind, path) = dice.pick(&PARENTS);
    let parent = Id::new(kind, path);
    let copy = Id::new("ConfigMap", &format!("solar-a/{}", parent.name));
    let operation = match dice.below(100) {
        0..55 => Operation::Apply(object(kind, path, json!({"spec": spec(dice, &parent)}))),
        55..68 => Operation::Delete(parent),
        68..87 => {
            Operation::Apply(namespace("solar-b", json!({TENANT: "solar", "tier": dice.pick(&["gold", "silver"])})))
        }
        87..90 => Operation::Delete(Id::new("Namespace", "solar-b")),
        90..95 => Operation::Tamper(copy, json!({"data": {"value": "changed"}})),
        _ => Operation::Delete(copy),
    };
    (User::Admin, operation)
}

fn spec(dice: &mut Dice, parent: &Id) -> Value {
    let own = config_map(&parent.name, json!({"value": dice.below(3).to_string()}));
    // Parents of the same kind can declare the same object.
    let shared = claim(&format!("{}-data", parent.kind.to_lowercase()));
    let retained = claim(&format!("{}-archive-{}", parent.name, dice.below(4)));
    let removable =
        [json!({"rawItems": [own], "policy": {"protect": dice.percent(50)}}), json!({"rawItems": [shared]})];
    // This block keeps its position. In the place of another one, it would ask to keep that block's claim.
    let policy = json!({"creation": "Merge", "deletion": "Orphan"});
    let mut blocks = vec![json!({"rawItems": dice.subset(&[retained], 55), "policy": policy})];
    blocks.extend(dice.subset(&removable, 55));
    // The name of this copy follows a label of its namespace.
    let name = format!(r#"{}-{{{{ index .namespace.metadata.labels "tier" | default "none" }}}}"#, parent.name);
    let template = format!("apiVersion: v1\nkind: ConfigMap\nmetadata:\n  name: {name}\n");
    blocks.extend(dice.percent(50).then(|| json!({"generators": [{"template": template}]})));
    json!({"resyncPeriod": "24h", "resources": blocks})
}
