//! The Applications that the generators, the template and the patch of an ApplicationSet yield.

use super::*;

const FAILS: &str = "failed to generate Applications";
const GO: &str = "goTemplate: true";
const SHOP: &str = "{list: {elements: [{name: shop}]}}";

/// Returns a set that deploys `apps` to one Application for each `name`.
fn set(generators: &str, setting: &str) -> String {
    let set = application_set(generators).replace("spec: {generators", &format!("spec: {{{setting}, generators"));
    let set = set.replace("{, ", "{");
    if setting.contains(GO) { set.replace("{{name}}", "{{.name}}") } else { set }
}

fn pair(kind: &str, first: &str, second: &str) -> String {
    let keys = if kind == "merge" { "mergeKeys: [name], " } else { "" };
    format!("{{{kind}: {{{keys}generators: [{first}, {second}]}}}}")
}

fn elements(elements: &str) -> String {
    format!("{{list: {{elements: [{elements}]}}}}")
}

fn with_selector(generator: &str, labels: &str) -> String {
    generator.replacen('{', &format!("{{selector: {{matchLabels: {{{labels}}}}}, "), 1)
}

fn edit_set(old: &str, new: &str) -> String {
    review(&[("set.yaml", old), ("apps/a.yaml", CLAIM)], &[("set.yaml", new)])
}

fn remove_claim(set: &str) -> String {
    review(&[("set.yaml", set), ("apps/a.yaml", CLAIM)], &[("apps/a.yaml", CONFIG_MAP)])
}

fn add_set(set: &str) -> String {
    let files = [("apps/a.yaml", CLAIM), ("a.json", r#"{"name": "a", "id": 1000000}"#), ("b/b.json", "[1]")];
    review(&files, &[("set.yaml", set)])
}

#[test]
fn a_set_that_argo_cd_cannot_generate_is_an_error() {
    let directories = "{git: {directories: [{path: apps}]}}";
    let files = "{git: {files: [{path: a.json}]}}";
    let matrix = pair("matrix", SHOP, SHOP);
    let two = elements("{name: a, values: {k: a}}, {name: b, values: {k: b}}");
    // Each case has the results without and with Go templates.
    for (generator, expected) in [
        (elements("{name: a, replicas: 2}"), [true, false]),
        (elements("{name: a, values: {on: true}}"), [true, false]),
        (elements("{name: a, values: b}"), [true, false]),
        (elements("{name: a, other: {b: c}}"), [true, false]),
        (elements("{name: a, values: {b: c}}"), [false, false]),
        (elements("a"), [true, true]),
        ("{list: {elementsYaml: '[{name: a, replicas: 2}]'}}".to_owned(), [false, false]),
        ("{list: {elementsYaml: 'name: a'}}".to_owned(), [true, true]),
        (pair("matrix", directories, files), [true, false]),
        (pair("matrix", directories, &files.replace("files", "pathParamPrefix: p, files")), [false, false]),
        (pair("matrix", SHOP, &elements("{name: other}")), [true, false]),
        (pair("matrix", "{clusters: {}}", SHOP), [false, false]),
        (pair("matrix", SHOP, &matrix), [false, false]),
        (pair("matrix", SHOP, &pair("matrix", SHOP, &matrix)), [true, true]),
        (pair("matrix", SHOP, &format!("{SHOP}, {SHOP}")), [true, true]),
        (pair("matrix", SHOP, &SHOP.replacen('{', "{clusters: {}, ", 1)), [true, true]),
        (pair("merge", SHOP, &elements("{name: a}, {name: a}")), [true, true]),
        (pair("merge", &elements("{name: a}, {name: a}"), SHOP), [true, true]),
        (pair("merge", &two, &two), [false, false]),
        (pair("merge", &two, &two).replace("[name]", "[values.k]"), [false, true]),
        (pair("merge", SHOP, SHOP).replace("[name]", "[]"), [true, true]),
        (pair("merge", SHOP, ""), [true, true]),
        ("{git: {revision: main}}".to_owned(), [true, true]),
        (files.replace("a.json", "b/b.json"), [true, true]),
        (files.replace("a.json", "b/b.json").replace("files", "revision: v1.0.0, files"), [false, false]),
        (directories.replace("directories", "files: [{path: b/b.json}], directories"), [false, false]),
        (with_selector(SHOP, "'path[0]': a"), [true, true]),
    ] {
        for (setting, fails) in ["", GO].into_iter().zip(expected) {
            let report = add_set(&set(&generator, setting));
            assert_eq!(severities(&report, FAILS), Vec::from_iter(fails.then_some("error")), "{generator} {setting}");
        }
    }
}

#[test]
fn parameters_have_the_values_that_argo_cd_gives_them() {
    let file = "{git: {files: [{path: a.json}]}}";
    let values = file.replace("files", "values: {a: '{{.name}}'}, files");
    for (generator, setting, name, expected) in [
        (file, "", "{{id}}", "1e+06"),
        (file, GO, "{{.id}}", "1e+06"),
        (file, "", "{{path}}/{{path.basename}}", "./."),
        ("{list: {elementsYaml: '[{name: a, id: 1}]'}}", "", "{{id}}", "{{id}}"),
        (&pair("matrix", SHOP, &values), GO, "{{.values.a}}", "shop"),
        (&SHOP.replacen('{', "{git: {directories: [{path: apps}]}, ", 1), "", "{{name}}", "shop"),
    ] {
        let set = set(generator, setting).replace("{{.name}}'}, spec", "{{name}}'}, spec");
        let report = add_set(&set.replace("{{name}}'}, spec", &format!("_{name}'}}, spec")));
        assert_eq!(severities(&report, &format!("name \"_{expected}\" is not")), ["error"], "{report}");
    }
}

#[test]
fn a_patch_is_a_strategic_merge() {
    let patched = |patch: &str| set(SHOP, &format!("templatePatch: '{patch}'"));
    for (patch, is_lost) in [
        ("", true),
        ("# Nothing", true),
        ("spec: {syncPolicy: {} }", true),
        ("spec: {syncPolicy: {automated: null} }", false),
        (r#"{"spec": {"syncPolicy": null} }"#, false),
    ] {
        expect(&remove_claim(&patched(patch)), "data loss", is_lost);
    }
    expect(&remove_claim(&patched("spec: {syncPolicy: {$patch: replace} }")), "data loss", true);
    for (key, is_unknown) in [("a", true), ("b", false)] {
        let helm = "helm: {valuesObject: {a: {c: d} } }";
        let set = patched(&format!("spec: {{source: {{{} }} }}", helm.replace("a:", &format!("{key}:"))));
        expect(&add_set(&set.replace("path: apps", &format!("path: apps, {helm}"))), "not supported", is_unknown);
    }
    for (patch, is_lost) in [("metadata: {finalizers: [a.example/b]}", true), ("metadata: {finalizers: null}", false)] {
        expect(&edit_set(&patched(patch), &patched(patch).replace("{name: shop}", "")), "data loss", is_lost);
    }
    for patch in ["{spec: {} }", "[a]", "a: b: c"] {
        assert_eq!(severities(&add_set(&patched(patch)), FAILS), ["error"], "{patch}");
    }
}

#[test]
#[ignore = "needs helm"]
fn a_key_that_a_patch_leaves_empty_deletes_the_field() {
    let patch = r#"templatePatch: "spec:\n source:\n  helm:\n   {{ if .tag }}releaseName: shop{{ end }}""#;
    let set = set(&elements("{name: shop, tag: v1}"), &format!("{GO}, {patch}"));
    let set = set.replace("path: apps", "path: chart, helm: {valueFiles: [prod.yaml]}");
    let claim = ["{{ if .Values.persistence }}\n", CLAIM, "{{ end }}"].concat();
    let values = ("chart/prod.yaml", "persistence: true");
    let files = [CHART, (TEMPLATE, &claim), ("chart/templates/b.yaml", CONFIG_MAP), values, ("set.yaml", &set)];
    for (tag, is_lost) in [("", true), (", tag: v2", false)] {
        expect(&review(&files, &[("set.yaml", &set.replace(", tag: v1", tag))]), "data loss", is_lost);
    }
}

#[test]
fn the_finalizers_of_a_template_replace_the_default() {
    for (finalizers, is_lost) in [("", true), ("a.example/b", false), ("resources-finalizer.argocd.argoproj.io", true)]
    {
        let set = set(SHOP, "").replace("'}, spec", &format!("', finalizers: [{finalizers}]}}, spec"));
        expect(&edit_set(&set, &set.replace("{name: shop}", "")), "data loss", is_lost);
    }
}

#[test]
fn a_false_in_the_template_of_a_generator_overrides_nothing() {
    for (common, own, is_lost) in [
        ("prune: true", "prune: false", true),
        ("prune: false", "prune: true", true),
        ("prune: false", "prune: false", false),
        ("prune: true, enabled: true", "enabled: false", true),
        ("prune: true", "enabled: false", false),
    ] {
        let template = format!("template: {{spec: {{syncPolicy: {{automated: {{{own}}}}}}}}}, elements");
        let set = set(SHOP, "").replace("prune: true", common).replace("elements", &template);
        expect(&remove_claim(&set), "data loss", is_lost);
    }
}

#[test]
fn a_selector_may_accept_an_unknown_cluster() {
    let clusters = "{clusters: {values: {a: b}}}";
    let matrix = |first: &str| pair("matrix", first, &elements("{app: db}"));
    for (generator, is_lost) in [
        (with_selector(clusters, "name: prod"), true),
        (with_selector(clusters, "values.a: b"), true),
        (matrix(&with_selector(clusters, "server: 'https://prod.example'")), true),
        (with_selector(&matrix(clusters), "metadata.labels.env: prod"), true),
        (with_selector(&matrix(clusters), "metadata.labels.env: prod, app: web"), false),
        (with_selector(clusters, "env: prod"), false),
    ] {
        for set in ["", GO].map(|setting| set(&generator, setting)) {
            expect(&remove_claim(&set), "data loss in the cluster", is_lost);
            expect(&edit_set(&set, &set), r#""severity":"warning""#, false);
        }
    }
}

#[test]
fn the_innermost_selectors_depend_on_the_version() {
    let inner = with_selector(&elements("{name: shop}, {name: other}"), "name: shop");
    let generator = pair("matrix", &elements("{a: b}"), &pair("matrix", &inner, &elements("{c: d}")));
    for (setting, is_unknown) in [("", true), ("applyNestedSelectors: true", false)] {
        let set = set(&generator, setting);
        expect(&edit_set(&set, &set.replace(", {name: other}", "")), "not compared", is_unknown);
    }
}

#[test]
fn the_parameters_of_a_cluster_differ() {
    let set = set("{clusters: {}}", GO);
    let named = |name: &str| set.replace("{{.name}}'}, spec", &format!("{{{{{name}}}}}'}}, spec"));
    for (old, new, is_renamed) in [
        (".name", ".nameNormalized", true),
        (".name", ".project", true),
        (".name", ".name | normalize", true),
        (".nameNormalized", ".name | normalize", false),
    ] {
        expect(&edit_set(&named(old), &named(new)), "data loss", is_renamed);
    }
    let by_address = set.replace("destination: {name: '{{.name}}'", "destination: {server: '{{.server}}'");
    expect(&edit_set(&set, &by_address), r#""severity":"warning""#, false);
}

#[test]
fn an_unevaluated_set_deletes_the_application_of_a_renamed_directory() {
    for (setting, is_reported) in
        [("goTemplate: true", true), ("goTemplate: true, syncPolicy: {preserveResourcesOnDeletion: true}", false)]
    {
        let set = set("{git: {directories: [{path: apps/*}]}}", setting)
            .replace("name: '{{.name}}'}, spec", "name: '{{slugify .path.basename}}'}, spec")
            .replace("path: apps}", "path: '{{.path.path}}'}")
            .replace("{prune: true}", "{}");
        let [old, new] =
            ["apps/db/a.yaml", "apps/pg/a.yaml"].map(|file| repository(&[("set.yaml", &set), (file, CLAIM)]));
        let report = compare(old.path(), new.path());
        assert_eq!(severities(&report, "can delete objects").contains(&"warning".to_owned()), is_reported, "{report}");
    }
}

#[test]
fn a_template_that_fails_for_every_cluster_is_an_error() {
    let strict = "goTemplate: true, goTemplateOptions: [missingkey=error]";
    for (setting, name, is_error) in [
        (strict, "web-{{.name}}", false),
        (strict, "web-{{.metadata.labels.env}}", false),
        (strict, r#"web-{{index (splitList "-" .name) 5}}"#, false),
        (GO, "web-{{.metadata.labels.env}}", false),
        (GO, r#"{{index .metadata.labels "env"}}-web"#, false),
        ("", "web-{{metadata.labels.env}}", false),
        (strict, "web-{{name}}", true),
        (strict, "web-{{metadata.labels.env}}", true),
        (strict, "web-{{.name}", true),
        (strict, "web-{{.nane}}", true),
        (strict, "Web_{{.name}}", true),
        ("", "web-{{.name}}", true),
    ] {
        for clusters in ["{clusters: {}}", "{clusters: {selector: {matchLabels: {a: b}}}}"] {
            let set = set(clusters, setting);
            let (start, rest) = set.split_once("template: {metadata: {name: '").unwrap();
            let (_, end) = rest.split_once('\'').unwrap();
            let report = add_set(&format!("{start}template: {{metadata: {{name: '{name}'{end}"));
            assert_eq!(severities(&report, "").contains(&"error".to_owned()), is_error, "{name}: {report}");
        }
    }
}

#[test]
fn a_change_must_not_break_the_files_of_selected_clusters() {
    let set = set("{clusters: {selector: {matchLabels: {a: b}}}}", "");
    let report = review(&[("set.yaml", &set), ("apps/a.yaml", CLAIM)], &[("apps/b.yaml", "kind: [")]);
    assert!(severities(&report, "").contains(&"error".to_owned()), "{report}");
}
