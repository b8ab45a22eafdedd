//! The warnings of kube-apiserver's stand-in.

use super::environment::Environment;
use super::life_cycle::wait_until;
use super::{Running, connectable};
use compat::client::{Client, Request};
use object::json;
use std::fs;

#[tokio::test]
async fn warnings_are_json_and_name_their_subject() {
    let environment = Environment::new();
    let log = environment.directory.path().join("log");
    let mut command =
        environment.command("--logging-format=json --misspelt=1 --controllers=garbage-collector-controller");
    let _server = Running(command.stderr(fs::File::create(&log).unwrap()).spawn().unwrap());
    connectable(environment.target.address.port());
    let owner = "{apiVersion: example.com/v1, kind: Unserved, name: owner, uid: u}";
    let body = format!("apiVersion: v1\nkind: Namespace\nmetadata: {{name: child, ownerReferences: [{owner}]}}");
    let request = Request::new("POST", "/api/v1/namespaces").body("application/yaml", body.into_bytes());
    assert_eq!(Client::new(environment.target.clone()).send(&request).await.unwrap().code, 201);
    for (field, start) in [("message", "ignoring --misspelt: "), ("object", "[example.com/v1/Unserved, ")] {
        wait_until(start, || {
            let text = fs::read_to_string(&log).unwrap();
            let mut entries = text.lines().filter_map(|line| json::parse(line.as_bytes()).ok());
            entries.any(|entry| entry.str_at(&["fields", field]).is_some_and(|text| text.starts_with(start)))
        });
    }
}
