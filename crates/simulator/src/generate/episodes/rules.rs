//! The rules of docs/tenant-reference.md that admission enforces.

use super::Episode;
use super::parent::shop;
use super::script::Script;
use crate::generate::manifests::{claim, claim_of, config_map, namespace, object, pod, tenant_namespace, volume};
use crate::id::{ANY, CLAIM, CORDONED, Id, PROMOTE, PROTECTED_BY, TENANT};
use crate::scenario::{Operation, Promise, Step, User};
use serde_json::{Value, json};

pub const EPISODES: &[Episode] = &[
    Episode::in_tenant("new-namespaces", new_namespaces),
    Episode::in_tenant("workload-rules", workload_rules),
    Episode::in_tenant("network-rules", network_rules),
    Episode::in_tenant("tenant-volumes", tenant_volumes),
    Episode::in_tenant("metadata-rules", metadata_rules),
    Episode::in_tenant("namespace-labels", namespace_labels),
    Episode::in_tenant("scheduling-rules", scheduling_rules),
    Episode::in_tenant("deprecated-rules", deprecated_rules),
    Episode::in_tenant("cordoned-tenant", cordoned_tenant),
    Episode::in_tenant("empty-metadata", empty_metadata),
    Episode::in_tenant("resource-rules", resource_rules),
    Episode::in_tenant("address-rules", address_rules),
    Episode::in_tenant("default-classes", default_classes),
    Episode::in_tenant("required-metadata", required_metadata),
    Episode::in_tenant("reserved-names", reserved_names),
];

/// An owner creates namespaces only with the prefix, within the quota, and while the Tenant is not cordoned.
fn new_namespaces(script: &mut Script) {
    let [third, fourth] = ["c", "d"].map(|suffix| tenant_namespace(&format!("{}-{suffix}", script.name), script.name));
    script.apply(script.tenant(json!({"cordoned": true})));
    script.denies(third.clone(), "cordoned");
    script.apply(script.tenant(json!({"forceTenantPrefix": true, "namespaceOptions": {"quota": 3}})));
    script.denies(tenant_namespace("unprefixed", script.name), "must start with");
    script.apply_as_member(third.clone());
    script.denies(fourth.clone(), "quota");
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
    script.denies(pod(&script.path("web"), "images.example/web:latest"), "denied by registry rule");
    script.denies(pod(&script.path("web"), "other.example/web:1"), "allowed rule");
    let mut elsewhere = pod(&script.path("web"), "images.example/web:1");
    elsewhere["spec"]["nodeSelector"] = json!({"kubernetes.io/os": "windows"});
    script.denies(elsewhere, "selector");
    let mut fast = claim(&script.path("data"));
    fast["spec"]["storageClassName"] = "fast".into();
    script.denies(fast, "fast");
    script.apply_as_member(pod(&script.path("web"), "images.example/web:1"));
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
    script.denies(
        object("Service", &script.path("web"), json!({"spec": {"type": "NodePort", "ports": [{"port": 80}]}})),
        "NodePort",
    );
    script.denies(ingress(script.path("all"), "*.example"), "Wildcard denied");
    script.apply_as_member(first.clone());
    script.denies(second.clone(), "already used");
    script.act(User::Member, Operation::Delete(Id::of(&first)));
    script.recover();
    script.apply_as_member(second);
}

/// A claim can name only a volume of its own tenant, and a released volume goes to no later claim.
fn tenant_volumes(script: &mut Script) {
    script.exclude_restore();
    let [own, foreign] = [script.name, "other"].map(|tenant| {
        let mut disk = volume(&format!("{}-of-{tenant}", script.name));
        disk["metadata"]["labels"][TENANT] = tenant.into();
        disk
    });
    let data = script.id(CLAIM, "data");
    script.prepare([own.clone(), foreign.clone()]);
    script.denies(claim_of(&script.path("data"), &foreign), "cross-tenant");
    for phase in ["Bound", "Pending"] {
        script.apply_as_member(claim_of(&script.path("data"), &own));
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
    script.denies(labelled(script.path("settings"), "gold"), "gold");
    for (manifest, team) in [
        (labelled(script.path("settings"), "silver"), Some(script.name)),
        (labelled(script.second_path("settings"), "gold"), None),
    ] {
        script.apply_as_member(manifest.clone());
        script.expect(&Id::of(&manifest), json!({"metadata": {"labels": {"team": team}}}));
    }
}

/// A new namespace joins the tenant of its prefix, and its owner sets only the labels that the Tenant allows.
fn namespace_labels(script: &mut Script) {
    script.apply(script.tenant(json!({"namespaceOptions": {"forbiddenLabels": {"denied": ["billing"]}}})));
    let name = format!("{}-c", script.name);
    let id = Id::new("Namespace", &name);
    script.denies(namespace(&name, json!({"billing": "free"})), "billing");
    script.add([Step::Do(User::Member, Operation::Apply(namespace(&name, json!({}))))]);
    // Admission sets the reference. A namespace that is restored before its Tenant does not get it back.
    script.promise(Promise::Is(id.clone(), json!({"metadata": {"ownerReferences": [{"name": script.name}]}})));
    script.expect(&id, json!({"metadata": {"labels": {TENANT: script.name}}}));
    script.rejects(
        User::Member,
        Operation::Tamper(id.clone(), json!({"metadata": {"labels": {"billing": "free"}}})),
        "billing",
    );
    script.rejects(User::Neighbour, Operation::Tamper(id, json!({"metadata": {"labels": {"note": "1"}}})), "");
    script.rejects(
        User::Member,
        Operation::Tamper(Id::new("Namespace", "default"), json!({"metadata": {"labels": {TENANT: script.name}}})),
        "",
    );
}

/// Rules for workloads deny a class or a scheduler, and one with an audience spares other users.
fn scheduling_rules(script: &mut Script) {
    let audience = json!([{"kind": "User", "name": User::Member.name()}]);
    script.apply(script.tenant(json!({"rules": [
        {"enforce": {"workloads": {"schedulers": [{"exact": ["custom"]}]}}},
        {"audience": audience, "enforce": {"workloads": {"qosClasses": ["BestEffort"]}}},
    ]})));
    let plain = pod(&script.path("plain"), "web:1");
    let mut sized = pod(&script.path("sized"), "web:1");
    sized["spec"]["containers"][0]["resources"] = json!({"requests": {"cpu": "10m"}});
    let mut scheduled = sized.clone();
    scheduled["spec"]["schedulerName"] = "custom".into();
    script.denies(plain.clone(), "BestEffort");
    script.denies(scheduled, "custom");
    script.apply_as_member(sized);
    script.apply(plain);
}

/// The deprecated fields of a Tenant are enforced too.
fn deprecated_rules(script: &mut Script) {
    script.apply(script.tenant(json!({
        "containerRegistries": {"allowed": ["images.example"]},
        "imagePullPolicies": ["Always"],
        "serviceOptions": {"allowedServices": {"loadBalancer": false}, "externalIPs": {"allowed": ["192.0.2.0/28"]}},
        "ingressOptions": {"allowedHostnames": {"allowed": ["shop.example"]}},
    })));
    let service = |script: &Script, key: &str, value: Value| {
        object("Service", &script.path("web"), json!({"spec": {"ports": [{"port": 80}], key: value}}))
    };
    script.denies(pod(&script.path("web"), "other.example/web:latest"), "other.example");
    script.denies(pod(&script.path("web"), "images.example/web:1"), "IfNotPresent");
    script.denies(service(script, "type", json!("LoadBalancer")), "LoadBalancer");
    script.denies(service(script, "externalIPs", json!(["192.0.2.99"])), "192.0.2");
    script.denies(
        object("Ingress", &script.path("web"), json!({"spec": {"rules": [{"host": "other.example"}]}})),
        "other.example",
    );
    script.apply_as_member(pod(&script.path("web"), "images.example/web:latest"));
    script.apply_as_member(service(script, "externalIPs", json!(["192.0.2.1"])));
}

/// A cordon stops every write of an owner until it ends, and none of an administrator. A label cordons one namespace.
fn cordoned_tenant(script: &mut Script) {
    let settings = config_map(&script.path("settings"), json!({}));
    let id = Id::of(&settings);
    script.apply_as_member(settings);
    script.apply(script.tenant(json!({"cordoned": true})));
    script.denies(config_map(&script.second_path("settings"), json!({})), "cordoned");
    let edit = Operation::Tamper(id.clone(), json!({"data": {"version": "2"}}));
    for operation in [edit.clone(), Operation::Delete(id.clone()), Operation::Delete(Id::new("Namespace", script.name))]
    {
        script.rejects(User::Member, operation, "cordoned");
    }
    script.act(User::Admin, edit);
    script.apply(script.tenant(json!({})));
    script
        .patch(&Id::new("Namespace", &script.second_namespace()), json!({"metadata": {"labels": {CORDONED: "true"}}}));
    script.denies(config_map(&script.second_path("settings"), json!({})), "cordoned");
    script.act(User::Member, Operation::Delete(id));
}

/// Admission accepts a custom resource with empty metadata, as the template of a chart can render it.
fn empty_metadata(script: &mut Script) {
    for (user, namespace) in [(User::Member, script.name), (User::Admin, "default")] {
        let mut manifest = shop(script, json!({"components": []}));
        for value in [json!({"team": "solar"}), json!({}), Value::Null] {
            manifest["metadata"] =
                json!({"name": script.name, "namespace": namespace, "labels": value, "annotations": value});
            script.act(user, Operation::Apply(manifest.clone()));
        }
        script.expect(&Id::of(&manifest), json!({"metadata": {"labels": {"team": null}}}));
    }
}

/// Rules give a Pod its requests and limits, and restrict its pull policy.
fn resource_rules(script: &mut Script) {
    script.exclude_restore();
    let resources = json!({
        "requests": {"cpu": {"policy": "Default", "value": "10m"}, "memory": {"policy": "Default", "value": "8Mi"}},
        "limits": {"cpu": {"policy": "Remove"}, "memory": {"policy": "Ratio", "value": "2"}},
    });
    let registries = json!([{"exp": "^images.example/", "policy": ["IfNotPresent"]}]);
    let workloads = json!({"targets": ["pod/containers"], "resources": resources, "registries": registries});
    script.apply(script.tenant(json!({"rules": [{"enforce": {"action": "allow", "workloads": workloads}}]})));
    let limited = |script: &Script, limits| {
        let mut web = pod(&script.path("web"), "images.example/web:1");
        web["spec"]["containers"][0]["resources"] = json!({"requests": {"memory": "8Mi"}, "limits": limits});
        web
    };
    script.denies(pod(&script.path("web"), "images.example/web:latest"), "pullPolicy");
    script.denies(limited(script, json!({"memory": "17Mi"})), "memory");
    script.apply_as_member(limited(script, json!({"cpu": "1"})));
    let expected = json!({"requests": {"memory": "8Mi"}, "limits": {"cpu": null, "memory": "16Mi"}});
    script.expect(&script.id("Pod", "web"), json!({"spec": {"containers": [{"resources": expected}]}}));
}

/// Rules allow only some hosts, addresses and ports.
fn address_rules(script: &mut Script) {
    let hostnames = json!([{"exp": "[.]shop[.]example$"}]);
    let services = json!({
        "loadBalancers": {"cidrs": ["192.0.2.0/28"]},
        "nodePorts": {"ports": [{"from": 30100, "to": 30110}]},
        "externalNames": {"hostnames": hostnames},
    });
    let enforce =
        json!({"action": "allow", "services": services, "ingress": {"types": ["Ingress"], "hostnames": hostnames}});
    script.apply(script.tenant(json!({"rules": [{"enforce": enforce}]})));
    let manifests = |script: &Script, host: &str, address: &str, port: u32| {
        let service = |name, spec| object("Service", &script.path(name), json!({"spec": spec}));
        let ports = |port| json!([{"port": 80, "nodePort": port}]);
        [
            object("Ingress", &script.path("web"), json!({"spec": {"rules": [{"host": host}]}})),
            service("name", json!({"type": "ExternalName", "externalName": host})),
            service("node", json!({"type": "NodePort", "ports": ports(port)})),
            service("public", json!({"type": "LoadBalancer", "loadBalancerIP": address, "ports": ports(30100)})),
        ]
    };
    let denied = manifests(script, "other.example", "192.0.2.16", 30111);
    for (manifest, words) in denied.into_iter().zip(["other.example", "other.example", "30111", "192.0.2.16"]) {
        script.denies(manifest, words);
    }
    manifests(script, "www.shop.example", "192.0.2.15", 30110).into_iter().for_each(|it| script.apply_as_member(it));
}

/// A claim and a Pod get the default classes of their tenant, and may name only the selected ones.
fn default_classes(script: &mut Script) {
    script.exclude_restore();
    let [default, selected, other] = ["default", "selected", "other"].map(|it| format!("{}-{it}", script.name));
    let priority = |name, labels| object("PriorityClass", name, json!({"metadata": {"labels": labels}, "value": 7}));
    let storage = object("StorageClass", &default, json!({"provisioner": "none.example/disk"}));
    let labels = json!({TENANT: script.name});
    script.prepare([
        storage,
        priority(&default, json!({})),
        priority(&selected, labels.clone()),
        priority(&other, json!({})),
    ]);
    let classes = json!({"default": default, "matchLabels": labels});
    script.apply(script.tenant(json!({"storageClasses": classes, "priorityClasses": classes})));
    let prioritized = |script: &Script, class: &str| {
        let mut manifest = pod(&script.path("urgent"), "web:1");
        manifest["spec"]["priorityClassName"] = class.into();
        manifest
    };
    script.denies(prioritized(script, &other), &other);
    for manifest in [prioritized(script, &selected), pod(&script.path("web"), "web:1"), claim(&script.path("data"))] {
        script.apply_as_member(manifest);
    }
    script.expect(&script.id("Pod", "web"), json!({"spec": {"priorityClassName": default, "priority": 7}}));
    script.expect(&script.id(CLAIM, "data"), json!({"spec": {"storageClassName": default}}));
}

/// An object and a namespace need the labels that the Tenant requires, and no member may claim a controller's label.
fn required_metadata(script: &mut Script) {
    // A restore would reject the objects that are older than the rule.
    script.exclude_restore();
    let labels = json!({"team": {"required": true, "values": [{"exact": ["solar"]}]}});
    let rule = json!({"enforce": {"action": "allow", "metadata": [{"kinds": ["Secret"], "labels": labels}]}});
    let options = json!({"requiredMetadata": {"labels": {"team": "^solar$"}}});
    script.apply(script.tenant(json!({"rules": [rule], "namespaceOptions": options})));
    let manifests = |script: &Script, mut labels: Value| {
        let secret = object("Secret", &script.path("login"), json!({"metadata": {"labels": labels}}));
        labels[TENANT] = script.name.into();
        [secret, namespace(&format!("{}-c", script.name), labels)]
    };
    for labels in [json!({}), json!({"team": "wind"})] {
        manifests(script, labels).into_iter().for_each(|manifest| script.denies(manifest, "team"));
    }
    let forged = json!({"metadata": {"labels": {PROTECTED_BY: "replications"}}});
    script.denies(object("ConfigMap", &script.path("settings"), forged), "controller");
    manifests(script, json!({"team": "solar"})).into_iter().for_each(|manifest| script.apply_as_member(manifest));
}

/// An owner cannot create a protected namespace, join a missing tenant or promote a ServiceAccount without permission.
fn reserved_names(script: &mut Script) {
    let configuration = |spec| object("CapsuleConfiguration", "default", json!({"spec": spec}));
    script.apply(configuration(json!({"protectedNamespaceRegex": "-admin$"})));
    script.denies(tenant_namespace(&format!("{}-admin", script.name), script.name), "not allowed");
    script.denies(tenant_namespace(&format!("{}-c", script.name), "missing"), "missing");
    for label in [PROMOTE, "owner.projectcapsule.dev/promote"] {
        let account = object("ServiceAccount", &script.path("robot"), json!({"metadata": {"labels": {label: "true"}}}));
        script.denies(account, "disabled");
    }
    script.apply(configuration(json!({})));
    script.recover();
    script.apply_as_member(tenant_namespace(&format!("{}-admin", script.name), script.name));
}
