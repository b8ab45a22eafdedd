//! Files that an unknown part may read, although a known build reads them too.

use super::*;

const REMOTES: (&str, &str) = (".git/config", "[remote \"origin\"]\nurl = https://git.example/fleet.git\n");
const VALUES: &str = "{persistent: false, claim: data, image: 'web:1'}";
const MAY_READ: &str = "may read it, and delete";

fn application(name: &str, source: &str) -> String {
    let named = APPLICATION.replace("name: shop", &format!("name: {name}"));
    named.replace("repoURL: git, path: apps", &format!("repoURL: 'https://git.example/fleet.git', {source}"))
}

fn optional_claim() -> String {
    let claim = CLAIM.replace("name: data", "name: '{{ .Values.claim }}'");
    format!(
        "{{{{- if .Values.persistent }}}}\n{claim}{{{{- end }}}}\n---\n{CONFIG_MAP}data: {{a: '{{{{ .Values.image }}}}'}}\n"
    )
}

/// Reviews new defaults for a chart that an Application deploys with its own, beside another object.
fn review_chart(template: &str, other: &str, values: &str) -> String {
    let known = application("dev", "path: chart");
    let chart = [CHART, (TEMPLATE, template), ("chart/values.yaml", VALUES)];
    let files = [REMOTES, ("argo/dev.yaml", &known), ("argo/other.yaml", other), ("prod/a.txt", "")];
    review(&[&chart[..], &files].concat(), &[("chart/values.yaml", values)])
}

fn remote_chart(source: &str) -> String {
    REMOTE.replace("chart: db,", &format!("chart: db, helm: {{valuesObject: {{source: {source}}}}},"))
}

/// Returns an ApplicationSet whose paths come from another repository.
fn set_for(url: &str, settings: &str) -> String {
    let generator = "{git: {repoURL: 'https://git.example/other.git', revision: HEAD, files: [{path: '*/app.json'}]}}";
    let source = format!("repoURL: '{url}', path: '{{{{path}}}}'");
    application_set(generator)
        .replace("repoURL: git, path: apps", &source)
        .replace("{generators", &format!("{{{settings} generators"))
}

fn custom(spec: &str) -> String {
    format!("{{apiVersion: example.com/v1, kind: Bundle, metadata: {{name: prod}}, spec: {spec}}}")
}

#[test]
#[ignore = "needs helm"]
fn a_reader_needs_a_proof_that_it_is_confined() {
    let renamed = "{persistent: false, claim: store, image: 'web:2'}";
    for (other, is_unknown) in [
        (application("prod", "path: prod, plugin: {name: helmfile}"), true),
        (remote_chart("{repoURL: 'https://git.example/fleet.git'}"), true),
        (remote_chart("{kind: GitRepository, name: flux-system}"), true),
        (remote_chart("{kind: GitRepository, version: v1}"), false),
        (remote_chart("{repoURL: 'https://git.example/other.git'}"), false),
        (custom("{repo: 'https://git.example/fleet.git', paths: [prod]}"), true),
        (custom("{repo: 'https://git.example/other.git', paths: [prod]}"), false),
        (custom("{charts: [{url: 'gitrepository://flux-system/flux-system/chart'}]}"), true),
        (custom("{object: {source: {repoURL: 'git@git.example:fleet.git', path: chart}}}"), true),
        (custom("{chart: db, repo: 'https://charts.example'}"), false),
        (set_for("https://git.example/other.git", ""), false),
        (set_for("https://git.example/other.git", "goTemplate: true, templatePatch: '{{ toYaml .patch }}',"), true),
        (set_for("https://git.example/fleet.git", ""), true),
        (set_for("{{url}}", ""), true),
    ] {
        let report = review_chart(&optional_claim(), &other, renamed);
        assert_eq!(severities(&report, "not compared") == ["warning"], is_unknown, "{other}: {report}");
    }
}

#[test]
#[ignore = "needs helm"]
fn only_the_content_of_an_edit_can_prove_it_harmless_for_a_chart() {
    let plugin = application("prod", "path: prod, plugin: {name: helmfile}");
    let renamed = VALUES.replace("data", "store");
    for (template, values, is_unknown) in [
        (optional_claim(), VALUES.replace("web:1", "web:2"), false),
        (CONFIG_MAP.to_owned(), renamed.clone(), true),
        (format!("{CONFIG_MAP}---\n{{{{ with .Values.extra }}}}\n{{{{ toYaml . }}}}\n{{{{ end }}}}"), renamed, true),
    ] {
        expect(&review_chart(&template, &plugin, &values), MAY_READ, is_unknown);
    }
}

#[test]
#[ignore = "needs kubectl"]
fn a_known_build_cannot_vouch_for_a_claim_that_it_hides_or_keeps() {
    let known = application("dev", "path: dev");
    let plugin = application("prod", "path: prod, plugin: {name: sops}");
    let deletion =
        "patches: [{patch: '{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: data}, $patch: delete}'}]";
    let [plain, hiding] = ["", deletion].map(|patches| format!("resources: [../base]\n{patches}"));
    let [renamed, bumped] =
        [CLAIM.replace("name: data", "name: store"), DEPLOYMENT.replace("image: web", "image: next")];
    let base = |fields: &'static str| ("base/kustomization.yaml", fields);
    let moved = [base("resources: [web.yaml]"), ("dev/kustomization.yaml", "resources: [../base, ../base/claim.yaml]")];
    let cases: [(&str, &Files, bool); 6] = [
        (&hiding, &[("base/web.yaml", &bumped)], false),
        (&hiding, &[base("{resources: [web.yaml, claim.yaml], images: [{name: web, newTag: b}]}")], false),
        (&hiding, &[base("{resources: [web.yaml, claim.yaml], commonAnnotations: {a: b}}")], true),
        (&plain, &[base("{resources: [web.yaml, claim.yaml], commonAnnotations: {a: b}}")], false),
        (
            &hiding,
            &[("base/claim.yaml", &renamed), ("dev/kustomization.yaml", &hiding.replace("data}", "store}"))],
            true,
        ),
        (&plain, &moved, true),
    ];
    for (overlay, edits, is_unknown) in cases {
        let files = [
            REMOTES,
            ("argo/dev.yaml", &known),
            ("argo/prod.yaml", &plugin),
            ("prod/a.txt", ""),
            ("dev/kustomization.yaml", overlay),
            base("resources: [web.yaml, claim.yaml]"),
            ("base/web.yaml", DEPLOYMENT),
            ("base/claim.yaml", CLAIM),
        ];
        let report = review(&files, edits);
        assert_eq!(report.contains(MAY_READ), is_unknown, "{edits:?}: {report}");
    }
}

#[test]
#[ignore = "needs kubectl"]
fn a_patch_that_moves_to_the_known_overlay_leaves_the_others() {
    let [known, plugin] = [application("dev", "path: dev"), application("prod", "path: prod, plugin: {name: sops}")];
    let patch = r#"patches: [{target: {name: data}, patch: '[{"op": "replace", "path": "/metadata/name", "value": "store"}]'}]"#;
    let [base, overlay] = ["resources: [claim.yaml]", "resources: [../base]"];
    let [patched_base, patched_overlay] = [base, overlay].map(|it| format!("{it}\n{patch}"));
    let files = [
        REMOTES,
        ("argo/dev.yaml", &known),
        ("argo/prod.yaml", &plugin),
        ("prod/a.txt", ""),
        ("dev/kustomization.yaml", overlay),
        ("base/kustomization.yaml", &patched_base),
        ("base/claim.yaml", CLAIM),
    ];
    let edits = [("base/kustomization.yaml", base), ("dev/kustomization.yaml", &patched_overlay)];
    expect(&review(&files, &edits), MAY_READ, true);
}

#[test]
#[ignore = "needs helm"]
fn a_script_may_install_a_chart_with_other_values() {
    let known = application("dev", "path: chart");
    let template = optional_claim();
    let terraform = "resource \"helm_release\" \"prod\" {\n  chart = \"${path.module}/../chart\"\n}";
    for (script, is_unknown) in [
        (("infra/main.tf", terraform), true),
        (("infra/main.tf", &terraform.replace("chart", "other")), false),
        (("bin/deploy.sh", "helm upgrade --install shop $ROOT/chart -f prod.yaml"), true),
        ((".github/workflows/a.yaml", "jobs: {a: {steps: [{run: helm upgrade shop ./chart --wait}]}}"), true),
        (("a.sh", "cd x; helm -n prod secrets \\\n upgrade shop chart"), true),
        (("skaffold.yaml", "manifests: {helm: {releases: [{chartPath: chart, name: a}]}}"), true),
        (("Jenkinsfile", "sh '$(HELM) template shop ./chart | kubectl apply -f -'"), true),
        (("a.sh", "helm install argo argo/argo-cd\nkubectl create namespace chart"), false),
        (("notes.yaml", "# helm install shop ./chart\na: b"), false),
        (("Makefile", "lint:\n\thelm lint chart"), false),
    ] {
        let files =
            [REMOTES, ("argo/dev.yaml", &known), script, CHART, (TEMPLATE, &template), ("chart/values.yaml", VALUES)];
        let report = review(&files, &[("chart/values.yaml", &VALUES.replace("data", "store"))]);
        let is_reported = severities(&report, "deployed values are unknown").contains(&"warning".to_owned());
        assert_eq!(is_reported, is_unknown, "{script:?}: {report}");
    }
}

#[test]
#[ignore = "needs helm"]
fn a_file_that_no_release_reads_may_have_the_values_of_a_chart() {
    let [template, known] = [optional_claim(), application("dev", "path: chart")];
    let generator = format!("{{{{ if .Values.persistent }}}}\n{APPLICATION}{{{{ end }}}}");
    let subchart = [
        ("chart/charts/db/Chart.yaml", "{apiVersion: v2, name: db, version: 1.0.0}"),
        ("chart/charts/db/templates/a.yaml", &template),
    ];
    let script = ("deploy.sh", "helm upgrade shop chart -f env/prod.yaml");
    let database =
        "{{ if .Values.persistent }}\napiVersion: example.com/v1\nkind: Database\nmetadata: {name: a}\n{{ end }}";
    let cases: [(&Files, &str, &str, bool); 10] = [
        (&[(TEMPLATE, database), ("argo.yaml", &known), script], "env/prod.yaml", "persistent: V", true),
        (&[(TEMPLATE, &template), ("argo.yaml", &known)], "a.sh", "helm upgrade a chart --set persistent=V", true),
        (&[(TEMPLATE, &generator)], "env/prod.yaml", "persistent: V", true),
        (&[(TEMPLATE, &template)], "chart/env/prod.yaml", "persistent: V", true),
        (&[(TEMPLATE, &template), ("argo.yaml", &known)], "chart/env/prod.yaml", "persistent: V", true),
        (&[(TEMPLATE, &template), ("argo.yaml", &known)], "chart/ci/prod.yaml", "persistent: V", false),
        (&[(TEMPLATE, &template), ("argo.yaml", &known)], "env/prod.yaml", "persistent: V", true),
        (&[(TEMPLATE, &template), ("argo.yaml", &known)], "env/prod.yaml", "{persistent: V, a: 1, b: 1}", false),
        (&[(TEMPLATE, &template), ("argo.yaml", &known), script], "env/prod.yaml", "{persistent: V, a: 1, b: 1}", true),
        (&subchart, "env/prod.yaml", "db: {persistent: V}", true),
    ];
    for (more, file, values, is_unknown) in cases {
        let [old, new] = ["true", "false"].map(|value| values.replace('V', value));
        let files = [&[REMOTES, CHART, ("chart/values.yaml", VALUES), (file, &old)], more].concat();
        let report = review(&files, &[(file, &new)]);
        assert_eq!(
            severities(&report, "not compared").contains(&"warning".to_owned()),
            is_unknown,
            "{more:?}: {report}"
        );
    }
}

#[test]
#[ignore = "needs helm"]
fn a_new_default_may_affect_a_release_whose_values_lie_outside_the_chart() {
    let known = application("dev", "path: chart, helm: {values: 'persistent: true'}");
    let defaults = |persistent: bool| format!("{{persistent: {persistent}, replicas: 1}}");
    for (other, is_unknown) in [("replicas: 3", true), ("theme: dark", false)] {
        let (template, values) = (optional_claim(), defaults(true));
        let files = [
            REMOTES,
            CHART,
            (TEMPLATE, &template),
            ("chart/values.yaml", &values),
            ("argo.yaml", &known),
            ("env/prod.yaml", other),
        ];
        let report = review(&files, &[("chart/values.yaml", &defaults(false))]);
        assert_eq!(
            severities(&report, "deployed values are unknown").contains(&"warning".to_owned()),
            is_unknown,
            "{report}"
        );
    }
}

#[test]
fn the_settings_of_a_fleet_bundle_are_not_compared() {
    let files = [("shop/fleet.yaml", "defaultNamespace: shop"), ("shop/a.yaml", CLAIM), ("shop/b.yaml", CONFIG_MAP)];
    for (edit, is_unknown) in
        [(("shop/fleet.yaml", "defaultNamespace: store"), true), (("shop/c.yaml", DEPLOYMENT), false)]
    {
        let report = review(&files, &[edit]);
        assert_eq!(severities(&report, "not compared").contains(&"warning".to_owned()), is_unknown, "{report}");
    }
}

#[test]
fn an_assignment_in_a_rejected_name_is_masked() {
    let invalid = DEPLOYMENT.replace("image: web", "image: web, env: [{name: DB_PASSWORD=swordfish}]");
    let report = review(&[("a.yaml", DEPLOYMENT)], &[("a.yaml", &invalid)]);
    expect(&report, "DB_PASSWORD=(masked)", true);
    expect(&report, "swordfish", false);
}

#[test]
#[ignore = "needs kubectl"]
fn a_suspended_kustomization_does_not_hide_a_missing_namespace() {
    let flux = FLUX.replace("targetNamespace: shop", "suspend: true");
    let placed = CONFIG_MAP.replace("settings", "settings, namespace: shop");
    let report = review(&[("flux.yaml", &flux), ("apps/a.yaml", &placed)], &[("apps/a.yaml", CONFIG_MAP)]);
    assert_eq!(severities(&report, "namespace not specified"), ["warning"], "{report}");
}

#[test]
fn a_program_depends_on_the_manifests_that_it_imports() {
    let [known, program] = [application("dev", "path: dev"), application("prod", "path: prod")];
    let files = [
        ("argo/dev.yaml", &*known),
        ("argo/prod.yaml", &program),
        ("dev/a.yaml", CONFIG_MAP),
        ("prod/main.jsonnet", "std.parseYaml(importstr '../dev/a.yaml')"),
    ];
    let report = review(&files, &[("dev/a.yaml", &format!("{CONFIG_MAP}data: {{claim: store}}"))]);
    assert!(severities(&report, "not compared").contains(&"warning".to_owned()), "{report}");
}

#[test]
#[ignore = "needs helm"]
fn an_application_without_its_template_patch_is_approximate() {
    let patch =
        "goTemplate: true, templatePatch: '{{ if eq .metadata.labels.env \"prod\" }}spec: {}{{ end }}', generators:";
    for generator in ["{clusters: {}}", "{plugin: {configMapRef: {name: tenants}}}"] {
        let set = application_set(generator).replace("{{name}}", "{{.name}}").replace("generators:", patch);
        let set = set.replace("path: apps", "path: chart, helm: {valuesObject: {size: 1}}");
        let template = optional_claim();
        let files = [("set.yaml", &*set), CHART, (TEMPLATE, &template), ("chart/values.yaml", VALUES)];
        let edits =
            [("chart/values.yaml", VALUES.replace("data", "store")), ("set.yaml", set.replace("size: 1", "size: 2"))];
        for (file, text) in &edits {
            let report = review(&files, &[(file, text)]);
            assert_eq!(
                severities(&report, "template cannot be evaluated"),
                ["warning"],
                "{generator} {file}: {report}"
            );
        }
    }
}

#[test]
#[ignore = "needs kubectl"]
fn an_unknown_component_can_be_any_directory() {
    for ignores in [false, true] {
        let options = format!("path: ./base\n  components: ['../parts/${{V}}']\n  ignoreMissingComponents: {ignores}");
        let child = FLUX.replace("name: apps", "name: db").replace("path: ./apps", &options);
        let component = "{apiVersion: kustomize.config.k8s.io/v1alpha1, kind: Component, resources: [a.yaml]}";
        let parts = [
            ("base/a.yaml", DEPLOYMENT),
            ("parts/disk/kustomization.yaml", component),
            ("parts/disk/a.yaml", CONFIG_MAP),
        ];
        let files = [&with_variables(&child)[..], &parts].concat();
        let report = review(&files, &[("parts/disk/a.yaml", &CONFIG_MAP.replace("settings", "other"))]);
        assert_eq!(severities(&report, MAY_READ), ["warning"], "{report}");
        expect(&super::partial::check(&files), "\"severity\":\"error\"", false);
    }
}

#[test]
fn an_edit_of_a_templated_destination_is_unknown() {
    for key in ["name", "server"] {
        let [old, new] = ["primary", "standby"].map(|label| {
            let destination = format!("destination: {{{key}: '{{{{metadata.labels.{label}}}}}'");
            application_set("{clusters: {}}").replace("destination: {name: '{{name}}'", &destination)
        });
        let report = review(&[("set.yaml", &old), ("apps/a.yaml", CLAIM)], &[("set.yaml", &new)]);
        assert_eq!(severities(&report, "a destination that depends on the cluster"), ["warning"], "{report}");
    }
}

#[test]
fn a_label_may_name_another_cluster_than_the_selected_one() {
    let old = application_set("{clusters: {}}");
    let new = old.replace("destination: {name: '{{name}}'", "destination: {server: '{{metadata.labels.other}}'");
    let report = review(&[("set.yaml", &old), ("apps/a.yaml", CLAIM)], &[("set.yaml", &new)]);
    assert_eq!(severities(&report, "a destination that depends on the cluster"), ["warning"], "{report}");
}

#[test]
fn a_fixed_cluster_may_be_another_than_the_selected_one() {
    let old = application_set("{clusters: {}}")
        .replace("destination: {name: '{{name}}'", "destination: {server: '{{server}}'");
    let new = old.replace("destination: {server: '{{server}}'", "destination: {name: other");
    let report = review(&[("set.yaml", &old), ("apps/a.yaml", CLAIM)], &[("set.yaml", &new)]);
    assert_eq!(severities(&report, "a destination that depends on the cluster"), ["warning"], "{report}");
}

#[test]
fn a_template_error_does_not_quote_a_password() {
    let set = application_set("{list: {elements: [{name: a}]}}").replace("{{name}}", "{{.name}}");
    let set = set.replace("generators:", "goTemplate: true, goTemplateOptions: [missingkey=error], generators:");
    for setting in [
        "helm: {valuesObject: {login: '{{hunter2hunter2}}'}}",
        "helm: {valuesObject: {password: 'a{{.hunter2hunter2}}b'}}",
        "plugin: {env: [{name: DB_PASSWORD, value: 'a{{hunter2hunter2}}b'}]}",
        "kustomize: {patches: [{patch: '{kind: Secret, stringData: {password: \"{{hunter2hunter2}}\"}}'}]}",
    ] {
        let set = set.replace("path: apps", &format!("path: apps, {setting}"));
        let report = super::partial::check(&[("set.yaml", &set), ("apps/a.yaml", CLAIM)]);
        expect(&report, "failed to generate Applications", true);
        expect(&report, "hunter2", false);
    }
}

#[test]
#[ignore = "needs helm"]
fn a_stateless_chart_cannot_vouch_for_a_values_file() {
    let known = application("dev", "path: chart, helm: {valueFiles: [../env/prod.yaml]}");
    let plugin = application("prod", "path: prod, plugin: {name: helmfile}");
    let deployers = [REMOTES, ("argo/dev.yaml", &known), ("argo/prod.yaml", &plugin), ("prod/a.txt", "")];
    let files = [&deployers[..], &[CHART, (TEMPLATE, CONFIG_MAP), ("env/prod.yaml", VALUES)]].concat();
    for (values, is_unknown) in [(VALUES.replace("data", "store"), true), (VALUES.replace("web:1", "web:2"), false)] {
        expect(&review(&files, &[("env/prod.yaml", &values)]), MAY_READ, is_unknown);
    }
}

#[test]
#[ignore = "needs kubectl"]
fn a_listed_update_vouches_only_for_its_own_fields() {
    let known = application("dev", "path: dev");
    let remote = application("prod", "path: prod");
    let resource =
        |spec: &str| format!("{{apiVersion: example.com/v1, kind: Db, metadata: {{name: a}}, spec: {spec}}}");
    let overlay = format!("{{resources: [../base], patches: [{{patch: '{}'}}]}}", resource("{durable: false}"));
    let old = resource("{durable: true, image: a}");
    for url in ["https://github.com/acme/fleet//base", "github.com/acme/fleet//base?ref=main"] {
        let files = [
            REMOTES,
            ("argo/dev.yaml", &known),
            ("argo/prod.yaml", &remote),
            ("prod/kustomization.yaml", &format!("resources: ['{url}']")),
            ("dev/kustomization.yaml", &overlay),
            ("base/kustomization.yaml", "resources: [db.yaml]"),
            ("base/db.yaml", &old),
        ];
        for (spec, is_unknown) in [("{durable: true, image: b}", false), ("{durable: false, image: b}", true)] {
            expect(&review(&files, &[("base/db.yaml", &resource(spec))]), MAY_READ, is_unknown);
        }
    }
}

#[test]
fn a_controller_may_read_a_file_of_any_format() {
    let [known, controller] =
        [application("dev", "path: dev"), custom("{repo: 'https://git.example/fleet.git', path: prod}")];
    let files =
        [REMOTES, ("argo/dev.yaml", &known), ("dev/a.yaml", &controller), ("prod/main.tf", ""), ("db/main.tf", "a")];
    assert_eq!(severities(&review(&files, &[("db/main.tf", "b")]), MAY_READ), ["warning"]);
}

#[test]
fn a_resource_set_depends_on_the_values_of_its_releases() {
    let release = |name: &str| {
        let spec = format!(
            "{{chartRef: {{kind: OCIRepository, name: db}}, valuesFrom: [{{kind: ConfigMap, name: '{name}'}}]}}"
        );
        format!(
            "{{apiVersion: helm.toolkit.fluxcd.io/v2, kind: HelmRelease, metadata: {{name: db, namespace: shop}}, spec: {spec}}}"
        )
    };
    let values = |text: &str| {
        format!(
            "{{apiVersion: v1, kind: ConfigMap, metadata: {{name: shop-values, namespace: shop}}, data: {{a: {text}}}}}"
        )
    };
    for (spec, is_unknown) in [
        (format!("resources: [{}]", release("<< inputs.tenant >>-values")), true),
        (format!("resources: [{}]", release("<< inputs.tenant >>-settings")), false),
        (format!("resourcesTemplate: \"{}\"", release("shop-values")), true),
        (format!("resourcesTemplate: \"{}\"", release("other")), false),
    ] {
        let set = format!(
            "{{apiVersion: fluxcd.controlplane.io/v1, kind: ResourceSet, metadata: {{name: dbs, namespace: flux-system}}, spec: {{{spec}}}}}"
        );
        let files = [
            ("argo/dev.yaml", &*application("dev", "path: dev")),
            ("dev/set.yaml", &set),
            ("dev/values.yaml", &values("b")),
        ];
        let report = review(&files, &[("dev/values.yaml", &values("c"))]);
        assert_eq!(report.contains("the objects that a controller creates"), is_unknown, "{spec}: {report}");
    }
}

#[test]
#[ignore = "needs helm"]
fn an_unused_values_file_does_not_depend_on_the_others() {
    let known = application("dev", "path: chart, helm: {valueFiles: [values-dev.yaml]}");
    let values = [("chart/values.yaml", VALUES), ("chart/values-dev.yaml", "a: 1"), ("chart/values-prod.yaml", "a: 1")];
    let files = [&[("argo/dev.yaml", &*known), CHART, (TEMPLATE, CONFIG_MAP)], &values[..]].concat();
    for (file, is_unknown) in [("values-dev.yaml", false), ("values-prod.yaml", true), ("values.yaml", true)] {
        let report = review(&files, &[(&format!("chart/{file}"), "a: 2")]);
        assert_eq!(severities(&report, "not compared").contains(&"warning".into()), is_unknown, "{file}: {report}");
    }
}

#[test]
fn a_placeholder_that_cannot_be_decoded_does_not_excuse_an_edit() {
    let secret = "{apiVersion: v1, kind: Secret, metadata: {name: db}, type: Opaque, data: {a: '<path:db#a>'}}";
    let files = [("argo/dev.yaml", &*application("dev", "path: dev")), ("dev/a.yaml", secret)];
    let edited = secret.replace("Opaque", "example.com/other");
    assert_eq!(severities(&review(&files, &[("dev/a.yaml", &edited)]), "illegal base64"), ["warning"]);
    assert_eq!(severities(&review(&files, &[("dev/b.yaml", CONFIG_MAP)]), "illegal base64"), ["note"]);
}

#[test]
fn a_root_may_be_applied_with_the_sync_options_of_its_objects() {
    let options = "annotations: {argocd.argoproj.io/sync-options: 'Force=true,Replace=true'}, name: data";
    let report = review(&[("a.yaml", CLAIM)], &[("a.yaml", &CLAIM.replace("name: data", options))]);
    assert_eq!(severities(&report, "if Argo CD applies it"), ["warning"], "{report}");
}

#[test]
#[ignore = "needs kubectl"]
fn an_unused_component_with_data_may_be_added_from_outside() {
    let component = "{apiVersion: kustomize.config.k8s.io/v1alpha1, kind: Component, resources: [a.yaml]}";
    for (object, name, is_unknown) in [(CLAIM, "name: data", true), (CONFIG_MAP, "name: settings", false)] {
        let files = [("disk/kustomization.yaml", component), ("disk/a.yaml", object)];
        let report = review(&files, &[("disk/a.yaml", &object.replace(name, "name: other"))]);
        assert_eq!(severities(&report, "not compared").contains(&"warning".into()), is_unknown, "{report}");
    }
}

#[test]
fn a_key_that_leaves_the_data_of_a_secret_is_masked() {
    let secret = "apiVersion: v1\nkind: Secret\nmetadata: {name: s}\n";
    let report = review(&[("a.yaml", secret)], &[("a.yaml", &format!("{secret}Xk29fjq0Lm: admin\nstrinData: {{}}"))]);
    expect(&report, "Xk29fjq0Lm", false);
    expect(&report, "strinData", true);
}

#[test]
fn a_source_that_can_no_longer_be_built_is_a_warning_without_pruning() {
    let without_pruning = |source| application("dev", source).replace("prune: true", "prune: false");
    let files = [REMOTES, ("argo/dev.yaml", &*without_pruning("path: dev")), ("dev/a.yaml", CONFIG_MAP)];
    for source in ["path: dev, plugin: {name: render}", "path: dev, targetRevision: v1.0.0"] {
        let report = review(&files, &[("argo/dev.yaml", &without_pruning(source))]);
        assert_eq!(severities(&report, "not compared"), ["warning"], "{source}: {report}");
    }
}

#[test]
fn a_controller_of_add_ons_follows_the_labels_of_a_cluster_and_the_manifests_that_it_has() {
    let cluster =
        "{apiVersion: cluster.x-k8s.io/v1beta1, kind: Cluster, metadata: {name: a, labels: {env: prod, team: a}}}";
    let placement = "{apiVersion: cluster.open-cluster-management.io/v1beta1, kind: Placement, metadata: {name: a},
        spec: {predicates: [{requiredClusterSelector: {labelSelector: {matchLabels: {env: prod}}}}]}}";
    let profile = "{apiVersion: config.projectsveltos.io/v1beta1, kind: ClusterProfile, metadata: {name: a},
        spec: {policyRefs: [{kind: ConfigMap, name: settings, namespace: default}]}}";
    let manifests = format!("{CONFIG_MAP}data: {{a.yaml: '{}'}}", embedded_claim());
    let wrapper = "{apiVersion: kubernetes.crossplane.io/v1alpha2, kind: Object, metadata: {name: a}, spec: {forProvider: {manifest:
        {apiVersion: helm.toolkit.fluxcd.io/v2, kind: HelmRelease, metadata: {name: a}, spec: {chart: {spec: {version: 1.9.0}}}}}}}";
    for (other, edited, [old, new], is_unknown) in [
        (placement, cluster, ["env: prod", "env: test"], true),
        (placement, cluster, ["team: a", "team: b"], false),
        (profile, &manifests, ["name: data", "name: other"], true),
        (CONFIG_MAP, wrapper, ["1.9.0", "2.0.0"], true),
    ] {
        let report = review(&[("a.yaml", other), ("b.yaml", edited)], &[("b.yaml", &edited.replace(old, new))]);
        expect(&report, r#""action":"unknown""#, is_unknown);
    }
}
