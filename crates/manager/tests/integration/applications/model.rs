//! A seeded model test of the invariants of Applications. [`data`] checks the one about data-bearing objects.
//!
//! Two Applications share an object. Random edits, rollbacks, deletions and third-party changes are applied to the
//! cluster and to a model. The controller is killed at each of its requests: the server executes the request, but the
//! response never arrives. Every delete is checked against the model, and the cluster must converge to the model.

mod data;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use tokio::time::Instant;

use application::api::{kinds, names, status};
use application::{Controller, Options, ops};
use bytes::Bytes;
use client::resources::{CONFIG_MAPS, JOBS, SECRETS};
use client::{BoxFuture, Client, Error, ListParams, Response, Transport};
use object::{Value, json};
use parking_lot::Mutex;
use tokio::sync::Notify;

use crate::applications::fixture::{Fixture, component, condition, with};
use crate::applications::safety::{finish_job, job};

/// The requests of all incarnations of the controller.
#[derive(Default)]
struct Log {
    /// How often each request has been sent since the last operation.
    attempts: BTreeMap<String, usize>,
    deleted: Vec<String>,
    runs: BTreeMap<String, usize>,
}

/// The connection of one incarnation.
struct Crashing {
    inner: Arc<dyn Transport>,
    log: Arc<Mutex<Log>>,
    crashes: bool,
    is_dead: AtomicBool,
    died: Notify,
    /// Keeps a crash from cutting off a request that is not logged yet.
    turn: tokio::sync::Mutex<()>,
}

impl Transport for Crashing {
    fn send(&self, request: http::Request<Bytes>) -> BoxFuture<'_, Result<Response, Error>> {
        Box::pin(async move {
            let line = format!("{} {}", request.method(), request.uri());
            // Caches and Events have no effect on the state after a crash.
            if !(line.contains("/namespaces/") || line.contains("/resourcetrackers/") || line.starts_with("POST"))
                || line.contains("/events")
            {
                return self.inner.send(request).await;
            }
            let _turn = self.turn.lock().await;
            if self.is_dead.load(Ordering::SeqCst) {
                return std::future::pending().await;
            }
            let body = json::parse(request.body()).unwrap_or_default();
            let name = request.uri().path().rsplit('/').next().unwrap().to_owned();
            let response = self.inner.send(request).await?;
            let attempts = {
                let mut log = self.log.lock();
                if line.starts_with("DELETE /api/v1") {
                    log.deleted.push(name);
                } else if name == "jobs" && response.status() == 201 && !line.contains("dryRun") {
                    *log.runs.entry(body.name().to_owned()).or_default() += 1;
                }
                let attempts = log.attempts.entry(format!("{line} {}", body.name())).or_default();
                *attempts += 1;
                *attempts
            };
            // An operation writes its tracker and its status several times.
            let is_read = line.starts_with("GET") || line.contains("dryRun");
            if self.crashes && attempts <= if is_read { 1 } else { 3 } {
                self.is_dead.store(true, Ordering::SeqCst);
                self.died.notify_one();
                return std::future::pending().await;
            }
            Ok(response)
        })
    }
}

async fn supervise(inner: Arc<dyn Transport>, log: Arc<Mutex<Log>>, crashes: bool) {
    loop {
        let (inner, log) = (inner.clone(), log.clone());
        let connection =
            Arc::new(Crashing { inner, log, crashes, is_dead: false.into(), died: Notify::new(), turn: ().into() });
        let options = Options { revision_limit: 100, resync: Duration::from_secs(86_400), ..Options::default() };
        tokio::select! {
            () = Controller::new(&Client::new(connection.clone()), options).run() => {}
            () = connection.died.notified() => {}
        }
    }
}

#[derive(Clone, Copy, Debug)]
struct Version {
    number: u64,
    has_extra: bool,
    has_job: bool,
    /// `propagation: orphan` for the ConfigMap `APP-main`.
    protects: bool,
    /// `apply-once` for the value in `APP-main`.
    tolerates_drift: bool,
}

impl Version {
    fn spec(self, app: &str) -> String {
        let data = format!("{{k: '{}'}}", self.number);
        let strings = if self.has_extra { "stringData: {mine: x}" } else { "type: Opaque" };
        let mut components = vec![
            component("main", &format!("{app}-main"), &data),
            component("shared", "shared", "{k: shared}"),
            format!(
                "{{name: secret, type: k8s-objects, properties: {{objects: [{{apiVersion: v1, kind: Secret, metadata: {{name: {app}}}, {strings}}}]}}}}"
            ),
        ];
        components.extend(self.has_extra.then(|| component("extra", &format!("{app}-extra"), &data)));
        components.extend(self.has_job.then(|| job(&format!("{app}-{}", self.number))));
        let propagation = if self.protects { "orphan" } else { "cascading" };
        let policies = format!(
            "policies: [\
             {{name: share, type: shared-resource, properties: {{rules: [{{selector: {{resourceNames: [shared]}}}}]}}}}, \
             {{name: gc, type: garbage-collect, properties: {{continueOnFailure: true, rules: [{{selector: {{componentNames: [main]}}, propagation: {propagation}}}]}}}}, \
             {{name: once, type: apply-once, properties: {{enable: {}, rules: [{{selector: {{componentNames: [main]}}, strategy: {{path: [data.k], affect: onStateKeep}}}}]}}}}]",
            self.tolerates_drift
        );
        with(&components, &policies)
    }
}

/// Replacements that make a spec invalid.
const TYPOS: [(&str, &str); 5] = [
    ("type: k8s-objects", "type: k8s-object"),
    ("{objects:", "{object:"),
    ("onStateKeep", "OnStateKeep"),
    ("enable:", "enabled:"),
    ("name: shared, type", "name: main, type"),
];

#[derive(Default)]
struct App {
    /// The versions that succeeded, the deployed one last.
    versions: Vec<Version>,
    is_invalid: bool,
    /// The expected value in `APP-main`, if it is expected to exist.
    main: Option<String>,
    has_foreign_key: bool,
}

struct World {
    f: Fixture,
    log: Arc<Mutex<Log>>,
    apps: BTreeMap<&'static str, App>,
    runs: BTreeMap<String, usize>,
    random: u64,
    story: Vec<String>,
}

/// Advances a generator, and returns a number below `bound`.
fn below(random: &mut u64, bound: u64) -> u64 {
    *random = random.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
    (*random >> 33) % bound
}

impl World {
    fn below(&mut self, bound: u64) -> u64 {
        below(&mut self.random, bound)
    }

    async fn operate(&mut self, number: u64) {
        let name = if self.below(2) == 0 { "pinned" } else { "plain" };
        let [has_extra, has_job, protects, tolerates_drift] = [(); 4].map(|()| self.below(2) == 0);
        let version = Version { number, has_extra, has_job, protects, tolerates_drift };
        let (choice, (right, wrong)) = (self.below(10), TYPOS[usize::try_from(self.below(5)).unwrap()]);
        let annotations =
            if name == "pinned" { format!("{{app.oam.dev/publishVersion: p{number}}}") } else { "{}".to_owned() };
        let (f, app, main) = (&self.f, self.apps.entry(name).or_default(), format!("{name}-main"));
        let operation = match (app.versions.last().copied(), choice) {
            (Some(_), 0 | 1) => {
                // The invalid spec also drops every protection of the deployed version.
                let careless = Version { has_extra: false, protects: false, tolerates_drift: false, ..version };
                f.apply(name, &annotations, &careless.spec(name).replacen(right, wrong, 1)).await;
                app.is_invalid = true;
                wrong
            }
            (Some(_), 2 | 3) if app.is_invalid || app.versions.len() > 1 => {
                ops::rollback::rollback(&f.client, &f.namespace, name, None).await.unwrap();
                if !std::mem::take(&mut app.is_invalid) {
                    let target = app.versions.remove(app.versions.len() - 2);
                    app.versions.push(target);
                    app.main = Some(target.number.to_string());
                    // Only a published version keeps its tracker, and with it the record of its Job.
                    self.runs
                        .entry(format!("{name}-{}", target.number))
                        .and_modify(|runs| *runs += usize::from(name == "plain"));
                }
                "rollback"
            }
            (Some(deployed), 4) => {
                f.delete(&kinds::APPLICATIONS, name).await;
                *app = App { main: app.main.take().filter(|_| deployed.protects), ..App::default() };
                "delete"
            }
            (Some(deployed), 5 | 6) => {
                f.edit(&CONFIG_MAPS, &main, "{data: {k: drifted}}").await;
                f.edit(&SECRETS, name, "{stringData: {theirs: x}}").await;
                app.has_foreign_key = true;
                if deployed.tolerates_drift {
                    app.main = Some("drifted".to_owned());
                }
                "third-party edit"
            }
            (Some(deployed), 7) => {
                // Corrections within a minute of each other back off, up to five minutes. The model has no such conflict.
                tokio::time::sleep(Duration::from_secs(70)).await;
                f.delete(&CONFIG_MAPS, &if deployed.has_extra { format!("{name}-extra") } else { "shared".to_owned() })
                    .await;
                "third-party delete"
            }
            (deployed, _) => {
                if deployed.is_none() && app.main.is_some() {
                    f.delete(&CONFIG_MAPS, &main).await;
                }
                f.apply(name, &annotations, &version.spec(name)).await;
                app.versions.push(version);
                (app.is_invalid, app.main) = (false, Some(number.to_string()));
                self.runs.extend(has_job.then(|| (format!("{name}-{number}"), 1)));
                "edit"
            }
        };
        self.story.push(format!("{name}: {operation}; deployed {:?}", app.versions.last()));
    }

    /// Returns the expected ConfigMaps and Secrets with their data.
    fn expected(&self) -> BTreeMap<String, String> {
        let mut objects = BTreeMap::new();
        for (name, app) in &self.apps {
            objects.extend(app.main.as_ref().map(|value| (format!("{name}-main"), format!("k={value}"))));
            let Some(deployed) = app.versions.last() else { continue };
            objects.extend(deployed.has_extra.then(|| (format!("{name}-extra"), format!("k={}", deployed.number))));
            objects.insert("shared".to_owned(), "k=shared".to_owned());
            let keys = [deployed.has_extra.then_some("mine=eA=="), app.has_foreign_key.then_some("theirs=eA==")];
            objects.insert((*name).to_owned(), keys.into_iter().flatten().collect());
        }
        objects
    }

    /// Returns the first difference between the cluster and the model.
    async fn difference(&self) -> Option<String> {
        let (f, mut live, mut sharers) = (&self.f, BTreeMap::new(), BTreeSet::new());
        for (name, app) in &self.apps {
            let object = f.get(&kinds::APPLICATIONS, name).await;
            let is_settled = object.as_ref().map_or(app.versions.is_empty(), |it| {
                let is_ready = condition(it, "Ready").0 == "True" && it.annotation(names::ROLLBACK_TO).is_none();
                !app.versions.is_empty()
                    && it.at(&["status", "observedGeneration"]) == it.at(&["metadata", "generation"])
                    && if app.is_invalid {
                        status::failure(it).is_some()
                    } else {
                        is_ready && it.str_at(&["status", "status"]) == Some("running")
                    }
            });
            if !is_settled {
                return Some(format!(
                    "{name}: {:?}",
                    object.as_ref().and_then(|it| it.get("status")).map(json::to_string)
                ));
            }
        }
        for resource in [CONFIG_MAPS, SECRETS, JOBS] {
            for object in f.client.api(&resource).list(&f.namespace, &ListParams::default()).await.unwrap().items {
                let data = object.get("data").and_then(Value::as_object).cloned().unwrap_or_default();
                let data: String =
                    data.iter().map(|(key, value)| format!("{key}={}", value.as_str().unwrap())).collect();
                live.insert(object.name().to_owned(), data);
                sharers.extend(
                    object.annotation(names::SHARED_BY).into_iter().flat_map(|all| all.split(',')).map(str::to_owned),
                );
            }
        }
        let deployed = self.apps.values().filter(|app| !app.versions.is_empty()).count();
        (live != self.expected() || sharers.len() != deployed)
            .then(|| format!("{live:?} shared by {sharers:?}, expected {:?}", self.expected()))
    }

    async fn converge(&self) {
        let (f, story, begin) = (&self.f, &self.story, Instant::now());
        while let Some(difference) = self.difference().await {
            assert!(begin.elapsed() < Duration::from_secs(120), "{difference}\n{story:#?}");
            for job in f.client.api(&JOBS).list(&f.namespace, &ListParams::default()).await.unwrap().items {
                if job.at(&["status", "conditions"]).is_none() {
                    finish_job(f, job.name(), true).await;
                }
            }
            tokio::time::sleep(Duration::from_millis(40)).await;
        }
        let mut log = self.log.lock();
        for name in std::mem::take(&mut log.deleted) {
            assert!(!self.expected().contains_key(&name), "{name} was deleted\n{story:#?}");
        }
        assert_eq!(log.runs, self.runs, "{story:#?}");
        log.attempts.clear();
    }
}

/// Runs operations for a seed. `MODEL_SEED` selects another sequence.
async fn check(seed: u64, operations: u64, crashes: bool) {
    let random = std::env::var("MODEL_SEED").map_or(test_seed::vary(seed), |other| other.parse().unwrap());
    let (mut f, log) = (Fixture::new().await, Arc::<Mutex<Log>>::default());
    f.running.abort();
    f.running = tokio::spawn(supervise(f.connect_apart().0, log.clone(), crashes));
    let story = vec![format!("seed {random}")];
    let mut world = World { f, log, apps: BTreeMap::new(), runs: BTreeMap::new(), random, story };
    for number in 1..=operations {
        world.operate(number).await;
        world.converge().await;
    }
}

#[tokio::test(start_paused = true)]
async fn the_invariants_hold() {
    check(1, 100, false).await;
}

#[tokio::test(start_paused = true)]
async fn the_invariants_hold_with_a_crash_at_every_request() {
    check(2, 30, true).await;
}
