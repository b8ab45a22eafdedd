//! The removal of objects that replications and permits manage, after moves, cordons and renames.

use std::time::Duration;

use client::{Client, DeleteParams};
use keeper::internal::prune::Rules;
use keeper::internal::removal::{Contents, read_contents};
use object::Value;
use runtime::internal::Semantics;

use crate::common::{Fixture, GTR, data, gtr};
use crate::permits::{move_to, phase, request, template};
use crate::replications::{CLAIM, block, claim_state};

const APPLICATION: &str = "core.oam.dev/v1beta1/Application";
const TENANT: &str = "capsule.clastix.io/v1beta2/Tenant";
const NOTES: &str = "{apiVersion: v1, kind: ConfigMap, metadata: {name: notes}, data: {text: first}}";

/// Returns a block that generates a password once.
pub fn password(policy: &str) -> String {
    let template = "{apiVersion: v1, kind: Secret, metadata: {name: password}, stringData: {value: {{ randAlphaNum 20 | quote }} }}";
    format!("{{policy: {{condition: 'object == null', {policy}}}, generators: [{{template: '{template}'}}]}}")
}

/// Lets the manager finish all pending work. The clock of the test is simulated.
pub async fn settle() {
    tokio::time::sleep(Duration::from_secs(40)).await;
}

pub async fn replicate(f: &Fixture, name: &str, spec: &str) {
    f.apply(&gtr(name, spec)).await;
    f.ready(GTR, "", name, "True", "").await;
}

/// Activates the permit `p` for a template with one block.
pub async fn activate(f: &Fixture, policy: &str, targets: &str) -> Value {
    let resources = format!("[{{policy: {{{policy}}}, targets: [{targets}]}}]");
    template(f, &format!("{{approvals: {{auto: true}}, keepFor: 1h, defaultDuration: 1h, resources: {resources}}}"))
        .await;
    request(f, "p", "").await;
    phase(f, "p", "Active").await
}

fn in_second_namespace(object: &str) -> String {
    object.replace("metadata: {", "metadata: {namespace: solar-b, ")
}

async fn stored_password(f: &Fixture) -> Value {
    f.find("Secret", "solar-b", "password").await.unwrap()
}

#[tokio::test(start_paused = true)]
async fn the_garbage_collector_cannot_reach_data_through_an_owner_reference() {
    let f = Fixture::new().await;
    replicate(&f, "g", &format!("resources: [{{rawItems: [{CLAIM}, {NOTES}]}}, {}]", password(""))).await;
    for (kind, name, expected) in
        [("PersistentVolumeClaim", "data", false), ("Secret", "password", false), ("ConfigMap", "notes", true)]
    {
        let object = f.find(kind, "solar-b", name).await.unwrap();
        assert_eq!(object.at(&["metadata", "ownerReferences"]).is_some(), expected, "{kind}");
    }
}

/// Returns a block with an Application in every namespace, whose only object is a claim.
fn application_with_claim() -> String {
    let component = format!("{{name: db, type: k8s-objects, properties: {{objects: [{CLAIM}]}}}}");
    let metadata = "apiVersion: core.oam.dev/v1beta1, kind: Application, metadata: {name: db}";
    block("", &format!("{{{metadata}, spec: {{components: [{component}]}}}}"))
}

#[tokio::test(start_paused = true)]
async fn an_application_in_a_namespace_that_leaves_is_deleted_without_its_data() {
    let f = Fixture::new().await;
    let selector = "tenantSelector: {matchLabels: {kubernetes.io/metadata.name: solar}}";
    f.merge(TENANT, "", "solar", "{metadata: {labels: {kubernetes.io/metadata.name: solar}}}").await;
    replicate(&f, "g", &format!("{selector}\n{}", application_with_claim())).await;
    f.until("PersistentVolumeClaim", "solar-b", "data", |it| it.is_some()).await;
    let before = claim_state(&f).await;
    let application = f.find(APPLICATION, "solar-b", "db").await.unwrap();
    assert_eq!(application.at(&["metadata", "ownerReferences"]), None);

    f.namespace("solar-b", "wind").await;
    f.until(APPLICATION, "solar-b", "db", |it| it.is_none()).await;
    assert_eq!(claim_state(&f).await, before);
}

#[tokio::test(start_paused = true)]
async fn a_generated_password_stays_with_the_claim_of_a_replicated_application() {
    let f = Fixture::new().await;
    let kept = CLAIM.replace("name: data", "name: data, annotations: {prune.stanchion.dev/keep: 'true'}");
    let application = application_with_claim().replace(CLAIM, &kept);
    replicate(&f, "g", &application.replacen("resources: [", &format!("resources: [{}, ", password("")), 1)).await;
    f.until(APPLICATION, "solar-b", "db", |it| it.is_some_and(runtime::status::is_ready)).await;
    f.delete(GTR, "", "g").await;
    f.until(APPLICATION, "solar-b", "db", |it| it.is_none()).await;
    settle().await;
    assert_eq!(stored_password(&f).await.annotation("prune.stanchion.dev/needed-by"), Some("claim/data"));
}

#[tokio::test(start_paused = true)]
async fn a_label_that_deselects_an_application_with_data_holds_it() {
    let f = Fixture::with_semantics(Semantics::V0_5).await;
    let selector = "tenantSelector: {matchLabels: {energy: renewable}}";
    replicate(&f, "g", &format!("{selector}\n{}", application_with_claim())).await;
    f.until("PersistentVolumeClaim", "solar-b", "data", |it| it.is_some()).await;
    f.merge(TENANT, "", "solar", "{metadata: {labels: {energy: other}}}").await;
    let is_held = |parent: &Value| object::json::to_string(parent).contains("NotRemovedByEdit");
    f.until(GTR, "", "g", |parent| parent.is_some_and(is_held)).await;
    assert!(claim_state(&f).await.is_some());
}

/// Creates the Application `app` outside the tenants, with some objects in `solar-b`, and waits until it runs.
async fn deploy(f: &Fixture, objects: &str, policies: &str) {
    let component = format!("{{name: db, type: k8s-objects, properties: {{objects: [{objects}]}}}}");
    let head = "apiVersion: core.oam.dev/v1beta1, kind: Application, metadata: {name: app, namespace: default}";
    f.apply(&format!("{{{head}, spec: {{components: [{component}], policies: [{policies}]}}}}")).await;
    f.until(APPLICATION, "default", "app", |it| it.is_some_and(runtime::status::is_ready)).await;
}

async fn delete_application(f: &Fixture) {
    f.delete(APPLICATION, "default", "app").await;
    f.until(APPLICATION, "default", "app", |it| it.is_none()).await;
}

#[tokio::test(start_paused = true)]
async fn an_application_leaves_a_claim_that_a_replication_has_adopted() {
    let f = Fixture::new().await;
    deploy(&f, &in_second_namespace(CLAIM), "").await;
    replicate(&f, "g", &block("creation: Merge", CLAIM)).await;
    let before = claim_state(&f).await;
    delete_application(&f).await;
    assert_eq!(claim_state(&f).await, before);
}

#[tokio::test(start_paused = true)]
async fn a_replication_leaves_a_claim_that_an_application_has_taken_over() {
    let f = Fixture::new().await;
    replicate(&f, "g", &format!("scope: None\n{}", block("protect: false", &in_second_namespace(CLAIM)))).await;
    let (uid, _) = claim_state(&f).await.unwrap();
    let rules = "rules: [{selector: {resourceTypes: [PersistentVolumeClaim]}}]";
    deploy(&f, &in_second_namespace(CLAIM), &format!("{{name: t, type: take-over, properties: {{{rules}}}}}")).await;
    f.delete(GTR, "", "g").await;
    f.until(GTR, "", "g", |it| it.is_none()).await;
    assert_eq!(claim_state(&f).await, Some((uid, false)));
}

#[tokio::test(start_paused = true)]
async fn a_claim_stays_if_the_manager_has_stopped_right_after_orphaning_it() {
    let mut f = Fixture::new().await;
    replicate(&f, "g", &format!("scope: None\n{}", block("protect: false", &in_second_namespace(CLAIM)))).await;
    let (uid, _) = claim_state(&f).await.unwrap();
    f.stop_manager().await;
    f.delete(GTR, "", "g").await;
    let labels = "{projectcapsule.dev/created-by: null, projectcapsule.dev/managed-by: null}";
    f.merge("v1/PersistentVolumeClaim", "solar-b", "data", &format!("metadata: {{labels: {labels}}}")).await;
    f.start_manager().await;
    f.until(GTR, "", "g", |it| it.is_none()).await;
    assert_eq!(claim_state(&f).await, Some((uid, false)));
}

#[tokio::test(start_paused = true)]
async fn an_application_leaves_its_claim_in_a_namespace_that_has_moved_to_another_tenant() {
    let f = Fixture::new().await;
    deploy(&f, &format!("{}, {}", in_second_namespace(CLAIM), in_second_namespace(NOTES)), "").await;
    let before = claim_state(&f).await;
    let administrator = f.client.acting_as("admin", &["system:masters"]);
    let moved =
        "{apiVersion: v1, kind: Namespace, metadata: {name: solar-b, labels: {capsule.clastix.io/tenant: wind}}}";
    let moved = f.apply_as(&administrator, moved).await.unwrap();
    assert!(moved.annotation("tenancy.stanchion.dev/moved").unwrap().starts_with("solar@"));
    delete_application(&f).await;
    assert_eq!(claim_state(&f).await, before);
    assert_eq!(f.find("ConfigMap", "solar-b", "notes").await, None);
}

#[tokio::test(start_paused = true)]
async fn a_statefulset_stays_if_it_would_delete_a_marked_claim() {
    let database = format!(
        "{{apiVersion: apps/v1, kind: StatefulSet, metadata: {{name: db, namespace: solar-b}},
          spec: {{selector: {{matchLabels: {{a: b}}}}, volumeClaimTemplates: [{CLAIM}],
                 persistentVolumeClaimRetentionPolicy: {{whenDeleted: Delete}},
                 template: {{metadata: {{labels: {{a: b}}}}, spec: {{containers: [{{name: db, image: db}}]}}}}}}}}"
    );
    for keep in ["true", "false"] {
        let f = Fixture::new().await;
        let metadata = format!("name: data-db-0, annotations: {{prune.stanchion.dev/keep: '{keep}'}}");
        f.apply(&in_second_namespace(&CLAIM.replace("name: data", &metadata))).await;
        replicate(&f, "g", &format!("scope: None\n{}", block("", &database.replace('\n', "")))).await;
        f.delete(GTR, "", "g").await;
        f.until(GTR, "", "g", |it| it.is_none()).await;
        assert_eq!(f.find("apps/v1/StatefulSet", "solar-b", "db").await.is_some(), keep == "true");
    }
}

#[tokio::test(start_paused = true)]
async fn an_administrator_can_mark_a_protected_claim_but_not_edit_it() {
    let f = Fixture::new().await;
    replicate(&f, "g", &block("", CLAIM)).await;
    let administrator = f.client.acting_as("admin", &["system:masters"]);
    let marked = "{apiVersion: v1, kind: PersistentVolumeClaim,
        metadata: {name: data, namespace: solar-b, annotations: {prune.stanchion.dev/keep: 'true'}}}";
    let edited = marked.replace("annotations: {", "annotations: {note: a, ");
    assert!(f.apply_as(&administrator, &edited).await.unwrap_err().is_forbidden());
    f.apply_as(&administrator, marked).await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn the_annotation_keeps_data_with_its_password_and_nothing_else() {
    let marked = CLAIM.replace("name: data", "name: data, annotations: {prune.stanchion.dev/keep: 'true'}");
    for (claim, on_parent) in [(marked.as_str(), "false"), (CLAIM, "true")] {
        let f = Fixture::new().await;
        replicate(&f, "g", &format!("resources: [{{rawItems: [{claim}, {NOTES}]}}, {}]", password(""))).await;
        f.merge(GTR, "", "g", &format!("{{metadata: {{annotations: {{prune.stanchion.dev/keep: '{on_parent}'}}}}}}"))
            .await;
        f.delete(GTR, "", "g").await;
        f.until(GTR, "", "g", |it| it.is_none()).await;
        assert!(claim_state(&f).await.is_some_and(|(_, is_managed)| !is_managed), "{claim}");
        assert!(f.find("Secret", "solar-b", "password").await.is_some(), "{claim}");
        assert_eq!(f.find("ConfigMap", "solar-b", "notes").await, None);
    }
}

#[tokio::test(start_paused = true)]
async fn a_generated_password_moves_with_its_claim() {
    let f = Fixture::new().await;
    replicate(&f, "g", &format!("resources: [{{rawItems: [{CLAIM}]}}, {}]", password(""))).await;
    let (claim, before) = (claim_state(&f).await, stored_password(&f).await);
    f.namespace("solar-b", "wind").await;
    settle().await;
    assert_eq!(claim_state(&f).await, claim);
    assert_eq!(data(&stored_password(&f).await, "value"), data(&before, "value"));
}

#[tokio::test(start_paused = true)]
async fn a_generated_password_is_held_with_its_claim() {
    let f = Fixture::new().await;
    replicate(&f, "g", &format!("resources: [{{rawItems: [{CLAIM}]}}, {}]", password(""))).await;
    let before = stored_password(&f).await;
    let edit = "{metadata: {annotations: {prune.stanchion.dev/confirm: 'true'}}, spec: {tenantSelector: {matchLabels: {a: b}}}}";
    f.merge(GTR, "", "g", edit).await;
    settle().await;
    assert_eq!(stored_password(&f).await.meta_str("uid"), before.meta_str("uid"));
}

#[tokio::test(start_paused = true)]
async fn a_generated_password_stays_only_with_claims_that_remain() {
    let database = format!(
            "{{rawItems: [{{apiVersion: apps/v1, kind: StatefulSet, metadata: {{name: db}}, spec: {{selector: {{matchLabels: {{a: b}}}},
              volumeClaimTemplates: [{CLAIM}],
              template: {{metadata: {{labels: {{a: b}}}}, spec: {{containers: [{{name: db, image: db}}]}}}}}}}}]}}"
        )
        .replace('\n', "");
    let orphan = format!("{{policy: {{deletion: Orphan}}, rawItems: [{CLAIM}]}}");
    for (storage, stays) in [(orphan, true), (database, true), (format!("{{rawItems: [{CLAIM}]}}"), false)] {
        for leaves_earlier in [false, true] {
            let f = Fixture::new().await;
            f.apply(&in_second_namespace(&CLAIM.replace("name: data", "name: data-db-0"))).await;
            replicate(&f, "g", &format!("resources: [{storage}, {}]", password(""))).await;
            if leaves_earlier {
                replicate(&f, "g", &format!("resources: [{}]", password(""))).await;
            }
            f.delete(GTR, "", "g").await;
            settle().await;
            assert_eq!(f.find("Secret", "solar-b", "password").await.is_some(), stays, "{storage} {leaves_earlier}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn an_edit_holds_a_generated_password_beside_an_orphaned_claim() {
    let f = Fixture::new().await;
    let orphan = format!("{{policy: {{deletion: Orphan}}, rawItems: [{CLAIM}]}}");
    replicate(&f, "g", &format!("resources: [{orphan}, {}]", password(""))).await;
    f.merge(GTR, "", "g", "{spec: {tenantSelector: {matchLabels: {a: b}}}}").await;
    let is_held = |parent: &Value| object::json::to_string(parent).contains("ClaimsRemain");
    f.until(GTR, "", "g", |parent| parent.is_some_and(is_held)).await;
    assert_eq!(stored_password(&f).await.annotation("prune.stanchion.dev/needed-by"), Some("claim/data"));
}

#[tokio::test(start_paused = true)]
async fn a_replication_that_names_a_missing_namespace_is_not_ready() {
    let f = Fixture::with_semantics(Semantics::V0_5).await;
    let notes = NOTES.replace("metadata: {", "metadata: {namespace: later, ");
    f.apply(&gtr("g", &format!("scope: None\nresyncPeriod: 24h\n{}", block("", &notes)))).await;
    f.ready(GTR, "", "g", "False", "namespace later does not exist").await;
    f.apply("{apiVersion: v1, kind: Namespace, metadata: {name: later}}").await;
    f.there("later", "notes").await;
    f.ready(GTR, "", "g", "True", "").await;
}

#[tokio::test(start_paused = true)]
async fn a_renamed_replication_protects_an_orphan_despite_a_false_condition() {
    let f = Fixture::new().await;
    let spec = format!("resources: [{}]", password("creation: Merge, deletion: Orphan"));
    replicate(&f, "old", &spec).await;
    let before = stored_password(&f).await;
    f.delete(GTR, "", "old").await;
    f.until(GTR, "", "old", |it| it.is_none()).await;
    replicate(&f, "new", &spec).await;
    settle().await;
    let api = f.person("carol").await.api(&f.resource(&before).await);
    let refusal = api.delete("solar-b", "password", &DeleteParams::default()).await.unwrap_err().to_string();
    assert!(refusal.contains("protected by GlobalTenantResource new"), "{refusal}");
    assert_eq!(data(&stored_password(&f).await, "value"), data(&before, "value"));
}

#[tokio::test(start_paused = true)]
async fn a_replication_for_each_tenant_follows_no_namespace_to_another_tenant() {
    let f = Fixture::new().await;
    let items = format!("{CLAIM}, {NOTES}").replace("metadata: {", "metadata: {namespace: '{{tenant.name}}-b', ");
    f.merge(TENANT, "", "solar", "{metadata: {labels: {team: solar}}}").await;
    replicate(
        &f,
        "g",
        &format!("scope: Tenant\ntenantSelector: {{matchLabels: {{team: solar}}}}\n{}", block("", &items)),
    )
    .await;
    let (uid, _) = claim_state(&f).await.unwrap();
    f.namespace("solar-b", "wind").await;
    f.gone("solar-b", "notes").await;
    f.delete(GTR, "", "g").await;
    f.until(GTR, "", "g", |it| it.is_none()).await;
    assert_eq!(claim_state(&f).await, Some((uid, false)));
}

#[tokio::test(start_paused = true)]
async fn a_failure_in_one_tenant_delays_a_dependent_replication_only_there() {
    let f = Fixture::new().await;
    f.apply(&in_second_namespace(NOTES)).await;
    f.apply(&gtr("base", &block("", NOTES))).await;
    f.apply(&gtr("top", &format!("dependsOn: [{{name: base}}]\n{}", block("", &NOTES.replace("notes", "top"))))).await;
    f.there("wind-a", "top").await;
    settle().await;
    assert_eq!(f.find("ConfigMap", "solar-b", "top").await, None);
    f.delete("ConfigMap", "solar-b", "notes").await;
    settle().await;
    f.there("solar-b", "top").await;
}

#[tokio::test(start_paused = true)]
async fn a_permit_leaves_a_claim_whose_namespace_has_moved() {
    let f = Fixture::new().await;
    activate(&f, "", &in_second_namespace(&format!("{CLAIM}, {NOTES}"))).await;
    let (uid, _) = claim_state(&f).await.unwrap();
    f.namespace("solar-b", "wind").await;
    move_to(&f, "p", "{phase: Expired}").await;
    f.gone("solar-b", "notes").await;
    settle().await;
    assert_eq!(claim_state(&f).await, Some((uid, false)));
}

#[tokio::test(start_paused = true)]
async fn a_pending_permit_writes_nothing_into_a_namespace_that_has_moved() {
    let f = Fixture::new().await;
    template(&f, &format!("{{defaultDuration: 1h, resources: [{{targets: [{}]}}]}}", in_second_namespace(NOTES))).await;
    request(&f, "p", "").await;
    phase(&f, "p", "Requested").await;
    f.namespace("solar-b", "wind").await;
    settle().await;
    move_to(&f, "p", "{phase: Approved}").await;
    phase(&f, "p", "Failed").await;
    assert_eq!(f.find("ConfigMap", "solar-b", "notes").await, None);
}

#[tokio::test(start_paused = true)]
async fn an_expired_permit_waits_for_a_cordon_only_with_its_data() {
    let f = Fixture::new().await;
    activate(&f, "", &in_second_namespace(&format!("{CLAIM}, {NOTES}"))).await;
    let claim = claim_state(&f).await;
    f.merge(TENANT, "", "solar", "{spec: {cordoned: true}}").await;
    move_to(&f, "p", "{phase: Expired}").await;
    f.gone("solar-b", "notes").await;
    settle().await;
    assert_eq!(claim_state(&f).await, claim);
    f.merge(TENANT, "", "solar", "{spec: {cordoned: false}}").await;
    settle().await;
    settle().await;
    assert_eq!(claim_state(&f).await, None);
}

#[tokio::test(start_paused = true)]
async fn a_permit_does_not_heal_an_object_whose_condition_is_false() {
    let f = Fixture::new().await;
    activate(&f, "condition: 'object == null', protect: false", NOTES).await;
    f.merge("ConfigMap", "solar-a", "notes", "{data: {text: mine}}").await;
    settle().await;
    assert_eq!(data(&f.there("solar-a", "notes").await, "text"), Some("mine"));
}

#[tokio::test(start_paused = true)]
async fn a_permit_restores_the_value_that_it_displaced() {
    let f = Fixture::new().await;
    f.apply(&in_second_namespace(NOTES)).await;
    activate(&f, "creation: Merge, force: true", &in_second_namespace(&NOTES.replace("first", "second"))).await;
    assert_eq!(data(&f.there("solar-b", "notes").await, "text"), Some("second"));
    move_to(&f, "p", "{phase: Expired}").await;
    settle().await;
    let after = f.there("solar-b", "notes").await;
    assert_eq!(data(&after, "text"), Some("first"));
    assert!(!object::json::to_string(&after).contains("displaced"));
}

#[tokio::test(start_paused = true)]
async fn a_permit_restores_a_selector_as_a_whole_even_after_healing() {
    let service = |selector: &str| {
        format!(
            "{{apiVersion: v1, kind: Service, metadata: {{name: web, namespace: solar-b}}, spec: {{ports: [{{port: 80}}], selector: {{{selector}}}}}}}"
        )
    };
    for selector in ["role: maintenance", "app: none, paused: all"] {
        let f = Fixture::new().await;
        let before = f.apply(&service("app: web")).await;
        activate(&f, "creation: Merge, force: true, protect: false", &service(selector)).await;
        f.merge("Service", "solar-b", "web", "{spec: {selector: {zone: a}}}").await;
        settle().await;
        move_to(&f, "p", "{phase: Expired}").await;
        settle().await;
        let after = f.find("Service", "solar-b", "web").await.unwrap();
        assert_eq!(after.at(&["spec", "selector"]), before.at(&["spec", "selector"]), "{selector}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_replication_spares_its_namespace_while_it_wants_or_keeps_an_object_there() {
    let namespace = "{rawItems: [{apiVersion: v1, kind: Namespace, metadata: {name: own}}]}";
    let notes = |policy| {
        format!("{{policy: {{{policy}}}, rawItems: [{}]}}", NOTES.replace("name: notes", "name: notes, namespace: own"))
    };
    for (policy, is_deleted) in [("", false), ("deletion: Orphan", false), ("deletion: Orphan", true)] {
        let f = Fixture::new().await;
        replicate(&f, "g", &format!("scope: None\nresources: [{}, {namespace}]", notes(policy))).await;
        assert!(f.find("ConfigMap", "own", "notes").await.is_some());
        if is_deleted {
            f.delete(GTR, "", "g").await;
            f.until(GTR, "", "g", |it| it.is_none()).await;
        } else {
            f.apply(&gtr("g", &format!("scope: None\nresources: [{}]", notes(policy)))).await;
            f.until(GTR, "", "g", |it| it.is_some_and(|it| object::json::to_string(it).contains("InUse"))).await;
        }
        settle().await;
        assert_eq!(f.find("Namespace", "", "own").await.unwrap().meta_str("deletionTimestamp"), "", "{policy}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_tenant_is_held_while_its_namespaces_have_the_data_of_others() {
    for other in [format!("{{rawItems: [{CLAIM}]}}"), password("")] {
        let f = Fixture::new().await;
        let tenant = "{apiVersion: capsule.clastix.io/v1beta2, kind: Tenant, metadata: {name: tide}, spec: {owners: [{kind: User, name: tide}]}}";
        replicate(&f, "tenants", &format!("scope: None\n{}", block("protect: false", tenant))).await;
        settle().await;
        let namespace =
            "{apiVersion: v1, kind: Namespace, metadata: {name: tide-a, labels: {capsule.clastix.io/tenant: tide}}}";
        let created = f.apply_as(&f.client.acting_as("admin", &["system:masters"]), namespace).await.unwrap();
        assert!(created.at(&["metadata", "ownerReferences"]).is_some());
        settle().await;
        replicate(&f, "data", &format!("resources: [{other}]")).await;
        f.apply(&gtr("tenants", &format!("scope: None\n{}", block("protect: false", "")))).await;
        f.until(GTR, "", "tenants", |it| it.is_some_and(|it| object::json::to_string(it).contains("InUse"))).await;
        assert_eq!(f.find(TENANT, "", "tide").await.unwrap().meta_str("deletionTimestamp"), "", "{other}");
    }
}

const KEEP: &str = "{metadata: {annotations: {prune.stanchion.dev/keep: 'true'}}}";
const VOLUME: &str = "PersistentVolume";

async fn is_intact(f: &Fixture, kind: &str, namespace: &str, name: &str) -> bool {
    f.find(kind, namespace, name).await.is_some_and(|object| !runtime::status::is_deleted(&object))
}

/// Returns the volume `disk` and the claim `default/data`, which name each other.
fn bound_pair(reclaim_policy: &str) -> (String, String) {
    let volume = format!(
        "{{apiVersion: v1, kind: PersistentVolume, metadata: {{name: disk}}, spec: {{capacity: {{storage: 1Gi}}, \
         accessModes: [ReadWriteOnce], persistentVolumeReclaimPolicy: {reclaim_policy}, \
         csi: {{driver: x.example, volumeHandle: disk}}, claimRef: {{namespace: default, name: data}}}}}}"
    );
    (volume, CLAIM.replace("spec: {", "spec: {volumeName: disk, "))
}

#[tokio::test(start_paused = true)]
async fn a_tenant_stays_with_a_namespace_that_is_marked_or_managed() {
    for (metadata, stays) in [
        ("annotations: {prune.stanchion.dev/keep: 'true'}, labels: {", true),
        ("labels: {app.oam.dev/name: other, app.oam.dev/namespace: default, ", true),
        ("labels: {", false),
    ] {
        let f = Fixture::new().await;
        let tenant = "{apiVersion: capsule.clastix.io/v1beta2, kind: Tenant, metadata: {name: tide}, spec: {owners: [{kind: User, name: tide}]}}";
        replicate(&f, "g", &format!("scope: None\n{}", block("protect: false", tenant))).await;
        settle().await;
        let metadata = format!("{{name: tide-a, {metadata}capsule.clastix.io/tenant: tide}}}}");
        let namespace = format!("{{apiVersion: v1, kind: Namespace, metadata: {metadata}}}");
        f.apply_as(&f.client.acting_as("admin", &["system:masters"]), &namespace).await.unwrap();
        settle().await;
        f.delete(GTR, "", "g").await;
        settle().await;
        assert_eq!(is_intact(&f, TENANT, "", "tide").await, stays, "{metadata}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_claim_stays_if_its_kept_volume_would_be_reclaimed() {
    let never = "{name: gc, type: garbage-collect, properties: {rules: [{selector: {resourceTypes: [PersistentVolume]}, strategy: never}]}}";
    for (reclaim_policy, is_declared) in [("Delete", false), ("Delete", true), ("Retain", false), ("Retain", true)] {
        let f = Fixture::new().await;
        let (volume, claim) = bound_pair(reclaim_policy);
        if is_declared {
            deploy(&f, &format!("{volume}, {claim}"), never).await;
        } else {
            f.apply(&volume).await;
            f.merge(VOLUME, "", "disk", KEEP).await;
            deploy(&f, &claim, "").await;
        }
        f.delete(APPLICATION, "default", "app").await;
        settle().await;
        let stays = is_intact(&f, "PersistentVolumeClaim", "default", "data").await;
        assert_eq!(stays, reclaim_policy == "Delete", "{reclaim_policy} {is_declared}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_volume_stays_with_its_kept_claim() {
    for is_kept in [true, false] {
        let f = Fixture::new().await;
        let (volume, claim) = bound_pair("Retain");
        deploy(&f, &format!("{volume}, {claim}"), "").await;
        let bound = client::Patch::Merge(object::yaml::parse(b"status: {phase: Bound}").unwrap());
        let volumes = f.client.api(&client::resources::PERSISTENT_VOLUMES);
        volumes.patch("", "disk", &bound, &client::PatchParams::status()).await.unwrap();
        if is_kept {
            f.merge("PersistentVolumeClaim", "default", "data", KEEP).await;
        }
        f.delete(APPLICATION, "default", "app").await;
        settle().await;
        assert_eq!(is_intact(&f, VOLUME, "", "disk").await, is_kept);
    }
}

#[tokio::test(start_paused = true)]
async fn a_namespace_stays_with_the_claims_of_the_statefulset_of_a_marked_parent() {
    let database = format!(
        "{{apiVersion: apps/v1, kind: StatefulSet, metadata: {{name: db, namespace: own}}, \
         spec: {{replicas: 0, selector: {{matchLabels: {{a: b}}}}, volumeClaimTemplates: [{CLAIM}], \
         template: {{metadata: {{labels: {{a: b}}}}, spec: {{containers: [{{name: db, image: db}}]}}}}}}}}"
    );
    for (kind, namespace, is_marked) in [(GTR, "", true), (APPLICATION, "default", true), (GTR, "", false)] {
        let f = Fixture::new().await;
        let own = block("", "{apiVersion: v1, kind: Namespace, metadata: {name: own}}");
        replicate(&f, "g", &format!("scope: None\n{own}")).await;
        f.apply(&CLAIM.replace("name: data", "name: data-db-0, namespace: own")).await;
        match kind {
            GTR => replicate(&f, "app", &format!("scope: None\n{}", block("", &database))).await,
            _ => deploy(&f, &database, "").await,
        }
        if is_marked {
            f.merge(kind, namespace, "app", KEEP).await;
        }
        f.delete(GTR, "", "g").await;
        settle().await;
        assert_eq!(is_intact(&f, "Namespace", "", "own").await, is_marked, "{kind}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_kept_claim_is_not_recreated() {
    let policy = "{name: update, type: resource-update, properties: {rules: [{selector: {resourceTypes: [PersistentVolumeClaim]}, \
                  strategy: {recreateFields: [spec.accessModes]}}]}}";
    for (kind, namespace, name) in [("PersistentVolumeClaim", "solar-b", "data"), (APPLICATION, "default", "app")] {
        let f = Fixture::new().await;
        let claim = in_second_namespace(CLAIM);
        deploy(&f, &claim, policy).await;
        let before = claim_state(&f).await;
        f.merge(kind, namespace, name, KEEP).await;
        let changed = claim.replace("ReadWriteOnce", "ReadWriteMany");
        let component = format!("{{name: db, type: k8s-objects, properties: {{objects: [{changed}]}}}}");
        f.merge(APPLICATION, "default", "app", &format!("{{spec: {{components: [{component}]}}}}")).await;
        let has_failed = |application: &Value| object::json::to_string(application).contains("failed to recreate");
        f.until(APPLICATION, "default", "app", |application| application.is_some_and(has_failed)).await;
        assert_eq!(claim_state(&f).await, before, "{kind}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_subject_leaves_a_binding_whose_role_a_replication_has_taken_over() {
    const BINDING: &str = "rbac.authorization.k8s.io/v1/RoleBinding";
    let f = Fixture::new().await;
    let binding = |user: &str, group: &str| {
        format!(
            "{{apiVersion: rbac.authorization.k8s.io/v1, kind: RoleBinding, metadata: {{name: team}},
              roleRef: {{{group} kind: ClusterRole, name: view}}, subjects: [{{kind: User, name: {user}}}]}}"
        )
    };
    f.apply(&in_second_namespace(&binding("member", "apiGroup: rbac.authorization.k8s.io,"))).await;
    let block = format!("{{policy: {{creation: Merge, force: true}}, rawItems: [{}]}}", binding("guest", ""));
    replicate(&f, "g", &format!("resources: [{block}]")).await;
    f.delete(GTR, "", "g").await;
    f.until(GTR, "", "g", |it| it.is_none()).await;
    let released = f.find(BINDING, "solar-b", "team").await.unwrap();
    assert!(!object::json::to_string(&released).contains("guest"));
}

/// Returns a client whose requests for one PersistentVolume are sent as a user without permissions.
fn without_volumes(client: Client) -> Client {
    test_kit::intercept(&client, |inner, mut request| async move {
        if request.uri().path().starts_with("/api/v1/persistentvolumes/") {
            request.headers_mut().insert("impersonate-user", "nobody".parse().unwrap());
        }
        inner.send(request).await
    })
}

#[tokio::test(start_paused = true)]
async fn a_claim_stays_if_the_manager_is_forbidden_to_read_its_volume() {
    for (kind, namespace) in [(APPLICATION, "default"), (GTR, "")] {
        let f = Fixture::with(manager::Admission::default(), without_volumes).await;
        let (volume, claim) = bound_pair("Delete");
        f.apply(&volume).await;
        f.merge(VOLUME, "", "disk", KEEP).await;
        let claim = claim.replace("name: data", "name: data, namespace: default");
        match kind {
            GTR => replicate(&f, "app", &format!("scope: None\n{}", block("", &claim))).await,
            _ => deploy(&f, &claim, "").await,
        }
        f.delete(kind, namespace, "app").await;
        f.until(kind, namespace, "app", |it| it.is_none()).await;
        assert!(is_intact(&f, "PersistentVolumeClaim", "default", "data").await, "{kind}");
    }
}

#[tokio::test(start_paused = true)]
async fn the_missing_permissions_of_a_user_do_not_keep_an_object_in_a_preview() {
    let f = Fixture::new().await;
    let user = f.client.acting_as("nobody", &["system:authenticated"]);
    let claim = object::yaml::parse(in_second_namespace(&bound_pair("Delete").1).as_bytes()).unwrap();
    for object in [claim, f.find("Namespace", "", "solar-b").await.unwrap()] {
        let key = keeper::Identity::of(&object).unwrap().object();
        for (is_preview, expected) in [(false, Contents::Forbidden), (true, Contents::Nothing)] {
            let contents = read_contents(&user, &key, &object, &Rules::default(), &|_| false, is_preview).await;
            assert_eq!(contents.unwrap(), expected, "{key}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_permit_leaves_an_adopted_object_that_its_owner_has_created_again() {
    let f = Fixture::new().await;
    let notes = in_second_namespace(NOTES);
    f.apply(&notes).await;
    activate(&f, "creation: Merge, force: true, protect: false", &notes.replace("first", "second")).await;
    f.delete("ConfigMap", "solar-b", "notes").await;
    settle().await;
    f.apply(&notes).await;
    f.until("ConfigMap", "solar-b", "notes", |it| it.is_some_and(|it| data(it, "text") == Some("second"))).await;
    move_to(&f, "p", "{phase: Expired}").await;
    settle().await;
    assert_eq!(data(&f.there("solar-b", "notes").await, "text"), Some("first"));
}

#[tokio::test(start_paused = true)]
async fn a_generated_password_stays_with_any_kind_of_data_that_remains() {
    let listed = "{apiVersion: v1, kind: LimitRange, metadata: {name: db, namespace: solar-b}}".to_owned();
    for object in [listed, bound_pair("Retain").0] {
        for (deletion, leaves_earlier) in [("Orphan", false), ("Orphan", true), ("Remove", false)] {
            let rules = Rules { data_kinds: vec!["LimitRange".to_owned()], ..Rules::default() };
            let f = Fixture::with(manager::Admission::default().with_prune_rules(rules), |client| client).await;
            let password = password("").replace("name: password}", "name: password, namespace: solar-b}");
            let storage = format!("{{policy: {{deletion: {deletion}}}, rawItems: [{object}]}}");
            replicate(&f, "g", &format!("scope: None\nresources: [{storage}, {password}]")).await;
            if leaves_earlier {
                replicate(&f, "g", &format!("scope: None\nresources: [{password}]")).await;
            }
            f.delete(GTR, "", "g").await;
            settle().await;
            let stays = f.find("Secret", "solar-b", "password").await.is_some();
            assert_eq!(stays, deletion == "Orphan", "{storage} {leaves_earlier}");
        }
    }
}

const MARKED_SECRET: &str =
    "{apiVersion: v1, kind: Secret, metadata: {name: key, annotations: {prune.stanchion.dev/keep: 'true'}}}";

#[tokio::test(start_paused = true)]
async fn a_marked_secret_outlives_its_parent_but_not_a_move_to_another_tenant() {
    let f = Fixture::new().await;
    deploy(&f, MARKED_SECRET, "").await;
    delete_application(&f).await;
    assert!(is_intact(&f, "Secret", "default", "key").await);

    f.merge(TENANT, "", "solar", "{metadata: {labels: {team: solar}}}").await;
    replicate(&f, "g", &format!("tenantSelector: {{matchLabels: {{team: solar}}}}\n{}", block("", MARKED_SECRET)))
        .await;
    let secret = f.until("Secret", "solar-b", "key", |it| it.is_some()).await;
    assert_eq!(secret.at(&["metadata", "ownerReferences"]), None);
    f.namespace("solar-b", "wind").await;
    f.until("Secret", "solar-b", "key", |it| it.is_none()).await;
    f.delete(GTR, "", "g").await;
    f.until(GTR, "", "g", |it| it.is_none()).await;
    assert!(is_intact(&f, "Secret", "solar-a", "key").await);
}

#[tokio::test(start_paused = true)]
async fn the_copies_of_a_marked_secret_are_withdrawn() {
    let f = Fixture::new().await;
    f.apply(&MARKED_SECRET.replace("name: key", "name: key, namespace: default")).await;
    replicate(
        &f,
        "g",
        "resources: [{namespacedItems: [{apiVersion: v1, kind: Secret, namespace: default, name: key}]}]",
    )
    .await;
    f.until("Secret", "solar-b", "key", |it| it.is_some()).await;
    f.delete(GTR, "", "g").await;
    f.until("Secret", "solar-b", "key", |it| it.is_none()).await;
}

#[tokio::test(start_paused = true)]
async fn an_orphaning_deletion_is_rejected_if_the_replication_would_not_honor_it() {
    for (semantics, policy, is_accepted) in
        [(Semantics::V0_4, "", true), (Semantics::V0_5, "", false), (Semantics::V0_5, "deletion: Orphan", true)]
    {
        let f = Fixture::with_semantics(semantics).await;
        replicate(&f, "g", &block(policy, CLAIM)).await;
        let params = client::DeleteParams { propagation: Some(client::Propagation::Orphan), ..Default::default() };
        let response = f.client.api(&tenancy::api::GLOBAL_TENANT_RESOURCES).delete("", "g", &params).await;
        assert_eq!(response.is_ok(), is_accepted, "{response:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn an_orphaning_deletion_is_rejected_while_data_is_held() {
    let f = Fixture::with_semantics(Semantics::V0_5).await;
    replicate(&f, "g", &block("", CLAIM)).await;
    f.merge(GTR, "", "g", "{metadata: {annotations: {prune.stanchion.dev/confirm: 'true'}}, spec: {resources: []}}")
        .await;
    settle().await;
    let params = client::DeleteParams { propagation: Some(client::Propagation::Orphan), ..Default::default() };
    let response = f.client.api(&tenancy::api::GLOBAL_TENANT_RESOURCES).delete("", "g", &params).await;
    assert!(response.unwrap_err().to_string().contains("release the held objects"));
}

#[tokio::test(start_paused = true)]
async fn a_held_claim_that_is_marked_to_be_kept_is_orphaned_before_the_next_resync() {
    let f = Fixture::new().await;
    replicate(&f, "g", &format!("resyncPeriod: 24h\n{}", block("protect: false", CLAIM))).await;
    let edit = "{metadata: {annotations: {prune.stanchion.dev/confirm: 'true'}}, spec: {tenantSelector: {matchLabels: {a: b}}}}";
    f.merge(GTR, "", "g", edit).await;
    for (annotations, is_managed) in [("a: b", true), ("prune.stanchion.dev/keep: 'true'", false)] {
        f.merge("PersistentVolumeClaim", "solar-b", "data", &format!("metadata: {{annotations: {{{annotations}}}}}"))
            .await;
        settle().await;
        let claim = f.find("PersistentVolumeClaim", "solar-b", "data").await.unwrap();
        assert_eq!(claim.label("projectcapsule.dev/managed-by").is_some(), is_managed);
    }
}

#[tokio::test(start_paused = true)]
async fn an_application_reports_what_it_leaves_in_another_tenant() {
    let f = Fixture::new().await;
    f.namespace("solar-b", "wind").await;
    let administrator = f.client.acting_as("admin", &["system:masters"]);
    let [notes, other] = [NOTES, &NOTES.replace("notes", "other")].map(in_second_namespace);
    for (objects, is_reported) in
        [(format!("{notes}, {other}"), false), (other.clone(), true), (format!("{other}, {NOTES}"), false)]
    {
        let application = format!(
            "{{apiVersion: core.oam.dev/v1beta1, kind: Application, metadata: {{name: a, namespace: solar-a}},
              spec: {{components: [{{name: a, type: k8s-objects, properties: {{objects: [{objects}]}}}}]}}}}"
        );
        f.apply_as(&administrator, &application).await.unwrap();
        settle().await;
        let stored = object::json::to_string(&f.find(APPLICATION, "solar-a", "a").await.unwrap());
        assert_eq!(stored.contains("until you delete them: ConfigMap solar-b/notes"), is_reported, "{stored}");
    }
    f.delete(APPLICATION, "solar-a", "a").await;
    settle().await;
    assert_eq!(crate::restores::events(&f, "solar-a", "Orphaned").await, 2);
}
