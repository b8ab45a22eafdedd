//! `stanchion check --base`, and `--previous` for several clusters.

use super::deployments::{argo, object, settings};
use super::proofs::web;
use super::{PROGRAM, Repository, config_map, flux};

const PRUNE: &str = "  prune: true\n";

impl Repository {
    /// Commits all files.
    pub(super) fn commit(&self) {
        for args in ["init -q", "add -A", "-c user.name=a -c user.email=a@example.com commit -q --allow-empty -m a"] {
            let mut git = self.command("git");
            git.envs([("GIT_CONFIG_GLOBAL", "/dev/null"), ("GIT_CONFIG_NOSYSTEM", "1")]);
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
    argo(name, &format!("source: {{path: apps}}, syncPolicy: {{{policy}}}"))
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
    let gone = argo("gone", "source: {path: apps/gone}");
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
        &["error: G g: mode", "error: Service web", "not checked as an update"],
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
        "  spec.generators[0].list.elements[name=east].name: \"east\" -> (none)",
        "  spec.generators[0].list.elements[name=west].name: (none) -> \"west\"",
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

    // Only the rules of 0.5 excuse what the previous files have too.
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
        ("syncOptions: [Replace=true, Force=true]", claim("1Gi"), annotated("a: b"), "Replace=true with Force=true"),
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
#[ignore = "needs kubectl"]
fn a_change_of_what_could_not_be_built_is_a_warning() {
    let release = |rest: &str| {
        let chart = "chart: {spec: {chart: db, version: 1.0.0, sourceRef: {kind: HelmRepository, name: charts}}}";
        object("helm.toolkit.fluxcd.io/v2", "HelmRelease", "db", &format!("spec: {{interval: 1h, {chart}, {rest}}}"))
    };
    let remote = "resources: [a.yaml, 'https://git.example/db//deploy?ref=v1']";
    for (file, before, after) in [
        ("apps/kustomization.yaml", remote.to_owned(), "resources: [a.yaml]".to_owned()),
        ("apps/a.yaml", release("releaseName: one"), release("releaseName: two")),
        ("apps/a.yaml", release("values: {persistence: true}"), release("values: {persistence: false}")),
        ("apps/a.yaml", release(""), release("").replace("chart: db", "chart: other")),
    ] {
        let repository = Repository::new(&[
            ("cluster/shop.yaml", &flux("shop", "apps", PRUNE)),
            ("apps/kustomization.yaml", "resources: [a.yaml]"),
            ("apps/a.yaml", &settings("a: b")),
        ]);
        repository.write(file, &before);
        repository.commit();
        repository.write(file, &after);
        let output = repository.failed_review("--strict --ignore-missing-schemas");
        assert!(output.contains("warning: ") && output.contains("may hold data"), "{output}");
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
