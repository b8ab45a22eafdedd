//! Users edit, approve, restart and roll back Applications.

use super::Workload;
use crate::dice::Dice;
use crate::generate::manifests::{claim, config_map, job, member_cluster, namespace, object, tenant, tenant_namespace};
use crate::id::Id;
use crate::scenario::{Actor, Choice, Operation, User};
use serde_json::{Value, json};

const RESOURCES: &[&str] =
    &["applications", "applications", "resourcetrackers", "applicationrevisions", "configmaps", "jobs", "deployments"];
const NAMES: [&str; 2] = ["shop", "blog"];

pub const WORKLOAD: Workload = Workload {
    name: "applications",
    weight: 5,
    target: Actor::Manager,
    has_history: false,
    resources: RESOURCES,
    set_up: |_| vec![namespace("apps", json!({})), namespace("vela-system", json!({})), member_cluster()],
    next: |dice| (User::Admin, next(dice, |dice, id| application(dice, id, Place::AnyCluster))),
};

/// The tenant's owner writes Applications, some of which reach beyond her tenant. An administrator edits them too.
pub const IN_TENANTS: Workload = Workload {
    name: "tenant-applications",
    weight: 2,
    target: Actor::Manager,
    has_history: false,
    resources: &["applications", "tenants", "namespaces", "rolebindings", "resourcetrackers"],
    set_up: |_| vec![tenant("solar", json!({})), tenant_namespace("apps", "solar"), namespace("outside", json!({}))],
    next: |dice| match dice.below(100) {
        0..15 => {
            let stray = config_map("outside/stray", json!({"tenant": "solar"}));
            (
                User::Member,
                Operation::Apply(object(
                    "Application",
                    "apps/stray",
                    json!({"spec": {"components": [component(stray)]}}),
                )),
            )
        }
        15..25 => {
            let note = json!({"metadata": {"annotations": {"note": dice.serial().to_string()}}});
            (User::Admin, Operation::Tamper(Id::new("Application", "apps/stray"), note))
        }
        _ => (User::Member, next(dice, |dice, id| application(dice, id, Place::Tenant))),
    },
};

#[derive(PartialEq)]
enum Place {
    AnyCluster,
    Tenant,
}

fn next(dice: &mut Dice, application: fn(&mut Dice, &Id) -> Value) -> Operation {
    let id = Id::new("Application", &format!("apps/{}", dice.pick(&NAMES)));
    let settings = Id::new("ConfigMap", &format!("apps/{}-settings", id.name));
    match dice.below(100) {
        0..45 => Operation::Apply(application(dice, &id)),
        45..50 => Operation::Delete(id.sibling("Job", &format!("{}-migration", id.name))),
        50..75 => Operation::Approve(id, dice.pick(&[Choice::First, Choice::Last])),
        75..83 => Operation::Restart(id),
        83..90 => Operation::Rollback(id),
        90..94 => Operation::Delete(id),
        94..97 => Operation::Tamper(settings, json!({"data": {"release": "changed"}})),
        _ => Operation::Delete(settings),
    }
}

fn application(dice: &mut Dice, id: &Id, place: Place) -> Value {
    let release = dice.serial().to_string();
    let name = |part: &str| format!("{}-{part}", id.name);
    let mut data = json!({"release": release});
    if place == Place::Tenant {
        data["tenant"] = "solar".into();
    }
    let mut components = vec![component(config_map(&name("settings"), data))];
    let mut spec = json!({});
    if place == Place::AnyCluster && dice.percent(15) {
        let clusters = dice.pick(&[&["member"][..], &["local", "member"]]);
        spec["policies"] = json!([{"name": "where", "type": "topology", "properties": {"clusters": clusters}}]);
    } else {
        let mut migration = job(&name("migration"), 3);
        migration["metadata"]["annotations"] = json!({"release": release});
        let web = json!({"name": name("web"), "type": "webservice", "properties": {"image": format!("web:{}", dice.below(2))}});
        components.extend(dice.subset(&[component(claim(&name("data"))), component(migration)], 50));
        components.extend(dice.percent(20).then_some(web));
        if dice.percent(50) {
            spec["workflow"] = workflow(dice, &mut components, &id.name, &release);
        }
    }
    spec["components"] = components.into();
    object(
        "Application",
        &format!("apps/{}", id.name),
        json!({"metadata": {"labels": {"release": release}}, "spec": spec}),
    )
}

/// Returns a workflow that applies the components, and adds components that each wait for an approval.
fn workflow(dice: &mut Dice, components: &mut Vec<Value>, application: &str, release: &str) -> Value {
    let apply = |name: &Value| json!({"name": name, "type": "apply-component", "properties": {"component": name}});
    let mut steps: Vec<Value> = components.iter().map(|component| apply(&component["name"])).collect();
    for stage in &["staging", "production"][..dice.pick(&[1, 2])] {
        let (name, gate) = (format!("{application}-{stage}"), format!("approve-{stage}"));
        components.push(component(config_map(&name, json!({"gate": gate, "release": release}))));
        let mut deploy = apply(&name.into());
        deploy["dependsOn"] = json!([gate]);
        steps.extend([json!({"name": gate, "type": "suspend"}), deploy]);
    }
    if dice.percent(40) {
        steps.push(json!({"name": "soak", "type": "suspend", "properties": {"duration": "3s"}}));
    }
    json!({"mode": {"steps": dice.pick(&["StepByStep", "DAG"])}, "steps": steps})
}

fn component(object: Value) -> Value {
    json!({"name": object["metadata"]["name"], "type": "k8s-objects", "properties": {"objects": [object]}})
}
