//! The effects of Helm's installations, upgrades and uninstallations.

use super::*;

const KEEP: &str = "helm.sh/resource-policy: keep";
const PASSWORD: &str =
    "apiVersion: v1\nkind: Secret\nmetadata: {name: key}\nstringData: {a: {{ randAlpha 32 | quote }}}\n";
const OWN: &str = "apps/release.yaml";

/// Reviews edits to a chart, to its release in `apps`, and to the directory `other` of a second Kustomization.
fn review_chart(template: &str, edits: &Files) -> String {
    let flux = FLUX.split("  targetNamespace").next().unwrap().to_owned()
        + "  sourceRef: {kind: GitRepository, name: flux-system}\n";
    let deployers = format!("{flux}---\n{}", flux.replace("apps", "other"));
    let job = ("chart/templates/job.yaml", &*JOB.replace("migrate", "'{{ .Release.Name }}'"));
    let files = [("flux.yaml", &*deployers), (OWN, RELEASE), ("other/a.yaml", CONFIG_MAP), CHART, job];
    review(&[&files[..], &[(TEMPLATE, template)]].concat(), edits)
}

fn hook(object: &str, events: &str) -> String {
    annotated(object, &format!("{KEEP}, helm.sh/hook: {events}"))
}

#[test]
#[ignore = "needs helm"]
fn an_installation_runs_hooks_and_generates_values_again() {
    let renamed = format!("{RELEASE}  releaseName: other");
    let second = RELEASE.replace("{name: shop", "{name: second");
    let looked_up = r#"{{ dig "data" "a" (randAlpha 32 | b64enc) (lookup "v1" "Secret" "shop" "key") }}"#;
    let looked_up = PASSWORD.replace("stringData", "data").replace("{{ randAlpha 32 | quote }}", looked_up);
    let installations: [&Files; 3] =
        [&[(OWN, &renamed)], &[(OWN, ""), ("other/release.yaml", RELEASE)], &[("apps/second.yaml", &second)]];
    for (template, is_lost) in [
        (hook(CLAIM, "pre-install"), true),
        (hook(PASSWORD, "post-install"), true),
        (annotated(PASSWORD, KEEP), true),
        (annotated(&looked_up, KEEP), false),
        (annotated(CLAIM, KEEP), false),
        (hook(PASSWORD, "'pre-install,pre-upgrade'"), false),
        (hook(CLAIM, "pre-install, helm.sh/hook-delete-policy: hook-failed"), false),
    ] {
        for edits in installations {
            expect(&review_chart(&template, edits), "data loss", is_lost);
        }
    }
}

#[test]
#[ignore = "needs helm"]
fn only_a_running_hook_is_deleted() {
    let installed = hook(CLAIM, "pre-install");
    let upgraded = hook(CLAIM, "'pre-install,pre-upgrade'");
    let deleted = hook(CLAIM, "'pre-install,post-delete'");
    let password = hook(PASSWORD, "pre-install");
    for (template, edit, is_lost) in [
        (&deleted, (OWN, ""), true),
        (&deleted, (TEMPLATE, ""), false),
        (&annotated(CLAIM, "helm.sh/hook: pre-install"), (OWN, ""), false),
        (&annotated(CLAIM, "helm.sh/hook: pre-upgrade"), (TEMPLATE, ""), false),
        (&installed, (OWN, &*format!("{RELEASE}  values: {{a: b}}")), false),
        (
            &upgraded.replace(&format!("{KEEP}, "), ""),
            (OWN, &format!("{RELEASE}  upgrade: {{disableHooks: true}}")),
            false,
        ),
        (&password, (OWN, &format!("{RELEASE}  values: {{a: b}}")), false),
        (&password, (TEMPLATE, &hook(PASSWORD, "'pre-install,pre-upgrade'")), true),
    ] {
        expect(&review_chart(template, &[edit]), "data loss", is_lost);
    }
}

#[test]
#[ignore = "needs helm"]
fn helm_reads_the_annotations_of_a_list() {
    let list = |item: &str, annotations: &str| {
        let item = item.replace('\n', "\n  ");
        format!("apiVersion: v1\nkind: List\nmetadata: {{annotations: {{{annotations}}}}}\nitems:\n- {item}\n")
    };
    let kept = annotated(CLAIM, KEEP);
    for (template, edit, is_lost) in [
        (list(&kept, ""), (OWN, ""), true),
        (list(&kept, KEEP), (OWN, ""), false),
        (list(&kept, ""), (TEMPLATE, ""), false),
        (list(CLAIM, KEEP), (TEMPLATE, ""), true),
        (list(CLAIM, ""), (TEMPLATE, &*list(CLAIM, "helm.sh/hook: pre-upgrade")), true),
        (list(&annotated(CLAIM, "helm.sh/hook: pre-install"), ""), (TEMPLATE, ""), true),
    ] {
        expect(&review_chart(&template, &[edit]), "data loss", is_lost);
    }
}

#[test]
#[ignore = "needs helm"]
fn an_upgrade_replaces_generated_values_and_dated_names() {
    let date = "{{ now | date `20060102` }}";
    let settings = PASSWORD.replace("Secret", "ConfigMap").replace("stringData", "data");
    let pod = |fields| {
        format!(
            "apiVersion: v1\nkind: Pod\nmetadata: {{name: a}}\nspec:\n  containers: [{{name: a, image: a, {fields}}}]"
        )
    };
    for (template, is_lost) in [
        (CLAIM.replace("name: data", &format!("name: 'data-{date}'")), true),
        (annotated(CLAIM, &format!("rendered: '{date}'")), false),
        (PASSWORD.replace("randAlpha 32", "dateInZone `2006` now `UTC`"), true),
        (annotated(PASSWORD, "revision: '{{ .Release.Revision }}'"), true),
        (format!("{CONFIG_MAP}data: {{password: '{date}'}}"), true),
        (format!("{CONFIG_MAP}data: {{deployed: '{date}', cacheKey: a}}"), false),
        (format!("{CONFIG_MAP}data: {{deployed: '{date}', cluster: '{{{{ uuidv4 }}}}'}}"), true),
        (settings, true),
        (pod("env: [{name: ENCRYPTION_KEY, value: {{ randAlpha 32 }} }]"), true),
        (pod("args: ['--admin-password={{ randAlpha 32 }}']"), true),
        (pod("env: [{name: ROLL_ME, value: {{ randAlpha 32 }} }]"), false),
        (annotated(&pod("args: []"), "checksum/secret: {{ randAlpha 32 }} "), false),
    ] {
        expect(&review_chart(&template, &[(OWN, &format!("{RELEASE}  values: {{a: b}}"))]), "data loss", is_lost);
        expect(&review_chart(&template, &[]), "data loss", false);
    }
}

#[test]
#[ignore = "needs helm"]
fn a_change_elsewhere_does_not_replace_random_values() {
    let application = APPLICATION.replace("path: apps", "path: chart");
    let files = [CHART, (TEMPLATE, PASSWORD), ("argo.yaml", &application)];
    let values = ("chart/values.yaml", "a: b");
    for (edits, is_lost) in [(&[][..], false), (&[("other.yaml", CONFIG_MAP)], false), (&[values], true)] {
        expect(&review(&files, edits), "data loss", is_lost);
    }
    let tested =
        format!("{{{{ if .Capabilities.APIVersions.Has (printf `%s.com/v1` `example`) }}}}\n{CLAIM}{{{{ end }}}}");
    let files = [&files[..], &[("chart/templates/b.yaml", &tested)]].concat();
    expect(&review(&files, &[("crd.yaml", WIDGETS)]), "PersistentVolumeClaim/default/data", true);
}

#[test]
#[ignore = "needs helm"]
fn a_kustomization_can_edit_the_objects_of_a_random_chart() {
    let kustomization = "helmGlobals: {chartHome: ..}\nhelmCharts: [{name: chart, releaseName: shop}]";
    let files = [
        CHART,
        (TEMPLATE, PASSWORD),
        ("chart/templates/b.yaml", DEPLOYMENT),
        ("argo.yaml", APPLICATION),
        ("apps/kustomization.yaml", kustomization),
    ];
    let edited = format!("{kustomization}\nimages: [{{name: web, newTag: v2}}]");
    let report = review(&files, &[("apps/kustomization.yaml", &edited)]);
    expect(&report, "web:v2", true);
    expect(&report, "data loss", true);
}
