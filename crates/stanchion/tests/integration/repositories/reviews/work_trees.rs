//! The files and the paths that a review takes from Git and from the work tree.

use super::*;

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
#[ignore = "needs git"]
fn the_order_of_the_paths_does_not_select_the_repository() {
    let repository = Repository::new(&[("shop/claim.yaml", &claim("1Gi")), ("shop/a.yaml", &config_map("a"))]);
    let [submodule, other] = ["b", "c"].map(|name| Repository::new(&[("a.yaml", &config_map(name))]));
    [&submodule, &other].iter().for_each(|it| it.commit());
    std::fs::rename(submodule.root.path(), repository.root.path().join("apis")).unwrap();
    repository.commit();
    let other = other.root.path().display();
    repository.reports(&format!("--base HEAD {other} shop"), &["this path is outside the work tree"]);
    repository.reports(&format!("--base HEAD --accept {other} {other} shop"), &[]);

    repository.write("apis/a.yaml", &config_map("d"));
    repository.git(&["-C apis commit -q -a -m a", "add apis"]);
    assert!(repository.reports("--base HEAD apis", &[]).contains("delete ConfigMap/a/b"));
    std::fs::remove_file(repository.root.path().join("shop/claim.yaml")).unwrap();
    for paths in ["apis shop", "shop apis", "apis .", &format!("--accept {other} {other} .")] {
        repository.reports(&format!("--base HEAD {paths}"), &["data loss"]);
    }
}

#[test]
#[ignore = "needs git"]
fn the_variables_of_a_hook_do_not_select_the_work_tree() {
    let shop = application("shop", "automated: {prune: true}");
    let repository = Repository::new(&[("shop.yaml", &shop), ("apps/a.yaml", &claim("2Gi"))]);
    repository.commit();
    repository.write("apps/a.yaml", &claim("1Gi"));
    let mut check = repository.command(PROGRAM);
    check.env("GIT_DIR", repository.root.path().join(".git")).env("GIT_INDEX_FILE", ".git/index");
    let text = String::from_utf8(check.args(["check", "--base", "HEAD", "apps"]).output().unwrap().stdout).unwrap();
    assert!(text.contains("less than") && text.contains("in-cluster: 1 to change\n"), "{text}");
}

#[test]
#[ignore = "needs git"]
fn a_crd_is_compared_even_if_it_is_among_the_schemas_or_excluded() {
    let crd = "{apiVersion: apiextensions.k8s.io/v1, kind: CustomResourceDefinition, metadata: {name: gs.x.io},
  spec: {group: x.io, scope: Namespaced, names: {plural: gs, kind: G}, versions: [{name: v1, served: true, storage: true,
  schema: {openAPIV3Schema: {type: object, properties: {size: {type: integer}}}}}]}}";
    let shop = application("shop", "");
    for (beside, flag, expected) in [
        (&shop, "--schemas apps", "error: CustomResourceDefinition gs.x.io"),
        (&shop, "--schemas apps/a.yaml", "error: CustomResourceDefinition gs.x.io"),
        (&shop, "--exclude apps", "data loss"),
        (&config_map("a"), "--schemas apps", "data loss"),
        (&config_map("a"), "--skip-kinds CustomResourceDefinition", "data loss"),
    ] {
        let repository = Repository::new(&[("shop.yaml", beside), ("apps/a.yaml", crd)]);
        repository.commit();
        repository.write("apps/a.yaml", &crd.replace("size:", "count: {type: integer}, size:"));
        repository.reports(&format!("--base HEAD {flag} ."), &[]);
        repository.write("apps/a.yaml", &crd.replace("size", "count"));
        repository.reports(&format!("--base HEAD {flag} ."), &[expected]);
    }
}

#[test]
#[ignore = "needs git"]
fn an_earlier_commit_of_the_base_is_not_unchanged() {
    let repository = Repository::new(&[("a.yaml", &config_map("a"))]);
    repository.commit();
    repository.write("b.yaml", &claim("1Gi"));
    repository.commit();
    repository.git(&["tag later", "checkout -q --detach HEAD~"]);
    repository.reports("--base later .", &["to review a rollback"]);
    repository.reports("--base later --accept later .", &[]);
}

#[test]
fn a_previous_directory_is_no_part_of_the_current_files() {
    let repository = Repository::new(&[("base/a.yaml", &claim("2Gi")), ("a.yaml", &claim("1Gi"))]);
    repository.reports("--previous base .", &["less than"]);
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
fn each_revision_has_its_own_schemas() {
    let crd = "{apiVersion: apiextensions.k8s.io/v1, kind: CustomResourceDefinition, metadata: {name: gs.x.io},
  spec: {group: x.io, scope: Namespaced, names: {plural: gs, kind: G}, versions: [{name: v1, served: true, storage: true,
  schema: {openAPIV3Schema: {type: object, properties: {size: {type: integer}}}}}]}}";
    let schema = r#"{"properties": {"size": {"type": "integer"}}}"#;
    for (location, file, text) in [
        ("schemas", "schemas/a.yaml", crd),
        ("schemas/a.yaml", "schemas/a.yaml", crd),
        ("schemas", "schemas/g_v1.json", schema),
        ("schemas/{{.ResourceKind}}.json", "schemas/g.json", schema),
    ] {
        let found = if text == crd { &["type changed", "error: G a"][..] } else { &["error: G a"] };
        for (ignored, expected) in [("", found), ("schemas", &[])] {
            let object = "{apiVersion: x.io/v1, kind: G, metadata: {name: a}, size: 5}";
            let repository = Repository::new(&[(file, text), ("own/a.yaml", object), (".gitignore", ignored)]);
            repository.commit();
            repository.write(file, &text.replace("integer", "string"));
            repository.reports(&format!("--base HEAD --schemas {location} ."), expected);
        }
    }
}

const DEFINITION: &str = r#"apiVersion: core.oam.dev/v1beta1
kind: ComponentDefinition
metadata: {name: db, namespace: vela-system}
spec:
  workload: {type: autodetects.core.oam.dev}
  schematic:
    cue:
      template: |
        output: {apiVersion: "v1", kind: "PersistentVolumeClaim", metadata: name: "orders",
          spec: {accessModes: ["ReadWriteOnce"], resources: requests: storage: "1Gi"}}
"#;

#[test]
#[ignore = "needs git"]
fn a_definition_deletes_the_data_of_an_application_in_another_directory() {
    let application = "{apiVersion: core.oam.dev/v1beta1, kind: Application, metadata: {name: shop},
  spec: {components: [{name: db, type: db}]}}";
    let repository = Repository::new(&[("definitions/db.yaml", DEFINITION), ("apps/shop.yaml", application)]);
    repository.commit();
    repository.write("definitions/db.yaml", &DEFINITION.replace("orders", "sales"));
    for arguments in ["definitions", "--schemas definitions .", "--schemas definitions apps"] {
        repository.reports(&format!("--base HEAD {arguments}"), &["Application shop: data loss"]);
    }
}

#[test]
#[ignore = "needs helm"]
fn the_changes_on_every_version_are_listed() {
    let template = format!(
        "{{{{ if semverCompare \">=1.35-0\" .Capabilities.KubeVersion.Version }}}}\n{}\n{{{{ end }}}}",
        config_map("a")
    );
    let chart = ("Chart.yaml", "{apiVersion: v2, name: shop, version: 1.0.0}");
    let repository = Repository::new(&[chart, ("templates/a.yaml", &template), ("templates/b.yaml", &config_map("b"))]);
    repository.commit();
    ["a", "b"].into_iter().for_each(|name| repository.write(&format!("templates/{name}.yaml"), ""));
    repository.write("templates/c.yaml", &config_map("c"));
    let changes = ["delete ConfigMap/a/a", "delete ConfigMap/a/b", "add ConfigMap/a/c"];
    repository.review("--kubernetes-version 1.33,1.36", 0, &changes);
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
fn argo_cd_rejects_a_link_out_of_the_repository() {
    let repository = Repository::new(&[("shop.yaml", &application("shop", "")), ("apps/a.yaml", &config_map("a"))]);
    repository.commit();
    let link = repository.root.path().join("apps/link");
    for (target, is_rejected) in [("/bin/sh", true), ("../../other", true), ("../shop.yaml", false)] {
        std::os::unix::fs::symlink(target, &link).unwrap();
        repository.reports("--base HEAD .", is_rejected.then_some("links out of the repository").as_slice());
        std::fs::remove_file(&link).unwrap();
    }
}
