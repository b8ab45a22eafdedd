//! The rules of docs/helm-reference.md.

use super::Episode;
use super::parent::{in_phase, shop, shop_ids, versioned, with_condition};
use super::script::{Script, seconds};
use crate::generate::manifests::{annotated, chart, claim, config_map, failing, hook, object, stateful_set};
use crate::id::{CLAIM, EDITED, Id, RESOURCE_POLICY};
use crate::scenario::{Decision, Operation, Promise, Step, User};
use serde_json::{Value, json};

pub const EPISODES: &[Episode] = &[
    Episode::new("helm-rollback", helm_rollback),
    Episode::new("dropped-by-chart", dropped_by_chart),
    Episode::new("failed-hook", failed_hook),
    Episode::new("delete-hook", delete_hook),
    Episode::new("values-source", values_source),
    Episode::new("foreign-object", foreign_object),
    Episode::new("removed-release", removed_release),
];

/// Returns a version whose release has the ConfigMap `settings` and some other objects.
fn release(script: &Script, version: &str, others: &[Value]) -> Value {
    let objects = [&[config_map("settings", json!({"version": version}))], others].concat();
    shop(script, json!({"components": [chart("release", objects)]}))
}

/// A release is healed, rolled back and uninstalled as a whole, apart from what its chart keeps.
fn helm_rollback(script: &mut Script) {
    let (application, settings) = shop_ids(script);
    for version in ["1", "2"] {
        let others =
            [config_map(&format!("only-{version}"), json!({})), annotated(claim("backups"), RESOURCE_POLICY, "keep")];
        script.apply(release(script, version, &others));
        script.expect_version(&settings, version);
    }
    script.stays(&script.id(CLAIM, "backups"));
    script.act(User::Admin, Operation::Rollback(application.clone()));
    script.expect_version(&settings, "1");
    for (name, exists) in [("only-1", true), ("only-2", false)] {
        script.expect_existence(&script.id("ConfigMap", name), exists);
    }
    script.patch(&settings, json!({"data": {"version": EDITED}}));
    script.expect_version(&settings, "1");
    script.delete(&application);
    script.expect_existence(&settings, false);
}

/// The data that an upgrade or a rollback drops is held with its Secret, until a user approves its deletion.
fn dropped_by_chart(script: &mut Script) {
    let (application, settings) = shop_ids(script);
    let data = [claim("data"), object("Secret", "password", json!({"data": {"key": "ZXhhbXBsZQ=="}}))];
    let ids = data.each_ref().map(|object| script.id(&Id::of(object).kind, &Id::of(object).name));
    for (version, others) in [("1", &[][..]), ("2", &data)] {
        script.apply(release(script, version, others));
        script.expect_version(&settings, version);
    }
    ids.iter().for_each(|id| script.stays(id));
    let edit = Operation::Apply(release(script, "3", &[]));
    let removal = if script.dice.percent(50) { edit } else { Operation::Rollback(application.clone()) };
    script.act(User::Admin, removal);
    script.expect(&application, with_condition("DeletionHeld", "True"));
    script.lift();
    script.act(User::Admin, Operation::Decide(application, Decision::Delete));
    ids.iter().for_each(|id| script.expect_existence(id, false));
}

/// A failed hook stops an upgrade until the next edit.
fn failed_hook(script: &mut Script) {
    let (application, settings) = shop_ids(script);
    script.apply(release(script, "1", &[]));
    script.expect_version(&settings, "1");
    script.never(&settings, json!({"data": {"version": "2"}}));
    script.apply(release(script, "2", &[failing(hook("migration", "pre-upgrade"))]));
    script.expect(&application, in_phase("workflowFailed"));
    script.apply(release(script, "3", &[hook("migration", "pre-upgrade")]));
    script.expect_version(&settings, "3");
    script.expect(&application, in_phase("running"));
}

/// A failing delete hook blocks a deletion, until a user skips it.
fn delete_hook(script: &mut Script) {
    let (application, settings) = shop_ids(script);
    script.apply(release(script, "1", &[failing(hook("backup", "pre-delete"))]));
    script.expect_version(&settings, "1");
    script.stays(&settings);
    script.add([Step::Do(User::Admin, Operation::Delete(application.clone())), seconds(40)]);
    script.promise(Promise::Lift);
    script.patch(&application, json!({"metadata": {"annotations": {"app.stanchion.dev/skip-delete-hooks": "true"}}}));
    script.expect_existence(&settings, false);
    script.expect_existence(&application, false);
}

/// A changed source of values reaches the release with a restart, and a missing one leaves it as it is.
fn values_source(script: &mut Script) {
    let (application, settings) = shop_ids(script);
    let source = |script: &Script, version| {
        let values = json!({"objects": [config_map("settings", json!({"version": version}))]});
        config_map(&script.path("values"), json!({"values.yaml": values.to_string()}))
    };
    let mut component = chart("release", Vec::new());
    component["properties"]["values"] = json!({});
    component["properties"]["valuesFrom"] = json!([{"kind": "ConfigMap", "name": "values"}]);
    script.prepare([source(script, "1")]);
    script.apply(shop(script, json!({"components": [component]})));
    script.expect_version(&settings, "1");
    script.stays(&settings);
    script.prepare([source(script, "2")]);
    script.act(User::Admin, Operation::Restart(application.clone()));
    script.expect_version(&settings, "2");
    script.delete(&script.id("ConfigMap", "values"));
    script.act(User::Admin, Operation::Restart(application));
    script.expect_version(&settings, "2");
}

/// A release neither adopts nor deletes an object of a user.
fn foreign_object(script: &mut Script) {
    let (application, settings) = shop_ids(script);
    script.prepare([config_map(&script.path("settings"), json!({"version": "own"}))]);
    script.stays(&settings);
    script.apply(release(script, "1", &[]));
    script.expect(&application, in_phase("workflowFailed"));
    script.delete(&application);
    script.expect_version(&settings, "own");
}

/// A removed release leaves the Secret that the claims of its StatefulSet need.
fn removed_release(script: &mut Script) {
    let (_, settings) = shop_ids(script);
    let secret = object("Secret", "password", json!({"data": {"key": "ZXhhbXBsZQ=="}}));
    script.apply(release(script, "1", &[secret, stateful_set("db", "Retain", Some("password"))]));
    script.expect_existence(&script.id(CLAIM, "state-db-0"), true);
    script.stays(&script.id("Secret", "password"));
    script.apply(shop(script, json!({"components": [versioned("other", "1")]})));
    script.expect_existence(&script.id("StatefulSet", "db"), false);
    script.expect_existence(&settings, false);
}
