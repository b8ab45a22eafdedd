//! The number of requests that many Pods cause, and the features for large simulated clusters.

use apiserver::{Options, Server};
use client::resources::{
    DEPLOYMENTS, ENDPOINT_SLICES, ENDPOINTS, NAMESPACES, NODES, PERSISTENT_VOLUME_CLAIMS, PODS, REPLICA_SETS,
    RESOURCE_QUOTAS, SERVICE_ACCOUNTS, SERVICES,
};
use client::{Client, DeleteParams, ListParams, Patch, PatchParams, Resource};
use controllers::{Context, Running, Settings, Simulated, start};
use kinds::read::Read;
use object::{Value, json, map};
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;
use test_kit::{Proxy, intercepted, until};

const NAMESPACE: &str = "load";
const POD: &str = r#"{"containers":[{"name":"c","image":"i","resources":{"requests":{"cpu":"10m"}}}]}"#;

struct Cluster {
    server: Arc<Server>,
    client: Client,
    requests: Arc<Proxy>,
    running: Vec<Running>,
}

fn parse(text: &str) -> Value {
    json::parse(text.as_bytes()).unwrap()
}

fn scope(resource: &Resource) -> &'static str {
    if resource.namespaced { NAMESPACE } else { "" }
}

/// Starts the controllers. Each request takes a millisecond, so that Pods become ready one after the other.
fn run(server: &Arc<Server>, nodes: usize) -> (Arc<Proxy>, Vec<Running>) {
    let simulated = Simulated { nodes, pod_start: Duration::ZERO, ..Simulated::default() };
    let mut proxy = None;
    let context = Context::new(server.clone(), Settings { simulated, ..Settings::default() }).wrap_transport(|inner| {
        let slow = intercepted(inner, |inner, request| async move {
            tokio::time::sleep(Duration::from_millis(1)).await;
            inner.send(request).await
        });
        proxy.insert(Proxy::new(slow)).clone()
    });
    (proxy.unwrap(), start(&context, |_| true))
}

impl Cluster {
    async fn start(nodes: usize) -> Self {
        let server = test_kit::server(Options::default()).await;
        let (requests, running) = run(&server, nodes);
        let cluster = Cluster { client: test_kit::superuser(&server, "admin"), server, requests, running };
        cluster.create(&NAMESPACES, NAMESPACE, "{}").await;
        cluster.until(&SERVICE_ACCOUNTS, "default", |_| true).await;
        cluster
    }

    async fn create(&self, resource: &Resource, name: &str, spec: &str) {
        let object = map! { "metadata" => map! { "name" => name }, "spec" => parse(spec) };
        self.client.api(resource).create(scope(resource), &object.into()).await.unwrap();
    }

    async fn deploy(&self, resource: &Resource, replicas: usize) {
        let template = format!(r#"{{"metadata":{{"labels":{{"app":"web"}}}},"spec":{POD}}}"#);
        let selector = r#"{"matchLabels":{"app":"web"}}"#;
        let spec = format!(r#"{{"replicas":{replicas},"selector":{selector},"template":{template}}}"#);
        self.create(resource, "web", &spec).await;
    }

    async fn patch(&self, resource: &Resource, name: &str, patch: &str) {
        let patch = Patch::Merge(parse(patch));
        self.client.api(resource).patch(scope(resource), name, &patch, &PatchParams::default()).await.unwrap();
    }

    async fn delete(&self, resource: &Resource, name: &str) {
        self.client.api(resource).delete(scope(resource), name, &DeleteParams::default()).await.unwrap();
    }

    async fn list(&self, resource: &Resource) -> Vec<Value> {
        self.client.api(resource).list(scope(resource), &ListParams::default()).await.unwrap().items
    }

    async fn until(&self, resource: &Resource, name: &str, holds: impl Fn(&Value) -> bool) {
        let find = async || self.client.api(resource).find(scope(resource), name).await.unwrap();
        let found = test_kit::read_until(find, |found| found.as_ref().is_some_and(&holds)).await;
        assert!(found.as_ref().is_some_and(holds), "{:?}", found.as_ref().map(json::to_string));
    }

    async fn until_used(&self, resource: &str, amount: &str) {
        self.until(&RESOURCE_QUOTAS, "all", |it| it.str_at(&["status", "used", resource]) == Some(amount)).await;
    }
}

#[tokio::test(start_paused = true)]
async fn summaries_are_not_written_for_each_pod() {
    let cluster = Cluster::start(3).await;
    cluster.create(&RESOURCE_QUOTAS, "all", r#"{"hard":{"pods":"1k"}}"#).await;
    cluster.until_used("pods", "0").await;
    cluster.create(&SERVICES, "web", r#"{"selector":{"app":"web"},"ports":[{"port":80}]}"#).await;
    // This exceeds one burst of a ReplicaSet and one page of a list.
    cluster.deploy(&DEPLOYMENTS, 510).await;
    cluster.until(&DEPLOYMENTS, "web", |it| it.sub("status").int("availableReplicas") == 510).await;
    cluster.until(&ENDPOINTS, "web", |it| it.list("subsets").iter().any(|it| it.list("addresses").len() == 510)).await;
    let endpoints = async || cluster.list(&ENDPOINT_SLICES).await.iter().flat_map(|it| it.list("endpoints")).count();
    until("the slices are complete", async || endpoints().await == 510).await;
    until("no Event is lost", async || cluster.requests.count(&["POST", r#""reason":"Started""#]) == 510).await;
    cluster.delete(&NAMESPACES, NAMESPACE).await;
    until("the namespace is gone", async || cluster.list(&NAMESPACES).await.iter().all(|it| it.name() != NAMESPACE))
        .await;
    for resource in ["/deployments", "/replicasets", "/endpoints/", "/endpointslices", "/resourcequotas"] {
        let writes = cluster.requests.count(&["WRITE", &format!("/{NAMESPACE}{resource}")]);
        assert!((1..50).contains(&writes), "{writes} writes of {resource}");
    }
    // The namespace controller and the kubelet each delete a Pod once.
    assert_eq!(cluster.requests.count(&["DELETE", "/pods/"]), 2 * 510);
}

#[tokio::test(start_paused = true)]
async fn a_quota_is_measured_again_after_its_limits_change() {
    let cluster = Cluster::start(1).await;
    cluster.deploy(&REPLICA_SETS, 5).await;
    cluster.create(&RESOURCE_QUOTAS, "all", r#"{"hard":{"pods":"9"}}"#).await;
    cluster.until(&REPLICA_SETS, "web", |it| it.sub("status").int("readyReplicas") == 5).await;
    cluster.until_used("pods", "5").await;
    cluster.patch(&RESOURCE_QUOTAS, "all", r#"{"spec":{"hard":{"cpu":"1","count/replicasets.apps":"3"}}}"#).await;
    cluster.until_used("cpu", "50m").await;
    cluster.until_used("count/replicasets.apps", "1").await;
    cluster.patch(&REPLICA_SETS, "web", r#"{"spec":{"replicas":2}}"#).await;
    cluster.until_used("cpu", "20m").await;
}

#[tokio::test(start_paused = true)]
async fn deleted_claims_share_the_live_list_of_pods() {
    let cluster = Cluster::start(1).await;
    let spec = r#"{"accessModes":["ReadWriteOnce"],"resources":{"requests":{"storage":"1Gi"}}}"#;
    for number in 0..40 {
        cluster.create(&PERSISTENT_VOLUME_CLAIMS, &format!("c{number}"), spec).await;
    }
    let volumes = r#"{"volumes":[{"name":"v","persistentVolumeClaim":{"claimName":"c7"}}],"containers""#;
    cluster.create(&PODS, "user", &POD.replace(r#"{"containers""#, volumes)).await;
    cluster.until(&PODS, "user", |pod| pod.sub("status").text("phase") == "Running").await;
    for claim in cluster.list(&PERSISTENT_VOLUME_CLAIMS).await {
        cluster.delete(&PERSISTENT_VOLUME_CLAIMS, claim.name()).await;
    }
    let only_used = async || cluster.list(&PERSISTENT_VOLUME_CLAIMS).await.iter().map(Value::name).eq(["c7"]);
    until("only the used claim is left", only_used).await;
    assert!((1..5).contains(&cluster.requests.count(&["READ", "/load/pods?"])));
    cluster.delete(&PODS, "user").await;
    until("no claim is left", async || cluster.list(&PERSISTENT_VOLUME_CLAIMS).await.is_empty()).await;
}

#[tokio::test(start_paused = true)]
async fn load_balancers_get_distinct_addresses() {
    let cluster = Cluster::start(0).await;
    for number in 0..20 {
        cluster.create(&SERVICES, &format!("s{number}"), r#"{"type":"LoadBalancer","ports":[{"port":80}]}"#).await;
    }
    let ingress = |service: &Value| service.at(&["status", "loadBalancer", "ingress"]).map(json::to_string);
    let addresses = async || BTreeSet::from_iter(cluster.list(&SERVICES).await.iter().filter_map(ingress));
    until("each Service has its own address", async || addresses().await.len() == 20).await;
}

#[tokio::test(start_paused = true)]
async fn a_users_node_keeps_its_size_and_can_survive_a_restart() {
    let mut cluster = Cluster::start(0).await;
    cluster.deploy(&REPLICA_SETS, 9).await;
    for (label, cpu) in [("keep", "30m"), ("true", "40m")] {
        let metadata = map! { "name" => label, "labels" => map! { "simulated.stanchion.dev/node" => label } };
        let node = map! { "metadata" => metadata, "status" => map! { "capacity" => map! { "cpu" => cpu } } };
        cluster.client.api(&NODES).create("", &node.into()).await.unwrap();
    }
    cluster.until(&REPLICA_SETS, "web", |it| it.sub("status").int("readyReplicas") == 7).await;
    let is_rejected = |pod: &&Value| json::to_string(pod).contains("0/2 nodes are available: 2 Insufficient cpu.");
    until("two Pods do not fit", async || cluster.list(&PODS).await.iter().filter(is_rejected).count() == 2).await;
    cluster.running.clear();
    cluster.running = run(&cluster.server, 0).1;
    cluster.until(&REPLICA_SETS, "web", |it| it.sub("status").int("readyReplicas") == 3).await;
    assert!(cluster.list(&NODES).await.iter().map(Value::name).eq(["keep"]));
}

#[tokio::test(start_paused = true)]
async fn a_waiting_pod_is_scheduled_when_it_gets_a_toleration() {
    let cluster = Cluster::start(1).await;
    cluster.until(&NODES, "node-1", |node| !node.sub("spec").has("taints")).await;
    cluster.patch(&NODES, "node-1", r#"{"spec":{"taints":[{"key":"k","effect":"NoSchedule"}]}}"#).await;
    cluster.create(&PODS, "p", POD).await;
    cluster.until(&PODS, "p", |pod| json::to_string(pod).contains("untolerated taint {k: }")).await;
    let patch = Patch::Json(parse(r#"[{"op":"add","path":"/spec/tolerations/-","value":{"key":"k"}}]"#));
    cluster.client.api(&PODS).patch(NAMESPACE, "p", &patch, &PatchParams::default()).await.unwrap();
    cluster.until(&PODS, "p", |pod| pod.sub("status").text("phase") == "Running").await;
}

#[tokio::test(start_paused = true)]
async fn pods_above_the_limit_are_refused_and_the_others_run() {
    let cluster = Cluster::start(1).await;
    cluster.server.limit_pods(7);
    cluster.deploy(&REPLICA_SETS, 2_000_000_000).await;
    cluster.until(&REPLICA_SETS, "web", |it| json::to_string(it).contains("has reached its limit of 7 Pods")).await;
    cluster.until(&REPLICA_SETS, "web", |it| it.sub("status").int("readyReplicas") == 7).await;
}

#[tokio::test(start_paused = true)]
async fn the_charge_of_a_stalled_write_is_kept() {
    let cluster = Cluster::start(1).await;
    cluster.create(&RESOURCE_QUOTAS, "all", r#"{"hard":{"pods":"1"}}"#).await;
    cluster.until_used("pods", "0").await;
    let mut creation = Box::pin(async { cluster.create(&PODS, "p", POD).await });
    // The request charges the quota, and then gets no CPU for a long time.
    assert!(futures_util::FutureExt::now_or_never(&mut creation).is_none());
    tokio::time::sleep(Duration::from_secs(10)).await;
    assert!(cluster.list(&PODS).await.is_empty());
    cluster.until_used("pods", "1").await;
    creation.await;
    cluster.delete(&PODS, "p").await;
    cluster.until_used("pods", "0").await;
}
