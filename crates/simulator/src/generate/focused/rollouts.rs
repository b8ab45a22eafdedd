//! A user deploys good and bad versions under a deadline, and pauses the Application for a repair.

use super::Workload;
use crate::dice::Dice;
use crate::generate::manifests::{
    annotated, claim, component, config_map, namespace, never_starting, object, workload,
};
use crate::id::{AUTO_ROLLBACK, EDITED, Id, PAUSE, WAIT_FOR_HEALTH, marks};
use crate::scenario::{Actor, Operation, User};
use serde_json::{Value, json};

const APPLICATION: &str = "apps/shop";

pub const WORKLOAD: Workload = Workload {
    name: "rollouts",
    weight: 2,
    target: Actor::Manager,
    has_history: true,
    resources: &["applications", "applicationrevisions", "resourcetrackers", "deployments"],
    set_up: |dice| vec![namespace("apps", json!({})), application(dice, 0)],
    next,
};

fn next(dice: &mut Dice) -> (User, Operation) {
    let id = Id::new("Application", APPLICATION);
    let operation = match dice.below(100) {
        0..60 => Operation::Apply(application(dice, 50)),
        60..78 => Operation::Tamper(id, json!({"metadata": {"labels": {PAUSE: dice.percent(35).then_some("true")}}})),
        78..84 => Operation::Restart(id),
        _ => Operation::Tamper(id.sibling("ConfigMap", "shop-settings"), json!({"data": {"version": EDITED}})),
    };
    (User::Admin, operation)
}

/// Returns a version whose Pods never start with a chance in percent.
fn application(dice: &mut Dice, chance: u32) -> Value {
    let release = dice.serial().to_string();
    let image = format!("web:{release}");
    let web = annotated(workload("Deployment", "shop-web", &image), WAIT_FOR_HEALTH, "true");
    let web = if dice.percent(chance) { never_starting(web) } else { web };
    let settings = config_map("shop-settings", json!({"version": release}));
    let mut components = vec![component("settings", vec![settings]), component("web", vec![web])];
    let mut route = component("route", vec![annotated(config_map("shop-route", json!({})), marks::AFTER, &image)]);
    route["dependsOn"] = json!(["web"]);
    components.push(route);
    components.extend(dice.percent(60).then(|| component("data", vec![claim("shop-data")])));
    annotated(object("Application", APPLICATION, json!({"spec": {"components": components}})), AUTO_ROLLBACK, "6s")
}
