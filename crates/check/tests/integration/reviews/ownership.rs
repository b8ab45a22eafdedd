//! Live objects that a Helm release does not own.

use super::*;

const CONFLICT: &str = "does not adopt";
const STRICT: &str = "  install: {disableTakeOwnership: true}\n  upgrade: {disableTakeOwnership: true}\n";

/// Returns the deployers of a chart, each with whether it checks ownership. An empty one leaves the chart as a root.
fn deployers() -> [(String, bool); 3] {
    [(String::new(), true), (format!("{RELEASE}{STRICT}"), true), (RELEASE.to_owned(), false)]
}

#[test]
#[ignore = "needs helm"]
fn a_former_hook_belongs_to_no_release() {
    for (deployer, checks) in deployers() {
        for (annotations, is_unowned) in [
            ("helm.sh/hook: pre-install", true),
            ("helm.sh/hook: pre-install, helm.sh/hook-delete-policy: hook-succeeded", false),
            ("helm.sh/hook: post-delete", false),
            ("helm.sh/resource-policy: keep", false),
        ] {
            let files = [CHART, ("release.yaml", &deployer), (TEMPLATE, &annotated(CONFIG_MAP, annotations))];
            expect(&review(&files, &[(TEMPLATE, CONFIG_MAP)]), CONFLICT, checks && is_unowned);
        }
    }
}

#[test]
#[ignore = "needs helm"]
fn a_file_in_crds_belongs_to_no_release() {
    for (deployer, checks) in deployers() {
        let [old, new] = ["chart/crds/w.yaml", "chart/templates/w.yaml"]
            .map(|path| repository(&[CHART, ("release.yaml", &deployer), (TEMPLATE, CONFIG_MAP), (path, WIDGETS)]));
        expect(&compare(old.path(), new.path()), CONFLICT, checks);
        expect(&compare(old.path(), old.path()), CONFLICT, false);
    }
}

#[test]
#[ignore = "needs helm"]
fn a_kept_object_belongs_to_the_previous_name_of_its_release() {
    let kept = annotated(CLAIM, "helm.sh/resource-policy: keep");
    for (claim, settings, edit, is_conflict) in [
        (&*kept, STRICT, "releaseName: other", true),
        (&kept, "  upgrade: {disableTakeOwnership: true}\n", "releaseName: other", false),
        (&kept, STRICT, "storageNamespace: other", false),
        (CLAIM, STRICT, "releaseName: other", false),
    ] {
        let old = format!("{RELEASE}{settings}");
        let files = [CHART, ("release.yaml", &old), (TEMPLATE, claim)];
        expect(&review(&files, &[("release.yaml", &format!("{old}  {edit}"))]), CONFLICT, is_conflict);
    }
}

#[test]
fn argo_cd_can_later_delete_the_data_that_it_does_not_prune() {
    for (deployer, annotation, is_at_risk) in [
        (APPLICATION, "argocd.argoproj.io/sync-options: Prune=false", true),
        (APPLICATION, "argocd.argoproj.io/sync-options: 'Prune=false,Delete=false'", false),
        (&APPLICATION.replace("prune: true", ""), "a: b", true),
    ] {
        let claim = CLAIM.replace("name: data", &format!("name: data, annotations: {{{annotation}}}"));
        let report = review(&[("shop.yaml", deployer), ("apps/a.yaml", &claim)], &[("apps/a.yaml", CONFIG_MAP)]);
        expect(&report, r#""action":"orphan""#, true);
        assert_eq!(severities(&report, "still tracks it") == ["warning"], is_at_risk, "{report}");
    }
}

#[test]
fn a_new_root_must_not_overwrite_the_object_of_another() {
    let secret = "{apiVersion: v1, kind: Secret, metadata: {name: s}, stringData: {a: first}}";
    let staging = APPLICATION.replace("name: shop", "name: staging").replace("path: apps", "path: staging");
    for (copy, is_conflict) in [(secret, false), (&secret.replace("first", "second"), true)] {
        let files = [("argo/shop.yaml", APPLICATION), ("apps/a.yaml", secret)];
        let report = review(&files, &[("argo/staging.yaml", &staging), ("staging/a.yaml", copy)]);
        assert_eq!(severities(&report, "both apply it") == ["warning"], is_conflict, "{report}");
    }
}

#[test]
#[ignore = "needs kubectl"]
fn a_protection_that_may_never_be_applied_does_not_count() {
    let argo = "argocd.argoproj.io/sync-options: 'Prune=false,Delete=false'";
    let ignoring = |pointer: &str| {
        let rule = format!("ignoreDifferences: [{{kind: PersistentVolumeClaim, jsonPointers: [{pointer}]}}]");
        APPLICATION.replace("true}}", &format!("true}}, syncOptions: [RespectIgnoreDifferences=true]}}, {rule}"))
    };
    for (deployer, annotations, is_lost) in [
        (APPLICATION, &*format!("{argo}, argocd.argoproj.io/hook: Skip"), true),
        (&ignoring("/metadata/annotations"), argo, true),
        (&ignoring("/metadata/annotations/other"), argo, false),
        (
            &FLUX.replace("prune: true", "prune: true\n  suspend: true"),
            "kustomize.toolkit.fluxcd.io/prune: disabled",
            true,
        ),
    ] {
        let claim = CLAIM.replace("name: data", &format!("name: data, annotations: {{{annotations}}}"));
        let report = review(&[("shop.yaml", deployer), ("apps/a.yaml", &claim)], &[("apps/a.yaml", CONFIG_MAP)]);
        expect(&report, "may never be updated", is_lost);
    }
}
