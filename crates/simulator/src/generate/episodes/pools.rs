//! The rules of docs/quota-reference.md for resource pools.

use super::Episode;
use super::parent::with_condition;
use super::quotas::{secret, selectors};
use super::script::{Script, blindness, outage, seconds};
use crate::generate::applied;
use crate::generate::manifests::{namespace, object};
use crate::id::{ANY, FINALIZER, Id};
use crate::scenario::{Operation, Promise, User};
use serde_json::{Value, json};

pub const EPISODES: &[Episode] = &[
    Episode::in_tenant("pool-queue", pool_queue),
    Episode::in_tenant("returned-capacity", returned_capacity),
    Episode::in_tenant("used-capacity", used_capacity),
    Episode::in_tenant("terminating-namespace", terminating_namespace),
    Episode::in_tenant("deleted-pool", deleted_pool),
    Episode::in_tenant("pool-defaults", pool_defaults),
    Episode::in_tenant("guarded-pool", guarded_pool),
];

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

/// Deleting a pool deletes its quotas. It deletes the claims only if the pool specifies that.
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

/// A namespace has the defaults plus its claims, and a deselected one gives its capacity back.
fn pool_defaults(script: &mut Script) {
    let spec =
        json!({"selectors": selectors(script), "quota": {"hard": {"secrets": "4"}}, "defaults": {"secrets": "1"}});
    script.apply(object("ResourcePool", script.name, json!({"spec": spec})));
    let [first, second] = pool_quotas(script);
    script.expect(&first, granting(1));
    script.apply(object("ResourcePoolClaim", &script.second_path("b"), json!({"spec": {"claim": {"secrets": "4"}}})));
    script.expect(&second, granting(5));
    script.apply(pool_claim(script, &script.path("a"), 2));
    script.expect(&first, granting(1));
    let raise = Operation::Tamper(first.clone(), granting(9));
    script.rejects(User::Member, raise, "");
    script.apply(namespace(&script.second_namespace(), json!({})));
    script.expect_existence(&second, false);
    script.expect(&first, granting(3));
}

/// A claim without a pool gets one that offers its resources, whose capacity then cannot fall below the grant.
fn guarded_pool(script: &mut Script) {
    script.exclude_restore();
    offer(script, false);
    let pool = Id::new("ResourcePool", script.name);
    let claim = object("ResourcePoolClaim", &script.path("a"), json!({"spec": {"claim": {"secrets": "3"}}}));
    let quota = |quota| Operation::Tamper(pool.clone(), json!({"spec": {"quota": quota}}));
    script.recover();
    script.apply(claim.clone());
    script.expect(&Id::of(&claim), json!({"spec": {"pool": script.name}}));
    script.expect(&pool_quotas(script)[0], granting(3));
    script.rejects(User::Admin, quota(json!({"hard": {"secrets": "2"}})), "cannot be reduced");
    script.rejects(User::Admin, quota(json!({"scopes": ["BestEffort"]})), "");
    script.act(User::Admin, quota(json!({"hard": {"secrets": "3"}})));
}
