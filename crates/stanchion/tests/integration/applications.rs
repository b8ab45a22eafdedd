//! `stanchion app`, as somebody uses it for a day, and managers that follow each other.

use crate::cli::{Cli, PROGRAM};
use compat::client::{Client, Request};
use compat::server::{Manager, Server};
use object::{Value, json};
use std::path::Path;
use std::time::Duration;

struct Fixture {
    server: Server,
    cli: Cli,
    folder: tempfile::TempDir,
}

impl Fixture {
    fn new(flags: &[&str]) -> Self {
        let server = Server::start(Path::new(PROGRAM), flags).unwrap();
        Fixture { cli: Cli::new(&server.kubeconfig), server, folder: tempfile::tempdir().unwrap() }
    }

    /// Writes a file; the words that apply it.
    fn file(&self, text: &str) -> String {
        let file = self.folder.path().join("file.yaml");
        std::fs::write(&file, text).unwrap();
        format!("app up -f {}", file.display())
    }

    /// An application with one ConfigMap that holds a value, and a workflow or policies.
    fn app(&self, value: &str, rest: &str) -> String {
        self.file(&format!(
            "apiVersion: core.oam.dev/v1beta1
kind: Application
metadata: {{name: app}}
spec:
  components:
  - name: one
    type: k8s-objects
    properties: {{objects: [{{apiVersion: v1, kind: ConfigMap, metadata: {{name: facts}}, data: {{k: '{value}'}}}}]}}
{rest}"
        ))
    }

    fn json(&self, words: &str) -> Value {
        json::parse(self.cli.ok(&format!("{words} -o json")).as_bytes()).unwrap()
    }
}

#[test]
fn a_pinned_application_can_be_edited_after_its_workflow_was_deleted() {
    let f = Fixture::new(&["--manager"]);
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
    let mut client = Client::new(f.server.target.clone());
    let mut send = |request: Request| runtime.block_on(client.send(&request)).unwrap().code;
    let path = "/apis/core.oam.dev/v1alpha1/namespaces/default/workflows";
    let workflow = r#"{"apiVersion":"core.oam.dev/v1alpha1","kind":"Workflow","metadata":{"name":"w"},"steps":[{"name":"d","type":"deploy"}]}"#;
    f.cli.ok("app list");
    assert_eq!(send(Request::new("POST", path).body("application/json", workflow)), 201);
    let up = |value, rest, version| format!("{} --publish-version {version}", f.app(value, rest));
    let referring = "  workflow: {ref: w}";
    f.cli.ok(&format!("{} --wait", up("1", referring, "one")));
    assert_eq!(send(Request::new("DELETE", format!("{path}/w"))), 200);
    f.cli.ok(&up("2", referring, "one"));
    f.cli.fails(&up("2", "  workflow: {ref: typo}", "one"), "workflow typo not found");
    f.cli.fails(&up("2", referring, "two"), "workflow w not found");
}

#[test]
fn an_application_is_carried_out_as_whoever_declares_it() {
    let f = Fixture::new(&["--manager", "--authenticate-applications"]);
    let rights = r#"
[{"apiVersion":"rbac.authorization.k8s.io/v1","kind":"Role","metadata":{"name":"r","namespace":"default"},"rules":[
  {"apiGroups":["core.oam.dev"],"resources":["*"],"verbs":["*"]},{"apiGroups":[""],"resources":["configmaps"],"verbs":["*"]}]},
 {"apiVersion":"rbac.authorization.k8s.io/v1","kind":"RoleBinding","metadata":{"name":"r","namespace":"default"},
  "roleRef":{"apiGroup":"rbac.authorization.k8s.io","kind":"Role","name":"r"},
  "subjects":[{"apiGroup":"rbac.authorization.k8s.io","kind":"User","name":"bob"}]}]"#;
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
    let mut client = Client::new(f.server.target.clone());
    for object in json::parse(rights.as_bytes()).unwrap().as_array().unwrap() {
        let plural = object.str_at(&["kind"]).unwrap().to_lowercase() + "s";
        let path = format!("/apis/rbac.authorization.k8s.io/v1/namespaces/default/{plural}");
        let request = Request::new("POST", path).body("application/json", json::to_string(object));
        assert_eq!(runtime.block_on(client.send(&request)).unwrap().code, 201, "{plural}");
    }
    f.cli.ok(&format!("{} --as bob --wait", f.app("1", "")));
    let app = f.json("app status app");
    assert_eq!(app.annotation("app.oam.dev/username"), Some("bob"));
    let binding = "apiVersion: core.oam.dev/v1beta1
kind: Application
metadata: {name: evil, annotations: {app.oam.dev/username: kubernetes-admin, app.oam.dev/group: 'system:masters'}}
spec:
  components:
  - name: one
    type: k8s-objects
    properties:
      objects:
      - apiVersion: rbac.authorization.k8s.io/v1
        kind: ClusterRoleBinding
        metadata: {name: evil}
        roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: cluster-admin}
        subjects: [{apiGroup: rbac.authorization.k8s.io, kind: User, name: bob}]
";
    f.cli.ok(&format!("{} --as bob", f.file(binding)));
    f.cli.until("app status evil", r#"User "bob" cannot"#);
    let referring = "apiVersion: core.oam.dev/v1beta1
kind: Application
metadata: {name: curious}
spec:
  components:
  - name: one
    type: ref-objects
    properties: {objects: [{apiVersion: v1, kind: ConfigMap, name: extension-apiserver-authentication, namespace: kube-system}]}
";
    f.cli.ok(&format!("{} --as bob", f.file(referring)));
    f.cli.until("app status curious", r#"User "bob" cannot"#);
}

#[test]
fn an_application_is_deployed_shown_rolled_back_and_let_go() {
    let f = Fixture::new(&["--manager"]);
    assert!(f.cli.ok("app list").contains("No Applications found in namespace default."));
    let policies = "  policies: [{name: gc, type: garbage-collect, properties: {order: dependency}}]\n";
    f.cli.ok(&format!("{} --wait", f.app("1", policies)));
    f.cli.ok(&format!("{} --wait", f.app("2", "")));
    f.cli.fails("app rollback app --to v9", "its revisions are app-v1, app-v2");
    f.cli.ok("app rollback app --wait");
    assert!(f.cli.ok("app diff app").contains("no differences"));

    // The file takes precedence over changes by others, and the fields that it no longer has are removed.
    f.cli.ok(&format!("{} --publish-version third --wait", f.app("3", "")));
    let app = f.json("app status app");
    assert_eq!((app.at(&["spec", "policies"]), app.at(&["metadata", "managedFields"])), (None, None));
    let list = f.json("app list");
    assert_eq!(list.at(&["items"]).and_then(Value::as_array).map(<[Value]>::len), Some(1));
    let wide = f.cli.ok("app list -o wide");
    assert!(wide.contains("third") && wide.contains("CLUSTERS"), "{wide}");
    let tree = f.json("app status app --tree");
    let leaf = tree.as_array().and_then(<[Value]>::first).cloned().unwrap_or_default();
    assert_eq!(
        json::to_string(&leaf),
        r#"{"cluster":"local","component":"one","kind":"ConfigMap","name":"facts","namespace":"default","status":"updated"}"#
    );
    assert!(f.cli.ok("app status app --detail").contains("updated   one         healthy"));
    let history = f.cli.ok("app history app -o wide");
    assert!(history.contains("app-v3   third") && history.contains("one:k8s-objects"), "{history}");

    f.cli.ok("app delete app --orphan --wait");
    f.cli.fails("app status app", "application \"app\" not found in namespace \"default\"");
}

#[test]
fn a_workflow_is_held_let_go_on_and_ended() {
    let f = Fixture::new(&["--manager"]);
    let steps = "  workflow: {steps: [{name: first, type: suspend}, {name: then, type: apply-component, properties: {component: one}}, {name: last, type: suspend}]}\n";
    let up = f.app("1", steps);
    f.cli.fails(&format!("{up} --wait"), "is suspended at step \"first\"; run `stanchion app resume app`");
    f.cli.ok("app resume app");
    f.cli.until("app status app", "last (suspend) suspending");
    f.cli.fails("app suspend app", "is already suspended");
    f.cli.ok("app terminate app");
    f.cli.until("app status app", "Phase: terminated");
    f.cli.fails("app resume app", "has already finished: terminated");
    f.cli.ok("app restart app");
    f.cli.until("app status app", "first (suspend) suspending");
    f.cli.ok("app delete app --wait");
}

#[test]
fn what_cannot_be_done_is_told() {
    let f = Fixture::new(&[]);
    f.cli.fails("app list", "the server does not serve Applications");
    f.cli.fails(&f.app("1", ""), "the server does not serve Applications");
    for (text, why) in [
        ("", "contains no objects"),
        ("hello", "object 1: apiVersion is missing"),
        ("{apiVersion: v1, kind: ConfigMap, metadata: {name: a}}\n---\n{apiVersion: v1}", "object 2: kind is missing"),
        ("{apiVersion: v1, kind: ConfigMap}", "object 1: metadata.name is missing"),
        ("{apiVersion: v1, kind: ConfigMap, metadata: {name: a, namespace: n}}", "metadata.namespace is not a string"),
        ("{apiVersion: v1, kind: Nothing, metadata: {name: a}}", "no matches for kind \"Nothing\" in version \"v1\""),
        ("a: [", "yaml: line 1"),
    ] {
        f.cli.fails(&f.file(text), why);
    }
    f.cli.fails("app up -f nothing.yaml", "nothing.yaml: No such file or directory");
}

/// Returns an Application with the given spec.
fn manifest(spec: &str) -> String {
    format!("{{apiVersion: core.oam.dev/v1beta1, kind: Application, metadata: {{name: app}}, spec: {spec}}}\n")
}

#[test]
fn previews_show_changes_and_mask_secrets() {
    let f = Fixture::new(&["--manager"]);
    let secret = |value: &str, more: &str| {
        let secret = format!("{{apiVersion: v1, kind: Secret, metadata: {{name: s}}, stringData: {{k: {value}}}}}");
        f.file(&manifest(&format!(
            "{{components: [{{name: one, type: k8s-objects, properties: {{objects: [{secret}{more}]}}}}]}}"
        )))
    };
    let up = secret("first", ", {apiVersion: v1, kind: Service, metadata: {name: web}, spec: {ports: [{port: 80}]}}");
    let diff = up.replace("app up", "app diff --exit-code");
    let rendered = f.cli.ok(&up.replace("app up", "app dry-run"));
    assert!(
        rendered.contains("kind: Service") && rendered.contains("***") && !rendered.contains("first"),
        "{rendered}"
    );
    f.cli.fails(&diff, "Secret default/s would be created");
    f.cli.ok(&format!("{up} -v one --wait"));
    assert!(f.cli.ok(&diff).contains("no differences"));
    assert!(f.cli.ok("app status app --endpoint").contains("web.default:80"));
    secret("second", "");
    let (is_same, shown) = f.cli.run(&diff);
    assert!(
        !is_same && shown.contains("*** (after)") && shown.contains("Service default/web would be deleted"),
        "{shown}"
    );
    assert!(["first", "second", "Zmlyc3Q", "c2Vjb25k"].iter().all(|value| !shown.contains(value)), "{shown}");
    assert!(f.cli.ok(&format!("{up} -v one")).contains("the changes to its spec are not deployed"));
}

#[test]
fn objects_are_adopted_and_a_stuck_deletion_is_forced() {
    let f = Fixture::new(&["--manager"]);
    f.cli.ok(&f.file(
        "{apiVersion: v1, kind: Secret, metadata: {name: old, finalizers: [example.com/hold]}, stringData: {k: first}}",
    ));
    assert!(!f.cli.ok("app adopt secret/old -m take-over").contains("Zmlyc3Q"));
    f.cli.ok("app adopt secret/old -m take-over --apply --wait");
    let secret = get(&f.server, "/api/v1/namespaces/default/secrets/old").remove(0);
    assert_eq!((secret.label("app.oam.dev/name"), secret.str_at(&["data", "k"])), (Some("old"), Some("Zmlyc3Q=")));
    f.cli.fails("app adopt secret/old --apply", "already exists");
    assert!(f.cli.ok("app delete old --force --wait").contains("Secret default/old still exists"));
    assert_eq!(items(&f.server, &format!("{GROUP}/resourcetrackers")), []);
}

#[test]
fn admission_rejects_invalid_applications() {
    let f = Fixture::new(&["--manager"]);
    let web = "{name: a, type: webservice, properties: {image: i}}";
    for (components, rest, why) in [
        ("{name: a, type: webservce}", "", "definition webservce not found"),
        ("{name: a, type: webservice}", "", "image"),
        ("{name: a, type: webservice, trait: []}", "", "spec.components[0].trait"),
        ("{name: a, type: webservice, properties: {image: i, cpu: 1}}", "", "cpu"),
        (&format!("{web}, {web}"), "", "spec.components[1].name: Duplicate value"),
        (&web.replace("type", "dependsOn: [b], type"), "", "component b not found"),
        (&web.replace("type", "dependsOn: [a], type"), "", "cycle"),
        ("", "workflow: {steps: [{name: s, type: suspend, timeout: soon}]}", "invalid timeout"),
        ("", "policies: [{type: garbage-collect, properties: {keepLegacyResource: 'true'}}]", "must be a boolean"),
    ] {
        let up = f.file(&manifest(&format!("{{components: [{components}], {rest}}}")));
        f.cli.fails(&up, why);
        f.cli.fails(&up.replace("app up", "app dry-run"), why);
    }
    let paused = "{apiVersion: core.oam.dev/v1beta1, kind: Application, spec: {components: []},
        metadata: {name: app, annotations: {app.stanchion.dev/paused-until: tomorrow}}}";
    f.cli.fails(&f.file(paused), "paused-until: must be a time");
    f.cli.fails("app status app", "not found");
    let definition = "{apiVersion: core.oam.dev/v1beta1, kind: ComponentDefinition, metadata: {name: note}, spec: {schematic: {template: {output: {apiVersion: v1, kind: ConfigMap}}}}}";
    let both =
        format!("{}---\n{definition}", manifest("{components: [{name: a, type: note}, {name: b, type: note@v1}]}"));
    f.cli.ok(&format!("{} --wait", f.file(&both)));
}

#[test]
fn waiting_stops_at_a_final_error() {
    let f = Fixture::new(&["--manager"]);
    let up =
        f.file(&manifest("{components: [{name: a, type: ref-objects, properties: {objects: [{resource: secret}]}}]}"));
    f.cli.fails(&format!("{up} -v one --wait"), "cannot be deployed: component a");
    assert!(f.cli.ok("app list").contains("not found"));
}

#[test]
fn waiting_continues_while_the_server_is_unreachable() {
    let f = Fixture::new(&["--manager"]);
    let up = f.file(&manifest("{components: [{name: web, type: webservice, properties: {image: web}}]}"));
    let (reader, writer) = std::io::pipe().unwrap();
    let mut child = std::process::Command::new(PROGRAM)
        .args(up.split(' ').chain(["--wait", "--kubeconfig"]))
        .arg(&f.server.kubeconfig)
        .stdout(writer.try_clone().unwrap())
        .stderr(writer)
        .spawn()
        .unwrap();
    let mut lines = std::io::BufRead::lines(std::io::BufReader::new(reader)).map(Result::unwrap);
    assert!(lines.any(|line| line.contains("runningWorkflow")));
    drop(f.server);
    let is_waiting = lines.any(|line| line.contains("waiting: cannot reach"));
    child.kill().unwrap();
    child.wait().unwrap();
    assert!(is_waiting);
}

#[test]
fn the_history_shows_the_success_of_a_restored_revision() {
    let f = Fixture::new(&["--manager"]);
    f.cli.ok(&format!("{} --wait", f.app("1", "")));
    let restored = "{apiVersion: core.oam.dev/v1beta1, kind: ApplicationRevision, spec: {},
        metadata: {name: app-v7, labels: {app.oam.dev/name: app}, annotations: {app.stanchion.dev/succeeded-at: '2026-01-01T00:00:00Z'}}}";
    f.cli.apply(restored, "");
    let history = f.cli.ok("app history app");
    assert!(history.lines().any(|row| row.starts_with("app-v7") && row.contains("true")), "{history}");
}

/// Flags for a fast failover, with which a leader still survives a delay of a few seconds.
const QUICK: [&str; 4] = [
    "--leader-elect=true",
    "--leader-elect-lease-duration=10s",
    "--leader-elect-renew-deadline=8s",
    "--leader-elect-retry-period=500ms",
];

/// Returns the documents in a response, which has either one per line or a single one.
fn get(server: &Server, path: &str) -> Vec<Value> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
    let answer = runtime.block_on(Client::new(server.target.clone()).send(&Request::new("GET", path))).unwrap();
    answer.body.split(|byte| *byte == b'\n').filter_map(|line| json::parse(line).ok()).collect()
}

fn items(server: &Server, path: &str) -> Vec<Value> {
    let list = get(server, path).into_iter().next().unwrap_or_default();
    list.get("items").and_then(Value::as_array).unwrap_or_default().to_vec()
}

/// Waits for a state, two minutes at least.
fn until(what: &str, is: impl Fn() -> bool) {
    for _ in 0..2400 {
        if is() {
            return;
        }
        std::thread::sleep(Duration::from_millis(50));
    }
    panic!("never: {what}");
}

const APPLICATIONS: usize = 8;
const OBJECTS: usize = 15;
const MAPS: &str = "/api/v1/namespaces/default/configmaps";
const GROUP: &str = "/apis/core.oam.dev/v1beta1";

#[test]
fn a_leader_that_is_killed_in_a_dispatch_is_followed_and_nothing_is_done_twice() {
    let server = Server::start(Path::new(PROGRAM), &[]).unwrap();
    let cli = Cli::new(&server.kubeconfig);
    let first = Manager::start(&server, &QUICK).unwrap();
    let lease = || {
        let all = items(&server, "/apis/coordination.k8s.io/v1/namespaces/kube-system/leases");
        let lease = all.iter().find(|lease| lease.name() == "stanchion-manager");
        lease.and_then(|lease| lease.str_at(&["spec", "holderIdentity"])).unwrap_or_default().to_owned()
    };
    until("somebody leads", || !lease().is_empty());
    let led = lease();
    let _second = Manager::start(&server, &QUICK).unwrap();
    until("the kinds are served", || cli.run("app list").0);
    let begin = get(&server, MAPS)[0].meta_str("resourceVersion").to_owned();

    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("apps.yaml");
    let application = |number: usize| {
        let map = |index: usize| {
            format!("{{apiVersion: v1, kind: ConfigMap, metadata: {{name: m-{number}-{index}}}, data: {{k: v}}}}")
        };
        let maps: Vec<String> = (0..OBJECTS).map(map).collect();
        format!(
            "{{apiVersion: core.oam.dev/v1beta1, kind: Application, metadata: {{name: app-{number}}}, spec: {{components: [{{name: one, type: k8s-objects, properties: {{objects: [{}]}}}}]}}}}\n",
            maps.join(", ")
        )
    };
    std::fs::write(&file, (0..APPLICATIONS).map(application).collect::<Vec<_>>().join("---\n")).unwrap();
    cli.ok(&format!("app up -f {}", file.display()));
    let labelled = format!("{MAPS}?labelSelector=app.oam.dev/name");
    until("something is there", || !items(&server, &labelled).is_empty());
    drop(first);

    until("another one leads", || !lease().is_empty() && lease() != led);
    let is_running = |app: &Value| app.str_at(&["status", "status"]) == Some("running");
    until("all is there", || {
        let all = items(&server, &format!("{GROUP}/namespaces/default/applications"));
        all.len() == APPLICATIONS && all.iter().all(is_running)
    });
    // Each object has had only one event since then, its creation.
    let events = get(&server, &format!("{labelled}&watch=1&timeoutSeconds=1&resourceVersion={begin}"));
    let mut told: Vec<String> = events
        .iter()
        .map(|event| {
            let name = event.at(&["object", "metadata", "name"]).and_then(Value::as_str).unwrap_or_default();
            format!("{} {name}", event.str_at(&["type"]).unwrap_or_default())
        })
        .collect();
    told.sort();
    let mut wanted: Vec<String> = (0..APPLICATIONS)
        .flat_map(|number| (0..OBJECTS).map(move |index| format!("ADDED m-{number}-{index}")))
        .collect();
    wanted.sort();
    assert_eq!(told, wanted);
    // Nor was any version made twice, or any record.
    let names = |path: &str| {
        let mut names: Vec<String> =
            items(&server, &format!("{GROUP}/{path}")).iter().map(|one| one.name().to_owned()).collect();
        names.sort();
        names
    };
    let versions: Vec<String> = (0..APPLICATIONS).map(|number| format!("app-{number}-v1")).collect();
    assert_eq!(names("namespaces/default/applicationrevisions"), versions);
    let records: Vec<String> = versions.iter().map(|version| format!("{version}-default")).collect();
    assert_eq!(names("resourcetrackers"), records);
}

/// Returns a ComponentDefinition named `thing`.
fn definition(annotations: &str, spec: &str, template: &str) -> String {
    format!(
        "{{apiVersion: core.oam.dev/v1beta1, kind: ComponentDefinition, metadata: {{name: thing, annotations: {{{annotations}}}}}, spec: {{schematic: {{cue: {{template: '{template}'}}}}, {spec}}}}}"
    )
}

#[test]
fn admission_defaults_workload_types_and_protects_named_revisions() {
    let f = Fixture::new(&["--manager"]);
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
    let mut client = Client::new(f.server.target.clone());
    let mut wait_for = |object: &str| {
        let request = Request::new("GET", format!("/apis/core.oam.dev/v1beta1/namespaces/default/{object}"));
        let exists = (0..600).any(|_| {
            std::thread::sleep(Duration::from_millis(50));
            runtime.block_on(client.send(&request)).unwrap().code == 200
        });
        assert!(exists, "{object}");
    };
    let (job, pod) = ("definition: {apiVersion: batch/v1, kind: Job}", "definition: {apiVersion: v1, kind: Pod}");
    let unserved = "definition: {apiVersion: a.example/v1, kind: A}";
    for (workload, expected) in
        [("", Some("autodetects.core.oam.dev")), (job, Some("jobs.batch")), (unserved, None), (pod, Some("pods"))]
    {
        f.cli.ok(&f.file(&definition("", &format!("workload: {{{workload}}}"), "output: {}")));
        assert_eq!(f.json("def show thing").str_at(&["spec", "workload", "type"]), expected);
    }
    wait_for("workloaddefinitions/pods");
    f.cli.fails(&f.file(&definition("", &format!("workload: {{type: other, {job}}}"), "")), "must be \"jobs.batch\"");
    let named = "definitionrevision.oam.dev/name: stable";
    f.cli.fails(&f.file(&definition(named, "version: 1.0.0", "")), "mutually exclusive");
    f.cli.ok(&f.file(&definition(named, "", r#"output: {apiVersion: "a.example/v1", kind: "A"}"#)));
    wait_for("definitionrevisions/thing-vstable");
    f.cli.fails(&f.file(&definition(named, "", "output: {}")), "already exists with a different spec");
}

#[test]
fn optional_checks_reject_unserved_kinds_and_missing_parameters() {
    let f = Fixture::new(&["--manager", "--validate-resources-exist", "--validate-required-parameters"]);
    for (field, version) in [("output", "a.example/v1"), ("outputs: a", "v1/namespaces/default")] {
        let template = format!(r#"{field}: {{apiVersion: "{version}", kind: "A", metadata: name: context.name}}"#);
        f.cli.fails(&f.file(&definition("", "", &template)), "resource type not found on cluster");
    }
    let template =
        r#"parameter: {a: b: string, c: *1 | int, d?: int, e: int}, output: {apiVersion: "v1", kind: "ConfigMap"}"#;
    f.cli.ok(&f.file(&definition("", "", template)));
    let app = |rest: &str| {
        f.file(&format!("{{apiVersion: core.oam.dev/v1beta1, kind: Application, metadata: {{name: a}}, spec: {{components: [{{name: c, type: thing, {rest}}}]}}}}"))
    };
    f.cli.fails(&app(""), "missing parameters: a.b,e");
    f.cli.ok(&app("properties: {e: 1}, inputs: [{from: x, parameterKey: a}]"));
}

#[test]
fn flags_configure_the_deletion_guard_and_tracker_compression() {
    let f =
        Fixture::new(&["--manager", "--prune-confirm", "--data-bearing-kinds=ConfigMap", "--tracker-compression=none"]);
    f.cli.fails("manager --data-bearing-kinds configmaps", "must be a kind");
    f.cli.ok(&format!("{} --wait", f.app("1", "")));
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
    let request = Request::new("GET", "/apis/core.oam.dev/v1beta1/resourcetrackers/app-v1-default");
    let tracker = runtime.block_on(Client::new(f.server.target.clone()).send(&request)).unwrap();
    assert!(String::from_utf8_lossy(&tracker.body).contains(r#""managedResources":[{"#));

    let up =
        f.file("{apiVersion: core.oam.dev/v1beta1, kind: Application, metadata: {name: app}, spec: {components: []}}");
    assert!(f.cli.ok(&up.replace("app up", "app diff")).contains("# ConfigMap default/facts would be held"));
    f.cli.ok(&format!("{up} --wait"));
    let held = f.json("app prune app");
    let uid = held.as_array().unwrap()[0].str_at(&["uid"]).unwrap();
    assert!(f.cli.ok("app status app").contains(&format!("Held objects:\n\n  ConfigMap default/facts (UID {uid})")));
    f.cli.fails("app prune app --approve other", "holds no object with UID other");
    f.cli.fails(&format!("app prune app --approve {uid} --release {uid}"), "cannot be both");
    assert_eq!(f.cli.ok(&format!("app prune app --release {uid}")), format!("{uid} released\n"));
    f.cli.until("app prune app -o json", "[]");
}

#[test]
fn waiting_for_several_applications_checks_the_earlier_ones_again() {
    let f = Fixture::new(&["--manager"]);
    let application = |name: &str, rest: &str| {
        format!(
            "{{apiVersion: core.oam.dev/v1beta1, kind: Application, metadata: {{name: {name}}}, spec: {{components: [], {rest}}}}}"
        )
    };
    let gate = "workflow: {steps: [{name: gate, type: suspend, properties: {duration: 1h}}]}";
    let up = f.file(&format!("{}\n---\n{}", application("first", ""), application("second", gate)));
    let (reader, writer) = std::io::pipe().unwrap();
    let mut child = std::process::Command::new(PROGRAM)
        .args(up.split(' ').chain(["--wait", "--kubeconfig"]))
        .arg(&f.server.kubeconfig)
        .stdout(writer.try_clone().unwrap())
        .stderr(writer)
        .spawn()
        .unwrap();
    let mut lines = std::io::BufRead::lines(std::io::BufReader::new(reader)).map(Result::unwrap);
    assert!(lines.any(|line| line.starts_with("second: workflowSuspending")));
    f.cli.ok("app pause first");
    f.cli.ok("app resume second");
    assert!(lines.any(|line| line.contains("application \"first\" is paused")));
    assert!(!child.wait().unwrap().success());
}
