//! The rules of docs/definition-reference.md and docs/application-policies.md for the objects that a version renders.

use super::Episode;
use super::parent::{cue_definition, definition, in_phase, shop, shop_ids, versioned, with_condition};
use super::script::Script;
use crate::generate::manifests::{annotated, config_map, namespace, object, policy};
use crate::id::{ANY, CLAIM, EDITED, Id};
use crate::scenario::{Operation, User};
use serde_json::{Value, json};

pub const EPISODES: &[Episode] = &[
    Episode::new("referred-objects", referred_objects),
    Episode::new("patching-traits", patching_traits),
    Episode::new("pinned-definition", pinned_definition),
    Episode::new("output-policy", output_policy),
    Episode::new("transforming-policy", transforming_policy),
    Episode::new("replicated-component", replicated_component),
    Episode::new("health-policy", health_policy),
    Episode::new("late-trait", late_trait),
];

fn web(traits: Value) -> Value {
    json!({"name": "web", "type": "worker", "properties": {"image": "web:1"}, "traits": traits})
}

fn pod_spec(spec: Value) -> Value {
    json!({"spec": {"template": {"spec": spec}}})
}

/// `ref-objects` copies its sources with each version, and a rollback restores the earlier copies. The sources stay.
fn referred_objects(script: &mut Script) {
    let (application, _) = shop_ids(script);
    let target = script.second_namespace();
    let objects =
        json!([{"resource": "secret", "name": "login"}, {"resource": "configmap", "labelSelector": {"copy": "yes"}}]);
    let [login, selected, other] = [("Secret", "login"), ("ConfigMap", "selected"), ("ConfigMap", "other")]
        .map(|(kind, name)| Id::new(kind, &script.second_path(name)));
    let labelled = object("ConfigMap", &script.path("selected"), json!({"metadata": {"labels": {"copy": "yes"}}}));
    script.prepare([namespace(&target, json!({})), labelled.clone(), config_map(&script.path("other"), json!({}))]);
    script.stays(&Id::of(&labelled));
    script.stays_missing(&other);
    let values = ["Zmlyc3Qta2V5", "c2Vjb25kLWtleQ=="].map(|key| json!({"data": {"key": key}}));
    for (version, values) in ["1", "2"].into_iter().zip(&values) {
        let copies = json!({"name": "copies", "type": "ref-objects", "properties": {"objects": objects}});
        let policies = [policy("place", "topology", json!({"clusters": ["local"], "namespace": target}))];
        script.prepare([object("Secret", &script.path("login"), values.clone())]);
        script
            .apply(shop(script, json!({"components": [copies, versioned("settings", version)], "policies": policies})));
        script.expect(&login, values.clone());
    }
    // The key of the sealed copies is not in the backup.
    script.exclude_restore();
    script.act(User::Admin, Operation::Rollback(application.clone()));
    script.expect(&login, values[0].clone());
    script.expect_existence(&selected, true);
    script.delete(&application);
    script.expect_existence(&login, false);
    script.expect(&script.id("Secret", "login"), values[1].clone());
}

/// Traits add containers, variables and a claim. An edit that removes them takes all of that away.
fn patching_traits(script: &mut Script) {
    let proxy = "// +patchKey=name\npatch: spec: template: spec: containers: [{name: \"proxy\", image: parameter.image}]\n\
        parameter: image: string";
    let traits = json!([
        {"type": "storage", "properties": {"pvc": [{"name": "data", "mountPath": "/data"}]}},
        {"type": "env", "properties": {"env": {"LEVEL": "debug"}}},
        {"type": "proxy", "properties": {"image": "proxy:1"}},
    ]);
    let [deployment, data] = [script.id("Deployment", "web"), script.id(CLAIM, "data")];
    let additions = [
        json!({"containers": [{"name": "web", "image": "web:1"}, {"name": "proxy", "image": "proxy:1"}]}),
        json!({"containers": [{"name": "web", "env": [{"name": "LEVEL", "value": "debug"}]}]}),
        json!({"volumes": [{"persistentVolumeClaim": {"claimName": "data"}}]}),
    ]
    .map(pod_spec);
    script.prepare([cue_definition(script, "TraitDefinition", "proxy", proxy)]);
    script.apply(shop(script, json!({"components": [web(traits)]})));
    additions.iter().for_each(|pattern| script.expect(&deployment, pattern.clone()));
    script.expect_existence(&data, true);
    script.stays(&deployment);
    script.apply(shop(script, json!({"components": [web(json!([]))]})));
    additions.into_iter().for_each(|pattern| script.expect_not(&deployment, pattern));
    script.expect_existence(&data, false);
}

/// A type with a version selects that revision of its definition, whatever the latest one is.
fn pinned_definition(script: &mut Script) {
    let (_, settings) = shop_ids(script);
    for version in ["1.0.0", "1.1.0", "2.0.0"] {
        let mut store = definition(script, &[config_map("settings", json!({"version": version}))]);
        store["spec"]["version"] = version.into();
        script.apply(store);
        script.recover();
    }
    let mut cases = [("store@1.0.0", "1.0.0"), ("store@1", "1.1.0"), ("store", "2.0.0")];
    script.dice.shuffle(&mut cases);
    for (kind, version) in cases {
        script.apply(shop(script, json!({"components": [{"name": "main", "type": kind}]})));
        script.expect_version(&settings, version);
    }
}

/// The object of a policy is healed, follows its definition with `autoUpdate`, and goes with the policy.
fn output_policy(script: &mut Script) {
    let notes = script.id("ConfigMap", "notes");
    let noting = |script: &Script, version| {
        let template = format!("output: {}", config_map("notes", json!({"version": version})));
        cue_definition(script, "PolicyDefinition", "noting", &template)
    };
    let version = |script: &Script, policies: Value| {
        let spec = json!({"components": [versioned("settings", "1")], "policies": policies});
        annotated(shop(script, spec), "app.oam.dev/autoUpdate", "true")
    };
    script.prepare([noting(script, "1")]);
    script.apply(version(script, json!([policy("notes", "noting", json!({}))])));
    script.expect_version(&notes, "1");
    script.patch(&notes, json!({"data": {"version": EDITED}}));
    script.expect_version(&notes, "1");
    script.apply(noting(script, "2"));
    script.expect_version(&notes, "2");
    script.apply(version(script, json!([])));
    script.expect_existence(&notes, false);
}

/// A policy can replace the components and label the Application, but stores no key that instructs the manager.
fn transforming_policy(script: &mut Script) {
    let (application, settings) = shop_ids(script);
    let output = json!({
        "components": [versioned("settings", "transformed")],
        "labels": {"team": "solar"},
        "annotations": {"prune.stanchion.dev/confirm": "false"},
    });
    let mut shaping = cue_definition(script, "PolicyDefinition", "shaping", &format!("output: {output}"));
    shaping["spec"]["scope"] = "Application".into();
    let version = |script: &Script, policies: Value| {
        shop(script, json!({"components": [versioned("settings", "own")], "policies": policies}))
    };
    script.prepare([shaping]);
    script.never(&application, json!({"metadata": {"annotations": output["annotations"]}}));
    script.apply(version(script, json!([policy("shape", "shaping", json!({}))])));
    script.expect_version(&settings, "transformed");
    script.apply(version(script, json!([])));
    script.expect_version(&settings, "own");
    script.expect(&application, json!({"metadata": {"labels": output["labels"]}}));
}

/// `replication` deploys a component for each key, with the traits that an override has changed.
fn replicated_component(script: &mut Script) {
    let template = r#"output: {apiVersion: "v1", kind: "ConfigMap", metadata: name: "shard-\(context.replicaKey)"}"#;
    let version = |script: &Script, keys: &[&str]| {
        let traits = json!([
            {"type": "labels", "properties": {"tier": "silver", "team": "solar"}},
            {"type": "annotations", "properties": {"note": "1"}},
        ]);
        let changes =
            json!([{"type": "labels", "properties": {"tier": "gold"}}, {"type": "annotations", "disable": true}]);
        let policies = [
            policy("here", "topology", json!({"clusters": ["local"]})),
            policy("gold", "override", json!({"components": [{"name": "sh*", "traits": changes}]})),
            policy("shards", "replication", json!({"keys": keys})),
        ];
        shop(
            script,
            json!({"components": [{"name": "shard", "type": "shard", "traits": traits}], "policies": policies}),
        )
    };
    let [east, west] = ["shard-east", "shard-west"].map(|name| script.id("ConfigMap", name));
    let metadata = json!({"labels": {"tier": "gold", "team": "solar"}, "annotations": {"note": null}});
    script.prepare([cue_definition(script, "ComponentDefinition", "shard", template)]);
    script.apply(version(script, &["east", "west"]));
    [&east, &west].into_iter().for_each(|id| script.expect(id, json!({"metadata": metadata})));
    script.stays(&east);
    script.apply(version(script, &["east"]));
    script.expect_existence(&west, false);
}

/// The health policy of a definition decides when a dependent component is deployed.
fn health_policy(script: &mut Script) {
    script.exclude_restore();
    let (application, settings) = shop_ids(script);
    let mut store = definition(script, &[config_map("gate", json!({"version": "1"}))]);
    store["spec"]["status"] = json!({
        "healthPolicy": "isHealth: context.output.data.open != _|_",
        "customStatus": "message: \"version \\(context.output.data.version)\"",
    });
    let mut dependent = versioned("settings", "1");
    dependent["dependsOn"] = json!(["gate"]);
    script.prepare([store]);
    script.stays_missing(&settings);
    script.apply(shop(script, json!({"components": [{"name": "gate", "type": "store"}, dependent]})));
    script.expect(&application, json!({"status": {"services": [{"healthy": false, "message": "version 1"}]}}));
    script.lift();
    script.patch(&script.id("ConfigMap", "gate"), json!({"data": {"open": "true"}}));
    script.expect_version(&settings, "1");
    script.expect(&application, with_condition("Ready", "True"));
}

/// The output of a `PostDispatch` trait follows the healthy workload.
fn late_trait(script: &mut Script) {
    // An Application that is restored first creates the workload without the user's replicas.
    script.exclude_restore();
    let (application, _) = shop_ids(script);
    let template = r#"outputs: report: {
        apiVersion: "v1", kind: "ConfigMap", metadata: name: "report"
        data: version: "\(context.output.status.readyReplicas)"
    }"#;
    let mut reporting = cue_definition(script, "TraitDefinition", "reporting", template);
    reporting["spec"]["stage"] = "PostDispatch".into();
    let report = script.id("ConfigMap", "report");
    script.prepare([reporting]);
    script.apply(shop(script, json!({"components": [web(json!([{"type": "reporting"}]))]})));
    script.expect_version(&report, "1");
    script.patch(&script.id("Deployment", "web"), json!({"spec": {"replicas": 2}}));
    script.expect_version(&report, "2");
    script.expect(&application, in_phase("running"));
    script.delete(&application);
    script.expect_existence(&script.id("Deployment", ANY), false);
    script.expect_existence(&report, false);
}
