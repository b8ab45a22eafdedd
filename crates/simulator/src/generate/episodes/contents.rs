//! The rules of docs/deletion-reference.md for the contents of objects, and for the data of children.

use super::Episode;
use super::parent::{APPLICATION, Parent, REPLICATION, Removal, claims, database, password};
use super::script::Script;
use crate::generate::manifests::{
    annotated, claim, claim_of, custom_kind, data_volume, mounting, namespace, object, stateful_set, volume,
};
use crate::id::{CLAIM, CONFIRM, Id, KEEP, MAX_COUNT};
use crate::scenario::{Decision, Operation, Step, User};
use serde_json::json;

pub const EPISODES: &[Episode] = &[
    Episode::new("claimed-volume", claimed_volume),
    Episode::new("namespace-of-others", namespace_of_others),
    Episode::new("owning-resource", owning_resource),
    Episode::new("owned-contents", owned_contents),
    Episode::new("mounted-password", mounted_password),
    Episode::new("child-replication", child_replication),
    Episode::new("invalid-limit", invalid_limit),
    Episode::new("forced-deletion", forced_deletion),
    Episode::new("moved-objects", moved_objects),
];

/// An edit does not delete a volume that a user's claim is bound to.
fn claimed_volume(script: &mut Script) {
    // The backup has no volumes.
    script.exclude_restore();
    let parent = Parent::pick(script);
    let [used, free] = ["used", "free"].map(|name| volume(&format!("{}-{name}", script.name)));
    let data = claim_of(&script.path("data"), &used);
    parent.deploy(script, &[used.clone(), free.clone()]);
    script.apply(data.clone());
    script.expect(&Id::of(&data), json!({"status": {"phase": "Bound"}}));
    script.stays(&Id::of(&used));
    parent.deploy(script, &[]);
    parent.expect_held(script, &Id::of(&used).name, "InUse");
    script.expect_existence(&Id::of(&free), false);
}

/// A Namespace stays with the Application, the marked StatefulSet or the replicated claim of someone else.
fn namespace_of_others(script: &mut Script) {
    let parent = Parent::pick(script);
    let names = ["application", "set", "copy"].map(|it| format!("{}-{it}", script.name));
    let namespaces = names.each_ref().map(|name| namespace(name, json!({})));
    parent.deploy(script, &namespaces);
    let mut set = stateful_set("db", "Retain", None);
    set["metadata"]["namespace"] = names[1].as_str().into();
    let application = object(APPLICATION, &format!("{}/guest", names[0]), json!({"spec": {"components": []}}));
    script.prepare([application, annotated(set, KEEP, "true")]);
    Parent::new(script, REPLICATION, "guest").deploy(script, &[claim(&format!("{}/data", names[2]))]);
    let removal = Removal::pick(script);
    // With its parent, a Namespace takes unmanaged contents along under the rules of 0.4.
    let is_spared = [removal == Removal::Edit || script.is_strict(), true, true];
    namespaces.iter().zip(is_spared).filter(|(_, it)| *it).for_each(|(it, _)| script.stays(&Id::of(it)));
    script.act(User::Admin, parent.withdrawal(removal));
}

/// A custom resource that owns a StatefulSet is data, so the mark on its parent keeps it, and the Secret beside it.
fn owning_resource(script: &mut Script) {
    // A backup has no owner references.
    script.exclude_restore();
    let mut parent = Parent::new(script, APPLICATION, "parent");
    parent.annotations[KEEP] = "true".into();
    let [owner, idle] = ["main", "idle"].map(|name| object("Queue", &script.path(name), json!({})));
    let [set, secret] = [database(script, "Delete", None), password(script, "password")];
    script.prepare([custom_kind("Queue", &["size"]), set.clone()]);
    parent.deploy(script, &[owner.clone(), idle.clone(), secret.clone()]);
    script.add([Step::Do(User::Admin, Operation::Own(Id::of(&set), vec![Id::of(&owner)]))]);
    script.recover();
    [Id::of(&owner), Id::of(&secret), script.id(CLAIM, "state-db-0")].iter().for_each(|id| script.stays(id));
    if script.dice.percent(50) {
        parent.deploy(script, &[secret]);
        script.expect_existence(&Id::of(&idle), false);
    }
    parent.withdraw(script);
    script.expect_existence(&Id::of(&idle), false);
}

/// A marked claim stays if a cluster-scoped custom resource owns its Namespace.
fn owned_contents(script: &mut Script) {
    script.exclude_restore();
    let mut parent = Parent::pick(script);
    parent.annotations[KEEP] = "true".into();
    let mut kind = custom_kind("Workspace", &["size"]);
    kind["spec"]["scope"] = "Cluster".into();
    let owner = object("Workspace", script.name, json!({}));
    let home = namespace(&script.second_namespace(), json!({}));
    let data = claim(&script.second_path("data"));
    script.prepare([kind, home.clone(), data.clone()]);
    parent.deploy(script, std::slice::from_ref(&owner));
    script.add([Step::Do(User::Admin, Operation::Own(Id::of(&home), vec![Id::of(&owner)]))]);
    script.mark(&Id::of(&data));
    parent.withdraw(script);
}

/// Under the mark of its parent, a Secret stays with the claim of a workload that mounts both.
fn mounted_password(script: &mut Script) {
    let mut parent = Parent::new(script, APPLICATION, "parent");
    parent.annotations[KEEP] = "true".into();
    let [data] = claims(script, ["data"]);
    let source = match script.dice.percent(50) {
        true => json!({"name": "password", "secret": {"secretName": "password"}}),
        false => json!({"name": "password", "projected": {"sources": [{"secret": {"name": "password"}}]}}),
    };
    let web = script.placed(mounting(&[source, data_volume()]));
    let [used, unused] = ["password", "unused"].map(|name| password(script, name));
    parent.deploy(script, &[used.clone(), unused.clone()]);
    script.prepare([data, web]);
    script.stays(&Id::of(&used));
    script.delete(&parent.id);
    script.expect_existence(&Id::of(&unused), false);
}

/// A child replication is data while it has a claim, and the mark on its parent keeps that claim.
fn child_replication(script: &mut Script) {
    let mut parent = Parent::new(script, APPLICATION, "parent");
    let is_kept = script.dice.percent(50);
    parent.annotations[if is_kept { KEEP } else { CONFIRM }] = "true".into();
    let [full, empty] = ["full", "empty"].map(|name| Parent::new(script, REPLICATION, name));
    let data = claims(script, ["data"]);
    let id = Id::of(&data[0]);
    parent.deploy(script, &[full.declaring(&data), empty.declaring(&[])]);
    script.expect_existence(&id, true);
    script.stays(&id);
    parent.deploy(script, &[]);
    script.expect_existence(&empty.id, false);
    if !is_kept {
        parent.expect_held(script, &full.id.name, "NeedsConfirmation");
        script.lift();
        script.act(User::Admin, Operation::Decide(parent.id.clone(), Decision::Delete));
        script.expect_existence(&id, false);
    }
}

/// A limit that cannot be read holds a prune.
fn invalid_limit(script: &mut Script) {
    let mut parent = Parent::pick(script);
    let data = claims(script, ["data"]);
    parent.deploy(script, &data);
    script.stays(&Id::of(&data[0]));
    parent.annotations[script.dice.pick(&[MAX_COUNT, CONFIRM])] = "many".into();
    parent.deploy(script, &[]);
    parent.expect_held(script, "data", "InvalidSetting");
}

/// `app delete --force` deletes only what the manager would, and `--orphan` nothing.
fn forced_deletion(script: &mut Script) {
    let mut parent = Parent::new(script, APPLICATION, "parent");
    parent.orphans = vec!["orphaned"];
    let data = claims(script, ["plain", "orphaned", "marked"]);
    let [plain, orphaned, marked] = data.each_ref().map(Id::of);
    parent.deploy(script, &data);
    script.stays(&orphaned);
    script.mark(&marked);
    script.act(User::Admin, Operation::Force(parent.id.clone()));
    [&parent.id, &plain].into_iter().for_each(|id| script.expect_existence(id, false));
    parent.deploy(script, &data[..1]);
    script.stays(&plain);
    script.act(User::Admin, Operation::Abandon(parent.id.clone()));
    script.expect_existence(&parent.id, false);
}

/// A claim that a changed Policy moves to another namespace is held.
fn moved_objects(script: &mut Script) {
    let parent = Parent::new(script, APPLICATION, "parent");
    let placement = |script: &Script, namespace: &str| {
        let properties = json!({"clusters": ["local"], "namespace": namespace});
        object("Policy", &script.path("place"), json!({"type": "topology", "properties": properties}))
    };
    let version = |objects: &[_]| {
        let mut manifest = parent.declaring(objects);
        let step = json!({"name": "deploy", "type": "deploy", "properties": {"policies": ["place"]}});
        manifest["spec"]["workflow"] = json!({"steps": [step]});
        manifest
    };
    let [data] = claims(script, ["data"]);
    script.prepare([namespace(&script.second_namespace(), json!({})), placement(script, script.name)]);
    script.apply(version(std::slice::from_ref(&data)));
    script.expect_existence(&Id::of(&data), true);
    script.stays(&Id::of(&data));
    script.apply(placement(script, &script.second_namespace()));
    script.apply(version(&[data, password(script, "password")]));
    script.expect_existence(&Id::new(CLAIM, &script.second_path("data")), true);
    parent.expect_held(script, "data", "NotRemovedByEdit");
}
