//! The input that Helm or a schema accepts, and that a deployer or kustomize refuses or reads in another way.

use super::*;

const OPTIONAL_CLAIM: &str = "{{ if not .Values.external }}
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: data}
spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
{{ end }}
";

#[test]
#[ignore = "needs helm"]
fn flux_fails_on_output_that_kustomize_cannot_read() {
    let in_namespace = |name| CONFIG_MAP.replace("settings", &format!("settings, namespace: {name}"));
    let hook = CONFIG_MAP.replace("settings", "settings, annotations: {helm.sh/hook: pre-install}");
    for (added, expected) in [
        (CONFIG_MAP.replace("settings", "other, labels: {a: b, a: c}"), &["error"][..]),
        (CONFIG_MAP.replace("name:", "generateName:"), &["error"]),
        (CONFIG_MAP.to_owned(), &["error"]),
        (in_namespace("default"), &["error"]),
        (in_namespace("other"), &[]),
        (hook, &[]),
    ] {
        let edit = [("chart/templates/b.yaml", &*added)];
        let report = review(&[CHART, ("release.yaml", RELEASE), (TEMPLATE, CONFIG_MAP)], &edit);
        assert_eq!(severities(&report, "post-renderer fails"), expected, "{report}");
        let application = APPLICATION.replace("path: apps", "path: chart");
        expect(&review(&[CHART, ("shop.yaml", &application), (TEMPLATE, CONFIG_MAP)], &edit), "fails on", false);
    }
}

#[test]
#[ignore = "needs helm"]
fn client_side_apply_drops_the_nulls_in_the_values_of_a_child() {
    let child = |values: &str| {
        let source = format!("path: chart, helm: {{valuesObject: {values}}}");
        APPLICATION.replace("name: shop", "name: child").replace("path: apps", &source)
    };
    let parent = APPLICATION.replace("name: prod", "name: in-cluster");
    let server_side = parent.replace("syncPolicy: {", "syncPolicy: {syncOptions: [ServerSideApply=true], ");
    for (parent, is_lost) in [(&parent, true), (&server_side, false)] {
        let old = child("{external: false}");
        let defaults = ("chart/values.yaml", "external: true");
        let files = [CHART, defaults, (TEMPLATE, OPTIONAL_CLAIM), ("shop.yaml", parent), ("apps/a.yaml", &old)];
        expect(&review(&files, &[("apps/a.yaml", &child("{external: null}"))]), "data loss", is_lost);
    }
}

fn review_inflation(old: &str, new: &str, template: &str) -> String {
    let kustomization = |fields| format!("helmCharts: [{{name: db, {fields}}}]");
    let files = [
        ("shop.yaml", APPLICATION),
        ("apps/kustomization.yaml", &kustomization(old)),
        ("apps/own.yaml", "external: false"),
        ("apps/empty.yaml", ""),
        ("outside.yaml", "external: false"),
        ("apps/charts/db/Chart.yaml", "{apiVersion: v2, name: db, version: 1.0.0}"),
        ("apps/charts/db/values.yaml", "{external: true, limits: {cpu: 1}}"),
        ("apps/charts/db/templates/a.yaml", OPTIONAL_CLAIM),
    ];
    review(&files, &[("apps/kustomization.yaml", &kustomization(new)), ("apps/charts/db/templates/a.yaml", template)])
}

#[test]
#[ignore = "needs helm"]
fn inline_values_are_merged_as_kustomize_does() {
    for (new, is_lost) in [
        ("valuesInline: {external: false, limits: {cpu: 2}}", false),
        ("valuesInline: {external: null}", true),
        ("valuesInline: {external: null}, valuesFile: own.yaml", true),
        ("valuesInline: {limits: null}, valuesFile: own.yaml", false),
        ("valuesInline: {external: null}, valuesMerge: replace", false),
        ("valuesInline: {}, valuesFile: own.yaml, valuesMerge: replace", false),
        ("valuesInline: {external: false}, valuesMerge: merge", true),
        ("valuesInline: {external: true}, valuesFile: own.yaml, valuesMerge: merge", false),
    ] {
        let report = review_inflation("valuesInline: {external: false}", new, OPTIONAL_CLAIM);
        assert_eq!(report.contains("data loss"), is_lost, "{new}: {report}");
        expect(&report, r#""severity":"error""#, false);
    }
}

#[test]
#[ignore = "needs helm"]
fn the_charts_on_which_kustomize_fails_are_errors() {
    let repeated = CONFIG_MAP.replace("settings", "settings, labels: {a: b, a: c}");
    for (new, template, part, severity) in [
        ("version: 1.0", OPTIONAL_CLAIM, "version must be a string", "error"),
        ("valuesMerge: mrege", OPTIONAL_CLAIM, "valuesMerge must be", "error"),
        ("valuesInline: {limits: none}", OPTIONAL_CLAIM, "cannot merge limits", "error"),
        ("valuesInline: {limits: {cpu: [1]}}", OPTIONAL_CLAIM, "cannot merge limits.cpu", "error"),
        ("valuesInline: {a: b}, valuesFile: empty.yaml", OPTIONAL_CLAIM, "valid YAML mapping", "error"),
        ("releaseName: db", &repeated, "kustomize fails on a duplicate key", "error"),
        ("valuesFile: ../outside.yaml", OPTIONAL_CLAIM, "LoadRestrictionsNone", "warning"),
    ] {
        let report = review_inflation("releaseName: db", new, template);
        assert_eq!(severities(&report, part), [severity], "{report}");
    }
}

#[test]
fn the_sources_that_argo_cd_refuses_are_reported() {
    let source = |fields: &str| APPLICATION.replace("repoURL: git, path: apps", fields);
    for (new, part, expected) in [
        ("repoURL: u, path: ./web/../apps", "Argo CD", &[][..]),
        ("repoURL: u, path: /apps", "absolute path", &["error"]),
        ("repoURL: u, path: ../apps", "leaves the repository", &["error"]),
        ("repoURL: u, path: ''", "a path or a chart", &["error"]),
        ("repoURL: u, ref: values", "a path or a chart", &["error"]),
        ("repoURL: u, chart: db", "targetRevision", &["error"]),
        ("repoURL: '', path: apps", "repoURL", &["error"]),
        ("path: apps", "repoURL", &["error"]),
    ] {
        let files = [("shop.yaml", &*source("repoURL: u, path: apps")), ("apps/a.yaml", CLAIM)];
        let report = review(&files, &[("shop.yaml", &source(new))]);
        assert_eq!(severities(&report, part), expected, "{report}");
        expect(&report, "data loss", false);
    }
}

#[test]
fn a_mistake_that_every_version_of_a_deployers_crd_rejects_is_an_error() {
    for (old, new, message) in [
        ("path: apps", "path: apps, helm: {values: {a: b}}", "spec.source.helm.values: must be a string"),
        ("path: apps", "path: apps, directory: recurse", "spec.source.directory: must be a mapping"),
        ("prune: true", "prune: 'true'", "spec.syncPolicy.automated.prune: must be true or false"),
        ("automated:", "syncOptions: Prune=false, automated:", "spec.syncPolicy.syncOptions: must be a list"),
        (", project: main", "", "spec.project: Required value"),
        ("  interval: 1h\n", "", "spec.interval: Required value"),
        ("kind: GitRepository, ", "", "sourceRef.kind: Required value"),
        ("  chart:", "  dependsOn: [db]\n  chart:", "spec.dependsOn[0]: must be a mapping"),
        ("  chart:", "  valuesFrom: {kind: Secret, name: a}\n  chart:", "spec.valuesFrom: must be a list"),
        ("  chart:", "  install: {remediation: {retries: three}}\n  chart:", "retries: must be an integer"),
        ("  chart:", "  values:", "either chart or chartRef must be set"),
        ("source: {repoURL: git, path: apps}, ", "", "Argo CD needs a source"),
        ("source: {repoURL: git, path: apps}", "sources: []", "Argo CD needs a source"),
        ("project: main", "project: main, revisionHistoryLimit: 1, later: 1", ""),
    ] {
        let deployers = format!("{APPLICATION}---\n{}", RELEASE.replace("flux-system", "other"));
        let files = [("shop.yaml", &*deployers), ("apps/a.yaml", CLAIM)];
        let report = review(&files, &[("shop.yaml", &deployers.replace(old, new))]);
        if message.is_empty() {
            expect(&report, r#""severity":"error""#, false);
        } else {
            assert_eq!(severities(&report, message), ["error"], "{report}");
        }
    }
}

#[test]
#[ignore = "needs kubectl"]
fn the_kustomizations_that_argo_cd_cannot_build_are_errors() {
    let labels = "resources: [a.yaml]\ncommonAnnotations: {team: a}";
    for (kustomization, options, is_refused) in [
        ("kind: Kustomization\nresources:", "", true),
        ("kind: Kustomization\nresources: []", "", false),
        ("kind: Kustomization", "namePrefix: a", false),
        (labels, "commonAnnotations: {team: b}", true),
        (labels, "commonAnnotations: {team: b}, forceCommonAnnotations: true", false),
        (labels, "commonAnnotations: {owner: b}", false),
    ] {
        let files =
            [("shop.yaml", APPLICATION), ("apps/kustomization.yaml", "resources: [a.yaml]"), ("apps/a.yaml", CLAIM)];
        let application = with_options(&format!("kustomize: {{{options}}}"));
        let report = review(&files, &[("shop.yaml", &application), ("apps/kustomization.yaml", kustomization)]);
        expect(&report, r#""severity":"error""#, is_refused);
    }
}

#[test]
#[ignore = "needs helm"]
fn words_such_as_off_are_strings_where_kustomize_reads_a_chart() {
    let application = APPLICATION.replace("path: apps", "path: chart");
    let hook = CONFIG_MAP.replace("settings", "settings, annotations: {helm.sh/hook: pre-upgrade}");
    for (deployer, object, field, is_rejected) in [
        (RELEASE, CONFIG_MAP, "data: {mode: off}", false),
        (RELEASE, CONFIG_MAP, "data: {mode: false}", true),
        (RELEASE, CONFIG_MAP, "immutable: no", true),
        (RELEASE, &hook, "data: {mode: off}", true),
        (&application, CONFIG_MAP, "data: {mode: off}", true),
        (&application, CONFIG_MAP, "immutable: no", false),
    ] {
        let edited = format!("{object}{field}");
        let report = review(&[CHART, ("deployer.yaml", deployer), (TEMPLATE, object)], &[(TEMPLATE, &edited)]);
        expect(&report, r#""severity":"error""#, is_rejected);
    }
    for (field, is_rejected) in [("data: {mode: off}", false), ("immutable: no", true)] {
        let report = review_inflation("", "", &format!("{CONFIG_MAP}{field}"));
        expect(&report, r#""severity":"error""#, is_rejected);
    }
}

#[test]
#[ignore = "needs kubectl"]
fn flux_accepts_more_than_kustomize_only_in_the_top_kustomization() {
    let (top, base) = ("apps/kustomization.yaml", "apps/base/kustomization.yaml");
    let files =
        [("flux.yaml", FLUX), (top, "resources: [base]"), (base, "resources: [a.yaml]"), ("apps/base/a.yaml", CLAIM)];
    for (field, warning) in [
        ("images: [{name: web, newTag: 1.10}]", "quote this value"),
        ("labels: [{pairs: {backup: true}}]", "quote this value"),
        ("nameprefixes: a", "Flux ignores the unknown field"),
    ] {
        let report = review(&files, &[(top, &format!("resources: [base]\n{field}"))]);
        assert_eq!(severities(&report, warning), ["warning"], "{report}");
        expect(&report, r#""severity":"error""#, false);
        expect(&review(&files, &[(base, &format!("resources: [a.yaml]\n{field}"))]), r#""severity":"error""#, true);
    }
    expect(&review(&files, &[(top, "resource: [base]")]), "data loss", true);
}

#[test]
fn the_metadata_of_a_custom_resource_is_checked_without_its_crd() {
    for (metadata, expected) in [
        ("name: '*.example.com'", &["warning"][..]),
        ("name: a, labels: {team: Web Shop}", &["warning"]),
        ("name: a, annotations: {'owned by': shop}", &["warning"]),
        ("name: a, annotations: {argocd.argoproj.io/sync-wave: 1}", &["warning"]),
        ("name: a, labels: [a]", &["warning"]),
        ("name: a, labels: {team: null}, annotations: null", &[]),
        ("name: '${NAME}', labels: {team: '${TEAM}'}", &[]),
        ("name: example.com, labels: {team: shop}", &[]),
    ] {
        let object = format!("{{apiVersion: example.com/v1, kind: Widget, metadata: {{{metadata}}}}}");
        let report = review(&[("a.yaml", CONFIG_MAP)], &[("b.yaml", &object)]);
        assert_eq!(severities(&report, "no CRD allows"), expected, "{report}");
    }
}

#[test]
fn an_object_that_does_not_fit_in_storage_is_an_error() {
    for (kibibytes, expected) in [(1500, &[][..]), (1540, &["error"])] {
        let text = "a".repeat(kibibytes << 10);
        let widget = format!("{{apiVersion: example.com/v1, kind: Widget, metadata: {{name: a}}, text: {text}}}");
        for object in [widget, DEPLOYMENT.replace("image: web", &format!("image: web, args: [{text}]"))] {
            let report = review(&[("a.yaml", CONFIG_MAP)], &[("b.yaml", &object)]);
            assert_eq!(severities(&report, "request is too large"), expected, "{report}");
        }
    }
}

#[test]
#[ignore = "needs helm"]
fn a_chart_cannot_render_metadata_that_no_crd_allows() {
    let widget = "{apiVersion: example.com/v1, kind: Widget, metadata: {name: Shop}}";
    let files = [("shop.yaml", &*APPLICATION.replace("path: apps", "path: chart")), CHART, (TEMPLATE, CONFIG_MAP)];
    for (object, expected) in [(widget, "warning"), (&REMOTE.replace("name: db", "name: DB"), "error")] {
        let report = review(&files, &[("chart/templates/b.yaml", object)]);
        assert_eq!(severities(&report, "no CRD allows"), [expected], "{report}");
    }
}

#[test]
#[ignore = "needs kubectl"]
fn an_interval_of_flux_needs_one_of_four_units() {
    for (interval, is_valid) in
        [("1h30m", true), ("1.5s", true), ("500ms", true), ("1d", false), ("5", false), ("m", false)]
    {
        let report =
            review(&with_variables(CONFIG_MAP), &[("flux.yaml", &FLUX.replace("1h", &format!("'{interval}'")))]);
        expect(&report, "spec.interval: must be a duration", !is_valid);
    }
}

#[test]
fn the_selectors_and_the_values_of_a_generator_have_only_strings() {
    for (generator, expected) in [
        ("clusters: {selector: {matchLabels: {env: true}}}", &["error"][..]),
        ("clusters: {selector: {matchLabels: {env: 'true'}}}", &[]),
        ("clusters: {selector: {matchExpressions: [{key: a, operator: In, values: [1]}]}}", &["error"]),
        ("clusters: {values: {replicas: 2}}", &["error"]),
        ("clusters: {}, selector: {matchLabels: {env: true}}", &["error"]),
    ] {
        let report = review_generators("{clusters: {}}", &format!("{{{generator}}}"));
        assert_eq!(severities(&report, "must be a string"), expected, "{report}");
    }
}

#[test]
fn the_advice_about_the_name_of_a_finalizer_is_a_note() {
    let widget = "{apiVersion: example.com/v1, kind: Widget, metadata: {name: a, finalizers: [cleanup.example.com]}}";
    let report = review(&[("crd.yaml", WIDGETS)], &[("a.yaml", widget)]);
    assert_eq!(severities(&report, "prefer a domain-qualified"), ["note"], "{report}");
    let report = partial::check(&[("crd.yaml", WIDGETS), ("a.yaml", widget)]);
    assert_eq!(severities(&report, "prefer a domain-qualified"), ["warning"], "{report}");
}

#[test]
#[ignore = "needs kubectl"]
fn a_resource_of_unknown_scope_may_need_the_namespace_that_it_loses() {
    let deployer = FLUX.replace("  targetNamespace: shop\n", "");
    let resource =
        |metadata: &str| format!("{{apiVersion: cert-manager.io/v1, kind: Certificate, metadata: {{{metadata}}}}}");
    for (metadata, expected) in [("name: a", &["warning"][..]), ("name: b", &[]), ("name: a, namespace: other", &[])] {
        let files = [("flux.yaml", &*deployer), ("apps/a.yaml", &resource("name: a, namespace: shop"))];
        let report = review(&files, &[("apps/a.yaml", &resource(metadata))]);
        assert_eq!(severities(&report, "namespace not specified"), expected, "{metadata}");
    }
}

#[test]
#[ignore = "needs kubectl"]
fn a_repeated_key_that_stops_kustomize_is_located() {
    let repeated = DEPLOYMENT.replace("  selector:", "  replicas: 1\n  replicas: 2\n  selector:");
    let report = review(&with_variables(CLAIM), &[("apps/web.yaml", &repeated)]);
    expect(&report, r#"apps/web.yaml","line":6,"message":"kustomize fails, because the mapping key"#, true);
    assert_eq!(severities(&report, "already defined"), ["error"], "{report}");
}

#[test]
fn a_deployer_has_only_the_versions_of_its_tool() {
    for (version, is_unknown) in [("v1", true), ("v1alpha1", false)] {
        let edited = APPLICATION.replace("v1alpha1", version).replace("project: main", "project: other");
        let report = review(&[("shop.yaml", APPLICATION), ("apps/a.yaml", CONFIG_MAP)], &[("shop.yaml", &edited)]);
        assert_eq!(
            severities(&report, "did you mean v1alpha1"),
            Vec::from_iter(is_unknown.then_some("warning")),
            "{report}"
        );
    }
}

#[test]
fn an_application_with_a_placeholder_for_its_repository_proves_no_error() {
    for (url, severity) in
        [("<THIS_REPO_URL>", "warning"), ("https://git.example/<OWNER>/a", "warning"), ("git", "error")]
    {
        let application = APPLICATION.replace("repoURL: git", &format!("repoURL: '{url}'"));
        let files = [("shop.yaml", &*application), ("apps/a.yaml", CONFIG_MAP)];
        let report = review(&files, &[("apps/b.yaml", &DEPLOYMENT.replace("{name: web}", "{name: <NAME>}"))]);
        assert_eq!(severities(&report, "metadata.name: Invalid value"), [severity], "{report}");
    }
}

#[test]
fn the_name_of_a_deployer_must_be_a_string() {
    for (old, new) in [("name: shop", "name: n"), ("name: shop", "name: 2027"), ("namespace: argocd", "namespace: 1")] {
        let report = review(&[("apps/a.yaml", CONFIG_MAP)], &[("shop.yaml", &APPLICATION.replace(old, new))]);
        assert_eq!(severities(&report, "is not a string; quote it"), ["error"], "{report}");
    }
}
