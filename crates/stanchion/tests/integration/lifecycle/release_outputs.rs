//! The machine-readable outputs and the input files of each release in `compat/releases` keep their meaning.

use crate::lifecycle::releases::{Source, includes, read, releases_with, restore};
use crate::lifecycle::support::{CONFIG_MAPS, PROGRAM, eventually};
use compat::client::{Client, Request};
use compat::server::Server;
use object::{Map, Value, json, map};
use std::path::{Path, PathBuf};
use std::process::Command;

/// Runs a command with `-o json`, and returns its `exit` code and its `output`.
fn result(command: &mut Command, words: &str) -> Value {
    let output = command.args(words.split(' ')).args(["-o", "json"]).output().unwrap();
    let parsed = json::parse(&output.stdout)
        .unwrap_or_else(|error| panic!("{words}: {error}: {}", String::from_utf8_lossy(&output.stderr)));
    map! { "exit" => i64::from(output.status.code().unwrap()), "output" => parsed }.into()
}

/// Returns the paths of `shape` that none of `values` has with the recorded type. The shape of a list combines its items.
fn missing(path: &str, values: &[&Value], shape: &Value) -> Vec<String> {
    let has_type = |value: &&Value| match (shape, shape.as_str()) {
        (Value::Object(_), _) => value.as_object().is_some(),
        (Value::Array(_), _) => value.as_array().is_some(),
        (_, Some("str")) => value.as_str().is_some(),
        (_, Some("number")) => matches!(value, Value::Int(_) | Value::Float(_)),
        (_, Some("bool")) => matches!(value, Value::Bool(_)),
        (_, Some("object of the API")) => value.get("kind").is_some() && value.get("metadata").is_some(),
        _ => *value == shape,
    };
    if !values.iter().any(has_type) {
        return vec![path.to_owned()];
    }
    match shape {
        Value::Object(fields) => Vec::from_iter(fields.iter().flat_map(|(key, field)| {
            let found: Vec<&Value> = values.iter().filter_map(|value| value.get(key)).collect();
            missing(&format!("{path}.{key}"), &found, field)
        })),
        Value::Array(shapes) => {
            let items: Vec<&Value> = values.iter().filter_map(|value| value.as_array()).flatten().collect();
            shapes.iter().flat_map(|item| missing(&format!("{path}[]"), &items, item)).collect()
        }
        _ => Vec::new(),
    }
}

#[test]
fn a_lost_key_or_a_changed_type_is_found() {
    let [value, shape] = [r#"[{"a":"x","b":1},{"c":true}]"#, r#"[{"a":"str","b":"str","c":"bool","d":"number"}]"#]
        .map(|text| json::parse(text.as_bytes()).unwrap());
    assert_eq!(missing("", &[&value], &shape), ["[].b", "[].d"]);
}

/// Returns whether a recorded command renders a chart.
fn needs_helm(release: &Path, words: &str) -> bool {
    let has_chart = release.join("inputs/repository/shop/Chart.yaml").exists();
    words.starts_with("app rollback chart") || has_chart && words.starts_with("check repository")
}

/// Returns the commands in a section of `outputs.json` that do or do not need Helm, by release.
fn recorded(section: &str, with_helm: bool) -> Vec<(PathBuf, Map)> {
    let select = |release: PathBuf| {
        let mut commands = read(&release.join("outputs.json")).get(section)?.as_object()?.clone();
        commands.retain(|words, _| needs_helm(&release, words) == with_helm);
        (!commands.is_empty()).then_some((release, commands))
    };
    let found: Vec<_> = releases_with("outputs.json").into_iter().filter_map(select).collect();
    assert!(!found.is_empty(), "no release has such commands in {section}");
    found
}

#[test]
fn commands_print_every_key_with_its_type() {
    assert_cluster_outputs(false);
}

#[test]
fn traces_and_repositories_have_the_same_results() {
    assert_offline_outputs(false);
}

#[test]
#[ignore = "needs helm"]
fn commands_that_render_charts_have_the_same_outputs() {
    assert_cluster_outputs(true);
    assert_offline_outputs(true);
}

fn assert_cluster_outputs(with_helm: bool) {
    for (release, commands) in recorded("cluster", with_helm) {
        let (cluster, _) = restore(&release, Source::Directory, &["--manager", "--workloads=simulated"]);
        let mut lost = Vec::new();
        for (words, shape) in commands.iter() {
            let actual = result(Command::new(PROGRAM).env("KUBECONFIG", &cluster.server.kubeconfig), words);
            lost.extend(missing(&format!("{words}: "), &[&actual], shape));
        }
        assert_eq!(lost, Vec::<String>::new());
    }
}

fn assert_offline_outputs(with_helm: bool) {
    let cache = tempfile::tempdir().unwrap();
    for (release, commands) in recorded("offline", with_helm) {
        for (words, expected) in commands.iter() {
            let mut command = Command::new(PROGRAM);
            let actual = result(command.current_dir(release.join("inputs")).env("XDG_CACHE_HOME", cache.path()), words);
            assert!(includes(&actual, expected), "{words}: {}", json::to_string(&actual));
        }
    }
}

#[test]
#[ignore = "needs python3"]
fn a_replay_file_repeats_its_finding() {
    assert_replay("faulty", "");
}

#[test]
#[ignore = "needs python3"]
fn a_replay_file_passes_with_the_repaired_operator() {
    assert_replay("repaired", "1");
}

/// Replays the scenario of each release. Its operator has no bug if the variable `FIXED` is not empty.
fn assert_replay(variant: &str, fixed: &str) {
    for release in releases_with("inputs/scenario/replay.yaml") {
        let (scratch, outputs) = (tempfile::tempdir().unwrap(), read(&release.join("outputs.json")));
        let expected = |path: &[&str]| outputs.at(&["replay", variant]).unwrap().at(path).unwrap();
        let mut command = Command::new(PROGRAM);
        command.current_dir(release.join("inputs/scenario")).env("FIXED", fixed);
        let actual = result(command.args(["explore", "--output-dir"]).arg(scratch.path()), "--replay replay.yaml");
        let (report, text) = (actual.get("output").unwrap(), json::to_string(&actual));
        assert_eq!(actual.get("exit"), Some(expected(&["exit"])), "{text}");
        assert_eq!(missing("", &[report], expected(&["output", "keys"])), Vec::<String>::new(), "{text}");
        let findings = report.get("findings").and_then(Value::as_array).unwrap();
        let symptoms = Vec::from_iter(findings.iter().map(|finding| finding.get("symptoms").cloned()));
        assert!(includes(&symptoms.into(), expected(&["output", "symptoms"])), "{text}");
    }
}

/// Returns the complete lines of the trace files in a directory.
fn trace_lines(directory: &Path) -> Vec<Value> {
    let files = directory.read_dir().unwrap().map(|entry| entry.unwrap().path());
    let texts = files.filter(|file| file.to_string_lossy().ends_with(".trace.jsonl")).map(std::fs::read_to_string);
    let text: String = texts.map(Result::unwrap).collect();
    text.lines().filter_map(|line| json::parse(line.as_bytes()).ok()).collect()
}

/// Starts a server with the release's configuration file. It runs in that file's directory, and registers in `scratch`.
fn configured_server(release: &Path, scratch: &Path) -> Server {
    use std::os::unix::fs::PermissionsExt;
    let launcher: PathBuf = scratch.join("launch");
    let (inputs, servers) = (release.join("inputs"), scratch.join("servers"));
    let script =
        format!("#!/bin/sh\ncd {inputs:?} && STANCHION_TEST_SERVERS_DIR={servers:?} exec {PROGRAM:?} \"$@\"\n");
    std::fs::write(&launcher, script).unwrap();
    std::fs::set_permissions(&launcher, std::fs::Permissions::from_mode(0o755)).unwrap();
    let trace = format!("--trace={}", scratch.join("trace").display());
    Server::start_durable(&launcher, &["--config=server.yaml", &trace]).unwrap()
}

#[tokio::test]
async fn a_configuration_file_and_its_faults_have_the_same_effect() {
    for release in releases_with("inputs/server.yaml") {
        let (scratch, outputs) = (tempfile::tempdir().unwrap(), read(&release.join("outputs.json")));
        let expected = |key: &str| outputs.at(&["test server", key]).unwrap();
        let server = configured_server(&release, scratch.path());
        let mut client = Client::new(server.target.clone());
        // The second response is lost, but its object is stored.
        let create = |name: &str| {
            Request::new("POST", CONFIG_MAPS).body("application/json", format!(r#"{{"metadata":{{"name":"{name}"}}}}"#))
        };
        let mut codes = Vec::new();
        for request in [create("a"), create("b"), create("c"), Request::new("GET", format!("{CONFIG_MAPS}/b"))] {
            let response = client.send_once(&request.header("User-Agent", "operator/1")).await.unwrap();
            codes.push(Value::from(i64::from(response.code)));
        }
        assert_eq!(&Value::from(codes), expected("codes"));
        let version = json::parse(&client.send(&Request::new("GET", "/version")).await.unwrap().body).unwrap();
        assert_eq!(version.get("minor"), Some(expected("minor")));

        let servers = scratch.path().join("servers");
        let listed = result(Command::new(PROGRAM).env("STANCHION_TEST_SERVERS_DIR", servers), "envtest list");
        let mut lost = missing("envtest list", &[&listed], expected("envtest list"));
        let trace = scratch.path().join("trace");
        eventually("the fault is traced", || trace_lines(&trace).iter().any(|line| line.get("fault").is_some()));
        let lines = trace_lines(&trace);
        lost.extend(missing("header", &[&lines[0]], expected("trace header")));
        lost.extend(missing("records", &[&lines[1..].to_vec().into()], expected("trace records")));
        assert_eq!(lost, Vec::<String>::new());
    }
}
