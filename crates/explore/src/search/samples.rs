//! Leaves out the samples of a project that the server rejects.

use super::Search;
use crate::recording::Recording;
use crate::reference::Reference;
use crate::report::unusable;
use crate::run::Screening;
use crate::scenario::{Action, Sequence, Step};
use crate::state::Symptom;
use crate::{Doubt, Error, Limit, Oracle, project};
use std::cell::RefCell;

impl Search<'_> {
    /// Records the reference of the samples that the server accepts, after the `failed` run has had the one at `index`
    /// rejected. One further run finds all the other rejections, so that the undisturbed runs start again only once.
    pub(super) fn reference_of_accepted_samples(
        &self,
        sequence: Sequence,
        index: usize,
        failed: &Recording,
    ) -> Result<Option<Reference>, Error> {
        let sequence = RefCell::new(sequence);
        let reject = |index: usize, symptom: &Symptom| {
            let mut sequence = sequence.borrow_mut();
            if !sequence.postpone(index) {
                self.outcome.lock().doubt(left_out(symptom), &self.checks.accept);
                let substitutes = project::take_substitutes(&sequence.actions, &mut self.further_samples.lock());
                sequence.insert(index, substitutes);
            }
        };
        reject(index, &failed.symptoms[0]);
        let next = |accepted: usize| sequence.borrow().actions.get(accepted).cloned();
        let has_untried = next(index).is_some();
        let screened =
            has_untried.then(|| self.runner.screen(Screening { next: &next, reject: &reject })).transpose()?;
        let sequence = sequence.into_inner();
        if sequence.actions.is_empty() {
            return Err(unusable(failed, &self.runner));
        }
        let reference = self.reference(sequence, None)?;
        if let Some(symptom) = screened.as_ref().and_then(|run| run.symptoms.first()).filter(|_| reference.is_some()) {
            self.unrepeated(symptom, "while the samples were applied without a pause");
        }
        Ok(reference)
    }

    /// Returns the sequence in which some further samples follow the given steps.
    pub(super) fn with_samples(&self, given: &Sequence, samples: &[Action]) -> Sequence {
        given.with_samples(samples, self.checks.oracles.contains(&Oracle::Deletion))
    }
}

/// Returns the doubt about a sample that cannot be used.
pub(super) fn left_out(cause: &dyn std::fmt::Display) -> Doubt {
    let message = format!("a sample was left out: {cause}; fix it, or pass the other samples as steps");
    Doubt { limit: Some(Limit::Rejected), message }
}

/// Returns the further samples of a sequence, each with its index.
fn further_samples(sequence: &Sequence) -> impl Iterator<Item = (usize, &Action)> {
    let new = sequence.actions.iter().enumerate().skip(sequence.first_new.saturating_sub(1));
    new.filter(|(_, action)| sequence.adds_sample && matches!(action.step, Step::Apply(_)))
}

/// Returns the other further samples of a sequence, if the step at `index` is one.
pub(super) fn other_versions(sequence: &Sequence, index: usize) -> Option<Vec<Action>> {
    let (own, others): (Vec<_>, Vec<_>) = further_samples(sequence).partition(|(other, _)| *other == index);
    (!own.is_empty()).then(|| others.into_iter().map(|(_, sample)| sample.clone()).collect())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::scenario::Manifest;

    #[test]
    fn the_other_versions_of_a_rejected_sample_remain() {
        let manifest = Manifest::of("{apiVersion: a.io/v1, kind: Db, metadata: {name: a}}");
        let [a, b, c] = ["a", "b", "c"].map(|name| Action::new(Step::Apply(name.into()), vec![manifest.clone()]));
        let sequence = Sequence::new(vec![a], 0).with_samples(&[b, c], true);
        let others = [0, 1, 2, 3].map(|index| other_versions(&sequence, index).map(|it| Sequence::describe(&it)));
        assert_eq!(others.each_ref().map(Option::as_deref), [None, Some("c"), Some("b"), None]);
    }
}
