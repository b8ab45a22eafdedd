//! The rules of docs/cluster-restore.md.

use super::Episode;
use super::parent::{
    APPLICATION, Parent, deployment_of, in_phase, plain_shop, shop, shop_ids, versioned, with_condition,
};
use super::permits::{activate, merging};
use super::pools::{offer, pool_claim};
use super::replications::{replication, reusing_block};
use super::script::{Script, seconds};
use crate::generate::manifests::{chart, claim, component, config_map, job, namespace, object, role_binding};
use crate::id::{ANY, CONFIRM, EDITED, FAILED_RESTORE, FORMER_TENANT, Id};
use crate::scenario::{Choice, Decision, Operation, User};
use serde_json::json;

pub const EPISODES: &[Episode] = &[
    Episode::new("restored-workflow", restored_workflow),
    Episode::new("restored-history", restored_history),
    Episode::new("restored-hold", restored_hold),
    Episode::new("restored-data", restored_data),
    Episode::new("restored-release", restored_release),
    Episode::new("restored-permit", restored_permit),
    Episode::in_tenant("restored-pool", restored_pool),
    Episode::in_tenant("restored-confinement", restored_confinement),
    Episode::in_tenant("restored-password", restored_password),
    Episode::new("restored-values", restored_values),
    Episode::new("restored-loan", restored_loan),
    Episode::in_tenant("partial-restore", partial_restore),
];

/// A restored workflow requests its approval again, and does not repeat a Job that has completed.
fn restored_workflow(script: &mut Script) {
    let (application, settings) = shop_ids(script);
    let components = [component("migration", vec![job("migration", 2)]), versioned("settings", "1")];
    let steps =
        json!([deployment_of("migration"), {"name": "approve-settings", "type": "suspend"}, deployment_of("settings")]);
    let approval = Operation::Approve(application.clone(), Choice::First);
    script.apply(shop(script, json!({"components": components, "workflow": {"steps": steps}})));
    let setup = json!({"spec": {"components": [component("setup", vec![job("setup", 2)])]}});
    script.apply(object(APPLICATION, &script.path("setup"), setup));
    script.recover();
    script.act(User::Admin, approval.clone());
    script.expect(&application, in_phase("running"));
    script.stays(&settings);
    script.stays_missing(&script.id("Job", ANY));
    script.restore();
    script.expect(&application, in_phase("workflowSuspending"));
    script.act(User::Admin, approval);
    script.expect(&application, in_phase("running"));
}

/// A restored Application heals its objects, and rolls back to a saved revision.
fn restored_history(script: &mut Script) {
    let (application, settings) = shop_ids(script);
    for version in ["1", "2"] {
        script.apply(plain_shop(script, version));
        script.expect_version(&settings, version);
    }
    script.stays(&settings);
    script.restore();
    script.patch(&settings, json!({"data": {"version": EDITED}}));
    script.expect_version(&settings, "2");
    script.act(User::Admin, Operation::Rollback(application));
    script.expect_version(&settings, "1");
}

/// A restore does not deploy the version that a hold keeps back.
fn restored_hold(script: &mut Script) {
    let (application, settings) = shop_ids(script);
    for version in ["1", "2"] {
        script.apply(plain_shop(script, version));
        script.expect_version(&settings, version);
    }
    script.act(User::Admin, Operation::Hold(application));
    script.expect_version(&settings, "1");
    script.never(&settings, json!({"data": {"version": "2"}}));
    script.restore();
    script.apply(plain_shop(script, "3"));
    script.expect_version(&settings, "3");
}

/// Held data stays through a restore, and declared data still goes with its parent.
fn restored_data(script: &mut Script) {
    let mut parent = Parent::pick(script);
    parent.annotations[CONFIRM] = "true".into();
    let data = ["declared", "held"].map(|name| claim(&script.path(name)));
    let [declared, held] = data.each_ref().map(Id::of);
    parent.deploy(script, &data);
    [&declared, &held].into_iter().for_each(|id| script.stays(id));
    parent.deploy(script, &data[..1]);
    script.restore();
    script.lift();
    if parent.id.kind == APPLICATION {
        parent.expect_hold(script);
        script.act(User::Admin, Operation::Decide(parent.id.clone(), Decision::Delete));
        script.expect_existence(&held, false);
    }
    script.delete(&parent.id);
    script.expect_existence(&declared, false);
}

/// A restored release keeps its data, and can be upgraded.
fn restored_release(script: &mut Script) {
    let (application, settings) = shop_ids(script);
    let data = claim(&script.path("data"));
    let version = |script: &Script, version| {
        let objects = vec![config_map("settings", json!({"version": version})), data.clone()];
        shop(script, json!({"components": [chart("release", objects)]}))
    };
    script.apply(version(script, "1"));
    script.expect_version(&settings, "1");
    script.stays(&Id::of(&data));
    script.restore();
    script.expect(&application, in_phase("running"));
    script.apply(version(script, "2"));
    script.expect_version(&settings, "2");
}

/// A restored permit loses its access, and leaves its data and values.
fn restored_permit(script: &mut Script) {
    let targets = [
        role_binding(&script.path("access"), "edit", "carol"),
        claim(&script.path("data")),
        config_map(&script.path("notes"), json!({})),
    ];
    let [access, data, notes] = targets.each_ref().map(Id::of);
    activate(script, "incident", json!({"resources": [{"targets": targets}]}));
    script.expect_existence(&access, true);
    script.stays(&data);
    script.restore();
    script.expect_existence(&access, false);
    script.expect_existence(&data, true);
    script.expect_existence(&notes, true);
}

/// A granted claim keeps its capacity, whatever the order of the restore.
fn restored_pool(script: &mut Script) {
    offer(script, false);
    let claims = [script.second_path("older"), script.path("newer")].map(|path| pool_claim(script, &path, 3));
    claims.iter().for_each(|claim| script.apply(claim.clone()));
    let expect_grants = |script: &mut Script| {
        for (claim, is_exhausted) in claims.iter().zip(["False", "True"]) {
            script.expect(&Id::of(claim), with_condition("Exhausted", is_exhausted));
        }
    };
    expect_grants(script);
    script.restore();
    expect_grants(script);
}

/// A member's Application stays confined, even in a namespace that has left its tenant.
fn restored_confinement(script: &mut Script) {
    let outside = config_map(&format!("default/{}", script.name), json!({}));
    script.stays_missing(&Id::of(&outside));
    let manifest = shop(script, json!({"components": [component("outside", vec![outside])]}));
    script.apply_as_member(manifest);
    let has_left = script.dice.percent(50);
    if has_left {
        script.apply(namespace(script.name, json!({})));
    }
    script.restore();
    script.expect(
        &Id::new("Namespace", script.name),
        json!({"metadata": {"labels": {FORMER_TENANT: has_left.then_some("true")}}}),
    );
}

/// A restored replication keeps the password that it has generated, and still manages its other objects.
fn restored_password(script: &mut Script) {
    let password = script.id("Secret", "password");
    let version = |script: &Script, version| {
        let items = [config_map("settings", json!({"version": version})), claim("data")];
        replication(script, "main", json!([reusing_block(), {"rawItems": items}]))
    };
    let value = json!({"data": {"key": "c2F2ZWQ="}});
    script.apply(version(script, "1"));
    script.expect_existence(&password, true);
    script.patch(&password, value.clone());
    script.stays(&password);
    script.restore();
    script.apply(version(script, "2"));
    script.expect_version(&script.id("ConfigMap", "settings"), "2");
    script.expect(&password, value);
}

/// The values that a restored permit had replaced return, and those that it had added go.
fn restored_values(script: &mut Script) {
    let binding = |script: &Script, user| role_binding(&script.path("visitors"), "view", user);
    let limit = |script: &Script, data| config_map(&script.path("limit"), data);
    let second = script.second_namespace();
    let own = [
        binding(script, "dave"),
        limit(script, json!({"version": "low"})),
        namespace(&second, json!({"level": "restricted"})),
    ];
    let lent = vec![
        binding(script, "carol"),
        limit(script, json!({"version": "high", "added": "1"})),
        namespace(&second, json!({"level": "privileged"})),
    ];
    let ids = own.each_ref().map(Id::of);
    script.prepare(own);
    ids.iter().for_each(|id| script.stays(id));
    activate(script, "incident", merging(lent));
    script.restore();
    script.expect_not(&ids[0], json!({"subjects": [{"name": "carol"}]}));
    script.expect(&ids[1], json!({"data": {"version": "low", "added": null}}));
    script.expect(&ids[2], json!({"metadata": {"labels": {"level": "restricted"}}}));
}

/// The parent that a restored permit had created takes its access along, and leaves its data.
fn restored_loan(script: &mut Script) {
    let parent = Parent::pick(script);
    let objects = [role_binding(&script.path("access"), "edit", "carol"), claim(&script.path("data"))];
    let [access, data] = objects.each_ref().map(Id::of);
    activate(script, "incident", json!({"resources": [{"targets": [parent.declaring(&objects)]}]}));
    script.expect_existence(&access, true);
    script.stays(&data);
    script.restore();
    [&parent.id, &access].into_iter().for_each(|id| script.expect_existence(id, false));
    script.expect_existence(&data, true);
}

/// A parent creates no empty claim while a Restore has errors, except in a namespace for which a user ends the wait.
fn partial_restore(script: &mut Script) {
    script.exclude_restore();
    let parent = Parent::pick(script);
    let data = [script.path("data"), script.second_path("data")].map(|path| claim(&path));
    let [first, second] = data.each_ref().map(Id::of);
    parent.deploy(script, &data);
    script.restore_without(vec![first.clone(), second.clone()]);
    script.expect_existence(&first, false);
    script.stays_missing(&second);
    script.act(User::Admin, Operation::SkipRestore(parent.id.clone(), first.namespace.clone()));
    script.expect_existence(&first, true);
    script.lift();
    script.delete(&Id::new("Restore", FAILED_RESTORE));
    script.add([seconds(300)]);
    script.expect_existence(&second, true);
}
