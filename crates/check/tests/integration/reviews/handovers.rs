//! Objects that move between deployers, including those that are not in the repository.

use super::*;

/// Returns the review of moving one file, while the others stay.
fn review_move(others: &Files, text: &str, from: &str, to: &str) -> String {
    let [old, new] = [from, to].map(|name| repository(&[others, &[(name, text)]].concat()));
    compare(old.path(), new.path())
}

fn application(name: &str, path: &str) -> String {
    let named = APPLICATION.replace("name: shop", &format!("name: {name}")).replace("prod", "in-cluster");
    with_finalizer(&named.replace("path: apps", &format!("path: {path}")))
}

#[test]
fn an_application_that_leaves_the_directory_of_its_root_is_deleted() {
    let [shop, web] = [application("shop", "apps"), application("web", "web")];
    for (neighbour, to, is_lost) in [
        ("argo/prod/web.yaml", "archive/shop.yaml", true),
        ("argo/prod/web.yaml", "argo/prod/parked/shop.yaml", true),
        ("argo/prod/web.yaml", "argo/test/shop.yaml", true),
        ("argo/web.yaml", "archive/shop.yaml", true),
        ("argo/prod/web.yaml", "argo/prod/store.yaml", false),
        ("argo/web.yaml", "argo/production/shop.yaml", false),
    ] {
        let others = [(neighbour, &*web), ("apps/a.yaml", CLAIM), ("web/a.yaml", CONFIG_MAP)];
        let report = review_move(&others, &shop, "argo/prod/shop.yaml", to);
        assert_eq!(report.contains("data loss"), is_lost, "{neighbour} {to}: {report}");
        expect(&report, r#""changes":[]"#, !is_lost);
    }
}

#[test]
fn a_root_of_argo_cd_prunes_an_object_that_moves_to_a_deployer() {
    let [shop, team] = [application("shop", "apps"), application("team", "team")];
    let others = [("argo/team.yaml", &*team), ("team/a.yaml", CONFIG_MAP), ("apps/a.yaml", CLAIM)];
    let claim = CLAIM.replace("name: data", "name: logs, namespace: default");
    for object in [&shop, &claim] {
        expect(&review_move(&others, object, "argo/b.yaml", "team/b.yaml"), "data loss", true);
    }
    expect(&review_move(&others, &claim, "argo/storage/b.yaml", "team/b.yaml"), "data loss", true);
    expect(&review_move(&others, &claim, "examples/b.yaml", "team/b.yaml"), "data loss", false);
}

#[test]
fn a_plain_file_that_leaves_its_directory_in_a_work_tree_is_deleted() {
    for (neighbour, to, is_lost) in [
        ("prod/a.yaml", "archive/b.yaml", true),
        ("prod/a.yaml", "prod/c.yaml", false),
        ("a.yaml", "live/b.yaml", false),
    ] {
        let roots = ["prod/b.yaml", to].map(|name| repository(&[(neighbour, CONFIG_MAP), (name, CLAIM)]));
        let in_work_tree =
            |root: &TempDir| Sources { work_tree: root.path().canonicalize().ok(), ..sources(root.path()) };
        expect(&compare_sources(roots.each_ref().map(in_work_tree)), "whose deployer is assumed to delete it", is_lost);
    }
}

#[test]
fn a_root_can_be_committed_without_deleting_its_objects() {
    let files = [("children/shop.yaml", &*application("shop", "apps")), ("apps/a.yaml", CLAIM)];
    for file in ["root.yaml", "children/root.yaml"] {
        expect(&review(&files, &[(file, &application("root", "children"))]), "recreate", false);
    }
}

#[test]
#[ignore = "needs kubectl"]
fn a_root_of_flux_prunes_an_object_that_moves_to_a_kustomization() {
    let child = FLUX.replace("name: apps", "name: db").replace("./apps", "./db");
    let namespace = "{apiVersion: v1, kind: Namespace, metadata: {name: logs}}";
    let others = [("prod/apps.yaml", FLUX), ("apps/vars.yaml", VARIABLES), ("db/a.yaml", CLAIM)];
    for object in [&*child, namespace] {
        expect(&review_move(&others, object, "prod/b.yaml", "apps/b.yaml"), "data loss", true);
        expect(&review_move(&others, object, "prod/b.yaml", "prod/c.yaml"), r#""changes":[]"#, true);
    }
}

#[test]
fn an_orphaned_application_set_keeps_generating() {
    let set = "apiVersion: argoproj.io/v1alpha1
kind: ApplicationSet
metadata: {name: all, namespace: argocd}
spec:
  generators: [{git: {directories: [{path: 'tenants/*'}]}}]
  template: {metadata: {name: '{{path.basename}}'}, spec: {source: {path: apps}, destination: {namespace: default}}}
";
    let root = parent().replace("prune: true", "prune: false");
    let files = [("root.yaml", &*root), ("children/a.yaml", CONFIG_MAP), ("apps/a.yaml", CLAIM)];
    let old = repository(&[&files[..], &[("children/set.yaml", set), ("tenants/shop/README", "")]].concat());
    for (file, expected) in [("customers/shop/README", &["warning"][..]), ("tenants/shop/README", &[])] {
        let report = compare(old.path(), repository(&[&files[..], &[(file, "")]].concat()).path());
        assert_eq!(severities(&report, "keeps running"), expected, "{report}");
    }
}

#[test]
fn an_orphaned_release_keeps_reading_its_values() {
    let root = APPLICATION.replace("prune: true", "prune: false").replace("default", "shop");
    let release =
        RELEASE.replace("GitRepository", "HelmRepository") + "  valuesFrom: [{kind: ConfigMap, name: settings}]";
    let values = format!("{CONFIG_MAP}data: {{values.yaml: 'keep: true'}}");
    let files = [("root.yaml", &*root), ("apps/a.yaml", &release), ("apps/b.yaml", &values), ("apps/c.yaml", JOB)];
    for (new, is_reported) in [(&*values.replace("true", "false"), true), (&values, false), ("", false)] {
        expect(&review(&files, &[("apps/a.yaml", ""), ("apps/b.yaml", new)]), "keeps running", is_reported);
    }
}

#[test]
#[ignore = "needs helm"]
fn a_failed_release_deletes_the_claim_that_it_has_adopted() {
    let claim = CLAIM.replace("name: data", "name: data, annotations: {kustomize.toolkit.fluxcd.io/prune: disabled}");
    for (is_installed, setting, is_lost) in [
        (false, "install: {remediation: {retries: 3}}", true),
        (false, "install: {remediation: {retries: 3}, strategy: {name: RetryOnFailure}}", false),
        (false, "upgrade: {remediation: {retries: 3}}", false),
        (true, "upgrade: {remediation: {retries: 3}}", true),
        (true, "install: {remediation: {retries: 3}}", false),
    ] {
        let release = format!("{RELEASE}  {setting}");
        let before = if is_installed { &release } else { "" };
        let files = [&with_variables(&claim)[..], &[CHART, (TEMPLATE, CONFIG_MAP), ("apps/b.yaml", before)]].concat();
        let edits = [("apps/a.yaml", ""), ("apps/b.yaml", &release), ("chart/templates/b.yaml", CLAIM)];
        let report = review(&files, &edits);
        assert_eq!(report.contains("release adopts it"), is_lost, "{setting}: {report}");
    }
}
