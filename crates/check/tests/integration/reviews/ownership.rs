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
