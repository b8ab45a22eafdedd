//! The `stanchion app` results that the console shows, for an administrator and for a namespace's admin.

use crate::cli::{Cli, PROGRAM};
use compat::client::{Client, Request};
use compat::server::Server;
use object::{Value, json};
use std::path::Path;
use std::time::Duration;

const APP: &str = "/apis/core.oam.dev/v1beta1/namespaces/default/applications/app";
const ADMIN: &str = "{apiVersion: rbac.authorization.k8s.io/v1, kind: RoleBinding, metadata: {name: dev},
  roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: cluster-admin}, subjects: [{kind: User, name: dev}]}";
const CLAIM: &str =
    "{name: data, type: k8s-objects, properties: {objects: [{apiVersion: v1, kind: PersistentVolumeClaim,
  spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}]}}";
const LOGIN: &str = r#"{apiVersion: core.oam.dev/v1beta1, kind: ComponentDefinition, metadata: {name: login},
  spec: {workload: {type: autodetects.core.oam.dev}, schematic: {cue: {template: "parameter: key: string\n
  output: {apiVersion: \"v1\", kind: \"Secret\", stringData: url: \"db://\\(parameter.key)\"}"}}}}"#;
const FACTS: &str = "/api/v1/namespaces/default/configmaps/facts";
const CONFIRM: &str = "prune.stanchion.dev/confirm: 'true'";
const MARKER: &str =
    "{apiVersion: core.oam.dev/v1beta1, kind: Application, metadata: {name: marker}, spec: {components: []}}";
const IDLE: &str = r#"workqueue_unfinished_work_seconds{name="application"} 0"#;

struct Fixture {
    server: Server,
    cli: Cli,
    directory: tempfile::TempDir,
}

impl Fixture {
    fn new() -> Self {
        let flags = ["--manager", "--workloads", "simulated", "--simulated-pod-start", "10ms"];
        let server = Server::start(Path::new(PROGRAM), &flags).unwrap();
        let f = Fixture { cli: Cli::new(&server.kubeconfig), server, directory: tempfile::tempdir().unwrap() };
        f.cli.ok(&format!("app up -f {}", f.file(ADMIN)));
        f.cli.until("app list --as dev", "No Applications");
        f
    }

    fn file(&self, text: &str) -> String {
        let file = self.directory.path().join("file.yaml");
        std::fs::write(&file, text).unwrap();
        file.display().to_string()
    }

    /// Returns the command that applies the Application `app`.
    fn up(&self, annotations: &str, spec: &str) -> String {
        let metadata = format!("{{name: app, annotations: {{{annotations}}}}}");
        let manifest =
            format!("{{apiVersion: core.oam.dev/v1beta1, kind: Application, metadata: {metadata}, spec: {{{spec}}}}}");
        format!("app up -f {}", self.file(&manifest))
    }

    fn deploy(&self, annotations: &str, components: &[&str]) {
        self.cli.ok(&format!("{} --wait", self.up(annotations, &format!("components: [{}]", components.join(", ")))));
    }

    /// Returns the result of a command for the namespace's admin.
    fn json(&self, words: &str) -> Value {
        json::parse(self.cli.ok(&format!("{words} -o json --as dev")).as_bytes()).unwrap()
    }

    /// Waits until the values at a path are as expected, for both users.
    fn expect(&self, words: &str, path: &str, expected: &str) {
        for user in ["", "--as dev"] {
            let read = || pick(&json::parse(self.cli.ok(&format!("{words} -o json {user}")).as_bytes()).unwrap(), path);
            let is_reached = (0..1200).any(|_| {
                read() == expected || {
                    std::thread::sleep(Duration::from_millis(50));
                    false
                }
            });
            assert!(is_reached, "{words} {user}: {path} is {:?}, not {expected:?}", read());
        }
    }

    fn patch(&self, path: &str, patch: &str) {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
        let patch = json::to_string(&object::yaml::parse(patch.as_bytes()).unwrap());
        let request =
            Request::new("PATCH", format!("{path}?fieldManager=intruder")).body("application/merge-patch+json", patch);
        assert_eq!(runtime.block_on(Client::new(self.server.target.clone()).send(&request)).unwrap().code, 200);
    }

    /// Deletes an object, if it exists.
    fn delete(&self, path: &str) {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
        let request = Request::new("DELETE", path.to_owned());
        let code = runtime.block_on(Client::new(self.server.target.clone()).send(&request)).unwrap().code;
        assert!(matches!(code, 200 | 202 | 404), "{code}");
    }

    /// Pauses the Application, and waits until the manager can no longer change its objects.
    fn pause(&self) {
        self.patch(APP, "metadata: {labels: {controller.core.oam.dev/pause: 'true'}}");
        // One watch delivers all Applications in order, so the manager has seen the label when a later one is running.
        self.cli.ok(&format!("app up -n kube-public -f {} --wait", self.file(MARKER)));
        // A reconciliation that began before the label arrived may still be in progress.
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
        let mut client = Client::new(self.server.target.clone());
        for _ in 0..1200 {
            let metrics = runtime.block_on(client.send(&Request::new("GET", "/metrics"))).unwrap().body;
            if String::from_utf8_lossy(&metrics).lines().any(|line| line == IDLE) {
                return;
            }
            std::thread::sleep(Duration::from_millis(50));
        }
        panic!("the metrics never have the line {IDLE}");
    }

    /// Changes the resourceVersion, as any status update does.
    fn touch(&self) {
        self.patch(&format!("{APP}/status"), "status: {components: [{name: touched}]}");
    }
}

/// Returns the values at a dotted path, separated by spaces. It descends into lists, and `a,b` selects two fields.
fn pick(value: &Value, path: &str) -> String {
    let (fields, rest) = path.split_once('.').unwrap_or((path, ""));
    let parts: Vec<String> = match value {
        Value::Array(items) => items.iter().map(|item| pick(item, path)).collect(),
        Value::Object(_) if !path.is_empty() => {
            let field = |name: &str| match name.split_once('/') {
                Some((name, inner)) => pick(value.get(name).unwrap(), inner),
                None => {
                    pick(value.get(name).unwrap_or_else(|| panic!("no {name} in {}", json::to_string(value))), rest)
                }
            };
            fields.split(',').map(field).collect()
        }
        Value::String(text) => vec![text.to_string()],
        other => vec![json::to_string(other)],
    };
    parts.into_iter().filter(|part| !part.is_empty()).collect::<Vec<_>>().join(" ")
}

fn precondition(result: &Value) -> String {
    let [uid, version, digest] = ["uid", "resourceVersion", "digest"].map(|key| result.str_at(&["seen", key]).unwrap());
    format!("--uid {uid} --resource-version {version} --digest {digest} --as dev")
}

fn config(name: &str, value: &str) -> String {
    format!(
        "{{name: {name}, type: k8s-objects, properties: {{objects: [{{apiVersion: v1, kind: ConfigMap, data: {{k: {value}}}}}]}}}}"
    )
}

fn web(properties: &str) -> String {
    format!("{{name: web, type: webservice, properties: {{image: web, {properties}}}}}")
}

#[test]
fn status_names_the_reason_of_a_pod() {
    let f = Fixture::new();
    f.deploy("", &[&web(""), &config("old", "a")]);
    let status = "app status app --full";
    f.expect(status, "clusters.components.objects.key/name,health", "web healthy old healthy");
    f.expect(status, "clusters.components.objects.pods.health,ready", "healthy 1/1");
    f.expect(
        "app list --summary",
        "name,health,healthyComponents,components,clusters,revision",
        "app healthy 2 2 local app-v1",
    );

    let stuck = web("annotations: {simulated.stanchion.dev/waiting: ImagePullBackOff}");
    f.cli.ok(&f.up("", &format!("components: [{stuck}]")));
    f.expect(status, "clusters.components.objects.key/name,reason,outdated", "web ImagePullBackOff false old true");
    f.expect(status, "clusters.components.objects.pods.health,reason", "unhealthy ImagePullBackOff healthy");
    f.expect(status, "summary.health,healthyComponents", "unhealthy 0");
    assert!(pick(&f.json(status), "summary.message").contains("web: ImagePullBackOff"));
    for flags in ["", "--tree --detail", "--full"] {
        assert!(f.cli.ok(&format!("app status app --as dev {flags}")).contains("ImagePullBackOff"), "{flags}");
    }
    f.cli.fails(&format!("{} --wait --timeout 1", f.up("", &format!("components: [{stuck}]"))), "ImagePullBackOff");
    f.expect("app rollback app --dry-run", "changes.object/name,action", "web update");
    assert_eq!(f.json("app status app").str_at(&["kind"]), Some("Application"));
}

#[test]
fn drift_is_data_without_the_values_of_secrets() {
    let f = Fixture::new();
    let secret = "{name: key, type: k8s-objects, properties: {objects: [{apiVersion: v1, kind: Secret, stringData: {k: hunter2}}]}}";
    f.deploy("", &[&config("facts", "a"), secret]);
    let status = "app status app --full";
    f.patch(FACTS, "data: {k: b}");
    f.expect(status, "corrections.object/apiVersion,object/name,fields,managers", "v1 facts data.k intruder");

    f.pause();
    f.patch(FACTS, "data: {k: c}");
    f.patch("/api/v1/namespaces/default/secrets/key", "stringData: {k: swordfish}");
    let expected = "facts data.k a c intruder key data.k *** (after) *** (before) intruder";
    f.expect(status, "drift.object/name,field,desired,live,manager", expected);
    assert!(pick(&f.json(status), "drift.time").starts_with("20"));
    f.expect("app diff app", "changes.object/name,action", "facts update key update");
}

#[test]
fn a_step_with_a_new_condition_is_not_compared() {
    let f = Fixture::new();
    let up = |value: &str, condition: &str| {
        let step = format!("{{name: facts, type: apply-component, properties: {{component: facts}}, {condition}}}");
        f.up("", &format!("components: [{}], workflow: {{steps: [{step}]}}", config("facts", value)))
    };
    f.cli.ok(&format!("{} --wait", up("a", "if: 'true'")));
    for (value, condition, is_uncertain) in [("a", "if: 'false'", true), ("b", "if: 'true'", false), ("b", "", false)] {
        let diff = up(value, condition).replace("app up", "app diff");
        let forecast = json::to_string(&json::parse(f.cli.ok(&format!("{diff} -o json")).as_bytes()).unwrap());
        assert!(forecast.contains(&format!(r#""uncertain":{is_uncertain}"#)), "{forecast}");
        assert_eq!(forecast.contains("step facts has a new condition"), is_uncertain, "{forecast}");
        assert!(!f.cli.run(&format!("{diff} --exit-code")).0);
    }
}

#[test]
fn revisions_are_compared_with_secrets_masked() {
    let f = Fixture::new();
    f.cli.ok(&format!("app up -f {}", f.file(LOGIN)));
    let login = |key| format!("{{name: login, type: login, properties: {{key: {key}}}}}");
    f.deploy("", &[&login("hunter2"), &config("same", "a"), &config("old", "a")]);
    f.deploy("", &[&login("swordfish"), &config("same", "a"), &config("new", "a")]);
    let diff = "app diff app --from 1";
    f.expect(diff, "from,to,unchanged", "app-v1 app-v2 1");
    f.expect(diff, "objects.object/name,action", "new create old delete login update");
    f.expect("app diff app --from v2 --to app-v1", "objects.object/name,action", "new delete old create login update");
    for words in [diff, "app rollback app --dry-run"] {
        for shown in [f.cli.ok(words), json::to_string(&f.json(words))] {
            let is_masked = ["hunter2", "swordfish", "ZGI6Ly9"].iter().all(|value| !shown.contains(value));
            assert!(is_masked && shown.contains("key: '*** (before)'"), "{shown}");
        }
    }
    assert!(!f.cli.run("app diff app --from 1 --exit-code").0);
    assert!(f.cli.ok("app diff app --from 2 --exit-code").contains("no differences"));
    f.cli.fails("app diff app --from 3", "its revisions are app-v1, app-v2");
}

#[test]
fn a_property_is_masked_although_it_is_overridden_or_not_deployed() {
    let f = Fixture::new();
    f.cli.ok(&format!("app up -f {}", f.file(LOGIN)));
    for version in [1, 2] {
        let spec = "components: [{name: db, type: login, properties: {key: hunter-base%}},
            {name: idle, type: login, properties: {key: hunter-idle%}}],
          policies: [{name: here, type: topology, properties: {clusters: [local]}}, {name: prod, type: override,
            properties: {selector: [db], components: [{name: db, properties: {key: hunter-prod%}}]}}]";
        f.cli.ok(&format!("{} --wait", f.up("", &spec.replace('%', &version.to_string()))));
    }
    for words in ["app diff app --from 1 --to 2", "app rollback app --dry-run"] {
        for shown in [f.cli.ok(words), json::to_string(&f.json(words))] {
            assert!(!shown.contains("hunter") && shown.matches("key: '*** (before)'").count() == 3, "{shown}");
        }
    }
    for object in ["applications.core.oam.dev app", "applicationrevisions.core.oam.dev app-v1"] {
        let shown = f.cli.ok(&format!("ownership {object} --lines"));
        assert!(!shown.contains("hunter") && shown.contains("key: \"***\""), "{shown}");
    }
}

#[test]
fn the_summary_reflects_what_the_manager_has_not_seen() {
    let f = Fixture::new();
    f.deploy("", &[&config("facts", "a"), &config("other", "a")]);
    let (status, summary) = ("app status app --full", "summary.health,healthyComponents,message");
    f.pause();
    f.delete(FACTS);
    f.expect(status, "clusters.components.objects.health", "missing healthy");
    f.expect(status, "clusters.components.name,health", "facts unhealthy other healthy");
    f.expect(status, "clusters.health", "unhealthy");
    f.expect(status, summary, "unhealthy 1 ConfigMap default/facts is missing");

    f.patch(APP, &format!("spec: {{components: [{}]}}", config("facts", "b")));
    let unprocessed = "the manager has not processed the latest spec yet";
    f.expect(
        "app list --summary",
        "health,message",
        &format!("progressing {unprocessed}; it is paused by the label controller.core.oam.dev/pause"),
    );
    assert!(f.cli.ok(status).contains(&format!("Application app is unhealthy: {unprocessed}; ConfigMap")));
    f.patch(APP, "metadata: {labels: {controller.core.oam.dev/pause: null}}");
    f.expect(status, summary, "healthy 1");
    f.touch();
    assert_eq!(pick(&f.json(status), summary), "healthy 1");
}

#[test]
fn a_deletion_shows_what_it_waits_for_and_cannot_be_rolled_back() {
    let f = Fixture::new();
    f.deploy("", &[&config("facts", "a")]);
    f.deploy("", &[&config("facts", "b"), &config("other", "a")]);
    let status = "app status app --full";
    f.patch(FACTS, "metadata: {finalizers: [example.com/keep]}");
    f.delete(FACTS);
    f.expect(status, "clusters.components.name,health", "facts unhealthy other healthy");
    f.expect(status, "summary.health,healthyComponents", "unhealthy 1");

    f.delete(APP);
    f.cli.until(status, "Application app is being deleted: Waiting for ConfigMap");
    f.expect(
        status,
        "clusters.components.objects.key/name,health,reason,outdated",
        "facts progressing Terminating false",
    );
    f.expect(status, "clusters.health", "progressing");
    f.expect(status, "summary.phase,health,healthyComponents", "deleting progressing 0");
    assert!(f.cli.ok(&format!("{status} --as dev")).contains("example.com/keep"));
    for flags in ["", "--to 1", "--dry-run", "--dry-run --to 1"] {
        f.cli.fails(&format!("app rollback app {flags}"), "is being deleted, so it cannot be rolled back");
    }
}

#[test]
fn a_rollback_does_what_its_preview_showed_and_is_recorded() {
    let f = Fixture::new();
    f.deploy(CONFIRM, &[&config("kept", "a"), &config("old", "a")]);
    f.deploy(CONFIRM, &[&config("kept", "b"), &config("new", "a")]);
    let outdated = f.json("app rollback app --dry-run --to 1");
    f.deploy(CONFIRM, &[&config("kept", "b"), &config("new", "a"), CLAIM]);
    let dry_run = "app rollback app --dry-run --to 1";
    f.expect(
        dry_run,
        "changes.object/name,action,reason",
        "kept update old create new delete data hold NeedsConfirmation",
    );
    f.cli.fails(&format!("app rollback app --to 1 {}", precondition(&outdated)), "conflict: ");

    let preview = f.json(dry_run);
    assert_eq!(pick(&preview, "from,to,uncertain"), "app-v3 app-v1 false");
    f.touch();
    let strict =
        format!("--uid {} --resource-version {}", pick(&preview, "seen.uid"), pick(&preview, "seen.resourceVersion"));
    f.cli.fails(&format!("app rollback app --to 1 {strict}"), "conflict: ");
    f.cli
        .fails(&format!("app rollback app --to 1 {}", precondition(&preview).replace("--uid ", "--uid x")), "replaced");
    f.cli.fails("app rollback app --digest x", "--uid");
    f.expect("app history app --full", "current,rollbacks", "app-v3");
    f.cli.ok(&format!("app rollback app --to 1 --reason slow --wait {}", precondition(&preview)));
    let status = "app status app --full";
    f.expect(status, "held.object/apiVersion,object/name,reason", "v1 data NeedsConfirmation");
    f.expect(status, "clusters.components.objects.key/name", "kept old");
    f.expect(status, "summary.held", "1");

    let seen = f.json(status);
    let approve = format!("app prune app --approve {} {}", pick(&seen, "held.uid"), precondition(&seen));
    f.cli.fails(&format!("app prune app --approve all {}", precondition(&seen)), "specify UIDs");
    f.touch();
    f.cli.ok(&approve);
    f.expect("app prune app", "name", "");
    f.cli.fails(&approve, "conflict: ");

    f.deploy("", &[&config("kept", "c")]);
    f.cli.ok("app rollback app --to 2 --wait --as dev");
    f.deploy("", &[&config("kept", "d")]);
    f.expect("app history app --full", "rollbacks.user,from,to,reason", "dev app-v4 app-v2 dev app-v3 app-v1 slow");
    f.expect("app history app --full", "revisions.number,current", "5 true 4 false 3 false 2 false 1 false");
    assert!(f.cli.ok("app history app --full").contains("app-v3   app-v1   dev    slow"));
}

#[test]
fn a_resume_covers_only_the_step_that_was_seen() {
    let f = Fixture::new();
    let steps =
        "[{name: first, type: step-group, subSteps: [{name: review, type: suspend}]}, {name: second, type: suspend}]";
    f.cli.ok(&f.up("", &format!("components: [], workflow: {{steps: {steps}}}")));
    let status = "app status app --full";
    f.expect(status, "workflow.steps.subSteps.name,phase,canResume", "review suspending true");
    f.expect(status, "workflow.steps.name,canResume", "first true second false");
    f.expect(status, "summary.suspended", "true");
    let resume = format!("app resume app {}", precondition(&f.json(status)));
    f.cli.fails("app resume app --step reveiw", "did you mean \"review\"?");
    f.touch();
    assert!(f.cli.ok(&format!("{resume} -o json")).contains("\"review\""));
    f.expect(status, "workflow.steps.phase", "succeeded suspending");
    f.cli.fails(&resume, "conflict: application \"app\" has changed in the state of its workflow");
    f.expect(status, "workflow.canResume", "true");
}

#[test]
fn a_cluster_that_cannot_be_read_is_not_empty() {
    let (f, mut member) = (Fixture::new(), Server::start(Path::new(PROGRAM), &[]).unwrap());
    f.cli.ok(&format!("cluster join {} --name eu --labels tier=prod", member.kubeconfig.display()));
    let policies = "policies: [{name: prod, type: topology, properties: {clusterLabelSelector: {tier: prod}}}]";
    for name in ["old", "new"] {
        f.cli.ok(&format!("{} --wait", f.up("", &format!("components: [{}], {policies}", config(name, "a")))));
    }
    let tree = |status: &Value| {
        ["clusters.name,visible,health", "clusters.components.name,health", "clusters.components.objects.health"]
            .map(|path| pick(status, path))
    };
    let of_administrator = || json::parse(f.cli.ok("app status app --full -o json").as_bytes()).unwrap();
    f.expect("app status app --full", "clusters.components.objects.key/name", "new");
    assert_eq!(tree(&of_administrator()), ["eu true healthy", "new healthy", "healthy"]);
    assert_eq!(tree(&f.json("app status app --full")), ["eu false notVisible", "new healthy", "notVisible"]);
    assert!(f.cli.ok("app status app --detail --as dev").contains("not visible"));
    let preview = f.json("app rollback app --dry-run");
    assert_eq!(pick(&preview, "changes.object/cluster,object/name,action"), "eu old notVisible eu new notVisible");
    assert_eq!(pick(&preview, "uncertain"), "true");
    f.expect("app diff app --from 1", "objects.object/cluster,object/name,action", "eu new create eu old delete");

    member.kill();
    let status = of_administrator();
    assert_eq!(pick(&status, "clusters.visible,health"), "true unknown");
    assert_eq!(pick(&status, "summary.health"), "unknown");
    assert_eq!(pick(&status, "clusters.components.objects.health"), "unknown");
}

#[test]
fn an_invalid_object_ends_the_wait_of_a_user_who_cannot_read_all_definitions() {
    let f = Fixture::new();
    let up = f.up("", &format!("components: [{}]", web("ports: [{port: 80800}]")));
    f.cli.fails(&up, "an Application is invalid");
    f.cli.fails(&format!("{up} --wait --timeout 60 --as dev"), "application \"app\" failed: step web: ");
    f.expect("app status app --full", "workflow.finished", "false");
}

#[test]
fn the_nearest_name_is_suggested() {
    let f = Fixture::new();
    f.deploy("", &[&config("facts", "a")]);
    let step =
        |step: &str| format!("components: [{}], workflow: {{steps: [{{name: s, {step}}}]}}", config("facts", "a"));
    for (spec, meant) in [
        ("components: [{name: a, type: webservce}]".to_owned(), "webservice"),
        ("components: [{name: a, type: k8s-object}]".to_owned(), "k8s-objects"),
        (
            "components: [{name: a, type: worker, properties: {image: a}, traits: [{type: scalar}]}]".to_owned(),
            "scaler",
        ),
        ("components: [], policies: [{name: a, type: topolgy}]".to_owned(), "topology"),
        ("components: [], policies: [{name: a, type: garbage-colect}]".to_owned(), "garbage-collect"),
        (format!("components: [{}, {{name: b, type: worker, dependsOn: [fcats]}}]", config("facts", "a")), "facts"),
        (step("type: supsend"), "suspend"),
        (step("type: notifcation"), "notification"),
        (
            step("type: deploy, properties: {policies: [prdo]}")
                + ", policies: [{name: prod, type: topology, properties: {}}]",
            "prod",
        ),
    ] {
        let (up, question) = (f.up("", &spec), format!("did you mean {meant:?}?"));
        f.cli.fails(&up, &question);
        f.cli.fails(&up.replace("app up", "app dry-run"), &question);
    }
    let warning = f
        .cli
        .ok(&f.up("", &step("type: apply-component, properties: {component: fact}")).replace("app up", "app dry-run"));
    assert!(warning.contains("did you mean \"facts\"?"), "{warning}");
    for command in ["status", "status --full", "history", "diff", "rollback", "resume", "prune", "delete"] {
        f.cli.fails(&format!("app {command} apps --as dev"), "did you mean \"app\"?");
    }
    f.cli.fails("app rollback app --to ap-v1", "did you mean \"app-v1\"?");
    f.cli.fails("app definitions webservce", "did you mean \"webservice\"?");
}
