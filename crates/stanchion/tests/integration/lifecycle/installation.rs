//! CRDs that are missing or come from elsewhere, and the flags that tune a manager.

use crate::lifecycle::support::{APPLICATIONS, CAPSULE, Cluster, eventually, to_json, total};
use object::{Value, json};
use std::time::Instant;

const CRDS: &str = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions";

fn create_crds(cluster: &Cluster, crds: Result<Vec<Value>, String>) {
    for crd in crds.unwrap() {
        cluster.ok("POST", CRDS, &json::to_string(&crd));
    }
}

fn create_tenant(cluster: &Cluster) {
    let tenant = "{apiVersion: capsule.clastix.io/v1beta2, kind: Tenant, metadata: {name: solar}, spec: {owners: []}}";
    cluster.ok("POST", &format!("{CAPSULE}/tenants"), &to_json(tenant));
    eventually("a ready tenant", || manager::status::is_ready(&cluster.get(&format!("{CAPSULE}/tenants/solar"))));
}

#[test]
fn a_missing_crd_disables_only_its_controller_until_it_exists() {
    let cluster = Cluster::start(&[]);
    create_crds(&cluster, manager::application::kinds::definitions());
    let manager = cluster.manager("--install-kinds=false");
    cluster.deploy("web");
    assert!(manager.is_ready());
    assert_eq!(manager.warnings(&["not served", "\"tenants.capsule.clastix.io"]), 1);
    create_crds(&cluster, manager::kinds::definitions());
    create_tenant(&cluster);
}

#[test]
fn foreign_crds_are_kept_and_own_crds_are_upgraded() {
    let cluster = Cluster::start(&[]);
    let foreign = "{metadata: {name: applications.core.oam.dev}, spec: {group: core.oam.dev, scope: Namespaced,
        names: {plural: applications, kind: Application}, versions: [{name: v1beta1, served: true, storage: true,
        subresources: {status: {}}, schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}}]}}";
    cluster.ok("POST", CRDS, &to_json(foreign));
    let (foreign, own) = (format!("{CRDS}/applications.core.oam.dev"), format!("{CRDS}/resourcetrackers.core.oam.dev"));
    let before = cluster.get(&foreign);
    let manager = cluster.manager("--manager-controllers applications");
    cluster.deploy("web");
    assert_eq!(cluster.get(&foreign).get("spec"), before.get("spec"));
    assert_eq!(cluster.send("GET", CAPSULE, "").0, 404);

    drop(manager);
    let before = cluster.get(&own);
    cluster.ok("PATCH", &own, &to_json("{spec: {names: {shortNames: [outdated]}}}"));
    let _manager = cluster.manager("--manager-controllers applications");
    eventually("the upgrade", || cluster.get(&own).get("spec") == before.get("spec"));
}

#[test]
fn the_sync_period_reconciles_unchanged_objects() {
    let cluster = Cluster::start(&[]);
    let manager = cluster.manager("--manager-controllers tenancy --informer-sync-period 1s");
    eventually("readiness", || manager.is_ready());
    assert_eq!(cluster.send("GET", APPLICATIONS, "").0, 404);
    create_tenant(&cluster);
    let reconciles = || total(&manager.get("/metrics"), "controller_runtime_reconcile_total{controller=\"tenants\"");
    let before = reconciles();
    eventually("resyncs", || reconciles() >= before + 4.0);
}

#[test]
fn requests_stay_within_the_rate_limit() {
    let cluster = Cluster::start(&[]);
    let started = Instant::now();
    let _manager = cluster.manager("--manager-controllers applications --kube-api-qps 0.1 --kube-api-burst 2");
    let crds = || cluster.get(CRDS).get("items").and_then(Value::as_array).unwrap().len();
    eventually("the first CRD", || crds() > 0);
    std::thread::sleep(std::time::Duration::from_secs(2));
    // Each CRD takes at least one request. A slow machine only raises the allowance.
    assert!(crds() as f64 <= 2.0 + 0.1 * started.elapsed().as_secs_f64());
}
