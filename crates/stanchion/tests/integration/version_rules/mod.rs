//! The rules of CRDs, custom resources, watches, controllers and `check` that depend on `--kubernetes-version`.

mod add_ons;
mod check;
mod controllers;
mod custom_resources;
mod optional;
mod prerelease;
mod streaming_lists;

use crate::builtin_versions::send;
use compat::client::{Client, Request};
use compat::server::Server;
use object::{Value, json, yaml};
use std::path::Path;
use std::time::{Duration, Instant};

const PROGRAM: &str = env!("CARGO_BIN_EXE_stanchion");

/// Starts a server of version 1.`minor` with the flags of the recorded cases.
fn start(minor: u8, flags: &[&str]) -> Server {
    let version = format!("--kubernetes-version=1.{minor}");
    let own = [version.as_str(), "--controllers=-*", "--disable-admission-plugins=ServiceAccount"];
    Server::start(Path::new(PROGRAM), &[&own, flags].concat()).unwrap()
}

/// Runs steps in the format of `builtin_versions.yaml`. A response must match `expect`, or come to match `until`.
async fn run(server: &Server, steps: &str) {
    let mut client = Client::new(server.target.clone());
    for step in yaml::parse(steps.as_bytes()).unwrap().as_array().unwrap() {
        let expected = step.str_at(&["until"]).or(step.str_at(&["expect"])).unwrap_or("20");
        let (code, text) = expected.split_once(' ').unwrap_or((expected, ""));
        let deadline = Instant::now() + Duration::from_secs(90);
        loop {
            let response = send(&mut client, step).await;
            let has_text =
                text.strip_prefix("without ").map_or(response.contains(text), |text| !response.contains(text));
            if response.starts_with(code) && has_text {
                break;
            }
            assert!(step.get("until").is_some() && Instant::now() < deadline, "{}\n{response}", json::to_string(step));
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
    }
}

async fn post(client: &mut Client, path: &str, body: &str) -> (u16, Value) {
    let response = client.send(&Request::new("POST", path).body("application/json", body)).await.unwrap();
    (response.code, json::parse(&response.body).unwrap())
}

/// Returns a cluster-scoped CRD of `things` in a group, whose `spec` has a schema.
fn crd(group: &str, spec: &str) -> String {
    format!(
        r#"{{"apiVersion":"apiextensions.k8s.io/v1","kind":"CustomResourceDefinition","metadata":{{"name":"things.{group}"}},
        "spec":{{"group":"{group}","scope":"Cluster","names":{{"kind":"Thing","plural":"things"}},"versions":[{{"name":"v1",
        "served":true,"storage":true,"subresources":{{"status":{{}}}},
        "schema":{{"openAPIV3Schema":{{"type":"object","properties":{{"spec":{spec}}}}}}}}}]}}}}"#
    )
}

fn thing(group: &str, spec: &str) -> String {
    format!(r#"{{"apiVersion":"{group}/v1","kind":"Thing","metadata":{{"name":"a"}},"spec":{spec}}}"#)
}
