//! The rules of docs/deletion-reference.md for claims, and for the workloads and passwords that go with them.

use super::Episode;
use super::parent::{APPLICATION, Parent, REPLICATION, Removal, claims, database, password};
use super::script::{Script, outage, seconds};
use crate::generate::manifests::{annotated, claim, claim_of, data_volume, mounting, namespace, object, volume};
use crate::id::{CLAIM, CONFIRM, GENERATED, Id, TENANT};
use crate::scenario::{Decision, Fault, Operation, Step, User};
use serde_json::{Value, json};

pub const EPISODES: &[Episode] = &[
    Episode::new("shared-password", shared_password),
    Episode::new("generated-password", generated_password),
    Episode::new("withdrawn-replicas", withdrawn_replicas),
    Episode::new("terminating-claim", terminating_claim),
    Episode::new("changed-retention", changed_retention),
    Episode::in_tenant("released-volume", released_volume),
    Episode::new("orphaned-volume", orphaned_volume),
    Episode::new("remaining-mount", remaining_mount),
    Episode::new("foreign-password", foreign_password),
    Episode::new("replicated-volume", replicated_volume),
    Episode::new("unreadable-data", unreadable_data),
];

/// The Secret of several held claims stays until the last of them is approved.
fn shared_password(script: &mut Script) {
    let mut parent = Parent::new(script, APPLICATION, "parent");
    parent.annotations[CONFIRM] = "true".into();
    let [first, second] = claims(script, ["first", "second"]);
    let objects = [first, second, password(script, "password")];
    let [first, second, secret] = objects.each_ref().map(Id::of);
    parent.deploy(script, &objects);
    script.stays(&secret);
    parent.deploy(script, &[]);
    parent.expect_hold(script);
    script.act(User::Admin, Operation::Decide(parent.id.clone(), Decision::DeleteOne));
    script.expect_existence(&first, false);
    script.expect_existence(&second, true);
    script.lift();
    script.act(User::Admin, Operation::Decide(parent.id.clone(), Decision::DeleteOne));
    script.expect_existence(&secret, false);
}

/// A replication records a password that it generates only once. It stays with claims that have left in an earlier edit.
fn generated_password(script: &mut Script) {
    let parent = Parent::new(script, REPLICATION, "parent");
    let secret = object("Secret", &script.path("password"), json!({"stringData": {"key": "{{ randAlphaNum 12 }}"}}));
    let block = json!({"generators": [{"template": secret.to_string()}], "policy": {"condition": "object == null"}});
    let version = |objects: &[Value]| {
        let mut manifest = parent.declaring(objects);
        manifest["spec"]["resources"].as_array_mut().into_iter().for_each(|blocks| blocks.push(block.clone()));
        manifest
    };
    script.apply(version(&[database(script, "Retain", None)]));
    script
        .expect(&parent.id, json!({"status": {"processedItems": [{"name": "password", "status": {"created": true}}]}}));
    script.expect_existence(&script.id(CLAIM, "state-db-0"), true);
    script.stays(&Id::of(&secret));
    script.apply(version(&[]));
    script.expect_existence(&script.id("StatefulSet", "db"), false);
    parent.withdraw(script);
}

/// A replication that withdraws from an adopted StatefulSet leaves the replicas whose claims would be deleted.
fn withdrawn_replicas(script: &mut Script) {
    // A backup lacks the record of the adoption.
    script.exclude_restore();
    let parent = Parent::new(script, REPLICATION, "parent");
    let mut set = database(script, "Retain", None);
    set["spec"].as_object_mut().into_iter().for_each(|spec| _ = spec.remove("replicas"));
    script.prepare([set]);
    parent.deploy(script, &[object("StatefulSet", &script.path("db"), json!({"spec": {"replicas": 2}}))]);
    let added = script.id(CLAIM, "state-db-1");
    script.expect_existence(&added, true);
    script.stays(&added);
    parent.withdraw(script);
}

/// A claim that a user has deleted does not keep its parent from deleting the workload that mounts it.
fn terminating_claim(script: &mut Script) {
    script.exclude_restore();
    let parent = Parent::pick(script);
    let [data] = claims(script, ["data"]);
    let web = script.placed(mounting(&[data_volume()]));
    let objects = [data, web];
    parent.deploy(script, &objects);
    script.delete(&Id::of(&objects[0]));
    parent.withdraw(script);
    objects.iter().for_each(|object| script.expect_existence(&Id::of(object), false));
}

/// The latest retention policy of a StatefulSet decides about its claims.
fn changed_retention(script: &mut Script) {
    script.exclude_restore();
    let mut policies = ["Delete", "Retain"];
    script.dice.shuffle(&mut policies);
    let (set, data) = (script.id("StatefulSet", "db"), script.id(CLAIM, "state-db-0"));
    script.apply(database(script, policies[0], None));
    script.expect_existence(&data, true);
    script.patch(&set, json!({"spec": {"persistentVolumeClaimRetentionPolicy": {"whenDeleted": policies[1]}}}));
    script.recover();
    script.delete(&set);
    script.expect_existence(&data, policies[1] == "Retain");
}

/// A released volume stays with its tenant when the namespace of its former claim moves.
fn released_volume(script: &mut Script) {
    script.exclude_restore();
    let mut disk = volume(script.name);
    disk["metadata"]["labels"][TENANT] = script.name.into();
    let data = claim_of(&script.second_path("data"), &disk);
    script.prepare([disk.clone(), data.clone()]);
    script.expect(&Id::of(&data), with_phase("Bound"));
    script.delete(&Id::of(&data));
    script.expect(&Id::of(&disk), with_phase("Released"));
    script.give_away(&script.second_namespace());
    script.expect(&Id::of(&disk), json!({"metadata": {"labels": {TENANT: script.name}}}));
}

fn with_phase(phase: &str) -> Value {
    json!({"status": {"phase": phase}})
}

/// A Secret stays with the volume of its component, even if that was orphaned in an earlier edit.
fn orphaned_volume(script: &mut Script) {
    // The backup has no volumes.
    script.exclude_restore();
    let mut parent = Parent::new(script, APPLICATION, "parent");
    parent.orphans = vec![script.name];
    let secret = password(script, "password");
    parent.deploy(script, &[secret.clone(), volume(script.name)]);
    script.stays(&Id::of(&secret));
    parent.deploy(script, &[secret]);
    parent.deploy(script, &[]);
    parent.expect_held(script, "password", "ClaimsRemain");
}

/// Returns a Deployment that mounts the claim `data`, and reads the Secret `password`.
fn consumer(script: &Script) -> Value {
    script.placed(mounting(&[data_volume(), json!({"name": "password", "secret": {"secretName": "password"}})]))
}

/// With `--semantics 0.5`, an edit deletes neither the claim nor the Secret of a workload that remains.
fn remaining_mount(script: &mut Script) {
    let parent = Parent::new(script, APPLICATION, "parent");
    let [data] = claims(script, ["data"]);
    let objects = [consumer(script), data, password(script, "password")];
    parent.deploy(script, &objects);
    if script.is_strict() {
        objects.iter().for_each(|object| script.stays(&Id::of(object)));
        parent.deploy(script, &objects[..1]);
        parent.expect_held(script, "data", "InUse");
    }
}

/// With `--semantics 0.5`, a Secret stays with a claim after another parent has deleted the workload that used both.
fn foreign_password(script: &mut Script) {
    let owner = Parent::new(script, APPLICATION, "owner");
    let user = Parent::pick(script);
    let secret = password(script, "password");
    script.prepare(claims(script, ["data"]));
    owner.deploy(script, std::slice::from_ref(&secret));
    user.deploy(script, &[consumer(script)]);
    user.withdraw(script);
    script.expect_existence(&script.id("Deployment", "web"), false);
    owner.withdraw(script);
    script.expect_existence(&Id::of(&secret), script.is_strict());
}

/// The generated Secret of a replication stays with the volume that it has orphaned.
fn replicated_volume(script: &mut Script) {
    script.exclude_restore();
    let mut parent = Parent::new(script, REPLICATION, "parent");
    parent.orphans = vec![script.name];
    let secret = annotated(password(script, "password"), GENERATED, "true");
    parent.deploy(script, &[secret.clone(), volume(script.name)]);
    script.stays(&Id::of(&secret));
    if script.dice.percent(70) {
        parent.deploy(script, &[secret]);
    }
    parent.withdraw(script);
}

/// A Secret stays with an orphaned claim, and a Namespace with its data, whichever of them cannot be read at first.
fn unreadable_data(script: &mut Script) {
    let mut parent = Parent::pick(script);
    parent.orphans = vec!["data"];
    let secret = annotated(object("Secret", &script.second_path("password"), json!({})), GENERATED, "true");
    let objects = [namespace(&script.second_namespace(), json!({})), secret, claim(&script.second_path("data"))];
    parent.deploy(script, &objects);
    objects.iter().for_each(|object| script.stays(&Id::of(object)));
    let removal = Removal::pick(script);
    // Under the rules of 0.4, a deleted parent's Namespace takes an earlier orphan along.
    let is_earlier = script.dice.percent(50) && (script.is_strict() || removal == Removal::Edit);
    let edits = is_earlier.then(|| Operation::Apply(parent.declaring(&objects[..2])));
    for operation in edits.into_iter().chain([parent.withdrawal(removal)]) {
        let resource = script.dice.pick(&["persistentvolumeclaims", "secrets", "statefulsets", "pods"]).to_owned();
        let faults = [Step::Inject(Fault::Unreadable { resource: resource.clone(), seconds: 4 }), outage(&resource, 4)];
        let fault = script.dice.pick(&faults.each_ref()).clone();
        script.add([fault, Step::Do(User::Admin, operation), seconds(5)]);
        script.recover();
    }
    script.expect_existence(&parent.id, removal == Removal::Edit);
}
