//! The rules of docs/confinement-reference.md and docs/trust-reference.md.

use super::Episode;
use super::parent::{APPLICATION, Parent, definition, plain_shop, shop, shop_ids, versioned};
use super::permits::activate;
use super::script::Script;
use crate::generate::manifests::{
    claim, cluster_role, component, config_map, namespace, object, policy, role_binding, tenant_namespace,
};
use crate::id::{CLAIM, CORDONED, EDITED, FORMER_TENANT, Id};
use crate::scenario::{Operation, User};
use serde_json::{Value, json};

pub const EPISODES: &[Episode] = &[
    Episode::in_tenant("trusted-author", trusted_author),
    Episode::in_tenant("untrusted-definition", untrusted_definition),
    Episode::in_tenant("former-namespace", former_namespace),
    Episode::in_tenant("cordoned-cleanup", cordoned_cleanup),
    Episode::in_tenant("revoked-roles", revoked_roles),
    Episode::in_tenant("confined-replication", confined_replication),
    Episode::in_tenant("moved-permit", moved_permit),
    Episode::in_tenant("moved-loan", moved_loan),
    Episode::in_tenant("confined-limits", confined_limits),
];

const CONFINED: &str = "app.stanchion.dev/confined";

/// Returns a ConfigMap outside the tenant.
fn outside(script: &Script, version: &str) -> Value {
    config_map(&format!("default/{}", script.name), json!({"version": version}))
}

fn reaching_outside(script: &Script, version: &str) -> Value {
    shop(script, json!({"components": [component("outside", vec![outside(script, version)])]}))
}

/// Under the rules of 0.4, an administrator's Application reaches outside until a member edits it, and after a review.
fn trusted_author(script: &mut Script) {
    script.exclude_restore();
    let (application, _) = shop_ids(script);
    let target = Id::of(&outside(script, "1"));
    script.apply(reaching_outside(script, "1"));
    script.expect_existence(&target, !script.is_strict());
    script.never(&target, json!({"data": {"version": "2"}}));
    script.apply_as_member(reaching_outside(script, "2"));
    script.patch(&application, json!({"metadata": {"labels": {CONFINED: null}}}));
    script.expect(&application, json!({"metadata": {"labels": {CONFINED: "true"}}}));
    if !script.is_strict() {
        script.lift();
        script.patch(&application, json!({"metadata": {"annotations": {"app.stanchion.dev/unconfine": "2"}}}));
        script.apply(reaching_outside(script, "3"));
        script.expect_version(&target, "3");
    }
}

/// A member's definition does not get the permissions of an administrator's Application.
fn untrusted_definition(script: &mut Script) {
    let (_, settings) = shop_ids(script);
    let using = |script: &Script, note| {
        shop(script, json!({"components": [{"name": "main", "type": "store"}, versioned("note", note)]}))
    };
    let inside = config_map("settings", json!({"version": "1"}));
    script.stays_missing(&Id::of(&outside(script, "1")));
    script.prepare([definition(script, std::slice::from_ref(&inside))]);
    script.apply(using(script, "1"));
    script.expect_version(&settings, "1");
    script.apply_as_member(definition(script, &[inside, outside(script, "1")]));
    script.apply(using(script, "2"));
}

/// An Application whose namespace has left its tenant keeps its objects, and deploys nothing without a tenant.
fn former_namespace(script: &mut Script) {
    let (_, settings) = shop_ids(script);
    let home = Id::new("Namespace", script.name);
    script.apply_as_member(plain_shop(script, "1"));
    script.expect_version(&settings, "1");
    script.stays(&settings);
    script.apply(namespace(script.name, json!({})));
    script.patch(&home, json!({"metadata": {"labels": {FORMER_TENANT: null}}}));
    script.apply(plain_shop(script, "2"));
    script.expect_version(&settings, "1");
    script.expect(&home, json!({"metadata": {"labels": {FORMER_TENANT: "true"}}}));
    script.apply(tenant_namespace(script.name, script.name));
    script.apply(plain_shop(script, "3"));
    script.expect_version(&settings, "3");
}

/// In a cordon, a deleted Application removes its bindings, and its data waits.
fn cordoned_cleanup(script: &mut Script) {
    script.exclude_restore();
    let (application, _) = shop_ids(script);
    let data = script.id(CLAIM, "data");
    let objects = vec![claim("data"), role_binding("visitors", "view", "carol")];
    script.apply_as_member(shop(script, json!({"components": [component("main", objects)]})));
    script.expect_existence(&script.id("RoleBinding", "visitors"), true);
    script.stays(&data);
    let is_whole_tenant = script.dice.percent(50);
    let cordon = |script: &mut Script, is_cordoned: bool| {
        if is_whole_tenant {
            script.apply(script.tenant(json!({"cordoned": is_cordoned})));
        } else {
            let labels = json!({CORDONED: is_cordoned.then_some("true")});
            script.patch(&Id::new("Namespace", script.name), json!({"metadata": {"labels": labels}}));
        }
    };
    cordon(script, true);
    script.delete(&application);
    script.expect_existence(&script.id("RoleBinding", "visitors"), false);
    script.lift();
    cordon(script, false);
    script.expect_existence(&data, false);
}

/// An Application heals only with the owners' roles, but is cleaned up without them.
fn revoked_roles(script: &mut Script) {
    let (application, settings) = shop_ids(script);
    script.apply_as_member(plain_shop(script, "1"));
    script.expect_version(&settings, "1");
    let mut tenant = script.tenant(json!({}));
    tenant["spec"]["owners"][0]["clusterRoles"] = json!(["view"]);
    script.apply(tenant);
    script.recover();
    script.patch(&settings, json!({"data": {"version": EDITED}}));
    script.expect_version(&settings, EDITED);
    script.delete(&application);
    script.expect_existence(&settings, false);
}

/// A member's replication creates no binding, and changes no object that a global one protects.
fn confined_replication(script: &mut Script) {
    const ROLE: &str = "simulator-replications";
    let role = cluster_role(ROLE, "capsule.clastix.io", &["tenantresources"]);
    script.prepare([role, role_binding(&script.path("replications"), ROLE, User::Member.name())]);
    let protected = config_map(&script.path("protected"), json!({"version": "1"}));
    let spec = json!({"resyncPeriod": "24h", "scope": "None", "resources": [{"rawItems": [protected]}]});
    script.apply(object("GlobalTenantResource", script.name, json!({"spec": spec})));
    script.expect_version(&Id::of(&protected), "1");
    script.never(&Id::of(&protected), json!({"data": {"added": "yes"}}));
    script.stays_missing(&script.id("RoleBinding", "visitors"));
    let items = [config_map("protected", json!({"added": "yes"})), role_binding("visitors", "view", "carol")];
    for item in items {
        let blocks = json!([{"rawItems": [item], "policy": {"creation": "Merge", "force": true}}]);
        let path = script.path(&Id::of(&item).name);
        script.apply_as_member(object(
            "TenantResource",
            &path,
            json!({"spec": {"resyncPeriod": "24h", "resources": blocks}}),
        ));
    }
    script.expect_existence(&Id::new("ConfigMap", &script.second_path("protected")), true);
}

/// A permit expires when its namespace moves to another tenant, and leaves its data.
fn moved_permit(script: &mut Script) {
    let targets = [role_binding("access", "edit", "carol"), claim("data")];
    activate(script, "incident", json!({"resources": [{"targets": targets}]}));
    script.expect_existence(&script.id("RoleBinding", "access"), true);
    script.stays(&script.id(CLAIM, "data"));
    script.give_away(script.name);
    script.expect_existence(&script.id("RoleBinding", "access"), false);
}

/// An Application deploys to any namespace of its tenant, and leaves its objects in one that has moved to another.
fn moved_loan(script: &mut Script) {
    let objects = |script: &Script, version| [config_map(&script.second_path("loan"), json!({"version": version}))];
    let parent = Parent::new(script, APPLICATION, "parent");
    let loan = Id::of(&objects(script, "1")[0]);
    let author = script.dice.pick(&[User::Member, User::Admin]);
    script.act(author, Operation::Apply(parent.declaring(&objects(script, "1"))));
    script.expect_version(&loan, "1");
    script.stays(&loan);
    script.give_away(&script.second_namespace());
    script.never(&loan, json!({"data": {"version": "2"}}));
    script.apply_as_member(parent.declaring(&objects(script, "2")));
    if script.dice.percent(50) {
        parent.withdraw(script);
    } else {
        script.act(User::Admin, Operation::Force(parent.id.clone()));
        script.expect_existence(&parent.id, false);
    }
}

/// A member's Application is subject to the quotas and the protection of its tenant.
fn confined_limits(script: &mut Script) {
    let protected = config_map(&script.path("protected"), json!({"version": "1"}));
    let spec = json!({"resyncPeriod": "24h", "scope": "None", "resources": [{"rawItems": [protected]}]});
    script.apply(object("GlobalTenantResource", script.name, json!({"spec": spec})));
    script.apply(script.tenant(json!({"rules": [{"quota": [{"name": "none", "hard": {"secrets": "0"}}]}]})));
    script.expect_version(&Id::of(&protected), "1");
    script.stays(&Id::of(&protected));
    script.never(&Id::of(&protected), json!({"data": {"version": "2"}}));
    script.stays_missing(&script.id("Secret", "key"));
    let components = [versioned("protected", "2"), component("key", vec![object("Secret", "key", json!({}))])];
    let policies = [policy("adopt", "take-over", json!({"rules": [{"selector": {"resourceNames": ["protected"]}}]}))];
    script.apply_as_member(shop(script, json!({"components": components, "policies": policies})));
    script.recover();
    script.delete(&script.id(APPLICATION, "shop"));
}
