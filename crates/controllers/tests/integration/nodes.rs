//! The node controllers, with kubelets that only renew their Leases.

use client::resources::{LEASES, NODES, PODS};
use client::{Client, DeleteParams, ListParams, Patch, PatchParams, Resource};
use controllers::internal::{NODE_CONTROLLERS, NodeSettings, PodRange};
use controllers::{Context, Running, Settings};
use futures_util::StreamExt;
use kinds::read::Read;
use object::Value;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;
use tokio::sync::watch;

const UNREACHABLE: &str = "unreachable:NoExecute unreachable:NoSchedule";

struct Cluster {
    client: Client,
    /// The controllers' requests, without watches.
    requests: Arc<AtomicUsize>,
    /// While this is true, the controllers get no event.
    is_late: watch::Sender<bool>,
    _running: Vec<Running>,
}

fn yaml(text: &str) -> Value {
    object::yaml::parse(text.as_bytes()).unwrap()
}

fn namespace(resource: &Resource) -> &'static str {
    match &*resource.kind {
        "Node" => "",
        "Lease" => "kube-node-lease",
        _ => "default",
    }
}

fn condition<'a>(object: &'a Value, kind: &str) -> &'a Value {
    object.sub("status").list("conditions").iter().find(|it| it.text("type") == kind).unwrap()
}

impl Cluster {
    async fn start(settings: NodeSettings, nodes: &[&str]) -> Cluster {
        let server = test_kit::server(apiserver::Options::default()).await;
        let (requests, (is_late, lateness)) = (Arc::<AtomicUsize>::default(), watch::channel(false));
        let (client, counter) = (test_kit::superuser(&server, "admin"), requests.clone());
        let context = Context::new(server, Settings::default()).with_nodes(settings).wrap_transport(|inner| {
            test_kit::intercepted(inner, move |inner, request| {
                let is_watch = request.uri().query().is_some_and(|query| query.contains("watch=true"));
                counter.fetch_add(usize::from(!is_watch), Ordering::Relaxed);
                let lateness = lateness.clone();
                let delay = move |chunk| {
                    let mut lateness = lateness.clone();
                    async move {
                        _ = lateness.wait_for(|is_late| !(is_watch && *is_late)).await;
                        chunk
                    }
                };
                async move { Ok(inner.send(request).await?.map(|body| body.then(delay).boxed())) }
            })
        });
        let wanted =
            |name: &str| name == "serviceaccount-controller" || NODE_CONTROLLERS.iter().any(|it| it.name == name);
        let cluster = Cluster { client, requests, is_late, _running: controllers::start(&context, wanted) };
        for name in nodes {
            cluster.register(name).await;
            cluster.create(&LEASES, &format!("metadata: {{name: {name}}}")).await;
        }
        cluster.pass(1, &[]).await;
        cluster
    }

    /// Lets time pass, in which some nodes renew their Leases.
    async fn pass(&self, seconds: u64, alive: &[&str]) {
        for second in 0..seconds {
            for name in alive.iter().filter(|_| second % 10 == 0) {
                self.patch(&LEASES, name, &format!("spec: {{renewTime: '{:.6}'}}", clock::now())).await;
            }
            tokio::time::sleep(Duration::from_secs(1)).await;
        }
    }

    async fn register(&self, name: &str) {
        let status = "{conditions: [{type: Ready, status: 'True'}]}";
        self.create(&NODES, &format!("{{metadata: {{name: {name}}}, status: {status}}}")).await;
    }

    async fn run_pod(&self, name: &str, node: &str) {
        let spec = format!("{{nodeName: '{node}', containers: [{{name: c, image: i}}]}}");
        self.create(&PODS, &format!("{{metadata: {{name: {name}}}, spec: {spec}}}")).await;
        self.patch(&PODS, name, "status: {phase: Running, conditions: [{type: Ready, status: 'True'}]}").await;
    }

    async fn create(&self, resource: &Resource, text: &str) {
        self.client.api(resource).create(namespace(resource), &yaml(text)).await.unwrap();
    }

    async fn patch(&self, resource: &Resource, name: &str, text: &str) {
        let params = if text.starts_with("status") { PatchParams::status() } else { PatchParams::default() };
        self.client.api(resource).patch(namespace(resource), name, &Patch::Merge(yaml(text)), &params).await.unwrap();
    }

    async fn delete(&self, resource: &Resource, name: &str) {
        self.client.api(resource).delete(namespace(resource), name, &DeleteParams::default()).await.unwrap();
    }

    async fn get(&self, resource: &Resource, name: &str) -> Value {
        self.client.api(resource).get(namespace(resource), name).await.unwrap()
    }

    async fn list(&self, resource: &Resource) -> Vec<Value> {
        self.client.api(resource).list(namespace(resource), &ListParams::default()).await.unwrap().items
    }

    /// Returns the names of the Pods, with a minus sign after a terminating one.
    async fn pods(&self) -> Vec<String> {
        let mark = |pod: &Value| if pod.sub("metadata").has("deletionTimestamp") { "-" } else { "" };
        self.list(&PODS).await.iter().map(|pod| format!("{}{}", pod.name(), mark(pod))).collect()
    }

    async fn taints(&self, name: &str) -> String {
        let node = self.get(&NODES, name).await;
        let show = |taint: &Value| format!("{}:{}", taint.text("key"), taint.text("effect"));
        let mut taints: Vec<String> = node.sub("spec").list("taints").iter().map(show).collect();
        taints.sort();
        taints.join(" ").replace("node.kubernetes.io/", "")
    }

    async fn evicting_nodes(&self) -> usize {
        let evicts = |node: &&Value| node.sub("spec").list("taints").iter().any(|it| it.text("effect") == "NoExecute");
        self.list(&NODES).await.iter().filter(evicts).count()
    }
}

#[tokio::test(start_paused = true)]
async fn taints_follow_conditions_and_cordons() {
    let cluster = Cluster::start(NodeSettings::default(), &["a"]).await;
    assert_eq!(cluster.taints("a").await, "");
    for (patch, expected) in [
        (
            "spec: {unschedulable: true, taints: [{key: z, effect: NoSchedule}]}",
            "unschedulable:NoSchedule z:NoSchedule",
        ),
        ("spec: {unschedulable: false}", "z:NoSchedule"),
        ("status: {conditions: [{type: DiskPressure, status: 'True'}]}", "disk-pressure:NoSchedule z:NoSchedule"),
        ("status: {conditions: [{type: Ready, status: 'False'}]}", "not-ready:NoSchedule z:NoSchedule"),
    ] {
        cluster.patch(&NODES, "a", patch).await;
        cluster.pass(1, &[]).await;
        assert_eq!(cluster.taints("a").await, expected, "{patch}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_silent_node_loses_its_pods_and_can_return() {
    let cluster = Cluster::start(NodeSettings::default(), &["a", "b"]).await;
    cluster.run_pod("p", "a").await;
    cluster.run_pod("q", "b").await;
    cluster.pass(48, &["b"]).await;
    assert_eq!(cluster.taints("a").await, "");
    cluster.pass(3, &["b"]).await;
    assert_eq!(cluster.taints("a").await, UNREACHABLE);
    assert_eq!(condition(&cluster.get(&NODES, "a").await, "Ready").text("reason"), "NodeStatusUnknown");
    assert_eq!(condition(&cluster.get(&PODS, "p").await, "Ready").text("status"), "False");
    cluster.pass(295, &["b"]).await;
    assert_eq!(cluster.pods().await, ["p", "q"]);
    cluster.pass(5, &["b"]).await;
    assert_eq!(cluster.pods().await, ["p-", "q"]);

    cluster.pass(1, &["a", "b"]).await;
    cluster.patch(&NODES, "a", "status: {conditions: [{type: Ready, status: 'True'}]}").await;
    cluster.pass(1, &["b"]).await;
    assert_eq!(cluster.taints("a").await, "");

    cluster.pass(55, &["b"]).await;
    cluster.patch(&NODES, "a", "spec: {taints: [{key: node.kubernetes.io/out-of-service, effect: NoExecute}]}").await;
    cluster.pass(1, &[]).await;
    assert_eq!(cluster.pods().await, ["q"]);
}

#[tokio::test(start_paused = true)]
async fn eviction_is_paced_and_stops_when_all_nodes_are_silent() {
    let nodes = ["a", "b", "c", "d", "e", "f"];
    let cluster = Cluster::start(NodeSettings::default(), &nodes).await;
    cluster.run_pod("p", "a").await;
    cluster.pass(44, &nodes[3..]).await;
    for expected in 1..=3 {
        cluster.pass(10, &nodes[3..]).await;
        assert_eq!(cluster.evicting_nodes().await, expected);
    }
    cluster.pass(60, &nodes[4..]).await;
    assert_eq!(cluster.taints("d").await, "unreachable:NoSchedule", "a small zone with four of six nodes down");
    cluster.pass(600, &[]).await;
    assert_eq!((cluster.evicting_nodes().await, cluster.pods().await), (0, vec!["p".to_owned()]));
}

#[tokio::test(start_paused = true)]
async fn healthy_nodes_cause_no_request() {
    let cluster = Cluster::start(NodeSettings::default(), &["a", "b"]).await;
    let before = cluster.requests.load(Ordering::Relaxed);
    cluster.run_pod("p", "a").await;
    cluster.pass(600, &["a", "b"]).await;
    assert_eq!(cluster.requests.load(Ordering::Relaxed), before);
}

#[tokio::test(start_paused = true)]
async fn late_caches_harm_no_node_and_no_pod() {
    let cluster = Cluster::start(NodeSettings::default(), &["a", "b"]).await;
    cluster.run_pod("p", "a").await;
    cluster.run_pod("q", "c").await;
    cluster.patch(&NODES, "a", "status: {conditions: [{type: Ready, status: 'False'}]}").await;
    cluster.pass(1, &[]).await;
    assert_eq!(cluster.evicting_nodes().await, 1);
    cluster.is_late.send_replace(true);
    cluster.patch(&NODES, "a", "status: {conditions: [{type: Ready, status: 'True'}]}").await;
    cluster.patch(&NODES, "a", "spec: {taints: []}").await;
    cluster.register("c").await;
    cluster.pass(400, &["a", "b"]).await;
    assert_eq!(condition(&cluster.get(&NODES, "b").await, "Ready").text("status"), "True");
    assert_eq!(cluster.pods().await, ["p", "q"]);
}

#[tokio::test(start_paused = true)]
async fn the_pods_of_a_deleted_node_fail_unless_it_returns() {
    let cluster = Cluster::start(NodeSettings::default(), &["a", "b"]).await;
    for (pod, node) in [("job", "a"), ("p", "a"), ("q", "b")] {
        cluster.run_pod(pod, node).await;
    }
    cluster.patch(&PODS, "job", "metadata: {finalizers: [example.com/count]}").await;
    cluster.delete(&NODES, "a").await;
    cluster.delete(&NODES, "b").await;
    cluster.pass(39, &[]).await;
    cluster.register("b").await;
    cluster.pass(2, &[]).await;
    assert_eq!(cluster.pods().await, ["job-", "q"]);
    let pod = cluster.get(&PODS, "job").await;
    assert_eq!(pod.sub("status").text("phase"), "Failed");
    assert_eq!(condition(&pod, "DisruptionTarget").text("reason"), "DeletionByPodGC");
}

#[tokio::test(start_paused = true)]
async fn evicted_and_old_pods_are_collected_first() {
    let cluster = Cluster::start(NodeSettings { finished_pods: 2, ..NodeSettings::default() }, &["a"]).await;
    for (name, status, expected) in [
        ("t", "phase: Running", "t"),
        ("s", "phase: Succeeded", "s t"),
        ("r", "phase: Failed, reason: Evicted", "r s t"),
        ("q", "phase: Failed", "q s t"),
        ("p", "phase: Failed", "p q t"),
    ] {
        cluster.run_pod(name, "a").await;
        cluster.patch(&PODS, name, &format!("status: {{{status}}}")).await;
        cluster.pass(2, &[]).await;
        assert_eq!(cluster.pods().await.join(" "), expected);
    }
}

#[tokio::test(start_paused = true)]
async fn a_node_waits_for_a_free_subnet() {
    let ranges = [("10.8.0.0/23", 24), ("fd00::/62", 64)];
    let pod_ranges = ranges.map(|(range, size)| PodRange::new(range.parse().unwrap(), size).unwrap()).into();
    let cluster = Cluster::start(NodeSettings { pod_ranges, ..NodeSettings::default() }, &["a", "b", "c"]).await;
    let subnets = async || {
        Vec::from_iter(cluster.list(&NODES).await.iter().map(|node| node.sub("spec").strings("podCIDRs").join(" ")))
    };
    assert_eq!(subnets().await, ["10.8.0.0/24 fd00::/64", "10.8.1.0/24 fd00:0:0:1::/64", ""]);
    cluster.delete(&NODES, "a").await;
    cluster.pass(1, &[]).await;
    assert_eq!(subnets().await, ["10.8.1.0/24 fd00:0:0:1::/64", "10.8.0.0/24 fd00:0:0:2::/64"]);
}
