//! An administrator grants and revokes access with replications that merge, or that wait for another one.

use super::Group::{Grants, Replications};
use super::stage::{Activity, PLATFORM, ROAMING, Stage};
use crate::generate::applied;
use crate::generate::manifests::{annotated, config_map, object, role_binding};
use crate::id::{Id, marks};
use crate::scenario::{Operation, Step, User, Wait};
use serde_json::{Value, json};

/// The label `part` of a namespace for which the replication `base` cannot be rendered.
const TYPO: &str = "typo";

pub const ACTIVITIES: &[Activity] = &[
    Activity { needs: &[Replications, Grants], weight: 2, turn: edit_dependent },
    Activity { needs: &[Replications, Grants], weight: 2, turn: edit_merge },
];

pub fn set_up() -> Vec<Step> {
    let template = format!(
        r#"{{{{ if eq .namespace.metadata.labels.part "{TYPO}" }}}}{{{{ fail "unknown part" }}}}{{{{ end }}}}"#
    );
    let block =
        json!({"rawItems": [config_map("base", json!({"version": "1"}))], "generators": [{"template": template}]});
    let base = annotated(replication("base", json!({"resources": [block]})), marks::FAILS_IN, TYPO);
    let mut binding = shared_binding();
    binding.as_object_mut().and_then(|fields| fields.remove("subjects"));
    vec![applied(base), applied(binding)]
}

fn edit_dependent(stage: &mut Stage) -> Vec<Step> {
    let mut items = vec![config_map("dependent", json!({"version": stage.dice.serial().to_string()}))];
    items.extend(stage.dice.percent(60).then(|| revocable(role_binding("visitors", "view", "guest"))));
    let spec = json!({"dependsOn": [{"name": "base"}], "resources": [{"rawItems": items}]});
    let labels = json!({"metadata": {"labels": {"part": stage.dice.pick(&["b", TYPO])}}});
    vec![
        Step::Do(User::Admin, Operation::Tamper(Id::new("Namespace", ROAMING), labels)),
        Step::Wait(stage.dice.pick(&[Wait::Idle, Wait::Millis(5)])),
        applied(annotated(replication("dependent", spec), marks::FAILS_IN, TYPO)),
    ]
}

fn edit_merge(stage: &mut Stage) -> Vec<Step> {
    let items = stage.dice.subset(&[shared_binding()], 60);
    let policy = json!({"creation": "Merge", "protect": stage.dice.percent(50)});
    let spec = json!({"scope": "None", "resources": [{"rawItems": items, "policy": policy}]});
    let name = stage.dice.pick(&["merger-one", "merger-one", "merger-two"]);
    vec![stage.declare(replication(name, spec))]
}

/// Returns a binding that the administrator creates without its subjects.
fn shared_binding() -> Value {
    revocable(role_binding(&format!("{PLATFORM}/visitors"), "view", "guest"))
}

fn revocable(binding: Value) -> Value {
    annotated(binding, marks::REVOCABLE, "true")
}

fn replication(name: &str, mut spec: Value) -> Value {
    spec["resyncPeriod"] = "24h".into();
    object("GlobalTenantResource", name, json!({"spec": spec}))
}
