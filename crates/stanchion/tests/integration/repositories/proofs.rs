//! The inventory of `stanchion check`, each deployer's request, and the proof that an error needs.

use super::deployments::{argo, object, release, settings};
use super::{CHART, DEPLOYMENT, ENCRYPTED, Repository, config_map, flux};

/// The Deployment `web`, with further fields in its last container.
pub(super) fn web(fields: &str) -> String {
    format!("---\n{}{fields}\n", DEPLOYMENT.replace("{name: web}", "{name: web, namespace: a}"))
}

const REPEATED: &str = "        env:\n        - {name: MODE, value: a}\n        - {name: MODE, value: b}";

fn application(options: &str) -> String {
    argo("shop", &format!("source: {{path: apps}}, syncPolicy: {{syncOptions: [{options}]}}"))
}

#[test]
#[ignore = "needs kubectl"]
fn each_deployer_sends_its_own_request() {
    let repository = Repository::new(&[]);
    let large = settings(&format!("a: {}", "x".repeat(300_000)));
    let kustomization = flux("shop", "apps", "  interval: 1h\n  prune: true");
    let server_side = application("ServerSideApply=true");
    let unknown = web("        resource: {}");
    let role = object("rbac.authorization.k8s.io/v1", "Role", "a", "rule: []");
    let partial = object("v1", "Service", "web", "spec: {sessionAffinity: None}");
    let repeated = "objects.yaml:17: error: Deployment web: server-side apply fails";
    for (deployer, objects, flags, expected) in [
        (&kustomization, &web(REPEATED), "", &[repeated][..]),
        (&server_side, &web(REPEATED), "", &[repeated]),
        (&application(""), &web(REPEATED), "", &["warning: Deployment web: spec.template.spec.containers[1].env[1]"]),
        (&kustomization, &unknown, "", &["warning: Deployment web: unknown field"]),
        (&kustomization, &unknown, " --semantics 0.5", &["objects.yaml:15: error: Deployment web: unknown field"]),
        (&kustomization, &role, "", &["error: Role a: unknown field \"rule\""]),
        (&server_side, &unknown, "", &["error: Deployment web: unknown field"]),
        (&server_side, &unknown, " --validate=warn", &["warning: Deployment web: unknown field"]),
        (&server_side, &(unknown.clone() + REPEATED), " --validate=ignore", &["duplicate entries"]),
        (&server_side, &web(REPEATED), " --kubernetes-version 1.33,1.34", &["duplicate entries"]),
        (&application(""), &unknown, "", &["warning: Deployment web: unknown field"]),
        (&application(""), &large, "", &["error: ConfigMap settings: metadata.annotations: Too long"]),
        (&application("Replace=true"), &large, "", &[]),
        (&server_side, &large, "", &[]),
        (&server_side, &partial, "", &["error: Service web: spec.ports: Required value"]),
        (&application("ServerSideApply=true, Validate=false"), &partial, "", &["warning: Service web: spec.ports"]),
    ] {
        repository.write("cluster/shop.yaml", deployer);
        repository.write("apps/objects.yaml", objects);
        repository.reports(&format!(".{flags}"), expected);
    }
}

#[test]
#[ignore = "needs kubectl"]
fn what_no_root_deploys_is_at_most_a_warning() {
    let repository = Repository::new(&[
        ("cluster/shop.yaml", &flux("shop", "apps", "")),
        ("apps/web.yaml", &flux("web", "web", "")),
        ("web/web.yaml", &web("")),
    ]);
    for (file, content) in [
        ("skeleton/a.yaml", config_map("A")),
        ("skeleton/a.yaml", "apiVersion: v1\nkind: [\n".to_owned()),
        ("skeleton/a.yaml", flux("retired", "wbe", "")),
        ("skeleton/kustomization.yaml", "resources: [generated.yaml]".to_owned()),
        ("skeleton/kustomization.yaml", "resources: [a.yaml".to_owned()),
    ] {
        repository.write(file, &content);
        let output = repository.reports(".", &[": warning: "]);
        assert!(output.contains("no root is known to deploy it"), "{output}");
        std::fs::remove_file(repository.root.path().join(file)).unwrap();
    }
    repository.write("extra/a.yaml", &config_map("A"));
    repository.reports("cluster apps web extra", &["extra/a.yaml:3: error"]);
    repository.reports("extra/a.yaml", &["extra/a.yaml:3: error"]);
}

#[test]
#[ignore = "needs kubectl"]
fn a_bootstrap_decides_which_flux_objects_are_deployed() {
    let repository = Repository::new(&[
        ("clusters/home/flux-system/gotk-sync.yaml", &flux("flux-system", "clusters/home", "")),
        ("clusters/home/flux-system/kustomization.yaml", "resources: [gotk-sync.yaml]"),
        ("clusters/home/shop.yaml", &flux("shop", "apps", "")),
        ("apps/a.yaml", &config_map("a")),
        ("parked/old.yaml", &flux("old", "old", "")),
        ("old/child.yaml", &flux("child", "child", "")),
        ("child/b.yaml", &config_map("B")),
    ]);
    let parked = "warning: ConfigMap B";
    assert!(repository.reports(".", &[parked]).contains("to 1 cluster"));
    repository.reports("parked old child", &["error: ConfigMap B"]);

    // The bootstrap of another cluster may not be committed yet.
    repository.write("clusters/new/shop.yaml", &flux("shop", "new", ""));
    repository.write("new/web.yaml", &flux("web", "child", ""));
    repository.reports(".", &["error: ConfigMap B"]);

    // A bootstrap that cannot be built still shows which directory is deployed.
    repository.write("clusters/home/flux-system/kustomization.yaml", "resources: [gotk-sync.yaml, gone.yaml]");
    repository.write("clusters/home/kustomization.yaml", "resources: [shop.yaml]");
    repository.write("apps/a.yaml", &config_map("A"));
    repository.reports("--exclude new .", &["error: gone.yaml: no such file", parked, "error: ConfigMap A"]);
}

#[test]
#[ignore = "needs kubectl"]
fn a_path_with_a_variable_is_followed_for_each_cluster() {
    let patch =
        "  patches: [{target: {kind: ConfigMap}, patch: '- {op: replace, path: /metadata/name, value: ${NAME}}'}]";
    let repository = Repository::new(&[("shared/apps.yaml", &flux("apps", "apps/${STAGE}", patch))]);
    for (stage, name) in [("staging", "good"), ("production", "BAD")] {
        let variables = format!("  postBuild: {{substitute: {{STAGE: {stage}, NAME: {name}}}}}");
        repository.write(&format!("{stage}/sync.yaml"), &flux("flux-system", stage, &variables));
        repository.write(&format!("{stage}/kustomization.yaml"), "resources: [sync.yaml, ../shared/apps.yaml]");
        repository.write(&format!("apps/{stage}/kustomization.yaml"), "resources: [map.yaml]");
        repository.write(&format!("apps/{stage}/map.yaml"), &config_map("_"));
    }
    let output = repository.reports(".", &["error: ConfigMap BAD: metadata.name"]);
    assert!(output.contains("(in production)") && output.contains("to 2 clusters"), "{output}");
    let listed = [
        "cluster production",
        "  ./production (root, create)",
        "  Kustomization/a/apps (from Kustomization/a/flux-system, server-side apply)",
        "    ConfigMap/a/BAD",
        "  Kustomization/a/flux-system (from ./production, server-side apply)",
        "    Kustomization/a/apps",
        "    Kustomization/a/flux-system",
    ];
    let staging = listed.map(|line| line.replace("production", "staging").replace("BAD", "good"));
    repository.expect("--inventory .", 0, &[listed, staging.each_ref().map(String::as_str)].concat());
}

#[test]
#[ignore = "needs kubectl"]
fn an_application_beside_the_kustomization_that_it_deploys_is_a_root() {
    let repository = Repository::new(&[
        ("apps/application.yaml", &application("")),
        ("apps/kustomization.yaml", "resources: [a.yaml]"),
        ("apps/a.yaml", &config_map("A")),
    ]);
    repository.reports(".", &["a.yaml:3: error: ConfigMap A"]);
}

#[test]
fn an_example_application_excuses_nothing_outside_its_directory() {
    let repository = Repository::isolated(&[
        ("examples/shop.yaml", &argo("shop", "source: {path: examples/apps}")),
        ("examples/apps/a.yaml", &config_map("a")),
        ("examples/unused/b.yaml", &config_map("B")),
        ("deploy/c.yaml", &config_map("C")),
    ]);
    repository.reports(".", &["error: ConfigMap C", "warning: ConfigMap B"]);
    // An Application that applies others manages the whole repository.
    repository.write("examples/apps/child.yaml", &argo("child", "source: {path: examples/child}"));
    repository.write("examples/child/d.yaml", &config_map("d"));
    repository.reports(".", &["warning: ConfigMap C", "warning: ConfigMap B"]);
}

#[test]
#[ignore = "needs git"]
fn an_incomplete_object_may_patch_that_of_a_release() {
    let source =
        "source: {repoURL: 'https://charts.example', chart: web}, destination: {name: in-cluster, namespace: a}";
    let applications = application("ServerSideApply=true") + &argo("web", source);
    let repository = Repository::new(&[("shop.yaml", &applications)]);
    let partial =
        |name| object("apps/v1", "Deployment", name, "spec: {template: {spec: {containers: [{name: a, image: a}]}}}");
    repository.write("apps/a.yaml", &partial("db"));
    repository.reports(".", &["error: Deployment db: spec.selector", "error: Deployment db: spec.template"]);
    repository.write("apps/a.yaml", &object("v1", "Service", "web-metrics", "spec: {sessionAffinity: None}"));
    repository.reports(".", &["error: Service web-metrics: spec.ports: Required value"]);
    repository.commit();
    repository.write("apps/a.yaml", &partial("web-metrics"));
    repository.reports(".", &["it may be a patch of an object that the cluster has"; 2]);
    repository
        .reports("--base HEAD .", &["error: Deployment web-metrics: spec.selector", "error: Deployment web-metrics"]);
}

#[test]
#[ignore = "needs git"]
fn a_patch_cannot_drop_a_field_that_it_has_applied() {
    let options = application("ServerSideApply=true, Validate=false");
    let repository = Repository::new(&[("shop.yaml", &options), ("apps/a.yaml", &web(""))]);
    repository.commit();
    repository.write("apps/a.yaml", &web("").replace("        image: app\n", ""));
    repository.reports(".", &["it may be a patch of an object that the cluster has"]);
    repository.reports("--base HEAD .", &["error: Deployment web: spec.template.spec.containers[1].image"]);
}

#[test]
#[ignore = "needs git"]
fn a_change_must_not_leave_a_patch_without_its_object() {
    let other = argo("other", "source: {repoURL: git, path: other}");
    let service = |name, spec| object("v1", "Service", name, &format!("spec: {{{spec}}}"));
    let repository = Repository::new(&[
        ("shop.yaml", &(application("ServerSideApply=true") + &other)),
        ("apps/a.yaml", &service("web", "sessionAffinity: None")),
        ("other/a.yaml", &service("web", "ports: [{port: 80}]")),
    ]);
    repository.commit();
    repository.write("other/a.yaml", &service("shop", "ports: [{port: 80}]"));
    repository.reports("--base HEAD .", &["error: Service web: spec.ports: Required value"]);
}

#[test]
fn only_a_fragment_may_patch_an_object_that_nothing_creates() {
    let repository = Repository::isolated(&[(".git/HEAD", "")]);
    let own = |spec: &str| object("apps/v1", "Deployment", "dns", &format!("spec: {{{spec}}}"));
    let deployment = |spec: &str| own(spec).replace("namespace: a", "namespace: kube-system");
    let class = |rest| object("storage.k8s.io/v1", "StorageClass", "standard", rest);
    let whole = web("").replace("namespace: a", "namespace: kube-system");
    let without = |line: &str| whole.replace(line, "");
    let rules = "spec: {rules: [{http: {paths: [{path: /a, backend: &b {resource: {kind: A, name: a}}}, {path: /b, backend: *b}]}}]}";
    for (objects, severity, count) in [
        (deployment("template: {metadata: {labels: {a: b}}, spec: {priorityClassName: high}}"), "warning", 3),
        (deployment("template: {spec: {containers: [{name: dns, image: 'dns:2'}]}}"), "warning", 2),
        (own("template: {spec: {containers: [{name: dns, image: 'dns:2'}]}}"), "error", 2),
        (class(""), "warning", 1),
        (class("parameters: {type: ssd}"), "error", 1),
        (without("  selector: {matchLabels: {app: web}}\n"), "error", 2),
        (without("        image: app\n"), "error", 1),
        (without("        image: app\n").replace("        image: proxy\n", ""), "error", 2),
        (without("name: app\n        "), "error", 1),
        (object("networking.k8s.io/v1", "Ingress", "web", rules), "error", 2),
        (object("v1", "Secret", "tls", "type: kubernetes.io/tls\ndata: {a: YQ==}"), "error", 2),
    ] {
        repository.write("apps/a.yaml", &objects);
        for options in ["", "ServerSideApply=true"] {
            repository.write("shop.yaml", &application(options));
            let output = repository.command(super::PROGRAM).args(["check", "."]).output().unwrap();
            let findings = String::from_utf8(output.stdout).unwrap();
            let counts = [": error: ", "it may be a patch"].map(|part| findings.matches(part).count());
            assert_eq!(counts, if severity == "error" { [count, 0] } else { [0, count] }, "{findings}");
        }
    }
    repository.write("apps/a.yaml", &deployment("replicas: -1"));
    let output = repository.command(super::PROGRAM).args(["check", "."]).output().unwrap();
    let findings = String::from_utf8(output.stdout).unwrap();
    assert!(
        findings.contains("error: Deployment dns: spec.replicas") && findings.contains("it may be a patch"),
        "{findings}"
    );
    repository.write("apps/a.yaml", &class(""));
    repository.reports("apps", &["error: StorageClass standard: provisioner"]);
    repository.write("shop.yaml", &application("Replace=true"));
    repository.reports(".", &["error: StorageClass standard: provisioner"]);
}

#[test]
fn a_second_deployer_excuses_only_the_fields_that_it_sets() {
    let other = argo("other", "source: {path: other}");
    let partial = web("").replace("        image: app\n", "");
    let repository = Repository::isolated(&[
        ("shop.yaml", &(application("ServerSideApply=true") + &other)),
        ("apps/a.yaml", &partial),
        ("other/a.yaml", &web("")),
    ]);
    assert!(repository.expect(".", 0, &["", "", ""]).contains("0 errors"));
    repository.write("other/a.yaml", &partial);
    repository.reports(".", &["error: Deployment web: spec.template.spec.containers[1].image"; 2]);
}

#[test]
fn one_removed_api_does_not_excuse_another() {
    let budget = |name| object("policy/v1beta1", "PodDisruptionBudget", name, "");
    let repository = Repository::isolated(&[
        ("shop.yaml", &application("")),
        ("apps/a.yaml", &budget("a")),
        ("apps/b.yaml", &budget("b")),
    ]);
    repository.reports(".", &["error: PodDisruptionBudget a", "error: PodDisruptionBudget b"]);
}

#[test]
#[ignore = "needs kubectl"]
fn a_cluster_may_apply_the_files_of_another() {
    let with_name = |name| flux("apps", "home/apps", &format!("  postBuild: {{substitute: {{NAME: {name}}}}}"));
    let repository = Repository::new(&[
        ("home/flux/apps.yaml", &with_name("good")),
        ("home/apps/a.yaml", &config_map("${NAME}")),
        ("standby/flux/apps.yaml", &with_name("BAD")),
    ]);
    repository.reports(".", &["error: ConfigMap BAD"]);
}

#[test]
fn a_refused_source_still_shows_that_argo_cd_manages_the_files() {
    let repository = Repository::isolated(&[
        ("shop.yaml", &argo("shop", "source: {repoURL: git, path: /apps}, destination: {name: a}, project: a")),
        ("samples/a.yaml", &config_map("A")),
    ]);
    repository.reports("--semantics 0.5 .", &["error: Application shop", "warning: ConfigMap A"]);
}

#[test]
fn a_scaffold_proves_nothing_but_a_selector_of_clusters_does() {
    let repository = Repository::isolated(&[
        (".git/HEAD", ""),
        ("scaffold/shop.yaml", &application("")),
        ("scaffold/apps/a.yaml", &config_map("A")),
    ]);
    assert!(repository.reports(".", &["warning: ConfigMap A"]).contains("only in a subdirectory"));
    repository.reports("scaffold", &["error: ConfigMap A"]);
    for clusters in ["", "selector: {matchLabels: {a: b}}"] {
        let template = "{metadata: {name: '{{name}}'}, spec: {source: {path: scaffold/apps}}}";
        let spec = format!("spec: {{generators: [{{clusters: {{{clusters}}}}}], template: {template}}}");
        repository.write("scaffold/shop.yaml", &object("argoproj.io/v1alpha1", "ApplicationSet", "all", &spec));
        repository.reports(".", &["error: ConfigMap A"]);
    }
}

#[test]
#[ignore = "needs kubectl"]
fn the_path_of_another_source_does_not_replace_a_root() {
    let source =
        |name, url| object("source.toolkit.fluxcd.io/v1", "GitRepository", name, &format!("spec: {{url: '{url}'}}"));
    let other = flux("other", "home", "").replace("flux-system", "other");
    let encrypted =
        format!("{{apiVersion: '{ENCRYPTED}', kind: '{ENCRYPTED}', metadata: {{name: a}}, sops: {{mac: a}}}}");
    let repository = Repository::new(&[
        (".git/HEAD", ""),
        ("clusters/home/other.yaml", &other),
        ("clusters/home/shop.yaml", &flux("shop", "apps", "")),
        ("apps/kustomization.yaml", "resources: [a.yaml, encrypted.yaml]"),
        ("apps/a.yaml", &config_map("A")),
        ("apps/encrypted.yaml", &encrypted),
    ]);
    repository.reports(".", &["error: ConfigMap A"]);
    let sources = source("flux-system", "https://git.example/fleet") + &source("other", "https://git.example/other");
    repository.write("clusters/home/sources.yaml", &sources);
    assert!(repository.reports(".", &["error: ConfigMap A"]).contains("the source is another repository"));
}

#[test]
fn each_cluster_has_its_own_server() {
    let crd = "{apiVersion: apiextensions.k8s.io/v1, kind: CustomResourceDefinition, metadata: {name: gs.x.io},
  spec: {group: x.io, scope: Namespaced, names: {plural: gs, kind: G}, versions: [{name: v1, served: true,
  storage: true, schema: {openAPIV3Schema: {type: object, properties: {size: {type: integer, maximum: 3}}}}}]}}";
    let guarded = "{apiVersion: v1, kind: Namespace, metadata: {name: a, labels: {pod-security.kubernetes.io/enforce: restricted}}}";
    let to = |name, cluster, path| argo(name, &format!("source: {{path: {path}}}, destination: {{name: {cluster}}}"));
    let repository = Repository::isolated(&[
        ("hub.yaml", &[to("a", "east", "apps"), to("b", "west", "apps"), to("c", "west", "policy")].concat()),
        ("apps/pod.yaml", &object("v1", "Pod", "web", "spec: {containers: [{name: a, image: a}]}")),
        ("apps/widget.yaml", &object("x.io/v1", "G", "g", "size: 4")),
        ("policy/namespace.yaml", guarded),
        ("policy/crd.yaml", crd),
    ]);
    repository.reports(".", &["RuntimeDefault\" or \"Localhost\") (in west)", "less than or equal to 3 (in west)"]);
    repository.write("hub.yaml", &to("a", "east", "apps"));
    let output = repository.reports(".", &["warning: G g: size"]);
    assert!(output.contains("the cluster is not known to have this version of the CRD"), "{output}");
    repository.reports("--schemas policy/crd.yaml .", &["error: G g: size"]);
}

#[test]
#[ignore = "needs helm"]
fn an_unknown_value_excuses_only_the_templates_that_read_values() {
    let local = "interval: 1h, chart: {spec: {chart: shop, sourceRef: {kind: GitRepository, name: flux-system}}}";
    let repository = Repository::new(&[
        CHART,
        (
            "web.yaml",
            &release(&format!("{local}, valuesFrom: [{{kind: Secret, name: external}}], values: {{size: 5}}")),
        ),
        ("shop/templates/a.yaml", &config_map("{{ .Values.name }}")),
    ]);
    repository.reports(".", &[]);
    repository.reports("--semantics 0.5 .", &["the cause may be a value that is not in the repository"]);
    repository.write("shop/templates/a.yaml", &config_map(""));
    repository.reports(".", &["error: ConfigMap: metadata.name: Required value"]);
    repository.write("shop/values.schema.json", r#"{"required": ["name"]}"#);
    repository.reports(".", &[]);
    repository.write("shop/values.schema.json", r#"{"properties": {"size": {"maximum": 3}}}"#);
    repository.reports(".", &["error: HelmRelease web: helm failed"]);
}

#[test]
#[ignore = "needs helm"]
fn an_archive_that_git_lfs_has_not_fetched_is_a_missing_dependency() {
    let dependency = "dependencies: [{name: db, version: 1.0.0, repository: 'https://charts.example'}]";
    let repository = Repository::new(&[
        (CHART.0, &format!("{}{dependency}", CHART.1)),
        ("shop/charts/db-1.0.0.tgz", "version https://git-lfs.github.com/spec/v1\noid sha256:00\nsize 1\n"),
        ("shop.yaml", &argo("shop", "source: {path: shop}")),
    ]);
    assert!(repository.reports(".", &[]).contains("dependencies that are not in charts/ (db)"));
}

#[test]
fn references_within_a_cluster_are_checked() {
    let repository = Repository::isolated(&[("shop.yaml", &application(""))]);
    let secret = object("v1", "Secret", "database", "stringData: {password: a}");
    let sealed = object("bitnami.com/v1alpha1", "SealedSecret", "database", "spec: {encryptedData: {password: a}}");
    let uses =
        |reference: &str| web(&format!("        env: [{{name: A, valueFrom: {{secretKeyRef: {{{reference}}}}}}}]"));
    let service = |name, spec: &str| object("v1", "Service", name, &format!("spec: {{{spec}}}"));
    let backend = "spec: {defaultBackend: {service: {name: web, port: {number: 8080}}}}";
    let ingress = object("networking.k8s.io/v1", "Ingress", "web", backend);
    let mounts = web("      volumes: [{name: a, persistentVolumeClaim: {claimName: data}}]");
    let node_port = "type: NodePort, ports: [{port: 80, nodePort: 30001}]";
    for (objects, expected) in [
        (
            secret.clone() + &uses("name: database, key: passwd"),
            &["Secret database has no key passwd; did you mean password?"][..],
        ),
        (sealed + &uses("name: database, key: user"), &["has no key user; it has password"]),
        (secret.clone() + &uses("name: database, key: user, optional: true"), &[]),
        (secret.clone() + &uses("name: databse, key: password"), &["no Secret databse; did you mean database?"]),
        (secret + &uses("name: generated, key: password"), &[]),
        (service("web", "ports: [{port: 80}]") + &ingress, &["Service web has no port 8080; it has 80"]),
        (service("web", "ports: [{port: 8080}]") + &ingress, &[]),
        (service("web", "selector: {app: wbe}, ports: [{port: 80}]") + &web(""), &["it matches no workload"]),
        (
            service("web", "selector: {app: web}, ports: [{port: 80, targetPort: http}]") + &web(""),
            &["no port named http"],
        ),
        (mounts, &["no PersistentVolumeClaim data"]),
        (service("a", node_port) + &service("b", node_port), &["error: Service b: spec.ports[0].nodePort"]),
    ] {
        repository.write("apps/objects.yaml", &objects);
        repository.reports(".", expected);
    }
}

#[test]
fn a_template_in_a_catalog_is_no_schema() {
    let template = "apiVersion: plugins.example/v1\nkind: Plugin\nspec:\n  platforms:\n  - os: linux\n    {{link .Tag}}\n    bin: b\n";
    let repository = Repository::isolated(&[("a.yaml", &config_map("a")), ("catalog/.plugin.yaml", template)]);
    repository.expect("--strict --schemas catalog a.yaml", 0, &[]);
}
