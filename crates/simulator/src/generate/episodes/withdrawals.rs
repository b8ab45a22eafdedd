//! The rules for the fields that a replication or a permit withdraws from an object that it has adopted.

use super::Episode;
use super::parent::{Parent, REPLICATION, database};
use super::permits::{activate, end, merging};
use super::script::Script;
use crate::generate::manifests::{config_map, namespace, object, workload};
use crate::id::{CLAIM, Id};
use serde_json::{Value, json};

pub const EPISODES: &[Episode] = &[
    Episode::new("required-fields", required_fields),
    Episode::new("required-key", required_key),
    Episode::new("lent-items", lent_items),
    Episode::new("lent-labels", lent_labels),
    Episode::new("lent-replicas", lent_replicas),
    Episode::new("shared-target", shared_target),
    Episode::new("irreversible-value", irreversible_value),
];

/// Returns the pattern or the patch of a workload whose container has some fields.
fn container(mut fields: Value) -> Value {
    fields["name"] = "main".into();
    json!({"spec": {"template": {"spec": {"containers": [fields]}}}})
}

/// A replication leaves the fields that an adopted workload needs, and removes the others.
fn required_fields(script: &mut Script) {
    // A backup lacks the record of the adoption.
    script.exclude_restore();
    let parent = Parent::new(script, REPLICATION, "parent");
    let mut web = script.placed(workload("Deployment", "web", "web:1"));
    let id = Id::of(&web);
    script.prepare([web.clone()]);
    script.stays(&id);
    let own = json!({"spec": {"selector": web["spec"]["selector"]}});
    web["spec"]["minReadySeconds"] = 1.into();
    parent.deploy(script, &[web]);
    script.expect(&id, json!({"spec": {"minReadySeconds": 1}}));
    // The user gives up the other fields, so that the replication is their only manager.
    script.apply(object("Deployment", &script.path("web"), own));
    parent.withdraw(script);
    script.expect(&id, json!({"spec": {"minReadySeconds": null}}));
    script.expect(&id, container(json!({"image": "web:1"})));
}

/// A key that the type of an adopted Secret requires loses its value with the replication.
fn required_key(script: &mut Script) {
    script.exclude_restore();
    let parent = Parent::new(script, REPLICATION, "parent");
    let secret = |script: &Script, data| {
        object("Secret", &script.path("login"), json!({"type": "kubernetes.io/ssh-auth", "data": data}))
    };
    let key = json!({"ssh-privatekey": "a2V5"});
    script.prepare([secret(script, key.clone())]);
    script.stays(&script.id("Secret", "login"));
    parent.deploy(script, &[secret(script, key)]);
    script.apply(secret(script, json!({"own": "b3du"})));
    parent.withdraw(script);
    script.expect(&script.id("Secret", "login"), json!({"data": {"own": "b3du", "ssh-privatekey": "e30="}}));
}

/// The items of a list that a permit has replaced return, and those that it has added go.
fn lent_items(script: &mut Script) {
    let variables = |level, more: &[Value]| json!([&[json!({"name": "LEVEL", "value": level})], more].concat());
    let mut web = script.placed(workload("Deployment", "web", "web:1"));
    web["spec"]["template"]["spec"]["containers"][0]["env"] = variables("info", &[]);
    let id = Id::of(&web);
    script.prepare([web]);
    script.stays(&id);
    let added = [json!({"name": "TRACE", "value": "1"})];
    let lent = container(json!({"image": "web:debug", "env": variables("debug", &added)}));
    let permit = activate(script, "debug", merging(vec![object("Deployment", "web", lent.clone())]));
    script.expect(&id, lent);
    end(script, &permit);
    script.expect(&id, container(json!({"image": "web:1", "env": variables("info", &[])})));
    script.expect_not(&id, container(json!({"env": added})));
}

/// A Namespace gets its labels back when a permit ends.
fn lent_labels(script: &mut Script) {
    let labelled = |labels| json!({"metadata": {"labels": labels}});
    let id = Id::new("Namespace", &script.second_namespace());
    script.prepare([namespace(&id.name, json!({"level": "restricted"}))]);
    script.stays(&id);
    let lent = json!({"level": "privileged", "debug": "true"});
    let permit = activate(script, "debug", merging(vec![namespace(&id.name, lent.clone())]));
    script.expect(&id, labelled(lent));
    end(script, &permit);
    script.expect(&id, labelled(json!({"level": "restricted", "debug": null})));
}

/// The replicas that a permit has added stay if their claim is marked.
fn lent_replicas(script: &mut Script) {
    script.prepare([database(script, "Retain", None)]);
    let permit =
        activate(script, "burst", merging(vec![object("StatefulSet", "db", json!({"spec": {"replicas": 2}}))]));
    let added = script.id(CLAIM, "state-db-1");
    script.expect_existence(&added, true);
    script.mark(&added);
    end(script, &permit);
    script.expect_existence(&permit, false);
}

/// A permit and a replication each withdraw only their own keys from an object that they share.
fn shared_target(script: &mut Script) {
    let parent = Parent::new(script, REPLICATION, "parent");
    let settings = |script: &Script, key: &str| config_map(&script.path("settings"), json!({key: "1"}));
    let id = script.id("ConfigMap", "settings");
    script.prepare([settings(script, "own")]);
    script.stays(&id);
    parent.deploy(script, &[settings(script, "replicated")]);
    let permit = activate(script, "debug", merging(vec![settings(script, "lent")]));
    let mut data = json!({"own": "1", "replicated": "1", "lent": "1"});
    let mut keys = ["replicated", "lent"];
    script.dice.shuffle(&mut keys);
    for key in keys {
        script.expect(&id, json!({"data": data}));
        match key {
            "lent" => end(script, &permit),
            _ => _ = parent.withdraw(script),
        }
        data[key] = Value::Null;
    }
    script.expect(&id, json!({"data": data}));
}

/// A value that cannot return, because its object has become immutable, does not keep the other changes from ending.
fn irreversible_value(script: &mut Script) {
    let state = |tier, version| json!({"metadata": {"labels": {"tier": tier}}, "data": {"version": version}});
    let id = script.id("ConfigMap", "limit");
    script.prepare([object("ConfigMap", &script.path("limit"), state("silver", "low"))]);
    script.stays(&id);
    let permit = activate(script, "burst", merging(vec![object("ConfigMap", "limit", state("gold", "high"))]));
    script.patch(&id, json!({"immutable": true}));
    end(script, &permit);
    script.expect(&id, state("silver", "high"));
    script.expect_existence(&permit, false);
}
