//! The rules of docs/helm-reference.md.

use super::Episode;
use super::parent::{in_phase, shop, shop_ids, versioned, with_condition};
use super::script::{Script, seconds};
use crate::generate::manifests::{
    annotated, chart, claim, component, config_map, failing, hook, lasting_job, object, policy, stateful_set,
};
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
    Episode::new("renamed-release", renamed_release),
    Episode::new("release-policies", release_policies),
    Episode::new("held-values", held_values),
    Episode::new("scaled-release", scaled_release),
    Episode::new("repeated-upgrade", repeated_upgrade),
    Episode::new("released-job", released_job),
    Episode::new("restarted-hook", restarted_hook),
    Episode::new("reverted-keys", reverted_keys),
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

/// Returns the source of the values of [`sourced_release`].
fn values_of(script: &Script, version: &str) -> Value {
    let values = json!({"objects": [config_map("settings", json!({"version": version}))]});
    config_map(&script.path("values"), json!({"values.yaml": values.to_string()}))
}

fn sourced_release() -> Value {
    let mut component = chart("release", Vec::new());
    component["properties"]["values"] = json!({});
    component["properties"]["valuesFrom"] = json!([{"kind": "ConfigMap", "name": "values"}]);
    component
}

/// A changed source of values reaches the release with a restart, and a missing one leaves it as it is.
fn values_source(script: &mut Script) {
    let (application, settings) = shop_ids(script);
    script.prepare([values_of(script, "1")]);
    script.apply(shop(script, json!({"components": [sourced_release()]})));
    script.expect_version(&settings, "1");
    script.stays(&settings);
    script.prepare([values_of(script, "2")]);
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

/// A release takes over the objects of a removed component, and its data stays.
fn renamed_release(script: &mut Script) {
    let (application, settings) = shop_ids(script);
    let objects = |version| vec![config_map("settings", json!({"version": version})), claim("data")];
    let first = if script.dice.percent(50) { chart } else { component };
    script.apply(shop(script, json!({"components": [first("first", objects("1"))]})));
    script.expect_version(&settings, "1");
    [&settings, &script.id(CLAIM, "data")].into_iter().for_each(|id| script.stays(id));
    script.apply(shop(script, json!({"components": [chart("second", objects("2"))]})));
    script.expect_version(&settings, "2");
    script.expect(&application, in_phase("running"));
    script.patch(&settings, json!({"data": {"version": EDITED}}));
    script.expect_version(&settings, "2");
}

/// A policy keeps the objects of a release that a chart drops, and exempts a field from healing.
fn release_policies(script: &mut Script) {
    let (application, settings) = shop_ids(script);
    let version = |script: &Script, others: &[Value]| {
        let rule = |name, strategy| json!([{"selector": {"resourceNames": [name]}, "strategy": strategy}]);
        let mut manifest = release(script, "1", others);
        manifest["spec"]["policies"] = json!([
            policy("keep", "garbage-collect", json!({"rules": rule("notes", json!("never"))})),
            policy(
                "once",
                "apply-once",
                json!({"enable": true, "rules": rule("settings", json!({"path": ["data.version"]}))})
            ),
        ]);
        manifest
    };
    let [notes, extra] = ["notes", "extra"].map(|name| script.id("ConfigMap", name));
    script.apply(version(script, &["notes", "extra"].map(|name| config_map(name, json!({})))));
    script.expect_existence(&notes, true);
    script.stays(&notes);
    script.apply(version(script, &[]));
    script.expect_existence(&extra, false);
    script.patch(&settings, json!({"data": {"version": EDITED}}));
    script.expect_version(&settings, EDITED);
    script.delete(&application);
    script.expect_existence(&settings, false);
}

/// A hold restores the values of its target, and ends when their source changes.
fn held_values(script: &mut Script) {
    script.exclude_restore();
    let (application, settings) = shop_ids(script);
    for version in ["1", "2"] {
        script.prepare([values_of(script, version)]);
        script.apply(shop(script, json!({"components": [sourced_release(), versioned("note", version)]})));
        script.expect_version(&settings, version);
    }
    script.act(User::Admin, Operation::Hold(application.clone()));
    script.expect_version(&settings, "1");
    script.prepare([values_of(script, "3")]);
    // The manager does not watch the source.
    script.patch(&application, json!({"metadata": {"annotations": {"app.oam.dev/reconcile-interval": "20s"}}}));
    script.expect_version(&settings, "3");
    script.expect_version(&script.id("ConfigMap", "note"), "2");
    script.delete(&application);
}

/// An upgrade does not scale a marked claim away, and with `--semantics 0.5` no claim at all.
fn scaled_release(script: &mut Script) {
    let (_, settings) = shop_ids(script);
    let version = |script: &Script, version, replicas: u32| {
        let mut set = stateful_set("db", "Retain", None);
        set["spec"]["replicas"] = replicas.into();
        release(script, version, &[set])
    };
    let data = script.id(CLAIM, "state-db-1");
    script.apply(version(script, "1", 2));
    script.expect_existence(&data, true);
    let is_marked = script.dice.percent(50);
    if is_marked {
        script.mark(&data);
    }
    script.apply(version(script, "2", 1));
    script.expect_version(&settings, "2");
    script.expect_existence(&data, is_marked || script.is_strict());
}

/// After a failed upgrade, the next one removes what only the failed one had.
fn repeated_upgrade(script: &mut Script) {
    let (application, settings) = shop_ids(script);
    script.apply(release(script, "1", &[]));
    script.expect_version(&settings, "1");
    script.stays(&settings);
    let failed = vec![
        config_map("settings", json!({"version": "2", "added": "1"})),
        config_map("extra", json!({})),
        failing(hook("check", "post-upgrade")),
    ];
    script.apply(shop(script, json!({"components": [chart("release", failed)]})));
    script.expect(&application, in_phase("workflowFailed"));
    script.apply(release(script, "3", &[]));
    script.expect(&settings, json!({"data": {"version": "3", "added": null}}));
    script.expect_existence(&script.id("ConfigMap", "extra"), false);
}

/// The Job of a release runs once for each Helm revision, even if it is gone.
fn released_job(script: &mut Script) {
    script.exclude_restore();
    let (application, settings) = shop_ids(script);
    let migration = lasting_job("migration", 2);
    let id = script.id("Job", "migration");
    for version in ["1", "2"] {
        script.apply(release(script, version, std::slice::from_ref(&migration)));
        script.expect(&id, json!({"status": {"succeeded": 1}}));
        script.delete(&id);
        script.stays_missing(&id);
        script.delete(&settings);
        script.expect_version(&settings, version);
        script.expect(&application, in_phase("running"));
        script.lift();
    }
}

/// A failed hook runs again after a restart, and not before.
fn restarted_hook(script: &mut Script) {
    script.exclude_restore();
    let (application, settings) = shop_ids(script);
    let id = script.id("Job", "migration");
    script.apply(release(script, "1", &[]));
    script.expect_version(&settings, "1");
    script.apply(release(script, "2", &[failing(hook("migration", "pre-upgrade"))]));
    script.expect(&application, in_phase("workflowFailed"));
    script.delete(&id);
    script.expect_existence(&id, false);
    script.act(User::Admin, Operation::Restart(application.clone()));
    script.expect_existence(&id, true);
    script.expect(&application, in_phase("workflowFailed"));
}

/// A rollback keeps the key of a Secret that a dropped StatefulSet has used with its claims.
fn reverted_keys(script: &mut Script) {
    let (application, settings) = shop_ids(script);
    let secret = |data| object("Secret", "password", json!({"data": data}));
    let both = json!({"web": "d2Vi", "database": "ZGF0YQ=="});
    script.apply(release(script, "1", &[secret(json!({"web": "d2Vi"}))]));
    script.expect_version(&settings, "1");
    script.apply(release(script, "2", &[secret(both.clone()), stateful_set("db", "Retain", Some("password"))]));
    script.expect_existence(&script.id(CLAIM, "state-db-0"), true);
    script.act(User::Admin, Operation::Rollback(application));
    script.expect_version(&settings, "1");
    script.expect(&script.id("Secret", "password"), json!({"data": both}));
}
