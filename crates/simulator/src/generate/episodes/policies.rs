//! The rules of docs/application-policies.md, and those for drift.

use super::Episode;
use super::parent::{APPLICATION, Parent, deployment_of, failing_step, in_phase, shop, versioned};
use super::script::Script;
use crate::generate::manifests::{component, config_map, namespace, policy, workload};
use crate::id::{EDITED, FINALIZER, Id};
use serde_json::{Value, json};

pub const EPISODES: &[Episode] = &[
    Episode::new("drift", drift),
    Episode::new("apply-once", apply_once),
    Episode::new("existing-objects", existing_objects),
    Episode::new("resource-update", resource_update),
    Episode::new("late-collection", late_collection),
    Episode::new("placement", placement),
    Episode::new("deletion-order", deletion_order),
    Episode::new("legacy-objects", legacy_objects),
    Episode::new("contested-object", contested_object),
    Episode::new("unhealed-objects", unhealed_objects),
    Episode::new("crowded-start", crowded_start),
];

/// Returns a policy with one rule for the objects of one name.
fn rule(kind: &str, name: &str, mut rule: Value) -> Value {
    rule["selector"] = json!({"resourceNames": [name]});
    policy(&format!("{kind}-{name}"), kind, json!({"rules": [rule]}))
}

/// Any parent corrects the spec and the metadata of a workload, and keeps the fields that others add.
fn drift(script: &mut Script) {
    let parent = Parent::pick(script);
    let mut web = workload("Deployment", "web", "web:1");
    web["metadata"] = json!({"name": "web", "namespace": script.name, "labels": {"tier": "gold"}});
    let id = Id::of(&web);
    parent.deploy(script, &[web]);
    script.stays(&id);
    script.patch(&id, json!({"metadata": {"labels": {"tier": EDITED, "added": "yes"}}}));
    script.expect(&id, json!({"metadata": {"labels": {"tier": "gold", "added": "yes"}}}));
    script.patch(&id, json!({"spec": {"replicas": 2, "minReadySeconds": 1}}));
    script.expect(&id, json!({"spec": {"replicas": 1, "minReadySeconds": 1}}));
}

/// A rule exempts only its path, and only on its occasions.
fn apply_once(script: &mut Script) {
    let occasions = ["always", "onStateKeep", "onUpdate"];
    let name = |occasion: &str| occasion.to_lowercase();
    let version = |script: &Script, version: &str| {
        let data = json!({"exempt": version, "version": version});
        let objects = occasions.map(|occasion| config_map(&name(occasion), data.clone()));
        let rules = occasions.map(|occasion| {
            let strategy = json!({"path": ["data.exempt"], "affect": occasion});
            json!({"selector": {"resourceNames": [name(occasion)]}, "strategy": strategy})
        });
        let policies = [policy("once", "apply-once", json!({"enable": true, "rules": rules}))];
        shop(script, json!({"components": [component("main", objects.into())], "policies": policies}))
    };
    let ids = occasions.map(|occasion| script.id("ConfigMap", &name(occasion)));
    let expect = |script: &mut Script, version, values: [&str; 3]| {
        for (id, exempt) in ids.iter().zip(values) {
            script.expect(id, json!({"data": {"exempt": exempt, "version": version}}));
        }
    };
    script.apply(version(script, "1"));
    expect(script, "1", ["1"; 3]);
    ids.iter().for_each(|id| script.patch(id, json!({"data": {"exempt": EDITED, "version": EDITED}})));
    expect(script, "1", [EDITED, EDITED, "1"]);
    script.apply(version(script, "2"));
    // The last object gets its new value whenever it is next healed.
    for (id, exempt) in ids.iter().zip([EDITED, "2"]) {
        script.expect(id, json!({"data": {"exempt": exempt, "version": "2"}}));
    }
    script.delete(&script.id(APPLICATION, "shop"));
}

/// `take-over` adopts an existing object, and `read-only` neither writes nor deletes one.
fn existing_objects(script: &mut Script) {
    let names = ["adopted", "observed"];
    let [adopted, observed] = names.map(|name| script.id("ConfigMap", name));
    script.prepare(names.map(|name| config_map(&script.path(name), json!({"version": "own"}))));
    script.stays(&observed);
    script.never(&observed, json!({"data": {"version": "1"}}));
    let mut parent = Parent::new(script, APPLICATION, "parent");
    parent.policies = vec![rule("take-over", "adopted", json!({})), rule("read-only", "observed", json!({}))];
    parent.deploy(script, &names.map(|name| config_map(&script.path(name), json!({"version": "1"}))));
    script.expect_version(&adopted, "1");
    script.expect(&parent.id, in_phase("running"));
    parent.withdraw(script);
    script.expect_existence(&adopted, false);
}

/// `replace` removes the fields of others, and `recreateFields` gets past an immutable object.
fn resource_update(script: &mut Script) {
    let mut parent = Parent::new(script, APPLICATION, "parent");
    parent.policies = vec![
        rule("resource-update", "replaced", json!({"strategy": {"op": "replace"}})),
        rule("resource-update", "recreated", json!({"strategy": {"recreateFields": ["data.version"]}})),
    ];
    let objects = |script: &Script, version| {
        let mut objects =
            ["replaced", "recreated"].map(|name| config_map(&script.path(name), json!({"version": version})));
        objects[1]["immutable"] = true.into();
        objects
    };
    let replaced = script.id("ConfigMap", "replaced");
    parent.deploy(script, &objects(script, "1"));
    script.stays(&replaced);
    script.patch(&replaced, json!({"data": {"added": "yes"}}));
    parent.deploy(script, &objects(script, "2"));
    script.expect(&replaced, json!({"data": {"version": "2", "added": null}}));
    script.expect_version(&script.id("ConfigMap", "recreated"), "2");
}

/// A failed version prunes only with `continueOnFailure`, and `onAppDelete` heals an object until the end.
fn late_collection(script: &mut Script) {
    let continues = script.dice.percent(50);
    let mut collection = rule("garbage-collect", "lasting", json!({"strategy": "onAppDelete"}));
    collection["properties"]["continueOnFailure"] = continues.into();
    let version = |script: &Script, names: &[&str], version| {
        let components = Vec::from_iter(names.iter().map(|name| versioned(name, version)));
        shop(script, json!({"components": components, "policies": [collection]}))
    };
    let [old, lasting] = ["old", "lasting"].map(|name| script.id("ConfigMap", name));
    script.apply(version(script, &["base", "old", "lasting"], "1"));
    script.expect_version(&lasting, "1");
    script.stays(&lasting);
    let mut failed = version(script, &["base"], "2");
    failed["spec"]["workflow"] = json!({"steps": [deployment_of("base"), failing_step()]});
    script.apply(failed);
    script.expect_existence(&old, !continues);
    script.apply(version(script, &["base"], "3"));
    script.expect_existence(&old, false);
    script.patch(&lasting, json!({"data": {"version": EDITED}}));
    script.expect_version(&lasting, "1");
    script.lift();
    script.delete(&script.id(APPLICATION, "shop"));
    script.expect_existence(&lasting, false);
}

/// A topology moves the objects to its namespace, and an override selects and changes components.
fn placement(script: &mut Script) {
    script.prepare([namespace(&script.second_namespace(), json!({}))]);
    let mut spec = json!({"components": [versioned("web", "1"), versioned("debug", "1")]});
    script.apply(shop(script, spec.clone()));
    script.expect_version(&script.id("ConfigMap", "debug"), "1");
    let change = json!({"name": "^web$", "properties": versioned("web", "2")["properties"]});
    spec["policies"] = json!([
        policy("place", "topology", json!({"clusters": ["local"], "namespace": script.second_namespace()})),
        policy("change", "override", json!({"components": [change], "selector": ["web"]})),
    ]);
    script.stays_missing(&Id::new("ConfigMap", &script.second_path("debug")));
    script.apply(shop(script, spec));
    script.expect_version(&Id::new("ConfigMap", &script.second_path("web")), "2");
    for name in ["web", "debug"] {
        script.expect_existence(&script.id("ConfigMap", name), false);
    }
}

/// With `order: dependency`, a component stays until those that depend on it are gone.
fn deletion_order(script: &mut Script) {
    script.exclude_restore();
    let [base, top] = ["base", "top"].map(|name| script.id("ConfigMap", name));
    let mut components = [versioned("base", "1"), versioned("top", "1")];
    components[1]["dependsOn"] = json!(["base"]);
    let policies = Vec::from_iter(
        (!script.is_strict()).then(|| policy("order", "garbage-collect", json!({"order": "dependency"}))),
    );
    script.apply(shop(script, json!({"components": components, "policies": policies})));
    script.expect_existence(&top, true);
    script.patch(&top, json!({"metadata": {"finalizers": [FINALIZER]}}));
    script.stays(&base);
    script.delete(&script.id(APPLICATION, "shop"));
    script.lift();
    script.patch(&top, json!({"metadata": {"finalizers": null}}));
    script.expect_existence(&base, false);
}

/// `keepLegacyResource` keeps the objects of earlier versions until the Application is deleted.
fn legacy_objects(script: &mut Script) {
    let policies = [policy("keep", "garbage-collect", json!({"keepLegacyResource": true}))];
    let names = ["first", "second", "third"];
    for name in names {
        script.apply(shop(script, json!({"components": [versioned(name, "1")], "policies": policies})));
        script.expect_existence(&script.id("ConfigMap", name), true);
        script.stays(&script.id("ConfigMap", name));
    }
    script.lift();
    script.delete(&script.id(APPLICATION, "shop"));
    names.iter().for_each(|name| script.expect_existence(&script.id("ConfigMap", name), false));
}

/// `take-over` does not take the object of another Application, and its failure deletes nothing.
fn contested_object(script: &mut Script) {
    let [owner, mut rival] = ["owner", "rival"].map(|name| Parent::new(script, APPLICATION, name));
    let version = |script: &Script, version| [config_map(&script.path("settings"), json!({"version": version}))];
    let settings = script.id("ConfigMap", "settings");
    rival.policies = vec![rule(script.dice.pick(&["take-over", "shared-resource"]), "settings", json!({}))];
    owner.deploy(script, &version(script, "1"));
    script.stays(&settings);
    script.never(&settings, json!({"data": {"version": "2"}}));
    script.apply(rival.declaring(&version(script, "2")));
    script.expect(&rival.id, in_phase("workflowFailed"));
    rival.withdraw(script);
}

/// `apply-once` without rules heals nothing, but a new version still applies.
fn unhealed_objects(script: &mut Script) {
    script.exclude_restore();
    let policies = [policy("once", "apply-once", json!({"enable": true}))];
    let names = ["edited", "deleted"];
    let [edited, deleted] = names.map(|name| script.id("ConfigMap", name));
    let version = |script: &Script, version| {
        shop(script, json!({"components": names.map(|name| versioned(name, version)), "policies": policies}))
    };
    script.apply(version(script, "1"));
    script.expect_version(&deleted, "1");
    script.patch(&edited, json!({"data": {"version": EDITED}}));
    script.delete(&deleted);
    script.expect_version(&edited, EDITED);
    script.expect_existence(&deleted, false);
    script.apply(version(script, "2"));
    [edited, deleted].iter().for_each(|id| script.expect_version(id, "2"));
}

/// A first deployment with many objects neither adopts nor deletes one that a user has created.
fn crowded_start(script: &mut Script) {
    let parent = Parent::new(script, APPLICATION, "parent");
    let objects = ["a", "b", "c", "d", "taken"].map(|name| config_map(&script.path(name), json!({"version": "1"})));
    let taken = script.id("ConfigMap", "taken");
    script.prepare([config_map(&script.path("taken"), json!({"version": "own"}))]);
    script.stays(&taken);
    script.apply(parent.declaring(&objects));
    script.expect(&parent.id, in_phase("workflowFailed"));
    parent.withdraw(script);
    script.expect_version(&taken, "own");
    script.expect_existence(&Id::of(&objects[0]), false);
}
