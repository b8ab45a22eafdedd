//! Extends the references by the steps that show whether the operator still works after a fault.

use super::history::{History, Judgement, SAMPLES};
use super::{REFERENCES, Search};
use crate::checks::Strictness;
use crate::edit::prevents_deletion;
use crate::probe::{self, EffectiveEdit, Subjects};
use crate::recording::Recording;
use crate::reference::Reference;
use crate::scenario::{Action, Sequence};
use crate::state::{Id, Symptom};
use crate::{Error, Limit, Oracle, Replay, Scope, pool};
use std::collections::BTreeSet;
use std::fmt::Display;
use std::time::Duration;

impl History<'_> {
    /// Returns each reference with its probe. That is evidence for a pass, so it is not needed once there is a finding.
    pub fn probes(&self, references: &[&Reference], edits: &[EffectiveEdit]) -> Result<Vec<Option<Reference>>, Error> {
        let search = self.search;
        let has_fault = !matches!(search.options.scope, Scope::Replay(Replay { perturbation: None, .. }));
        if search.runner.rules.strictness == Strictness::Lenient
            || !has_fault
            || !search.outcome.lock().report.findings.is_empty()
        {
            return Ok(Vec::new());
        }
        let prober = Prober { search, history: self, edits, deadline: search.share_of_time(4) };
        // The runs of one reference are parallel already.
        pool::map(references, (search.jobs() / REFERENCES).max(1), search.room(), |it| prober.probed(it))
    }
}

struct Prober<'a> {
    search: &'a Search<'a>,
    history: &'a History<'a>,
    edits: &'a [EffectiveEdit],
    /// The time since the start of the search after which no further probe is recorded. The faults need the rest.
    deadline: Duration,
}

impl Prober<'_> {
    fn is_late(&self) -> bool {
        self.search.started.elapsed() >= self.deadline
    }

    /// Records the steps of a reference with its probe: the first usable changes, and the recreation of the resources.
    fn probed(&self, reference: &Reference) -> Result<Option<Reference>, Error> {
        let sequence = &reference.sequence;
        let runs = reference.runs.read();
        let Subjects { all, required } = Subjects::of(sequence, &runs[0]);
        let mut attempts = probe::changes(&sequence.actions, &all, self.edits).into_iter();
        let change =
            |steps| Ok::<_, Error>(self.extended(reference, steps)?.filter(|it| self.has_reaction(it, &required)));
        let changed = attempts.find_map(|steps| change(steps).transpose()).transpose()?;
        if sequence.is_extra(sequence.first_new) {
            return Ok(changed);
        }
        let first = sequence.actions.len() + 1;
        let steps = probe::recreation(&sequence.actions, &all);
        let recreated = self.extended(changed.as_ref().unwrap_or(reference), steps)?;
        if recreated.as_ref().map(|it| self.is_wrong(it)).transpose()? == Some(true) {
            return Ok(changed);
        }
        let probed = recreated.filter(|it| self.has_reaction(it, &required)).or(changed);
        let ignored = probe::ignored_kinds(&required, &probed.as_ref().unwrap_or(reference).runs.read()[0], first);
        if probed.is_none() || !ignored.is_empty() {
            let (limit, remedy) = match self.is_late() {
                true => (Limit::Incomplete, "raise --time"),
                false => (Limit::Unverified, "pass two manifests of it as steps, between which the operator has work"),
            };
            let work = ignored.first().map_or("works".to_owned(), |kind| format!("reacts to a {kind}"));
            let message =
                format!("nothing shows that the operator still {work} after a fault in `{sequence}`; {remedy}");
            self.search.doubt(Some(limit), message);
        }
        Ok(probed)
    }

    /// Records the steps of a reference followed by some `steps`, unless something prevents those.
    fn extended(&self, reference: &Reference, steps: Vec<Action>) -> Result<Option<Reference>, Error> {
        if steps.is_empty() {
            return Ok(None);
        }
        if self.is_late() {
            self.search.warn("some probes were shortened or left out; raise --time".to_owned());
            return Ok(None);
        }
        let first = reference.sequence.actions.len() + 1;
        let sequence = Sequence::new([&reference.sequence.actions[..], &steps].concat(), first);
        let runs = self.search.record(&sequence, Some(reference))?;
        if let Some(obstacle) = obstacle(&runs, first).filter(|it| !self.is_stuck_deletion(it, &sequence, &runs[0])) {
            self.note_unusable(&steps, obstacle);
            return Ok(None);
        }
        self.search.reference_of_runs(sequence, runs, Some(reference))
    }

    /// Returns whether an obstacle violates the `deletion` oracle: the steps have deleted every custom resource, so that
    /// none can wait for another, and the one that remains has not asked for protection.
    fn is_stuck_deletion(&self, obstacle: &Symptom, sequence: &Sequence, run: &Recording) -> bool {
        let (Symptom::Stuck { .. }, Some(state)) = (obstacle, run.checkpoints.last()) else { return false };
        let resources = || state.objects.iter().filter(|object| object.id.builtin_kind().is_empty());
        let is_declared = |id: &Id| sequence.actions.iter().any(|action| action.declares(id));
        let mut settings = resources().flat_map(|resource| resource.settings());
        self.search.checks.oracles.contains(&Oracle::Deletion)
            && resources().all(|resource| resource.is_terminating() || !is_declared(&resource.id))
            && !settings.any(|(path, value)| prevents_deletion(path, value))
    }

    /// Returns whether the operator reacts to the new steps of a reference, if they change any of the `subjects`.
    fn has_reaction(&self, extended: &Reference, subjects: &BTreeSet<&Id>) -> bool {
        let first = extended.sequence.first_new;
        let steps = &extended.sequence.actions[first - 1..];
        let changed: BTreeSet<_> =
            subjects.iter().copied().filter(|id| steps.iter().any(|step| step.declares(id))).collect();
        let is_idle = |run: &Recording| {
            let ignored = probe::ignored_kinds(&changed, run, first);
            !changed.is_empty() && changed.iter().all(|id| ignored.contains(id.kind.as_str()))
        };
        let has_reaction = !extended.runs.read().iter().any(is_idle);
        if !has_reaction {
            self.note_unusable(steps, &"the operator does not react");
        }
        has_reaction
    }

    /// Applies the `history` oracle to the end of a recreation, and returns whether that gives a finding. The other parts
    /// of a probe are not checked, because the operator may decline them.
    fn is_wrong(&self, recreated: &Reference) -> Result<bool, Error> {
        let actions = &recreated.sequence.actions;
        if !self.search.checks.oracles.contains(&Oracle::History) || recreated.declarative_steps() < actions.len() {
            return Ok(false);
        }
        let run = &recreated.runs.read()[0];
        let comparison = self.history.compare(actions, run, SAMPLES)?;
        Ok(matches!(self.history.judge(actions, run, comparison)?, Judgement::Finding))
    }

    fn note_unusable(&self, steps: &[Action], cause: &dyn Display) {
        let hint = format!("`{}` cannot serve as a probe: {cause}", Sequence::describe(steps));
        self.search.outcome.lock().hints.insert(hint);
    }
}

/// Returns why every run has failed in the probe that starts at a step, unless the operator is at fault. The user has
/// not asked for those steps, so a rule, an invariant or a finalizer may well prevent them.
fn obstacle(runs: &[Recording], first: usize) -> Option<&Symptom> {
    let obstacles = runs.iter().map(|run| {
        let worst = run.symptoms.first().filter(|_| run.last_step >= first);
        worst.filter(|symptom| matches!(symptom, Symptom::StepFailed { .. } | Symptom::Stuck { .. }))
    });
    obstacles.reduce(Option::and)?
}
