//! How a volume returns, and to whom.

use super::cluster::{CLAIM_SPEC, Cluster, HOUR, apply_as, claim, pass_minutes, phase, request};
use application::api::kinds::APPLICATIONS;
use client::Resource;
use client::resources::PODS;
use manager::retention::{self, Outcome, Request, State};
use object::Value;

const TENANTS: Resource = Resource::known("capsule.clastix.io", "v1beta2", "tenants", "Tenant", false);
const REPLICATIONS: Resource =
    Resource::known("capsule.clastix.io", "v1beta2", "globaltenantresources", "GlobalTenantResource", false);

fn replacing(volume: &str) -> Request {
    Request { replace: true, ..request(volume) }
}

fn replication(protect: bool) -> String {
    format!(
        "{{apiVersion: capsule.clastix.io/v1beta2, kind: GlobalTenantResource, metadata: {{name: disks}},
          spec: {{tenantSelector: {{}}, resources: [{{policy: {{protect: {protect}}}, rawItems: [
            {{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {{name: data}}, spec: {{{CLAIM_SPEC}}}}}]}}]}}}}"
    )
}

async fn assert_replication_is_ready(cluster: &Cluster) {
    pass_minutes(3).await;
    let replication = cluster.client.api(&REPLICATIONS).get("", "disks").await.unwrap();
    let ready = manager::status::condition(&replication, "Ready").unwrap();
    assert_eq!(ready.str_at(&["status"]), Some("True"), "{}", object::json::to_string(ready));
}

#[tokio::test(start_paused = true)]
async fn a_restored_volume_is_protected_again() {
    let mut cluster = Cluster::new().await;
    let volume = cluster.claim("solar-a", "data").await;
    assert_eq!(cluster.refusal(request(&volume)).await, "it is still bound to the claim solar-a/data");
    cluster.delete_claim("solar-a", "data").await;
    cluster.stop();
    assert_eq!(cluster.restore(request(&volume)).await.unwrap(), Outcome::Bound("solar-a/data".into()));
    assert_eq!(cluster.volume_of("solar-a", "data").await, volume);
    pass_minutes(70).await;
    cluster.delete_claim("solar-a", "data").await;
    cluster.start(Some(HOUR)).await;
    pass_minutes(5).await;
    assert_eq!(cluster.state(&volume).await, Some(State::Released));
}

#[tokio::test(start_paused = true)]
async fn a_volume_returns_only_to_its_own_tenant() {
    let cluster = Cluster::new().await;
    let volume = cluster.claim("solar-a", "data").await;
    cluster.delete_namespace("solar-a").await;
    assert!(cluster.refusal(request(&volume)).await.contains("does not exist; create it in the tenant solar"));

    cluster.namespace("solar-a", "wind").await;
    assert_ne!(cluster.claim("solar-a", "data").await, volume);
    let into = |namespace: &str| Request { namespace: Some(namespace.into()), ..replacing(&volume) };
    for (namespace, owner) in [("solar-a", "the tenant wind"), ("wind-a", "the tenant wind"), ("default", "no tenant")]
    {
        let expected = format!("it belongs to the tenant solar, but namespace {namespace} belongs to {owner};");
        assert!(cluster.refusal(into(namespace)).await.starts_with(&expected), "{namespace}");
    }
    cluster.namespace("solar-b", "solar").await;
    cluster.restore(into("solar-b")).await.unwrap();
    assert_eq!(cluster.volume_of("solar-b", "data").await, volume);
}

#[tokio::test(start_paused = true)]
async fn the_volumes_of_a_deleted_tenant_keep_its_name() {
    let cluster = Cluster::new().await;
    let volume = cluster.claim("solar-a", "data").await;
    cluster.delete(&TENANTS, "", "solar").await;
    pass_minutes(1).await;
    let entry = cluster.entry(&volume).await.unwrap();
    assert_eq!((entry.state, entry.tenant.as_deref()), (State::Released, Some("solar")));
}

#[tokio::test(start_paused = true)]
async fn a_member_cannot_bind_a_released_volume() {
    let cluster = Cluster::new().await;
    let volume = cluster.claim("solar-a", "data").await;
    cluster.delete_claim("solar-a", "data").await;
    let named = format!("volumeName: {volume}");
    let member = |name| cluster.client.acting_as(name, &["system:authenticated", "projectcapsule.dev"]);
    let rejected = apply_as(&member("wind-owner"), &claim("wind-a", "data", &named)).await.unwrap_err();
    assert!(rejected.to_string().contains("cross-tenant mount"), "{rejected}");

    // A claim of the own tenant waits for an administrator, and the volume waits with it.
    apply_as(&member("solar-owner"), &claim("solar-a", "data", &named)).await.unwrap();
    pass_minutes(70).await;
    assert_eq!(cluster.find_claim("solar-a", "data").await.as_ref().map(phase), Some("Pending"));
    assert!(retention::restore(&member("solar-owner"), &request(&volume), |_| {}).await.is_err());
    cluster.restore(request(&volume)).await.unwrap();
    assert_eq!(cluster.volume_of("solar-a", "data").await, volume);
}

#[tokio::test(start_paused = true)]
async fn a_volume_from_a_backup_waits_for_a_namespace_of_its_own_tenant() {
    let cluster = Cluster::new().await;
    let volume = cluster.claim("solar-a", "data").await;
    let backup = cluster.find_volume(&volume).await.unwrap();
    cluster.delete_namespace("solar-a").await;
    cluster.restore_from_backup(backup).await;
    cluster.namespace("solar-a", "wind").await;
    assert_ne!(cluster.claim("solar-a", "data").await, volume);

    cluster.delete_namespace("solar-a").await;
    pass_minutes(70).await;
    cluster.namespace("solar-a", "solar").await;
    assert_eq!(cluster.claim("solar-a", "data").await, volume);
}

#[tokio::test(start_paused = true)]
async fn a_claim_that_was_restored_with_a_new_uid_is_reconnected() {
    let cluster = Cluster::new().await;
    let volume = cluster.claim("solar-a", "data").await;
    cluster.delete_claim("solar-a", "data").await;
    let backup = claim("solar-a", "data", &format!("volumeName: {volume}"));
    cluster
        .apply(&backup.replace("name: data", "name: data, annotations: {pv.kubernetes.io/bind-completed: 'yes'}"))
        .await;
    assert_eq!(cluster.find_claim("solar-a", "data").await.as_ref().map(phase), Some("Lost"));
    cluster.restore(request(&volume)).await.unwrap();
    assert_eq!(cluster.volume_of("solar-a", "data").await, volume);
}

#[tokio::test(start_paused = true)]
async fn an_application_adopts_or_gives_up_its_claim() {
    let cluster = Cluster::new().await;
    let application = format!(
        "{{apiVersion: core.oam.dev/v1beta1, kind: Application, metadata: {{namespace: default, name: shop}},
          spec: {{components: [{{name: db, type: k8s-objects, properties: {{objects: [{}]}}}}]}}}}",
        claim("default", "data", "")
    );
    cluster.apply(&application).await;
    let volume = cluster.volume_of("default", "data").await;
    cluster.delete(&APPLICATIONS, "default", "shop").await;
    cluster.restore(request(&volume)).await.unwrap();
    cluster.apply(&application).await;
    let status = async || cluster.client.api(&APPLICATIONS).get("default", "shop").await.unwrap();
    let is_running = |application: &Value| application.str_at(&["status", "status"]) == Some("running");
    let found = test_kit::read_until(status, is_running).await;
    assert!(is_running(&found), "{}", object::json::to_string(&found));
    assert_eq!(cluster.volume_of("default", "data").await, volume);

    cluster.delete_claim("default", "data").await;
    let empty = cluster.volume_of("default", "data").await;
    assert!(cluster.refusal(request(&volume)).await.contains("use --replace"));
    cluster.restore(replacing(&volume)).await.unwrap();
    pass_minutes(10).await;
    assert_eq!(cluster.volume_of("default", "data").await, volume);
    assert_eq!(cluster.state(&empty).await, Some(State::Released));
    assert!(is_running(&status().await));
}

#[tokio::test(start_paused = true)]
async fn a_replication_gets_its_volume_back() {
    let cluster = Cluster::new().await;
    cluster.apply(&replication(true)).await;
    let volume = cluster.volume_of("solar-a", "data").await;
    cluster.delete(&REPLICATIONS, "", "disks").await;
    let outcome = cluster.restore(Request { reserve_only: true, ..request(&volume) }).await.unwrap();
    assert_eq!(outcome, Outcome::Reserved("solar-a/data".into()));
    pass_minutes(70).await;
    cluster.apply(&replication(true)).await;
    assert_replication_is_ready(&cluster).await;
    assert_eq!(cluster.volume_of("solar-a", "data").await, volume);

    cluster.delete_namespace("solar-a").await;
    cluster.namespace("solar-a", "solar").await;
    assert_ne!(cluster.volume_of("solar-a", "data").await, volume);
    assert!(cluster.refusal(replacing(&volume)).await.contains("protected by GlobalTenantResource disks"));
    assert_eq!(cluster.state(&volume).await, Some(State::Released));
    cluster.apply(&replication(false)).await;
    cluster.restore(replacing(&volume)).await.unwrap();
    cluster.apply(&replication(true)).await;
    assert_replication_is_ready(&cluster).await;
    assert_eq!(cluster.volume_of("solar-a", "data").await, volume);
}

#[tokio::test(start_paused = true)]
async fn replacing_a_claim_restarts_the_pods_of_its_stateful_set() {
    let cluster = Cluster::new().await;
    let volume = cluster.claim("solar-a", "data-db-0").await;
    cluster.delete_claim("solar-a", "data-db-0").await;
    let set = format!(
        "{{apiVersion: apps/v1, kind: StatefulSet, metadata: {{namespace: solar-a, name: db}},
          spec: {{selector: {{matchLabels: {{app: db}}}},
          template: {{metadata: {{labels: {{app: db}}}}, spec: {{containers: [{{name: db, image: db}}]}}}},
          volumeClaimTemplates: [{{metadata: {{name: data}}, spec: {{{CLAIM_SPEC}}}}}]}}}}"
    );
    cluster.apply(&set).await;
    let pods = cluster.client.api(&PODS);
    let is_running = async || pods.find("solar-a", "db-0").await.unwrap().is_some_and(|pod| phase(&pod) == "Running");
    test_kit::until("the Pod runs", &is_running).await;
    let empty = cluster.volume_of("solar-a", "data-db-0").await;

    let mut lines = Vec::new();
    retention::restore(&cluster.client, &replacing(&volume), |line| lines.push(line.to_owned())).await.unwrap();
    let claim_line = format!("persistentvolumeclaim solar-a/data-db-0 deleted; its volume {empty} is retained");
    assert_eq!(lines, [claim_line.as_str(), "pod solar-a/db-0 deleted"]);
    test_kit::until("the Pod runs again", &is_running).await;
    assert_eq!(cluster.volume_of("solar-a", "data-db-0").await, volume);
}

#[tokio::test(start_paused = true)]
async fn replacing_a_claim_destroys_no_volume_and_no_bare_pod() {
    let mut cluster = Cluster::new().await;
    let volume = cluster.claim("solar-a", "data").await;
    cluster.delete_claim("solar-a", "data").await;
    let other = cluster.claim("solar-a", "data").await;
    let pod = "{apiVersion: v1, kind: Pod, metadata: {namespace: solar-a, name: shell}, spec: {
        containers: [{name: shell, image: shell}], volumes: [{name: data, persistentVolumeClaim: {claimName: data}}]}}";
    cluster.apply(pod).await;
    assert!(cluster.refusal(replacing(&volume)).await.starts_with("Pod shell uses the claim"));
    cluster.start(None).await;
    assert!(cluster.refusal(replacing(&volume)).await.contains(&format!("would destroy its volume {other}")));

    cluster.restore(Request { claim: Some("old".into()), ..request(&volume) }).await.unwrap();
    assert_eq!(cluster.volume_of("solar-a", "old").await, volume);
    assert_eq!(cluster.volume_of("solar-a", "data").await, other);
}
