//! Tries generated edits and their reverts, and records which fields they have covered.

use super::history::{Comparison, Failure, History, SAMPLES};
use crate::generate::{self, Candidate};
use crate::scenario::{Action, Sequence, Step};
use crate::state::Symptom;
use crate::verdict::edit_shortfall;
use crate::{Coverage, Error, inputs};

/// How often edits are selected. Each further round replaces those that were rejected, which have tested nothing.
const ROUNDS: usize = 3;

/// A generated edit of an object that one of the user's steps applies.
struct Case {
    /// The index of that step.
    sample: usize,
    candidate: Candidate,
}

impl History<'_> {
    /// Tries the selected edits. Returns a sequence that ends with the first edit that the operator has applied.
    pub fn try_edits(&self) -> Result<Option<Sequence>, Error> {
        let search = self.search;
        let mut cases = self.cases();
        for Case { candidate, .. } in &cases {
            self.cover(candidate, if candidate.edit.is_some() { Coverage::Untried } else { Coverage::NoValue });
        }
        cases.retain(|case| case.candidate.edit.is_some());
        cases.sort_by_key(|case| case.candidate.rank);
        if cases.is_empty() {
            search.warn(
                "no edit was generated, because no step applies a custom resource whose spec has fields".to_owned(),
            );
        }
        let mut results: Vec<Coverage> = Vec::new();
        for _ in 0..ROUNDS {
            let counted = results.iter().filter(|it| **it != Coverage::Rejected).count();
            let remaining = &cases[results.len()..];
            let round = &remaining[..remaining.len().min(search.checks.edits - counted)];
            results.extend(search.in_parallel(round, |case| {
                let coverage = if self.is_late() { Coverage::Untried } else { self.try_edit(case)? };
                self.cover(&case.candidate, coverage);
                Ok(coverage)
            })?);
        }
        if !results.is_empty() && results.iter().all(|result| *result == Coverage::Rejected) {
            search.warn("the server rejected every selected edit, so none was tested".to_owned());
        }
        if let Some(doubt) = edit_shortfall(&results) {
            search.outcome.lock().doubt(doubt, &search.checks.accept);
        }
        let applied = cases.iter().zip(results).find(|(_, coverage)| *coverage == Coverage::Applied);
        let actions = applied.map(|(case, _)| self.steps(case)).transpose()?;
        Ok(actions.map(|actions| Sequence { first_new: actions.len(), actions }))
    }

    /// Returns the edits of each custom resource, in the first step that applies it.
    fn cases(&self) -> Vec<Case> {
        let actions = &self.given.sequence.actions;
        let mut cases = Vec::new();
        for (index, action) in actions.iter().enumerate().filter(|(_, it)| matches!(it.step, Step::Apply(_))) {
            for manifest in &action.manifests {
                let manifests = self.search.runner.setup.iter().chain(actions).flat_map(|it| &it.manifests);
                let Some(schema) = generate::schema(manifest, manifests) else { continue };
                if actions[..index].iter().any(|earlier| earlier.declares(&manifest.id)) {
                    continue;
                }
                if index >= self.given.declarative_steps() {
                    self.search
                        .warn(format!("{} was not edited, because a command changes objects before it", manifest.id));
                    continue;
                }
                let candidates = generate::candidates(manifest, &schema, self.search.checks.seed);
                cases.extend(candidates.into_iter().map(|candidate| Case { sample: index, candidate }));
            }
        }
        cases
    }

    /// Returns the steps that prepare the sample, followed by the edit.
    fn steps(&self, case: &Case) -> Result<Vec<Action>, Error> {
        let mut actions = inputs::around(&self.given.sequence.actions[..self.given.declarative_steps()], case.sample);
        actions.extend(case.candidate.edit.as_ref().map(|edit| actions[case.sample].edited(edit)).transpose()?);
        Ok(actions)
    }

    fn try_edit(&self, case: &Case) -> Result<Coverage, Error> {
        let mut actions = self.steps(case)?;
        let edit_step = actions.len();
        actions.push(actions[case.sample].clone());
        let run = self.run(&actions)?;
        // A run that fails has no checkpoint for its last step.
        let completed = run.checkpoints.len();
        match run.symptoms.first() {
            Some(symptom) if symptom.is_rejected_step() && completed == edit_step => return Ok(Coverage::Rejected),
            // A rule can allow an edit, and forbid its revert.
            Some(symptom) if symptom.is_rejected_step() && completed > edit_step => {
                self.search.outcome.lock().hints.insert(format!("`{}` cannot be reverted", actions[edit_step - 1]));
            }
            Some(symptom) => return self.judge_failure(&actions[..completed], symptom),
            None => {}
        }
        let has_effect =
            inputs::has_effect(&actions[edit_step - 1], &run.checkpoints[edit_step - 1], &run.checkpoints[edit_step]);
        let mut coverage = if has_effect { Coverage::Applied } else { Coverage::NoEffect };
        for step in edit_step..completed {
            let shared = run.activities.get(step - 1);
            self.search.note_rejections(&actions[..step], &run.activities[step].unresolved, shared);
            // The revert is compared with the states of the references, which costs no further run.
            if step == edit_step && self.is_late() {
                return Ok(Coverage::Untried);
            }
            match self.compare(&actions[..step], &run, SAMPLES)? {
                Comparison::Compared { wrong, tolerated } => match wrong.first() {
                    Some(symptom) if self.confirm(&actions[..step], symptom)? => return Ok(Coverage::Finding),
                    Some(_) => coverage = Coverage::Inconclusive,
                    None => self.hint(&actions[..step], &run, &tolerated),
                },
                Comparison::Impossible(Failure { symptoms, unresolved }) => {
                    match symptoms.first().filter(|it| !it.is_rejected_step()) {
                        Some(symptom) => {
                            let mut direct = actions[..edit_step - 1].to_vec();
                            direct[case.sample] = actions[step - 1].clone();
                            return self.judge_failure(&direct, symptom);
                        }
                        // The revert must still repair what the edit has broken.
                        None => {
                            self.search.note_rejections(&inputs::fresh(&actions[..step]), &unresolved, shared);
                            coverage = Coverage::Inconclusive;
                        }
                    }
                }
            }
        }
        Ok(coverage)
    }

    fn judge_failure(&self, actions: &[Action], symptom: &Symptom) -> Result<Coverage, Error> {
        Ok(if self.confirm(actions, symptom)? { Coverage::Finding } else { Coverage::Inconclusive })
    }

    fn cover(&self, candidate: &Candidate, coverage: Coverage) {
        let mut outcome = self.search.outcome.lock();
        let entry = outcome.fields.entry(candidate.field.clone()).or_insert(coverage);
        *entry = coverage.max(*entry);
    }
}
