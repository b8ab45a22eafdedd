//! `--kubernetes-version`: the APIs that each version serves, and the stored data that it opens.

use super::support::{CONFIG_MAPS, Cluster, PROGRAM, eventually, to_json};
use compat::client::{Client, Request};
use compat::etcd::Etcd;
use kinds::read::Read;
use object::{Value, json};
use std::path::Path;
use std::process::Command;

const PODS: &str = "/api/v1/namespaces/default/pods";
const APPS: &str = "/apis/apps/v1/namespaces/default";
const ADMISSION: &str = "/apis/admissionregistration.k8s.io";
const POD: &str = "{metadata: {name: p}, spec: {hostnameOverride: h, containers: [{name: c, image: i}]}}";
const POLICY: &str = r#"{metadata: {name: label}, spec: {reinvocationPolicy: Never,
    matchConstraints: {resourceRules: [{apiGroups: [""], apiVersions: [v1], operations: [CREATE], resources: [configmaps]}]},
    mutations: [{patchType: ApplyConfiguration, applyConfiguration: {expression: "Object{data: {'by': 'policy'}}"}}]}}"#;

fn flag(minor: u8) -> String {
    format!("--kubernetes-version=1.{minor}")
}

fn start(minor: u8, flags: &[&str]) -> Cluster {
    Cluster::start(&[&[flag(minor).as_str(), "--disable-admission-plugins=ServiceAccount"], flags].concat())
}

fn post(cluster: &Cluster, path: &str, yaml: &str) -> Value {
    json::parse(cluster.ok("POST", path, &to_json(yaml)).as_bytes()).unwrap()
}

/// Returns the error output of a command that must fail.
fn failure(command: &mut Command) -> String {
    let output = command.output().unwrap();
    assert!(!output.status.success(), "{command:?}");
    String::from_utf8(output.stderr).unwrap()
}

fn server(directory: &Path, flags: &[&str]) -> Command {
    let mut command = Command::new(PROGRAM);
    command.args(["server", "--listen=127.0.0.1:0", "--data-dir"]).arg(directory).args(flags);
    command
}

fn export(directory: &Path, flags: &[&str]) -> Vec<u8> {
    let output = Command::new(PROGRAM).args(["export", "--data-dir"]).arg(directory).args(flags).output().unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    output.stdout
}

fn add_policy(cluster: &Cluster, version: &str) {
    post(cluster, &format!("{ADMISSION}/{version}/mutatingadmissionpolicies"), POLICY);
    let binding = "{metadata: {name: label}, spec: {policyName: label}}";
    post(cluster, &format!("{ADMISSION}/{version}/mutatingadmissionpolicybindings"), binding);
}

fn is_policy_enforced(cluster: &Cluster) -> bool {
    post(cluster, CONFIG_MAPS, "{metadata: {generateName: a}}").str_at(&["data", "by"]) == Some("policy")
}

#[test]
fn each_version_reports_itself_and_serves_its_apis() {
    let added = [
        (34, "resource.k8s.io", "resourceclaims", "resource.v1.ResourceClaim"),
        (34, "storage.k8s.io", "volumeattributesclasses", "storage.v1.VolumeAttributesClass"),
        (
            36,
            "admissionregistration.k8s.io",
            "mutatingadmissionpolicies",
            "admissionregistration.v1.MutatingAdmissionPolicy",
        ),
        (37, "certificates.k8s.io", "clustertrustbundles", "certificates.v1.ClusterTrustBundle"),
        (37, "resource.k8s.io", "devicetaintrules", "resource.v1.DeviceTaintRule"),
        (37, "storagemigration.k8s.io", "storageversionmigrations", "storagemigration.v1.StorageVersionMigration"),
    ];
    for minor in 33..=37 {
        let cluster = start(minor, &["--workloads=simulated", "--simulated-nodes=1"]);
        let (version, release) = (cluster.get("/version"), format!("v1.{minor}."));
        assert_eq!(version.text("minor"), minor.to_string());
        assert_eq!(version.text("minCompatibilityMinor"), (minor - 1).to_string());
        assert!(version.text("gitVersion").starts_with(&release));
        let openapi = cluster.get("/openapi/v2");
        assert_eq!(openapi.sub("info").text("version"), format!("1.{minor}"));
        for (since, group, plural, definition) in added {
            let is_served = minor >= since;
            assert_eq!(cluster.send("GET", &format!("/apis/{group}/v1/{plural}"), "").0 == 200, is_served, "{plural}");
            assert_eq!(cluster.send("GET", &format!("/apis/{group}/v1"), "").1.contains(plural), is_served, "{plural}");
            let description = openapi.str_at(&["definitions", &format!("io.k8s.api.{definition}"), "description"]);
            assert_eq!(description.is_some(), is_served, "{definition} in 1.{minor}");
            if is_served {
                cluster.get(&format!("/apis/apiregistration.k8s.io/v1/apiservices/v1.{group}"));
            }
        }
        let view = cluster.ok("GET", "/apis/rbac.authorization.k8s.io/v1/clusterroles/view", "");
        assert_eq!(view.contains("resourceclaims"), minor >= 34);
        // The field is unknown in 1.33, and its gate is disabled in 1.34.
        assert_eq!(post(&cluster, PODS, POD).sub("spec").has("hostnameOverride"), minor >= 35);
        eventually("a node reports its version", || cluster.ok("GET", "/api/v1/nodes", "").contains(&release));
    }
}

#[test]
fn a_gate_keeps_a_field_that_stays_after_the_gate_is_disabled() {
    let mut cluster = start(34, &["--feature-gates=HostnameOverride=true"]);
    assert!(post(&cluster, PODS, POD).sub("spec").has("hostnameOverride"));
    cluster.server.restart_with(&[&flag(34)]).unwrap();
    let patched = cluster.ok("PATCH", &format!("{PODS}/p"), r#"{"metadata":{"labels":{"a":"b"}}}"#);
    assert!(patched.contains(r#""hostnameOverride":"h""#), "{patched}");
}

#[test]
fn apis_and_fields_of_other_versions_are_reported_with_their_versions() {
    let cluster = start(33, &[]);
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
    let field = r#"field \"spec.hostnameOverride\""#;
    let pod = to_json(&POD.replacen('{', "{apiVersion: v1, kind: Pod, ", 1));
    for (method, path, media_type, code, subject) in [
        ("POST", format!("{PODS}?fieldValidation=Strict"), "application/json", 400, field),
        ("POST", PODS.to_owned(), "application/json", 201, field),
        ("PATCH", format!("{PODS}/p"), "application/merge-patch+json", 200, field),
        ("PATCH", format!("{PODS}/p?fieldManager=m"), "application/apply-patch+yaml", 500, field),
        (
            "POST",
            "/apis/resource.k8s.io/v1/deviceclasses".into(),
            "application/json",
            404,
            "resource.k8s.io/v1 deviceclasses",
        ),
    ] {
        let body = if code == 200 { r#"{"spec":{"hostnameOverride":"h"}}"# } else { &pod };
        let request = Request::new(method, &path).body(media_type, body);
        let response = runtime.block_on(Client::new(cluster.server.target.clone()).send(&request)).unwrap();
        let expected =
            format!("299 - \"{subject} exists in Kubernetes 1.34 and later, but the selected version is 1.33\"");
        assert_eq!(response.code, code, "{path}");
        assert!(response.headers.get_all("warning").iter().any(|warning| *warning == expected), "{path}: {response:?}");
    }
}

#[test]
fn an_unsupported_version_is_an_error_that_lists_the_supported_ones() {
    let directory = tempfile::tempdir().unwrap();
    let mut assets = Command::new(PROGRAM);
    assets.args(["envtest", "assets", "--kubernetes-version=1.32"]).arg(directory.path());
    let mut from_variable = server(directory.path(), &[]);
    from_variable.env("STANCHION_KUBERNETES_VERSION", "1.99");
    for mut command in [server(directory.path(), &["--kubernetes-version=1.32"]), from_variable, assets] {
        let error = failure(&mut command);
        assert!(error.contains("the supported versions are 1.33, 1.34, 1.35, 1.36, 1.37"), "{error}");
    }
    assert_eq!(directory.path().read_dir().unwrap().count(), 0);
}

#[test]
fn envtest_assets_remember_their_version() {
    let directory = tempfile::tempdir().unwrap();
    let reported = |variable: Option<&str>, flags: &[&str]| {
        let mut command = Command::new(directory.path().join("kube-apiserver"));
        command.arg("--version").args(flags).envs(variable.map(|value| ("STANCHION_KUBERNETES_VERSION", value)));
        String::from_utf8(command.output().unwrap().stdout).unwrap()
    };
    let install = |flags: &[&str]| {
        let output = Command::new(PROGRAM).args(["envtest", "assets"]).arg(directory.path()).args(flags).output();
        assert!(output.unwrap().status.success());
    };
    install(&[&flag(36)]);
    assert!(reported(None, &[]).starts_with("Kubernetes v1.36."));
    assert!(reported(Some("1.34"), &[]).starts_with("Kubernetes v1.34."));
    assert!(reported(Some("1.34"), &["--emulated-version=kube=1.35"]).starts_with("Kubernetes v1.35."));
    assert!(reported(Some("1.34"), &[&flag(37)]).starts_with("Kubernetes v1.37."));
    install(&[]);
    assert!(reported(None, &[]).starts_with("Kubernetes v1.33."));
}

#[test]
fn mutating_policies_are_enforced_from_1_36_and_alpha_ones_are_upgraded() {
    let alpha = ["--feature-gates=MutatingAdmissionPolicy=true", "--runtime-config=api/alpha=true"];
    let mut upgraded = start(35, &alpha);
    add_policy(&upgraded, "v1alpha1");
    upgraded.server.restart_with(&[&flag(36)]).unwrap();
    let new = start(36, &[]);
    add_policy(&new, "v1");
    for cluster in [&upgraded, &new] {
        assert!(is_policy_enforced(cluster));
        let path = format!("{ADMISSION}/v1/mutatingadmissionpolicies/label");
        assert_eq!(cluster.get(&path).text("apiVersion"), "admissionregistration.k8s.io/v1");
        cluster.ok("PATCH", &path, r#"{"spec":{"matchConditions":[{"name":"never","expression":"false"}]}}"#);
        assert!(!is_policy_enforced(cluster));
    }
}

#[test]
fn beta_mutating_policies_are_served_on_request_and_share_their_objects() {
    const GATE: &str = "--feature-gates=MutatingAdmissionPolicy=true";
    const BETA: &str = "--runtime-config=admissionregistration.k8s.io/v1beta1=true";
    let versions = |cluster: &Cluster| {
        let group = cluster.get(ADMISSION);
        group.list("versions").iter().map(|version| version.text("version")).collect::<Vec<_>>().join(" ")
    };
    let mut cluster = start(34, &[GATE, BETA]);
    assert_eq!(versions(&cluster), "v1 v1beta1");
    add_policy(&cluster, "v1beta1");
    assert!(is_policy_enforced(&cluster));
    for (minor, apis, served) in [
        (35, "--runtime-config=api/all=true", "v1 v1beta1 v1alpha1"),
        (36, BETA, "v1 v1beta1"),
        (37, "--runtime-config=api/beta=true", "v1 v1beta1"),
    ] {
        cluster.server.restart_with(&[&flag(minor), GATE, apis]).unwrap();
        assert_eq!(versions(&cluster), served);
        assert!(is_policy_enforced(&cluster));
        for version in served.split(' ').filter(|version| minor >= 36 || *version != "v1") {
            let path = format!("{ADMISSION}/{version}/mutatingadmissionpolicies/label");
            cluster.ok("PATCH", &path, &format!(r#"{{"metadata":{{"labels":{{"{version}":"{minor}"}}}}}}"#));
            let policy = cluster.get(&path);
            assert_eq!(policy.text("apiVersion"), format!("admissionregistration.k8s.io/{version}"));
            let managers = policy.sub("metadata").list("managedFields");
            assert!(managers.iter().any(|manager| manager.sub("fieldsV1").has("f:spec")), "{minor} {version}");
        }
    }
    for (minor, flags) in [(33, &[GATE, BETA][..]), (34, &[BETA]), (34, &[GATE]), (36, &[])] {
        assert_eq!(versions(&start(minor, flags)), "v1", "{minor} {flags:?}");
    }
}

#[test]
fn the_fields_of_an_enabled_alpha_gate_are_validated_or_dropped() {
    let slice = "{metadata: {name: a}, spec: {driver: a.io, allNodes: true, pool: {name: p, resourceSliceCount: 1},
        sharedCounters: [{name: gpu, counters: {memory: {value: 8}}}],
        devices: [{name: d, consumesCounters: [{counterSet: gpu, counters: {cores: {value: 4}}}]}]}}";
    let supported = start(34, &["--feature-gates=DRAPartitionableDevices=true"]);
    let (code, error) = supported.send("POST", "/apis/resource.k8s.io/v1/resourceslices", &to_json(slice));
    assert!(code == 422 && error.contains("must reference a counter defined in the ResourceSlice"), "{error}");
    let unsupported = start(36, &["--feature-gates=ContainerStopSignals=true"]);
    let pod = "{metadata: {name: p}, spec: {containers: [{name: c, image: i, lifecycle: {stopSignal: '?'}}]}}";
    assert!(!post(&unsupported, PODS, pod).sub("spec").list("containers")[0].sub("lifecycle").has("stopSignal"));
}

#[test]
fn an_upgrade_restarts_no_workload() {
    let simulated = ["--workloads=simulated", "--simulated-nodes=1", "--simulated-pod-start=0s"];
    let mut cluster = start(33, &simulated);
    let workload = to_json(
        "{metadata: {name: w}, spec: {selector: {matchLabels: {a: b}},
          template: {metadata: {labels: {a: b}}, spec: {containers: [{name: c, image: i}]}}}}",
    );
    let kinds = ["deployments", "statefulsets", "daemonsets"];
    for kind in kinds {
        cluster.ok("POST", &format!("{APPS}/{kind}"), &workload.replace(r#""a""#, &format!("{kind:?}")));
    }
    let uids = |cluster: &Cluster, path: &str| -> Vec<String> {
        cluster.get(path).list("items").iter().map(|item| item.meta_str("uid").to_owned()).collect()
    };
    let lists = [PODS.to_owned(), format!("{APPS}/replicasets"), format!("{APPS}/controllerrevisions")];
    eventually("every workload has its Pod", || uids(&cluster, PODS).len() == kinds.len());
    let before = lists.each_ref().map(|path| uids(&cluster, path));

    cluster.server.restart_with(&[&[flag(37).as_str()], &simulated[..]].concat()).unwrap();
    for kind in kinds {
        let path = format!("{APPS}/{kind}/w");
        let generation = |object: &str| json::parse(object.as_bytes()).unwrap().sub("metadata").int("generation");
        let served = cluster.ok("PATCH", &path, r#"{"metadata":{"labels":{"x":"y"}}}"#);
        assert!(generation(&served) == 1 && !served.contains(r#""creationTimestamp":null"#), "{served}");
        // The controller has reconciled the workload once it has observed this change.
        cluster.ok("PATCH", &path, r#"{"spec":{"revisionHistoryLimit":5}}"#);
        eventually(&path, || cluster.get(&path).sub("status").int("observedGeneration") == 2);
    }
    assert_eq!(lists.each_ref().map(|path| uids(&cluster, path)), before);
}

/// Upgrades the data of a new 1.33 server to 1.35, and then tries earlier versions on it.
fn earlier_versions_change_nothing(storage: &[&str]) {
    let mut cluster = start(33, &[storage, &["--controllers=-*"]].concat());
    let directory = cluster.server.folder().to_owned();
    cluster.server.kill();
    assert!(!String::from_utf8(export(&directory, storage)).unwrap().contains("kubernetesversion"));
    cluster
        .server
        .restart_with(&[storage, &[&flag(35), "--disable-admission-plugins=ServiceAccount"]].concat())
        .unwrap();
    post(&cluster, PODS, POD);
    cluster.server.kill();
    let before = export(&directory, storage);
    for earlier in [&[][..], &["--kubernetes-version=1.34"]] {
        let error = failure(&mut server(&directory, &[storage, earlier].concat()));
        assert!(error.contains("specify --kubernetes-version 1.35 or later"), "{error}");
    }
    assert!(export(&directory, storage) == before);
    cluster.server.restart_with(&[storage, &[&flag(36)]].concat()).unwrap();
    assert!(cluster.get(&format!("{PODS}/p")).sub("spec").has("hostnameOverride"));
}

#[test]
fn an_earlier_version_refuses_a_directory() {
    earlier_versions_change_nothing(&[]);
}

#[test]
#[ignore = "needs etcd"]
fn an_earlier_version_refuses_an_etcd_prefix() {
    let etcd = Etcd::require(&[]);
    earlier_versions_change_nothing(&[&format!("--storage=etcd://{}", etcd.endpoint)]);
}

/// The fixture is the version record and one Pod from an export of a 1.36 server.
#[test]
fn an_export_keeps_its_version() {
    let mut cluster = start(33, &[]);
    cluster.server.kill();
    let directory = cluster.server.folder().to_owned();
    std::fs::remove_dir_all(directory.join("store")).unwrap();
    let fixture = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/integration/lifecycle/versions.fixture.jsonl");
    let import = Command::new(PROGRAM).args(["import", "--data-dir"]).arg(&directory).arg(fixture).output();
    assert!(import.unwrap().status.success());
    let error = failure(&mut server(&directory, &[&flag(35)]));
    assert!(error.contains("the stored data is from Kubernetes 1.36"), "{error}");
    for minor in [36, 37] {
        cluster.server.restart_with(&[&flag(minor)]).unwrap();
        assert_eq!(cluster.get(&format!("{PODS}/p")).sub("spec").text("hostnameOverride"), "h");
    }
}
