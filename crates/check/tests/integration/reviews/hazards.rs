//! Changes that make the next sync or upgrade worse for data, whether or not they trigger it.

use super::*;

const UNINSTALLS: &str = "upgrade: {remediation: {retries: 3, strategy: uninstall}}";

#[test]
fn sync_options_alone_can_put_a_claim_at_risk() {
    let selective = "Replace=true, ApplyOutOfSyncOnly=true";
    let operation = FORCED_SYNC.replace("{sync: {", "{sync: {syncOptions: [Replace=true], ");
    let forced = &annotated(CLAIM, "argocd.argoproj.io/sync-options: Force=true");
    for (claim, old, new, rest, is_lost) in [
        (&**forced, "", "Replace=true", "", true),
        (CLAIM, "Replace=true", "Replace=true", FORCED_SYNC, true),
        (forced, selective, "Replace=true", "", true),
        (CLAIM, "", "", &*operation, true),
        (forced, selective, selective, &operation, true),
        (forced, "", selective, "", false),
        (CLAIM, "", "Replace=true, Force=true", "", false),
        (CLAIM, "", "", FORCED_SYNC, false),
        (forced, "", "ServerSideApply=true", "", false),
        (forced, "Replace=true", "", "", false),
        (forced, "Replace=true", "Replace=true", "", false),
    ] {
        let files = [("shop.yaml", &*with_sync_options(old)), ("apps/a.yaml", claim)];
        expect(&review(&files, &[("shop.yaml", &(with_sync_options(new) + rest))]), "data loss", is_lost);
    }
}

#[test]
fn force_among_the_options_of_an_application_recreates_nothing() {
    let files = [("shop.yaml", &*with_sync_options("Force=true")), ("apps/a.yaml", DEPLOYMENT)];
    let report = review(&files, &[("apps/a.yaml", &DEPLOYMENT.replace("app: web", "app: shop"))]);
    assert_eq!(severities(&report, "immutable"), ["error"], "{report}");
}

#[test]
fn the_options_of_the_live_object_apply_once_more() {
    let with = |options| annotated(CLAIM, &format!("argocd.argoproj.io/sync-options: '{options}'"));
    for (old, new, is_lost) in
        [("Replace=true,Force=true", "", true), ("Replace=true", "Force=true", true), ("Force=true", "", false)]
    {
        let report = review(&[("shop.yaml", APPLICATION), ("apps/a.yaml", &with(old))], &[("apps/a.yaml", &with(new))]);
        expect(&report, "data loss", is_lost);
    }
}

#[test]
fn sync_options_are_shown() {
    let files = [("root.yaml", &*parent()), ("children/shop.yaml", APPLICATION), ("apps/a.yaml", CONFIG_MAP)];
    let report = review(&files, &[("children/shop.yaml", &with_sync_options("Prune=confirm, Token=hunter2"))]);
    expect(&report, "Prune=confirm", true);
    expect(&report, "hunter2", false);
    expect(&report, "data loss", false);
}

#[test]
#[ignore = "needs helm"]
fn the_settings_of_a_release_alone_can_put_a_claim_at_risk() {
    let kept = annotated(CLAIM, "helm.sh/resource-policy: keep");
    let hook = annotated(CLAIM, "helm.sh/hook: 'pre-install,pre-upgrade'");
    for (claim, old, new, is_lost) in [
        (CLAIM, "", UNINSTALLS, true),
        (CLAIM, "upgrade: {remediation: {strategy: uninstall}}", UNINSTALLS, true),
        (&hook, "upgrade: {disableHooks: true}", "", true),
        (&kept, "", UNINSTALLS, false),
        (CLAIM, UNINSTALLS, "", false),
        (CLAIM, "", "upgrade: {remediation: {retries: 3}, cleanupOnFail: true}", false),
        (CLAIM, "", "install: {remediation: {retries: 3}}", false),
        (CLAIM, "", "driftDetection: {mode: enabled}", false),
    ] {
        let [old, new] = [old, new].map(|setting| format!("{RELEASE}  {setting}"));
        let report = review(&[CHART, ("release.yaml", &old), (TEMPLATE, claim)], &[("release.yaml", &new)]);
        expect(&report, "data loss", is_lost);
    }
}

#[test]
#[ignore = "needs helm"]
fn new_data_must_survive_the_next_upgrade() {
    for (object, setting, is_reported) in [
        (annotated(CLAIM, "helm.sh/hook: 'pre-install,pre-upgrade'"), "", true),
        (CLAIM.to_owned(), UNINSTALLS, true),
        (CLAIM.to_owned(), "install: {remediation: {retries: 3}}", false),
        (annotated(JOB, "helm.sh/hook: pre-upgrade"), UNINSTALLS, false),
    ] {
        let files = [CHART, ("release.yaml", &format!("{RELEASE}  {setting}")), (TEMPLATE, CONFIG_MAP)];
        expect(&review(&files, &[("chart/templates/b.yaml", &object)]), "a later rollout", is_reported);
    }
}

#[test]
#[ignore = "needs helm"]
fn any_edit_of_a_chart_that_follows_revisions_is_an_upgrade() {
    let hook = annotated(CLAIM, "helm.sh/hook: 'pre-install,pre-upgrade'");
    for (strategy, is_lost) in [("Revision", true), ("ChartVersion", false)] {
        let files = [CHART, ("release.yaml", &RELEASE.replace("Revision", strategy)), (TEMPLATE, &hook)];
        expect(&review(&files, &[("chart/values.yaml", "unused: 1")]), "data loss", is_lost);
    }
}

#[test]
#[ignore = "needs helm"]
fn argo_cd_replaces_a_key_that_only_an_installation_should_generate() {
    let application = APPLICATION.replace("path: apps", "path: chart");
    for (events, is_lost) in [("pre-install", true), ("pre-install,pre-upgrade", false)] {
        let secret = format!(
            "apiVersion: v1\nkind: Secret\nmetadata: {{name: key, annotations: {{helm.sh/hook: '{events}'}}}}\n\
            stringData:\n  key: {{{{ randAlphaNum 32 | quote }}}}\n"
        );
        let files = [CHART, ("shop.yaml", &application), (TEMPLATE, &secret)];
        expect(&review(&files, &[("chart/templates/b.yaml", CONFIG_MAP)]), "data loss", is_lost);
    }
}

const PASSWORDS: &str = "apiVersion: v1
kind: Secret
metadata: {name: s}
data:
  password: {{ randAlphaNum 16 | b64enc }}
  admin-password: {{ randAlphaNum 16 | b64enc }}
";

/// Returns an Application that retains the fields of Secrets that a rule selects.
fn retaining(rule: &str) -> String {
    let settings = format!(
        "ignoreDifferences: [{{kind: Secret, {rule}}}], syncPolicy: {{syncOptions: [RespectIgnoreDifferences=true], "
    );
    APPLICATION.replace("syncPolicy: {", &settings)
}

#[test]
#[ignore = "needs helm"]
fn argo_cd_must_retain_each_generated_value() {
    for (rule, section, is_lost) in [
        ("jsonPointers: [/data/admin-password]", "data", true),
        ("jsonPointers: [/data/admin-password, /data/password]", "data", false),
        (r#"jqPathExpressions: ['.data["admin-password"]', .data.password]"#, "data", false),
        ("jsonPointers: [/data]", "stringData", true),
    ] {
        let application = retaining(rule).replace("path: apps", "path: chart");
        let secret = PASSWORDS.replace("\ndata", &format!("\n{section}"));
        let files = [CHART, ("shop.yaml", &application), (TEMPLATE, &secret)];
        expect(&review(&files, &[("chart/values.yaml", "tag: two")]), "data loss", is_lost);
    }
}

#[test]
#[ignore = "needs helm"]
fn any_sync_of_argo_cd_replaces_a_generated_value() {
    let protected = retaining("jsonPointers: [/data]");
    let exposed = protected.replace("RespectIgnoreDifferences", "CreateNamespace");
    let edited = format!("{CONFIG_MAP}data: {{a: b}}");
    for (application, edit, is_lost) in [
        (&protected, ("shop.yaml", &exposed), true),
        (&protected, ("apps/own.yaml", &edited), false),
        (&exposed, ("apps/own.yaml", &edited), true),
        (&exposed, ("other/a.yaml", &edited), false),
    ] {
        let files = [
            ("shop.yaml", application.as_str()),
            ("apps/kustomization.yaml", "{resources: [own.yaml], helmCharts: [{name: shop}]}"),
            ("apps/own.yaml", CONFIG_MAP),
            ("apps/charts/shop/Chart.yaml", CHART.1),
            ("apps/charts/shop/templates/a.yaml", PASSWORDS),
        ];
        let roots = [repository(&files), repository(&[&files[..], &[(edit.0, edit.1)]].concat())];
        let in_memory = |root: &TempDir| Sources { caches_builds: false, ..sources(root.path()) };
        expect(&compare_sources(roots.each_ref().map(in_memory)), "data loss", is_lost);
    }
}

#[test]
#[ignore = "needs helm"]
fn new_data_must_outlast_the_next_rollout() {
    let unless = |kind: &str, object: &str| {
        format!("{{{{ if not (lookup `v1` `{kind}` .Release.Namespace `data`) }}}}\n{object}\n{{{{ end }}}}")
    };
    let password =
        "{apiVersion: v1, kind: Secret, metadata: {name: data}, stringData: {password: a{{ randAlpha 9 }} }}";
    let kept = annotated(CLAIM, "helm.sh/resource-policy: keep");
    let of_argo = APPLICATION.replace("path: apps", "path: chart");
    for (deployer, template, is_lost) in [
        (RELEASE, unless("PersistentVolumeClaim", CLAIM), true),
        (RELEASE, unless("PersistentVolumeClaim", &kept), false),
        (RELEASE, unless("Service", CLAIM), false),
        (RELEASE, unless("Secret", password), true),
        (RELEASE, format!("{{{{ if .Release.IsInstall }}}}\n{CLAIM}{{{{ end }}}}"), true),
        (RELEASE, CLAIM.replace("name: data", "name: 'data-{{ .Release.Revision }}'"), true),
        (&of_argo, CLAIM.replace("name: data", "name: 'data-{{ randAlpha 9 | lower }}'"), true),
        (&of_argo, unless("PersistentVolumeClaim", CLAIM), false),
    ] {
        let report = review(&[("a.yaml", CONFIG_MAP)], &[CHART, (TEMPLATE, &template), ("shop.yaml", deployer)]);
        expect(&report, "deletes its data: the next rendering of its chart has no object of this name", is_lost);
    }
}
