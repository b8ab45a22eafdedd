//! The dependencies of a local chart, as Argo CD and Flux build them.

use super::*;

const FAILURE: &str = "failed to build the dependencies";
const DATABASE: &str = "{apiVersion: v2, name: db, version: 1.0.0}";

/// Returns a repository in which a deployer installs a chart with a local dependency in a range of versions.
fn umbrella(deployer: &str, range: &str) -> TempDir {
    let dependency = format!("{{name: db, alias: orders, tags: [a], version: '{range}', repository: 'file://../db'}}");
    repository(&[
        ("shop.yaml", &deployer.replace("path: apps", "path: chart")),
        (CHART.0, &CHART.1.replace('}', &format!(", dependencies: [{dependency}]}}"))),
        (TEMPLATE, CONFIG_MAP),
        ("db/Chart.yaml", DATABASE),
        ("db/templates/a.yaml", &CLAIM.replace("name: data", "name: '{{ .Chart.Name }}'")),
    ])
}

/// Like [`umbrella`], with the lock and the archive that Helm writes.
fn vendored(deployer: &str, range: &str) -> TempDir {
    let root = umbrella(deployer, range);
    update_dependencies(&root, "chart");
    root
}

fn update_dependencies(root: &TempDir, chart: &str) {
    let mut helm = Command::new("helm");
    helm.args(["dependency", "update", "--skip-refresh"]).arg(root.path().join(chart));
    assert!(helm.output().unwrap().status.success());
}

fn ignore_downloads(root: &TempDir) {
    std::fs::write(root.path().join(".gitignore"), "*.tgz\nChart.lock").unwrap();
    assert!(Command::new("git").args(["init", "--quiet"]).current_dir(root).status().unwrap().success());
}

/// Returns a `Chart.yaml` with a dependency on each of some directories.
fn depending(name: &str, paths: &[&str]) -> String {
    let entry = |path: &&str| {
        format!("{{name: {}, version: 1.0.0, repository: 'file://{path}'}}", path.trim_start_matches("../"))
    };
    format!(
        "{{apiVersion: v2, name: {name}, version: 1.0.0, dependencies: [{}]}}",
        Vec::from_iter(paths.iter().map(entry)).join(", ")
    )
}

fn edit(root: &TempDir, file: &str, old: &str, new: &str) {
    let path = root.path().join(file);
    std::fs::write(&path, std::fs::read_to_string(&path).unwrap().replace(old, new)).unwrap();
}

#[test]
#[ignore = "needs helm"]
fn a_stale_lock_fails_only_when_argo_cd_builds_the_dependencies() {
    for (deployer, has_archive, is_edited, expected) in [
        (APPLICATION, false, true, Some("error")),
        (APPLICATION, false, false, None),
        (APPLICATION, true, true, None),
        (RELEASE, false, true, None),
    ] {
        let new = vendored(deployer, ">=1.0.0 <2.0.0");
        if !has_archive {
            std::fs::remove_dir_all(new.path().join("chart/charts")).unwrap();
        }
        if is_edited {
            edit(&new, CHART.0, "<2.0.0", "<3.0.0");
        }
        let report = compare(umbrella(deployer, "1.0.0").path(), new.path());
        assert_eq!(severities(&report, FAILURE), Vec::from_iter(expected), "{report}");
    }
}

#[test]
#[ignore = "needs helm"]
fn a_local_dependency_must_exist_and_be_in_its_range() {
    for deployer in [APPLICATION, RELEASE] {
        for (file, old, new, expected) in [
            ("db/Chart.yaml", "1.0.0", "1.0.1", None),
            ("db/Chart.yaml", "1.0.0", "1.1.0", Some("error")),
            (CHART.0, "../db", "../moved", Some("error")),
        ] {
            let [before, after] = [(); 2].map(|()| umbrella(deployer, "~1.0.0"));
            edit(&after, file, old, new);
            let report = compare(before.path(), after.path());
            assert_eq!(severities(&report, FAILURE), Vec::from_iter(expected), "{report}");
        }
    }
}

#[test]
#[ignore = "needs helm"]
fn a_committed_archive_of_another_version_loses_its_alias() {
    for deployer in [APPLICATION, RELEASE] {
        let [old, new] = [(); 2].map(|()| vendored(deployer, "1.0.0"));
        edit(&new, "db/Chart.yaml", "1.0.0", "1.1.0");
        edit(&new, CHART.0, "'1.0.0'", "'1.1.0'");
        expect(&compare(old.path(), new.path()), "data loss", true);
    }
}

#[test]
fn a_deployed_library_chart_is_reported() {
    let library = CHART.1.replace('}', ", type: library}");
    for (deployer, expected) in [(APPLICATION, "error"), (RELEASE, "warning")] {
        let deployer = deployer.replace("path: apps", "path: chart");
        let report = review(&[("map.yaml", CONFIG_MAP)], &[(CHART.0, &library), ("shop.yaml", &deployer)]);
        assert_eq!(severities(&report, "library chart"), [expected], "{report}");
    }
}

#[test]
#[ignore = "needs helm"]
fn a_local_dependency_is_packaged_without_the_files_that_it_ignores() {
    for rules in ["a.yaml", "/templates/*.yaml", "templates/", "/*.txt", "/a.yaml", "a.yaml/", "# a.yaml"] {
        let new = umbrella(APPLICATION, "1.0.0");
        std::fs::write(new.path().join("db/.helmignore"), rules).unwrap();
        let report = compare(umbrella(APPLICATION, "1.0.0").path(), new.path());

        let chart = new.path().join("chart");
        let helm = |args: &[&str]| Command::new("helm").args(args).arg(&chart).output().unwrap();
        assert!(helm(&["dependency", "update", "--skip-refresh"]).status.success());
        let has_claim = String::from_utf8(helm(&["template"]).stdout).unwrap().contains("PersistentVolumeClaim");
        expect(&report, r#""action":"delete""#, !has_claim);
    }
}

/// Returns a repository with the charts `db`, which has a claim, and `api`, of which only `chart` is deployed.
fn charts(deployer: &str, dependencies: &[&str], more: &Files) -> TempDir {
    let files = [
        ("shop.yaml", &*deployer.replace("path: apps", "path: chart")),
        (CHART.0, &depending("shop", dependencies)),
        (TEMPLATE, CONFIG_MAP),
        ("api/Chart.yaml", &depending("api", &[])),
        ("db/Chart.yaml", DATABASE),
        ("db/templates/a.yaml", CLAIM),
    ];
    repository(&[&files[..], more].concat())
}

const LOSS: &str = "data loss in the cluster";

#[test]
#[ignore = "needs helm"]
fn no_deployer_builds_the_dependencies_of_a_dependency() {
    let nested = depending("api", &["../db"]);
    for (has_archive, is_ignored, is_lost) in [(false, false, true), (true, true, true), (true, false, false)] {
        let new = charts(APPLICATION, &["../api"], &[("api/Chart.yaml", &nested)]);
        has_archive.then(|| update_dependencies(&new, "api"));
        is_ignored.then(|| ignore_downloads(&new));
        let report = compare(charts(APPLICATION, &["../db"], &[]).path(), new.path());
        expect(&report, LOSS, is_lost);
        expect(&report, "the dependency db is not installed", is_lost);
    }
    let new = charts(APPLICATION, &[], &[("chart/charts/api/Chart.yaml", &depending("api", &["../../../db"]))]);
    update_dependencies(&new, "chart/charts/api");
    ignore_downloads(&new);
    expect(&compare(charts(APPLICATION, &["../db"], &[]).path(), new.path()), LOSS, true);
}

#[test]
#[ignore = "needs helm"]
fn an_unlisted_archive_is_installed_only_if_git_has_it_and_no_build_deletes_it() {
    for (deployer, dependencies, is_ignored, is_lost) in [
        (APPLICATION, &[][..], true, true),
        (RELEASE, &[], true, true),
        ("", &[], true, true),
        (APPLICATION, &[], false, false),
        (APPLICATION, &["../api"], false, true),
        (RELEASE, &["../api"], false, false),
    ] {
        let new = charts(deployer, &["../db"], &[]);
        update_dependencies(&new, "chart");
        std::fs::remove_file(new.path().join("chart/Chart.lock")).unwrap();
        std::fs::write(new.path().join(CHART.0), depending("shop", dependencies)).unwrap();
        is_ignored.then(|| ignore_downloads(&new));
        expect(&compare(charts(deployer, &["../db"], &[]).path(), new.path()), "data loss", is_lost);
    }
}

#[test]
#[ignore = "needs helm"]
fn flux_installs_the_dependencies_in_the_lock() {
    for (listed, locked, is_lost) in [("../db", "../api", true), ("../api", "../db", false)] {
        let lock = depending("shop", &[locked]).replace("apiVersion: v2, name: shop, version: 1.0.0", "digest: none");
        let new = charts(RELEASE, &[listed], &[("chart/Chart.lock", &lock)]);
        let report = compare(charts(RELEASE, &["../db"], &[]).path(), new.path());
        expect(&report, "data loss", is_lost);
        assert_eq!(severities(&report, "Flux does not look for it"), ["warning"], "{report}");
    }
}

#[test]
#[ignore = "needs helm"]
fn kustomize_needs_a_committed_copy_of_each_dependency() {
    let kustomization = ("apps/kustomization.yaml", "{helmGlobals: {chartHome: ..}, helmCharts: [{name: chart}]}");
    for (has_archive, expected) in [(false, &["warning"][..]), (true, &[])] {
        let [old, new] = [&[][..], &["../db"]].map(|dependencies| charts("", dependencies, &[kustomization]));
        has_archive.then(|| update_dependencies(&new, "chart"));
        assert_eq!(severities(&compare(old.path(), new.path()), "kustomize builds no dependency"), expected);
    }
}

#[test]
#[ignore = "needs helm"]
fn the_outer_helmignore_applies_to_the_archive_of_a_dependency_and_not_to_its_files() {
    for rules in ["*.tgz", "charts/", "/*.tgz", "db", "a.yaml", "**"] {
        let [argo, flux] =
            [APPLICATION, RELEASE].map(|deployer| charts(deployer, &["../db"], &[("chart/.helmignore", rules)]));
        let [of_argo, of_flux] = [(APPLICATION, &argo), (RELEASE, &flux)].map(|(deployer, new)| {
            let report = compare(charts(deployer, &["../db"], &[]).path(), new.path());
            expect(&report, "data loss", false);
            report.contains(r#""severity":"error""#)
        });
        let helm = |args: &[&str]| {
            Command::new("helm").args(args).arg(argo.path().join("chart")).output().unwrap().status.success()
        };
        let is_rendered = helm(&["dependency", "update", "--skip-refresh"]) && helm(&["template"]);
        assert_eq!([of_argo, of_flux], [!is_rendered, rules == "**"], "{rules}");
    }
}

#[test]
#[ignore = "needs helm"]
fn two_aliases_can_have_two_versions_of_a_local_chart() {
    let entries = "{name: db, alias: orders, version: 1.0.0, repository: 'file://../db'},
        {name: db, alias: sales, version: 1.0.0, repository: 'file://../db'},
        {name: db, alias: users, version: 2.0.0, repository: 'file://../next'}";
    let claim = CLAIM.replace("name: data", "name: '{{ .Chart.Name }}'");
    let [old, new] = [&claim, ""].map(|template| {
        let files = [
            (CHART.0, &*CHART.1.replace('}', &format!(", dependencies: [{entries}]}}"))),
            ("db/templates/a.yaml", &claim),
            ("next/Chart.yaml", &DATABASE.replace("1.0.0", "2.0.0")),
            ("next/templates/a.yaml", template),
        ];
        charts(APPLICATION, &[], &files)
    });
    let report = compare(old.path(), new.path());
    assert_eq!(severities(&report, "Application/argocd/shop deletes it"), ["warning"], "{report}");
    expect(&report, "PersistentVolumeClaim/default/users", true);
}
