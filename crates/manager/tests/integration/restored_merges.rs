//! Access that a replication has merged into the object of someone else, and that a backup brings back without its declaration.

use client::Patch;
use client::resources::NAMESPACES;
use keeper::Naming;
use keeper::internal::applied_keys_of;
use keeper::tracking::{APPLICATION, MANAGED_BY};
use object::{Value, yaml};

use crate::common::{Fixture, GTR, gtr};
use crate::late_restores::outwait;
use crate::permit_endings::{activate_globally, global_template};
use crate::removals::{replicate, settle};
use crate::replications::block;
use crate::restores::{restore, restore_with_managers};
use crate::several_parents::{APPLICATION as APPLICATION_KIND, application};

const TENANT: &str = "capsule.clastix.io/v1beta2/Tenant";
const NAMESPACE: &str = "v1/Namespace";
const ROLE: &str = "rbac.authorization.k8s.io/v1/ClusterRole";
const NOTES: &str = "{apiVersion: v1, kind: ConfigMap, metadata: {name: notes, namespace: default}}";

/// The state of the granting replication in the new cluster.
#[derive(Clone, Copy, Debug, PartialEq)]
enum Granter {
    Unchanged,
    Edited,
    Missing,
}

fn merging(item: &str) -> String {
    format!("scope: None\n{}", block("creation: Merge", item))
}

/// Merges some fields into a cluster-scoped object, restores it in another cluster, and returns what becomes of it.
/// If it `is_shared`, a second replication creates it, and manages it in both clusters.
async fn restored(kind: &str, [own, metadata, merged]: [&str; 3], granter: Granter, is_shared: bool) -> Value {
    let (version, name) = kind.rsplit_once('/').unwrap();
    let object =
        |metadata, body| format!("{{apiVersion: {version}, kind: {name}, metadata: {{name: x, {metadata}}}, {body}}}");
    let (grant, note) = (merging(&object(metadata, merged)), merging(&object("annotations: {note: a}", own)));
    let (old, new) = (Fixture::new().await, Fixture::new().await);
    match is_shared {
        true => replicate(&old, "note", &note).await,
        false => _ = old.apply(&object("", own)).await,
    }
    replicate(&old, "grant", &grant).await;
    settle().await;
    let saved = old.find(kind, "", "x").await.unwrap();
    match kind {
        NAMESPACE => _ = restore(&new, &saved).await,
        _ => restore_with_managers(&new, &saved).await,
    }
    if is_shared {
        replicate(&new, "note", &note).await;
    }
    if granter != Granter::Missing {
        new.apply(&gtr("grant", &if granter == Granter::Edited { merging(NOTES) } else { grant })).await;
        new.ready(GTR, "", "grant", "True", "").await;
    }
    outwait().await;
    let result = new.find(kind, "", "x").await.unwrap();
    assert_eq!(result.annotation("note").is_some(), is_shared);
    result
}

fn cases() -> impl Iterator<Item = (Granter, bool)> {
    [Granter::Unchanged, Granter::Edited, Granter::Missing].into_iter().flat_map(|it| [(it, false), (it, true)])
}

#[tokio::test(start_paused = true)]
async fn a_tenant_loses_undeclared_grants_but_no_limits() {
    let own = "spec: {owners: [{kind: User, name: carol}]}";
    let merged = "spec: {nodeSelector: {pool: a},
        additionalRoleBindings: [{clusterRoleName: admin, subjects: [{kind: User, name: guest}]}]}";
    for (granter, is_shared) in cases() {
        let tenant = restored(TENANT, [own, "", merged], granter, is_shared).await;
        let has = ["additionalRoleBindings", "nodeSelector"].map(|field| tenant.at(&["spec", field]).is_some());
        assert_eq!(has, [granter == Granter::Unchanged, true], "{granter:?} {is_shared}");
        assert_eq!(tenant.at(&["spec", "owners"]).unwrap().as_array().unwrap().len(), 1);
    }
}

#[tokio::test(start_paused = true)]
async fn a_role_loses_undeclared_rules() {
    let rules = "rules: [{apiGroups: [''], resources: [secrets], verbs: [get]}]";
    for (granter, is_shared) in cases() {
        let role = restored(ROLE, ["", "", rules], granter, is_shared).await;
        let count = role.get("rules").and_then(Value::as_array).unwrap_or_default().len();
        assert_eq!(count, usize::from(granter == Granter::Unchanged), "{granter:?} {is_shared}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_namespace_loses_undeclared_privileges_but_no_limits() {
    let key = "pod-security.kubernetes.io/enforce";
    let labels = format!("labels: {{{key}: privileged, isolated: 'yes'}}");
    for (granter, is_shared) in cases() {
        let namespace = restored(NAMESPACE, ["", &labels, ""], granter, is_shared).await;
        let has = [key, "isolated"].map(|key| namespace.label(key).is_some());
        assert_eq!(has, [granter == Granter::Unchanged, true], "{granter:?} {is_shared}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_replication_changes_and_removes_only_its_own_labels_in_a_restored_namespace() {
    let (old, new) = (Fixture::new().await, Fixture::new().await);
    let namespace =
        |labels| format!("{{apiVersion: v1, kind: Namespace, metadata: {{name: x, labels: {{{labels}}}}}}}");
    old.apply(&namespace("common: a")).await;
    let spec = merging(&namespace("common: a, changed: a, dropped: a"));
    replicate(&old, "g", &spec).await;
    restore(&new, &old.find(NAMESPACE, "", "x").await.unwrap()).await;
    replicate(&new, "g", &spec).await;
    replicate(&new, "g", &merging(&namespace("changed: b"))).await;
    let result = new.find(NAMESPACE, "", "x").await.unwrap();
    assert_eq!(["common", "changed", "dropped"].map(|key| result.label(key)), [Some("a"), Some("b"), None]);
}

#[tokio::test(start_paused = true)]
async fn an_owner_cannot_make_a_replication_remove_a_label_of_her_namespace() {
    let f = Fixture::new().await;
    replicate(&f, "g", &merging(NOTES)).await;
    f.merge(NAMESPACE, "", "solar-a", "{metadata: {labels: {isolated: 'yes'}}}").await;
    let manager = Naming::Replication { namespace: "Cluster".into(), name: "g".into() }.manager("", "None", 0);
    let record = applied_keys_of(&manager);
    let forged = format!(
        "metadata: {{annotations: {{{record}: '{{}}'}}, managedFields: [{{manager: '{manager}', operation: Apply, apiVersion: v1,
            fieldsType: FieldsV1, fieldsV1: {{'f:metadata': {{'f:labels': {{'f:isolated': {{}}, 'f:{MANAGED_BY}': {{}}}}}}}}}}]}}"
    );
    let api = f.client.acting_as("solar-owner", &["projectcapsule.dev"]).api(&NAMESPACES);
    for patch in [format!("metadata: {{labels: {{{MANAGED_BY}: replications}}}}"), forged] {
        let patch = Patch::Merge(yaml::parse(patch.as_bytes()).unwrap());
        api.patch("", "solar-a", &patch, &Default::default()).await.unwrap();
    }
    outwait().await;
    let result = f.find(NAMESPACE, "", "solar-a").await.unwrap();
    assert_eq!((result.label("isolated"), result.annotation(&record)), (Some("yes"), None));
}

#[tokio::test(start_paused = true)]
async fn a_restore_does_not_hand_an_orphaned_namespace_to_another_replication() {
    let (old, new) = (Fixture::new().await, Fixture::new().await);
    let namespace =
        |label| format!("{{apiVersion: v1, kind: Namespace, metadata: {{name: x, labels: {{{label}: a}}}}}}");
    replicate(&old, "creator", &format!("scope: None\n{}", block("deletion: Orphan", &namespace("own")))).await;
    replicate(&old, "merger", &merging(&namespace("merged"))).await;
    restore(&new, &old.find(NAMESPACE, "", "x").await.unwrap()).await;
    replicate(&new, "creator", &merging(NOTES)).await;
    replicate(&new, "merger", &merging(&namespace("merged"))).await;
    outwait().await;
    new.delete(GTR, "", "merger").await;
    new.until(GTR, "", "merger", |it| it.is_none()).await;
    let result = new.find(NAMESPACE, "", "x").await.unwrap();
    assert_eq!((result.label("own"), result.meta_str("deletionTimestamp")), (Some("a"), ""));
}

#[tokio::test(start_paused = true)]
async fn a_permit_ends_in_a_restored_namespace_that_a_replication_manages() {
    let (old, new) = (Fixture::new().await, Fixture::new().await);
    let namespace =
        |label| format!("{{apiVersion: v1, kind: Namespace, metadata: {{name: x, labels: {{{label}: a}}}}}}");
    let spec =
        merging(&namespace("app.kubernetes.io/managed-by: platform, lasting")).replace("Merge", "Merge, force: true");
    replicate(&old, "g", &spec).await;
    activate_globally(&old, &namespace("temporary")).await;
    global_template(&new, &namespace("temporary")).await;
    assert_eq!(restore(&new, &old.find(NAMESPACE, "", "x").await.unwrap()).await.label("temporary"), Some("a"));
    replicate(&new, "g", &spec).await;
    outwait().await;
    let result = new.find(NAMESPACE, "", "x").await.unwrap();
    assert_eq!(["lasting", "temporary", APPLICATION].map(|key| result.label(key)), [Some("a"), None, Some("platform")]);
}

#[tokio::test(start_paused = true)]
async fn a_restored_replication_waits_for_an_object_that_it_has_only_merged_into() {
    let (old, new) = (Fixture::new().await, Fixture::new().await);
    for kind in [TENANT, NAMESPACE, ROLE] {
        let (version, name) = kind.rsplit_once('/').unwrap();
        let object =
            |label| format!("{{apiVersion: {version}, kind: {name}, metadata: {{name: x, labels: {{{label}: a}}}}}}");
        let parent = name.to_lowercase();
        old.apply(&object("own")).await;
        replicate(&old, &parent, &merging(&object("merged"))).await;
        restore(&new, &old.find(GTR, "", &parent).await.unwrap()).await;
        new.ready(GTR, "", &parent, "False", "").await;
        assert_eq!(new.find(kind, "", "x").await, None);
        restore(&new, &old.find(kind, "", "x").await.unwrap()).await;
        new.ready(GTR, "", &parent, "True", "").await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_restored_application_waits_for_a_tenant_and_for_the_objects_of_others() {
    let take_over = "{name: p, type: take-over, properties: {rules: [{selector: {resourceNames: [x]}}]}}";
    for (kind, exists, policy) in [(TENANT, false, ""), (ROLE, true, ""), (ROLE, true, take_over)] {
        let (old, new) = (Fixture::new().await, Fixture::new().await);
        let (version, name) = kind.rsplit_once('/').unwrap();
        let object = format!("{{apiVersion: {version}, kind: {name}, metadata: {{name: x}}}}");
        if exists {
            old.apply(&object).await;
        }
        let policies = format!("spec: {{policies: [{policy}], ");
        old.apply(&application("default", "app", &object).replacen("spec: {", &policies, 1)).await;
        settle().await;
        restore(&new, &old.find(APPLICATION_KIND, "default", "app").await.unwrap()).await;
        settle().await;
        assert_eq!(new.find(kind, "", "x").await, None, "{kind} {policy}");
        outwait().await;
        assert!(new.find(kind, "", "x").await.is_some(), "{kind} {policy}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_restored_parent_leaves_a_namespace_or_a_custom_resource_to_the_backup_tool() {
    let owner = "capsule.clastix.io/v1beta2/TenantOwner";
    for (kind, spec) in [(NAMESPACE, ""), (owner, "kind: User, name: carol")] {
        let (version, name) = kind.rsplit_once('/').unwrap();
        let object = format!("{{apiVersion: {version}, kind: {name}, metadata: {{name: x}}, spec: {{{spec}}}}}");
        let replication = gtr("g", &format!("scope: None\n{}", block("protect: false", &object)));
        for (parent, namespace, manifest) in
            [(GTR, "", replication), (APPLICATION_KIND, "default", application("default", "g", &object))]
        {
            let (old, new) = (Fixture::new().await, Fixture::new().await);
            old.apply(&manifest).await;
            settle().await;
            old.merge(kind, "", "x", "metadata: {annotations: {external-name: saved}}").await;
            restore(&new, &old.find(parent, namespace, "g").await.unwrap()).await;
            settle().await;
            restore_with_managers(&new, &old.find(kind, "", "x").await.unwrap()).await;
            outwait().await;
            new.until(parent, namespace, "g", |it| it.is_some_and(runtime::status::is_ready)).await;
            assert_eq!(new.find(kind, "", "x").await.unwrap().annotation("external-name"), Some("saved"));
        }
    }
}
