//! The rules of CRDs, custom resources, watches and `check` that depend on `--kubernetes-version`.

mod check;
mod custom_resources;
mod streaming_lists;

use compat::client::{Client, Request};
use compat::server::Server;
use object::{Value, json};
use std::path::Path;

const PROGRAM: &str = env!("CARGO_BIN_EXE_stanchion");

/// Starts a server of version 1.`minor` with the flags of the recorded cases.
fn start(minor: u8, flags: &[&str]) -> Server {
    let version = format!("--kubernetes-version=1.{minor}");
    let own = [version.as_str(), "--controllers=-*", "--disable-admission-plugins=ServiceAccount"];
    Server::start(Path::new(PROGRAM), &[&own, flags].concat()).unwrap()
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
