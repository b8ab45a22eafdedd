//! The objects and requests of the benchmark.

use crate::cluster::Cluster;
use crate::connection::{Connection, Protocol};
use crate::{Result, load, webhook};
use compat::client::Request;
use object::{Value, json, map};

pub const JSON: &str = "application/json";
pub const PROTOBUF: &str = "application/vnd.kubernetes.protobuf";
pub const TABLE: &str = "application/json;as=Table;v=v1;g=meta.k8s.io";
pub const METADATA: &str = "application/vnd.kubernetes.protobuf;as=PartialObjectMetadataList;v=v1;g=meta.k8s.io";
pub const YAML: &str = "application/yaml";

/// Creates the objects that the rows need, and returns the token of a ServiceAccount that can read and patch Pods.
pub async fn install(cluster: &Cluster) -> Result<String> {
    let mut admin = Connection::open(&cluster.target, Protocol::Http1).await?;
    for namespace in ["read", "write", "watch", "webhook", "policy"] {
        admin.create("/api/v1/namespaces", &format!("metadata: {{name: {namespace}}}")).await?;
    }
    for document in include_str!("setup.yaml").replace("WEBHOOK", &webhook::start(cluster).await?).split("---\n") {
        let object = object::yaml::parse(document.as_bytes()).map_err(|error| error.to_string())?;
        admin.create(&collection("", &object), document).await?;
    }
    // kube-apiserver activates policies asynchronously, and delays creates for five seconds after a new CRD.
    tokio::time::sleep(std::time::Duration::from_secs(5)).await;
    let denied = deployment("denied", 0);
    let mutated = admin.create(&collection("webhook", &denied), &json::to_string(&denied)).await?;
    mutated.at(&["metadata", "annotations", "mutated"]).ok_or("the webhook is not active")?;
    admin.drain(&create("policy", &denied)).await.err().ok_or("the policy is not active")?;

    load::fill(cluster, 0..500, |n| create("read", &config_map(n))).await?;
    load::fill(cluster, 0..500, |n| create("read", &pod(n, n / 5))).await?;
    load::fill(cluster, 0..500, |n| create("read", &route(n, 0))).await?;
    let accounts = "/api/v1/namespaces/read/serviceaccounts";
    admin.create(accounts, "metadata: {name: controller}").await?;
    let issued = admin.create(&format!("{accounts}/controller/token"), "spec: {}").await?;
    Ok(issued.str_at(&["status", "token"]).ok_or("no token was issued")?.to_owned())
}

pub fn config_map(number: usize) -> Value {
    object("v1", "ConfigMap", &format!("m{number}"), "data", map! { "a" => "x".repeat(900) }.into())
}

/// Returns a Pod of about 2.5 KB. Its `app` label and its node are named after `group`.
pub fn pod(number: usize, group: usize) -> Value {
    let mut pod = object("v1", "Pod", &format!("p{number}"), "spec", pod_spec(0));
    pod.set_at(&["metadata", "labels", "app"], format!("a{group}").into());
    pod.set_at(&["spec", "nodeName"], format!("n{group}").into());
    pod
}

pub fn deployment(name: &str, generation: usize) -> Value {
    let labels = map! { "app" => "web" };
    let template = map! { "metadata" => map! { "labels" => labels.clone() }, "spec" => pod_spec(generation) };
    let spec = map! { "selector" => map! { "matchLabels" => labels }, "template" => template };
    object("apps/v1", "Deployment", name, "spec", spec.into())
}

pub fn route(number: usize, generation: usize) -> Value {
    let rule = |index| map! { "path" => format!("/{index}/{generation}"), "backend" => "web", "port" => 80 };
    let spec = map! { "gateway" => format!("g{}", number / 5), "rules" => (0..8).map(rule).collect::<Vec<_>>() };
    object("example.com/v1", "Route", &format!("r{number}"), "spec", spec.into())
}

fn pod_spec(generation: usize) -> Value {
    let env: Vec<_> = (0..20).map(|index| map! { "name" => format!("E{index}"), "value" => "value" }).collect();
    let (image, ports) = (format!("nginx:1.{generation}"), vec![map! { "containerPort" => 80 }]);
    map! { "containers" => vec![map! { "name" => "web", "image" => image, "ports" => ports, "env" => env }] }.into()
}

fn object(api_version: &str, kind: &str, name: &str, field: &str, content: Value) -> Value {
    map! { "apiVersion" => api_version, "kind" => kind, "metadata" => map! { "name" => name }, field => content }.into()
}

fn collection(namespace: &str, object: &Value) -> String {
    let text = |field| object.str_at(&[field]).unwrap_or_default();
    let root = if text("apiVersion") == "v1" { "api" } else { "apis" };
    let scope = if namespace.is_empty() { String::new() } else { format!("namespaces/{namespace}/") };
    format!("/{root}/{}/{scope}{}s", text("apiVersion"), text("kind").to_lowercase()).replace("policys", "policies")
}

pub fn get(path: &str, accept: &str) -> Request {
    Request::new("GET", path).header("Accept", accept)
}

pub fn create(namespace: &str, object: &Value) -> Request {
    Request::new("POST", collection(namespace, object)).body(JSON, json::to_vec(object))
}

pub fn apply(namespace: &str, object: &Value) -> Request {
    let path = format!("{}/{}?fieldManager=bench", collection(namespace, object), object.name());
    Request::new("PATCH", path).body("application/apply-patch+yaml", json::to_vec(object))
}

/// Returns a POST or PUT that is protobuf in both directions.
pub fn write_protobuf(method: &str, namespace: &str, object: &Value) -> Request {
    let name = if method == "PUT" { format!("/{}", object.name()) } else { String::new() };
    let request = Request::new(method, collection(namespace, object) + &name).header("Accept", PROTOBUF);
    request.body(PROTOBUF, kinds::protobuf::write(object).unwrap_or_default())
}

/// Returns a patch of a Pod's conditions, as a kubelet sends it.
pub fn patch_status(namespace: &str, pod: usize, message: &str) -> Request {
    let patch = format!(r#"{{"status":{{"conditions":[{{"type":"Ready","status":"False","message":"{message}"}}]}}}}"#);
    let request = Request::new("PATCH", format!("/api/v1/namespaces/{namespace}/pods/p{pod}/status"));
    request.header("Accept", PROTOBUF).body("application/strategic-merge-patch+json", patch)
}
