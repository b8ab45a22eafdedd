//! Tries generated edits and their reverts, and records which fields they have covered.

use super::history::{Comparison, Failure, History, SAMPLES};
use crate::edit::Edit;
use crate::generate::{self, Candidate};
use crate::recording::Recording;
use crate::reference;
use crate::rig::Rejection;
use crate::scenario::{Action, Sequence, Step};
use crate::state::{Id, Symptom};
use crate::verdict::edit_shortfall;
use crate::{Coverage, Error, Limit, inputs};
use std::collections::BTreeSet;

/// How often edits are selected. Each further round replaces those that were rejected, which have tested nothing.
const ROUNDS: usize = 3;

/// A generated edit of an object that one of the user's steps applies.
struct Case {
    /// The index of that step.
    sample: usize,
    candidate: Candidate,
}

/// The result of an edit and its revert.
struct Tried {
    coverage: Coverage,
    /// For each of the two steps up to the first that is not known to be right, the objects that it creates or deletes.
    turnover: Vec<BTreeSet<(Id, bool)>>,
}

impl From<Coverage> for Tried {
    fn from(coverage: Coverage) -> Tried {
        Tried { coverage, turnover: Vec::new() }
    }
}

impl History<'_> {
    /// Tries the selected edits, and if `deletes` is set, a deletion after each. Returns the sequences that get faults.
    pub fn try_edits(&self, deletes: bool) -> Result<Vec<Sequence>, Error> {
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
        let mut tried: Vec<Tried> = Vec::new();
        for _ in 0..ROUNDS {
            let counted = tried.iter().filter(|it| it.coverage != Coverage::Rejected).count();
            let remaining = &cases[tried.len()..];
            let round = &remaining[..remaining.len().min(search.checks.edits - counted)];
            tried.extend(search.in_parallel(round, |case| {
                let result = if self.is_late() { Coverage::Untried.into() } else { self.try_edit(case)? };
                self.cover(&case.candidate, result.coverage);
                Ok(result)
            })?);
        }
        let results: Vec<Coverage> = tried.iter().map(|result| result.coverage).collect();
        if !results.is_empty() && results.iter().all(|result| *result == Coverage::Rejected) {
            let message = "the server rejected every selected edit; try another --seed, or pass edits as steps";
            search.doubt(Some(Limit::Incomplete), message.to_owned());
        }
        if let Some(doubt) = edit_shortfall(&results) {
            search.outcome.lock().doubt(doubt, &search.checks.accept);
        }
        let right = cases.iter().zip(&tried).filter(|(_, result)| deletes && !result.turnover.is_empty());
        search.in_parallel(&Vec::from_iter(right), |(case, _)| self.try_deletion(case))?;
        self.sequences(&cases, &tried)
    }

    /// Selects the first effective edit for all faults. Each edit that creates or deletes another object than the
    /// earlier ones gets the restarts, with its revert: an interrupted or repeated deletion is what loses data. Every
    /// effective edit follows an upgrade.
    fn sequences(&self, cases: &[Case], tried: &[Tried]) -> Result<Vec<Sequence>, Error> {
        let first = tried.iter().position(|result| result.coverage == Coverage::Applied);
        let mut covered = BTreeSet::new();
        let mut sequences = Vec::new();
        for (index, (case, result)) in cases.iter().zip(tried).enumerate() {
            let known = covered.len();
            covered.extend(result.turnover.iter().flatten());
            let is_new = covered.len() > known;
            let follows_upgrade = self.search.checks.upgrade_from.is_some() && result.coverage == Coverage::Applied;
            if !is_new && !follows_upgrade && Some(index) != first {
                continue;
            }
            let mut actions = self.steps(case)?;
            let first_new = actions.len();
            if is_new && result.turnover.len() > 1 {
                actions.push(actions[case.sample].clone());
            }
            let first_extra = Some(first_new + usize::from(Some(index) == first));
            sequences.push(Sequence { first_extra, ..Sequence::new(actions, first_new) });
        }
        sequences.sort_by_key(|sequence| sequence.is_extra(sequence.first_new));
        Ok(sequences)
    }

    /// Returns the edits of each custom resource, in the first step that applies it.
    fn cases(&self) -> Vec<Case> {
        let actions = &self.given.sequence.actions;
        let runs = self.given.runs.read_recursive();
        let secrets = reference::secrets(&runs);
        let is_confidential = |text: &str| !secrets.found_in(&text.into()).is_empty();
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
                let candidates = generate::candidates(manifest, &schema, self.search.checks.seed, &is_confidential);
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

    fn try_edit(&self, case: &Case) -> Result<Tried, Error> {
        let mut actions = self.steps(case)?;
        actions.push(actions[case.sample].clone());
        let run = self.run(&actions)?;
        let (coverage, right_steps) = self.judge_edit(case, &actions, &run)?;
        if coverage == Coverage::Inconclusive {
            let edit = &actions[actions.len() - 2];
            let hint = format!("`{edit}` proves nothing: it fails in a new cluster too, or its result varies");
            self.search.outcome.lock().hints.insert(hint);
        } else {
            self.search.note_missing_references(&run);
        }
        let steps = (actions.len() - 1..).take(right_steps);
        Ok(Tried { coverage, turnover: steps.map(|step| reference::turnover(&run, step)).collect() })
    }

    /// Deletes the resources after an edit, which may have added a finalizer or an object without an owner.
    fn try_deletion(&self, case: &Case) -> Result<(), Error> {
        let edited = Sequence::new(self.steps(case)?, 0);
        let is_paused = case.candidate.edit.as_ref().is_some_and(Edit::pauses);
        let Some(Sequence { actions, .. }) = edited.with_deletion().filter(|_| !is_paused) else { return Ok(()) };
        if self.is_late() {
            self.search.warn("not every edit was followed by a deletion; raise --time".to_owned());
            return Ok(());
        }
        let run = self.run(&actions)?;
        let (steps, symptom) = match run.symptoms.first() {
            // The edit may have switched on a protection against deletion.
            Some(symptom) if symptom.is_rejected_step() => return Ok(()),
            Some(symptom) => (&actions[..run.checkpoints.len()], Some(symptom.clone())),
            None => match self.compare(&actions, &run, SAMPLES)? {
                Comparison::Compared { wrong, .. } => {
                    // The edit may ask to retain the objects that have existed without it.
                    let unedited = &run.checkpoints[edited.actions.len() - 1].objects;
                    let may_be_retained = |symptom: &Symptom| match symptom {
                        Symptom::Count { object, .. } => unedited.iter().any(|old| object.stands_for(&old.id)),
                        _ => false,
                    };
                    (&actions[..], wrong.into_iter().find(|symptom| !may_be_retained(symptom)))
                }
                Comparison::Unproved(_) | Comparison::Impossible(_) => return Ok(()),
            },
        };
        if symptom.map(|symptom| self.confirm(steps, &run, &symptom)).transpose()? == Some(true) {
            self.cover(&case.candidate, Coverage::Finding);
        }
        Ok(())
    }

    /// Judges a run that ends with an edit and its revert. Also returns how many of the two are right, in order.
    fn judge_edit(&self, case: &Case, actions: &[Action], run: &Recording) -> Result<(Coverage, usize), Error> {
        let edit_step = actions.len() - 1;
        // A run that fails has no checkpoint for its last step.
        let completed = run.checkpoints.len();
        match run.symptoms.first() {
            Some(symptom) if symptom.is_rejected_step() && completed == edit_step => {
                return Ok((Coverage::Rejected, 0));
            }
            // A rule can allow an edit, and forbid its revert.
            Some(symptom) if symptom.is_rejected_step() && completed > edit_step => {
                self.search.outcome.lock().hints.insert(format!("`{}` cannot be reverted", actions[edit_step - 1]));
            }
            Some(symptom) => return Ok((self.judge_failure(&actions[..completed], run, symptom)?, 0)),
            None => {}
        }
        let has_effect =
            inputs::has_effect(&actions[edit_step - 1], &run.checkpoints[edit_step - 1], &run.checkpoints[edit_step]);
        let mut coverage = if has_effect { Coverage::Applied } else { Coverage::NoEffect };
        let mut right_steps = 0;
        let baseline = reference::guide(&self.given.runs.read_recursive(), None).baseline;
        for step in edit_step..completed {
            let shared = run.activities.get(step - 1);
            let mut unresolved = run.activities[step].unresolved.clone();
            self.search.note_destruction(&actions[..step], run, &baseline);
            // The revert is compared with the states of the references, which costs no further run.
            if step == edit_step && self.is_late() {
                self.search.note_rejections(&actions[..step], &unresolved, shared);
                return Ok((Coverage::Untried, 0));
            }
            let mut comparison = self.compare(&actions[..step], run, SAMPLES)?;
            // The operator has passed on a made-up word where the server knows only some. That tests nothing.
            if let Comparison::Impossible(failure) = &mut comparison
                && case.candidate.edit.as_ref().is_some_and(|edit| edit.is_guess(generate::WORD))
                && failure.unresolved.iter().any(Rejection::is_invalid)
            {
                unresolved.retain(|request| !request.is_invalid());
                failure.unresolved.retain(|request| !request.is_invalid());
            }
            self.search.note_rejections(&actions[..step], &unresolved, shared);
            match comparison {
                Comparison::Compared { wrong, tolerated } => match wrong.first() {
                    Some(symptom) if self.confirm(&actions[..step], run, symptom)? => {
                        return Ok((Coverage::Finding, right_steps));
                    }
                    Some(_) => coverage = Coverage::Inconclusive,
                    None => self.note_tolerated(&actions[..step], run, &tolerated),
                },
                Comparison::Unproved(symptom) => {
                    self.search.note_unproved(&symptom, &format!("after `{}`", Sequence::describe(&actions[..step])));
                    coverage = Coverage::Inconclusive;
                }
                Comparison::Impossible(Failure { symptoms, unresolved }) => {
                    match symptoms.first().filter(|it| !it.is_rejected_step()) {
                        Some(symptom) => {
                            let mut direct = actions[..edit_step - 1].to_vec();
                            direct[case.sample] = actions[step - 1].clone();
                            return Ok((self.judge_failure(&direct, run, symptom)?, 0));
                        }
                        // The revert must still repair what the edit has broken.
                        None => {
                            self.search.note_rejections(&inputs::fresh(&actions[..step]), &unresolved, shared);
                            coverage = Coverage::Inconclusive;
                        }
                    }
                }
            }
            right_steps += usize::from(coverage != Coverage::Inconclusive);
        }
        Ok((coverage, right_steps))
    }

    fn judge_failure(&self, actions: &[Action], run: &Recording, symptom: &Symptom) -> Result<Coverage, Error> {
        Ok(if self.confirm(actions, run, symptom)? { Coverage::Finding } else { Coverage::Inconclusive })
    }

    fn cover(&self, candidate: &Candidate, coverage: Coverage) {
        let mut outcome = self.search.outcome.lock();
        let entry = outcome.fields.entry(candidate.field.clone()).or_insert(coverage);
        *entry = coverage.max(*entry);
    }
}
