//! Prepares an exploration, and takes it through its stages.
//!
//! The clock never selects work. It only ends an exploration, which then cannot pass.

mod aftermath;
mod edits;
mod faults;
mod follow_ups;
mod foreground;
mod history;
mod limits;
mod probes;
mod samples;
mod tolerated;
mod upgrades;

use crate::checks::Strictness;
use crate::deadline::Deadline;
use crate::evidence::{is_setback, never_ready};
use crate::inputs;
use crate::invariant::Invariant;
use crate::pool::{self, Meter};
use crate::project::{self, Commands, Project};
use crate::recording::Recording;
use crate::reference::{self, Reference, stuck_deletions};
use crate::report::{missing_crds, schedule_remedy, unusable};
use crate::rig::{Certificate, remove_ca_bundles};
use crate::run::Runner;
use crate::scenario::{Action, Sequence};
use crate::state::{Rules, Symptom};
use crate::verdict::shortfall;
use crate::{Checks, Doubt, Environment, Error, Finding, Limit, Oracle, Outcome, Replay, Report, Scenario, Step};
use edits::Edited;
use history::History;
use parking_lot::Mutex;
use samples::left_out;
use std::collections::BTreeSet;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::thread;
use std::time::{Duration, Instant};

/// The number of undisturbed runs from which the perturbations of a sequence are planned.
const REFERENCES: usize = 3;
/// How often a run is tried if its fault is not injected, or if its divergence does not repeat.
const ATTEMPTS: usize = 2;
/// The time after which the builds of the kustomizations and of a project count as hung.
const BUILD_TIME: Duration = Duration::from_mins(60);
/// The number of selected perturbations for each edit that gets faults. Such an edit needs undisturbed runs of its own.
const PERTURBATIONS_PER_EDIT: usize = 20;

/// The extent of an exploration.
pub struct Options<'a> {
    /// The perturbations to run.
    pub scope: Scope<'a>,
    /// The time after the builds at which the exploration ends. Without further checks, the perturbations in progress still finish.
    pub time: Duration,
    /// The number of parallel runs.
    pub jobs: usize,
    /// Ends the exploration when it is set.
    pub is_interrupted: &'a AtomicBool,
    /// Receives the report so far, after each perturbation.
    pub progress: &'a (dyn Fn(&Report) + Sync),
}

/// The perturbations to run.
#[derive(Clone, Copy)]
pub enum Scope<'a> {
    /// Those of the scenario's steps.
    Steps,
    /// Those of the derived sequences too.
    Derived,
    /// That of a finding. A fix can move the write, so the same fault is then tried at the step's other places.
    Replay(&'a Replay),
}

/// How the number of parallel runs follows from [`Options::jobs`].
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Parallelism {
    /// It is that number.
    Fixed,
    /// It grows beyond that number while the machine has room.
    Elastic,
}

/// Explores a scenario. After an interruption, the report has the findings so far.
pub fn explore(environment: &Environment, scenario: &Scenario, options: &Options<'_>) -> Result<Report, Error> {
    let checks = if let Scope::Replay(replay) = options.scope { replay.checks.clone() } else { Checks::default() };
    Ok(investigate(environment, scenario, &checks, options, Parallelism::Fixed)?.report)
}

/// Explores a scenario with further checks. After an interruption, the outcome has the findings so far.
pub fn investigate(
    environment: &Environment,
    scenario: &Scenario,
    checks: &Checks,
    options: &Options<'_>,
    parallelism: Parallelism,
) -> Result<Outcome, Error> {
    match prepare(environment, scenario, checks, options, parallelism) {
        Ok((search, given)) => search.run(given),
        Err(error) if error.is_out_of_time() => {
            let mut outcome = Outcome { has_ended_early: true, ..Outcome::default() };
            let minutes = BUILD_TIME.as_secs() / 60;
            let message = format!("the build did not finish within {minutes} minutes; run it by hand to see why");
            outcome.doubt(Doubt { limit: None, message }, &checks.accept);
            Ok(outcome)
        }
        Err(error) => Err(error),
    }
}

/// Reads the manifests and builds the project. Returns the search, and the steps with which it starts.
fn prepare<'a>(
    environment: &'a Environment,
    scenario: &'a Scenario,
    checks: &'a Checks,
    options: &'a Options<'a>,
    parallelism: Parallelism,
) -> Result<(Search<'a>, Sequence), Error> {
    let deadline = Deadline::new(Instant::now().checked_add(BUILD_TIME), options.is_interrupted);
    let load = |step| Action::load(step, &deadline);
    let invariants = checks.invariants.iter().map(|text| Invariant::compile(text)).collect::<Result<_, _>>()?;
    if checks.project {
        project::check()?;
    }
    let (mut actions, unreadable) = if checks.uses_samples(scenario) {
        project::samples(&deadline)?
    } else {
        (scenario.steps.iter().cloned().map(load).collect::<Result<_, _>>()?, Vec::new())
    };
    if checks.project {
        actions.iter_mut().for_each(Action::remove_nulls);
    }
    if let Scope::Replay(replay) = options.scope {
        replay.edit(&mut actions)?;
    }
    let mut setup: Vec<Action> = scenario.setup.iter().cloned().map(Step::Apply).map(load).collect::<Result<_, _>>()?;
    let mut outcome = Outcome::default();
    if checks.seed != 0 && checks.edits == 0 && checks.perturbations.is_none() {
        outcome.report.warnings.insert("--seed has no effect without generated edits".to_owned());
    }
    for error in unreadable {
        outcome.doubt(left_out(&error), &checks.accept);
    }
    let own: Vec<_> = setup.iter().chain(&actions).flat_map(|action| &action.manifests).collect();
    let project = checks.project.then(|| Project::open(&own, &deadline)).transpose()?;
    // The user's setup precedes the project's, because it may have the CRDs that the project's objects need.
    let foundation = project.as_ref().filter(|_| !setup.is_empty()).map(Project::foundation);
    setup.splice(..0, foundation);
    setup.extend(project.as_ref().map(|project| project.setup.clone()));
    forget_ignored_namespaces(&setup, &mut actions);
    let products = project.as_ref().map(|project| project.products(&setup, &actions)).unwrap_or_default();
    let controlled_kinds = project.as_ref().map(|project| project.controlled_kinds.clone()).unwrap_or_default();
    let manager = project.as_ref().map(|project| project.deployment.clone());
    let is_sampled = |kind: &&String| actions.iter().flat_map(|it| &it.manifests).any(|it| it.id.kind == **kind);
    for kind in controlled_kinds.iter().filter(|kind| !is_sampled(kind) && checks.uses_samples(scenario)) {
        outcome.report.warnings.insert(format!("the kind {kind} has a controller but no sample, so it gets no steps"));
    }
    let certificate = (checks.webhooks || checks.project).then(|| Certificate::issue(&setup));
    let certificate = certificate.transpose().map_err(Error::Rig)?;
    let mut completed = scenario.clone();
    let (mut variables, mut earlier_version) = (Vec::new(), checks.upgrade_from.clone());
    if let Some(certificate) = &certificate {
        remove_ca_bundles(&mut setup);
        if let Some(project) = project {
            let commands = Commands { current: completed.operator, earlier: earlier_version };
            let launch = project.launch(commands, &setup, certificate, &environment.directory, &deadline)?;
            Commands { current: completed.operator, earlier: earlier_version } = launch.commands;
            completed.service_account.get_or_insert(launch.service_account);
            variables = launch.variables;
            if let Some(namespace) = &launch.namespace {
                project::use_namespace(namespace, &mut setup, &mut actions)?;
            }
            outcome.report.warnings.extend(launch.warnings);
        } else if !certificate.is_needed() {
            return Err(Error::Expected("a webhook that names a Service in the setup, because of --webhooks"));
        }
    }
    let recorded = if let Scope::Replay(replay) = options.scope { Some(replay.strictness()) } else { None };
    let rules = Rules {
        ignore: scenario.ignore.clone(),
        data_kinds: scenario.data_kinds.clone(),
        has_pending_pods: checks.pending_pods,
        strictness: checks.strictness(recorded),
        ..Rules::default()
    };
    if rules.strictness == Strictness::Lenient && recorded.is_none() {
        let hint = "these flags take the undisturbed runs to be right; add --thorough to check them too";
        outcome.hints.insert(hint.to_owned());
    }
    let started = Instant::now();
    deadline.restart(options.time);
    let runner = Runner {
        rules: rules.with_literals(&inputs::text(&setup)).with_literals(&inputs::text(&actions)),
        environment,
        scenario: completed,
        earlier_version,
        checks,
        setup,
        manager,
        certificate,
        variables,
        products,
        invariants,
        deadline,
        runs: AtomicUsize::new(0),
        meter: Meter::default(),
        passwords: Mutex::default(),
        secrets: Mutex::default(),
        observations: Mutex::default(),
    };
    let jobs = AtomicUsize::new(options.jobs);
    let further_samples =
        if checks.uses_samples(scenario) { project::take_further_samples(&mut actions) } else { Vec::new() };
    let search = Search {
        runner,
        scenario,
        checks,
        options,
        further_samples: Mutex::new(further_samples),
        controlled_kinds,
        jobs,
        parallelism,
        started,
        unproved: AtomicUsize::new(0),
        outcome: Mutex::new(outcome),
        hinted: Mutex::default(),
    };
    Ok((search, Sequence::new(actions, 0)))
}

/// Removes the namespaces of the cluster-scoped custom resources, as the server does, so that a manifest names its object.
fn forget_ignored_namespaces(setup: &[Action], steps: &mut [Action]) {
    let manifests = setup.iter().chain(&*steps).flat_map(|action| &action.manifests);
    let crds = Vec::from_iter(manifests.filter(|it| it.object.str_at(&["spec", "scope"]) == Some("Cluster")).cloned());
    for manifest in steps.iter_mut().flat_map(|action| &mut action.manifests) {
        if crds.iter().any(|crd| crd.defines(&manifest.id)) {
            manifest.id.namespace.clear();
            manifest.object.remove_at(&["metadata", "namespace"]);
        }
    }
}

/// The work that precedes the perturbations.
#[derive(Clone, Copy)]
enum Stage {
    References,
    History,
    Edits,
}

/// Returns the doubt about an exploration whose time has ended after some runs, and before any perturbation.
fn out_of_time(runs: usize, stage: Stage) -> Doubt {
    let cause = match (runs, stage) {
        (0, _) => "--time ended before the first run",
        (_, Stage::References) => "the undisturbed runs did not finish",
        (_, Stage::History) => "--time ended during the comparisons with new clusters",
        (_, Stage::Edits) => "--time ended during the generated edits",
    };
    let alternative = if matches!(stage, Stage::Edits) { ", or lower --edits" } else { "" };
    Doubt { limit: None, message: format!("no perturbation was tested, because {cause}; raise --time{alternative}") }
}

struct Search<'a> {
    runner: Runner<'a>,
    /// The scenario as the user gave it, without what a project adds.
    scenario: &'a Scenario,
    checks: &'a Checks,
    options: &'a Options<'a>,
    /// The samples of a project that follow the given steps in sequences of their own.
    further_samples: Mutex<Vec<Action>>,
    /// The kinds for which a project declares a controller.
    controlled_kinds: BTreeSet<String>,
    jobs: AtomicUsize,
    parallelism: Parallelism,
    started: Instant,
    /// The number of differences that prove nothing, because a resource is unready.
    unproved: AtomicUsize,
    outcome: Mutex<Outcome>,
    /// The differences after faults that have a hint.
    hinted: Mutex<Vec<Symptom>>,
}

impl Search<'_> {
    fn run(self, given: Sequence) -> Result<Outcome, Error> {
        let mut references = Vec::new();
        let mut stage = Stage::References;
        let result = match self.reference(given, None) {
            Ok(Some(reference)) => {
                references.push(reference);
                self.extend_and_perturb(&mut references, &mut stage)
            }
            Ok(None) => Ok(()),
            Err(error) if error.is_out_of_time() => Err(error),
            Err(error) => return Err(error),
        };
        self.outcome.lock().has_ended_early = result.is_err();
        match result {
            Ok(()) => {}
            Err(Error::Interrupted) => self.doubt(None, "the exploration was interrupted".to_owned()),
            Err(error) if error.is_out_of_time() => {
                let doubt = out_of_time(self.runner.runs.load(Ordering::Relaxed), stage);
                self.outcome.lock().doubt(doubt, &self.checks.accept);
            }
            Err(error) if error.is_lost_election() => self.doubt(None, error.to_string()),
            Err(error) => return Err(error),
        }
        references.iter().for_each(|reference| self.note_limits(reference));
        self.note_observations();
        for problem in self.runner.invariants.iter().filter_map(Invariant::problem) {
            self.doubt(None, problem);
        }
        self.runner.products.warnings().into_iter().for_each(|warning| self.warn(warning));
        let mut outcome = self.outcome.into_inner();
        let report = &mut outcome.report;
        report.runs = self.runner.runs.into_inner();
        report.not_run = report.planned - report.tested - report.inapplicable.len();
        report.findings.sort_by(|a, b| a.symptoms.cmp(&b.symptoms));
        let is_budget = self.runner.rules.strictness == Strictness::Lenient && self.checks.perturbations.is_none();
        let shortfall = shortfall(report, is_budget);
        if let Some(doubt) = shortfall.filter(|_| report.findings.is_empty() && !outcome.has_ended_early) {
            outcome.doubt(doubt, &self.checks.accept);
        }
        outcome.mask(&self.runner.passwords.into_inner(), &self.runner.secrets.into_inner())?;
        Ok(outcome)
    }

    /// Returns the sequences that are explored in addition to the given one.
    fn derive(&self, given: &Sequence) -> Vec<Sequence> {
        let mut derived = match self.options.scope {
            Scope::Replay(_) => return Vec::new(),
            Scope::Steps => Vec::new(),
            Scope::Derived => given.derive(),
        };
        if self.checks.oracles.contains(&Oracle::Deletion)
            && let Some(deletion) = given.with_deletion()
            && !derived.iter().any(|other| deletion.is_prefix_of(other))
        {
            derived.insert(0, deletion);
        }
        derived.extend(project::versions(&self.further_samples.lock()).iter().map(|it| self.with_samples(given, it)));
        derived
    }

    /// Does everything that follows the undisturbed runs of the given steps, which are the first reference.
    fn extend_and_perturb(&self, references: &mut Vec<Reference>, stage: &mut Stage) -> Result<(), Error> {
        self.check_assertions(&references[0])?;
        let derived = self.derive(&references[0].sequence);
        references.extend(self.references(&derived, &references[0])?);
        *stage = Stage::History;
        let mut history = History::new(self, &references[0]);
        let wrong_steps = history.check(references)?;
        // A deletion in the foreground or after an edit proves something only if the plain one works.
        let background = |deletion: &Sequence| {
            let mut checked = references.iter().zip(&wrong_steps).filter(|(_, wrong)| wrong.is_none());
            let (reference, _) = checked.find(|(reference, _)| deletion.is_prefix_of(&reference.sequence))?;
            let state = reference.runs.read().first()?.checkpoints.get(deletion.actions.len()).cloned();
            state.filter(|_| self.checks.oracles.contains(&Oracle::Deletion))
        };
        *stage = Stage::References;
        if let Some(deletion) = references[0].sequence.with_foreground_deletion()
            && let Some(state) = background(&deletion)
        {
            history.deletes_in_foreground = history.check_foreground_deletion(&deletion, &state)?;
        }
        let deletes = references[0].sequence.with_deletion().as_ref().and_then(background).is_some();
        *stage = if self.checks.edits > 0 { Stage::Edits } else { Stage::References };
        let edited = if self.checks.edits > 0 { history.try_edits(deletes)? } else { Edited::default() };
        let of_edits = self.references_of_edits(&edited.sequences, &references[0])?;
        *stage = Stage::References;
        let probed = history.probes(&Vec::from_iter(references.iter().chain(&of_edits)), &edited.effective)?;
        for (reference, step) in references.iter_mut().zip(wrong_steps) {
            // A fault that repairs the wrong state would be blamed for the difference.
            if let Some(step) = step.filter(|_| !matches!(self.options.scope, Scope::Replay(_))) {
                self.warn(format!(
                    "`{}` gets no faults from step {step} on, which is wrong without any",
                    reference.sequence
                ));
                reference.cut_at(step);
            }
        }
        references.extend(of_edits);
        for (reference, probed) in references.iter_mut().zip(probed) {
            probed.into_iter().for_each(|probed| reference.set_probed(probed));
        }
        self.perturb_all(references)
    }

    /// Records the references of the edits that get faults, which are the first ones.
    fn references_of_edits(&self, edited: &[Sequence], given: &Reference) -> Result<Vec<Reference>, Error> {
        // An upgrade has to precede and follow every effective edit.
        let limit = self.checks.perturbations.filter(|_| self.checks.upgrade_from.is_none());
        let count = limit.map_or(usize::MAX, |limit| limit.div_ceil(PERTURBATIONS_PER_EDIT));
        let (selected, unselected) = edited.split_at(count.min(edited.len()));
        let hints = unselected.iter().map(|sequence| format!("`{sequence}` got no faults; raise --perturbations"));
        self.outcome.lock().hints.extend(hints);
        self.references(selected, given)
    }

    /// Records the references of derived sequences.
    fn references(&self, sequences: &[Sequence], given: &Reference) -> Result<Vec<Reference>, Error> {
        // The runs of one reference are parallel already.
        let recorded = pool::map(sequences, (self.jobs() / REFERENCES).max(1), self.room(), |sequence| {
            self.reference(sequence.clone(), Some(given))
        })?;
        Ok(recorded.into_iter().flatten().collect())
    }

    /// Records the undisturbed runs of a sequence. If they fail, that is an error, a finding or a warning.
    fn reference(&self, sequence: Sequence, given: Option<&Reference>) -> Result<Option<Reference>, Error> {
        let runs = self.record(&sequence, given)?;
        self.reference_of_runs(sequence, runs, given)
    }

    fn reference_of_runs(
        &self,
        sequence: Sequence,
        runs: Vec<Recording>,
        given: Option<&Reference>,
    ) -> Result<Option<Reference>, Error> {
        let is_given = sequence.first_new == 0;
        let (runs, mut failures): (Vec<_>, Vec<_>) = runs.into_iter().partition(|run| run.symptoms.is_empty());
        let Some(run) = failures.pop() else {
            let is_idle = |run: &&Recording| run.activities.iter().skip(1).all(|it| it.writes.is_empty());
            return match runs.iter().find(is_idle).filter(|_| is_given) {
                Some(run) => Err(unusable(run, &self.runner)),
                None => Ok(Some(Reference::new(sequence, runs))),
            };
        };
        let symptom = &run.symptoms[0];
        // A resource that becomes ready without a CRD does not need it, so its deletion must not need it either.
        let unready = never_ready(&run.checkpoints, self.runner.rules.strictness);
        let is_blocked = matches!(symptom, Symptom::Stuck { object, .. } if unready.contains(object));
        let missing_crds = missing_crds(&run).filter(|_| is_blocked);
        let is_finding = match self.options.scope {
            _ if missing_crds.is_some() => false,
            _ if symptom.invariant().is_some() => true,
            _ if symptom.is_final() && !failures.is_empty() => true,
            // A generated edit that is now rejected cannot show whether its finding is fixed.
            Scope::Replay(replay @ Replay { perturbation: None, .. }) => {
                !run.checkpoints.is_empty() && (replay.edits.is_empty() || !symptom.is_rejected_step())
            }
            _ => !is_given && !failures.is_empty() && !symptom.is_rejected_step(),
        };
        let skipped = format!("the derived steps `{sequence}` were not explored: {symptom}");
        // A run that fails has no checkpoint for its last step, and the first checkpoint is that of the start.
        let rejected = run.checkpoints.len().checked_sub(1).filter(|_| symptom.is_rejected_step());
        if is_finding {
            let replay = self.replay_without_fault(&sequence.actions, &run);
            self.outcome.lock().report.findings.push(Finding::new(replay, run));
        } else if is_given {
            return match rejected.filter(|_| self.checks.uses_samples(self.scenario)) {
                Some(index) => self.reference_of_accepted_samples(sequence, index, &run),
                None => Err(unusable(&run, &self.runner)),
            };
        } else if let Some(cause) = missing_crds {
            self.doubt(None, format!("{skipped}, and {cause}"));
        } else if let Some(others) = rejected.and_then(|index| samples::other_versions(&sequence, index)) {
            self.outcome.lock().doubt(left_out(symptom), &self.checks.accept);
            if let Some(given) = given.filter(|_| !others.is_empty()) {
                return self.reference(self.with_samples(&given.sequence, &others), Some(given));
            }
        } else if symptom.is_rejected_step() && self.is_required_deletion(&sequence, &run) {
            self.doubt(Some(Limit::Rejected), skipped);
        } else if symptom.is_rejected_step() {
            self.warn(skipped);
        } else {
            self.doubt(Some(Limit::Unstable), skipped);
        }
        Ok(None)
    }

    /// Returns whether a run has failed at a step that the `deletion` oracle needs.
    fn is_required_deletion(&self, sequence: &Sequence, run: &Recording) -> bool {
        let failed = run.checkpoints.len().checked_sub(1).and_then(|index| sequence.actions.get(index));
        self.checks.oracles.contains(&Oracle::Deletion)
            && failed.is_some_and(|action| matches!(action.step, Step::Delete(_)))
    }

    /// Runs a sequence undisturbed several times, and finds out whether the operator can run beside itself. The steps
    /// that it shares with the `given` reference end as soon as their state is reached.
    fn record(&self, sequence: &Sequence, given: Option<&Reference>) -> Result<Vec<Recording>, Error> {
        let mut runs: Vec<Recording> = Vec::new();
        // The first run watches the last manifest for longer, to show that no timer follows and what a restart must not do.
        let last_manifest = sequence.actions.iter().rposition(|action| matches!(action.step, Step::Apply(_)));
        let is_watched = given.is_none() && self.checks.oracles.contains(&Oracle::Restart);
        let watched = last_manifest.filter(|_| is_watched).map(|index| index + 1);
        let failures = |runs: &[Recording]| runs.iter().filter(|run| !run.symptoms.is_empty()).count();
        while runs.len() < REFERENCES && failures(&runs) < ATTEMPTS {
            let guide = (!runs.is_empty() && failures(&runs) == 0).then(|| reference::guide(&runs, None));
            let guide = guide.or_else(|| given.map(|given| given.guide_of_prefix(&sequence.actions)));
            let delays: Vec<u64> = (0..).take(self.jobs().min(REFERENCES - runs.len())).collect();
            let mut batch = self.in_parallel(&delays, |delay| {
                // Runs that start in the same second would agree on values that are derived from the time.
                thread::sleep(Duration::from_millis(delay * 550));
                let mut run = match watched.filter(|_| runs.is_empty() && *delay == 0) {
                    Some(step) => self.runner.run_patiently(&sequence.actions, guide.as_ref(), step)?,
                    None => self.runner.run(&sequence.actions, guide.as_ref(), None)?,
                };
                let stuck = stuck_deletions(&run);
                if !stuck.is_empty() && run.symptoms.iter().all(Symptom::is_rejected_step) {
                    run.symptoms = stuck;
                }
                Ok(run)
            })?;
            let has_started =
                |run: &Recording| !run.checkpoints.is_empty() || run.symptoms.iter().any(Symptom::is_final);
            if batch.iter().any(has_started) && !batch.iter().all(has_started) {
                self.warn(
                    "the runs were not parallel, because a second copy of the operator failed to start; \
                    disable its fixed ports, for example with --health-probe-bind-address=0"
                        .to_owned(),
                );
                self.jobs.store(1, Ordering::Relaxed);
                batch.retain(has_started);
            }
            runs.extend(batch);
        }
        Ok(runs)
    }

    /// Processes the items in order on `jobs` threads, until one fails. The results have the same order.
    fn in_parallel<T: Sync, R: Send>(
        &self,
        items: &[T],
        work: impl Fn(&T) -> Result<R, Error> + Sync,
    ) -> Result<Vec<R>, Error> {
        pool::map(items, self.jobs(), self.room(), work)
    }

    /// Returns the test for whether a further run fits, if runs may be added.
    fn room(&self) -> Option<impl Fn() -> bool> {
        (self.parallelism == Parallelism::Elastic && self.jobs() > 1).then_some(|| self.runner.meter.has_room())
    }

    /// Returns a replay of some steps, without the oracles that add steps or clusters.
    fn replay(&self, actions: &[Action]) -> Replay {
        let mut checks = Checks { edits: 0, perturbations: None, seed: 0, ..self.checks.clone() };
        checks.oracles.retain(|oracle| matches!(oracle, Oracle::Restart | Oracle::Repair));
        Replay::new(self.scenario, checks, self.runner.rules.strictness, actions)
    }

    fn replay_without_fault(&self, actions: &[Action], run: &Recording) -> Replay {
        let mut replay = self.replay(actions);
        // The run is wrong, and may have too many objects.
        replay.children = run.course().children().into_keys().map(|kind| (kind, 1)).collect();
        replay
    }

    fn jobs(&self) -> usize {
        self.jobs.load(Ordering::Relaxed)
    }

    fn has_findings(&self) -> bool {
        !self.outcome.lock().report.findings.is_empty()
    }

    fn warn(&self, warning: String) {
        self.outcome.lock().report.warnings.insert(warning);
    }

    fn doubt(&self, limit: Option<Limit>, message: String) {
        self.outcome.lock().doubt(Doubt { limit, message }, &self.checks.accept);
    }

    /// Returns the result of the runs that were to confirm a symptom. If the deadline has ended them, the symptom
    /// prevents a pass.
    fn confirming<T>(&self, symptom: &Symptom, circumstance: &str, result: Result<T, Error>) -> Result<T, Error> {
        if result.as_ref().is_err_and(Error::is_out_of_time) {
            let message = format!("this occurred, but --time ended before it was confirmed: {symptom} {circumstance}");
            self.doubt(Some(Limit::Unrepeated), message);
        }
        result
    }

    /// Reports a symptom that is not confirmed.
    fn unrepeated(&self, symptom: &Symptom, circumstance: &str) {
        let start = format!("this occurred, but was not confirmed: {symptom} ");
        let end = format!("{circumstance}{}", symptom.object().map(schedule_remedy).unwrap_or_default());
        let is_strict = self.runner.rules.strictness == Strictness::Strict;
        let is_serious = symptom.is_grave() || is_strict && (!symptom.is_in_status() || is_setback(symptom, None));
        if is_serious { self.doubt_once(Limit::Unrepeated, &start, &end) } else { self.warn(start + &end) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_manifest_declares_only_the_object_that_the_server_makes_of_it() {
        let step = |text: &str| Action::new(Step::Apply("a".into()), vec![crate::scenario::Manifest::of(text)]);
        let crd = "{apiVersion: apiextensions.k8s.io/v1, kind: CustomResourceDefinition, metadata: {name: dbs.a.io},
            spec: {group: a.io, scope: Cluster, names: {kind: Db}}}";
        let mut steps = [step("{apiVersion: a.io/v1, kind: Db, metadata: {name: a, namespace: shop}}")];
        forget_ignored_namespaces(&[step(crd)], &mut steps);
        for (version, expected) in [("a.io/v2", true), ("b.io/v1", false)] {
            let live = serde_json::json!({"apiVersion": version, "kind": "Db", "metadata": {"name": "a"}});
            assert_eq!(steps[0].declares(&crate::state::Id::of(&live)), expected, "{version}");
        }
    }

    #[test]
    fn the_end_of_the_time_names_the_work_that_it_has_stopped() {
        for (stage, cause) in
            [(Stage::References, "undisturbed runs"), (Stage::History, "new clusters"), (Stage::Edits, "edits")]
        {
            assert!(out_of_time(9, stage).message.contains(cause), "{cause}");
        }
    }
}
