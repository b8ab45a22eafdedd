//! Objects that one deployer has twice.

use super::*;

const REJECTION: &str = "can not be less";

#[test]
fn argo_cd_applies_only_the_last_copy() {
    let sources = |paths: [&str; 2]| {
        let [first, second] = paths.map(|path| format!("{{repoURL: git, path: {path}}}"));
        APPLICATION.replace("source: {repoURL: git, path: apps}", &format!("sources: [{first}, {second}]"))
    };
    let large = CLAIM.replace("1Gi", "5Gi");
    let files = [("shop.yaml", &*sources(["apps", "over"])), ("apps/a.yaml", CLAIM), ("over/a.yaml", &large)];
    for (edit, is_rejected) in [
        (("over/a.yaml", CONFIG_MAP), true),
        (("over/a.yaml", CLAIM), true),
        (("over/b.yaml", CLAIM), true),
        (("shop.yaml", &sources(["over", "apps"])), true),
        (("apps/a.yaml", &CLAIM.replace("1Gi", "1Mi")), false),
    ] {
        let report = review(&files, &[edit]);
        assert_eq!(severities(&report, REJECTION) == ["error"], is_rejected, "{edit:?}: {report}");
    }
    let report = review(&files[..2], &[("apps/b.yaml", CLAIM), ("over/a.yaml", CONFIG_MAP)]);
    assert_eq!(severities(&report, "duplicate object"), ["warning"], "{report}");
}

#[test]
#[ignore = "needs helm"]
fn a_later_source_overrides_the_object_of_a_chart() {
    let sources = "sources: [{repoURL: git, path: chart}, {repoURL: git, path: over}]";
    let application = APPLICATION.replace("source: {repoURL: git, path: apps}", sources);
    let files = [("shop.yaml", &*application), CHART, (TEMPLATE, CLAIM), ("over/a.yaml", &CLAIM.replace("1Gi", "5Gi"))];
    assert_eq!(severities(&review(&files, &[("over/a.yaml", CONFIG_MAP)]), REJECTION), ["error"]);
}

#[test]
fn each_plain_file_is_compared_with_its_own_version() {
    let files = [("dev.yaml", CLAIM), ("prod.yaml", &CLAIM.replace("1Gi", "5Gi"))];
    for size in ["1Gi", "2Gi"] {
        let report = review(&files, &[("prod.yaml", &CLAIM.replace("1Gi", size))]);
        assert_eq!(severities(&report, REJECTION), ["error"], "{report}");
    }
    expect(&review(&files, &[]), REJECTION, false);
    expect(&review(&files, &[("prod.yaml", CONFIG_MAP)]), "data loss", true);
    expect(&review(&[files[0], ("prod.yaml", CLAIM)], &[("prod.yaml", CONFIG_MAP)]), "data loss", false);
}
