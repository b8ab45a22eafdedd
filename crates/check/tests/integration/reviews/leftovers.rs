//! The files that no root is known to deploy, but that something outside the repository may apply.

use super::*;
use check::internal::Chart;

const TOPIC: &str = "{apiVersion: kafka.example/v1, kind: Topic, metadata: {name: orders}, spec: {ensure: present}}";
const UNREACHED: &str = "no root is known to deploy it";

/// Returns the severities of the findings about leftovers, in a repository whose Application deploys another directory.
fn review_leftovers(files: &Files, edits: &Files) -> Vec<String> {
    let deployed = [("argo/shop.yaml", APPLICATION), ("apps/a.yaml", CONFIG_MAP)];
    let report = review(&[&deployed, files].concat(), edits);
    let mut found = severities(&report, UNREACHED);
    found.retain(|severity| severity != "note");
    found.dedup();
    found
}

#[test]
fn a_leftover_gets_the_warnings_about_data() {
    let encrypted = format!("{}sops: {{mac: x}}", CLAIM.replace("data", "'ENC[AES256_GCM,data:one]'"));
    let mounting = JOB.replace(
        "'web:1'}]",
        "'web:1', volumeMounts: [{name: d, mountPath: /d}]}], volumes: [{name: d, persistentVolumeClaim: {claimName: one}}]",
    );
    let mounting = mounting.replace("batch/v1", "argoproj.io/v1alpha1").replace("kind: Job", "kind: Rollout");
    for (old, [from, to], warns) in [
        (TOPIC, [TOPIC, CONFIG_MAP], true),
        (TOPIC, ["present", "absent"], true),
        (TOPIC, ["metadata: {", "metadata: {labels: {a: b}, "], false),
        (&encrypted, ["one", "two"], true),
        (&mounting, ["one", "two"], true),
        (&mounting, ["web:1", "web:2"], false),
    ] {
        let found = review_leftovers(&[("kafka/a.yaml", old)], &[("kafka/a.yaml", &old.replace(from, to))]);
        assert_eq!(found, Vec::from_iter(warns.then_some("warning")), "{old} {to}");
    }
}

#[test]
#[ignore = "needs kubectl"]
fn a_leftover_can_leave_its_kustomization() {
    let file = "kafka/kustomization.yaml";
    let objects = [
        ("kafka/topic.yaml", TOPIC),
        ("kafka/settings.yaml", CONFIG_MAP),
        ("kafka/db/kustomization.yaml", "resources: [claim.yaml]"),
        ("kafka/db/claim.yaml", CLAIM),
    ];
    let listed = [&objects[..], &[(file, "resources: [topic.yaml, settings.yaml, db]")]].concat();
    for (resources, warns) in
        [("settings.yaml, db", true), ("topic.yaml, settings.yaml", true), ("topic.yaml, db", false)]
    {
        for files in [&objects[..], &listed] {
            let found = review_leftovers(files, &[(file, &format!("resources: [{resources}]"))]);
            assert_eq!(found, Vec::from_iter(warns.then_some("warning")), "{resources} {files:?}");
        }
    }
}

#[test]
#[ignore = "needs kubectl"]
fn the_unknown_objects_of_a_leftover_may_hold_data() {
    let file = "kafka/kustomization.yaml";
    let kustomization = "resources: [a.yaml, 'https://git.example/base?ref=one']";
    let files = [(file, kustomization), ("kafka/a.yaml", CONFIG_MAP)];
    let deployed = [("argo/shop.yaml", APPLICATION), ("apps/a.yaml", CONFIG_MAP)];
    let report = review(&[&deployed[..], &files].concat(), &[(file, &kustomization.replace("one", "two"))]);
    assert_eq!(severities(&report, "can delete objects"), ["warning"], "{report}");
    let enabled = [("argo/kafka.yaml", &*APPLICATION.replace("shop", "kafka").replace("apps", "kafka"))];
    let report = review(&[&deployed[..], &files].concat(), &enabled);
    assert_eq!(severities(&report, "not compared"), ["note"], "{report}");
}

#[test]
fn a_crd_among_the_schemas_in_a_checked_directory_may_be_deployed() {
    let saved = format!("{}0\n{WIDGETS}", check::internal::SAVED_HEADER);
    let renamed = WIDGETS.replace("kind: Widget", "kind: Widget, shortNames: [w]");
    for (old, new, is_lost) in [(WIDGETS, "", true), (WIDGETS, &renamed, false), (&saved, "", false)] {
        let roots = [old, new].map(|text| repository(&[("a.yaml", CONFIG_MAP), ("crds/widgets.yaml", text)]));
        let with_schemas = |root: &TempDir| Sources { schemas: vec![root.path().join("crds")], ..sources(root.path()) };
        let report = compare_sources(roots.each_ref().map(with_schemas));
        expect(&report, "deletes its custom resources", is_lost);
        expect(&report, r#""severity":"warning""#, is_lost);
    }
}

#[test]
fn a_namespace_among_the_schemas_may_be_deployed_too() {
    let namespace = |name: &str| format!("{{apiVersion: v1, kind: Namespace, metadata: {{name: {name}}}}}");
    let roots =
        ["shop", "store"].map(|name| repository(&[("a.yaml", CONFIG_MAP), ("platform/a.yaml", &namespace(name))]));
    let with_schemas = |root: &TempDir| Sources { schemas: vec![root.path().join("platform")], ..sources(root.path()) };
    assert_eq!(severities(&compare_sources(roots.each_ref().map(with_schemas)), "data loss"), ["warning"]);
}

fn application(name: &str, path: &str) -> String {
    APPLICATION.replace("name: shop", &format!("name: {name}")).replace("path: apps", &format!("path: {path}"))
}

#[test]
fn a_few_nested_deployers_do_not_make_the_others_leftovers() {
    let (parent, child) = (application("parent", "previews"), application("child", "preview"));
    let nested = [("top/a.yaml", &*parent), ("previews/a.yaml", &child), ("preview/a.yaml", CONFIG_MAP)];
    let [one, two] = [application("one", "apps"), application("two", "more")];
    let apart = [("own/one.yaml", &*one), ("apps/a.yaml", DEPLOYMENT), ("own/two.yaml", &two), ("more/a.yaml", CLAIM)];
    let invalid = DEPLOYMENT.replace("image: web", "image: true");
    for (count, expected) in [(2, "warning"), (4, "error")] {
        let report = review(&[&nested[..], &apart[..count]].concat(), &[("apps/a.yaml", &invalid)]);
        assert_eq!(severities(&report, "cannot unmarshal"), [expected], "{report}");
    }
    let report = review(&[&nested[..], &apart[..2]].concat(), &[apart[2], apart[3], ("apps/a.yaml", &invalid)]);
    assert_eq!(severities(&report, "cannot unmarshal"), ["warning"], "{report}");
    expect(&report, r#""object":"Deployment/default/web""#, false);
    assert_eq!(severities(&report, "one.yaml are not listed"), ["note"], "{report}");
    let sibling = application("sibling", "preview");
    let report = review(&[&nested[..], &apart].concat(), &[("previews/b.yaml", &sibling), ("apps/a.yaml", &invalid)]);
    assert_eq!(severities(&report, "cannot unmarshal"), ["error"], "{report}");
    expect(&report, "data loss", false);
    let edits = [("previews/b.yaml", &*sibling), ("own/1.yaml", &one), ("apps/a.yaml", &invalid)];
    let [old, new] =
        [[&nested[..], &apart].concat(), [&nested[..], &apart[1..], &edits].concat()].map(|it| repository(&it));
    let report = compare(old.path(), new.path());
    assert_eq!(severities(&report, "cannot unmarshal"), ["error"], "{report}");
    expect(&report, r#""action":"delete""#, false);
}

#[test]
fn a_new_declaration_may_overwrite_a_leftover_of_the_same_name() {
    let (parent, child) = (application("parent", "children"), application("child", "child"));
    let nested = [("top/a.yaml", &*parent), ("children/a.yaml", &child), ("child/a.yaml", CONFIG_MAP)];
    let files = [&nested[..], &[("own/a.yaml", APPLICATION), ("apps/a.yaml", CLAIM)]].concat();
    for (name, path, expected) in [("shop", "child", &["warning"][..]), ("shop", "apps", &[]), ("other", "child", &[])]
    {
        let report = review(&files, &[("children/b.yaml", &application(name, path))]);
        assert_eq!(severities(&report, "one of several declarations"), expected, "{report}");
    }
}

#[test]
fn an_adopted_leftover_is_validated_as_an_update() {
    let (parent, child) = (application("parent", "children"), application("child", "child"));
    let nested = [("top/a.yaml", &*parent), ("children/a.yaml", &child), ("child/a.yaml", CONFIG_MAP)];
    let old = repository(&[&nested[..], &[("own/a.yaml", APPLICATION), ("apps/a.yaml", DEPLOYMENT)]].concat());
    for (from, to, expected) in [("app: web", "app: shop", &["warning"][..]), ("image: web", "image: shop", &[])] {
        let edited = DEPLOYMENT.replace(from, to);
        let new = repository(&[&nested[..], &[("children/b.yaml", APPLICATION), ("apps/a.yaml", &edited)]].concat());
        let report = compare(old.path(), new.path());
        assert_eq!(severities(&report, "immutable"), expected, "{report}");
    }
}

#[test]
#[ignore = "needs kubectl"]
fn a_parked_deployer_loses_nothing_when_it_is_listed_again() {
    let (parent, child) = (application("parent", "children"), application("child", "child"));
    let files = [
        ("top/a.yaml", &*parent),
        ("children/kustomization.yaml", "resources: [a.yaml]"),
        ("children/a.yaml", &child),
        ("child/a.yaml", CONFIG_MAP),
        ("children/parked.yaml", &with_finalizer(APPLICATION)),
        ("apps/a.yaml", CLAIM),
    ];
    let listed = ("children/kustomization.yaml", "resources: [a.yaml, parked.yaml]");
    let renamed = ("apps/kustomization.yaml", "{namePrefix: a-, resources: [a.yaml]}");
    let omitted = [("apps/kustomization.yaml", "resources: [b.yaml]"), ("apps/b.yaml", CONFIG_MAP)];
    for (edits, is_lost) in [
        (&[listed][..], false),
        (&[listed, ("apps/a.yaml", DEPLOYMENT)], true),
        (&[listed, renamed], true),
        (&[listed, omitted[0], omitted[1]], true),
        (&[renamed], true),
        (&omitted, true),
    ] {
        expect(&review(&files, edits), "data loss", is_lost);
    }
    let volume = "volumes: [{name: v, persistentVolumeClaim: {claimName: data}}], containers";
    let workload = DEPLOYMENT.replace("containers", volume);
    let files = [&files[..], &[("apps/b.yaml", &*workload)]].concat();
    expect(&review(&files, &[listed, ("apps/b.yaml", DEPLOYMENT)]), "is left behind", true);
}

#[test]
#[ignore = "needs kubectl"]
fn a_new_kustomization_can_move_a_leftover_to_another_namespace() {
    let edits = [("own/kustomization.yaml", "{namespace: prod, resources: [a.yaml]}")];
    assert_eq!(review_leftovers(&[("own/a.yaml", CLAIM)], &edits), ["warning"]);
}

#[test]
fn a_new_file_beside_one_that_is_applied_by_hand_needs_no_kustomization() {
    let project = "{apiVersion: argoproj.io/v1alpha1, kind: AppProject, metadata: {name: a, namespace: argocd}}";
    let report = review(&[("argo/a.yaml", APPLICATION), ("apps/a.yaml", CONFIG_MAP)], &[("argo/b.yaml", project)]);
    expect(&report, r#""severity":"warning""#, false);
}

#[test]
#[ignore = "needs kubectl"]
fn an_unused_kustomization_may_include_a_new_deployed_file() {
    let application = APPLICATION.replace("path: apps", "path: src/apps");
    let files = [
        ("argo/a.yaml", &*application),
        ("src/kustomization.yaml", "resources: [apps]"),
        ("src/apps/kustomization.yaml", "resources: [a.yaml]"),
        ("src/apps/a.yaml", CONFIG_MAP),
    ];
    for (resources, is_unlisted) in [("resources: [a.yaml, b.yaml]", false), ("resources: [a.yaml]", true)] {
        let report = review(&files, &[("src/apps/kustomization.yaml", resources), ("src/apps/b.yaml", CLAIM)]);
        expect(&report, "nothing deploys it", is_unlisted);
    }
}

#[test]
#[ignore = "needs kubectl"]
fn a_new_directory_that_no_kustomization_lists_is_named() {
    let files =
        [("shop.yaml", APPLICATION), ("apps/kustomization.yaml", "resources: [a.yaml]"), ("apps/a.yaml", CLAIM)];
    for (directory, is_named) in [("apps/blog", true), ("apps/web/blog", true), ("examples/blog", false)] {
        let [kustomization, file] = ["kustomization", "a"].map(|name| format!("{directory}/{name}.yaml"));
        let report = review(&files, &[(&kustomization, "resources: [a.yaml]"), (&file, CONFIG_MAP)]);
        expect(&report, "nothing deploys it", is_named);
    }
}

#[test]
#[ignore = "needs helm"]
fn the_first_release_of_a_chart_has_to_render_its_data() {
    let claim = CLAIM.replace("name: data", "name: '{{ .Release.Name }}-data'");
    let template = format!("{{{{ if not .Values.off }}}}\n{claim}{{{{ end }}}}");
    let files = [
        ("flux.yaml", FLUX),
        ("apps/a.yaml", CONFIG_MAP),
        CHART,
        (TEMPLATE, &template),
        ("chart/templates/b.yaml", DEPLOYMENT),
    ];
    for (values, edited, is_lost) in [
        ("{}", template.clone(), false),
        ("{'off': true}", template.clone(), true),
        ("{}", template.replace("-data", "-postgres-data"), true),
        ("{}", String::new(), true),
    ] {
        let report = review(&files, &[("apps/b.yaml", &format!("{RELEASE}  values: {values}")), (TEMPLATE, &edited)]);
        expect(&report, "data loss", is_lost);
    }
}

#[test]
fn a_leftover_loses_the_data_that_leaves_its_directory() {
    let deployed = [("argo/shop.yaml", APPLICATION), ("apps/a.yaml", CONFIG_MAP), ("own/b.yaml", DEPLOYMENT)];
    let old = repository(&[&deployed[..], &[("own/data.yaml", CLAIM)]].concat());
    for file in ["apps/data.yaml", "archive/data.yaml"] {
        let new = repository(&[&deployed[..], &[(file, CLAIM)]].concat());
        expect(&compare(old.path(), new.path()), "data loss", true);
    }
}

#[test]
fn a_leftover_that_is_edited_and_adopted_has_to_keep_its_namespace() {
    let claim = CLAIM.replace("name: data", "name: data, namespace: shop");
    let files = [("argo/shop.yaml", APPLICATION), ("apps/a.yaml", CONFIG_MAP), ("db/a.yaml", &claim)];
    let adopter = application("db", "db");
    for (from, to, is_lost) in [("shop", "shop", false), ("1Gi", "2Gi", false), ("shop", "db", true)] {
        let report = review(&files, &[("argo/db.yaml", &adopter), ("db/a.yaml", &claim.replace(from, to))]);
        expect(&report, "data loss", is_lost);
    }
}

/// Returns whether a review of some edits has a warning, alone and if the change also deploys the directory `db`.
fn warns_alone_and_adopted(files: &Files, edits: &Files) -> [bool; 2] {
    let files = [&[("argo/shop.yaml", APPLICATION), ("apps/a.yaml", CONFIG_MAP)], files].concat();
    let adopter = application("db", "db").replace("namespace: default", "namespace: shop");
    [edits.to_vec(), [edits, &[("argo/db.yaml", &*adopter)]].concat()]
        .map(|edits| review(&files, &edits).contains(r#""severity":"warning""#))
}

#[test]
fn an_adoption_neither_hides_nor_adds_a_warning_about_an_edit() {
    let mounted = "name: c, volumeMounts: [{name: d, mountPath: /d}], envFrom: [{configMapRef: {name: db}}],";
    let set = STATEFUL_SET.replace("${V}", "3").replace("name: c,", mounted);
    let configured = format!("{set}---\n{}data: {{PGDATA: /d/one}}", CONFIG_MAP.replace("settings", "db"));
    let owner = "name: data, ownerReferences: [{apiVersion: v1, kind: Secret, name: a, uid: a}]";
    for (old, from, to, warns) in [
        (&*configured, "replicas: 3", "replicas: 1", true),
        (&configured, "replicas: 3", "replicas: 4", false),
        (&configured, "image: db", "image: 'db:2'", false),
        (&configured, "/d/one", "/d/two", true),
        (&configured, "{name: db}\nspec", "{name: orders}\nspec", true),
        (CLAIM, "name: data", owner, true),
        (CLAIM, "name: data", "name: data, labels: {a: b}", false),
        (TOPIC, "present", "absent", true),
    ] {
        let edits = [("db/a.yaml", &*old.replace(from, to)), ("db/README.md", "Notes")];
        assert_eq!(warns_alone_and_adopted(&[("db/a.yaml", old)], &edits), [warns; 2], "{to}");
    }
}

#[test]
#[ignore = "needs kubectl"]
fn an_adopter_can_update_a_leftover_that_names_no_namespace() {
    let set = STATEFUL_SET.replace("${V}", "3");
    let files = [
        ("flux.yaml", FLUX),
        ("apps/kustomization.yaml", "resources: [a.yaml]"),
        ("apps/a.yaml", CONFIG_MAP),
        ("db/kustomization.yaml", "resources: [a.yaml]"),
        ("db/a.yaml", &set),
    ];
    for (setting, warning) in [
        ("replicas: [{name: db, count: 1}]", "it is scaled down"),
        ("labels: [{pairs: {c: d}, includeSelectors: true}]", "Forbidden"),
    ] {
        let report = review(&files, &[(files[1].0, &format!("{{resources: [a.yaml, ../db], {setting}}}"))]);
        assert_eq!(severities(&report, warning), ["warning"], "{report}");
    }
}

#[test]
#[ignore = "needs helm"]
fn a_parked_release_has_to_keep_its_name_and_its_cluster() {
    let release = RELEASE.replace(", namespace: shop", "");
    let files = [
        ("flux.yaml", FLUX),
        ("apps/kustomization.yaml", "resources: [a.yaml]"),
        ("apps/a.yaml", CONFIG_MAP),
        ("apps/release.yaml", &release),
        CHART,
        (TEMPLATE, CLAIM),
    ];
    for (setting, warns) in
        [("timeout: 1m", false), ("releaseName: b", true), ("kubeConfig: {secretRef: {name: b}}", true)]
    {
        let edited = ("apps/release.yaml", &*format!("{release}  {setting}"));
        for edits in [&[edited][..], &[edited, (files[1].0, "resources: [a.yaml, release.yaml]")]] {
            expect(&review(&files, edits), r#""severity":"warning""#, warns);
        }
    }
}

#[test]
#[ignore = "needs helm"]
fn a_chart_that_gets_its_first_release_must_not_move_its_mount() {
    let set =
        STATEFUL_SET.replace("${V}", "1").replace("name: c,", "name: c, volumeMounts: [{name: d, mountPath: /d}],");
    let files = [("flux.yaml", FLUX), ("apps/a.yaml", CONFIG_MAP), CHART, (TEMPLATE, &set)];
    for (from, to, is_left) in [("/d}", "/e}", true), ("image: db", "image: 'db:2'", false)] {
        let report = review(&files, &[("apps/b.yaml", RELEASE), (TEMPLATE, &set.replace(from, to))]);
        expect(&report, "is left behind", is_left);
    }
}

#[test]
fn the_stale_copy_of_a_deployed_workload_can_be_deleted() {
    let volume = "volumes: [{name: v, persistentVolumeClaim: {claimName: data}}], containers";
    let workload = DEPLOYMENT.replace("containers", volume).replace("{name: web}", "{name: web, namespace: default}");
    for (copy, is_left) in
        [(workload.replace("image: web", "image: old"), false), (workload.replace(": data", ": b"), true)]
    {
        let files = [("argo/shop.yaml", APPLICATION), ("apps/a.yaml", &workload), ("old/a.yaml", &copy)];
        expect(&review(&files, &[("old/a.yaml", "")]), "is left behind", is_left);
    }
}

#[test]
#[ignore = "needs kubectl"]
fn a_parked_deployer_gets_the_warnings_of_a_listed_one() {
    let (parent, child) = (application("parent", "children"), application("child", "child"));
    let selected = application_set("{clusters: {selector: {matchLabels: {env: prod}}}}");
    let cautious = APPLICATION.replace("true", "false");
    let listed = ("children/kustomization.yaml", "resources: [a.yaml, parked.yaml]");
    for (parked, from, to, warns) in [
        (&*selected, "env: prod", "env: prod, zone: a", true),
        (&cautious, "false", "true", true),
        (APPLICATION, "path: apps", "path: apps, targetRevision: next", true),
        (&with_finalizer(APPLICATION), "name: prod", "name: test", true),
        (APPLICATION, "name: shop,", "name: shop, labels: {a: b},", false),
        (REMOTE, "name: db,", "name: db,", false),
    ] {
        let files = [
            ("top/a.yaml", &*parent),
            (listed.0, "resources: [a.yaml]"),
            ("children/a.yaml", &child),
            ("child/a.yaml", CONFIG_MAP),
            ("children/parked.yaml", parked),
            ("apps/a.yaml", CLAIM),
        ];
        let edited = ("children/parked.yaml", &*parked.replace(from, to));
        for edits in [&[edited][..], &[edited, listed]] {
            expect(&review(&files, edits), r#""severity":"warning""#, warns);
        }
    }
}

#[test]
#[ignore = "needs kubectl"]
fn the_files_of_an_adopted_leftover_must_not_name_another_namespace() {
    let placed = CLAIM.replace("name: data", "name: data, namespace: shop");
    for (files, resources) in [
        (&[("db/a.yaml", CLAIM), ("db/kustomization.yaml", "resources: [a.yaml]")][..], "a.yaml"),
        (&[("db/data/a.yaml", &placed)], "data/a.yaml"),
    ] {
        let edit = ("db/kustomization.yaml", &*format!("{{namespace: other, resources: [{resources}]}}"));
        assert_eq!(warns_alone_and_adopted(files, &[edit]), [true; 2], "{resources}");
    }
}

#[test]
#[ignore = "needs helm"]
fn a_release_takes_over_the_listed_one_of_the_same_chart() {
    let template = format!("{DEPLOYMENT}---\n{{{{ if .Values.data }}}}\n{CLAIM}{{{{ end }}}}");
    let files =
        [("flux.yaml", FLUX), ("apps/a.yaml", CONFIG_MAP), ("prod.yaml", "data: true"), CHART, (TEMPLATE, &template)];
    for (values, is_lost) in [("{}", true), ("{data: true}", false)] {
        let release = format!("{RELEASE}  values: {values}");
        let roots = [repository(&files), repository(&[&files[..], &[("apps/b.yaml", &release)]].concat())];
        let listed = |root: &TempDir| {
            let (release, namespace) = (Some("shop".to_owned()), Some("shop".to_owned()));
            let chart = Chart {
                path: root.path().join("chart"),
                values: vec![root.path().join("prod.yaml")],
                release,
                namespace,
            };
            Sources { charts: vec![chart], ..sources(root.path()) }
        };
        expect(&compare_sources(roots.each_ref().map(listed)), "data loss", is_lost);
    }
}

#[test]
#[ignore = "needs helm"]
fn the_first_release_of_a_chart_may_upgrade_that_of_a_script() {
    let template = format!("{DEPLOYMENT}---\n{{{{ if .Values.data }}}}\n{CLAIM}{{{{ end }}}}");
    let script = ("deploy.sh", "helm upgrade --install shop chart -n shop --set data=true");
    let files = [("flux.yaml", FLUX), ("apps/a.yaml", CONFIG_MAP), script, CHART, (TEMPLATE, &template)];
    for (added, is_unknown) in [(RELEASE, true), (JOB, false)] {
        let report = review(&files, &[("apps/b.yaml", added)]);
        assert_eq!(
            severities(&report, "deployed values are unknown"),
            Vec::from_iter(is_unknown.then_some("warning")),
            "{report}"
        );
    }
}

#[test]
#[ignore = "needs helm"]
fn a_deployed_copy_updates_the_object_of_a_leftover() {
    let template = format!("{{{{ if .Values.data }}}}\n{CLAIM}{{{{ end }}}}");
    let release = format!("{RELEASE}  values: {{data: true}}");
    let set = STATEFUL_SET.replace("${V}", "3").replace("name: db", "name: db, namespace: shop");
    for (original, from, to, is_lost) in [
        (&release, "true", "false", true),
        (&release, "1h", "2h", false),
        (&set, "replicas: 3", "replicas: 1", true),
        (&set, "replicas: 3", "replicas: 4", false),
        (&set.replace(", namespace: shop", ""), "replicas: 3", "replicas: 1", true),
    ] {
        let files = [
            ("flux.yaml", FLUX),
            ("apps/a.yaml", CONFIG_MAP),
            ("manual/b.yaml", original),
            CHART,
            (TEMPLATE, &template),
        ];
        let report = review(&files, &[("apps/b.yaml", &original.replace(from, to))]);
        expect(&report, r#""severity":"warning""#, is_lost);
        expect(&report, "data loss", is_lost);
    }
}

#[test]
#[ignore = "needs kubectl"]
fn an_overlay_that_loses_its_deployer_affects_no_other_cluster() {
    let source =
        "{apiVersion: source.toolkit.fluxcd.io/v1, kind: HelmRepository, metadata: {name: charts, namespace: shop},
        spec: {interval: 1h, url: 'https://charts.example'}}";
    let release = RELEASE.replace("GitRepository, name: flux-system", "HelmRepository, name: charts");
    let [prod, test] = ["prod", "test"].map(|name| FLUX.replace("./apps", &format!("./apps/{name}")));
    let files = [
        ("clusters/prod/a.yaml", &*prod),
        ("clusters/test/a.yaml", &test),
        ("apps/prod/kustomization.yaml", "resources: [../base]"),
        ("apps/test/kustomization.yaml", "resources: [../base]"),
        ("apps/base/kustomization.yaml", "resources: [a.yaml]"),
        ("apps/base/a.yaml", &format!("{source}\n---\n{release}")),
    ];
    let report = review(&files, &[(files[1].0, "")]);
    expect(&report, "clusters/test: the change deletes", true);
    expect(&report, "clusters/prod: the change", false);
}

#[test]
#[ignore = "needs kubectl"]
fn a_file_that_flux_cannot_read_is_no_leftover() {
    let report = review(
        &[("flux.yaml", FLUX), ("apps/a.yaml", CONFIG_MAP)],
        &[("apps/b.yaml", "kind: A\nmetadata:\n  a: b\n c: d\n")],
    );
    assert_eq!(severities(&report, "did not find expected key"), ["error"], "{report}");
}

#[test]
fn a_new_deployer_can_overwrite_the_object_of_a_parked_one() {
    let (parent, child) = (application("parent", "children"), application("child", "child"));
    let set = STATEFUL_SET.replace("${V}", "3");
    let nested = [("top/a.yaml", &*parent), ("children/a.yaml", &child), ("child/a.yaml", CONFIG_MAP)];
    let files = [&nested[..], &[("own/a.yaml", APPLICATION), ("apps/a.yaml", &set)]].concat();
    for (replicas, is_lost) in [("1", true), ("3", false)] {
        let edits =
            [("children/b.yaml", &*application("db", "db")), ("db/a.yaml", &STATEFUL_SET.replace("${V}", replicas))];
        expect(&review(&files, &edits), r#""severity":"warning""#, is_lost);
    }
}

#[test]
#[ignore = "needs kubectl"]
fn an_example_without_a_namespace_is_a_template_for_other_objects() {
    let example = CLAIM.replace("1Gi", "9Gi");
    for (example, is_rejected) in
        [(example.replace("name: data", "name: data, namespace: shop"), true), (example, false)]
    {
        let files = [("flux.yaml", FLUX), ("apps/a.yaml", CONFIG_MAP), ("examples/claim.yaml", &example)];
        expect(&review(&files, &[("apps/claim.yaml", CLAIM)]), r#""severity":"warning""#, is_rejected);
    }
}

#[test]
#[ignore = "needs kubectl"]
fn the_deleted_base_of_a_leftover_overlay_is_reported() {
    let kept = [("flux.yaml", FLUX), ("apps/a.yaml", CONFIG_MAP), ("old/kustomization.yaml", "resources: [../base]")];
    let base = [("base/kustomization.yaml", "resources: [a.yaml]"), ("base/a.yaml", CLAIM)];
    let report = compare(repository(&[&kept[..], &base].concat()).path(), repository(&kept).path());
    assert_eq!(severities(&report, "not compared"), ["warning"], "{report}");
}

#[test]
#[ignore = "needs kubectl"]
fn the_files_of_the_last_deployer_are_not_added_when_it_is_removed() {
    for deployer in [FLUX, &with_finalizer(APPLICATION)] {
        let kept = ("apps/a.yaml", CLAIM);
        let report = compare(repository(&[("deployers/a.yaml", deployer), kept]).path(), repository(&[kept]).path());
        expect(&report, r#""losesData":true"#, true);
        expect(&report, r#""action":"add""#, false);
    }
}
