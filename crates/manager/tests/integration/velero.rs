//! Restores that depend on Velero's order, or on what its Restore says.

use client::resources::{ROLE_BINDINGS, SECRETS};
use client::{Client, Error, Patch};
use object::{Value, yaml};

use crate::common::{Fixture, GTR};
use crate::late_restores::outwait;
use crate::removals::{replicate, settle};
use crate::replications::{CLAIM, binding, block};
use crate::restores::{as_restored, restore};
use crate::several_parents::{APPLICATION, SECRET, deploy};

/// Creates a Restore, and returns Velero's client.
async fn start(f: &Fixture, name: &str, fields: &str) -> Client {
    f.apply(
        "{apiVersion: apiextensions.k8s.io/v1, kind: CustomResourceDefinition, metadata: {name: restores.velero.io},
          spec: {group: velero.io, scope: Namespaced, names: {plural: restores, kind: Restore}, versions: [{name: v1, served: true,
            storage: true, schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}}]}}",
    )
    .await;
    let metadata = format!("{{name: {name}, namespace: default}}");
    f.apply(&format!("{{apiVersion: velero.io/v1, kind: Restore, metadata: {metadata}, {fields}}}")).await;
    f.client.acting_as("velero", &["system:masters"])
}

fn secret_of_solar(name: &str, restore: &str) -> Value {
    let metadata = format!("{name}, labels: {{capsule.clastix.io/tenant: solar, velero.io/restore-name: {restore}}}");
    yaml::parse(SECRET.replace("password", &metadata).as_bytes()).unwrap()
}

/// Returns an object as the Restore `r` writes it.
fn labelled(saved: Option<Value>) -> Value {
    let mut object = as_restored(&saved.unwrap());
    object.set_at(&["metadata", "labels", "velero.io/restore-name"], "r".into());
    object
}

fn is_accepted(response: Result<Value, Error>) -> bool {
    response.inspect_err(|error| assert!(error.to_string().contains("made for tenant"), "{error}")).is_ok()
}

#[tokio::test(start_paused = true)]
async fn another_tenant_gets_a_clone_but_nothing_under_a_reused_name() {
    let f = Fixture::new().await;
    f.apply(&SECRET.replace("password", "own, namespace: wind-a")).await;
    let (long, shortened) = ("n".repeat(70), "n".repeat(57) + "0a1b2c");
    for (name, label, fields, expected) in [
        ("plain", "plain", "spec: {}", false),
        (&long, &shortened, "spec: {}", false),
        ("other", "other", "spec: {namespaceMapping: {solar-a: wind-b, wind-a: wind-a}}", false),
        ("clone", "clone", "spec: {namespaceMapping: {solar-a: wind-a}}", true),
        ("ended", "ended", "status: {completionTimestamp: '2026-01-01T00:00:00Z'}", true),
    ] {
        let api = start(&f, name, fields).await.api(&SECRETS);
        assert_eq!(is_accepted(api.create("wind-a", &secret_of_solar(name, label)).await), expected, "{name}");
        let update = Patch::Merge(secret_of_solar("own", label));
        assert_eq!(is_accepted(api.patch("wind-a", "own", &update, &Default::default()).await), expected, "{name}");
    }
}

#[tokio::test(start_paused = true)]
async fn the_binding_of_a_tenant_is_not_restored_outside_tenants() {
    let f = Fixture::new().await;
    f.apply("{apiVersion: v1, kind: Namespace, metadata: {name: drill}}").await;
    let api = start(&f, "r", "spec: {namespaceMapping: {solar-a: drill, default: drill}}").await.api(&ROLE_BINDINGS);
    for (source, expected) in [("solar-a", false), ("default", true)] {
        let mut saved = labelled(Some(f.apply(&binding(&format!("team, namespace: {source}"), &["carol"])).await));
        saved.remove_at(&["metadata", "namespace"]);
        assert_eq!(is_accepted(api.create("drill", &saved).await), expected, "{source}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_namespace_has_the_capacity_of_its_pool_claim_until_that_is_overdue() {
    let pool = "{apiVersion: capsule.clastix.io/v1beta2, kind: ResourcePool, metadata: {name: p}, spec: {config: {defaultsZero: true},
        selectors: [{matchLabels: {kubernetes.io/metadata.name: shop}}], quota: {hard: {requests.storage: 9Gi}}}}";
    let claim =
        "{apiVersion: capsule.clastix.io/v1beta2, kind: ResourcePoolClaim, metadata: {name: c, namespace: shop},
        spec: {pool: p, claim: {requests.storage: 4Gi}}}";
    let old = Fixture::new().await;
    old.namespace("shop", "solar").await;
    old.apply(pool).await;
    let claim = old.apply(claim).await;
    settle().await;
    for (returns, expected) in [(true, "4Gi"), (false, "0")] {
        let new = Fixture::new().await;
        new.apply(pool).await;
        let limit = async || {
            let quota = new.find("ResourceQuota", "shop", "capsule-pool-p").await.unwrap();
            quota.str_at(&["spec", "hard", "requests.storage"]).unwrap().to_owned()
        };
        restore(&new, &old.find("Namespace", "", "shop").await.unwrap()).await;
        settle().await;
        assert_eq!(limit().await, "4Gi");
        if returns {
            restore(&new, &claim).await;
        }
        outwait().await;
        assert_eq!(limit().await, expected);
    }
}

#[tokio::test(start_paused = true)]
async fn a_parent_creates_no_empty_claim_until_its_failed_restore_is_deleted() {
    for (kind, namespace) in [(GTR, ""), (APPLICATION, "solar-b")] {
        let old = Fixture::new().await;
        match kind {
            GTR => replicate(&old, "g", &block("protect: false", &format!("{CLAIM}, {SECRET}"))).await,
            _ => deploy(&old, namespace, "g", &format!("{CLAIM}, {SECRET}")).await,
        }
        for (phase, waits) in [("Completed", false), ("PartiallyFailed", true)] {
            let new = Fixture::new().await;
            start(&new, "r", "status: {phase: InProgress}").await;
            let parent = restore(&new, &labelled(old.find(kind, namespace, "g").await)).await;
            let end = parent.meta_str("creationTimestamp");
            start(&new, "r", &format!("status: {{phase: {phase}, completionTimestamp: '{end}'}}")).await;
            let edit = if kind == GTR { "spec: {resyncPeriod: 70s}" } else { "spec: {policies: []}" };
            new.merge(kind, namespace, "g", edit).await;
            outwait().await;
            assert_eq!(new.find("Secret", "solar-b", "password").await.is_none(), waits, "{kind}");
            let status = object::json::to_string(&new.find(kind, namespace, "g").await.unwrap());
            assert_eq!(status.contains("the Restore default/r"), waits, "{status}");
            assert_eq!(new.find("PersistentVolumeClaim", "solar-b", "data").await.is_none(), waits, "{kind}");
            new.delete("velero.io/v1/Restore", "default", "r").await;
            outwait().await;
            assert!(new.find("PersistentVolumeClaim", "solar-b", "data").await.is_some(), "{kind}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn an_update_deploys_the_saved_spec_although_its_revision_has_the_name_of_the_live_one() {
    let (old, new) = (Fixture::new().await, Fixture::new().await);
    deploy(&old, "default", "app", SECRET).await;
    deploy(&new, "default", "app", &SECRET.replace("password", "token")).await;
    for (kind, namespace, name) in [
        ("core.oam.dev/v1beta1/ApplicationRevision", "default", "app-v1"),
        ("core.oam.dev/v1beta1/ResourceTracker", "", "app-v1-default"),
        (APPLICATION, "default", "app"),
    ] {
        let saved = labelled(old.find(kind, namespace, name).await);
        let api = new.client.acting_as("velero", &["system:masters"]).api(&new.resource(&saved).await);
        let response = api.patch(namespace, name, &Patch::Merge(saved), &Default::default()).await;
        assert_eq!(response.is_ok(), kind == APPLICATION, "{kind}");
    }
    outwait().await;
    for (name, exists) in [("password", true), ("token", false)] {
        assert_eq!(new.find("Secret", "default", name).await.is_some(), exists, "{name}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_replaced_parent_keeps_waiting_until_a_user_skips_the_restore() {
    for (kind, namespace) in [(GTR, ""), (APPLICATION, "solar-b")] {
        let (old, new) = (Fixture::new().await, Fixture::new().await);
        match kind {
            GTR => replicate(&old, "g", &block("protect: false", CLAIM)).await,
            _ => deploy(&old, namespace, "g", CLAIM).await,
        }
        let client = start(&new, "r", "status: {phase: InProgress}").await;
        restore(&new, &labelled(old.find(kind, namespace, "g").await)).await;
        settle().await;
        let stored = new.find(kind, namespace, "g").await.unwrap();
        let mut manifest = stored.clone();
        manifest.metadata_mut().retain(|key, _| ["name", "namespace", "resourceVersion"].contains(&key));
        let replaced = client.api(&new.resource(&stored).await).update(&manifest).await.unwrap();
        let mark = if kind == GTR { "tenancy.stanchion.dev/generated-as" } else { "app.stanchion.dev/records" };
        assert_eq!(replaced.annotation(mark), Some(stored.annotation(mark).unwrap()));
        outwait().await;
        assert!(new.find("PersistentVolumeClaim", "solar-b", "data").await.is_none(), "{kind}");
        let consent = format!("tenancy.stanchion.dev/skip-restore: '{} solar-b'", stored.meta_str("creationTimestamp"));
        new.merge(kind, namespace, "g", &format!("metadata: {{annotations: {{{consent}}}}}")).await;
        outwait().await;
        assert!(new.find("PersistentVolumeClaim", "solar-b", "data").await.is_some(), "{kind}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_binding_returns_to_a_released_namespace_only_together_with_that() {
    let f = Fixture::new().await;
    let api = start(&f, "r", "spec: {}").await.api(&ROLE_BINDINGS);
    for (name, labels, expected) in [("live", "", false), ("saved", "velero.io/restore-name: r", true)] {
        let metadata =
            format!("name: {name}, labels: {{{labels}}}, annotations: {{tenancy.stanchion.dev/moved: solar@1}}");
        f.apply(&format!("{{apiVersion: v1, kind: Namespace, metadata: {{{metadata}}}}}")).await;
        settle().await;
        let saved = labelled(yaml::parse(binding("team", &["carol"]).as_bytes()).ok());
        assert_eq!(is_accepted(api.create(name, &saved).await), expected, "{name}");
    }
}

#[tokio::test(start_paused = true)]
async fn the_binding_of_a_former_tenant_is_not_restored_into_an_ordinary_namespace() {
    let f = Fixture::new().await;
    let velero = start(&f, "r", "spec: {namespaceMapping: {solar-b: default}}").await;
    f.apply(&binding("team, namespace: solar-b", &["carol"])).await;
    let released = yaml::parse(b"{apiVersion: v1, kind: Namespace, metadata: {name: solar-b}}").unwrap();
    velero.api(&f.resource(&released).await).update(&released).await.unwrap();
    outwait().await;
    let api = velero.api(&ROLE_BINDINGS);
    let mut saved = labelled(api.find("solar-b", "team").await.unwrap());
    assert_eq!(saved.label("capsule.clastix.io/tenant"), None);
    saved.remove_at(&["metadata", "namespace"]);
    assert!(!is_accepted(api.create("default", &saved).await));
}
