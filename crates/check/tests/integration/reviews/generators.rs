//! The generators of ApplicationSets.

use super::*;

#[test]
#[ignore = "needs git"]
fn a_git_generator_lists_only_the_directories_that_git_has() {
    let set = "apiVersion: argoproj.io/v1alpha1
kind: ApplicationSet
metadata: {name: all}
spec:
  generators: [{git: {directories: [{path: 'apps/*'}]}}]
  template: {metadata: {name: '{{path.basename}}'}, spec: {source: {repoURL: git, path: '{{path}}'}}}
";
    let files = [("set.yaml", set), ("apps/web/a.yaml", CONFIG_MAP), (".gitignore", "*.log")];
    let old = repository(&[&files[..], &[("apps/db/a.yaml", CLAIM)]].concat());
    let new = repository(&files);
    let linked = repository(&[&files[..], &[("shared/db/a.yaml", CLAIM)]].concat());
    std::os::unix::fs::symlink("../shared/db", linked.path().join("apps/db")).unwrap();
    expect(&compare(old.path(), linked.path()), "data loss", true);
    std::fs::create_dir_all(new.path().join("apps/db/empty")).unwrap();
    expect(&compare(old.path(), new.path()), "data loss", true);
    assert!(Command::new("git").args(["init", "-q"]).current_dir(new.path()).status().unwrap().success());
    for (name, is_lost) in [("apps/db/a.log", true), ("apps/db/README", false)] {
        std::fs::write(new.path().join(name), "").unwrap();
        expect(&compare(old.path(), new.path()), "data loss", is_lost);
    }
}

#[test]
#[ignore = "needs helm"]
fn the_files_and_the_labels_of_an_unknown_cluster_are_compared() {
    let set = "apiVersion: argoproj.io/v1alpha1
kind: ApplicationSet
metadata: {name: all}
spec:
  generators: [{clusters: {selector: {matchLabels: {env: prod}}}}]
  template:
    metadata: {name: '{{name}}'}
    spec: {source: {repoURL: git, path: chart, helm: {valueFiles: ['/envs/{{name}}.yaml']}}, syncPolicy: {automated: {prune: true}}}
";
    let cluster = "{apiVersion: v1, kind: Secret, metadata: {name: east, labels: {argocd.argoproj.io/secret-type: cluster, env: prod}}}";
    let files = [CHART, (TEMPLATE, CLAIM), ("set.yaml", set), ("cluster.yaml", cluster), ("envs/east.yaml", "a: 1")];
    for (name, text, is_reported) in [
        ("envs/east.yaml", "a: 2", true),
        ("cluster.yaml", &cluster.replace("prod", "test"), true),
        ("other.yaml", "a: 2", true),
        ("README.md", "Text", false),
    ] {
        expect(&review(&files, &[(name, text)]), "not compared", is_reported);
    }
}

#[test]
fn removing_one_of_two_cluster_generators_deletes_objects() {
    let [prod, test] =
        ["prod", "test"].map(|env| format!("{{clusters: {{selector: {{matchLabels: {{env: {env}}}}}}}}}"));
    let both = format!("{prod}, {test}");
    for single in [&prod, &test] {
        expect(&review_generators(&both, single), "data loss", true);
        for report in [review_generators(single, &both), review_generators(&both, &format!("{test}, {prod}"))] {
            expect(&report, "data loss", false);
            expect(&report, "not compared", false);
        }
    }
}

#[test]
fn an_edit_to_generators_with_placeholders_is_unknown_unless_it_adds_a_generator() {
    let matrix = "{matrix: {generators: [{clusters: {values: {a: one}}}, {list: {elements: [{b: c}]}}]}}";
    expect(&review_generators(matrix, &matrix.replace("one", "two")), "not compared: ApplicationSet", true);
    expect(
        &review_generators(matrix, &format!("{matrix}, {{list: {{elements: [{{name: d}}]}}}}")),
        "not compared",
        false,
    );
    for overlay in ["{list: {elements: [{server: a, b: c}]}}", "{clusters: {selector: {matchLabels: {a: b}}}}"] {
        let merge = format!(
            "{{merge: {{mergeKeys: [server], generators: [{{clusters: {{values: {{a: one}}}}}}, {overlay}]}}}}"
        );
        expect(&review_generators(&merge, &merge.replace("one", "two")), "not compared: ApplicationSet", true);
        expect(&review_generators(&merge, &merge), "not compared", false);
        let set = application_set(&merge);
        let report =
            review(&[("set.yaml", &set), ("apps/a.yaml", CLAIM)], &[("apps/a.yaml", &CLAIM.replace("data}", "BAD}"))]);
        expect(&report, "the parameters of its ApplicationSet are unknown", true);
    }
}

#[test]
fn a_git_generator_has_nested_files_and_a_revision() {
    let set =
        application_set("{git: {repoURL: 'https://git.example/a', revision: main, files: [{path: 'envs/*/a.json'}]}}");
    let files = [("set.yaml", &*set), ("apps/a.yaml", CLAIM), ("envs/a/a.json", r#"{"name": "a"}"#)];
    let old = repository(&[&files[..], &[("envs/eu/b/a.json", r#"{"name": "b"}"#)]].concat());
    expect(&compare(old.path(), repository(&files).path()), "data loss in the cluster b", true);
    for (from, to, is_unknown) in [("main", "v1.0.0", true), ("example/a", "example/b", true), ("main", "HEAD", false)]
    {
        expect(&review(&files, &[("set.yaml", &set.replace(from, to))]), "not compared: ApplicationSet", is_unknown);
    }
}

fn set_with(setting: &str) -> String {
    format!(
        "apiVersion: argoproj.io/v1alpha1
kind: ApplicationSet
metadata: {{name: all, namespace: argocd}}
spec:
  {setting}
  generators: [{{list: {{elements: [{{name: shop}}]}}}}]
  template:
    metadata: {{name: '{{{{name}}}}'}}
    spec: {{destination: {{name: prod, namespace: a}}, source: {{repoURL: git, path: apps}}, syncPolicy: {{automated: {{prune: true}}}}}}
"
    )
}

#[test]
fn the_policy_of_a_set_protects_only_if_its_controller_allows_that() {
    let set = set_with("syncPolicy: {applicationsSync: create-update}");
    for (parameter, is_lost) in [("policy: sync", true), ("enable.policy.override: 'true'", false)] {
        let parameters = format!("{CONFIG_MAP}data: {{applicationsetcontroller.{parameter}}}");
        let files = [("set.yaml", &*set), ("parameters.yaml", &parameters), ("apps/a.yaml", CLAIM)];
        expect(&review(&files, &[("set.yaml", &set.replace("shop", "store"))]), "data loss", is_lost);
        // Wherever it has protected Applications, removing it deletes them.
        assert_eq!(severities(&review(&files, &[("set.yaml", &set_with(""))]), "not compared"), ["warning"]);
    }
}

#[test]
fn an_edit_of_a_template_may_not_reach_the_existing_applications() {
    for (setting, is_unknown) in [
        ("syncPolicy: {applicationsSync: create-only}", true),
        ("ignoreApplicationDifferences: [{jsonPointers: [/spec/syncPolicy]}]", true),
        ("", false),
    ] {
        let set = set_with(setting);
        let report =
            review(&[("set.yaml", &set), ("apps/a.yaml", CLAIM)], &[("set.yaml", &set.replace("true", "false"))]);
        expect(&report, "may not update", is_unknown);
        let set =
            set.replace("{name: shop}", "{name: shop, cluster: prod}").replace("name: prod", "name: '{{cluster}}'");
        let report =
            review(&[("set.yaml", &set), ("apps/a.yaml", CLAIM)], &[("set.yaml", &set.replace("prod", "test"))]);
        expect(&report, "may not update", is_unknown);
    }
}

#[test]
fn an_application_that_is_not_updated_may_still_prune() {
    for (setting, is_lost) in [
        ("syncPolicy: {applicationsSync: create-only}", true),
        ("ignoreApplicationDifferences: [{jsonPointers: [/spec/syncPolicy]}]", true),
        ("syncPolicy: {applicationsSync: create-update}", false),
    ] {
        let set = set_with(setting).replace("prune: true", "prune: false");
        let files = [("set.yaml", &*set), ("apps/a.yaml", CLAIM)];
        expect(&review(&files, &[("apps/a.yaml", CONFIG_MAP)]), "data loss", is_lost);
        expect(&review(&files, &[("apps/b.yaml", CONFIG_MAP)]), r#""severity":"warning""#, false);
    }
}

#[test]
fn the_labels_of_a_cluster_can_be_in_the_template_of_its_secret() {
    let set = application_set("{clusters: {selector: {matchLabels: {env: prod}}}}");
    let metadata = "metadata: {name: paris, labels: {argocd.argoproj.io/secret-type: cluster, env: prod}}";
    for secret in [
        format!("{{apiVersion: v1, kind: Secret, {metadata}}}"),
        format!(
            "{{apiVersion: bitnami.com/v1alpha1, kind: SealedSecret, metadata: {{name: a}}, spec: {{template: {{{metadata}}}}}}}"
        ),
        format!(
            "{{apiVersion: external-secrets.io/v1, kind: ExternalSecret, metadata: {{name: a}}, spec: {{target: {{template: {{{metadata}}}}}}}}}"
        ),
    ] {
        let repository = secret.replace("cluster", "repository");
        for (old, new, expected) in [
            (&secret, secret.replace("prod", "production"), &["warning"][..]),
            (&secret, secret.replace("argocd.argoproj.io/secret-type: cluster, ", ""), &["warning"]),
            (&repository, repository.replace("prod", "production"), &[]),
        ] {
            let [old, new] = [old, &new].map(|secret| format!("{set}---\n{secret}"));
            let report = review(&[("set.yaml", &old), ("apps/a.yaml", CLAIM)], &[("set.yaml", &new)]);
            assert_eq!(severities(&report, "the clusters that a generator selects"), expected, "{report}");
        }
    }
}

/// Returns a set with Go templates that deploys to each cluster, without pruning.
fn cluster_set(source: &str, patch: &str) -> String {
    format!(
        "apiVersion: argoproj.io/v1alpha1
kind: ApplicationSet
metadata: {{name: all, namespace: argocd}}
spec:
  goTemplate: true
  generators: [{{clusters: {{}}}}]
  templatePatch: '{patch}'
  template:
    metadata: {{name: '{{{{ .name | trunc 53 }}}}'}}
    spec: {{destination: {{name: '{{{{ .name }}}}', namespace: a}}, source: {{{source}}}, syncPolicy: {{}}}}
"
    )
}

#[test]
fn a_patch_that_cannot_be_evaluated_is_assumed_to_prune() {
    for (condition, is_lost) in [
        (r#"eq (index .metadata.labels "env") "prod""#, true),
        (r#"dig "metadata" "labels" "env" "" ."#, true),
        (r#"eq .name "prod""#, true),
        (r#"slugify "a""#, true),
        ("false", false),
    ] {
        let patch = ["{{ if ", condition, " }}spec: {syncPolicy: {automated: {prune: true} } }{{ end }}"].concat();
        let files = [("set.yaml", &*cluster_set("path: apps", &patch)), ("apps/a.yaml", CLAIM)];
        expect(&review(&files, &[("apps/a.yaml", CONFIG_MAP)]), "is assumed to delete it", is_lost);
        expect(&review(&files, &[("apps/b.yaml", CONFIG_MAP)]), r#""severity":"warning""#, false);
    }
}

#[test]
#[ignore = "needs helm"]
fn a_template_that_branches_on_the_cluster_is_not_compared() {
    let claim = ["{{ if .Values.persistence }}\n", CLAIM, "{{ end }}"].concat();
    for (values, is_unknown) in [
        (r#"{{ if eq .name "prod" }}persistence: true{{ end }}"#, true),
        (r#"{{ $a := .server }}persistence: {{ ternary true false (contains "prod" $a) }}"#, true),
        (r#"{{ if eq (index . "name") "prod" }}persistence: true{{ end }}"#, true),
        (r#"{{ if eq 1 2 }}persistence: true{{ end }}"#, false),
    ] {
        let set = cluster_set(&format!("path: chart, helm: {{values: '{values}'}}"), "");
        let set = set.replace("syncPolicy: {}", "syncPolicy: {automated: {prune: true}}");
        let files = [CHART, (TEMPLATE, &claim), ("chart/templates/b.yaml", CONFIG_MAP), ("set.yaml", &set)];
        for edit in [(TEMPLATE, claim.replace("data}", "other}")), ("set.yaml", set.replace("persistence", "other"))] {
            let report = review(&files, &[(edit.0, &edit.1)]);
            let warns = severities(&report, "not compared: Application/").contains(&"warning".to_owned());
            assert_eq!(warns, is_unknown, "{values}: {report}");
        }
        expect(&review(&files, &[]), "not compared", false);
    }
}

#[test]
fn a_template_that_only_prints_the_cluster_is_evaluated() {
    let set = cluster_set("path: apps", r#"metadata: {labels: {a: {{ printf "a-%s" .name | lower | quote }} } }"#);
    let report = review(&[("set.yaml", &set), ("apps/a.yaml", CLAIM)], &[("apps/a.yaml", CONFIG_MAP)]);
    expect(&report, r#""action":"orphan""#, true);
}

#[test]
#[ignore = "needs helm"]
fn a_value_may_affect_the_objects_that_a_placeholder_hides() {
    let claim = ["{{ if eq .Values.cluster `prod` }}\n", &CLAIM.replace("data}", "'{{ .Values.name }}'}"), "{{ end }}"];
    let source = "path: chart, helm: {valuesObject: {cluster: '{{ .name }}', name: one, image: {tag: v1}}}";
    let set = cluster_set(source, "").replace("syncPolicy: {}", "syncPolicy: {automated: {prune: true}}");
    let files = [CHART, (TEMPLATE, &claim.concat()), ("chart/templates/b.yaml", CONFIG_MAP), ("set.yaml", &set)];
    for (from, to, is_unknown) in [("name: one", "name: two", true), ("tag: v1", "tag: v2", false)] {
        let report = review(&files, &[("set.yaml", &set.replace(from, to))]);
        assert_eq!(severities(&report, "placeholders"), Vec::from_iter(is_unknown.then_some("warning")), "{report}");
    }
}

#[test]
fn a_parameter_that_no_generator_provides_stays_in_the_namespace() {
    for (generator, expected) in [
        ("{list: {elements: [{name: a, ns: shop}]}}", None),
        ("{list: {elements: [{name: a, namespace: shop}]}}", Some("error")),
        ("{clusters: {}}", None),
    ] {
        let set = application_set(generator).replace("namespace: default", "namespace: '{{ns}}'");
        let report = review(&[("map.yaml", CONFIG_MAP)], &[("set.yaml", &set), ("apps/a.yaml", CLAIM)]);
        assert_eq!(severities(&report, "{{ns}}"), Vec::from_iter(expected), "{report}");
    }
}

#[test]
fn a_label_of_the_cluster_puts_only_its_dependants_in_doubt() {
    let label = r#"{{ index .metadata.labels "env" }}"#;
    for (old, new, expected) in [
        ("metadata: {name: '", "metadata: {labels: {env: '{{ .metadata.labels.env }}'}, name: '".to_owned(), "error"),
        ("metadata: {name: '", format!("metadata: {{name: '{label}-"), "error"),
        ("metadata: {name: '", "metadata: {labels: {a: '{{ .absent | default 1 }}'}, name: '".to_owned(), "error"),
        ("namespace: a}", format!("namespace: '{label}'}}"), "error"),
        ("syncPolicy: {}", format!("project: '{label}'"), "error"),
        ("path: apps", format!("path: apps, repoURL: '{label}'"), "warning"),
        ("path: apps", format!("path: apps, directory: {{exclude: '{label}'}}"), "warning"),
    ] {
        let set = cluster_set("path: apps", "").replace(old, &new);
        let files = [("set.yaml", &*set), ("apps/a.yaml", CLAIM)];
        let report = review(&files, &[("apps/a.yaml", &CLAIM.replace("1Gi", "-1Gi"))]);
        assert_eq!(severities(&report, "must be greater than zero"), [expected], "{new}: {report}");
        expect(&report, "failed to generate", false);
    }
}

#[test]
fn another_label_may_select_another_namespace() {
    let set = application_set("{clusters: {}}").replace("default", "'{{metadata.labels.team}}'");
    let report = review(&[("set.yaml", &set), ("apps/a.yaml", CLAIM)], &[("set.yaml", &set.replace("team", "env"))]);
    assert_eq!(severities(&report, "a destination that depends on the cluster"), ["warning"], "{report}");
}
