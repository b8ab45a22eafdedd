//! `stanchion check --base`, and `--previous` for several clusters.

mod uncompared;
mod work_trees;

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
fn a_bound_claim_cannot_lose_its_class_of_attributes() {
    let with = |class: &str| claim("1Gi").replace("spec: {", &format!("spec: {{volumeAttributesClassName: {class}, "));
    let repository = Repository::new(&[("a.yaml", &with("gold"))]);
    repository.commit();
    for (edited, expected) in [(with("silver"), &[][..]), (claim("1Gi"), &["update to nil is forbidden"])] {
        repository.write("a.yaml", &edited);
        repository.reports("--base HEAD --kubernetes-version 1.34 .", expected);
    }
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
        // An Application still tracks its orphans, which is a warning too.
        let fails = expected == deleted || deployer.contains("kind: Application");
        repository.review("--strict --ignore-missing-schemas", i32::from(fails), &[expected]);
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
