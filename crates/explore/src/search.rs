//! Schedules the runs, confirms divergences and groups them.

use crate::perturbation::Perturbation;
use crate::plan::plan;
use crate::reference::{self, Reference, stuck_deletions};
use crate::report::{rejections, unusable};
use crate::run::{Recording, Runner, Trial};
use crate::scenario::{Action, Sequence};
use crate::state::Symptom;
use crate::{Environment, Error, Finding, Replay, Report, Scenario, Step};
use parking_lot::Mutex;
use std::mem::discriminant;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::thread;
use std::time::{Duration, Instant};

/// The number of undisturbed runs from which the perturbations of a sequence are planned.
const REFERENCES: usize = 3;
/// How often a run is tried if its fault is not injected, or if its divergence does not repeat.
const ATTEMPTS: usize = 2;
/// A run's thread also runs its server, which needs room for deeply nested objects.
const STACK: usize = 16 << 20;

/// The extent of an exploration.
pub struct Options<'a> {
    /// The perturbations to run.
    pub scope: Scope<'a>,
    /// The time after which no further perturbation starts.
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

/// Explores a scenario. After an interruption, the report has the findings so far.
pub fn explore(environment: &Environment, scenario: &Scenario, options: &Options<'_>) -> Result<Report, Error> {
    let setup = scenario.setup.iter().cloned().map(Step::Apply).map(Action::load).collect::<Result<_, _>>()?;
    let actions = scenario.steps.iter().cloned().map(Action::load).collect::<Result<_, _>>()?;
    let runner =
        Runner { environment, scenario, setup, is_interrupted: options.is_interrupted, runs: AtomicUsize::new(0) };
    let mut search = Search { runner, options, jobs: options.jobs, started: Instant::now(), report: Mutex::default() };
    let references = search.record_all(Sequence { actions, first_new: 0 })?;
    match search.perturb_all(&references) {
        Ok(()) | Err(Error::Interrupted) => {}
        Err(error) => return Err(error),
    }
    references.iter().for_each(|reference| search.note_limits(reference));
    let mut report = search.report.into_inner();
    report.runs = search.runner.runs.into_inner();
    report.not_run = report.planned - report.tested - report.inapplicable.len();
    report.findings.sort_by(|a, b| a.symptoms.cmp(&b.symptoms));
    Ok(report)
}

struct Search<'a> {
    runner: Runner<'a>,
    options: &'a Options<'a>,
    jobs: usize,
    started: Instant,
    report: Mutex<Report>,
}

impl Search<'_> {
    /// Records the references of the given sequence and of those that are derived from it.
    fn record_all(&mut self, given: Sequence) -> Result<Vec<Reference>, Error> {
        let derived = if matches!(self.options.scope, Scope::Derived) { given.derive() } else { Vec::new() };
        let expects_failure = matches!(self.options.scope, Scope::Replay(Replay { perturbation: None, .. }));
        let mut references = Vec::new();
        for (index, sequence) in [given].into_iter().chain(derived).enumerate() {
            if index > 0 && self.is_late() {
                self.warn(format!("the derived steps `{sequence}` were not run, because --time was over"));
                continue;
            }
            let (runs, mut failures): (Vec<_>, Vec<_>) =
                self.record(&sequence)?.into_iter().partition(|run| run.symptoms.is_empty());
            let is_idle = |run: &&Recording| run.activities.iter().skip(1).all(|it| it.writes.is_empty());
            match failures.pop() {
                None => match runs.iter().find(is_idle).filter(|_| index == 0) {
                    Some(run) => return Err(unusable(run)),
                    None => references.push(Reference::new(sequence, runs)),
                },
                Some(run) if index == 0 && (!expects_failure || run.checkpoints.is_empty()) => {
                    return Err(unusable(&run));
                }
                Some(run)
                    if index > 0 && (failures.is_empty() || matches!(run.symptoms[0], Symptom::StepFailed { .. })) =>
                {
                    self.warn(format!("the derived steps `{sequence}` were not explored: {}", run.symptoms[0]));
                }
                Some(run) => self.report.lock().findings.push(Finding::new(self.replay(&sequence, None), run)),
            }
        }
        Ok(references)
    }

    /// Runs a sequence undisturbed several times, and finds out whether the operator can run beside itself.
    fn record(&mut self, sequence: &Sequence) -> Result<Vec<Recording>, Error> {
        let mut runs: Vec<Recording> = Vec::new();
        let failures = |runs: &[Recording]| runs.iter().filter(|run| !run.symptoms.is_empty()).count();
        while runs.len() < REFERENCES && failures(&runs) < ATTEMPTS {
            let guide = (!runs.is_empty() && failures(&runs) == 0).then(|| reference::guide(&runs, None));
            let delays: Vec<u64> = (0..).take(self.jobs.min(REFERENCES - runs.len())).collect();
            let mut batch = self.in_parallel(&delays, |delay| {
                // Runs that start in the same second would agree on values that are derived from the time.
                thread::sleep(Duration::from_millis(delay * 550));
                let mut run = self.runner.run(&sequence.actions, guide.as_ref(), None)?;
                let stuck = stuck_deletions(&run);
                if !stuck.is_empty() && matches!(run.symptoms[..], [] | [Symptom::StepFailed { .. }]) {
                    run.symptoms = stuck;
                }
                Ok(run)
            })?;
            let has_started = |run: &Recording| !run.checkpoints.is_empty();
            if batch.iter().any(has_started) && !batch.iter().all(has_started) {
                self.warn(
                    "the runs were not parallel, because a second copy of the operator failed to start; \
                    disable its fixed ports, for example with --health-probe-bind-address=0"
                        .to_owned(),
                );
                self.jobs = 1;
                batch.retain(has_started);
            }
            runs.extend(batch);
        }
        Ok(runs)
    }

    fn perturb_all(&self, references: &[Reference]) -> Result<(), Error> {
        let mut planned = Vec::new();
        for reference in references {
            let new = plan(&reference.runs.read())
                .into_iter()
                .filter(|(_, it)| it.last_step() >= reference.sequence.first_new);
            planned.extend(new.map(|(rank, perturbation)| (rank, reference, perturbation)));
        }
        planned.sort_by_key(|(rank, ..)| *rank);
        let mut planned: Vec<_> = planned.into_iter().map(|(_, reference, it)| (reference, it)).collect();
        if let (Scope::Replay(replay), [reference]) = (self.options.scope, references) {
            let Some(recorded) = &replay.perturbation else {
                let mut report = self.report.lock();
                (report.planned, report.tested) = (1, 1);
                return Ok(());
            };
            self.perturb_each(&[(reference, recorded.clone())])?;
            if !self.report.lock().findings.is_empty() {
                return Ok(());
            }
            if !self.report.lock().inapplicable.is_empty() {
                self.warn(format!(
                    "the recorded case no longer occurs, so check that the operator still does this work: {recorded}"
                ));
            }
            let class = |it: &Perturbation| (it.step, it.early_step, discriminant(&it.fault));
            let has_similar = planned.iter().any(|(_, it)| class(it) == class(recorded));
            planned.retain(|(_, it)| {
                it != recorded && if has_similar { class(it) == class(recorded) } else { it.step == recorded.step }
            });
        }
        self.perturb_each(&planned)
    }

    fn perturb_each(&self, planned: &[(&Reference, Perturbation)]) -> Result<(), Error> {
        self.report.lock().planned += planned.len();
        let results = self.in_parallel(planned, |(reference, perturbation)| {
            if self.is_late() {
                return Ok(());
            }
            let is_tested = self.perturb(reference, perturbation)?;
            let mut report = self.report.lock();
            report.tested += usize::from(is_tested);
            report.inapplicable.extend((!is_tested).then(|| perturbation.to_string()));
            (self.options.progress)(&report);
            Ok(())
        });
        results.map(drop)
    }

    /// Runs a perturbation and records its finding. Returns false if it could not be injected.
    fn perturb(&self, reference: &Reference, perturbation: &Perturbation) -> Result<bool, Error> {
        let attempt = |is_known: &dyn Fn(&Symptom) -> bool| {
            let guide = reference.guide(&self.runner, perturbation)?;
            let run =
                self.runner.run(&reference.sequence.actions, Some(&guide), Some(Trial { perturbation, is_known }))?;
            if let Some(symptom) = run.symptoms.first().filter(|_| !run.is_injected) {
                self.warn(format!("a run diverged before its fault was injected: {symptom}"));
            }
            Ok::<_, Error>(run.is_injected.then_some(run))
        };
        let is_known = |symptom: &Symptom| group(&mut self.report.lock(), perturbation, symptom).is_some();
        let Some(run) = (0..ATTEMPTS).find_map(|_| attempt(&is_known).transpose()).transpose()? else {
            return Ok(false);
        };
        let Some(symptom) = run.symptoms.first().cloned() else { return Ok(true) };
        if !is_known(&symptom) {
            reference.extend(&self.runner)?;
            let is_same = |other: &Symptom| other.resembles(&symptom);
            let repeat = || Ok::<_, Error>(attempt(&is_same)?.filter(|run| run.symptoms.iter().any(is_same)));
            if (0..ATTEMPTS).find_map(|_| repeat().transpose()).transpose()?.is_none() {
                self.warn(format!("this occurred once, and did not repeat: {symptom} if {perturbation}"));
                return Ok(true);
            }
        }
        let mut report = self.report.lock();
        match group(&mut report, perturbation, &symptom) {
            Some(finding) => finding.also_if.push(perturbation.to_string()),
            None => report.findings.push(Finding::new(self.replay(&reference.sequence, Some(perturbation)), run)),
        }
        Ok(true)
    }

    /// Reports what the undisturbed runs keep from being tested.
    fn note_limits(&self, reference: &Reference) {
        let runs = reference.runs.read();
        for (id, field) in reference::guide(&runs, None).baseline.masked() {
            match field {
                Some(field) => _ = self.report.lock().masked.insert(id.pattern(Some(&field))),
                None => self.warn(format!("the undisturbed runs disagree on the number of {id}, which may be a race")),
            }
        }
        if let Some(requests) = rejections(&runs[0]) {
            self.warn(format!(
                "the server rejected {requests} without any fault, so what follows them was not explored"
            ));
        }
        for (action, activity) in reference.sequence.actions.iter().zip(&runs[0].activities[1..]) {
            if activity.user_writes.is_empty() && !matches!(action.step, Step::Run(_)) {
                self.warn(format!("the step `{}` changed nothing", action.step));
            }
        }
        let objects = || runs[0].checkpoints.iter().flat_map(|checkpoint| checkpoint.mentioned());
        for id in reference::never_ready(&runs[0]) {
            self.warn(format!("{id} never became ready; raise --settle, unless the operator has to talk to its Pods, which are simulated"));
        }
        for kind in self.runner.scenario.data_kinds.iter().filter(|_| reference.sequence.first_new == 0) {
            if !objects().any(|object| object.id.kind.eq_ignore_ascii_case(kind)) {
                self.warn(format!("--data-kind {kind} matches no object"));
            }
        }
    }

    /// Processes the items in order on `jobs` threads, until one fails.
    fn in_parallel<T: Sync, R: Send>(
        &self,
        items: &[T],
        work: impl Fn(&T) -> Result<R, Error> + Sync,
    ) -> Result<Vec<R>, Error> {
        let (next, results) = (AtomicUsize::new(0), Mutex::new(Vec::new()));
        let worker = || {
            while let Some(item) = items.get(next.fetch_add(1, Ordering::Relaxed)) {
                let result = work(item).inspect_err(|_| next.store(items.len(), Ordering::Relaxed));
                results.lock().push(result);
            }
        };
        thread::scope(|scope| {
            (0..self.jobs.min(items.len()))
                .try_for_each(|_| thread::Builder::new().stack_size(STACK).spawn_scoped(scope, worker).map(drop))
        })?;
        results.into_inner().into_iter().collect()
    }

    fn replay(&self, sequence: &Sequence, perturbation: Option<&Perturbation>) -> Replay {
        Replay::new(Scenario { steps: sequence.steps(), ..self.runner.scenario.clone() }, perturbation.cloned())
    }

    fn is_late(&self) -> bool {
        self.started.elapsed() >= self.options.time
    }

    fn warn(&self, warning: String) {
        self.report.lock().warnings.insert(warning);
    }
}

/// Returns the finding that probably has the same cause. A stale restart needs another fix than the other faults.
fn group<'r>(report: &'r mut Report, perturbation: &Perturbation, symptom: &Symptom) -> Option<&'r mut Finding> {
    let is_alike = |other: &Perturbation| other.fault.is_stale_restart() == perturbation.fault.is_stale_restart();
    let mut alike = report.findings.iter_mut().filter(|finding| finding.replay.perturbation.iter().all(is_alike));
    // Objects that were deleted together have one cause, whichever of them another run loses.
    let harms = if symptom.is_final() { usize::MAX } else { 1 };
    alike.find(|finding| finding.symptoms.iter().take(harms).any(|it| it.resembles(symptom)))
}
