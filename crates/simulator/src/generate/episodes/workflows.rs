//! The rules of docs/application-reference.md for workflows, Jobs and health.

use super::Episode;
use super::parent::{APPLICATION, deployment_of, failing_step, in_phase, shop, versioned};
use super::script::{Script, seconds};
use crate::generate::applied;
use crate::generate::manifests::{annotated, component, custom_kind, failing, job, lasting_job, object, workload};
use crate::id::WAIT_FOR_HEALTH;
use crate::scenario::{Choice, Operation, Point, Promise, Step, User};
use serde_json::{Value, json};

pub const EPISODES: &[Episode] = &[
    Episode::new("parallel-gates", parallel_gates),
    Episode::new("failed-step", failed_step),
    Episode::new("terminated-workflow", terminated_workflow),
    Episode::new("step-outputs", step_outputs),
    Episode::new("finished-jobs", finished_jobs),
    Episode::new("cancelled-job", cancelled_job),
    Episode::new("custom-health", custom_health),
    Episode::new("grouped-steps", grouped_steps),
    Episode::new("workload-health", workload_health),
    Episode::new("restarted-job", restarted_job),
    Episode::new("several-completions", several_completions),
];

/// Returns a version in which each of some components waits for an approval of its own, while a timer runs.
fn gated(script: &Script, names: &[&str], version: &str) -> Value {
    let mut steps = Vec::new();
    for name in names {
        let gate = format!("approve-{name}");
        let mut deployment = deployment_of(name);
        deployment["dependsOn"] = json!([gate]);
        steps.extend([json!({"name": gate, "type": "suspend"}), deployment]);
    }
    steps.push(json!({"name": "timer", "type": "suspend", "properties": {"duration": "5s"}}));
    let components = Vec::from_iter(names.iter().map(|name| versioned(name, version)));
    shop(script, json!({"components": components, "workflow": {"mode": {"steps": "DAG"}, "steps": steps}}))
}

/// An approval covers one step of one run, even if it races with the manager's write of the status.
fn parallel_gates(script: &mut Script) {
    script.exclude_restore();
    let application = script.id(APPLICATION, "shop");
    let names = ["east", "west"];
    let [east, west] = names.map(|name| script.id("ConfigMap", name));
    let approval = |choice| Operation::Approve(application.clone(), choice);
    script.stays_missing(&west);
    let race = Step::Race(Point::BeforeSending, User::Admin, approval(Choice::First));
    script.add([applied(gated(script, &names, "1")), seconds(3), race]);
    script.expect_version(&east, "1");
    script.lift();
    let choice = script.dice.pick(&[Choice::First, Choice::Last]);
    script.act(User::Admin, approval(choice));
    script.expect_version(&west, "1");
    script.never(&east, json!({"data": {"version": "2"}}));
    script.apply(gated(script, &names, "2"));
    script.expect_version(&west, "1");
    script.act(User::Admin, approval(Choice::Last));
    script.expect_version(&west, "2");
}

/// After a step has failed, only those with `if: always` run.
fn failed_step(script: &mut Script) {
    let names = ["before", "skipped", "after", "always"];
    let [before, mut skipped, mut after, mut always] = names.map(deployment_of);
    skipped["if"] = "false".into();
    always["if"] = "always".into();
    let mode = script.dice.pick(&["StepByStep", "StepByStep", "StepByStep", "DAG"]);
    if mode == "DAG" {
        after["dependsOn"] = json!([failing_step()["name"]]);
    }
    let workflow = json!({"mode": {"steps": mode}, "steps": [before, skipped, failing_step(), after, always]});
    for name in ["skipped", "after"] {
        script.stays_missing(&script.id("ConfigMap", name));
    }
    script.apply(shop(script, json!({"components": names.map(|name| versioned(name, "1")), "workflow": workflow})));
    script.expect(&script.id(APPLICATION, "shop"), in_phase("workflowFailed"));
    script.expect_version(&script.id("ConfigMap", "always"), "1");
}

/// A terminated workflow deploys nothing more, and its restart needs the approval.
fn terminated_workflow(script: &mut Script) {
    let application = script.id(APPLICATION, "shop");
    let settings = script.id("ConfigMap", "settings");
    script.stays_missing(&settings);
    script.apply(gated(script, &["settings"], "1"));
    script.expect(&application, in_phase("workflowSuspending"));
    script.act(User::Admin, Operation::Terminate(application.clone()));
    script.expect(&application, in_phase("workflowTerminated"));
    script.act(User::Admin, Operation::Restart(application.clone()));
    script.lift();
    script.act(User::Admin, Operation::Approve(application, Choice::First));
    script.expect_version(&settings, "1");
}

/// A step gets the output of an earlier one, even after an approval in between.
fn step_outputs(script: &mut Script) {
    let read = json!({
        "name": "read", "type": "read-object",
        "properties": {"apiVersion": "v1", "kind": "Namespace", "name": script.name},
        "outputs": [{"name": "phase", "valueFrom": "output.value.status.phase"}],
    });
    let write = json!({
        "name": "write", "type": "export2config", "properties": {"configName": "result"},
        "inputs": [{"from": "phase", "parameterKey": "data.version"}],
    });
    let steps = json!([read, {"name": "approve-write", "type": "suspend"}, write]);
    script.apply(shop(script, json!({"components": [], "workflow": {"steps": steps}})));
    script.expect_existence(&script.id("ConfigMap", "result"), false);
    script.act(User::Admin, Operation::Approve(script.id(APPLICATION, "shop"), Choice::First));
    script.expect_version(&script.id("ConfigMap", "result"), "Active");
}

/// The outcome of a Job outlives its TTL, so that it does not run again and a failure stays visible.
fn finished_jobs(script: &mut Script) {
    let components = [component("good", vec![job("good", 2)]), component("bad", vec![failing(job("bad", 2))])];
    let application = script.id(APPLICATION, "shop");
    script.apply(shop(script, json!({"components": components})));
    for (name, is_healthy) in [("good", true), ("bad", false)] {
        script.expect(&application, json!({"status": {"services": [{"name": name, "healthy": is_healthy}]}}));
        script.expect_existence(&script.id("Job", name), false);
        script.stays_missing(&script.id("Job", name));
    }
    script.patch(&application, json!({"metadata": {"annotations": {"note": "reconcile"}}}));
}

/// A Job that is deleted before it has finished is created again.
fn cancelled_job(script: &mut Script) {
    script.exclude_restore();
    let migration = script.id("Job", "migration");
    script.apply(shop(script, json!({"components": [component("migration", vec![job("migration", 24 * 3600)])]})));
    script.expect_existence(&migration, true);
    script.delete(&migration);
    script.expect_existence(&migration, true);
    script.delete(&script.id(APPLICATION, "shop"));
    script.expect_existence(&migration, false);
}

/// A component waits until the custom resource that it depends on is Ready for its present generation.
fn custom_health(script: &mut Script) {
    script.exclude_restore();
    let mut kind = custom_kind("Tuning", &["size"]);
    kind["spec"]["versions"][0]["schema"]["openAPIV3Schema"]["x-kubernetes-preserve-unknown-fields"] = true.into();
    script.prepare([kind]);
    let version = |script: &Script, version: &str| {
        let tuning = annotated(object("Tuning", "main", json!({"spec": {"size": version}})), WAIT_FOR_HEALTH, "true");
        let mut settings = versioned("settings", version);
        settings["dependsOn"] = json!(["tuning"]);
        shop(script, json!({"components": [component("tuning", vec![tuning]), settings]}))
    };
    let report = |condition: Value| json!({"status": {"conditions": [condition]}});
    let tuning = script.id("Tuning", "main");
    let settings = script.id("ConfigMap", "settings");
    script.apply(version(script, "1"));
    script.expect_version(&settings, "1");
    let kind = script.dice.pick(&["Ready", "Healthy"]);
    let mut conditions =
        [json!({"type": kind, "status": "False"}), json!({"type": kind, "status": "True", "observedGeneration": 1})];
    script.dice.shuffle(&mut conditions);
    let [first, second] = conditions.map(report);
    script.never(&settings, json!({"data": {"version": "2"}}));
    script.patch(&tuning, first);
    script.apply(version(script, "2"));
    script.patch(&tuning, second);
    script.lift();
    script.patch(&tuning, report(json!({"type": kind, "status": "True"})));
    script.expect_version(&settings, "2");
}

/// A step group ends with all its steps, and a step waits for another Application.
fn grouped_steps(script: &mut Script) {
    let wait =
        json!({"name": "base", "type": "depends-on-app", "properties": {"name": "base", "namespace": script.name}});
    let group = json!({"name": "group", "type": "step-group", "subSteps": [wait, deployment_of("inside")]});
    let components = ["inside", "after"].map(|name| versioned(name, "1"));
    let after = script.id("ConfigMap", "after");
    script.stays_missing(&after);
    script
        .apply(shop(script, json!({"components": components, "workflow": {"steps": [group, deployment_of("after")]}})));
    script.expect_version(&script.id("ConfigMap", "inside"), "1");
    script.lift();
    script.apply(object(APPLICATION, &script.path("base"), json!({"spec": {"components": [versioned("base", "1")]}})));
    script.expect_version(&after, "1");
}

/// A dependent component waits for a workload of each kind, unless that is exempt.
fn workload_health(script: &mut Script) {
    script.exclude_restore();
    let kind = script.dice.pick(&["Deployment", "StatefulSet", "DaemonSet"]);
    let version = |script: &Script, version, is_exempt: bool| {
        let mut web = annotated(workload(kind, "web", &format!("web:{version}")), WAIT_FOR_HEALTH, "true");
        web["spec"].as_object_mut().and_then(|spec| spec.remove("replicas"));
        if version != "1" {
            web["spec"]["template"]["metadata"]["annotations"] = json!({"simulated.stanchion.dev/unready": "true"});
        }
        let web = annotated(web, "app.oam.dev/disable-health-check", &is_exempt.to_string());
        let mut settings = versioned("settings", version);
        settings["dependsOn"] = json!(["web"]);
        shop(script, json!({"components": [component("web", vec![web]), settings]}))
    };
    for (number, is_exempt, expected) in [("1", false, "1"), ("2", false, "1"), ("3", true, "3")] {
        script.apply(version(script, number, is_exempt));
        script.expect_version(&script.id("ConfigMap", "settings"), expected);
    }
    // A Deployment would otherwise miss its deadline during a later step.
    script.delete(&script.id(APPLICATION, "shop"));
    script.expect_existence(&script.id(kind, "web"), false);
}

/// A Job that has finished and was deleted runs again after a restart, and not before.
fn restarted_job(script: &mut Script) {
    script.exclude_restore();
    let migration = lasting_job("migration", 2);
    let id = script.id("Job", "migration");
    script.apply(shop(script, json!({"components": [component("migration", vec![migration])]})));
    script.expect(&id, json!({"status": {"succeeded": 1}}));
    script.delete(&id);
    script.expect_existence(&id, false);
    script.act(User::Admin, Operation::Restart(script.id(APPLICATION, "shop")));
    script.expect(&id, json!({"status": {"succeeded": 1}}));
}

/// A dependent component waits for all completions of a Job.
fn several_completions(script: &mut Script) {
    script.exclude_restore();
    let mut migration = annotated(job("migration", 20), WAIT_FOR_HEALTH, "true");
    migration["spec"]["completions"] = 3.into();
    let mut settings = versioned("settings", "1");
    settings["dependsOn"] = json!(["migration"]);
    let id = script.id("ConfigMap", "settings");
    script.add([
        applied(shop(script, json!({"components": [component("migration", vec![migration]), settings]}))),
        seconds(50),
    ]);
    script.promise(Promise::Is(id.clone(), Value::Null));
    script.expect_version(&id, "1");
}
