//! Tries generated edits and their reverts, and records which fields they have covered.

use super::history::{Comparison, Failure, History, SAMPLES};
use crate::edit::Edit;
use crate::generate::{self, Candidate};
use crate::recording::Recording;
use crate::reference;
use crate::rig::Rejection;
use crate::scenario::{Action, Manifest, Sequence, Step};
use crate::state::{Id, Symptom};
use crate::verdict::edit_shortfall;
use crate::{Coverage, Error, Limit, inputs};
use serde_json::Value;
use std::collections::BTreeSet;

/// How often edits are selected. Each further round replaces those that were rejected, which have tested nothing.
const ROUNDS: usize = 3;
/// The number of edits of a value that the sample lacks, and for which the operator creates objects.
const SEQUELS: usize = 2;

/// A generated edit of an object that one of the user's steps applies.
struct Case {
    /// The index of that step.
    sample: usize,
    /// An edit of the same field that comes first, and to which the revert returns.
    earlier: Option<Edit>,
    candidate: Candidate,
}

/// The result of an edit and its revert.
struct Tried {
    coverage: Coverage,
    /// For each of the two steps up to the first that is not known to be right, the objects that it creates or deletes.
    turnover: Vec<BTreeSet<(Id, bool)>>,
    /// The resource of each object that the operator writes after the edit, other than the edited ones.
    written: Vec<String>,
}

impl From<Coverage> for Tried {
    fn from(coverage: Coverage) -> Tried {
        Tried { coverage, turnover: Vec::new(), written: Vec::new() }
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
            tried.extend(self.try_cases(round)?);
        }
        let results: Vec<Coverage> = tried.iter().map(|result| result.coverage).collect();
        if !results.is_empty() && results.iter().all(|result| *result == Coverage::Rejected) {
            let message = "the server rejected every selected edit; try another --seed, or pass edits as steps";
            search.doubt(Some(Limit::Incomplete), message.to_owned());
        }
        if let Some(doubt) = edit_shortfall(&results) {
            search.outcome.lock().doubt(doubt, &search.checks.accept);
        }
        if self.try_cases(&self.sequels(&cases, &tried)?)?.iter().any(|it| it.coverage == Coverage::Untried) {
            search.warn("not every object that an edit adds was updated by another edit; raise --time".to_owned());
        }
        let right = cases.iter().zip(&tried).filter(|(_, result)| deletes && !result.turnover.is_empty());
        search.in_parallel(&Vec::from_iter(right), |(case, _)| self.try_deletion(case))?;
        self.sequences(&cases, &tried)
    }

    fn try_cases(&self, cases: &[Case]) -> Result<Vec<Tried>, Error> {
        self.search.in_parallel(cases, |case| {
            let result = if self.is_late() { Coverage::Untried.into() } else { self.try_edit(case)? };
            self.cover(&case.candidate, result.coverage);
            Ok(result)
        })
    }

    /// Returns further edits of each value that makes the operator create other objects than the earlier ones. Its
    /// revert deletes those objects, so nothing else updates them.
    fn sequels(&self, cases: &[Case], tried: &[Tried]) -> Result<Vec<Case>, Error> {
        let mut created = BTreeSet::new();
        let mut sequels = Vec::new();
        for (case, result) in cases.iter().zip(tried).filter(|(_, result)| result.coverage == Coverage::Applied) {
            let known = created.len();
            created.extend(result.turnover.iter().take(1).flatten().filter(|(_, is_created)| *is_created));
            let Some(first) = case.candidate.edit.as_ref().filter(|_| created.len() > known) else { continue };
            let edited = self.given.sequence.actions[case.sample].edited(first)?;
            let own = edited.manifests.iter().filter(|it| it.id.kind == first.kind && it.id.name == first.name);
            let mut candidates = Vec::from_iter(own.flat_map(|manifest| self.candidates(manifest).unwrap_or_default()));
            candidates.sort_by_key(|candidate| candidate.rank);
            let sequel = |candidate: Candidate| {
                // A switch may only turn the objects off again.
                let next = candidate.edit.as_ref().filter(|next| !matches!(next.value, Some(Value::Bool(_))))?;
                let candidate = Candidate { edit: Some(first.followed_by(next)?), ..candidate };
                Some(Case { sample: case.sample, earlier: Some(first.clone()), candidate })
            };
            sequels.extend(candidates.into_iter().filter_map(sequel).take(SEQUELS));
        }
        Ok(sequels)
    }

    /// Selects the first effective edit for all faults. Each edit that creates or deletes another object than the
    /// earlier ones gets the restarts, with its revert: an interrupted or repeated deletion is what loses data. So does,
    /// without its revert, each edit that writes another combination of objects, between which the operator can crash.
    /// Every effective edit follows an upgrade.
    fn sequences(&self, cases: &[Case], tried: &[Tried]) -> Result<Vec<Sequence>, Error> {
        let first = tried.iter().position(|result| result.coverage == Coverage::Applied);
        let (mut covered, mut combinations) = (BTreeSet::new(), BTreeSet::new());
        let mut sequences = Vec::new();
        for (index, (case, result)) in cases.iter().zip(tried).enumerate() {
            let known = covered.len();
            covered.extend(result.turnover.iter().flatten());
            let is_new = covered.len() > known;
            let is_applied = result.coverage == Coverage::Applied;
            let is_divisible = is_applied && result.written.len() > 1 && combinations.insert(&result.written);
            let follows_upgrade = is_applied && self.search.checks.upgrade_from.is_some();
            if !is_new && !is_divisible && !follows_upgrade && Some(index) != first {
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
        let mut cases = Vec::new();
        for (index, action) in actions.iter().enumerate().filter(|(_, it)| matches!(it.step, Step::Apply(_))) {
            for manifest in &action.manifests {
                if actions[..index].iter().any(|earlier| earlier.declares(&manifest.id)) {
                    continue;
                }
                let Some(candidates) = self.candidates(manifest) else { continue };
                if index >= self.given.declarative_steps() {
                    self.search
                        .warn(format!("{} was not edited, because a command changes objects before it", manifest.id));
                    continue;
                }
                cases.extend(candidates.into_iter().map(|candidate| Case { sample: index, earlier: None, candidate }));
            }
        }
        cases
    }

    /// Returns the possible edits of a manifest, if its CRD is known.
    fn candidates(&self, manifest: &Manifest) -> Option<Vec<Candidate>> {
        let actions = self.search.runner.setup.iter().chain(&self.given.sequence.actions);
        let schema = generate::schema(manifest, actions.flat_map(|action| &action.manifests))?;
        let secrets = reference::secrets(&self.given.runs.read_recursive());
        let is_confidential = |text: &str| !secrets.found_in(&text.into()).is_empty();
        Some(generate::candidates(manifest, &schema, self.search.checks.seed, &is_confidential))
    }

    /// Returns the steps that prepare the sample, followed by the edits.
    fn steps(&self, case: &Case) -> Result<Vec<Action>, Error> {
        let mut actions = inputs::around(&self.given.sequence.actions[..self.given.declarative_steps()], case.sample);
        for edit in case.earlier.iter().chain(&case.candidate.edit) {
            actions.push(actions[case.sample].edited(edit)?);
        }
        Ok(actions)
    }

    fn try_edit(&self, case: &Case) -> Result<Tried, Error> {
        let mut actions = self.steps(case)?;
        let original = if case.earlier.is_some() { actions.len() - 2 } else { case.sample };
        actions.push(actions[original].clone());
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
        let writes = run.activities.get(actions.len() - 1).into_iter().flat_map(|activity| &activity.writes);
        let others = writes.filter(|write| !actions[case.sample].declares(&write.id));
        let written = BTreeSet::from_iter(others.map(|write| (&write.resource, &write.id)));
        Ok(Tried {
            coverage,
            turnover: steps.map(|step| reference::turnover(&run, step)).collect(),
            written: written.into_iter().map(|(resource, _)| resource.clone()).collect(),
        })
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
            // The operator has passed on a made-up value that the server does not accept. That tests nothing.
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
                            let mut direct = actions[..edit_step - 1 - usize::from(case.earlier.is_some())].to_vec();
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
