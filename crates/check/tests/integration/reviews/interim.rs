//! A deployer that sees the new files before its own new settings.

use super::*;

const RACE: &str = "before its own new settings";

#[test]
#[ignore = "needs kubectl"]
fn a_previous_path_is_pruned_only_if_it_still_builds() {
    for (deployer, leftover, is_lost) in [
        (FLUX, ("apps/README.md", ""), true),
        (FLUX, ("README.md", ""), false),
        (FLUX, ("apps/a.yaml", CLAIM), false),
        (FLUX, ("apps/kustomization.yaml", "resources: [a.yaml]"), false),
        (&FLUX.replace("prune: true", "prune: false"), ("apps/README.md", ""), false),
        (APPLICATION, ("apps/b.yaml", CONFIG_MAP), true),
        (APPLICATION, ("apps/README.md", ""), false),
        (&APPLICATION.replace("prune:", "allowEmpty: true, prune:"), ("apps/README.md", ""), true),
    ] {
        let moved = deployer.replace("./apps", "./shop").replace("path: apps", "path: shop");
        let old = repository(&[("shop.yaml", deployer), ("apps/a.yaml", CLAIM)]);
        let new = repository(&[("shop.yaml", &moved), ("shop/a.yaml", CLAIM), leftover]);
        std::fs::create_dir_all(new.path().join("apps")).unwrap();
        expect(&compare(old.path(), new.path()), RACE, is_lost);
    }
}

#[test]
#[ignore = "needs helm"]
fn a_renamed_value_needs_a_template_that_reads_both_names() {
    let template = |condition| format!("{{{{ if {condition} }}}}\n{CLAIM}{{{{ end }}}}");
    let values = format!("{CONFIG_MAP}data: {{values.yaml: 'persist: true'}}");
    for deployer in [
        APPLICATION.replace("path: apps", "path: chart, helm: {valuesObject: {persist: true}}"),
        format!("{RELEASE}  values: {{persist: true}}"),
        format!("{RELEASE}  valuesFrom: [{{kind: ConfigMap, name: settings}}]\n---\n{values}"),
    ] {
        let files = [
            CHART,
            ("shop.yaml", &deployer),
            (TEMPLATE, &template(".Values.persist")),
            ("chart/templates/b.yaml", JOB),
        ];
        for (condition, is_lost) in [(".Values.durable", true), ("or .Values.durable .Values.persist", false)] {
            let edits = [("shop.yaml", &*deployer.replace("persist", "durable")), (TEMPLATE, &template(condition))];
            expect(&review(&files, &edits), RACE, is_lost);
        }
    }
}

#[test]
fn a_previous_generator_deletes_the_applications_that_it_no_longer_finds() {
    let [old, new] = ["a/prod.json", "b/prod.json"].map(|file| {
        let set = application_set(&format!("{{git: {{files: [{{path: {file}}}]}}}}"));
        repository(&[("set.yaml", &set), (file, r#"{"name": "prod"}"#), ("apps/a.yaml", CLAIM)])
    });
    expect(&compare(old.path(), new.path()), RACE, true);
}

#[test]
#[ignore = "needs kubectl"]
fn the_default_of_a_new_variable_can_destroy_data() {
    let flux = FLUX.replace("substituteFrom: [{kind: Secret, name: vars}]", "substitute: {A: b}");
    let claim = claim_of_class("fast").replace("1Gi", "'${V}Gi'");
    let role = "apiVersion: rbac.authorization.k8s.io/v1\nkind: ClusterRole\nmetadata: {name: a, labels: {a: '${V}x'}}";
    for (object, force, default, is_lost) in [
        (STATEFUL_SET, false, "1", true),
        (&claim, true, "1", true),
        (&claim, true, "5", true),
        (&claim, true, "0", true),
        (&format!("{claim}---\n{role}"), true, "+1", false),
        (&claim, false, "1", false),
    ] {
        let flux = flux.replace("prune: true", &format!("force: {force}"));
        let files = [("flux.yaml", &*flux), ("apps/a.yaml", &object.replace("${V}", "3"))];
        let object = object.replace("${V}", &format!("${{V:={default}}}"));
        let edits = [("flux.yaml", &*flux.replace("A: b", "V: '3'")), ("apps/a.yaml", &object)];
        expect(&review(&files, &edits), RACE, is_lost);
    }
}

#[test]
fn a_deployer_that_deploys_itself_needs_its_previous_path() {
    let moved = parent().replace("children", "moved");
    let old = repository(&[("children/root.yaml", &parent())]);
    for (leftover, is_stuck) in
        [(("README.md", ""), true), (("children/a.yaml", CONFIG_MAP), true), (("children/root.yaml", &moved), false)]
    {
        let new = repository(&[("moved/root.yaml", &moved), leftover]);
        expect(&compare(old.path(), new.path()), "never arrives", is_stuck);
    }
}

#[test]
fn the_interim_state_is_applied_like_a_revision() {
    let moved = APPLICATION.replace("path: apps", "path: shop");
    let claim = claim_of_class("fast");
    for (leftover, is_rejected, is_lost) in [
        (claim.replace("1Gi", "5Gi"), true, false),
        (claim_of_class("slow"), false, false),
        (format!("{claim}---\n{}", claim.replace("name: data", "name: brief")), false, false),
        (CONFIG_MAP.replace("settings", "INVALID"), false, true),
    ] {
        let edits = [("shop.yaml", &*moved), ("shop/a.yaml", &claim), ("apps/a.yaml", &leftover)];
        let report = review(&[("shop.yaml", APPLICATION), ("apps/a.yaml", &claim)], &edits);
        expect(&report, RACE, is_rejected || is_lost);
        expect(&report, "data loss", is_lost);
    }
}

#[test]
fn previous_settings_can_adopt_an_object_that_the_new_ones_prune() {
    let other = APPLICATION.replace("name: shop", "name: db").replace("path: apps", "path: db");
    let files = [("shop.yaml", APPLICATION), ("db.yaml", &other), ("apps/a.yaml", CONFIG_MAP), ("db/a.yaml", CLAIM)];
    let narrowed = with_options("directory: {include: a.yaml}");
    expect(&review(&files, &[("shop.yaml", &narrowed), ("apps/b.yaml", CLAIM)]), RACE, true);
}

#[test]
#[ignore = "needs kubectl"]
fn flux_does_not_prune_after_a_rejection() {
    let new = FLUX.replace("substituteFrom: [{kind: Secret, name: vars}]", "substitute: {V: data}");
    let claim = CLAIM.replace("name: data", "name: data, namespace: shop");
    for (setting, edited) in [("targetNamespace", CLAIM), ("postBuild", &CLAIM.replace("name: data", "name: '${V}'"))] {
        let files = [("flux.yaml", &*new.replace(setting, "#")), ("apps/a.yaml", &claim)];
        expect(&review(&files, &[("flux.yaml", &new), ("apps/a.yaml", edited)]), RACE, false);
    }
}

#[test]
fn a_protection_must_outlast_a_removed_deployer() {
    let child = with_finalizer(APPLICATION);
    let other = APPLICATION.replace("name: shop", "name: other").replace("path: apps", "path: other");
    let protected = annotated(CLAIM, "argocd.argoproj.io/sync-options: Delete=false");
    let files = [
        ("root.yaml", &*parent()),
        ("children/shop.yaml", &child),
        ("children/other.yaml", &other),
        ("other/a.yaml", CONFIG_MAP),
        ("apps/a.yaml", &protected),
    ];
    for (claim, is_lost) in [(CLAIM, true), (&protected, false)] {
        expect(&review(&files, &[("children/shop.yaml", ""), ("apps/a.yaml", claim)]), "data loss", is_lost);
    }
}

#[test]
#[ignore = "needs kubectl"]
fn a_removed_parent_can_enable_the_pruning_of_its_child() {
    let flux = |name: &str| FLUX.replace("apps", name);
    let child = FLUX.replace("prune: true", "prune: false");
    let files = [
        ("root.yaml", &*flux("top")),
        ("top/parent.yaml", &flux("middle")),
        ("top/a.yaml", CONFIG_MAP),
        ("middle/child.yaml", &child),
        ("apps/a.yaml", CLAIM),
    ];
    for (child, is_lost) in [(FLUX, true), (&child, false)] {
        expect(&review(&files, &[("top/parent.yaml", ""), ("middle/child.yaml", child)]), "data loss", is_lost);
    }
}

#[test]
#[ignore = "needs kubectl"]
fn a_renamed_cluster_keeps_its_own_previous_settings() {
    let clusters = |names: [&str; 2]| {
        let files = names.map(|name| {
            let bootstrap =
                FLUX.replace("name: apps", "name: flux-system").replace("./apps", &format!("./clusters/{name}"));
            (format!("clusters/{name}/sync.yaml"), bootstrap)
        });
        repository(&files.each_ref().map(|(name, text)| (name.as_str(), text.as_str())))
    };
    for (other, renamed, stuck) in [("dev", "dev", 1), ("stage", "stage", 1), ("stage", "staging", 2)] {
        let report = compare(clusters(["prod", other]).path(), clusters(["production", renamed]).path());
        assert_eq!(severities(&report, "this change never arrives").len(), stuck, "{report}");
    }
}

#[test]
#[ignore = "needs kubectl"]
fn new_settings_can_meet_the_files_of_a_pinned_source() {
    for (revision, edits_files, is_unknown) in
        [("production", true, true), ("production", false, false), ("main", true, false)]
    {
        let with = |options: &str| {
            APPLICATION.replace("path: apps", &format!("path: apps, targetRevision: {revision}{options}"))
        };
        let [old, new] = [
            with(", kustomize: {namePrefix: a-}"),
            with(if edits_files { "" } else { ", kustomize: {namePrefix: a-, images: [a:1]}" }),
        ];
        let list = format!("{{resources: [a.yaml], {}}}", if edits_files { "namePrefix: a-" } else { "" });
        let files =
            [("shop.yaml", &*old), ("apps/a.yaml", CLAIM), ("apps/kustomization.yaml", "{resources: [a.yaml], }")];
        let report = review(&files, &[("shop.yaml", &new), ("apps/kustomization.yaml", &list)]);
        expect(&report, "its source follows another revision", is_unknown);
    }
}

#[test]
#[ignore = "needs kubectl"]
fn another_bucket_or_undeclared_source_may_have_other_files() {
    let bucket =
        "{apiVersion: source.toolkit.fluxcd.io/v1, kind: Bucket, metadata: {name: flux-system, namespace: shop},
        spec: {interval: 1h, endpoint: s3.example, bucketName: prod}}";
    let of_bucket = format!("{}---\n{bucket}", FLUX.replace("GitRepository", "Bucket"));
    for (old, from, to) in
        [(&*of_bucket, "bucketName: prod", "bucketName: test"), (FLUX, "GitRepository", "OCIRepository")]
    {
        let report = review(&[("flux.yaml", old), ("apps/a.yaml", CLAIM)], &[("flux.yaml", &old.replace(from, to))]);
        assert_eq!(severities(&report, "the files of its source"), ["warning"], "{report}");
    }
}
