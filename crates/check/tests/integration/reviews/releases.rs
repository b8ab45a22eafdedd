//! The upgrades of Helm releases.

use super::*;

#[test]
#[ignore = "needs helm"]
fn only_a_changed_release_is_an_upgrade() {
    let only = |phase: &str, object: &str| format!("{{{{ if .Release.{phase} }}}}\n{object}{{{{ end }}}}\n");
    let installed = only("IsInstall", CLAIM);
    let invalid = only("IsUpgrade", &CONFIG_MAP.replace("settings", "BAD"));
    let failing = only("IsUpgrade", "{{ fail \"no password\" }}");
    let files = |template| [CHART, ("release.yaml", RELEASE), (TEMPLATE, template)];
    expect(&review(&files(CLAIM), &[(TEMPLATE, &installed)]), "data loss", true);
    expect(&review(&files(&installed), &[("chart/templates/b.yaml", CONFIG_MAP)]), "data loss", true);
    expect(&review(&files(CLAIM), &[(TEMPLATE, &invalid)]), "Invalid value", true);
    expect(&review(&files(CLAIM), &[(TEMPLATE, &failing)]), "not compared: HelmRelease", true);
    for template in [&installed, &invalid, &failing] {
        expect(&review(&files(template), &[]), r#""changes":[]"#, true);
    }
    expect(&review(&[("map.yaml", CONFIG_MAP)], &files(&invalid)), "Invalid value", false);
}

#[test]
#[ignore = "needs helm"]
fn flux_leaves_ignored_files_out_of_a_chart() {
    let files = [CHART, ("release.yaml", RELEASE), (TEMPLATE, CLAIM), ("chart/templates/b.yaml", CONFIG_MAP)];
    expect(&review(&files, &[(".sourceignore", "a.*")]), "data loss", true);
    expect(&review(&files, &[(".sourceignore", "*.md")]), "data loss", false);
    assert_eq!(severities(&review(&[(".sourceignore", "chart/")], &files), "needs this chart"), ["error"]);
}

#[test]
#[ignore = "needs helm"]
fn a_suspended_release_is_uninstalled_only_once_it_resumes() {
    let suspended = format!("{RELEASE}  suspend: true");
    let files = [CHART, ("release.yaml", &suspended), (TEMPLATE, CLAIM)];
    for (edit, is_lost) in [(CONFIG_MAP, false), (&format!("{RELEASE}  releaseName: other"), true)] {
        expect(&review(&files, &[("release.yaml", edit)]), "data loss", is_lost);
    }
}

#[test]
#[ignore = "needs helm"]
fn a_job_that_is_named_after_the_revision_is_replaced() {
    for (suffix, is_rejected) in [("{{ .Release.Revision }}", false), ("1", true)] {
        let job = "apiVersion: batch/v1
kind: Job
metadata: {name: 'migrate-SUFFIX'}
spec: {template: {spec: {restartPolicy: Never, containers: [{name: a, image: one}]}}}
"
        .replace("SUFFIX", suffix);
        let files = [CHART, ("release.yaml", RELEASE), (TEMPLATE, &job)];
        expect(&review(&files, &[(TEMPLATE, &job.replace("one", "two"))]), r#""severity":"error""#, is_rejected);
    }
}

#[test]
#[ignore = "needs helm"]
fn a_chart_without_a_deployer_is_reviewed_as_an_upgrade() {
    let hook = CLAIM.replace("name: data", "name: data, annotations: {helm.sh/hook: pre-upgrade}");
    let installed = format!("{{{{ if .Release.IsInstall }}}}\n{CLAIM}{{{{ end }}}}");
    let values = "chart/values-prod.yaml";
    let files = |template| [CHART, (TEMPLATE, template), ("chart/templates/b.yaml", CONFIG_MAP), (values, "a: 1")];
    for template in [&hook, &installed] {
        expect(&review(&files(CLAIM), &[(TEMPLATE, template)]), "data loss", true);
        expect(&review(&files(template), &[]), r#""changes":[]"#, true);
    }
    expect(&review(&files(CLAIM), &[(values, "a: 2")]), "not compared", true);
}

#[test]
#[ignore = "needs helm"]
fn a_release_that_gains_a_duplicate_gets_a_warning() {
    for edited in [format!("{CONFIG_MAP}data: {{a: b, a: c}}"), format!("{CONFIG_MAP}---\n{CONFIG_MAP}")] {
        let report = review(&[("shop.yaml", RELEASE), CHART, (TEMPLATE, CONFIG_MAP)], &[(TEMPLATE, &edited)]);
        assert!(severities(&report, "").contains(&"warning".to_owned()), "{report}");
    }
}

#[test]
#[ignore = "needs helm"]
fn the_common_metadata_of_a_release_is_validated() {
    let labelled = format!("{RELEASE}  commonMetadata: {{labels: {{team: 'a b'}}}}");
    let report = review(&[("shop.yaml", RELEASE), CHART, (TEMPLATE, CONFIG_MAP)], &[("shop.yaml", &labelled)]);
    assert_eq!(severities(&report, "a b"), ["error"], "{report}");
}

#[test]
#[ignore = "needs helm"]
fn a_release_can_enable_server_side_apply_for_upgrades() {
    for (mode, expected) in [("enabled", "error"), ("disabled", "warning"), ("auto", "warning")] {
        let release = format!("{RELEASE}  upgrade: {{serverSideApply: {mode}}}");
        let report = review(
            &[CHART, ("shop.yaml", &release), (TEMPLATE, CONFIG_MAP)],
            &[(TEMPLATE, &format!("{CONFIG_MAP}date: {{}}"))],
        );
        assert_eq!(severities(&report, "unknown field"), [expected], "{report}");
    }
}

#[test]
#[ignore = "needs helm"]
fn flux_adds_build_metadata_to_the_version() {
    let release = |setting| RELEASE.replace("reconcileStrategy: Revision", setting);
    let labelled = CONFIG_MAP.replace("settings", "a, labels: {chart: '{{ .Chart.Version }}'}");
    let files = [CHART, ("shop.yaml", &release("interval: 5m")), (TEMPLATE, CONFIG_MAP), ("chart/values.yaml", "a: 1")];
    for (setting, has_metadata) in
        [("reconcileStrategy: Revision", true), ("valuesFiles: [chart/values.yaml]", true), ("interval: 1m", false)]
    {
        let report = review(&files, &[("shop.yaml", &release(setting)), (TEMPLATE, &labelled)]);
        expect(&report, "Invalid value", has_metadata);
        expect(&report, "Flux ignores", !has_metadata);
    }
}

#[test]
#[ignore = "needs helm"]
fn a_new_rejection_is_a_warning_even_if_a_value_is_unknown() {
    let release = format!("{RELEASE}  valuesFrom: [{{kind: Secret, name: absent}}]");
    let invalid = CONFIG_MAP.replace("settings", "'{{ .Values.name }}_'");
    let report = review(&[CHART, ("shop.yaml", &release), (TEMPLATE, CONFIG_MAP)], &[(TEMPLATE, &invalid)]);
    assert_eq!(severities(&report, "RFC 1123"), ["warning"], "{report}");
}

#[test]
#[ignore = "needs helm"]
fn an_upgrade_has_the_next_commit_in_the_version_of_its_chart() {
    let job = JOB.replace("template: {", "template: {metadata: {annotations: {v: '{{ .Chart.Version }}'}}, ");
    for (strategy, is_rejected) in [("Revision", true), ("ChartVersion", false)] {
        let release = RELEASE.replace("Revision", strategy);
        let files = [CHART, ("release.yaml", &release), (TEMPLATE, &job)];
        let report = review(&files, &[("release.yaml", &format!("{release}  values: {{a: b}}"))]);
        expect(&report, "field is immutable", is_rejected);
        expect(&review(&files, &[]), r#""changes":[]"#, true);

        let added = review(&[CHART, ("release.yaml", &release), (TEMPLATE, CONFIG_MAP)], &[(TEMPLATE, &job)]);
        assert_eq!(severities(&added, "each later upgrade"), Vec::from_iter(is_rejected.then_some("warning")));
        let secret = "{apiVersion: v1, kind: Secret, metadata: {name: a}, stringData: {password: a{{ randAlpha 9 }} }}";
        let installed =
            review(&[CHART, (TEMPLATE, secret), ("release.yaml", CONFIG_MAP)], &[("release.yaml", &release)]);
        expect(&installed, "each later sync", is_rejected);
    }
}

#[test]
#[ignore = "needs helm"]
fn an_upgrade_has_the_next_revision() {
    let upgraded = format!("{RELEASE}  values: {{a: b}}");
    let job = JOB.replace("template: {", "template: {metadata: {annotations: {r: '{{ .Release.Revision }}'}}, ");
    let claim = CLAIM.replace("name: data", "name: 'data-{{ .Release.Revision }}'");
    let dependency = ("chart/charts/db/Chart.yaml", "{apiVersion: v2, name: db, version: 1.0.0}");
    for (template, fault) in [(&job, "field is immutable"), (&claim, "data loss")] {
        for path in [TEMPLATE, "chart/charts/db/templates/a.yaml"] {
            let files = [CHART, dependency, ("release.yaml", RELEASE), (path, template)];
            expect(&review(&files, &[("release.yaml", &upgraded)]), fault, true);
            expect(&review(&files, &[]), r#""changes":[]"#, true);
        }
    }
}

#[test]
#[ignore = "needs helm"]
fn the_record_of_a_release_must_fit_in_a_secret() {
    // The digests of a counter do not compress.
    let digest = |number: u32| ring::digest::digest(&ring::digest::SHA256, &number.to_le_bytes());
    let noise = Vec::from_iter((0..30_000).flat_map(|number| digest(number).as_ref().to_vec()));
    for (ignored, expected) in [("other", &["error"][..]), ("blob", &[])] {
        let files = [CHART, ("release.yaml", RELEASE), (TEMPLATE, CONFIG_MAP), ("chart/.helmignore", ignored)];
        let new = repository(&files);
        std::fs::write(new.path().join("chart/blob"), &noise).unwrap();
        let report = compare(repository(&files).path(), new.path());
        assert_eq!(severities(&report, "Helm's record"), expected, "{report}");
    }
}

#[test]
#[ignore = "needs helm"]
fn a_password_that_a_chart_generates_is_data() {
    for (value, is_lost) in [("{{ randAlphaNum 16 }}", true), ("constant", false)] {
        let secret = format!("apiVersion: v1\nkind: Secret\nmetadata: {{name: s}}\nstringData:\n  password: x{value}");
        let files = [CHART, ("release.yaml", RELEASE), (TEMPLATE, &secret)];
        expect(&review(&files, &[(TEMPLATE, CONFIG_MAP)]), "data loss", is_lost);
        expect(&review(&files, &[("chart/templates/b.yaml", CONFIG_MAP)]), "data loss", is_lost);
        expect(&review(&files, &[("other.yaml", CONFIG_MAP)]), "data loss", false);
    }
}

#[test]
#[ignore = "needs helm"]
fn an_upgrade_replaces_a_generated_password_unless_something_retains_it() {
    let secret = "apiVersion: v1\nkind: Secret\nmetadata: {name: s}\ndata:\n  password: {{ randAlphaNum 16 | b64enc }}";
    let looked_up = format!(r#"{{{{ $old := lookup "v1" "Secret" "shop" "s" }}}}{secret}"#);
    let kept = looked_up.replace("{{ rand", "{{ ($old.data).password | default (rand").replace("b64enc", "b64enc)");
    let application = APPLICATION.replace("path: apps", "path: chart");
    let retaining = application.replace(
        "syncPolicy: {",
        "ignoreDifferences: [{kind: Secret, jsonPointers: [/data]}], syncPolicy: {syncOptions: [RespectIgnoreDifferences=true], ",
    );
    for (deployer, template, is_lost) in [
        (RELEASE, &*kept, false),
        (RELEASE, &looked_up, true),
        (&application, &kept, true),
        (&retaining, secret, false),
    ] {
        let files = [CHART, ("release.yaml", deployer), (TEMPLATE, template)];
        expect(&review(&files, &[("chart/values.yaml", "tag: two")]), "generates new values", is_lost);
    }
}

#[test]
#[ignore = "needs helm"]
fn data_that_depends_on_the_version_of_the_cluster_is_unknown() {
    for (limit, is_unknown) in [("1.35", true), ("2.0", false)] {
        let test = format!(r#"{{{{ if semverCompare "<{limit}-0" .Capabilities.KubeVersion.Version }}}}"#);
        let files = [CHART, ("release.yaml", RELEASE), (TEMPLATE, CLAIM)];
        let report = review(&files, &[(TEMPLATE, &format!("{test}\n{CLAIM}{{{{ end }}}}"))]);
        expect(&report, "depend on the cluster's version", is_unknown);
    }
}

#[test]
#[ignore = "needs helm"]
fn the_defaults_of_a_chart_prove_nothing_about_other_values() {
    let optional = format!("{{{{ if .Values.persist }}}}\n{CLAIM}{{{{ end }}}}");
    let renamed = optional.replace("name: data", "name: orders");
    for (default, other, edit, is_unknown) in [
        ("persist: false", "unrelated: 1", (TEMPLATE, &*renamed), true),
        ("persist: true", "persist: true", ("envs/prod.yaml", "persist: false"), true),
        ("persist: true", "unrelated: 1", ("envs/prod.yaml", "unrelated: 2"), false),
        ("persist: true", "unrelated: 1", ("chart/templates/b.yaml", CONFIG_MAP), false),
    ] {
        let files = [CHART, (TEMPLATE, &optional), ("chart/values.yaml", default), ("envs/prod.yaml", other)];
        let report = review(&files, &[edit]);
        let found = severities(&report, "deployed values are unknown");
        assert_eq!(found.first().map(ToString::to_string), is_unknown.then(|| "warning".to_owned()), "{report}");
    }
}

#[test]
#[ignore = "needs helm"]
fn any_upgrade_can_lose_data_that_depends_on_lookup() {
    let guard = r#"{{ if not (lookup "v1" "Secret" "shop" "s") }}"#;
    let namespace = "{apiVersion: v1, kind: Namespace, metadata: {name: shop}}";
    for (object, is_unknown, is_lost) in [
        (CLAIM, true, false),
        (namespace, true, false),
        (DATABASE, true, false),
        (PASSWORD, false, true),
        (CONFIG_MAP, false, false),
    ] {
        let template = format!("{guard}\n{object}\n{{{{ end }}}}");
        let report = review_image_bump(&[(TEMPLATE, &template)]);
        expect(&report, "not compared", is_unknown);
        expect(&report, "data loss", is_lost);
        expect(&review(&[CHART, ("release.yaml", RELEASE), (TEMPLATE, &template)], &[]), "warning\"}", false);
    }
}

const DATABASE: &str = "{apiVersion: example.com/v1, kind: Database, metadata: {name: a}, spec: {storage: 1Gi}}";
const PASSWORD: &str =
    "apiVersion: v1\nkind: Secret\nmetadata: {name: s}\nstringData: {password: x{{ randAlphaNum 16 }} }\n";

fn review_image_bump(chart: &Files) -> String {
    let [old, new] = ["one", "two"].map(|tag| format!("{RELEASE}  values: {{image: {{tag: {tag}}}}}\n"));
    review(&[&[CHART, ("release.yaml", &old)], chart].concat(), &[("release.yaml", &new)])
}

#[test]
#[ignore = "needs helm"]
fn a_chart_that_looks_up_its_own_password_is_proven_to_keep_it() {
    let helper = r#"{{- define "password" }}
{{- $live := (lookup "v1" "Secret" .Release.Namespace (printf "%s" "NAME")).data -}}
{{- if $live }}{{ $live.password }}{{ else if .Release.IsUpgrade }}{{ fail "no password" }}
{{- else }}{{ randAlphaNum 16 | b64enc }}{{ end }}{{ end }}"#;
    let secret = "apiVersion: v1\nkind: Secret\nmetadata: {name: s}\ndata:\n  password: {{ include `password` . }}";
    for (name, is_unknown) in [("s", false), ("other", true)] {
        let report = review_image_bump(&[
            ("chart/charts/common/Chart.yaml", "{apiVersion: v2, name: common, version: 1.0.0, type: library}"),
            ("chart/charts/common/templates/_password.tpl", &helper.replace("NAME", name)),
            ("chart/templates/claim.yaml", CLAIM),
            (TEMPLATE, secret),
        ]);
        expect(&report, r#""severity":"warning""#, is_unknown);
    }
}

#[test]
#[ignore = "needs helm"]
fn a_value_can_be_a_template_that_calls_lookup() {
    let guarded = format!("{{{{ if not (lookup `v1` `Secret` `shop` `s`) }}}}\n{CLAIM}{{{{ end }}}}");
    let values = format!("extra: {guarded:?}");
    let report = review_image_bump(&[(TEMPLATE, "{{ tpl .Values.extra . }}"), ("chart/values.yaml", &values)]);
    expect(&report, "may depend on `lookup`", true);
}

#[test]
#[ignore = "needs helm"]
fn an_upgrade_deletes_any_data_that_only_the_installation_has() {
    for object in [CLAIM, DATABASE, PASSWORD] {
        let template = format!("{{{{ if .Release.IsInstall }}}}\n{object}\n{{{{ end }}}}");
        expect(&review_image_bump(&[(TEMPLATE, &template)]), "data loss", true);
    }
}

#[test]
fn removing_a_second_copy_of_a_claim_deletes_nothing() {
    let files = [("shop.yaml", APPLICATION), ("apps/a.yaml", CLAIM), ("apps/b.yaml", CLAIM)];
    expect(&review(&files, &[("apps/b.yaml", CONFIG_MAP)]), "data loss", false);
}

#[test]
#[ignore = "needs helm"]
fn each_input_of_a_release_causes_an_upgrade_although_the_rendering_is_cached() {
    let with = |setting: &str| format!("{RELEASE}  {setting}");
    let files = [CHART, ("release.yaml", RELEASE), (TEMPLATE, PASSWORD), ("chart/files/a.conf", "a")];
    for (edit, is_upgraded) in [
        (("release.yaml", &*with("postRenderers: [{kustomize: {images: [{name: a, newTag: v2}]}}]")), true),
        (("release.yaml", &with("commonMetadata: {labels: {a: b}}")), true),
        (("chart/files/a.conf", "b"), true),
        (("release.yaml", &with("timeout: 1h")), false),
    ] {
        let roots = [repository(&files), repository(&[&files[..], &[edit]].concat())];
        let in_memory = |root: &TempDir| Sources { caches_builds: false, ..sources(root.path()) };
        expect(&compare_sources(roots.each_ref().map(in_memory)), "generates new values", is_upgraded);
    }
}

#[test]
#[ignore = "needs helm"]
fn a_fixed_value_replaces_a_generated_password() {
    let secret = "apiVersion: v1
kind: Secret
metadata: {name: s}
stringData: {password: x{{ .Values.password | default (randAlphaNum 16) }} }";
    for deployer in [RELEASE, &APPLICATION.replace("path: apps", "path: chart")] {
        for (old, is_lost) in [("password: ''", true), ("password: earlier", false)] {
            let files = [CHART, ("deployer.yaml", deployer), (TEMPLATE, secret), ("chart/values.yaml", old)];
            expect(&review(&files, &[("chart/values.yaml", "password: fixed")]), "data loss", is_lost);
        }
    }
}

#[test]
#[ignore = "needs helm"]
fn flux_adds_the_digest_of_an_artifact_to_the_version_of_its_chart() {
    let labelled = CONFIG_MAP.replace("{name", "{labels: {chart: 'shop-{{ .Chart.Version }}'}, name");
    let cache = cache_with("oci://charts.example/shop\n\n1.0.0", &labelled);
    let release = "{apiVersion: source.toolkit.fluxcd.io/v1, kind: OCIRepository, metadata: {name: shop},
 spec: {url: 'oci://charts.example/shop', ref: {tag: 1.0.0}}}
---
{apiVersion: helm.toolkit.fluxcd.io/v2, kind: HelmRelease, metadata: {name: shop},
 spec: {chartRef: {kind: OCIRepository, name: shop}}}";
    for (gates, expected) in [
        ("", &["error"][..]),
        ("DisableChartDigestTracking=true", &[]),
        ("# DisableChartDigestTracking=true", &["error"]),
    ] {
        let flux = ("flux.yaml", &*format!("{CONFIG_MAP}data: {{args: '{gates}'}}").replace("settings", "flux"));
        let roots = [repository(&[flux]), repository(&[flux, ("a.yaml", release)])];
        let cached = |root: &TempDir| Sources { cache: Some(cache.path().into()), ..sources(root.path()) };
        let report = compare_sources(roots.each_ref().map(cached));
        expect(&report, r#""rendered":1"#, true);
        assert_eq!(severities(&report, "shop-1.0.0+"), expected, "{report}");
    }
}

#[test]
#[ignore = "needs helm"]
fn a_release_can_describe_its_own_artifact() {
    let cache = cache_with("oci://charts.example/shop\n\n1.0.0", CONFIG_MAP);
    let release = "{apiVersion: helm.toolkit.fluxcd.io/v2, kind: HelmRelease, metadata: {name: shop},
 spec: {interval: 1h, chart: {kind: OCIRepository, spec: {url: 'oci://charts.example/shop', ref: {tag: 1.0.0}}}}}";
    let roots = [repository(&[]), repository(&[("a.yaml", release)])];
    let cached = |root: &TempDir| Sources { cache: Some(cache.path().into()), ..sources(root.path()) };
    let report = compare_sources(roots.each_ref().map(cached));
    expect(&report, r#""rendered":1"#, true);
    expect(&report, r#""severity":"error""#, false);
}

#[test]
#[ignore = "needs helm"]
fn each_action_has_its_own_switch_for_the_schema() {
    let chart = [CHART, (TEMPLATE, CONFIG_MAP), ("chart/values.schema.json", r#"{"additionalProperties": false}"#)];
    for action in ["install", "upgrade"] {
        let valid = format!("{RELEASE}  {action}: {{disableSchemaValidation: true}}\n");
        let invalid = [("release.yaml", &*format!("{valid}  values: {{typo: 1}}"))];
        let existing = [&chart[..], &[("release.yaml", &valid)]].concat();
        for (files, performed) in [(&chart[..], "install"), (&existing, "upgrade")] {
            let report = review(files, &invalid);
            assert_eq!(severities(&report, "typo") == ["error"], action != performed, "{action}: {report}");
        }
    }
}

#[test]
#[ignore = "needs helm"]
fn a_comma_in_the_value_of_a_secret_must_be_escaped() {
    for (value, is_rejected) in [("a,b", true), (r"a\,b", false), ("{a,b}", false), ("a,b=c", false)] {
        let secret = "apiVersion: v1\nkind: Secret\nmetadata: {name: s, namespace: shop}\nstringData:";
        let source = "valuesFrom: [{kind: Secret, name: s, valuesKey: a, targetPath: a}]";
        let release = format!("{RELEASE}  {source}\n---\n{secret} {{a: '{value}'}}");
        expect(&review(&[CHART, (TEMPLATE, CONFIG_MAP)], &[("release.yaml", &release)]), "a backslash", is_rejected);
    }
}

#[test]
#[ignore = "needs helm"]
fn a_deployer_may_read_only_the_first_document_of_its_values() {
    let claim = format!("{{{{ if .Values.persist }}}}\n{CLAIM}{{{{ end }}}}");
    let from_file = RELEASE.replace("chart: chart,", "chart: chart, valuesFiles: [own.yaml],");
    let from_map = format!("{RELEASE}  valuesFrom: [{{kind: ConfigMap, name: v}}]");
    let application = APPLICATION.replace("path: apps", "path: chart, helm: {valueFiles: [../own.yaml]}");
    let map = "{apiVersion: v1, kind: ConfigMap, metadata: {name: v, namespace: shop}, data: {values.yaml: VALUES}}";
    for (deployer, file, part) in [
        (&*from_file, "own.yaml", "data loss"),
        (&from_map, "map.yaml", "data loss"),
        (&application, "own.yaml", "several YAML documents"),
        (RELEASE, "chart/values.yaml", "several YAML documents"),
    ] {
        let content =
            |text: &str| if file == "map.yaml" { map.replace("VALUES", &format!("{text:?}")) } else { text.to_owned() };
        for (old, new, is_split) in [
            ("persist: true", "a: 1\n---\npersist: true", true),
            ("persist: true", "---\n# A header.\n---\npersist: true", true),
            ("persist: true\n---\na: 1", "a: 1\n---\npersist: true", true),
            ("persist: true", "# A header.\n---\npersist: true\n---\n", false),
        ] {
            let files = [CHART, (TEMPLATE, &claim), ("shop.yaml", deployer), (file, &content(old))];
            let report = review(&files, &[(file, &content(new))]);
            assert_eq!(severities(&report, part).contains(&"warning".to_owned()), is_split, "{new}: {report}");
        }
    }
}

#[test]
#[ignore = "needs helm"]
fn the_version_of_flux_decides_between_a_target_path_and_later_values() {
    let template = format!("{{{{ if .Values.data.enabled }}}}\n{CLAIM}{{{{ end }}}}");
    let sources = "{apiVersion: v1, kind: ConfigMap, metadata: {name: a, namespace: shop},
        data: {key: 'true', disabled: 'data: {enabled: false}', other: 'data: {size: 1}'}}";
    let source = |key: &str| format!("{{kind: ConfigMap, name: a, valuesKey: {key}}}");
    let target = source("key, targetPath: data.enabled");
    let with = |entries: &str, values: &str| format!("{RELEASE}  valuesFrom: [{entries}]\n  values: {{{values}}}");
    for (edited, is_unknown) in [
        (with(&format!("{target}, {}", source("disabled")), ""), true),
        (with(&target, "data: {enabled: false}"), true),
        (with(&format!("{}, {target}", source("disabled")), ""), false),
        (with(&format!("{target}, {}", source("other")), "data: {class: a}"), false),
    ] {
        let files = [CHART, (TEMPLATE, &template), ("a.yaml", sources), ("shop.yaml", &with(&target, ""))];
        let report = review(&files, &[("shop.yaml", &edited)]);
        assert_eq!(
            severities(&report, "repeat a targetPath"),
            Vec::from_iter(is_unknown.then_some("warning")),
            "{report}"
        );
    }
}
