//! `stanchion check --base`, and `--previous` for several clusters.

use super::deployments::{argo, object, release, settings};
use super::proofs::web;
use super::{CHART, ENCRYPTED, PROGRAM, Repository, config_map, flux};

const FORCED: &str = "argocd.argoproj.io/sync-options: Force=true";
const PRUNE: &str = "  interval: 1h\n  prune: true\n";
const LOCAL: &str = "project: default, destination: {name: in-cluster, namespace: a}";

impl Repository {
    /// Commits all files.
    pub(super) fn commit(&self) {
        self.git(&["init -q", "add -A", "commit -q --allow-empty -m a"]);
    }

    fn git(&self, commands: &[&str]) {
        for args in commands {
            let mut git = self.command("git");
            git.envs([("GIT_CONFIG_GLOBAL", "/dev/null"), ("GIT_CONFIG_NOSYSTEM", "1")]);
            git.args(["-c", "user.name=a", "-c", "user.email=a@example.com"]);
            assert!(git.args(args.split(' ')).status().unwrap().success());
        }
    }

    /// Returns the findings of a review that fails.
    #[track_caller]
    fn failed_review(&self, flags: &str) -> String {
        let output =
            self.command(PROGRAM).args(["check", "--base", "HEAD", "."]).args(flags.split(' ')).output().unwrap();
        let text = String::from_utf8(output.stdout).unwrap();
        assert_eq!(output.status.code(), Some(1), "{text}");
        text
    }

    /// Reviews the uncommitted changes. Asserts the exit code and the listed changes, and returns all output.
    #[track_caller]
    fn review(&self, flags: &str, code: i32, expected: &[&str]) -> String {
        let output = self
            .command(PROGRAM)
            .args(["check", "--base", "HEAD", "."])
            .args(flags.split_whitespace())
            .output()
            .unwrap();
        let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
        let changes: Vec<_> = text.lines().filter_map(|line| line.strip_prefix("  ")).collect();
        assert!(output.status.code() == Some(code) && changes == expected, "{}\n{text}", output.status);
        text
    }
}

fn claim(size: &str) -> String {
    let spec = format!("spec: {{accessModes: [ReadWriteOnce], resources: {{requests: {{storage: {size}}}}}}}");
    object("v1", "PersistentVolumeClaim", "data", &spec)
}

fn job(image: &str) -> String {
    let pod = format!("restartPolicy: Never, containers: [{{name: main, image: {image}}}]");
    object("batch/v1", "Job", "migrate", &format!("spec: {{template: {{spec: {{{pod}}}}}}}"))
}

fn application(name: &str, policy: &str) -> String {
    argo(name, &format!("{LOCAL}, source: {{repoURL: git, path: apps}}, syncPolicy: {{{policy}}}"))
}

#[test]
#[ignore = "needs git"]
fn changes_are_listed_without_the_content_of_secrets() {
    let secret = |password| object("v1", "Secret", "s", &format!("stringData: {{password: {password}}}"));
    let repository = Repository::new(&[
        ("shop.yaml", &application("shop", "automated: {prune: true}")),
        ("apps/a.yaml", &[secret("first-password"), settings("url: db"), claim("1Gi"), web("")].concat()),
    ]);
    repository.commit();
    assert!(repository.review("", 0, &[]).contains("changes: no changes"));
    let changed = [secret("second-password"), settings("url: 'a:second-password@db'"), claim("2Gi"), job("a")];
    repository.write("apps/a.yaml", &changed.concat());
    let expected = [
        "delete Deployment/a/web",
        "change ConfigMap/a/settings",
        "  data.url: (masked) -> (masked)",
        "change PersistentVolumeClaim/a/data",
        "  spec.resources.requests.storage: \"1Gi\" -> \"2Gi\"",
        "change Secret/a/s",
        "  stringData.password: (masked) -> (masked)",
        "add Job/a/migrate",
    ];
    repository.review("", 0, &expected);
    for (format, part) in [("json", r#""action":"delete""#), ("markdown", "- **delete** `Deployment/a/web`\n")] {
        let output = repository.review(&format!("-o {format}"), 0, &[]);
        assert!(output.contains(part) && !output.contains("-password"), "{output}");
    }
    assert!(repository.expect("--base nowhere .", 2, &[]).contains("nowhere is not a commit"));
}

#[test]
#[ignore = "needs git"]
fn only_new_findings_fail_and_a_change_can_be_accepted() {
    let gone = argo("gone", &format!("{LOCAL}, source: {{repoURL: git, path: apps/gone}}"));
    let repository = Repository::new(&[
        ("shop.yaml", &(application("shop", "") + &gone)),
        ("apps/old.yaml", &config_map("OLD")),
        ("apps/job.yaml", &job("a")),
        ("apps/nameless.yaml", &config_map("")),
        ("apps/variable.yaml", &super::with_replicas("${COUNT}")),
    ]);
    repository.commit();
    let output = repository.review("--strict", 0, &[]);
    assert_eq!(output.matches("the previous revision has this too").count(), 4, "{output}");
    repository.write("apps/job.yaml", &job("b"));
    let field = "  spec.template.spec.containers[name=main].image: \"a\" -> \"b\"";
    let output = repository.review("", 1, &["change Job/a/migrate", field]);
    assert!(output.contains("spec.template: field is immutable; the change is to spec.template.spec.cont"), "{output}");
    repository.review("--strict --accept Job/a/migrate", 0, &["recreate Job/a/migrate (accepted)", field]);
    let output = repository.review("--accept Job/a/migrate@elsewhere", 1, &["change Job/a/migrate", field]);
    assert!(output.contains("no change is named Job/a/migrate@elsewhere"), "{output}");
    repository.write("apps/job.yaml", &job("''"));
    repository.review(
        "--accept Job/a/migrate",
        1,
        &["change Job/a/migrate (accepted)", &field.replace("\"b\"", "\"\"")],
    );
}

#[test]
fn a_value_that_a_later_version_accepts_needs_the_version_of_the_cluster() {
    let service = |name, value| {
        object("v1", "Service", name, &format!("spec: {{ports: [{{port: 80}}], trafficDistribution: {value}}}"))
    };
    let services = service("later", "PreferSameZone") + &service("never", "PreferMoon");
    let repository = Repository::new(&[("shop.yaml", &application("shop", "")), ("apps/a.yaml", &services)]);
    repository.reports(".", &["warning: Service later", "error: Service never"]);
    repository.reports("--kubernetes-version 1.33 .", &["error: Service later", "error: Service never"]);
    repository.reports("apps/a.yaml", &["error: Service later", "error: Service never"]);
}

#[test]
#[ignore = "needs git"]
fn a_guess_about_the_cluster_proves_an_error_only_in_a_changed_object() {
    let schema = r#"{"type": "object", "properties": {"mode": {"type": "string", "enum": ["a"]}}}"#;
    let objects = |mode: &str, port: u16| {
        object("x.io/v1", "G", "g", &format!("mode: {mode}"))
            + &object(
                "v1",
                "Service",
                "web",
                &format!("spec: {{type: NodePort, ports: [{{port: 80, nodePort: {port}}}]}}"),
            )
    };
    let repository = Repository::new(&[
        ("shop.yaml", &application("shop", "")),
        ("apps/a.yaml", &objects("b", 8080)),
        ("catalog/g_v1.json", schema),
    ]);
    repository.reports("--schemas catalog .", &["warning: G g: mode", "warning: Service web"]);
    let trusted = "--schemas catalog --validate=strict --service-node-port-range 30000-32767 .";
    repository.reports(trusted, &["error: G g: mode", "error: Service web"]);
    repository.commit();
    repository.reports("--schemas catalog --base HEAD .", &[]);
    repository.write("apps/a.yaml", &objects("c", 8081));
    repository.reports(
        "--schemas catalog --base HEAD .",
        &["not compared: G/a/g", "error: G g: mode", "error: Service web", "not checked as an update"],
    );
}

#[test]
#[ignore = "needs git"]
fn an_application_set_deletes_what_it_no_longer_generates() {
    let set = |cluster: &str| {
        let template =
            "{metadata: {name: 'shop-{{name}}'}, spec: {source: {path: apps}, destination: {name: '{{name}}'}}}";
        let spec =
            format!("spec: {{generators: [{{list: {{elements: [{{name: {cluster}}}]}}}}], template: {template}}}");
        object("argoproj.io/v1alpha1", "ApplicationSet", "all", &spec)
    };
    let repository = Repository::new(&[("set.yaml", &set("east")), ("apps/claim.yaml", &claim("1Gi"))]);
    repository.commit();
    repository.write("set.yaml", &set("west"));
    let expected = [
        "delete PersistentVolumeClaim/a/data (data loss)",
        "change ApplicationSet/a/all",
        "  spec.generators[0].list.elements[name=east].name: (masked) -> (none)",
        "  spec.generators[0].list.elements[name=west].name: (none) -> (masked)",
        "add PersistentVolumeClaim/a/data",
    ];
    assert!(repository.review("", 0, &expected).contains("data loss in the cluster east"));
}

#[test]
#[ignore = "needs kubectl"]
fn a_deletion_follows_the_rules_of_its_deployer() {
    let marked = |annotation: &str| {
        claim("1Gi").replace("namespace: a}", &format!("namespace: a, annotations: {{{annotation}}}}}"))
    };
    let (deleted, orphaned) =
        ("delete PersistentVolumeClaim/a/data (data loss)", "orphan PersistentVolumeClaim/a/data");
    let prunes = application("shop", "automated: {prune: true}");
    for (deployer, before, expected) in [
        (flux("shop", "apps", PRUNE), claim("1Gi"), deleted),
        (flux("shop", "apps", ""), claim("1Gi"), orphaned),
        (flux("shop", "apps", PRUNE), marked("kustomize.toolkit.fluxcd.io/prune: disabled"), orphaned),
        (prunes.clone(), claim("1Gi"), deleted),
        (prunes, marked("argocd.argoproj.io/sync-options: Prune=false"), orphaned),
        (application("shop", ""), claim("1Gi"), orphaned),
        (application("shop", "automated: {prune: true, enabled: false}"), claim("1Gi"), orphaned),
    ] {
        let repository = Repository::new(&[
            ("cluster/shop.yaml", &deployer),
            ("apps/kustomization.yaml", "resources: [web.yaml, claim.yaml]"),
            ("apps/web.yaml", &web("")),
            ("apps/claim.yaml", &before),
        ]);
        repository.commit();
        repository.write("apps/kustomization.yaml", "resources: [web.yaml]");
        repository.review("--strict --ignore-missing-schemas", i32::from(expected == deleted), &[expected]);
    }
}

#[test]
#[ignore = "needs kubectl"]
fn a_renamed_parent_deletes_the_data_of_its_children() {
    let repository = Repository::new(&[
        ("cluster/all.yaml", &flux("all", "children", PRUNE)),
        ("children/shop.yaml", &flux("shop", "apps", PRUNE)),
        ("apps/claim.yaml", &claim("1Gi")),
    ]);
    repository.commit();
    repository.write("cluster/all.yaml", &flux("everything", "children", PRUNE));
    let expected = [
        "delete Kustomization/a/all",
        "recreate Kustomization/a/shop",
        "recreate PersistentVolumeClaim/a/data (data loss)",
        "add Kustomization/a/everything",
    ];
    assert!(repository.review("", 0, &expected).contains("warning: PersistentVolumeClaim data: data loss"));

    // A build that fails deletes nothing.
    repository.commit();
    repository.write("apps/kustomization.yaml", "resources: [gone.yaml]");
    repository.review("", 1, &["unknown Kustomization/a/shop"]);
}

#[test]
#[ignore = "needs kubectl"]
fn updates_are_checked_in_each_cluster() {
    let repository = Repository::new(&[]);
    let write = |tree: &str, spec: &str, objects: &str| {
        repository.write(&format!("{tree}/.git/HEAD"), "");
        repository.write(&format!("{tree}/base/kustomization.yaml"), "resources: [a.yaml]");
        repository.write(&format!("{tree}/base/a.yaml"), objects);
        for stage in ["east", "west"] {
            let overlay = format!("{{resources: [../base], commonAnnotations: {{stage: {stage}}}}}");
            repository.write(&format!("{tree}/{stage}/kustomization.yaml"), &overlay);
            repository.write(&format!("{tree}/clusters/{stage}/shop.yaml"), &flux("shop", stage, spec));
        }
    };
    write("old", "", &(job("a") + &claim("2Gi")));
    write("new", "", &(job("b") + &claim("3Gi")));
    repository.reports("new --previous old", &["(in new/clusters/east)", "(in new/clusters/west)"]);
    write("new", "  force: true", &(job("b") + &claim("3Gi")));
    repository.reports("new --previous old", &[]);
    write("new", "", &(job("a") + &claim("1Gi")));
    repository.reports("new --previous old", &["can not be less than"; 2]);
    write("new", "  force: true", &(job("a") + &claim("1Gi")));
    repository.reports("new --previous old", &["warning: PersistentVolumeClaim data: data loss"; 2]);

    // Only the rules of 0.5 excuse the errors that the previous files also have.
    ["old", "new"].iter().for_each(|tree| write(tree, "", &config_map("A")));
    repository.reports(
        "new --previous old",
        &["error", "previous version is invalid", "error", "previous version is invalid"],
    );
    repository.reports("new --previous old --semantics 0.5", &[]);
}

#[test]
#[ignore = "needs git"]
fn empty_previous_input_is_a_warning_unless_it_comes_from_git() {
    let repository = Repository::new(&[("empty.yaml", ""), ("old/README.md", ""), ("new/README.md", "")]);
    repository.commit();
    repository.write("new/a.yaml", &claim("1Gi"));
    for previous in ["empty.yaml", "old"] {
        for semantics in ["0.4", "0.5"] {
            repository.reports(&format!("new --previous {previous} --semantics {semantics}"), &["no objects found"]);
        }
    }
    repository.reports("new --base HEAD", &[]);
}

#[test]
#[ignore = "needs kubectl"]
fn a_valid_change_can_still_lose_data() {
    let annotated = |annotation: &str| {
        claim("1Gi").replace("namespace: a}", &format!("namespace: a, annotations: {{{annotation}}}}}"))
    };
    let database = |replicas: u32| {
        let pod = "{metadata: {labels: {a: b}}, spec: {containers: [{name: a, image: a}]}}";
        let claims =
            "[{metadata: {name: d}, spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}]";
        let spec = format!(
            "spec: {{replicas: {replicas}, selector: {{matchLabels: {{a: b}}}}, template: {pod}, volumeClaimTemplates: {claims}, persistentVolumeClaimRetentionPolicy: {{whenScaled: Delete}}}}"
        );
        object("apps/v1", "StatefulSet", "db", &spec)
    };
    for (policy, before, after, expected) in [
        ("syncOptions: [Replace=true]", claim("1Gi"), annotated(FORCED), "Replace=true with Force=true"),
        ("", claim("1Gi"), annotated("argocd.argoproj.io/hook: PreSync"), "it becomes a hook"),
        ("", database(3), database(1), "it is scaled down"),
        ("", database(3), database(3).replace("replicas: 3,", ""), "it is scaled down"),
        (
            "",
            database(3),
            database(3).replace("replicas: 3,", "replicas: 3, ordinals: {start: 3},"),
            "it is scaled down",
        ),
    ] {
        let repository = Repository::new(&[("shop.yaml", &application("shop", policy)), ("apps/a.yaml", &before)]);
        repository.commit();
        repository.write("apps/a.yaml", &after);
        let output = repository.failed_review("--strict --ignore-missing-schemas");
        assert!(output.contains("data loss") && output.contains(expected), "{output}");
    }
}

#[test]
#[ignore = "needs git"]
fn a_sync_replaces_unchanged_objects_too() {
    let forced = |objects: String| objects.replace("metadata: {", &format!("metadata: {{annotations: {{{FORCED}}}, "));
    let changed = ["recreate ConfigMap/a/settings", "  data.a: (masked) -> (masked)"];
    let with_claim = [&changed[..], &["recreate PersistentVolumeClaim/a/data (data loss)"]].concat();
    for (option, expected) in [("", &with_claim[..]), ("ApplyOutOfSyncOnly=true", &changed)] {
        let repository = Repository::new(&[
            ("shop.yaml", &application("shop", &format!("syncOptions: [Replace=true, {option}]"))),
            ("apps/claim.yaml", &forced(claim("1Gi") + &object("v1", "Namespace", "a", ""))),
            ("apps/map.yaml", &forced(settings("a: b"))),
        ]);
        repository.commit();
        repository.review("", 0, &[]);
        repository.write("apps/map.yaml", &forced(settings("a: c")));
        repository.review("", 0, expected);
    }
}

#[test]
#[ignore = "needs git"]
fn a_narrower_cluster_selector_deletes_objects() {
    let set = |labels: &str| {
        let spec = "{project: default, source: {repoURL: git, path: apps}, destination: {name: '{{name}}'}}";
        let template = format!("{{metadata: {{name: '{{{{name}}}}'}}, spec: {spec}}}");
        let generator = format!("{{clusters: {{selector: {{matchLabels: {{{labels}}}}}}}}}");
        object(
            "argoproj.io/v1alpha1",
            "ApplicationSet",
            "all",
            &format!("spec: {{generators: [{generator}], template: {template}}}"),
        )
    };
    let repository = Repository::new(&[("set.yaml", &set("stage: prod, zone: a")), ("apps/claim.yaml", &claim("1Gi"))]);
    repository.commit();
    repository.write("set.yaml", &set("stage: prod"));
    assert!(!repository.reports("--base HEAD .", &["not compared: ApplicationSet"]).contains("data loss"));
    repository.write("set.yaml", &set("stage: production, zone: a"));
    let expected = ["not compared: ApplicationSet", "in each cluster that the selector no longer matches"];
    let output = repository.reports("--base HEAD .", &expected);
    assert!(output.contains("delete PersistentVolumeClaim/a/data (data loss)"), "{output}");
}

#[test]
#[ignore = "needs helm"]
fn a_renamed_chart_is_installed_again() {
    let chart = "chart: {spec: {chart: shop, reconcileStrategy: Revision,
        sourceRef: {kind: GitRepository, name: flux-system}}}";
    for (upgrade, expected) in [
        ("", &["recreate PersistentVolumeClaim/a/data (data loss)"][..]),
        ("chartNameChangeStrategy: InPlaceUpdate", &[]),
    ] {
        let release = release(&format!("{chart}, upgrade: {{{upgrade}}}"));
        let repository = Repository::new(&[CHART, ("shop/templates/a.yaml", &claim("1Gi")), ("web.yaml", &release)]);
        repository.commit();
        repository.write(CHART.0, &CHART.1.replace("shop", "store"));
        repository.review("", 0, expected);
    }
}

#[test]
#[ignore = "needs helm"]
fn an_ignored_archive_does_not_hide_the_edit_of_a_local_dependency() {
    let dependency = "dependencies: [{name: db, version: 1.0.0, repository: 'file://../db'}]";
    let repository = Repository::new(&[
        ("db/Chart.yaml", &CHART.1.replace("shop", "db")),
        ("db/templates/claim.yaml", &claim("1Gi")),
        (CHART.0, &format!("{}{dependency}", CHART.1)),
        ("shop.yaml", &argo("shop", "source: {path: shop}, syncPolicy: {automated: {prune: true}}")),
        (".gitignore", "*.tgz"),
    ]);
    repository.commit();
    for _built_before_and_after_the_edit in 0..2 {
        let packaged = repository.command("helm").args(["package", "db", "-d", "shop/charts"]).output().unwrap();
        assert!(packaged.status.success());
        repository.write("db/templates/claim.yaml", &config_map("a"));
        // The dependency is also a chart of its own, which nothing deploys.
        let deletion = "delete PersistentVolumeClaim/a/data (data loss)";
        repository.review("--strict", 1, &[deletion, deletion, "add ConfigMap/a/a"]);
    }
}

#[test]
#[ignore = "needs helm"]
fn built_dependencies_belong_to_both_revisions() {
    let dependency =
        "dependencies: [{name: db, version: 1.0.0, repository: 'https://charts.example', condition: db.use}]";
    let repository = Repository::new(&[
        ("db/Chart.yaml", &CHART.1.replace("shop", "db")),
        ("db/templates/claim.yaml", &claim("1Gi")),
        (CHART.0, &format!("{}{dependency}", CHART.1)),
        ("shop.yaml", &argo("shop", "source: {path: shop}, syncPolicy: {automated: {prune: true}}")),
        (".gitignore", "*.tgz"),
    ]);
    assert!(repository.command("helm").args(["package", "db", "-d", "shop/charts"]).output().unwrap().status.success());
    std::fs::remove_dir_all(repository.root.path().join("db")).unwrap();
    repository.commit();
    repository.review("--strict", 0, &[]);
    repository.write("shop/values.yaml", "db: {use: false}");
    repository.review("--strict", 1, &["delete PersistentVolumeClaim/a/data (data loss)"]);
    // The archive remains in the work tree, but the deployer will not have it.
    repository.write(CHART.0, CHART.1);
    repository.review("--strict", 1, &["unknown Application/a/shop"]);
}

#[test]
#[ignore = "needs git"]
fn a_submodule_is_compared_at_its_recorded_commit() {
    let repository = Repository::new(&[("shop.yaml", &application("shop", "automated: {prune: true}"))]);
    let submodule = Repository::new(&[("claim.yaml", &claim("1Gi")), ("map.yaml", &config_map("a"))]);
    submodule.commit();
    std::fs::rename(submodule.root.path(), repository.root.path().join("apps")).unwrap();
    repository.commit();
    repository.review("--strict", 0, &[]);
    std::fs::remove_file(repository.root.path().join("apps/claim.yaml")).unwrap();
    repository.review("--strict", 1, &["delete PersistentVolumeClaim/a/data (data loss)"]);

    std::fs::remove_dir_all(repository.root.path().join("apps/.git")).unwrap();
    for file in ["apps/map.yaml", ".git/index"] {
        std::fs::remove_file(repository.root.path().join(file)).unwrap();
    }
    assert!(repository.review("--strict", 1, &["unknown apps"]).contains("not compared: the submodule has changed"));
    repository.review("--strict --accept apps", 0, &["unknown apps (accepted)"]);
    let covered = "--require-coverage --ignore-missing-schemas";
    assert!(
        repository.review(covered, 1, &["unknown apps"]).contains("error: not compared: the submodule has changed")
    );
}

#[test]
#[ignore = "needs git"]
fn a_submodule_must_be_checked_out_at_its_new_commit() {
    let repository = Repository::new(&[("shop.yaml", &application("shop", "automated: {prune: true}"))]);
    let submodule = Repository::new(&[("claim.yaml", &claim("1Gi")), ("map.yaml", &config_map("a"))]);
    submodule.commit();
    std::fs::rename(submodule.root.path(), repository.root.path().join("apps")).unwrap();
    repository.commit();
    repository.git(&["-C apps rm -q claim.yaml", "-C apps commit -q -m a", "add apps", "-C apps checkout -q HEAD~"]);
    assert!(repository.review("--strict", 1, &["unknown apps"]).contains("its new one is not checked out"));
}

#[test]
fn a_previous_directory_is_no_part_of_the_current_files() {
    let repository = Repository::new(&[("base/a.yaml", &claim("2Gi")), ("a.yaml", &claim("1Gi"))]);
    repository.reports("--previous base .", &["less than"]);
}

#[test]
#[ignore = "needs git"]
fn an_edited_application_can_delete_its_claim() {
    let shop = |name: &str| {
        let objects = claim("1Gi").replace("name: data", &format!("name: {name}"));
        let claim = object::json::to_string(&object::yaml::parse(objects.as_bytes()).unwrap());
        let component = format!("{{name: db, type: k8s-objects, properties: {{objects: [{claim}]}}}}");
        object("core.oam.dev/v1beta1", "Application", "shop", &format!("spec: {{components: [{component}]}}"))
    };
    let repository = Repository::new(&[("shop.yaml", &shop("data")), ("map.yaml", &config_map("a"))]);
    repository.commit();
    repository.write("shop.yaml", &shop("data").replace("1Gi", "2Gi"));
    repository.reports("--base HEAD .", &[]);
    repository.write("shop.yaml", &shop("orders"));
    repository.reports("--base HEAD .", &["data loss: the update deletes PersistentVolumeClaim/a/data"]);
    std::fs::remove_file(repository.root.path().join("shop.yaml")).unwrap();
    repository.reports("--base HEAD .", &["no longer in the files, together with PersistentVolumeClaim/a/data"]);
}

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
#[ignore = "needs kubectl"]
fn a_failed_build_does_not_quote_a_secret() {
    let secret = |value: &str| object("v1", "Secret", "s", &format!("stringData:\n  pin: {value}"));
    let patch = "patches: [{target: {kind: Secret}, patch: '[{op: add, path: /data, value: {pin: Xy9zq}}]'}]";
    for files in [
        &[("a.yaml", secret("*Xy9zq").as_str())][..],
        &[("a.yaml", &secret("*Xy9zq")), ("kustomization.yaml", "resources: [a.yaml]")],
        &[("a.yaml", &secret("{{Xy9zq}}")), ("kustomization.yaml", "resources: [a.yaml]")],
        &[("kustomization.yaml", "secretGenerator: [{name: s, literals: ['pin:Xy9zq']}]")],
        &[("kustomization.yaml", patch)],
        &[CHART, ("shop/values.yaml", "pin: '*Xy9zq'"), ("shop/templates/a.yaml", &secret("{{ .Values.pin }}"))],
    ] {
        let repository = Repository::new(files);
        for flag in ["--strict", "--inventory"] {
            let output = repository.command(PROGRAM).args(["check", flag, "."]).output().unwrap();
            let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
            assert!(text.contains(": error: ") && !text.contains("Xy9zq"), "{text}");
        }
    }
}

#[test]
#[ignore = "needs kubectl"]
fn findings_and_changes_mask_every_form_of_a_secret() {
    let secret = object("v1", "Secret", "s", "stringData: {password: 'first password'}");
    let repository = Repository::new(&[
        ("shop.yaml", &application("shop", "")),
        ("apps/a.yaml", &(secret.clone() + &settings("a: b"))),
    ]);
    repository.commit();
    let copy = settings("a: Zmlyc3QgcGFzc3dvcmQ=, part: password")
        .replace("namespace: a}", "namespace: a, labels: {b: first password}}");
    repository.write("apps/a.yaml", &(secret + &copy));
    let output = repository.failed_review("-o json");
    assert!(
        output.contains("Invalid value")
            && !output.contains("first password")
            && !output.contains("Zmlyc3Q")
            && !output.contains(r#"\"password"#),
        "{output}"
    );
}

#[test]
#[ignore = "needs kubectl"]
fn a_merge_lacks_the_files_that_git_ignores() {
    let prunes =
        application("shop", "automated: {prune: true}").replace("path: apps", "path: apps, directory: {recurse: true}");
    let deleted = "delete PersistentVolumeClaim/a/data (data loss)";
    for (deployer, listed, expected) in [
        (String::new(), false, &[deleted][..]),
        (prunes, false, &[deleted]),
        (flux("shop", "apps", PRUNE), false, &[deleted]),
        (flux("shop", "apps", PRUNE), true, &[deleted, "unknown Kustomization/a/shop"]),
    ] {
        let repository = Repository::new(&[
            ("cluster/shop.yaml", &deployer),
            ("apps/map.yaml", &config_map("a")),
            ("apps/claim.yaml", &claim("1Gi")),
            (".gitignore", "local/"),
        ]);
        let list = |file: &str| {
            if listed {
                repository.write("apps/kustomization.yaml", &format!("resources: [map.yaml, {file}]"));
            }
        };
        list("claim.yaml");
        repository.commit();
        repository.write("apps/local/claim.yaml", &claim("1Gi"));
        repository.review("", 0, &[]);
        std::fs::remove_file(repository.root.path().join("apps/claim.yaml")).unwrap();
        list("local/claim.yaml");
        repository.review("", 0, expected);
    }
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
fn a_linked_work_tree_has_the_remotes_of_its_repository() {
    let shop = argo("shop", "source: {repoURL: 'https://git.example/other.git', path: apps}");
    let repository = Repository::new(&[("shop.yaml", &shop), ("apps/a.yaml", &config_map("a"))]);
    repository.commit();
    for args in ["remote add origin https://git.example/fleet.git", "worktree add -q --detach linked"] {
        assert!(repository.command("git").args(args.split(' ')).status().unwrap().success());
    }
    let mut check = repository.command(PROGRAM);
    let output =
        check.current_dir(repository.root.path().join("linked")).args(["check", "--base", "HEAD", "."]).output();
    let output = output.unwrap();
    let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
    assert!(text.contains("no Git remote of this checkout has the name") && text.contains("no changes"), "{text}");
}

#[test]
#[ignore = "needs git"]
fn a_change_cannot_exclude_the_file_that_it_deletes() {
    let repository = Repository::new(&[("apps/a.yaml", &config_map("a")), ("apps/claim.yaml", &claim("1Gi"))]);
    repository.commit();
    repository.write(".stanchion-check.yaml", "exclude: [claim.yaml]");
    repository.review("--strict", 0, &[]);
    std::fs::remove_file(repository.root.path().join("apps/claim.yaml")).unwrap();
    assert!(repository.failed_review("--strict").contains("the new value of `exclude`"));
    repository.review("--strict --accept .stanchion-check.yaml", 0, &["unknown .stanchion-check.yaml (accepted)"]);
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

#[test]
#[ignore = "needs git"]
fn a_file_cannot_move_ahead_of_the_setting_that_finds_it() {
    let shop = application("shop", "automated: {prune: true}");
    let repository = Repository::new(&[("shop.yaml", &shop), ("apps/a.yaml", &(claim("1Gi") + &web("")))]);
    repository.commit();
    repository.write("shop.yaml", &shop.replace("path: apps", "path: apps, directory: {recurse: true}"));
    repository.write("apps/a.yaml", &web(""));
    repository.write("apps/storage/a.yaml", &claim("1Gi"));
    assert!(repository.failed_review("--strict").contains("recreate PersistentVolumeClaim/a/data (data loss)"));
}

#[test]
#[ignore = "needs git"]
fn a_named_link_has_its_own_target_in_each_revision() {
    let map = config_map("a");
    let repository = Repository::new(&[("v1/a.yaml", &map), ("v1/b.yaml", &claim("1Gi")), ("v2/a.yaml", &map)]);
    let link = repository.root.path().join("live");
    std::os::unix::fs::symlink("v1", &link).unwrap();
    repository.commit();
    std::fs::remove_file(&link).unwrap();
    std::os::unix::fs::symlink("v2", &link).unwrap();
    repository.expect("--strict --base HEAD live", 1, &["data loss", "1 to delete", "PersistentVolumeClaim/a/data"]);
}

#[test]
#[ignore = "needs git"]
fn a_checked_path_cannot_be_renamed_or_removed_unnoticed() {
    let files =
        [("apps/a/a.yaml", &*config_map("a")), ("apps/b/b.yaml", &config_map("b")), ("apps/db/a.yaml", &claim("1Gi"))];
    let repository = Repository::new(&files);
    repository.commit();
    std::fs::rename(repository.root.path().join("apps/db"), repository.root.path().join("store")).unwrap();
    let accepted = "--accept apps/db --accept PersistentVolumeClaim/a/data store";
    for (arguments, code) in
        [("store", 1), ("apps/a apps/b", 1), ("apps/a", 0), ("--accept apps/db store", 1), (accepted, 0)]
    {
        let mut check = repository.command(PROGRAM);
        let output = check.args(["check", "--strict", "--base", "HEAD"]).args(arguments.split(' ')).output().unwrap();
        assert_eq!(output.status.code(), Some(code), "{arguments}: {output:?}");
    }
}

#[test]
#[ignore = "needs kubectl"]
fn a_branch_is_behind_only_if_both_sides_change_an_input() {
    let [map, other] = [config_map("a"), config_map("b")];
    let edit = ("apps/a.yaml", &*(map.clone() + "data: {a: b}"));
    for (later, own, arguments, is_behind) in [
        (("apps/b.yaml", &*other), edit, "clusters", true),
        (("apps/b.yaml", &other), edit, "apps", true),
        (("base/a.yaml", &config_map("c")), edit, "clusters", true),
        ((".sourceignore", "a.yaml"), edit, "clusters", true),
        (("apps/b.yaml", &other), ("README.md", ""), ".", false),
        (("apps/README.md", ""), edit, ".", false),
        (("other.yaml", &other), edit, "apps", false),
        (("terraform/main.tf", ""), edit, ".", false),
        (("terraform/main.tf", ""), edit, "--accept later .", false),
        (("vendor/b.yaml", &other), edit, "--exclude vendor .", false),
    ] {
        let repository = Repository::new(&[
            ("clusters/a.yaml", &format!("{}---\n{}", flux("apps", "apps", PRUNE), flux("web", "overlay", PRUNE))),
            ("apps/a.yaml", &map),
            ("overlay/kustomization.yaml", "resources: [../base/a.yaml]"),
            ("base/a.yaml", &config_map("web")),
        ]);
        repository.commit();
        repository.write(later.0, later.1);
        repository.commit();
        for line in ["branch later", "checkout -q --detach HEAD~"] {
            assert!(repository.command("git").args(line.split(' ')).status().unwrap().success());
        }
        repository.write(own.0, own.1);
        let output = repository.command(PROGRAM).args(["check", "--base", "later"]).args(arguments.split(' ')).output();
        let text = String::from_utf8(output.unwrap().stdout).unwrap();
        assert_eq!(text.contains("unknown later"), is_behind, "{later:?} {own:?} {arguments}: {text}");
        assert!(!text.contains("no change is named"), "{text}");
    }
}

#[test]
#[ignore = "needs kubectl"]
fn a_branch_is_not_behind_because_of_an_unrelated_root() {
    let list = "resources: [a.yaml]";
    let repository = Repository::new(&[
        ("own/kustomization.yaml", list),
        ("own/a.yaml", &config_map("a")),
        ("other/kustomization.yaml", list),
        ("other/a.yaml", &config_map("b")),
    ]);
    repository.commit();
    repository.write("other/a.yaml", &config_map("c"));
    repository.commit();
    repository.git(&["branch later", "checkout -q --detach HEAD~"]);
    repository.write("own/a.yaml", &config_map("d"));
    repository.expect("--strict --base later own", 0, &["own: ", "delete ConfigMap/a/a", "add ConfigMap/a/d"]);
}

#[test]
#[ignore = "needs git"]
fn the_crd_of_an_unrelated_root_yields_to_the_schemas() {
    let crd = |maximum: u8| {
        format!(
            "{{apiVersion: apiextensions.k8s.io/v1, kind: CustomResourceDefinition, metadata: {{name: gs.x.io}},
  spec: {{group: x.io, scope: Namespaced, names: {{plural: gs, kind: G}}, versions: [{{name: v1, served: true, storage: true,
  schema: {{openAPIV3Schema: {{type: object, properties: {{size: {{type: integer, maximum: {maximum}}}}}}}}}}}]}}}}"
        )
    };
    for (supplied, of_test, code) in [(3, 9, 1), (9, 3, 0)] {
        let files =
            [("schemas/a.yaml", &*crd(supplied)), ("test/a.yaml", &crd(of_test)), ("own/a.yaml", &config_map("a"))];
        let repository = Repository::new(&files);
        repository.commit();
        repository.write("own/b.yaml", "{apiVersion: x.io/v1, kind: G, metadata: {name: a}, size: 5}");
        let output = repository.command(PROGRAM).args("check --base HEAD --schemas schemas own".split(' ')).output();
        assert_eq!(output.as_ref().unwrap().status.code(), Some(code), "{output:?}");
    }
}

#[test]
#[ignore = "needs git"]
fn a_sparse_checkout_deletes_nothing() {
    let repository = Repository::new(&[("own/a.yaml", &config_map("a")), ("other/a.yaml", &claim("2Gi"))]);
    repository.commit();
    repository.write("other/a.yaml", &claim("1Gi"));
    repository.commit();
    repository.git(&["sparse-checkout set own"]);
    repository.review("--strict", 0, &[]);
    let expected = ["other/a.yaml: warning: not compared", "1 not compared", "unknown other/a.yaml"];
    repository.expect("--strict --base HEAD~ .", 1, &expected);
}

#[test]
#[ignore = "needs helm"]
fn the_values_of_a_review_are_for_the_named_charts() {
    let template = claim("{{ .Values.size }}").replace("}}}", "}} }");
    let repository = Repository::new(&[
        CHART,
        ("shop/prod.yaml", "size: 2Gi"),
        ("db/Chart.yaml", CHART.1),
        ("db/values.yaml", "size: 2Gi"),
        ("db/templates/a.yaml", &template),
    ]);
    repository.commit();
    repository.write("shop/prod.yaml", "size: 1Gi");
    let output =
        repository.command(PROGRAM).args("check --base HEAD --values shop/prod.yaml".split(' ')).arg("shop").output();
    assert_eq!(output.as_ref().unwrap().status.code(), Some(0), "{output:?}");
    let output =
        repository.command(PROGRAM).args("check --base HEAD --values shop/prod.yaml".split(' ')).arg("db").output();
    assert!(String::from_utf8(output.unwrap().stdout).unwrap().contains("less than"));
}

#[test]
#[ignore = "needs git"]
fn a_path_that_the_change_deletes_can_be_named() {
    let repository = Repository::new(&[("web/a.yaml", &config_map("a")), ("db/a.yaml", &claim("1Gi"))]);
    repository.commit();
    std::fs::remove_dir_all(repository.root.path().join("db")).unwrap();
    for path in ["db", "db/a.yaml"] {
        repository.expect(&format!("--strict --base HEAD {path}"), 1, &["data loss", "db: 1 to delete", "delete "]);
    }
    let output = repository.command(PROGRAM).args(["check", "--base", "HEAD", "typo"]).output().unwrap();
    assert_eq!(output.status.code(), Some(2), "{output:?}");
}

#[test]
#[ignore = "needs git"]
fn the_warnings_about_an_accepted_object_are_notes() {
    let repository = Repository::new(&[("a.yaml", &config_map("a"))]);
    repository.commit();
    repository.write("b.yaml", "{apiVersion: v1, kind: Endpoints, metadata: {name: b, namespace: a}}");
    assert!(repository.review("--strict", 1, &["add Endpoints/a/b"]).contains("deprecated"));
    repository.review("--strict --accept Endpoints/a/b", 0, &["add Endpoints/a/b (accepted)"]);
}

#[test]
fn a_second_cluster_does_not_get_the_previous_objects_of_the_first() {
    let root = |name: &str| argo("shop", &format!("source: {{repoURL: git, path: apps/{name}}}, {LOCAL}"));
    let repository = Repository::new(&[
        ("old/clusters/prod/a.yaml", &root("prod")),
        ("old/apps/prod/a.yaml", &claim("2Gi")),
        ("new/clusters/prod/a.yaml", &root("prod")),
        ("new/apps/prod/a.yaml", &claim("1Gi")),
        ("new/clusters/dev/a.yaml", &root("dev")),
        ("new/apps/dev/a.yaml", &claim("2Gi")),
    ]);
    let output = repository.command(PROGRAM).args(["check", "--previous", "old", "new"]).output().unwrap();
    let text = String::from_utf8(output.stdout).unwrap();
    assert!(text.lines().any(|line| line.starts_with("new/apps/prod/a.yaml") && line.contains("less than")), "{text}");
}
