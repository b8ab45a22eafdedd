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
    let mut helm = Command::new("helm");
    helm.args(["dependency", "update", "--skip-refresh"]).arg(root.path().join("chart"));
    assert!(helm.output().unwrap().status.success());
    root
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
