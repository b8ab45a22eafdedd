//! New objects that arrive only after the objects which need them.

use super::*;

const LATE: &str = "add it in an earlier change";
const WIDGET: &str = "{apiVersion: example.com/v1, kind: Widget, metadata: {name: a}}";
const CRD_FILE: &str = "chart/crds/a.yaml";

fn annotated(object: &str, annotations: &str) -> String {
    object.replacen("metadata: {", &format!("metadata: {{annotations: {{{annotations}}}, "), 1)
}

fn job_with_settings() -> String {
    JOB.replace("name: a,", "name: a, envFrom: [{configMapRef: {name: settings}}],")
}

#[test]
fn argo_cd_applies_phases_and_waves_in_order() {
    let [before, after] = ["PreSync", "PostSync"].map(|phase| format!("argocd.argoproj.io/hook: {phase}"));
    let wave = "argocd.argoproj.io/sync-wave: '5'";
    for (of_job, of_map, is_late) in [
        ("", "", false),
        (&*before, "", true),
        (&before, &*before, false),
        (&before, &format!("{before}, {wave}"), true),
        ("helm.sh/hook: pre-install", "", true),
        ("", wave, true),
        (wave, "", false),
        (&after, wave, false),
    ] {
        let [job, map] = [annotated(&job_with_settings(), of_job), annotated(CONFIG_MAP, of_map)];
        let files = [("shop.yaml", APPLICATION), ("apps/a.yaml", CLAIM)];
        expect(&review(&files, &[("apps/job.yaml", &job), ("apps/map.yaml", &map)]), LATE, is_late);
        let with_map = [&files[..], &[("apps/map.yaml", &*map)]].concat();
        expect(&review(&with_map, &[("apps/job.yaml", &job)]), LATE, false);
    }
}

#[test]
#[ignore = "needs helm"]
fn an_upgrade_runs_only_its_own_hooks() {
    for (of_job, of_map, is_late) in [
        ("helm.sh/hook: pre-upgrade", "", true),
        ("helm.sh/hook: pre-install", "", false),
        ("helm.sh/hook: post-upgrade", "", false),
        ("helm.sh/hook: pre-upgrade", "helm.sh/hook: pre-upgrade, helm.sh/hook-weight: '-1'", false),
        ("helm.sh/hook: pre-upgrade", "helm.sh/hook: pre-install, helm.sh/hook-weight: '-1'", true),
    ] {
        let objects = [annotated(&job_with_settings(), of_job), annotated(CONFIG_MAP, of_map)].join("---\n");
        let files = [&with_variables(RELEASE)[..], &[CHART, (TEMPLATE, CLAIM)]].concat();
        expect(&review(&files, &[("chart/templates/b.yaml", &objects)]), LATE, is_late);
    }
}

#[test]
#[ignore = "needs helm"]
fn a_release_can_use_only_the_new_crds_that_it_creates_first() {
    let hook = annotated(WIDGET, "helm.sh/hook: post-upgrade");
    for (settings, file, widget, is_late) in [
        ("", CRD_FILE, WIDGET, false),
        ("  install: {crds: Skip}", CRD_FILE, WIDGET, false),
        ("  upgrade: {crds: Skip}", CRD_FILE, WIDGET, true),
        ("", "chart/templates/crd.yaml", WIDGET, true),
        ("", "chart/templates/crd.yaml", &hook, false),
    ] {
        let release = format!("{RELEASE}{settings}");
        let files = [&with_variables(&release)[..], &[CHART, (TEMPLATE, CLAIM)]].concat();
        let report = review(&files, &[(file, WIDGETS), ("chart/templates/b.yaml", widget)]);
        expect(&report, LATE, is_late);
        expect(&report, "CustomResourceDefinition/widgets", !settings.contains("upgrade"));
    }
}

#[test]
#[ignore = "needs kubectl"]
fn a_kustomization_that_waits_for_its_pods_blocks_its_dependants() {
    for (wait, is_late) in [("  wait: true", true), ("", false)] {
        let second = FLUX.replace("name: apps", "name: more").replace("./apps", "./more");
        let flux = format!("{FLUX}{wait}\n---\n{second}  dependsOn: [{{name: apps}}]");
        let files = [("flux.yaml", &*flux), ("apps/a.yaml", VARIABLES), ("more/a.yaml", CLAIM)];
        let report = review(&files, &[("apps/b.yaml", &job_with_settings()), ("more/b.yaml", CONFIG_MAP)]);
        expect(&report, LATE, is_late);
    }
}

#[test]
fn a_claim_that_waits_for_its_pod_cannot_precede_it() {
    let job =
        JOB.replace("restartPolicy", "volumes: [{name: a, persistentVolumeClaim: {claimName: data}}], restartPolicy");
    for (mode, wave, is_stuck) in
        [("WaitForFirstConsumer", -1, true), ("WaitForFirstConsumer", 0, false), ("Immediate", -1, false)]
    {
        let class = format!(
            "{{apiVersion: storage.k8s.io/v1, kind: StorageClass, metadata: {{name: a}}, provisioner: a, volumeBindingMode: {mode}}}"
        );
        let claim = annotated(&claim_of_class("a"), &format!("argocd.argoproj.io/sync-wave: '{wave}'"));
        let report = review(
            &[("shop.yaml", APPLICATION), ("apps/a.yaml", &class)],
            &[("apps/b.yaml", &claim), ("apps/c.yaml", &job)],
        );
        expect(&report, "give both one wave", is_stuck);
    }
}
