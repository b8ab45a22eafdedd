//! Settings that Git has, but that may not have reached the cluster.

use super::*;

const SKIPPED: &str = "kustomize.toolkit.fluxcd.io/ssa: IfNotPresent";
const SUSPENDED_SOURCE: &str = "---
apiVersion: source.toolkit.fluxcd.io/v1
kind: GitRepository
metadata: {name: flux-system, namespace: shop}
spec: {interval: 1h, url: 'https://git.example/fleet.git', suspend: true}
";

fn flux_parent(more: &str) -> String {
    format!("{}{more}", FLUX.replace("name: apps", "name: parent").replace("./apps", "./children"))
}

fn ignoring(pointer: &str) -> String {
    let rule = format!("ignoreDifferences: [{{group: argoproj.io, kind: Application, jsonPointers: [{pointer}]}}]");
    parent().replace("project: main", &format!("project: main, {rule}"))
}

#[test]
#[ignore = "needs kubectl"]
fn a_child_prunes_unless_its_parent_has_applied_the_setting() {
    let (flux, argo) = (FLUX.replace("prune: true", "prune: false"), APPLICATION.replace("true", "false"));
    let claim = annotated(CLAIM, "argocd.argoproj.io/sync-options: Delete=false");
    for (parent, child, is_lost) in [
        (flux_parent(""), &flux, false),
        (flux_parent("  suspend: true"), &flux, true),
        (flux_parent("  suspend: true"), &argo, true),
        (flux_parent(SUSPENDED_SOURCE), &flux, true),
        (flux_parent(""), &annotated(&flux, SKIPPED), true),
        (ignoring("/spec/syncPolicy/automated"), &argo, true),
        (ignoring("/spec/source/targetRevision"), &argo, false),
    ] {
        let files =
            [("root.yaml", &*parent), ("children/a.yaml", child), ("apps/a.yaml", &claim), ("apps/b.yaml", CONFIG_MAP)];
        expect(&review(&files, &[("apps/a.yaml", "")]), "pruning may be enabled in the cluster", is_lost);
    }
}

#[test]
#[ignore = "needs kubectl"]
fn an_edit_of_a_deployer_or_of_its_variables_is_unknown_if_it_may_not_be_applied() {
    let child = FLUX.replace("Secret", "ConfigMap");
    let variables = "{apiVersion: v1, kind: ConfigMap, metadata: {name: vars}, data: {A: one}}";
    for (more, skips, is_unknown) in [("", false, false), ("", true, true), ("  suspend: true", false, true)] {
        let mark = |object: &str| if skips { annotated(object, SKIPPED) } else { object.to_owned() };
        let (parent, child, variables) = (flux_parent(more), mark(&child), mark(variables));
        let files = [
            ("root.yaml", &*parent),
            ("children/a.yaml", &child),
            ("children/b.yaml", &variables),
            ("apps/a.yaml", CLAIM),
        ];
        let edits =
            [("children/a.yaml", child.replace("true", "false")), ("children/b.yaml", variables.replace("one", "two"))];
        for (file, text) in &edits {
            expect(&review(&files, &[(file, text)]), "may not update", is_unknown);
        }
    }
}

#[test]
fn a_protection_outlasts_its_application_only_if_that_syncs_by_itself() {
    let claim = annotated(CLAIM, "argocd.argoproj.io/sync-options: Delete=false");
    for (policy, is_lost) in [("automated: {}", false), ("automated: {enabled: false}", true), ("", true)] {
        let child = with_finalizer(APPLICATION).replace("automated: {prune: true}", policy);
        let files = [
            ("root.yaml", &*parent()),
            ("children/a.yaml", &child),
            ("children/b.yaml", CONFIG_MAP),
            ("apps/a.yaml", &claim),
        ];
        let report = review(&files, &[("children/a.yaml", "")]);
        expect(&report, "data loss", is_lost);
        expect(&report, "synced by hand", is_lost);
    }
}

#[test]
fn a_child_deletes_objects_until_its_parent_is_synced() {
    let child = with_finalizer(APPLICATION);
    for (edited, stops) in
        [(child.replace("true", "false"), true), (APPLICATION.into(), true), (child.replace("main", "other"), false)]
    {
        for (policy, is_manual) in [("automated: {}", false), ("", true)] {
            let parent = parent().replace("automated: {prune: true}", policy);
            let files = [("root.yaml", &*parent), ("children/a.yaml", &child), ("apps/a.yaml", CLAIM)];
            expect(
                &review(&files, &[("children/a.yaml", &edited)]),
                "until someone syncs its parent",
                stops && is_manual,
            );
        }
    }
}

#[test]
fn the_copy_of_an_archived_application_does_not_replace_a_deleted_object() {
    let mounting = "image: web, volumeMounts: [{name: a, mountPath: /data}]}], volumes: [{name: a, persistentVolumeClaim: {claimName: data}}]";
    let workload = DEPLOYMENT.replace("image: web}]", mounting);
    let other = APPLICATION.replace("name: shop", "name: other").replace("path: apps", "path: old");
    for (directory, is_archived) in [("archive/", true), ("", false)] {
        let [deployer, copy] = ["other.yaml", "old/web.yaml"].map(|name| format!("{directory}{name}"));
        let files = [
            ("shop.yaml", APPLICATION),
            ("apps/a.yaml", CLAIM),
            ("apps/web.yaml", &workload),
            (&deployer, &other),
            (&copy, &workload),
        ];
        let roots = [&[][..], &[("apps/web.yaml", "")]].map(|edits| repository(&[&files[..], edits].concat()));
        for root in &roots {
            assert!(Command::new("git").args(["init", "--quiet"]).current_dir(root).status().unwrap().success());
        }
        let report = compare(roots[0].path(), roots[1].path());
        expect(&report, r#""action":"delete""#, is_archived);
        expect(&report, "left behind", is_archived);
    }
}
