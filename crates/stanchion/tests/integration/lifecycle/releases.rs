//! The data, commands, flags and metrics of each release in `compat/releases` keep working.

use crate::lifecycle::support::{Cluster, PROGRAM, eventually, to_json, total};
use compat::etcd::Etcd;
use object::{Value, json, map, yaml};
use regex::Regex;
use std::io::{Read, Write};
use std::net::TcpStream;
use std::path::{Path, PathBuf};
use std::process::Command;

pub fn directory() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../../compat/releases")
}

fn releases() -> Vec<PathBuf> {
    let all: Vec<PathBuf> = directory().read_dir().unwrap().map(|entry| entry.unwrap().path()).collect();
    assert!(!all.is_empty());
    all
}

pub fn read(path: &Path) -> Value {
    json::parse(&std::fs::read(path).unwrap()).unwrap()
}

fn strings(list: &Value) -> impl Iterator<Item = &str> {
    list.as_array().unwrap().iter().map(|item| item.as_str().unwrap())
}

pub fn entries(map: &Value) -> impl Iterator<Item = (&str, &Value)> {
    map.as_object().unwrap().iter()
}

fn run(command: &mut Command) -> String {
    let output = command.output().unwrap();
    assert!(output.status.success(), "{command:?}: {}", String::from_utf8_lossy(&output.stderr));
    String::from_utf8(output.stdout).unwrap()
}

/// The forms in which a release's fixture holds its data.
#[derive(Clone, Copy)]
pub enum Source<'a> {
    Directory,
    Export,
    Backup,
    Etcd(&'a Etcd),
}

/// Returns the releases whose directory has a file. Later releases recorded more than the first.
pub fn releases_with(file: &str) -> Vec<PathBuf> {
    let found: Vec<PathBuf> = releases().into_iter().filter(|release| release.join(file).exists()).collect();
    assert!(!found.is_empty(), "no release has {file}");
    found
}

/// Starts a server on a release's data. Also returns the release's `expected.json`.
pub fn restore(release: &Path, source: Source<'_>, flags: &[&str]) -> (Cluster, Value) {
    let mut cluster = Cluster::start(&[]);
    cluster.server.kill();
    let data = cluster.server.folder().to_owned();
    std::fs::remove_dir_all(data.join("store")).unwrap();
    run(Command::new("tar").arg("-xzf").arg(release.join("fixture.tar.gz")).arg("-C").arg(&data));
    let keys = Some(release.join("encryption.yaml")).filter(|keys| keys.exists());
    let mut storage = Vec::from_iter(keys.map(|keys| format!("--encryption-provider-config={}", keys.display())));
    let load = |command: &[&str], file: &str| {
        run(Command::new(PROGRAM).args(command).args(&storage).arg("--data-dir").arg(&data).arg(data.join(file)));
    };
    match source {
        Source::Directory => std::fs::rename(data.join("data/store"), data.join("store")).unwrap(),
        Source::Export => load(&["import"], "export.jsonl"),
        Source::Backup if data.join("backup.jsonl").exists() => load(&["store", "restore"], "backup.jsonl"),
        // A backup has the format of an export.
        Source::Backup => load(&["store", "restore"], "export.jsonl"),
        Source::Etcd(etcd) => {
            fill(etcd, &read(&data.join("etcd.json")));
            storage.push(format!("--storage=etcd://{}", etcd.endpoint));
        }
    }
    let version = std::fs::read_to_string(release.join("kubernetes-version")).ok();
    storage.extend(version.map(|version| format!("--kubernetes-version={}", version.trim())));
    let flags: Vec<&str> = storage.iter().map(String::as_str).chain(flags.iter().copied()).collect();
    cluster.server.restart_with(&flags).unwrap();
    (cluster, read(&data.join("expected.json")))
}

/// Writes the keys of `etcd.json` into a new etcd, each at its recorded revision.
fn fill(etcd: &Etcd, dump: &Value) {
    let post = |path: &str, body: &str| -> std::io::Result<bool> {
        let (mut stream, mut response) = (TcpStream::connect(&etcd.endpoint)?, String::new());
        let head = format!("POST {path} HTTP/1.1\r\nHost: etcd\r\nConnection: close\r\nContent-Length: {}", body.len());
        stream.write_all(format!("{head}\r\n\r\n{body}").as_bytes())?;
        stream.read_to_string(&mut response)?;
        Ok(response.starts_with("HTTP/1.1 200"))
    };
    // The key is `padding`, which lies outside the prefix.
    let padding = r#"{"key":"cGFkZGluZw=="}"#;
    eventually("etcd responds", || post("/v3/kv/range", padding).unwrap_or(false));
    let pairs = dump.get("kvs").and_then(Value::as_array).unwrap();
    let revision = |pair: &Value| pair.get("revision").and_then(Value::as_int).unwrap();
    for next in 2..=pairs.iter().map(revision).max().unwrap() {
        let body = pairs.iter().find(|pair| revision(pair) == next).map_or(padding.to_owned(), |pair| {
            let [key, value] = ["key", "value"].map(|field| pair.str_at(&[field]).unwrap());
            format!(r#"{{"key":"{key}","value":"{value}"}}"#)
        });
        assert!(post("/v3/kv/put", &body).unwrap(), "revision {next}");
    }
}

/// Asserts that every object is served as the release served it, with the resource version that `version` returns for its path.
fn assert_whole(cluster: &Cluster, expected: &Value, version: impl Fn(&str, &Value) -> Option<Value>) {
    for (path, object) in entries(expected.get("objects").unwrap()) {
        let (served, mut object) = (cluster.get(path), object.clone());
        if let Some(version) = version(path, &served) {
            object.set_at(&["metadata", "resourceVersion"], version);
        }
        assert_eq!(json::to_string(&served), json::to_string(&object), "{path}");
    }
    for path in strings(expected.get("present").unwrap()) {
        cluster.get(path);
    }
}

#[test]
fn data_directories_and_exports_open_whole() {
    for release in releases() {
        for source in [Source::Directory, Source::Export] {
            let (cluster, expected) = restore(&release, source, &["--controllers=-*"]);
            assert_whole(&cluster, &expected, |_, _| None);
        }
    }
}

#[test]
fn backups_open_whole() {
    for release in releases_with("encryption.yaml") {
        let (cluster, expected) = restore(&release, Source::Backup, &["--controllers=-*"]);
        // A restore raises the revision.
        assert_whole(&cluster, &expected, |_, served| served.at(&["metadata", "resourceVersion"]).cloned());
    }
}

#[test]
#[ignore = "needs etcd"]
fn etcd_values_open_whole_with_their_resource_versions() {
    for release in releases_with("encryption.yaml") {
        let etcd = Etcd::require(&[]);
        let (cluster, expected) = restore(&release, Source::Etcd(&etcd), &["--controllers=-*"]);
        let dump = read(&cluster.server.folder().join("etcd.json"));
        // Before 0.4.0, the resources that keep copies of Secrets were not encrypted. The start encrypts them, and etcd
        // versions every write.
        let has_plain_copies = release.ends_with("fbe3e03") || release.ends_with("c3ee995");
        let is_rewritten = |path: &str| {
            let is_of = |(group, resource): (&str, &str)| {
                path.starts_with(&format!("/apis/{group}/")) && path.rsplit('/').nth(1) == Some(resource)
            };
            has_plain_copies && confidential::HOLDERS.into_iter().any(is_of)
        };
        assert_whole(&cluster, &expected, |path, served| match is_rewritten(path) {
            true => served.at(&["metadata", "resourceVersion"]).cloned(),
            false => Some(dump.at(&["versions", path]).unwrap().clone()),
        });
    }
}

#[test]
fn every_chart_value_exists_with_its_type() {
    let file = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../packaging/helm/stanchion-manager/values.yaml");
    let values = yaml::parse(&std::fs::read(file).unwrap()).unwrap();
    for release in releases_with("chart-values.json") {
        for (path, expected) in entries(&read(&release.join("chart-values.json"))) {
            let found = match values.at(&path.split('.').collect::<Vec<_>>()) {
                Some(Value::Object(_)) => "dict",
                Some(Value::Array(_)) => "list",
                Some(Value::Int(_)) => "int",
                Some(Value::Bool(_)) => "bool",
                Some(value) if value.as_str().is_some() => "str",
                _ => "missing",
            };
            assert_eq!(Some(found), expected.as_str(), "{path}");
        }
    }
}

/// Returns whether `actual` has everything in `expected`, where `*` stands for any value, `str` for any string, and
/// `[str]` for any list of strings that is not empty.
pub fn includes(actual: &Value, expected: &Value) -> bool {
    match (actual, expected) {
        (_, Value::Object(fields)) => {
            fields.iter().all(|(key, field)| actual.get(key).is_some_and(|found| includes(found, field)))
        }
        (Value::Array(found), Value::Array(items)) if items[..] == ["str".into()] => {
            !found.is_empty() && found.iter().all(|found| found.as_str().is_some())
        }
        (Value::Array(found), Value::Array(items)) => {
            found.len() == items.len() && found.iter().zip(items.iter()).all(|(found, item)| includes(found, item))
        }
        _ => match expected.as_str() {
            Some("*") => true,
            Some("str") => actual.as_str().is_some(),
            _ => actual == expected,
        },
    }
}

/// Reads XML elements, without their text, up to the first unmatched end tag.
fn elements<'a>(tags: &mut impl Iterator<Item = &'a str>) -> Vec<Value> {
    let attribute = Regex::new(r#"(\w+)="([^"]*)""#).unwrap();
    let mut found = Vec::new();
    while let Some(tag) = tags.next().filter(|tag| !tag.starts_with('/')) {
        let children = if tag.ends_with('/') { Vec::new() } else { elements(tags) };
        let mut element = map! { "tag" => tag.split([' ', '/']).next().unwrap(), "children" => children };
        for pair in attribute.captures_iter(tag) {
            element.insert(&pair[1], &pair[2]);
        }
        found.push(element.into());
    }
    found
}

#[test]
fn check_prints_every_field_of_each_output_format() {
    let (annotation, tag) =
        (Regex::new(r"(?m)^::(\w+) file=([^,]+),line=(\d+)").unwrap(), Regex::new("<([^?>][^>]*)>").unwrap());
    for release in releases_with("check-output.json") {
        for (format, expected) in entries(&read(&release.join("check-output.json"))) {
            let output =
                Command::new(PROGRAM).args(["check", "-o", format, "check.yaml"]).current_dir(&release).output();
            let output = output.unwrap();
            let text = String::from_utf8(output.stdout).unwrap();
            let parsed = match format {
                "github" => Value::from(Vec::from_iter(
                    annotation.captures_iter(&text).map(|found| Value::from(found.extract::<3>().1.to_vec())),
                )),
                "junit" => elements(&mut tag.captures_iter(&text).map(|found| found.extract::<1>().1[0])).remove(0),
                _ => json::parse(text.as_bytes()).unwrap(),
            };
            let actual = map! { "exit" => i64::from(output.status.code().unwrap()), "output" => parsed };
            assert!(includes(&actual.into(), expected), "{format}: {text}");
        }
    }
}

/// Removes the documented changes of an upgrade: the totals that a GlobalResourceQuota adds to its ResourceQuotas, the UID
/// that the namespace of a former tenant records, and the label by which the objects of a permit end with it.
fn without_added_metadata(mut object: Value) -> Value {
    if object.label("projectcapsule.dev/created-by") == Some("resource-permit") {
        let metadata = object.metadata_mut();
        metadata.retain(|field, _| !["resourceVersion", "managedFields"].contains(&field));
        metadata.object_entry("labels").remove("permit.stanchion.dev/deleted-at-expiry");
    }
    if object.label("tenancy.stanchion.dev/former-tenant").is_some() {
        let metadata = object.metadata_mut();
        metadata.retain(|field, _| !["resourceVersion", "managedFields"].contains(&field));
        metadata.object_entry("annotations").remove("tenancy.stanchion.dev/recorded-uid");
    }
    if object.label("projectcapsule.dev/global-resource-quota").is_some() {
        let metadata = object.metadata_mut();
        metadata.retain(|field, _| !["resourceVersion", "managedFields"].contains(&field));
        metadata.object_entry("annotations").retain(|key, _| !key.starts_with("quota.capsule.clastix.io/"));
    }
    object
}

/// Removes `status.terminatingReplicas` from a Deployment, with the traces of the status write that adds it.
fn without_terminating_count(mut object: Value) -> Value {
    if object.str_at(&["kind"]) == Some("Deployment") {
        object.remove_at(&["status", "terminatingReplicas"]);
        let metadata = object.metadata_mut();
        metadata.remove("resourceVersion");
        let managers = metadata.get_mut("managedFields").and_then(Value::as_array_mut).unwrap();
        managers.retain(|entry| entry.str_at(&["subresource"]) != Some("status"));
    }
    object
}

#[test]
fn an_upgrade_rewrites_no_managed_object_and_can_roll_back() {
    for release in releases() {
        let flags = ["--manager", "--workloads=simulated", "--application-re-sync-period=1s"];
        let (cluster, expected) = restore(&release, Source::Directory, &flags);
        let objects = expected.get("objects").unwrap();
        for (controller, kind, rounds) in [
            ("tenants", "Tenant", 1),
            ("replications", "TenantResource", 1),
            ("permits", "ResourcePermit", 1),
            ("application", "Application", 4),
        ] {
            let count = entries(objects).filter(|(_, o)| o.str_at(&["kind"]).unwrap().ends_with(kind)).count();
            let series = format!("controller_runtime_reconcile_total{{controller=\"{controller}\"");
            eventually(controller, || total(&cluster.ok("GET", "/metrics", ""), &series) >= (count * rounds) as f64);
        }
        for path in strings(expected.get("managed").unwrap()) {
            let mut pair = [cluster.get(path), objects.get(path).unwrap().clone()].map(without_added_metadata);
            if pair[0].at(&["status", "terminatingReplicas"]) != pair[1].at(&["status", "terminatingReplicas"]) {
                pair = pair.map(without_terminating_count);
            }
            let [live, stored] = pair;
            assert_eq!(json::to_string(&live), json::to_string(&stored), "{path}");
        }
        for (path, spec) in expected.get("v1").into_iter().flat_map(entries) {
            cluster.cli(&format!("app rollback {} -n shop", path.rsplit('/').next().unwrap()));
            eventually(path, || cluster.get(path).get("spec") == Some(spec));
        }
    }
}

#[test]
fn every_command_flag_and_variable_exists() {
    for release in releases() {
        for (command, names) in entries(&read(&release.join("commands.json"))) {
            let help = |alias: Option<&str>| {
                run(Command::new(PROGRAM).args(command.split(' ').skip(1)).args(alias).arg("--help"))
            };
            let text = help(None);
            let words: Vec<&str> = text.split(|c: char| !c.is_alphanumeric() && c != '-' && c != '_').collect();
            for name in strings(names) {
                match name.strip_prefix("alias ") {
                    Some(alias) if !alias.starts_with('-') => drop(help(Some(alias))),
                    alias => assert!(words.contains(&alias.unwrap_or(name)), "{command} lacks {name}"),
                }
            }
        }
    }
}

#[test]
fn every_metric_exists_with_its_type() {
    let directory = tempfile::tempdir().unwrap();
    let (policy, log) = (directory.path().join("policy"), directory.path().join("log"));
    std::fs::write(&policy, "{apiVersion: audit.k8s.io/v1, kind: Policy, rules: [{level: Metadata}]}").unwrap();
    let cluster = Cluster::start(&[
        "--manager",
        "--audit-policy-file",
        policy.to_str().unwrap(),
        "--audit-log-path",
        log.to_str().unwrap(),
    ]);
    cluster.deploy("web");
    // Most metrics appear with their first sample, so exercise a policy and two webhooks that never respond.
    let silent = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let address = silent.local_addr().unwrap();
    let rules = "[{apiGroups: [''], apiVersions: [v1], operations: [CREATE], resources: [secrets]}]";
    let [ignore, fail] = [("a", "Ignore"), ("b", "Fail")].map(|(name, policy)| {
        format!(
"{{name: {name}.example.com, failurePolicy: {policy}, rules: {rules}, clientConfig: {{url: 'https://{address}'}},
             timeoutSeconds: 1, sideEffects: None, admissionReviewVersions: [v1]}}")
    });
    for (resource, fields) in [
        (
            "validatingadmissionpolicies",
            format!("spec: {{matchConstraints: {{resourceRules: {rules}}}, validations: [{{expression: 'false'}}]}}"),
        ),
        ("validatingadmissionpolicybindings", "spec: {policyName: a, validationActions: [Warn]}".to_owned()),
        ("validatingwebhookconfigurations", format!("webhooks: [{ignore}, {fail}]")),
    ] {
        cluster.ok(
            "POST",
            &format!("/apis/admissionregistration.k8s.io/v1/{resource}"),
            &to_json(&format!("{{metadata: {{name: a}}, {fields}}}")),
        );
    }
    let secret = to_json("{metadata: {generateName: a}}");
    eventually("a failed webhook call", || {
        cluster.send("POST", "/api/v1/namespaces/default/secrets", &secret).0 == 500
    });
    cluster.ok("GET", "/healthz", "");
    cluster.ok("GET", "/api/v1/componentstatuses", "");
    assert_metrics(&cluster, |name| !name.starts_with("etcd_"));
}

#[test]
#[ignore = "needs etcd"]
fn every_etcd_metric_exists_with_its_type() {
    let etcd = Etcd::require(&[]);
    assert_metrics(&Cluster::start(&[&format!("--storage=etcd://{}", etcd.endpoint)]), |name| {
        name.starts_with("etcd_")
    });
}

fn assert_metrics(cluster: &Cluster, selected: impl Fn(&str) -> bool) {
    let metrics = cluster.ok("GET", "/metrics", "");
    for release in releases() {
        let expected = read(&release.join("metrics.json"));
        let lines = entries(&expected)
            .filter(|(name, _)| selected(name))
            .map(|(name, kind)| format!("# TYPE {name} {}\n", kind.as_str().unwrap()));
        assert_eq!(lines.filter(|line| !metrics.contains(line)).collect::<Vec<_>>(), Vec::<String>::new());
    }
}
