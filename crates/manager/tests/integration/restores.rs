//! Objects that return from a backup, with new UIDs and without their status.

use client::Patch;
use object::{Value, yaml};
use runtime::internal::Semantics;

use crate::common::{Fixture, GTR, data, gtr};
use crate::removals::{password, replicate, settle};
use crate::replications::{CLAIM, binding, block};

pub const APPLICATION: &str = "core.oam.dev/v1beta1/Application";
pub const REVISION: &str = "core.oam.dev/v1beta1/ApplicationRevision";
pub const TRACKER: &str = "core.oam.dev/v1beta1/ResourceTracker";
pub const TENANT: &str = "capsule.clastix.io/v1beta2/Tenant";
pub const BINDING: &str = "rbac.authorization.k8s.io/v1/RoleBinding";
const FORMER_TENANT: &str = "tenancy.stanchion.dev/former-tenant";
const UNTRUSTED_KEYS: &str = "app.stanchion.dev/untrusted-keys";
/// The objects of a backup that carry a record in their metadata, one of each kind.
const BACKUP: &[u8] = include_bytes!("restores.fixture.yaml");

/// Returns an object as Velero sends it.
pub fn as_restored(saved: &Value) -> Value {
    let mut object = saved.clone();
    object.remove_at(&["status"]);
    let saved_fields = ["name", "namespace", "labels", "annotations", "finalizers"];
    object.object_entry("metadata").retain(|key, _| saved_fields.contains(&key));
    object
}

/// Creates an object as Velero does.
pub async fn restore(f: &Fixture, saved: &Value) -> Value {
    let object = as_restored(saved);
    let api = f.client.acting_as("velero", &["system:masters"]).api(&f.resource(&object).await);
    test_kit::once_allowed(async || api.create(object.namespace(), &object).await).await.unwrap()
}

/// Also puts the field managers back, which Velero does in a second request.
pub async fn restore_with_managers(f: &Fixture, saved: &Value) {
    restore(f, saved).await;
    let managers = saved.at(&["metadata", "managedFields"]).unwrap().clone();
    let patch = Patch::Merge(object::map! { "metadata" => object::map! { "managedFields" => managers } }.into());
    let api = f.client.acting_as("velero", &["system:masters"]).api(&f.resource(saved).await);
    api.patch(saved.namespace(), saved.name(), &patch, &Default::default()).await.unwrap();
}

pub fn saved(kind: &str) -> Value {
    let mut all = yaml::parse_all(BACKUP).unwrap().into_iter().map(|(object, _)| object);
    all.find(|object| object.str_at(&["kind"]) == Some(kind)).unwrap()
}

#[tokio::test(start_paused = true)]
async fn a_cordoned_replication_deletes_its_objects_after_a_restore() {
    let (old, new) = (Fixture::new().await, Fixture::new().await);
    replicate(&old, "g", "resources: [{rawItems: [{apiVersion: v1, kind: ConfigMap, metadata: {name: notes}}]}]").await;
    old.merge(GTR, "", "g", "{spec: {cordoned: true}}").await;
    restore(&new, &old.find(GTR, "", "g").await.unwrap()).await;
    restore_with_managers(&new, &old.there("solar-b", "notes").await).await;
    new.delete(GTR, "", "g").await;
    new.until(GTR, "", "g", |it| it.is_none()).await;
    assert_eq!(new.find("ConfigMap", "solar-b", "notes").await, None);
}

#[tokio::test(start_paused = true)]
async fn a_restored_binding_that_has_left_the_spec_is_pruned_unless_the_replication_is_cordoned() {
    for is_cordoned in [false, true] {
        let (old, new) = (Fixture::new().await, Fixture::new().await);
        let (stays, revoked) = (binding("stays", &["dave"]), binding("revoked", &["carol"]));
        replicate(&old, "g", &block("", &format!("{stays}, {revoked}"))).await;
        old.apply(&gtr("g", &format!("cordoned: true\n{}", block("", &stays)))).await;
        let mut parent = old.find(GTR, "", "g").await.unwrap();
        parent.set_at(&["spec", "cordoned"], is_cordoned.into());
        restore(&new, &parent).await;
        restore_with_managers(&new, &old.find(BINDING, "solar-b", "revoked").await.unwrap()).await;
        settle().await;
        assert_eq!(new.find(BINDING, "solar-b", "revoked").await.is_some(), is_cordoned);
        new.merge(GTR, "", "g", "{spec: {cordoned: false}}").await;
        new.until(BINDING, "solar-b", "revoked", |it| it.is_none()).await;
        new.until(BINDING, "solar-b", "stays", |it| it.is_some()).await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_recreated_pool_counts_the_objects_of_a_terminating_namespace() {
    const POOL_CLAIM: &str = "capsule.clastix.io/v1beta2/ResourcePoolClaim";
    let f = Fixture::new().await;
    f.apply(&CLAIM.replace("name: data", "name: data, namespace: solar-a, finalizers: [example.com/hold]")).await;
    f.delete("Namespace", "", "solar-a").await;
    f.apply(
        "{apiVersion: capsule.clastix.io/v1beta2, kind: ResourcePool, metadata: {name: shared},
          spec: {selectors: [{matchLabels: {capsule.clastix.io/tenant: solar}}], quota: {hard: {requests.storage: 1Gi}}}}",
    )
    .await;
    settle().await;
    f.apply(
        "{apiVersion: capsule.clastix.io/v1beta2, kind: ResourcePoolClaim, metadata: {name: next, namespace: solar-b},
          spec: {pool: shared, claim: {requests.storage: 1Gi}}}",
    )
    .await;
    f.until(POOL_CLAIM, "solar-b", "next", is_exhausted("True")).await;
    f.merge("PersistentVolumeClaim", "solar-a", "data", "{metadata: {finalizers: null}}").await;
    f.delete("PersistentVolumeClaim", "solar-a", "data").await;
    f.until(POOL_CLAIM, "solar-b", "next", is_exhausted("False")).await;
}

fn is_exhausted(expected: &'static str) -> impl Fn(Option<&Value>) -> bool {
    move |claim| claim.and_then(|it| runtime::status::condition(it, "Exhausted")?.str_at(&["status"])) == Some(expected)
}

#[tokio::test(start_paused = true)]
async fn a_claim_that_was_waiting_does_not_take_the_capacity_of_one_that_is_restored_after_it() {
    const CLAIM: &str = "capsule.clastix.io/v1beta2/ResourcePoolClaim";
    let f = Fixture::new().await;
    f.apply(
        "{apiVersion: capsule.clastix.io/v1beta2, kind: ResourcePool, metadata: {name: shared},
          spec: {selectors: [{matchLabels: {capsule.clastix.io/tenant: solar}}], quota: {hard: {pods: 4}}}}",
    )
    .await;
    let late = restore(&f, &saved("ResourcePoolClaim")).await;
    f.ready(CLAIM, "solar-a", "late", "False", "was waiting when it was backed up").await;
    f.apply(
        "{apiVersion: capsule.clastix.io/v1beta2, kind: ResourcePoolClaim, metadata: {name: on-time, namespace: solar-b},
          spec: {pool: shared, claim: {pods: 4}}}",
    )
    .await;
    f.until(CLAIM, "solar-b", "on-time", is_exhausted("False")).await;
    settle().await;
    let waiting = f.until(CLAIM, "solar-a", "late", is_exhausted("True")).await;
    assert_eq!(waiting.annotation("tenancy.stanchion.dev/waiting-uid"), Some(late.meta_str("uid")));
}

#[tokio::test(start_paused = true)]
async fn a_namespace_that_is_restored_before_its_tenant_loses_the_old_reference() {
    let f = Fixture::new().await;
    let saved = "{apiVersion: v1, kind: Namespace, metadata: {name: early, labels: {capsule.clastix.io/tenant: late},
        ownerReferences: [{apiVersion: capsule.clastix.io/v1beta2, kind: Tenant, name: late, uid: old}]}}";
    let restored = f.apply_as(&f.client.acting_as("velero", &["system:masters"]), saved).await.unwrap();
    assert_eq!(restored.at(&["metadata", "ownerReferences"]), None);
}

#[tokio::test(start_paused = true)]
async fn a_restored_namespace_remains_that_of_a_former_tenant() {
    let f = Fixture::new().await;
    let namespace = restore(&f, &saved("Namespace")).await;
    settle().await;
    assert!(f.find("Namespace", "", namespace.name()).await.unwrap().label(FORMER_TENANT).is_some());
}

#[tokio::test(start_paused = true)]
async fn the_values_of_a_member_are_marked_on_the_object() {
    let f = Fixture::new().await;
    settle().await;
    let values =
        "{apiVersion: v1, kind: ConfigMap, metadata: {name: values, namespace: solar-a}, data: {values.yaml: 'a: 1'}}";
    let owner = f.client.acting_as("solar-owner", &["system:authenticated", "projectcapsule.dev"]);
    let mut written = f.apply_as(&owner, values).await.unwrap();
    assert_eq!(written.annotation(UNTRUSTED_KEYS), Some("values.yaml"));

    written.set_at(&["metadata", "namespace"], "solar-b".into());
    let restored = restore(&f, &written).await;
    assert_eq!(f.find("tenancy.stanchion.dev/v1/TrustRecord", "", restored.meta_str("uid")).await, None);
}

#[tokio::test(start_paused = true)]
async fn a_restored_replication_waits_for_its_passwords_and_then_generates_the_missing_ones() {
    let (old, new) = (Fixture::new().await, Fixture::new().await);
    replicate(&old, "g", &format!("resources: [{}]", password(""))).await;
    let saved = old.find("Secret", "solar-a", "password").await.unwrap();
    restore(&new, &old.find(GTR, "", "g").await.unwrap()).await;
    settle().await;
    restore_with_managers(&new, &saved).await;
    assert_eq!(new.find("Secret", "solar-b", "password").await, None);
    for _ in 0..3 {
        settle().await;
    }
    new.ready(GTR, "", "g", "True", "").await;
    assert_eq!(new.find("Secret", "solar-a", "password").await.unwrap().get("data"), saved.get("data"));
    assert!(new.find("Secret", "solar-b", "password").await.is_some());
}

#[tokio::test(start_paused = true)]
async fn a_live_replication_waits_for_the_data_of_a_restored_namespace_and_for_nothing_else() {
    let notes = "{apiVersion: v1, kind: ConfigMap, metadata: {name: notes}}";
    let spec = format!("resources: [{{rawItems: [{CLAIM}, {notes}]}}, {}]", password(""));
    let old = Fixture::new().await;
    old.namespace("solar-c", "solar").await;
    old.merge(TENANT, "", "solar", "{spec: {namespaceOptions: {managedMetadataOnly: true}}}").await;
    replicate(&old, "g", &spec).await;
    settle().await;
    let new = Fixture::new().await;
    replicate(&new, "g", &spec).await;
    restore(&new, &old.find("Namespace", "", "solar-c").await.unwrap()).await;
    new.namespace("solar-d", "solar").await;
    settle().await;
    assert!(new.find("ConfigMap", "solar-c", "notes").await.is_some());
    for (kind, name) in [("Secret", "password"), ("PersistentVolumeClaim", "data")] {
        assert!(new.find(kind, "solar-d", name).await.is_some(), "{kind}");
        assert_eq!(new.find(kind, "solar-c", name).await, None);
        restore_with_managers(&new, &old.find(kind, "solar-c", name).await.unwrap()).await;
    }
    new.ready(GTR, "", "g", "True", "").await;
    let saved = old.find("Secret", "solar-c", "password").await.unwrap();
    assert_eq!(new.find("Secret", "solar-c", "password").await.unwrap().get("data"), saved.get("data"));
    new.delete(GTR, "", "g").await;
    new.until("PersistentVolumeClaim", "solar-c", "data", |it| it.is_none_or(runtime::status::is_deleted)).await;
}

#[tokio::test(start_paused = true)]
async fn a_namespace_that_is_restored_under_another_name_gets_the_data_that_its_backup_lacks_after_the_wait() {
    let f = Fixture::new().await;
    replicate(&f, "g", &format!("resources: [{}]", password(""))).await;
    restore(&f, &yaml::parse(include_bytes!("restored-namespace.fixture.yaml")).unwrap()).await;
    settle().await;
    assert_eq!(f.find("Secret", "solar-copy", "password").await, None);
    settle().await;
    f.until("Secret", "solar-copy", "password", |it| it.is_some()).await;
}

#[tokio::test(start_paused = true)]
async fn a_tool_with_every_permission_can_restore_a_namespace_first_and_the_configuration_last() {
    const CONFIGURATION: &str = "capsule.clastix.io/v1beta2/CapsuleConfiguration";
    let f = Fixture::with_semantics(Semantics::V0_5).await;
    let velero = f.person("velero").await;
    settle().await;
    assert_eq!(f.find(CONFIGURATION, "", "default").await, None);
    let saved = "{apiVersion: v1, kind: Namespace, metadata: {name: early, labels: {capsule.clastix.io/tenant: late}}}
---
{apiVersion: v1, kind: Secret, metadata: {name: saved, namespace: early, labels: {projectcapsule.dev/protected-by: replications}}}
---
{apiVersion: capsule.clastix.io/v1beta2, kind: Tenant, metadata: {name: late}, spec: {owners: [{kind: User, name: carol}]}}
---
{apiVersion: capsule.clastix.io/v1beta2, kind: CapsuleConfiguration, metadata: {name: default}, spec: {userNames: [carol]}}";
    let member = f.client.acting_as("solar-owner", &["system:authenticated", "projectcapsule.dev"]);
    let refusal = f.apply_as(&member, saved).await.unwrap_err().to_string();
    assert!(refusal.contains("tenant \"late\" not found"), "{refusal}");
    f.apply_as(&velero, saved).await.unwrap();
    f.until(TENANT, "", "late", |it| it.is_some_and(|it| it.at(&["status", "size"]) == Some(&Value::Int(1)))).await;
}

#[tokio::test(start_paused = true)]
async fn an_application_that_is_restored_first_gets_the_version_of_the_definition_that_it_names() {
    const DEFINITION: &str = "core.oam.dev/v1beta1/ComponentDefinition";
    const DEFINITION_REVISION: &str = "core.oam.dev/v1beta1/DefinitionRevision";
    let (old, new) = (Fixture::new().await, Fixture::new().await);
    for version in ["v1", "v2"] {
        let template = format!("{{output: {{apiVersion: v1, kind: ConfigMap, data: {{from: {version}}}}}}}");
        let metadata =
            "apiVersion: core.oam.dev/v1beta1, kind: ComponentDefinition, metadata: {name: web, namespace: solar-a}";
        old.apply(&format!("{{{metadata}, spec: {{schematic: {{template: {template}}}}}}}")).await;
        old.until(DEFINITION_REVISION, "solar-a", &format!("web-{version}"), |it| it.is_some()).await;
    }
    old.apply(
        "{apiVersion: core.oam.dev/v1beta1, kind: Application, metadata: {name: a, namespace: solar-a},
          spec: {components: [{name: c, type: web@v1}]}}",
    )
    .await;
    old.there("solar-a", "c").await;
    for (kind, name) in [(APPLICATION, "a"), (DEFINITION, "web"), (DEFINITION_REVISION, "web-v1")] {
        assert_eq!(new.find("ConfigMap", "solar-a", "c").await, None);
        restore(&new, &old.find(kind, "solar-a", name).await.unwrap()).await;
        settle().await;
    }
    assert_eq!(data(&new.there("solar-a", "c").await, "from"), Some("v1"));
    assert_eq!(new.find(APPLICATION, "solar-a", "a").await.unwrap().label("app.stanchion.dev/confined"), None);
    let definition = new.find(DEFINITION, "solar-a", "web").await.unwrap();
    assert_eq!(definition.str_at(&["status", "latestRevision", "name"]), Some("web-v2"));
}

#[tokio::test(start_paused = true)]
async fn a_restored_parent_waits_for_values_that_it_only_seeds() {
    let seed = "{apiVersion: v1, kind: ConfigMap, metadata: {name: seed}, data: {text: first}}";
    let policies = "policies: [{name: once, type: apply-once, properties: {enable: true}}]";
    let replication = gtr("g", &block("condition: 'object == null', protect: false", seed));
    for (kind, namespace, name, parent) in
        [(GTR, "", "g", replication), (APPLICATION, "solar-a", "a", application("", seed, policies))]
    {
        let (old, new) = (Fixture::new().await, Fixture::new().await);
        old.apply(&parent).await;
        settle().await;
        old.merge("ConfigMap", "solar-a", "seed", "{data: {text: edited}}").await;
        restore(&new, &old.find(kind, namespace, name).await.unwrap()).await;
        if kind == APPLICATION {
            restore(&new, &old.find(REVISION, "solar-a", "a-v1").await.unwrap()).await;
            restore(&new, &old.find(TRACKER, "", "a-v1-solar-a").await.unwrap()).await;
        }
        settle().await;
        restore_with_managers(&new, &old.there("solar-a", "seed").await).await;
        settle().await;
        assert_eq!(data(&new.there("solar-a", "seed").await, "text"), Some("edited"), "{kind}");
    }
}

/// Returns the Application `a` with one object.
pub fn application(annotations: &str, object: &str, rest: &str) -> String {
    format!(
        "{{apiVersion: core.oam.dev/v1beta1, kind: Application, metadata: {{name: a, namespace: solar-a, annotations: {{{annotations}}}}},
          spec: {{components: [{{name: c, type: k8s-objects, properties: {{objects: [{object}]}}}}], {rest}}}}}"
    )
}

#[tokio::test(start_paused = true)]
async fn a_restored_application_does_not_deploy_an_unpublished_edit() {
    let (old, new) = (Fixture::new().await, Fixture::new().await);
    for text in ["published", "draft"] {
        let notes = format!("{{apiVersion: v1, kind: ConfigMap, metadata: {{name: notes}}, data: {{text: {text}}}}}");
        old.apply(&application("app.oam.dev/publishVersion: one", &notes, "")).await;
        settle().await;
    }
    for (kind, namespace, name) in
        [(APPLICATION, "solar-a", "a"), (REVISION, "solar-a", "a-v1"), (TRACKER, "", "a-one-solar-a")]
    {
        restore(&new, &old.find(kind, namespace, name).await.unwrap()).await;
        settle().await;
    }
    assert_eq!(data(&new.there("solar-a", "notes").await, "text"), Some("published"));
}

#[tokio::test(start_paused = true)]
async fn a_restored_application_waits_for_the_trackers_of_its_legacy_objects() {
    let (old, new) = (Fixture::new().await, Fixture::new().await);
    let policies = "policies: [{name: gc, type: garbage-collect, properties: {keepLegacyResource: true}}]";
    for name in ["legacy", "current"] {
        old.apply(&application("", &binding(name, &["dave"]), policies)).await;
        settle().await;
    }
    let saved = old.find(APPLICATION, "solar-a", "a").await.unwrap();
    let records = saved.annotation("app.stanchion.dev/records").unwrap();
    assert!(records.contains("a-v1-solar-a") && records.contains("a-v2-solar-a"), "{records}");
    restore(&new, &saved).await;
    settle().await;
    assert_eq!(new.find(BINDING, "solar-a", "current").await, None);
}

#[tokio::test(start_paused = true)]
async fn an_administrator_can_put_a_saved_password_back() {
    let f = Fixture::new().await;
    replicate(&f, "g", &format!("resources: [{}]", password(""))).await;
    let patch =
        "{apiVersion: v1, kind: Secret, metadata: {name: password, namespace: solar-a}, data: {value: c2F2ZWQ=}}";
    f.apply_as(&f.client.acting_as("admin", &["system:masters"]), patch).await.unwrap();
    settle().await;
    let secret = f.find("Secret", "solar-a", "password").await.unwrap();
    assert_eq!(secret.str_at(&["data", "value"]), Some("c2F2ZWQ="));
}

#[tokio::test(start_paused = true)]
async fn every_permission_suffices_for_a_restore_only_with_the_new_semantics() {
    for (semantics, expected) in [(Semantics::V0_4, false), (Semantics::V0_5, true)] {
        let f = Fixture::with_semantics(semantics).await;
        let saved = "{apiVersion: v1, kind: Secret,
            metadata: {name: saved, namespace: solar-a, labels: {projectcapsule.dev/protected-by: replications}}}";
        let velero = f.person("velero").await;
        let outcome = test_kit::once_allowed(async || f.apply_as(&velero, saved).await).await;
        assert_eq!(outcome.is_ok(), expected, "{semantics}: {outcome:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn an_operator_in_kube_system_cannot_overwrite_a_protected_object() {
    let f = Fixture::new().await;
    replicate(&f, "g", &format!("resources: [{}]", password(""))).await;
    let binding = "{apiVersion: rbac.authorization.k8s.io/v1, kind: RoleBinding, metadata: {name: unsealer, namespace: solar-a},
        roleRef: {kind: ClusterRole, name: cluster-admin}, subjects: [{kind: ServiceAccount, name: unsealer, namespace: kube-system}]}";
    f.apply(binding).await;
    settle().await;
    let patch = "{apiVersion: v1, kind: Secret, metadata: {name: password, namespace: solar-a}, data: {value: bmV3}}";
    let operator = f.client.acting_as("system:serviceaccount:kube-system:unsealer", &["system:authenticated"]);
    let refusal = f.apply_as(&operator, patch).await.unwrap_err().to_string();
    assert!(refusal.contains("protected by GlobalTenantResource g"), "{refusal}");
}

/// Waits until no restored object expects another one.
pub async fn outwait_restores() {
    for _ in 0..4 {
        settle().await;
    }
}

/// Returns the Application `a` outside the tenants, with objects in a namespace.
fn application_in_default(objects: &[&str], namespace: &str) -> String {
    let placed = objects.join(", ").replace("metadata: {", &format!("metadata: {{namespace: {namespace}, "));
    application("", &placed, "").replacen("namespace: solar-a", "namespace: default", 1)
}

/// Deletes a claim, and removes the finalizer for which the fixture has no controller.
async fn finish_claim(f: &Fixture, namespace: &str) {
    f.merge("PersistentVolumeClaim", namespace, "data", "{metadata: {finalizers: null}}").await;
    if f.find("PersistentVolumeClaim", namespace, "data").await.is_some() {
        f.delete("PersistentVolumeClaim", namespace, "data").await;
    }
}

/// Creates a tenant that the fixture lacks, with the namespace `tide-a`.
pub async fn add_tide(f: &Fixture) {
    let kind = "apiVersion: capsule.clastix.io/v1beta2, kind: Tenant";
    f.apply(&format!("{{{kind}, metadata: {{name: tide}}, spec: {{owners: [{{kind: User, name: bob}}]}}}}")).await;
    f.namespace("tide-a", "tide").await;
    settle().await;
}

pub async fn events(f: &Fixture, namespace: &str, reason: &str) -> usize {
    let listed =
        f.client.get_path(&format!("/api/v1/namespaces/{namespace}/events?fieldSelector=reason={reason}")).await;
    listed.unwrap().get("items").and_then(Value::as_array).unwrap().len()
}

#[tokio::test(start_paused = true)]
async fn an_older_backup_revives_no_binding_that_its_parent_has_given_up() {
    let (stays, revoked) = (binding("stays", &["dave"]), binding("revoked", &["carol"]));
    for (kind, namespace, name, is_deleted) in [
        (GTR, "", "g", true),
        (GTR, "", "g", false),
        (APPLICATION, "default", "a", true),
        (APPLICATION, "default", "a", false),
    ] {
        let parent = |objects: &[&str]| match kind {
            GTR => gtr("g", &block("", &objects.join(", "))),
            _ => application_in_default(objects, "solar-b"),
        };
        let f = Fixture::new().await;
        f.apply(&parent(&[&stays, &revoked])).await;
        let saved = f.until(BINDING, "solar-b", "revoked", |it| it.is_some()).await;
        settle().await;
        if is_deleted {
            f.delete(kind, namespace, name).await;
        } else {
            f.apply(&parent(&[&stays])).await;
        }
        f.until(BINDING, "solar-b", "revoked", |it| it.is_none()).await;
        settle().await;
        restore_with_managers(&f, &saved).await;
        outwait_restores().await;
        assert_eq!(f.find(BINDING, "solar-b", "revoked").await, None, "{kind} {is_deleted}");
        assert_eq!(f.find(BINDING, "solar-b", "stays").await.is_none(), is_deleted, "{kind}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_binding_that_is_restored_before_its_parent_stays() {
    let stays = binding("stays", &["dave"]);
    let (replication, application) = (gtr("g", &block("", &stays)), application_in_default(&[&stays], "solar-b"));
    for (kind, namespace, name, parent) in [(GTR, "", "g", replication), (APPLICATION, "default", "a", application)] {
        let f = Fixture::new().await;
        f.apply(&parent).await;
        let saved = f.until(BINDING, "solar-b", "stays", |it| it.is_some()).await;
        settle().await;
        let parent = f.find(kind, namespace, name).await.unwrap();
        f.delete(kind, namespace, name).await;
        settle().await;
        restore_with_managers(&f, &saved).await;
        let restored = f.find(BINDING, "solar-b", "stays").await.unwrap();
        settle().await;
        restore(&f, &parent).await;
        outwait_restores().await;
        assert_eq!(f.find(BINDING, "solar-b", "stays").await.unwrap().meta_str("uid"), restored.meta_str("uid"));
    }
}

#[tokio::test(start_paused = true)]
async fn the_restored_namespace_of_a_deleted_tenant_grants_its_owners_nothing() {
    let (old, new) = (Fixture::new().await, Fixture::new().await);
    add_tide(&old).await;
    let bindings = async |f: &Fixture| {
        let listed = f.client.get_path("/apis/rbac.authorization.k8s.io/v1/namespaces/tide-a/rolebindings").await;
        listed.unwrap().get("items").and_then(Value::as_array).unwrap().to_vec()
    };
    restore(&new, &old.find("Namespace", "", "tide-a").await.unwrap()).await;
    let name = bindings(&old).await[0].name().to_owned();
    restore_with_managers(&new, &old.find(BINDING, "tide-a", &name).await.unwrap()).await;
    assert_eq!(bindings(&new).await.len(), 1);
    outwait_restores().await;
    assert_eq!(bindings(&new).await, []);
}

#[tokio::test(start_paused = true)]
async fn an_abandoned_object_stays_if_it_may_deny_access_or_comes_from_no_backup() {
    const POLICY: &str = "networking.k8s.io/v1/NetworkPolicy";
    let deny =
        "{apiVersion: networking.k8s.io/v1, kind: NetworkPolicy, metadata: {name: deny}, spec: {podSelector: {}}}";
    let f = Fixture::new().await;
    replicate(&f, "g", &block("", &format!("{deny}, {}", binding("left", &["dave"])))).await;
    let saved = [f.find(POLICY, "solar-b", "deny").await, f.find(BINDING, "solar-b", "left").await].map(Option::unwrap);
    f.delete(GTR, "", "g").await;
    settle().await;
    restore_with_managers(&f, &saved[0]).await;
    restore(&f, &saved[1]).await;
    outwait_restores().await;
    assert!(f.find(POLICY, "solar-b", "deny").await.is_some());
    assert!(f.find(BINDING, "solar-b", "left").await.is_some());
    assert_eq!(events(&f, "solar-b", "ParentMissing").await, 1);
}

#[tokio::test(start_paused = true)]
async fn a_live_application_waits_for_its_claim_in_a_restored_namespace() {
    const KIND: &str = "PersistentVolumeClaim";
    let namespace = "{apiVersion: v1, kind: Namespace, metadata: {name: shop}}";
    let notes = "{apiVersion: v1, kind: ConfigMap, metadata: {name: notes}, data: {text: declared}}";
    for (is_restored, has_claim) in [(true, true), (true, false), (false, false)] {
        let f = Fixture::new().await;
        f.apply(namespace).await;
        f.apply(&application_in_default(&[CLAIM, notes], "shop")).await;
        settle().await;
        let saved = [f.find("Namespace", "", "shop").await, f.find(KIND, "shop", "data").await].map(Option::unwrap);
        f.delete("Namespace", "", "shop").await;
        finish_claim(&f, "shop").await;
        f.delete("ConfigMap", "shop", "notes").await;
        let mut terminating = f.find("Namespace", "", "shop").await.unwrap();
        terminating.remove_at(&["spec", "finalizers"]);
        let namespaces = f.client.api(&client::resources::NAMESPACES);
        namespaces.update_with(&terminating, "finalize", &Default::default()).await.unwrap();
        f.until("Namespace", "", "shop", |it| it.is_none()).await;
        if is_restored {
            restore(&f, &saved[0]).await;
        } else {
            f.apply(namespace).await;
        }
        settle().await;
        settle().await;
        assert!(f.find("ConfigMap", "shop", "notes").await.is_some());
        assert_eq!(f.find(KIND, "shop", "data").await.is_none(), is_restored);
        if has_claim {
            restore_with_managers(&f, &saved[1]).await;
        }
        outwait_restores().await;
        assert!(f.find(KIND, "shop", "data").await.is_some());
        assert_eq!(events(&f, "default", "DataRecreated").await, usize::from(!has_claim));
        assert!(runtime::status::is_ready(&f.find(APPLICATION, "default", "a").await.unwrap()));
    }
}

#[tokio::test(start_paused = true)]
async fn a_claim_that_is_restored_after_its_removal_is_held_although_its_tracker_returns_too() {
    const KIND: &str = "PersistentVolumeClaim";
    let f = Fixture::new().await;
    f.apply(&application_in_default(&[CLAIM, &binding("revoked", &["carol"]), NOTES], "solar-b")).await;
    settle().await;
    let mut saved = Vec::new();
    for (kind, namespace, name) in
        [(KIND, "solar-b", "data"), (BINDING, "solar-b", "revoked"), (TRACKER, "", "a-v1-default")]
    {
        saved.push(f.find(kind, namespace, name).await.unwrap());
    }
    f.apply(&application_in_default(&[NOTES], "solar-b")).await;
    f.until(KIND, "solar-b", "data", |it| it.is_some_and(runtime::status::is_deleted)).await;
    finish_claim(&f, "solar-b").await;
    f.until(TRACKER, "", "a-v1-default", |it| it.is_none()).await;
    settle().await;
    for object in &saved {
        restore(&f, object).await;
    }
    settle().await;
    assert!(f.find(KIND, "solar-b", "data").await.is_some_and(|claim| !runtime::status::is_deleted(&claim)));
    assert_eq!(f.find(BINDING, "solar-b", "revoked").await, None);
    let application = f.find(APPLICATION, "default", "a").await.unwrap();
    assert!(runtime::status::condition(&application, "DeletionHeld").is_some());
}

#[tokio::test(start_paused = true)]
async fn a_replication_that_is_restored_with_its_status_before_its_tenant_keeps_its_data() {
    const KIND: &str = "PersistentVolumeClaim";
    let (old, new) = (Fixture::new().await, Fixture::new().await);
    add_tide(&old).await;
    let selector = "tenantSelector: {matchLabels: {kubernetes.io/metadata.name: tide}}";
    replicate(&old, "g", &format!("{selector}\n{}", block("", CLAIM))).await;
    settle().await;
    restore(&new, &old.find("Namespace", "", "tide-a").await.unwrap()).await;
    restore_with_managers(&new, &old.find(KIND, "tide-a", "data").await.unwrap()).await;
    let saved = old.find(GTR, "", "g").await.unwrap();
    restore(&new, &saved).await;
    settle().await;
    let status = Patch::Merge(object::map! { "status" => saved.get("status").unwrap().clone() }.into());
    let api = new.client.acting_as("velero", &["system:masters"]).api(&new.resource(&saved).await);
    api.patch("", "g", &status, &client::PatchParams::status()).await.unwrap();
    new.merge(GTR, "", "g", "{metadata: {labels: {restored: 'true'}}}").await;
    settle().await;
    restore(&new, &old.find(TENANT, "", "tide").await.unwrap()).await;
    settle().await;
    new.ready(GTR, "", "g", "True", "").await;
    let claim = new.find(KIND, "tide-a", "data").await.unwrap();
    assert_eq!(claim.label("projectcapsule.dev/managed-by"), Some("replications"));
}

/// A workflow that waits for an approval before it applies anything.
const GATED: &str = "{spec: {workflow: {steps: [{name: ok, type: suspend}, {name: c, type: apply-component, properties: {component: c}}]}}}";
const NOTES: &str = "{apiVersion: v1, kind: ConfigMap, metadata: {name: notes}}";
const INVALID: &str = "{apiVersion: v1, kind: Service, metadata: {name: bad}, spec: {ports: [{port: 99999}]}}";

#[tokio::test(start_paused = true)]
async fn a_tracker_that_returns_during_a_failing_version_holds_its_claim_and_revives_no_binding() {
    const KIND: &str = "PersistentVolumeClaim";
    let f = Fixture::new().await;
    f.apply(&application_in_default(&[CLAIM, &binding("revoked", &["carol"]), NOTES], "solar-b")).await;
    settle().await;
    let mut saved = Vec::new();
    for (kind, namespace, name) in
        [(KIND, "solar-b", "data"), (BINDING, "solar-b", "revoked"), (TRACKER, "", "a-v1-default")]
    {
        saved.push(f.find(kind, namespace, name).await.unwrap());
    }
    f.apply(&application_in_default(&[NOTES], "solar-b")).await;
    f.until(KIND, "solar-b", "data", |it| it.is_some_and(runtime::status::is_deleted)).await;
    finish_claim(&f, "solar-b").await;
    f.until(TRACKER, "", "a-v1-default", |it| it.is_none()).await;
    f.apply(&application_in_default(&[NOTES, INVALID], "solar-b")).await;
    settle().await;
    restore(&f, &saved[0]).await;
    restore_with_managers(&f, &saved[1]).await;
    restore(&f, &saved[2]).await;
    outwait_restores().await;
    assert_eq!(f.find(BINDING, "solar-b", "revoked").await, None);

    f.apply(&application_in_default(&[&NOTES.replace("notes", "fixed")], "solar-b")).await;
    f.until(TRACKER, "", "a-v1-default", |it| it.is_none()).await;
    settle().await;
    assert!(f.find(KIND, "solar-b", "data").await.is_some_and(|claim| !runtime::status::is_deleted(&claim)));
    assert!(runtime::status::condition(&f.find(APPLICATION, "default", "a").await.unwrap(), "DeletionHeld").is_some());
}

#[tokio::test(start_paused = true)]
async fn a_return_to_an_earlier_tracker_takes_the_later_one_for_no_restore() {
    let f = Fixture::new().await;
    for objects in [&[NOTES][..], &[NOTES, INVALID], &[NOTES]] {
        f.apply(&application_in_default(objects, "solar-b")).await;
        settle().await;
    }
    assert!(runtime::status::is_ready(&f.find(APPLICATION, "default", "a").await.unwrap()));
    assert_eq!(events(&f, "default", "TrackerAdopted").await, 0);
}

#[tokio::test(start_paused = true)]
async fn a_recreated_application_retains_only_the_restored_bindings_that_it_records_or_declares() {
    let (declared, revoked) = (binding("declared", &["dave"]), binding("revoked", &["carol"]));
    for is_readable in [true, false] {
        let f = Fixture::new().await;
        f.apply(&application_in_default(&[&declared, &revoked], "solar-b")).await;
        settle().await;
        let saved = [f.find(BINDING, "solar-b", "declared").await, f.find(BINDING, "solar-b", "revoked").await];
        f.delete(APPLICATION, "default", "a").await;
        f.until(APPLICATION, "default", "a", |it| it.is_none()).await;
        f.apply(&application_in_default(&[NOTES], "solar-b")).await;
        settle().await;
        f.merge(APPLICATION, "default", "a", GATED).await;
        settle().await;
        f.apply(&application_in_default(&[&declared], "solar-b")).await;
        settle().await;
        if !is_readable {
            f.merge(TRACKER, "", "a-v1-default", "{spec: {compression: {type: gzip, data: damaged}}}").await;
        }
        for binding in saved.iter().flatten() {
            restore_with_managers(&f, binding).await;
        }
        outwait_restores().await;
        assert!(f.find(BINDING, "solar-b", "declared").await.is_some());
        assert_eq!(f.find(BINDING, "solar-b", "revoked").await.is_none(), is_readable);
    }
}

#[tokio::test(start_paused = true)]
async fn only_an_administrator_can_delete_the_claim_of_a_cordoned_replication_and_only_with_the_new_semantics() {
    for (semantics, expected) in [(Semantics::V0_4, false), (Semantics::V0_5, true)] {
        let f = Fixture::with_semantics(semantics).await;
        replicate(&f, "g", &block("protect: true", CLAIM)).await;
        let claims = f.resource(&f.find("PersistentVolumeClaim", "solar-b", "data").await.unwrap()).await;
        let delete =
            async |user: &client::Client| user.api(&claims).delete("solar-b", "data", &Default::default()).await;
        let administrator = f.client.acting_as("root", &["system:masters"]);
        let owner = f.client.acting_as("solar-owner", &["system:authenticated", "projectcapsule.dev"]);
        settle().await;
        assert!(delete(&administrator).await.is_err());
        f.merge(GTR, "", "g", "{spec: {cordoned: true}}").await;
        settle().await;
        assert!(delete(&owner).await.unwrap_err().to_string().contains("protected by GlobalTenantResource g"));
        assert_eq!(delete(&administrator).await.is_ok(), expected, "{semantics}");
    }
}
