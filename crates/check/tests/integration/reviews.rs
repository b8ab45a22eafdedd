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
    compare_without(&[], old, new)
}

fn compare_without(kinds: &[&str], old: &Path, new: &Path) -> String {
    let [old, new] = [old, new].map(|root| {
        read_repository(&Sources {
            paths: vec![root.to_owned()],
            exclude: Vec::new(),
            reserved: Vec::new(),
            skip_kinds: kinds.iter().map(|kind| (*kind).to_owned()).collect(),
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
            semantics: Default::default(),
            work_tree: None,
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
#[ignore = "needs helm"]
fn an_upgrade_without_a_changed_object_recreates_a_hook() {
    let hook = CLAIM.replace("name: data", "name: data, annotations: {helm.sh/hook: 'pre-install,pre-upgrade'}");
    let files = [CHART, ("release.yaml", RELEASE), (TEMPLATE, &hook)];
    for (file, text, is_lost) in [
        (CHART.0, CHART.1.replace("1.0.0", "1.0.1"), true),
        ("release.yaml", format!("{RELEASE}  values: {{unused: 1}}"), true),
        ("release.yaml", format!("{RELEASE}  interval: 1h"), false),
    ] {
        expect(&review(&files, &[(file, &text)]), "data loss", is_lost);
    }
}

#[test]
fn a_forced_update_of_a_custom_resource_with_storage_may_lose_data() {
    let forcing = APPLICATION.replace("syncPolicy: {", "syncPolicy: {syncOptions: [Force=true], ");
    let [old, new] = ["10Gi", "5Gi"].map(|size| {
        format!(
            "{{apiVersion: db.example/v1, kind: Cluster, metadata: {{name: db}}, spec: {{storage: {{size: {size}}}}}}}"
        )
    });
    for (application, is_lost) in [(forcing.as_str(), true), (APPLICATION, false)] {
        let report = review(&[("shop.yaml", application), ("apps/a.yaml", &old)], &[("apps/a.yaml", &new)]);
        expect(&report, "its operator may have a webhook", is_lost);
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

const FLUX: &str = "apiVersion: kustomize.toolkit.fluxcd.io/v1
kind: Kustomization
metadata: {name: apps, namespace: shop}
spec:
  path: ./apps
  prune: true
  targetNamespace: shop
  decryption: {provider: sops}
  sourceRef: {kind: GitRepository, name: flux-system}
  postBuild: {substituteFrom: [{kind: Secret, name: vars}]}
";
const VARIABLES: &str = "apiVersion: v1
kind: Secret
metadata: {name: vars, namespace: shop}
stringData: {V: 'ENC[AES256_GCM,data:used]', W: 'ENC[AES256_GCM,data:other]'}
sops: {mac: x}
";
const STATEFUL_SET: &str = "apiVersion: apps/v1
kind: StatefulSet
metadata: {name: db}
spec:
  replicas: ${V}
  persistentVolumeClaimRetentionPolicy: {whenScaled: Delete}
  selector: {matchLabels: {a: b}}
  template: {metadata: {labels: {a: b}}, spec: {containers: [{name: c, image: db}]}}
  volumeClaimTemplates: [{metadata: {name: d}, spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}]
";

/// Returns the files of a Kustomization that substitutes encrypted variables in some objects.
fn with_variables(objects: &str) -> [(&str, &str); 3] {
    [("flux.yaml", FLUX), ("apps/vars.yaml", VARIABLES), ("apps/a.yaml", objects)]
}

fn claim_of_class(class: &str) -> String {
    CLAIM.replace("spec: {", &format!("spec: {{storageClassName: '{class}', "))
}

#[test]
#[ignore = "needs helm"]
fn an_encrypted_variable_is_not_compared_where_data_depends_on_it() {
    let forced = "name: data, annotations: {kustomize.toolkit.fluxcd.io/force: enabled}";
    let values = format!("{CONFIG_MAP}data: {{values.yaml: 'keep: ${{V}}'}}\n");
    for (objects, is_reported) in [
        (format!("{RELEASE}  values: {{keep: '${{V}}'}}"), true),
        (format!("{RELEASE}  targetNamespace: ${{V}}"), true),
        (format!("{values}---\n{RELEASE}  valuesFrom: [{{kind: ConfigMap, name: settings}}]"), true),
        (claim_of_class("${V}").replace("name: data", forced), true),
        (CLAIM.replace("name: data", "name: '${V}'"), true),
        (STATEFUL_SET.to_owned(), true),
        (STATEFUL_SET.replace("Delete", "Retain"), false),
        (claim_of_class("${V}"), false),
        (values.clone(), false),
    ] {
        let files = [&with_variables(&objects)[..], &[CHART, (TEMPLATE, CONFIG_MAP)]].concat();
        for (changed, is_used) in [("used", true), ("other", false)] {
            let report = review(&files, &[("apps/vars.yaml", &VARIABLES.replace(changed, "new"))]);
            assert_eq!(report.contains("not compared"), is_reported && is_used, "{changed} {objects}: {report}");
        }
    }
}

#[test]
#[ignore = "needs kubectl"]
fn an_unknown_value_excuses_a_rejected_update_only_if_it_changes() {
    let sized = |class| claim_of_class(class).replace("1Gi", "'${V}'");
    for (old, new, is_rejected) in [
        (STATEFUL_SET.to_owned(), STATEFUL_SET.replace("1Gi", "2Gi"), true),
        (STATEFUL_SET.to_owned(), STATEFUL_SET.replace("image: db", "image: db2"), false),
        (sized("fast"), sized("slow"), true),
        (claim_of_class("${V}"), claim_of_class("${W}"), false),
        (claim_of_class("${V}"), claim_of_class("fast"), false),
    ] {
        expect(&review(&with_variables(&old), &[("apps/a.yaml", &new)]), r#""severity":"error""#, is_rejected);
    }
}

#[test]
#[ignore = "needs kubectl"]
fn an_unknown_value_is_no_error_in_a_field_that_the_server_copies_it_to() {
    let service =
        "{apiVersion: v1, kind: Service, metadata: {name: s}, spec: {clusterIP: '${V}', ports: [{port: 53}]}}";
    for (service, is_rejected) in [(service, false), (&service.replace("53", "70000"), true)] {
        expect(&review(&with_variables(CONFIG_MAP), &[("apps/s.yaml", service)]), r#""severity":"error""#, is_rejected);
    }
}

#[test]
fn the_objects_of_a_skipped_kind_are_masked_and_reviewed() {
    let secret = "{apiVersion: v1, kind: Secret, metadata: {name: s}, stringData: {password: swordfish}}";
    let copy = format!("{CONFIG_MAP}data: {{url: 'pg://a:swordfish@db'}}");
    let old = repository(&[("shop.yaml", APPLICATION), ("apps/a.yaml", CONFIG_MAP), ("apps/b.yaml", CLAIM)]);
    let new = repository(&[("shop.yaml", APPLICATION), ("apps/a.yaml", &copy), ("apps/b.yaml", secret)]);
    let report = compare_without(&["Secret", "PersistentVolumeClaim"], old.path(), new.path());
    expect(&report, "swordfish", false);
    expect(&report, "data loss in the cluster prod", true);
}

#[test]
fn only_the_annotation_of_an_object_is_known_to_prevent_pruning() {
    let application = APPLICATION.replace("syncPolicy: {", "syncPolicy: {syncOptions: [Prune=false], ");
    let marked = CLAIM.replace("name: data", "name: data, annotations: {argocd.argoproj.io/sync-options: Prune=false}");
    for (claim, is_lost) in [(CLAIM, true), (&marked, false)] {
        let files = [("shop.yaml", application.as_str()), ("apps/a.yaml", claim)];
        expect(&review(&files, &[("apps/a.yaml", CONFIG_MAP)]), "data loss", is_lost);
    }
}

#[test]
fn a_claim_that_gains_a_volume_or_a_class_may_be_rejected_or_recreated() {
    let default = "{apiVersion: storage.k8s.io/v1, kind: StorageClass, provisioner: a.example/b,
        metadata: {name: fast, annotations: {storageclass.kubernetes.io/is-default-class: 'true'}}}";
    let forcing = APPLICATION.replace("syncPolicy: {", "syncPolicy: {syncOptions: [Force=true], ");
    for (field, other, is_doubtful) in [
        ("volumeName: restored", default, true),
        ("storageClassName: fast", CONFIG_MAP, true),
        ("storageClassName: fast", default, false),
    ] {
        let changed = CLAIM.replace("spec: {", &format!("spec: {{{field}, "));
        for (application, is_forced) in [(APPLICATION, false), (&forcing, true)] {
            let files = [("shop.yaml", application), ("apps/a.yaml", CLAIM), ("apps/b.yaml", other)];
            let report = review(&files, &[("apps/a.yaml", &changed)]);
            expect(&report, "unless the bound claim already has this value", is_doubtful);
            expect(&report, "data loss", is_doubtful && is_forced);
        }
    }
}

#[test]
fn a_forced_update_of_a_skipped_claim_may_lose_data() {
    let forcing = APPLICATION.replace("syncPolicy: {", "syncPolicy: {syncOptions: [Force=true], ");
    let [old, new] =
        ["fast", "slow"].map(|class| repository(&[("shop.yaml", &forcing), ("apps/a.yaml", &claim_of_class(class))]));
    expect(&compare_without(&["PersistentVolumeClaim"], old.path(), new.path()), "data loss", true);
}

#[test]
#[ignore = "needs kubectl"]
fn a_secret_is_masked_even_if_the_build_only_copies_it() {
    let local = "annotations: {config.kubernetes.io/local-config: 'true'}";
    let secret = format!("apiVersion: v1\nkind: Secret\nmetadata: {{name: s, {local}}}\nstringData: {{k: VALUE}}");
    let generator = format!("secretGenerator: [{{name: s, envs: [input], options: {{{local}}}}}]\nresources: [a.yaml]");
    let map = format!("{CONFIG_MAP}data: {{k: none}}");
    for (declaration, field, input, shown) in [
        ("resources: [a.yaml, input]", "stringData.k", secret.as_str(), "barracuda"),
        (&generator, "data.k", "k=VALUE", "YmFycmFjdWRh"),
    ] {
        let source = format!("{{kind: Secret, name: s, fieldPath: {field}}}");
        let targets = "[{select: {kind: ConfigMap}, fieldPaths: [data.k]}]";
        let kustomization = format!("{declaration}\nreplacements: [{{source: {source}, targets: {targets}}}]");
        let [old, new] = ["swordfish", "barracuda"].map(|value| input.replace("VALUE", value));
        let files = [("kustomization.yaml", kustomization.as_str()), ("a.yaml", &map), ("input", &old)];
        let report = review(&files, &[("input", &new)]);
        expect(&report, "(masked)", true);
        expect(&report, shown, false);
    }
}

#[test]
#[ignore = "needs kubectl"]
fn the_inputs_of_objects_that_were_not_rendered_are_masked() {
    for objects in [
        "{apiVersion: fluxcd.controlplane.io/v1, kind: ResourceSet, metadata: {name: a}, spec: {inputs: [{a: VALUE}]}}"
            .to_owned(),
        "{apiVersion: helm.cattle.io/v1, kind: HelmChart, metadata: {name: a}, spec: {valuesContent: 'a: VALUE'}}"
            .to_owned(),
        "{apiVersion: helm.cattle.io/v1, kind: HelmChartConfig, metadata: {name: a}, spec: {valuesContent: 'a: VALUE'}}"
            .to_owned(),
        format!(
            "{CONFIG_MAP}data: {{values.yaml: 'a: VALUE'}}\n---\n{RELEASE}  valuesFrom: [{{kind: ConfigMap, name: settings}}]"
        ),
    ] {
        let [old, new] = ["swordfish", "barracuda"].map(|value| objects.replace("VALUE", value));
        let report = review(&with_variables(&old), &[("apps/a.yaml", &new)]);
        expect(&report, "(masked)", true);
        expect(&report, "barracuda", false);
    }
}

#[test]
#[ignore = "needs helm"]
fn a_crd_that_leaves_the_manifest_of_its_release_is_deleted() {
    let crd = "{apiVersion: apiextensions.k8s.io/v1, kind: CustomResourceDefinition, metadata: {name: ws.example.com},
        spec: {group: example.com, scope: Namespaced, names: {plural: ws, kind: W},
        versions: [{name: v1, served: true, storage: true, schema: {openAPIV3Schema: {type: object}}}]}}";
    let [templated, plain] = ["chart/templates/crd.yaml", "chart/crds/crd.yaml"]
        .map(|name| repository(&[CHART, ("release.yaml", RELEASE), (TEMPLATE, CONFIG_MAP), (name, crd)]));
    expect(&compare(templated.path(), plain.path()), "data loss", true);
    expect(&compare(plain.path(), templated.path()), "data loss", false);

    let application = APPLICATION.replace("path: apps", "path: chart");
    let skipping = application.replace("path: chart", "path: chart, helm: {skipCrds: true}");
    let files = [CHART, ("shop.yaml", &application), (TEMPLATE, CONFIG_MAP), ("chart/crds/crd.yaml", crd)];
    expect(&review(&files, &[("shop.yaml", &skipping)]), "data loss", true);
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
fn argo_cd_recreates_a_binding_whose_role_changes() {
    let [old, new] = ["view", "edit"].map(|role| {
        format!("apiVersion: rbac.authorization.k8s.io/v1\nkind: RoleBinding\nmetadata: {{name: a}}\nroleRef: {{kind: ClusterRole, name: {role}}}")
    });
    let report = review(&[("shop.yaml", APPLICATION), ("apps/a.yaml", &old)], &[("apps/a.yaml", &new)]);
    expect(&report, r#""action":"recreate""#, true);
    expect(&report, r#""severity":"error""#, false);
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
        ("image: web", "image: web2", r#""severity":"warning""#, false),
    ] {
        expect(&review(&[("a.yaml", application)], &[("a.yaml", &application.replace(old, new))]), part, is_expected);
    }
}

#[test]
#[ignore = "needs helm"]
fn the_files_and_the_labels_of_an_unknown_cluster_are_compared() {
    let set = "apiVersion: argoproj.io/v1alpha1
kind: ApplicationSet
metadata: {name: all}
spec:
  generators: [{clusters: {selector: {matchLabels: {env: prod}}}}]
  template:
    metadata: {name: '{{name}}'}
    spec: {source: {path: chart, helm: {valueFiles: ['/envs/{{name}}.yaml']}}, syncPolicy: {automated: {prune: true}}}
";
    let cluster = "{apiVersion: v1, kind: Secret, metadata: {name: east, labels: {argocd.argoproj.io/secret-type: cluster, env: prod}}}";
    let files = [CHART, (TEMPLATE, CLAIM), ("set.yaml", set), ("cluster.yaml", cluster), ("envs/east.yaml", "a: 1")];
    for (name, text, is_reported) in [
        ("envs/east.yaml", "a: 2", true),
        ("cluster.yaml", &cluster.replace("prod", "test"), true),
        ("other.yaml", "a: 2", true),
        ("README.md", "Text", false),
    ] {
        expect(&review(&files, &[(name, text)]), "not compared", is_reported);
    }
}

#[test]
#[ignore = "needs helm"]
fn an_external_secret_is_an_input_that_inline_values_outrank() {
    let external = "{apiVersion: external-secrets.io/v1, kind: ExternalSecret, metadata: {name: a, namespace: shop},
        spec: {target: {name: s, template: {data: {values.yaml: 'keep: true'}}}}}";
    let release = format!("{RELEASE}  valuesFrom: [{{kind: Secret, name: s}}]\n  values: {{class: fast}}");
    let template = claim_of_class("{{ .Values.class }}");
    let files = [CHART, (TEMPLATE, &template), ("release.yaml", &release), ("s.yaml", external)];
    expect(&review(&files, &[("s.yaml", &external.replace("true", "false"))]), "not compared: HelmRelease", true);
    expect(&review(&files, &[("release.yaml", &release.replace("fast", "slow"))]), r#""severity":"error""#, true);
}

const REMOTE: &str = "apiVersion: argoproj.io/v1alpha1
kind: Application
metadata: {name: db, namespace: argocd}
spec: {source: {repoURL: 'https://charts.example', chart: db}, syncPolicy: {automated: {prune: true}}}
";

#[test]
fn a_changed_file_that_no_build_reads_is_not_compared_if_anything_is_unknown() {
    let plugin = REMOTE.replace("chart: db", "path: elsewhere, plugin: {name: other}");
    let foreign = REMOTE.replace("chart: db", "path: elsewhere");
    for (other, name, expected) in [
        ("", "settings/db.yaml", None),
        (REMOTE, "settings/db.yaml", Some("note")),
        (&foreign, "settings/db.yaml", Some("warning")),
        (&foreign, "settings/db.cue", Some("note")),
        (&plugin, "settings/db.cue", Some("warning")),
        (&foreign, ".yamllint.yaml", Some("note")),
        (&plugin, "README.md", None),
        (&plugin, ".github/workflows/check.yaml", None),
    ] {
        let files = [("shop.yaml", APPLICATION), ("db.yaml", other), ("apps/a.yaml", CLAIM), (name, "size: 1")];
        let [with_file, without_file] = [&files[..], &files[..3]].map(repository);
        let edited = review(&files, &[(name, "size: 2")]);
        let [deleted, added] = [(&with_file, &without_file), (&without_file, &with_file)]
            .map(|(old, new)| compare(old.path(), new.path()));
        for report in [edited, deleted, added] {
            assert_eq!(severities(&report, "not compared"), Vec::from_iter(expected), "{other} {name}: {report}");
        }
        expect(&review(&files, &[("apps/a.yaml", &CLAIM.replace("1Gi", "2Gi"))]), "not compared", false);
    }
}

/// Returns the severity of each finding whose message has some text.
fn severities(report: &str, part: &str) -> Vec<String> {
    let report = object::json::parse(report.as_bytes()).unwrap();
    let findings = report.get("findings").unwrap().as_array().unwrap().iter();
    let matching = findings.filter(|finding| finding.str_at(&["message"]).unwrap().contains(part));
    matching.map(|finding| finding.str_at(&["severity"]).unwrap().to_owned()).collect()
}

#[test]
fn a_link_with_another_target_is_a_changed_file() {
    let plugin = REMOTE.replace("chart: db", "path: elsewhere, plugin: {name: other}");
    let [old, same, new] = ["a.cue", "a.cue", "b.cue"].map(|target| {
        let root = repository(&[("db.yaml", &plugin), ("a.cue", "1"), ("b.cue", "2")]);
        std::os::unix::fs::symlink(target, root.path().join("current.cue")).unwrap();
        root
    });
    expect(&compare(old.path(), same.path()), "not compared", false);
    expect(&compare(old.path(), new.path()), "current.cue", true);
}

#[test]
fn every_edit_of_an_unknown_deployer_counts() {
    let release = RELEASE.replace("GitRepository", "HelmRepository");
    for (edit, is_reported) in [("future: 1", true), ("maxHistory: 1", true), ("interval: 1m", false)] {
        let report = review(&[("db.yaml", &release)], &[("db.yaml", &format!("{release}  {edit}"))]);
        expect(&report, "not compared: HelmRelease/shop/shop", is_reported);
    }
}

#[test]
fn a_custom_resource_that_describes_other_objects_is_not_compared() {
    let claim = "{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: ONE}}";
    for (spec, is_reported) in [
        ("repo: 'https://git.example/db', paths: [ONE]", true),
        ("helmCharts: [{chartVersion: ONE}]", true),
        (&format!("forProvider: {{manifest: {claim}}}"), true),
        ("dnsNames: [ONE]", false),
    ] {
        let object = format!("apiVersion: x.example/v1\nkind: Thing\nmetadata: {{name: a}}\nspec: {{{spec}}}");
        let report = review(&[("a.yaml", &object)], &[("a.yaml", &object.replace("ONE", "TWO"))]);
        expect(&report, "not compared: Thing/a", is_reported);
    }
}

#[test]
#[ignore = "needs kubectl"]
fn a_variable_is_followed_through_the_objects_that_pass_it_on() {
    let child = FLUX.replace("name: apps", "name: db").replace("./apps", "./db");
    let child = child.replace("kind: Secret, name: vars", "kind: ConfigMap, name: settings");
    let objects = format!("{CONFIG_MAP}data: {{COUNT: '${{V}}'}}\n---\n{child}");
    let database = STATEFUL_SET.replace("${V}", "${COUNT}");
    let files = [&with_variables(&objects)[..], &[("db/a.yaml", &database)]].concat();
    for (changed, is_used) in [("used", true), ("other", false)] {
        let report = review(&files, &[("apps/vars.yaml", &VARIABLES.replace(changed, "new"))]);
        expect(&report, "not compared: StatefulSet/shop/db", is_used);
    }
}

#[test]
fn a_deleted_namespace_deletes_the_objects_in_it() {
    let namespace = "apiVersion: v1\nkind: Namespace\nmetadata: {name: shop}";
    let kept = "name: data, namespace: shop, annotations: {argocd.argoproj.io/sync-options: Prune=false}";
    let claim = CLAIM.replace("name: data", kept);
    let files = [("shop.yaml", APPLICATION), ("apps/namespace.yaml", namespace), ("apps/claim.yaml", &claim)];
    for (remaining, action) in [("", "delete"), (claim.as_str(), "recreate")] {
        let report = review(&files, &[("apps/namespace.yaml", CONFIG_MAP), ("apps/claim.yaml", remaining)]);
        expect(&report, "Namespace/shop is deleted, which deletes it, together with the content of its volume", true);
        expect(&report, &format!(r#""action":"{action}""#), true);
        expect(&report, "orphan", false);
    }
    expect(&review(&files, &[("apps/claim.yaml", CONFIG_MAP)]), "orphan", true);
}

/// The expected results are those of kube-apiserver 1.33.4 with `kubectl apply`.
#[test]
fn only_client_side_apply_removes_the_default_strategy_of_a_deployment() {
    let workload = |kind: &str, field: &str| {
        let template = "{metadata: {labels: {a: b}}, spec: {containers: [{name: c, image: web}]}}";
        let spec = format!("{{{field} selector: {{matchLabels: {{a: b}}}}, template: {template}}}");
        format!("apiVersion: apps/v1\nkind: {kind}\nmetadata: {{name: web}}\nspec: {spec}")
    };
    let server_side = APPLICATION.replace("syncPolicy: {", "syncPolicy: {syncOptions: [ServerSideApply=true], ");
    for (application, kind, field, is_rejected) in [
        (APPLICATION, "Deployment", "strategy: {type: Recreate},", false),
        (&server_side, "Deployment", "strategy: {type: Recreate},", true),
        (APPLICATION, "StatefulSet", "updateStrategy: {type: OnDelete},", true),
    ] {
        let files = [("shop.yaml", application), ("apps/a.yaml", &workload(kind, ""))];
        expect(&review(&files, &[("apps/a.yaml", &workload(kind, field))]), r#""severity":"error""#, is_rejected);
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
fn a_secret_is_masked_as_a_key_and_around_a_variable() {
    for (value, copy, hidden) in [
        ("swordfish", "data: {swordfish: a}", "swordfish"),
        ("pg://a:swordfish@db", "data: {swordfish: 1}", "swordfish"),
        ("ab${sword}cd", "data: {a: 'ab${sword}cd'}", "sword"),
        ("ab${sword}cd", "data: {a: \"x\\nab${sword}cd\"}", "sword"),
    ] {
        let secret =
            format!("apiVersion: v1\nkind: Secret\nmetadata: {{name: s}}\nstringData: {{password: '{value}'}}");
        let files = [("s.yaml", secret.as_str()), ("a.yaml", CONFIG_MAP)];
        let report = review(&files, &[("a.yaml", &format!("{CONFIG_MAP}{copy}"))]);
        expect(&report, "(masked)", true);
        expect(&report, hidden, false);
    }
}

#[test]
#[ignore = "needs kubectl"]
fn a_part_of_a_password_is_not_named_as_a_variable() {
    let flux = FLUX.replace("substituteFrom: [{kind: Secret, name: vars}]", "substitute: {A: b}");
    let secret = "apiVersion: v1\nkind: Secret\nmetadata: {name: s}\nstringData: {password: 'ab${sword}cd'}";
    let copy = format!("{CONFIG_MAP}data: {{a: 'ab${{sword}}cd'}}");
    let files = [("flux.yaml", flux.as_str()), ("apps/a.yaml", CONFIG_MAP)];
    let report = review(&files, &[("apps/a.yaml", &copy), ("apps/s.yaml", secret)]);
    expect(&report, "variable not set: (masked)", true);
    expect(&report.replace("password", ""), "sword", false);
}

#[test]
#[ignore = "needs helm"]
fn a_chart_is_not_compared_if_it_changes_while_a_value_is_unknown() {
    let release = format!("{RELEASE}  values: {{stage: '${{V}}', tag: one}}");
    let files = [&with_variables(&release)[..], &[CHART, (TEMPLATE, CLAIM)]].concat();
    let conditional = format!("{{{{ if ne .Values.stage \"prod\" }}}}\n{CLAIM}{{{{ end }}}}");
    expect(&review(&files, &[(TEMPLATE, &conditional)]), "not compared: HelmRelease", true);
    expect(&review(&files, &[("apps/a.yaml", &release.replace("one", "two"))]), "not compared", false);
}

#[test]
fn jsonnet_or_a_plugin_in_a_directory_makes_its_application_unknown() {
    let files = [("shop.yaml", APPLICATION), ("apps/a.yaml", CLAIM), ("apps/main.jsonnet", "[]")];
    let excluding = APPLICATION.replace("path: apps", "path: apps, directory: {exclude: '*.jsonnet'}");
    expect(&review(&files, &[("shop.yaml", &excluding)]), "not compared: Application", true);
    expect(&review(&files[..2], &[("shop.yaml", &excluding)]), "not compared", false);
    let overrides = ("apps/.argocd-source.yaml", "plugin: {name: other}");
    expect(&review(&files[..2], &[overrides]), "not compared: Application", true);
}

/// Returns an ApplicationSet that deploys `apps` under the name `{{name}}`.
fn application_set(generators: &str) -> String {
    let spec = "{source: {path: apps}, destination: {name: '{{name}}'}, syncPolicy: {automated: {prune: true}}}";
    format!(
        "apiVersion: argoproj.io/v1alpha1
kind: ApplicationSet
metadata: {{name: all}}
spec: {{generators: [{generators}], template: {{metadata: {{name: '{{{{name}}}}'}}, spec: {spec}}}}}
"
    )
}

fn review_generators(old: &str, new: &str) -> String {
    review(&[("set.yaml", &application_set(old)), ("apps/a.yaml", CLAIM)], &[("set.yaml", &application_set(new))])
}

fn with_options(options: &str) -> String {
    APPLICATION.replace("path: apps", &format!("path: apps, {options}"))
}

#[test]
fn a_field_that_is_not_modelled_makes_its_deployer_unknown() {
    let unknown = with_options("directory: {disableExtensionFilter: true}");
    let files = [("shop.yaml", APPLICATION), ("apps/a.yaml", CLAIM)];
    let report = review(&files, &[("shop.yaml", &unknown), ("apps/b.yaml", &CONFIG_MAP.replace("settings", "BAD"))]);
    expect(&report, "not compared: Application", true);
    expect(&report, "the effect of spec.source.directory.disableExtensionFilter is unknown", true);
    expect(&report, r#""severity":"error""#, false);
    expect(&review(&[("shop.yaml", &unknown), files[1]], &[]), "not compared", false);
}

#[test]
fn removing_one_of_two_cluster_generators_deletes_objects() {
    let [prod, test] =
        ["prod", "test"].map(|env| format!("{{clusters: {{selector: {{matchLabels: {{env: {env}}}}}}}}}"));
    let both = format!("{prod}, {test}");
    for single in [&prod, &test] {
        expect(&review_generators(&both, single), "data loss", true);
        for report in [review_generators(single, &both), review_generators(&both, &format!("{test}, {prod}"))] {
            expect(&report, "data loss", false);
            expect(&report, "not compared", false);
        }
    }
}

#[test]
fn an_edit_to_generators_with_placeholders_is_unknown_unless_it_only_adds() {
    let matrix = "{matrix: {generators: [{clusters: {values: {a: one}}}, {list: {elements: [{b: c}]}}]}}";
    expect(&review_generators(matrix, &matrix.replace("one", "two")), "not compared: ApplicationSet", true);
    expect(&review_generators(matrix, &matrix.replace("{b: c}", "{b: c}, {b: d}")), "not compared", false);
    for overlay in ["{list: {elements: [{server: a, b: c}]}}", "{clusters: {selector: {matchLabels: {a: b}}}}"] {
        let merge = format!(
            "{{merge: {{mergeKeys: [server], generators: [{{clusters: {{values: {{a: one}}}}}}, {overlay}]}}}}"
        );
        expect(&review_generators(&merge, &merge.replace("one", "two")), "not compared: ApplicationSet", true);
        expect(&review_generators(&merge, &merge), "not compared", false);
        let set = application_set(&merge);
        let report =
            review(&[("set.yaml", &set), ("apps/a.yaml", CLAIM)], &[("apps/a.yaml", &CLAIM.replace("data}", "BAD}"))]);
        expect(&report, "the parameters of its ApplicationSet are unknown", true);
    }
}

#[test]
fn a_git_generator_has_nested_files_and_a_revision() {
    let set =
        application_set("{git: {repoURL: 'https://git.example/a', revision: main, files: [{path: 'envs/*/a.json'}]}}");
    let files = [("set.yaml", &*set), ("apps/a.yaml", CLAIM), ("envs/a/a.json", r#"{"name": "a"}"#)];
    let old = repository(&[&files[..], &[("envs/eu/b/a.json", r#"{"name": "b"}"#)]].concat());
    expect(&compare(old.path(), repository(&files).path()), "data loss in the cluster b", true);
    for (from, to, is_unknown) in [("main", "v1.0.0", true), ("example/a", "example/b", true), ("main", "HEAD", false)]
    {
        expect(&review(&files, &[("set.yaml", &set.replace(from, to))]), "not compared: ApplicationSet", is_unknown);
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
    let deployment = "apiVersion: apps/v1
kind: Deployment
metadata: {name: web}
spec:
  selector: {matchLabels: {app: web}}
  template: {metadata: {labels: {app: web}}, spec: {containers: [{name: web, image: web}]}}
";
    let files =
        [("shop.yaml", APPLICATION), ("apps/a.yaml", deployment), ("apps/kustomization.yaml", "resources: [a.yaml]")];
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
fn a_changed_chart_with_lookup_is_not_compared() {
    let guarded =
        format!("{{{{ if not (lookup \"v1\" \"PersistentVolumeClaim\" \"shop\" \"data\") }}}}\n{CLAIM}{{{{ end }}}}");
    let files = |template| [CHART, ("release.yaml", RELEASE), (TEMPLATE, template)];
    expect(&review(&files(CLAIM), &[(TEMPLATE, &guarded)]), "not compared: HelmRelease", true);
    expect(&review(&files(&guarded), &[]), "not compared", false);
    expect(&review(&files(CLAIM), &[(TEMPLATE, &format!("# lookup\n{CLAIM}"))]), "not compared", false);
}

#[test]
#[ignore = "needs helm"]
fn flux_leaves_ignored_files_out_of_a_chart() {
    let files = [CHART, ("release.yaml", RELEASE), (TEMPLATE, CLAIM), ("chart/templates/b.yaml", CONFIG_MAP)];
    expect(&review(&files, &[(".sourceignore", "a.*")]), "data loss", true);
    expect(&review(&files, &[(".sourceignore", "*.md")]), "data loss", false);
}

#[test]
#[ignore = "needs helm"]
fn a_job_that_is_named_after_the_revision_is_replaced() {
    for (suffix, is_rejected) in [("{{ .Release.Revision }}", false), ("1", true)] {
        let job = "apiVersion: batch/v1
kind: Job
metadata: {name: 'migrate-SUFFIX'}
spec: {template: {spec: {restartPolicy: Never, containers: [{name: a, image: one}]}}}
"
        .replace("SUFFIX", suffix);
        let files = [CHART, ("release.yaml", RELEASE), (TEMPLATE, &job)];
        expect(&review(&files, &[(TEMPLATE, &job.replace("one", "two"))]), r#""severity":"error""#, is_rejected);
    }
}

#[test]
fn a_value_of_a_secret_in_braces_is_masked() {
    let secret = "apiVersion: v1\nkind: Secret\nmetadata: {name: s}\nstringData: {password: old}";
    let report = review(&[("s.yaml", secret)], &[("s.yaml", &secret.replace("old", "{swordfish}"))]);
    expect(&report, "stringData.password", true);
    expect(&report, "swordfish", false);
}

#[test]
fn an_autoscaler_can_scale_claims_away() {
    let autoscaler = |kind: &str, range: &str| {
        let target = "scaleTargetRef: {apiVersion: apps/v1, kind: StatefulSet, name: db}";
        format!("apiVersion: {kind}\nmetadata: {{name: db}}\nspec: {{{target}, {range}}}")
    };
    let range = |min: u8, max: u8| {
        autoscaler("autoscaling/v2\nkind: HorizontalPodAutoscaler", &format!("minReplicas: {min}, maxReplicas: {max}"))
    };
    let deleting = STATEFUL_SET.replace("${V}", "3");
    let retaining = deleting.replace("Delete", "Retain");
    for (sets, old, new, is_lost) in [
        ([&deleting; 2], String::new(), range(1, 5), true),
        ([&deleting; 2], String::new(), range(3, 5), false),
        ([&deleting; 2], String::new(), autoscaler("keda.sh/v1alpha1\nkind: ScaledObject", "triggers: []"), true),
        ([&deleting; 2], range(3, 5), range(3, 4), true),
        ([&deleting; 2], range(3, 5), range(4, 6), false),
        ([&deleting; 2], range(1, 5), range(1, 5), false),
        ([&deleting; 2], range(3, 5), String::new(), true),
        ([&retaining, &deleting], range(3, 5), range(3, 5), true),
        ([&retaining; 2], range(3, 5), range(1, 2), false),
    ] {
        let report = review(&[("a.yaml", sets[0]), ("b.yaml", &old)], &[("a.yaml", sets[1]), ("b.yaml", &new)]);
        assert_eq!(report.contains("data loss"), is_lost, "{old} {new}: {report}");
    }
}

/// Returns an Application that deploys the directory `children`.
fn parent() -> String {
    APPLICATION
        .replace("name: shop", "name: root")
        .replace("path: apps", "path: children")
        .replace("prod", "in-cluster")
}

fn with_finalizer(application: &str) -> String {
    application.replace("argocd}", "argocd, finalizers: [resources-finalizer.argocd.argoproj.io]}")
}

#[test]
fn a_recreated_deployer_deletes_its_objects() {
    let parent = parent().replace("syncPolicy: {", "syncPolicy: {syncOptions: [Replace=true, Force=true], ");
    for (child, is_lost) in [(&*with_finalizer(APPLICATION), true), (APPLICATION, false)] {
        let files = [("root.yaml", &*parent), ("children/shop.yaml", child), ("apps/a.yaml", CLAIM)];
        expect(&review(&files, &[("children/a.yaml", CONFIG_MAP)]), "data loss", is_lost);
    }
}

#[test]
fn a_deployer_still_prunes_when_its_parent_is_renamed() {
    let parent = with_finalizer(&parent());
    let files = [("root.yaml", &*parent), ("children/shop.yaml", APPLICATION), ("apps/a.yaml", CLAIM)];
    for (object, is_lost) in [(CONFIG_MAP, true), (CLAIM, false)] {
        let report = review(&files, &[("root.yaml", &parent.replace("root", "top")), ("apps/a.yaml", object)]);
        expect(&report, "data loss", is_lost);
    }
}

#[test]
fn an_orphaned_deployer_keeps_pruning() {
    let parent = parent().replace("prune: true", "prune: false");
    let old = repository(&[("root.yaml", &parent), ("children/a.yaml", APPLICATION), ("apps/a.yaml", CLAIM)]);
    for (file, is_reported) in
        [(("apps/a.yaml", CONFIG_MAP), true), (("apps/a.yaml", CLAIM), false), (("README", ""), false)]
    {
        let new = repository(&[("root.yaml", &parent), ("children/a.yaml", CONFIG_MAP), file]);
        expect(&compare(old.path(), new.path()), "keeps running", is_reported);
    }
}

#[test]
fn a_claim_does_not_move_between_two_environments() {
    for (other, is_lost) in [(CONFIG_MAP, true), (&CONFIG_MAP.replace("settings", "other"), false)] {
        let files = [("prod/a.yaml", CONFIG_MAP), ("test/a.yaml", other), ("prod/b.yaml", CLAIM)];
        expect(&review(&files, &[("prod/b.yaml", ""), ("test/b.yaml", CLAIM)]), "data loss", is_lost);
    }
}

#[test]
fn a_custom_resource_can_request_storage_at_any_depth() {
    for (spec, is_lost) in
        [("kafka: {storage: {size: 1Gi}}", true), ("nodeSets: [{volumeClaimTemplates: []}]", true), ("size: 1", false)]
    {
        let object = format!("apiVersion: x.example/v1\nkind: Thing\nmetadata: {{name: a}}\nspec: {{{spec}}}");
        expect(&review(&[("a.yaml", &object)], &[("a.yaml", CONFIG_MAP)]), "data loss", is_lost);
    }
}

#[test]
fn an_edit_of_a_shared_policy_is_not_compared() {
    let policy = "{apiVersion: core.oam.dev/v1alpha1, kind: Policy, metadata: {name: a}, type: topology, properties: {clusters: [eu, us]}}";
    expect(&review(&[("a.yaml", policy)], &[("a.yaml", &policy.replace("eu, ", ""))]), "not compared: Policy/a", true);
}

#[test]
#[ignore = "needs kubectl"]
fn an_unknown_transformer_can_delete_known_objects() {
    let file = "apps/kustomization.yaml";
    let files = [&with_variables(CLAIM)[..], &[(file, "resources: [a.yaml, vars.yaml]")]].concat();
    for (edit, severity) in [
        ((file, "resources: [a.yaml, vars.yaml]\ncomponents: [https://git.example/a]"), "warning"),
        ((file, "resources: [a.yaml, vars.yaml, https://git.example/a]"), "note"),
        ((".sourceignore", "kustomization.yaml"), "warning"),
    ] {
        assert_eq!(severities(&review(&files, &[edit]), "not compared: Kustomization"), [severity], "{edit:?}");
    }
}

#[test]
#[ignore = "needs kubectl"]
fn a_variable_is_masked_even_if_it_is_short_or_its_secret_fails_to_build() {
    let copy = format!("{CONFIG_MAP}data: {{a: '${{V}}'}}");
    for (value, resources) in [("swordfish", "resources: [s.yaml, absent.yaml]"), ("47119", "resources: [s.yaml]")] {
        let secret = format!("apiVersion: v1\nkind: Secret\nmetadata: {{name: vars}}\nstringData: {{V: '{value}'}}");
        let files = [
            ("flux.yaml", FLUX),
            ("apps/a.yaml", CONFIG_MAP),
            ("s/s.yaml", &secret),
            ("s/kustomization.yaml", resources),
        ];
        let report = review(&files, &[("apps/a.yaml", &copy)]);
        expect(&report, "(masked)", true);
        expect(&report, value, false);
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
fn a_base_that_is_no_longer_included_is_deleted() {
    let file = "prod/kustomization.yaml";
    for object in [CLAIM, &with_finalizer(APPLICATION)] {
        let files = [
            ("base/a.yaml", object),
            ("base/kustomization.yaml", "resources: [a.yaml]"),
            ("apps/a.yaml", &CLAIM.replace("data}", "other}")),
            ("prod/a.yaml", CONFIG_MAP),
            (file, "resources: [a.yaml, ../base]"),
        ];
        let report = review(&files, &[(file, "resources: [a.yaml]")]);
        expect(&report, "data loss", true);
        expect(&review(&files, &[]), r#""changes":[]"#, true);
    }
}

#[test]
#[ignore = "needs kubectl"]
fn a_claim_that_moves_out_of_a_kustomization_is_deleted() {
    let file = "prod/kustomization.yaml";
    let files = [(file, "resources: [a.yaml, b.yaml]"), ("prod/a.yaml", CONFIG_MAP), ("prod/b.yaml", CLAIM)];
    let edits = [(file, "resources: [a.yaml]"), ("prod/b.yaml", ""), ("archive/b.yaml", CLAIM)];
    expect(&review(&files, &edits), "data loss", true);
}

const JOB: &str = "apiVersion: batch/v1
kind: Job
metadata: {name: migrate}
spec: {template: {spec: {restartPolicy: Never, containers: [{name: a, image: 'web:1'}]}}}
";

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
fn neither_an_unchanged_variable_nor_a_hook_excuses_an_update_by_flux() {
    let volume = "{apiVersion: v1, kind: PersistentVolume, metadata: {name: a},
        spec: {capacity: {storage: 1Gi}, accessModes: [ReadWriteMany], nfs: {server: '${V}', path: /web}}}";
    let hook = JOB.replace("migrate", "migrate, annotations: {helm.sh/hook: pre-install}");
    for object in [volume, &JOB.replace("web", "${V}/web"), &hook] {
        let report = review(&with_variables(object), &[("apps/a.yaml", &object.replace("web", "new"))]);
        assert_eq!(severities(&report, "immutable"), ["error"], "{report}");
    }
}

#[test]
#[ignore = "needs helm"]
fn a_chart_without_a_deployer_is_reviewed_as_an_upgrade() {
    let hook = CLAIM.replace("name: data", "name: data, annotations: {helm.sh/hook: pre-upgrade}");
    let installed = format!("{{{{ if .Release.IsInstall }}}}\n{CLAIM}{{{{ end }}}}");
    let values = "chart/values-prod.yaml";
    let files = |template| [CHART, (TEMPLATE, template), ("chart/templates/b.yaml", CONFIG_MAP), (values, "a: 1")];
    for template in [&hook, &installed] {
        expect(&review(&files(CLAIM), &[(TEMPLATE, template)]), "data loss", true);
        expect(&review(&files(template), &[]), r#""changes":[]"#, true);
    }
    expect(&review(&files(CLAIM), &[(values, "a: 2")]), "not compared", true);
}

#[test]
fn a_bound_claim_is_replaced_only_with_the_name_of_its_volume() {
    let application = APPLICATION.replace("syncPolicy: {", "syncPolicy: {syncOptions: [Replace=true], ");
    let claim = claim_of_class("fast");
    for (claim, is_rejected) in [(&claim, true), (&claim.replace("spec: {", "spec: {volumeName: a, "), false)] {
        let report = review(
            &[("shop.yaml", &application), ("apps/a.yaml", claim)],
            &[("apps/a.yaml", &claim.replace("1Gi", "2Gi"))],
        );
        expect(&report, r#""severity":"error""#, is_rejected);
    }
}

#[test]
fn a_deployer_that_starts_to_replace_is_rejected_by_an_unchanged_claim() {
    let forced = RELEASE.replace("spec:\n", "spec:\n  upgrade: {force: true}\n");
    let report = review(&[("shop.yaml", RELEASE), CHART, (TEMPLATE, CLAIM)], &[("shop.yaml", &forced)]);
    assert_eq!(severities(&report, "also removes the fields"), ["error"], "{report}");
}

#[test]
fn a_release_that_gains_a_duplicate_gets_a_warning() {
    for edited in [format!("{CONFIG_MAP}data: {{a: b, a: c}}"), format!("{CONFIG_MAP}---\n{CONFIG_MAP}")] {
        let report = review(&[("shop.yaml", RELEASE), CHART, (TEMPLATE, CONFIG_MAP)], &[(TEMPLATE, &edited)]);
        assert!(severities(&report, "").contains(&"warning".to_owned()), "{report}");
    }
}

#[test]
fn the_common_metadata_of_a_release_is_validated() {
    let labelled = format!("{RELEASE}  commonMetadata: {{labels: {{team: 'a b'}}}}");
    let report = review(&[("shop.yaml", RELEASE), CHART, (TEMPLATE, CONFIG_MAP)], &[("shop.yaml", &labelled)]);
    assert_eq!(severities(&report, "a b"), ["error"], "{report}");
}
