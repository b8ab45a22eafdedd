//! Builds and sources of which the checkout has only a part.

use super::*;

const BASE: &str = "resources: [https://git.example/base, a.yaml]";
const MERGED: &str = "configMapGenerator: [{name: remote, behavior: merge, literals: [a=b]}]";
const REPLACED: &str = "replacements: [{source: {kind: Secret, name: remote}, targets: [{select: {name: a}}]}]";
const PATCH: &str = "{apiVersion: apps/v1, kind: Deployment, metadata: {name: remote}, spec: {replicas: 2}}";

/// Returns the report of a check that is no review, with the default semantics.
pub(super) fn check(files: &Files) -> String {
    let root = repository(files);
    let inventory = read_repository(&Sources { reviews: false, ..sources(root.path()) });
    run(&inventory, None, &Settings::default()).unwrap().json(&inventory.coverage)
}

#[test]
#[ignore = "needs kubectl"]
fn the_edits_of_absent_objects_do_not_hide_the_others() {
    let inline = format!("patches: [{{patch: '{PATCH}'}}]");
    let edits =
        ["patches: [{path: p.yaml}]", "patchesStrategicMerge: [p.yaml]", "replicas: [{name: remote, count: 2}]"];
    for edit in edits.into_iter().chain([MERGED, &inline]) {
        let kustomization = format!("{BASE}\n{edit}");
        let files = [("kustomization.yaml", &*kustomization), ("a.yaml", DEPLOYMENT), ("p.yaml", PATCH)];
        let report = review(&files, &[("a.yaml", &DEPLOYMENT.replace("app: web", "app: shop"))]);
        assert_eq!(severities(&report, "immutable"), ["error"], "{report}");
        expect(&report, "the edits of remote,", true);
    }
}

#[test]
#[ignore = "needs kubectl"]
fn a_partial_build_applies_the_patches_of_its_own_objects() {
    let kustomization = format!("{BASE}\n{MERGED}\npatches: [{{path: p.yaml}}]");
    let own = PATCH.replace("remote", "web");
    let files = [("kustomization.yaml", &*kustomization), ("a.yaml", DEPLOYMENT), ("p.yaml", &own)];
    let report = review(&files, &[("p.yaml", &own.replace('2', "-2"))]);
    assert_eq!(severities(&report, "spec.replicas: Invalid value"), ["error"], "{report}");
    let report = review(&files, &[("p.yaml", &own.replace("web", "wbe"))]);
    assert_eq!(severities(&report, "the edits of remote, wbe,"), ["warning"], "{report}");
}

#[test]
#[ignore = "needs kubectl"]
fn the_failure_of_a_generator_is_recognized_in_the_next_revision() {
    let kustomization = format!("resources: [a.yaml]\n{MERGED}");
    let root = repository(&[("kustomization.yaml", &kustomization), ("a.yaml", CLAIM)]);
    let report = compare(root.path(), root.path());
    assert_eq!(severities(&report, "merging from generator"), ["note"], "{report}");
}

#[test]
#[ignore = "needs kubectl"]
fn the_deployers_of_a_failed_build_still_show_what_is_deployed() {
    let kustomization = format!("{BASE}\n{REPLACED}");
    let application = APPLICATION.replace("path: apps", "path: fleet/apps");
    let fleet = [
        ("fleet/argo/kustomization.yaml", &*kustomization),
        ("fleet/argo/a.yaml", &application),
        ("fleet/apps/a.yaml", CLAIM),
    ];
    for (file, expected) in
        [("fleet/apps/p.yaml", "error"), ("fleet/patches/p.yaml", "warning"), ("other/p.yaml", "error")]
    {
        let report = check(&[&fleet[..], &[(file, PATCH)]].concat());
        assert_eq!(severities(&report, "spec.selector: Required value"), [expected], "{file}: {report}");
    }
}

#[test]
fn the_branch_of_a_fork_may_have_other_paths() {
    for (owner, revision, expected) in [("us", "next", "error"), ("them", "main", "error"), ("them", "next", "warning")]
    {
        let source = format!("repoURL: 'https://git.example/{owner}/fleet', targetRevision: {revision}");
        let [one, two, absent] = ["one", "two", "absent"].map(|name| {
            APPLICATION.replace("shop", name).replace("repoURL: git, path: apps", &format!("{source}, path: {name}"))
        });
        let report = check(&[
            (".git/config", "[remote \"origin\"]\nurl = https://git.example/us/fleet\n"),
            ("argo.yaml", &[one, two, absent].join("---\n")),
            ("one/a.yaml", CLAIM),
            ("two/a.yaml", CONFIG_MAP),
        ]);
        assert_eq!(severities(&report, "does not exist"), [expected], "{owner} {revision}: {report}");
    }
}

#[test]
fn a_change_must_not_remove_a_path_even_from_the_branch_of_a_fork() {
    let source = "repoURL: 'https://git.example/them/fleet', targetRevision: next";
    let application = APPLICATION.replace("repoURL: git", source);
    let remote = (".git/config", "[remote \"origin\"]\nurl = https://git.example/us/fleet\n");
    let [old, new] = ["apps/a.yaml", "moved/a.yaml"]
        .map(|path| repository(&[remote, ("argo.yaml", &application), (path, CONFIG_MAP)]));
    let report = compare(old.path(), new.path());
    assert_eq!(severities(&report, "does not exist"), ["error"], "{report}");
}

#[test]
fn a_path_ends_with_its_last_file() {
    let old = repository(&[("argo.yaml", APPLICATION), ("apps/a.yaml", CONFIG_MAP)]);
    let new = repository(&[("argo.yaml", APPLICATION)]);
    std::fs::create_dir_all(new.path().join("apps/empty")).unwrap();
    let report = compare(old.path(), new.path());
    assert_eq!(severities(&report, "does not exist"), ["error"], "{report}");
}

#[test]
fn the_quotes_around_a_default_are_not_part_of_its_value() {
    for (default, is_rejected) in [("\"Never\"", false), ("\"Rarely\"", true)] {
        let report = check(&[("a.yaml", &JOB.replace("Never", &format!("'${{POLICY:-{default}}}'")))]);
        expect(&report, "restartPolicy: Unsupported value", is_rejected);
    }
}

#[test]
#[ignore = "needs kubectl"]
fn a_source_is_another_repository_if_a_remote_names_a_different_one() {
    let source = |name: &str| {
        let spec = format!("spec: {{url: 'https://git.example/us/{name}'}}");
        format!("{{apiVersion: source.toolkit.fluxcd.io/v1, kind: GitRepository, metadata: {{name: {name}}}, {spec}}}")
    };
    let sources = [source("fleet"), source("org")].join("\n---\n");
    for (remote, used, is_built) in [("fleet", "org", false), ("fleet", "fleet", true), ("renamed", "org", true)] {
        let report = check(&[
            (".git/config", &format!("[remote \"origin\"]\nurl = https://git.example/us/{remote}\n")),
            ("flux/sources.yaml", &sources),
            ("flux/apps.yaml", &FLUX.replace("flux-system", used)),
            ("apps/data.yaml", "a: b"),
        ]);
        expect(&report, "failed to decode Kubernetes YAML", is_built);
    }
}

#[test]
fn a_path_that_starts_in_a_subdirectory_is_reported_unless_that_is_the_custom() {
    let [top, below] = ["src/apps", "apps"].map(|path| APPLICATION.replace("path: apps", &format!("path: {path}")));
    for (old, expected) in [(&top, &["warning"][..]), (&below, &[])] {
        let files = [(".git/config", ""), ("src/argo/a.yaml", old), ("src/apps/a.yaml", CONFIG_MAP)];
        let report = review(&files, &[("src/argo/a.yaml", &below)]);
        assert_eq!(severities(&report, "exists only in a subdirectory"), expected, "{report}");
    }
}

fn kustomization(name: &str, path: &str, rest: &str) -> String {
    let spec = format!("{{path: {path}, sourceRef: {{kind: GitRepository, name: flux-system}}, {rest}}}");
    format!(
        "{{apiVersion: kustomize.toolkit.fluxcd.io/v1, kind: Kustomization, metadata: {{name: {name}, namespace: flux-system}}, spec: {spec}}}"
    )
}

#[test]
#[ignore = "needs kubectl"]
fn a_bootstrap_decides_what_is_deployed_in_its_whole_repository() {
    for (name, expected) in [("flux-system", "warning"), ("example", "error")] {
        let files = [("clusters/a/sync.yaml", &*kustomization(name, "clusters/a", "")), ("other/p.yaml", PATCH)];
        assert_eq!(severities(&check(&files), "spec.selector: Required value"), [expected], "{name}");
    }
}

#[test]
#[ignore = "needs kubectl"]
fn a_script_may_apply_a_dependency_from_a_template() {
    let apps = kustomization("apps", "apps", "dependsOn: [{name: secrets}]");
    for (name, expected) in [("secrets", "warning"), ("other", "error")] {
        let template = format!("kind: Kustomization\nmetadata:\n  name: {name}\n");
        let report = check(&[("flux/a.yaml", &apps), ("apps/.keep", ""), ("setup/a.yaml.templ", &template)]);
        assert_eq!(severities(&report, "is not in this repository"), [expected], "{report}");
    }
}

#[test]
#[ignore = "needs kubectl"]
fn the_source_of_the_bootstrap_is_only_in_its_own_namespace() {
    let apps = kustomization("apps", "apps", "");
    for (home, namespace, is_found) in [
        ("flux-system", ", namespace: flux-system", true),
        ("flux-system", ", namespace: flux-sytem", false),
        ("flux-system", "", false),
        ("shop", "", true),
    ] {
        let apps = apps.replace("namespace: flux-system", &format!("namespace: {home}"));
        let child =
            FLUX.replace("./apps", "./db").replace("name: flux-system", &format!("name: flux-system{namespace}"));
        let child = child.replace("name: apps", "name: db");
        let report = check(&[("flux/a.yaml", &apps), ("apps/a.yaml", &child), ("db/a.yaml", CONFIG_MAP)]);
        let expected = if is_found { &[][..] } else { &["note"] };
        assert_eq!(severities(&report, "did you mean flux-system/flux-system?"), expected, "{report}");
    }
}

#[test]
#[ignore = "needs kubectl"]
fn the_url_of_a_source_can_come_from_a_variable() {
    let source = "{apiVersion: source.toolkit.fluxcd.io/v1, kind: GitRepository, metadata: {name: '${NAME}', namespace: flux-system}, spec: {url: '${URL}'}}";
    let children =
        ["tenant", "absent"].map(|path| kustomization(path, path, "").replace("name: flux-system", "name: tenant"));
    for (repository, expected) in [("fleet", "error"), ("other", "note")] {
        let variables =
            format!("postBuild: {{substitute: {{NAME: tenant, URL: 'https://git.example/us/{repository}'}}}}");
        let report = check(&[
            (".git/config", "[remote \"origin\"]\nurl = https://git.example/us/fleet\n"),
            ("flux/a.yaml", &kustomization("tenants", "tenants", &variables)),
            ("tenants/a.yaml", &[source, &children[0], &children[1]].join("\n---\n")),
            ("tenant/.keep", ""),
        ]);
        assert_eq!(severities(&report, r#"the path "absent""#), [expected], "{report}");
    }
}

#[test]
#[ignore = "needs kubectl"]
fn flux_drops_labels_that_are_no_mapping() {
    let report = check(&with_variables(&CONFIG_MAP.replace("{name", "{labels: 'a = b', name")));
    assert_eq!(severities(&report, "labels"), ["warning"], "{report}");
}

#[test]
#[ignore = "needs kubectl"]
fn a_change_may_extend_a_patch_of_a_live_object() {
    let flux = kustomization("dns", "dns", "interval: 1h, prune: true");
    let old = PATCH.replace("name: remote", "name: coredns, namespace: kube-system");
    let with_container = |fields: &str| {
        old.replace("replicas: 2", &format!("template: {{spec: {{containers: [{{name: coredns, {fields}}}]}}}}"))
    };
    let files = [("flux/a.yaml", &*flux), ("dns/a.yaml", &old)];
    for (fields, part, expected) in [
        ("resources: {limits: {memory: 1Gi}}", "image: Required value", "warning"),
        ("volumeMounts: [{name: config, mountPath: /a}]", "Not found", "warning"),
        ("imagePullPolicy: Rarely", "Unsupported value", "error"),
    ] {
        let report = review(&files, &[("dns/a.yaml", &with_container(fields))]);
        assert_eq!(severities(&report, part), [expected], "{report}");
    }
    let report = review(&[files[0], ("dns/b.yaml", CONFIG_MAP)], &[files[1]]);
    assert!(severities(&report, "ssa: merge").contains(&"error".to_owned()), "{report}");
    let whole = DEPLOYMENT.replace("{name: web}", "{name: coredns, namespace: kube-system}");
    let report = review(&[files[0], ("dns/a.yaml", &whole)], &[files[1]]);
    assert_eq!(severities(&report, "spec.selector: Required value"), ["error"], "{report}");
    expect(&report, "ssa: merge", false);
}

#[test]
#[ignore = "needs kubectl"]
fn flux_reads_the_kustomization_with_its_own_bootstrap_leniently() {
    let bootstrap = kustomization("flux-system", "cluster", "");
    for (path, expected) in [("cluster", "warning"), ("other", "error")] {
        let report = check(&[
            ("cluster/kustomization.yaml", "{resources: [flux-system], postBuild: {}}"),
            ("cluster/flux-system/kustomization.yaml", "resources: [sync.yaml]"),
            ("cluster/flux-system/sync.yaml", &bootstrap.replace("cluster", path)),
            ("other/a.yaml", VARIABLES),
        ]);
        assert_eq!(severities(&report, r#"unknown field "postBuild""#), [expected], "{report}");
    }
}

#[test]
#[ignore = "needs kubectl"]
fn an_export_beside_a_cluster_is_not_known_to_be_deployed() {
    let flux = kustomization("apps", "cluster/apps", "targetNamespace: shop");
    let invalid = CONFIG_MAP.replace("settings", "Settings");
    let exported = invalid.replace('}', ", resourceVersion: '7'}");
    for (deployer, backup, expected) in
        [(&*flux, &exported, "warning"), (&flux, &invalid, "error"), ("", &exported, "error")]
    {
        let report =
            check(&[("cluster/flux.yaml", deployer), ("cluster/apps/a.yaml", CONFIG_MAP), ("backup/a.yaml", backup)]);
        assert_eq!(severities(&report, "RFC 1123"), [expected], "{report}");
    }
}

#[test]
#[ignore = "needs kubectl"]
fn a_root_that_is_overwritten_with_its_export_stays_deployed() {
    let flux = kustomization("apps", "cluster/apps", "targetNamespace: shop");
    let files = [("cluster/flux.yaml", &*flux), ("cluster/apps/a.yaml", CONFIG_MAP), ("db/a.yaml", CLAIM)];
    let exported = CLAIM.replace("name: data", "name: data, resourceVersion: '7'");
    assert_eq!(severities(&review(&files, &[("db/a.yaml", &exported)]), "the live object has this value"), ["warning"]);
    let report = review(&files, &[("db/a.yaml", &exported.replace("1Gi", "1GB"))]);
    assert_eq!(severities(&report, "quantities must match"), ["error"], "{report}");
}

#[test]
#[ignore = "needs kubectl"]
fn a_build_error_needs_every_parent_of_its_deployer() {
    let patch = r#"{"op": "add", "path": "/spec/decryption", "value": {"provider": "sops"}}"#;
    let decrypts = format!("patches: [{{target: {{name: apps}}, patch: '[{patch}]'}}]");
    for (rest, expected) in [(&*decrypts, "warning"), ("", "error")] {
        let parents = [kustomization("one", "children", ""), kustomization("two", "children", rest)];
        let report = check(&[
            ("flux/a.yaml", &parents.join("\n---\n")),
            ("children/a.yaml", &kustomization("apps", "apps", "")),
            ("apps/a.yaml", VARIABLES),
        ]);
        assert_eq!(severities(&report, "has no spec.decryption"), [expected], "{report}");
    }
}

#[test]
#[ignore = "needs kubectl"]
fn a_remote_base_may_have_a_release() {
    const LIST: &str = "apps/kustomization.yaml";
    let list = "resources: [a.yaml, 'https://git.example/platform//db']";
    let map = "{apiVersion: v1, kind: ConfigMap, metadata: {name: db, namespace: shop}, data: {values.yaml: 'a: 1'}}";
    let (config, other) = (FLUX.replace("apps", "config"), map.replace("values.yaml", "other").replace("db", "web"));
    let flux = format!("{}\n---\n{config}", FLUX.replace("prune: true", "prune: false"));
    let files = [
        ("flux.yaml", &*flux),
        ("apps/a.yaml", CONFIG_MAP),
        (LIST, list),
        ("config/a.yaml", map),
        ("config/b.yaml", &other),
    ];
    for (edit, is_unknown) in [
        ((LIST, &*format!("{list}\nnamePrefix: a")), true),
        (("config/a.yaml", &map.replace("a: 1", "a: 2")), true),
        (("config/b.yaml", &other.replace("a: 1", "a: 2")), false),
    ] {
        let report = review(&files, &[edit]);
        assert_eq!(severities(&report, "not compared: Kustomization") == ["warning"], is_unknown, "{edit:?}: {report}");
    }
}
