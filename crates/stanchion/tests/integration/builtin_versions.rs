//! Runs the requests of `builtin_versions.yaml` against each Kubernetes version.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use compat::client::{Client, Request};
use compat::server::Server;
use object::{Value, json, yaml};
use rcgen::{BasicConstraints, CertificateParams, IsCa, KeyPair};
use std::path::Path;

/// Returns the steps, with fresh keys and certificates in place of their variables.
fn steps() -> Vec<Value> {
    let (key, other_key) = (KeyPair::generate().unwrap(), KeyPair::generate().unwrap());
    let mut authority = CertificateParams::default();
    authority.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    let now = jiff::Timestamp::now().as_second();
    let mut leaf = CertificateParams::default();
    leaf.not_before = rcgen::date_time_ymd(1970, 1, 1) + std::time::Duration::from_secs(now.unsigned_abs());
    leaf.not_after = leaf.not_before + std::time::Duration::from_secs(7200);
    let time = |offset| jiff::Timestamp::from_second(now + offset).unwrap().to_string();
    let mut text = include_str!("builtin_versions.yaml").to_owned();
    for (variable, value) in [
        ("$AUTHORITY", authority.self_signed(&key).unwrap().pem()),
        ("$LEAF", leaf.self_signed(&key).unwrap().pem()),
        ("$OTHER_LEAF", leaf.self_signed(&other_key).unwrap().pem()),
        ("$REQUEST", STANDARD.encode(CertificateParams::default().serialize_request(&key).unwrap().der())),
        ("$START", time(0)),
        ("$MIDDLE", time(3600)),
        ("$END", time(7200)),
    ] {
        text = text.replace(variable, &json::to_string(&value.into()));
    }
    yaml::parse(text.as_bytes()).unwrap().as_array().unwrap().to_vec()
}

fn flags(minor: u8) -> Vec<String> {
    let flags = ["--controllers=-*", "--disable-admission-plugins=ServiceAccount"].map(str::to_owned);
    flags.into_iter().chain([format!("--kubernetes-version=1.{minor}")]).collect()
}

/// Sends a step, and returns the status code, the warnings and the body as one text.
pub async fn send(client: &mut Client, step: &Value) -> String {
    let (method, path) = step.str_at(&["send"]).unwrap().split_once(' ').unwrap();
    let token = format!("Bearer {}token", step.str_at(&["as"]).unwrap_or("admin"));
    let mut request = Request { headers: vec![("Authorization".to_owned(), token)], ..Request::new(method, path) };
    for (name, value) in step.get("headers").and_then(Value::as_object).into_iter().flat_map(|headers| headers.iter()) {
        request = request.header(name, value.as_str().unwrap());
    }
    if let Some(body) = step.get("body").map(json::to_vec).or(step.str_at(&["text"]).map(Vec::from)) {
        let media_type = if method == "PATCH" { "application/merge-patch+json" } else { "application/json" };
        request = request.body(step.str_at(&["type"]).unwrap_or(media_type), body);
    }
    let response = client.send(&request).await.unwrap();
    let warnings = response.headers.get_all("Warning").iter().map(|warning| warning.to_str().unwrap());
    let (warnings, body) = (warnings.collect::<String>(), String::from_utf8_lossy(&response.body));
    format!("{} {warnings} {body}", response.code).replace(['\\', '"'], "")
}

async fn check(minor: u8) {
    let flags = flags(minor);
    let flags: Vec<&str> = flags.iter().map(String::as_str).collect();
    let server = Server::start(Path::new(env!("CARGO_BIN_EXE_stanchion")), &flags).unwrap();
    let (mut client, mut failures) = (Client::new(server.target.clone()), Vec::new());
    for step in steps() {
        let Some(expected) = (33..=minor).rev().find_map(|since| step.str_at(&[&format!("v{since}")])) else {
            continue;
        };
        let (code, text) = expected.split_once(' ').unwrap_or((expected, ""));
        let response = send(&mut client, &step).await;
        let has_text = text.strip_prefix("without ").map_or(response.contains(text), |text| !response.contains(text));
        if !response.starts_with(code) || !has_text {
            failures.push(format!("{}\n  expected {expected}\n  got {response}", json::to_string(&step)));
        }
    }
    assert!(failures.is_empty(), "{}", failures.join("\n"));
}

#[tokio::test]
async fn rules_of_1_33() {
    check(33).await;
}

#[tokio::test]
async fn rules_of_1_34() {
    check(34).await;
}

#[tokio::test]
async fn rules_of_1_35() {
    check(35).await;
}

#[tokio::test]
async fn rules_of_1_36() {
    check(36).await;
}

#[tokio::test]
async fn rules_of_1_37() {
    check(37).await;
}

#[tokio::test]
async fn objects_that_a_later_version_rejects_stay_updatable() {
    const OBJECTS: &str = "
    - send: POST /apis/networking.k8s.io/v1/namespaces/default/networkpolicies
      body: {metadata: {name: old}, spec: {ingress: [{from: [{ipBlock: {cidr: 192.0.2.7/24}}]}]}}
    - send: POST /apis/apps/v1/namespaces/default/statefulsets
      body:
        metadata: {name: old}
        spec: {selector: {matchLabels: {a: b}}, template: {metadata: {labels: {a: b}}, spec: {containers: [{name: c}]}}}
    - send: POST /apis/autoscaling/v2/namespaces/default/horizontalpodautoscalers
      body: {metadata: {name: old}, spec: {maxReplicas: 2, scaleTargetRef: {kind: Deployment, name: web}}}
    - send: POST /apis/apps/v1/namespaces/default/deployments
      body:
        metadata: {name: old}
        spec:
          selector: {matchLabels: {a: b}}
          template: {metadata: {labels: {a: b}}, spec: {containers: [{name: c, image: app}], volumes: [{name: v, image: {}}]}}
    - send: POST /api/v1/namespaces/default/pods
      body:
        metadata: {name: old}
        spec:
          hostAliases: [{ip: 192.000.002.007}]
          initContainers: [{name: i, image: app, resizePolicy: [{resourceName: cpu, restartPolicy: RestartContainer}]}]
          containers: [{name: c, image: app}]
    ";
    let [mut oldest, newest] = [33, 37].map(flags);
    oldest.push("--feature-gates=ImageVolume=true".to_owned());
    let [oldest, newest] = [&oldest, &newest].map(|flags| flags.iter().map(String::as_str).collect::<Vec<_>>());
    let mut server = Server::start_durable(Path::new(env!("CARGO_BIN_EXE_stanchion")), &oldest).unwrap();
    let objects = yaml::parse(OBJECTS.as_bytes()).unwrap();
    let mut client = Client::new(server.target.clone());
    for step in objects.as_array().unwrap() {
        let response = send(&mut client, step).await;
        assert!(response.starts_with("201"), "{response}");
    }
    server.restart_with(&newest).unwrap();
    let mut client = Client::new(server.target.clone());
    for step in objects.as_array().unwrap() {
        let response = send(&mut client, step).await;
        assert!(response.starts_with("422"), "{response}");
        let mut update = yaml::parse(b"body: {metadata: {labels: {updated: 'yes'}}}").unwrap();
        update.set_at(&["send"], format!("{}/old", step.str_at(&["send"]).unwrap().replace("POST", "PATCH")).into());
        let response = send(&mut client, &update).await;
        assert!(response.starts_with("200"), "{response}");
    }
}

#[tokio::test]
async fn a_volume_attributes_class_stays_until_no_claim_names_it() {
    const STEPS: &str = "
    - send: POST /apis/storage.k8s.io/v1/volumeattributesclasses
      body: {metadata: {name: used}, driverName: disk.example.com, parameters: {iops: '1'}}
    - send: POST /apis/storage.k8s.io/v1/volumeattributesclasses
      body: {metadata: {name: unused}, driverName: disk.example.com, parameters: {iops: '1'}}
    - send: POST /api/v1/namespaces/default/persistentvolumeclaims
      body:
        metadata: {name: data}
        spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}, volumeAttributesClassName: used}
    - send: DELETE /apis/storage.k8s.io/v1/volumeattributesclasses/used
    - send: DELETE /apis/storage.k8s.io/v1/volumeattributesclasses/unused
    - {send: GET /apis/storage.k8s.io/v1/volumeattributesclasses/unused, until: '404'}
    - {send: GET /apis/storage.k8s.io/v1/volumeattributesclasses/used, has: kubernetes.io/vac-protection}
    - send: DELETE /api/v1/namespaces/default/persistentvolumeclaims/data
    - {send: GET /apis/storage.k8s.io/v1/volumeattributesclasses/used, until: '404'}
    ";
    let flags = ["--kubernetes-version=1.34", "--workloads=simulated"];
    let server = Server::start(Path::new(env!("CARGO_BIN_EXE_stanchion")), &flags).unwrap();
    let mut client = Client::new(server.target.clone());
    for step in yaml::parse(STEPS.as_bytes()).unwrap().as_array().unwrap().iter() {
        let until = step.str_at(&["until"]);
        let mut response = send(&mut client, step).await;
        for _ in 0..600 {
            if until.is_none_or(|code| response.starts_with(code)) {
                break;
            }
            tokio::time::sleep(std::time::Duration::from_millis(100)).await;
            response = send(&mut client, step).await;
        }
        assert!(response.starts_with(until.unwrap_or("20")), "{response}");
        assert!(response.contains(step.str_at(&["has"]).unwrap_or_default()), "{response}");
    }
}
