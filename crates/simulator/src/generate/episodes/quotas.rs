//! The rules of docs/quota-reference.md for shared and custom quotas.

use super::Episode;
use super::replications::replication;
use super::script::{Script, blindness, outage, seconds};
use crate::generate::applied;
use crate::generate::manifests::{annotated, config_map, namespace, object, pod, tenant_namespace, workload};
use crate::id::{Id, TENANT};
use crate::scenario::{Operation, Step, User, Wait};
use serde_json::{Value, json};

pub const EPISODES: &[Episode] = &[
    Episode::in_tenant("reserved-creation", reserved_creation),
    Episode::in_tenant("reserved-update", reserved_update),
    Episode::in_tenant("joining-namespace", joining_namespace),
    Episode::in_tenant("guarded-limits", guarded_limits),
    Episode::in_tenant("custom-amounts", custom_amounts),
    Episode::in_tenant("shared-pods", shared_pods),
    Episode::in_tenant("scaled-amounts", scaled_amounts),
];

pub fn selectors(script: &Script) -> Value {
    json!([{"matchLabels": {TENANT: script.name}}])
}

pub fn secret(path: &str) -> Value {
    object("Secret", path, json!({}))
}

/// Limits the tenant to one Secret, with any kind of quota.
fn limit_secrets(script: &mut Script) {
    let quota = |kind, mut spec: Value| {
        spec["namespaceSelectors"] = selectors(script);
        object(kind, script.name, json!({"spec": spec}))
    };
    let hard = json!({"secrets": "1", "services": "5"});
    let quotas = [
        quota("GlobalResourceQuota", json!({"quota": {"hard": hard}})),
        quota("GlobalCustomQuota", json!({"limit": 1, "sources": [{"kind": "Secret", "op": "count"}]})),
        script.tenant(json!({"rules": [{"quota": [{"name": "few", "hard": hard}]}]})),
    ];
    let quota = script.dice.pick(&quotas.each_ref());
    script.apply(quota.clone());
    script.recover();
}

fn exceeds(script: &mut Script, manifest: Value) {
    script.rejects(User::Member, Operation::Apply(manifest), "exceed");
}

/// An object counts before the manager has seen it, and until it is gone.
fn reserved_creation(script: &mut Script) {
    limit_secrets(script);
    let [first, second] = [script.path("first"), script.second_path("second")].map(|path| secret(&path));
    let delay = script.dice.pick(&[0, 2, 8]);
    script.add([blindness("secrets", 15), Step::Do(User::Member, Operation::Apply(first.clone())), seconds(delay)]);
    exceeds(script, second.clone());
    script.recover();
    exceeds(script, second.clone());
    script.act(User::Member, Operation::Delete(Id::of(&first)));
    script.recover();
    script.apply_as_member(second);
}

/// So does the increase of an update, while the manager still sees the old amount.
fn reserved_update(script: &mut Script) {
    let source = json!({"kind": "ConfigMap", "path": ".data.size", "selectors": [{"fieldSelectors": [".data.size"]}]});
    let spec = json!({"limit": 8, "namespaceSelectors": selectors(script), "sources": [source]});
    let paths = [script.path("first"), script.second_path("second")];
    let sized = |index: usize, size: u32| config_map(&paths[index], json!({"size": size.to_string()}));
    script.apply(object("GlobalCustomQuota", script.name, json!({"spec": spec})));
    script.recover();
    script.prepare([sized(0, 1), sized(1, 1)]);
    script.recover();
    let delay = script.dice.pick(&[2, 8]);
    script.add([blindness("configmaps", 15), Step::Do(User::Member, Operation::Apply(sized(0, 6))), seconds(delay)]);
    exceeds(script, sized(1, 3));
    script.recover();
    script.apply_as_member(sized(1, 2));
    script.expect(&Id::new("GlobalCustomQuota", script.name), json!({"status": {"usage": {"used": "8"}}}));
}

/// The objects of a namespace count as soon as admission has seen it join.
fn joining_namespace(script: &mut Script) {
    let name = format!("{}-c", script.name);
    script.prepare([namespace(&name, json!({})), secret(&format!("{name}/old"))]);
    limit_secrets(script);
    // The ledger keeps its old measurement.
    script.add([outage("quantityledgers/status", 2), applied(tenant_namespace(&name, script.name))]);
    script.add([Step::Wait(Wait::Millis(2010))]);
    exceeds(script, secret(&script.path("new")));
    script.apply(namespace(&name, json!({})));
    script.recover();
    script.apply_as_member(secret(&script.path("new")));
}

/// An owner cannot relabel her namespace out of a quota, and a limit cannot fall below its usage.
fn guarded_limits(script: &mut Script) {
    let home = Id::new("Namespace", script.name);
    let labelling = |value| json!({"metadata": {"labels": {script.name: value}}});
    let [joining, leaving] = [Some("yes"), None].map(labelling);
    let source = json!({"kind": "Secret", "op": "count"});
    let spec = json!({"limit": 2, "namespaceSelectors": [{"matchLabels": {script.name: "yes"}}], "sources": [source]});
    script.patch(&home, joining);
    script.apply(object("GlobalCustomQuota", script.name, json!({"spec": spec})));
    script.recover();
    script.prepare(["x", "y"].map(|name| secret(&script.path(name))));
    script.recover();
    script.rejects(User::Member, Operation::Tamper(home, leaving), "out of");
    let lowering = Operation::Tamper(Id::new("GlobalCustomQuota", script.name), json!({"spec": {"limit": 1}}));
    script.rejects(User::Admin, lowering, "usage");
    exceeds(script, secret(&script.path("z")));
    script.apply_as_member(secret(&script.second_path("z")));
}

/// A CustomQuota counts only selected objects of its own namespace, and rejects one without an amount.
fn custom_amounts(script: &mut Script) {
    let source =
        |op, path| json!({"kind": "ConfigMap", "op": op, "path": path, "selectors": [{"matchLabels": {"op": op}}]});
    let spec = json!({"limit": 5, "sources": [source("add", ".data.seats"), source("sub", ".data.seats")]});
    let seats = |path: String, op, seats: Option<&str>| {
        object(
            "ConfigMap",
            &path,
            json!({"metadata": {"labels": {"op": op}}, "data": Value::from_iter(seats.map(|it| ("seats", it)))}),
        )
    };
    let quota = object("CustomQuota", &script.path("seats"), json!({"spec": spec}));
    script.apply(quota.clone());
    script.recover();
    script.rejects(User::Member, Operation::Apply(seats(script.path("a"), "add", None)), "did not resolve");
    for (path, op, amount) in [
        (script.path("a"), "add", "5"),
        (script.path("b"), "none", "9"),
        (script.second_path("a"), "add", "9"),
        (script.path("c"), "sub", "2"),
    ] {
        script.apply_as_member(seats(path, op, Some(amount)));
    }
    script.expect(&Id::of(&quota), json!({"status": {"usage": {"used": "3"}}}));
    exceeds(script, seats(script.path("b"), "add", Some("9")));
    exceeds(script, seats(script.path("a"), "add", Some("8")));
}

/// The Pods of a controller count in a shared quota, until they have finished.
fn shared_pods(script: &mut Script) {
    script.exclude_restore();
    let spec = json!({"namespaceSelectors": selectors(script), "quota": {"hard": {"pods": "2"}}});
    script.apply(object("GlobalResourceQuota", script.name, json!({"spec": spec})));
    let mut finishing = annotated(pod(&script.second_path("once"), "job:1"), "simulated.stanchion.dev/exit-code", "0");
    finishing["spec"]["restartPolicy"] = "Never".into();
    script.recover();
    script.apply_as_member(finishing.clone());
    script.expect(&Id::of(&finishing), json!({"status": {"phase": "Succeeded"}}));
    let mut web = script.placed(workload("Deployment", "web", "web:1"));
    web["spec"]["replicas"] = 3.into();
    // The default would pass after the cluster counts as recovered.
    web["spec"]["progressDeadlineSeconds"] = 45.into();
    script.never(&Id::of(&web), json!({"status": {"replicas": 3}}));
    script.apply_as_member(web.clone());
    script.expect(&Id::of(&web), json!({"status": {"readyReplicas": 2}}));
    exceeds(script, pod(&script.second_path("more"), "web:1"));
}

/// A CustomQuota and the protection of a replication also hold for the subresource `scale`.
fn scaled_amounts(script: &mut Script) {
    let source = json!({"apiVersion": "apps/v1", "kind": "Deployment", "path": ".spec.replicas"});
    let [web, copy] = [script.path("web"), script.second_path("copy")].map(|path| Id::new("Deployment", &path));
    let selector = json!({"matchLabels": {"kubernetes.io/metadata.name": copy.namespace}});
    let block = json!({"namespaceSelector": selector, "rawItems": [workload("Deployment", "copy", "web:1")]});
    script.apply(replication(script, "main", json!([block])));
    script.apply(object("CustomQuota", &script.path("replicas"), json!({"spec": {"limit": 2, "sources": [source]}})));
    script.recover();
    script.apply_as_member(script.placed(workload("Deployment", "web", "web:1")));
    script.expect_existence(&copy, true);
    script.rejects(User::Member, Operation::Scale(copy, 2), "protected");
    script.rejects(User::Member, Operation::Scale(web.clone(), 3), "exceed");
    script.act(User::Member, Operation::Scale(web.clone(), 2));
    script.expect(&web, json!({"spec": {"replicas": 2}}));
}
