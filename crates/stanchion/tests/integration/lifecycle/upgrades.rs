//! Raising the Kubernetes version: the result, the way back, and starts that fail.

use super::process::{run_once, succeed};
use super::support::{CONFIG_MAPS, Cluster, PROGRAM, eventually, to_json};
use compat::etcd::Etcd;
use kinds::read::Read;
use object::internal::version::Version;
use object::{Value, json};
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::process::Command;

const ROLES: &str = "/apis/rbac.authorization.k8s.io/v1/clusterroles";
const OPTIONAL: [&str; 2] = ["--feature-gates=MutatingAdmissionPolicy=true", "--runtime-config=api/all=true"];
const SIMULATED: [&str; 2] = ["--workloads=simulated", "--simulated-nodes=1"];

fn flag(version: impl std::fmt::Display) -> String {
    format!("--kubernetes-version={version}")
}

/// Returns all stored objects by key, without the fields that differ between any two servers.
fn contents(cluster: &Cluster) -> BTreeMap<String, Value> {
    fn normalize(value: &mut Value) {
        const VARYING: &str = "uid creationTimestamp managedFields lastTransitionTime lastHeartbeatTime renewTime \
                               port targetPort ca.crt client-ca-file since generation";
        match value {
            Value::Array(items) => items.iter_mut().for_each(normalize),
            Value::Object(_) => {
                VARYING.split(' ').for_each(|key| drop(value.remove_at(&[key])));
                let keys: Vec<String> = value.as_object().unwrap().keys().map(str::to_owned).collect();
                keys.iter().for_each(|key| normalize(value.get_mut(key).unwrap()));
            }
            _ => {}
        }
    }
    let export = cluster.ok("GET", "/stanchion/v1/export", "");
    let lines = export.lines().map(|line| json::parse(line.as_bytes()).unwrap());
    let mut objects: BTreeMap<String, Value> = lines
        .filter(|line| line.has("object") && !line.text("key").starts_with("/registry/events/"))
        .map(|line| (line.text("key").to_owned(), line.sub("object").clone()))
        .collect();
    objects.values_mut().for_each(normalize);
    objects
}

fn upgrades_equal_a_new_server(minor: u8) {
    let target = Version::from_minor(minor).unwrap();
    let flags = |version: Version| [flag(version), SIMULATED[0].into(), SIMULATED[1].into()];
    let new = Cluster::start(&flags(target).each_ref().map(String::as_str));
    for earlier in Version::all().filter(|earlier| *earlier < target) {
        let mut upgraded = Cluster::start(&[&flags(earlier).each_ref().map(String::as_str)[..], &OPTIONAL].concat());
        eventually("a ready Node", || upgraded.ok("GET", "/api/v1/nodes", "").contains("KubeletReady"));
        upgraded.server.restart_with(&flags(target).each_ref().map(String::as_str)).unwrap();
        let mut reported = BTreeSet::new();
        eventually(&format!("{earlier} upgraded to {target} equals a new server"), || {
            let (upgraded, new) = (contents(&upgraded), contents(&new));
            let describe = |object: Option<&Value>| object.map(json::to_string).unwrap_or_default();
            for key in upgraded.keys().chain(new.keys()).filter(|key| upgraded.get(*key) != new.get(*key)) {
                let difference = format!("{key}:\n  {}\n  {}", describe(upgraded.get(key)), describe(new.get(key)));
                if reported.insert(difference.clone()) {
                    println!("{difference}");
                }
            }
            upgraded == new
        });
    }
}

#[test]
fn an_upgraded_server_equals_a_new_one_for_each_pair_of_versions() {
    (Version::OLDEST.minor() + 1..=Version::NEWEST.minor()).for_each(upgrades_equal_a_new_server);
}

#[test]
fn an_upgrade_extends_custom_aggregated_roles_and_keeps_edited_rules() {
    let mut cluster = Cluster::start(&[]);
    let selector = "{matchLabels: {rbac.authorization.k8s.io/aggregate-to-edit: 'true'}}";
    let role = format!("{{metadata: {{name: developer}}, aggregationRule: {{clusterRoleSelectors: [{selector}]}}}}");
    cluster.ok("POST", ROLES, &to_json(&role));
    let monitoring = format!("{ROLES}/system:monitoring");
    cluster.ok("PATCH", &monitoring, &to_json("{rules: [{nonResourceURLs: [/own], verbs: [get]}]}"));
    cluster.server.restart_with(&[&flag("1.36")]).unwrap();
    assert!(cluster.ok("GET", &format!("{ROLES}/developer"), "").contains("resourceclaims"));
    let monitoring = cluster.ok("GET", &monitoring, "");
    assert!(monitoring.contains("/own") && monitoring.contains("/flagz"), "{monitoring}");
}

fn backups(data_dir: &Path) -> Vec<PathBuf> {
    let paths = data_dir.read_dir().unwrap().map(|entry| entry.unwrap().path());
    paths.filter(|path| path.file_name().unwrap().to_str().unwrap().starts_with("backup-")).collect()
}

fn export(data_dir: &Path, flags: &[&str]) -> String {
    succeed(Command::new(PROGRAM).args(["export", "--data-dir"]).arg(data_dir).args(flags))
}

/// Writes an encryption configuration for all resources with these keys, and returns its flag.
fn encryption(directory: &Path, keys: &[&str]) -> String {
    let file = directory.join(keys.concat() + ".yaml");
    let keys: Vec<String> = keys.iter().map(|key| format!("{{name: {key}, secret: {}}}", key.repeat(32))).collect();
    let resources = format!("[{{resources: ['*.*'], providers: [{{aesgcm: {{keys: [{}]}}}}]}}]", keys.join(", "));
    let text =
        format!("{{apiVersion: apiserver.config.k8s.io/v1, kind: EncryptionConfiguration, resources: {resources}}}");
    std::fs::write(&file, text).unwrap();
    format!("--encryption-provider-config={}", file.display())
}

#[test]
fn an_upgrade_is_logged_and_leaves_an_encrypted_backup_of_a_directory() {
    let keys = tempfile::tempdir().unwrap();
    let encrypted = encryption(keys.path(), &["a"]);
    let mut cluster = Cluster::start(&[&encrypted]);
    cluster.ok("POST", CONFIG_MAPS, r#"{"metadata":{"name":"a"},"data":{"a":"marker"}}"#);
    cluster.server.kill();
    let data_dir = cluster.server.folder();
    let before = export(data_dir, &[&encrypted]);

    let log = run_once(data_dir, &[&flag("1.36"), &encrypted]).unwrap();
    let [backup] = &backups(data_dir)[..] else { panic!("expected one backup") };
    assert!(
        log.contains("from Kubernetes 1.33 to 1.36") && log.contains(backup.file_name().unwrap().to_str().unwrap()),
        "{log}"
    );
    assert_eq!(export(backup, &[&encrypted]), before);
    for words in [&["export"][..], &["store", "verify"]] {
        let output = Command::new(PROGRAM).args(words).arg("--data-dir").arg(backup).output().unwrap();
        let error = String::from_utf8(output.stderr).unwrap();
        assert!(
            error.contains("Pass the server's --encryption-provider-config") && !error.contains("salvage"),
            "{error}"
        );
    }
    for file in backup.join("store").read_dir().unwrap() {
        assert!(!String::from_utf8_lossy(&std::fs::read(file.unwrap().path()).unwrap()).contains("marker"));
    }
    assert!(!run_once(data_dir, &[&flag("1.36"), &encrypted]).unwrap().contains("upgrading"));
    assert_eq!(backups(data_dir).len(), 1);
    run_once(backup, &[&encrypted]).unwrap();
}

#[test]
fn a_first_start_is_no_upgrade() {
    let data_dir = tempfile::tempdir().unwrap();
    assert_eq!(run_once(data_dir.path(), &[&flag("1.36")]).unwrap(), "");
    assert!(backups(data_dir.path()).is_empty());
}

#[test]
#[ignore = "needs etcd"]
fn an_upgrade_on_etcd_logs_a_command_that_exports_the_earlier_data() {
    let (etcd, data_dir) = (Etcd::require(&[]), tempfile::tempdir().unwrap());
    let (data_dir, storage) = (data_dir.path(), format!("--storage=etcd://{}", etcd.endpoint));
    run_once(data_dir, &[&storage]).unwrap();
    let objects = |export: &str| export.lines().filter(|line| line.contains(r#""key":"#)).collect::<String>();
    let before = objects(&export(data_dir, &[&storage]));

    let log = run_once(data_dir, &[&storage, &flag("1.36")]).unwrap();
    let command = log.lines().find_map(|line| line.split_once(": stanchion ")).expect(&log).1;
    succeed(Command::new(PROGRAM).args(command.split(' ')).arg("--data-dir=.").current_dir(data_dir));
    let backup = data_dir.join("backup-1.33.jsonl");
    assert_eq!(objects(&std::fs::read_to_string(&backup).unwrap()), before);
    succeed(
        Command::new(PROGRAM).args(["store", "restore", "--data-dir=.", &storage, "--etcd-prefix=/back"]).arg(backup),
    );
    run_once(data_dir, &[&storage, "--etcd-prefix=/back"]).unwrap();
}

fn failed_starts_change_nothing(storage: &[&str]) {
    let directory = tempfile::tempdir().unwrap();
    let (data_dir, kubeconfig) = (directory.path().join("data"), directory.path().join("data/admin.kubeconfig"));
    let (old_key, new_key) = (encryption(directory.path(), &["a"]), encryption(directory.path(), &["b", "a"]));
    let working = [storage, &[&old_key]].concat();
    run_once(&data_dir, &[&working[..], &[&flag("1.35")]].concat()).unwrap();
    let before = export(&data_dir, &working);
    let fails = |flags: &[&str], expected: &str| {
        let log = run_once(&data_dir, &[storage, &[&new_key], flags].concat()).unwrap_err();
        assert!(log.contains(expected), "{log}");
        assert!(backups(&data_dir).is_empty());
        // On etcd, the revision in the header and the checksum also count internal keys.
        let objects = |export: &str| export.lines().filter(|line| line.contains(r#""key":"#)).collect::<String>();
        assert_eq!(objects(&export(&data_dir, &working)), objects(&before), "{flags:?}");
    };
    fails(&[&flag("1.34")], "specify --kubernetes-version 1.35 or later");
    fails(&[&flag("1.36"), "--controllers=nonsense"], "unknown controller");
    fails(&[&flag("1.36"), "--token-auth-file=missing.csv"], "missing.csv");
    std::fs::remove_file(&kubeconfig).unwrap();
    std::fs::create_dir(&kubeconfig).unwrap();
    fails(&[&flag("1.36")], "admin.kubeconfig");
}

#[test]
fn a_failed_start_neither_upgrades_nor_reencrypts_a_directory() {
    failed_starts_change_nothing(&[]);
}

#[test]
#[ignore = "needs etcd"]
fn a_failed_start_neither_upgrades_nor_reencrypts_an_etcd_prefix() {
    let etcd = Etcd::require(&[]);
    failed_starts_change_nothing(&[&format!("--storage=etcd://{}", etcd.endpoint)]);
}

#[test]
fn no_configuration_file_is_read_in_part() {
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("file.yaml");
    let audit = format!("--audit-log-path={}", directory.path().join("audit.log").display());
    for (flag, more) in [
        ("config", "--in-memory"),
        ("encryption-provider-config", "--in-memory"),
        ("admission-control-config-file", "--in-memory"),
        ("authorization-config", "--in-memory"),
        ("faults", "--in-memory"),
        ("audit-policy-file", &audit),
    ] {
        for (text, expected) in [("a: 1\n---\nb: 2\n", "line 3: only one document"), ("a: 1\na: 2\n", "already set")] {
            std::fs::write(&file, text).unwrap();
            let log = run_once(directory.path(), &[&format!("--{flag}={}", file.display()), more]).unwrap_err();
            assert!(log.contains("file.yaml") && log.contains(expected), "--{flag}: {log}");
        }
    }
}
