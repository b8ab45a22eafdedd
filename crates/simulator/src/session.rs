//! Executes steps on one cluster, and shows every commit to the invariants.

use crate::id::{CLAIM, Id, KEEP, annotation, held, is_terminating, uid};
use crate::oracle::convergence::{History, View, view};
use crate::oracle::{Episode, Oracles, Ticket};
use crate::outcome::Report;
use crate::scenario::{Choice, Fault, Operation, Order, Point, Promise, Step, User, Wait, variant};
use crate::state::{Commit, Mirror, State};
use crate::user::{self, Accepted, Terminal};
use crate::world::World;
use crate::world::network::Held;
use crate::{Error, backup, waiting};
use apiserver::internal::Tracer;
use client::Client;
use futures_util::future::join_all;
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::time::Duration;
use store::Revision;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, sleep_until, timeout};
use trace::record::Run;

/// The silence after which a cluster counts as idle.
pub const IDLE: Duration = Duration::from_secs(2);
/// The time without a commit after which a cluster has recovered: more than a Lease, a quota reservation or a retry lasts.
const RECOVERY: Duration = Duration::from_secs(70);
/// A cluster that still changes after this time never settles.
const SETTLING_LIMIT: Duration = Duration::from_secs(900);
/// How long a scenario waits for a write to hold, or for a busy cluster to become idle.
const PATIENCE: Duration = Duration::from_secs(8);
/// The time after the end of a fault within which a new leader is elected and every cache catches up.
const AFTERMATH: Duration = Duration::from_secs(30);
/// Longer than an operation takes even if each of its requests waits for a webhook that does not respond.
const USER_TIMEOUT: Duration = Duration::from_secs(300);
/// The time within which an event reaches a watch that has no fault.
const DELIVERY: Duration = Duration::from_millis(200);
/// The time between two objects of a restore.
const RESTORE_PACE: Duration = Duration::from_millis(20);
/// How often a restore tries an object, which admission may reject until another one exists.
const RESTORE_ATTEMPTS: usize = 3;
/// How long after a restore the controllers wait for objects that it may still create.
const RESTORE_WAIT: Duration = Duration::from_secs(120);
/// The oracles must read each commit before the store drops it from its history.
const LONGEST_SLEEP: Duration = Duration::from_secs(240);
const TRACE_BYTES: u64 = 256 << 20;

/// An object as a user has last applied it.
pub struct Declaration {
    pub user: User,
    pub manifest: Value,
    uid: String,
}

pub struct Session {
    pub world: World,
    pub history: History,
    mirror: Mirror,
    pub oracles: Oracles,
    episode: Option<Episode>,
    report: Report,
    held: Option<Held>,
    /// The commands that wait. Each returns the revision of the store at which it has succeeded.
    waits: JoinSet<(Ticket, Option<Revision>)>,
    /// The command that has begun to wait last.
    last_wait: Option<Ticket>,
    declared: BTreeMap<Id, Declaration>,
    /// The time and the object of the last commit.
    last_commit: (Instant, Option<Id>),
    /// Until when a fault can keep a controller from knowing the present state.
    disturbed_until: Instant,
    /// Until when the controllers may wait for a restore.
    restoring_until: Instant,
    trace: Option<PathBuf>,
}

impl Session {
    /// Waits until a cluster has started.
    pub async fn new(world: World) -> Result<Self, Error> {
        let mut session = Session {
            mirror: Mirror::new(world.server.store().clone()).await?,
            report: world.network.report.clone(),
            oracles: Oracles::new(world.scenario.semantics, world.network.report.clone()),
            world,
            history: History::default(),
            episode: None,
            held: None,
            waits: JoinSet::new(),
            last_wait: None,
            declared: BTreeMap::new(),
            last_commit: (Instant::now(), None),
            disturbed_until: Instant::now(),
            restoring_until: Instant::now(),
            trace: None,
        };
        session.settle(3 * IDLE).await?;
        Ok(session)
    }

    pub fn state(&self) -> &State {
        &self.mirror.state
    }

    /// Starts to write the trace of the cluster. The trace of a cluster that replaces it goes to a subdirectory.
    pub fn trace_to(&mut self, directory: &Path) -> Result<(), Error> {
        let id = format!("seed-{}", self.world.scenario.seed);
        let started = clock::now().as_microsecond();
        let run = Run { store: id.clone(), id, started, pid: 0, fault_rules: Vec::new() };
        std::fs::create_dir_all(directory)?;
        let writer = trace::Writer::create(directory, run, TRACE_BYTES)?;
        // The key of its masks is random, and each thread has its own sequence.
        let creation = std::thread::spawn(|| Tracer::new(writer, Box::new(|_| false)));
        self.world.server.start_trace(creation.join().map_err(|_| "failed to create the tracer")??);
        self.trace = Some(directory.to_owned());
        Ok(())
    }

    pub async fn execute(&mut self, step: &Step) -> Result<(), Error> {
        if self.episode.as_mut().is_some_and(|episode| !episode.admits(step)) {
            return Ok(());
        }
        match step {
            Step::Do(user, operation) => _ = self.perform(*user, operation).await?,
            Step::Await(user, operation) => self.perform_and_wait(*user, operation).await?,
            Step::Race(point, user, operation) => self.race(*point, *user, operation).await?,
            Step::Together(operations) => self.perform_together(operations).await?,
            Step::Restore { order, downtime, lacks } => {
                self.restore(*order, Duration::from_secs(*downtime), lacks).await?
            }
            Step::Inject(Fault::LoseResponse) => self.held = self.held.take().map(Held::with_lost_response),
            Step::Inject(fault) => {
                if let Some(seconds) = fault.seconds() {
                    let end = Instant::now() + Duration::from_secs(seconds) + AFTERMATH;
                    self.disturbed_until = self.disturbed_until.max(end);
                }
                self.world.inject(fault);
            }
            Step::Wait(wait) => self.wait(*wait).await?,
            Step::Episode(name) => self.begin_episode(name).await?,
            Step::Expect(promise) => self.expect(promise).await?,
        }
        self.observe().await
    }

    async fn begin_episode(&mut self, name: &str) -> Result<(), Error> {
        self.oracles.drop_model();
        if self.episode.take().is_some_and(|episode| episode.is_disturbed()) {
            self.wait(Wait::Recovery).await?;
        }
        self.episode = Some(Episode::new(name, self.report.clone()));
        Ok(())
    }

    async fn expect(&mut self, promise: &Promise) -> Result<(), Error> {
        let response = match promise {
            Promise::Rejects(user, operation, _) => self.attempt(self.world.client(*user), operation).await?.1,
            _ => Ok(()),
        };
        let member = match promise {
            Promise::InMember(..) => Some(self.member_state().await?.ok_or("no member cluster runs")?),
            _ => None,
        };
        let episode = self.episode.as_mut().ok_or("a promise must be part of an episode")?;
        episode.check(member.as_ref().unwrap_or(&self.mirror.state), promise, response.err());
        Ok(())
    }

    /// Performs an operation, and returns its result if the server accepted it.
    pub async fn perform(&mut self, user: User, operation: &Operation) -> Result<Option<Accepted>, Error> {
        self.prepare(operation).await?;
        let (accepted, result) = self.attempt(self.world.client(user), operation).await?;
        let accepted = self.announce(operation, result.map(|()| accepted));
        self.observe().await?;
        if accepted.is_some() {
            self.record(user, operation);
        }
        Ok(accepted)
    }

    async fn perform_and_wait(&mut self, user: User, operation: &Operation) -> Result<(), Error> {
        self.last_wait = None;
        let Some(Accepted { seen, request: Some(request), .. }) = self.perform(user, operation).await? else {
            return Ok(());
        };
        let id = operation.id();
        // The status of an unchanged spec may be older than the command, and still true.
        if self.state().get(&id).is_none_or(|application| application["spec"] == seen["spec"]) {
            return Ok(());
        }
        let ticket = self.oracles.begin_wait(&self.mirror.state, &id);
        self.last_wait = Some(ticket);
        let client = self.world.client(user);
        let store = self.world.server.store().clone();
        let semantics = self.world.scenario.semantics.name().parse()?;
        self.waits.spawn_local(async move {
            (ticket, waiting::succeeds(&client, request, semantics).await.then(|| store.revision()))
        });
        Ok(())
    }

    async fn race(&mut self, point: Point, user: User, operation: &Operation) -> Result<(), Error> {
        self.held = None;
        let id = operation.id();
        self.hold(point, 1, format!("{}/{}/{}", id.namespace, id.resource(), id.name)).await;
        self.perform(user, operation).await?;
        sleep(DELIVERY).await;
        self.held = None;
        Ok(())
    }

    async fn perform_together(&mut self, operations: &[(User, Operation)]) -> Result<(), Error> {
        for (_, operation) in operations {
            self.prepare(operation).await?;
        }
        let attempts = operations.iter().map(async |(user, operation)| -> Result<_, Error> {
            let link = self.world.link(*user);
            let (accepted, result) = self.attempt(self.world.client_through(link.clone()), operation).await?;
            Ok(if link.has_lost_response() { Ok(accepted) } else { result.map(|()| accepted) })
        });
        let results = join_all(attempts).await;
        self.report.count("parallel operations");
        let mut accepted = Vec::new();
        for ((user, operation), result) in operations.iter().zip(results) {
            if self.announce(operation, result?).is_some() {
                accepted.push((*user, operation));
            }
        }
        self.observe().await?;
        for (user, operation) in accepted {
            self.record(user, operation);
        }
        Ok(())
    }

    async fn prepare(&mut self, operation: &Operation) -> Result<(), Error> {
        let id = operation.id();
        if id.kind == "Secret" && id.namespace == "vela-system" {
            self.world.start_member().await?;
        }
        self.observe().await
    }

    /// Sends the requests of an operation. The inner error is a rejection, and the outer one a server that hangs.
    async fn attempt(&self, client: Client, operation: &Operation) -> Result<(Accepted, Result<(), Error>), Error> {
        let terminal = Terminal { client, connector: self.world.connector() };
        let mut accepted = Accepted::default();
        match timeout(USER_TIMEOUT, terminal.perform(operation, &mut accepted)).await {
            Ok(result) => Ok((accepted, result)),
            Err(_) => Err(format!("the server did not respond to an operation on {}", operation.id()).into()),
        }
    }

    /// Shows an accepted operation to the oracles before they see its commits.
    fn announce(&mut self, operation: &Operation, result: Result<Accepted, Error>) -> Option<Accepted> {
        let id = operation.id();
        let accepted = match result {
            Ok(accepted) => accepted,
            Err(error) => {
                self.report.count(format!("rejected {} {}", variant(operation), id.kind));
                let rejection = format!("{} {id} was rejected: {error}", variant(operation));
                self.episode.iter_mut().for_each(|episode| episode.note_rejection(&rejection));
                // The rest of the episode would have shown the manager the changes that no watch reports.
                if self.episode.is_some() {
                    self.world.restart();
                }
                self.report.note_ineffective(rejection);
                return None;
            }
        };
        self.report.count(format!("operation {}", variant(operation)));
        self.oracles.operation(&self.mirror.state, operation, &accepted);
        self.history.note_operation(&self.mirror.state, operation);
        Some(accepted)
    }

    /// Records an accepted operation for the fresh installation, after its commits have been observed.
    fn record(&mut self, user: User, operation: &Operation) {
        // A concurrent operation may have moved a namespace since the announcement.
        self.history.note_operation(&self.mirror.state, operation);
        let Some(manifest) = operation.manifest() else { return };
        let id = operation.id();
        let uid = self.state().get(&id).map(uid).unwrap_or_default().to_owned();
        // A member's content stays confined after an administrator's edit.
        let earlier = self.declared.get(&id).filter(|earlier| earlier.uid == uid && earlier.user == User::Member);
        let user = earlier.map_or(user, |earlier| earlier.user);
        self.declared.insert(id, Declaration { user, manifest: manifest.clone(), uid });
    }

    /// Replaces the cluster with a new one, and restores a backup into it while its manager runs.
    async fn restore(&mut self, order: Order, downtime: Duration, lacks: &[Id]) -> Result<(), Error> {
        self.wait(Wait::Recovery).await?;
        let mut pending = backup::take(self.state(), order);
        pending.retain(|object| !lacks.contains(&Id::of(object)));
        lacks.iter().for_each(|id| self.note_lost(id));
        self.world.stop();
        sleep(downtime).await;
        let world = World::start(&self.world.scenario, self.report.clone()).await?;
        if let Some(member) = self.world.member.get() {
            _ = world.member.set(member.clone());
        }
        self.mirror = Mirror::new(world.server.store().clone()).await?;
        self.world = world;
        self.oracles.begin_restore();
        self.settle(3 * IDLE).await?;
        if let Some(directory) = self.trace.take() {
            self.trace_to(&directory.join("restored"))?;
        }

        let client = self.world.client(User::Admin).with_user_agent("backup");
        if !lacks.is_empty() {
            pending.iter_mut().for_each(backup::label);
            for object in backup::failure_report() {
                user::apply(&client, &object).await?;
                sleep(IDLE).await;
            }
        }
        for attempt in 1..=RESTORE_ATTEMPTS {
            for object in std::mem::take(&mut pending) {
                match backup::restore(&client, &object).await {
                    Ok(()) => {}
                    Err(_) if attempt < RESTORE_ATTEMPTS => pending.push(object),
                    Err(error) => self.note_not_restored(&Id::of(&object), &error),
                }
                sleep(RESTORE_PACE).await;
            }
        }
        self.observe().await?;
        self.oracles.end_restore(&self.mirror.state);
        self.restoring_until = Instant::now() + RESTORE_WAIT;
        self.report.count("restores");
        Ok(())
    }

    /// Shows an object that a restore has lost to the episode. The new cluster has no commit for that.
    fn note_lost(&mut self, id: &Id) {
        let loss = Commit { id: id.clone(), before: None, after: None };
        self.episode.iter_mut().for_each(|episode| episode.commit(&loss));
    }

    fn note_not_restored(&mut self, id: &Id, error: &Error) {
        self.note_lost(id);
        if [CLAIM, "Secret"].contains(&id.kind.as_str()) {
            self.report.violate(format!("not restored: {}", id.kind), format!("{id} was rejected: {error}"));
        } else {
            self.report.count(format!("rejected Restore {}", id.kind));
        }
    }

    /// Checks with dry runs which requests the cluster accepts.
    pub async fn probe(&self) -> Result<(), Error> {
        for probe in self.oracles.probes(self.state()) {
            let response = match user::rehearse(&self.world.client(probe.user), &probe.operation).await? {
                Ok(object) => Ok(user::to_json(&object)?),
                Err(rejection) => Err(rejection),
            };
            probe.check(response, &self.report);
        }
        Ok(())
    }

    /// Returns the declarations whose objects still exist, each with its object.
    pub fn declarations(&self) -> impl Iterator<Item = (&Declaration, &Value)> {
        self.declared.iter().filter_map(|(id, declaration)| {
            let live = self.state().get(id).filter(|live| uid(live) == declaration.uid && !is_terminating(live))?;
            Some((declaration, live))
        })
    }

    /// Approves every workflow step that waits, until none does.
    pub async fn approve_workflows(&mut self) -> Result<(), Error> {
        // The promises of an episode do not cover these approvals.
        self.episode = None;
        // No generated workflow has more gates than this, even if a restart follows the present run.
        for _ in 0..8 {
            let waiting =
                self.state().of_kind("Application").filter(|(_, it)| user::suspended_steps(it).next().is_some());
            let waiting: Vec<Id> = waiting.map(|(id, _)| id.clone()).collect();
            if waiting.is_empty() {
                break;
            }
            for id in waiting {
                self.perform(User::Admin, &Operation::Approve(id, Choice::First)).await?;
            }
            self.settle(PATIENCE).await?;
        }
        Ok(())
    }

    /// Stands in for the resync of each Application that holds a marked object, which no watch reports.
    pub async fn resync_marked_holds(&mut self) -> Result<(), Error> {
        let state = self.state();
        let is_marked = |held: &str| state.all().any(|(_, it)| uid(it) == held && annotation(it, KEEP) == "true");
        let holders = state.of_kind("Application").filter(|(_, it)| held(it).any(|hold| is_marked(hold.uid)));
        for id in Vec::from_iter(holders.map(|(id, _)| id.clone())) {
            let note = json!({"metadata": {"annotations": {"simulator.test/resync": "true"}}});
            self.perform(User::Admin, &Operation::Tamper(id, note)).await?;
            self.wait(Wait::Recovery).await?;
        }
        Ok(())
    }

    /// Returns the objects that concern users. Those of the member cluster have its name in their kind.
    pub async fn view(&self) -> Result<View, Error> {
        let mut objects = view(self.state());
        if let Some(member) = self.member_state().await? {
            let remote = view(&member).into_iter();
            objects.extend(remote.map(|(id, fields)| (Id { kind: format!("member {}", id.kind), ..id }, fields)));
        }
        Ok(objects)
    }

    pub async fn wait(&mut self, wait: Wait) -> Result<(), Error> {
        self.held = None;
        match wait {
            Wait::Millis(millis) => {
                let end = Instant::now() + Duration::from_millis(millis);
                while Instant::now() + LONGEST_SLEEP < end {
                    sleep(LONGEST_SLEEP).await;
                    self.observe().await?;
                }
                sleep_until(end).await;
            }
            Wait::BeforeWrite(nth) => self.hold(Point::BeforeSending, nth, String::new()).await,
            Wait::AfterWrite(nth) => self.hold(Point::BeforeResponding, nth, String::new()).await,
            Wait::Idle => {
                let start = Instant::now();
                let is_busy =
                    || self.world.network.last_request().map_or(start, |last| last.max(start)).elapsed() < IDLE;
                while is_busy() && start.elapsed() < PATIENCE {
                    sleep(IDLE / 4).await;
                }
                if !is_busy() && self.disturbed_until <= Instant::now() {
                    self.observe().await?;
                    self.oracles.calm(&self.mirror.state);
                }
            }
            Wait::Recovery => {
                self.world.heal();
                sleep_until(self.restoring_until).await;
                self.settle(RECOVERY).await?;
                self.disturbed_until = Instant::now();
                let member = self.member_state().await?;
                self.oracles.recovered(&self.mirror.state, member.as_ref());
            }
        }
        Ok(())
    }

    /// Waits until nothing has been committed for a while, apart from Leases and Events.
    pub async fn settle(&mut self, silence: Duration) -> Result<(), Error> {
        let start = Instant::now();
        while self.last_commit.0.max(start).elapsed() < silence {
            if let (true, Some(id)) = (start.elapsed() > SETTLING_LIMIT, &self.last_commit.1) {
                self.report.violate(format!("never settles: {}", id.kind), format!("{id} keeps changing"));
                break;
            }
            sleep(Duration::from_secs(1)).await;
            self.observe().await?;
        }
        Ok(())
    }

    async fn member_state(&self) -> Result<Option<State>, Error> {
        let Some(member) = self.world.member.get() else { return Ok(None) };
        Ok(Some(State::read(member.store().as_ref()).await?))
    }

    async fn hold(&mut self, point: Point, nth: u32, suffix: String) {
        self.held = timeout(PATIENCE, self.world.network.hold(point, nth, suffix)).await.ok().and_then(Result::ok);
        if self.held.is_some() {
            self.report.count("writes held");
        } else {
            self.report.note_ineffective(format!("write {nth} was not sent, so none was held"));
        }
    }

    async fn observe(&mut self) -> Result<(), Error> {
        let Session { mirror, oracles, episode, last_commit, history, waits, last_wait, report, .. } = self;
        mirror
            .catch_up(|state, commit| {
                *last_commit = (Instant::now(), Some(commit.id.clone()));
                report.note_commit((state.revision, &commit.id, commit.after.as_deref().map(uid)));
                history.note_commit(state, commit);
                oracles.commit(state, commit);
                episode.iter_mut().for_each(|episode| episode.commit(commit));
            })
            .await?;
        while let Some(ended) = waits.try_join_next() {
            let (ticket, success) = ended?;
            oracles.end_wait(&mirror.state, ticket, success);
            if let Some(episode) = episode.as_mut().filter(|_| *last_wait == Some(ticket)) {
                episode.end_wait(success.is_some());
            }
        }
        Ok(())
    }
}
