//! The rules of docs/application-reference.md for versions, rollbacks and `--wait`.

use super::Episode;
use super::parent::{
    APPLICATION, deployment_of, failing_step, in_phase, plain_shop, shop, shop_ids, versioned, with_condition,
};
use super::script::{Script, blindness, outage, seconds};
use crate::generate::applied;
use crate::generate::manifests::{annotated, claim, component, config_map, never_starting, object, policy, workload};
use crate::id::{
    AUTO_ROLLBACK, AUTO_ROLLBACK_PERIOD, CLAIM, EDITED, HOLD, Id, PAUSE, PUBLISH_VERSION, WAIT_FOR_HEALTH,
};
use crate::scenario::{Operation, Promise, Step, User};
use serde_json::{Value, json};

pub const EPISODES: &[Episode] = &[
    Episode::new("default-target", default_target),
    Episode::new("held-rollback", held_rollback),
    Episode::new("automatic-rollback", automatic_rollback),
    Episode::new("terminated-rollout", terminated_rollout),
    Episode::new("unproven-version", unproven_version),
    Episode::new("published-versions", published_versions),
    Episode::new("awaited-versions", awaited_versions),
    Episode::new("rollback-period", rollback_period),
    Episode::new("paused-application", paused_application),
    Episode::new("revision-limit", revision_limit),
    Episode::new("failed-first-version", failed_first_version),
    Episode::new("crowded-rollback", crowded_rollback),
    Episode::new("stopped-workload", stopped_workload),
    Episode::new("timed-pause", timed_pause),
    Episode::new("lent-publish-version", lent_publish_version),
];

/// Returns a version whose workflow fails after it has applied its ConfigMap.
fn failed(script: &Script, version: &str) -> Value {
    let mut manifest = plain_shop(script, version);
    manifest["spec"]["workflow"] = json!({"steps": [deployment_of("settings"), failing_step()]});
    manifest
}

fn web(version: &str) -> Value {
    workload("Deployment", "web", &format!("web:{version}"))
}

/// Sets an annotation that decides how the Pods of a workload behave.
fn simulating(mut workload: Value, key: &str, value: &str) -> Value {
    workload["spec"]["template"]["metadata"]["annotations"][format!("simulated.stanchion.dev/{key}")] = value.into();
    workload
}

/// Returns a version with a deadline, whose workflow waits for a Deployment.
fn guarded(script: &Script, version: &str, web: Value) -> Value {
    let components = [versioned("settings", version), component("web", vec![annotated(web, WAIT_FOR_HEALTH, "true")])];
    annotated(shop(script, json!({"components": components})), AUTO_ROLLBACK, "30s")
}

fn end_hold(script: &mut Script, application: &Id) {
    script.patch(application, json!({"metadata": {"annotations": {HOLD: null}}}));
}

/// A rollback returns to the last earlier version that has succeeded. With `--semantics 0.5`, the next one goes further back.
fn default_target(script: &mut Script) {
    let (application, settings) = shop_ids(script);
    let mut versions =
        vec![plain_shop(script, "1"), plain_shop(script, "2"), failed(script, "3"), plain_shop(script, "4")];
    if script.dice.percent(25) {
        versions.pop();
    }
    for version in versions {
        script.apply(version);
        script.recover();
    }
    script.act(User::Admin, Operation::Rollback(application.clone()));
    script.expect_version(&settings, "2");
    script.expect(&application, in_phase("running"));
    if script.is_strict() {
        script.act(User::Admin, Operation::Rollback(application));
        script.expect_version(&settings, "1");
    }
}

/// A hold outlasts the same spec, and ends with its annotation or with the next version.
fn held_rollback(script: &mut Script) {
    let (application, settings) = shop_ids(script);
    for version in ["1", "2"] {
        script.apply(plain_shop(script, version));
        script.expect_version(&settings, version);
    }
    script.act(User::Admin, Operation::Hold(application.clone()));
    script.apply(plain_shop(script, "2"));
    script.expect_version(&settings, "1");
    script.expect(&application, with_condition("Ready", "False"));
    if script.dice.percent(70) {
        end_hold(script, &application);
        script.expect_version(&settings, "2");
    }
    script.apply(plain_shop(script, "3"));
    script.expect_version(&settings, "3");
    script.expect(&application, with_condition("Ready", "True"));
}

/// The manager rolls back a version that misses its deadline, but only once.
fn automatic_rollback(script: &mut Script) {
    let (application, settings) = shop_ids(script);
    script.apply(guarded(script, "1", web("1")));
    script.expect(&application, with_condition("Ready", "True"));
    for (version, web) in [("2", simulating(web("2"), "unready", "true")), ("3", never_starting(web("3")))] {
        script.apply(guarded(script, version, web));
        script.expect_version(&settings, "1");
    }
    end_hold(script, &application);
    script.expect_version(&settings, "3");
}

/// Terminating the workflow cancels the deadline.
fn terminated_rollout(script: &mut Script) {
    let (application, settings) = shop_ids(script);
    script.apply(guarded(script, "1", web("1")));
    script.expect(&application, with_condition("Ready", "True"));
    script.add([applied(guarded(script, "2", never_starting(web("2")))), seconds(5)]);
    script.add([Step::Do(User::Admin, Operation::Terminate(application))]);
    script.expect_version(&settings, "2");
}

/// With `--semantics 0.5`, the objects of the previous version stay until the next one is healthy.
fn unproven_version(script: &mut Script) {
    script.exclude_restore();
    let old = [claim(&script.path("data")), config_map(&script.path("old"), json!({}))];
    let version = |script: &Script, objects| shop(script, json!({"components": [component("main", objects)]}));
    script.apply(version(script, [&old[..], &[web("1")]].concat()));
    script.expect(&script.id(APPLICATION, "shop"), in_phase("running"));
    script.apply(version(script, vec![never_starting(web("2"))]));
    old.iter().for_each(|object| script.expect_existence(&Id::of(object), script.is_strict()));
    script.apply(version(script, vec![web("3")]));
    old.iter().for_each(|object| script.expect_existence(&Id::of(object), false));
}

/// A publish version hides edits, and an earlier one returns even if no status has shown the later one.
fn published_versions(script: &mut Script) {
    let (application, settings) = shop_ids(script);
    let published = |script: &Script, version, pin| annotated(plain_shop(script, version), PUBLISH_VERSION, pin);
    script.apply(published(script, "1", "first"));
    script.expect_version(&settings, "1");
    script.apply(published(script, "hidden", "first"));
    script.expect_version(&settings, "1");
    script.expect(&application, with_condition("EditPinned", "True"));
    script.add([outage("applications/status", 4), applied(published(script, "2", "second")), seconds(2)]);
    script.add([applied(published(script, "1", "first")), seconds(3)]);
    script.expect_version(&settings, "1");
}

/// `--wait` succeeds for a version that runs, and not for one that fails or that another edit replaces.
fn awaited_versions(script: &mut Script) {
    let awaited = |manifest| Step::Await(User::Admin, Operation::Apply(manifest));
    let replaced =
        vec![blindness("applications", 2), awaited(plain_shop(script, "3")), applied(plain_shop(script, "4"))];
    let mut cases = [
        (vec![awaited(plain_shop(script, "1"))], true),
        (vec![awaited(failed(script, "2"))], false),
        (replaced, false),
    ];
    script.dice.shuffle(&mut cases);
    for (steps, succeeds) in cases {
        script.add(steps.into_iter().chain([seconds(5)]));
        script.recover();
        script.promise(Promise::Succeeds(succeeds));
    }
}

/// Data is pruned only after a whole healthy period, and a version that crashes within it is rolled back.
fn rollback_period(script: &mut Script) {
    script.exclude_restore();
    let (application, settings) = shop_ids(script);
    let data = script.id(CLAIM, "data");
    let version =
        |script: &Script, version, web| annotated(guarded(script, version, web), AUTO_ROLLBACK_PERIOD, "200s");
    let mut first = version(script, "1", web("1"));
    first["spec"]["components"][0] =
        component("settings", vec![config_map("settings", json!({"version": "1"})), claim("data")]);
    script.apply(first);
    script.expect(&application, with_condition("Ready", "True"));
    script.stays(&data);
    let crashing = simulating(simulating(web("2"), "run-for", "50s"), "exit-code", "1");
    script.apply(version(script, "2", crashing));
    script.expect_version(&settings, "1");
    script.lift();
    script.apply(version(script, "3", web("3")));
    script.add([seconds(200)]);
    script.expect_existence(&data, false);
}

/// A pause stops rollouts, healing and deletion until it ends.
fn paused_application(script: &mut Script) {
    script.exclude_restore();
    let (application, settings) = shop_ids(script);
    let pause =
        |script: &mut Script, value| script.patch(&application, json!({"metadata": {"labels": {PAUSE: value}}}));
    script.apply(plain_shop(script, "1"));
    script.expect_version(&settings, "1");
    pause(script, Some("true"));
    script.patch(&settings, json!({"data": {"version": EDITED}}));
    script.apply(plain_shop(script, "2"));
    let is_deleted = script.dice.percent(50);
    if is_deleted {
        script.delete(&application);
    }
    script.expect_version(&settings, EDITED);
    pause(script, None);
    script.expect(&settings, if is_deleted { Value::Null } else { json!({"data": {"version": "2"}}) });
}

/// The limit of revisions spares the last version that has succeeded.
fn revision_limit(script: &mut Script) {
    let (application, settings) = shop_ids(script);
    for mut manifest in [plain_shop(script, "1"), plain_shop(script, "2"), plain_shop(script, "3"), failed(script, "4")]
    {
        manifest["spec"]["policies"] =
            json!([policy("history", "garbage-collect", json!({"applicationRevisionLimit": 1}))]);
        script.apply(manifest);
        script.recover();
    }
    script.expect_existence(&script.id("ApplicationRevision", "shop-v1"), false);
    script.act(User::Admin, Operation::Rollback(application));
    script.expect_version(&settings, "3");
}

/// A version that fails without a good predecessor stays, and succeeds once it recovers.
fn failed_first_version(script: &mut Script) {
    script.exclude_restore();
    let (application, settings) = shop_ids(script);
    let mut gated = web("1");
    gated["spec"]["template"]["spec"]["nodeSelector"] = json!({"pool": "missing"});
    script.apply(guarded(script, "1", gated));
    script.expect_version(&settings, "1");
    script.expect_not(&application, with_condition("Ready", "True"));
    script.stays(&settings);
    script.apply(guarded(script, "2", web("2")));
    script.expect(&application, with_condition("Ready", "True"));
}

/// With `--semantics 0.5`, a rollback makes room under a quota by pruning the workloads of the replaced version, but no data.
fn crowded_rollback(script: &mut Script) {
    script.exclude_restore();
    let (application, _) = shop_ids(script);
    let [old, new] = ["old", "new"].map(|name| script.placed(workload("Deployment", name, "web:1")));
    let data = claim(&script.path("data"));
    for objects in [vec![old.clone()], vec![new.clone(), data.clone()]] {
        script.apply(shop(script, json!({"components": [component("main", objects)]})));
        script.expect(&application, in_phase("running"));
    }
    script.apply(object("ResourceQuota", &script.path("few"), json!({"spec": {"hard": {"pods": "1"}}})));
    script.recover();
    if script.is_strict() {
        script.stays(&Id::of(&data));
        script.act(User::Admin, Operation::Rollback(application));
        script.expect(&Id::of(&old), json!({"status": {"readyReplicas": 1}}));
        script.expect_existence(&Id::of(&new), false);
    }
}

/// A version whose workload someone has scaled to zero is neither rolled back nor allowed to prune its data.
fn stopped_workload(script: &mut Script) {
    script.exclude_restore();
    let (application, settings) = shop_ids(script);
    let data = claim(&script.path("data"));
    let version = |script: &Script, version, others: &[Value]| {
        let mut web = web(version);
        web["spec"].as_object_mut().and_then(|spec| spec.remove("replicas"));
        let components = [versioned("settings", version), component("main", [&[web], others].concat())];
        let manifest = annotated(shop(script, json!({"components": components})), AUTO_ROLLBACK, "30s");
        annotated(manifest, AUTO_ROLLBACK_PERIOD, "5m")
    };
    let scale = |script: &mut Script, replicas: u32| {
        script.patch(&script.id("Deployment", "web"), json!({"spec": {"replicas": replicas}}));
    };
    script.apply(version(script, "1", std::slice::from_ref(&data)));
    script.expect_existence(&Id::of(&data), true);
    script.stays(&Id::of(&data));
    script.apply(version(script, "2", &[]));
    script.expect_version(&settings, "2");
    script.never(&settings, json!({"data": {"version": "1"}}));
    scale(script, 0);
    script.add([seconds(300)]);
    script.expect(&application, with_condition("Interrupted", "True"));
    scale(script, 1);
    script.lift();
    script.add([seconds(300)]);
    script.expect_existence(&Id::of(&data), false);
}

/// A pause with a duration lasts that long.
fn timed_pause(script: &mut Script) {
    script.exclude_restore();
    let (application, settings) = shop_ids(script);
    script.apply(plain_shop(script, "1"));
    script.expect_version(&settings, "1");
    script.act(User::Admin, Operation::Pause(application, 400));
    script.patch(&settings, json!({"data": {"version": EDITED}}));
    script.expect_version(&settings, EDITED);
    script.add([seconds(400)]);
    script.expect_version(&settings, "1");
}

/// The publish version that only the target of a rollback has does not hide the next edit.
fn lent_publish_version(script: &mut Script) {
    let (application, settings) = shop_ids(script);
    script.apply(annotated(plain_shop(script, "1"), PUBLISH_VERSION, "first"));
    script.expect_version(&settings, "1");
    script.apply(plain_shop(script, "2"));
    script.expect_version(&settings, "2");
    script.act(User::Admin, Operation::Rollback(application.clone()));
    script.expect_version(&settings, "1");
    script.patch(&application, json!({"spec": plain_shop(script, "3")["spec"]}));
    script.expect_version(&settings, "3");
}
