//! The rules of Kubernetes for owners, claims and workloads, on which those of the manager rest.

use super::Episode;
use super::parent::with_condition;
use super::script::Script;
use crate::generate::manifests::{
    claim, config_map, data_volume, failing, job, never_starting, object, pod, stateful_set, workload,
};
use crate::id::{ANY, CLAIM, FINALIZER, Id};
use crate::scenario::{Operation, Step, User};
use serde_json::json;

pub const EPISODES: &[Episode] = &[
    Episode::new("several-owners", several_owners),
    Episode::new("claim-retention", claim_retention),
    Episode::new("mounted-claim", mounted_claim),
    Episode::new("rolling-update", rolling_update),
    Episode::new("job-retries", job_retries),
    Episode::new("namespace-deletion", namespace_deletion),
];

/// An object goes with its last owner, unless that orphans it.
fn several_owners(script: &mut Script) {
    script.exclude_restore();
    let objects = ["first", "second", "dependent"].map(|name| config_map(&script.path(name), json!({})));
    let [first, second, dependent] = objects.each_ref().map(Id::of);
    script.prepare(objects);
    script.stays(&dependent);
    script.act(User::Admin, Operation::Own(dependent.clone(), vec![first.clone(), second.clone()]));
    let deletion = script.dice.pick(&[Operation::Delete, Operation::Foreground]);
    script.act(User::Admin, deletion(first));
    script.lift();
    let is_orphaned = script.dice.percent(40);
    script.act(User::Admin, if is_orphaned { Operation::Orphan(second) } else { deletion(second) });
    script.expect_existence(&dependent, is_orphaned);
}

/// Each policy of a StatefulSet decides about the claims on its own occasion.
fn claim_retention(script: &mut Script) {
    script.exclude_restore();
    for (name, when_deleted, when_scaled) in [("lasting", "Retain", "Delete"), ("elastic", "Delete", "Retain")] {
        let mut set = script.placed(stateful_set(name, when_deleted, None));
        set["spec"]["replicas"] = 2.into();
        set["spec"]["persistentVolumeClaimRetentionPolicy"]["whenScaled"] = when_scaled.into();
        let id = Id::of(&set);
        let [first, second] = [0, 1].map(|ordinal| script.id(CLAIM, &format!("state-{name}-{ordinal}")));
        script.apply(set);
        script.expect_existence(&second, true);
        script.patch(&id, json!({"spec": {"replicas": 1}}));
        script.expect_existence(&first, true);
        script.expect_existence(&second, when_scaled == "Retain");
        script.delete(&id);
        script.expect_existence(&first, when_deleted == "Retain");
    }
}

/// A deleted claim remains until no Pod mounts it.
fn mounted_claim(script: &mut Script) {
    script.exclude_restore();
    let mut web = pod(&script.path("web"), "web:1");
    web["spec"]["volumes"] = json!([data_volume()]);
    let data = script.id(CLAIM, "data");
    script.prepare([claim(&script.path("data")), web]);
    script.expect(&script.id("Pod", "web"), json!({"status": {"phase": "Running"}}));
    script.add([Step::Do(User::Admin, Operation::Delete(data.clone()))]);
    script.expect_not(&data, json!(null));
    script.delete(&script.id("Pod", "web"));
    script.expect_existence(&data, false);
}

/// The old Pod of a Deployment serves until a new one is ready.
fn rolling_update(script: &mut Script) {
    script.exclude_restore();
    let version = |script: &Script, image| script.placed(workload("Deployment", "web", image));
    let running = |image| json!({"spec": {"containers": [{"image": image}]}, "status": {"phase": "Running"}});
    let pods = script.id("Pod", ANY);
    let slices = script.id("EndpointSlice", ANY);
    let serving = json!({"endpoints": [{"conditions": {"ready": true}}]});
    let service = json!({"spec": {"selector": {"app": "web"}, "ports": [{"port": 80}]}});
    script.prepare([version(script, "web:1"), object("Service", &script.path("web"), service)]);
    script.expect(&slices, serving.clone());
    script.apply(never_starting(version(script, "web:2")));
    script.expect(&pods, running("web:1"));
    script.expect(&script.id("Deployment", "web"), with_condition("Progressing", "False"));
    script.apply(version(script, "web:3"));
    script.expect(&pods, running("web:3"));
    script.expect_not(&pods, running("web:1"));
    script.patch(&script.id("Deployment", "web"), json!({"spec": {"replicas": 0}}));
    script.expect_existence(&pods, false);
    script.expect_not(&slices, serving);
}

/// A Job stops at its number of completions or at its limit of failures, and runs nothing while it is suspended.
fn job_retries(script: &mut Script) {
    script.exclude_restore();
    let [mut good, bad] = ["good", "bad"].map(|name| job(&script.path(name), 1));
    let mut bad = failing(bad);
    let limit = script.dice.below(3);
    good["spec"]["completions"] = 3.into();
    good["spec"]["suspend"] = true.into();
    bad["spec"]["backoffLimit"] = limit.into();
    let ids = [&good, &bad].map(Id::of);
    script.prepare([good, bad].map(|mut job| {
        job["spec"]["ttlSecondsAfterFinished"] = (24 * 3600).into();
        job
    }));
    script.expect(&ids[0], json!({"status": {"succeeded": null}}));
    script.patch(&ids[0], json!({"spec": {"suspend": false}}));
    script.expect(&ids[0], json!({"status": {"succeeded": 3}}));
    script.expect(&ids[1], json!({"status": {"failed": limit + 1, "conditions": [{"type": "Failed"}]}}));
}

/// A namespace takes its objects along, but waits for their finalizers.
fn namespace_deletion(script: &mut Script) {
    script.exclude_restore();
    let guarded = object("ConfigMap", &script.path("guarded"), json!({"metadata": {"finalizers": [FINALIZER]}}));
    let namespace = Id::new("Namespace", script.name);
    script.prepare([guarded.clone(), claim(&script.path("data"))]);
    script.delete(&namespace);
    script.expect_existence(&script.id(CLAIM, "data"), false);
    script.expect_not(&namespace, json!(null));
    script.patch(&Id::of(&guarded), json!({"metadata": {"finalizers": null}}));
    script.expect_existence(&namespace, false);
}
