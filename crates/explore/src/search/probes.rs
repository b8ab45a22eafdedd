//! Extends the references by the steps that show whether the operator still works after a fault.

use super::{REFERENCES, Search};
use crate::checks::Strictness;
use crate::probe::{self, EffectiveEdit, Subjects};
use crate::recording::Recording;
use crate::reference::{self, Reference};
use crate::scenario::{Action, Sequence};
use crate::state::{Id, Symptom};
use crate::{Error, Limit, Scope, pool};
use std::collections::BTreeSet;
use std::fmt::Display;
use std::time::Duration;

impl Search<'_> {
    /// Gives each reference its probe. That is evidence for a pass, so it is not needed once there is a finding.
    /// A replay has the steps that its finding needs.
    pub(super) fn add_probes(&self, references: &mut [Reference], edits: &[EffectiveEdit]) -> Result<(), Error> {
        if self.runner.rules.strictness == Strictness::Lenient
            || matches!(self.options.scope, Scope::Replay(_))
            || !self.outcome.lock().report.findings.is_empty()
        {
            return Ok(());
        }
        let prober = Prober { search: self, edits, deadline: self.share_of_time(4) };
        // The runs of one reference are parallel already.
        let probed = pool::map(references, (self.jobs() / REFERENCES).max(1), self.room(), |it| prober.probed(it))?;
        for (reference, probed) in references.iter_mut().zip(probed) {
            probed.into_iter().for_each(|probed| reference.set_probed(probed));
        }
        Ok(())
    }
}

struct Prober<'a> {
    search: &'a Search<'a>,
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
        let changed = attempts.find_map(|steps| self.extended(reference, steps, &required).transpose()).transpose()?;
        if sequence.is_extra(sequence.first_new) {
            return Ok(changed);
        }
        let first = sequence.actions.len() + 1;
        let steps = probe::recreation(&sequence.actions, &all);
        let probed = self.extended(changed.as_ref().unwrap_or(reference), steps, &required)?.or(changed);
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

    /// Records the steps of a reference followed by some `steps`, unless the runs disagree on their result, or the
    /// operator ignores all the `subjects` that they change.
    fn extended(
        &self,
        reference: &Reference,
        steps: Vec<Action>,
        subjects: &BTreeSet<&Id>,
    ) -> Result<Option<Reference>, Error> {
        if steps.is_empty() {
            return Ok(None);
        }
        let changed: BTreeSet<_> =
            subjects.iter().copied().filter(|id| steps.iter().any(|step| step.declares(id))).collect();
        let unusable = |cause: &dyn Display| {
            self.search
                .outcome
                .lock()
                .hints
                .insert(format!("`{}` cannot serve as a probe: {cause}", Sequence::describe(&steps)));
            Ok(None)
        };
        if self.is_late() {
            self.search.warn("some probes were shortened or left out; raise --time".to_owned());
            return Ok(None);
        }
        let first = reference.sequence.actions.len() + 1;
        let sequence = Sequence::new([&reference.sequence.actions[..], &steps].concat(), first);
        let runs = self.search.record(&sequence, Some(reference))?;
        if let Some(obstacle) = obstacle(&runs, first) {
            return unusable(obstacle);
        }
        let Some(extended) = self.search.reference_of_runs(sequence, runs, Some(reference))? else { return Ok(None) };
        let is_idle = |run: &Recording| {
            let ignored = probe::ignored_kinds(&changed, run, first);
            !changed.is_empty() && changed.iter().all(|id| ignored.contains(id.kind.as_str()))
        };
        if extended.runs.read().iter().any(is_idle) {
            return unusable(&"the operator does not react");
        }
        match disagreements(&extended).difference(&disagreements(reference)).next() {
            Some(id) => unusable(&format!("the undisturbed runs disagree on {id}")),
            None => Ok(Some(extended)),
        }
    }
}

/// Returns the objects whose number or content varies between the runs of a reference without being generated.
fn disagreements(reference: &Reference) -> BTreeSet<Id> {
    let baseline = reference::guide(&reference.runs.read(), None).baseline;
    let counts = baseline.masked().into_iter().filter(|(_, field)| field.is_none()).map(|(id, _)| id);
    counts.chain(baseline.races().into_iter().map(|(id, _)| id)).collect()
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
