//! Tries generated edits and their reverts, and records which fields they have covered.

use super::follow_ups::{Addition, added_objects};
use super::history::{Comparison, Failure, History, Judgement, SAMPLES};
use crate::edit::{Edit, Place, to_json};
use crate::generate::{self, Candidate};
use crate::probe::EffectiveEdit;
use crate::recording::Recording;
use crate::reference;
use crate::report::last_error;
use crate::rig::{Rejection, declared_credentials};
use crate::scenario::{Action, Manifest, Sequence, Step};
use crate::state::{Checkpoint, Id, Object, Symptom, is_within};
use crate::verdict::edit_shortfall;
use crate::{Coverage, Error, Limit, evidence, inputs, shortcoming, workloads};
use std::collections::BTreeSet;
use std::slice;
use std::sync::Arc;

/// How often edits are selected. Each further round replaces those that were rejected, which have tested nothing.
const ROUNDS: usize = 3;
/// The number of edits that can build on each other, as a switch, a switch within its section, and a setting do.
const MAX_STACKED: usize = 3;
/// The number of follow-ups at each depth, for each edit that the user has requested.
const FOLLOW_UPS_PER_EDIT: usize = 2;

/// A generated edit of an object that one of the user's steps applies.
struct Case {
    /// The index of that step.
    sample: usize,
    /// The edits that come first, and to which the revert returns.
    earlier: Vec<Edit>,
    candidate: Candidate,
}

impl Case {
    /// Returns whether one of its edits sets a made-up value.
    fn is_guess(&self) -> bool {
        self.earlier.iter().chain(&self.candidate.edit).any(|edit| edit.is_guess(generate::WORD))
    }
}

/// The result of an edit and its revert.
struct Tried {
    coverage: Coverage,
    /// For each of the two steps up to the first that is not known to be right, the objects that it creates or deletes.
    turnover: Vec<BTreeSet<(Id, bool)>>,
    /// Whether a crash can leave the operator's reaction to the edit half done.
    is_divisible: bool,
    /// All the objects that it writes after the edit.
    objects: BTreeSet<Id>,
    /// The objects that the operator adds after the edit, if that step is right.
    added: Vec<Arc<Object>>,
}

/// The parts of the tried edits that the faults need.
#[derive(Default)]
pub(super) struct Edited {
    /// The sequences that get faults.
    pub sequences: Vec<Sequence>,
    pub effective: Vec<EffectiveEdit>,
}

impl History<'_> {
    /// Tries the selected edits, and if `deletes` is set, a deletion after each.
    pub fn try_edits(&self, deletes: bool) -> Result<Edited, Error> {
        let search = self.search;
        let mut cases = self.cases();
        for Case { candidate, .. } in &cases {
            let is_possible = candidate.edit.is_some() || candidate.awaits_item;
            self.cover(candidate, if is_possible { Coverage::Untried } else { Coverage::NoValue });
        }
        cases.retain(|case| case.candidate.edit.is_some());
        cases.sort_by_key(|case| case.candidate.rank);
        if cases.is_empty() {
            let message = "no edit was generated, which needs a step that applies a custom resource with \
                settings, before any command changes objects";
            search.warn(message.to_owned());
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
        let right = cases.iter().zip(&tried).filter(|(_, result)| deletes && !result.turnover.is_empty());
        // A finalizer may still expect the objects that a revert has removed.
        let reverted = right.clone().filter(|(_, it)| it.turnover.get(1).is_some_and(|objects| !objects.is_empty()));
        let deletions = right.map(|(case, _)| (case, false)).chain(reverted.map(|(case, _)| (case, true)));
        search.in_parallel(&Vec::from_iter(deletions), |(case, reverts)| self.try_deletion(case, *reverts))?;
        let edited = Edited { sequences: self.sequences(&cases, &tried)?, effective: self.effective(&cases, &tried) };
        self.try_follow_ups(cases, tried)?;
        Ok(edited)
    }

    fn effective(&self, cases: &[Case], tried: &[Tried]) -> Vec<EffectiveEdit> {
        let applied = cases.iter().zip(tried).filter(|(_, result)| result.coverage == Coverage::Applied);
        let edits = applied.filter_map(|(case, result)| {
            let sample = self.given.sequence.actions[case.sample].step.clone();
            Some(EffectiveEdit { sample, edit: case.candidate.edit.clone()?, written: result.objects.clone() })
        });
        edits.collect()
    }

    fn try_cases(&self, cases: &[Case]) -> Result<Vec<Tried>, Error> {
        self.search.in_parallel(cases, |case| {
            let result = self.try_edit(case)?;
            // The section alone may have caused the objects, so only a follow-up can cover the field.
            let is_unproved =
                result.coverage == Coverage::Applied && case.candidate.adds_section() && !result.added.is_empty();
            self.cover(&case.candidate, if is_unproved { Coverage::Untried } else { result.coverage });
            Ok(result)
        })
    }

    /// Tries further edits on top of each one that adds the first item of a list or other objects than the earlier ones, or
    /// that sets a switch without an effect.
    fn try_follow_ups(&self, mut cases: Vec<Case>, mut tried: Vec<Tried>) -> Result<(), Error> {
        let mut known = BTreeSet::new();
        for _ in 1..MAX_STACKED {
            let mut selected = Vec::new();
            for (case, result) in cases.iter().zip(&tried) {
                let count = known.len();
                known.extend(result.added.iter().map(|object| object.stable_id()));
                // Each further replica has objects of its own, but they are like those of the previous one.
                let is_repeated = case.earlier.iter().any(|edit| edit.field == case.candidate.leaf);
                let added = if known.len() > count && !is_repeated { &result.added[..] } else { &[] };
                let is_right = matches!(result.coverage, Coverage::Applied | Coverage::NoEffect);
                let may_be_on = result.coverage == Coverage::NoEffect && case.candidate.switches_on();
                if !added.is_empty() || is_right && case.candidate.may_add_item() || may_be_on {
                    selected.extend(self.follow_ups(case, added)?.into_iter().enumerate());
                }
            }
            // Every addition gets its likeliest edit before any gets its second.
            selected.sort_by_key(|(position, _)| *position);
            let limit = self.search.checks.edits.saturating_mul(FOLLOW_UPS_PER_EDIT);
            let is_cut = selected.len() > limit;
            cases = selected.into_iter().map(|(_, case)| case).take(limit).collect();
            tried = self.try_cases(&cases)?;
            if is_cut {
                let message = "not every field of the objects and the items that edits add was edited; raise --edits";
                self.search.warn(message.to_owned());
            }
        }
        Ok(())
    }

    /// Returns the edits that may update the objects or the item which a case has added, the likeliest first.
    fn follow_ups(&self, case: &Case, objects: &[Arc<Object>]) -> Result<Vec<Case>, Error> {
        let steps = self.steps(case)?;
        let (Some(edit), Some(edited)) = (&case.candidate.edit, steps.last()) else { return Ok(Vec::new()) };
        let is_edited = |it: &&Manifest| edit.is_of(&it.id);
        let previous = &steps[if case.earlier.is_empty() { case.sample } else { steps.len() - 2 }];
        let [Some(previous), Some(manifest)] = [previous, edited].map(|step| step.manifests.iter().find(is_edited))
        else {
            return Ok(Vec::new());
        };
        let versions = Vec::from_iter(steps.iter().flat_map(|step| &step.manifests).map(|it| to_json(&it.object)));
        let builds_on_it = |next: &Edit| {
            let discards_it = next.value.is_none() && edit.field.starts_with(&next.field);
            !discards_it && next.apply(&manifest.object).is_ok_and(|new| !versions.contains(&to_json(&new)))
        };
        let mut candidates = self.candidates(manifest, &edited.edits).unwrap_or_default();
        candidates.retain(|candidate| candidate.edit.as_ref().is_some_and(builds_on_it));
        if objects.is_empty() {
            let awaiting = self.candidates(previous, &case.earlier).into_iter().flatten().filter(|it| it.awaits_item);
            let awaiting = BTreeSet::from_iter(awaiting.map(|candidate| candidate.leaf));
            // An absent switch may stand for `true`.
            let switches_off = |next: &Candidate| case.candidate.switches_on() && next.leaf == case.candidate.leaf;
            candidates.retain(|candidate| awaiting.contains(&candidate.leaf) || switches_off(candidate));
        }
        let addition = Addition { manifest, leaf: &case.candidate.leaf, objects };
        let selected = addition.follow_ups(candidates, &self.search.outcome.lock().fields);
        let follow_up = |candidate| Case { sample: case.sample, earlier: edited.edits.clone(), candidate };
        Ok(selected.into_iter().map(follow_up).collect())
    }

    /// Returns a sequence for each effective edit, because each field can have code of its own. The first one gets all
    /// faults, and the others get the essential ones. A revert follows if either creates or deletes another object than the
    /// earlier edits: an interrupted or repeated deletion is what loses data. The most promising sequences come first.
    fn sequences(&self, cases: &[Case], tried: &[Tried]) -> Result<Vec<Sequence>, Error> {
        let first = tried.iter().position(|result| result.coverage == Coverage::Applied);
        let mut covered = BTreeSet::new();
        let mut sequences = Vec::new();
        for (index, (case, result)) in cases.iter().zip(tried).enumerate() {
            let known = covered.len();
            covered.extend(result.turnover.iter().flatten());
            let is_new = covered.len() > known;
            if !is_new && result.coverage != Coverage::Applied {
                continue;
            }
            let mut actions = self.steps(case)?;
            let first_new = actions.len();
            if is_new && result.turnover.len() > 1 {
                actions.push(actions[case.sample].clone());
            }
            let is_first = Some(index) == first;
            let first_extra = Some(first_new + usize::from(is_first));
            let order = (!is_first, !is_new, !result.is_divisible);
            sequences.push((order, Sequence { first_extra, ..Sequence::new(actions, first_new) }));
        }
        sequences.sort_by_key(|(order, _)| *order);
        Ok(sequences.into_iter().map(|(_, sequence)| sequence).collect())
    }

    /// Returns the edits of each custom resource, in the first step that applies it in each API version.
    fn cases(&self) -> Vec<Case> {
        let actions = &self.given.sequence.actions;
        let mut cases = Vec::new();
        for (index, action) in actions.iter().enumerate().filter(|(_, it)| matches!(it.step, Step::Apply(_))) {
            for manifest in &action.manifests {
                let earlier = actions[..index].iter().flat_map(|earlier| &earlier.manifests);
                if earlier.filter(|it| it.declares(&manifest.id)).any(|it| it.api_version() == manifest.api_version()) {
                    continue;
                }
                let candidates = self.candidates(manifest, &[]);
                let has_settings = manifest.settings().as_object().is_some_and(|settings| {
                    settings.values().any(|it| !it.is_null() && it.as_object().is_none_or(|it| !it.is_empty()))
                });
                if manifest.id.builtin_kind().is_empty()
                    && has_settings
                    && candidates.iter().flatten().all(|it| it.edit.is_none())
                {
                    let remedy = if candidates.is_some() { "pass edits as steps" } else { "pass its CRD with --setup" };
                    self.search
                        .doubt(Some(Limit::Incomplete), format!("no edit of {} was generated; {remedy}", manifest.id));
                }
                let Some(candidates) = candidates else { continue };
                if index >= self.given.declarative_steps() {
                    let message =
                        format!("{} was not edited, because a command changes objects before it", manifest.id);
                    self.search.doubt(Some(Limit::Incomplete), message);
                    continue;
                }
                cases.extend(candidates.into_iter().map(|candidate| Case {
                    sample: index,
                    earlier: Vec::new(),
                    candidate,
                }));
            }
        }
        cases
    }

    /// Returns the possible edits of a manifest that has had some `earlier` ones, if its CRD is known.
    fn candidates(&self, manifest: &Manifest, earlier: &[Edit]) -> Option<Vec<Candidate>> {
        let actions = self.search.runner.setup.iter().chain(&self.given.sequence.actions);
        let schema = generate::schema(manifest, actions.flat_map(|action| &action.manifests))?;
        let declared = declared_credentials(&manifest.settings());
        let secrets = self.secrets.lock();
        // A Secret may have got the made-up word from an earlier edit.
        let is_stored = |text: &str| secrets.found_in(&text.into()).iter().any(|value| value != generate::WORD);
        let is_confidential = |text: &str| text != generate::WORD && (declared.contains(text) || is_stored(text));
        let mut candidates =
            generate::candidates(manifest, &schema, earlier, self.search.checks.seed, &is_confidential);
        let given = || self.given.sequence.actions.iter().flat_map(|action| &action.manifests);
        let id = &manifest.id;
        if given().any(|it| (&it.id.kind, &it.id.name) == (&id.kind, &id.name) && !it.declares(id)) {
            candidates.iter_mut().flat_map(|it| &mut it.edit).for_each(|edit| edit.place = Some(Place::of(id)));
        }
        // The result in one API version does not cover the conversion from another.
        let first = given().find(|it| it.id.has_kind_of(id));
        if first.is_some_and(|first| first.api_version() != manifest.api_version()) {
            let version = manifest.api_version().rsplit('/').next().unwrap_or_default();
            candidates.iter_mut().for_each(|it| it.field = it.field.replacen(':', &format!(".{version}:"), 1));
        }
        Some(candidates)
    }

    /// Returns the steps that prepare the sample, followed by one with any earlier edits, and one with all.
    fn steps(&self, case: &Case) -> Result<Vec<Action>, Error> {
        let mut actions = inputs::around(&self.given.sequence.actions[..self.given.declarative_steps()], case.sample);
        let base = case.earlier.iter().try_fold(actions[case.sample].clone(), |action, edit| action.edited(edit))?;
        let edited = case.candidate.edit.as_ref().map(|edit| base.edited(edit)).transpose()?;
        actions.extend((!case.earlier.is_empty()).then_some(base));
        actions.extend(edited);
        Ok(actions)
    }

    fn try_edit(&self, case: &Case) -> Result<Tried, Error> {
        let mut actions = self.steps(case)?;
        let original = if case.earlier.is_empty() { case.sample } else { actions.len() - 2 };
        actions.push(actions[original].clone());
        let run = self.run(&actions)?;
        let (coverage, right_steps) = self.judge_edit(case, &actions, &run)?;
        if coverage == Coverage::Inconclusive {
            let edit = &actions[actions.len() - 2];
            let hint =
                format!("`{edit}` proves nothing: it fails in a new cluster too, is declined, or its result varies");
            self.search.outcome.lock().hints.insert(hint);
        } else {
            self.search.note_missing_references(&run);
        }
        self.doubt_silent_stop(case, &actions[..actions.len() - 1], &run)?;
        let steps = (actions.len() - 1..).take(right_steps);
        let activity = run.activities.get(actions.len() - 1);
        let writes = activity.into_iter().flat_map(|activity| &activity.writes);
        Ok(Tried {
            coverage,
            turnover: steps.map(|step| reference::turnover(&run, step)).collect(),
            is_divisible: activity.is_some_and(|activity| activity.partial_writes().next().is_some()),
            objects: writes.map(|write| write.id.clone()).collect(),
            added: if right_steps > 0 { added_objects(&run, actions.len() - 1) } else { Vec::new() },
        })
    }

    /// Records a doubt if the last of some steps is an edit that the CRD offers, and silently stops the operator or its
    /// Pods. A new cluster fails in the same way, so no comparison shows that.
    fn doubt_silent_stop(&self, case: &Case, actions: &[Action], run: &Recording) -> Result<(), Error> {
        let (Some(course), Some(action)) = (run.until(actions.len()), actions.last()) else { return Ok(()) };
        if !case.candidate.is_offered || case.is_guess() {
            return Ok(());
        }
        let (fresh, failure) = (self.fresh_state(actions)?, self.silent_failure_when_new(actions)?);
        let has_failed = failure.is_some();
        // An operator that needed no object without the field would have deleted those of the edited cluster, except data.
        let is_stopped_by_removal = failure.as_ref().is_some_and(|failure| failure.is_idle)
            && case.candidate.edit.as_ref().is_some_and(|edit| edit.value.is_none() && !edit.pauses())
            && course.children().keys().any(|kind| !["PersistentVolumeClaim", "Secret"].contains(&kind.as_str()))
            && run.activities[actions.len()].writes.iter().all(|write| action.declares(&write.id));
        let is_independent_of_pods = failure.is_some_and(|failure| failure.is_independent_of_pods);
        let fails_when_new = |id: &Id| match &fresh {
            Some(fresh) => shortcoming::is_silently_unready(fresh, id),
            None => has_failed && case.candidate.edit.as_ref().is_some_and(|edit| edit.is_of(id)),
        };
        let enables = case.candidate.edit.as_ref().is_some_and(Edit::enables);
        let mut stopped = shortcoming::silently_stopped(course, enables, is_independent_of_pods, fails_when_new);
        stopped.extend(course.resources().filter(|id| is_stopped_by_removal && fails_when_new(id)));
        for id in stopped {
            let error = last_error(run, &id.name).map(|error| format!(" ({error})")).unwrap_or_default();
            let message = format!(
                "the operator no longer reconciles {id} after `{action}`{error}, and reports no problem in its status; \
                support that change, reject it in the CRD, or report it in a condition"
            );
            self.search.doubt(Some(Limit::NeverReady), message);
        }
        // The operator needs something for this value that only an earlier version of the resource makes it create.
        let (step, is_unready) = (actions.len(), |state: &Checkpoint| !evidence::obstacles(state).is_empty());
        let adds_objects = !added_objects(run, step).is_empty();
        let state = &run.checkpoints[step];
        let works_when_edited = adds_objects && !is_unready(state) && !workloads::has_unready_pods(state);
        let sets_value = case.candidate.edit.as_ref().is_some_and(|edit| edit.value.is_some() && !edit.pauses());
        if works_when_edited && sets_value && (has_failed || fresh.as_ref().is_some_and(is_unready)) {
            let message =
                format!("`{action}` works as an edit, but its resource does not become ready in a new cluster");
            self.search.doubt(Some(Limit::NeverReady), message);
        }
        // In the edited cluster, a rollout keeps the earlier Pods ready.
        let Some(fresh) = fresh else { return Ok(()) };
        let mut resources =
            fresh.objects.iter().filter(|it| it.id.builtin_kind().is_empty() && action.declares(&it.id));
        if resources.all(|resource| evidence::is_ready(resource)) {
            let before = &run.checkpoints[actions.len() - 1];
            let mut stalled =
                &workloads::stalled(slice::from_ref(&fresh)) - &workloads::stalled(slice::from_ref(before));
            // Any other edit may ask for no Pods, but an absent number becomes 0 by an oversight.
            if case.candidate.edit.as_ref().is_some_and(|edit| removes_number(edit, before, &fresh)) {
                stalled.extend(workloads::scaled_to_zero(before, &fresh));
            }
            self.search.note_stalled_workloads(
                run,
                stalled,
                &format!(" after `{action}`, although the status is ready"),
            );
        }
        Ok(())
    }

    /// Records a doubt if the last of some steps is an edit whose value only the workload of a new cluster gets. That
    /// cluster has failed, as with a node selector that matches no node, so its other differences prove nothing.
    fn doubt_ignored_edit(&self, case: &Case, actions: &[Action], run: &Recording) -> Result<(), Error> {
        let value = case.candidate.edit.as_ref().and_then(|edit| edit.value.as_ref());
        let (Some(value), Some(fresh)) = (value, self.state_when_new(actions)?) else { return Ok(()) };
        let [before, after] = [actions.len() - 1, actions.len()].map(|step| &run.checkpoints[step]);
        if !evidence::problems(after).is_subset(&evidence::problems(before)) {
            return Ok(());
        }
        for workload in workloads::without_value(value, [before, after], &fresh) {
            let message = format!(
                "the operator may ignore `{}`: the Pods of {workload} get that value only in a new cluster; apply the \
                change, reject it in the CRD, or report it in a condition",
                actions[actions.len() - 1]
            );
            self.search.doubt(Some(Limit::Unverified), message);
        }
        Ok(())
    }

    /// Records a doubt about a difference from a new cluster that reports a problem after an edit which the CRD offers. That
    /// report can be the right result, as for a stopped resource, and not a sign that the operator has given up.
    fn doubt_difference(
        &self,
        case: &Case,
        actions: &[Action],
        run: &Recording,
        difference: &Symptom,
    ) -> Result<(), Error> {
        let edit = case.candidate.edit.as_ref().filter(|_| case.candidate.is_offered && !case.is_guess());
        let (Some(edit), Some(fresh)) = (edit, self.state_when_new(actions)?) else { return Ok(()) };
        let [before, after] = [actions.len() - 1, actions.len()].map(|step| &run.checkpoints[step]);
        let is_reported = !evidence::problems(after).is_subset(&evidence::problems(before));
        // An operator needs nothing further for a part that is switched off, so it has no reason to stop halfway.
        let switches_off = edit.value.as_ref().is_none_or(|value| *value == false);
        let is_child = |id: &Id| run.has_written(id) && !actions.iter().any(|action| action.declares(id));
        if !is_reported || switches_off && fresh.objects.iter().any(|object| is_child(&object.id)) {
            let message = format!(
                "the operator may ignore `{}`: unlike in a new cluster, whose status reports a problem, {difference}",
                actions[actions.len() - 1]
            );
            self.search.doubt(Some(Limit::Unverified), message);
        }
        Ok(())
    }

    /// Deletes the resources after an edit, which may have added a finalizer or an object without an owner, or after
    /// its revert.
    fn try_deletion(&self, case: &Case, reverts: bool) -> Result<(), Error> {
        let mut edited = Sequence::new(self.steps(case)?, 0);
        edited.actions.extend(reverts.then(|| edited.actions[case.sample].clone()));
        let edit = case.candidate.edit.as_ref();
        let Some(Sequence { actions, .. }) = edited.with_deletion().filter(|_| !edit.is_some_and(Edit::pauses)) else {
            return Ok(());
        };
        let run = self.run(&actions)?;
        let completed = run.checkpoints.len();
        // The edit may have switched on a protection against deletion, which keeps a finalizer or rejects the step.
        let mut remaining = run.checkpoints.last().into_iter().flat_map(|state| &state.objects);
        if edit.is_some_and(Edit::prevents_deletion) && remaining.any(|object| object.is_terminating()) {
            return Ok(());
        }
        if let Some(symptom) = run.symptoms.first().filter(|symptom| !symptom.is_rejected_step()) {
            if self.confirm(&actions[..completed], &run, symptom)? {
                self.cover(&case.candidate, Coverage::Finding);
            }
            return Ok(());
        }
        for step in edited.actions.len() + 1..completed {
            if let Judgement::Finding = self.judge_step(case, &actions[..step], &run)? {
                self.cover(&case.candidate, Coverage::Finding);
                return Ok(());
            }
        }
        // Without a finalizer, the operator has no part in a deletion.
        let mut objects = run.checkpoints.get(edited.actions.len()).into_iter().flat_map(|state| &state.objects);
        let has_finalizer =
            objects.any(|it| it.id.builtin_kind().is_empty() && it.fields.contains_key(".metadata.finalizers"));
        if self.deletes_in_foreground
            && has_finalizer
            && !reverts
            && let Some(deletion) = edited.with_foreground_deletion()
            && let Some(background) = run.checkpoints.get(deletion.actions.len())
        {
            self.check_foreground_deletion(&deletion, background)?;
        }
        Ok(())
    }

    /// Judges the last of some steps, which is an edit, its revert or a deletion after it.
    fn judge_step(&self, case: &Case, actions: &[Action], run: &Recording) -> Result<Judgement, Error> {
        let baseline = reference::guide(&self.given.runs.read(), None).baseline;
        self.search.note_destruction(actions, run, &baseline);
        let mut unresolved = run.activities[actions.len()].unresolved.clone();
        let mut comparison = self.compare(actions, run, SAMPLES)?;
        // The operator has passed on a made-up value that the server does not accept. That tests nothing.
        let is_of_value = |request: &Rejection| request.is_invalid() || request.lacks_parent();
        if let Comparison::Impossible(failure) = &mut comparison
            && case.is_guess()
            && failure.unresolved.iter().any(is_of_value)
        {
            unresolved.retain(|request| !is_of_value(request));
            failure.unresolved.retain(|request| !is_of_value(request));
        }
        self.search.note_rejections(actions, &unresolved, run.activities.get(actions.len() - 1));
        self.judge(actions, run, comparison)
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
            Some(symptom) if self.confirm(&actions[..completed], run, symptom)? => return Ok((Coverage::Finding, 0)),
            Some(_) => return Ok((Coverage::Inconclusive, 0)),
            None => {}
        }
        let has_effect =
            inputs::has_effect(&actions[edit_step - 1], &run.checkpoints[edit_step - 1], &run.checkpoints[edit_step]);
        let mut coverage = if has_effect { Coverage::Applied } else { Coverage::NoEffect };
        let mut right_steps = 0;
        for step in edit_step..completed {
            match self.judge_step(case, &actions[..step], run)? {
                Judgement::Right => {}
                Judgement::Finding => return Ok((Coverage::Finding, right_steps)),
                Judgement::Inconclusive => coverage = Coverage::Inconclusive,
                Judgement::Impossible(Failure { symptoms, unresolved, difference, .. }) => {
                    if self.confirm_in_new_cluster(&actions[..step], run, &symptoms)? {
                        return Ok((Coverage::Finding, 0));
                    }
                    let shared = run.activities.get(step - 1);
                    self.search.note_rejections(&inputs::fresh(&actions[..step]), &unresolved, shared);
                    if step == edit_step {
                        self.doubt_ignored_edit(case, &actions[..step], run)?;
                        difference.iter().try_for_each(|it| self.doubt_difference(case, &actions[..step], run, it))?;
                    }
                    // The revert must still repair what the edit has broken.
                    coverage = Coverage::Inconclusive;
                }
            }
            right_steps += usize::from(coverage != Coverage::Inconclusive);
        }
        Ok((coverage, right_steps))
    }

    fn cover(&self, candidate: &Candidate, coverage: Coverage) {
        let mut outcome = self.search.outcome.lock();
        let entry = outcome.fields.entry(candidate.field.clone()).or_insert(coverage);
        *entry = coverage.max(*entry);
    }
}

/// Returns whether an edit removes a number of one state that has no default in another.
fn removes_number(edit: &Edit, before: &Checkpoint, after: &Checkpoint) -> bool {
    let removed = format!(".{}", edit.field.join("."));
    let [old, new] = [before, after].map(|state| {
        let edited = state.objects.iter().filter(|it| edit.is_of(&it.id));
        let numbers = edited.flat_map(|object| &object.fields).filter(|(_, value)| value.is_number());
        BTreeSet::from_iter(numbers.map(|(path, _)| path).filter(|path| is_within(path, &removed)))
    });
    edit.value.is_none() && !old.is_subset(&new)
}
