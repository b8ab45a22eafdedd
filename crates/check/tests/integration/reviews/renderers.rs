//! Compares the objects of a deployer with those that Argo CD and Flux have rendered.

use super::*;
use object::{Value, json};
use std::collections::BTreeSet;

/// The reasons that a review gives if the result depends on the version or the settings of the deployer.
const UNDECIDED: [&str; 2] = ["not checked with its parameters", "which Flux resolves by its version"];
const ORIGIN: (&str, &str) = (".git/config", "[remote \"origin\"]\nurl = https://git.example/us/fleet\n");

/// Returns a repository whose deployer has no options, and applies the recorded objects of a case as they are.
fn recorded(case: &Value) -> TempDir {
    let Some(objects) = case.get("objects").and_then(Value::as_array) else { return repository(&[]) };
    let mut deployer = case.get("deployer").unwrap().clone();
    for key in ["helm", "kustomize", "directory"] {
        deployer.remove_at(&["spec", "source", key]);
        deployer.remove_at(&["spec", "template", "spec", "source", key]);
    }
    for key in "namePrefix nameSuffix patches components images templatePatch values valuesFrom".split(' ') {
        deployer.remove_at(&["spec", key]);
    }
    let escape = if deployer.at(&["spec", "postBuild"]).is_some() { "$${" } else { "${" };
    let text = Vec::from_iter(objects.iter().map(json::to_string)).join("\n---\n").replace("${", escape);
    let files = match case.str_at(&["files", "inputs.yaml"]) {
        Some(inputs) => vec![
            ("inputs.yaml", inputs),
            ("app/Chart.yaml", case.str_at(&["files", "app/Chart.yaml"]).unwrap()),
            ("app/recorded.txt", &text),
            ("app/templates/a.yaml", r#"{{ .Files.Get "recorded.txt" }}"#),
        ],
        None => vec![("app/recorded.yaml", &*text)],
    };
    repository(&[&files[..], &[("deployer.yaml", &json::to_string(&deployer)), ORIGIN]].concat())
}

/// Reviews the change from the recorded objects of a case to its files, and returns the report if the two disagree.
fn disagreement(case: &Value) -> Option<String> {
    let deployer = json::to_string(case.get("deployer").unwrap());
    let files = case.get("files").unwrap().as_object().unwrap().iter();
    let files = files.map(|(name, text)| (name, text.as_str().unwrap())).chain([("deployer.yaml", &*deployer), ORIGIN]);
    let text = compare(recorded(case).path(), repository(&Vec::from_iter(files)).path());
    let report = json::parse(text.as_bytes()).unwrap();
    let changes = report.get("changes").unwrap().as_array().unwrap();
    let is_expected = |change: &Value| match change.str_at(&["action"]).unwrap() {
        "change" => ["Application", "HelmRelease", "Kustomization"]
            .iter()
            .any(|it| change.str_at(&["object"]).unwrap().starts_with(it)),
        // The deployer may see the new files before its new settings, and give the objects other names for that time.
        "recreate" => change.get("fields").and_then(Value::as_array).unwrap().is_empty(),
        _ => false,
    };
    let has_error = severities(&text, "").contains(&"error".to_owned());
    let agrees = match case.get("destinations").and_then(Value::as_array) {
        _ if UNDECIDED.iter().any(|reason| text.contains(reason)) => !has_error,
        _ if case.get("fails").is_some() => has_error || text.contains("the Application name"),
        _ if has_error => false,
        Some(destinations) => {
            let deployed =
                changes.iter().filter(|change| change.str_at(&["object"]) == Some("ConfigMap/shop/settings"));
            let clusters = BTreeSet::from_iter(deployed.map(|change| change.str_at(&["cluster"])));
            clusters == destinations.iter().map(Value::as_str).collect()
        }
        None => changes.iter().all(is_expected),
    };
    (!agrees).then_some(text)
}

/// `compat/renderers/generate.py` describes the recording. `STANCHION_RENDERER_CASES` names another one.
#[test]
#[ignore = "needs helm"]
fn objects_and_failures_equal_those_of_argo_cd_and_flux() {
    let sample = concat!(env!("CARGO_MANIFEST_DIR"), "/../../compat/renderers/recorded.jsonl");
    let text = std::fs::read_to_string(std::env::var("STANCHION_RENDERER_CASES").unwrap_or(sample.into())).unwrap();
    let cases = Vec::from_iter(text.lines().map(|line| json::parse(line.as_bytes()).unwrap()));
    assert!(!cases.is_empty());
    let reports = (1..).zip(&cases).filter_map(|(line, case)| Some(format!("line {line}: {}", disagreement(case)?)));
    let reports = Vec::from_iter(reports);
    assert!(reports.is_empty(), "{}", reports.join("\n"));
}

/// Returns whether a review of some edits reports a loss of data, and whether it has an unknown change.
fn outcome(files: &Files, edits: &Files) -> (bool, bool) {
    let report = review(files, edits);
    (report.contains(r#""losesData":true"#), report.contains(r#""action":"unknown""#))
}

#[test]
#[ignore = "needs helm"]
fn an_override_file_has_the_full_name_of_its_application() {
    let template = format!("{{{{ if not .Values.off }}}}\n{CLAIM}{{{{ end }}}}");
    let application = APPLICATION.replace("path: apps", "path: chart");
    let of_team = application.replace("namespace: argocd", "namespace: team");
    let set = application_set("{clusters: {}}")
        .replace("path: apps", "path: chart")
        .replace("name: '{{name}}'},", "name: 'shop-{{name}}'},");
    for (deployer, name, expected) in [
        (&application, "shop", (true, false)),
        (&application, "argocd_shop", (false, false)),
        (&of_team, "team_shop", (true, false)),
        (&set, "shop-prod", (false, true)),
        (&set, "other", (false, false)),
    ] {
        let file = format!("chart/.argocd-source-{name}.yaml");
        let files = [("app.yaml", &**deployer), CHART, (TEMPLATE, &template), (&file, "{}")];
        assert_eq!(outcome(&files, &[(&file, "helm: {valuesObject: {'off': true}}")]), expected, "{name}");
    }
}

#[test]
#[ignore = "needs helm"]
fn a_chart_that_selects_by_an_unknown_name_or_namespace_cannot_be_compared() {
    let set = application_set("{clusters: {}}").replace("path: apps", "path: chart");
    let in_own_namespace = set.replace("namespace: default", "namespace: '{{name}}'");
    let by = |field: &str| {
        format!("{{{{ $key := .Release.{field} }}}}{{{{ index .Values.claims $key | default \"data\" }}}}")
    };
    let usual =
        "{{ $name := .Chart.Name }}{{ if contains $name .Release.Name }}a{{ else }}b{{ end }}-{{ .Release.Name }}";
    for (set, name, is_unknown) in [
        (&set, &*by("Name"), true),
        (&set, &by("Namespace"), false),
        (&in_own_namespace, &by("Namespace"), true),
        (&in_own_namespace, usual, false),
    ] {
        let template = CLAIM.replace("metadata: {name: data}", &format!("metadata:\n  name: {name}"));
        let files = [("set.yaml", &**set), CHART, (TEMPLATE, &template), ("chart/values.yaml", "claims: {prod: a}")];
        assert_eq!(outcome(&files, &[("chart/values.yaml", "claims: {prod: b}")]), (false, is_unknown), "{name}");
    }
}

#[test]
#[ignore = "needs helm"]
fn a_null_in_the_values_of_a_set_leaves_the_default() {
    let template = format!("{{{{ if .Values.on }}}}\n{CLAIM}{{{{ end }}}}");
    let set = application_set("{list: {elements: [{name: prod}]}}");
    let set = set.replace("path: apps", "path: chart, helm: {valuesObject: {'on': null}}");
    let files = [("set.yaml", &*set), CHART, (TEMPLATE, &template), ("chart/values.yaml", "'on': true")];
    assert_eq!(outcome(&files, &[("chart/values.yaml", "'on': false")]), (true, false));
}

#[test]
#[ignore = "needs helm"]
fn a_literal_value_is_kept_whole_under_a_path_with_an_escape() {
    let reference = r"{kind: ConfigMap, name: settings, valuesKey: a, targetPath: 'b\.c', literal: true}";
    let release = format!("{RELEASE}  valuesFrom: [{reference}]\n");
    let template = format!("{{{{ if eq (index .Values \"b.c\" | toString) `{{x\\,y}}` }}}}\n{CLAIM}{{{{ end }}}}");
    let settings =
        |text: &str| format!("{}data: {{a: '{text}'}}", CONFIG_MAP.replace("settings", "settings, namespace: shop"));
    let files = [("release.yaml", &*release), CHART, (TEMPLATE, &template), ("a.yaml", &settings(r"{x\,y}"))];
    assert_eq!(outcome(&files, &[("a.yaml", &settings("{x,y}"))]), (true, false));
}

#[test]
#[ignore = "needs kubectl"]
fn server_side_apply_keeps_a_null() {
    let schemas = repository(&[(
        "example.com/widget_v1.json",
        r#"{"type": "object", "properties": {"spec": {"type": "object", "properties": {
            "size": {"type": "integer"}, "tier": {"type": "string", "default": "a"}, "note": {"type": "string", "nullable": true}}}}}"#,
    )]);
    let widget =
        |spec: &str| format!("{{apiVersion: example.com/v1, kind: Widget, metadata: {{name: a}}, spec: {{{spec}}}}}");
    let child =
        |spec: &str| format!("{}  {spec}\n", FLUX.replace("name: apps", "name: child").replace("./apps", "./child"));
    for (deployer, object, is_rejected) in [
        (FLUX, widget("size: null"), true),
        (FLUX, widget("tier: null, note: null"), false),
        (APPLICATION, widget("size: null"), false),
        (FLUX, child("dependsOn:"), true),
        (FLUX, child("force:"), false),
        (APPLICATION, child("dependsOn:"), false),
    ] {
        let files = [("root.yaml", deployer), ("apps/a.yaml", CONFIG_MAP), ("child/a.yaml", DEPLOYMENT)];
        let roots = [repository(&files), repository(&[&files[..], &[("apps/b.yaml", &object)]].concat())];
        let [old, new] = roots.each_ref().map(|root| read_repository(&sources(root.path())));
        let settings = Settings { reviews: true, schemas: vec![schemas.path().to_owned()], ..Settings::default() };
        let report = run(&new, Some(&old), &settings).unwrap().json(&new.coverage);
        assert_eq!(severities(&report, "null").contains(&"error".to_owned()), is_rejected, "{object}: {report}");
    }
}

#[test]
#[ignore = "needs helm"]
fn only_the_directory_crds_keeps_its_objects() {
    let commented = format!("# Source: other/crds/a.yaml\n{CLAIM}");
    for (file, text, is_lost) in [
        ("chart/charts/crds/templates/a.yaml", WIDGETS, true),
        ("chart/charts/crds/crds/a.yaml", WIDGETS, false),
        ("chart/templates/a.yaml", &commented, true),
    ] {
        let dependency = ("chart/charts/crds/Chart.yaml", "{apiVersion: v2, name: crds, version: 1.0.0}");
        let files =
            [("release.yaml", RELEASE), CHART, dependency, ("chart/templates/b.yaml", CONFIG_MAP), (file, text)];
        assert_eq!(outcome(&files, &[(file, "")]).0, is_lost, "{file}");
    }
}

#[test]
#[ignore = "needs helm"]
fn a_source_skips_only_its_own_crds() {
    let sources = "sources: [{repoURL: git, path: chart}, {repoURL: git, path: other, helm: {skipCrds: true}}]";
    let application = APPLICATION.replace("source: {repoURL: git, path: apps}", sources);
    let gadgets = WIDGETS.replace("idget", "adget");
    let files = [
        ("app.yaml", &*application),
        CHART,
        ("other/Chart.yaml", CHART.1),
        ("chart/crds/a.yaml", WIDGETS),
        ("other/crds/a.yaml", &gadgets),
    ];
    assert!(outcome(&files, &[("chart/crds/a.yaml", "")]).0);
    assert!(!outcome(&files, &[("other/crds/a.yaml", "")]).0);
}

#[test]
#[ignore = "needs helm"]
fn data_whose_namespace_depends_on_the_version_of_kustomize_cannot_be_compared() {
    let in_release = CLAIM.replace("name: data", "name: data, namespace: '{{ .Release.Namespace }}'");
    let entry = |fields: &str| format!("helmCharts: [{{name: shop, {fields}}}]");
    let (old, new) = (entry("releaseName: a"), entry("releaseName: b"));
    for (template, outer, base, is_unknown) in [
        (&*in_release, "namespace: shop", "", false),
        (&in_release, "namespace: shop", "namespace: db", true),
        (&in_release, "", "namespace: db", false),
        (CLAIM, "namespace: shop", "", true),
        (CLAIM, "namespace: default", "", false),
        (DEPLOYMENT, "namespace: shop", "", false),
    ] {
        let files = [
            ("app.yaml", APPLICATION),
            ("apps/kustomization.yaml", &format!("resources: [../base]\n{outer}")),
            ("base/kustomization.yaml", &format!("{old}\n{base}")),
            ("base/charts/shop/Chart.yaml", CHART.1),
            ("base/charts/shop/templates/a.yaml", template),
        ];
        let edits = [("base/kustomization.yaml", &*format!("{new}\n{base}"))];
        assert_eq!(outcome(&files, &edits), (false, is_unknown), "{outer}, {base}: {template}");
    }
}

#[test]
#[ignore = "needs helm"]
fn a_copy_of_a_chart_does_not_stand_for_a_pinned_version() {
    let entry = |version| format!("helmCharts: [{{name: shop, repo: 'https://charts.example', version: {version}}}]");
    let files = [
        ("app.yaml", APPLICATION),
        ("apps/kustomization.yaml", &entry("1.0.0")),
        ("apps/charts/shop/Chart.yaml", CHART.1),
        ("apps/charts/shop/templates/a.yaml", CLAIM),
    ];
    assert_eq!(outcome(&files, &[("apps/kustomization.yaml", &entry("2.0.0"))]), (false, true));
}

#[test]
#[ignore = "needs helm"]
fn values_files_replace_the_defaults_of_a_remote_chart() {
    let template = format!("{{{{ if .Values.keep }}}}\n{CLAIM}{{{{ end }}}}");
    let chart = [(TEMPLATE, &*template), ("chart/values.yaml", "keep: true"), ("chart/large.yaml", "size: 2")];
    let cache = cache_with_files(HTTP_CHART, &chart);
    let release = |files: &str| {
        format!(
            "{{apiVersion: source.toolkit.fluxcd.io/v1, kind: HelmRepository, metadata: {{name: a}}, spec: {{url: 'https://charts.example'}}}}
---
{{apiVersion: helm.toolkit.fluxcd.io/v2, kind: HelmRelease, metadata: {{name: shop}}, spec: {{interval: 1h,
 chart: {{spec: {{chart: shop, version: 1.0.0, sourceRef: {{kind: HelmRepository, name: a}}, valuesFiles: [{files}]}}}}}}}}"
        )
    };
    for (files, is_lost) in [("large.yaml", true), ("values.yaml, large.yaml", false)] {
        let roots = ["", files].map(|files| repository(&[("a.yaml", &release(files))]));
        let cached = |root: &TempDir| Sources { cache: Some(cache.path().into()), ..sources(root.path()) };
        expect(&compare_sources(roots.each_ref().map(cached)), "data loss", is_lost);
    }
}

#[test]
#[ignore = "needs helm"]
fn a_copy_outside_the_manifest_does_not_keep_an_object() {
    let namespace = "{apiVersion: v1, kind: Namespace, metadata: {name: other}}";
    let hook = annotated(namespace, "helm.sh/hook: pre-install");
    for (object, copy, is_lost) in [
        (WIDGETS, ("chart/crds/a.yaml", WIDGETS), true),
        (namespace, ("chart/templates/0.yaml", &hook), true),
        (WIDGETS, ("chart/templates/0.yaml", WIDGETS), false),
    ] {
        let files =
            [("release.yaml", RELEASE), CHART, ("chart/templates/b.yaml", CONFIG_MAP), (TEMPLATE, object), copy];
        assert_eq!(outcome(&files, &[(TEMPLATE, "")]).0, is_lost, "{copy:?}");
    }
}

#[test]
#[ignore = "needs helm"]
fn an_object_keeps_its_template_after_a_patch_of_all_annotations() {
    for patch in [
        r#"[{"op": "add", "path": "/metadata/annotations", "value": {"a": "b"}}]"#,
        r#"{"apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition", "metadata": {"name": "a", "annotations": null}}"#,
    ] {
        let patches = format!("[{{target: {{kind: CustomResourceDefinition}}, patch: '{patch}'}}]");
        let release = format!("{RELEASE}  postRenderers: [{{kustomize: {{patches: {patches}}}}}]\n");
        let files = [("release.yaml", &*release), CHART, ("chart/templates/b.yaml", CONFIG_MAP), (TEMPLATE, WIDGETS)];
        assert_eq!(outcome(&files, &[(TEMPLATE, "")]), (true, false), "{patch}");
    }
}
