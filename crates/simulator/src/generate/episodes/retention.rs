//! The rules of docs/volume-retention.md.

use super::Episode;
use super::parent::{APPLICATION, Parent, claims, database, password};
use super::script::{Script, seconds};
use crate::generate::manifests::{annotated, claim, claim_of, object, tenant_namespace, volume};
use crate::id::{ANY, CLAIM, GENERATED, Id, TENANT};
use crate::scenario::{Operation, RETENTION, User};
use serde_json::{Value, json};

pub const EPISODES: &[Episode] = &[
    Episode::in_tenant("retained-volume", retained_volume),
    Episode::new("expired-volume", expired_volume),
    Episode::new("replaced-claim", replaced_claim),
    Episode::in_tenant("foreign-volume", foreign_volume),
    Episode::in_tenant("exempt-volumes", exempt_volumes),
    Episode::in_tenant("awaited-volume", awaited_volume),
];

fn volumes() -> Id {
    Id::new("PersistentVolume", ANY)
}

/// Returns the pattern of a volume that a claim has, or has had.
fn volume_of(claim: &Id) -> Value {
    json!({"spec": {"claimRef": {"namespace": claim.namespace, "name": claim.name}}})
}

fn retained(claim: &Id, phase: &str) -> Value {
    let mut pattern = volume_of(claim);
    pattern["spec"]["persistentVolumeReclaimPolicy"] = "Retain".into();
    pattern["status"]["phase"] = phase.into();
    pattern
}

fn expect_retained(script: &mut Script, claim: &Id, phase: &str) {
    // The backup has no volumes.
    script.exclude_restore();
    script.needs_retention = true;
    script.expect(&volumes(), retained(claim, phase));
}

/// The volume of a tenant outlives its namespace, and returns with the generated Secrets.
fn retained_volume(script: &mut Script) {
    let namespace = tenant_namespace(&script.second_namespace(), script.name);
    let values = json!({"data": {"key": "ZXhhbXBsZQ=="}});
    let secret = |name| object("Secret", &script.second_path(name), values.clone());
    let objects =
        [claim(&script.second_path("data")), annotated(secret("generated"), GENERATED, "true"), secret("plain")];
    let [data, generated, plain] = objects.each_ref().map(Id::of);
    objects.into_iter().for_each(|object| script.apply(object));
    expect_retained(script, &data, "Bound");
    script.delete(&Id::of(&namespace));
    expect_retained(script, &data, "Released");
    script.prepare([namespace]);
    script.act(User::Admin, Operation::Reclaim(data.clone()));
    expect_retained(script, &data, "Bound");
    script.expect_not(&volumes(), retained(&data, "Released"));
    script.expect(&generated, values);
    script.expect_existence(&plain, false);
}

/// The volumes of an Application stay for the duration and no longer. Other volumes outside tenants do not stay.
fn expired_volume(script: &mut Script) {
    let parent = Parent::new(script, APPLICATION, "parent");
    let [declared, own] = claims(script, ["declared", "own"]);
    let retained = [Id::of(&declared), script.id(CLAIM, "state-db-0")];
    script.prepare([own.clone()]);
    parent.deploy(script, &[declared, database(script, "Delete", None)]);
    retained.iter().for_each(|claim| expect_retained(script, claim, "Bound"));
    script.delete(&Id::of(&own));
    parent.withdraw(script);
    script.expect_not(&volumes(), volume_of(&Id::of(&own)));
    script.add([seconds(RETENTION.as_secs() / 2)]);
    retained.iter().for_each(|claim| expect_retained(script, claim, "Released"));
    script.add([seconds(RETENTION.as_secs() / 2)]);
    retained.iter().for_each(|claim| script.expect_not(&volumes(), volume_of(claim)));
}

/// A restore replaces the empty claim that an Application has created, retains its volume, and overwrites no Secret.
fn replaced_claim(script: &mut Script) {
    let parent = Parent::new(script, APPLICATION, "parent");
    let [data] = claims(script, ["data"]);
    let mut secret = password(script, "password");
    let ids = [&data, &secret].map(Id::of);
    parent.deploy(script, &[data.clone(), secret.clone()]);
    expect_retained(script, &ids[0], "Bound");
    script.delete(&parent.id);
    expect_retained(script, &ids[0], "Released");
    secret["stringData"]["password"] = "new".into();
    parent.deploy(script, &[data, secret]);
    expect_retained(script, &ids[0], "Bound");
    let old_value = json!({"data": {"password": "ZXhhbXBsZQ=="}});
    script.never(&ids[1], old_value.clone());
    script.act(User::Admin, Operation::Reclaim(ids[0].clone()));
    for phase in ["Bound", "Released"] {
        expect_retained(script, &ids[0], phase);
    }
    script.expect(&script.id("Secret", ANY), old_value);
}

/// A volume returns only to its former tenant, and only with an administrator's permissions.
fn foreign_volume(script: &mut Script) {
    let data = claim(&script.second_path("data"));
    let id = Id::of(&data);
    script.apply_as_member(data);
    expect_retained(script, &id, "Bound");
    script.act(User::Member, Operation::Delete(id.clone()));
    expect_retained(script, &id, "Released");
    script.stays_missing(&id);
    script.rejects(User::Member, Operation::Reclaim(id.clone()), "forbidden");
    script.give_away(&script.second_namespace());
    script.recover();
    script.rejects(User::Admin, Operation::Reclaim(id), "tenant");
}

/// An administrator can exempt a volume, or keep it beyond the duration.
fn exempt_volumes(script: &mut Script) {
    let keys = [("exempt", "disabled", "true"), ("kept", "original-policy", "Retain")];
    let [exempt, kept] = keys.map(|(name, key, value)| {
        let mut disk = volume(&format!("{}-{name}", script.name));
        disk["metadata"]["labels"][TENANT] = script.name.into();
        disk["spec"]["persistentVolumeReclaimPolicy"] = "Delete".into();
        let data = claim_of(&script.path(name), &disk);
        script.prepare([disk.clone(), data.clone()]);
        expect_retained(script, &Id::of(&data), "Bound");
        script.patch(
            &Id::of(&disk),
            json!({"metadata": {"annotations": {format!("retention.stanchion.dev/{key}"): value}}}),
        );
        [Id::of(&disk), Id::of(&data)]
    });
    let deleting = json!({"spec": {"persistentVolumeReclaimPolicy": "Delete"}});
    script.expect(&exempt[0], deleting.clone());
    script.never(&kept[0], deleting);
    script.delete(&kept[1]);
    script.add([seconds(RETENTION.as_secs())]);
    expect_retained(script, &kept[1], "Released");
}

/// A released volume does not expire while a claim names it.
fn awaited_volume(script: &mut Script) {
    let mut disk = volume(script.name);
    disk["metadata"]["labels"][TENANT] = script.name.into();
    disk["spec"]["persistentVolumeReclaimPolicy"] = "Delete".into();
    let data = claim_of(&script.path("data"), &disk);
    let id = Id::of(&data);
    script.prepare([disk.clone(), data.clone()]);
    expect_retained(script, &id, "Bound");
    script.never(&Id::of(&disk), json!({"spec": {"persistentVolumeReclaimPolicy": "Delete"}}));
    script.delete(&id);
    expect_retained(script, &id, "Released");
    script.apply(data);
    script.add([seconds(RETENTION.as_secs())]);
    script.act(User::Admin, Operation::Reclaim(id.clone()));
    expect_retained(script, &id, "Bound");
}
