//! The records that 0.3.0 introduced keep their effect: tracker parts, inventory pages, holds, confinement and quotas.

use crate::lifecycle::releases::{Source, directory, restore};
use crate::lifecycle::support::{CAPSULE, Cluster, eventually, to_json, total};
use object::Value;

const SHOP: &str = "/api/v1/namespaces/shop";
const APPLICATIONS: &str = "/apis/core.oam.dev/v1beta1/namespaces/shop/applications";

fn start() -> (Cluster, Value) {
    let flags = ["--manager", "--workloads=simulated", "--application-re-sync-period=1s"];
    restore(&directory().join("c3ee995"), Source::Directory, &flags)
}

/// Deletes an object, and waits until it is back with the same content.
#[track_caller]
fn assert_healed(cluster: &Cluster, path: &str) {
    let before = cluster.get(path);
    cluster.ok("DELETE", path, "");
    cluster.wait_for(path);
    let after = cluster.get(path);
    assert_ne!(after.str_at(&["metadata", "uid"]), before.str_at(&["metadata", "uid"]), "{path}");
    assert!(after.get("data") == before.get("data"), "{path} has other data");
}

#[test]
fn the_recorded_kubernetes_version_is_kept() {
    let (mut cluster, _) = start();
    let template = to_json("{metadata: {name: new}, template: {spec: {containers: [{name: a, image: a}]}}}");
    cluster.ok("POST", &format!("{SHOP}/podtemplates"), &template);
    assert_eq!(cluster.get(&format!("{SHOP}/podtemplates/new")).label("stamped"), Some("yes"));

    let keys = format!("--encryption-provider-config={}", directory().join("c3ee995/encryption.yaml").display());
    assert!(cluster.server.restart_with(&[&keys, "--kubernetes-version=1.35"]).is_err());
    cluster.server.restart_with(&[&keys, "--kubernetes-version=1.36"]).unwrap();
}

#[test]
fn objects_in_tracker_parts_are_healed_and_deleted() {
    let (cluster, _) = start();
    let paths = [1, 2, 3, 4].map(|number| format!("{SHOP}/configmaps/bulk-{number}"));
    for path in &paths {
        assert_healed(&cluster, path);
    }
    cluster.ok("DELETE", &format!("{APPLICATIONS}/bulk"), "");
    eventually("the objects are deleted", || paths.iter().all(|path| cluster.is_gone(path)));
    eventually("the parts are deleted", || {
        !cluster.ok("GET", "/apis/core.oam.dev/v1beta1/resourcetrackers", "").contains(r#""name":"part-"#)
    });
}

#[test]
fn objects_in_inventory_pages_are_healed_and_deleted() {
    let (cluster, expected) = start();
    let replicated = || {
        let list = cluster.get("/api/v1/namespaces/many/configmaps");
        list.get("items").and_then(Value::as_array).unwrap().iter().filter(|item| item.name().ends_with("xx")).count()
    };
    assert_healed(&cluster, expected.str_at(&["paged"]).unwrap());
    assert_eq!(i64::try_from(replicated()).ok(), expected.get("replicated").and_then(Value::as_int));
    cluster.ok("DELETE", &format!("{CAPSULE}/globaltenantresources/many"), "");
    eventually("the objects are deleted", || replicated() == 0);
}

#[test]
#[ignore = "needs helm"]
fn a_helm_release_is_healed_and_deleted_without_its_repository() {
    let (cluster, _) = start();
    let paths = ["configmaps/chart-settings", "secrets/chart-generated"].map(|path| format!("{SHOP}/{path}"));
    for path in &paths {
        assert_healed(&cluster, path);
    }
    cluster.ok("DELETE", &format!("{APPLICATIONS}/chart"), "");
    eventually("the Application is deleted", || cluster.is_gone(&format!("{APPLICATIONS}/chart")));
    assert!(paths.iter().all(|path| cluster.is_gone(path)));
    assert_eq!(cluster.get(&format!("{SHOP}/serviceaccounts/chart-kept")).at(&["metadata", "deletionTimestamp"]), None);
}

#[test]
fn a_held_claim_stays_until_its_deletion_is_approved() {
    let (cluster, _) = start();
    let claim = format!("{SHOP}/persistentvolumeclaims/orders-data");
    eventually("three rounds of the four Applications", || {
        total(&cluster.ok("GET", "/metrics", ""), "controller_runtime_reconcile_total{controller=\"application\"")
            >= 12.0
    });
    assert_eq!(cluster.get(&claim).at(&["metadata", "deletionTimestamp"]), None);
    assert!(cluster.cli("app prune orders -n shop").contains("orders-data"));
    cluster.cli("app prune orders -n shop --approve all");
    eventually("the claim is deleted", || cluster.is_gone(&claim));
}

#[test]
fn the_application_of_a_member_stays_confined() {
    let (cluster, _) = start();
    let member = "/apis/core.oam.dev/v1beta1/namespaces/solar-a/applications/member";
    assert_healed(&cluster, "/apis/apps/v1/namespaces/solar-a/deployments/member");
    let outside = "{spec: {components: [{name: outside, type: k8s-objects, properties: {objects: [
        {apiVersion: v1, kind: ConfigMap, metadata: {name: outside, namespace: shop}}]}}]}}";
    cluster.ok("PATCH", member, &to_json(outside));
    eventually("the write is denied", || cluster.ok("GET", member, "").contains("forbidden"));
    assert!(cluster.is_gone(&format!("{SHOP}/configmaps/outside")));
    assert_eq!(cluster.get(member).label("app.stanchion.dev/confined"), Some("true"));
}

#[test]
fn custom_quotas_count_the_stored_objects() {
    let (cluster, _) = start();
    // Each has room for one more replica, or 1Gi.
    let deployment = "{metadata: {name: more}, spec: {replicas: SIZE, selector: {matchLabels: {a: b}},
        template: {metadata: {labels: {a: b}}, spec: {containers: [{name: a, image: a}]}}}}";
    let claim =
        "{metadata: {name: more}, spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: SIZEGi}}}}";
    for (path, body, quota) in [
        ("/apis/apps/v1/namespaces/solar-a/deployments", deployment, "replicas"),
        ("/api/v1/namespaces/solar-a/persistentvolumeclaims", claim, "storage"),
    ] {
        let (code, message) = cluster.send("POST", path, &to_json(&body.replace("SIZE", "2")));
        assert!(code == 403 && message.contains("CustomQuota") && message.contains(quota), "{code} {message}");
        cluster.ok("POST", path, &to_json(&body.replace("SIZE", "1")));
    }
}

#[test]
fn a_pool_passes_released_capacity_to_the_waiting_claim() {
    let (cluster, _) = start();
    let granted = || {
        let quota = cluster.get("/api/v1/namespaces/solar-b/resourcequotas/capsule-pool-solar");
        quota.str_at(&["spec", "hard", "services"]).unwrap().to_owned()
    };
    assert_eq!(granted(), "0");
    cluster.ok("DELETE", &format!("{CAPSULE}/namespaces/solar-a/resourcepoolclaims/granted"), "");
    eventually("the waiting claim is granted", || granted() == "2");
}
