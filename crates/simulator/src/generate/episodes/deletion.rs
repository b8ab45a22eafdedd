//! The rules of docs/deletion-reference.md for the objects of one parent.

use super::Episode;
use super::parent::{APPLICATION, Parent, REPLICATION, Removal, claims, database, password};
use super::script::{Script, blindness, outage, seconds};
use crate::generate::applied;
use crate::generate::manifests::{
    annotated, claim, claim_of, config_map, custom_kind, data_volume, mounting, namespace, object, policy, volume,
    workload,
};
use crate::id::{self, CLAIM, Id, KEEP, MANAGED_BY, PUBLISH_VERSION};
use crate::scenario::{Operation, Promise, Step, User};
use serde_json::json;

pub const EPISODES: &[Episode] = &[
    Episode::new("kept-objects", kept_objects),
    Episode::new("keeping-parent", keeping_parent),
    Episode::new("used-containers", used_containers),
    Episode::new("own-contents", own_contents),
    Episode::new("owned-data", owned_data),
    Episode::new("needed-secrets", needed_secrets),
    Episode::new("recorded-policy", recorded_policy),
    Episode::new("orphan-cascade", orphan_cascade),
    Episode::new("late-regret", late_regret),
    Episode::new("withdrawn-fields", withdrawn_fields),
    Episode::in_tenant("departed-data", departed_data),
    Episode::new("replaced-objects", replaced_objects),
    Episode::new("used-claim", used_claim),
    Episode::new("invalid-policy", invalid_policy),
    Episode::new("kept-volume", kept_volume),
    Episode::new("nested-data", nested_data),
];

/// A policy or a mark keeps its object, and no other.
fn kept_objects(script: &mut Script) {
    let mut parent = Parent::pick(script);
    parent.orphans = vec!["orphaned"];
    let maps = ["plain", "marked"].map(|name| config_map(&script.path(name), json!({"version": "1"})));
    let sets = [database(script, "Delete", None)];
    parent.deploy(script, &[&claims(script, ["plain", "marked", "orphaned"])[..], &maps, &sets].concat());
    for (kind, name) in [(CLAIM, "marked"), (CLAIM, "state-db-0"), ("ConfigMap", "marked")] {
        script.mark(&script.id(kind, name));
    }
    script.stays(&script.id(CLAIM, "orphaned"));
    parent.withdraw(script);
    for kind in [CLAIM, "ConfigMap"] {
        script.expect_existence(&script.id(kind, "plain"), false);
    }
    let unmanaged = json!({"metadata": {"labels": {MANAGED_BY: null, id::APPLICATION: null}}});
    script.expect(&script.id(CLAIM, "orphaned"), unmanaged);
}

/// The mark on a parent keeps all its data, that of its children, and the Secrets that this needs.
fn keeping_parent(script: &mut Script) {
    let mut parent = Parent::pick(script);
    parent.annotations[KEEP] = "true".into();
    let child = Parent::new(script, APPLICATION, "child").declaring(&claims(script, ["nested"]));
    let set = database(script, "Delete", Some("password"));
    parent.deploy(script, &[claim(&script.path("data")), set, password(script, "password"), child]);
    for name in ["data", "state-db-0", "nested"] {
        script.stays(&script.id(CLAIM, name));
    }
    if parent.id.kind == APPLICATION {
        script.stays(&script.id("Secret", "password"));
    }
    parent.withdraw(script);
}

/// A Namespace or a CRD does not take the data of users along, except with its parent under the rules of 0.4.
fn used_containers(script: &mut Script) {
    let parent = Parent::pick(script);
    let [empty, used, marked, noted] = ["empty", "used", "marked", "noted"].map(|it| format!("{}-{it}", script.name));
    let mut containers = Vec::from([&empty, &used, &marked, &noted].map(|name| namespace(name, json!({}))));
    containers.push(custom_kind("Database", &["size"]));
    parent.deploy(script, &containers);
    let plain = [claim(&format!("{used}/data")), object("Database", &script.path("posts"), json!({}))];
    let kept = [claim(&format!("{marked}/data")), config_map(&format!("{noted}/notes"), json!({}))];
    let kept = kept.map(|object| annotated(object, KEEP, "true"));
    script.prepare([plain.clone(), kept.clone()].concat());
    kept.iter().for_each(|object| script.stays(&Id::of(object)));
    let is_spared = parent.withdraw(script) == Removal::Edit || script.is_strict();
    plain.iter().for_each(|object| script.expect_existence(&Id::of(object), is_spared));
    script.expect_existence(&Id::new("Namespace", &empty), false);
}

/// A Namespace stays with the claim that its parent orphans, even if it cannot be released at first.
fn own_contents(script: &mut Script) {
    let mut parent = Parent::pick(script);
    parent.orphans = vec!["data"];
    let data = claim(&script.second_path("data"));
    parent.deploy(script, &[namespace(&script.second_namespace(), json!({})), data.clone()]);
    script.stays(&Id::of(&data));
    let withdrawal = parent.withdrawal(Removal::pick(script));
    script.add([outage("namespaces", 4), Step::Do(User::Admin, withdrawal), seconds(5)]);
}

/// A mark also keeps data from the garbage collector, when a parent deletes its owner.
fn owned_data(script: &mut Script) {
    let parent = Parent::pick(script);
    let owners =
        [script.placed(workload("Deployment", "web", "web:1")), object("Queue", &script.path("jobs"), json!({}))];
    let data = claims(script, ["uploads", "messages"]);
    script.prepare(data.iter().cloned().chain([custom_kind("Queue", &["size"])]));
    parent.deploy(script, &owners);
    for (owner, data) in owners.iter().zip(&data) {
        script.add([Step::Do(User::Admin, Operation::Own(Id::of(data), vec![Id::of(owner)]))]);
        script.mark(&Id::of(data));
    }
    let removal = Removal::pick(script);
    script.act(User::Admin, parent.withdrawal(removal));
}

/// The Secrets of a component stay with the data that outlives it, even if that has left in an earlier edit.
fn needed_secrets(script: &mut Script) {
    let mut parent = Parent::new(script, APPLICATION, "parent");
    parent.orphans = vec!["data"];
    let secret = password(script, "password");
    let data = if script.dice.percent(50) { database(script, "Retain", None) } else { claim(&script.path("data")) };
    parent.deploy(script, &[secret.clone(), data]);
    script.stays(&Id::of(&secret));
    if script.dice.percent(70) {
        script.apply(parent.declaring(&[secret]));
        script.recover();
    }
    script.act(User::Admin, parent.withdrawal(Removal::Edit));
    parent.expect_hold(script);
}

/// A deleted Application keeps what either its spec or its deployed version protects.
fn recorded_policy(script: &mut Script) {
    let mut parent = Parent::new(script, APPLICATION, "parent");
    parent.annotations[PUBLISH_VERSION] = "first".into();
    let data = claims(script, ["plain", "never-collected", "orphaned", "declared"]);
    let rules = json!({"rules": [{"selector": {"resourceNames": ["never-collected"]}, "strategy": "never"}]});
    parent.policies = vec![policy("keep", "garbage-collect", rules)];
    parent.orphans = vec!["orphaned"];
    parent.deploy(script, &data);
    parent.policies.clear();
    parent.orphans = vec!["declared"];
    script.apply(parent.declaring(&data));
    data[1..].iter().for_each(|claim| script.stays(&Id::of(claim)));
    script.delete(&parent.id);
    script.expect_existence(&Id::of(&data[0]), false);
}

/// `--cascade=orphan` keeps the objects of an Application, even if the manager never sees its finalizer.
fn orphan_cascade(script: &mut Script) {
    let parent = Parent::new(script, APPLICATION, "parent");
    let objects = [claim(&script.path("data")), config_map(&script.path("settings"), json!({}))];
    if script.dice.percent(25) {
        parent.deploy(script, &objects[..1]);
    }
    parent.deploy(script, &objects);
    objects.iter().for_each(|object| script.stays(&Id::of(object)));
    script.add([blindness("applications", 4), Step::Do(User::Admin, Operation::Orphan(parent.id.clone())), seconds(5)]);
    script.expect_existence(&parent.id, false);
}

/// A deletion that is retried does not rest on a spec that the user has replaced.
fn late_regret(script: &mut Script) {
    let parent = Parent::pick(script);
    let data = claims(script, ["data"]);
    parent.deploy(script, &data);
    script.stays(&Id::of(&data[0]));
    script.add([outage("persistentvolumeclaims", 20), applied(parent.declaring(&[])), seconds(8)]);
    script.add([blindness(&parent.id.resource(), 70), applied(parent.declaring(&data)), seconds(70)]);
}

/// A replication removes only its own fields from an object that it has adopted.
fn withdrawn_fields(script: &mut Script) {
    let parent = Parent::new(script, REPLICATION, "parent");
    let path = script.path("settings");
    let settings = Id::new("ConfigMap", &path);
    script.prepare([config_map(&path, json!({"own": "1"}))]);
    script.stays(&settings);
    parent.deploy(script, &[config_map(&path, json!({"added": "1"}))]);
    script.expect(&settings, json!({"data": {"own": "1", "added": "1"}}));
    parent.withdraw(script);
    script.expect(&settings, json!({"metadata": {"labels": {MANAGED_BY: null}}, "data": {"own": "1", "added": null}}));
}

/// An Application outside a tenant orphans its data in a namespace that has left that tenant.
fn departed_data(script: &mut Script) {
    let mut parent = Parent::new(script, APPLICATION, "parent");
    parent.id = Id::new(APPLICATION, &format!("default/{}", script.name));
    let data = claim(&script.second_path("data"));
    parent.deploy(script, std::slice::from_ref(&data));
    script.stays(&Id::of(&data));
    script.apply(namespace(&script.second_namespace(), json!({})));
    parent.withdraw(script);
}

/// A parent leaves the objects alone that a user or another Application has put in the place of its own.
fn replaced_objects(script: &mut Script) {
    for (kind, name) in [(APPLICATION, "application"), (REPLICATION, "replication")] {
        let parent = Parent::new(script, kind, name);
        let mut objects = [config_map(&script.path(name), json!({})), claim(&script.path(name))];
        parent.deploy(script, &objects);
        objects[1]["metadata"]["labels"] = json!({id::APPLICATION: "other", "app.oam.dev/namespace": script.name});
        for id in objects.iter().map(Id::of) {
            script.add([blindness(&id.resource(), 8), Step::Do(User::Admin, Operation::Delete(id))]);
        }
        script.add([seconds(1)].into_iter().chain(objects.iter().cloned().map(applied)));
        objects.iter().for_each(|object| script.stays(&Id::of(object)));
        let withdrawal = parent.withdrawal(Removal::pick(script));
        script.add([Step::Do(User::Admin, withdrawal), seconds(8)]);
        script.recover();
    }
}

/// With `--semantics 0.5`, a claim stays while a workload mounts it.
fn used_claim(script: &mut Script) {
    let parent = Parent::pick(script);
    let data = claims(script, ["data"]);
    let mut web = script.placed(mounting(&[data_volume()]));
    web["spec"]["replicas"] = 0.into();
    parent.deploy(script, &data);
    script.prepare([web]);
    parent.withdraw(script);
    script.expect_existence(&Id::of(&data[0]), script.is_strict());
}

/// The deletion of an Application waits while its policy for that is invalid.
fn invalid_policy(script: &mut Script) {
    let parent = Parent::new(script, APPLICATION, "parent");
    let data = claims(script, ["data"]);
    let setting = |policies| Operation::Tamper(parent.id.clone(), json!({"spec": {"policies": policies}}));
    let misspelt = json!({"rules": [{"selector": {"resourceNames": ["data"]}, "strategy": "nevre"}]});
    parent.deploy(script, &data);
    script.stays(&Id::of(&data[0]));
    // Admission accepts any edit of an Application that is being deleted.
    let operations = [Operation::Delete(parent.id.clone()), setting(vec![policy("keep", "garbage-collect", misspelt)])];
    script.add([blindness("applications", 2)].into_iter().chain(operations.map(|it| Step::Do(User::Admin, it))));
    script.add([seconds(30)]);
    script.promise(Promise::Lift);
    script.act(User::Admin, setting(Vec::new()));
    script.expect_existence(&Id::of(&data[0]), false);
}

/// A claim stays if its volume is marked.
fn kept_volume(script: &mut Script) {
    script.exclude_restore();
    let parent = Parent::pick(script);
    let mut disk = volume(script.name);
    disk["spec"]["persistentVolumeReclaimPolicy"] = "Delete".into();
    let data = claim_of(&script.path("data"), &disk);
    script.prepare([disk.clone()]);
    parent.deploy(script, std::slice::from_ref(&data));
    script.mark(&Id::of(&disk));
    script.stays(&Id::of(&data));
    parent.withdraw(script);
}

/// A child takes its data along when an edit removes it. With `--semantics 0.5`, it holds what its parent's edit drops.
fn nested_data(script: &mut Script) {
    let parent = Parent::pick(script);
    let child = Parent::new(script, APPLICATION, "child");
    let data = claims(script, ["first", "second"]);
    parent.deploy(script, &[child.declaring(&data)]);
    script.expect_existence(&Id::of(&data[1]), true);
    parent.deploy(script, &[child.declaring(&data[..1])]);
    script.expect_existence(&Id::of(&data[1]), script.is_strict());
    parent.withdraw(script);
    script.expect_existence(&Id::of(&data[0]), false);
}
