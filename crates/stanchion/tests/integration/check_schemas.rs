//! `stanchion check` with schemas from elsewhere, the fields and lines of its errors, and the commands that share its verdict.

use crate::cli::{Cli, PROGRAM};
use compat::server::Server;
use object::{Value, json};
use std::path::{Path, PathBuf};
use std::process::Command;

/// A temporary directory in which commands run.
struct Workspace(tempfile::TempDir);

impl Workspace {
    fn new(files: &[(&str, &str)]) -> Self {
        let workspace = Workspace(tempfile::tempdir().unwrap());
        files.iter().for_each(|(name, text)| workspace.write(name, text));
        workspace
    }

    fn path(&self, name: &str) -> PathBuf {
        self.0.path().join(name)
    }

    fn write(&self, name: &str, text: &str) {
        std::fs::create_dir_all(self.path(name).parent().unwrap()).unwrap();
        std::fs::write(self.path(name), text).unwrap();
    }

    fn read(&self, name: &str) -> String {
        std::fs::read_to_string(self.path(name)).unwrap()
    }

    /// Returns the exit code and both outputs.
    fn run(&self, words: &str) -> (i32, String) {
        let output = Command::new(PROGRAM).args(words.split(' ')).current_dir(self.0.path()).output().unwrap();
        (output.status.code().unwrap(), String::from_utf8([output.stdout, output.stderr].concat()).unwrap())
    }

    /// Asserts the exit code, and that each line before the summary contains the corresponding text.
    #[track_caller]
    fn expect(&self, words: &str, code: i32, expected: &[&str]) {
        let (found, output) = self.run(words);
        let findings = output.lines().take_while(|line| !line.starts_with("validated: "));
        let lines: Vec<_> = findings.filter(|line| !line.contains(" definition") || line.contains(".yaml")).collect();
        let matches = lines.len() == expected.len() && lines.iter().zip(expected).all(|(line, it)| line.contains(it));
        assert!(found == code && matches, "{words}: exit code {found}\n{output}");
    }
}

/// As `openapi2jsonschema.py` writes it.
const GENERATED: &str = r#"{"type": "object", "properties": {
  "apiVersion": {"type": "string"}, "kind": {"type": "string"}, "metadata": {"type": "object"},
  "spec": {"type": "object", "additionalProperties": false, "required": ["mode"],
    "x-kubernetes-validations": [{"rule": "!has(self.port) || self.port != 22", "message": "no ssh"}],
    "properties": {
      "mode": {"type": "string", "default": "a", "enum": ["a", "b"]},
      "note": {"type": "string", "anyOf": [{"maxLength": 1}, {"minLength": 3}]},
      "port": {"oneOf": [{"type": "string"}, {"type": "integer"}]},
      "values": {"type": "object", "additionalProperties": false, "x-kubernetes-preserve-unknown-fields": true, "properties": {"a": {"type": "string"}}}}}}}"#;

fn widget(spec: &str) -> String {
    format!("apiVersion: shop.example.com/v1\nkind: Widget\nmetadata: {{name: w, namespace: a}}\nspec:\n  {spec}\n")
}

#[test]
fn json_schemas_are_found_in_the_layouts_of_kubeconform() {
    for (file, location) in [
        ("s/shop.example.com/widget_v1.json", "s"),
        ("s/master-standalone-strict/widget-shop-v1.json", "s"),
        ("s/v1.33.4-standalone/widget-shop-v1.json", "s/"),
        ("s/widget-shop-v1.json", "s"),
        ("s/widget_v1.json", "s"),
        ("s/v1/shop.example.com.widget.json", "s/{{.ResourceAPIVersion}}/{{.Group}}.{{.ResourceKind}}.json"),
    ] {
        let workspace = Workspace::new(&[(file, GENERATED), ("a.yaml", &widget("mode: c"))]);
        let expected = "a.yaml:5: error: Widget w: spec.mode: Unsupported value";
        workspace.expect(&format!("check --schemas {location} a.yaml"), 1, &[expected, "rules were not checked"]);
    }
}

#[test]
fn a_kind_that_resembles_one_of_the_catalog_is_reported() {
    let object = widget("{}").replace("Widget", "Widgt");
    let workspace = Workspace::new(&[("s/shop.example.com/widget_v1.json", GENERATED), ("a.yaml", &object)]);
    workspace.expect("check --semantics 0.5 --schemas s a.yaml", 0, &["not checked", "but they have widget"]);
}

#[test]
fn a_generated_schema_has_the_effect_of_its_crd() {
    let workspace = Workspace::new(&[("s/widget_v1.json", GENERATED)]);
    for (spec, code, expected) in [
        ("{note: null, port: http, values: {b: 1}}", 0, &[][..]),
        ("{port: 22}", 1, &["no ssh"]),
        ("mode: a\n  note: ab", 1, &["a.yaml:6: error", "a.yaml:6: error", "rules were not checked"]),
        ("{nite: a}", 1, &["5: error: Widget w: unknown field \"spec.nite\""]),
        ("{}\nstatos: {}", 1, &["6: error: Widget w: unknown field \"statos\""]),
    ] {
        workspace.write("a.yaml", &widget(spec));
        workspace.expect("check --strict --validate=strict --schemas s a.yaml", code, expected);
    }
    workspace.write("a.yaml", &widget("{port: 22}"));
    workspace.expect("check --kubernetes-version 1.33,1.34 --schemas s a.yaml", 1, &["no ssh [1.33, 1.34]"]);
}

#[test]
fn other_json_schemas_apply_as_they_are_written() {
    let schema = r##"{"properties": {"spec": {"$ref": "#/$defs/s"}}, "$defs": {"s": {"additionalProperties": false, "properties": {"a": {"const": 1}}}}}"##;
    let workspace = Workspace::new(&[("s/widget_v1.json", schema), ("a.yaml", &widget("a: 2\n  b: 1"))]);
    workspace.expect("check --schemas s a.yaml", 1, &["5: error: Widget w: spec.a: must equal", "6: warning"]);
}

#[test]
fn unusable_schema_locations_are_errors() {
    let workspace = Workspace::new(&[("s/widget_v1.json", "{"), ("t/a.json", "{}"), ("a.yaml", &widget("{}"))]);
    workspace.expect("check --schemas s a.yaml", 2, &["failed to read the schema s/widget_v1.json"]);
    workspace.write("s/widget_v1.json", r#"{"type":"object","properties":{"spec":{"maximum":"3"}}}"#);
    workspace.expect("check --schemas s a.yaml", 2, &["properties.spec.maximum: must be a number"]);
    for (location, cause) in [
        ("gone", "No such file"),
        ("gone/{{.Group}}.json", "No such file"),
        ("t/{{.Kind}}.json", "unknown variable \".Kind\""),
        ("t/a.json", "no objects found"),
        ("https://schemas.invalid/a.json", "does not use the network"),
    ] {
        workspace.expect(&format!("check --schemas {location} a.yaml"), 2, &[cause, "not checked"]);
    }
    workspace.write("a.yaml", &widget("{}").replace("Widget", "../s/widget"));
    workspace.expect("check --schemas t a.yaml", 0, &["not checked"]);
}

#[test]
fn a_missing_schema_takes_one_line_except_in_reports_about_each_object() {
    let objects = ["a", "b", "c"].map(|name| widget("{}").replace("name: w", &format!("name: {name}"))).join("---\n");
    let workspace = Workspace::new(&[("a.yaml", &objects), ("b.yaml", &widget("{}").replace("Widget", "Gadget"))]);
    for format in ["text", "github"] {
        workspace.expect(&format!("check --strict -o {format} ."), 1, &["(and 2 more of this kind)", "Gadget"]);
    }
    let report = json::parse(workspace.run("check -o json .").1.as_bytes()).unwrap();
    assert_eq!(report.get("findings").and_then(Value::as_array).unwrap().len(), 4);
}

const POD: &str = "apiVersion: v1
kind: Pod
metadata:
  name: p
  annotations:
    example.com/port: '80'
spec:
  containers:
  - name: c
    image: i
    env:
    - {name: A, value: a}
    - {name: B, value: b}
    resources:
      limits:
        cpu: 1
        memory: 1Gi
";

#[test]
fn each_undecodable_value_has_its_field_and_line() {
    let broken = POD.replace("'80'", "80").replace("value: b", "value: 1").replace("1Gi", "1GB");
    let secret = "apiVersion: v1\nkind: Secret\nmetadata: {name: s}\ndata:\n  a: YQ==\n  b: '?'\ntype: [x]\n";
    let workspace = Workspace::new(&[("old.yaml", POD), ("a.yaml", &broken), ("secret.yaml", secret)]);
    let expected = [
        "a.yaml:6: error: Pod p: metadata.annotations[example.com/port]: Pod in version \"v1\" cannot be handled as a Pod: json: cannot",
        "a.yaml:13: error: Pod p: spec.containers[0].env[1].value: ",
        "a.yaml:17: error: Pod p: spec.containers[0].resources.limits.memory: ",
    ];
    workspace.expect("check a.yaml", 1, &expected);
    workspace.expect("check --previous old.yaml a.yaml", 1, &expected);
    workspace.expect("check secret.yaml", 1, &[":6: error: Secret s: data.b: ", ":7: error: Secret s: type: "]);
}

#[test]
fn strict_validation_rejects_unknown_fields_but_no_other_warning() {
    let unknown = POD.replace("    env:", "    evn:");
    let (duplicate, deprecated) = (POD.replace("image: i", "image: i\n    image: j"), POD.replace("1Gi", "100m"));
    let workspace = Workspace::new(&[("a.yaml", &unknown), ("b.yaml", &duplicate), ("c.yaml", &deprecated)]);
    workspace.expect("check a.yaml", 0, &["a.yaml:11: warning", "kubectl would reject 1 object"]);
    workspace.expect("check --validate=strict a.yaml", 1, &["a.yaml:11: error: Pod p: unknown field"]);
    workspace.expect("check --validate=strict b.yaml", 0, &["b.yaml:11: warning"]);
    workspace.expect("check --validate=strict c.yaml", 0, &["c.yaml:17: warning", "requests[memory]"]);
    workspace.expect("check --strict --validate=ignore a.yaml", 0, &[]);
}

fn application(properties: &str, rest: &str) -> String {
    let head = "apiVersion: core.oam.dev/v1beta1\nkind: Application\nmetadata: {name: shop}\nspec:\n  components:";
    format!("{head}\n  - name: web\n    type: webservice\n    properties:\n      image: i\n      {properties}\n{rest}")
}

#[test]
fn check_dry_run_and_up_agree_on_applications() {
    let server = Server::start(Path::new(PROGRAM), &["--manager"]).unwrap();
    let workspace = Workspace::new(&[]);
    let up = format!("app up --kubeconfig {} -f a.yaml", server.kubeconfig.display());
    let scaler = "    traits: [{type: scaler, properties: {replica: 3}}]";
    let step = "  workflow: {steps: [{name: s, type: suspend, properties: {duraton: 1s}}]}";
    let patch =
        "  policies: [{name: o, type: override, properties: {components: [{name: web, properties: {imge: j}}]}}]";
    for (properties, rest, code, line, expected) in [
        ("memory: 1GB", "", 1, 10, "limits.memory: Deployment in version \"v1\" cannot be handled"),
        ("port: 80800", "", 1, 10, "must be between 1 and 65535"),
        ("port: x", "", 1, 10, "properties.port: must be of type integer"),
        ("replicas: 3", "", 0, 10, "spec.components[0].properties.replicas: webservice has no such property"),
        ("", scaler, 0, 11, "replica: scaler has no such property and ignores it; did you mean \"replicas\"?"),
        ("ports: [{port: 1, exposed: true}]", "", 0, 10, "did you mean \"expose\"?"),
        ("", step, 0, 11, "did you mean \"duration\"?"),
        ("", patch, 0, 11, "did you mean \"image\"?"),
    ] {
        workspace.write("a.yaml", &application(properties, rest));
        assert!(workspace.run("check a.yaml").1.starts_with(&format!("a.yaml:{line}: ")), "{properties}{rest}");
        for command in ["check a.yaml", "app dry-run -f a.yaml", &up] {
            let (found, output) = workspace.run(command);
            assert!(found == code && output.contains(expected), "{command}: exit code {found}\n{output}");
            assert!(code == 0 || !output.contains("applied"), "{output}");
        }
    }
    workspace.write("a.yaml", &application("memory: 1GB", ""));
    assert_eq!(
        [workspace.run("app dry-run --skip-check -f a.yaml").0, workspace.run(&(up + " --skip-check")).0],
        [0, 0]
    );
}

#[test]
fn a_property_that_a_template_passes_on_is_not_unknown() {
    let template =
        r#"'parameter: data: {a: string}, output: {apiVersion: "v1", kind: "ConfigMap", data: parameter.data}'"#;
    let definition = format!(
        "{{apiVersion: core.oam.dev/v1beta1, kind: ComponentDefinition, metadata: {{name: note}}, spec: {{schematic: {{cue: {{template: {template}}}}}}}}}"
    );
    let application = application("data: {a: x, b: z}", "").replace("webservice", "note");
    let workspace = Workspace::new(&[("a.yaml", &application), ("b.yaml", &definition)]);
    workspace.expect("check .", 0, &["a.yaml:9: warning: Application shop: spec.components[0].properties.image: note"]);
}

#[test]
fn up_accepts_a_partial_object_that_the_cluster_completes() {
    let server = Server::start(Path::new(PROGRAM), &["--manager"]).unwrap();
    let service = "{apiVersion: v1, kind: Service, metadata: {name: web}, spec: {ports: [{port: 80}]}}";
    let partial = application("objects: [{apiVersion: v1, kind: Service, metadata: {name: web}}]", "");
    let partial = partial.replace("webservice", "k8s-objects").replace("image: i", "");
    let workspace = Workspace::new(&[("service.yaml", service), ("a.yaml", &partial)]);
    let (cli, up) = (Cli::new(&server.kubeconfig), |file| format!("app up -f {}", workspace.path(file).display()));
    cli.fails(&up("a.yaml"), "spec.ports: Required value");
    cli.ok(&up("service.yaml"));
    cli.ok(&up("a.yaml"));
}

/// A CRD, and a policy for labelled namespaces that takes parameters from a ConfigMap or from a Secret.
const CLUSTER: &str = "
{apiVersion: apiextensions.k8s.io/v1, kind: CustomResourceDefinition, metadata: {name: widgets.shop.example.com}, spec: {
  group: shop.example.com, scope: Namespaced, names: {plural: widgets, kind: Widget}, versions: [{name: v1, served: true, storage: true,
  schema: {openAPIV3Schema: {type: object, properties: {spec: {type: object, properties: {size: {type: integer, minimum: 1}}}}}}}]}}
---
{apiVersion: v1, kind: Namespace, metadata: {name: a, labels: {limited: 'yes'}}}
---
{apiVersion: v1, kind: ConfigMap, metadata: {name: limits}, data: {size: '5'}}
---
{apiVersion: v1, kind: ConfigMap, metadata: {name: unrelated}}
---
{apiVersion: v1, kind: Secret, metadata: {name: limits}, stringData: {size: '2'}}
";

fn policy(name: &str, kind: &str) -> String {
    let head = format!("apiVersion: admissionregistration.k8s.io/v1, metadata: {{name: {name}}}");
    let rules = "resourceRules: [{apiGroups: ['*'], apiVersions: ['*'], operations: [CREATE], resources: [widgets]}]";
    format!(
        "---\n{{{head}, kind: ValidatingAdmissionPolicy, spec: {{paramKind: {{apiVersion: v1, kind: {kind}}},
  matchConstraints: {{{rules}}}, validations: [{{expression: 'object.spec.size <= int(params.data.size)', message: too large}}]}}}}
---\n{{{head}, kind: ValidatingAdmissionPolicyBinding, spec: {{policyName: {name}, validationActions: [Deny],
  matchResources: {{namespaceSelector: {{matchLabels: {{limited: 'yes'}}}}}},
  paramRef: {{name: limits, namespace: default, parameterNotFoundAction: Deny}}}}}}\n"
    )
}

fn cluster() -> (Server, Cli, Workspace, String) {
    let server = Server::start(Path::new(PROGRAM), &[]).unwrap();
    let objects = [CLUSTER, &policy("public", "ConfigMap"), &policy("private", "Secret")].concat();
    let (cli, workspace) = (Cli::new(&server.kubeconfig), Workspace::new(&[("cluster.yaml", &objects)]));
    cli.ok(&format!("app up -f {}", workspace.path("cluster.yaml").display()));
    let save = format!("schemas save {}", workspace.path("saved").display());
    (server, cli, workspace, save)
}

#[test]
fn a_saved_cluster_applies_to_the_checked_files() {
    let (_server, cli, workspace, save) = cluster();
    let output = cli.ok(&save);
    assert!(output.contains("binding private is not saved: its parameters are Secrets"), "{output}");
    assert!(output.contains("configmaps: 1") && !workspace.path("saved/secrets").exists(), "{output}");
    for (object, code, expected) in [
        (widget("size: 3"), 0, &[][..]),
        (widget("size: 0"), 1, &["a.yaml:5: error: Widget w: spec.size"]),
        (widget("size: 6"), 1, &["too large"]),
        (widget("size: 6").replace("namespace: a", "namespace: b"), 0, &[]),
        (widget("size: 0") + "---" + &CLUSTER.split("---").next().unwrap().replace("minimum: 1", "minimum: 0"), 0, &[]),
    ] {
        workspace.write("a.yaml", &object);
        workspace.expect("check --strict --schemas saved a.yaml", code, expected);
    }
    workspace.write("a.yaml", &widget("size: 6"));
    workspace.expect("check --kubernetes-version 1.33,1.34 --schemas saved a.yaml", 1, &["too large [1.33, 1.34]"]);
    workspace.write("broken.yaml", &CLUSTER.replace("Namespaced", "Nowhere"));
    workspace.expect("check --schemas broken.yaml a.yaml", 0, &["not used for the check: spec.scope", "not checked"]);
}

#[test]
fn a_policy_that_reads_namespaces_gets_all_of_them() {
    let (_server, cli, workspace, save) = cluster();
    let namespace = "{apiVersion: v1, kind: Namespace, metadata: {name: b, annotations: {frozen: 'yes'}}}\n";
    let reader = policy("frozen", "ConfigMap")
        .replace("object.spec.size <= int(params.data.size)", "!has(namespaceObject.metadata.annotations)")
        .replace("{limited: 'yes'}", "{}");
    workspace.write("cluster.yaml", &format!("{namespace}{reader}"));
    cli.ok(&format!("app up -f {}", workspace.path("cluster.yaml").display()));
    cli.ok(&save);
    workspace.write("a.yaml", &widget("size: 3").replace("namespace: a", "namespace: b"));
    workspace.expect("check --schemas saved a.yaml", 1, &["'frozen'"]);
}

#[test]
fn saving_replaces_and_removes_only_its_own_files() {
    let (_server, cli, workspace, save) = cluster();
    cli.ok(&save);
    let (limits, namespace) = ("saved/configmaps/default_limits.yaml", "saved/namespaces/a.yaml");
    let saved = workspace.read(limits);
    workspace.write("saved/configmaps/copy.yaml", &saved);
    workspace.write("saved/notes.yaml", "mine");
    workspace.write(limits, &(saved.clone() + "# edited\n"));
    workspace.write("cluster.yaml", "{apiVersion: v1, kind: Namespace, metadata: {name: a}}");
    cli.ok(&format!("app up -f {}", workspace.path("cluster.yaml").display()));
    cli.fails(&save, "default_limits.yaml was edited");
    assert!(workspace.read(limits).ends_with("# edited\n") && workspace.path(namespace).exists());

    workspace.write(limits, &saved.replace('\n', "\r\n"));
    assert!(cli.ok(&save).contains("outdated files removed: 1") && !workspace.path(namespace).exists());
    assert_eq!([workspace.read(limits), workspace.read("saved/configmaps/copy.yaml")], [saved.clone(), saved]);
    assert_eq!(workspace.read("saved/notes.yaml"), "mine");
}

#[test]
fn saving_without_permissions_removes_nothing() {
    let (_server, cli, workspace, save) = cluster();
    cli.ok(&save);
    cli.fails(&format!("{save} --as reader"), "failed to read customresourcedefinitions");
    let head = "apiVersion: rbac.authorization.k8s.io/v1, metadata: {name: reader}";
    let role = "rules: [{apiGroups: [apiextensions.k8s.io], resources: ['*'], verbs: [list]}]";
    let binding = "roleRef: {kind: ClusterRole, name: reader}, subjects: [{kind: User, name: reader}]";
    let rbac = format!("{{{head}, kind: ClusterRole, {role}}}\n---\n{{{head}, kind: ClusterRoleBinding, {binding}}}");
    workspace.write("cluster.yaml", &rbac);
    cli.ok(&format!("app up -f {}", workspace.path("cluster.yaml").display()));
    let output = cli.ok(&format!("{save} --as reader"));
    assert!(output.contains("warning: failed to read validatingadmissionpolicies"), "{output}");
    workspace.write("a.yaml", &widget("size: 6"));
    workspace.expect("check --schemas saved a.yaml", 1, &["too large"]);
}

/// Replays some of the verdicts that `compat/check --record` got from kube-apiserver.
fn replay_mistakes(directory: &str) {
    let corpus = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../compat/mistakes");
    let recorded = std::fs::read_to_string(corpus.join("recorded.jsonl")).unwrap();
    let mut cases: Vec<Value> = recorded.lines().map(|line| json::parse(line.as_bytes()).unwrap()).collect();
    cases.retain(|case| case.str_at(&["file"]).unwrap().starts_with(directory));
    let workspace = Workspace::new(&[]);
    assert!(
        Command::new("cp")
            .arg("-R")
            .arg(corpus.join("repository/."))
            .arg(workspace.path(""))
            .status()
            .unwrap()
            .success()
    );
    let first = usize::try_from(test_seed::vary(1) % cases.len() as u64).unwrap();
    for case in cases.iter().cycle().skip(first).take(8) {
        let [file, before, after, verdict] =
            ["file", "before", "after", "verdict"].map(|key| case.str_at(&[key]).unwrap());
        let line = usize::try_from(case.get("line").and_then(Value::as_int).unwrap()).unwrap();
        let original = workspace.read(file);
        let mut lines: Vec<&str> = original.lines().collect();
        assert_eq!(std::mem::replace(&mut lines[line - 1], after), before, "record the cases again");
        workspace.write(file, &(lines.join("\n") + "\n"));
        let (code, output) = workspace.run(&format!("check --validate=strict --schemas=crds {directory}"));
        assert_eq!(code == 0, verdict == "accepted", "{}\n{output}", json::to_string(case));
        workspace.write(file, &original);
    }
}

#[test]
#[ignore = "needs kubectl"]
fn mistakes_in_bases_and_patches_get_the_recorded_verdict() {
    replay_mistakes("kustomize");
}

#[test]
#[ignore = "needs helm"]
fn mistakes_in_values_get_the_recorded_verdict() {
    replay_mistakes("chart");
}
