//! Edits that no known build shows.

use super::*;

const OVERRIDDEN: &str = "every known build overrides";

fn patch(operation: &str) -> String {
    format!("patches: [{{target: {{name: data}}, patch: '[{operation}]'}}]")
}

fn resize(size: &str) -> String {
    patch(&format!(r#"{{"op": "replace", "path": "/spec/resources/requests/storage", "value": "{size}"}}"#))
}

#[test]
#[ignore = "needs kubectl"]
fn an_overlay_cannot_hide_the_edit_of_data_below_it() {
    let deletion =
        "patches: [{patch: '{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: data}, $patch: delete}'}]";
    let own = |settings: &str| format!("resources: [a.yaml, b.yaml]\n{settings}");
    let [claim, list] = ["prod/a.yaml", "prod/kustomization.yaml"];
    let shrunk = CLAIM.replace("1Gi", "1Mi");
    for (lower, upper, (file, edited), is_hidden) in [
        ("", &*resize("5Gi"), (claim, &*shrunk), true),
        ("", "", (claim, &shrunk), false),
        ("", &resize("5Gi"), (claim, &CLAIM.replace("1Gi", "5Gi")), false),
        ("", &resize("5Gi"), (claim, &format!("# A comment.\n{CLAIM}")), false),
        ("", deletion, (claim, &shrunk), true),
        ("namespace: shop", "namespace: canary", (list, &own("namespace: store")), true),
        ("namespace: shop", "", (list, &own("namespace: store")), false),
        ("", "namespace: canary", (list, &own("namespace: canary")), false),
        (&resize("3Gi"), &resize("5Gi"), (list, &own(&resize("2Gi"))), true),
    ] {
        let [lower, upper] = [own(lower), format!("resources: [../prod]\n{upper}")];
        let files =
            [(claim, CLAIM), ("prod/b.yaml", DEPLOYMENT), (list, &lower), ("canary/kustomization.yaml", &upper)];
        let report = review(&files, &[(file, edited)]);
        assert_eq!(severities(&report, OVERRIDDEN) == ["warning"], is_hidden, "{upper}\n{edited}: {report}");
    }
}

#[test]
fn a_file_that_nothing_reads_may_configure_a_release() {
    let values = "{image: 'db:1', primary: {persistence: {enabled: true}}}";
    let parts = "{image: 'web:1', postgresql: {enabled: true}}";
    let command = "deploy shop --set image=web:1,persistence.enabled=true";
    for (file, text, [old, new], is_unknown) in [
        ("db.yaml", values, ["true", "false"], true),
        ("db.yaml", values, [values, "a: b"], true),
        ("db.yaml", values, [":1", ":2"], false),
        ("helm/shop.yaml", parts, ["true", "false"], true),
        ("helm/shop.yaml", parts, ["image", "fullnameOverride"], true),
        ("settings.yaml", parts, ["true", "false"], false),
        ("bin/release", command, ["true", "false"], true),
        ("bin/release", command, [":1", ":2"], false),
        (".github/workflows/release.yaml", &format!("run: {command}"), ["true", "false"], true),
        (".gitlab-ci.yml", &format!("script: {command}"), ["true", "false"], true),
        ("README.md", command, ["true", "false"], false),
    ] {
        let report = review(&[("apps/a.yaml", CONFIG_MAP), (file, text)], &[(file, &text.replace(old, new))]);
        assert_eq!(severities(&report, "looks like the values") == ["warning"], is_unknown, "{file} {new}: {report}");
    }
    let old = repository(&[("apps/a.yaml", CONFIG_MAP), ("db.yaml", values)]);
    for (text, is_unknown) in [(values, false), ("a: b", true)] {
        let new = repository(&[("apps/a.yaml", CONFIG_MAP), ("other.yaml", text)]);
        expect(&compare(old.path(), new.path()), "looks like the values", is_unknown);
    }
}

#[test]
fn a_command_can_pass_another_file_of_values() {
    let command = |flags: &str| format!("helm upgrade db charts/db {flags}");
    for (old, new, is_unknown) in [
        ("", "-f env/small.yaml", true),
        ("-f env/image.yaml", "\\\n  --values=\"$ROOT/env/image.yaml\",../env/small.yaml", true),
        ("-f ./env/small.yaml", "", true),
        ("-f env/small.yaml", "-f env/small.yaml -f env/image.yaml", false),
        ("", "; kubectl apply -f apps/a.yaml", false),
    ] {
        let values = [("env/small.yaml", "persistence: {enabled: false}"), ("env/image.yaml", "image: db")];
        let claim = CLAIM.replace("spec: {", "spec: {storageClassName: fast, ");
        let report = review(
            &[values[0], values[1], ("apps/a.yaml", &claim), ("deploy.sh", &command(old))],
            &[("deploy.sh", &command(new))],
        );
        assert_eq!(severities(&report, "looks like the values") == ["warning"], is_unknown, "{new}: {report}");
    }
}

#[test]
#[ignore = "needs helm"]
fn a_claim_that_no_release_renders_may_be_that_of_another() {
    let claim = format!("{{{{ if .Values.backup }}}}\n{}{{{{ end }}}}", CLAIM.replace("name: data", "name: backup"));
    let templates = [("chart/templates/backup.yaml", &*claim), ("chart/templates/data.yaml", CLAIM)];
    let files = [&[CHART, ("release.yaml", RELEASE)], &templates[..]].concat();
    for ((file, text), is_unknown) in templates.into_iter().zip([true, false]) {
        let report = review(&files, &[(file, &text.replace("1Gi", "2Gi"))]);
        expect(&report, "no known release renders", is_unknown);
    }
}
