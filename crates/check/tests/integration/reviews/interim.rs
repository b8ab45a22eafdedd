//! A deployer that sees the new files before its own new settings.

use super::*;

const RACE: &str = "before its own new settings";

#[test]
#[ignore = "needs kubectl"]
fn a_previous_path_is_pruned_only_if_it_still_builds() {
    for (deployer, leftover, is_lost) in [
        (FLUX, ("apps/README.md", ""), true),
        (FLUX, ("README.md", ""), false),
        (FLUX, ("apps/a.yaml", CLAIM), false),
        (FLUX, ("apps/kustomization.yaml", "resources: [a.yaml]"), false),
        (&FLUX.replace("prune: true", "prune: false"), ("apps/README.md", ""), false),
        (APPLICATION, ("apps/b.yaml", CONFIG_MAP), true),
        (APPLICATION, ("apps/README.md", ""), false),
        (&APPLICATION.replace("prune:", "allowEmpty: true, prune:"), ("apps/README.md", ""), true),
    ] {
        let moved = deployer.replace("./apps", "./shop").replace("path: apps", "path: shop");
        let old = repository(&[("shop.yaml", deployer), ("apps/a.yaml", CLAIM)]);
        let new = repository(&[("shop.yaml", &moved), ("shop/a.yaml", CLAIM), leftover]);
        std::fs::create_dir_all(new.path().join("apps")).unwrap();
        expect(&compare(old.path(), new.path()), RACE, is_lost);
    }
}

#[test]
#[ignore = "needs helm"]
fn a_renamed_value_needs_a_template_that_reads_both_names() {
    let template = |condition| format!("{{{{ if {condition} }}}}\n{CLAIM}{{{{ end }}}}");
    let values = format!("{CONFIG_MAP}data: {{values.yaml: 'persist: true'}}");
    for deployer in [
        APPLICATION.replace("path: apps", "path: chart, helm: {valuesObject: {persist: true}}"),
        format!("{RELEASE}  values: {{persist: true}}"),
        format!("{RELEASE}  valuesFrom: [{{kind: ConfigMap, name: settings}}]\n---\n{values}"),
    ] {
        let files = [
            CHART,
            ("shop.yaml", &deployer),
            (TEMPLATE, &template(".Values.persist")),
            ("chart/templates/b.yaml", JOB),
        ];
        for (condition, is_lost) in [(".Values.durable", true), ("or .Values.durable .Values.persist", false)] {
            let edits = [("shop.yaml", &*deployer.replace("persist", "durable")), (TEMPLATE, &template(condition))];
            expect(&review(&files, &edits), RACE, is_lost);
        }
    }
}

#[test]
fn a_previous_generator_deletes_the_applications_that_it_no_longer_finds() {
    let [old, new] = ["a/prod.json", "b/prod.json"].map(|file| {
        let set = application_set(&format!("{{git: {{files: [{{path: {file}}}]}}}}"));
        repository(&[("set.yaml", &set), (file, r#"{"name": "prod"}"#), ("apps/a.yaml", CLAIM)])
    });
    expect(&compare(old.path(), new.path()), RACE, true);
}
