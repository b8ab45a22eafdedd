//! Executes steps on one cluster, and shows every commit to the invariants.

use crate::Error;
use crate::id::{Id, is_terminating, uid};
use crate::oracle::convergence::{History, View, view};
use crate::oracle::{Invariant, invariants};
use crate::outcome::Report;
use crate::scenario::{Choice, Fault, Operation, Step, User, Wait, variant};
use crate::state::{Mirror, State};
use crate::user;
use crate::world::World;
use crate::world::network::{Held, Point};
use serde_json::Value;
use std::collections::BTreeMap;
use std::time::Duration;
use tokio::time::{Instant, sleep, timeout};

/// The silence after which a cluster counts as idle.
pub const IDLE: Duration = Duration::from_secs(2);
/// The time without a commit after which a cluster has recovered: more than a Lease, a quota reservation or a retry lasts.
const RECOVERY: Duration = Duration::from_secs(70);
/// A cluster that still changes after this time never settles.
const SETTLING_LIMIT: Duration = Duration::from_secs(900);
/// How long a scenario waits for a write to hold, or for a busy cluster to become idle.
const PATIENCE: Duration = Duration::from_secs(8);
const USER_TIMEOUT: Duration = Duration::from_secs(30);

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
    invariants: Vec<Box<dyn Invariant>>,
    report: Report,
    held: Option<Held>,
    declared: BTreeMap<Id, Declaration>,
    /// The time and the object of the last commit.
    last_commit: (Instant, Option<Id>),
}

impl Session {
    /// Waits until a cluster has started.
    pub async fn new(world: World) -> Result<Self, Error> {
        let mut session = Session {
            mirror: Mirror::new(world.server.store().clone()).await?,
            report: world.network.report.clone(),
            world,
            history: History::default(),
            invariants: invariants(),
            held: None,
            declared: BTreeMap::new(),
            last_commit: (Instant::now(), None),
        };
        session.settle(3 * IDLE).await?;
        Ok(session)
    }

    pub fn state(&self) -> &State {
        &self.mirror.state
    }

    pub async fn execute(&mut self, step: &Step) -> Result<(), Error> {
        match step {
            Step::Do(user, operation) => _ = self.perform(*user, operation).await?,
            Step::Inject(Fault::LoseResponse) => self.held = self.held.take().map(Held::with_lost_response),
            Step::Inject(fault) => self.world.inject(fault),
            Step::Wait(wait) => self.wait(*wait).await?,
        }
        self.observe().await
    }

    /// Performs an operation, and returns whether the server accepted it.
    pub async fn perform(&mut self, user: User, operation: &Operation) -> Result<bool, Error> {
        let id = operation.id();
        if id.kind == "Secret" && id.namespace == "vela-system" {
            self.world.start_member().await?;
        }
        self.observe().await?;
        let accepted = match timeout(USER_TIMEOUT, user::perform(&self.world.client(user), operation)).await {
            Ok(Ok(accepted)) => accepted,
            Ok(Err(error)) => {
                self.report.count(format!("rejected {} {}", variant(operation), id.kind));
                self.report.note_ineffective(format!("{} {id} was rejected: {error}", variant(operation)));
                return Ok(false);
            }
            Err(_) => return Err(format!("the server did not respond to an operation on {id}").into()),
        };
        self.report.count(format!("operation {}", variant(operation)));
        for invariant in &mut self.invariants {
            invariant.operation(&self.mirror.state, operation, &accepted);
        }
        if let Operation::Orphan(tenant) = operation {
            self.history.note_orphaned(&self.mirror.state, &tenant.name);
        }
        self.observe().await?;
        if let Operation::Apply(manifest) = operation {
            self.history.note_applied(manifest);
            let uid = self.state().get(&id).map(uid).unwrap_or_default().to_owned();
            // What a member has written stays confined after an administrator's edit.
            let earlier = self.declared.get(&id).filter(|earlier| earlier.uid == uid && earlier.user == User::Member);
            let user = earlier.map_or(user, |earlier| earlier.user);
            self.declared.insert(id, Declaration { user, manifest: manifest.clone(), uid });
        }
        Ok(true)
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

    /// Returns the objects that concern users. Those of the member cluster have its name in their kind.
    pub async fn view(&self) -> Result<View, Error> {
        let mut objects = view(self.state());
        if let Some(member) = self.world.member.get() {
            let remote = view(&State::read(member.store().as_ref()).await?).into_iter();
            objects.extend(remote.map(|(id, fields)| (Id { kind: format!("member {}", id.kind), ..id }, fields)));
        }
        Ok(objects)
    }

    pub async fn wait(&mut self, wait: Wait) -> Result<(), Error> {
        self.held = None;
        match wait {
            Wait::Millis(millis) => sleep(Duration::from_millis(millis)).await,
            Wait::BeforeWrite(nth) => self.hold(Point::BeforeSending, nth).await,
            Wait::AfterWrite(nth) => self.hold(Point::BeforeResponding, nth).await,
            Wait::Idle => {
                let start = Instant::now();
                let is_busy =
                    || self.world.network.last_request().map_or(start, |last| last.max(start)).elapsed() < IDLE;
                while is_busy() && start.elapsed() < PATIENCE {
                    sleep(IDLE / 4).await;
                }
            }
            Wait::Recovery => {
                self.world.heal();
                self.settle(RECOVERY).await?;
                self.invariants.iter_mut().for_each(|invariant| invariant.recovered(&self.mirror.state));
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

    async fn hold(&mut self, point: Point, nth: u32) {
        self.held = timeout(PATIENCE, self.world.network.hold(point, nth)).await.ok().and_then(Result::ok);
        if self.held.is_some() {
            self.report.count("writes held");
        } else {
            self.report.note_ineffective(format!("write {nth} was not sent, so none was held"));
        }
    }

    async fn observe(&mut self) -> Result<(), Error> {
        let Session { mirror, invariants, report, last_commit, history, .. } = self;
        mirror
            .catch_up(|state, commit| {
                *last_commit = (Instant::now(), Some(commit.id.clone()));
                history.note_commit(state, commit);
                invariants.iter_mut().for_each(|invariant| invariant.commit(state, commit, report));
            })
            .await
    }
}
