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
  template: {metadata: {name: '{{path.basename}}'}, spec: {source: {repoURL: git, path: apps}, destination: {namespace: default}}}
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

#[test]
#[ignore = "needs kubectl"]
fn a_deployer_that_is_deleted_without_its_objects_can_still_prune() {
    let flux = FLUX.replace("prune: true", "prune: true\n  deletionPolicy: Orphan");
    let suspended = flux.replace("prune: true", "prune: true\n  suspend: true");
    let passive = APPLICATION.replace("prune: true", "prune: false");
    for (deployer, prunes) in [(APPLICATION, true), (&flux, true), (&suspended, false), (&passive, false)] {
        let renamed = |name: &str, path: &str| {
            let named =
                deployer.replace("{name: shop,", "{name: apps,").replace("{name: apps,", &format!("{{name: {name},"));
            named.replace("apps", path)
        };
        let [web, db] = [renamed("web", "apps"), renamed("db", "db")];
        let old = repository(&[("a.yaml", deployer), ("apps/a.yaml", CONFIG_MAP), ("apps/b.yaml", CLAIM)]);
        let split = [("b.yaml", &*web), ("c.yaml", &db), ("apps/a.yaml", CONFIG_MAP), ("db/b.yaml", CLAIM)];
        expect(&compare(old.path(), repository(&split).path()), "data loss", prunes);

        let edited = CLAIM.replace("1Gi", "2Gi");
        let in_place = [("b.yaml", &*web), ("apps/a.yaml", CONFIG_MAP), ("apps/b.yaml", &edited)];
        let without_path = [("c.yaml", &*db), ("db/a.yaml", CONFIG_MAP), ("db/b.yaml", CLAIM)];
        for files in [in_place, without_path] {
            expect(&compare(old.path(), repository(&files).path()), "keeps running", false);
        }
    }
}

#[test]
fn a_generated_application_that_preserves_its_objects_can_still_prune() {
    let set = "apiVersion: argoproj.io/v1alpha1
kind: ApplicationSet
metadata: {name: all, namespace: argocd}
spec:
  syncPolicy: {preserveResourcesOnDeletion: true}
  generators: [{list: {elements: [{name: shop, path: apps}]}}]
  template:
    metadata: {name: '{{name}}'}
    spec:
      source: {repoURL: git, path: '{{path}}'}
      destination: {name: prod, namespace: default}
      syncPolicy: {automated: {prune: true}}
";
    let split = set.replace("{name: shop, path: apps}", "{name: web, path: apps}, {name: db, path: db}");
    let files = [("set.yaml", set), ("apps/a.yaml", CLAIM), ("apps/b.yaml", CONFIG_MAP)];
    expect(&review(&files, &[("set.yaml", &split), ("apps/a.yaml", ""), ("db/a.yaml", CLAIM)]), "data loss", true);
    expect(&review(&files, &[("set.yaml", &set.replace("name: shop", "name: web"))]), "keeps running", false);
}

#[test]
fn a_deleted_parent_can_still_prune_its_child() {
    let shop = application("shop", "apps");
    let files = [
        ("argo/a.yaml", &*parent()),
        ("children/a.yaml", CONFIG_MAP),
        ("children/b.yaml", &shop),
        ("apps/a.yaml", CLAIM),
    ];
    let renamed = parent().replace("name: root", "name: other");
    expect(&review(&files, &[("argo/a.yaml", &renamed)]), "data loss", false);
    let edits = [("argo/a.yaml", &*renamed), ("children/b.yaml", ""), ("argo/b.yaml", &shop)];
    expect(&review(&files, &edits), "data loss", true);
}

#[test]
#[ignore = "needs kubectl"]
fn an_orphaned_kustomization_builds_the_new_files() {
    let root = FLUX.replace("name: apps", "name: root").replace("./apps", "./children").replace("true", "false");
    let set = STATEFUL_SET.replace("${V}", "2");
    let files = [("root.yaml", &*root), ("children/a.yaml", FLUX), ("apps/a.yaml", CLAIM), ("apps/b.yaml", &set)];
    for (edit, expected) in [
        (("apps/kustomization.yaml", "resources: [b.yaml]"), &["warning"][..]),
        (("apps/.sourceignore", "a.yaml"), &["warning"]),
        (("apps/b.yaml", &set.replace("replicas: 2", "replicas: 1")), &["warning"]),
        (("apps/kustomization.yaml", "resources: [a.yaml, b.yaml]"), &[]),
    ] {
        let report = review(&files, &[("children/a.yaml", CONFIG_MAP), edit]);
        assert_eq!(severities(&report, "keeps running"), expected, "{edit:?}: {report}");
    }
}

#[test]
fn an_orphaned_release_is_upgraded_without_its_optional_values() {
    let root = APPLICATION.replace("default", "shop");
    let release = RELEASE.replace("GitRepository", "HelmRepository");
    let release = release.replacen("shop}", "shop, annotations: {argocd.argoproj.io/sync-options: Prune=false}}", 1);
    let values = format!("{CONFIG_MAP}data: {{values.yaml: 'keep: true'}}");
    for is_optional in [true, false] {
        let release = format!("{release}  valuesFrom: [{{kind: ConfigMap, name: settings, optional: {is_optional}}}]");
        let files = [("root.yaml", &*root), ("apps/a.yaml", &release), ("apps/b.yaml", &values), ("apps/c.yaml", JOB)];
        expect(&review(&files, &[("apps/a.yaml", ""), ("apps/b.yaml", "")]), "keeps running", is_optional);
    }
}

#[test]
#[ignore = "needs kubectl"]
fn a_root_prunes_the_file_that_a_new_kustomization_leaves_to_a_child() {
    let team = application("team", "argo, directory: {include: shop.yaml}");
    let files = [("argo/shop.yaml", &*application("shop", "apps")), ("apps/a.yaml", CLAIM)];
    let edits = [("argo/team.yaml", &*team), ("argo/kustomization.yaml", "resources: [team.yaml]")];
    expect(&review(&files, &edits), "data loss", true);
    expect(&review(&files, &[("argo/kustomization.yaml", "resources: [shop.yaml]")]), "data loss", false);
}

#[test]
fn an_application_without_a_namespace_is_in_that_of_argo_cd() {
    let named = application("shop", "apps");
    let files = [("a.yaml", &*named.replace("namespace: argocd, ", "")), ("apps/a.yaml", CLAIM)];
    expect(&review(&files, &[("a.yaml", &named)]), "recreate", false);
    expect(&review(&files, &[("a.yaml", &named.replace("namespace: argocd", "namespace: team"))]), "data loss", true);
}

#[test]
#[ignore = "needs helm"]
fn an_application_that_leaves_a_root_chart_is_not_added() {
    let application = with_finalizer(APPLICATION);
    let other = application.replace("shop", "web").replace("apps", "web");
    let files = [
        CHART,
        ("chart/values-prod.yaml", "a: b"),
        (TEMPLATE, &application),
        ("chart/templates/b.yaml", &other),
        ("apps/a.yaml", CLAIM),
        ("web/a.yaml", CONFIG_MAP),
    ];
    let report = review(&files, &[(TEMPLATE, ""), ("parked/a.yaml", &application)]);
    expect(&report, "data loss", true);
    expect(&report, r#""action":"add""#, false);
}

#[test]
#[ignore = "needs kubectl"]
fn a_removed_overlay_is_renamed_only_if_no_other_environment_can_be_meant() {
    let base =
        [("base/kustomization.yaml", "resources: [a.yaml]"), ("base/a.yaml", CLAIM), ("envs/test/a.yaml", CONFIG_MAP)];
    for (other, to, is_lost) in [
        ("resources: [a.yaml]", "envs/test", true),
        ("resources: [a.yaml]", "envs/live", false),
        ("resources: [a.yaml, ../../base]", "envs/dev", true),
        ("resources: [a.yaml, ../../base]", "envs/eu/prod", false),
    ] {
        let roots = ["envs/prod", to].map(|directory| {
            let file = format!("{directory}/kustomization.yaml");
            let overlay = format!("resources: [{}base]", "../".repeat(directory.split('/').count()));
            repository(&[&base[..], &[("envs/test/kustomization.yaml", other), (&file, &overlay)]].concat())
        });
        let in_work_tree =
            |root: &TempDir| Sources { work_tree: root.path().canonicalize().ok(), ..sources(root.path()) };
        expect(&compare_sources(roots.each_ref().map(in_work_tree)), "data loss", is_lost);
    }
}

#[test]
fn a_generated_application_prunes_what_a_written_one_of_its_name_has_left() {
    let set =
        application_set("{list: {elements: [{name: prod}]}}").replace("{name: all}", "{name: all, namespace: argocd}");
    let application = APPLICATION.replace("name: shop", "name: prod");
    for (path, is_lost) in [("apps", false), ("other", true)] {
        let files = [
            ("root.yaml", &*parent()),
            ("children/a.yaml", &application),
            ("apps/a.yaml", CLAIM),
            ("other/a.yaml", CONFIG_MAP),
        ];
        let report = review(&files, &[("children/a.yaml", &set.replace("path: apps", &format!("path: {path}")))]);
        expect(&report, "data loss", is_lost);
    }
}

#[test]
#[ignore = "needs helm"]
fn a_release_of_another_name_upgrades_the_one_that_it_finds() {
    let template = format!("{{{{ if not .Values.small }}}}\n{CLAIM}{{{{ end }}}}");
    let (release, parent) = (format!("{RELEASE}  releaseName: db\n"), FLUX.replace("prune: true", "prune: false"));
    for (fields, is_lost) in [
        ("releaseName: db", false),
        ("releaseName: db\n  values: {small: true}", true),
        ("releaseName: other\n  values: {small: true}", false),
    ] {
        let renamed = format!("{}  {fields}\n", RELEASE.replace("{name: shop,", "{name: store,"));
        let files = [
            ("flux.yaml", &*parent),
            ("apps/a.yaml", &release),
            CHART,
            (TEMPLATE, &template),
            ("chart/templates/b.yaml", CONFIG_MAP),
        ];
        expect(&review(&files, &[("apps/a.yaml", &renamed)]), "data loss", is_lost);
    }
}
