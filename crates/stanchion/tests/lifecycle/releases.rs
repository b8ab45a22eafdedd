//! The data, commands, flags and metrics of each release in `compat/releases` keep working.

use crate::support::{Cluster, PROGRAM, eventually, to_json, total};
use object::{Value, json};
use std::path::{Path, PathBuf};
use std::process::Command;

fn releases() -> Vec<PathBuf> {
    let directory = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../compat/releases");
    let all: Vec<PathBuf> = directory.read_dir().unwrap().map(|entry| entry.unwrap().path()).collect();
    assert!(!all.is_empty());
    all
}

fn read(path: &Path) -> Value {
    json::parse(&std::fs::read(path).unwrap()).unwrap()
}

fn strings(list: &Value) -> impl Iterator<Item = &str> {
    list.as_array().unwrap().iter().map(|item| item.as_str().unwrap())
}

fn entries(map: &Value) -> impl Iterator<Item = (&str, &Value)> {
    map.as_object().unwrap().iter()
}

fn run(command: &mut Command) -> String {
    let output = command.output().unwrap();
    assert!(output.status.success(), "{command:?}: {}", String::from_utf8_lossy(&output.stderr));
    String::from_utf8(output.stdout).unwrap()
}

/// Starts a server on a release's data directory or export. Also returns the release's `expected.json`.
fn restore(release: &Path, from_export: bool, flags: &[&str]) -> (Cluster, Value) {
    let mut cluster = Cluster::start(&[]);
    cluster.server.kill();
    let data = cluster.server.folder().to_owned();
    std::fs::remove_dir_all(data.join("store")).unwrap();
    run(Command::new("tar").arg("-xzf").arg(release.join("fixture.tar.gz")).arg("-C").arg(&data));
    if from_export {
        run(Command::new(PROGRAM).args(["import", "--data-dir"]).arg(&data).arg(data.join("export.jsonl")));
    } else {
        std::fs::rename(data.join("data/store"), data.join("store")).unwrap();
    }
    cluster.server.restart_with(flags).unwrap();
    (cluster, read(&data.join("expected.json")))
}

#[test]
fn data_directories_and_exports_open_whole() {
    for release in releases() {
        for from_export in [false, true] {
            let (cluster, expected) = restore(&release, from_export, &["--controllers=-*"]);
            for (path, object) in entries(expected.get("objects").unwrap()) {
                assert_eq!(json::to_string(&cluster.get(path)), json::to_string(object), "{path}");
            }
            for path in strings(expected.get("present").unwrap()) {
                cluster.get(path);
            }
        }
    }
}

#[test]
fn an_upgrade_rewrites_no_managed_object_and_can_roll_back() {
    for release in releases() {
        let flags = ["--manager", "--workloads=simulated", "--application-re-sync-period=1s"];
        let (cluster, expected) = restore(&release, false, &flags);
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
            assert_eq!(json::to_string(&cluster.get(path)), json::to_string(objects.get(path).unwrap()), "{path}");
        }
        for name in ["site", "cart"] {
            cluster.cli(&format!("app rollback {name} -n shop"));
        }
        for (path, spec) in entries(expected.get("v1").unwrap()) {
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
    let etcd = compat::etcd::Etcd::require(&[]);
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
