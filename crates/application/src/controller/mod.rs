//! The Application controller: its caches, its workers, and the state that it keeps between reconciliations.

mod cached;
mod clusters;
mod confinement;
mod decision;
mod definition_history;
mod edits;
mod finalize;
mod garbage;
mod health;
mod heirs;
mod holds;
mod metadata;
mod outcome;
mod outputs;
mod pass;
mod pause;
mod pipeline;
mod post_dispatch;
mod recent;
mod reconcile;
mod releases;
mod repair;
mod resolve;
mod restart;
mod restored;
mod reuse;
mod rollouts;
mod room;
mod schedule;
mod sealing;
mod storage;
mod target_tenants;
mod triggers;
mod values;
mod verdict;
mod verify;
mod workflow;

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;
use std::time::Duration;

use client::cache::Selection;
use client::events::{EventType, Recorder};
use client::{Cache, Client, Clock, Queue};
use jiff::Timestamp;
use object::Value;
use parking_lot::Mutex;
use tokio::sync::Notify;
use tokio::task::JoinSet;

use crate::api::kinds::{APPLICATIONS, REVISIONS, TRACKERS};
use crate::api::metadata::Object;
use crate::api::names;
use crate::api::names::MANAGER;
use crate::api::revision::Revision;
use crate::definition::catalog::Catalogue;
use crate::merge::three_way::owner_of;
use crate::multicluster::{self, Connector, Fleet};
use crate::tracker::compression::Compression;
use crate::tracker::parts;
use crate::workflow::duration;
use cached::{pack_application, reduce_revision, reduce_tracker, unpack_application};
use definition_history::Revisions;
use edits::is_edited;
use pass::State;
use recent::RecentTrackers;
use restart::Restart;
use runtime::internal::Semantics;
use runtime::internal::controller::{self, Error, Handle};
use runtime::metrics::Metrics;
use runtime::runner;
use runtime::status::{is_deleted, is_observed};
use verify::Listed;

/// The shortest resync period that an Application can request.
const SHORTEST: Duration = Duration::from_secs(10);

/// How the controller runs.
#[derive(Clone)]
pub struct Options {
    /// The time.
    pub clock: Clock,
    /// The period of the resync.
    pub resync: Duration,
    /// The number of revisions of an Application that are retained besides the current one.
    pub revision_limit: usize,
    /// How many revisions of a definition are kept beside the current one and those that applications name.
    pub definition_revision_limit: usize,
    /// How trackers are packed.
    pub compression: Compression,
    /// How many applications are worked on at a time.
    pub workers: usize,
    /// Makes connections to other clusters; without it there are none.
    pub connector: Option<Arc<dyn Connector>>,
    /// The namespace of the Secrets that register managed clusters.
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
    prune_rules: Arc<Mutex<keeper::internal::prune::Rules>>,
    semantics: Mutex<Semantics>,
}

/// The state that listeners and metrics share with the reconciliations. Losing it only costs work.
#[derive(Default)]
struct Memory {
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
}

impl Controller {
    /// Creates the controller and opens its caches. `client` needs all permissions in the cluster.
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
        revisions.index("application", |revision| cached::application_of_revision(revision).into_iter().collect());
        Arc::new(Controller {
            prune_rules: fleet.prune_rules.clone(),
            fleet,
            catalogue: Catalogue::open(&client),
            recorder: Recorder::new(&client, "Application", options.clock.clone()),
            applications: Cache::open_reduced(client.api(&APPLICATIONS), Selection::default(), pack_application),
            trackers,
            revisions,
            memory: Mutex::default(),
            verified: Notify::new(),
            semantics: Mutex::default(),
            options,
            client,
        })
    }

    /// Selects the semantics of the controller. Call it before the controller runs.
    #[doc(hidden)]
    pub fn set_semantics(&self, semantics: Semantics) {
        *self.semantics.lock() = semantics;
    }

    /// Returns the value of `--semantics`.
    pub(crate) fn semantics(&self) -> Semantics {
        *self.semantics.lock()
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
        tracing::debug!(semantics = %self.semantics(), "starting the Application controller");
        self.applications.synced().await;
        self.trackers.synced().await;
        self.revisions.synced().await;
        self.fleet.synced().await;
        self.catalogue.synced().await;
        self.measure_held();
        let queue = Queue::fair(|key: &String| runner::namespace_lane(key));
        self.follow_objects(&queue);
        self.follow_dependencies(&queue);
        let mut tasks = JoinSet::new();
        controller::start(&mut tasks, self.clone(), &queue, self.options.workers.max(1), &self.options.metrics);
        self.memory.lock().has_started = true;
        self.follow_trackers(&queue);
        self.follow_revisions(&queue);
        let definitions = self.follow_definitions(&queue);
        runner::run(&mut tasks, Arc::new(Revisions(self.clone())), &definitions, 1, &self.options.metrics);
        tasks.spawn(self.fleet.clone().run(Arc::new(self.cluster_listener(&queue))));
        tasks.spawn(self.verify_existing(queue));
        while tasks.join_next().await.is_some() {}
    }

    fn cached_application(&self, key: &str) -> Option<Value> {
        self.applications.get_key(key).map(|cached| unpack_application(&cached))
    }

    /// Returns the metadata of the cached revisions of an Application, oldest first.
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

    /// Returns the resync period that an Application requests, or `resync` unless that is a duration of at least ten
    /// seconds.
    pub fn period(asked: Option<&str>, resync: Duration) -> Duration {
        let asked = asked.and_then(duration).and_then(|asked| Duration::try_from(asked).ok());
        asked.filter(|asked| *asked >= SHORTEST).unwrap_or(resync)
    }
}

#[doc(hidden)]
impl controller::Controller for Controller {
    const NAME: &'static str = "application";

    type State = State;

    fn sources(&self) -> Vec<&Cache> {
        vec![&self.applications]
    }

    async fn reconcile(&self, object: &Handle, state: &mut State) -> Result<Option<Duration>, Error> {
        let key = object.key();
        let Listed { trackers, copies, .. } = self.take_listed(&key);
        self.fleet.journal.open(&key, object.seen(), copies);
        let outcome = self.sync_application(object, state, trackers).await;
        // A deletion or a failure ends before the status is assessed.
        self.report_orphans(object.seen());
        self.fleet.journal.close(&key);
        let again = outcome?;
        self.collect_parts(&key).await?;
        Ok(again)
    }

    async fn absent(&self, key: &str) -> Result<Option<Duration>, Error> {
        self.take_listed(key);
        self.release_ownerless(key).await?;
        self.collect_parts(key).await?;
        Ok(None)
    }

    fn forget(&self, key: &str) {
        self.fleet.forget(key);
        let mut memory = self.memory.lock();
        memory.dependents.remove(key);
        memory.held.remove(key);
        memory.with_releases.remove(key);
        memory.recent.take(key);
    }

    fn unpack(&self, cached: Arc<Value>) -> Arc<Value> {
        Arc::new(unpack_application(&cached))
    }

    fn can_wait(&self, application: &Value) -> bool {
        let now = self.now();
        is_observed(application)
            && !is_deleted(application)
            && application.finalizers().contains(&names::FINALIZER)
            && !Restart::of(application, now).is_open(now)
    }

    /// Leaves an Application to the verification if it exists at the start and is not known to have changed.
    fn postpones(&self, application: &Value) -> bool {
        if self.memory.lock().has_started || !self.can_wait(application) || crate::api::status::is_ignored(application)
        {
            return false;
        }
        let key = client::cache::key(application);
        self.expect_objects(&key, &unpack_application(application));
        self.memory.lock().unverified.insert(key, None);
        true
    }
}

/// For programs that run the controller with a queue of their own.
impl runner::Reconciler for Controller {
    const NAME: &'static str = "application";

    fn sources(&self) -> Vec<&Cache> {
        vec![&self.applications]
    }

    async fn sync(&self, key: &str) -> Result<Option<Duration>, client::Error> {
        use controller::Controller as _;
        let Some(application) = self.cached_application(key) else {
            self.forget(key);
            return Ok(self.absent(key).await?);
        };
        let object = Handle::new(&self.client.api(&APPLICATIONS), application);
        Ok(self.reconcile(&object, &mut State::default()).await?)
    }
}
