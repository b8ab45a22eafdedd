//! Controllers of workloads with pretended nodes, inside a server: objects come to the states that a cluster brings them to.

use apiserver::{Options, Server};
use client::resources::{
    ENDPOINT_SLICES, JOBS, NAMESPACES, PERSISTENT_VOLUME_CLAIMS, PERSISTENT_VOLUMES, PODS, SERVICES, STORAGE_CLASSES,
};
use client::{Client, DeleteParams, ListParams, Patch, Resource};
use controllers::internal::KubeletMode;
use controllers::{Context, Running, Settings, Simulated, start};
use kinds::read::Read;
use object::{Value, json};
use runtime::internal::Semantics;
use std::time::Duration;

const NAMESPACE: &str = "default";
const LOCAL_CLASS: &str =
    "{metadata: {name: local}, provisioner: kubernetes.io/no-provisioner, volumeBindingMode: WaitForFirstConsumer}";
const LOCAL_CLAIM: &str = "{metadata: {name: data},
    spec: {storageClassName: local, accessModes: [ReadWriteOncePod], resources: {requests: {storage: 1Gi}}}}";

fn local_volume(name: &str, node: &str) -> String {
    let term = format!("{{matchExpressions: [{{key: kubernetes.io/hostname, operator: In, values: [{node}]}}]}}");
    format!(
        "{{metadata: {{name: {name}}},
          spec: {{storageClassName: local, accessModes: [ReadWriteOncePod], capacity: {{storage: 1Gi}}, local: {{path: /mnt}},
                 nodeAffinity: {{required: {{nodeSelectorTerms: [{term}]}}}}}}}}"
    )
}

struct Cluster {
    client: Client,
    _running: Vec<Running>,
}

impl Cluster {
    async fn start() -> Cluster {
        Cluster::start_with(|context| context).await
    }

    async fn start_strict() -> Cluster {
        Cluster::start_with(|it| it.with_semantics(Semantics::V0_5).with_kubelet_mode(KubeletMode::Strict)).await
    }

    async fn create_yaml(&self, resource: &Resource, text: &str) {
        let namespace = if resource.namespaced { NAMESPACE } else { "" };
        self.client.api(resource).create(namespace, &object::yaml::parse(text.as_bytes()).unwrap()).await.unwrap();
    }

    async fn start_with(configure: fn(Context) -> Context) -> Cluster {
        let store = test_kit::store();
        let server = Server::new(store, Options::default()).await.unwrap();
        let moment = Duration::from_millis(50);
        let simulated = Simulated { nodes: 2, pod_start: moment, pod_run: moment };
        let context = configure(Context::new(server, Settings { simulated, ..Settings::default() }));
        Cluster { client: context.client().clone(), _running: start(&context, |_| true) }
    }

    async fn create(&self, resource: &Resource, text: &str) {
        let object = json::parse(text.as_bytes()).unwrap();
        self.client.api(resource).create(NAMESPACE, &object).await.unwrap();
    }

    /// Waits until an object is as it should be.
    async fn until(&self, resource: &Resource, name: &str, holds: impl Fn(&Value) -> bool) -> Value {
        let api = self.client.api(resource);
        let find = async || api.find(NAMESPACE, name).await.unwrap();
        match test_kit::read_until(find, |found| found.as_ref().is_some_and(&holds)).await {
            Some(object) if holds(&object) => object,
            other => panic!("{} {name} stays as it is: {other:?}", resource.kind),
        }
    }

    async fn list(&self, resource: &Resource) -> Vec<Value> {
        self.client.api(resource).list(NAMESPACE, &ListParams::default()).await.unwrap().items
    }
}

fn is(object: &Value, condition: &str) -> bool {
    let conditions = object.sub("status").list("conditions");
    conditions.iter().any(|c| c.text("type") == condition && c.text("status") == "True")
}

#[tokio::test(start_paused = true)]
async fn jobs_end_as_their_pods_are_told_to() {
    let cluster = Cluster::start().await;
    let job = |name: &str, annotations: &str| {
        format!(
            r#"{{"apiVersion":"batch/v1","kind":"Job","metadata":{{"name":"{name}"}},"spec":{{"completions":2,"parallelism":2,"backoffLimit":0,
            "template":{{"metadata":{{"annotations":{annotations}}},"spec":{{"restartPolicy":"Never","containers":[{{"name":"c","image":"i"}}]}}}}}}}}"#
        )
    };
    cluster.create(&JOBS, &job("good", "{}")).await;
    cluster.create(&JOBS, &job("bad", r#"{"simulated.stanchion.dev/exit-code":"3"}"#)).await;
    let good = cluster.until(&JOBS, "good", |job| is(job, "Complete")).await;
    assert_eq!(good.sub("status").int("succeeded"), 2);
    let bad = cluster.until(&JOBS, "bad", |job| is(job, "Failed")).await;
    assert_eq!(bad.sub("status").list("conditions").first().map(|c| c.text("reason")), Some("BackoffLimitExceeded"));
    // The pods stay, counted and let go.
    let pods = cluster.list(&PODS).await;
    assert!(pods.iter().all(|pod| pod.meta_list("finalizers").is_empty()), "{pods:?}");
}

#[tokio::test(start_paused = true)]
async fn a_pod_follows_a_local_volume_and_is_the_only_user_of_an_exclusive_claim() {
    let cluster = Cluster::start_strict().await;
    let pod = |name: &str| {
        let volume = "{name: d, persistentVolumeClaim: {claimName: data}}";
        format!("{{metadata: {{name: {name}}}, spec: {{containers: [{{name: c, image: i}}], volumes: [{volume}]}}}}")
    };
    let is_rejected = |why: &'static str| move |pod: &Value| json::to_string(pod.sub("status")).contains(why);
    cluster.create_yaml(&STORAGE_CLASSES, LOCAL_CLASS).await;
    cluster.create_yaml(&PERSISTENT_VOLUME_CLAIMS, LOCAL_CLAIM).await;
    cluster.create_yaml(&PODS, &pod("first")).await;
    cluster.until(&PODS, "first", is_rejected("didn't find available persistent volumes to bind")).await;

    cluster.create_yaml(&PERSISTENT_VOLUMES, &local_volume("disk", "node-2")).await;
    let first = cluster.until(&PODS, "first", |pod| is(pod, "Ready")).await;
    assert_eq!(first.sub("spec").text("nodeName"), "node-2");

    cluster.create_yaml(&PODS, &pod("second")).await;
    cluster.until(&PODS, "second", is_rejected("ReadWriteOncePod")).await;
    cluster.client.api(&PODS).delete(NAMESPACE, "first", &DeleteParams::default()).await.unwrap();
    cluster.until(&PODS, "second", |pod| is(pod, "Ready")).await;
}

#[tokio::test(start_paused = true)]
async fn pods_that_wait_for_local_volumes_already_occupy_their_nodes() {
    let cluster = Cluster::start_strict().await;
    cluster.create_yaml(&STORAGE_CLASSES, LOCAL_CLASS).await;
    let owner = |name: &str| format!("metadata: {{name: {name}, labels: {{app: db}}}}");
    for name in ["a", "b"] {
        for node in ["node-1", "node-2"] {
            cluster.create_yaml(&PERSISTENT_VOLUMES, &local_volume(&format!("{node}-{name}"), node)).await;
        }
        cluster
            .create_yaml(&PERSISTENT_VOLUME_CLAIMS, &LOCAL_CLAIM.replace("name: data", &format!("name: {name}")))
            .await;
    }
    let apart = "{labelSelector: {matchLabels: {app: db}}, topologyKey: kubernetes.io/hostname}";
    let create = async |name: &str| {
        let spec = format!(
            "containers: [{{name: c, image: i}}], volumes: [{{name: d, persistentVolumeClaim: {{claimName: {name}}}}}],
             affinity: {{podAntiAffinity: {{requiredDuringSchedulingIgnoredDuringExecution: [{apart}]}}}}"
        );
        cluster.create_yaml(&PODS, &format!("{{{}, spec: {{{spec}}}}}", owner(name))).await;
    };
    tokio::join!(create("a"), create("b"));
    for name in ["a", "b"] {
        cluster.until(&PODS, name, |pod| is(pod, "Ready")).await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_namespace_is_deleted_without_a_conversion_whatever_versions_are_stored() {
    const CRDS: Resource =
        Resource::known("apiextensions.k8s.io", "v1", "customresourcedefinitions", "CustomResourceDefinition", false);
    let cluster = Cluster::start_with(|it| it.with_semantics(Semantics::V0_5)).await;
    let apply = async |resource: &Resource, namespace: &str, fields: &str| {
        let text = format!("{{apiVersion: {}, kind: {}, {fields}}}", resource.api_version(), resource.kind);
        let object = object::yaml::parse(text.as_bytes()).unwrap();
        let (name, patch) = (object.name().to_owned(), Patch::Apply { object, manager: "test".into(), force: true });
        cluster.client.api(resource).patch(namespace, &name, &patch, &Default::default()).await.unwrap();
    };
    apply(&NAMESPACES, "", "metadata: {name: team}").await;
    for stored in ["v1beta1", "v1"] {
        let schema = "schema: {openAPIV3Schema: {type: object}}";
        let version = |name: &str| format!("{{name: {name}, served: true, storage: {}, {schema}}}", name == stored);
        let webhook = "{conversionReviewVersions: [v1], clientConfig: {service: {namespace: default, name: absent}}}";
        let crd = format!(
            "metadata: {{name: queues.example.com}},
             spec: {{group: example.com, scope: Namespaced, names: {{plural: queues, kind: Queue}},
                    conversion: {{strategy: Webhook, webhook: {webhook}}}, versions: [{}, {}]}}",
            version("v1beta1"),
            version("v1")
        );
        apply(&CRDS, "", &crd).await;
        let queues = Resource::known("example.com", stored, "queues", "Queue", true);
        apply(&queues, "team", &format!("metadata: {{name: {stored}}}")).await;
    }
    let namespaces = cluster.client.api(&NAMESPACES);
    namespaces.delete("", "team", &DeleteParams::default()).await.unwrap();
    test_kit::until("the namespace is gone", async || namespaces.find("", "team").await.unwrap().is_none()).await;
}

#[tokio::test(start_paused = true)]
async fn a_pod_gets_its_volume_runs_is_found_and_stops() {
    let cluster = Cluster::start().await;
    cluster
        .create(
            &PERSISTENT_VOLUME_CLAIMS,
            r#"{"apiVersion":"v1","kind":"PersistentVolumeClaim","metadata":{"name":"data"},
            "spec":{"accessModes":["ReadWriteOnce"],"resources":{"requests":{"storage":"1Gi"}}}}"#,
        )
        .await;
    cluster
        .create(
            &SERVICES,
            r#"{"apiVersion":"v1","kind":"Service","metadata":{"name":"web"},
            "spec":{"type":"LoadBalancer","selector":{"app":"web"},"ports":[{"port":80}]}}"#,
        )
        .await;
    cluster
        .create(
            &PODS,
            r#"{"apiVersion":"v1","kind":"Pod","metadata":{"name":"web","labels":{"app":"web"}},"spec":{
            "containers":[{"name":"c","image":"i"}],"volumes":[{"name":"d","persistentVolumeClaim":{"claimName":"data"}}]}}"#,
        )
        .await;
    let pod = cluster.until(&PODS, "web", |pod| is(pod, "Ready")).await;
    cluster.until(&PERSISTENT_VOLUME_CLAIMS, "data", |claim| claim.sub("status").text("phase") == "Bound").await;
    let balanced = |service: &Value| !service.sub("status").sub("loadBalancer").list("ingress").is_empty();
    cluster.until(&SERVICES, "web", balanced).await;
    let address = pod.sub("status").text("podIP").to_owned();
    test_kit::until("a slice has the address", async || {
        let slices = cluster.list(&ENDPOINT_SLICES).await;
        slices.iter().flat_map(|s| s.list("endpoints")).any(|e| e.strings("addresses").contains(&&*address))
    })
    .await;
    let api = cluster.client.api(&PODS);
    api.delete(NAMESPACE, "web", &DeleteParams::default()).await.unwrap();
    test_kit::until("the Pod is gone", async || api.find(NAMESPACE, "web").await.unwrap().is_none()).await;
}
