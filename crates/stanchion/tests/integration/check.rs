//! `stanchion check` agrees with a dry run on the server, for valid and broken objects of every kind.

use client::kubeconfig::Kubeconfig;
use client::{Client, Connection, WriteParams};
use object::{Value, json, yaml};
use std::collections::HashSet;
use std::path::Path;
use std::process::Command;
use std::sync::Arc;

const PROGRAM: &str = env!("CARGO_BIN_EXE_stanchion");

/// Returns the object, and copies with an invalid name, a wrong type, or one field removed.
fn variants(object: &Value) -> Vec<Value> {
    let mut all = vec![object.clone(); 3];
    all[1].set_at(&["metadata", "name"], "Not/Valid".into());
    all[2].set_at(&["metadata", "labels"], "text".into());
    for key in object.get("spec").and_then(Value::as_object).into_iter().flat_map(|spec| spec.keys()).take(3) {
        all.push(object.clone());
        all.last_mut().unwrap().remove_at(&["spec", key]);
    }
    all
}

#[tokio::test]
async fn verdicts_equal_those_of_a_dry_run() {
    let flags = ["--disable-admission-plugins=ServiceAccount", "--service-cluster-ip-range=10.0.0.0/12,fd00::/108"];
    let server = compat::server::Server::start(Path::new(PROGRAM), &flags).unwrap();
    let client = Client::new(Arc::new(Connection::new(&Kubeconfig::read(&server.kubeconfig, None).unwrap()).unwrap()));
    let list = yaml::parse(include_bytes!("../../../../compat/every-kind.yaml")).unwrap();
    let (file, dry_run) =
        (server.folder().join("objects.json"), WriteParams { dry_run: true, ..WriteParams::default() });
    let (mut kinds, mut rejected, mut differences) = (HashSet::new(), 0, Vec::new());
    for object in list.get("items").and_then(Value::as_array).unwrap() {
        let [version, kind] = ["apiVersion", "kind"].map(|key| object.str_at(&[key]).unwrap());
        let Some(resource) = client.resource_of(version, kind).await.unwrap() else { continue };
        if !kinds.insert((version, kind)) {
            continue;
        }
        // The valid object comes last, so that no broken copy is taken for an update of it.
        let variants: Vec<Value> = variants(object).into_iter().rev().collect();
        std::fs::write(&file, variants.iter().map(|variant| json::to_string(variant) + "\n").collect::<String>())
            .unwrap();
        let output = Command::new(PROGRAM).args(["check", "-o", "json"]).arg(&file).output().unwrap();
        let report = json::parse(&output.stdout).unwrap();
        for (line, variant) in (1..).zip(&variants) {
            let findings = report.get("findings").and_then(Value::as_array).unwrap().iter();
            let errors = findings
                .filter(|f| f.get("line") == Some(&Value::Int(line)) && f.str_at(&["severity"]) == Some("error"));
            let errors: Vec<&str> = errors.filter_map(|finding| finding.str_at(&["message"])).collect();
            let namespace = if resource.namespaced { "default" } else { "" };
            let expected = client.api(&resource).create_with(namespace, variant, &dry_run).await.err();
            rejected += usize::from(expected.is_some());
            // Printed metadata ends with the client's name and the time.
            let errors: Vec<&str> = errors.iter().filter_map(|error| error.split("ManagedFields:").next()).collect();
            let agrees = match &expected {
                None => errors.is_empty(),
                Some(expected) => errors.first().is_some_and(|error| expected.to_string().contains(error)),
            };
            if !agrees {
                differences.push(format!("{kind}, line {line}: {errors:?}, but the server returned {expected:?}"));
            }
        }
    }
    assert!(differences.is_empty(), "{differences:#?}");
    assert!(kinds.len() >= 50 && rejected >= 100, "{} kinds, {rejected} rejected", kinds.len());
}

#[test]
fn files_can_be_named_as_for_kubectl() {
    let directory = tempfile::tempdir().unwrap();
    for (file, name) in [("a.yaml", "a"), ("b.yaml", "B"), ("c.yaml", "C")] {
        let text = format!("{{apiVersion: v1, kind: ConfigMap, metadata: {{name: {name}}}}}");
        std::fs::write(directory.path().join(file), text).unwrap();
    }
    let check =
        |words: &[&str]| Command::new(PROGRAM).current_dir(&directory).arg("check").args(words).output().unwrap();
    assert!(check(&["-f", "a.yaml"]).status.success());
    let output = check(&["-f", "a.yaml", "--filename", "b.yaml", "c.yaml"]);
    let report = String::from_utf8(output.stdout).unwrap();
    assert!(output.status.code() == Some(1) && report.contains("b.yaml") && report.contains("c.yaml"), "{report}");
}
