//! Two servers share etcd, and one of them gets a new encryption key first.

use compat::client::{Client, Request};
use compat::etcd::Etcd;
use compat::server::Server;
use object::{Value, json};
use std::path::Path;
use std::time::Duration;

const SECRETS: &str = "/api/v1/namespaces/default/secrets";
const CONFIG_MAPS: &str = "/api/v1/namespaces/default/configmaps";
const LEASE: &str = "/apis/coordination.k8s.io/v1/namespaces/kube-system/leases/kube-controller-manager";

/// Writes a configuration with keys whose names are single letters.
fn configure(file: &Path, keys: &str) {
    let key = |name: char| format!("{{name: key-{name}, secret: {}}}", name.to_string().repeat(32));
    let keys = keys.chars().map(key).collect::<Vec<_>>().join(",");
    let resources = format!("[{{resources: [secrets], providers: [{{aesgcm: {{keys: [{keys}]}}}}]}}]");
    let text =
        format!("{{apiVersion: apiserver.config.k8s.io/v1, kind: EncryptionConfiguration, resources: {resources}}}");
    std::fs::write(file, text).unwrap();
}

fn start(etcd: &Etcd, file: &Path, keys: &str) -> Server {
    configure(file, keys);
    let storage = format!("etcd://{}", etcd.endpoint);
    let flags = ["--storage", &storage, "--encryption-provider-config", file.to_str().unwrap()];
    Server::start_durable(Path::new(env!("CARGO_BIN_EXE_stanchion")), &flags).unwrap()
}

async fn send(server: &Server, method: &str, path: &str, body: &str) -> (u16, Value) {
    let request = Request::new(method, path).body("application/json", body);
    let response = Client::new(server.target.clone()).send_once(&request).await.unwrap();
    (response.code, json::parse(&response.body).unwrap_or_default())
}

async fn await_code(server: &Server, path: &str, code: u16) {
    let polling = async {
        while send(server, "GET", path, "").await.0 != code {
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
    };
    tokio::time::timeout(Duration::from_secs(120), polling).await.unwrap_or_else(|_| panic!("{path}: never {code}"));
}

fn dependent(name: &str, kind: &str, owner: &Value) -> String {
    let (owner, uid) = (owner.name(), owner.meta_str("uid"));
    let reference = format!(r#"{{"apiVersion":"v1","kind":"{kind}","name":"{owner}","uid":"{uid}"}}"#);
    format!(r#"{{"metadata":{{"name":"{name}","ownerReferences":[{reference}]}}}}"#)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs etcd"]
async fn an_undecryptable_secret_fails_only_its_requests_and_is_not_collected() {
    let (etcd, dir) = (Etcd::require(&[]), tempfile::tempdir().unwrap());
    let late_keys = dir.path().join("late.yaml");
    let late = start(&etcd, &late_keys, "a");
    // The server that lacks the key runs the garbage collector.
    await_code(&late, LEASE, 200).await;
    let early = start(&etcd, &dir.path().join("early.yaml"), "ba");
    let (_, top) = send(&late, "POST", CONFIG_MAPS, r#"{"metadata":{"name":"top"}}"#).await;
    let (_, secret) = send(&early, "POST", SECRETS, &dependent("middle", "ConfigMap", &top)).await;
    assert_eq!(send(&late, "POST", CONFIG_MAPS, &dependent("bottom", "Secret", &secret)).await.0, 201);

    let middle = format!("{SECRETS}/middle");
    for path in [&middle, SECRETS, "/api/v1/secrets?labelSelector=a", "/stanchion/v1/export"] {
        let (code, status) = send(&late, "GET", path, "").await;
        assert!(code >= 500 && status.str_at(&["message"]).unwrap().contains("key-b"), "{path}: {code} {status:?}");
    }
    for path in [CONFIG_MAPS, "/api/v1/namespaces/kube-system/secrets", "/readyz"] {
        assert_eq!(send(&late, "GET", path, "").await.0, 200, "{path}");
    }
    assert_eq!(send(&late, "POST", SECRETS, r#"{"metadata":{"name":"middle"}}"#).await.0, 409);
    assert_eq!(send(&late, "DELETE", &format!("{CONFIG_MAPS}/top"), r#"{"propagationPolicy":"Orphan"}"#).await.0, 200);
    // The collector handles writes in order, so it has seen the deletion once it has collected this.
    let absent = json::parse(br#"{"metadata":{"name":"absent","uid":"1"}}"#).unwrap();
    assert_eq!(send(&late, "POST", CONFIG_MAPS, &dependent("garbage", "ConfigMap", &absent)).await.0, 201);
    await_code(&late, &format!("{CONFIG_MAPS}/garbage"), 404).await;
    assert_eq!(send(&late, "GET", &format!("{CONFIG_MAPS}/top"), "").await.0, 200);

    configure(&late_keys, "ba");
    assert!(compat::server::kill().args(["-HUP", &late.id().to_string()]).status().unwrap().success());
    await_code(&late, &format!("{CONFIG_MAPS}/top"), 404).await;
    let (code, orphan) = send(&late, "GET", &middle, "").await;
    assert_eq!((code, orphan.at(&["metadata", "ownerReferences"])), (200, None));
    assert_eq!(send(&late, "GET", &format!("{CONFIG_MAPS}/bottom"), "").await.0, 200);
}
