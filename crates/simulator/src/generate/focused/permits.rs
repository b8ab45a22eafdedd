//! Users request, approve and end permits. One of the two templates lets them expire during the run.

use super::Workload;
use crate::dice::Dice;
use crate::generate::manifests::{config_map, namespace, object, role_binding};
use crate::id::Id;
use crate::scenario::{Actor, Choice, Operation, User};
use serde_json::{Value, json};

pub const WORKLOAD: Workload = Workload {
    name: "permits",
    weight: 1,
    target: Actor::Manager,
    has_history: false,
    resources: &["resourcepermits", "rolebindings", "configmaps", "globalresourcepermittemplates"],
    set_up: |_| vec![namespace("site", json!({})), template("long", "24h"), template("short", "10s")],
    next,
};

fn next(dice: &mut Dice) -> (User, Operation) {
    let name = dice.pick(&["long", "short"]);
    let path = format!("site/{name}");
    let id = Id::new("ResourcePermit", &path);
    let spec = json!({"template": {"kind": "GlobalResourcePermitTemplate", "name": name}});
    let operation = match dice.below(100) {
        0..35 => Operation::Apply(object("ResourcePermit", &path, json!({"spec": spec}))),
        35..75 => Operation::Approve(id, Choice::First),
        75..90 => Operation::Expire(id),
        90..94 => Operation::Delete(id),
        94..96 => Operation::Delete(Id::new("Namespace", "site")),
        _ => Operation::Apply(namespace("site", json!({}))),
    };
    (User::Admin, operation)
}

fn template(name: &str, duration: &str) -> Value {
    let targets =
        [role_binding(&format!("granted-by-{name}"), "edit", "bob"), config_map(name, json!({"note": "granted"}))];
    let spec = json!({"defaultDuration": duration, "resources": [{"targets": targets}]});
    object("GlobalResourcePermitTemplate", name, json!({"spec": spec}))
}
