//! Reviews of a part of a work tree.

use super::*;
use check::internal::read_revisions;
use std::convert::Infallible;

/// Returns the report for one path, without the names of the two copies.
fn compare_excluding(path: &str, excluded: &[&str], old: &Files, new: &Files) -> String {
    let copies = [repository(old), repository(new)];
    let [before, after] = copies.each_ref().map(|copy| {
        let top = copy.path().canonicalize().unwrap();
        assert!(Command::new("git").args(["init", "--quiet"]).current_dir(&top).status().unwrap().success());
        let exclude = excluded.iter().map(|pattern| pattern.parse().unwrap()).collect();
        let paths = Vec::from_iter(top.join(path).canonicalize());
        Sources { paths, exclude, work_tree: Some(top.clone()), ..sources(&top) }
    });
    let read = |it: &Sources| {
        Ok::<_, Infallible>(read_repository(&Sources {
            unused: it.unused.clone(),
            included: it.included.clone(),
            ..before.clone()
        }))
    };
    let Ok([old, new]) = read_revisions(&after, read);
    let tops = [&before, &after].map(|sources| sources.work_tree.as_ref().unwrap().display().to_string());
    let settings = Settings {
        reviews: true,
        options: check::Options { ignore_missing_schemas: true, ..Default::default() },
        path_prefixes: tops.iter().map(|top| format!("{top}/")).collect(),
        ..Settings::default()
    };
    let report = run(&new, Some(&old), &settings).unwrap().json(&new.coverage);
    tops.iter().fold(report, |report, top| report.replace(top, ""))
}

fn compare_path(path: &str, old: &Files, new: &Files) -> String {
    compare_excluding(path, &[], old, new)
}

/// Returns the changes and the findings other than notes.
fn outcome(report: &str) -> Vec<String> {
    let report = object::json::parse(report.as_bytes()).unwrap();
    let items = ["changes", "findings"].into_iter().flat_map(|key| report.get(key).unwrap().as_array().unwrap());
    let mut lines =
        Vec::from_iter(items.filter(|item| item.str_at(&["severity"]) != Some("note")).map(object::json::to_string));
    lines.sort();
    lines
}

/// Checks that the review of a path has the outcome of the whole repository's, and that this has some text.
#[track_caller]
fn expect_whole(path: &str, old: &Files, new: &Files, expected: &str) {
    let part = outcome(&compare_path(path, old, new));
    assert_eq!(part, outcome(&compare_path("", old, new)), "{old:?}");
    assert!(part.iter().any(|line| line.contains(expected)), "{old:?}: {part:#?}");
}

#[test]
fn the_removal_of_a_deployer_elsewhere_is_reviewed() {
    let application = with_finalizer(APPLICATION);
    let set = application_set("{list: {elements: [{name: apps}]}}").replace("path: apps", "path: '{{name}}'");
    let json = object::json::to_string(&object::yaml::parse(application.as_bytes()).unwrap());
    for deployer in [("argo/shop.yaml", &*application), ("argo/set.yaml", &set), ("argo/shop.json", &json)] {
        expect_whole("apps", &[deployer, ("apps/a.yaml", CLAIM)], &[("apps/a.yaml", CLAIM)], "data loss");
    }
}

#[test]
fn the_objects_get_the_request_of_a_deployer_elsewhere() {
    let files = [("flux/apps.yaml", FLUX), ("apps/a.yaml", DEPLOYMENT)];
    let repeated = DEPLOYMENT.replace("{containers:", "{imagePullSecrets: [{name: a}, {name: a}], containers:");
    for path in ["apps", "apps/a.yaml", "flux", "flux/apps.yaml"] {
        expect_whole(path, &files, &[files[0], ("apps/a.yaml", &repeated)], "duplicate entries");
    }
}

#[test]
fn a_new_directory_joins_the_existing_cluster() {
    let set = application_set("{git: {repoURL: git, directories: [{path: 'apps/*'}]}}")
        .replace("path: apps}", "path: '{{path}}'}")
        .replace("{name: '{{name}}'}", "{name: '{{path.basename}}'}")
        .replace("{{name}}", "prod");
    let files = [("argo/set.yaml", &*set), ("apps/db/a.yaml", CLAIM)];
    let new = [&files[..], &[("apps/web/a.yaml", DEPLOYMENT)]].concat();
    expect_whole("apps/web", &files, &new, "Deployment/default/web");
    expect(&compare_path("apps/web", &files, &new), "PersistentVolumeClaim", false);
}

#[test]
#[ignore = "needs kubectl"]
fn the_patches_and_the_components_of_other_directories_apply() {
    let flux = FLUX.replace("path: ./apps", "path: ./apps\n  components: [../disk]");
    let component = "{apiVersion: kustomize.config.k8s.io/v1alpha1, kind: Component, resources: [a.yaml]}";
    for deployer in
        [("prod/apps.yaml", &*flux), ("prod/kustomization.yaml", "{resources: [../apps], components: [../disk]}")]
    {
        let files = [
            deployer,
            ("apps/kustomization.yaml", "resources: [a.yaml]"),
            ("apps/a.yaml", DEPLOYMENT),
            ("disk/kustomization.yaml", component),
            ("disk/a.yaml", CLAIM),
        ];
        expect_whole("apps", &files, &[&files[..], &[("disk/a.yaml", CONFIG_MAP)]].concat(), "data loss");
    }
}

#[test]
#[ignore = "needs helm"]
fn a_chart_is_rendered_with_the_values_of_a_release_elsewhere() {
    let release = format!("{RELEASE}  values: {{claim: orders}}\n");
    let [old, new] = ["claim", "claimName"]
        .map(|key| CLAIM.replace("name: data", &format!("name: {{{{ .Values.{key} | default `data` }}}} ")));
    let [old, new] = [&old, &new].map(|claim| [CHART, ("flux/release.yaml", &release), (TEMPLATE, claim)]);
    for path in ["chart/Chart.yaml", "chart/templates", TEMPLATE] {
        expect_whole(path, &old, &new, "data loss");
    }
}

#[test]
fn a_named_deployer_stays_below_its_parent() {
    let root = parent();
    let other = root.replace("name: root", "name: other").replace("path: children", "path: other");
    let files = [
        ("bootstrap/other.yaml", &*other),
        ("bootstrap/root.yaml", &root),
        ("other/a.yaml", CONFIG_MAP),
        ("children/a.yaml", CLAIM),
        ("apps/a.yaml", DEPLOYMENT),
    ];
    let shrunk = CLAIM.replace("1Gi", "1Mi");
    let new = [&files[..], &[("children/shop.yaml", APPLICATION), ("children/a.yaml", &shrunk)]].concat();
    expect_whole("children/shop.yaml", &files, &new, "can not be less than");
}

#[test]
fn a_path_that_the_change_starts_to_deploy_was_a_leftover() {
    let [web, db] = ["web", "db"]
        .map(|it| FLUX.replace("name: apps", &format!("name: {it}")).replace("./apps", &format!("./{it}")));
    let invalid = CONFIG_MAP.replace("settings", "BAD");
    let files = [("root/web.yaml", &*web), ("web/a.yaml", DEPLOYMENT), ("db/a.yaml", &invalid)];
    expect_whole("db", &files, &[&files[..], &[("root/db.yaml", &db)]].concat(), r#""severity":"error""#);
}

#[test]
fn a_cluster_can_depend_on_files_that_it_does_not_build() {
    let flux = FLUX.replace("kind: Secret", "kind: ConfigMap");
    let [old, new] = ["data", "store"].map(|it| {
        format!("{{apiVersion: v1, kind: ConfigMap, metadata: {{name: vars, namespace: shop}}, data: {{V: {it}}}}}")
    });
    let claim = CLAIM.replace("name: data", "name: '${V}'");
    let [old, new] =
        [&old, &new].map(|it| [("root/apps.yaml", &*flux), ("apps/a.yaml", &claim), ("settings/a.yaml", it)]);
    expect(&compare_path("settings", &old, &new), "data loss", true);

    let set = application_set("{git: {repoURL: git, directories: [{path: 'tenants/*'}]}}")
        .replace("{{name}}", "{{path.basename}}");
    let files =
        [("argo/set.yaml", &*set), ("apps/a.yaml", CLAIM), ("tenants/a/a.yaml", "a: b"), ("tenants/b/.keep", "")];
    expect_whole("tenants", &files, &files[..3], "data loss");
}

#[test]
fn the_namespaces_of_a_root_without_a_cluster_apply() {
    let namespace = "{apiVersion: v1, kind: Namespace, metadata: {name: shop, labels: {pod-security.kubernetes.io/enforce: restricted}}}";
    let pod =
        "{apiVersion: v1, kind: Pod, metadata: {name: a, namespace: shop}, spec: {containers: [{name: a, image: a}]}}";
    let files = [("cluster/a.yaml", namespace), ("apps/a.yaml", CONFIG_MAP), ("apps/b.yaml", pod)];
    expect_whole("apps", &files[..2], &files, "violates PodSecurity");
}

#[test]
fn the_objects_of_other_roots_remain_known() {
    let project = "{apiVersion: argoproj.io/v1alpha1, kind: AppProject, metadata: {name: main, namespace: argocd}, \
        spec: {sourceRepos: ['*'], destinations: [{name: prod, namespace: default}]}}";
    let files = [("argo/shop.yaml", APPLICATION), ("bootstrap/a.yaml", project), ("apps/a.yaml", DEPLOYMENT)];
    let elsewhere = CONFIG_MAP.replace("settings", "settings, namespace: other");
    expect_whole("apps", &files, &[&files[..], &[("apps/b.yaml", &elsewhere)]].concat(), "does not permit");

    let relabelled = DEPLOYMENT.replace("app: web", "app: shop");
    let [old, new] =
        [("legacy/a.yaml", DEPLOYMENT), ("apps/a.yaml", &relabelled)].map(|it| [it, ("apps/b.yaml", CONFIG_MAP)]);
    assert_eq!(severities(&compare_path("apps", &old, &new), "field is immutable"), ["error"]);

    let secret = "{apiVersion: v1, kind: Secret, metadata: {name: a}, stringData: {token: zx81kqpw77aa}}";
    let leaking = DEPLOYMENT.replace("image: web", "image: zx81kqpw77aa");
    let [old, new] = [&leaking, DEPLOYMENT].map(|it| [("secrets/a.yaml", secret), ("apps/a.yaml", it)]);
    expect(&compare_path("apps", &old, &new), "zx81kqpw77aa", false);
}

#[test]
fn an_object_that_leaves_the_paths_is_reviewed_at_its_destination() {
    let relabelled = DEPLOYMENT.replace("app: web", "app: shop");
    for (before, after, expected) in [(CLAIM, CLAIM, "data loss"), (DEPLOYMENT, &relabelled, "field is immutable")] {
        let [old, new] =
            [("apps/a.yaml", before), ("archive/a.yaml", after)].map(|it| [it, ("apps/b.yaml", CONFIG_MAP)]);
        expect_whole("apps", &old, &new, expected);
    }
}

#[test]
#[ignore = "needs kubectl"]
fn the_findings_about_a_shared_base_belong_to_their_cluster() {
    let [prod, stage] = ["prod", "stage"].map(|name| FLUX.replace("./apps", &format!("./{name}")));
    let files = [
        ("clusters/prod/apps.yaml", &*prod),
        ("clusters/stage/apps.yaml", &stage),
        ("base/kustomization.yaml", "resources: [a.yaml]"),
        ("base/a.yaml", CLAIM),
        ("prod/kustomization.yaml", "resources: [../base]"),
        ("stage/kustomization.yaml", "resources: [../base]"),
    ];
    let new = [&files[..], &[("stage/kustomization.yaml", "{resources: [../base], namePrefix: A}")]].concat();
    assert_eq!(outcome(&compare_path("clusters/prod", &files, &new)), [""; 0]);
    expect_whole("clusters/stage", &files, &new, "data loss");
    expect(&compare_path("clusters/stage", &files, &new), "clusters/prod", false);
}

#[test]
fn two_plain_directories_can_have_the_same_node_port() {
    let service = |name: &str, port: u16| {
        let spec = format!("{{type: NodePort, ports: [{{port: 80, nodePort: {port}}}]}}");
        format!("{{apiVersion: v1, kind: Service, metadata: {{name: {name}}}, spec: {spec}}}")
    };
    let [first, second] = [service("a", 30001), service("b", 30001)];
    for (file, expected) in [("prod/b.yaml", false), ("stage/b.yaml", true)] {
        let files = [("stage/a.yaml", &*first), ("prod/a.yaml", CONFIG_MAP), (file, &second)];
        expect(&compare_path("", &files[..2], &files), "already allocated", expected);
    }
}

#[test]
#[ignore = "needs kubectl"]
fn an_overlay_elsewhere_does_not_take_the_place_of_a_named_one() {
    let files = [
        ("deploy/base/a.yaml", CLAIM),
        ("deploy/base/kustomization.yaml", "resources: [a.yaml]"),
        ("deploy/prod/kustomization.yaml", "{resources: [../base], namespace: shop}"),
        ("staging/kustomization.yaml", "{resources: [../deploy/prod], namespace: staging}"),
    ];
    let new = [&files[..], &[("deploy/prod/kustomization.yaml", "{resources: [../base], namespace: store}")]].concat();
    for path in ["deploy", "deploy/prod", "deploy/prod/kustomization.yaml"] {
        assert_eq!(severities(&compare_path(path, &files, &new), "data loss"), ["warning"], "{path}");
    }
    let deleted = [&files[..], &[("deploy/base/a.yaml", CONFIG_MAP)]].concat();
    assert_eq!(severities(&compare_path("deploy", &files, &deleted), "data loss"), ["warning"; 2]);
}

#[test]
#[ignore = "needs helm"]
fn a_named_chart_is_rendered_with_its_defaults_too() {
    let release = format!("{RELEASE}  values: {{persistent: false}}\n");
    let [old, new] = ["data", "store"].map(|name| {
        format!(
            "{{{{ if .Values.persistent }}}}\n{}{{{{ end }}}}",
            CLAIM.replace("name: data", &format!("name: {name}"))
        )
    });
    let [old, new] = [&old, &new].map(|claim| {
        [CHART, ("chart/values.yaml", "persistent: true"), ("examples/release.yaml", &release), (TEMPLATE, claim)]
    });
    expect(&compare_path("chart", &old, &new), "data loss", true);
}

#[test]
#[ignore = "needs kubectl"]
fn the_error_of_a_related_build_can_be_in_any_file() {
    let files =
        [("apps/kustomization.yaml", "resources: [a.yaml]"), ("apps/a.yaml", CONFIG_MAP), (".sourceignore", "a.yaml")];
    let files = [&files[..], &[("clusters/a.yaml", CLAIM)]].concat();
    let report = compare_path("clusters", &files, &[&files[..], &[("clusters/apps.yaml", FLUX)]].concat());
    assert_eq!(severities(&report, "leaves it out of the source"), ["error"], "{report}");
}

#[test]
#[ignore = "needs kubectl"]
fn a_file_that_a_related_kustomization_omits_is_reported() {
    let files =
        [("clusters/apps.yaml", FLUX), ("apps/kustomization.yaml", "resources: [a.yaml]"), ("apps/a.yaml", CLAIM)];
    expect_whole("clusters", &files, &[&files[..], &[("apps/b.yaml", CONFIG_MAP)]].concat(), "warning");
}

#[test]
fn a_new_cluster_does_not_get_the_history_of_another() {
    let local = APPLICATION.replace("name: prod", "name: in-cluster");
    let [prod, dev] = ["prod", "dev"].map(|name| local.replace("path: apps", &format!("path: apps/{name}")));
    let old = [("clusters/prod/a.yaml", &*prod), ("apps/prod/a.yaml", CLAIM), ("apps/prod/b.yaml", CONFIG_MAP)];
    let copy = [("clusters/dev/a.yaml", &*dev), ("apps/dev/a.yaml", CLAIM), ("apps/dev/b.yaml", CONFIG_MAP)];
    expect(&compare_path("", &old, &[old, copy].concat()), "data loss", false);
    let new = [&[old[0], old[2]], &copy[..]].concat();
    for path in ["", "clusters/prod"] {
        expect(&compare_path(path, &old, &new), "data loss in the cluster /clusters/prod:", true);
    }
}

#[test]
#[ignore = "needs helm"]
fn each_environment_of_a_chart_keeps_its_cluster() {
    let template =
        APPLICATION.replace("name: prod", "name: in-cluster").replace("path: apps", "path: 'apps/{{ .Values.env }}'");
    let files = [
        CHART,
        (TEMPLATE, &template),
        ("chart/values.yaml", "env: dev"),
        ("chart/values-prod.yaml", "env: prod"),
        ("apps/dev/a.yaml", CONFIG_MAP),
        ("apps/prod/a.yaml", CLAIM),
    ];
    assert_eq!(outcome(&compare_path("", &files, &files)), [""; 0]);
    let shrunk = CLAIM.replace("1Gi", "1Mi");
    let report = compare_path("", &files, &[&files[..], &[("apps/prod/a.yaml", &shrunk)]].concat());
    assert_eq!(severities(&report, "less than"), ["warning"], "{report}");
}

#[test]
#[ignore = "needs kubectl"]
fn an_overlay_stays_a_root_below_another() {
    let prod = [("prod/a.yaml", CLAIM), ("prod/kustomization.yaml", "{resources: [a.yaml], namespace: shop}")];
    let canary = [("canary/kustomization.yaml", "{resources: [../prod], namespace: canary}")];
    let moved = [("prod/kustomization.yaml", "{resources: [a.yaml], namespace: store}")];
    expect(&compare_path("prod", &prod, &[&prod[..], &canary].concat()), "data loss", false);
    let report = compare_path("prod", &[&prod[..], &canary].concat(), &[&prod[..], &moved].concat());
    expect(&report, "PersistentVolumeClaim/shop/data", true);
}

#[test]
fn a_named_path_must_have_something_to_check() {
    let files = [("apps/a.yaml", CONFIG_MAP), ("docs/a.md", "")];
    for (path, is_empty) in [("apps", false), ("docs", true)] {
        expect(&compare_path(path, &files, &files), "no objects found", is_empty);
    }
}

#[test]
fn a_removed_cluster_does_not_become_the_remaining_one() {
    let [prod, stage] = ["prod", "stage"].map(|name| FLUX.replace("./apps", &format!("./{name}")));
    let old = [
        ("prod/a.yaml", CLAIM),
        ("stage/a.yaml", CLAIM),
        ("clusters/stage.yaml", &stage),
        ("clusters/prod.yaml", &prod),
    ];
    for path in ["", "prod"] {
        expect(&compare_path(path, &old, &old[..3]), "data loss in the cluster /clusters/prod.yaml:", true);
    }
}

#[test]
fn a_plugin_elsewhere_may_read_the_paths() {
    let plugin = APPLICATION.replace("path: apps", "path: other, plugin: {name: any}");
    let files = [("argo/shop.yaml", &*plugin), ("other/input.txt", "a"), ("apps/input.txt", "a")];
    expect_whole("apps", &files, &[&files[..], &[("apps/input.txt", "b")]].concat(), "may read it");
}

#[test]
fn other_clusters_and_roots_are_left_out() {
    let staging = FLUX.replace("./apps", "./staging");
    let files = [
        ("clusters/prod/apps.yaml", FLUX),
        ("clusters/staging/apps.yaml", &staging),
        ("apps/a.yaml", DEPLOYMENT),
        ("staging/a.yaml", CLAIM),
        ("tests/a.yaml", CLAIM),
    ];
    let invalid = CONFIG_MAP.replace("settings", "BAD");
    let edits =
        [("staging/a.yaml", &*invalid), ("tests/a.yaml", &invalid), ("tests/b.yaml", "apiVersion: v1\nkind: [")];
    let new = [&files[..], &edits].concat();
    for path in ["apps", "clusters/prod"] {
        assert_eq!(outcome(&compare_path(path, &files, &new)), [""; 0], "{path}");
    }
    for path in ["staging", "clusters/staging"] {
        assert_eq!(severities(&compare_path(path, &files, &new), "Invalid value"), ["error"], "{path}");
    }
    let plain = [("apps/a.yaml", DEPLOYMENT), ("tests/a.yaml", CLAIM)];
    assert_eq!(outcome(&compare_path("apps", &plain, &[&plain[..], &edits].concat())), [""; 0]);
}

#[test]
fn a_leftover_is_a_root_only_in_a_path_without_deployed_files() {
    let flux = FLUX.replace("./apps", "./apps/web");
    let files = [("root/apps.yaml", &*flux), ("apps/web/a.yaml", DEPLOYMENT), ("apps/old/a.yaml", CONFIG_MAP)];
    let invalid = CONFIG_MAP.replace("settings", "BAD");
    let new = [&files[..], &[("apps/old/a.yaml", &invalid)]].concat();
    for (path, expected) in [("", "warning"), ("apps", "warning"), ("apps/old", "error"), ("apps/old/a.yaml", "error")]
    {
        assert_eq!(severities(&compare_path(path, &files, &new), "Invalid value"), [expected], "{path}");
    }
}

#[test]
fn the_rules_of_a_source_concern_a_path_without_previous_objects() {
    let files = [("other/a.yaml", CONFIG_MAP), (".sourceignore", "apps"), ("apps/a.yaml", CLAIM)];
    let report = compare_path("apps", &files[..2], &[files[0], files[2]]);
    assert_eq!(severities(&report, "each source that has it"), ["warning"], "{report}");
}

#[test]
fn an_exclusion_does_not_hide_the_removal_of_a_deployer() {
    for path in ["apps", "."] {
        for (deployer, is_reported) in [(APPLICATION, true), (CONFIG_MAP, false)] {
            let old = [("apps/a.yaml", CLAIM), ("argo/shop.yaml", deployer)];
            expect(&compare_excluding(path, &["argo"], &old, &old[..1]), "in an excluded file", is_reported);
            expect(&compare_excluding(path, &["argo"], &old, &old), "in an excluded file", false);
        }
    }
}
