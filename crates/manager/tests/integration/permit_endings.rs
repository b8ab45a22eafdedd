//! The access of a permit ends despite a restore, a move to another tenant or a denial, and its data stays.

use client::Patch;
use object::{Value, yaml};

use crate::common::{Fixture, GTR, data, gtr};
use crate::permits::{move_to, phase, template};
use crate::removals::{activate, replicate, settle};
use crate::replications::{CLAIM, binding, block, claim_state};
use crate::restores::{APPLICATION, BINDING, REVISION, TENANT, TRACKER};
use crate::restores::{add_tide, application, outwait_restores, restore, restore_with_managers, saved};

#[tokio::test(start_paused = true)]
async fn a_restored_permit_grants_nothing() {
    let f = Fixture::new().await;
    let active =
        activate(&f, "", "{apiVersion: v1, kind: ConfigMap, metadata: {name: 'by-{{ .request.name }}'}}").await;
    let mut copy = active.clone();
    copy.set_at(&["metadata", "name"], "copy".into());
    for permit in [copy, saved("ResourcePermit")] {
        restore(&f, &permit).await;
        settle().await;
        let found = f.find("capsule.clastix.io/v1beta2/ResourcePermit", "solar-a", permit.name()).await;
        assert!(found.as_ref().is_none_or(|it| it.str_at(&["status", "phase"]) == Some("Expired")), "{found:?}");
        assert_eq!(f.find("ConfigMap", "solar-a", &format!("by-{}", permit.name())).await, None);
    }
    phase(&f, "p", "Active").await;
}

#[tokio::test(start_paused = true)]
async fn a_binding_that_no_permit_lists_is_deleted() {
    let f = Fixture::new().await;
    restore(&f, &saved("RoleBinding")).await;
    f.until(BINDING, "solar-a", "incident", |it| it.is_none()).await;
}

#[tokio::test(start_paused = true)]
async fn a_replication_that_no_permit_lists_is_deleted() {
    let f = Fixture::new().await;
    restore(&f, &saved("TenantResource")).await;
    f.until(crate::common::TR, "solar-a", "helpers", |it| it.is_none()).await;
}

#[tokio::test(start_paused = true)]
async fn an_object_of_any_kind_that_a_template_names_ends_without_its_permit() {
    let target = "{apiVersion: v1, kind: Service, metadata: {name: debug}, spec: {clusterIP: None}}";
    let (old, new) = (Fixture::new().await, Fixture::new().await);
    activate(&old, "", target).await;
    restore(&new, &old.find("Service", "solar-a", "debug").await.unwrap()).await;
    template(&new, &format!("{{resources: [{{targets: [{target}]}}]}}")).await;
    new.until("Service", "solar-a", "debug", |it| it.is_none()).await;
}

/// Returns a replication as a permit creates it.
fn temporary(spec: &str) -> String {
    gtr("g", spec).replace("{name: g}", "{name: g, labels: {permit.stanchion.dev/deleted-at-expiry: 'true'}}")
}

#[tokio::test(start_paused = true)]
async fn the_objects_and_fields_of_a_permits_replication_end_without_it() {
    const POLICY: &str = "networking.k8s.io/v1/NetworkPolicy";
    let open =
        "{apiVersion: networking.k8s.io/v1, kind: NetworkPolicy, metadata: {name: open}, spec: {podSelector: {}}}";
    let (old, new) = (Fixture::new().await, Fixture::new().await);
    old.apply(&binding("ops", &["dave"]).replace("name: ops", "name: ops, namespace: solar-b")).await;
    let items = format!("{open}, {}, {CLAIM}", binding("ops", &["dave", "carol"]));
    old.apply(&temporary(&block("creation: Merge, force: true", &items))).await;
    old.ready(GTR, "", "g", "True", "").await;
    restore(&new, &old.find(POLICY, "solar-b", "open").await.unwrap()).await;
    restore_with_managers(&new, &old.find(BINDING, "solar-b", "ops").await.unwrap()).await;
    restore_with_managers(&new, &old.find("PersistentVolumeClaim", "solar-b", "data").await.unwrap()).await;
    let replication = format!(
        "{{apiVersion: capsule.clastix.io/v1beta2, kind: TenantResource, metadata: {{name: r}}, spec: {{{}}}}}",
        block("", CLAIM)
    );
    template(&new, &format!("{{resources: [{{targets: [{replication}]}}]}}")).await;
    settle().await;
    assert_eq!(new.find(POLICY, "solar-b", "open").await, None);
    let ops = object::json::to_string(&new.find(BINDING, "solar-b", "ops").await.unwrap());
    assert!(!ops.contains("carol") && !ops.contains("projectcapsule.dev/managed-by"), "{ops}");
    assert!(claim_state(&new).await.is_some());
}

#[tokio::test(start_paused = true)]
async fn an_object_of_a_kind_that_a_permits_application_names_ends_without_it() {
    let f = Fixture::new().await;
    let labels =
        "{permit.stanchion.dev/deleted-at-expiry: 'true', app.oam.dev/name: a, app.oam.dev/namespace: default}";
    let owner = format!(
        "{{apiVersion: capsule.clastix.io/v1beta2, kind: TenantOwner, metadata: {{name: carol, labels: {labels}}},
           spec: {{kind: User, name: carol}}}}"
    );
    restore(&f, &yaml::parse(owner.as_bytes()).unwrap()).await;
    let component = format!("{{name: c, type: k8s-objects, properties: {{objects: [{owner}]}}}}");
    let application = format!(
        "{{apiVersion: core.oam.dev/v1beta1, kind: Application, metadata: {{name: a}}, spec: {{components: [{component}]}}}}"
    );
    template(&f, &format!("{{resources: [{{targets: [{application}]}}]}}")).await;
    f.until("capsule.clastix.io/v1beta2/TenantOwner", "", "carol", |it| it.is_none()).await;
}

#[tokio::test(start_paused = true)]
async fn a_binding_that_returns_after_the_replication_of_its_permit_is_deleted() {
    let f = Fixture::new().await;
    restore(&f, &saved("ClusterRoleBinding")).await;
    f.until("rbac.authorization.k8s.io/v1/ClusterRoleBinding", "", "helpers", |it| it.is_none()).await;
}

#[tokio::test(start_paused = true)]
async fn the_binding_of_a_temporary_replication_is_marked_and_stays_as_long_as_that() {
    let f = Fixture::new().await;
    f.apply(
        "{apiVersion: capsule.clastix.io/v1beta2, kind: GlobalTenantResource,
          metadata: {name: helpers, labels: {permit.stanchion.dev/deleted-at-expiry: 'true'}},
          spec: {resources: [{rawItems: [{apiVersion: rbac.authorization.k8s.io/v1, kind: RoleBinding, metadata: {name: helpers},
                 roleRef: {kind: ClusterRole, name: view}, subjects: [{kind: User, name: carol}]}]}]}}",
    )
    .await;
    let created = f.until(BINDING, "solar-b", "helpers", |it| it.is_some()).await;
    assert_eq!(created.label("permit.stanchion.dev/deleted-at-expiry"), Some("true"));
    settle().await;
    assert_eq!(f.find(BINDING, "solar-b", "helpers").await.unwrap().meta_str("uid"), created.meta_str("uid"));
}

/// Creates the global template `t`, which forces its fields into one object.
pub async fn global_template(f: &Fixture, target: &str) {
    let resources = format!("[{{policy: {{creation: Merge, force: true, protect: false}}, targets: [{target}]}}]");
    f.apply(&format!(
        "{{apiVersion: capsule.clastix.io/v1beta2, kind: GlobalResourcePermitTemplate, metadata: {{name: t}},
          spec: {{approvals: {{auto: true}}, keepFor: 1h, defaultDuration: 1h, resources: {resources}}}}}"
    ))
    .await;
    settle().await;
}

/// Activates the permit `p` of a [`global_template`].
pub async fn activate_globally(f: &Fixture, target: &str) {
    global_template(f, target).await;
    f.apply(
        "{apiVersion: capsule.clastix.io/v1beta2, kind: ResourcePermit, metadata: {name: p, namespace: solar-a},
          spec: {template: {kind: GlobalResourcePermitTemplate, name: t}}}",
    )
    .await;
    phase(f, "p", "Active").await;
}

#[tokio::test(start_paused = true)]
async fn a_namespace_that_is_restored_without_its_field_managers_loses_the_labels_of_a_permit() {
    let (old, new) = (Fixture::new().await, Fixture::new().await);
    let namespace =
        |labels: &str| format!("{{apiVersion: v1, kind: Namespace, metadata: {{name: tools, labels: {{{labels}}}}}}}");
    old.apply(&namespace("level: baseline")).await;
    activate_globally(&old, &namespace("level: privileged, debug: open")).await;
    let fixture = yaml::parse(include_bytes!("permit-namespace.fixture.yaml")).unwrap();
    global_template(&new, &namespace("")).await;
    for saved in [old.find("Namespace", "", "tools").await.unwrap(), fixture] {
        assert_eq!([saved.label("level"), saved.label("debug")], [Some("privileged"), Some("open")]);
        restore(&new, &saved).await;
        settle().await;
        let restored = new.find("Namespace", "", saved.name()).await.unwrap();
        assert_eq!([restored.label("level"), restored.label("debug")], [Some("baseline"), None]);
        assert!(!object::json::to_string(&restored).contains("displaced"));
    }
}

#[tokio::test(start_paused = true)]
async fn an_object_that_a_permit_only_changes_is_not_marked_for_deletion() {
    let f = Fixture::new().await;
    let notes = |data: &str| {
        format!("{{apiVersion: v1, kind: ConfigMap, metadata: {{name: notes, namespace: solar-a}}, data: {data}}}")
    };
    f.apply(&notes("{text: first}")).await;
    activate(&f, "creation: Merge", &notes("{more: second}")).await;
    let changed = f.there("solar-a", "notes").await;
    assert_eq!(
        (data(&changed, "more"), changed.label("permit.stanchion.dev/deleted-at-expiry")),
        (Some("second"), None)
    );
}

#[tokio::test(start_paused = true)]
async fn the_binding_that_a_permit_has_forced_into_a_tenant_ends_with_it() {
    let f = Fixture::new().await;
    let tenant = |spec: &str| {
        format!("{{apiVersion: capsule.clastix.io/v1beta2, kind: Tenant, metadata: {{name: wind}}, spec: {{{spec}}}}}")
    };
    let before = f.apply(&tenant("owners: [{kind: User, name: bob}]")).await;
    let grant = "owners: [{kind: User, name: guest}], additionalRoleBindings: [{clusterRoleName: admin, subjects: [{kind: User, name: guest}]}]";
    activate_globally(&f, &tenant(grant)).await;
    move_to(&f, "p", "{phase: Expired}").await;
    settle().await;
    assert_eq!(f.find(TENANT, "", "wind").await.unwrap().get("spec"), before.get("spec"));
}

#[tokio::test(start_paused = true)]
async fn the_subject_that_a_permit_has_merged_into_the_binding_of_a_replication_ends_without_it() {
    let guest = binding("ops", &["dave", "guest"]).replace("name: ops", "name: ops, namespace: solar-b");
    for is_parent_first in [false, true] {
        let (old, new) = (Fixture::new().await, Fixture::new().await);
        replicate(&old, "g", &block("", &binding("ops", &["dave"]))).await;
        activate_globally(&old, &guest).await;
        let (parent, saved) =
            (old.find(GTR, "", "g").await.unwrap(), old.find(BINDING, "solar-b", "ops").await.unwrap());
        assert!(object::json::to_string(saved.get("subjects").unwrap()).contains("guest"));
        restore_with_managers(&new, &saved).await;
        let uid = new.find(BINDING, "solar-b", "ops").await.unwrap().meta_str("uid").to_owned();
        if !is_parent_first {
            settle().await;
        }
        restore(&new, &parent).await;
        outwait_restores().await;
        new.ready(GTR, "", "g", "True", "").await;
        let restored = new.find(BINDING, "solar-b", "ops").await.unwrap();
        let subjects = restored.get("subjects").and_then(Value::as_array).unwrap();
        assert_eq!(Vec::from_iter(subjects.iter().filter_map(|it| it.str_at(&["name"]))), ["dave"]);
        assert_eq!(restored.meta_str("uid"), uid);
    }
}

#[tokio::test(start_paused = true)]
async fn a_permit_ends_when_its_namespace_moves_to_another_tenant() {
    let f = Fixture::new().await;
    add_tide(&f).await;
    activate_globally(&f, &binding("guest", &["dave"])).await;
    f.merge(
        "capsule.clastix.io/v1beta2/ResourcePermit",
        "solar-a",
        "p",
        "{metadata: {annotations: {permit.stanchion.dev/tenant: tide}}}",
    )
    .await;
    assert_eq!(phase(&f, "p", "Active").await.annotation("permit.stanchion.dev/tenant"), Some("solar"));
    f.merge("Namespace", "", "solar-a", "{metadata: {labels: {capsule.clastix.io/tenant: tide}}}").await;
    phase(&f, "p", "Expired").await;
    f.until(BINDING, "solar-a", "guest", |it| it.is_none()).await;
}

#[tokio::test(start_paused = true)]
async fn a_permit_leaves_its_data_and_no_access_in_a_namespace_that_has_moved() {
    for namespace in ["solar-a", "solar-b"] {
        let f = Fixture::new().await;
        add_tide(&f).await;
        let targets = format!("{CLAIM}, {}", binding("guest", &["dave"]));
        activate_globally(&f, &targets.replace("metadata: {", &format!("metadata: {{namespace: {namespace}, "))).await;
        let stored = yaml::parse(include_bytes!("permit-tenant.fixture.yaml")).unwrap();
        let permit = phase(&f, "p", "Active").await;
        for (key, value) in stored.get(namespace).and_then(Value::as_object).unwrap().iter() {
            assert_eq!(permit.annotation(key), value.as_str(), "{key}");
        }
        f.merge("Namespace", "", namespace, "{metadata: {labels: {capsule.clastix.io/tenant: tide}}}").await;
        f.until(BINDING, namespace, "guest", |it| it.is_none()).await;
        settle().await;
        let claim = f.find("PersistentVolumeClaim", namespace, "data").await.unwrap();
        assert_eq!(claim.meta_str("deletionTimestamp"), "", "{namespace}");
    }
}

#[tokio::test(start_paused = true)]
async fn the_application_of_a_missing_permit_leaves_its_data_and_no_access() {
    const HOTEL: &str = "{apiVersion: capsule.clastix.io/v1beta2, kind: Tenant, metadata: {name: hotel},
        spec: {owners: [{kind: User, name: guest}]}}";
    let (old, new) = (Fixture::new().await, Fixture::new().await);
    let objects = format!("{CLAIM}, {HOTEL}, {}", binding("guest", &["dave"]));
    let target = application("", &objects, "").replacen("namespace: solar-a", "namespace: default", 1);
    activate_globally(&old, &target).await;
    global_template(&new, &target).await;
    for (kind, namespace, name) in [
        (REVISION, "default", "a-v1"),
        (TRACKER, "", "a-v1-default"),
        (APPLICATION, "default", "a"),
        ("PersistentVolumeClaim", "default", "data"),
        (BINDING, "default", "guest"),
        (TENANT, "", "hotel"),
    ] {
        restore_with_managers(&new, &old.until(kind, namespace, name, |it| it.is_some()).await).await;
    }
    outwait_restores().await;
    assert_eq!(
        (new.find(APPLICATION, "default", "a").await, new.find(BINDING, "default", "guest").await),
        (None, None)
    );
    assert_eq!(new.find("PersistentVolumeClaim", "default", "data").await.unwrap().meta_str("deletionTimestamp"), "");
    assert!(
        !object::json::to_string(new.find(TENANT, "", "hotel").await.unwrap().get("spec").unwrap()).contains("guest")
    );
}

#[tokio::test(start_paused = true)]
async fn a_move_leaves_all_data_of_a_permit_and_withdraws_its_labels() {
    for moved in ["solar-a", "solar-b"] {
        let f = Fixture::new().await;
        add_tide(&f).await;
        let claim = CLAIM.replacen("metadata: {", "metadata: {namespace: default, ", 1);
        let label = "{apiVersion: v1, kind: Namespace, metadata: {name: solar-b, labels: {level: privileged}}}";
        activate_globally(&f, &format!("{claim}, {label}")).await;
        f.merge("Namespace", "", moved, "{metadata: {labels: {capsule.clastix.io/tenant: tide}}}").await;
        f.until("Namespace", "", "solar-b", |it| it.is_some_and(|it| it.label("level").is_none())).await;
        settle().await;
        assert_eq!(f.find("PersistentVolumeClaim", "default", "data").await.unwrap().meta_str("deletionTimestamp"), "");
    }
}

#[tokio::test(start_paused = true)]
async fn an_update_from_a_backup_does_not_revive_the_changes_of_a_permit() {
    let f = Fixture::new().await;
    let ops = |users: &[&str]| binding("ops", users).replace("name: ops", "name: ops, namespace: solar-b");
    f.apply(&ops(&["dave"])).await;
    activate_globally(&f, &ops(&["dave", "guest"])).await;
    let mut saved = f.find(BINDING, "solar-b", "ops").await.unwrap();
    move_to(&f, "p", "{phase: Expired}").await;
    settle().await;
    saved.object_entry("metadata").retain(|key, _| ["labels", "annotations"].contains(&key));
    let api = f.client.acting_as("velero", &["system:masters"]).api(&f.resource(&saved).await);
    let error = api.patch("solar-b", "ops", &Patch::Merge(saved), &Default::default()).await.unwrap_err();
    assert!(error.to_string().contains("the changes of a permit"), "{error}");
}

#[tokio::test(start_paused = true)]
async fn a_tenant_that_a_permit_has_created_stays_without_its_owners() {
    let (old, new) = (Fixture::new().await, Fixture::new().await);
    let tenant = "{apiVersion: capsule.clastix.io/v1beta2, kind: Tenant, metadata: {name: hotel},
        spec: {owners: [{kind: User, name: guest}], nodeSelector: {pool: guests},
        additionalRoleBindings: [{clusterRoleName: admin, subjects: [{kind: User, name: guest}]}]}}";
    activate_globally(&old, tenant).await;
    global_template(&new, tenant).await;
    restore_with_managers(&new, &old.find(TENANT, "", "hotel").await.unwrap()).await;
    settle().await;
    let spec = object::json::to_string(new.find(TENANT, "", "hotel").await.unwrap().get("spec").unwrap());
    assert!(spec.contains("guests") && !spec.contains("\"guest\""), "{spec}");
}

#[tokio::test(start_paused = true)]
async fn a_raised_quota_returns_although_it_is_in_use() {
    const QUOTA: &str = "capsule.clastix.io/v1beta2/GlobalResourceQuota";
    let tenant = |owner: &str, claims: u8| {
        format!(
            "{{apiVersion: capsule.clastix.io/v1beta2, kind: Tenant, metadata: {{name: solar}}, spec: {{owners: [{{kind: User, name: {owner}}}],
              rules: [{{quota: [{{name: q, hard: {{persistentvolumeclaims: '{claims}'}}}}]}}]}}}}"
        )
    };
    let has = |path: [&'static str; 3], count: &'static str| {
        move |quota: Option<&Value>| {
            quota.and_then(|it| it.at(&path)?.str_at(&["persistentvolumeclaims"])) == Some(count)
        }
    };
    let f = Fixture::new().await;
    let before = f.apply(&tenant("alice", 1)).await;
    activate_globally(&f, &tenant("guest", 5)).await;
    f.until(QUOTA, "", "solar-q", has(["spec", "quota", "hard"], "5")).await;
    settle().await;
    for namespace in ["solar-a", "solar-b"] {
        f.apply(&CLAIM.replace("name: data", &format!("name: data, namespace: {namespace}"))).await;
    }
    let quota = f.until(QUOTA, "", "solar-q", has(["status", "total", "used"], "2")).await;
    // Only the Tenant's own limits are exempt from the check.
    let as_manager = f.client.acting_as(&manager::Options::default().user, &["system:masters"]);
    let lowered = object::yaml::parse(b"spec: {quota: {hard: {persistentvolumeclaims: '1'}}}").unwrap();
    let api = as_manager.api(&f.resource(&quota).await);
    let rejection = api.patch("", "solar-q", &client::Patch::Merge(lowered), &Default::default()).await.unwrap_err();
    assert!(rejection.to_string().contains("while 2 is allocated"), "{rejection}");
    move_to(&f, "p", "{phase: Expired}").await;
    f.until(QUOTA, "", "solar-q", has(["spec", "quota", "hard"], "1")).await;
    assert_eq!(f.find(TENANT, "", "solar").await.unwrap().get("spec"), before.get("spec"));
}

#[tokio::test(start_paused = true)]
async fn a_change_that_admission_keeps_does_not_prolong_the_others() {
    const POOL: &str = "capsule.clastix.io/v1beta2/ResourcePool";
    let pool = |labels: &str, pods: u8, scope: &str| {
        format!(
            "{{apiVersion: capsule.clastix.io/v1beta2, kind: ResourcePool, metadata: {{name: pool, labels: {{{labels}}}}},
              spec: {{selectors: [{{matchLabels: {{capsule.clastix.io/tenant: solar}}}}], quota: {{hard: {{pods: '{pods}'}}, {scope}}}}}}}"
        )
    };
    let scope = |name| format!("scopeSelector: {{matchExpressions: [{{scopeName: {name}, operator: Exists}}]}}");
    for earlier in [String::new(), scope("Terminating")] {
        let f = Fixture::new().await;
        let before = f.apply(&pool("", 2, &earlier)).await;
        activate_globally(&f, &pool("guest: allowed", 9, &scope("BestEffort"))).await;
        // The scope of a pool cannot change while it has a grant.
        f.apply(
            "{apiVersion: capsule.clastix.io/v1beta2, kind: ResourcePoolClaim, metadata: {name: c, namespace: solar-a},
              spec: {pool: pool, claim: {pods: 1}}}",
        )
        .await;
        settle().await;
        move_to(&f, "p", "{phase: Expired}").await;
        let partial = f.until(POOL, "", "pool", |it| it.is_some_and(|it| it.label("guest").is_none())).await;
        assert_eq!(partial.str_at(&["spec", "quota", "hard", "pods"]), Some("2"));
        assert_ne!(partial.get("spec"), before.get("spec"));
        f.delete(&format!("{POOL}Claim"), "solar-a", "c").await;
        f.until(POOL, "", "pool", |it| it.is_some_and(|it| it.get("spec") == before.get("spec"))).await;
    }
}

/// Ends the permit of a `target` by its expiry or by a restore, while a policy denies the updates that violate a `rule`.
async fn end_under_policy(before: &str, target: &str, rule: &str, is_restored: bool) -> Fixture {
    let mut f = Fixture::new().await;
    let object = f.apply(before).await;
    activate_globally(&f, target).await;
    let resource = f.resource(&object).await;
    let saved = f.client.api(&resource).find("", object.name()).await.unwrap().unwrap();
    if is_restored {
        f = Fixture::new().await;
        global_template(&f, target).await;
    }
    add_policy(&f, &object, rule).await;
    match is_restored {
        true if resource.kind == "Namespace" => _ = restore(&f, &saved).await,
        true => restore_with_managers(&f, &saved).await,
        false => _ = move_to(&f, "p", "{phase: Expired}").await,
    }
    settle().await;
    f
}

pub async fn add_policy(f: &Fixture, object: &Value, rule: &str) {
    let head = "apiVersion: admissionregistration.k8s.io/v1, metadata: {name: freeze}, kind: ValidatingAdmissionPolicy";
    let matched = format!(
        "apiGroups: ['*'], apiVersions: ['*'], operations: [UPDATE], resources: ['*'], resourceNames: [{}]",
        object.name()
    );
    f.apply(&format!(
        "{{{head}, spec: {{matchConstraints: {{resourceRules: [{{{matched}}}]}}, validations: [{{{rule}}}]}}}}"
    ))
    .await;
    f.apply(&format!("{{{head}Binding, spec: {{policyName: freeze, validationActions: [Deny]}}}}")).await;
    settle().await;
}

pub async fn lift_policy(f: &Fixture) {
    f.delete("admissionregistration.k8s.io/v1/ValidatingAdmissionPolicyBinding", "", "freeze").await;
}

#[tokio::test(start_paused = true)]
async fn access_that_a_policy_has_frozen_ends_with_the_policy() {
    let tenant = |spec| {
        format!("{{apiVersion: capsule.clastix.io/v1beta2, kind: Tenant, metadata: {{name: hotel}}, spec: {{{spec}}}}}")
    };
    let has_guest = |tenant: &Value| object::json::to_string(tenant.get("spec").unwrap()).contains("guest");
    let replaced = "owners: [{kind: User, name: guest}]";
    let added = "additionalRoleBindings: [{clusterRoleName: admin, subjects: [{kind: User, name: guest}]}]";
    for (change, is_restored) in [(replaced, false), (replaced, true), (added, false), (added, true)] {
        let (before, rule) =
            (tenant("owners: [{kind: User, name: host}]"), "expression: object.spec == oldObject.spec");
        let f = end_under_policy(&before, &tenant(change), rule, is_restored).await;
        assert!(has_guest(&f.find(TENANT, "", "hotel").await.unwrap()));
        lift_policy(&f).await;
        let is_released = |it: &Value| !has_guest(it) && it.label("projectcapsule.dev/managed-by").is_none();
        let ended = f.until(TENANT, "", "hotel", |it| it.is_some_and(is_released)).await;
        assert!(object::json::to_string(ended.at(&["spec", "owners"]).unwrap()).contains("host"));
    }
}

#[tokio::test(start_paused = true)]
async fn a_label_that_a_policy_requires_does_not_prolong_another() {
    let namespace =
        |labels| format!("{{apiVersion: v1, kind: Namespace, metadata: {{name: tools, labels: {{{labels}}}}}}}");
    let rule = "expression: has(object.metadata.labels.audit), reason: Forbidden";
    for is_restored in [false, true] {
        let f = end_under_policy(&namespace("team: a"), &namespace("audit: all, level: privileged"), rule, is_restored)
            .await;
        let partial = f.find("Namespace", "", "tools").await.unwrap();
        assert_eq!([partial.label("audit"), partial.label("level")], [Some("all"), None]);
        lift_policy(&f).await;
        f.until("Namespace", "", "tools", |it| it.is_some_and(|it| it.label("audit").is_none())).await;
    }
}

#[tokio::test(start_paused = true)]
async fn an_edit_of_a_list_does_not_keep_the_element_of_a_permit() {
    let spec = |names: &[&str]| {
        let owners = Vec::from_iter(names.iter().map(|name| format!("{{kind: User, name: {name}}}")));
        format!("spec: {{owners: [{}]}}", owners.join(", "))
    };
    let [before, target] = [spec(&["host"]), spec(&["host", "guest"])].map(|spec| {
        format!("{{apiVersion: capsule.clastix.io/v1beta2, kind: Tenant, metadata: {{name: hotel}}, {spec}}}")
    });
    let f = end_under_policy(&before, &target, "expression: size(object.spec.owners) > 1", false).await;
    f.merge(TENANT, "", "hotel", &format!("{{{}}}", spec(&["host", "guest", "clerk"]))).await;
    let has_ended = |tenant: &Value| {
        let owners = tenant.at(&["spec", "owners"]).and_then(Value::as_array).unwrap();
        owners.iter().filter_map(|owner| owner.str_at(&["name"])).eq(["host", "clerk"])
    };
    f.until(TENANT, "", "hotel", |it| it.is_some_and(has_ended)).await;
}

#[tokio::test(start_paused = true)]
async fn a_permit_can_be_restored_before_its_template() {
    let (old, new) = (Fixture::new().await, Fixture::new().await);
    activate_globally(&old, &binding("guest", &["dave"])).await;
    restore(&new, &phase(&old, "p", "Active").await).await;
    let has_ended = |it: Option<&Value>| it.is_none_or(|it| it.str_at(&["status", "phase"]) == Some("Expired"));
    new.until("capsule.clastix.io/v1beta2/ResourcePermit", "solar-a", "p", has_ended).await;
}
