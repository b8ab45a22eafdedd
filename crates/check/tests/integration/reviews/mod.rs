//! Reviews of a change between two copies of a repository.

mod alternatives;
mod applications;
mod artifacts;
mod builds;
mod clusters;
mod coverage;
mod deletions;
mod dependencies;
mod derivations;
mod duplicates;
mod encryption;
mod focus;
mod generators;
mod handovers;
mod hazards;
mod hooks;
mod interim;
mod lags;
mod leftovers;
mod marks;
mod masking;
mod merges;
mod obstacles;
mod operations;
mod operator;
mod overrides;
mod ownership;
mod partial;
mod prerequisites;
mod readers;
mod references;
mod refusals;
mod releases;
mod renames;
mod renderers;
mod sets;
mod stand_ins;
mod supplies;
mod tenants;
mod uncompared;
mod updates;
mod workloads;

use check::internal::{Settings, Sources, read_current, read_repository, run};
use std::path::Path;
use std::process::Command;
use std::time::Duration;
use tempfile::TempDir;

type Files<'a> = [(&'a str, &'a str)];

thread_local! {
    /// The cases of one test often build the same files, and starting kubectl or Helm takes most of their time.
    static CACHE: TempDir = tempfile::tempdir().unwrap();
}

const CLAIM: &str = "apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: data}
spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
";
const CONFIG_MAP: &str = "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: settings}\n";
const DEPLOYMENT: &str = "apiVersion: apps/v1
kind: Deployment
metadata: {name: web}
spec:
  selector: {matchLabels: {app: web}}
  template: {metadata: {labels: {app: web}}, spec: {containers: [{name: web, image: web}]}}
";
const APPLICATION: &str = "apiVersion: argoproj.io/v1alpha1
kind: Application
metadata: {name: shop, namespace: argocd}
spec: {destination: {name: prod, namespace: default}, source: {repoURL: git, path: apps}, syncPolicy: {automated: {prune: true}}, project: main}
";
const RELEASE: &str = "apiVersion: helm.toolkit.fluxcd.io/v2
kind: HelmRelease
metadata: {name: shop, namespace: shop}
spec:
  interval: 1h
  chart: {spec: {chart: chart, reconcileStrategy: Revision, sourceRef: {kind: GitRepository, name: flux-system}}}
";
const CHART: (&str, &str) = ("chart/Chart.yaml", "{apiVersion: v2, name: shop, version: 1.0.0}");
const WIDGETS: &str = "apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: widgets.example.com}
spec:
  group: example.com
  scope: Namespaced
  names: {plural: widgets, kind: Widget}
  versions: [{name: v1, served: true, storage: true, schema: {openAPIV3Schema: {type: object}}}]
";
const FORCED_SYNC: &str = "operation: {sync: {syncStrategy: {hook: {force: true}}}}";
const TEMPLATE: &str = "chart/templates/a.yaml";

/// Returns [`CLAIM`] as a flow mapping, which another object can embed.
fn embedded_claim() -> String {
    format!("{{{}}}", CLAIM.trim().replace('\n', ", "))
}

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
    let skip_kinds = || kinds.iter().map(|kind| (*kind).to_owned()).collect();
    compare_sources([old, new].map(|root| Sources { skip_kinds: skip_kinds(), ..sources(root) }))
}

/// Allows changes without a CRD, whose warnings would satisfy any test that expects some warning.
fn compare_sources([old, new]: [Sources; 2]) -> String {
    let old = read_repository(&old);
    let new = read_current(&new, Some(&old));
    let options = check::Options { ignore_missing_schemas: true, ..Default::default() };
    run(&new, Some(&old), &Settings { reviews: true, options, ..Settings::default() }).unwrap().json(&new.coverage)
}

fn sources(root: &Path) -> Sources {
    Sources {
        paths: vec![root.to_owned()],
        exclude: Vec::new(),
        reserved: Vec::new(),
        schemas: Vec::new(),
        skip_kinds: Vec::new(),
        variables: Default::default(),
        charts: Vec::new(),
        values: Vec::new(),
        namespace: "default".to_owned(),
        versions: Vec::new(),
        build: true,
        remote_bases: false,
        timeout: Duration::from_secs(600),
        cache: Some(CACHE.with(|cache| cache.path().to_owned())),
        caches_builds: true,
        require_coverage: false,
        reviews: true,
        semantics: Default::default(),
        work_tree: None,
        unused: Vec::new(),
        included: Vec::new(),
    }
}

fn review(files: &Files, edits: &Files) -> String {
    compare(repository(files).path(), repository(&[files, edits].concat()).path())
}

#[track_caller]
fn expect(report: &str, part: &str, is_expected: bool) {
    assert_eq!(report.contains(part), is_expected, "{part}: {report}");
}

const FLUX: &str = "apiVersion: kustomize.toolkit.fluxcd.io/v1
kind: Kustomization
metadata: {name: apps, namespace: shop}
spec:
  interval: 1h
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

const REMOTE: &str = "apiVersion: argoproj.io/v1alpha1
kind: Application
metadata: {name: db, namespace: argocd}
spec: {source: {repoURL: 'https://charts.example', chart: db, targetRevision: '*'}, syncPolicy: {automated: {prune: true}}, project: main}
";

/// Returns the severity of each finding whose message has some text.
fn severities(report: &str, part: &str) -> Vec<String> {
    let report = object::json::parse(report.as_bytes()).unwrap();
    let findings = report.get("findings").unwrap().as_array().unwrap().iter();
    let matching = findings.filter(|finding| finding.str_at(&["message"]).unwrap().contains(part));
    matching.map(|finding| finding.str_at(&["severity"]).unwrap().to_owned()).collect()
}

/// Returns an ApplicationSet that deploys `apps` under the name `{{name}}`.
fn application_set(generators: &str) -> String {
    let spec = "{project: main, source: {repoURL: git, path: apps}, destination: {name: '{{name}}', namespace: default}, syncPolicy: {automated: {prune: true}}}";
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

const JOB: &str = "apiVersion: batch/v1
kind: Job
metadata: {name: migrate}
spec: {template: {spec: {restartPolicy: Never, containers: [{name: a, image: 'web:1'}]}}}
";

fn with_sync_options(options: &str) -> String {
    APPLICATION.replace("syncPolicy: {", &format!("syncPolicy: {{syncOptions: [{options}], "))
}

fn annotated(object: &str, annotations: &str) -> String {
    object.replace("metadata: {", &format!("metadata: {{annotations: {{{annotations}}}, "))
}

const HTTP_CHART: &str = "https://charts.example\nshop\n1.0.0";

/// Returns a cache with the chart `shop`. `address` has its URL, its name and its version.
fn cache_with(address: &str, template: &str) -> TempDir {
    cache_with_files(address, &[(TEMPLATE, template)])
}

fn cache_with_files(address: &str, files: &Files) -> TempDir {
    let cache = repository(&[&[CHART], files].concat());
    let mut package = Command::new("helm");
    assert!(package.args(["package", "chart", "-d", "charts"]).current_dir(&cache).output().unwrap().status.success());
    let digest = ring::digest::digest(&ring::digest::SHA256, address.as_bytes());
    let key = String::from_iter(digest.as_ref().iter().map(|byte| format!("{byte:02x}")));
    let charts = cache.path().join("charts");
    std::fs::rename(charts.join("shop-1.0.0.tgz"), charts.join(format!("{key}.tgz"))).unwrap();
    cache
}
