//! Checks that the same manifests lead to the same state, and shrinks the steps of a finding.

use super::{ATTEMPTS, REFERENCES, Search};
use crate::differences::{self, Differences};
use crate::edit::Edit;
use crate::evidence::{declining, halted, obstacles, problems};
use crate::recording::{Course, Recording};
use crate::reference::{self, Reference};
use crate::rig::{Line, Rejection, Topic, Write};
use crate::scenario::{Action, Sequence, Step};
use crate::shortcoming::{self, Shortcoming};
use crate::state::{Baseline, Checkpoint, Id, Object, Symptom};
use crate::workloads::has_unready_pods;
use crate::{Error, Finding, Limit, Oracle, Scope, inputs, leaks};
use confidential::Redactor;
use parking_lot::Mutex;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The number of new clusters for a first comparison. Two are needed to recognize random values.
pub(super) const SAMPLES: usize = 2;

/// Compares runs with new clusters that get only the last manifests.
pub(super) struct History<'a> {
    pub search: &'a Search<'a>,
    /// The reference of the user's own steps.
    pub given: &'a Reference,
    /// Whether their deletion works in the foreground too, so that one after an edit proves something.
    pub deletes_in_foreground: bool,
    /// The new clusters, by the key of their steps.
    fresh: Mutex<BTreeMap<String, Arc<Mutex<Fresh>>>>,
    /// The differences that have a hint or a doubt.
    pub hinted: Mutex<BTreeSet<Symptom>>,
    /// The values that the runs so far have put into Secrets.
    pub secrets: Mutex<Redactor>,
}

/// The final states of new clusters that have taken the same steps.
#[derive(Clone, Default)]
struct Fresh {
    states: Vec<Checkpoint>,
    secrets: Redactor,
    /// The objects that the operator has changed.
    written: BTreeSet<Id>,
    /// Set if the manifests do not work in a new cluster either.
    failure: Option<Failure>,
}

impl Fresh {
    /// Returns how a state differs from these clusters, if they can be compared.
    fn differences(&self, state: &Checkpoint) -> Option<Vec<Symptom>> {
        Some(self.baseline()?.differences(state))
    }

    fn baseline(&self) -> Option<Baseline> {
        let is_usable = self.failure.is_none() && self.states.len() >= SAMPLES;
        is_usable.then(|| Baseline::new(&self.states.chunks(1).collect::<Vec<_>>(), None))
    }
}

/// The known reasons why some manifests do not work in a new cluster.
#[derive(Clone, Default)]
pub(super) struct Failure {
    pub symptoms: Vec<Symptom>,
    /// The requests of the operator that never succeeded.
    pub unresolved: BTreeSet<Rejection>,
    /// Whether a reconciliation keeps failing although no Pod is awaited.
    pub is_independent_of_pods: bool,
    /// Whether the operator does nothing, and reports no problem.
    pub is_idle: bool,
    /// The last state that the cluster has reached.
    pub state: Option<Arc<Checkpoint>>,
    /// If the cluster only reports a new problem, the worst difference from it outside a status.
    pub difference: Option<Box<Symptom>>,
}

impl Failure {
    /// Returns how the state after some steps differs in its objects or their replicas from this cluster, if only its status
    /// shows the failure. One cluster cannot tell which other values are random.
    fn structural_difference(&self, actions: &[Action], run: &Recording) -> Option<Symptom> {
        let is_paused = actions.last().is_some_and(|last| last.edits.iter().any(Edit::pauses));
        let is_only_reported = self.symptoms.is_empty() && self.unresolved.is_empty() && !self.is_idle && !is_paused;
        let fresh = self.state.as_deref().filter(|fresh| is_only_reported && !has_unready_pods(fresh))?;
        let state = &run.checkpoints[actions.len()];
        let mut differences = Baseline::new(&[std::slice::from_ref(fresh)], None).differences(state);
        differences.retain(|difference| match difference {
            Symptom::Field { field, .. } => field == "spec.replicas",
            other => other.surplus().is_some_and(|(object, _)| !leaks::has_hash(&object.name)),
        });
        differences::classify(actions, state, &run.written(), differences).wrong.into_iter().next()
    }
}

pub(super) enum Comparison {
    Compared {
        wrong: Vec<Symptom>,
        tolerated: Vec<Symptom>,
    },
    /// The worst of some differences that prove nothing, because a resource is unready in a new cluster too.
    Unproved(Symptom),
    /// The worst of some differences that prove nothing, because the operator declines a generated edit or its revert.
    Declined(Symptom),
    /// There is no new cluster to compare with.
    Impossible(Failure),
}

/// The result of a comparison that has been reported.
pub(super) enum Judgement {
    Right,
    Finding,
    /// A difference has not repeated, or proves nothing.
    Inconclusive,
    /// There is no new cluster to compare with.
    Impossible(Failure),
}

impl<'a> History<'a> {
    /// Starts with the states that the references have already reached.
    pub fn new(search: &'a Search<'a>, given: &'a Reference) -> History<'a> {
        let (runs, mut fresh) = (given.runs.read(), BTreeMap::new());
        for step in 0..=given.declarative_steps() {
            let actions = &given.sequence.actions[..step];
            if !inputs::has_history(actions) {
                let states = runs.iter().map(|run| reference::with_past_jobs(run, step, |_| true)).collect();
                let known =
                    Fresh { states, secrets: reference::secrets(&runs), written: runs[0].written(), failure: None };
                fresh.insert(inputs::key(actions), Arc::new(Mutex::new(known)));
            }
        }
        let secrets = Mutex::new(reference::secrets(&runs));
        History {
            search,
            given,
            deletes_in_foreground: false,
            fresh: Mutex::new(fresh),
            hinted: Mutex::default(),
            secrets,
        }
    }

    /// Checks some references, and returns the first step with a finding in each.
    pub fn check(&self, references: &[Reference]) -> Result<Vec<Option<usize>>, Error> {
        let search = self.search;
        if search.checks.oracles.contains(&Oracle::History) {
            let mut prefixes: Vec<&[Action]> = references.iter().flat_map(checked_prefixes).collect();
            prefixes.sort_by_key(|actions| actions.len());
            let mut keys = BTreeSet::new();
            prefixes.retain(|actions| keys.insert(inputs::key(&inputs::fresh(actions))));
            search.in_parallel(&prefixes, |actions| self.sample(actions, SAMPLES).map(drop))?;
        }
        search.in_parallel(references, |reference| self.check_steps(reference))
    }

    /// Compares each step of a reference with the new clusters that exist, and returns the first with a finding.
    ///
    /// Without the oracle, no run is added, and a difference between the existing ones is a warning.
    fn check_steps(&self, reference: &Reference) -> Result<Option<usize>, Error> {
        let (search, runs) = (self.search, reference.runs.read());
        let is_enabled = search.checks.oracles.contains(&Oracle::History);
        if let Some(command) = reference.sequence.actions.get(reference.declarative_steps()).filter(|_| is_enabled) {
            let message = format!(
                "the history oracle does not check the steps from `{command}` on, which changes objects; \
                pass those objects as manifests"
            );
            search.doubt(Some(Limit::Incomplete), message);
        }
        for actions in checked_prefixes(reference) {
            let steps = Sequence::describe(actions);
            let warn = |symptom: &Symptom, remark: &str| {
                search.warn(format!("the same manifests lead to another state after `{steps}`, {remark}: {symptom}"));
            };
            let comparison = self.compare(actions, &runs[0], if is_enabled { SAMPLES } else { 0 })?;
            if !is_enabled {
                match comparison {
                    Comparison::Compared { wrong, tolerated } => match wrong.first() {
                        Some(symptom) => warn(symptom, "which --oracle history reports"),
                        None if search.checks.oracles.is_empty() => {}
                        None => self.note_tolerated(actions, &runs[0], &tolerated),
                    },
                    Comparison::Unproved(symptom) => warn(&symptom, "and a new cluster stays unready"),
                    Comparison::Declined(symptom) => warn(&symptom, "which the operator declines"),
                    Comparison::Impossible(_) => {}
                }
                continue;
            }
            match self.judge(actions, &runs[0], comparison)? {
                Judgement::Finding => return Ok(Some(actions.len())),
                Judgement::Impossible(Failure { symptoms, .. }) => {
                    if self.confirm_in_new_cluster(actions, &runs[0], &symptoms)? {
                        continue;
                    }
                    let cause = symptoms.first().map(|symptom| format!(": {symptom}")).unwrap_or_default();
                    let message = format!(
                        "the state after `{steps}` was not compared, because a new cluster fails with its manifests{cause}"
                    );
                    search.doubt(Some(Limit::MissingWork), message);
                }
                Judgement::Right | Judgement::Inconclusive => {}
            }
        }
        Ok(None)
    }

    /// Reports the finding, the doubts or the hints that follow from the comparison of a run after some steps.
    pub fn judge(&self, actions: &[Action], run: &Recording, comparison: Comparison) -> Result<Judgement, Error> {
        Ok(match comparison {
            Comparison::Compared { wrong, tolerated } => match wrong.first() {
                Some(symptom) if self.confirm(actions, run, symptom)? => Judgement::Finding,
                Some(_) => Judgement::Inconclusive,
                None => {
                    self.note_tolerated(actions, run, &tolerated);
                    Judgement::Right
                }
            },
            Comparison::Unproved(symptom) => {
                self.search.note_unproved(&symptom, &format!("after `{}`", Sequence::describe(actions)));
                Judgement::Inconclusive
            }
            Comparison::Declined(symptom) => {
                let steps = Sequence::describe(actions);
                let message = format!(
                    "the operator reports that it declines the last change of `{steps}`, so {symptom}; \
                    reject that change with a validation rule or a webhook"
                );
                self.search.doubt(Some(Limit::Unverified), message);
                Judgement::Inconclusive
            }
            Comparison::Impossible(failure) => Judgement::Impossible(failure),
        })
    }

    /// Returns at least `samples` new clusters with the last manifests of some steps, unless one fails.
    fn sample(&self, actions: &[Action], samples: usize) -> Result<Fresh, Error> {
        let steps = inputs::fresh(actions);
        let fresh = self.fresh.lock().entry(inputs::key(&steps)).or_default().clone();
        let mut fresh = fresh.lock();
        while fresh.states.len() < samples && fresh.failure.is_none() {
            let sample = self.run(&steps)?;
            if sample.symptoms.is_empty() && self.works(&sample) {
                fresh.states.push(reference::with_past_jobs(&sample, steps.len(), |_| true));
                fresh.secrets.include(&sample.secrets);
                fresh.written.extend(sample.written());
                if let Some(baseline) = fresh.baseline() {
                    self.search.note_races(&baseline, &format!(" after `{}`", Sequence::describe(&steps)));
                }
            } else {
                let is_independent_of_pods = shortcoming::fails_without_pods(sample.course());
                let is_idle = shortcoming::is_idle(sample.course());
                let Recording { symptoms, unresolved, mut checkpoints, .. } = sample;
                let state = checkpoints.pop().map(Arc::new);
                fresh.failure =
                    Some(Failure { symptoms, unresolved, is_independent_of_pods, is_idle, state, difference: None });
            }
        }
        Ok(fresh.clone())
    }

    /// Returns the state of a new cluster with the last manifests of some steps, if one has already run and has worked.
    pub fn fresh_state(&self, actions: &[Action]) -> Result<Option<Checkpoint>, Error> {
        let mut state = self.sample(actions, 0)?.states.into_iter().next();
        state.iter_mut().for_each(|state| state.objects.retain(|object| !reference::is_past_job(object)));
        Ok(state)
    }

    /// Like [`Self::fresh_state`], also if that cluster has failed.
    pub fn state_when_new(&self, actions: &[Action]) -> Result<Option<Arc<Checkpoint>>, Error> {
        let Fresh { states, failure, .. } = self.sample(actions, 0)?;
        Ok(states.into_iter().next().map(Arc::new).or_else(|| failure?.state))
    }

    /// Returns the failure of a new cluster in which the operator has stopped without an exit or a rejected request.
    pub fn silent_failure_when_new(&self, actions: &[Action]) -> Result<Option<Failure>, Error> {
        let failure = self.sample(actions, 0)?.failure;
        Ok(failure.filter(|failure| failure.symptoms.is_empty() && failure.unresolved.is_empty()))
    }

    /// Returns a run's differences right after each removal. Without a new cluster, any object may be an extra one.
    fn after_removals(&self, actions: &[Action], run: &Recording, samples: usize) -> Result<Vec<Vec<Symptom>>, Error> {
        let differences = |step: usize| {
            let state = &run.checkpoints[step];
            let everything = || Baseline::new(&[&[Checkpoint::default()]], None).differences(state);
            Ok(self.sample(&actions[..step], samples)?.differences(state).unwrap_or_else(everything))
        };
        inputs::removals(actions).into_iter().map(differences).collect()
    }

    /// Compares a run's state after `actions` with that of at least `samples` new clusters.
    pub fn compare(&self, actions: &[Action], run: &Recording, samples: usize) -> Result<Comparison, Error> {
        // A loss of data counts even if the manifests do not work in a new cluster.
        let losses = reference::losses_in(run, actions.len());
        let mut lost = Vec::from_iter(losses.iter().flat_map(|it| [it.recreated(), it.replaced_claims()].concat()));
        Symptom::sort(&mut lost);
        let is_leftover =
            |loss: &Symptom| losses.as_ref().zip(loss.object()).is_some_and(|(it, id)| it.may_be_leftover(id));
        let (leftovers, lost): (Vec<_>, Vec<_>) = lost.into_iter().partition(is_leftover);
        let state = &run.checkpoints[actions.len()];
        let lost = differences::classify(actions, state, &run.written(), lost);
        if !lost.wrong.is_empty() {
            return Ok(Comparison::Compared { wrong: lost.wrong, tolerated: lost.tolerated });
        }
        if awaits_next_deletion(run, actions.len()) {
            return Ok(Comparison::Compared { wrong: Vec::new(), tolerated: Vec::new() });
        }
        let fresh = self.sample(actions, samples)?;
        let is_comparable = |job: &Object| {
            let others = fresh.states.iter().flat_map(|state| &state.objects).chain(&state.created);
            others.into_iter().any(|other| other.stable_id() == job.stable_id())
        };
        let Some(mut differences) = fresh.differences(&reference::with_past_jobs(run, actions.len(), is_comparable))
        else {
            let failure = fresh.failure.unwrap_or_default();
            let difference = failure.structural_difference(actions, run).map(Box::new);
            return Ok(Comparison::Impossible(Failure { difference, ..failure }));
        };
        let has_surplus = differences.iter().any(|difference| difference.surplus().is_some());
        let removals = if has_surplus { self.after_removals(actions, run, samples)? } else { Vec::new() };
        for secrets in [&run.secrets, &fresh.secrets] {
            differences.iter_mut().for_each(|symptom| symptom.redact(secrets));
        }
        // A new problem is handled below: it voids the whole comparison.
        let has_new_problem = fresh.states.iter().all(|state| self.has_new_problem(state));
        let earlier = &run.checkpoints[..actions.len()];
        // An operator may create further objects only once the first Pods are ready.
        let awaits_pods = fresh.states.iter().all(has_unready_pods) && !earlier.last().is_some_and(has_unready_pods);
        let (kept, differences): (Vec<_>, Vec<_>) = differences.into_iter().partition(|difference| {
            let is_halted = fresh.states.iter().all(|state| is_kept_by_halted_owner(difference, earlier, state));
            let is_retained = removals.iter().any(|left| leaks::outlives_removal(difference, left))
                && !difference.object().is_some_and(|object| leaks::is_leaked(object, actions, &run.checkpoints));
            (is_halted && !has_new_problem) || is_retained || (awaits_pods && difference.surplus().is_some())
        });
        let written = &run.written() | &fresh.written;
        let Differences { wrong, mut tolerated } = differences::classify(actions, state, &written, differences);
        tolerated.splice(..0, [leftovers, lost.tolerated, kept].concat());
        // A correct rollout stops at the first Pod of manifests whose Pods do not start in a new cluster either.
        let is_stalled = awaits_pods && has_unready_pods(state);
        // A resource that is paused from the start never gets the objects that it keeps in an existing cluster.
        let is_paused = has_surplus && actions.last().is_some_and(|last| last.edits.iter().any(Edit::pauses));
        if !wrong.is_empty() && (has_new_problem || is_stalled || is_paused) {
            let difference = wrong.into_iter().find(|it| !it.is_in_status() && !is_stalled && !is_paused).map(Box::new);
            return Ok(Comparison::Impossible(Failure { difference, ..Failure::default() }));
        }
        let is_unproved = |difference: &Symptom| self.search.is_unproved(difference, state, &fresh.states);
        let (unproved, wrong): (Vec<_>, Vec<_>) = wrong.into_iter().partition(is_unproved);
        let (declined, wrong): (Vec<_>, Vec<_>) = wrong.into_iter().partition(|it| is_declined(it, actions, run));
        Ok(match (unproved.into_iter().next(), declined.into_iter().next()) {
            (Some(difference), _) if wrong.is_empty() => Comparison::Unproved(difference),
            (_, Some(difference)) if wrong.is_empty() => Comparison::Declined(difference),
            _ => Comparison::Compared { wrong, tolerated },
        })
    }

    /// Returns whether a new cluster has an obstacle that the first versions of the user's manifests do not cause. An
    /// operator that cannot use a value stops halfway in a new cluster, but keeps its objects in an existing one.
    fn has_new_problem(&self, state: &Checkpoint) -> bool {
        let runs = self.given.runs.read();
        let actions = &self.given.sequence.actions;
        let first_versions = (0..=actions.len()).take_while(|step| !inputs::has_history(&actions[..*step])).count();
        let known =
            runs.iter().flat_map(|run| run.checkpoints.iter().take(first_versions)).flat_map(problems).collect();
        !obstacles(state).is_subset(&known)
    }

    /// Reports a symptom that `first` has after the last of some steps if it repeats, with the fewest steps that show it.
    pub fn confirm(&self, actions: &[Action], first: &Recording, symptom: &Symptom) -> Result<bool, Error> {
        let search = self.search;
        if self.add_to_finding(actions, first, symptom) {
            return Ok(true);
        }
        let circumstance = format!("after `{}`", Sequence::describe(actions));
        let repeated = (0..ATTEMPTS).find_map(|_| self.repeat(actions, symptom).transpose()).transpose();
        let Some(mut run) = search.confirming(symptom, &circumstance, repeated)? else {
            // The further cluster may show that the first ones agreed by chance.
            let is_refuted = symptom.object().is_some()
                && first.checkpoints.len() > actions.len()
                && matches!(self.compare(actions, first, SAMPLES)?, Comparison::Compared { wrong, .. } if wrong.is_empty());
            if !is_refuted {
                search.unrepeated(symptom, &circumstance);
            }
            return Ok(false);
        };
        let (mut actions, mut index) = (actions.to_vec(), 0);
        let is_replay = matches!(search.options.scope, Scope::Replay(_));
        while index < actions.len() && actions.len() > 1 && !is_replay {
            let shorter = [&actions[..index], &actions[index + 1..]].concat();
            match self.repeat(&shorter, symptom) {
                Ok(Some(shown)) => (actions, run) = (shorter, shown),
                Ok(None) => index += 1,
                Err(error) if error.is_out_of_time() => break,
                Err(error) => return Err(error),
            }
        }
        if !self.add_to_finding(&actions, &run, symptom) {
            let mut replay = search.replay_without_fault(&actions, &run);
            replay.checks.oracles.insert(Oracle::History);
            search.outcome.lock().report.findings.push(Finding::new(replay, run));
        }
        Ok(true)
    }

    /// Reports the failure of a new cluster with the last manifests of some steps, if the operator causes it again.
    pub fn confirm_in_new_cluster(
        &self,
        actions: &[Action],
        run: &Recording,
        symptoms: &[Symptom],
    ) -> Result<bool, Error> {
        let Some(symptom) = symptoms.first().filter(|symptom| !symptom.is_rejected_step()) else { return Ok(false) };
        // A replay file names whole files.
        let whole = |part: &Action| actions.iter().rfind(|it| it.step == part.step && it.edits == part.edits).cloned();
        self.confirm(&Vec::from_iter(inputs::fresh(actions).iter().filter_map(whole)), run, symptom)
    }

    /// Runs some steps. Those that the user's own sequence starts with end as soon as their state is reached.
    pub fn run(&self, actions: &[Action]) -> Result<Recording, Error> {
        let run = self.search.runner.run(actions, Some(&self.given.guide_of_prefix(actions)), None)?;
        self.secrets.lock().include(&run.secrets);
        Ok(run)
    }

    /// Returns whether the operator did its work as well as it does for the user's own steps.
    pub fn works(&self, run: &Recording) -> bool {
        let runs = self.given.runs.read();
        let courses = [run, &runs[0]].map(Recording::course);
        let [own, mut usual] = courses.map(|course| shortcoming::of(course, &self.search.runner.rules));
        if courses.map(|course| course.resources().next().is_some()) == [false, true] {
            usual.insert(Shortcoming::Childless);
        }
        own.is_subset(&usual)
    }

    /// Runs some steps, waits for `--patience` after the last, and returns the run if it has the symptom.
    fn repeat(&self, actions: &[Action], symptom: &Symptom) -> Result<Option<Recording>, Error> {
        let is_difference = symptom.object().is_some();
        if is_difference && !symptom.is_final() && !inputs::has_history(actions) {
            return Ok(None);
        }
        let mut run =
            self.search.runner.run_patiently(actions, Some(&self.given.guide_of_prefix(actions)), actions.len())?;
        if is_difference
            && run.symptoms.is_empty()
            && let Comparison::Compared { wrong, .. } = self.compare(actions, &run, REFERENCES)?
        {
            let text = match &inputs::fresh(actions)[..] {
                [] => "expected: the state of a new cluster".to_owned(),
                steps => format!("expected: the state of a new cluster after `{}`", Sequence::describe(steps)),
            };
            run.history.push(Line { topic: Topic::Step, text });
            run.symptoms = wrong;
        }
        Ok(run.symptoms.iter().any(|it| it.is_same_harm(symptom)).then_some(run))
    }

    /// Adds the steps of a run to the finding that has the same cause, and returns whether there is one.
    fn add_to_finding(&self, actions: &[Action], run: &Recording, symptom: &Symptom) -> bool {
        let mut outcome = self.search.outcome.lock();
        let mut findings = outcome.report.findings.iter_mut();
        // An exit names no object, so only the edited field shows whether it has the same cause. An exit that needs no
        // edit explains every other one.
        let is_exit = matches!(symptom, Symptom::Exited { .. });
        let skipped = run.skipped_update(actions.len(), symptom);
        let finding = findings.find(|finding| {
            let is_same_update = skipped.is_some() && skipped == finding.skipped_update();
            (is_same_update || finding.symptoms.first().is_some_and(|first| first.is_same_harm(symptom)))
                && (!is_exit || finding.replay.edits.is_empty() || finding.replay.edits_same_fields(actions))
        });
        finding.map(|it| it.also_if.push(format!("the steps are `{}`", Sequence::describe(actions)))).is_some()
    }
}

/// Returns the steps up to each one whose history a reference has to show: it replaces a manifest, or destroys data.
/// The user has not asked for a state in which a derived deletion has taken a part of another step.
fn checked_prefixes(reference: &Reference) -> impl Iterator<Item = &[Action]> {
    let Sequence { actions, first_new, .. } = &reference.sequence;
    let steps = (*first_new).max(1)..=reference.declarative_steps();
    let steps = steps.filter(|step| !matches!(actions[step - 1].step, Step::Run(_)));
    let destroys_data = |step| {
        let runs = reference.runs.read();
        reference::losses_in(&runs[0], step).is_some_and(|losses| losses.destroyed().next().is_some())
    };
    let prefixes = steps.map(|step| &actions[..step]);
    let prefixes = prefixes.filter(|prefix| *first_new == 0 || !inputs::deletes_shared_object(prefix));
    prefixes.filter(move |prefix| inputs::has_history(prefix) || destroys_data(prefix.len()))
}

/// Returns whether a deletion is unfinished after a step, and the deletions that directly follow it let it finish. A
/// finalizer may wait for the resources that depend on its own.
fn awaits_next_deletion(run: &Recording, step: usize) -> bool {
    let is_unfinished = |state: &Checkpoint| state.objects.iter().any(|object| object.is_terminating());
    let later = run.activities.iter().zip(&run.checkpoints).skip(step + 1);
    let mut deletions = later.take_while(|(activity, _)| activity.user_writes.iter().any(Write::is_deletion));
    is_unfinished(&run.checkpoints[step]) && deletions.any(|(_, state)| !is_unfinished(state))
}

/// Returns whether a difference may remain because the operator declines the last of some steps, which is a generated
/// edit or its revert. The user expects their own steps to work. An operator whose request was rejected has tried.
fn is_declined(difference: &Symptom, actions: &[Action], run: &Recording) -> bool {
    let Some(Course { checkpoints: [.., before, after], activities: [.., activity] }) = run.until(actions.len()) else {
        return false;
    };
    let Some(object) = difference.object().filter(|_| !difference.is_grave()) else { return false };
    actions.iter().any(|action| !action.edits.is_empty())
        && activity.unresolved.is_empty()
        && declining(before, after).into_iter().any(|resource| differences::may_concern(after, object, resource))
}

/// Returns whether extra objects date from an earlier state in which their owner did not have the problem that it has
/// in a new cluster. A problem that it had all along has not stopped the operator, and excuses nothing.
fn is_kept_by_halted_owner(difference: &Symptom, earlier: &[Checkpoint], fresh: &Checkpoint) -> bool {
    let Symptom::Count { object, actual, expected } = difference else { return false };
    let kept = |state: &Checkpoint| {
        state.dependents(&halted(state, obstacles(fresh))).into_iter().filter(|id| object.stands_for(id)).count()
    };
    actual > expected && earlier.iter().any(|state| kept(state) >= *actual)
}
