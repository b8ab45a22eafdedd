//! Extends the references by the steps that show whether the operator still works after a fault.

use super::{REFERENCES, Search};
use crate::checks::Strictness;
use crate::probe::{self, EffectiveEdit};
use crate::recording::Recording;
use crate::reference::Reference;
use crate::scenario::Sequence;
use crate::state::Symptom;
use crate::{Error, Limit, Scope, pool};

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
        let deadline = self.share_of_time(5);
        // The runs of one reference are parallel already.
        let probed = pool::map(references, (self.jobs() / REFERENCES).max(1), self.room(), |reference| {
            let is_extra = reference.sequence.is_extra(reference.sequence.first_new);
            if is_extra && self.started.elapsed() >= deadline { Ok(None) } else { self.probed(reference, edits) }
        })?;
        for (reference, probed) in references.iter_mut().zip(probed) {
            probed.into_iter().for_each(|probed| reference.set_probed(probed));
        }
        Ok(())
    }

    /// Records the steps of a reference with the first probe to which the operator reacts in every undisturbed run.
    fn probed(&self, reference: &Reference, edits: &[EffectiveEdit]) -> Result<Option<Reference>, Error> {
        let sequence = &reference.sequence;
        let runs = reference.runs.read();
        let subjects = probe::subjects(sequence, &runs[0]);
        let first = sequence.actions.len() + 1;
        for steps in probe::candidates(&sequence.actions, &subjects, edits) {
            let extended = Sequence::new([sequence.actions.clone(), steps].concat(), first);
            let recorded = self.record(&extended, Some(reference))?;
            if let Some(obstacle) = obstacle(&recorded, first) {
                let steps = Sequence::describe(&extended.actions[sequence.actions.len()..]);
                self.outcome.lock().hints.insert(format!("`{steps}` cannot serve as a probe: {obstacle}"));
                continue;
            }
            let Some(probed) = self.reference_of_runs(extended, recorded, Some(reference))? else { continue };
            if probed.runs.read().iter().all(|run| probe::ignored_kinds(&subjects, run, first).is_empty()) {
                return Ok(Some(probed));
            }
        }
        if !sequence.is_extra(sequence.first_new) {
            let message = format!(
                "nothing shows that the operator still works after a fault in `{sequence}`, because it reacts to no \
                further change; add a step that applies another version of each custom resource"
            );
            self.doubt(Some(Limit::Unverified), message);
        }
        Ok(None)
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
