//! The rules of docs/tenant-reference.md.

use super::Episode;
use super::script::Script;
use crate::generate::manifests::{config_map, namespace, object};
use crate::id::{ANY, Id, PROMOTE};
use crate::scenario::{Operation, User};
use serde_json::{Value, json};

pub const EPISODES: &[Episode] = &[
    Episode::in_tenant("promoted-owner", promoted_owner),
    Episode::in_tenant("promoted-roles", promoted_roles),
    Episode::in_tenant("managed-metadata", managed_metadata),
    Episode::in_tenant("tenant-deletion", tenant_deletion),
    Episode::in_tenant("generated-objects", generated_objects),
    Episode::in_tenant("orphaned-tenant", orphaned_tenant),
    Episode::in_tenant("labelled-owner", labelled_owner),
    Episode::in_tenant("departed-namespace", departed_namespace),
];

fn allow_promotion(script: &mut Script, is_allowed: bool) {
    let spec = json!({"allowServiceAccountPromotion": is_allowed});
    script.apply(object("CapsuleConfiguration", "default", json!({"spec": spec})));
}

/// Creates the ServiceAccount `robot` with a label, and returns the pattern of a binding for it.
fn promote(script: &mut Script, label: &str) -> Value {
    let account = object("ServiceAccount", &script.path("robot"), json!({"metadata": {"labels": {label: "true"}}}));
    script.apply_as_member(account);
    json!({"subjects": [{"kind": "ServiceAccount", "name": "robot"}]})
}

/// A promoted owner has its roles only while both the configuration and the Tenant allow that.
fn promoted_owner(script: &mut Script) {
    let allow_owners = |script: &mut Script, is_allowed: bool| {
        script.apply(script.tenant(json!({"permissions": {"allowOwnerPromotion": is_allowed}})));
    };
    let mut switches: [fn(&mut Script, bool); 2] = [allow_promotion, allow_owners];
    switches.iter().for_each(|switch| switch(script, true));
    let grant = promote(script, "owner.projectcapsule.dev/promote");
    let bindings = script.id("RoleBinding", ANY);
    script.dice.shuffle(&mut switches);
    script.expect(&bindings, grant.clone());
    switches[0](script, false);
    script.expect_not(&bindings, grant);
}

/// A promotion grants its roles only in the namespaces that its rule selects.
fn promoted_roles(script: &mut Script) {
    allow_promotion(script, true);
    let selector = json!({"matchLabels": {"kubernetes.io/metadata.name": script.name}});
    let rule = json!({"namespaceSelector": selector, "permissions": {"promotions": [{"clusterRoles": ["edit"]}]}});
    script.apply(script.tenant(json!({"rules": [rule]})));
    let grant = promote(script, PROMOTE);
    script.never(&Id::new("RoleBinding", &script.second_path(ANY)), grant.clone());
    script.expect(&script.id("RoleBinding", ANY), grant.clone());
    script.patch(&script.id("ServiceAccount", "robot"), json!({"metadata": {"labels": {PROMOTE: null}}}));
    script.expect_not(&script.id("RoleBinding", ANY), grant);
}

/// Managed metadata reaches existing objects, and goes with its rule or with the namespace's membership.
fn managed_metadata(script: &mut Script) {
    let settings = config_map(&script.second_path("settings"), json!({}));
    let ids = [Id::of(&settings), Id::new("Namespace", &script.second_namespace())];
    script.prepare([settings]);
    let rule = json!({"apiGroups": ["v1"], "kinds": ["ConfigMap"], "labels": {"backup": {"managed": "daily"}}});
    script.apply(script.tenant(json!({
        "rules": [{"enforce": {"metadata": [rule]}}],
        "namespaceOptions": {"additionalMetadataList": [{"labels": {"backup": "daily"}}]},
    })));
    ids.iter().for_each(|id| script.expect(id, json!({"metadata": {"labels": {"backup": "daily"}}})));
    let departure = namespace(&script.second_namespace(), json!({}));
    let end = if script.dice.percent(50) { departure } else { script.tenant(json!({})) };
    script.apply(end);
    ids.iter().for_each(|id| script.expect(id, json!({"metadata": {"labels": {"backup": null}}})));
}

/// A Tenant that may be deleted takes only the namespaces that refer to it.
fn tenant_deletion(script: &mut Script) {
    script.exclude_restore();
    let tenant = Id::new("Tenant", script.name);
    let [doomed, spared] = [script.name, &script.second_namespace()].map(|name| Id::new("Namespace", name));
    script.stays(&spared);
    script.apply(script.tenant(json!({"preventDeletion": true})));
    script.recover();
    script.rejects(User::Admin, Operation::Delete(tenant.clone()), "delet");
    script.apply(script.tenant(json!({})));
    script.patch(&spared, json!({"metadata": {"ownerReferences": null}}));
    let deletion = script.dice.pick(&[Operation::Delete, Operation::Foreground]);
    script.act(User::Admin, deletion(tenant.clone()));
    script.expect_existence(&doomed, false);
    script.expect_existence(&tenant, false);
    script.expect_existence(&Id::new("RoleBinding", &script.second_path(ANY)), false);
}

/// The objects that a Tenant generates return to its spec after an edit.
fn generated_objects(script: &mut Script) {
    script.apply(script.tenant(json!({
        "networkPolicies": {"items": [{"podSelector": {}, "policyTypes": ["Ingress"]}]},
        "resourceQuotas": {"scope": "Namespace", "items": [{"hard": {"pods": "2"}}]},
    })));
    let subjects = json!({"subjects": [{"kind": "User", "name": "mallory"}]});
    let edits = [
        ("RoleBinding", subjects),
        ("NetworkPolicy", json!({"spec": {"ingress": [{}]}})),
        ("ResourceQuota", json!({"spec": {"hard": {"pods": "9"}}})),
    ];
    for (kind, edit) in edits {
        let all = script.id(kind, ANY);
        script.expect_existence(&all, true);
        script.patch(&all, edit.clone());
        script.expect_not(&all, if kind == "NetworkPolicy" { json!({"spec": {"ingress": []}}) } else { edit });
    }
}

/// The namespaces of an orphaned Tenant keep its bindings until they join another one.
fn orphaned_tenant(script: &mut Script) {
    script.exclude_restore();
    let bindings = [script.path(ANY), script.second_path(ANY)].map(|path| Id::new("RoleBinding", &path));
    let grant = json!({"subjects": [{"name": "alice"}]});
    script.recover();
    script.stays(&bindings[0]);
    script.act(User::Admin, Operation::Orphan(Id::new("Tenant", script.name)));
    script.expect(&bindings[1], grant.clone());
    script.give_away(&script.second_namespace());
    script.expect_not(&bindings[1], grant);
}

/// A TenantOwner has its roles while its label names the Tenant.
fn labelled_owner(script: &mut Script) {
    let version = |script: &Script, tenant| {
        let metadata = json!({"labels": {"projectcapsule.dev/tenant": tenant}});
        let fields = json!({"metadata": metadata, "spec": {"kind": "User", "name": "carol"}});
        object("TenantOwner", script.name, fields)
    };
    let bindings = script.id("RoleBinding", ANY);
    let grant = json!({"roleRef": {"name": "admin"}, "subjects": [{"name": "carol"}]});
    script.apply(version(script, script.name));
    script.expect(&bindings, grant.clone());
    let revocations =
        [Operation::Apply(version(script, "other")), Operation::Delete(Id::new("TenantOwner", script.name))];
    let revocation = script.dice.pick(&revocations.each_ref());
    script.act(User::Admin, revocation.clone());
    script.expect_not(&bindings, grant);
}

/// A namespace that leaves keeps its level of Pod Security, and loses its owners and its other labels.
fn departed_namespace(script: &mut Script) {
    const LEVEL: &str = "pod-security.kubernetes.io/enforce";
    let id = Id::new("Namespace", &script.second_namespace());
    let labels = json!({LEVEL: "baseline", "team": "solar"});
    script.apply(script.tenant(json!({"namespaceOptions": {"additionalMetadataList": [{"labels": labels}]}})));
    script.expect(&id, json!({"metadata": {"labels": labels}}));
    script.stays(&id);
    script.apply(namespace(&id.name, json!({})));
    script.expect(&id, json!({"metadata": {"labels": {LEVEL: "baseline", "team": null}, "ownerReferences": null}}));
    script.expect_existence(&Id::new("RoleBinding", &script.second_path(ANY)), false);
    script.delete(&Id::new("Tenant", script.name));
}
