//! Deployers that fail although the server accepts their objects.

use super::*;

#[test]
#[ignore = "needs helm"]
fn a_release_adopts_an_object_unless_that_is_disabled() {
    let marked = "name: data, labels: {app.kubernetes.io/managed-by: Helm},
        annotations: {meta.helm.sh/release-name: shop, meta.helm.sh/release-namespace: shop}";
    for (action, metadata, expected) in
        [("upgrade", "name: data", Some("error")), ("install", "name: data", None), ("upgrade", marked, None)]
    {
        let objects = format!(
            "{}---\n{RELEASE}  {action}: {{disableTakeOwnership: true}}",
            CLAIM.replace("name: data", metadata)
        );
        let files = [&with_variables(&objects)[..], &[CHART, (TEMPLATE, CONFIG_MAP)]].concat();
        let report = review(&files, &[(TEMPLATE, CLAIM)]);
        assert_eq!(severities(&report, "does not adopt"), Vec::from_iter(expected), "{report}");
    }
}

#[test]
fn an_application_adopts_an_object_unless_it_fails_on_shared_ones() {
    let other = APPLICATION.replace("shop", "db").replace("apps", "db");
    for (options, expected) in [("FailOnSharedResource=true", Some("error")), ("", None)] {
        let files = [
            ("shop.yaml", &*with_sync_options(options)),
            ("db.yaml", &other),
            ("db/a.yaml", CLAIM),
            ("apps/a.yaml", CONFIG_MAP),
        ];
        assert_eq!(severities(&review(&files, &[("apps/b.yaml", CLAIM)]), "does not adopt"), Vec::from_iter(expected));
    }
}

#[test]
fn a_project_restricts_its_applications() {
    let project = "apiVersion: argoproj.io/v1alpha1
kind: AppProject
metadata: {name: team, namespace: argocd}
spec: {sourceRepos: ['https://git.example/*'], destinations: [{name: prod, namespace: 'shop*'}]}
";
    let application = with_options("repoURL: 'https://git.example/a.git'").replace("project: main", "project: team");
    let application = application.replace("default", "shop");
    let files = [("shop.yaml", &*application), ("project.yaml", project), ("apps/a.yaml", CLAIM)];
    let crd = "{apiVersion: apiextensions.k8s.io/v1, kind: CustomResourceDefinition, metadata: {name: ws.example.com},
        spec: {group: example.com, scope: Cluster, names: {plural: ws, kind: W}}}";
    let custom = "{apiVersion: example.com/v1, kind: W, metadata: {name: a}}";
    expect(&review(&files, &[("crd.yaml", crd), ("apps/b.yaml", custom)]), "does not permit its kind", true);
    expect(&review(&files, &[("shop.yaml", &application.replace("team", "teams"))]), "did you mean team?", true);
    let scp = application.replace("https://git.example/", "git@git.example:");
    let ssh = project.replace("https://", "ssh://git@");
    expect(&review(&files, &[("shop.yaml", &scp), ("project.yaml", &ssh)]), "does not permit", false);
    for (file, text, is_denied) in [
        ("apps/b.yaml", "{apiVersion: v1, kind: Namespace, metadata: {name: a}}".to_owned(), true),
        ("apps/b.yaml", CONFIG_MAP.replace("settings", "a, namespace: other"), true),
        ("apps/b.yaml", CONFIG_MAP.replace("settings", "a, namespace: shop2"), false),
        ("project.yaml", project.replace("prod", "test"), true),
        ("project.yaml", project.replace("git.example", "other.example"), true),
        ("project.yaml", project.replace("git.example/*", "*"), true),
        ("project.yaml", project.replace("git.example/*", "**"), false),
        ("project.yaml", project.replace("name: prod, ", ""), true),
        ("project.yaml", project.replace("name: prod", "name: test, server: '*'"), false),
        ("project.yaml", project.replace("[{", "[{name: '!prod', namespace: '*'}, {"), true),
        ("shop.yaml", application.replace(", namespace: shop", ""), true),
        ("shop.yaml", application.replace("argocd", "team"), true),
        ("shop.yaml", application.replace("automated", "syncOptions: [CreateNamespace=true], automated"), true),
    ] {
        expect(&review(&files, &[(file, &text)]), "does not permit", is_denied);
        expect(&review(&[&files[..], &[(file, &text)]].concat(), &[]), "does not permit", false);
    }
}

#[test]
#[ignore = "needs kubectl"]
fn a_deployer_needs_its_account_and_its_inputs() {
    let account = "{apiVersion: v1, kind: ServiceAccount, metadata: {name: robot}}";
    let binding = "{apiVersion: rbac.authorization.k8s.io/v1, kind: RoleBinding, metadata: {name: a},
        roleRef: {kind: ClusterRole, name: edit}, subjects: [{kind: ServiceAccount, name: robot}]}";
    for (field, object, is_needed) in [
        ("serviceAccountName: robot", account, true),
        ("serviceAccountName: robot", binding, true),
        ("serviceAccountName: other", account, false),
        ("valuesFrom: [{kind: ConfigMap, name: settings}]", CONFIG_MAP, true),
        ("valuesFrom: [{kind: ConfigMap, name: settings, optional: true}]", CONFIG_MAP, false),
    ] {
        let release = format!("{RELEASE}  {field}");
        let report = review(&with_variables(&format!("{release}\n---\n{object}")), &[("apps/a.yaml", &release)]);
        expect(&report, "this change removes", is_needed);
    }
}

#[test]
fn sharing_blocks_an_application_in_any_order() {
    let strict = with_sync_options("FailOnSharedResource=true");
    let other = APPLICATION.replace("shop", "db").replace("apps", "db");
    let base = [("shop.yaml", APPLICATION), ("db.yaml", &other), ("db/a.yaml", JOB), ("apps/a.yaml", CONFIG_MAP)];
    for (object, is_tracked) in [(CLAIM, true), (WIDGETS, false)] {
        let mut steps = [("shop.yaml", &*strict), ("apps/b.yaml", object), ("db/b.yaml", object)];
        for merged in [1, 2, 2, 2, 3] {
            let report = review(&[&base, &steps[..merged]].concat(), &steps[merged..]);
            expect(&report, "because of FailOnSharedResource", is_tracked && merged < 3);
            steps.rotate_left(1);
        }
    }
}

#[test]
fn a_new_namespace_must_be_created() {
    let application = with_sync_options("CreateNamespace=true").replace("default", "target");
    let settings = |namespace: &str| CONFIG_MAP.replace("settings", &format!("settings, namespace: {namespace}"));
    let files = [
        ("shop.yaml", &*application),
        ("apps/a.yaml", &settings("used").replace("settings", "other")),
        ("apps/b.yaml", "{apiVersion: v1, kind: Namespace, metadata: {name: declared}}"),
    ];
    for namespace in ["target", "used", "declared", "kube-system", "absent"] {
        let report = review(&files, &[("apps/a.yaml", &settings(namespace))]);
        expect(&report, "nothing is known to create the namespace", namespace == "absent");
    }
}

#[test]
fn a_file_that_is_named_like_a_chart_selects_helm() {
    let plain = with_options("directory: {recurse: true}");
    for (application, file, is_rejected) in [
        (APPLICATION, "apps/HelmChart.yaml", true),
        (APPLICATION, "apps/helm-chart.yaml", false),
        (&plain, "apps/HelmChart.yaml", false),
    ] {
        let report = review(&[("shop.yaml", application), ("apps/a.yaml", CLAIM)], &[(file, CONFIG_MAP)]);
        assert_eq!(
            severities(&report, "has no Chart.yaml"),
            Vec::from_iter(is_rejected.then_some("error")),
            "{report}"
        );
    }
}

#[test]
fn the_options_of_a_source_must_fit_its_files() {
    let files = [("shop.yaml", APPLICATION), ("apps/a.yaml", CLAIM)];
    let with = |options| review(&files, &[("shop.yaml", &APPLICATION.replace("apps", &format!("apps, {options}")))]);
    for (options, message) in [
        ("helm: {releaseName: a}", "has no Chart.yaml"),
        ("kustomize: {images: ['web:2']}", "has no kustomization"),
        ("helm: {releaseName: a}, directory: {recurse: true}", "both helm and directory"),
    ] {
        let report = with(options);
        expect(&report, message, true);
        expect(&report, "data loss", false);
    }
    expect(&with("helm: {parameters: []}, kustomize: {}, directory: {recurse: true}"), "Argo CD", false);
}

#[test]
fn a_destination_has_a_name_or_a_server() {
    let files = [("shop.yaml", APPLICATION), ("apps/a.yaml", CONFIG_MAP)];
    for (destination, fails) in [("name: a, server: b", true), ("namespace: a", true), ("name: '', server: b", false)] {
        let report =
            review(&files, &[("shop.yaml", &APPLICATION.replace("name: prod, namespace: default", destination))]);
        expect(&report, "exactly one of destination.name", fails);
    }
}

#[test]
fn the_source_of_a_bootstrap_is_only_in_its_own_namespace() {
    let source = "apiVersion: source.toolkit.fluxcd.io/v1
kind: GitRepository
metadata: {name: flux-system, namespace: flux-system}
";
    let files = [("prod/source.yaml", source), ("apps/a.yaml", CONFIG_MAP)];
    for (reference, fails) in [("flux-system", true), ("flux-system, namespace: flux-system", false)] {
        let report = review(&files, &[("prod/apps.yaml", &FLUX.replace("flux-system", reference))]);
        expect(&report, "did you mean flux-system/flux-system?", fails);
    }
}

#[test]
fn a_crd_cannot_come_from_a_new_child() {
    let child = APPLICATION.replace("prod", "in-cluster");
    let widget = "{apiVersion: example.com/v1, kind: Widget, metadata: {name: a}}";
    let files = [
        ("root.yaml", &*parent()),
        ("children/a.yaml", CONFIG_MAP),
        ("apps/a.yaml", JOB),
        ("children/shop.yaml", &child),
        ("apps/crd.yaml", WIDGETS),
        ("children/widget.yaml", widget),
    ];
    for (merged, is_late) in [(3, true), (4, false)] {
        expect(&review(&files[..merged], &files[merged..]), "its CRD comes from", is_late);
    }
}

#[test]
#[ignore = "needs kubectl"]
fn a_kustomization_cannot_wait_for_its_dependant() {
    let flux = FLUX.replace("  targetNamespace: shop\n", "");
    let child = flux.replace("apps", "db");
    for (dependencies, is_stuck) in [("{name: apps}", true), ("", false)] {
        let child = format!("{child}  dependsOn: [{dependencies}]");
        let files = [("flux.yaml", &*flux), ("apps/db.yaml", &child), ("db/a.yaml", WIDGETS)];
        let edits = [
            ("flux.yaml", &*format!("{flux}  wait: true")),
            ("apps/a.yaml", &CONFIG_MAP.replace("settings", "a, namespace: new")),
            ("db/b.yaml", "{apiVersion: v1, kind: Namespace, metadata: {name: new}}"),
        ];
        let report = review(&files, &edits);
        expect(&report, "its namespace comes from", is_stuck);
        expect(&report, "both can wait forever", is_stuck);
    }
}

#[test]
fn argo_cd_needs_a_namespace() {
    let application = APPLICATION.replace(", namespace: default", "");
    let hook = |event| JOB.replace("migrate", &format!("{event}, annotations: {{helm.sh/hook: {event}}}"));
    let added = [("apps/b.yaml", CLAIM), ("apps/c.yaml", &hook("pre-install")), ("apps/d.yaml", &hook("test"))];
    let report = review(&[("shop.yaml", &application), ("apps/a.yaml", WIDGETS)], &added);
    assert_eq!(severities(&report, "namespace not specified"), ["error"; 2]);
}

const K3D: &str = "{apiVersion: k3d.io/v1alpha5, kind: Simple, metadata: {name: a}}";

#[test]
fn argo_cd_reads_every_file_of_a_plain_directory() {
    let application = with_options("directory: {recurse: true, exclude: excluded.yaml}");
    let added = [
        ("apps/k3d.yaml", K3D),
        ("apps/excluded.yaml", K3D),
        ("apps/a/kustomization.yaml", "{apiVersion: kustomize.config.k8s.io/v1beta1, kind: Kustomization}"),
        ("apps/chart/Chart.yaml", CHART.1),
        ("apps/chart/templates/a.yaml", &format!("{CONFIG_MAP}{{{{- end }}}}")),
        ("apps/chart/templates/b.yaml", CONFIG_MAP),
        ("apps/comments.yaml", "--- # apiVersion: kind: metadata:"),
        ("apps/data.json", r#"{"a": 1}"#),
    ];
    let report = review(&[("shop.yaml", &application), ("apps/a.yaml", CLAIM)], &added);
    assert_eq!(severities(&report, "no cluster serves"), ["error"; 2], "{report}");
    assert_eq!(severities(&report, "Argo CD cannot parse"), ["error"; 2], "{report}");
    expect(&report, "applies this file as it is written", true);
}

#[test]
#[ignore = "needs kubectl"]
fn flux_applies_the_configuration_of_another_tool() {
    let report = review(&with_variables(CONFIG_MAP), &[("apps/k3d.yaml", K3D)]);
    assert_eq!(severities(&report, "no cluster serves"), ["error"], "{report}");
}

#[test]
fn a_static_volume_that_grows_and_a_port_that_a_rollout_lacks_are_warnings() {
    let old = claim_of_class("manual").replace("spec: {", "spec: {volumeName: v, ")
        + "---
{apiVersion: v1, kind: Service, metadata: {name: web}, spec: {selector: {a: b}, ports: [{port: 80, targetPort: http}]}}
---
{apiVersion: argoproj.io/v1alpha1, kind: Rollout, metadata: {name: web},
 spec: {template: {metadata: {labels: {a: b}}, spec: {containers: [{ports: [{name: http}]}]}}}}";
    let new = old.replace("1Gi", "2Gi").replace("Port: http", "Port: htp");
    let report = review(&[("shop.yaml", APPLICATION), ("apps/a.yaml", &old)], &[("apps/a.yaml", &new)]);
    assert_eq!(severities(&report, "resizing fails"), ["warning"], "{report}");
    assert_eq!(severities(&report, "Rollout web has no port named htp"), ["warning"], "{report}");
}

#[test]
fn only_its_class_proves_that_a_claim_can_grow() {
    let class = "---\n{apiVersion: storage.k8s.io/v1, kind: StorageClass, provisioner: a, allowVolumeExpansion: true,
 metadata: {name: fast, annotations: {storageclass.kubernetes.io/is-default-class: 'true'}}}";
    let fixed = class.replace("Expansion: true", "Expansion: false");
    for (old, size, expected) in [
        (claim_of_class("fast"), "2Gi", &["warning"][..]),
        (CLAIM.to_owned(), "2Gi", &["warning"]),
        (claim_of_class("slow") + class, "2Gi", &["warning"]),
        (claim_of_class("fast"), "1024Mi", &[]),
        (claim_of_class("fast") + class, "2Gi", &[]),
        (CLAIM.to_owned() + class, "2Gi", &[]),
        (claim_of_class("fast") + &fixed, "2Gi", &["error"]),
        (CLAIM.to_owned() + &fixed, "2Gi", &["error"]),
        (claim_of_class(""), "2Gi", &["error"]),
    ] {
        let new = old.replace("1Gi", size);
        let report = review(&[("shop.yaml", APPLICATION), ("apps/a.yaml", &old)], &[("apps/a.yaml", &new)]);
        assert_eq!(severities(&report, "resiz"), expected, "{new}: {report}");
    }
}

#[test]
fn an_application_needs_its_project() {
    let project = "{apiVersion: argoproj.io/v1alpha1, kind: AppProject, metadata: {name: team, namespace: argocd}}";
    let child = APPLICATION.replace("project: main", "project: team");
    let files =
        [("root.yaml", &*parent()), ("children/shop.yaml", &child), ("children/a.yaml", project), ("apps/a.yaml", JOB)];
    let report = review(&files, &[("children/a.yaml", CONFIG_MAP)]);
    assert_eq!(severities(&report, "spec.project: this change removes AppProject team"), ["warning"], "{report}");
}

#[test]
fn argo_cd_must_watch_the_namespace_of_an_application() {
    let parameters = |namespaces: &str| {
        let head = CONFIG_MAP.replace("settings", "argocd-cmd-params-cm, namespace: argocd");
        format!("{head}data: {{application.namespaces: '{namespaces}'}}")
    };
    let child = |namespace: &str| APPLICATION.replace(", namespace: argocd", namespace);
    let is_ignored = |report: String| severities(&report, "not known to watch") == ["warning"];
    let files = [("root.yaml", &*parent()), ("children/a.yaml", &parameters("a, team-*")), ("apps/a.yaml", JOB)];
    for (namespace, expected) in
        [(", namespace: argocd", false), (", namespace: team-a", false), (", namespace: shop", true), ("", true)]
    {
        assert_eq!(is_ignored(review(&files, &[("children/b.yaml", &child(namespace))])), expected, "{namespace}");
    }
    for (namespace, expected) in [(", namespace: team-a", true), (", namespace: enabled-elsewhere", false)] {
        let child = child(namespace);
        let files = [&files[..], &[("children/b.yaml", &child)]].concat();
        assert_eq!(is_ignored(review(&files, &[("children/a.yaml", &parameters("a"))])), expected, "{namespace}");
    }
}

#[test]
#[ignore = "needs kubectl"]
fn the_output_of_a_bootstrap_may_be_missing() {
    let flux = FLUX.replace("  targetNamespace: shop\n", "").replace("namespace: shop", "namespace: flux-system");
    let invalid = CONFIG_MAP.replace("settings", "INVALID, namespace: default");
    let files = [("prod/apps.yaml", &*flux), ("apps/a.yaml", &invalid), ("prod/flux-system/.keep", "")];
    for files in [&files[..], &files[..2]] {
        for (entry, severity) in [("flux-system", "warning"), ("flux-system/gotk-sync.yaml", "warning"), ("x", "error")]
        {
            let kustomization = format!("resources: [{entry}, apps.yaml]");
            let root = repository(&[files, &[("prod/kustomization.yaml", &kustomization)]].concat());
            let inventory = read_repository(&Sources { reviews: false, ..sources(root.path()) });
            let report = run(&inventory, None, &Settings::default()).unwrap().json(&inventory.coverage);
            let missing = [format!("{entry} is missing"), format!("{entry}: no such file")];
            assert_eq!(missing.map(|text| severities(&report, &text)).concat(), [severity], "{report}");
            assert_eq!(severities(&report, "RFC 1123"), ["error"], "{report}");
        }
    }
    let bootstrap = flux.replace("name: apps", "name: flux").replace("./apps", "./prod/flux-system");
    let report = review(&files[..2], &[("prod/flux.yaml", &bootstrap)]);
    assert_eq!(severities(&report, "does not exist"), ["warning"], "{report}");
}

#[test]
#[ignore = "needs helm"]
fn the_namespace_of_an_unchanged_application_that_deploys_itself_is_watched() {
    let application = APPLICATION.replace("name: prod, namespace: default", "name: in-cluster, namespace: argocd");
    let application = application.replace("argocd}\nspec", "'{{ .Release.Namespace }}'}\nspec");
    let files = [CHART, (TEMPLATE, &application.replace("path: apps", "path: chart"))];
    expect(&review(&files, &[]), "not known to watch", false);
}

#[test]
#[ignore = "needs kubectl"]
fn an_edit_that_its_deployer_skips_gets_a_note() {
    let claim = annotated(CLAIM, "kustomize.toolkit.fluxcd.io/ssa: IfNotPresent");
    let report = review(&with_variables(&claim), &[("apps/a.yaml", &claim.replace("1Gi", "2Gi"))]);
    assert_eq!(severities(&report, "does not apply this edit"), ["note"], "{report}");
    expect(&review(&with_variables(&claim), &[("apps/b.yaml", CONFIG_MAP)]), "does not apply this edit", false);
}

#[test]
#[ignore = "needs kubectl"]
fn the_warning_of_a_build_is_accepted_only_by_its_own_name() {
    let files = with_variables(CLAIM);
    let objects = format!("{CONFIG_MAP}data: {{a: 'a${{UNSET}}'}}");
    let roots = [repository(&files), repository(&[&files[..], &[("apps/b.yaml", &objects)]].concat())];
    let [old, new] = roots.each_ref().map(|root| read_repository(&sources(root.path())));
    for (name, severity) in [
        ("ConfigMap/shop/settings", "note"),
        ("ConfigMap/test/settings", "warning"),
        ("ConfigMap/shop/settings@staging", "warning"),
    ] {
        let settings = Settings { reviews: true, accepted: vec![name.to_owned()], ..Settings::default() };
        let report = run(&new, Some(&old), &settings).unwrap().json(&new.coverage);
        assert_eq!(severities(&report, "variable not set"), [severity], "{report}");
    }
}
