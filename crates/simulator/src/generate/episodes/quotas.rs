//! The rules of docs/quota-reference.md.

use super::Episode;
use super::parent::with_condition;
use super::script::{Script, blindness, outage, seconds};
use crate::generate::applied;
use crate::generate::manifests::{config_map, namespace, object, tenant_namespace};
use crate::id::{ANY, FINALIZER, Id, TENANT};
use crate::scenario::{Operation, Promise, Step, User, Wait};
use serde_json::{Value, json};

pub const EPISODES: &[Episode] = &[
    Episode::in_tenant("reserved-creation", reserved_creation),
    Episode::in_tenant("reserved-update", reserved_update),
    Episode::in_tenant("joining-namespace", joining_namespace),
    Episode::in_tenant("pool-queue", pool_queue),
    Episode::in_tenant("returned-capacity", returned_capacity),
    Episode::in_tenant("used-capacity", used_capacity),
    Episode::in_tenant("terminating-namespace", terminating_namespace),
    Episode::in_tenant("deleted-pool", deleted_pool),
    Episode::in_tenant("guarded-limits", guarded_limits),
];

fn selectors(script: &Script) -> Value {
    json!([{"matchLabels": {TENANT: script.name}}])
}

fn secret(path: &str) -> Value {
    object("Secret", path, json!({}))
}

/// Limits the tenant to one Secret, with any kind of quota.
fn limit_secrets(script: &mut Script) {
    let quota = |kind, mut spec: Value| {
        spec["namespaceSelectors"] = selectors(script);
        object(kind, script.name, json!({"spec": spec}))
    };
    let quotas = [
        quota("GlobalResourceQuota", json!({"quota": {"hard": {"secrets": "1"}}})),
        quota("GlobalCustomQuota", json!({"limit": 1, "sources": [{"kind": "Secret", "op": "count"}]})),
        script.tenant(json!({"rules": [{"quota": [{"name": "few", "hard": {"secrets": "1"}}]}]})),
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

/// Offers four Secrets to the tenant.
pub fn offer(script: &mut Script, is_ordered: bool) {
    let config = json!({"defaultsZero": true, "orderedQueue": is_ordered});
    let spec = json!({"selectors": selectors(script), "quota": {"hard": {"secrets": "4"}}, "config": config});
    script.apply(object("ResourcePool", script.name, json!({"spec": spec})));
}

pub fn pool_claim(script: &Script, path: &str, secrets: u32) -> Value {
    object("ResourcePoolClaim", path, json!({"spec": {"pool": script.name, "claim": {"secrets": secrets.to_string()}}}))
}

/// Returns the ID of the ResourceQuota in each namespace.
fn pool_quotas(script: &Script) -> [Id; 2] {
    let name = format!("capsule-pool-{}", script.name);
    [script.path(&name), script.second_path(&name)].map(|path| Id::new("ResourceQuota", &path))
}

fn granting(secrets: u32) -> Value {
    json!({"spec": {"hard": {"secrets": secrets.to_string()}}})
}

/// A claim that does not fit blocks newer ones only in an ordered queue, and gets the capacity that returns.
fn pool_queue(script: &mut Script) {
    let is_ordered = script.dice.percent(50);
    offer(script, is_ordered);
    let [_, second] = pool_quotas(script);
    let claims = [(script.path("a"), 3), (script.second_path("b"), 2), (script.second_path("c"), 1)];
    let claims = claims.map(|(path, secrets)| pool_claim(script, &path, secrets));
    claims.iter().for_each(|claim| script.apply(claim.clone()));
    script.expect(&Id::of(&claims[1]), with_condition("Exhausted", "True"));
    script.expect(&second, granting(u32::from(!is_ordered)));
    let shrink =
        Operation::Tamper(Id::new("ResourcePool", script.name), json!({"spec": {"quota": {"hard": {"secrets": "2"}}}}));
    script.rejects(User::Admin, shrink, "cannot be reduced");
    script.delete(&Id::of(&claims[0]));
    script.expect(&second, granting(3));
}

/// Capacity returns only when the lower limit is in force.
fn returned_capacity(script: &mut Script) {
    offer(script, false);
    let [first, second] = pool_quotas(script);
    let waiting = pool_claim(script, &script.second_path("b"), 3);
    script.apply(pool_claim(script, &script.path("a"), 3));
    script.apply(waiting.clone());
    script.expect(&first, granting(3));
    let grant = json!({"status": {"claims": {script.second_namespace(): [{"name": "b"}]}}});
    script.never(&Id::new("ResourcePool", script.name), grant.clone());
    script.add([outage("resourcequotas", 6), applied(pool_claim(script, &script.path("a"), 1)), seconds(5)]);
    script.promise(Promise::Lift);
    script.expect(&Id::new("ResourcePool", script.name), grant);
    script.expect(&first, granting(1));
    script.expect(&second, granting(3));
}

/// Capacity that objects use does not return, even if they were created after its claim had shrunk.
fn used_capacity(script: &mut Script) {
    script.exclude_restore();
    offer(script, false);
    let [first, second] = pool_quotas(script);
    let path = script.path("a");
    script.apply(pool_claim(script, &path, 3));
    script.apply(pool_claim(script, &script.second_path("b"), 3));
    script.expect(&first, granting(3));
    script.never(&second, granting(3));
    let secrets = ["x", "y"].map(|name| secret(&script.path(name)));
    script.add([blindness("resourcepoolclaims", 4), applied(pool_claim(script, &path, 1))]);
    script.add(secrets.iter().cloned().map(applied).chain([seconds(5)]));
    script.expect(&first, granting(3));
    script.lift();
    secrets.iter().for_each(|secret| script.delete(&Id::of(secret)));
    script.expect(&second, granting(3));
}

/// The objects in a terminating namespace keep their capacity until they are gone.
fn terminating_namespace(script: &mut Script) {
    script.exclude_restore();
    offer(script, false);
    let [first, _] = pool_quotas(script);
    let [kept, used] =
        [(script.path("a"), 1), (script.second_path("b"), 2)].map(|(path, secrets)| pool_claim(script, &path, secrets));
    script.prepare([kept, used.clone()]);
    script.recover();
    let secrets = ["x", "y"]
        .map(|name| object("Secret", &script.second_path(name), json!({"metadata": {"finalizers": [FINALIZER]}})));
    script.prepare(secrets.clone());
    script.recover();
    script.rejects(User::Admin, Operation::Delete(Id::of(&used)), "cannot be deleted");
    script.never(&first, granting(4));
    script.delete(&Id::new("Namespace", &script.second_namespace()));
    script.apply(pool_claim(script, &script.path("a"), 4));
    script.lift();
    script.patch(&Id::new("Secret", &script.second_path(ANY)), json!({"metadata": {"finalizers": null}}));
    script.expect(&first, granting(4));
}

/// A deleted pool takes its quotas along, and its claims only if it is told to.
fn deleted_pool(script: &mut Script) {
    offer(script, false);
    let pool = Id::new("ResourcePool", script.name);
    let deletes_claims = script.dice.percent(50);
    let claim = pool_claim(script, &script.path("a"), 1);
    script.patch(&pool, json!({"spec": {"config": {"deleteBoundResources": deletes_claims}}}));
    script.apply(claim.clone());
    script.expect(&pool_quotas(script)[0], granting(1));
    script.delete(&pool);
    pool_quotas(script).iter().for_each(|quota| script.expect_existence(quota, false));
    script.expect_existence(&Id::of(&claim), !deletes_claims);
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
