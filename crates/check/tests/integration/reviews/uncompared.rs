//! The changes whose effects are unknown.

use super::*;

#[test]
#[ignore = "needs helm"]
fn a_changed_secret_with_a_target_path_is_not_compared() {
    let release = format!("{RELEASE}  valuesFrom: [{{kind: Secret, name: s, valuesKey: k, targetPath: keep}}]");
    let secret = "{apiVersion: v1, kind: Secret, metadata: {name: s, namespace: shop}, stringData: {k: 'true'}}";
    let files = [CHART, (TEMPLATE, CLAIM), ("release.yaml", &release), ("s.yaml", secret)];
    expect(&review(&files, &[]), "not compared", false);
    expect(&review(&files, &[("s.yaml", &secret.replace("true", "false"))]), "not compared: HelmRelease", true);
}

#[test]
#[ignore = "needs helm"]
fn an_encrypted_variable_is_not_compared_where_data_depends_on_it() {
    let forced = "name: data, annotations: {kustomize.toolkit.fluxcd.io/force: enabled}";
    let values = format!("{CONFIG_MAP}data: {{values.yaml: 'keep: ${{V}}'}}\n");
    for (objects, is_reported) in [
        (format!("{RELEASE}  values: {{keep: '${{V}}'}}"), true),
        (format!("{RELEASE}  targetNamespace: ${{V}}"), true),
        (format!("{values}---\n{RELEASE}  valuesFrom: [{{kind: ConfigMap, name: settings}}]"), true),
        (claim_of_class("${V}").replace("name: data", forced), true),
        (CLAIM.replace("name: data", "name: '${V}'"), true),
        (STATEFUL_SET.to_owned(), true),
        (STATEFUL_SET.replace("Delete", "Retain"), false),
        (claim_of_class("${V}"), false),
        (values.clone(), false),
    ] {
        let files = [&with_variables(&objects)[..], &[CHART, (TEMPLATE, CONFIG_MAP)]].concat();
        for (changed, is_used) in [("used", true), ("other", false)] {
            let report = review(&files, &[("apps/vars.yaml", &VARIABLES.replace(changed, "new"))]);
            assert_eq!(report.contains("not compared"), is_reported && is_used, "{changed} {objects}: {report}");
        }
    }
}

#[test]
#[ignore = "needs helm"]
fn an_external_secret_is_an_input_that_inline_values_outrank() {
    let external = "{apiVersion: external-secrets.io/v1, kind: ExternalSecret, metadata: {name: a, namespace: shop},
        spec: {target: {name: s, template: {data: {values.yaml: 'keep: true'}}}}}";
    let release = format!("{RELEASE}  valuesFrom: [{{kind: Secret, name: s}}]\n  values: {{class: fast}}");
    let template = claim_of_class("{{ .Values.class }}");
    let files = [CHART, (TEMPLATE, &template), ("release.yaml", &release), ("s.yaml", external)];
    expect(&review(&files, &[("s.yaml", &external.replace("true", "false"))]), "not compared: HelmRelease", true);
    expect(&review(&files, &[("release.yaml", &release.replace("fast", "slow"))]), r#""severity":"error""#, true);
}

#[test]
fn a_changed_file_that_no_build_reads_is_not_compared_if_anything_is_unknown() {
    let plugin = REMOTE.replace("chart: db", "path: elsewhere, plugin: {name: other}");
    let foreign = REMOTE.replace("chart: db", "path: .");
    for (other, name, expected) in [
        ("", "settings/db.yaml", None),
        (REMOTE, "settings/db.yaml", Some("note")),
        (&foreign, "settings/db.yaml", Some("warning")),
        (&foreign, "settings/db.cue", Some("note")),
        (&plugin, "settings/db.cue", Some("warning")),
        (&foreign, ".yamllint.yaml", Some("note")),
        (&plugin, "README.md", None),
        (&plugin, ".github/workflows/check.yaml", None),
    ] {
        let files = [("shop.yaml", APPLICATION), ("db.yaml", other), ("apps/a.yaml", CLAIM), (name, "size: 1")];
        let [with_file, without_file] = [&files[..], &files[..3]].map(repository);
        let edited = review(&files, &[(name, "size: 2")]);
        let [deleted, added] = [(&with_file, &without_file), (&without_file, &with_file)]
            .map(|(old, new)| compare(old.path(), new.path()));
        for report in [edited, deleted, added] {
            assert_eq!(severities(&report, "not compared"), Vec::from_iter(expected), "{other} {name}: {report}");
        }
        expect(&review(&files, &[("apps/a.yaml", &CLAIM.replace("1Gi", "2Gi"))]), "not compared", false);
    }
}

#[test]
fn a_link_with_another_target_is_a_changed_file() {
    let plugin = REMOTE.replace("chart: db", "path: elsewhere, plugin: {name: other}");
    let [old, same, new] = ["a.cue", "a.cue", "b.cue"].map(|target| {
        let root = repository(&[("db.yaml", &plugin), ("a.cue", "1"), ("b.cue", "2")]);
        std::os::unix::fs::symlink(target, root.path().join("current.cue")).unwrap();
        root
    });
    expect(&compare(old.path(), same.path()), "not compared", false);
    expect(&compare(old.path(), new.path()), "current.cue", true);
}

#[test]
fn every_edit_of_an_unknown_deployer_counts() {
    let release = RELEASE.replace("GitRepository", "HelmRepository");
    for (edit, is_reported) in [("future: 1", true), ("maxHistory: 1", true), ("timeout: 1m", false)] {
        let report = review(&[("db.yaml", &release)], &[("db.yaml", &format!("{release}  {edit}"))]);
        expect(&report, "not compared: HelmRelease/shop/shop", is_reported);
    }
}

#[test]
fn a_custom_resource_that_describes_other_objects_is_not_compared() {
    let claim = "{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: ONE}}";
    for (spec, is_reported) in [
        ("repo: 'https://git.example/db', paths: [ONE]", true),
        ("helmCharts: [{chartVersion: ONE}]", true),
        ("chart: db, version: ONE", true),
        (&format!("forProvider: {{manifest: {claim}}}"), true),
        ("image: ONE", false),
    ] {
        let object = format!("apiVersion: x.example/v1\nkind: Thing\nmetadata: {{name: a}}\nspec: {{{spec}}}");
        let report = review(&[("a.yaml", &object)], &[("a.yaml", &object.replace("ONE", "TWO"))]);
        expect(&report, "not compared: Thing/a", is_reported);
    }
}

#[test]
#[ignore = "needs kubectl"]
fn a_variable_is_followed_through_the_objects_that_pass_it_on() {
    let child = FLUX.replace("name: apps", "name: db").replace("./apps", "./db");
    let child = child.replace("kind: Secret, name: vars", "kind: ConfigMap, name: settings");
    let objects = format!("{CONFIG_MAP}data: {{COUNT: '${{V}}'}}\n---\n{child}");
    let database = STATEFUL_SET.replace("${V}", "${COUNT}");
    let files = [&with_variables(&objects)[..], &[("db/a.yaml", &database)]].concat();
    for (changed, is_used) in [("used", true), ("other", false)] {
        let report = review(&files, &[("apps/vars.yaml", &VARIABLES.replace(changed, "new"))]);
        expect(&report, "not compared: StatefulSet/shop/db", is_used);
    }
}

#[test]
#[ignore = "needs helm"]
fn a_chart_is_not_compared_if_it_changes_while_a_value_is_unknown() {
    let release = format!("{RELEASE}  values: {{stage: '${{V}}', claim: small, image: {{tag: one}}}}");
    let files = [&with_variables(&release)[..], &[CHART, (TEMPLATE, CLAIM)]].concat();
    let conditional = format!("{{{{ if ne .Values.stage \"prod\" }}}}\n{CLAIM}{{{{ end }}}}");
    expect(&review(&files, &[(TEMPLATE, &conditional)]), "not compared: HelmRelease", true);
    expect(&review(&files, &[("apps/a.yaml", &release.replace("one", "two"))]), "not compared", false);
    expect(&review(&files, &[("apps/a.yaml", &release.replace("small", "large"))]), "not compared: HelmRelease", true);
}

#[test]
fn jsonnet_or_a_plugin_in_a_directory_makes_its_application_unknown() {
    let files = [("shop.yaml", APPLICATION), ("apps/a.yaml", CLAIM), ("apps/main.jsonnet", "[]")];
    let excluding = APPLICATION.replace("path: apps", "path: apps, directory: {exclude: '*.jsonnet'}");
    expect(&review(&files, &[("shop.yaml", &excluding)]), "not compared: Application", true);
    expect(&review(&files[..2], &[("shop.yaml", &excluding)]), "not compared", false);
    let overrides = ("apps/.argocd-source.yaml", "plugin: {name: other}");
    expect(&review(&files[..2], &[overrides]), "not compared: Application", true);
}

#[test]
fn a_field_that_is_not_modelled_makes_its_deployer_unknown() {
    let unknown = with_options("directory: {disableExtensionFilter: true}");
    let files = [("shop.yaml", APPLICATION), ("apps/a.yaml", CLAIM)];
    let report = review(&files, &[("shop.yaml", &unknown), ("apps/b.yaml", &CONFIG_MAP.replace("settings", "BAD"))]);
    expect(&report, "not compared: Application", true);
    expect(&report, "the effect of spec.source.directory.disableExtensionFilter is unknown", true);
    expect(&report, r#""severity":"error""#, false);
    expect(&review(&[("shop.yaml", &unknown), files[1]], &[]), "not compared", false);
}

#[test]
#[ignore = "needs helm"]
fn a_changed_chart_with_lookup_is_not_compared() {
    let guarded =
        format!("{{{{ if not (lookup \"v1\" \"PersistentVolumeClaim\" \"shop\" \"data\") }}}}\n{CLAIM}{{{{ end }}}}");
    let files = |template| [CHART, ("release.yaml", RELEASE), (TEMPLATE, template)];
    expect(&review(&files(CLAIM), &[(TEMPLATE, &guarded)]), "not compared: HelmRelease", true);
    expect(&review(&files(&guarded), &[]), "not compared", false);
    let without_data = guarded.replace(CLAIM, CONFIG_MAP);
    for (values, is_unknown) in [("keep: false", true), ("image: {tag: next}", false)] {
        let release = format!("{RELEASE}  values: {{{values}}}");
        let files = [CHART, ("release.yaml", RELEASE), (TEMPLATE, &without_data)];
        expect(&review(&files, &[("release.yaml", &release)]), "not compared: HelmRelease", is_unknown);
    }
    expect(&review(&files(CLAIM), &[(TEMPLATE, &format!("# lookup\n{CLAIM}"))]), "not compared", false);
}

#[test]
fn an_edit_of_a_shared_policy_is_not_compared() {
    let policy = "{apiVersion: core.oam.dev/v1alpha1, kind: Policy, metadata: {name: a}, type: topology, properties: {clusters: [eu, us]}}";
    expect(&review(&[("a.yaml", policy)], &[("a.yaml", &policy.replace("eu, ", ""))]), "not compared: Policy/a", true);
}

#[test]
#[ignore = "needs kubectl"]
fn an_unknown_transformer_can_delete_known_objects() {
    let file = "apps/kustomization.yaml";
    let files = [&with_variables(CLAIM)[..], &[(file, "resources: [a.yaml, vars.yaml]")]].concat();
    for (edit, severity) in [
        ((file, "resources: [a.yaml, vars.yaml]\ncomponents: [https://git.example/a]"), "warning"),
        ((file, "resources: [a.yaml, vars.yaml, https://git.example/a]"), "note"),
        ((".sourceignore", "kustomization.yaml"), "warning"),
    ] {
        assert_eq!(severities(&review(&files, &[edit]), "not compared: Kustomization"), [severity], "{edit:?}");
    }
}

#[test]
#[ignore = "needs kubectl"]
fn a_setting_that_depends_on_the_cluster_is_not_compared() {
    for (old, new, is_reported) in [
        ("kubeConfig: {secretRef: {name: a}}", "kubeConfig: {secretRef: {name: b}}", true),
        ("", "kubeConfig: {secretRef: {name: b}}", true),
        ("", "serviceAccountName: a", true),
        ("suspend: true", "", true),
        ("", "suspend: true", false),
        ("", "wait: true", false),
    ] {
        let [old, new] = [old, new].map(|field| format!("{FLUX}  {field}"));
        let report = review(&[&with_variables(CLAIM)[..], &[("flux.yaml", &old)]].concat(), &[("flux.yaml", &new)]);
        expect(&report, "depends on the state of the cluster", is_reported);
        expect(&report, "data loss", false);
    }
    let skipped =
        CLAIM.replace("name: data", "name: data, annotations: {kustomize.toolkit.fluxcd.io/ssa: IfNotPresent}");
    expect(&review(&with_variables(&skipped), &[("apps/a.yaml", CLAIM)]), "starts to update it", true);
}

#[test]
fn the_build_settings_of_argo_cd_are_not_compared() {
    let settings = CONFIG_MAP.replace("settings", "argocd-cm");
    for (key, is_reported) in [("kustomize.buildOptions", true), ("url", false)] {
        expect(
            &review(&[("a.yaml", &settings)], &[("a.yaml", &format!("{settings}data: {{{key}: a}}"))]),
            "not compared",
            is_reported,
        );
    }
}

#[test]
#[ignore = "needs helm"]
fn an_edited_chart_is_not_compared_without_a_new_version() {
    let release = RELEASE.replace("reconcileStrategy: Revision, ", "");
    for (version, is_reported) in [("1.0.0", true), ("1.0.1", false)] {
        let edits = [("chart/templates/b.yaml", CONFIG_MAP), (CHART.0, &CHART.1.replace("1.0.0", version))];
        expect(
            &review(&[CHART, ("shop.yaml", &release), (TEMPLATE, CLAIM)], &edits),
            "until the version changes",
            is_reported,
        );
    }
}

#[test]
fn each_source_has_its_own_revision() {
    let application = |sources: &str| {
        APPLICATION.replace(
            "source: {repoURL: git, path: apps}",
            &format!("sources: [{{repoURL: git, path: apps}}, {sources}]"),
        )
    };
    for (old, new, is_unknown) in [
        ("{path: db}", "{path: db, targetRevision: next}", true),
        ("{path: db, targetRevision: next}", "{path: db}", true),
        ("{path: db}", "{path: ./db}", false),
        ("", "{path: db, targetRevision: next}", false),
    ] {
        let files = [("shop.yaml", &*application(old)), ("apps/a.yaml", CONFIG_MAP), ("db/a.yaml", CLAIM)];
        expect(&review(&files, &[("shop.yaml", &application(new))]), "can delete objects", is_unknown);
    }
}

#[test]
fn a_parent_can_delete_objects_through_its_children() {
    let passive = APPLICATION.replace("prune: true", "");
    let root =
        passive.replace("name: shop", "name: root").replace("path: apps", "path: children, targetRevision: main");
    for (child, may_delete) in [(APPLICATION, true), (&passive, false)] {
        let files = [("root.yaml", &*root), ("children/shop.yaml", child), ("apps/a.yaml", CLAIM)];
        expect(&review(&files, &[("root.yaml", &root.replace("main", "next"))]), "can delete objects", may_delete);
    }
}

#[test]
fn two_declarations_of_one_deployer_can_prune_each_other() {
    let root = APPLICATION.replace("name: shop", "name: root").replace("path: apps", "path: children");
    let release = format!("{RELEASE}  releaseName: store\n");
    let repointed = APPLICATION.replace("path: apps", "path: wiki");
    for (original, copy, collides) in [
        (APPLICATION, repointed.clone(), true),
        (APPLICATION, repointed.replace("name: shop", "name: wiki"), false),
        (&release, release.replace("{name: shop", "{name: wiki"), true),
        (RELEASE, RELEASE.replace("{name: shop", "{name: wiki"), false),
    ] {
        let files = [
            ("children/b.yaml", &*copy),
            ("root.yaml", &root),
            ("children/a.yaml", original),
            ("apps/a.yaml", CLAIM),
            ("wiki/a.yaml", CONFIG_MAP),
        ];
        let [one, both] = [&files[1..], &files].map(repository);
        for (old, new, expected) in [(&one, &both, collides), (&both, &one, collides), (&both, &both, false)] {
            expect(&compare(old.path(), new.path()), "several declarations", expected);
        }
    }
}

#[test]
#[ignore = "needs kubectl"]
fn a_new_root_with_a_known_deployer_may_be_in_the_same_cluster() {
    for (original, file, collides) in [
        (APPLICATION, "one/b.yaml", true),
        (APPLICATION, "two/b.yaml", true),
        (FLUX, "one/b.yaml", true),
        (FLUX, "two/b.yaml", false),
    ] {
        let copy = original.replace("path: apps", "path: wiki").replace("./apps", "./wiki");
        let files = [(file, &*copy), ("one/a.yaml", original), ("apps/a.yaml", CLAIM), ("wiki/a.yaml", CONFIG_MAP)];
        expect(&review(&files[1..], &files[..1]), "several declarations", collides);
        expect(&review(&files, &[(file, &copy.replace("prune: true", "prune: false"))]), "several declarations", false);
    }
}

#[test]
#[ignore = "needs helm"]
fn a_chart_is_not_compared_if_an_unknown_api_fails_it_or_removes_data() {
    let test = ".Capabilities.APIVersions.Has `db.example.com/v1`";
    for (template, is_reported) in [
        (format!("{{{{ if {test} }}}}{{{{ fail `no` }}}}{{{{ end }}}}\n{CLAIM}"), true),
        (format!("{{{{ if not ({test}) }}}}\n{CLAIM}{{{{ end }}}}"), true),
        (format!("{CLAIM}---\n{{{{ if not ({test}) }}}}\n{CONFIG_MAP}{{{{ end }}}}"), false),
    ] {
        let files = |template| [CHART, ("release.yaml", RELEASE), (TEMPLATE, template)];
        let report = review(&files(CLAIM), &[(TEMPLATE, &template)]);
        assert_eq!(severities(&report, "not compared"), Vec::from_iter(is_reported.then_some("warning")), "{report}");
        expect(&review(&files(&template), &[]), "not compared", false);
    }
}

#[test]
#[ignore = "needs kubectl"]
fn previous_settings_that_cannot_be_built_here_are_not_compared() {
    let moved = APPLICATION.replace("path: apps", "path: shop");
    for (resource, is_reported) in [("https://git.example/base", true), ("absent.yaml", false)] {
        let leftover = format!("resources: [{resource}]");
        let old = repository(&[("shop.yaml", APPLICATION), ("apps/a.yaml", CLAIM)]);
        let new = repository(&[("shop.yaml", &moved), ("shop/a.yaml", CLAIM), ("apps/kustomization.yaml", &leftover)]);
        expect(&compare(old.path(), new.path()), "before its new settings, which could not be built", is_reported);
    }
}

#[test]
#[ignore = "needs helm"]
fn a_field_that_is_not_modelled_counts_outside_a_deployer_too() {
    let kustomization = |field| format!("helmCharts: [{{name: db, {field}}}]");
    let files = [
        ("shop.yaml", APPLICATION),
        ("apps/kustomization.yaml", &kustomization("")),
        ("apps/charts/db/Chart.yaml", CHART.1),
        ("apps/charts/db/templates/a.yaml", CLAIM),
    ];
    for (file, text, is_reported) in [
        ("apps/kustomization.yaml", &*kustomization("nameTemplate: other"), true),
        ("apps/kustomization.yaml", &kustomization("includeCRDs: true"), false),
        ("apps/.argocd-source.yaml", "kustomize: {version: v3}", true),
        ("apps/.argocd-source.yaml", "kustomize: {images: ['web:2']}", false),
    ] {
        expect(&review(&files, &[(file, text)]), "not compared: Application", is_reported);
    }
}

#[test]
fn an_edit_can_make_a_controller_delete_its_data() {
    let database = "{apiVersion: postgresql.cnpg.io/v1, kind: Database, metadata: {name: a}, spec: {ensure: present}}";
    let generated = "{apiVersion: external-secrets.io/v1, kind: ExternalSecret, metadata: {name: a},
        spec: {target: {}, dataFrom: [{sourceRef: {generatorRef: {kind: Password, name: a}}}]}}";
    let copied = generated.replace("generatorRef", "storeRef");
    for (old, [from, to], expected) in [
        (database, ["present", "absent"], &["warning"][..]),
        (database, ["present", "present, description: absent"], &[]),
        (generated, ["target: {}", "target: {name: b}"], &["warning"]),
        (generated, ["metadata: {", "metadata: {labels: {a: b}, "], &["warning"]),
        (&copied, ["target: {}", "target: {name: b}"], &[]),
    ] {
        let report =
            review(&[("a.yaml", APPLICATION), ("apps/a.yaml", old)], &[("apps/a.yaml", &old.replace(from, to))]);
        assert_eq!(severities(&report, "that a controller creates"), expected, "{report}");
    }
}

#[test]
fn a_label_of_a_source_does_not_affect_its_releases() {
    let source =
        "{apiVersion: source.toolkit.fluxcd.io/v1, kind: HelmRepository, metadata: {name: charts, namespace: shop},
        spec: {url: 'https://charts.example'}}";
    let release = RELEASE.replace("GitRepository, name: flux-system", "HelmRepository, name: charts");
    for (from, to, is_unknown) in [("metadata: {", "metadata: {labels: {a: b}, ", false), ("example", "test", true)] {
        let report = review(&[("a.yaml", source), ("b.yaml", &release)], &[("a.yaml", &source.replace(from, to))]);
        expect(&report, "not compared", is_unknown);
    }
}

#[test]
fn a_later_base_can_reject_any_edit() {
    let root = repository(&[("shop.yaml", APPLICATION), ("apps/job.yaml", JOB)]);
    let sources = sources(root.path());
    let previous = read_repository(&sources);
    for (job, interferes) in [(JOB, false), (&JOB.replace("web:1", "web:2"), true)] {
        std::fs::write(root.path().join("apps/job.yaml"), job).unwrap();
        let current = read_current(&sources, Some(&previous));
        let later = [Path::new("apps/policy.yaml")];
        assert_eq!(check::internal::may_interfere(&sources, &previous, &current, &later), interferes, "{job}");
    }
}

#[test]
fn an_unrendered_chart_can_delete_data_without_pruning() {
    let passive = REMOTE.replace("prune: true", "");
    for values in [
        "valuesObject: {apps: [one], image: {tag: old}}",
        "values: '{apps: [one], image: {tag: old}}'",
        "parameters: [{name: apps, value: one}, {name: image.tag, value: old}]",
    ] {
        let application = passive.replace("chart: db", &format!("chart: db, helm: {{{values}}}"));
        for from in ["one", "old"] {
            let report = review(&[("a.yaml", &application)], &[("a.yaml", &application.replace(from, "new"))]);
            assert_eq!(severities(&report, "not compared"), ["warning"], "{values} {from}: {report}");
        }
    }
}

#[test]
#[ignore = "needs helm"]
fn a_values_file_of_an_unrendered_chart_can_delete_data_without_pruning() {
    let application = APPLICATION.replace("prune: true", "").replace("path: apps", "path: chart");
    let chart =
        CHART.1.replace('}', ", dependencies: [{name: a, version: 1.0.0, repository: 'https://charts.example'}]}");
    let values = "a: {apps: [one], image: {tag: old}}";
    let files = [("a.yaml", &*application), (CHART.0, &chart), ("chart/values.yaml", values)];
    for from in ["one", "old"] {
        let report = review(&files, &[("chart/values.yaml", &values.replace(from, "new"))]);
        assert_eq!(severities(&report, "not compared"), ["warning"], "{from}: {report}");
    }
}

#[test]
#[ignore = "needs kubectl"]
fn the_rules_of_a_source_can_hide_a_root() {
    let source =
        "{apiVersion: source.toolkit.fluxcd.io/v1, kind: GitRepository, metadata: {name: fleet}, spec: {url: a}}";
    let files = [("clusters/prod/apps.yaml", FLUX), ("clusters/prod/source.yaml", source), ("apps/a.yaml", CLAIM)];
    let ignoring = source.replace("url: a", "url: a, ignore: /clusters");
    for edit in [
        (".sourceignore", "/*\n!/apps"),
        ("clusters/.sourceignore", "apps.yaml"),
        ("clusters/prod/source.yaml", &ignoring),
    ] {
        let report = review(&files, &[edit]);
        assert_eq!(severities(&report, "not compared"), ["warning"], "{report}");
    }
}

#[test]
#[ignore = "needs kubectl"]
fn a_path_of_another_repository_reads_no_file_of_this_one() {
    let flux = FLUX
        .replace("flux-system", "other")
        .replace("  postBuild: {substituteFrom: [{kind: Secret, name: vars}]}\n", "");
    for (deployer, expected) in [
        (flux.clone(), "note"),
        (APPLICATION.to_owned(), "note"),
        (flux.replace("GitRepository", "OCIRepository"), "warning"),
        (flux.replace("./apps", "./"), "warning"),
        (APPLICATION.replace("path: apps", "path: ."), "warning"),
    ] {
        let report = review(&[("shop.yaml", &deployer)], &[("ansible/hosts.yaml", "a: b")]);
        assert_eq!(severities(&report, "no deployed build reads"), [expected], "{deployer}: {report}");
    }
}

/// Returns a ResourceSet with the fields of a spec.
fn resource_set(spec: &str) -> String {
    format!("apiVersion: fluxcd.controlplane.io/v1\nkind: ResourceSet\nmetadata: {{name: tenants}}\nspec:\n  {spec}")
}

#[test]
#[ignore = "needs helm"]
fn a_controller_may_render_a_chart_with_other_values() {
    let set = resource_set("resources: [{spec: {chart: {spec: {chart: chart, sourceRef: {kind: GitRepository}}}}}]");
    let generated = "apiVersion: source.extensions.fluxcd.io/v1beta1
kind: ArtifactGenerator
metadata: {name: all, namespace: shop}
spec: {artifacts: [{name: db, copy: [{from: '@m/chart/'}]}, {name: db-extras, copy: [{from: '@m/other/'}]}]}
---
apiVersion: helm.toolkit.fluxcd.io/v2
kind: HelmRelease
metadata: {name: db, namespace: shop}
spec: {interval: 1h, chartRef: {kind: ExternalArtifact, name: db}}";
    let optional = |name: &str| format!("{{{{ if .Values.{name} }}}}\n{CLAIM}\n{{{{ end }}}}");
    for (other, name) in [(&*set, "not compared: ResourceSet/"), (generated, "not compared: HelmRelease/shop/db")] {
        let files = [CHART, ("release.yaml", RELEASE), ("set.yaml", other), (TEMPLATE, &optional("a"))];
        let report = review(&files, &[(TEMPLATE, &optional("b")), ("chart/templates/b.yaml", CONFIG_MAP)]);
        assert_eq!(severities(&report, name), ["warning"], "{report}");
        expect(&review(&files, &[("other/b.yaml", CONFIG_MAP)]), name, false);
    }
}

#[test]
fn a_controller_may_read_the_paths_that_its_resource_names() {
    let flux = |path: &str, kind: &str| format!("{{spec: {{path: '{path}', sourceRef: {{kind: {kind}, name: a}}}}}}");
    let git = |path: &str| format!("resources: [{}]", flux(path, "GitRepository"));
    let template =
        |body: &str| format!("resourcesTemplate: |\n    <<- range inputs.all >>\n    {body}\n    <<- end >>");
    let foreign = "{kind: GitRepository, metadata: {name: a}, spec: {url: 'https://git.example/us/other'}}";
    for (spec, is_read) in [
        (git("./apps"), true),
        (git("./apps/<< inputs.tenant >>"), true),
        (git("./app<< inputs.suffix >>"), true),
        (git(""), true),
        (git("./tenants/<< inputs.tenant >>"), true),
        (git("./parents"), true),
        (git("./other/<< inputs.tenant >>"), false),
        (format!("resources: [{}, {foreign}]", flux("", "GitRepository")), false),
        (format!("resources: [{}]", flux("./", "OCIRepository")), false),
        (format!("resources: [{}]", flux("./apps", "OCIRepository")), true),
        ("resources: [{spec: {source: {repoURL: 'https://git.example/us/fleet', path: apps}}}]".to_owned(), true),
        ("resources: [{spec: {source: {repoURL: 'https://git.example/us/other', path: apps}}}]".to_owned(), false),
        (template(&flux("apps", "GitRepository")), true),
        (template(&flux("other", "GitRepository")), false),
        (template("kind: GitRepository\n    ]"), true),
    ] {
        let files = [
            (".git/config", "[remote \"origin\"]\nurl = https://git.example/us/fleet\n"),
            ("shop.yaml", &*APPLICATION.replace("repoURL: git", "repoURL: 'https://git.example/us/fleet'")),
            ("set.yaml", &resource_set(&spec)),
            ("apps/a.yaml", CONFIG_MAP),
            ("tenants/a/kustomization.yaml", "resources: [../../apps/a.yaml]"),
            ("parents/a.yaml", &flux("apps", "GitRepository")),
        ];
        let report = review(&files, &[("apps/a.yaml", &format!("{CONFIG_MAP}data: {{a: b}}"))]);
        let expected = Vec::from_iter(is_read.then_some("warning"));
        assert_eq!(severities(&report, "not compared: ResourceSet/"), expected, "{spec}: {report}");
        expect(&review(&files, &[("apps/README.md", "Text")]), "not compared", false);
    }
}

#[test]
fn data_that_leaves_a_built_source_is_listed_beside_an_unknown_one() {
    let application = |version: &str| {
        let remote = format!("{{repoURL: 'https://charts.example', chart: db, targetRevision: {version}}}");
        APPLICATION.replace(
            "source: {repoURL: git, path: apps}",
            &format!("sources: [{{repoURL: git, path: apps}}, {remote}]"),
        )
    };
    let files = [("shop.yaml", &*application("1.0.0")), ("apps/a.yaml", CLAIM), ("apps/b.yaml", CONFIG_MAP)];
    for (removed, is_listed) in [("apps/a.yaml", true), ("apps/b.yaml", false)] {
        let report = review(&files, &[("shop.yaml", &application("1.0.1")), (removed, "")]);
        expect(&report, "not compared: PersistentVolumeClaim/default/data", is_listed);
    }
}

#[test]
fn a_part_of_a_custom_resource_is_more_than_its_harmless_fields() {
    for (old, new, is_unknown) in [
        ("postgres: {version: '16', resources: {requests: {memory: 1Gi}}}", "", true),
        ("databases: {orders: {version: '16'}}", "databases: {sales: {version: '16'}}", true),
        ("databases: [{version: '15'}, {version: '16'}]", "databases: [{version: '16'}]", true),
        ("postgres: {version: '16', resources: {requests: {memory: 1Gi}}}", "postgres: {version: '17'}", false),
        ("tolerations: [{key: a}], image: {tag: a}", "", false),
        ("", "postgres: {version: '16'}", false),
    ] {
        let [old, new] = [old, new].map(|fields| {
            format!("{{apiVersion: example.com/v1, kind: Shop, metadata: {{name: a}}, spec: {{tier: gold, {fields}}}}}")
        });
        expect(&review(&[("a.yaml", &old)], &[("a.yaml", &new)]), "not compared", is_unknown);
    }
}
