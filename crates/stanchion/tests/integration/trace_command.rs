//! `stanchion trace` on the traces of a real server.

use crate::cli::PROGRAM;
use compat::client::{Client, Request};
use compat::server::Server;
use object::{Value, json, yaml};
use std::path::Path;
use std::process::Command;
use std::time::Duration;
use tempfile::TempDir;

const MAPS: &str = "/api/v1/namespaces/default/configmaps";
const RBAC: &str = "/apis/rbac.authorization.k8s.io/v1";

struct Traced {
    server: Server,
    directory: TempDir,
}

impl Traced {
    fn start() -> Traced {
        let directory = tempfile::tempdir().unwrap();
        let trace = format!("--trace={}", directory.path().join("trace").display());
        let faults = directory.path().join("faults.yaml");
        std::fs::write(&faults, "rules:\n- {fault: internal-error, clients: [unlucky]}\n").unwrap();
        let faults = format!("--faults={}", faults.display());
        Traced {
            server: Server::start(Path::new(PROGRAM), &[&trace, &faults, "--log-level=error"]).unwrap(),
            directory,
        }
    }

    /// Sends `METHOD PATH [YAML]` as a user, and returns the status and the body.
    async fn send(&self, user: &str, agent: &str, request: &str) -> (u16, Value) {
        let words: Vec<&str> = request.splitn(3, ' ').collect();
        let (method, media_type) = match words[0] {
            "APPLY" => ("PATCH", "application/apply-patch+yaml"),
            "PATCH" => ("PATCH", "application/merge-patch+json"),
            method => (method, "application/json"),
        };
        let mut request = Request { headers: vec![], ..Request::new(method, words[1]) }
            .header("Authorization", &format!("Bearer {user}token"))
            .header("User-Agent", &format!("{agent}/v1"));
        if let Some(body) = words.get(2) {
            request = request.body(media_type, json::to_vec(&yaml::parse(body.as_bytes()).unwrap()));
        }
        let response = Client::new(self.server.target.clone()).send(&request).await.unwrap();
        (response.code, json::parse(&response.body).unwrap_or_default())
    }

    async fn ok(&self, agent: &str, request: &str) -> Value {
        let (code, body) = self.send("admin", agent, request).await;
        assert!(code < 300, "{request}: {code}: {body:?}");
        body
    }

    /// Runs `stanchion trace` in the directory, and returns the exit code and both outputs.
    fn run(&self, words: &str) -> (i32, String) {
        let output =
            Command::new(PROGRAM).arg("trace").args(words.split(' ')).current_dir(&self.directory).output().unwrap();
        (output.status.code().unwrap(), String::from_utf8([output.stdout, output.stderr].concat()).unwrap())
    }

    /// Runs a command, and expects its exit code and these texts in this order.
    #[track_caller]
    fn expect(&self, words: &str, code: i32, texts: &[&str]) {
        let (actual, output) = self.run(words);
        let rest = texts.iter().try_fold(output.as_str(), |rest, text| Some(rest.split_once(text)?.1));
        assert!(actual == code && rest.is_some(), "{words} exited with {actual}; expected {texts:#?} in\n{output}");
    }

    async fn await_deletion(&self, object: &str) {
        for _ in 0..1200 {
            if self.run(&format!("show trace {object}")).1.contains("): deleted\n") {
                return;
            }
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
        panic!("{object} is never deleted");
    }

    fn write(&self, name: &str, text: &str) {
        std::fs::write(self.directory.path().join(name), text).unwrap();
    }
}

#[tokio::test]
async fn show_prints_the_changes_and_failures_of_an_object() {
    let traced = Traced::start();
    traced.ok("test", &format!("POST {MAPS} {{metadata: {{name: settings}}, data: {{a: x, b: z}}}}")).await;
    for _ in 0..3 {
        traced.ok("operator", &format!("PATCH {MAPS}/settings {{data: {{a: \"y\\e\", b: null}}}}")).await;
    }
    traced
        .send("admin", "test", &format!("PUT {MAPS}/settings {{metadata: {{name: settings, resourceVersion: '1'}}}}"))
        .await;
    traced.ok("test", &format!("DELETE {MAPS}/settings")).await;
    let history = [
        "configmaps/default/settings\n",
        "create by test (user admin): created\n    + data.a: \"x\"\n",
        "patch by operator (user admin): updated\n    ~ data.a: \"x\" -> \"y\\u001b\"\n    - data.b: \"z\"\n",
        "patch by operator (user admin), 2 times: no change\n",
        "update by test (user admin): failed with 409: ",
        "delete by test (user admin): deleted\n",
    ];
    for object in ["cm/settings", "ConfigMap settings -n default", "configmaps/default/settings", "settings", "cm/set*"]
    {
        traced.expect(&format!("show trace {object}"), 0, &history);
    }
    traced.expect("show trace cm/settings --tail 1", 0, &["(4 earlier events omitted", "delete by"]);
    traced.expect(
        "show trace cm/settings -o json",
        0,
        &[r#""outcome":"updated""#, r#"{"path":"data.b","old":"\"z\""}"#],
    );
    for object in ["cm/setings", "secret/settings", "cm/settings -n other", "configmaps"] {
        traced.expect(
            &format!("show trace {object}"),
            1,
            &["No request in the trace wrote", "  configmaps/default/settings\n"],
        );
    }
    traced.expect(
        "show trace",
        0,
        &["in 1 server run", "operator", "configmaps/default/settings", "update configmaps", "409"],
    );
    traced.expect("show trace a/b/c/d", 2, &["invalid object"]);
    traced.expect("show .", 2, &["contains no trace"]);
}

#[tokio::test]
async fn show_explains_cascading_deletions() {
    let traced = Traced::start();
    let owned = |name: &str, owner: &str, uid: &str| {
        let reference = format!("{{apiVersion: v1, kind: ConfigMap, name: {owner}, uid: '{uid}'}}");
        format!("POST {MAPS} {{metadata: {{name: {name}, ownerReferences: [{reference}]}}}}")
    };
    let root = traced.ok("test", &format!("POST {MAPS} {{metadata: {{name: root}}}}")).await;
    let child = traced.ok("test", &owned("child", "root", root.meta_str("uid"))).await;
    traced.ok("test", &owned("leaf", "child", child.meta_str("uid"))).await;
    traced.ok("test", &owned("stray", "root", "wrong")).await;
    traced.ok("test", "POST /api/v1/namespaces {metadata: {name: team}}").await;
    traced.ok("test", "POST /api/v1/namespaces/team/secrets {metadata: {name: key}}").await;
    let crd = "{metadata: {name: widgets.example.com}, spec: {group: example.com, scope: Cluster, \
               names: {plural: widgets, kind: Widget, shortNames: [wd]}, \
               versions: [{name: v1, served: true, storage: true, schema: {openAPIV3Schema: {type: object}}}]}}";
    let crds = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions";
    traced.ok("test", &format!("POST {crds} {crd}")).await;
    traced
        .ok("test", "POST /apis/example.com/v1/widgets {apiVersion: example.com/v1, kind: Widget, metadata: {name: w}}")
        .await;
    for path in [&format!("{MAPS}/root"), "/api/v1/namespaces/team", &format!("{crds}/widgets.example.com")] {
        traced.ok("cleanup", &format!("DELETE {path}")).await;
    }
    // A request is recorded when it ends, which can be after the collector has acted on its write.
    traced.await_deletion("cm/child").await;
    for (object, causes) in [
        (
            "cm/leaf",
            &[
                "the owner configmaps/default/child was deleted by kube-",
                "the owner configmaps/default/root was deleted by cleanup",
            ][..],
        ),
        ("cm/stray", &["the owner reference specifies the UID wrong"]),
        ("secret/key", &["the namespace namespaces/team was deleted by cleanup"]),
        (
            "wd/w",
            &["the CRD customresourcedefinitions.apiextensions.k8s.io/widgets.example.com was deleted by cleanup"],
        ),
    ] {
        traced.await_deletion(object).await;
        traced.expect(&format!("show trace {object}"), 0, causes);
    }
    assert!(!traced.run("show trace cm/root").1.contains("because"));
}

#[tokio::test]
async fn report_fails_on_findings_that_are_not_ignored() {
    let traced = Traced::start();
    traced.ok("test", &format!("POST {MAPS} {{metadata: {{name: settings}}}}")).await;
    traced.expect(
        "report trace",
        0,
        &["0 findings", "the internal-error rule on line 2 of the faults file injected nothing"],
    );
    traced.send("admin", "unlucky", &format!("DELETE {MAPS}/settings")).await;
    assert!(!traced.run("report trace").1.contains("warning"));
    traced.expect(
        "show trace settings",
        0,
        &["delete by unlucky (user admin): failed with 500", "[injected: internal-error]"],
    );
    for agent in ["left", "right"].repeat(8) {
        traced.ok(agent, &format!("PATCH {MAPS}/settings {{data: {{side: {agent}}}}}")).await;
    }
    let finding = "contested-field: left (user admin) and right (user admin)\n  \
                   object: configmaps/default/settings, 14 reverts\n  field: data.side\n";
    traced.expect("report trace", 1, &[finding, "1 finding"]);
    traced.expect("report trace -o json", 1, &[r#""kind":"contested-field""#, r#""name":"settings","count":14"#]);
    traced.expect("report trace --ignore contested-field:configmaps", 0, &["0 findings, 1 ignored"]);
    traced.expect("report trace --threshold 15", 0, &["0 findings"]);
    traced.expect("report trace --client test", 0, &["0 findings"]);
    traced.expect("report trace --client tset", 2, &["no client matches", "test (user admin)"]);
}

/// Requests of each shape that RBAC distinguishes.
fn operator_requests(name: &str) -> Vec<String> {
    vec![
        "GET /apis/apps/v1".to_owned(),
        "GET /metrics".to_owned(),
        "GET /api/v1/configmaps?watch=true&timeoutSeconds=1".to_owned(),
        format!(
            "APPLY {MAPS}/{name}?fieldManager=operator {{apiVersion: v1, kind: ConfigMap, metadata: {{name: {name}}}}}"
        ),
        format!("DELETE {MAPS}/{name}"),
        "GET /api/v1/namespaces/default".to_owned(),
        "PATCH /api/v1/namespaces/default/status {}".to_owned(),
        "GET /apis/apps/v1/namespaces/default/deployments".to_owned(),
    ]
}

#[tokio::test]
async fn the_minimal_role_suffices_and_has_nothing_to_spare() {
    let traced = Traced::start();
    for request in operator_requests("first") {
        traced.ok("operator", &request).await;
    }
    let (code, role) = traced.run("rbac trace --client operator --name minimal");
    assert_eq!(code, 0, "{role}");
    traced.write("role.yaml", &role);
    traced.expect("rbac trace role.yaml --client operator --strict", 0, &["0 missing, 0 unused"]);

    assert_eq!(traced.send("alice", "test", &format!("GET {MAPS}")).await.0, 403);
    traced.ok("test", &format!("POST {RBAC}/clusterroles {role}")).await;
    let binding = "{metadata: {name: minimal}, roleRef: {kind: ClusterRole, name: minimal}, subjects: [{kind: User, name: alice}]}";
    traced.ok("test", &format!("POST {RBAC}/clusterrolebindings {binding}")).await;
    for request in operator_requests("second") {
        let (code, body) = traced.send("alice", "restricted", &request).await;
        assert!(code < 300, "{request}: {code}: {body:?}");
    }
    assert_eq!(traced.send("alice", "test", &format!("GET {MAPS}/second")).await.0, 403);
    let warning = "left out test (user alice), which has the same user (2 requests, 2 forbidden)";
    traced.expect("rbac trace role.yaml --client restricted", 0, &["0 missing", warning]);
    traced.expect("rbac trace", 2, &["select a client with --client", "operator (user admin)"]);
}

#[tokio::test]
async fn rbac_lists_missing_and_unused_permissions() {
    let traced = Traced::start();
    for request in operator_requests("first") {
        traced.ok("operator", &request).await;
    }
    let head = "apiVersion: rbac.authorization.k8s.io/v1\nkind:";
    traced.write(
        "cluster.yaml",
        &format!(
            "{head} ClusterRole\nmetadata: {{name: wide}}\nrules:\n\
             - {{apiGroups: ['*'], resources: ['*/status', namespaces], verbs: ['*']}}\n\
             - {{nonResourceURLs: ['/metr*', /logs], verbs: [get]}}\n\
             - {{apiGroups: [apps], resources: [deployments], verbs: [list, delete, bind]}}\n"
        ),
    );
    traced.write(
        "local.yaml",
        &format!(
            "{head} Role\nmetadata: {{name: local, namespace: default}}\nrules:\n\
             - {{apiGroups: [''], resources: [configmaps], verbs: [patch, watch]}}\n\
             - {{apiGroups: [''], resources: [configmaps], resourceNames: [other], verbs: [create]}}\n\
             ---\n{head} ClusterRole\nmetadata: {{name: bound}}\n\
             rules: [{{apiGroups: [''], resources: [configmaps], verbs: [delete]}}]\n\
             ---\n{head} RoleBinding\nmetadata: {{name: bound, namespace: other}}\nroleRef: {{kind: ClusterRole, name: bound}}\n"
        ),
    );
    let expected = "\
        missing: create configmaps: 1 request for default/first\n\
        missing: delete configmaps: 1 request for default/first\n\
        missing: watch configmaps: 1 request at the cluster scope\n\
        unused: get /logs: ClusterRole/wide at cluster.yaml:6\n\
        unused: delete deployments.apps: ClusterRole/wide at cluster.yaml:7\n\
        unused: watch configmaps: Role/local at local.yaml:5\n\
        unused: create configmaps named other: Role/local at local.yaml:6\n\
        unused: delete configmaps: ClusterRole/bound at local.yaml:11\n\
        operator (user admin): 3 missing, 5 unused\n";
    assert_eq!(traced.run("rbac trace cluster.yaml local.yaml --client operator"), (1, expected.to_owned()));
    let json = r#""missing":[{"rule":{"apiGroups":[""],"resources":["configmaps"],"verbs":["create"]},"requests":1"#;
    traced.expect("rbac trace cluster.yaml local.yaml --client operator -o json", 1, &[json, r#""line":6"#]);

    traced.write(
        "typo.yaml",
        &format!("{head} Role\nmetadata: {{name: typo}}\nrules:\n- {{resource: [pods], verbs: [get]}}\n"),
    );
    traced.expect(
        "rbac trace typo.yaml --client operator",
        2,
        &["typo.yaml:5: invalid Role/typo", "unknown field `resource`"],
    );
    traced.write("other.yaml", "{apiVersion: v1, kind: ConfigMap, metadata: {name: a}}");
    traced.expect("rbac trace other.yaml --client operator", 2, &["no Role or ClusterRole"]);
    traced.expect("rbac trace absent.yaml --client operator", 2, &["absent.yaml"]);
}

#[tokio::test]
async fn the_default_rules_are_granted_to_every_service_account() {
    let traced = Traced::start();
    let review =
        r#"{"apiVersion":"authorization.k8s.io/v1","kind":"SelfSubjectRulesReview","spec":{"namespace":"default"}}"#;
    let request = Request::new("POST", "/apis/authorization.k8s.io/v1/selfsubjectrulesreviews")
        .header("Impersonate-User", "system:serviceaccount:default:operator")
        .body("application/json", review);
    let response = Client::new(traced.server.target.clone()).send(&request).await.unwrap();
    let review = json::parse(&response.body).unwrap();
    let rules = |key| {
        review.at(&["status", key]).and_then(Value::as_array).unwrap().iter().map(apiserver::rbac::Rule::from_value)
    };
    let granted: Vec<_> = rules("resourceRules").chain(rules("nonResourceRules")).collect();
    let parse = |rule| apiserver::rbac::Rule::from_value(&json::parse(&serde_json::to_vec(rule).unwrap()).unwrap());
    let assumed: Vec<_> = trace::analysis::rbac::default_rules().iter().map(parse).collect();
    assert_eq!(apiserver::rbac::uncovered(&granted, &assumed), []);
    assert_eq!(apiserver::rbac::uncovered(&assumed, &granted), []);
}
