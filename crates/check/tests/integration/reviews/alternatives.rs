//! Verdicts that depend on an earlier CRD, or on the method of a Helm release.

use super::*;

#[test]
#[ignore = "needs helm"]
fn a_resource_must_also_pass_the_crd_that_an_upgrade_leaves() {
    let crd = |fields: &str| {
        WIDGETS.replace(
            "{type: object}",
            &format!("{{type: object, properties: {{spec: {{type: string, enum: [{fields}]}}}}}}"),
        )
    };
    let widget =
        |size: &str| format!("{{apiVersion: example.com/v1, kind: Widget, metadata: {{name: a}}, spec: {size}}}");
    for (settings, size, expected) in
        [("", "large", Some("warning")), ("", "medium", None), ("  upgrade: {crds: CreateReplace}", "large", None)]
    {
        let (release, old, small) = (format!("{RELEASE}{settings}"), crd("small, medium"), widget("small"));
        let files = [&with_variables(&release)[..], &[CHART, ("chart/crds/a.yaml", &old), (TEMPLATE, &small)]].concat();
        let report = review(&files, &[("chart/crds/a.yaml", &crd("small, medium, large")), (TEMPLATE, &widget(size))]);
        assert_eq!(severities(&report, "the previous CRD"), Vec::from_iter(expected), "{report}");
    }
}

#[test]
#[ignore = "needs helm"]
fn the_version_of_flux_decides_how_a_release_is_applied() {
    let repeated = JOB.replace("name: a,", "name: a, env: [{name: A, value: a}, {name: A, value: b}],");
    for (spec, is_new, expected) in [
        ("distribution: {version: 2.8.x}", true, Some("error")),
        ("distribution: {version: 2.8.x}", false, Some("warning")),
        ("distribution: {version: 2.x}", true, Some("warning")),
        ("distribution: {version: 2.7.x}", true, None),
        ("distribution: {version: 2.8.x}, kustomize: {patches: [{patch: UseHelm3Defaults=true}]}", true, None),
    ] {
        let flux = format!(
            "{{apiVersion: fluxcd.controlplane.io/v1, kind: FluxInstance, metadata: {{name: flux}}, spec: {{{spec}}}}}"
        );
        let release = [("apps/b.yaml", RELEASE), CHART, (TEMPLATE, CLAIM)];
        let files = [&with_variables(&flux)[..], if is_new { &[] } else { &release }].concat();
        let report = review(&files, &[&release[..], &[("chart/templates/b.yaml", &repeated)]].concat());
        assert_eq!(severities(&report, "duplicate entries"), Vec::from_iter(expected), "{spec}: {report}");
    }
}

#[test]
#[ignore = "needs helm"]
fn the_job_of_a_release_may_have_expired() {
    for (ttl, expected) in [("", "error"), ("ttlSecondsAfterFinished: 60, ", "warning")] {
        let job = JOB.replacen("spec: {", &format!("spec: {{{ttl}"), 1);
        let files = [&with_variables(RELEASE)[..], &[CHART, (TEMPLATE, &job)]].concat();
        let report = review(&files, &[(TEMPLATE, &job.replace("web:1", "web:2"))]);
        assert_eq!(severities(&report, "immutable"), [expected], "{report}");
    }
}
