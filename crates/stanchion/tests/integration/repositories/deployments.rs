//! `stanchion check` on the objects that Flux, Argo CD and the manager deploy, and `stanchion charts pull`.

use super::{CHART, ENCRYPTED, PROGRAM, Repository, SERVICE_TEMPLATE, expect, flux};
use std::io::{BufRead, BufReader, Write};

/// Its only setting is invalid by default.
const MAP_TEMPLATE: (&str, &str) =
    ("shop/templates/map.yaml", "apiVersion: v1\nkind: ConfigMap\nmetadata:\n  name: {{ .Values.name }}\n");
const SHOP: [(&str, &str); 3] = [CHART, MAP_TEMPLATE, ("shop/values.yaml", "name: DEFAULT\n")];
const LOCAL: &str = "chart: {spec: {chart: ./shop, sourceRef: {kind: GitRepository, name: flux-system}}}";

impl Repository {
    /// Asserts that each error or warning of a strict check contains the corresponding text. Returns all output.
    #[track_caller]
    pub(super) fn reports(&self, args: &str, expected: &[&str]) -> String {
        let mut command = self.command(PROGRAM);
        let output =
            command.args(["check", "--strict", "--ignore-missing-schemas"]).args(args.split(' ')).output().unwrap();
        let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
        let found: Vec<_> =
            text.lines().filter(|line| line.contains(": error: ") || line.contains(": warning: ")).collect();
        assert!(found.len() == expected.len() && found.iter().zip(expected).all(|(a, b)| a.contains(b)), "{text}");
        assert_eq!(output.status.code(), Some(i32::from(!expected.is_empty())), "{text}");
        text
    }

    /// Serves the chart `shop` as a Helm repository, and moves it out of the files. Returns the URL.
    fn publish(&self) -> String {
        let (served, listener) =
            (self.cache.path().join("served"), std::net::TcpListener::bind("127.0.0.1:0").unwrap());
        for args in [&["package", "shop", "-d"][..], &["repo", "index"]] {
            assert!(self.command("helm").args(args).arg(&served).output().unwrap().status.success());
        }
        std::fs::remove_dir_all(self.root.path().join("shop")).unwrap();
        let url = format!("http://{}", listener.local_addr().unwrap());
        std::thread::spawn(move || {
            for mut stream in listener.incoming().flatten() {
                let head: Vec<_> =
                    BufReader::new(&stream).lines().map(Result::unwrap).take_while(|it| !it.is_empty()).collect();
                let body = std::fs::read(served.join(&head[0].split(' ').nth(1).unwrap()[1..])).unwrap();
                write!(stream, "HTTP/1.1 200 OK\r\nContent-Length: {}\r\nConnection: close\r\n\r\n", body.len())
                    .unwrap();
                stream.write_all(&body).unwrap();
            }
        });
        url
    }
}

pub(super) fn object(version: &str, kind: &str, name: &str, rest: &str) -> String {
    format!("---\napiVersion: {version}\nkind: {kind}\nmetadata: {{name: {name}, namespace: a}}\n{rest}\n")
}

pub(super) fn argo(name: &str, spec: &str) -> String {
    object("argoproj.io/v1alpha1", "Application", name, &format!("spec: {{{spec}}}"))
}

pub(super) fn release(spec: &str) -> String {
    object("helm.toolkit.fluxcd.io/v2", "HelmRelease", "web", &format!("spec: {{{spec}}}"))
}

pub(super) fn settings(data: &str) -> String {
    object("v1", "ConfigMap", "settings", &format!("data: {{{data}}}"))
}

#[test]
#[ignore = "needs helm"]
fn argo_cd_values_apply_in_their_order() {
    let repository = Repository::new(&SHOP);
    repository.write("env/a.yaml", "name: FILE\n");
    repository.write("env/b.yaml", "name: good\n");
    for (options, expected) in [
        ("valuesObject: {name: good}, values: 'name: TEXT'", &[][..]),
        ("valueFiles: [../env/a.yaml]", &["./env/a.yaml:1: error: ConfigMap FILE"]),
        ("valueFiles: [$own/env/a.yaml], values: 'name: TEXT'", &["./app.yaml:5: error: ConfigMap TEXT"]),
        ("values: 'name: good', parameters: [{name: name, value: '$ARGOCD_APP_NAME,B'}]", &["ConfigMap web,B"]),
        ("valueFiles: [../env/b.yaml, ../env/*.yaml]", &["ConfigMap FILE"]),
        ("valueFiles: [../env/*.yaml, $own/env/a.yaml]", &["ConfigMap FILE"]),
        ("valueFiles: [gone.yaml]", &["the values file gone.yaml does not exist"]),
        ("valueFiles: [gone.yaml], ignoreMissingValueFiles: true", &["values.yaml:1: error: ConfigMap DEFAULT"]),
        ("values: '[a'", &["not a valid YAML mapping"]),
    ] {
        repository
            .write("app.yaml", &argo("web", &format!("sources: [{{path: shop, helm: {{{options}}}}}, {{ref: own}}]")));
        repository.reports(".", expected);
    }
}

#[test]
#[ignore = "needs helm"]
fn generated_applications_are_followed() {
    let repository = Repository::new(&SHOP);
    let source = |name: &str| format!("source: {{path: shop, helm: {{values: 'name: {name}'}} }} ");
    let set = |options: &str, name: &str| {
        let spec = format!("spec: {{{options}, template: {{metadata: {{name: a}}, spec: {{{}}}}}}}", source(name));
        repository.write("set.yaml", &object("argoproj.io/v1alpha1", "ApplicationSet", "all", &spec));
    };
    repository.write("env/A/config.json", r#"{"team": {"id": "x"}}"#);
    repository.write("env/B/config.json", r#"{"team": {"id": "Y"}}"#);
    set("generators: [{git: {directories: [{path: env/*}, {path: env/B, exclude: true}]}}]", "{{path.basename}}");
    repository.reports(".", &["ConfigMap A:"]);
    let matrix = "{matrix: {generators: [{list: {elements: [{top: env}]}}, {git: {files: [{path: '{{.top}}/**/config.json'}]}}]}}";
    set(&format!("goTemplate: true, generators: [{matrix}]"), "{{.path.basename | lower}}-{{.team.id}}");
    repository.reports(".", &["name \"a\" is generated more than once", "ConfigMap b-Y:"]);
    let list = "goTemplate: true, generators: [{list: {elements: [{team: _A_b}]}}]";
    set(list, "X{{.team | normalize}}");
    repository.reports(".", &["ConfigMap Xa-b:"]);
    set(list, "{{team}}");
    repository.reports("--exclude shop .", &["function \"team\" not defined"]);
    set("generators: [{pullRequest: {}}]", "{{branch}}");
    assert!(repository.reports(".", &[]).contains("not checked: 1 ApplicationSet"));
    repository.reports("--require-coverage .", &["the pullRequest generator needs more"]);

    repository.write("top/Chart.yaml", CHART.1);
    repository.write("top/templates/app.yaml", &argo("web", &source("{{ .Values.name }}")));
    repository.write("top/values.yaml", "name: good");
    repository.write("top/values-production.yaml", "name: BAD");
    repository.reports(".", &["./top/values-production.yaml:1: warning: ConfigMap BAD"]);
    repository.write(".stanchion-check.yaml", "charts: [{path: top, values: top/values-production.yaml}]");
    repository.reports(".", &["top/values-production.yaml:1: error: ConfigMap BAD"]);
}

#[test]
#[ignore = "needs helm"]
fn helm_releases_have_their_sources_and_post_renderers() {
    let repository = Repository::new(&SHOP);
    let rename = "{target: {kind: ConfigMap}, patch: '[{\"op\": \"replace\", \"path\": \"/metadata/name\", \"value\": \"good\"}]'}";
    for (spec, expected) in [
        ("valuesFrom: [{kind: ConfigMap, name: settings}]", &["ConfigMap FROM"][..]),
        ("valuesFrom: [{kind: ConfigMap, name: settings}], values: {name: good}", &[]),
        (
            "valuesFrom: [{kind: ConfigMap, name: settings, valuesKey: k, targetPath: name}], values: {name: good}",
            &["ConfigMap PATH"],
        ),
        ("valuesFrom: [{kind: ConfigMap, name: settings, valuesKey: gone}]", &["has no key gone"]),
        ("valuesFrom: [{kind: Secret, name: external}]", &[]),
        ("valuesFrom: [{kind: Secret, name: external}], values: {name: BAD}", &["ConfigMap BAD"]),
        (&format!("postRenderers: [{{kustomize: {{patches: [{rename}]}}}}]"), &[]),
    ] {
        repository.write(
            "app.yaml",
            &(release(&format!("{LOCAL}, {spec}")) + &settings("values.yaml: 'name: FROM', k: PATH")),
        );
        assert!(repository.reports(".", expected).contains("rendered: 1 of 1 Helm release\n"));
    }
}

#[test]
#[ignore = "needs helm"]
fn remote_charts_are_rendered_after_a_pull_and_provide_schemas() {
    let crd = "apiVersion: apiextensions.k8s.io/v1\nkind: CustomResourceDefinition\nmetadata: {name: gs.x.io}
spec: {group: x.io, scope: Namespaced, names: {plural: gs, kind: G}, versions: [{name: v1, served: true,
  storage: true, schema: {openAPIV3Schema: {type: object, properties: {size: {type: integer, maximum: 3}}}}}]}";
    let repository =
        Repository::new(&[CHART, MAP_TEMPLATE, ("shop/crds/g.yaml", crd), ("shop/big.yaml", "name: ARGO")]);
    let url = repository.publish();
    let component = format!(
        "{{name: c, type: helmchart, properties: {{chart: {{source: shop, repoURL: '{url}', version: 1.0.0}}, values: {{name: VELA}}}}}}"
    );
    let objects = [
        argo(
            "web",
            &format!(
                "source: {{repoURL: '{url}', chart: shop, targetRevision: 1.0.0, helm: {{valueFiles: [big.yaml]}}}}"
            ),
        ),
        release(
            "chart: {spec: {chart: shop, version: 1.0.0, sourceRef: {kind: HelmRepository, name: r}}}, values: {name: FLUX}",
        ),
        object("source.toolkit.fluxcd.io/v1", "HelmRepository", "r", &format!("spec: {{url: '{url}/'}}")),
        object("core.oam.dev/v1beta1", "Application", "web", &format!("spec: {{components: [{component}]}}")),
        object("x.io/v1", "G", "g", "size: 4"),
    ];
    repository.write("apps/all.yaml", &objects.concat());
    assert!(
        repository
            .reports(".", &[])
            .contains("3 releases whose chart or dependency is not in the cache; run `stanchion charts pull`")
    );
    assert!(repository.reports("-o json .", &[]).contains(r#""releases":3,"rendered":0,"validated":1"#));
    repository.reports("--require-coverage .", &["not in the cache"; 3]);
    let pull = |args: &[&str], code, expected: &[&str]| {
        expect(repository.command(PROGRAM).args(["charts", "pull", "."]).args(args), code, expected)
    };
    pull(&["--dry-run"], 0, &["missing: "]);
    pull(&[], 0, &["pulled: "]);
    pull(&[], 0, &["cached: "]);
    repository.reports(".", &["G g: size", "ConfigMap ARGO", "all.yaml:10: error: ConfigMap FLUX", "ConfigMap VELA"]);

    let dependent = |version| {
        format!(
            "{}dependencies: [{{name: shop, version: {version}, repository: '{url}'}}]",
            CHART.1.replace("shop", "top")
        )
    };
    repository.write("more/top/Chart.yaml", &dependent("1.0.0"));
    repository.write("more/top/values.yaml", "shop: {name: CHILD}");
    repository.write("more/top/charts/shop-0.9.0.tgz", "outdated");
    let inflated = format!(
        "namePrefix: a-\nhelmCharts: [{{name: shop, repo: '{url}', version: 1.0.0, valuesInline: {{name: B}}}}]"
    );
    repository.write("more/overlay/kustomization.yaml", &inflated);
    repository.reports("more", &["ConfigMap a-B", "values.yaml:1: error: ConfigMap CHILD"]);
    repository.write("more/top/Chart.yaml", &dependent("2.0.0"));
    assert!(pull(&[], 1, &["cached: "]).contains("failed to pull"));
}

#[test]
fn a_rendering_is_reused_until_an_input_or_the_program_changes() {
    let helm = |version| {
        format!("#!/bin/sh\n[ $1 = version ] && echo {version} && exit\necho >>runs\necho '{}'", settings(""))
    };
    let repository = Repository::isolated(&[CHART, SERVICE_TEMPLATE]);
    // A script that this process has written could still be open in a child of another test.
    repository.write("script", &helm(1));
    assert!(repository.command("/usr/bin/install").args(["-D", "script", "bin/helm"]).status().unwrap().success());
    let runs = |args: &str| {
        assert!(repository.expect(args, 0, &[]).contains("1 object"));
        std::fs::read(repository.root.path().join("runs")).unwrap().len()
    };
    assert_eq!([runs("shop"), runs("shop"), runs("shop --no-build-cache"), runs("shop -n b")], [1, 1, 2, 3]);
    repository.write("shop/files/a.txt", "");
    assert_eq!(runs("shop"), 4);
    repository.write("script", &helm(2));
    assert!(repository.command("/usr/bin/install").args(["script", "bin/helm"]).status().unwrap().success());
    assert_eq!(runs("shop"), 5);
    for entry in std::fs::read_dir(repository.cache.path().join("builds")).unwrap() {
        std::fs::File::options().write(true).open(entry.unwrap().path()).unwrap().set_len(70).unwrap();
    }
    assert_eq!([runs("shop"), runs("shop")], [6, 6]);
}

#[test]
#[ignore = "needs kubectl"]
fn the_check_fails_where_flux_fails() {
    let (repository, variables) = (Repository::new(&[]), "  postBuild: {substitute: {A: b}}");
    let secret = object("v1", "Secret", "s", &format!("stringData: {{a: '{ENCRYPTED}'}}\nsops: {{mac: a}}"));
    let homeless = settings("").replace(", namespace: a", "");
    let unset = |version| {
        settings("a: '${B}'")
            + &object(
                "fluxcd.controlplane.io/v1",
                "FluxInstance",
                "flux",
                &format!("spec: {{distribution: {{version: {version}}}}}"),
            )
    };
    for (spec, file, expected) in [
        (
            variables,
            &settings("a: '${hosts[@]}'"),
            &["a.yaml:5: error: ConfigMap settings: Flux cannot substitute ${hosts[@]}: missing closing brace"][..],
        ),
        (variables, &settings("a: '$${hosts[@]}'"), &[]),
        (variables, &unset("2.x"), &["warning: ConfigMap settings: variable not set: B"]),
        (variables, &unset("2.9.x"), &["error: ConfigMap settings: variable not set: B"]),
        (variables, &unset("2.8.1"), &[]),
        ("  postBuild: {substitute: {a-b: c}}", &settings(""), &["'a-b' var name is invalid"]),
        ("", &homeless, &["error: ConfigMap settings: namespace not specified"]),
        ("  targetNamespace: a", &homeless, &[]),
        ("", &secret, &["error: Secret s: the Secret is SOPS encrypted"]),
        ("  decryption: {provider: sops}", &secret, &[]),
        ("  dependsOn: [{name: apps}]", &settings(""), &["form a cycle"]),
        ("  suspend: true", &homeless, &[]),
        (
            "  postBuild: {substituteFrom: [{kind: ConfigMap, name: setings}]}",
            &settings(""),
            &["did you mean settings?"],
        ),
        ("  dependsOn: [{name: gone}]", &settings(""), &["error: Kustomization apps: spec.dependsOn[0]"]),
    ] {
        repository.write("cluster/apps.yaml", &flux("apps", "./apps", spec));
        repository.write("apps/a.yaml", file);
        repository.reports(".", expected);
    }
    repository.write("cluster/apps.yaml", &flux("apps", "./apps", ""));
    repository.write("apps/old/values.yaml", "replicas: 1");
    repository.reports(".", &["values.yaml: error: failed to decode"]);
    repository.write("apps/old/a.yaml", &settings(""));
    repository.write(".sourceignore", "old/\n");
    repository.reports(".", &[]);
    repository.write("apps/kustomization.yaml", "resources: [old/a.yaml]");
    repository.reports(".", &["leaves it out of the source"]);
}

#[test]
#[ignore = "needs kubectl"]
fn the_patches_of_a_parent_count_also_outside_the_checked_paths() {
    let patches = "patches: [{target: {kind: Kustomization}, patch: '[{\"op\": \"add\", \"path\": \"/spec/decryption\", \"value\": {}}]'}]";
    let secret = object("v1", "Secret", "s", "sops: {mac: a}");
    let repository = Repository::new(&[
        (".git/HEAD", ""),
        ("cluster/kustomization.yaml", &format!("resources: [sync.yaml, secret.yaml]\n{patches}")),
        (
            "cluster/sync.yaml",
            &format!(
                "{}---\n{}",
                flux("flux-system", "cluster", ""),
                flux("apps", "apps/all", &format!("  {patches}"))
            ),
        ),
        ("cluster/secret.yaml", &secret),
        ("apps/all/web.yaml", &flux("web", "apps/web", "  dependsOn: [{name: apps}]")),
        ("apps/web/secret.yaml", &secret),
    ]);
    repository.reports(".", &[]);
    repository.reports("apps", &[]);
}

#[test]
fn a_missing_path_is_an_error_only_in_this_repository() {
    let source = |name, url, path| argo(name, &format!("source: {{repoURL: '{url}', path: {path}}}"));
    let known = source("a", "https://git.example/own.git", "deploy/web")
        + &source("b", "https://git.example/other", "manifests");
    let repository = Repository::isolated(&[("deploy/web/a.yaml", &settings("")), ("apps.yaml", &known)]);
    assert!(repository.reports(".", &[]).contains("not checked: 1 path not found in this repository"));
    repository.write("typo.yaml", &source("c", "git@git.example:own", "deploy/wbe"));
    repository
        .reports(".", &["error: Application c: the path \"deploy/wbe\" does not exist; did you mean deploy/web?"]);
}

#[test]
fn services_are_validated_for_the_given_network() {
    let spec = "spec: {type: NodePort, ports: [{port: 80, nodePort: 80}], ipFamilies: [IPv6], clusterIP: 'fd12::a'}";
    let repository = Repository::isolated(&[("a.yaml", &object("v1", "Service", "web", spec))]);
    repository.reports("--service-node-port-range 1-100 --kubernetes-version 1.33,1.34 .", &[]);
    repository.reports("--service-cluster-ip-range 10.0.0.0/16 .", &["not configured on this cluster"]);
}

#[test]
#[ignore = "needs kubectl"]
fn helmfiles_and_unused_parts_of_overlays_are_no_errors() {
    let repository = Repository::new(&super::BASE);
    repository.write("overlay/kustomization.yaml", "resources: [../base]\nbuildMetadata: [managedByLabel]");
    repository.write("root.jsonnet", "{}");
    repository.write("overlay/more/controller.yaml", &object("apps/v1", "Deployment", "web", "spec: {replicas: 2}"));
    repository.write("extra/kustomization.yaml", "{kind: Component, metadata: {name: a}, namePrefix: a}");
    repository.write("helmfile.yaml", "releases:\n- apiVersion: v1\n  {{- range $key, $value := .a }}\n");
    assert!(repository.reports(".", &[]).contains("2 inputs of a plugin or another tool"));
    repository.write("skeleton/kustomization.yaml", "kind: Kustomization\nnamespace: {{ .name }}-system");
    repository.reports(".", &["warning: not checked: a template"]);
}

#[test]
#[ignore = "needs kubectl"]
fn a_flux_cluster_can_have_another_version_and_other_gates() {
    let spec =
        "spec: {minReplicas: 0, maxReplicas: 1, scaleTargetRef: {apiVersion: apps/v1, kind: Deployment, name: a},
  metrics: [{type: External, external: {metric: {name: a}, target: {type: Value, value: 1}}}]}";
    let repository = Repository::new(&[
        ("apps.yaml", &flux("apps", "apps", "")),
        ("apps/a.yaml", &object("autoscaling/v2", "HorizontalPodAutoscaler", "a", spec)),
        ("apps/b.yaml", &object("admissionregistration.k8s.io/v1beta1", "MutatingAdmissionPolicy", "a", "")),
    ]);
    repository.reports(".", &["warning: HorizontalPodAutoscaler a: spec.minReplicas"]);
    repository.reports("--feature-gates HPAScaleToZero=false .", &["error: HorizontalPodAutoscaler a"]);
    repository.reports("--feature-gates HPAScaleToZero=true --kubernetes-version 1.33 .", &["no matches for kind"]);
}

#[test]
#[ignore = "needs helm"]
fn values_and_charts_that_the_checkout_lacks_cause_no_errors() {
    let repository = Repository::new(&SHOP);
    repository.write(".git/config", "url = https://git.example/fork/fleet");
    repository.write("shop/sops.yaml", &format!("{{name: '{ENCRYPTED}', sops: {{mac: a}}}}"));
    repository.write("shop/crypt.yaml", "\0GITCRYPT\0");
    repository.write("shop/templates/mode.yaml", "{{ if .Values.mode }}{{ fail \"unsupported\" }}{{ end }}");
    for (source, note) in [
        ("repoURL: 'https://git.example/a/other'", "no Git remote"),
        ("targetRevision: v1.0.0", "is pinned"),
        ("helm: {valueFiles: [sops.yaml]}", "encrypted"),
        ("helm: {valueFiles: [crypt.yaml]}", "encrypted"),
        ("helm: {valuesObject: {mode: '${MODE}'}}", "helm failed without the values"),
    ] {
        repository.write("app.yaml", &argo("web", &format!("source: {{path: shop, {source}}}")));
        assert!(repository.reports(".", &[]).contains(note), "{source}");
    }
    repository.write("app.yaml", &argo("web", "source: {path: shop, repoURL: 'https://git.example/a/fleet'}"));
    repository.write("shop/.argocd-source-web.yaml", "helm: {fileParameters: [{name: name, path: name.txt}]}");
    repository.write("shop/name.txt", "OVERRIDE");
    repository.reports(".", &["ConfigMap OVERRIDE"]);
}

#[test]
fn a_failed_pull_names_its_proxy_without_the_credentials() {
    let repository = Repository::isolated(&[("bin/helm", "#!/bin/sh\necho \"Error: $FAILURE\" >&2\nexit 1\n")]);
    let elsewhere = r#"Get "https://cdn.invalid/shop.tgz": Forbidden"#;
    for (url, failure, expected) in [
        ("https://charts.invalid", "Forbidden", Some(("127.0.0.1:1", "charts.invalid"))),
        ("http://charts.invalid", "403 Forbidden", Some(("127.0.0.1:2", "charts.invalid"))),
        ("oci://charts.invalid", "Forbidden", Some(("127.0.0.1:1", "charts.invalid"))),
        ("https://direct.invalid", elsewhere, Some(("127.0.0.1:1", "cdn.invalid"))),
        ("https://direct.invalid", "403 Forbidden", None),
    ] {
        let source = format!("source: {{repoURL: '{url}', chart: shop, targetRevision: 1.0.0}}");
        repository.write("apps/web.yaml", &argo("web", &source));
        let mut command = repository.command(PROGRAM);
        command.args(["charts", "pull", "apps"]).env("FAILURE", failure).env("NO_PROXY", "direct.invalid");
        command.env("HTTPS_PROXY", "http://reader:secret@127.0.0.1:1").env("HTTP_PROXY", "reader:secret@127.0.0.1:2");
        let errors = expect(&mut command, 1, &[]);
        let hint = expected.map_or(String::new(), |(proxy, host)| {
            format!("; the request used the proxy {proxy}; to connect directly, add {host} to NO_PROXY")
        });
        assert!(errors.contains(&format!(": {failure}{hint}\n")), "{url}: {errors}");
        assert!(!errors.contains("reader") && !errors.contains("secret"), "{url}: {errors}");
    }
}

#[test]
fn an_exclusion_warns_that_its_dot_is_ignored() {
    let repository = Repository::new(&[("clusters/test/a.yaml", "[")]);
    repository.write("a.yaml", "{apiVersion: v1, kind: ConfigMap, metadata: {name: a}}");
    for (text, warns) in [("./test", true), ("test/", false), ("clusters/[^p]*", false)] {
        let output = repository.reports(&format!(". --exclude {text}"), &[]);
        assert_eq!(output.contains("at every depth"), warns, "{output}");
    }
}

#[test]
fn a_post_renderer_has_a_time_limit() {
    let helm = format!("#!/bin/sh\necho '{}'", settings(""));
    let repository = Repository::isolated(&[CHART, MAP_TEMPLATE]);
    for (name, script) in [("helm", helm.as_str()), ("kustomize", "#!/bin/sh\nexec /bin/sleep 600\n")] {
        // A script that this process has written could still be open in a child of another test.
        repository.write("script", script);
        let mut install = repository.command("/usr/bin/install");
        assert!(install.args(["-D", "script", &format!("bin/{name}")]).status().unwrap().success());
    }
    // Unknown values can explain a failure, but not a timeout.
    for values in ["", "valuesFrom: [{kind: Secret, name: absent}]"] {
        let spec = format!("spec: {{{LOCAL}, postRenderers: [{{kustomize: {{images: []}}}}], {values}}}");
        repository.write("release.yaml", &object("helm.toolkit.fluxcd.io/v2", "HelmRelease", "shop", &spec));
        let arguments = ["check", "--no-build-cache", "--build-timeout", "3", "."];
        let output = repository.command(PROGRAM).args(arguments).output().unwrap();
        let text = String::from_utf8(output.stdout).unwrap();
        assert!(text.contains("the post-renderer failed: it did not finish in 3 s"), "{text}");
        assert_eq!(output.status.code(), Some(2), "{text}");
    }
}
