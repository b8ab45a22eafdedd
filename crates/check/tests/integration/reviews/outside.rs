//! The directories that Argo CD deploys from outside the checked paths.

use super::*;

/// Reviews one path of a repository in which a root that does not prune deploys an Application that does.
fn review_path(path: &str, files: &Files, edits: &Files) -> String {
    let root = parent().replace("{prune: true}", "{}");
    let files = [&[("clusters/root.yaml", &*root), ("children/shop.yaml", APPLICATION)], files].concat();
    compare_path(path, &files, &[&files, edits].concat())
}

fn compare_path(path: &str, old: &Files, new: &Files) -> String {
    let copies = [repository(old), repository(new)];
    compare_sources(copies.each_ref().map(|copy| {
        let top = copy.path().canonicalize().unwrap();
        assert!(Command::new("git").args(["init", "--quiet"]).current_dir(&top).status().unwrap().success());
        Sources { work_tree: Some(top.clone()), ..sources(&top.join(path)) }
    }))
}

#[test]
fn a_plain_directory_is_followed() {
    let review = |text| review_path("clusters", &[("apps/a.yaml", CLAIM)], &[("apps/a.yaml", text)]);
    expect(&review(CONFIG_MAP), "data loss", true);
    assert_eq!(severities(&review(&CONFIG_MAP.replace("settings", "BAD")), "Invalid value"), ["error"]);
}

#[test]
#[ignore = "needs kubectl"]
fn a_kustomization_is_followed() {
    let files = [
        ("apps/a.yaml", CLAIM),
        ("apps/b.yaml", CONFIG_MAP),
        ("apps/kustomization.yaml", "resources: [a.yaml, b.yaml]"),
    ];
    expect(&review_path("clusters", &files, &[("apps/kustomization.yaml", "resources: [b.yaml]")]), "data loss", true);
}

#[test]
fn a_source_that_is_not_built_may_have_applications_that_prune() {
    let report = review_path("clusters/root.yaml", &[("apps/a.yaml", CLAIM)], &[("apps/a.yaml", CONFIG_MAP)]);
    assert_eq!(severities(&report, "may read it"), ["warning"], "{report}");
}

#[test]
fn the_removal_of_an_outside_deployer_is_found_among_other_edits() {
    let edits = [("a.txt", "text"), ("children/shop.yaml", CONFIG_MAP)];
    let report = review_path("apps", &[("apps/a.yaml", CLAIM)], &edits);
    assert_eq!(severities(&report, "declared outside them"), ["warning"], "{report}");
}

#[test]
fn an_outside_deployer_may_depend_on_the_paths_of_the_checked_files() {
    for (deployer, is_reported) in [(APPLICATION, true), (CONFIG_MAP, false)] {
        let common = [("argo/shop.yaml", deployer), ("apps/web/a.yaml", CONFIG_MAP)];
        let review = |old, new| compare_path("apps", &[&common[..], &[old]].concat(), &[&common[..], &[new]].concat());
        expect(&review(("apps/db/a.yaml", CLAIM), ("apps/database/a.yaml", CLAIM)), "data loss", is_reported);
        expect(
            &review(("apps/db/config.yaml", "name: a"), ("apps/db/config.yaml", "name: b")),
            "may read it",
            is_reported,
        );
        expect(&review(("other/config.yaml", "name: a"), ("other/config.yaml", "name: b")), "may read it", false);
    }
}

#[test]
fn an_outside_chart_may_have_the_deployers_of_the_checked_paths() {
    for (directory, is_reported) in [("apps", true), ("other", false)] {
        let template = format!(
            "{{{{- range .Values.apps }}}}\n---\napiVersion: argoproj.io/v1alpha1\nkind: Application\nspec:\n  source:\n    \
            path: {directory}/{{{{ . }}}}\n{{{{- end }}}}\n"
        );
        let common = [CHART, (TEMPLATE, &template), ("apps/db/a.yaml", CLAIM)];
        let [old, new] =
            ["apps: [db]", "apps: []"].map(|values| [&common[..], &[("chart/values.yaml", values)]].concat());
        expect(&compare_path("apps", &old, &new), "declared outside them", is_reported);
    }
}

#[test]
#[ignore = "needs helm"]
fn an_outside_deployer_may_render_a_chart_with_other_values() {
    for (deployer, is_reported) in [(RELEASE, true), (CONFIG_MAP, false)] {
        let [old, new] = ["claim", "claimName"]
            .map(|key| CLAIM.replace("name: data", &format!("name: {{{{ .Values.{key} | default `data` }}}} ")));
        let [old, new] = [&old, &new].map(|claim| [CHART, ("flux/release.yaml", deployer), (TEMPLATE, claim)]);
        expect(&compare_path("chart", &old, &new), "may render with other values", is_reported);
    }
}
