//! The files, options and definitions from which deployers build their objects.

use super::*;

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
#[ignore = "needs kubectl"]
fn the_settings_that_select_the_files_of_a_source_are_compared() {
    let source = |spec: &str| {
        format!(
            "apiVersion: source.toolkit.fluxcd.io/v1\nkind: GitRepository\nmetadata: {{name: flux-system, namespace: shop}}\nspec: {{{spec}}}"
        )
    };
    let included = "include: [{repository: {name: db}, toPath: apps/db}]";
    for (old, new, part, is_expected) in [
        ("", "sparseCheckout: [apps/web]", "data loss", true),
        ("", "sparseCheckout: [apps]", "data loss", false),
        ("", "sparseCheckout: [other]", "needs this directory, but spec.sparseCheckout", true),
        ("", "sparseCheckout: [apps/web]", "needs this directory", false),
        (included, "", "not compared", true),
        (included, &format!("{included}, interval: 1m"), "not compared", false),
    ] {
        let old = source(old);
        let files =
            [("flux.yaml", FLUX), ("source.yaml", &old), ("apps/a.yaml", CLAIM), ("apps/web/a.yaml", CONFIG_MAP)];
        expect(&review(&files, &[("source.yaml", &source(new))]), part, is_expected);
    }
}

#[test]
fn the_objects_that_an_application_renders_are_reviewed() {
    let application = "apiVersion: core.oam.dev/v1beta1
kind: Application
metadata: {name: shop}
spec:
  components:
  - name: web
    type: webservice
    properties: {image: web}
    traits:
    - type: storage
      properties:
        pvc: [{name: data, mountPath: /d, storageClassName: fast}]
        secret: [{name: login, mountPath: /s, stringData: {password: swordfish}}]
  policies: [{name: t, type: topology, properties: {clusters: [local, us]}}]
";
    for (old, new, part, is_expected) in [
        ("swordfish", "barracuda", "barracuda", false),
        ("[local, us]", "[local]", "not compared", true),
        ("fast", "slow", "spec is immutable", true),
        ("image: web", "image: 'web:2'", r#""severity":"warning""#, false),
    ] {
        expect(&review(&[("a.yaml", application)], &[("a.yaml", &application.replace(old, new))]), part, is_expected);
    }
}

#[test]
fn a_changed_definition_changes_its_applications() {
    let definition = r#"apiVersion: core.oam.dev/v1beta1
kind: ComponentDefinition
metadata: {name: volume, namespace: vela-system}
spec:
  workload: {type: autodetects.core.oam.dev}
  schematic:
    cue:
      template: |
        output: {
          apiVersion: "v1"
          kind: "PersistentVolumeClaim"
          metadata: name: "data"
          spec: {accessModes: ["ReadWriteOnce"], resources: requests: storage: "1Gi"}
        }
"#;
    let application = "apiVersion: core.oam.dev/v1beta1
kind: Application
metadata: {name: shop}
spec: {components: [{name: db, type: volume}]}
";
    let files = [("definition.yaml", definition), ("shop.yaml", application)];
    for (old, new, is_lost) in [("1Gi", "2Gi", false), ("\"data\"", "\"orders\"", true)] {
        let report = review(&files, &[("definition.yaml", &definition.replace(old, new))]);
        expect(&report, r#""object":"Application/shop""#, true);
        expect(&report, "the update deletes PersistentVolumeClaim", is_lost);
    }
}

#[test]
#[ignore = "needs kubectl"]
fn directory_options_apply_even_beside_a_kustomization() {
    let files =
        [("shop.yaml", APPLICATION), ("apps/db.yaml", CLAIM), ("apps/kustomization.yaml", "resources: [db.yaml]")];
    for (options, is_lost) in
        [("exclude: 'd*.{yaml,yml}'", true), ("include: 'd*.{yaml,yml}'", false), ("recurse: false", false)]
    {
        let application = with_options(&format!("directory: {{{options}}}"));
        expect(&review(&files, &[("shop.yaml", &application)]), "data loss", is_lost);
    }
}

#[test]
#[ignore = "needs kubectl"]
fn the_kustomize_options_of_argo_cd_apply() {
    let files =
        [("shop.yaml", APPLICATION), ("apps/a.yaml", DEPLOYMENT), ("apps/kustomization.yaml", "resources: [a.yaml]")];
    for (options, switch) in
        [("commonLabels: {a: b}", "labelWithoutSelector"), ("components: [../none]", "ignoreMissingComponents")]
    {
        for is_enabled in [false, true] {
            let application = with_options(&format!("kustomize: {{{options}, {switch}: {is_enabled}}}"));
            expect(&review(&files, &[("shop.yaml", &application)]), r#""severity":"error""#, !is_enabled);
        }
    }
}

#[test]
#[ignore = "needs helm"]
fn the_source_of_flux_has_no_links() {
    let (lost, fails) = ("data loss", "Flux leaves symbolic links out");
    let plain = [("flux.yaml", FLUX), ("apps/a.yaml", CLAIM), ("apps/b.yaml", CONFIG_MAP)];
    let layered = [
        ("flux.yaml", FLUX),
        ("apps/kustomization.yaml", "resources: [../base]"),
        ("base/kustomization.yaml", "resources: [a.yaml]"),
        ("base/a.yaml", CLAIM),
    ];
    let with_values = RELEASE.replace("chart: chart,", "chart: chart, valuesFiles: [values.yaml],");
    let chart = [
        ("release.yaml", &*with_values),
        ("values.yaml", "a: b"),
        (
            CHART.0,
            "{apiVersion: v2, name: a, version: 1.0.0, dependencies: [{name: shop, version: 1.0.0, repository: 'file://../lib'}]}",
        ),
        ("lib/Chart.yaml", CHART.1),
        (TEMPLATE, CLAIM),
    ];
    let cases: [(&Files, _, _); 9] = [
        (&plain, "apps/a.yaml", lost),
        (&plain, "apps", fails),
        (&layered, "base", fails),
        (&layered, "base/a.yaml", fails),
        (&layered, "base/kustomization.yaml", fails),
        (&chart, TEMPLATE, lost),
        (&chart, "chart", fails),
        (&chart, "lib", fails),
        (&chart, "values.yaml", "valuesFiles"),
    ];
    for (files, link, part) in cases {
        let [old, new] = [(); 2].map(|()| repository(files));
        std::fs::rename(new.path().join(link), new.path().join("moved")).unwrap();
        std::os::unix::fs::symlink(new.path().join("moved"), new.path().join(link)).unwrap();
        expect(&format!("{link}: {}", compare(old.path(), new.path())), part, true);
    }
}

#[test]
#[ignore = "needs kubectl"]
fn flux_clones_submodules_only_on_request() {
    for recurses in [false, true] {
        let source = format!(
            "apiVersion: source.toolkit.fluxcd.io/v1\nkind: GitRepository\nmetadata: {{name: flux-system, namespace: shop}}\nspec: {{recurseSubmodules: {recurses}}}"
        );
        let files =
            [("flux.yaml", FLUX), ("source.yaml", &source), ("apps/a.yaml", CONFIG_MAP), ("apps/db/a.yaml", CLAIM)];
        expect(&review(&files, &[(".gitmodules", "[submodule \"db\"]\n\tpath = apps/db\n")]), "data loss", !recurses);
    }
}

#[test]
fn argo_cd_applies_a_linked_file() {
    let files = [("shop.yaml", APPLICATION), ("apps/a.yaml", CONFIG_MAP), ("shared/claim.yaml", CLAIM)];
    let old = repository(&files);
    std::os::unix::fs::symlink("../shared/claim.yaml", old.path().join("apps/claim.yaml")).unwrap();
    expect(&compare(old.path(), repository(&files).path()), "data loss in the cluster prod", true);
}

#[test]
#[ignore = "needs kubectl"]
fn the_images_of_an_application_replace_those_of_its_kustomization() {
    let kustomization = "resources: [a.yaml]\nimages: [{name: web, newName: other}]";
    let files = [("shop.yaml", APPLICATION), ("apps/a.yaml", JOB), ("apps/kustomization.yaml", kustomization)];
    for (image, expected) in
        [("web:2", "web:2"), ("web=host:5000/new", "host:5000/new:1"), ("web@sha256:ab", "web@sha256:ab")]
    {
        let report = review(&files, &[("shop.yaml", &with_options(&format!("kustomize: {{images: ['{image}']}}")))]);
        expect(&report, &format!(r#""new":"\"{expected}\"","old":"\"other:1\"""#), true);
        assert_eq!(severities(&report, "field is immutable"), ["error"]);
    }
}

#[test]
#[ignore = "needs kubectl"]
fn outside_a_review_the_images_of_argo_cd_need_the_new_semantics() {
    let application = with_options("kustomize: {images: ['web:2']}");
    let root = repository(&[
        ("shop.yaml", &application),
        ("apps/a.yaml", JOB),
        ("apps/kustomization.yaml", "resources: [a.yaml]"),
    ]);
    for (semantics, image) in [(Default::default(), "web:1"), (runtime::internal::Semantics::V0_5, "web:2")] {
        let inventory = read_repository(&Sources { reviews: false, semantics, ..sources(root.path()) });
        let job = inventory.input.manifests.iter().find(|manifest| manifest.kind() == "Job").unwrap();
        expect(&object::json::to_string(&job.value), image, true);
    }
}

#[test]
fn a_dangling_link_fails_only_if_it_is_deployed() {
    for (link, is_deployed) in [("apps/link.yaml", true), ("link.yaml", false)] {
        let [old, new] = [(); 2].map(|()| repository(&[("shop.yaml", APPLICATION), ("apps/a.yaml", CLAIM)]));
        std::os::unix::fs::symlink("absent", new.path().join(link)).unwrap();
        let report = compare(old.path(), &new.path().join("apps/.."));
        let expected = if is_deployed { "error" } else { "warning" };
        assert_eq!(severities(&report, "No such file"), [expected], "{report}");
    }
}

#[test]
#[ignore = "needs helm"]
fn only_a_blank_default_that_a_template_reads_is_a_doubt() {
    for (expression, expected) in
        [(".Values.app.path", "error"), ("(.Values.app).path", "warning"), ("(get .Values `app`).path", "warning")]
    {
        let template = APPLICATION.replace("apps", &format!("'{{{{ {expression} }}}}'"));
        let values = ("chart/values.yaml", "app: {path: apps, password: ''}");
        let files = [CHART, values, (TEMPLATE, &template), ("apps/a.yaml", CONFIG_MAP)];
        let report = review(&files, &[("apps/a.yaml", &CONFIG_MAP.replace("settings", "Settings"))]);
        assert_eq!(severities(&report, "Invalid value"), [expected], "{report}");
    }
}

#[test]
#[ignore = "needs helm"]
fn a_review_includes_the_objects_that_depend_on_an_unknown_api() {
    let template = format!(
        "{{{{ if and .Values.db (.Capabilities.APIVersions.Has `db.example.com/v1`) }}}}\n{CLAIM}{{{{ end }}}}"
    );
    let files = [("release.yaml", RELEASE), CHART, (TEMPLATE, &template), ("chart/values.yaml", "db: true")];
    expect(&review(&files, &[("chart/values.yaml", "db: false")]), "data loss", true);
    expect(&review(&files, &[("chart/values.yaml", "db: yes")]), "data loss", false);
    expect(&review(&[&files[..], &[(TEMPLATE, CLAIM)]].concat(), &files), "data loss", true);
    let invalid = review(&files, &[(TEMPLATE, &template.replace("Once", "Twice"))]);
    assert_eq!(severities(&invalid, "Unsupported value"), ["warning"], "{invalid}");
}

#[test]
#[ignore = "needs kubectl"]
fn a_default_is_known_only_if_all_sources_of_variables_are() {
    let claim = CLAIM.replace("name: data", "name: '${NAME:=data}'");
    for (source, is_lost) in [(CONFIG_MAP, true), (VARIABLES, false)] {
        let files = [("flux.yaml", FLUX), ("vars.yaml", source), ("apps/a.yaml", &claim)];
        expect(&review(&files, &[("apps/a.yaml", CLAIM)]), "data loss", is_lost);
        expect(&review(&files, &[]), "data loss", false);
    }
}

#[test]
#[ignore = "needs kubectl"]
fn only_a_configured_argo_cd_renders_the_charts_of_a_kustomization() {
    let plain = CONFIG_MAP.replace("settings", "argocd-cm");
    let enabled = format!("{plain}data: {{kustomize.buildOptions: --enable-helm}}");
    let inflating = "resources: [a.yaml]\nhelmCharts: [{name: db, repo: 'https://charts.example'}]";
    for (deployer, settings, expected) in
        [(FLUX, &enabled, &["error"][..]), (APPLICATION, &plain, &["warning"]), (APPLICATION, &enabled, &[])]
    {
        let report =
            review(&[("shop.yaml", deployer), ("apps/a.yaml", settings)], &[("apps/kustomization.yaml", inflating)]);
        assert_eq!(severities(&report, "--enable-helm"), expected, "{report}");
    }
}

#[test]
#[ignore = "needs helm"]
fn a_malformed_file_of_settings_fails_the_build() {
    let application = APPLICATION.replace("path: apps", "path: chart");
    let files = [("shop.yaml", &*application), CHART, (TEMPLATE, CLAIM)];
    for file in ["chart/.argocd-source.yaml", "chart/requirements.yaml"] {
        expect(&review(&files, &[(file, "a: [")]), r#""severity":"error""#, true);
        expect(&review(&files, &[(file, "# empty")]), r#""severity":"error""#, false);
    }
}

#[test]
#[ignore = "needs kubectl"]
fn only_the_source_of_a_replacement_affects_unknown_objects() {
    let rule = "{source: {kind: ConfigMap, name: settings, fieldPath: data.a}, targets: [{select: {kind: Other}}]}";
    let marked = "settings, annotations: {config.kubernetes.io/local-config: 'true'}";
    let source = format!("{}data: {{a: one}}\n---\n{CLAIM}", CONFIG_MAP.replace("settings", marked));
    for entry in [rule, "{path: rule.yaml}"] {
        let kustomization = format!("resources: [job.yaml, a.yaml, https://git.example/a]\nreplacements: [{entry}]");
        let files = [
            ("shop.yaml", APPLICATION),
            ("apps/kustomization.yaml", &kustomization),
            ("apps/rule.yaml", rule),
            ("apps/job.yaml", JOB),
            ("apps/a.yaml", &source),
        ];
        expect(&review(&files, &[("apps/job.yaml", &JOB.replace("web:1", "web:2"))]), "not compared", false);
        expect(&review(&files, &[("apps/a.yaml", &source.replace("one", "two"))]), "not compared", true);
    }
}

#[test]
#[ignore = "needs kubectl"]
fn argo_cd_expands_its_variables_in_common_labels() {
    let objects = [("apps/kustomization.yaml", "resources: [a.yaml]"), ("apps/a.yaml", DEPLOYMENT)];
    for (value, is_changed) in
        [("$ARGOCD_APP_NAME", true), ("${ARGOCD_APP_NAME}", true), ("$ARGOCD_APP_NAMESPACE", false)]
    {
        let application = with_options(&format!("kustomize: {{commonLabels: {{of: 'x-{value}'}}}}"));
        let files = [&objects[..], &[("shop.yaml", &application)]].concat();
        let report = review(&files, &[("shop.yaml", &application.replace("name: shop", "name: store"))]);
        expect(&report, "immutable", is_changed);
        expect(&report, "a valid label must", false);
    }
    for (variable, is_invalid) in [("REVISION_SHORT", false), ("SOURCE_REPO_URL", true)] {
        let application = with_options(&format!("kustomize: {{commonLabels: {{of: $ARGOCD_APP_{variable}}}}}"));
        let application = application.replace("repoURL: git", "repoURL: 'https://git.example/fleet'");
        let report = review(&[], &[&objects[..], &[("shop.yaml", &application)]].concat());
        expect(&report, r#""severity":"error""#, is_invalid);
    }
}

#[test]
#[ignore = "needs kubectl"]
fn a_directory_can_have_only_one_kustomization_file() {
    for deployer in [FLUX, APPLICATION] {
        let files =
            [("shop.yaml", deployer), ("apps/a.yaml", CONFIG_MAP), ("apps/kustomization.yaml", "resources: [a.yaml]")];
        let report = review(&files, &[("apps/kustomization.yml", "resources: [a.yaml]")]);
        assert_eq!(severities(&report, "several kustomization files"), ["error"], "{report}");
    }
}

#[test]
#[ignore = "needs kubectl"]
fn the_first_build_that_leaves_its_directory_is_a_warning() {
    const LIST: &str = "apps/kustomization.yaml";
    let files = [
        ("shop.yaml", APPLICATION),
        ("apps/a.yaml", CONFIG_MAP),
        ("common/b.yaml", CLAIM),
        (LIST, "resources: [a.yaml]"),
    ];
    let new = repository(&[&files[..], &[(LIST, "resources: [a.yaml, b.yaml]")]].concat());
    std::os::unix::fs::symlink("../common/b.yaml", new.path().join("apps/b.yaml")).unwrap();
    for (old, expected) in [(repository(&files).path(), "warning"), (new.path(), "note")] {
        let report = compare(old, new.path());
        assert_eq!(severities(&report, "LoadRestrictionsNone"), [expected], "{report}");
    }
}

#[test]
#[ignore = "needs kubectl"]
fn a_root_that_fails_to_build_in_another_copy_deletes_nothing() {
    let files = [("db/kustomization.yaml", "resources: [a.yaml]"), ("db/a.yaml", CLAIM)];
    let broken = ("db/kustomization.yaml", "resources: [a.yaml, absent.yaml]");
    let report = review(&files, &[broken]);
    expect(&report, "not compared", true);
    expect(&report, "data loss", false);

    let other = [("web/kustomization.yaml", "resources: [absent.yaml]")];
    expect(&compare(repository(&files).path(), repository(&other).path()), "data loss", true);
}

#[test]
#[ignore = "needs kubectl"]
fn an_absolute_path_fails_where_it_fails_for_kustomize_or_the_deployer() {
    for (deployer, entry, expected) in [
        ("", "apps/base", &["error"][..]),
        ("", "apps/base/a.yaml", &[]),
        (FLUX, "apps/base/a.yaml", &["error"]),
        (APPLICATION, "apps/base/a.yaml", &["error"]),
    ] {
        let files = [
            ("deployer.yaml", deployer),
            ("apps/kustomization.yaml", "resources: [base]"),
            ("apps/base/kustomization.yaml", "resources: [a.yaml]"),
            ("apps/base/a.yaml", CONFIG_MAP),
        ];
        let (old, new) = (repository(&files), repository(&files));
        let kustomization = format!("resources: [{}]", new.path().join(entry).display());
        std::fs::write(new.path().join("apps/kustomization.yaml"), kustomization).unwrap();
        assert_eq!(severities(&compare(old.path(), new.path()), "relative"), expected, "{deployer} {entry}");
    }
}

#[test]
#[ignore = "needs kubectl"]
fn the_error_about_a_numeric_key_names_its_file() {
    for kind in ["ConfigMap", "Secret"] {
        let object =
            format!("{{apiVersion: v1, kind: {kind}, metadata: {{name: ports}}, data: {{9000: aHVudGVyMg==}}}}");
        let files = [("kustomization.yaml", "resources: [ports.yaml]"), ("ports.yaml", CONFIG_MAP)];
        let report = review(&files, &[("ports.yaml", &object)]);
        assert_eq!(
            severities(&report, "a key in ports.yaml is a number or a Boolean; quote it"),
            ["error"],
            "{report}"
        );
        expect(&report, "aHVudGVyMg", false);
    }
}

#[test]
#[ignore = "needs kubectl"]
fn a_repeated_key_of_a_kustomization_is_reported() {
    let [old, new] = ["", "patches: []\npatches: []"].map(|more| {
        repository(&[("kustomization.yaml", &format!("resources: [a.yaml]\n{more}")), ("a.yaml", CONFIG_MAP)])
    });
    for (previous, expected) in [(&old, "warning"), (&new, "note")] {
        assert_eq!(severities(&compare(previous.path(), new.path()), "only its last value counts"), [expected]);
    }
}
