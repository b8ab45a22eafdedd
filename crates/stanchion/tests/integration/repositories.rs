//! `stanchion check` on repositories: builds, GitOps files, other tools' files and the configuration file.

mod deployments;
mod proofs;
mod reviews;

use crate::cli::PROGRAM;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::process::Command;

const DEPLOYMENT: &str = "apiVersion: apps/v1
kind: Deployment
metadata: {name: web}
spec:
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec:
      containers:
      - name: proxy
        image: proxy
      - name: app
        image: app
";
const BASE: [(&str, &str); 2] = [("base/web.yaml", DEPLOYMENT), ("base/kustomization.yaml", "resources: [web.yaml]")];
const CHART: (&str, &str) = ("shop/Chart.yaml", "apiVersion: v2\nname: shop\nversion: 1.0.0\n");
const SERVICE_TEMPLATE: (&str, &str) = (
    "shop/templates/service.yaml",
    "apiVersion: v1\nkind: Service\nmetadata:\n  name: {{ .Release.Name }}\nspec:\n  ports:\n  - port: {{ .Values.http }}\n",
);
const ENCRYPTED: &str = "ENC[AES256_GCM,data:AAAA,iv:AAAA,tag:AAAA,type:str]";

struct Repository {
    root: tempfile::TempDir,
    cache: tempfile::TempDir,
    /// Whether `PATH` has only the repository's `bin` directory.
    is_isolated: bool,
}

impl Repository {
    fn new(files: &[(&str, &str)]) -> Self {
        let repository =
            Repository { root: tempfile::tempdir().unwrap(), cache: tempfile::tempdir().unwrap(), is_isolated: false };
        files.iter().for_each(|(name, text)| repository.write(name, text));
        repository
    }

    fn isolated(files: &[(&str, &str)]) -> Self {
        Repository { is_isolated: true, ..Repository::new(files) }
    }

    fn write(&self, name: &str, text: &str) {
        let path = self.root.path().join(name);
        std::fs::create_dir_all(path.parent().unwrap()).unwrap();
        std::fs::write(&path, text).unwrap();
        std::fs::set_permissions(path, std::fs::Permissions::from_mode(0o755)).unwrap();
    }

    fn command(&self, program: &str) -> Command {
        let mut command = Command::new(program);
        command.current_dir(self.root.path()).env("STANCHION_CACHE_DIR", self.cache.path());
        command.envs(["HELM_CACHE_HOME", "HELM_CONFIG_HOME"].map(|name| (name, self.cache.path())));
        if self.is_isolated {
            command.env("PATH", self.root.path().join("bin"));
        }
        command
    }

    /// Asserts the exit code, and that each line of the findings contains the corresponding text. Returns the summary.
    #[track_caller]
    fn expect(&self, args: &str, code: i32, expected: &[&str]) -> String {
        expect(self.command(PROGRAM).arg("check").args(args.split_whitespace()), code, expected)
    }
}

#[track_caller]
fn expect(command: &mut Command, code: i32, expected: &[&str]) -> String {
    let output = command.output().unwrap();
    let [findings, summary] = [output.stdout, output.stderr].map(|bytes| String::from_utf8(bytes).unwrap());
    let matches =
        findings.lines().count() == expected.len() && findings.lines().zip(expected).all(|(a, b)| a.contains(b));
    assert!(output.status.code() == Some(code) && matches, "{}\n{findings}{summary}", output.status);
    summary
}

fn config_map(name: &str) -> String {
    format!("apiVersion: v1\nkind: ConfigMap\nmetadata: {{name: '{name}', namespace: a}}\n")
}

fn flux(name: &str, path: &str, spec: &str) -> String {
    let head = "apiVersion: kustomize.toolkit.fluxcd.io/v1\nkind: Kustomization";
    format!(
        "{head}\nmetadata: {{name: {name}, namespace: a}}\nspec:\n  path: {path}\n  sourceRef: {{kind: GitRepository, name: flux-system}}\n{spec}"
    )
}

#[test]
#[ignore = "needs kubectl"]
fn findings_point_to_the_layer_that_set_the_value() {
    let repository = Repository::new(&BASE);
    let patch = "apiVersion: apps/v1\nkind: Deployment\nmetadata: {name: web}\nspec:\n  template:\n    spec:\n      containers:\n      - name: app\n        imagePullPolicy: always\n";
    repository.write("prod/patch.yaml", patch);
    for (fields, expected) in [
        (
            "patches: [{path: patch.yaml}]",
            "./prod/patch.yaml:9: error: Deployment web: spec.template.spec.containers[0].imagePullPolicy",
        ),
        ("replicas:\n- name: web\n  count: -1", "./prod/kustomization.yaml:4: error: Deployment web: spec.replicas"),
        ("namePrefix: Bad-", "./prod/kustomization.yaml:2: error: Deployment Bad-web: metadata.name"),
        (
            "patches:\n- target: {kind: Deployment}\n  patch: |\n    - op: add\n      path: /spec/replicas\n      value: -1",
            "./prod/kustomization.yaml:7: error: Deployment web: spec.replicas",
        ),
        ("configMapGenerator:\n- name: a\n- name: B", "./prod/kustomization.yaml:4: error: ConfigMap B-"),
        ("patches:\n- path: gone.yaml", "./prod/kustomization.yaml:3: error: gone.yaml: no such file"),
        ("nameprefixes: a", "unknown field \"nameprefixes\""),
    ] {
        repository.write("prod/kustomization.yaml", &format!("resources: [../base]\n{fields}\n"));
        let exclusion = if fields.contains("patch.yaml") { "" } else { "--exclude patch.yaml" };
        repository.expect(&format!(". {exclusion}"), 1, &[expected]);
    }
}

#[test]
#[ignore = "needs kubectl"]
fn a_base_is_judged_only_through_its_overlays() {
    let repository = Repository::new(&[
        ("base/namespace.yaml", "{apiVersion: v1, kind: Namespace, metadata: {name: _}}"),
        ("base/kustomization.yaml", "resources: [namespace.yaml, map.yaml]"),
        ("base/map.yaml", &config_map("a")),
        ("a/kustomization.yaml", "{namespace: a, resources: [../base]}"),
        ("b/kustomization.yaml", "{namespace: b, resources: [../base]}"),
        (
            "extra/kustomization.yaml",
            "{apiVersion: kustomize.config.k8s.io/v1alpha1, kind: Component, resources: [c.yaml]}",
        ),
        ("extra/c.yaml", &config_map("_")),
    ]);
    let summary = repository.expect("--strict .", 0, &["no kustomization uses this component"]);
    assert_eq!(summary, "2 files, 0 definitions, 4 objects: 0 errors, 0 warnings, 1 skipped\n");
    repository.expect("--no-build base", 1, &["Namespace _: metadata.name", "metadata.labels"]);
    repository.write("base/map.yaml", &config_map("A"));
    repository.expect("a", 1, &["base/map.yaml:3: error: ConfigMap A"]);
    repository.write("base/map.yaml", "apiVersion: v1\nkind: [\n");
    repository.expect("a", 2, &["base/map.yaml:"]);
    repository.write("base/kustomization.yaml", "resources: [../a]");
    repository.expect("a", 1, &["cycle"]);
}

#[test]
#[ignore = "needs kubectl"]
fn disabled_entries_and_unused_patches_are_skipped() {
    let partial = "{apiVersion: apps/v1, kind: Deployment, metadata: {name: web}}";
    let repository = Repository::new(&[
        BASE[0],
        ("base/kustomization.yaml", "resources: [web.yaml]\n#patches:\n#- path: webhook.yaml\n"),
        ("base/webhook.yaml", partial),
        ("base/patches/a.yaml", partial),
        ("base/dispatcher.yaml", &config_map("A")),
    ]);
    let skipped = "no kustomization uses this patch";
    repository.expect(".", 0, &[skipped, skipped, "dispatcher.yaml:3: warning"]);
    repository.write("base/plain/map.yaml", &config_map("B"));
    repository.expect(".", 1, &[skipped, skipped, "dispatcher.yaml:3: warning", "map.yaml:3: error"]);
}

#[test]
fn unknown_values_in_custom_resources_cause_no_errors() {
    let crd =
        "{apiVersion: apiextensions.k8s.io/v1, kind: CustomResourceDefinition, metadata: {name: gates.example.com},
  spec: {group: example.com, scope: Namespaced, names: {plural: gates, kind: Gate}, versions: [{name: v1, served: true,
  storage: true, schema: {openAPIV3Schema: {type: object, properties: {spec: {type: object, required: [mode],
  x-kubernetes-validations: [{rule: 'true'}], properties: {mode: {type: string, enum: [a]}, open: {type: boolean},
  size: {type: integer, minimum: 2}, address: {type: string, anyOf: [{format: ipv4}, {format: ipv6}]}}}}}}}]}}";
    let gate = "apiVersion: example.com/v1\nkind: Gate\nmetadata: {name: a}\nspec:\n  mode: ${M}\n  open: ${O}\n  address: ${A}\n";
    let repository = Repository::isolated(&[("crd.yaml", crd), ("gate.yaml", &format!("{gate}  size: ${{S}}"))]);
    repository.expect(".", 0, &["spec.address, spec.mode, spec.open, spec.size: not checked"]);
    repository.write("gate.yaml", &format!("{gate}  size: 1"));
    repository.expect(".", 1, &["error: Gate a: spec.size", "value is unknown"]);
    // Only an error such as a wrong type keeps the rules from running.
    repository.write("gate.yaml", &format!("{gate}  size: large"));
    repository.expect(
        ".",
        1,
        &["error: Gate a: spec.size", "note: Gate a: the CEL rules were not checked", "value is unknown"],
    );
}

#[test]
#[ignore = "needs kubectl"]
fn remote_bases_and_plugins_are_left_out() {
    let server = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let url = format!("http://{}/a.yaml", server.local_addr().unwrap());
    let transformer = format!("{{apiVersion: builtin, kind: PatchTransformer, metadata: {{name: a}}, path: '{url}'}}");
    let kustomization =
        format!("Resources: [a.yaml, '{url}']\ngenerators: [plugin.yaml]\ntransformers: [transformer.yaml]");
    let repository = Repository::new(&[
        ("kustomization.yaml", &kustomization),
        ("a.yaml", &config_map("A")),
        ("transformer.yaml", &transformer),
        ("plugin.yaml", "{apiVersion: example.com/v1, kind: Secrets, metadata: {name: a}}"),
    ]);
    let [base, plugin, transformer] = ["--remote-bases", "Secrets is a plugin", "transformer.yaml:1: warning"];
    repository.expect(".", 0, &[base, plugin, transformer, "warning: ConfigMap A"]);
    // Unlike a transformer, another resource cannot change the object.
    repository.write("kustomization.yaml", &format!("resources: [a.yaml, '{url}']"));
    repository.expect(". --exclude plugin.yaml --exclude transformer.yaml", 1, &[base, "error: ConfigMap A"]);
    server.set_nonblocking(true).unwrap();
    assert!(server.accept().is_err());
}

#[test]
#[ignore = "needs kubectl"]
fn flux_kustomizations_are_followed_from_the_top() {
    let defaults = "  patches:\n  - target: {kind: Kustomization, name: web}\n    patch: |\n      - {op: add, path: /spec/postBuild, value: {substituteFrom: [{kind: ConfigMap, name: settings}]}}";
    let deployment = DEPLOYMENT
        .replace("{name: web}", "{name: '${APP}'}")
        .replace("  selector", "  replicas: ${COUNT:=1}\n  selector");
    let settings = |count: &str| config_map("settings") + &format!("data: {{APP: shop, COUNT: '{count}'}}");
    let repository = Repository::new(&[
        ("cluster/root.yaml", &flux("root", "./cluster", defaults)),
        ("cluster/web.yaml", &flux("web", "./apps/web", "  targetNamespace: shop\n  components: [../../namespace]")),
        ("cluster/settings.yaml", &settings("2")),
        ("apps/web/web.yaml", &deployment),
        (
            "namespace/kustomization.yaml",
            "{apiVersion: kustomize.config.k8s.io/v1alpha1, kind: Component, resources: [a.yaml]}",
        ),
        ("namespace/a.yaml", "{apiVersion: v1, kind: Namespace, metadata: {name: _}}"),
    ]);
    let (args, skipped) = ("--strict --skip-kinds Kustomization .", "all objects of kind Kustomization (2)");
    assert!(repository.expect(args, 0, &[skipped]).contains("3 objects"));
    repository.write("retired.yaml", &flux("retired", "./retired", ""));
    repository.expect(args, 0, &["all objects of kind Kustomization (3)"]);
    repository.write("retired.yaml", &config_map("retired"));
    repository.write("cluster/settings.yaml", &settings("-2"));
    repository.expect(args, 1, &[skipped, "./apps/web/web.yaml:5: error: Deployment shop: spec.replicas"]);
    repository.write("cluster/settings.yaml", &config_map("settings"));
    repository.expect(args, 1, &["variable not set: APP", skipped, "postBuild does not set APP"]);
    repository.write("cluster/settings.yaml", &config_map("other"));
    repository.expect(args, 0, &[skipped, "note: Deployment ${APP}: metadata.name: not checked"]);
    repository.expect(&format!("{args} --variable APP=Bad"), 1, &[skipped, "Deployment Bad: metadata.name"]);
    repository.write("cluster/root.yaml", &flux("root", "./cluster", ""));
    repository.expect(args, 1, &[skipped, "warning: Deployment ${APP}: metadata.name, spec.replicas: not checked"]);
    repository.write("cluster/web.yaml", &flux("web", "./apps/wbe", ""));
    repository.expect("cluster", 1, &["cluster/web.yaml:5: error: Kustomization web: the path", "note"]);
}

#[test]
#[ignore = "needs helm"]
fn charts_are_rendered_with_their_values() {
    let budget = "apiVersion: policy/{{ if .Capabilities.APIVersions.Has \"policy/v1/PodDisruptionBudget\" }}v1{{ else }}v1beta1{{ end }}\nkind: PodDisruptionBudget\nmetadata: {name: a}\n";
    let repository = Repository::new(&[
        CHART,
        SERVICE_TEMPLATE,
        ("shop/templates/budget.yaml", budget),
        ("shop/values.yaml", "http: 80"),
    ]);
    assert!(repository.expect("--strict shop", 0, &[]).contains("2 objects"));
    repository.write("a,b.yaml", "# Production\nhttp: 80800");
    let port = "a,b.yaml:2: error: Service release: spec.ports[0].";
    repository.expect("shop --values a,b.yaml", 1, &[port, "service.yaml:6: error"]);
    repository.write(".stanchion-check.yaml", "paths: shop\ncharts:\n- {path: shop, release: a.b}");
    repository.expect("", 1, &["shop/templates/service.yaml:4: error: Service a.b: metadata.name"]);
    repository.write(".stanchion-check.yaml", "paths: shop");
    repository.write(CHART.0, &format!("{}dependencies: [{{name: db, version: 1.0.0, repository: ''}}]", CHART.1));
    assert!(repository.expect("", 0, &["not in charts/ (db); run `helm dependency build`"]).contains("2 objects"));
    repository.write(CHART.0, CHART.1);
    repository.write("shop/templates/budget.yaml", "{{ required \"set a host\" .Values.host }}");
    repository.expect("", 0, &["the chart needs values"]);
    repository.write("shop/templates/budget.yaml", "{{ .Values.imgae.tag }}");
    repository.expect("", 1, &["nil pointer"]);
    repository.write("shop/values.yaml", "http: 80\nhost:");
    repository.write("shop/templates/budget.yaml", "{{ upper .Values.host }}");
    repository.expect("", 0, &["the chart needs values"]);
    repository.write("shop/templates/budget.yaml", "{{ if }}");
    repository.expect("", 1, &["error: helm failed: parse error"]);
}

#[test]
fn a_missing_program_is_reported_and_the_files_are_still_validated() {
    let repository = Repository::isolated(&[BASE[0], BASE[1], CHART, SERVICE_TEMPLATE]);
    let expected =
        ["kustomization.yaml: warning: not checked: neither kustomize", "warning: not checked: helm is not on PATH"];
    assert!(repository.expect(".", 0, &expected).contains("1 object:"));
    repository.expect("--strict .", 1, &expected);
    repository.expect("--strict --no-build base", 0, &[]);
}

#[test]
fn a_build_has_a_time_limit() {
    let repository = Repository::isolated(&[BASE[0], BASE[1], ("bin/kustomize", "#!/bin/sh\nexec /bin/sleep 600\n")]);
    repository.expect("--build-timeout 1 base", 2, &["kustomize failed: it did not finish in 1 s"]);
}

#[test]
fn unknown_values_hide_no_other_error() {
    let secret = |name: &str| {
        format!(
            "apiVersion: v1\nkind: Secret\nmetadata: {{name: {name}}}\ntype: kubernetes.io/dockerconfigjson\nstringData:\n  .dockerconfigjson: {ENCRYPTED}\nsops:\n  mac: {ENCRYPTED}\n"
        )
    };
    let repository = Repository::isolated(&[("a.yaml", &secret("a"))]);
    repository.expect("--strict .", 0, &["note: Secret a: stringData[.dockerconfigjson]: not checked"]);
    repository.write("a.yaml", &secret("A"));
    repository.expect(".", 1, &["error: Secret A: metadata.name", "note"]);

    let limits = "        resources:\n          requests: {memory: 1Gi}\n          limits: {memory: '${LIMIT}'}\n        args: ['echo ${HOME}']\n";
    let deployment =
        DEPLOYMENT.replace("  selector", "  replicas: ${COUNT}\n  minReadySeconds: 0\n  selector") + limits;
    repository.write("a.yaml", &deployment);
    let unknown =
        "warning: Deployment web: spec.replicas, spec.template.spec.containers[1].resources.limits.memory: not checked";
    repository.expect(".", 0, &[unknown]);
    repository.expect("--strict . --variable COUNT=2 --variable LIMIT=2Gi", 0, &[]);
    repository.write("a.yaml", &deployment.replace("Seconds: 0", "Seconds: -1"));
    repository.expect(".", 1, &["a.yaml:6: error: Deployment web: spec.minReadySeconds", unknown]);
}

#[test]
fn files_of_other_tools_are_listed_as_skipped() {
    let pod = "apiVersion: v1\nkind: Pod\nmetadata: {name: etcd}\n";
    let repository = Repository::isolated(&[
        ("a.yaml", &config_map("a")),
        ("kind/patches/etcd+merge.yaml", pod),
        ("kubeconfig.yaml", "{apiVersion: v1, kind: Config, clusters: []}"),
        ("settings.json", "{\n  \"a\": 1, // why: because\n  \"b\": 2\n}\n"),
        ("skaffold.yaml", "{apiVersion: skaffold/v3, kind: Config, metadata: {name: a}}"),
        ("talos.yaml", "{apiVersion: v1alpha1, kind: HostnameConfig}"),
    ]);
    assert!(repository.expect("--strict .", 0, &["note: skipped"; 5]).ends_with(", 5 skipped\n"));
    repository.expect("skaffold.yaml", 1, &["error"]);
    repository.write("roles/a.yaml", "apiVersion: v1\n{% if a %}\nkind: {{ kind }}\n{% endif %}\n");
    repository.expect("roles", 0, &["warning: not checked: a template"]);
    repository.write("roles/a.yaml", "apiVersion: v1\nsummary: {{ $labels.job }} is down\n");
    repository.expect("roles", 2, &["error"]);
    repository.write("broken/a.yaml", "apiVersion: v1\nkind: [\n");
    repository.write("broken/kustomization.yaml", "resources: [\n");
    repository.expect("broken", 2, &["a.yaml", "kustomization.yaml"]);
}

#[test]
fn duplicate_objects_are_reported() {
    let map = config_map("a");
    let repository = Repository::isolated(&[("a/a.yaml", &map), ("a/b.yaml", &map), ("b/a.yaml", &map)]);
    repository.expect(
        "--strict .",
        0,
        &["./a/b.yaml:1: note: ConfigMap a: duplicate object: it is also defined at ./a/a.yaml:1"],
    );
    repository.write("b/a.yaml", &format!("{map}---\n{map}"));
    repository.expect("--strict b", 1, &["b/a.yaml:5: warning: ConfigMap a: duplicate object"]);
}

#[test]
fn piped_helm_output_names_its_templates() {
    let repository =
        Repository::isolated(&[("out", &format!("---\n# Source: shop/templates/a.yaml\n{}", config_map("A")))]);
    let run = |expected| {
        let output = std::fs::File::open(repository.root.path().join("out")).unwrap();
        expect(repository.command(PROGRAM).args(["check", "-o", "github", "-"]).stdin(output), 1, &[expected]);
    };
    run("::error file=shop/templates/a.yaml,line=3::");
    repository.write(
        "charts/shop/templates/a.yaml",
        "{{ if .Values.a }}\napiVersion: v1\nkind: ConfigMap\nmetadata:\n  name: {{ .Values.a }}\n",
    );
    run("::error file=charts/shop/templates/a.yaml,line=5::");
}

#[test]
fn the_configuration_file_sets_flags() {
    let scaler = "{apiVersion: autoscaling/v2, kind: HorizontalPodAutoscaler, metadata: {name: '${APP}'}, spec: {minReplicas: 0, maxReplicas: 1, scaleTargetRef: {apiVersion: apps/v1, kind: Deployment, name: a}, metrics: [{type: External, external: {metric: {name: a}, target: {type: Value, value: 1}}}]}}";
    let configuration = "paths: [deploy]\nexclude: old\nstrict: true\nvariables: {APP: a}\nfeature-gates: {HPAScaleToZero: true}\nkubernetes-version: [1.33, 1.36]\n";
    let repository = Repository::isolated(&[
        (".stanchion-check.yaml", configuration),
        ("deploy/a.yaml", scaler),
        ("deploy/old/a.yaml", &config_map("A")),
    ]);
    repository.expect("", 0, &[]);
    repository.expect(".", 0, &[]);
    repository.expect("--feature-gates HPAScaleToZero=false", 1, &["spec.minReplicas"]);
    assert!(repository.expect("--feature-gates Nonsense=true", 2, &[]).contains("unrecognized feature gate"));
    repository.write(".stanchion-check.yaml", "stict: true");
    assert!(
        repository.expect(".", 2, &[]).contains(".stanchion-check.yaml:1: stict: unknown key; did you mean strict?")
    );
    repository.write(".stanchion-check.yaml", "");
    assert!(repository.expect("", 2, &[]).contains("name the files"));
}

#[test]
#[ignore = "needs kubectl"]
fn previous_overlays_are_built_too() {
    let repository = Repository::new(&[]);
    for (tree, team) in [("old", "a"), ("new", "b")] {
        BASE.iter().for_each(|(name, text)| repository.write(&format!("{tree}/{name}"), text));
        let labels = format!("{{resources: [../base], labels: [{{includeSelectors: true, pairs: {{team: {team}}}}}]}}");
        repository.write(&format!("{tree}/prod/kustomization.yaml"), &labels);
    }
    repository.expect("new --previous old", 1, &["field is immutable"]);
    repository.write("old/test/kustomization.yaml", "resources: [../base]");
    repository.write("new/test/kustomization.yaml", "resources: [../base]");
    repository.expect("new --previous old", 1, &["spec.selector.matchLabels.team (built from new/prod)"]);
}

fn script_of_action() -> String {
    let action = object::yaml::parse(include_bytes!("../../../../action.yml")).unwrap();
    action.at(&["runs", "steps"]).unwrap().as_array().unwrap().last().unwrap().str_at(&["run"]).unwrap().to_owned()
}

#[test]
#[ignore = "needs git"]
fn the_action_pulls_the_charts_of_the_selected_input_and_always_checks() {
    let repository = Repository::new(&[("a.yaml", &config_map("a"))]);
    repository.commit();
    let stand_in = r#"stanchion() { echo "$*"; [[ $* != $FAILING ]]; }"#;
    let mut shell = repository.command("bash");
    shell.args(["-eo", "pipefail", "-c", &format!("{stand_in}\n{}", script_of_action())]);
    shell.env("CHECK_PATHS", "apps").env("CHECK_BASE", "HEAD").env("CHECK_PULL", "true");
    shell.env("CHECK_ARGS", "--strict --schemas crds --exclude .stanchion --variable=A=b");
    let pull = "charts pull --base=HEAD --exclude .stanchion --variable=A=b -- apps";
    let check = "check --output github --base=HEAD --strict";
    let [once, twice] = [&[pull, check][..], &[pull, "charts pull --exclude .stanchion", check]];
    for (failing, code, commands) in
        [("nothing", 0, once), ("check*", 1, once), ("charts pull --base*", 0, twice), ("charts pull*", 1, twice)]
    {
        expect(shell.env("FAILING", failing), code, commands);
    }
}

#[test]
#[ignore = "needs git"]
fn the_action_passes_its_inputs() {
    let script = &script_of_action();
    let repository = Repository::new(&[("my app/a.yaml", &config_map("A")), ("my app/b.yaml", &config_map("B"))]);
    let path = format!("{}:/usr/bin:/bin", Path::new(PROGRAM).parent().unwrap().display());
    let mut shell = repository.command("bash");
    shell.args(["-eo", "pipefail", "-c", script]).env("PATH", path);
    shell.env("CHECK_PATHS", "my app\n").env("CHECK_ARGS", "--strict\n--exclude b.*");
    expect(&mut shell, 1, &["::error file=my app/a.yaml,line=3::"]);
    repository.commit();
    repository.write("my app/c.yaml", &config_map("c"));
    let summary = repository.cache.path().join("summary");
    shell.env("CHECK_BASE", "HEAD").env("GITHUB_STEP_SUMMARY", &summary);
    expect(&mut shell, 0, &["::notice file=my app/a.yaml,line=3::"]);
    assert!(std::fs::read_to_string(summary).unwrap().contains("- **add** `ConfigMap/a/c`"));
}

fn with_replicas(count: &str) -> String {
    DEPLOYMENT.replace("  selector", &format!("  replicas: {count}\n  selector"))
}

#[test]
#[ignore = "needs kubectl"]
fn a_base_that_argo_cd_deploys_is_validated_alone() {
    let overlay = |resource: &str| format!("{{resources: [{resource}], replicas: [{{name: web, count: 2}}]}}");
    let repository = Repository::new(&[
        ("base/web.yaml", &with_replicas("-1")),
        BASE[1],
        ("prod/kustomization.yaml", &overlay("../base")),
    ]);
    let deploy = |kind: &str, spec: &str| {
        let head = format!("apiVersion: argoproj.io/v1alpha1\nkind: {kind}\nmetadata: {{name: a}}");
        repository.write("argo.yaml", &format!("{head}\nspec: {spec}"));
    };
    let (args, skipped) = ("--skip-kinds Application,ApplicationSet .", "skipped: all objects");
    deploy("Application", "{source: {path: prod}}");
    repository.expect(args, 0, &[skipped]);
    deploy("Application", "{source: {path: base}}");
    repository.expect(args, 1, &[skipped, "(built for Application a in ./argo.yaml)"]);
    deploy("Application", "{source: {path: base, kustomize: {replicas: [{name: web, count: '3'}]}}}");
    repository.expect(args, 0, &[skipped]);
    deploy("ApplicationSet", "{template: {spec: {sources: [{path: '{{path}}'}, {path: ./base}]}}}");
    repository.expect(args, 0, &[skipped, "./base/web.yaml:5: warning"]);
    deploy(
        "ApplicationSet",
        "{generators: [{list: {elements: [{}]}}], template: {metadata: {name: a}, spec: {source: {path: base}}}}",
    );
    repository.expect(args, 1, &[skipped, "./base/web.yaml:5: error"]);
    std::fs::remove_file(repository.root.path().join(BASE[1].0)).unwrap();
    repository.write("prod/kustomization.yaml", &overlay("../base/web.yaml"));
    repository.expect(args, 1, &[skipped, "./base/web.yaml:5: error"]);
}

#[test]
fn links_to_directories_are_followed_once() {
    let repository = Repository::isolated(&[("apps/a.yaml", &config_map("a")), ("lib/sub/b.yaml", &config_map("B"))]);
    let link = |name, target| std::os::unix::fs::symlink(target, repository.root.path().join(name)).unwrap();
    link("apps/first", "../lib/sub");
    link("apps/second", "../lib");
    link("lib/sub/cycle", "../../apps");
    assert!(repository.expect("apps", 1, &["apps/first/b.yaml:3: error"]).starts_with("2 files"));
    assert!(repository.expect(".", 1, &["./lib/sub/b.yaml:3: error"]).starts_with("2 files"));
    link("apps/up", "..");
    repository.expect("apps --exclude first --exclude second", 0, &["apps/up: warning: not checked: a link"]);
}

#[test]
#[ignore = "needs kubectl"]
fn each_overlay_has_its_own_namespaces() {
    let pod = "{apiVersion: v1, kind: Pod, metadata: {name: web}, spec: {containers: [{name: a, image: a}]}}";
    let repository = Repository::new(&[("base/web.yaml", pod), BASE[1]]);
    for (levels, expected) in
        [(["restricted", "privileged"], "(built from ./a)"), (["privileged", "restricted"], "(when applied with ./b)")]
    {
        for (overlay, level) in ["a", "b"].into_iter().zip(levels) {
            let metadata = format!("{{name: app, labels: {{pod-security.kubernetes.io/enforce: {level}}}}}");
            let namespace = format!("{{apiVersion: v1, kind: Namespace, metadata: {metadata}}}");
            repository.write(&format!("{overlay}/namespace.yaml"), &namespace);
            let kustomization = "{namespace: app, resources: [namespace.yaml, ../base]}";
            repository.write(&format!("{overlay}/kustomization.yaml"), kustomization);
        }
        repository.expect(".", 1, &[expected]);
    }
}

#[test]
fn each_directory_has_its_own_crds() {
    let files = |maximum: u8| {
        let crd = "{apiVersion: apiextensions.k8s.io/v1, kind: CustomResourceDefinition, metadata: {name: gs.x.io},
  spec: {group: x.io, scope: Namespaced, names: {plural: gs, kind: G}, versions: [{name: v1, served: true,
  storage: true, schema: {openAPIV3Schema: {type: object, properties: {size: {type: integer, maximum: MAX}}}}}]}}";
        crd.replace("MAX", &maximum.to_string()) + "\n---\n{apiVersion: x.io/v1, kind: G, metadata: {name: g}, size: 4}"
    };
    let repository = Repository::isolated(&[("a/g.yaml", &files(3)), ("b/g.yaml", &files(9))]);
    repository.expect(".", 1, &["./a/g.yaml:5: error: G g: size"]);
    repository.write("b/g.yaml", &files(3));
    repository.write("a/g.yaml", &files(9));
    repository.expect("--kubernetes-version 1.33,1.34 .", 1, &["./b/g.yaml:5: error: G g: size"]);
    repository.write("a/apps/g.yaml", "{apiVersion: x.io/v1, kind: G, metadata: {name: g}, size: 5}");
    repository.write("b/apps/g.yaml", "{apiVersion: x.io/v1, kind: G, metadata: {name: g}, size: 5}");
    repository.expect(".", 1, &["./b/apps/g.yaml:1: error: G g: size", "./b/g.yaml:5: error"]);
}

#[test]
#[ignore = "needs kubectl"]
fn each_cluster_has_its_own_variables() {
    let repository = Repository::new(&[("apps/web.yaml", &with_replicas("${COUNT}"))]);
    let apps = flux(
        "apps",
        "./apps",
        "  targetNamespace: a\n  postBuild: {substituteFrom: [{kind: ConfigMap, name: settings}]}",
    );
    for (cluster, count) in [("a", 1), ("b", -1)] {
        repository.write(&format!("{cluster}/apps.yaml"), &apps);
        let settings = config_map("settings") + &format!("data: {{COUNT: '{count}'}}");
        repository.write(&format!("{cluster}/settings.yaml"), &settings);
    }
    let (args, skipped) = ("--skip-kinds Kustomization .", "skipped: all objects");
    repository.expect(args, 1, &[skipped, "(built for Kustomization apps in ./b/apps.yaml)"]);
    repository.write("shared/apps.yaml", &apps);
    for cluster in ["a", "b"] {
        repository.write(&format!("{cluster}/apps.yaml"), &flux("shared", "./shared", ""));
        repository.write(&format!("{cluster}/root.yaml"), &flux("root", cluster, ""));
    }
    repository.expect(args, 1, &[skipped, "spec.replicas: Invalid value: -1"]);
}

#[test]
fn a_default_without_post_build_is_a_warning() {
    let repository = Repository::isolated(&[("web.yaml", &with_replicas("${COUNT:=1}"))]);
    repository.expect("--strict .", 1, &["warning: Deployment web: spec.replicas: not checked"]);
}

#[test]
#[ignore = "needs helm"]
fn a_last_line_that_helm_4_would_lose_is_read_and_reported() {
    let line = |size: usize| format!("{:size$}", "http: 80800");
    let repository = Repository::new(&[CHART, SERVICE_TEMPLATE, ("shop/values.yaml", "http: 80")]);
    let (port, ignored) = ("error: Service release: spec.ports[0].", "warning: Helm 4 ignores this line");
    for size in [4096, 8192] {
        repository.write("a.yaml", &format!("# Production\n{}", line(size)));
        repository.expect("shop --values a.yaml", 1, &[&format!("a.yaml:2: {ignored}"), port, port]);
    }
    repository.write("shop/values.yaml", &line(4096));
    // The second run shows that the user's file was not changed.
    for _ in 0..2 {
        repository.expect("shop", 1, &[ignored, port, port]);
    }
}

#[test]
#[ignore = "needs helm"]
fn charts_are_rendered_for_each_version() {
    let only_if = |test: &str, name: &str| format!("{{{{ if {test} }}}}\n{}{{{{ end }}}}", config_map(name));
    let repository = Repository::new(&[
        CHART,
        ("shop/templates/a.yaml", &config_map("A")),
        ("shop/templates/b.yaml", &only_if("semverCompare \">=1.35-0\" .Capabilities.KubeVersion.Version", "B")),
        ("shop/templates/c.yaml", &only_if(".Capabilities.APIVersions.Has \"resource.k8s.io/v1/DeviceClass\"", "C")),
    ]);
    let summary = repository.expect("--kubernetes-version 1.33,1.36 .", 1, &["[1.33, 1.36]", "[1.36]", "[1.36]"]);
    assert!(summary.contains("3 objects"));
}

#[test]
fn field_validation_covers_applications() {
    let application = |kind: &str, properties: &str| {
        let spec = format!("{{components: [{{name: a, type: {kind}, properties: {{{properties}}}}}]}}");
        format!("{{apiVersion: core.oam.dev/v1beta1, kind: Application, metadata: {{name: a}}, spec: {spec}}}")
    };
    let object = "objects: [{apiVersion: v1, kind: ConfigMap, metadata: {name: c}, dta: {}}]";
    let repository = Repository::isolated(&[
        ("a/a.yaml", &application("k8s-objects", object)),
        ("b/a.yaml", &application("webservice", "image: a, prots: []")),
    ]);
    repository.expect("--validate=strict .", 1, &["error: Application a: rendered ConfigMap c", "error"]);
    repository.expect("--validate=ignore .", 0, &[]);
    repository.write("b/a.yaml", &application("webservice", "livenessProbe: {periodSecond: 3}"));
    repository.expect("b", 1, &["webservice has no such property; did you mean", "periodSecond: not allowed"]);
}
