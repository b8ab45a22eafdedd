//! The rules of docs/deletion-reference.md for held objects and limits.

use super::Episode;
use super::parent::{APPLICATION, Parent, REPLICATION, Removal, claims, password, with_condition};
use super::script::{Script, blindness, seconds};
use crate::generate::manifests::{claim, config_map, namespace, object, policy, tenant_namespace};
use crate::id::{CONFIRM, CORDONED, EDITED, Id, MAX_COUNT};
use crate::scenario::{Decision, Operation, Step, User};
use serde_json::json;

pub const EPISODES: &[Episode] = &[
    Episode::new("held-data", held_data),
    Episode::new("prune-limits", prune_limits),
    Episode::new("wanted-contents", wanted_contents),
    Episode::new("repeated-hold", repeated_hold),
    Episode::new("held-secret", held_secret),
    Episode::new("used-tenant", used_tenant),
    Episode::new("rolled-back-data", rolled_back_data),
    Episode::new("recreated-application", recreated_application),
    Episode::in_tenant("waiting-approval", waiting_approval),
    Episode::new("waiting-prune", waiting_prune),
];

/// Data that needs a confirmation stays until a decision names it.
fn held_data(script: &mut Script) {
    let mut parent = Parent::pick(script);
    parent.annotations[CONFIRM] = "true".into();
    let data = claims(script, ["first", "second"]);
    let [first, second] = data.each_ref().map(Id::of);
    parent.deploy(script, &data);
    script.stays(&second);
    script.act(User::Admin, parent.withdrawal(Removal::Edit));
    parent.expect_hold(script);
    script.expect_existence(&first, true);
    script.act(User::Admin, Operation::Decide(parent.id.clone(), Decision::DeleteOne));
    script.expect_existence(&first, false);
    script.act(User::Admin, Operation::Decide(parent.id.clone(), Decision::Release));
    script.expect_not(&parent.id, with_condition("DeletionHeld", "True"));
    script.delete(&parent.id);
}

/// A prune above a limit is held as a whole, even after the limit is removed. One at the limit is not.
fn prune_limits(script: &mut Script) {
    let mut parent = Parent::pick(script);
    let (key, limit) = script.dice.pick(&[(MAX_COUNT, "2"), ("prune.stanchion.dev/max-percent", "50")]);
    parent.annotations[key] = limit.into();
    let parts = ["a", "b", "c", "d", "e"].map(|name| config_map(&script.path(name), json!({})));
    parent.deploy(script, &parts);
    script.apply(parent.declaring(&parts[..3]));
    script.expect_existence(&Id::of(&parts[4]), false);
    parts[..3].iter().for_each(|part| script.stays(&Id::of(part)));
    script.apply(parent.declaring(&[]));
    parent.expect_hold(script);
    parent.annotations = json!({});
    script.apply(parent.declaring(&[]));
    script.lift();
    script.act(User::Admin, Operation::Decide(parent.id.clone(), Decision::Delete));
    parts.iter().for_each(|part| script.expect_existence(&Id::of(part), false));
}

/// No approval deletes a Namespace in which its parent still wants an object.
fn wanted_contents(script: &mut Script) {
    let parent = Parent::pick(script);
    let objects =
        [config_map(&script.second_path("settings"), json!({})), namespace(&script.second_namespace(), json!({}))];
    parent.deploy(script, &objects);
    objects.iter().for_each(|object| script.stays(&Id::of(object)));
    parent.deploy(script, &objects[..1]);
    parent.expect_hold(script);
    script.act(User::Admin, Operation::Decide(parent.id.clone(), Decision::Delete));
}

/// A hold ends when its object is declared again, and an approval covers no later deletion.
fn repeated_hold(script: &mut Script) {
    let mut parent = Parent::pick(script);
    parent.annotations[CONFIRM] = "true".into();
    let data = claims(script, ["data"]);
    let id = Id::of(&data[0]);
    for is_approved in [false, true, false] {
        parent.deploy(script, &data);
        script.expect_not(&parent.id, with_condition("DeletionHeld", "True"));
        script.stays(&id);
        parent.deploy(script, &[]);
        parent.expect_hold(script);
        if is_approved {
            script.lift();
            script.act(User::Admin, Operation::Decide(parent.id.clone(), Decision::Delete));
            script.expect_existence(&id, false);
        }
    }
}

/// The Secret of held data shares its fate.
fn held_secret(script: &mut Script) {
    let mut parent = Parent::new(script, APPLICATION, "parent");
    parent.annotations[CONFIRM] = "true".into();
    let objects = [claim(&script.path("data")), password(script, "password")];
    parent.deploy(script, &objects);
    objects.iter().for_each(|object| script.stays(&Id::of(object)));
    parent.deploy(script, &[]);
    script.lift();
    let decision = script.dice.pick(&[Decision::DeleteOne, Decision::Release]);
    script.act(User::Admin, Operation::Decide(parent.id.clone(), decision));
    objects.iter().for_each(|object| script.expect_existence(&Id::of(object), decision == Decision::Release));
    script.expect_not(&parent.id, with_condition("DeletionHeld", "True"));
}

/// A Tenant is held while one of its namespaces has a user's data.
fn used_tenant(script: &mut Script) {
    let parent = Parent::pick(script);
    parent.deploy(
        script,
        &[object("Tenant", script.name, json!({"spec": {"owners": [{"kind": "User", "name": "alice"}]}}))],
    );
    let data = claim(&script.second_path("data"));
    script.prepare([tenant_namespace(&script.second_namespace(), script.name), data.clone()]);
    script.stays(&Id::of(&data));
    parent.deploy(script, &[]);
    parent.expect_hold(script);
}

/// A rollback holds the data that the later version has adopted, and with `--semantics 0.5` also other adopted objects
/// and the data that it has created.
fn rolled_back_data(script: &mut Script) {
    let mut parent = Parent::new(script, APPLICATION, "parent");
    let data = claims(script, ["adopted", "created"]);
    let settings = config_map(&script.path("adopted"), json!({}));
    script.prepare([data[0].clone(), settings.clone()]);
    script.stays(&Id::of(&data[0]));
    if script.is_strict() {
        script.stays(&Id::of(&settings));
    }
    parent.deploy(script, &[]);
    script.recover();
    parent.policies =
        vec![policy("adopt", "take-over", json!({"rules": [{"selector": {"resourceNames": ["adopted"]}}]}))];
    parent.deploy(script, &[&data[..], &[settings]].concat());
    script.act(User::Admin, Operation::Rollback(parent.id.clone()));
    parent.expect_hold(script);
    script.expect_existence(&Id::of(&data[1]), script.is_strict());
}

/// A recreated Application adopts its trackers, and holds the data that it no longer renders.
fn recreated_application(script: &mut Script) {
    let parent = Parent::new(script, APPLICATION, "parent");
    let objects = [config_map(&script.path("settings"), json!({"version": "1"})), claim(&script.path("data"))];
    parent.deploy(script, &objects);
    objects.iter().for_each(|object| script.stays(&Id::of(object)));
    let release = Operation::Tamper(parent.id.clone(), json!({"metadata": {"finalizers": null}}));
    let operations = [release, Operation::Delete(parent.id.clone()), Operation::Apply(parent.declaring(&objects[..1]))];
    script.add([blindness("applications", 2)].into_iter().chain(operations.map(|it| Step::Do(User::Admin, it))));
    script.add([seconds(3)]);
    parent.expect_hold(script);
    script.patch(&Id::of(&objects[0]), json!({"data": {"version": EDITED}}));
    script.expect_version(&Id::of(&objects[0]), "1");
}

/// An approval lasts while the deletion waits for the end of a cordon.
fn waiting_approval(script: &mut Script) {
    script.exclude_restore();
    let mut parent = Parent::pick(script);
    parent.annotations[CONFIRM] = "true".into();
    let data = claim(&script.second_path("data"));
    let cordon = |script: &mut Script, value: Option<&str>| {
        script.patch(
            &Id::new("Namespace", &script.second_namespace()),
            json!({"metadata": {"labels": {CORDONED: value}}}),
        );
        script.recover();
    };
    parent.deploy(script, std::slice::from_ref(&data));
    script.stays(&Id::of(&data));
    parent.deploy(script, &[]);
    parent.expect_hold(script);
    cordon(script, Some("true"));
    script.act(User::Admin, Operation::Decide(parent.id.clone(), Decision::Delete));
    script.lift();
    cordon(script, None);
    script.expect_existence(&Id::of(&data), false);
}

/// An object whose deletion waits for an heir counts toward the limit of a prune.
fn waiting_prune(script: &mut Script) {
    let [mut parent, heir] = ["parent", "heir"].map(|name| Parent::new(script, REPLICATION, name));
    parent.annotations[MAX_COUNT] = "1".into();
    let data = claims(script, ["wanted", "other"]);
    parent.deploy(script, &data);
    let mut cordoned = heir.declaring(&data[..1]);
    cordoned["spec"]["cordoned"] = true.into();
    script.apply(cordoned);
    script.stays(&Id::of(&data[1]));
    parent.deploy(script, &[]);
    parent.expect_held(script, "other", "LimitExceeded");
}
