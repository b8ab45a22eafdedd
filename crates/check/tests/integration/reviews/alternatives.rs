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

fn instance(spec: &str) -> String {
    format!("{{apiVersion: fluxcd.controlplane.io/v1, kind: FluxInstance, metadata: {{name: flux}}, spec: {{{spec}}}}}")
}

#[test]
#[ignore = "needs helm"]
fn a_forced_upgrade_replaces_objects_only_without_server_side_apply() {
    let forced = format!("{RELEASE}  upgrade: {{force: true}}");
    for (version, severity, is_hazard) in
        [("2.7.x", "error", true), ("2.x", "warning", true), ("2.8.x", "warning", false)]
    {
        let flux = instance(&format!("distribution: {{version: {version}}}"));
        let (cluster, release) = (with_variables(&flux), [("apps/b.yaml", &*forced), CHART, (TEMPLATE, CLAIM)]);
        expect(&review(&cluster, &release), "fails once it is bound", is_hazard);
        let installed = [&cluster[..], &release, &[(TEMPLATE, CONFIG_MAP)]].concat();
        expect(&review(&installed, &release), "fails once it is bound", true);
        let report = review(&[cluster, release].concat(), &[(TEMPLATE, &CLAIM.replace("1Gi", "2Gi"))]);
        assert_eq!(severities(&report, "also removes the fields"), [severity], "{version}: {report}");
        let report = review(&[&cluster[..], &release, &[("apps/b.yaml", RELEASE)]].concat(), &release);
        assert_eq!(severities(&report, "also removes the fields"), [severity], "{version}: {report}");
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
        let flux = instance(spec);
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

#[test]
#[ignore = "needs helm"]
fn helm_4_upgrades_a_root_chart_with_server_side_apply() {
    for (field, expected) in [("strategy: {type: Recreate}", &["warning"][..]), ("replicas: 2", &[])] {
        let report = review(&[CHART, (TEMPLATE, DEPLOYMENT)], &[(TEMPLATE, &format!("{DEPLOYMENT}  {field}"))]);
        assert_eq!(severities(&report, "if Helm 4 has installed"), expected, "{report}");
    }
}

#[test]
#[ignore = "needs kubectl"]
fn flux_sends_objects_before_it_edits_or_deletes_a_rule() {
    let limit = |size: &str| {
        let spec = format!("{{limits: [{{type: PersistentVolumeClaim, max: {{storage: {size}}}}}]}}");
        format!("{{apiVersion: v1, kind: LimitRange, metadata: {{name: a}}, spec: {spec}}}")
    };
    for (deployer, old, new, is_rejected) in [
        (FLUX, limit("1Mi"), limit("9Gi"), true),
        (FLUX, limit("1Mi"), CONFIG_MAP.to_owned(), true),
        (FLUX, limit("2Gi"), limit("9Gi"), false),
        (APPLICATION, limit("1Mi"), limit("9Gi"), false),
    ] {
        let report = review(
            &[("deployer.yaml", deployer), ("apps/a.yaml", &old)],
            &[("apps/a.yaml", &new), ("apps/b.yaml", CLAIM)],
        );
        expect(&report, "the previous rule still applies", is_rejected);
    }
}

#[test]
#[ignore = "needs kubectl"]
fn a_renamed_object_meets_its_predecessor_unless_that_is_pruned_first() {
    let service = "{apiVersion: v1, kind: Service, metadata: {name: old}, spec: {type: NodePort, ports: [{port: 80, nodePort: 30080}]}}";
    let class =
        "{apiVersion: scheduling.k8s.io/v1, kind: PriorityClass, metadata: {name: old}, value: 1, globalDefault: true}";
    for (deployer, is_rejected) in [(FLUX, true), (APPLICATION, false)] {
        for object in [service, class] {
            let report = review(
                &[("deployer.yaml", deployer), ("apps/a.yaml", object)],
                &[("apps/a.yaml", &object.replace("old", "new"))],
            );
            expect(&report, "in an earlier change", is_rejected);
        }
    }
}

#[test]
fn a_service_holds_its_node_port_until_argo_cd_prunes_it() {
    let service = "{apiVersion: v1, kind: Service, metadata: {name: old}, spec: {type: NodePort, ports: [{port: 80, nodePort: 30080}]}}";
    let renamed = service.replace("old", "new");
    let early = annotated(&renamed, "argocd.argoproj.io/sync-wave: '-1'");
    for (application, new, is_held) in [
        (APPLICATION, &renamed, false),
        (&APPLICATION.replace("prune: true", "prune: false"), &renamed, true),
        (&with_sync_options("PruneLast=true"), &renamed, true),
        (APPLICATION, &early, true),
    ] {
        let report = review(&[("shop.yaml", application), ("apps/a.yaml", service)], &[("apps/a.yaml", new)]);
        expect(&report, "is still allocated", is_held);
    }
}

#[test]
#[ignore = "needs helm"]
fn another_tool_leaves_the_fields_of_the_previous_one() {
    let service = "{apiVersion: v1, kind: Service, metadata: {name: web}, spec: {ports: [{name: http, port: 80}]}}";
    let kept = annotated(service, "kustomize.toolkit.fluxcd.io/prune: disabled");
    for (port, expected) in [("port: 8080", &["warning"][..]), ("port: 80", &[])] {
        let moved = service.replace("port: 80", port);
        let report = review(&with_variables(&kept), &[("apps/a.yaml", RELEASE), CHART, (TEMPLATE, &moved)]);
        assert_eq!(severities(&report, "the fields of its previous deployer remain"), expected, "{report}");
    }
}
