//! Changes whose effect a review cannot know.

use super::*;

/// Asserts that a review warns about `name` when `ONE` becomes `TWO` in the files, and not after an unrelated change.
#[track_caller]
fn assert_not_compared(files: &[(&str, &str)], name: &str) {
    let repository = Repository::new(files);
    repository.write("apps/unrelated.yaml", &config_map("a"));
    repository.commit();
    repository.write("apps/unrelated.yaml", &config_map("b"));
    assert!(!repository.reports("--base HEAD .", &[]).contains("not compared"), "{files:?}");
    files.iter().for_each(|(file, text)| repository.write(file, &text.replace("ONE", "TWO")));
    let output = repository.failed_review("--strict --ignore-missing-schemas");
    let is_about_data = |line: &str| line.contains("may hold data") && line.contains(": warning: not compared: ");
    assert!(output.lines().any(|line| is_about_data(line) && line.contains(name)), "{files:?}\n{output}");
}

#[test]
#[ignore = "needs kubectl"]
fn a_change_to_the_unknown_objects_of_flux_is_a_warning() {
    let source = |kind, spec: &str| object("source.toolkit.fluxcd.io/v1", kind, "charts", &format!("spec: {{{spec}}}"));
    let remote = "chart: {spec: {chart: db, version: 1.0.0, sourceRef: {kind: HelmRepository, name: charts}}}";
    let index = source("HelmRepository", "url: 'https://charts.example'");
    let from_map = format!("{remote}, valuesFrom: [{{kind: ConfigMap, name: settings}}]");
    let local = "chart: {spec: {chart: shop, sourceRef: {kind: GitRepository, name: flux-system}}}";
    let secret = format!("stringData: {{values.yaml: '{}'}}\nsops: {{mac: a}}", ENCRYPTED.replacen("AAAA", "ONE", 1));
    let shop = flux("shop", "apps", &format!("{PRUNE}  decryption: {{provider: sops}}"));
    for (objects, name) in [
        (release(&format!("{remote}, releaseName: ONE")), "HelmRelease/a/web"),
        (release(&format!("{remote}, values: {{size: ONE}}")) + &index, "HelmRelease/a/web"),
        (release(&remote.replace("db", "ONE")) + &index, "HelmRelease/a/web"),
        (release(&from_map) + &index + &settings("values.yaml: 'size: ONE'"), "HelmRelease/a/web"),
        (release(&from_map) + &settings("values.yaml: 'size: ONE'"), "HelmRelease/a/web"),
        (
            release("chartRef: {kind: OCIRepository, name: charts}")
                + &source("OCIRepository", "url: 'oci://registry.example/db', ref: {tag: ONE}"),
            "HelmRelease/a/web",
        ),
        (
            release(&format!("{local}, valuesFrom: [{{kind: Secret, name: s}}]"))
                + &object("v1", "Secret", "s", &secret),
            "HelmRelease/a/web",
        ),
        (object("helm.cattle.io/v1", "HelmChart", "db", "spec: {version: ONE}"), "HelmChart/a/db"),
        (
            object("fluxcd.controlplane.io/v1", "FluxInstance", "flux", "spec: {sync: {path: ONE}}"),
            "FluxInstance/a/flux",
        ),
    ] {
        assert_not_compared(&[CHART, ("cluster/shop.yaml", &shop), ("apps/a.yaml", &objects)], name);
    }
    for kustomization in [
        "resources: ['https://git.example/db//deploy?ref=ONE']",
        "{namespace: ONE, resources: ['https://git.example/db//deploy']}",
        "helmCharts: [{name: db, repo: 'https://charts.example', valuesInline: {size: ONE}}]",
    ] {
        let files = [("cluster/shop.yaml", shop.as_str()), ("apps/db/kustomization.yaml", kustomization)];
        assert_not_compared(&files, "Kustomization/a/shop");
    }
    let own = source("GitRepository", "ref: {branch: main, tag: ONE}").replace("charts", "flux-system");
    assert_not_compared(&[("cluster/shop.yaml", &shop), ("cluster/source.yaml", &own)], "Kustomization/a/shop");
}

#[test]
#[ignore = "needs kubectl"]
fn a_change_to_the_unknown_objects_of_other_tools_is_a_warning() {
    let prunes = "syncPolicy: {automated: {prune: true}}";
    let chart = "{repoURL: 'https://charts.example', chart: db, helm: {valueFiles: [$own/db/values.yaml]}}";
    let pinned = "{path: chart, targetRevision: v1.0.0, helm: {valueFiles: [$own/db/values.yaml]}}";
    for sources in [
        format!("sources: [{chart}, {{ref: own}}, {{path: apps}}]"),
        format!("sources: [{pinned}, {{ref: own}}]"),
        "sources: [{path: db, plugin: {name: other}}, {path: apps}]".to_owned(),
        "source: {path: apps, targetRevision: ONE}".to_owned(),
    ] {
        let application = argo("shop", &format!("{sources}, {prunes}"));
        assert_not_compared(&[("shop.yaml", &application), ("db/values.yaml", "size: ONE")], "Application/a/shop");
    }
    let spec =
        "spec: {generators: [{scmProvider: {github: {organization: ONE}}}], template: {spec: {source: {path: apps}}}}";
    let set = object("argoproj.io/v1alpha1", "ApplicationSet", "all", spec);
    assert_not_compared(&[("set.yaml", &set)], "ApplicationSet/a/all");
    let overlay = [
        ("shop.yaml", &*argo("shop", &format!("sources: [{{path: overlay, plugin: {{}}}}, {{path: apps}}], {prunes}"))),
        ("overlay/kustomization.yaml", "resources: [../base/a.yaml]"),
        ("base/a.yaml", &settings("a: ONE")),
    ];
    assert_not_compared(&overlay, "Application/a/shop");
    let items = "[{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: ONE}}]";
    let spec = format!("spec: {{resyncPeriod: 60s, resources: [{{rawItems: {items}}}]}}");
    let replication = object("capsule.clastix.io/v1beta2", "TenantResource", "r", &spec);
    assert_not_compared(&[("r.yaml", &replication)], "TenantResource/a/r");
    assert_not_compared(
        &[("a/main.jsonnet", "import '../b/db.libsonnet'"), ("b/db.libsonnet", "'ONE'")],
        "main.jsonnet",
    );
    assert_not_compared(
        &[("db/helmfile.yaml", "releases:\n- name: db"), ("db/values.yaml", "a: ONE")],
        "helmfile.yaml",
    );
}

#[test]
#[ignore = "needs git"]
fn a_path_of_unknown_parameters_can_be_any_directory() {
    let template = "{spec: {source: {path: '{{path}}'}, syncPolicy: {automated: {prune: true}}}}";
    let spec = format!("spec: {{generators: [{{plugin: {{}}}}], template: {template}}}");
    let set = object("argoproj.io/v1alpha1", "ApplicationSet", "all", &spec);
    let repository = Repository::new(&[("set.yaml", &set), ("shop/a.yaml", &config_map("a"))]);
    repository.commit();
    repository.write("README.md", "Text");
    repository.reports("--base HEAD .", &[]);
    std::fs::rename(repository.root.path().join("shop"), repository.root.path().join("store")).unwrap();
    repository.reports("--base HEAD .", &["the change affects a source that could not be followed"]);
}

#[test]
#[ignore = "needs git"]
fn a_review_names_the_deletions_beside_an_unknown_source() {
    let sources = "sources: [{repoURL: 'https://charts.example', chart: db}, {repoURL: git, path: apps}]";
    let shop =
        |prune: bool| argo("shop", &format!("{LOCAL}, {sources}, syncPolicy: {{automated: {{prune: {prune}}}}}"));
    let repository = Repository::new(&[("shop.yaml", &shop(false)), ("apps/a.yaml", &claim("1Gi"))]);
    repository.commit();
    repository.write("shop.yaml", &shop(true));
    repository
        .reports("--base HEAD .", &["not compared: Application/a/shop in the cluster in-cluster: the change enables"]);
    repository.reports("--base HEAD --accept Application/a/shop .", &[]);
    repository.commit();
    repository.write("apps/a.yaml", &config_map("a"));
    repository.review("", 0, &["delete PersistentVolumeClaim/a/data (data loss)", "add ConfigMap/a/a"]);
}

#[test]
#[ignore = "needs git"]
fn a_file_that_was_not_compared_can_be_accepted() {
    let shop = argo("shop", "source: {path: apps, plugin: {name: other}}, syncPolicy: {automated: {prune: true}}");
    let repository = Repository::new(&[("shop.yaml", &shop), ("apps/main.cue", ""), ("lib/db.cue", "size: 1")]);
    repository.commit();
    repository.write("README.md", "Text");
    repository.review("--strict", 0, &[]);
    repository.write("lib/db.cue", "size: 2");
    repository.review("--strict", 1, &["unknown lib/db.cue"]);
    repository.review("--strict --accept lib/db.cue", 0, &["unknown lib/db.cue (accepted)"]);
}

#[test]
#[ignore = "needs git"]
fn an_edit_of_the_configured_build_is_not_compared() {
    let repository = Repository::new(&[("apps/a.yaml", &claim("1Gi")), ("chart/Chart.yaml", CHART.1)]);
    repository.commit();
    for setting in ["charts: [{path: chart, release: b}]", "namespace: b", "variables: {A: b}"] {
        repository.write(".stanchion-check.yaml", setting);
        assert!(repository.failed_review("--strict --no-build").contains("unknown .stanchion-check.yaml"));
    }
    repository.commit();
    std::fs::remove_file(repository.root.path().join(".stanchion-check.yaml")).unwrap();
    assert!(repository.failed_review("--strict --no-build").contains("the new value of `variables`"));
}
