//! The rules of docs/deletion-reference.md for objects that several parents declare.

use super::Episode;
use super::parent::{APPLICATION, Parent, REPLICATION, Removal, in_phase};
use super::script::Script;
use crate::generate::manifests::{claim, config_map, policy};
use crate::id::{self, CLAIM, Id};
use crate::scenario::User;
use serde_json::json;

pub const EPISODES: &[Episode] = &[
    Episode::new("shared-resources", shared_resources),
    Episode::new("next-owner", next_owner),
    Episode::new("shared-copies", shared_copies),
    Episode::new("waiting-heir", waiting_heir),
    Episode::new("moved-data", moved_data),
    Episode::new("contended-data", contended_data),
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
    let objects =
        [map("plain"), data("plain"), map("kept-by-creator"), data("kept-by-creator"), data("kept-by-adopter")];
    parents.iter().for_each(|parent| parent.deploy(script, &objects));
    script.dice.shuffle(&mut parents);
    let ids = objects.each_ref().map(Id::of);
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
