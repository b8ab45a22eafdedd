//! Reviews of a change between two copies of a repository.

use check::internal::{Settings, Sources, read_repository, run};
use std::path::Path;
use std::process::Command;
use std::time::Duration;
use tempfile::TempDir;

type Files<'a> = [(&'a str, &'a str)];

const CLAIM: &str = "apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: data}
spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
";
const CONFIG_MAP: &str = "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: settings}\n";
const APPLICATION: &str = "apiVersion: argoproj.io/v1alpha1
kind: Application
metadata: {name: shop, namespace: argocd}
spec: {destination: {name: prod}, source: {path: apps}, syncPolicy: {automated: {prune: true}}}
";
const RELEASE: &str = "apiVersion: helm.toolkit.fluxcd.io/v2
kind: HelmRelease
metadata: {name: shop, namespace: shop}
spec:
  chart: {spec: {chart: chart, sourceRef: {kind: GitRepository, name: flux-system}}}
";
const CHART: (&str, &str) = ("chart/Chart.yaml", "{apiVersion: v2, name: shop, version: 1.0.0}");
const TEMPLATE: &str = "chart/templates/a.yaml";

/// Writes files to a new directory. A later file replaces an earlier one of the same name.
fn repository(files: &Files) -> TempDir {
    let root = tempfile::tempdir().unwrap();
    for (name, text) in files {
        let path = root.path().join(name);
        std::fs::create_dir_all(path.parent().unwrap()).unwrap();
        std::fs::write(path, text).unwrap();
    }
    root
}

/// Returns the JSON report of a review.
fn compare(old: &Path, new: &Path) -> String {
    let [old, new] = [old, new].map(|root| {
        read_repository(&Sources {
            paths: vec![root.to_owned()],
            exclude: Vec::new(),
            reserved: Vec::new(),
            skip_kinds: Vec::new(),
            variables: Default::default(),
            charts: Vec::new(),
            values: Vec::new(),
            namespace: "default".to_owned(),
            versions: Vec::new(),
            build: true,
            remote_bases: false,
            timeout: Duration::from_secs(600),
            cache: None,
            caches_builds: false,
            require_coverage: false,
            reviews: true,
        })
    });
    run(&new, Some(&old), &Settings { reviews: true, ..Settings::default() }).unwrap().json(&new.coverage)
}

fn review(files: &Files, edits: &Files) -> String {
    compare(repository(files).path(), repository(&[files, edits].concat()).path())
}

#[track_caller]
fn expect(report: &str, part: &str, is_expected: bool) {
    assert_eq!(report.contains(part), is_expected, "{part}: {report}");
}

#[test]
#[ignore = "needs kubectl"]
fn malformed_lines_of_an_env_file_are_masked() {
    let kustomization = "secretGenerator: [{name: s, envs: [s.env], options: {disableNameSuffixHash: true}}]";
    let files = [("kustomization.yaml", kustomization), ("s.env", "A=b\n")];
    for lines in ["B: swordfish", "KEY=\"a\nMII+swordfish/A\nswordfishAQ==\nswordfishB", "B: swordfish\nB: swordfish"] {
        let report = review(&files, &[("s.env", lines)]);
        expect(&report, "swordfish", false);
        expect(&report, "(masked)", true);
    }
}

#[test]
#[ignore = "needs helm"]
fn a_changed_secret_with_a_target_path_is_not_compared() {
    let release = format!("{RELEASE}  valuesFrom: [{{kind: Secret, name: s, valuesKey: k, targetPath: keep}}]");
    let secret = "{apiVersion: v1, kind: Secret, metadata: {name: s, namespace: shop}, stringData: {k: 'true'}}";
    let files = [CHART, (TEMPLATE, CLAIM), ("release.yaml", &release), ("s.yaml", secret)];
    expect(&review(&files, &[]), "not compared", false);
    expect(&review(&files, &[("s.yaml", &secret.replace("true", "false"))]), "not compared: HelmRelease", true);
}

#[test]
fn argo_cd_skips_marked_files_and_extensions_in_upper_case() {
    let marked = format!("# +argocd:skip-file-rendering\n{CLAIM}");
    let old = repository(&[("shop.yaml", APPLICATION), ("apps/claim.yaml", CLAIM)]);
    for (name, text, is_lost) in
        [("apps/a.yaml", &*marked, true), ("apps/a.YAML", CLAIM, true), ("apps/a.yml", CLAIM, false)]
    {
        let new = repository(&[("shop.yaml", APPLICATION), (name, text)]);
        expect(&compare(old.path(), new.path()), "data loss in the cluster prod", is_lost);
    }
}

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
#[ignore = "needs git"]
fn a_git_generator_lists_only_the_directories_that_git_has() {
    let set = "apiVersion: argoproj.io/v1alpha1
kind: ApplicationSet
metadata: {name: all}
spec:
  generators: [{git: {directories: [{path: 'apps/*'}]}}]
  template: {metadata: {name: '{{path.basename}}'}, spec: {source: {path: '{{path}}'}}}
";
    let files = [("set.yaml", set), ("apps/web/a.yaml", CONFIG_MAP), (".gitignore", "*.log")];
    let old = repository(&[&files[..], &[("apps/db/a.yaml", CLAIM)]].concat());
    let new = repository(&files);
    std::fs::create_dir_all(new.path().join("apps/db/empty")).unwrap();
    expect(&compare(old.path(), new.path()), "data loss", true);
    assert!(Command::new("git").args(["init", "-q"]).current_dir(new.path()).status().unwrap().success());
    for (name, is_lost) in [("apps/db/a.log", true), ("apps/db/README", false)] {
        std::fs::write(new.path().join(name), "").unwrap();
        expect(&compare(old.path(), new.path()), "data loss", is_lost);
    }
}

#[test]
fn another_spelling_of_a_destination_does_not_hide_pruning() {
    let files = [("shop.yaml", APPLICATION), ("apps/a.yaml", CLAIM)];
    for (destination, is_lost) in [("server: 'https://prod.example'", true), ("name: test", false)] {
        let moved = APPLICATION.replace("name: prod", destination);
        expect(&review(&files, &[("shop.yaml", &moved), ("apps/a.yaml", CONFIG_MAP)]), "data loss", is_lost);
        expect(&review(&files, &[("shop.yaml", &moved)]), "data loss", false);
    }
}

#[test]
#[ignore = "needs helm"]
fn a_hook_that_starts_to_run_in_upgrades_is_recreated() {
    let hook =
        |events: &str| CLAIM.replace("name: data", &format!("name: data, annotations: {{helm.sh/hook: {events}}}"));
    let installed = hook("pre-install");
    let files = [CHART, ("release.yaml", RELEASE), (TEMPLATE, &installed)];
    for (events, is_lost) in [
        ("'pre-install,pre-upgrade'", true),
        ("post-install", false),
        ("pre-upgrade, helm.sh/hook-delete-policy: hook-failed", false),
    ] {
        expect(&review(&files, &[(TEMPLATE, &hook(events))]), "data loss", is_lost);
    }
}

#[test]
fn every_sync_recreates_a_claim_that_is_a_hook() {
    let hook = CLAIM.replace("name: data", "name: data, annotations: {argocd.argoproj.io/hook: PreSync}");
    let files = [("shop.yaml", APPLICATION), ("apps/claim.yaml", &hook)];
    expect(&review(&files, &[]), "data loss", false);
    expect(&review(&files, &[("apps/a.yaml", CONFIG_MAP)]), "data loss", true);
}

#[test]
fn pruning_must_be_turned_off_before_a_claim_is_removed() {
    let cautious = APPLICATION.replace("prune: true", "prune: false");
    let new = repository(&[("shop.yaml", &cautious), ("apps/a.yaml", CONFIG_MAP)]);
    for (before, is_lost) in [(APPLICATION, true), (&cautious, false)] {
        let old = repository(&[("shop.yaml", before), ("apps/a.yaml", CONFIG_MAP), ("apps/claim.yaml", CLAIM)]);
        expect(&compare(old.path(), new.path()), "turn pruning off in an earlier change", is_lost);
    }
}

#[test]
#[ignore = "needs helm"]
fn values_are_masked_if_they_may_end_in_a_secret() {
    let [old, new] = ["swordfish", "barracuda"].map(|value| format!("{RELEASE}  values: {{a: {value}}}"));
    for (kind, pipeline, is_shown) in
        [("ConfigMap", "quote", true), ("Secret", "sha1sum", false), ("ConfigMap", "fail", false)]
    {
        let object =
            format!("apiVersion: v1\nkind: {kind}\nmetadata: {{name: a}}\ndata:\n  a: {{{{ .Values.a | @ }}}}\n");
        let template = object.replace('@', &pipeline.replace("fail", "len | toString | fail"));
        let report = review(&[CHART, (TEMPLATE, &template), ("release.yaml", &old)], &[("release.yaml", &new)]);
        expect(&report, "barracuda", is_shown);
    }
}
