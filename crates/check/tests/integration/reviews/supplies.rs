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

fn substituting(post_build: &str) -> String {
    kustomization("apps", &format!("postBuild: {post_build}"))
}

fn named_claim() -> String {
    CLAIM.replace("name: data", "name: '${NAME:=data}'")
}

#[test]
#[ignore = "needs kubectl"]
fn a_change_cannot_begin_to_rely_on_a_copy_that_its_cluster_does_not_get() {
    const PROD: &str = "clusters/prod/apps.yaml";
    let (variables, claim) = (settings("NAME: orders"), named_claim());
    let reading = substituting(&format!("{{substituteFrom: {OPTIONAL}}}"));
    let inline = substituting("{substitute: {NAME: orders}}");
    for (directory, is_lost) in [("variables", true), ("clusters/prod", false)] {
        let edits = [(PROD, &*reading), (&format!("{directory}/settings.yaml"), &variables)];
        expect(&review(&[(PROD, &inline), ("apps/a.yaml", &claim)], &edits), "data loss", is_lost);
    }

    let files = [
        (PROD, &*reading),
        ("clusters/prod/settings.yaml", &variables),
        ("clusters/stage/apps.yaml", &reading.replace("name: apps", "name: staged-apps")),
        ("clusters/stage/settings.yaml", &variables),
        ("apps/a.yaml", &claim),
    ];
    expect(&review(&files, &[("clusters/prod/settings.yaml", "")]), "data loss", true);
}

#[test]
#[ignore = "needs kubectl"]
fn the_users_variable_does_not_replace_a_key_that_its_source_has_lost() {
    let (deployer, claim) = (substituting(&format!("{{substituteFrom: {OPTIONAL}}}")), named_claim());
    for (data, is_lost) in [("OTHER: a", true), ("NAME: 'ENC[AES256_GCM,data:a]'", false)] {
        let roots = ["NAME: orders", data].map(|data| {
            let variables = ("clusters/prod/settings.yaml", &*settings(data));
            repository(&[("clusters/prod/apps.yaml", &deployer), ("apps/a.yaml", &claim), variables])
        });
        let given = |root: &TempDir| Sources {
            variables: [("NAME".to_owned(), "orders".to_owned())].into(),
            ..sources(root.path())
        };
        expect(&compare_sources(roots.each_ref().map(given)), "data loss", is_lost);
    }
}
