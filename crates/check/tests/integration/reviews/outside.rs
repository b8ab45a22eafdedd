//! The directories that Argo CD deploys from outside the checked paths.

use super::*;

/// Reviews one path of a repository in which a root that does not prune deploys an Application that does.
fn review_path(path: &str, files: &Files, edits: &Files) -> String {
    let root = parent().replace("{prune: true}", "{}");
    let files = [&[("clusters/root.yaml", &*root), ("children/shop.yaml", APPLICATION)], files].concat();
    compare_path(path, &files, &[&files, edits].concat())
}

fn compare_path(path: &str, old: &Files, new: &Files) -> String {
    compare_excluding(path, &[], old, new)
}

fn compare_excluding(path: &str, excluded: &[&str], old: &Files, new: &Files) -> String {
    let copies = [repository(old), repository(new)];
    compare_sources(copies.each_ref().map(|copy| {
        let top = copy.path().canonicalize().unwrap();
        assert!(Command::new("git").args(["init", "--quiet"]).current_dir(&top).status().unwrap().success());
        let exclude = excluded.iter().map(|pattern| pattern.parse().unwrap()).collect();
        Sources { exclude, work_tree: Some(top.clone()), ..sources(&top.join(path)) }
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

#[test]
fn an_exclusion_does_not_hide_the_removal_of_a_deployer() {
    for path in ["apps", "."] {
        for (deployer, is_reported) in [(APPLICATION, true), (CONFIG_MAP, false)] {
            let old = [("apps/a.yaml", CLAIM), ("argo/shop.yaml", deployer)];
            expect(&compare_excluding(path, &["argo"], &old, &old[..1]), "declared outside them", is_reported);
            expect(&compare_excluding(path, &["argo"], &old, &old), "declared outside them", false);
        }
    }
}

#[test]
fn the_inputs_of_an_outside_deployer_are_not_compared() {
    let plain = "apiVersion: kustomize.toolkit.fluxcd.io/v1\nkind: Kustomization\nmetadata: {name: a}\nspec:\n  \
        path: ./apps\n  sourceRef: {kind: GitRepository, name: git}\n";
    let substituting = format!("{plain}  postBuild: {{substituteFrom: [{{kind: ConfigMap, name: settings}}]}}\n");
    let parent = plain.replace("./apps", "./flux");
    let unrelated = plain.replace("./apps", "./other");
    let source = "apiVersion: source.toolkit.fluxcd.io/v1\nkind: GitRepository\nmetadata: {name: git}\n";
    let generator = "configMapGenerator:\n- name: settings\n";
    for (deployer, file, content, is_reported) in [
        (&*substituting, "other/a.yaml", CONFIG_MAP, true),
        (&substituting, "other/a.yaml", &CONFIG_MAP.replace("settings", "other"), false),
        (&substituting, "other/a.yaml", CLAIM, false),
        (&substituting, "other/cluster.env", "A=b", true),
        (&substituting, "other/kustomization.yaml", generator, true),
        (plain, "other/a.yaml", CONFIG_MAP, false),
        (plain, "other/values.yaml", "a: b", false),
        (plain, "other/a.yaml", source, true),
        (plain, "other/a.yaml", &parent, true),
        (plain, "other/a.yaml", &unrelated, false),
        (plain, "flux/kustomization.yaml", "resources: [apps.yaml]", true),
        (plain, "other/kustomization.yaml", "resources:\n- ../flux", true),
        (plain, "other/kustomization.yaml", "resources: [a.yaml]", false),
    ] {
        let old = [("apps/a.yaml", CLAIM), ("flux/apps.yaml", deployer), (file, content)];
        let report = compare_path("apps", &old, &old[..2]);
        assert_eq!(report.contains("a possible input"), is_reported, "{file}: {content}\n{report}");
    }
}

#[test]
fn a_parent_or_an_overlay_outside_the_checked_paths_may_patch_their_deployers() {
    let child = APPLICATION.replace("path: apps", "path: children/shop").replace("{prune: true}", "{}");
    let parent = parent();
    for outside in [("clusters/root.yaml", &*parent), ("clusters/kustomization.yaml", "resources: [../children]")] {
        let files = [
            outside,
            ("children/shop.yaml", &child),
            ("children/shop/a.yaml", CLAIM),
            ("children/shop/b.yaml", DEPLOYMENT),
        ];
        let bumped = DEPLOYMENT.replace("image: web", "image: next");
        for (edit, is_unknown) in
            [(("children/shop/a.yaml", CONFIG_MAP), true), (("children/shop/b.yaml", &bumped), false)]
        {
            let report = compare_path("children", &files, &[&files[..], &[edit]].concat());
            expect(&report, "may apply with other settings", is_unknown);
        }
    }
}

#[test]
fn a_deployer_outside_the_checked_paths_can_name_them_in_other_ways() {
    let set = application_set("{list: {elements: [{name: apps}]}}").replace("path: apps", "path: '{{name}}'");
    let json = object::json::to_string(&object::yaml::parse(APPLICATION.as_bytes()).unwrap());
    let values = REMOTE.replace("chart: db,", "chart: db, helm: {valueFiles: [$own/apps/values.yaml]},");
    let patch =
        ("argo/kustomization.yaml", "patches: [{patch: '[{op: replace, path: /spec/source/path, value: apps}]'}]");
    for deployer in [("argo/set.yaml", &*set), ("argo/shop.json", &json), ("argo/db.yaml", &values), patch] {
        let report = compare_path("apps", &[deployer, ("apps/a.yaml", CLAIM)], &[("apps/a.yaml", CLAIM)]);
        assert_eq!(severities(&report, "declared outside them"), ["warning"], "{deployer:?}: {report}");
    }
}

#[test]
fn the_patches_and_the_components_of_an_outside_deployer_are_its_inputs() {
    let flux = FLUX.replace("path: ./apps", "path: ./apps\n  components: [../disk]");
    let overlay = "{resources: [../apps], patches: [{path: ../disk/a.yaml}]}";
    for deployer in [("prod/apps.yaml", &*flux), ("prod/kustomization.yaml", overlay)] {
        let files = [deployer, ("apps/a.yaml", CONFIG_MAP), ("disk/a.yaml", CLAIM)];
        let report = compare_path("apps", &files, &[&files[..], &[("disk/a.yaml", CONFIG_MAP)]].concat());
        assert_eq!(severities(&report, "a possible input of a deployer"), ["warning"], "{deployer:?}: {report}");
    }
}
