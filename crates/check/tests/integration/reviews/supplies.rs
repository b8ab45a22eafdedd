//! The copies of ConfigMaps from which a cluster takes its variables and its Helm values.

use super::*;

const OPTIONAL: &str = "[{kind: ConfigMap, name: settings, optional: true}]";

fn kustomization(path: &str, more: &str) -> String {
    format!(
        "{{apiVersion: kustomize.toolkit.fluxcd.io/v1, kind: Kustomization, metadata: {{name: apps, namespace: shop}}, spec: {{
        interval: 1h, path: {path}, prune: true, targetNamespace: shop, sourceRef: {{kind: GitRepository, name: flux-system}}, {more}}}}}"
    )
}

fn settings(data: &str) -> String {
    format!("{{apiVersion: v1, kind: ConfigMap, metadata: {{name: settings, namespace: shop}}, data: {{{data}}}}}")
}

/// Reviews edits of two clusters with one release, whose claim depends on a ConfigMap in the overlay of each.
fn review_values(edits: &Files) -> String {
    let (release, values) =
        (format!("{RELEASE}  valuesFrom: {OPTIONAL}"), settings("values.yaml: 'persistence: true'"));
    let files = [
        CHART,
        (TEMPLATE, &format!("{{{{ if .Values.persistence }}}}\n{CLAIM}{{{{ end }}}}")),
        ("apps/base/kustomization.yaml", "resources: [release.yaml]"),
        ("apps/base/release.yaml", &release),
        ("apps/prod/kustomization.yaml", "resources: [../base, values.yaml]"),
        ("apps/prod/values.yaml", &values),
        ("apps/stage/kustomization.yaml", "resources: [../base, values.yaml]"),
        ("apps/stage/values.yaml", &values),
        ("clusters/prod/apps.yaml", &kustomization("apps/prod", "")),
        ("clusters/stage/apps.yaml", &kustomization("apps/stage", "")),
    ];
    review(&files, edits)
}

#[test]
#[ignore = "needs helm"]
fn neither_another_cluster_nor_an_undeployed_file_replaces_lost_values() {
    let unlisted = ("apps/prod/kustomization.yaml", "resources: [../base]");
    let (deleted, values) = (("apps/prod/values.yaml", ""), settings("values.yaml: 'persistence: true'"));
    for edits in [&[unlisted][..], &[unlisted, deleted], &[unlisted, deleted, ("archive/values.yaml", &values)]] {
        let report = review_values(edits);
        assert_eq!(severities(&report, "data loss in the cluster").len(), 1, "{report}");
        expect(&report, "not among the files that its cluster gets", true);
    }
}

/// Returns the severities of the findings about a variable of prod, which only a ConfigMap in another directory sets.
fn findings_with_variable_in(directory: &str, deployer: &str) -> Vec<String> {
    let (file, variables) = (format!("{directory}/settings.yaml"), settings("SIZE: many"));
    let prod = kustomization("apps", "postBuild: {substituteFrom: [{kind: ConfigMap, name: settings}]}");
    let other = kustomization("other", "").replace("name: apps", &format!("name: {deployer}"));
    let files = [
        ("apps/claim.yaml", CLAIM),
        ("clusters/prod/apps.yaml", &prod),
        ("clusters/stage/apps.yaml", &other),
        ("other/a.yaml", DEPLOYMENT),
        (&file, &variables),
    ];
    severities(&review(&files, &[("apps/claim.yaml", &CLAIM.replace("1Gi", "'${SIZE}'"))]), "quantities must match")
}

#[test]
#[ignore = "needs kubectl"]
fn a_variable_comes_only_from_a_copy_that_its_cluster_may_get() {
    for (directory, deployer, expected) in [
        ("clusters/prod", "apps", &["error"][..]),
        ("bootstrap", "apps", &["error"]),
        ("clusters/stage", "apps", &[]),
        ("other", "apps", &[]),
        // Both roots may belong to one cluster.
        ("other", "infrastructure", &["error"]),
    ] {
        assert_eq!(findings_with_variable_in(directory, deployer), expected, "{directory} {deployer}");
    }
}
