//! The component of a Helm release. Its chart renders the manifests in its values.

use super::Group;
use super::stage::Stage;
use crate::generate::manifests::{annotated, chart, claim, config_map, failing, hook, object, workload};
use crate::id::{RESOURCE_POLICY, marks};
use serde_json::{Value, json};

pub fn component(stage: &mut Stage, application: &str, release: u32) -> Value {
    let name = |part: &str| format!("{application}-{part}");
    let mut objects = vec![config_map(&name("values"), json!({"version": release.to_string()}))];
    objects.extend(stage.dice.percent(50).then(|| config_map(&name("extra"), json!({"version": "1"}))));
    objects.extend(stage.dice.percent(20).then(|| workload("Deployment", &name("web"), &format!("web:{release}"))));
    if stage.dice.percent(70) {
        objects.push(annotated(claim(&name("data")), marks::PASSWORD, &name("key")));
        objects.push(object("Secret", &name("key"), json!({"data": {"key": "ZXhhbXBsZQ=="}})));
    }
    objects.extend(stage.dice.percent(20).then(|| annotated(claim(&name("backups")), RESOURCE_POLICY, "keep")));
    if stage.sometimes(Group::Jobs, 60) {
        objects.push(annotated(any_hook(stage, &name("hook")), "release", &release.to_string()));
    }
    chart(&name("chart"), objects)
}

fn any_hook(stage: &mut Stage, name: &str) -> Value {
    let events =
        stage.dice.pick(&["pre-install,pre-upgrade", "pre-upgrade,pre-rollback", "post-upgrade", "pre-delete"]);
    let hook = hook(name, events);
    if events.ends_with("upgrade") && stage.sometimes(Group::Failures, 40) { failing(hook) } else { hook }
}
