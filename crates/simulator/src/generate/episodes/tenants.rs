//! The rules of docs/tenant-reference.md.

use super::Episode;
use super::script::Script;
use crate::generate::manifests::{claim, config_map, namespace, object, tenant_namespace};
use crate::id::{ANY, Id, PROMOTE};
use crate::scenario::{Operation, User};
use serde_json::{Value, json};

pub const EPISODES: &[Episode] = &[
    Episode::in_tenant("promoted-owner", promoted_owner),
    Episode::in_tenant("promoted-roles", promoted_roles),
    Episode::in_tenant("new-namespaces", new_namespaces),
    Episode::in_tenant("workload-rules", workload_rules),
    Episode::in_tenant("network-rules", network_rules),
    Episode::in_tenant("managed-metadata", managed_metadata),
    Episode::in_tenant("tenant-deletion", tenant_deletion),
];

fn allow_promotion(script: &mut Script, is_allowed: bool) {
    let spec = json!({"allowServiceAccountPromotion": is_allowed});
    script.apply(object("CapsuleConfiguration", "default", json!({"spec": spec})));
}

/// Creates the ServiceAccount `robot` with a label, and returns the pattern of a binding for it.
fn promote(script: &mut Script, label: &str) -> Value {
    let account = object("ServiceAccount", &script.path("robot"), json!({"metadata": {"labels": {label: "true"}}}));
    script.act(User::Member, Operation::Apply(account));
    json!({"subjects": [{"kind": "ServiceAccount", "name": "robot"}]})
}

fn create(script: &mut Script, manifest: Value) {
    script.act(User::Member, Operation::Apply(manifest));
}

fn deny(script: &mut Script, manifest: Value, words: &str) {
    script.recover();
    script.rejects(User::Member, Operation::Apply(manifest), words);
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

/// An owner creates namespaces only with the prefix, within the quota, and while the Tenant is not cordoned.
fn new_namespaces(script: &mut Script) {
    let [third, fourth] = ["c", "d"].map(|suffix| tenant_namespace(&format!("{}-{suffix}", script.name), script.name));
    script.apply(script.tenant(json!({"cordoned": true})));
    deny(script, third.clone(), "cordoned");
    script.apply(script.tenant(json!({"forceTenantPrefix": true, "namespaceOptions": {"quota": 3}})));
    deny(script, tenant_namespace("unprefixed", script.name), "must start with");
    create(script, third.clone());
    deny(script, fourth.clone(), "quota");
    script.act(User::Member, Operation::Delete(Id::of(&third)));
    script.expect_existence(&Id::of(&third), false);
    create(script, fourth.clone());
    script.expect(
        &Id::new("RoleBinding", &format!("{}/{ANY}", Id::of(&fourth).name)),
        json!({"subjects": [{"name": "alice"}]}),
    );
}

/// The last matching rule decides about an image, and Pods and claims get only the tenant's nodes and classes.
fn workload_rules(script: &mut Script) {
    let registries =
        |action, pattern| json!({"enforce": {"action": action, "workloads": {"registries": [{"exp": pattern}]}}});
    script.apply(script.tenant(json!({
        "rules": [registries("allow", "^images.example/"), registries("deny", ":latest$")],
        "nodeSelector": {"kubernetes.io/os": "linux"},
        "storageClasses": {"allowed": ["standard"]},
    })));
    let pod = |script: &Script, image| {
        object("Pod", &script.path("web"), json!({"spec": {"containers": [{"name": "main", "image": image}]}}))
    };
    deny(script, pod(script, "images.example/web:latest"), "denied by registry rule");
    deny(script, pod(script, "other.example/web:1"), "allowed rule");
    let mut elsewhere = pod(script, "images.example/web:1");
    elsewhere["spec"]["nodeSelector"] = json!({"kubernetes.io/os": "windows"});
    deny(script, elsewhere, "selector");
    let mut fast = claim(&script.path("data"));
    fast["spec"]["storageClassName"] = "fast".into();
    deny(script, fast, "fast");
    create(script, pod(script, "images.example/web:1"));
    script.expect(&script.id("Pod", "web"), json!({"spec": {"nodeSelector": {"kubernetes.io/os": "linux"}}}));
}

/// A host belongs to one Ingress of the tenant until that is deleted, and a rule denies a type of Service.
fn network_rules(script: &mut Script) {
    script.apply(script.tenant(json!({
        "ingressOptions": {"hostnameCollisionScope": "Tenant"},
        "rules": [{"enforce": {"services": {"types": ["NodePort"]}}}],
    })));
    let ingress = |path: String, host| {
        let backend = json!({"service": {"name": "web", "port": {"number": 80}}});
        let rule = json!({"host": host, "http": {"paths": [{"path": "/", "pathType": "Prefix", "backend": backend}]}});
        object("Ingress", &path, json!({"spec": {"rules": [rule]}}))
    };
    let [first, second] = [script.path("shop"), script.second_path("copy")].map(|path| ingress(path, "shop.example"));
    deny(
        script,
        object("Service", &script.path("web"), json!({"spec": {"type": "NodePort", "ports": [{"port": 80}]}})),
        "NodePort",
    );
    deny(script, ingress(script.path("all"), "*.example"), "Wildcard denied");
    create(script, first.clone());
    deny(script, second.clone(), "already used");
    script.act(User::Member, Operation::Delete(Id::of(&first)));
    script.recover();
    create(script, second);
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
