//! The rules of docs/deletion-reference.md for objects that several parents declare.

use super::Episode;
use super::parent::{APPLICATION, Parent, REPLICATION, Removal, deployment_of, in_phase};
use super::script::{Script, seconds};
use crate::generate::manifests::{claim, config_map, object, policy};
use crate::id::{self, CLAIM, Id};
use crate::scenario::{Choice, Operation, Step, User};
use serde_json::json;

pub const EPISODES: &[Episode] = &[
    Episode::new("shared-resources", shared_resources),
    Episode::new("next-owner", next_owner),
    Episode::new("shared-copies", shared_copies),
    Episode::new("waiting-heir", waiting_heir),
    Episode::new("moved-data", moved_data),
    Episode::new("contended-data", contended_data),
    Episode::in_tenant("forced-handover", forced_handover),
    Episode::new("suspended-heir", suspended_heir),
    Episode::new("shared-protection", shared_protection),
];

/// The last Application deletes shared data, unless one of them has kept it.
fn shared_resources(script: &mut Script) {
    let mut parents = ["first", "second"].map(|name| Parent::new(script, APPLICATION, name));
    let data = ["plain", "kept"].map(|name| claim(&script.path(name)));
    let rules = json!({"rules": [{"selector": {"resourceTypes": [CLAIM]}}]});
    parents[0].orphans = vec!["kept"];
    let mut order = [0, 1];
    script.dice.shuffle(&mut order);
    for index in order {
        parents[index].policies = vec![policy("share", "shared-resource", rules.clone())];
        parents[index].deploy(script, &data);
    }
    if script.dice.percent(25) {
        parents.reverse();
    }
    leave_in_turn(script, &parents, &[Id::of(&data[0])], &[Id::of(&data[1])]);
}

/// The next Application writes a shared object when its owner has dropped it.
fn next_owner(script: &mut Script) {
    let mut parents = ["first", "second"].map(|name| Parent::new(script, APPLICATION, name));
    let rules = json!({"rules": [{"selector": {"resourceNames": ["settings"]}}]});
    let version = |script: &Script, version| [config_map(&script.path("settings"), json!({"version": version}))];
    let settings = script.id("ConfigMap", "settings");
    for (parent, number) in parents.iter_mut().zip(["1", "2"]) {
        parent.policies = vec![policy("share", "shared-resource", rules.clone())];
        parent.deploy(script, &version(script, number));
        script.expect_version(&settings, "1");
    }
    script.stays(&settings);
    parents[0].withdraw(script);
    script.expect(&settings, json!({"metadata": {"labels": {id::APPLICATION: "second"}}}));
    parents[1].deploy(script, &version(script, "3"));
    script.expect_version(&settings, "3");
}

/// The last replication deletes a shared object, unless its creator or, for data, any of them has orphaned it.
fn shared_copies(script: &mut Script) {
    let mut parents = ["creator", "adopter"].map(|name| Parent::new(script, REPLICATION, name));
    parents[0].orphans = vec!["kept-by-creator"];
    parents[1].orphans = vec!["kept-by-adopter"];
    let map = |name| config_map(&script.path(name), json!({"version": "1"}));
    let data = |name| claim(&script.path(name));
    let mut objects = vec![map("plain"), data("plain"), data("kept-by-creator"), data("kept-by-adopter")];
    let other = map("kept-by-creator");
    if script.dice.percent(70) {
        // A backup does not show which replication is the creator, which matters only for an object without data.
        script.exclude_restore();
        objects.push(other);
    }
    parents.iter().for_each(|parent| parent.deploy(script, &objects));
    script.dice.shuffle(&mut parents);
    let ids = Vec::from_iter(objects.iter().map(Id::of));
    leave_in_turn(script, &parents, &ids[..2], &ids[2..]);
}

fn leave_in_turn(script: &mut Script, [first, last]: &[Parent; 2], deleted: &[Id], kept: &[Id]) {
    // A foreground deletion can take a ConfigMap along, which the remaining replication creates again.
    deleted.iter().filter(|id| id.kind == CLAIM).chain(kept).for_each(|id| script.stays(id));
    first.withdraw(script);
    deleted.iter().for_each(|id| script.expect_existence(id, true));
    script.lift();
    kept.iter().for_each(|id| script.stays(id));
    last.withdraw(script);
    deleted.iter().for_each(|id| script.expect_existence(id, false));
}

/// Data waits for a cordoned replication that declares it, which then counts as its creator.
fn waiting_heir(script: &mut Script) {
    script.exclude_restore();
    let [old, heir] = ["old", "heir"].map(|name| Parent::new(script, REPLICATION, name));
    let data = [claim(&script.path("data"))];
    old.deploy(script, &data);
    script.stays(&Id::of(&data[0]));
    if script.dice.percent(70) {
        heir.deploy(script, &[]);
    }
    let mut cordoned = heir.declaring(&data);
    cordoned["spec"]["cordoned"] = true.into();
    script.apply(cordoned);
    let removal = Removal::pick(script);
    script.act(User::Admin, old.withdrawal(removal));
    script.recover();
    script.apply(heir.declaring(&data));
    script.lift();
    heir.withdraw(script);
    script.expect_existence(&Id::of(&data[0]), false);
}

/// An Application leaves its data to a replication that has adopted it.
fn moved_data(script: &mut Script) {
    let parents = [(APPLICATION, "old"), (REPLICATION, "new")].map(|(kind, name)| Parent::new(script, kind, name));
    let data = [claim(&script.path("data"))];
    parents.iter().for_each(|parent| parent.deploy(script, &data));
    script.stays(&Id::of(&data[0]));
    let leaving = script.dice.pick(&parents.each_ref());
    leaving.withdraw(script);
}

/// With `--semantics 0.5`, a parent orphans the data that an Application has failed to adopt.
fn contended_data(script: &mut Script) {
    let old = Parent::pick(script);
    let new = Parent::new(script, APPLICATION, "new");
    let data = [claim(&script.path("data"))];
    old.deploy(script, &data);
    script.apply(new.declaring(&data));
    script.expect(&new.id, in_phase("workflowFailed"));
    if script.is_strict() {
        script.stays(&Id::of(&data[0]));
    }
    old.withdraw(script);
}

/// A forced deletion leaves the data that the manager would leave to another parent.
fn forced_handover(script: &mut Script) {
    let old = Parent::new(script, APPLICATION, "old");
    let data = [claim(&script.path("data"))];
    old.deploy(script, &data);
    if script.is_strict() && script.dice.percent(70) {
        let new = Parent::new(script, APPLICATION, "new");
        let mut manifest = new.declaring(&data);
        if script.dice.percent(50) {
            manifest["metadata"]["namespace"] = script.second_namespace().into();
        }
        let author = script.dice.pick(&[User::Admin, User::Member]);
        script.act(author, Operation::Apply(manifest.clone()));
        script.expect(&Id::of(&manifest), in_phase("workflowFailed"));
    } else {
        Parent::new(script, REPLICATION, "new").deploy(script, &data);
    }
    script.stays(&Id::of(&data[0]));
    script.act(User::Admin, Operation::Force(old.id.clone()));
    script.expect_existence(&old.id, false);
}

/// Shared data waits for an Application that declares it, even while that waits for an approval.
fn suspended_heir(script: &mut Script) {
    script.exclude_restore();
    let [mut first, mut heir] = ["first", "heir"].map(|name| Parent::new(script, APPLICATION, name));
    first.policies =
        vec![policy("share", "shared-resource", json!({"rules": [{"selector": {"resourceTypes": [CLAIM]}}]}))];
    heir.policies.clone_from(&first.policies);
    let data = [claim(&script.path("data"))];
    let id = Id::of(&data[0]);
    first.deploy(script, &data);
    script.stays(&id);
    let mut gated = heir.declaring(&data);
    gated["spec"]["workflow"] = json!({"steps": [{"name": "approve-main", "type": "suspend"}, deployment_of("main")]});
    script.apply(gated);
    script.expect(&heir.id, in_phase("workflowSuspending"));
    let removal = Removal::pick(script);
    // A recovery would report the waiting deletion as stuck.
    script.add([Step::Do(User::Admin, first.withdrawal(removal)), seconds(60)]);
    script.act(User::Admin, Operation::Approve(heir.id.clone(), Choice::First));
    script.expect(&id, json!({"metadata": {"labels": {"app.oam.dev/name": "heir"}}}));
    script.expect_existence(&first.id, removal == Removal::Edit);
}

/// An object stays protected until the last parent that protects it has left.
fn shared_protection(script: &mut Script) {
    let settings = config_map(&script.path("settings"), json!({"version": "1"}));
    let id = Id::of(&settings);
    let block = json!({"rawItems": [settings], "policy": {"creation": "Merge", "deletion": "Orphan"}});
    let spec = json!({"spec": {"resyncPeriod": "24h", "scope": "None", "resources": [block]}});
    let mut parents =
        ["first", "second"].map(|name| object(REPLICATION, &format!("{}-{name}", script.name), spec.clone()));
    parents.iter().for_each(|parent| script.apply(parent.clone()));
    script.dice.shuffle(&mut parents);
    let edit = Operation::Tamper(id.clone(), json!({"data": {"version": "2"}}));
    for parent in &parents {
        script.expect_version(&id, "1");
        script.rejects(User::Admin, edit.clone(), "protected");
        script.delete(&Id::of(parent));
    }
    script.recover();
    script.act(User::Admin, edit);
    script.expect_version(&id, "2");
}
