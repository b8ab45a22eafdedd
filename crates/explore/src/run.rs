//! One run of a sequence, with at most one perturbation.
//!
//! A run measures time in ticks of the thread that also runs its server. A tick counts only if the operator is idle,
//! so a loaded machine makes a run slower without changing its result.

use crate::checks::Strictness;
use crate::deadline::Deadline;
use crate::error::LostElection;
use crate::invariant::{Invariant, Monitor};
use crate::judgement::{Judgement, Transition};
use crate::observations::Observations;
use crate::perturbation::{Fault, Perturbation};
use crate::pool::Meter;
use crate::recording::{LOG, Recording};
use crate::rig::{
    self, Activity, Calls, Certificate, Cluster, Endpoint, Environment, LogWatch, Process, SlowDependents, StepError,
    Template, Topic, User, Watches, Write,
};
use crate::scenario::{Action, Manifest, Scenario, Step};
use crate::state::{Baseline, Checkpoint, Id, Object, Passwords, Rules, Symptom, mask_paths};
use crate::{Checks, Error, Timing, inputs, workloads};
use confidential::Redactor;
use parking_lot::Mutex;
use std::collections::{BTreeMap, BTreeSet};
use std::ffi::OsString;
use std::ops::Range;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

const TICK: Duration = Duration::from_millis(40);
/// How long the expected state must last in a step without a fault.
const GLANCE: Duration = Duration::from_millis(160);
/// How long the operator gets to react to a fault, in addition to the longest pause of the undisturbed runs.
const REACTION: Duration = Duration::from_millis(600);
/// The delay after which kopf repeats a handler that has failed.
const KOPF_BACKOFF: Duration = Duration::from_secs(60);
/// The number of additional writes after which a fault ends, because a stale cache can cause an endless loop.
const MAX_EXTRA_WRITES: usize = 20;
/// The number of times that a child may be created during the foreground deletion of its owner, as a stale cache causes.
const MAX_RECREATIONS: usize = 4;
/// How often a run is started if the operator loses its leader election.
const ELECTIONS: usize = 3;

/// The state that the runs of an exploration share.
pub(crate) struct Runner<'a> {
    pub environment: &'a Environment,
    pub scenario: Scenario,
    /// The command of the version from which to upgrade.
    pub earlier_version: Option<String>,
    pub checks: &'a Checks,
    pub setup: Vec<Action>,
    /// The Deployment of a project's manager. No cluster gets it, but its settings reach the operator.
    pub manager: Option<Manifest>,
    /// Has the literals of all the user's steps, so that runs of different steps can be compared.
    pub rules: Rules,
    /// Present if the webhooks of the setup are routed to the operator.
    pub certificate: Option<Certificate>,
    /// Further environment variables of the operator.
    pub variables: Vec<(String, OsString)>,
    pub products: rig::Products,
    pub invariants: Arc<[Invariant]>,
    pub deadline: Deadline<'a>,
    pub runs: AtomicUsize,
    pub meter: Meter,
    /// The passwords in the names of any run's objects. The search needs those names, so only its result is masked.
    pub passwords: Mutex<Passwords>,
    /// The values of any run's Secrets. A run can print one that it has failed to store.
    pub secrets: Mutex<Redactor>,
    pub observations: Mutex<Observations>,
}

/// The prediction from earlier runs. With it, a step ends as soon as the expected state is reached.
pub(crate) struct Guide {
    pub baseline: Baseline,
    /// The last step that it predicts.
    pub last_step: usize,
    /// For each step, the objects on which the operator has stopped working because of an early step.
    pub halted: BTreeMap<usize, BTreeSet<Id>>,
    pub activities: Vec<Activity>,
    pub longest_pause: Duration,
    pub secrets: Redactor,
}

/// The perturbation of a run, which ends at its first symptom.
#[derive(Clone, Copy)]
pub(crate) struct Trial<'a> {
    pub perturbation: &'a Perturbation,
    /// The last step before the probe.
    pub last_step: usize,
    /// Returns whether a symptom is known to last, so that the run need not wait for a recovery.
    pub is_known: &'a dyn Fn(&Symptom) -> bool,
    /// The Secrets that the earlier version has rendered in another run of an upgrade.
    pub rendered: &'a [Arc<Object>],
}

/// The samples of a run that only finds out which of them the server accepts.
#[derive(Clone, Copy)]
pub(crate) struct Screening<'a> {
    /// Returns the sample that follows a number of accepted ones.
    pub next: &'a dyn Fn(usize) -> Option<Action>,
    /// Moves or removes that sample, because it is rejected.
    pub reject: &'a dyn Fn(usize, &Symptom),
}

/// What a run does beside its steps and its perturbation.
#[derive(Clone, Copy)]
enum Purpose<'a> {
    Steps,
    Screening(Screening<'a>),
    /// The operator does not start.
    Control,
}

/// A step after which even the expected state has to last for some time.
#[derive(Clone, Copy, Default)]
struct Hold {
    step: usize,
    time: Duration,
}

impl Runner<'_> {
    /// Runs the steps on this thread.
    pub fn run(&self, actions: &[Action], guide: Option<&Guide>, trial: Option<Trial<'_>>) -> Result<Recording, Error> {
        let restart = trial.filter(|trial| trial.perturbation.fault.restarts());
        let hold = restart.map(|trial| Hold { step: trial.last_step, time: self.scenario.timing.settle });
        self.record(actions, guide, trial, hold.unwrap_or_default(), Purpose::Steps)
    }

    /// Runs the steps without a fault, and gives the operator `--patience` to finish one of them.
    pub fn run_patiently(&self, actions: &[Action], guide: Option<&Guide>, step: usize) -> Result<Recording, Error> {
        self.record(actions, guide, None, Hold { step, time: self.scenario.timing.patience }, Purpose::Steps)
    }

    /// Applies samples in one cluster, and continues after each rejection.
    pub fn screen(&self, screening: Screening<'_>) -> Result<Recording, Error> {
        self.record(&[], None, None, Hold::default(), Purpose::Screening(screening))
    }

    /// Takes the steps without the operator.
    pub fn run_alone(&self, actions: &[Action]) -> Result<Recording, Error> {
        self.record(actions, None, None, Hold::default(), Purpose::Control)
    }

    /// Waits until the exploration has to end, and returns the reason.
    async fn end(&self) -> Error {
        loop {
            if let Err(reason) = self.deadline.check() {
                return reason;
            }
            tokio::time::sleep(TICK).await;
        }
    }

    /// Runs the steps until the operator stays the leader. On a loaded machine, the server can answer too late for that.
    fn record(
        &self,
        actions: &[Action],
        guide: Option<&Guide>,
        trial: Option<Trial<'_>>,
        hold: Hold,
        purpose: Purpose<'_>,
    ) -> Result<Recording, Error> {
        let mut results = (0..ELECTIONS).map(|_| self.record_once(actions, guide, trial, hold, purpose));
        let result = results.find(|result| !result.as_ref().is_err_and(Error::is_lost_election));
        result.unwrap_or_else(|| Err(Error::Rig(LostElection.into())))
    }

    fn record_once(
        &self,
        actions: &[Action],
        guide: Option<&Guide>,
        trial: Option<Trial<'_>>,
        hold: Hold,
        purpose: Purpose<'_>,
    ) -> Result<Recording, Error> {
        self.deadline.check()?;
        let _running = self.meter.start();
        let directory = tempfile::tempdir_in(&self.environment.directory)?;
        let number = self.runs.fetch_add(1, Ordering::Relaxed);
        tokio::runtime::Builder::new_current_thread().enable_all().build()?.block_on(async {
            let monitor = Monitor::new(self.invariants.clone());
            let endpoint = self.certificate.as_ref().map(|certificate| Endpoint::create(certificate, directory.path()));
            let endpoint = endpoint.transpose().map_err(Error::Rig)?;
            let routing = endpoint.as_ref().map(Endpoint::routing).unwrap_or_default();
            let rules = self.rules.clone().with_literals(&inputs::text(actions));
            let template = Template {
                environment: self.environment,
                scenario: &self.scenario,
                checks: self.checks,
                setup: &self.setup,
            };
            let cluster = Cluster::start(template, rules, monitor, routing, directory.path(), number)
                .await
                .map_err(Error::Rig)?;
            let (user, log) = (User::new(directory.path().join("step.log")), directory.path().join(LOG));
            let (operator, clock, setup, checkpoints, activities) = Default::default();
            let mut run = Run {
                runner: self,
                actions,
                guide,
                trial,
                operator,
                starts: 0,
                user,
                cluster,
                endpoint,
                log,
                clock,
                setup,
                checkpoints,
                activities,
                log_watch: LogWatch::default(),
                webhook_calls: Calls::default(),
                last_step: 0,
                settled_steps: 0,
                deleted_child: None,
                doubts: Vec::new(),
                hints: Vec::new(),
            };
            // A request of the run itself, such as one of the setup, can wait for a webhook for longer than --time.
            let outcome = tokio::select! {
                outcome = run.execute(hold, purpose) => outcome,
                reason = self.end() => return Err(reason),
            };
            let is_undisturbed = trial.is_none() && !matches!(purpose, Purpose::Control);
            let (mut unserved_webhooks, mut pod_webhook) = (None, None);
            if let Some(endpoint) =
                run.endpoint.as_ref().filter(|it| it.is_needed() && is_undisturbed && outcome.is_ok())
            {
                let client = &run.cluster.client;
                let calls = Calls::read(client, endpoint).await.map_err(Error::Rig)?;
                unserved_webhooks = endpoint.unserved(&calls, &run.webhook_calls, client).await.map_err(Error::Rig)?;
                pod_webhook = endpoint.called_pod_webhook(&calls);
                self.observations.lock().called_webhooks.get_or_insert_default().extend(calls.names());
            }
            let recreated_child = run.worst_blocker().filter(|(_, count)| *count > MAX_RECREATIONS).map(|(id, _)| id);
            let mut state = run.cluster.interceptor.state();
            let (mut symptoms, is_injected) = match outcome {
                Ok(()) => (Vec::new(), state.is_injected),
                Err(Stop::Diverged(symptoms)) => (symptoms, state.is_injected),
                Err(Stop::Inapplicable) => (Vec::new(), false),
                Err(Stop::Failed(error)) => return Err(error),
            };
            for secrets in guide.map(|guide| &guide.secrets).into_iter().chain([&state.journal.secrets]) {
                let differences = symptoms.iter_mut().chain(&mut run.doubts).chain(&mut run.hints);
                differences.for_each(|symptom| symptom.redact(secrets));
            }
            if !symptoms.is_empty() {
                run.activities.push(std::mem::take(&mut state.activity));
            }
            let unresolved = state.rejections.unresolved(self.rules.strictness);
            let is_declared = |id: &Id| self.setup.iter().chain(actions).any(|action| action.declares(id));
            self.passwords.lock().0.extend(state.journal.passwords_in_names(&run.activities, is_declared).0);
            self.secrets.lock().include(&state.journal.secrets);
            let mut history = state.journal.history();
            history.iter_mut().for_each(|line| line.text = mask_paths(&state.journal.secrets, &line.text));
            let recording = Recording {
                directory,
                setup: run.setup,
                checkpoints: run.checkpoints,
                activities: run.activities,
                history,
                last_step: run.last_step,
                longest_pause: run.clock.longest_pause,
                is_injected,
                unserved_webhooks,
                lost_status: run.cluster.conversions.lost_fields(),
                pod_webhook: pod_webhook.filter(|_| state.journal.has_derived_pods()),
                recreated_child,
                secrets: std::mem::take(&mut state.journal.secrets),
                symptoms,
                tolerated: &state.rejections.unresolved(Strictness::Strict) - &unresolved,
                unresolved,
                doubts: run.doubts,
                hints: run.hints,
            };
            if is_undisturbed {
                self.observations.lock().add(actions, &recording);
            }
            Ok(recording)
        })
    }
}

/// Why a run ends before its last step is complete.
enum Stop {
    Diverged(Vec<Symptom>),
    /// The write did not occur, or the next step cannot be taken early.
    Inapplicable,
    Failed(Error),
}

impl<E: Into<Error>> From<E> for Stop {
    fn from(error: E) -> Stop {
        Stop::Failed(error.into())
    }
}

#[derive(Default)]
struct Clock {
    /// The time since the present wait began.
    elapsed: Duration,
    /// The time since the last sign of progress.
    quiet: Duration,
    longest_pause: Duration,
    /// The numbers of commits, different requests and awaited watches at the last tick.
    progress: [usize; 3],
}

struct Run<'a> {
    runner: &'a Runner<'a>,
    actions: &'a [Action],
    guide: Option<&'a Guide>,
    trial: Option<Trial<'a>>,
    operator: Option<Process>,
    /// The number of its processes so far.
    starts: usize,
    user: User,
    cluster: Cluster,
    endpoint: Option<Endpoint<'a>>,
    /// The calls from before the first step, which the operator may not have been ready for.
    webhook_calls: Calls,
    log: PathBuf,
    log_watch: LogWatch,
    clock: Clock,
    setup: Checkpoint,
    checkpoints: Vec<Checkpoint>,
    activities: Vec<Activity>,
    /// The last step that the user has begun.
    last_step: usize,
    /// The number of steps that are complete, including the start of the operator.
    settled_steps: usize,
    /// The object that the fault has deleted, until its repair has been judged.
    deleted_child: Option<Id>,
    doubts: Vec<Symptom>,
    hints: Vec<Symptom>,
}

impl Run<'_> {
    async fn execute(&mut self, hold: Hold, purpose: Purpose<'_>) -> Result<(), Stop> {
        // A generated edit has only made-up values, and the schema of a CRD has none.
        let given = self.runner.setup.iter().chain(self.actions).filter(|action| action.changes.is_empty());
        let manifests = given.flat_map(|action| &action.manifests).chain(&self.runner.manager);
        for manifest in manifests.filter(|it| it.id.kind != "CustomResourceDefinition") {
            rig::note_inline(&mut self.cluster.interceptor.state().journal.secrets, &manifest.settings());
        }
        // The built-in controllers first create the nodes and the default ServiceAccounts.
        self.wait(|run| run.clock.quiet >= TICK).await?;
        for action in &self.runner.setup {
            rig::perform(&self.cluster.client, action).await.map_err(|error| Error::Setup(error.into()))?;
        }
        let awaits_defaults = |run: &Self| run.cluster.interceptor.state().journal.monitor.awaits_defaults();
        if awaits_defaults(self) {
            // A policy of the setup can reject them for good.
            self.wait(|run| !awaits_defaults(run) || run.clock.quiet >= run.patience()).await?;
        }
        self.setup = self.cluster.interceptor.state().journal.take_checkpoint();
        self.cluster.interceptor.state().journal.monitor.is_active = true;
        if matches!(purpose, Purpose::Control) {
            for step in 1..=self.actions.len() {
                self.begin(step).await?;
                self.wait(|run| run.user.current().is_none()).await?;
            }
            return Ok(());
        }
        let mut step = 0;
        while step <= self.actions.len() {
            if let Some(endpoint) =
                self.endpoint.as_ref().filter(|it| step == 1 && self.trial.is_none() && it.is_needed())
            {
                self.webhook_calls = Calls::read(&self.cluster.client, endpoint).await.map_err(Error::Rig)?;
            }
            if self.guide.is_some_and(|guide| guide.baseline.restarts_pods(step)) {
                // An annotation such as restartedAt has whole seconds, and has to differ from that of the previous step.
                self.wait(|run| run.clock.elapsed >= Duration::from_secs(1)).await?;
            }
            if let Some(perturbation) = self.trial.map(|it| it.perturbation).filter(|it| it.step == step) {
                let steps = self.perturb(perturbation).await?;
                step = steps.end;
                self.settle(steps, self.reaction(), self.aftermath(perturbation)).await?;
                let child = self.deleted_child.take();
                if child
                    .is_some_and(|child| self.hints.iter().filter_map(Symptom::object).any(|it| it.stands_for(&child)))
                {
                    // The new child lacks the traces of earlier steps, so the references do not predict later states.
                    return self.assert_from(step).await;
                }
            } else {
                match step.checked_sub(1).map(|index| &self.actions[index]).filter(|action| action.is_foreground) {
                    Some(action) => self.delete_in_foreground(step, action).await?,
                    None => self.begin(step).await?,
                }
                let minimum = if self.trial.is_some() { GLANCE } else { self.reaction() };
                let time = if step == hold.step { hold.time } else { Duration::ZERO };
                self.settle(step..step + 1, minimum, time).await?;
                self.read_back(step).await;
                step += 1;
            }
        }
        match purpose {
            Purpose::Screening(screening) => self.screen(screening).await,
            Purpose::Steps | Purpose::Control => Ok(()),
        }
    }

    /// Takes a step that deletes in the foreground, and keeps the deletion open until the operator has reacted to it.
    async fn delete_in_foreground(&mut self, step: usize, action: &Action) -> Result<(), Stop> {
        // The garbage collector now removes the children before their owner, whatever order the operator intends.
        self.cluster.interceptor.state().journal.monitor.is_active = false;
        let mut dependents =
            SlowDependents::create(&self.cluster.client, action, MAX_RECREATIONS + 1).await.map_err(Error::Rig)?;
        // The garbage collector has to know them before it sees the deletion.
        self.wait(|run| run.clock.quiet >= GLANCE).await?;
        // The garbage collector gets a head start, so that a finalizer always finds the children gone.
        self.cluster.interceptor.watches.send_replace(Watches::Held { resource: None, stale: None });
        self.begin(step).await?;
        self.wait(|run| run.user.current().is_none()).await?;
        self.wait(|run| run.clock.quiet >= GLANCE || run.clock.elapsed >= REACTION).await?;
        self.cluster.interceptor.watches.send_replace(Watches::Flowing);
        let Timing { settle, patience, .. } = self.timing();
        let mut known = 0;
        loop {
            // A child that does not block its owner may be recreated for as long as the deletion is open.
            self.wait(|run| {
                let is_recreated = run.worst_blocker().is_some_and(|(_, count)| count > known);
                is_recreated || run.clock.quiet >= settle || run.clock.elapsed >= settle.max(patience)
            })
            .await?;
            let count = self.worst_blocker().map_or(0, |(_, count)| count);
            if count == known || count > MAX_RECREATIONS {
                return Ok(dependents.release(&self.cluster.client, usize::MAX).await.map_err(Error::Rig)?);
            }
            known = count;
            // The garbage collector deletes a new child only when another one goes, and it has to know the new one by then.
            self.wait(|run| run.clock.quiet >= GLANCE || run.clock.elapsed >= REACTION).await?;
            dependents.release(&self.cluster.client, 1).await.map_err(Error::Rig)?;
        }
    }

    /// Returns the child that was created most often during a foreground deletion, with that number.
    fn worst_blocker(&self) -> Option<(Id, usize)> {
        let state = self.cluster.interceptor.state();
        let worst = state.journal.late_blockers.iter().max_by_key(|(_, count)| **count);
        worst.map(|(child, count)| (child.clone(), *count))
    }

    /// Records the declared fields that the operator has overwritten in a settled step, if the run has no fault.
    async fn read_back(&mut self, step: usize) {
        let ([earlier @ .., activity], None) = (&mut self.activities[..], self.trial) else { return };
        // A command may have changed any object.
        let steps = self.actions[..step].iter().rev().take_while(|action| !matches!(action.step, Step::Run(_)));
        let declared = steps.flat_map(|action| action.manifests.iter().map(move |manifest| (action, manifest)));
        let known = Vec::from_iter(earlier.iter().chain([&*activity]).flat_map(|it| it.lost_fields.clone()));
        let written = BTreeSet::from_iter(activity.writes.iter().map(|write| &write.id));
        for id in written.into_iter().filter(|id| id.builtin_kind().is_empty()) {
            let last = declared.clone().find(|(_, manifest)| manifest.declares(id));
            let Some((_, manifest)) = last.filter(|(action, _)| matches!(action.step, Step::Apply(_))) else {
                continue;
            };
            let mut lost = rig::overwritten_fields(&self.cluster.client, manifest, id).await;
            lost.retain(|field| !known.iter().any(|old| (&old.object, &old.path) == (id, &field.path)));
            activity.lost_fields.extend(lost);
        }
    }

    /// Applies each sample as soon as the previous one is accepted or rejected.
    async fn screen(&mut self, screening: Screening<'_>) -> Result<(), Stop> {
        let mut accepted = 0;
        // The cluster has settled while a rejected sample was repeated, so the next one has nothing to wait for.
        let mut is_settled = false;
        while let Some(sample) = (screening.next)(accepted) {
            let step = sample.to_string();
            self.user.enqueue(accepted + 1, sample);
            let is_rejected = |run: &Self| is_settled && run.user.error.is_some() && run.clock.quiet >= REACTION;
            let rejection = match self.wait(|run| run.user.current().is_none() || is_rejected(run)).await {
                Ok(()) => {
                    self.user.error.as_ref().map(|error| Symptom::StepFailed { step, message: error.to_string() })
                }
                Err(Stop::Diverged(mut symptoms)) if symptoms.iter().all(Symptom::is_rejected_step) => symptoms.pop(),
                Err(stop) => return Err(stop),
            };
            is_settled = rejection.is_some();
            let Some(mut rejection) = rejection else {
                accepted += 1;
                continue;
            };
            self.user.abandon();
            rejection.redact(&self.cluster.interceptor.state().journal.secrets);
            (screening.reject)(accepted, &rejection);
        }
        Ok(())
    }

    /// Takes the next steps for as long as they are commands that change nothing.
    async fn assert_from(&mut self, first: usize) -> Result<(), Stop> {
        let (actions, activities) = (self.actions, self.guide.map_or(&[][..], |guide| &guide.activities));
        let is_assertion = |step: &usize| {
            matches!(actions[step - 1].step, Step::Run(_))
                && activities.get(*step).is_some_and(|activity| activity.user_writes.is_empty())
        };
        for step in (first..=actions.len()).take_while(is_assertion) {
            self.begin(step).await?;
            self.wait(|run| run.user.current().is_none()).await?;
        }
        Ok(())
    }

    /// Returns how long the state has to stay right after a fault, because a timer or a resync can do harm later. A restart
    /// at rest is watched for as long as an undisturbed run has shown that nothing happens without it.
    fn aftermath(&self, perturbation: &Perturbation) -> Duration {
        let usual = self.guide.and_then(|guide| guide.activities.get(perturbation.step));
        let usual = usual.filter(|it| matches!(perturbation.fault, Fault::Restart {}) && it.settled_at.is_none());
        usual.map_or(Duration::ZERO, |activity| activity.rest).max(self.timing().settle)
    }

    async fn begin(&mut self, step: usize) -> Result<(), Stop> {
        self.last_step = step;
        match step.checked_sub(1) {
            Some(index) => {
                let action = &self.actions[index];
                self.user.enqueue(step, action.after(self.actions[..index].iter().rfind(|it| it.overlaps(action))));
            }
            None => self.start_operator().await?,
        }
        Ok(())
    }

    /// Takes a step with a fault, and ends the fault. Returns the steps that have not been judged yet.
    async fn perturb(&mut self, perturbation: &Perturbation) -> Result<Range<usize>, Stop> {
        let (&Perturbation { step, ref fault, early_step }, end) = (perturbation, perturbation.last_step() + 1);
        let interceptor = self.cluster.interceptor.clone();
        if fault.is_at_rest() {
            self.begin(step).await?;
            // A timer that the step has set would restore a child that the operator does not watch.
            let is_deletion = matches!(fault, Fault::DeletedChild { after_restart: false, .. });
            self.settle(step..end, GLANCE, self.timing().settle * is_deletion.into()).await?;
        }
        match fault {
            Fault::Upgrade {} if self.activities.iter().skip(1).all(|it| it.writes.is_empty()) => {
                return Err(Stop::Inapplicable);
            }
            Fault::Restart {} | Fault::Upgrade {} => self.kill_operator(),
            Fault::DeletedChild { group, kind, after_restart, .. } => {
                let child = self.child(fault).ok_or(Stop::Inapplicable)?;
                if *after_restart {
                    self.restart_at_rest().await?;
                }
                self.remark("the user deletes a child");
                interceptor.state().journal.monitor.victim = Some(child.to_string());
                if !rig::delete(&self.cluster.client, group, kind, &child.path()).await {
                    return Err(Stop::Inapplicable);
                }
                self.deleted_child = Some(child);
                interceptor.state().is_injected = true;
            }
            Fault::StaleRestart { resource, from, before } => {
                let Activity { revision, writes, .. } = &self.activities[*from];
                let revision = before.as_ref().map_or(Some(*revision), |point| {
                    Some(writes.iter().filter(|it| it.matches(point)).nth(point.nth.checked_sub(1)?)?.revision - 1)
                });
                let stale = Some(revision.ok_or(Stop::Inapplicable)?);
                self.kill_operator();
                interceptor.watches.send_replace(Watches::Held { resource: resource.clone(), stale });
                self.remark("the operator restarts with the older view");
                self.start_operator().await?;
                self.wait(|run| run.is_watching() || run.clock.quiet >= run.timing().settle).await?;
                self.let_react(*from..end).await?;
            }
            Fault::LateWatch { resource } | Fault::ExpiredWatch { resource } => {
                interceptor.watches.send_replace(Watches::Held { resource: resource.clone(), stale: None });
                self.remark("events are held");
                self.begin(step).await?;
                self.let_react(step..end).await?;
            }
            Fault::Downtime {} => {
                self.kill_operator();
                self.remark("the operator is killed");
                self.begin(step).await?;
                self.let_react(step..end).await?;
            }
            Fault::Crash { .. }
            | Fault::LostResponse { .. }
            | Fault::InternalError { .. }
            | Fault::Delay { .. }
            | Fault::Conflict { .. }
            | Fault::FailedRead { .. } => {
                interceptor.state().armed = Some(fault.clone());
                interceptor.is_paused.send_replace(early_step);
                self.begin(step).await?;
                let is_over = |run: &Self| run.user.current().is_none() && run.clock.quiet >= run.timing().settle;
                self.wait(|run| interceptor.state().is_injected || is_over(run)).await?;
                if !interceptor.state().is_injected {
                    return Err(Stop::Inapplicable);
                }
                if matches!(fault, Fault::Crash { .. }) {
                    self.kill_operator();
                }
            }
        }
        if early_step {
            self.begin(step + 1).await?;
            self.let_react(step..end).await?;
        }
        self.end_fault(fault).await?;
        Ok(if fault.is_at_rest() { end..end } else { step..end })
    }

    /// Restarts the operator, and waits for the end of its first reconciliation, which would repair any object.
    async fn restart_at_rest(&mut self) -> Result<(), Stop> {
        self.kill_operator();
        self.end_fault(&Fault::Restart {}).await?;
        self.wait(|run| run.clock.quiet >= run.timing().settle).await
    }

    /// Returns the object that a fault deletes. Of several with a generated name, it prefers one from the last step.
    fn child(&self, fault: &Fault) -> Option<Id> {
        let state = self.checkpoints.last()?;
        let matching = self.guide?.baseline.named(state).into_iter().filter(|(name, _)| fault.deletes(name));
        let (_, child) = matching.max_by_key(|(_, child)| state.created.iter().position(|new| new.uid == child.uid))?;
        Some(child.id.clone())
    }

    async fn end_fault(&mut self, fault: &Fault) -> Result<(), Stop> {
        let (watches, remark) = match fault {
            Fault::Crash { .. } | Fault::Downtime {} | Fault::Restart {} => {
                self.remark("the operator restarts");
                return self.start_operator().await;
            }
            Fault::Upgrade {} => {
                self.remark("the new version replaces the earlier one");
                return self.start_operator().await;
            }
            Fault::DeletedChild { .. } => return Ok(()),
            Fault::LostResponse { .. }
            | Fault::InternalError { .. }
            | Fault::Delay { .. }
            | Fault::Conflict { .. }
            | Fault::FailedRead { .. } => {
                self.cluster.interceptor.is_paused.send_replace(false);
                return Ok(());
            }
            Fault::ExpiredWatch { .. } => (Watches::Expired, "the watch expires without the held events"),
            Fault::LateWatch { .. } | Fault::StaleRestart { .. } => (Watches::Flowing, "the watch catches up"),
        };
        self.remark(remark);
        self.cluster.interceptor.watches.send_replace(watches);
        Ok(())
    }

    async fn start_operator(&mut self) -> Result<(), Stop> {
        if self.cluster.interceptor.state().is_cut_off {
            // The last requests of the killed process may still be in a socket.
            self.tick().await?;
            self.cluster.interceptor.release_locks().await;
        }
        self.spawn_operator()?;
        let has_connected = |run: &Self| !run.cluster.interceptor.state().requests.is_empty();
        self.wait(|run| has_connected(run) || run.clock.elapsed >= run.timing().timeout).await?;
        if has_connected(self) { Ok(()) } else { Err(Stop::Diverged(vec![Symptom::Silent {}])) }
    }

    fn spawn_operator(&mut self) -> Result<(), Stop> {
        {
            let mut state = self.cluster.interceptor.state();
            state.awaited = self.guide.map(|guide| guide.activities[0].watched.clone()).unwrap_or_default();
            (state.is_cut_off, state.requests) = (false, BTreeSet::new());
        }
        let command = self.earlier_version().unwrap_or(&self.runner.scenario.operator);
        let variables = [&self.runner.variables[..], self.endpoint.as_ref().map_or(&[], |it| &it.variables)].concat();
        self.operator = Some(Process::start(command, &variables, &self.cluster.operator_kubeconfig, &self.log)?);
        self.starts += 1;
        Ok(())
    }

    /// Returns whether a request of the first process has failed during its start. It may then exit, and leave the next
    /// attempt to the kubelet.
    fn has_failed_start(&self) -> bool {
        let fails_request =
            self.trial.is_some_and(|it| it.perturbation.step == 0 && it.perturbation.fault.fails_request());
        fails_request && self.starts == 1 && self.last_step == 0 && self.cluster.interceptor.state().is_injected
    }

    /// Returns the command of the earlier version, until the run upgrades it.
    fn earlier_version(&self) -> Option<&str> {
        let is_upgrade = self.trial.is_some_and(|trial| matches!(trial.perturbation.fault, Fault::Upgrade {}));
        self.runner.earlier_version.as_deref().filter(|_| is_upgrade && !self.cluster.interceptor.state().is_injected)
    }

    fn kill_operator(&mut self) {
        self.operator = None;
        let mut state = self.cluster.interceptor.state();
        (state.is_cut_off, state.is_injected) = (true, true);
    }

    /// Waits until the operator and the user have done what they can while a fault lasts.
    async fn let_react(&mut self, steps: Range<usize>) -> Result<(), Stop> {
        let attempts = |run: &Self| run.cluster.interceptor.state().activity.attempts;
        let usual: usize =
            self.guide.iter().flat_map(|it| &it.activities[steps.clone()]).map(|it| it.writes.len()).sum();
        let (limit, reaction) = (attempts(self) + usual + MAX_EXTRA_WRITES, self.reaction());
        self.wait(|run| run.clock.quiet >= reaction || run.clock.elapsed >= reaction * 5 || attempts(run) > limit).await
    }

    /// Waits for the end of some steps, and records a checkpoint. A state is judged once it has lasted for `minimum`,
    /// and the expected one has to last for `hold`.
    async fn settle(&mut self, steps: Range<usize>, minimum: Duration, hold: Duration) -> Result<(), Stop> {
        let before = self.checkpoints.last().cloned().unwrap_or_default();
        let guide = self.guide.filter(|guide| steps.end <= guide.last_step + 1 && self.earlier_version().is_none());
        let mut verdict = Judgement::default();
        let mut judged = None;
        self.wait(|run| {
            if run.user.current().is_some() || run.clock.quiet < minimum {
                return false;
            }
            // The next change of a periodic task would never leave enough time.
            let has_resumed = run.cluster.interceptor.state().activity.settled_at.is_some();
            let hold = if has_resumed { hold.min(run.timing().settle) } else { hold };
            // The operator may still stop the Pods of a claim that it has deleted, or renew a watch after a backoff.
            let is_complete = run.deleted_claims_in_use().is_empty() && run.unwatched().is_empty();
            let hold = if is_complete { hold } else { hold.max(run.timing().patience) };
            let Some(guide) = guide else { return run.clock.quiet >= run.timing().settle.max(hold) };
            let revision = Some(run.cluster.interceptor.state().journal.revision());
            if judged != revision {
                (verdict, judged) = (run.judge(guide, steps.clone(), &before), revision);
            }
            // The expected state does not show whether a failed request keeps failing.
            let is_undecided =
                run.log_watch.is_undecided() || run.cluster.interceptor.state().rejections.is_undecided();
            let hold = if is_undecided && run.trial.is_none() { hold.max(run.timing().settle) } else { hold };
            run.clock.quiet >= run.required_quiet(verdict.symptoms.first(), hold)
        })
        .await?;
        let deletions = self.deleted_claims_in_use();
        if !deletions.is_empty() {
            let text =
                format!("a Pod or a workload still uses the deleted claim after {}s", self.clock.quiet.as_secs());
            self.cluster.interceptor.state().journal.remark(Topic::Step, text);
            return Err(Stop::Diverged(deletions));
        }
        let unwatched = self.unwatched();
        let mut state = self.cluster.interceptor.state();
        state.activity.unwatched = unwatched;
        state.activity.watching = state.watching();
        state.rejections.end_step();
        if state.is_injected {
            state.rejections.keep_only_recurring();
        }
        state.activity.unresolved = state.rejections.unresolved(self.runner.rules.strictness);
        state.activity.failing = self.log_watch.end_step(state.is_injected);
        state.activity.rest = self.clock.quiet;
        let next = Activity { revision: state.journal.revision(), ..Activity::default() };
        self.activities.push(std::mem::replace(&mut state.activity, next));
        self.checkpoints.push(state.journal.take_checkpoint());
        self.settled_steps = steps.end;
        state.awaited.clear();
        if verdict.symptoms.first().is_some_and(|worst| !worst.is_final()) {
            state.journal.remark(Topic::Step, format!("nothing changes for {}s", self.clock.quiet.as_secs()));
        }
        self.doubts.extend(verdict.doubts);
        self.hints.extend(verdict.hints);
        if self.trial.is_none() || verdict.symptoms.is_empty() { Ok(()) } else { Err(Stop::Diverged(verdict.symptoms)) }
    }

    /// Returns the resources whose expired watches the operator has yet to renew. One that is closed at the end of an
    /// undisturbed step has only waited for an object.
    fn unwatched(&self) -> BTreeSet<String> {
        let usual = self.guide.and_then(|guide| guide.activities.get(self.last_step));
        let usual = usual.filter(|_| self.runner.rules.strictness == Strictness::Strict);
        usual.map(|usual| self.cluster.interceptor.state().unwatched(&usual.watching)).unwrap_or_default()
    }

    /// Returns the claims that the operator has deleted in this step of an undisturbed run, although Pods still use them.
    /// After a fault, the comparison with the references shows such a deletion.
    fn deleted_claims_in_use(&self) -> Vec<Symptom> {
        let state = self.cluster.interceptor.state();
        let Activity { writes, user_writes, .. } = &state.activity;
        let deletes = |writes: &[Write], kind| writes.iter().any(|it| it.is_deletion() && it.id.builtin_kind() == kind);
        let is_checked = self.trial.is_none() && self.runner.rules.strictness == Strictness::Strict;
        if !is_checked || !deletes(writes, "PersistentVolumeClaim") {
            return Vec::new();
        }
        let checkpoint = state.journal.checkpoint();
        let mut claims = workloads::deleted_claims_in_use(&checkpoint, deletes(user_writes, ""));
        claims.retain(|claim| writes.iter().any(|write| write.deletes(claim)));
        let deleted = checkpoint.deleted.iter().filter(|object| claims.contains(&object.id));
        let mut symptoms = Vec::from_iter(deleted.map(|claim| Symptom::Deleted { object: claim.stable_id() }));
        Symptom::sort(&mut symptoms);
        symptoms
    }

    /// Compares the present state with the references.
    fn judge(&self, guide: &Guide, steps: Range<usize>, before: &Checkpoint) -> Judgement {
        let state = self.cluster.interceptor.state();
        let after = &state.journal.checkpoint();
        let baseline = &guide.baseline;
        let halted = guide.halted.get(&(steps.end - 1));
        let (actions, deleted_child) = (&self.actions[..steps.end - 1], self.deleted_child.as_ref());
        let transition = Transition { baseline, actions, steps, before, after, deleted_child };
        let trial = self.trial.filter(|_| state.is_injected);
        let mut judgement =
            transition.judge(trial.map(|trial| &trial.perturbation.fault), self.runner.rules.strictness);
        if let Some(Trial { perturbation, rendered, .. }) = trial {
            let losses = transition.losses();
            let is_halted = |object: &Id| halted.into_iter().flatten().any(|id| object.stands_for(id));
            judgement.symptoms.retain(|symptom| {
                !symptom.object().is_some_and(is_halted) || !baseline.is_unfinished_work(perturbation.step, symptom)
            });
            let is_rendered = |symptom: &mut Symptom| losses.is_rendered(symptom, rendered, baseline);
            judgement.hints.extend(judgement.symptoms.extract_if(.., is_rendered));
        }
        judgement
    }

    /// Returns the harm of a fault in the unfinished steps that no later work could undo.
    fn irreversible_harm(&self) -> Vec<Symptom> {
        let guide = self.guide.filter(|_| self.earlier_version().is_none());
        let (Some(guide), Some(_), Some(before)) = (guide, self.trial, self.checkpoints.last()) else {
            return Vec::new();
        };
        let mut symptoms = self.judge(guide, self.settled_steps..self.last_step + 1, before).symptoms;
        symptoms.retain(Symptom::is_final);
        symptoms
    }

    /// Returns how long a state with this worst symptom has to last.
    fn required_quiet(&self, symptom: Option<&Symptom>, hold: Duration) -> Duration {
        match (symptom, self.trial) {
            (None, _) if self.is_watching() => hold,
            (None, _) | (_, None) => self.timing().settle.max(hold),
            (Some(symptom), _) if symptom.is_final() => Duration::ZERO,
            (Some(symptom), Some(trial)) if self.is_watching() && (trial.is_known)(symptom) => self.reaction() * 2,
            _ => self.patience(),
        }
    }

    fn patience(&self) -> Duration {
        let backoff = KOPF_BACKOFF * self.cluster.interceptor.state().uses_kopf.into();
        let Timing { settle, patience, .. } = self.timing();
        if self.trial.is_some() { patience.max(settle) + backoff } else { settle }
    }

    async fn wait(&mut self, mut is_done: impl FnMut(&Self) -> bool) -> Result<(), Stop> {
        self.clock.elapsed = Duration::ZERO;
        self.set_quiet(Duration::ZERO);
        loop {
            self.tick().await?;
            if is_done(self) {
                return Ok(());
            }
            let allowance = if self.trial.is_some() { self.patience() } else { Duration::ZERO };
            if self.clock.quiet.is_zero() && self.clock.elapsed > self.timing().timeout + allowance {
                let change = self.cluster.interceptor.state().journal.last_change();
                return Err(Stop::Diverged([vec![Symptom::Unsettled { change }], self.irreversible_harm()].concat()));
            }
        }
    }

    /// Ends the run if the user's step has failed for good.
    fn check_user(&self) -> Result<(), Stop> {
        let Some((number, action)) = self.user.current() else { return Ok(()) };
        let message = match &self.user.error {
            Some(error @ StepError::Command(..)) => error.to_string(),
            Some(error) if self.clock.quiet >= self.patience() => error.to_string(),
            None if self.clock.quiet >= self.timing().timeout.max(self.patience()) => "it does not finish".to_owned(),
            _ => return Ok(()),
        };
        // A step may depend on the one before it, and a command on a webhook that the fault has stopped.
        let is_excused = self.trial.is_some_and(|Trial { perturbation, .. }| {
            perturbation.early_step && perturbation.last_step() == *number || self.operator.is_none()
        });
        if is_excused && !matches!(self.user.error, Some(StepError::Terminating(_))) {
            return Err(Stop::Inapplicable);
        }
        Err(Stop::Diverged(vec![Symptom::StepFailed { step: action.to_string(), message }]))
    }

    async fn tick(&mut self) -> Result<(), Stop> {
        self.check_user()?;
        let has_stepped = self.user.advance(&self.cluster)?;
        self.runner.products.finish_deletions(&self.cluster).await;
        tokio::time::sleep(TICK).await;
        let status = self.operator.as_mut().and_then(Process::exit_status);
        if status.is_some() && self.has_failed_start() {
            self.remark("the operator exits, and is restarted");
            self.operator = None;
            self.cluster.interceptor.release_locks().await;
            self.set_quiet(Duration::ZERO);
            return self.spawn_operator();
        }
        if self.runner.rules.strictness == Strictness::Strict {
            self.log_watch.advance(&self.log);
        }
        if status.is_some() || self.log_watch.has_panicked {
            self.cluster.interceptor.state().journal.catch_up().map_err(|error| Error::Rig(error.into()))?;
            let exit = match status {
                Some(_) if rig::has_lost_election(&self.log) => None,
                Some(status) => Some(Symptom::Exited { status: status.to_string() }),
                None => Some(Symptom::panic()),
            };
            let symptoms = Vec::from_iter(exit.into_iter().chain(self.irreversible_harm()));
            return Err(match symptoms.is_empty() {
                true => Error::Rig(LostElection.into()).into(),
                false => Stop::Diverged(symptoms),
            });
        }
        let loads = [self.operator.as_mut().map(Process::load).unwrap_or_default(), self.user.load()];
        let used = loads.iter().map(|load| load.used).sum::<Duration>().min(TICK);
        // Computing counts a little, so that an operator that spins still becomes quiet.
        let (elapsed, quiet) = if loads.iter().any(|load| load.is_busy) { (used, used / 10) } else { (TICK, TICK) };
        self.runner.meter.note_wait(quiet);
        let (mut state, clock) = (self.cluster.interceptor.state(), &mut self.clock);
        state.journal.catch_up().map_err(|error| Error::Rig(error.into()))?;
        if let Some(violation) = state.journal.monitor.violation.clone() {
            return Err(Stop::Diverged(vec![violation]));
        }
        let progress = [state.journal.commits.len(), state.requests.len(), state.awaited.len()];
        if progress[0] != clock.progress[0] && !self.checkpoints.is_empty() && self.user.current().is_none() {
            if self.trial.is_none() && clock.quiet >= self.runner.scenario.timing.settle {
                let last = state.journal.commits[..clock.progress[0]].last().map_or(0, |commit| commit.revision);
                state.activity.settled_at.get_or_insert(last);
            } else {
                clock.longest_pause = clock.longest_pause.max(clock.quiet);
            }
        }
        drop(state);
        let quiet = if has_stepped || progress != clock.progress { Duration::ZERO } else { clock.quiet + quiet };
        clock.elapsed += elapsed;
        clock.progress = progress;
        self.set_quiet(quiet);
        Ok(())
    }

    fn set_quiet(&mut self, quiet: Duration) {
        self.clock.quiet = quiet;
        self.log_watch.set_quiet(quiet);
        self.cluster.interceptor.state().rejections.set_quiet(quiet);
    }

    fn is_watching(&self) -> bool {
        self.cluster.interceptor.state().awaited.is_empty()
    }

    fn reaction(&self) -> Duration {
        REACTION + self.guide.map_or(Duration::ZERO, |guide| guide.longest_pause)
    }

    fn timing(&self) -> Timing {
        self.runner.scenario.timing
    }

    fn remark(&self, text: &str) {
        self.cluster.interceptor.state().journal.remark(Topic::Fault, text.to_owned());
    }
}
