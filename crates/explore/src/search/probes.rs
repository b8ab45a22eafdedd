//! Extends the references by the steps that show whether the operator still works after a fault.

use super::history::{History, Judgement, SAMPLES};
use super::{REFERENCES, Search};
use crate::checks::Strictness;
use crate::edit::prevents_deletion;
use crate::evidence::declining;
use crate::probe::{self, EffectiveEdit, Subjects};
use crate::recording::Recording;
use crate::reference::Reference;
use crate::scenario::{Action, Sequence, Step};
use crate::state::{Checkpoint, Id, Symptom};
use crate::{Error, Limit, Oracle, Replay, Scope, pool};
use std::collections::BTreeSet;
use std::fmt::Display;

impl History<'_> {
    /// Returns each reference with its probe. That is evidence for a pass, so it is not needed once there is a finding.
    pub fn probes(&self, references: &[&Reference], edits: &[EffectiveEdit]) -> Result<Vec<Option<Reference>>, Error> {
        let search = self.search;
        let has_fault = !matches!(search.options.scope, Scope::Replay(Replay { perturbation: None, .. }));
        if search.runner.rules.strictness == Strictness::Lenient || !has_fault || search.has_findings() {
            return Ok(Vec::new());
        }
        let prober = Prober { search, history: self, edits };
        // The runs of one reference are parallel already.
        pool::map(references, (search.jobs() / REFERENCES).max(1), search.room(), |it| prober.probed(it))
    }
}

struct Prober<'a> {
    search: &'a Search<'a>,
    history: &'a History<'a>,
    edits: &'a [EffectiveEdit],
}

impl Prober<'_> {
    /// Records the steps of a reference with its probe: the first usable changes, and the recreation of the resources.
    fn probed(&self, reference: &Reference) -> Result<Option<Reference>, Error> {
        let sequence = &reference.sequence;
        let runs = reference.runs.read();
        let Subjects { all, required } = Subjects::of(sequence, &runs[0]);
        let mut attempts = probe::changes(&sequence.actions, &all, self.edits).into_iter();
        let changed = attempts.find_map(|steps| self.extended(reference, steps, &required).transpose()).transpose()?;
        if sequence.is_extra(sequence.first_new) {
            return Ok(changed);
        }
        let first = sequence.actions.len() + 1;
        let steps = probe::recreation(&sequence.actions, &all);
        let probed = self.extended(changed.as_ref().unwrap_or(reference), steps, &required)?.or(changed);
        let ignored = probe::ignored_kinds(&required, &probed.as_ref().unwrap_or(reference).runs.read()[0], first);
        if (probed.is_none() || !ignored.is_empty()) && !self.search.has_findings() {
            let remedy = "pass two manifests of it as steps, between which the operator has work";
            let work = ignored.first().map_or("works".to_owned(), |kind| format!("reacts to the kind {kind}"));
            let message =
                format!("nothing shows that the operator still {work} after a fault in `{sequence}`; {remedy}");
            self.search.doubt(Some(Limit::Unverified), message);
        }
        Ok(probed)
    }

    /// Records the steps of a reference followed by some `steps`, unless those are prevented, have a finding, or
    /// get no reaction for the `subjects`.
    fn extended(
        &self,
        reference: &Reference,
        steps: Vec<Action>,
        subjects: &BTreeSet<&Id>,
    ) -> Result<Option<Reference>, Error> {
        if steps.is_empty() {
            return Ok(None);
        }
        let first = reference.sequence.actions.len() + 1;
        let sequence = Sequence::new([&reference.sequence.actions[..], &steps].concat(), first);
        let runs = self.search.record(&sequence, Some(reference))?;
        if let Some((_, obstacle)) = obstacle(&runs, first).filter(|(run, it)| !self.is_fault(it, &sequence, run)) {
            self.note_unusable(&steps, obstacle);
            if obstacle.invariant().is_some() && self.search.checks.oracles.contains(&Oracle::History) {
                let message = format!("the history of `{sequence}` was not checked: {obstacle}");
                self.search.doubt(Some(Limit::Unverified), message);
            }
            return Ok(None);
        }
        let Some(extended) = self.search.reference_of_runs(sequence, runs, Some(reference))? else { return Ok(None) };
        self.search.note_limits(&extended);
        Ok((!self.is_wrong(&extended)? && self.has_reaction(&extended, subjects)).then_some(extended))
    }

    /// Returns whether an obstacle is the operator's fault, because the user has asked for steps of its sort.
    fn is_fault(&self, obstacle: &Symptom, sequence: &Sequence, run: &Recording) -> bool {
        let checks = self.search.checks;
        let taken = &sequence.actions[sequence.first_new - 1..run.last_step];
        let is_deletion = |action: &Action| matches!(action.step, Step::Delete(_));
        let is_requested = match taken.last() {
            _ if !taken.iter().any(is_deletion) => checks.edits > 0,
            // The user's own steps have created the same resources.
            Some(last) if obstacle.invariant().is_some() && !is_deletion(last) => true,
            _ => checks.oracles.contains(&Oracle::Deletion),
        };
        let is_stuck = matches!(obstacle, Symptom::Stuck { .. });
        let has_no_reason = || run.checkpoints.last().is_some_and(|state| !may_keep_finalizer(sequence, state));
        is_requested && (obstacle.invariant().is_some() || is_stuck && has_no_reason())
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

    /// Applies the `history` oracle to the new steps of a reference, up to one that the operator declines, and returns
    /// whether that gives a finding. Only the last one is worth further clusters.
    fn is_wrong(&self, extended: &Reference) -> Result<bool, Error> {
        let Sequence { actions, first_new, .. } = &extended.sequence;
        let run = &extended.runs.read()[0];
        let is_accepted = |step: &usize| declining(&run.checkpoints[step - 1], &run.checkpoints[*step]).is_empty();
        let steps = (*first_new..=extended.declarative_steps()).take_while(is_accepted);
        let is_enabled = self.search.checks.oracles.contains(&Oracle::History);
        for step in steps.filter(|step| is_enabled && matches!(actions[step - 1].step, Step::Apply(_))) {
            let samples = if step == actions.len() && actions[step - 1].edits.is_empty() { SAMPLES } else { 0 };
            let comparison = self.history.compare(&actions[..step], run, samples)?;
            if let Judgement::Finding = self.history.judge(&actions[..step], run, comparison)? {
                return Ok(true);
            }
        }
        Ok(false)
    }

    fn note_unusable(&self, steps: &[Action], cause: &dyn Display) {
        let hint = format!("`{}` cannot serve as a probe: {cause}", Sequence::describe(steps));
        self.search.outcome.lock().hints.insert(hint);
    }
}

/// Returns what has stopped the probe that starts at a step, with its run: an invariant in any run, or else a rule or a
/// finalizer in all of them.
fn obstacle(runs: &[Recording], first: usize) -> Option<(&Recording, &Symptom)> {
    let obstacles = runs.iter().map(|run| {
        let worst = run.symptoms.first().filter(|_| run.last_step >= first);
        Some(run).zip(worst.filter(|symptom| matches!(symptom, Symptom::StepFailed { .. } | Symptom::Stuck { .. })))
    });
    let violation = obstacles.clone().flatten().find(|(_, symptom)| symptom.invariant().is_some());
    violation.or_else(|| obstacles.reduce(Option::and)?)
}

/// Returns whether a finalizer may wait for a custom resource that the steps have not deleted, or obey a protection.
fn may_keep_finalizer(sequence: &Sequence, state: &Checkpoint) -> bool {
    let is_declared = |id: &Id| id.builtin_kind().is_empty() && sequence.actions.iter().any(|it| it.declares(id));
    state.objects.iter().filter(|object| is_declared(&object.id)).any(|resource| {
        !resource.is_terminating() || resource.settings().any(|(path, value)| prevents_deletion(path, value))
    })
}
