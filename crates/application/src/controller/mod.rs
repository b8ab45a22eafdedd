//! The Application controller: its caches, its workers, and the state that it keeps between reconciliations.

mod cached;
mod clusters;
mod confinement;
mod decision;
mod definition_history;
mod finalize;
mod garbage;
mod health;
mod metadata;
mod outputs;
mod pipeline;
mod post_dispatch;
mod recent;
mod reconcile;
mod releases;
mod resolve;
mod restart;
mod sealing;
mod storage;
mod triggers;
mod verify;
mod workflow;

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::hash::{DefaultHasher, Hash, Hasher};
use std::sync::Arc;
use std::time::Duration;

use client::cache::Selection;
use client::events::{EventType, Recorder};
use client::{Cache, Client, Clock, Error, Queue};
use jiff::Timestamp;
use object::{Value, json};
use parking_lot::Mutex;
use tokio::sync::Notify;
use tokio::task::JoinSet;

use crate::api::kinds::{APPLICATIONS, REVISIONS, TRACKERS};
use crate::api::names;
use crate::api::names::MANAGER;
use crate::api::revision::Revision;
use crate::definition::catalog::Catalogue;
use crate::merge::three_way::owner_of;
use crate::multicluster::{self, Connector, Fleet};
use crate::tracker::compression::Compression;
use crate::tracker::{Trackers, parts};
use crate::workflow::{backoff, duration};
use cached::{pack_application, reduce_revision, reduce_tracker, unpack_application};
use definition_history::Revisions;
use recent::RecentTrackers;
use restart::Restart;
use runtime::internal::resync_after;
use runtime::metrics::Metrics;
use runtime::runner::{self, Reconciler};
use runtime::status::{is_deleted, is_observed};
use verify::Listed;

/// The version that `app.oam.dev/controller-version-require` is compared with.
const VERSION: &str = env!("CARGO_PKG_VERSION");
/// The shortest interval that an application may ask for.
const SHORTEST: Duration = Duration::from_secs(10);

/// How the controller runs.
#[derive(Clone)]
pub struct Options {
    /// The time.
    pub clock: Clock,
    /// How often everything is looked at, although nothing was heard.
    pub resync: Duration,
    /// How many revisions of an application are kept beside the current one.
    pub revision_limit: usize,
    /// How many revisions of a definition are kept beside the current one and those that applications name.
    pub definition_revision_limit: usize,
    /// How trackers are packed.
    pub compression: Compression,
    /// How many applications are worked on at a time.
    pub workers: usize,
    /// Makes connections to other clusters; without it there are none.
    pub connector: Option<Arc<dyn Connector>>,
    /// The namespace of the Secrets that say which other clusters there are.
    pub cluster_namespace: String,
    /// Where its measurements go.
    pub metrics: Metrics,
}

impl Default for Options {
    fn default() -> Self {
        Options {
            clock: Arc::new(clock::now),
            resync: Duration::from_secs(300),
            revision_limit: 10,
            definition_revision_limit: 20,
            compression: Compression::Zstd,
            workers: 4,
            connector: None,
            cluster_namespace: multicluster::names::NAMESPACE.to_owned(),
            metrics: Metrics::default(),
        }
    }
}

/// The controller.
pub struct Controller {
    pub(crate) client: Client,
    pub(crate) fleet: Arc<Fleet>,
    pub(crate) options: Options,
    recorder: Recorder,
    pub(crate) catalogue: Catalogue,
    /// Parts of each status are packed. [`Controller::cached_application`] restores them.
    applications: Arc<Cache>,
    trackers: Arc<Cache>,
    revisions: Arc<Cache>,
    memory: Mutex<Memory>,
    /// Fires when an Application leaves `Memory::unverified`.
    verified: Notify,
    prune_rules: Mutex<keeper::internal::prune::Rules>,
}

/// What is not stored, because losing it costs no more than another look.
#[derive(Default)]
struct Memory {
    /// What each application was when it was written last: a cache that is behind it is not believed.
    written: HashMap<String, Written>,
    /// Trackers that were made, until the cache has them.
    made: HashMap<String, Box<[String]>>,
    /// How often each application was waited for, in its generation.
    waits: HashMap<String, (i64, u32)>,
    /// What was seen of each application and its objects when nothing was left to do.
    steady: HashMap<String, u64>,
    /// The failure counts of the steps of each running workflow.
    failures: HashMap<String, Vec<(String, u32)>>,
    /// The Applications whose running workflow depends on another Application.
    dependents: BTreeSet<String>,
    /// The versions of each definition that were replaced since it was last reconciled.
    replaced: HashMap<String, Vec<Arc<Value>>>,
    /// The number of held objects of each Application that has any.
    held: HashMap<String, usize>,
    /// The Applications whose deployed version has Helm releases.
    with_releases: BTreeSet<String>,
    /// The Applications that existed at the start and have not been reconciled yet.
    unverified: BTreeMap<String, Option<Box<Listed>>>,
    /// Whether the existing Applications have been sorted into `unverified` and the queue.
    has_started: bool,
    recent: RecentTrackers,
    rounds: u64,
}

/// An application as an own write left it.
#[derive(Clone, Copy, Default)]
struct Written {
    version: u64,
    /// A digest of what others declare in it.
    declared: u64,
}

impl Controller {
    /// A controller of the applications of a cluster, as a client sees it that may do everything. Its caches are opened.
    pub fn new(client: &Client, options: Options) -> Arc<Self> {
        let client = client.with_user_agent(MANAGER);
        let metadata = Selection { metadata_only: true, ..Selection::default() };
        let keeping = keeper::Options {
            selector: names::SELECTOR.to_owned(),
            clock: options.clock.clone(),
            ..keeper::Options::default()
        };
        let fleet = Fleet::new(&client, keeping, options.connector.clone(), &options.cluster_namespace);
        let trackers = Cache::open_reduced(client.api(&TRACKERS), metadata.clone(), reduce_tracker);
        trackers.index("parts", |part| parts::application_of(part).map(str::to_owned).into_iter().collect());
        trackers.index("application", |tracker| owner_of(tracker).into_iter().collect());
        let revisions = Cache::open_reduced(client.api(&REVISIONS), metadata, reduce_revision);
        revisions.index("application", |revision| {
            let name = revision.label(names::APP_NAME).map(|name| format!("{}/{name}", revision.namespace()));
            name.into_iter().collect()
        });
        Arc::new(Controller {
            fleet,
            catalogue: Catalogue::open(&client),
            recorder: Recorder::new(&client, "Application", options.clock.clone()),
            applications: Cache::open_reduced(client.api(&APPLICATIONS), Selection::default(), pack_application),
            trackers,
            revisions,
            memory: Mutex::default(),
            verified: Notify::new(),
            prune_rules: Mutex::default(),
            options,
            client,
        })
    }

    /// Runs the controller until the future is dropped.
    pub async fn run(self: Arc<Self>) {
        self.run_erased().await;
    }

    /// Erases the future's type, so that only this crate compiles the controller.
    #[inline(never)]
    fn run_erased(self: Arc<Self>) -> futures_util::future::BoxFuture<'static, ()> {
        Box::pin(self.run_workers())
    }

    async fn run_workers(self: Arc<Self>) {
        self.applications.synced().await;
        self.trackers.synced().await;
        self.revisions.synced().await;
        self.fleet.synced().await;
        self.catalogue.synced().await;
        self.measure_held();
        let queue = Queue::fair(|key: &String| runner::namespace_lane(key));
        self.follow_objects(&queue);
        self.follow_applications(&queue);
        self.memory.lock().has_started = true;
        self.follow_trackers(&queue);
        let mut tasks = JoinSet::new();
        let definitions = self.follow_definitions(&queue);
        runner::run(&mut tasks, Arc::new(Revisions(self.clone())), &definitions, 1, &self.options.metrics);
        runner::run(&mut tasks, self.clone(), &queue, self.options.workers.max(1), &self.options.metrics);
        tasks.spawn(self.fleet.clone().run(Arc::new(self.cluster_listener(&queue))));
        tasks.spawn(self.verify_existing(queue));
        while tasks.join_next().await.is_some() {}
    }

    /// Returns the cached Applications, for reading their specs.
    pub(crate) fn declared_applications(&self) -> Vec<Arc<Value>> {
        self.applications.list()
    }

    fn cached_application(&self, key: &str) -> Option<Value> {
        self.applications.get_key(key).map(|cached| unpack_application(&cached))
    }

    /// Returns an Application, from the server if the cache is behind the controller's last write.
    async fn application(&self, key: &str) -> Result<Option<Arc<Value>>, Error> {
        let cached = self.cached_application(key).map(Arc::new);
        let written = self.memory.lock().written.get(key).copied().unwrap_or_default().version;
        if written == 0 || cached.as_deref().is_some_and(|object| version(object) >= written) {
            return Ok(cached);
        }
        let (namespace, name) = key.split_once('/').unwrap_or(("", key));
        Ok(self.client.api(&APPLICATIONS).find(namespace, name).await?.map(Arc::new))
    }

    /// Notes what was written, so that an older state is not taken for the present one.
    pub(crate) fn wrote(&self, application: &Value) {
        if let Ok(version) = application.meta_str("resourceVersion").parse() {
            let written = Written { version, declared: declared(application) };
            self.memory.lock().written.insert(client::cache::key(application), written);
        }
    }

    /// Notes which trackers there are, so that a cache that is behind does not hide them.
    pub(crate) fn remember(&self, key: &str, trackers: &Trackers) {
        let names = trackers.iter().filter(|tracker| tracker.is_stored()).map(|tracker| tracker.name().to_owned());
        self.memory.lock().made.insert(key.to_owned(), names.collect());
    }

    /// Whether a tracker of an application was noted by [`Controller::remember`].
    fn has_made(&self, key: &str, name: &str) -> bool {
        self.memory.lock().made.get(key).is_some_and(|names| names.iter().any(|made| made == name))
    }

    pub(crate) fn tracker_names(&self, key: &str) -> BTreeSet<String> {
        let mut names: BTreeSet<String> =
            self.trackers.indexed("application", key).iter().map(|tracker| tracker.name().to_owned()).collect();
        names.extend(self.memory.lock().made.get(key).into_iter().flatten().cloned());
        names
    }

    /// All revisions of an application, oldest first, as far as their metadata tells. One that was made a moment ago may
    /// be missing; its name is taken then, and making it again fails.
    pub(crate) fn revisions(&self, application: &Value) -> Vec<Revision> {
        let known = self.revisions.indexed("application", &client::cache::key(application));
        let mut revisions: Vec<Revision> =
            known.iter().filter_map(|revision| Revision::read(Value::clone(revision))).collect();
        revisions.sort_by_key(|revision| revision.number);
        revisions
    }

    pub(crate) fn now(&self) -> Timestamp {
        (self.options.clock)()
    }

    pub(crate) fn record_event(&self, application: &Value, kind: EventType, reason: &str, message: &str) {
        self.recorder.event(application, kind, reason, message);
    }

    /// A digest of all that a look at an application could find changed, of which `objects` is that of its objects; `None`
    /// if it cannot be told without one.
    fn seen(&self, key: &str, objects: Option<u64>, version: u64, definitions: u64) -> Option<u64> {
        let objects = objects?;
        let mut hasher = DefaultHasher::new();
        (version, objects, definitions).hash(&mut hasher);
        let trackers = self.trackers.indexed("application", key);
        // One that goes leaves something to do, however late somebody told it to.
        if trackers.iter().any(|tracker| is_deleted(tracker)) {
            return None;
        }
        for tracker in &trackers {
            (tracker.name(), tracker.meta_str("resourceVersion")).hash(&mut hasher);
        }
        let made = self.memory.lock().made.get(key).map(|names| names.len()).unwrap_or_default();
        (made == trackers.len()).then(|| hasher.finish())
    }

    /// Notes that nothing is left to do for an application. `definitions` tells how often any changed when the look began,
    /// and `objects` what its objects were then: a change since is one that nobody has looked at.
    pub(crate) fn note_steady(&self, application: &Value, definitions: u64, objects: Option<u64>) {
        let key = client::cache::key(application);
        let written = self.memory.lock().written.get(&key).copied().unwrap_or_default();
        let looked_at = version(application);
        // What somebody declared between the look and the write of its outcome is in the version that was written.
        let is_whole = written.version <= looked_at || written.declared == declared(application);
        let seen = self.seen(&key, objects, looked_at.max(written.version), definitions).filter(|_| is_whole);
        let mut memory = self.memory.lock();
        match seen {
            Some(seen) => drop(memory.steady.insert(key, seen)),
            None => drop(memory.steady.remove(&key)),
        }
    }

    /// Whether everything is as it was when nothing was left to do.
    fn is_steady(&self, key: &str, application: &Value) -> bool {
        let before = self.memory.lock().steady.get(key).copied();
        let now = self.now();
        !Restart::of(application, now).is_open(now)
            && application.annotation(names::ROLLBACK_TO).is_none()
            && before.is_some_and(|before| {
                let objects = self.fleet.versions(key);
                self.seen(key, objects, version(application), self.catalogue.changes()) == Some(before)
            })
    }

    /// When to look again at an application that is steady.
    fn next_look(&self, application: &Value) -> Duration {
        let look = match application.str_at(&["status", "status"]) {
            // No watch says when it becomes healthy without a change of its objects.
            Some("unhealthy") => resync_after(self.backoff(application, 60)),
            _ => self.interval(application),
        };
        let now = self.now();
        Restart::of(application, now).wait(now).map_or(look, |wait| look.min(wait))
    }

    /// When to look at an application again, although nothing is heard.
    pub(crate) fn interval(&self, application: &Value) -> Duration {
        let period = Self::period(application.annotation(names::RECONCILE_INTERVAL), self.options.resync);
        let mut memory = self.memory.lock();
        memory.rounds += 1;
        resync_after(keeper::jittered(period, application.meta_str("uid"), memory.rounds))
    }

    /// The interval that an application asks for, or `resync` if that is no duration of ten seconds or more.
    pub fn period(asked: Option<&str>, resync: Duration) -> Duration {
        let asked = asked.and_then(duration).and_then(|asked| Duration::try_from(asked).ok());
        asked.filter(|asked| *asked >= SHORTEST).unwrap_or(resync)
    }

    /// How long an application waits for something this time; each time longer, until it is declared anew.
    pub(crate) fn backoff(&self, application: &Value, longest: u64) -> Duration {
        let generation = runtime::status::generation(application);
        let mut memory = self.memory.lock();
        let waits = memory.waits.entry(client::cache::key(application)).or_default();
        let times = if waits.0 == generation { waits.1.saturating_add(1) } else { 1 };
        *waits = (generation, times);
        backoff(times, longest)
    }

    /// There is nothing to wait for any more.
    pub(crate) fn rest(&self, key: &str) {
        self.memory.lock().waits.remove(key);
    }
}

impl Reconciler for Controller {
    const NAME: &'static str = "application";

    fn sources(&self) -> Vec<&Cache> {
        vec![&self.applications]
    }

    fn can_wait(&self, application: &Value) -> bool {
        let now = self.now();
        is_observed(application)
            && !is_deleted(application)
            && application.meta_list("finalizers").contains(&names::FINALIZER)
            && !Restart::of(application, now).is_open(now)
    }

    async fn sync(&self, key: &str) -> Result<Option<Duration>, Error> {
        let Listed { trackers, copies, .. } = self.take_listed(key);
        self.fleet.journal.open(key, copies);
        let outcome = self.sync_application(key, trackers).await;
        self.fleet.journal.close(key);
        let again = outcome?;
        self.collect_parts(key).await?;
        Ok(again)
    }
}

impl Controller {
    /// Reconciles, finalizes or forgets an Application. `listed` are its trackers, if they have just been listed.
    async fn sync_application(&self, key: &str, listed: Vec<Value>) -> Result<Option<Duration>, Error> {
        let Some(mut application) = self.application(key).await? else {
            self.fleet.forget(key);
            self.release_ownerless(key).await?;
            let mut memory = self.memory.lock();
            memory.written.remove(key);
            memory.made.remove(key);
            memory.failures.remove(key);
            memory.dependents.remove(key);
            memory.waits.remove(key);
            memory.steady.remove(key);
            memory.held.remove(key);
            memory.with_releases.remove(key);
            memory.recent.take(key);
            return Ok(None);
        };
        if is_ignored(&application) {
            return Ok(None);
        }
        application = self.enforce_trust(application).await?;
        if is_deleted(&application) {
            return self.finalize(&application).await;
        }
        if !application.meta_list("finalizers").contains(&names::FINALIZER) {
            let Some(changed) = self.add_finalizer(&application).await? else { return Ok(None) };
            application = Arc::new(changed);
        }
        if self.is_steady(key, &application) {
            return Ok(Some(self.next_look(&application)));
        }
        self.grant(&application).await?;
        self.reconcile(&application, listed).await
    }
}

/// Returns whether an Application is paused, or meant for another version of the controller.
fn is_ignored(application: &Value) -> bool {
    application.label(names::PAUSE) == Some("true")
        || application.annotation(names::VERSION_REQUIRED).is_some_and(|wanted| !["", VERSION].contains(&wanted))
}

/// A digest of what others declare in an application.
fn declared(application: &Value) -> u64 {
    let mut hasher = DefaultHasher::new();
    for key in ["generation", "deletionTimestamp", "labels", "annotations", "finalizers"] {
        application.at(&["metadata", key]).map(json::to_string).hash(&mut hasher);
    }
    hasher.finish()
}

fn version(object: &Value) -> u64 {
    object.meta_str("resourceVersion").parse().unwrap_or(u64::MAX)
}
