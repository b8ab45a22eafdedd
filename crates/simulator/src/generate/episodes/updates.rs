//! The rules for updates that destroy data, and for the values that a rollback keeps.

use super::Episode;
use super::parent::{APPLICATION, Parent, database, in_phase, shop, shop_ids, versioned, with_condition};
use super::script::Script;
use crate::generate::manifests::{claim, component, object, policy, workload};
use crate::id::{AUTO_ROLLBACK, CLAIM, Id};
use crate::scenario::{Operation, User};
use serde_json::{Value, json};

pub const EPISODES: &[Episode] = &[
    Episode::new("scale-down", scale_down),
    Episode::new("added-replicas", added_replicas),
    Episode::new("recreated-claim", recreated_claim),
    Episode::new("lasting-values", lasting_values),
    Episode::new("reverted-replicas", reverted_replicas),
    Episode::new("protected-claims", protected_claims),
    Episode::new("revocable-recreation", revocable_recreation),
];

fn scaled(script: &Script, replicas: u32, when_scaled: &str) -> [Value; 1] {
    let mut set = database(script, "Retain", None);
    set["spec"]["replicas"] = replicas.into();
    set["spec"]["persistentVolumeClaimRetentionPolicy"]["whenScaled"] = when_scaled.into();
    [set]
}

/// An update does not scale a marked claim away, whichever version has the policy that deletes it.
fn scale_down(script: &mut Script) {
    let parent = Parent::pick(script);
    let initial = script.dice.pick(&["Retain", "Delete"]);
    parent.deploy(script, &scaled(script, 2, initial));
    script.mark(&script.id(CLAIM, "state-db-1"));
    for (when_scaled, replicas) in [("Delete", 2), ("Retain", 1)] {
        script.apply(parent.declaring(&scaled(script, 1, when_scaled)));
        script.expect(&script.id("StatefulSet", "db"), json!({"spec": {"replicas": replicas}}));
    }
}

/// With `--semantics 0.5`, an edit removes only the claims of declared replicas, and not of those that were added.
fn added_replicas(script: &mut Script) {
    let parent = Parent::pick(script);
    parent.deploy(script, &scaled(script, 3, "Delete"));
    parent.deploy(script, &scaled(script, 2, "Delete"));
    let added = script.id(CLAIM, "state-db-2");
    script.expect_existence(&added, false);
    script.patch(&script.id("StatefulSet", "db"), json!({"spec": {"replicas": 3}}));
    if script.is_strict() {
        script.expect_existence(&added, true);
        script.stays(&added);
        script.apply(parent.declaring(&scaled(script, 1, "Delete")));
    }
}

/// `recreateFields` does not replace a marked claim.
fn recreated_claim(script: &mut Script) {
    let mut parent = Parent::new(script, APPLICATION, "parent");
    let rule = json!({"selector": {"resourceTypes": [CLAIM]}, "strategy": {"recreateFields": ["spec.accessModes"]}});
    parent.policies = vec![policy("update", "resource-update", json!({"rules": [rule]}))];
    let mut data = [claim(&script.path("data"))];
    let id = Id::of(&data[0]);
    parent.deploy(script, &data);
    let is_marked = script.dice.percent(70);
    if is_marked {
        script.mark(&id);
    }
    data[0]["spec"]["accessModes"] = json!(["ReadWriteMany"]);
    script.apply(parent.declaring(&data));
    script.expect(&id, json!({"spec": {"accessModes": [if is_marked { "ReadWriteOnce" } else { "ReadWriteMany" }]}}));
}

/// A rollback keeps the growth of a claim, and the replicas that an autoscaler has set.
fn lasting_values(script: &mut Script) {
    script.exclude_restore();
    let (application, settings) = shop_ids(script);
    let web = script.id("Deployment", "web");
    script.patch(&Id::new("StorageClass", "standard"), json!({"allowVolumeExpansion": true}));
    let target = json!({"apiVersion": "apps/v1", "kind": "Deployment", "name": "web"});
    let spec = json!({"scaleTargetRef": target, "maxReplicas": 5});
    script.prepare([object("HorizontalPodAutoscaler", &script.path("web"), json!({"spec": spec}))]);
    for version in ["1", "2"] {
        let mut data = claim("data");
        data["spec"]["resources"]["requests"]["storage"] = format!("{version}Gi").into();
        let [web, other] = ["web", "other"].map(|name| workload("Deployment", name, &format!("web:{version}")));
        let main = component("main", vec![data, web, other]);
        script.apply(shop(script, json!({"components": [versioned("settings", version), main]})));
        script.expect(&application, in_phase("running"));
    }
    let other = script.id("Deployment", "other");
    [&web, &other].into_iter().for_each(|id| script.patch(id, json!({"spec": {"replicas": 2}})));
    script.expect(&other, json!({"spec": {"replicas": 1}}));
    script.never(&web, json!({"spec": {"replicas": 1}}));
    script.act(User::Admin, Operation::Rollback(application));
    script.expect_version(&settings, "1");
    script.expect(&web, json!({"spec": {"template": {"spec": {"containers": [{"image": "web:1"}]}}}}));
}

/// With `--semantics 0.5`, a rollback does not scale claims away, nor does the edit of a parent of the Application.
fn reverted_replicas(script: &mut Script) {
    let parent = Parent::new(script, APPLICATION, "parent");
    let child = script.dice.percent(50).then(|| Parent::new(script, APPLICATION, "child"));
    for replicas in [1, 2] {
        let set = scaled(script, replicas, "Delete");
        let objects = child.as_ref().map_or(set.clone(), |child| [child.declaring(&set)]);
        parent.deploy(script, &objects);
    }
    let added = script.id(CLAIM, "state-db-1");
    script.expect_existence(&added, true);
    if script.is_strict() {
        script.stays(&added);
    } else {
        script.mark(&added);
    }
    script.act(User::Admin, Operation::Rollback(parent.id.clone()));
    let keeper = child.unwrap_or(parent);
    script.expect(&keeper.id, with_condition("DataKept", "True"));
}

/// With `--semantics 0.5`, a `garbage-collect` rule for claims also protects those of a StatefulSet.
fn protected_claims(script: &mut Script) {
    let mut parent = Parent::new(script, APPLICATION, "parent");
    let rule = json!({"selector": {"resourceTypes": [CLAIM]}, "strategy": "never"});
    parent.policies = vec![policy("keep", "garbage-collect", json!({"rules": [rule]}))];
    let set = |script: &Script, replicas: u32| {
        let mut set = database(script, "Delete", None);
        set["spec"]["replicas"] = replicas.into();
        [set]
    };
    let data = ["state-db-0", "state-db-1"].map(|name| script.id(CLAIM, name));
    parent.deploy(script, &set(script, 2));
    script.expect_existence(&data[1], true);
    parent.deploy(script, &set(script, 1));
    script.expect_existence(&data[1], script.is_strict());
    parent.withdraw(script);
    script.expect_existence(&data[0], script.is_strict());
}

/// Under automatic rollbacks, `recreateFields` replaces no claim.
fn revocable_recreation(script: &mut Script) {
    let mut parent = Parent::new(script, APPLICATION, "parent");
    let rule = json!({"selector": {"resourceTypes": [CLAIM]}, "strategy": {"recreateFields": ["spec.accessModes"]}});
    parent.policies = vec![policy("update", "resource-update", json!({"rules": [rule]}))];
    parent.annotations[AUTO_ROLLBACK] = "5m".into();
    let mut data = [claim(&script.path("data"))];
    parent.deploy(script, &data);
    script.stays(&Id::of(&data[0]));
    data[0]["spec"]["accessModes"] = json!(["ReadWriteMany"]);
    script.apply(parent.declaring(&data));
    script.expect(&parent.id, with_condition("DataKept", "True"));
}
