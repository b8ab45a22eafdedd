//! Restores that depend on Velero's order, or on what its Restore says.

use client::resources::{ROLE_BINDINGS, SECRETS};
use client::{Client, Error, Patch};
use object::{Value, yaml};

use crate::common::Fixture;
use crate::late_restores::outwait;
use crate::removals::settle;
use crate::replications::binding;
use crate::restores::{as_restored, restore};
use crate::several_parents::SECRET;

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
        let mut saved = as_restored(&f.apply(&binding(&format!("team, namespace: {source}"), &["carol"])).await);
        saved.set_at(&["metadata", "labels", "velero.io/restore-name"], "r".into());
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
