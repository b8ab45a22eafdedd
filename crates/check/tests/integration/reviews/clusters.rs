//! The clusters that Argo CD's selectors and roots stand for.

use super::*;

const POD: &str = "{apiVersion: v1, kind: Pod, metadata: {name: debug}, spec: {containers: [{name: a, image: a}]}}";
const RESTRICTED: &str = "{apiVersion: v1, kind: Namespace,
    metadata: {name: shop, labels: {pod-security.kubernetes.io/enforce: restricted}}}";

/// Returns an ApplicationSet that deploys a directory to the clusters with some labels.
fn selecting(directory: &str, labels: &str) -> String {
    application_set(&format!("{{clusters: {{selector: {{matchLabels: {{{labels}}}}}}}}}"))
        .replace("name: all", &format!("name: {directory}"))
        .replace("metadata: {name: '", &format!("metadata: {{name: '{directory}-"))
        .replace("path: apps", &format!("path: {directory}"))
        .replace("namespace: default", "namespace: shop")
}

/// Reviews the directories `one`, for the clusters with some labels, and `prod`, for those with `env: prod`.
fn review_beside_prod(labels: &str, files: &Files, edits: &Files) -> String {
    let sets = format!("{}---\n{}", selecting("one", labels), selecting("prod", "env: prod"));
    review(&[&[("sets.yaml", &*sets), ("one/a.yaml", CONFIG_MAP), ("prod/a.yaml", CONFIG_MAP)], files].concat(), edits)
}

fn loses_data(report: &str, selector: &str) -> bool {
    !severities(report, &format!("data loss in the cluster <cluster>[{selector}]")).is_empty()
}

fn mounting_pod() -> String {
    POD.replace("spec: {", "spec: {volumes: [{name: v, persistentVolumeClaim: {claimName: data}}], ")
}

#[test]
fn a_namespace_proves_an_error_only_in_the_clusters_that_are_known_to_have_it() {
    for (labels, is_rejected) in
        [("env: prod", true), ("", true), ("env: test", false), ("zone: a", false), ("env: '{{a}}'", false)]
    {
        let report = review_beside_prod(labels, &[("one/b.yaml", RESTRICTED)], &[("prod/b.yaml", POD)]);
        assert_eq!(severities(&report, "PodSecurity"), Vec::from_iter(is_rejected.then_some("error")), "{report}");
    }
}

#[test]
fn a_copy_for_other_clusters_is_a_new_object() {
    let smaller = CLAIM.replace("1Gi", "1Mi");
    let report = review_beside_prod("env: test", &[("one/b.yaml", CLAIM)], &[("prod/b.yaml", &smaller)]);
    expect(&report, "[env=prod]", true);
    expect(&report, r#""action":"add""#, true);
    expect(&report, r#""severity":"error""#, false);
}

#[test]
fn a_claim_may_come_from_any_overlapping_selection() {
    for (labels, is_missing) in [("", false), ("zone: a", false), ("env: prod, zone: a", false), ("env: test", true)] {
        let (files, pod) = ([("one/b.yaml", CLAIM)], mounting_pod());
        expect(&review_beside_prod(labels, &files, &[("prod/b.yaml", &pod)]), "PersistentVolumeClaim data", is_missing);
        let report = review_beside_prod(labels, &[files[0], ("prod/b.yaml", &pod)], &[("one/b.yaml", "")]);
        expect(&report, "this change removes PersistentVolumeClaim", !is_missing);
    }
}

#[test]
fn a_deleted_namespace_takes_the_objects_of_overlapping_selections() {
    for (labels, is_lost) in [("", true), ("zone: a", true), ("env: test", false)] {
        let files = [("one/b.yaml", RESTRICTED), ("prod/b.yaml", CLAIM)];
        let report = review_beside_prod(labels, &files, &[("one/b.yaml", "")]);
        assert_eq!(loses_data(&report, "env=prod"), is_lost, "{report}");
    }
}

#[test]
fn the_generators_of_one_set_can_select_separate_clusters() {
    let generator = |env| format!("{{clusters: {{selector: {{matchLabels: {{env: {env}}}}}, values: {{a: {env}}}}}}}");
    let set = |generators: &str| application_set(generators).replace("path: apps", "path: '{{values.a}}'");
    let both = set(&format!("{}, {}", generator("prod"), generator("test")));
    let files = [("set.yaml", &*both), ("prod/a.yaml", CLAIM), ("test/a.yaml", CLAIM)];
    for edit in [("test/a.yaml", CONFIG_MAP), ("set.yaml", &set(&generator("prod")))] {
        let report = review(&files, &[edit]);
        assert!(loses_data(&report, "env=test"), "{report}");
        assert!(!loses_data(&report, "env=prod"), "{report}");
    }
    let wider =
        both.replace("matchLabels: {env: test}", "matchExpressions: [{key: env, operator: NotIn, values: [prod]}]");
    expect(&review(&files, &[("set.yaml", &wider)]), "data loss", false);
}

#[test]
fn the_base_of_a_merge_selects_its_clusters() {
    let [base, overlay] =
        ["zone: a", "env: prod"].map(|it| format!("{{clusters: {{selector: {{matchLabels: {{{it}}}}}}}}}"));
    let set = application_set(&format!("{{merge: {{mergeKeys: [server], generators: [{base}, {overlay}]}}}}"));
    let report = review(&[("set.yaml", &set), ("apps/a.yaml", CLAIM)], &[("apps/a.yaml", CONFIG_MAP)]);
    assert!(loses_data(&report, "zone=a"), "{report}");
}

/// Returns the Applications `prod` and `test`, which each deploy their directory to the local cluster.
fn local_roots() -> [String; 2] {
    ["prod", "test"].map(|env| {
        let local = APPLICATION.replace("prod", "in-cluster");
        local.replace("name: shop", &format!("name: {env}")).replace("path: apps", &format!("path: apps/{env}"))
    })
}

#[test]
fn roots_that_deploy_the_same_workload_are_separate_clusters() {
    let [prod, test] = local_roots();
    let database = STATEFUL_SET.replace("${V}", "1");
    let files = [("prod/root.yaml", &*prod), ("test/root.yaml", &test), ("apps/prod/a.yaml", &database)];
    let renamed = database.replace("name: db", "name: orders");
    let report = review(&[&files[..], &[("apps/test/a.yaml", &database)]].concat(), &[("apps/prod/a.yaml", &renamed)]);
    assert_eq!(severities(&report, "is left behind"), ["warning"], "{report}");
    expect(&report, "in-cluster", false);
    // A new copy does not move the existing objects to other clusters.
    let report = review(&[&files[..], &[("apps/test/a.yaml", CLAIM)]].concat(), &[("apps/test/b.yaml", &database)]);
    expect(&report, r#""action":"delete""#, false);
}

#[test]
fn an_object_for_all_clusters_must_be_valid_in_each_selection() {
    for (labels, is_rejected) in [("", true), ("env: test", false), ("zone: a", false)] {
        let report = review_beside_prod(labels, &[("prod/b.yaml", RESTRICTED)], &[("one/b.yaml", POD)]);
        assert_eq!(severities(&report, "PodSecurity"), Vec::from_iter(is_rejected.then_some("error")), "{report}");
        assert_eq!(severities(&report, "applies to <cluster>[env=prod]"), severities(&report, "PodSecurity"));
    }
}

#[test]
fn roots_in_one_directory_can_be_separate_clusters() {
    let [prod, test] = local_roots();
    let database = STATEFUL_SET.replace("${V}", "1");
    let only_prod = [("roots/prod.yaml", &*prod), ("apps/prod/a.yaml", &database), ("apps/prod/b.yaml", CLAIM)];
    let of_test = [("roots/test.yaml", &*test), ("apps/test/a.yaml", &database)];
    let files = [&only_prod[..], &of_test].concat();
    let report = review(&files, &[("apps/prod/a.yaml", &database.replace("name: db", "name: orders"))]);
    assert_eq!(severities(&report, "is left behind"), ["warning"], "{report}");
    let report = review(&files, &[("apps/test/b.yaml", &CLAIM.replace("1Gi", "1Mi"))]);
    expect(&report, r#""severity":"error""#, false);
    // A new root may be a copy whose namespace was forgotten.
    let report = review(&only_prod, &[of_test[0], ("apps/test/a.yaml", &database.replace("image: db", "image: a"))]);
    expect(&report, r#""action":"change""#, true);
}

#[test]
#[ignore = "needs kubectl"]
fn overlays_that_patch_the_path_of_a_shared_bootstrap_are_clusters() {
    let kustomization = |name: &str, path: &str| {
        format!(
            "apiVersion: kustomize.toolkit.fluxcd.io/v1
kind: Kustomization
metadata: {{name: {name}, namespace: flux-system}}
spec: {{interval: 1h, path: './{path}', prune: true, targetNamespace: flux-system, sourceRef: {{kind: GitRepository, name: fleet}}}}
"
        )
    };
    let overlay = "{resources: [../base], patches: [{path: path.yaml}]}";
    let files = [
        ("apps/flux-system/base/kustomization.yaml", "resources: [sync.yaml]"),
        ("apps/flux-system/base/sync.yaml", &kustomization("flux-system", "clusters/${ENVIRONMENT}/${CLUSTER}")),
        ("apps/flux-system/prod/kustomization.yaml", "resources: [../base]"),
        ("apps/web/a.yaml", CONFIG_MAP),
        ("clusters/prod/base/kustomization.yaml", "resources: [../../../apps/flux-system/prod, web.yaml]"),
        ("clusters/prod/base/web.yaml", &kustomization("web", "apps/web")),
        ("clusters/prod/00/kustomization.yaml", overlay),
        ("clusters/prod/00/path.yaml", &kustomization("flux-system", "clusters/prod/00")),
        ("clusters/prod/01/kustomization.yaml", overlay),
        ("clusters/prod/01/path.yaml", &kustomization("flux-system", "clusters/prod/01")),
    ];
    let report = review(&files, &[("apps/web/a.yaml", &CONFIG_MAP.replace("settings", "BAD"))]);
    assert_eq!(severities(&report, "RFC 1123"), ["error"], "{report}");
    expect(&report, r#""clusters":2"#, true);
}

#[test]
fn the_secret_of_a_cluster_tells_whether_a_url_is_that_of_a_name() {
    let secret = "{apiVersion: v1, kind: Secret, stringData: {name: prod, server: 'https://prod.example'}, \
        metadata: {name: prod, labels: {argocd.argoproj.io/secret-type: cluster}}}";
    let files = [("shop.yaml", APPLICATION), ("prod.yaml", secret), ("apps/a.yaml", CLAIM)];
    for (host, has_moved) in [("prod", false), ("staging", true)] {
        let edited = APPLICATION.replace("name: prod", &format!("server: 'https://{host}.example'"));
        expect(&review(&files, &[("shop.yaml", &edited)]), r#""action":"orphan""#, has_moved);
    }
}
