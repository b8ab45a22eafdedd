//! The rules of docs/tenant-reference.md.

use super::Episode;
use super::script::Script;
use crate::generate::manifests::{claim, config_map, namespace, object, tenant_namespace};
use crate::id::{ANY, CLAIM, Id, PROMOTE, TENANT};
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
    Episode::in_tenant("generated-objects", generated_objects),
    Episode::in_tenant("orphaned-tenant", orphaned_tenant),
    Episode::in_tenant("labelled-owner", labelled_owner),
    Episode::in_tenant("tenant-volumes", tenant_volumes),
    Episode::in_tenant("metadata-rules", metadata_rules),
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
    script.apply_as_member(third.clone());
    deny(script, fourth.clone(), "quota");
    script.act(User::Member, Operation::Delete(Id::of(&third)));
    script.expect_existence(&Id::of(&third), false);
    script.apply_as_member(fourth.clone());
    script.expect(
        &Id::new("RoleBinding", &format!("{}/{ANY}", Id::of(&fourth).name)),
        json!({"subjects": [{"name": "alice"}]}),
    );
}

/// The last matching rule decides about an image, and Pods and claims get only the tenant's nodes and classes.
fn workload_rules(script: &mut Script) {
    script.exclude_restore();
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
    script.apply_as_member(pod(script, "images.example/web:1"));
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
    script.apply_as_member(first.clone());
    deny(script, second.clone(), "already used");
    script.act(User::Member, Operation::Delete(Id::of(&first)));
    script.recover();
    script.apply_as_member(second);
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

/// A claim can name only a volume of its own tenant, and a released volume goes to no later claim.
fn tenant_volumes(script: &mut Script) {
    script.exclude_restore();
    let volume = |script: &Script, name: &str, tenant| {
        let spec = json!({
            "accessModes": ["ReadWriteOnce"], "capacity": {"storage": "1Gi"}, "hostPath": {"path": "/data"},
            "storageClassName": "manual",
        });
        object(
            "PersistentVolume",
            &format!("{}-{name}", script.name),
            json!({"metadata": {"labels": {TENANT: tenant}}, "spec": spec}),
        )
    };
    let naming = |script: &Script, volume: &Value| {
        let mut data = claim(&script.path("data"));
        data["spec"]["storageClassName"] = "manual".into();
        data["spec"]["volumeName"] = volume["metadata"]["name"].clone();
        data
    };
    let [own, foreign] = [volume(script, "own", script.name), volume(script, "foreign", "other")];
    let data = script.id(CLAIM, "data");
    script.prepare([own.clone(), foreign.clone()]);
    deny(script, naming(script, &foreign), "cross-tenant");
    for phase in ["Bound", "Pending"] {
        script.apply_as_member(naming(script, &own));
        script.expect(&data, json!({"status": {"phase": phase}}));
        script.delete(&data);
        script.expect_existence(&data, false);
    }
}

/// A rule for metadata sets defaults and denies values, but only in the namespaces that it selects.
fn metadata_rules(script: &mut Script) {
    let labels = json!({"team": {"default": "{{ .tenant.metadata.name }}"}, "tier": {"values": [{"exact": ["gold"]}]}});
    let selector = json!({"matchLabels": {"kubernetes.io/metadata.name": script.name}});
    let rule =
        json!({"namespaceSelector": selector, "enforce": {"metadata": [{"kinds": ["ConfigMap"], "labels": labels}]}});
    script.apply(script.tenant(json!({"rules": [rule]})));
    let labelled = |path: String, tier| object("ConfigMap", &path, json!({"metadata": {"labels": {"tier": tier}}}));
    deny(script, labelled(script.path("settings"), "gold"), "gold");
    for (manifest, team) in [
        (labelled(script.path("settings"), "silver"), Some(script.name)),
        (labelled(script.second_path("settings"), "gold"), None),
    ] {
        script.apply_as_member(manifest.clone());
        script.expect(&Id::of(&manifest), json!({"metadata": {"labels": {"team": team}}}));
    }
}
