//! The rules of docs/workflow-providers.md and docs/secrets.md for the steps of a workflow.

use super::Episode;
use super::parent::{cue_definition, deployment_of, in_phase, plain_shop, shop, shop_ids, versioned};
use super::script::{Script, seconds};
use crate::generate::manifests::{annotated, claim, component, config_map, lasting_job, object};
use crate::id::{EDITED, Id};
use crate::scenario::{Choice, Operation, User};
use serde_json::{Value, json};

pub const EPISODES: &[Episode] = &[
    Episode::new("applying-step", applying_step),
    Episode::in_tenant("confined-step", confined_step),
    Episode::new("sealed-output", sealed_output),
    Episode::new("component-outputs", component_outputs),
    Episode::new("external-workflow", external_workflow),
    Episode::new("scheduled-restart", scheduled_restart),
    Episode::new("exported-data", exported_data),
];

fn with_steps(script: &Script, steps: Value) -> Value {
    shop(script, json!({"components": [], "workflow": {"steps": steps}}))
}

/// Defines the step `put`, which applies its property `value` once the ConfigMap `gate` exists.
fn define_put(script: &mut Script) {
    let template = r#"
        import ("vela/builtin", "vela/kube")
        gate: kube.#Read & {$params: value: {
            apiVersion: "v1", kind: "ConfigMap", metadata: {name: "gate", namespace: context.namespace}
        }}
        wait: builtin.#ConditionalWait & {$params: continue: gate.$returns.err == _|_}
        apply: kube.#Apply & {$params: value: parameter.value}
        parameter: value: {...}
    "#;
    script.prepare([cue_definition(script, "WorkflowStepDefinition", "put", template)]);
}

fn put(value: &Value) -> Value {
    json!({"name": value["metadata"]["name"], "type": "put", "properties": {"value": value}})
}

/// A step in CUE waits for its condition. The objects that it applies are healed and collected, and marked data stays.
fn applying_step(script: &mut Script) {
    let (application, settings) = shop_ids(script);
    let objects = [config_map(&script.path("settings"), json!({"version": "1"})), claim(&script.path("data"))];
    define_put(script);
    script.stays_missing(&settings);
    script.apply(with_steps(script, json!(objects.each_ref().map(put))));
    script.expect(&application, in_phase("runningWorkflow"));
    script.lift();
    script.apply(config_map(&script.path("gate"), json!({})));
    script.expect(&application, in_phase("running"));
    script.mark(&Id::of(&objects[1]));
    script.patch(&settings, json!({"data": {"version": EDITED}}));
    script.expect_version(&settings, "1");
    script.apply(with_steps(script, json!([put(&config_map(&script.path("other"), json!({})))])));
    script.expect_existence(&settings, false);
}

/// The calls of a member's step have only the permissions of the tenant.
fn confined_step(script: &mut Script) {
    let (application, settings) = shop_ids(script);
    let outside = config_map(&format!("default/{}", script.name), json!({}));
    define_put(script);
    script.prepare([config_map(&script.path("gate"), json!({}))]);
    script.stays_missing(&Id::of(&outside));
    let steps = json!([put(&config_map(&script.path("settings"), json!({"version": "1"}))), put(&outside)]);
    script.apply_as_member(with_steps(script, steps));
    script.expect_version(&settings, "1");
    script.expect_not(&application, in_phase("running"));
}

/// A value of a Secret reaches a step after an approval, and is never readable in the status.
fn sealed_output(script: &mut Script) {
    script.exclude_restore();
    let (application, _) = shop_ids(script);
    let key = "ZXhhbXBsZS1rZXk=";
    let read = json!({
        "name": "read", "type": "read-object", "properties": {"apiVersion": "v1", "kind": "Secret", "name": "login"},
        "outputs": [
            {"name": "key", "valueFrom": "output.value.data.key"},
            {"name": "source", "valueFrom": "output.value.metadata.name"},
        ],
    });
    let write = json!({
        "name": "write", "type": "apply-object", "properties": {"value": object("Secret", "copy", json!({}))},
        "inputs": [{"from": "key", "parameterKey": "value.data.key"}],
    });
    let outputs = |outputs| json!({"status": {"workflow": {"outputs": outputs}}});
    script.prepare([object("Secret", &script.path("login"), json!({"data": {"key": key}}))]);
    script.never(&application, outputs(json!({"key": key})));
    script.apply(with_steps(script, json!([read, {"name": "approve-write", "type": "suspend"}, write])));
    script.expect(&application, outputs(json!({"source": "login"})));
    script.act(User::Admin, Operation::Approve(application, Choice::First));
    script.expect(&script.id("Secret", "copy"), json!({"data": {"key": key}}));
}

/// A component gets the output of another one in each version.
fn component_outputs(script: &mut Script) {
    for version in ["1", "2"] {
        let mut source = versioned("source", version);
        source["outputs"] = json!([{"name": "version", "valueFrom": "output.data.version"}]);
        let mut taker = versioned("settings", "unset");
        taker["inputs"] = json!([{"from": "version", "parameterKey": "objects[0].data.version"}]);
        let mut spec = json!({"components": [taker, source]});
        if script.dice.percent(50) {
            spec["policies"] = json!([{"name": "here", "type": "topology", "properties": {"clusters": ["local"]}}]);
        }
        script.never(&script.id("ConfigMap", "settings"), json!({"data": {"version": "unset"}}));
        script.apply(shop(script, spec));
        script.expect_version(&script.id("ConfigMap", "settings"), version);
    }
}

/// An edit of a Workflow is a version, and a rollback runs the Workflow that its revision has recorded.
fn external_workflow(script: &mut Script) {
    let (application, settings) = shop_ids(script);
    let extra = script.id("ConfigMap", "extra");
    let flow = |script: &Script, steps: &[Value]| object("Workflow", &script.path("flow"), json!({"steps": steps}));
    let steps = ["settings", "extra"].map(deployment_of);
    let components = ["settings", "extra"].map(|name| versioned(name, "1"));
    script.prepare([flow(script, &steps[..1])]);
    script.apply(shop(script, json!({"components": components, "workflow": {"ref": "flow"}})));
    script.expect_version(&settings, "1");
    script.stays(&settings);
    script.apply(flow(script, &steps));
    script.expect_version(&extra, "1");
    script.act(User::Admin, Operation::Rollback(application));
    script.expect_existence(&extra, false);
}

/// A workflow with an interval runs its Job again after that time, and not before.
fn scheduled_restart(script: &mut Script) {
    script.exclude_restore();
    let (application, _) = shop_ids(script);
    let report = lasting_job("report", 2);
    let id = script.id("Job", "report");
    let manifest = shop(script, json!({"components": [component("report", vec![report])]}));
    script.apply(annotated(manifest, "app.oam.dev/restart-workflow", "8m"));
    script.expect(&id, json!({"status": {"succeeded": 1}}));
    script.delete(&id);
    script.expect_existence(&id, false);
    script.add([seconds(8 * 60)]);
    script.expect_existence(&id, true);
    script.delete(&application);
}

/// The objects that built-in steps write belong to the Application, and go with their steps.
fn exported_data(script: &mut Script) {
    let steps = json!([
        {"name": "export", "type": "export-data", "properties": {"name": "exported", "data": {"version": "1"}}},
        {"name": "web", "type": "apply-deployment", "properties": {"image": "web:1"}},
        {"name": "login", "type": "export2secret", "properties": {"secretName": "login", "data": {"key": "example"}}},
    ]);
    let ids = [("ConfigMap", "exported"), ("Deployment", "web"), ("Secret", "login")]
        .map(|(kind, name)| script.id(kind, name));
    script.apply(with_steps(script, steps));
    ids.iter().for_each(|id| script.expect_existence(id, true));
    script.delete(&ids[0]);
    script.expect_version(&ids[0], "1");
    script.apply(plain_shop(script, "1"));
    ids.iter().for_each(|id| script.expect_existence(id, false));
}
