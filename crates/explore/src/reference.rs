//! The undisturbed runs of a sequence.

use crate::custody::{Intent, Period};
use crate::evidence::{halted, problems};
use crate::perturbation::{Fault, Perturbation};
use crate::recording::Recording;
use crate::run::{Guide, Runner};
use crate::scenario::{Action, Sequence, Step};
use crate::state::{Baseline, Checkpoint, Id, Losses, Object, Symptom, is_within, text};
use crate::{Error, edit, inputs};
use confidential::Redactor;
use parking_lot::{Mutex, RecursiveRwLock};
use std::collections::{BTreeMap, BTreeSet};
use std::slice;
use std::sync::Arc;

/// The part of a deleted Job that is still compared.
const PAST_JOB: &str = ".spec.template.spec";

pub(crate) struct Reference {
    pub sequence: Sequence,
    /// At least one complete run.
    pub runs: RecursiveRwLock<Vec<Recording>>,
    /// For each step, a run of its `alternative`, once one was needed.
    alternatives: Vec<Mutex<Option<Recording>>>,
    /// The same steps followed by a probe, which gets no faults.
    probed: Option<Box<Reference>>,
}

impl Reference {
    pub fn new(sequence: Sequence, runs: Vec<Recording>) -> Reference {
        let alternatives = sequence.actions.iter().map(|_| Mutex::default()).collect();
        Reference { sequence, runs: RecursiveRwLock::new(runs), alternatives, probed: None }
    }

    /// Returns the reference whose steps a perturbed run takes.
    pub fn with_probe(&self) -> &Reference {
        self.probed().unwrap_or(self)
    }

    pub fn probed(&self) -> Option<&Reference> {
        self.probed.as_deref()
    }

    /// Stores the reference with a probe. Its runs have hurried through the shared steps, so it takes their timing over.
    pub fn set_probed(&mut self, mut probed: Reference) {
        let own = self.runs.get_mut();
        let longest_pause = own.iter().map(|run| run.longest_pause).max().unwrap_or_default();
        let first = &mut probed.runs.get_mut()[0];
        first.longest_pause = first.longest_pause.max(longest_pause);
        for (hurried, watched) in first.activities.iter_mut().zip(&own[0].activities) {
            hurried.rest = watched.rest;
            hurried.settled_at = watched.settled_at;
            hurried.watching.clone_from(&watched.watching);
        }
        self.probed = Some(Box::new(probed));
    }

    /// Returns whether a perturbation is to run. Other sequences cover the steps that this one shares with them, but not
    /// an edit of the objects that an earlier version has created.
    pub fn includes(&self, perturbation: &Perturbation) -> bool {
        let fault = &perturbation.fault;
        let is_essential = matches!(fault, Fault::Crash { .. } | Fault::InternalError { .. }) || fault.is_at_rest();
        let (sequence, step) = (&self.sequence, perturbation.last_step());
        if step < sequence.first_new {
            let precedes_edit = sequence.actions.get(step).is_some_and(|next| !next.edits.is_empty());
            return matches!(perturbation.fault, Fault::Upgrade {}) && precedes_edit;
        }
        !sequence.is_extra(step) || is_essential && !perturbation.early_step
    }

    /// Returns whether the operator writes another object after a write at which a perturbation has its fault.
    pub fn interrupts_work(&self, perturbation: &Perturbation) -> bool {
        let runs = self.runs.read();
        let mut writes = runs[0].activities.get(perturbation.step).into_iter().flat_map(|it| it.partial_writes());
        perturbation.fault.trigger().is_some_and(|point| writes.any(|write| write.matches(point)))
    }

    /// Returns the number of steps before the first command that changes an object. Up to there, the manifests
    /// describe all that the user has done.
    pub fn declarative_steps(&self) -> usize {
        let runs = self.runs.read();
        let steps = self.sequence.actions.iter().zip(&runs[0].activities[1..]);
        steps.take_while(|(action, it)| !matches!(action.step, Step::Run(_)) || it.user_writes.is_empty()).count()
    }

    /// Removes a step and those after it.
    pub fn cut_at(&mut self, step: usize) {
        self.sequence.actions.truncate(step.saturating_sub(1));
        for run in self.runs.get_mut() {
            run.checkpoints.truncate(step);
            run.activities.truncate(step);
        }
    }

    /// Returns the states that a run of other steps reaches for as long as they equal those of this reference.
    pub fn guide_of_prefix(&self, actions: &[Action]) -> Guide {
        let key = |action| inputs::key(slice::from_ref(action));
        let pairs = actions.iter().zip(&self.sequence.actions);
        let last_step = pairs.take_while(|(other, own)| other.step == own.step && key(*other) == key(*own)).count();
        Guide { last_step, ..guide(&self.runs.read(), None) }
    }

    /// Returns the states that a perturbed run has to reach.
    pub fn guide(&self, runner: &Runner<'_>, perturbation: &Perturbation) -> Result<Guide, Error> {
        let halted = self.halted(perturbation);
        let Some(actions) = perturbation.early_step.then(|| self.alternative(perturbation.step)).flatten() else {
            return Ok(Guide { halted, ..guide(&self.runs.read(), None) });
        };
        let mut alternative = self.alternatives[perturbation.step].lock();
        if alternative.is_none() {
            let guide = guide(&self.runs.read(), None);
            *alternative = Some(runner.run(&actions, Some(&guide), None)?);
        }
        let alternative = alternative.as_ref().filter(|run| run.symptoms.is_empty());
        Ok(Guide { halted, ..guide(&self.runs.read(), alternative) })
    }

    /// Returns, for an early step and each later one, the resources that have reported a new problem ever since in every
    /// run, with their dependents. Steps without any are left out.
    pub fn halted(&self, perturbation: &Perturbation) -> BTreeMap<usize, BTreeSet<Id>> {
        let runs = self.runs.read();
        let states = &runs[0].checkpoints;
        let interrupted = &states[perturbation.step.saturating_sub(1)..=perturbation.step];
        let mut resources: BTreeSet<&Id> = states[perturbation.step].objects.iter().map(|object| &object.id).collect();
        let mut steps = BTreeMap::new();
        for step in perturbation.last_step()..states.len() {
            for run in runs.iter() {
                resources = &resources & &halted(&run.checkpoints[perturbation.step], problems(&run.checkpoints[step]));
            }
            if resources.is_empty() {
                break;
            }
            let owned = interrupted.iter().flat_map(|state| state.dependents(&resources));
            steps.insert(step, owned.chain(resources.iter().copied()).cloned().collect());
        }
        steps
    }

    /// Returns why the guide of a perturbation lacks the result of its `alternative`.
    pub fn failed_alternative(&self, perturbation: &Perturbation) -> Option<Symptom> {
        let alternative = self.alternatives.get(perturbation.step).filter(|_| perturbation.early_step)?.lock();
        alternative.as_ref()?.symptoms.first().cloned()
    }

    /// Returns whether all the serious symptoms of a run are about values that another run has rendered as well.
    pub fn loses_only_rendered_values(&self, run: &Recording, samples: &[Arc<Object>]) -> bool {
        let Some(losses) = losses_in(run, run.checkpoints.len().saturating_sub(1)) else { return false };
        let baseline = guide(&self.runs.read(), None).baseline;
        run.symptoms.iter().all(|symptom| !symptom.is_grave() || losses.is_rendered(symptom, samples, &baseline))
    }

    /// Adds another run, which masks what the earlier ones agreed on by chance. Returns its symptom if it fails.
    pub fn extend(&self, runner: &Runner<'_>) -> Result<Option<Symptom>, Error> {
        let guide = guide(&self.runs.read(), None);
        let run = runner.run(&self.sequence.actions, Some(&guide), None)?;
        let failure = run.symptoms.first().cloned();
        self.runs.write().extend(failure.is_none().then_some(run));
        Ok(failure)
    }

    /// Returns whether a symptom is about a field on which the runs no longer agree, since one was added.
    pub fn has_agreed_by_chance(&self, symptom: &Symptom) -> bool {
        let Symptom::Field { object, field, .. } = symptom else { return false };
        guide(&self.runs.read(), None).baseline.masked().contains(&(object.clone(), Some(field.clone())))
    }

    /// Returns the steps as a correct operator may see them if the one after `step` comes early. It never sees a version
    /// that was replaced, and it handles two objects of one kind in any order.
    fn alternative(&self, step: usize) -> Option<Vec<Action>> {
        let runs = self.runs.read();
        let [own, next] = [step, step + 1].map(|it| runs[0].activities[it].user_writes.iter().map(|write| &write.id));
        let kinds: BTreeSet<_> = own.clone().chain(next.clone()).map(|id| &id.kind).collect();
        let replaced = &own.collect::<BTreeSet<_>>() & &next.collect();
        let mut actions = self.sequence.actions.clone();
        let pair = actions.get_mut(step.checked_sub(1)?..=step)?;
        if replaced.is_empty() && kinds.len() == 1 && pair.iter().all(|it| matches!(it.step, Step::Apply(_))) {
            pair.reverse();
            return Some(actions);
        }
        let action = pair.first_mut().filter(|_| !replaced.is_empty())?;
        action.manifests.retain(|manifest| !replaced.iter().any(|id| manifest.declares(id)));
        if let Step::Run(command) = &mut action.step {
            command.clear();
        }
        Some(actions)
    }
}

/// Returns the prediction from some complete runs. There must be at least one.
pub(crate) fn guide(runs: &[Recording], alternative: Option<&Recording>) -> Guide {
    let checkpoints: Vec<_> = runs.iter().map(|run| run.checkpoints.as_slice()).collect();
    Guide {
        baseline: Baseline::new(&checkpoints, alternative.map(|run| run.checkpoints.as_slice())),
        last_step: runs[0].checkpoints.len().saturating_sub(1),
        halted: BTreeMap::new(),
        secrets: secrets(runs),
        activities: runs[0].activities.clone(),
        longest_pause: runs.iter().map(|run| run.longest_pause).max().unwrap_or_default(),
    }
}

/// Returns the values of the Secrets in all of some runs. Any of them can supply the expected value of a difference.
pub(crate) fn secrets(runs: &[Recording]) -> Redactor {
    let mut secrets = Redactor::default();
    runs.iter().for_each(|run| secrets.include(&run.secrets));
    secrets
}

/// Returns the number of children of each kind that every run has.
pub(crate) fn common_children(runs: &[Recording]) -> BTreeMap<String, usize> {
    let common = runs.iter().map(|run| run.course().children()).reduce(|all, next| {
        all.into_iter().filter_map(|(kind, count)| Some((kind.clone(), count.min(*next.get(&kind)?)))).collect()
    });
    common.unwrap_or_default()
}

/// Returns the objects that a step of a run has created or deleted, each with whether it was created.
pub(crate) fn turnover(run: &Recording, step: usize) -> BTreeSet<(Id, bool)> {
    let Some(state) = run.checkpoints.get(step) else { return BTreeSet::new() };
    let created = state.created.iter().map(|object| (object.stable_id(), true));
    created.chain(state.deleted.iter().map(|object| (object.stable_id(), false))).collect()
}

/// Returns the losses of data in one step of a run.
pub(crate) fn losses_in(run: &Recording, step: usize) -> Option<Losses<'_>> {
    let after = run.checkpoints.get(step)?;
    let before = step.checked_sub(1).map_or(&run.setup, |previous| &run.checkpoints[previous]);
    let writes = &run.activities[step].user_writes;
    let is_deleted = |id: &Id| writes.iter().any(|write| write.id == *id && write.is_deletion());
    Some(Losses::new(before, after, is_deleted))
}

/// Returns the periods of a run: its setup, the start of the operator, and each of some first steps.
pub(crate) fn periods<'a>(run: &'a Recording, actions: &[Action]) -> Vec<Period<'a>> {
    let is_pause = |step: usize| {
        let resources = run.checkpoints[step].with_new_setting(&run.checkpoints[step - 1], edit::interrupts);
        run.activities[step].user_writes.iter().any(|write| resources.contains(&&write.id))
    };
    let intent = |step: usize| match actions[..step].split_last() {
        None => Intent::Start,
        Some((last, earlier)) => match last.step {
            Step::Apply(_) if !earlier.iter().any(|action| action.overlaps(last)) => Intent::Addition,
            Step::Delete(_) => Intent::Deletion,
            Step::Apply(_) | Step::Run(_) if is_pause(step) => Intent::Pause,
            Step::Apply(_) | Step::Run(_) => Intent::Edit,
        },
    };
    let steps = (0..=actions.len()).zip(&run.checkpoints).map(|(step, end)| {
        let user_commits = run.activities[step].user_writes.iter().map(|write| write.revision).collect();
        Period { end, intent: intent(step), user_commits }
    });
    let setup = Period { end: &run.setup, intent: Intent::Setup, user_commits: BTreeSet::new() };
    [setup].into_iter().chain(steps).collect()
}

/// Returns the data that the operator has deleted and created again within a step of an undisturbed run.
pub(crate) fn recreated_data(run: &Recording) -> Vec<Symptom> {
    (1..run.checkpoints.len()).filter_map(|step| losses_in(run, step)).flat_map(|losses| losses.recreated()).collect()
}

/// Returns the Secrets after a step that the operator has created, and that the user has not written.
pub(crate) fn rendered_secrets(run: &Recording, step: usize) -> Vec<Arc<Object>> {
    let is_rendered = |object: &&Arc<Object>| {
        object.id.builtin_kind() == "Secret"
            && run.checkpoints.iter().flat_map(|state| &state.created).any(|new| new.uid == object.uid)
            && run.activities.iter().flat_map(|activity| &activity.user_writes).all(|write| write.id != object.id)
    };
    run.checkpoints.get(step).into_iter().flat_map(|state| &state.objects).filter(is_rendered).cloned().collect()
}

/// Returns the state after a step, with the last version of each deleted Job that `is_wanted`. Its work remains.
pub(crate) fn with_past_jobs(run: &Recording, step: usize, is_wanted: impl Fn(&Object) -> bool) -> Checkpoint {
    let mut state = run.checkpoints[step].clone();
    let deleted = run.checkpoints[..=step].iter().flat_map(|state| &state.deleted).rev();
    for job in deleted.filter(|object| object.id.builtin_kind() == "Job" && is_wanted(object)) {
        if state.objects.iter().all(|other| other.stable_id() != job.stable_id()) {
            let mut job = Object::clone(job);
            job.fields.retain(|path, _| is_within(path, PAST_JOB));
            state.objects.push(job.into());
        }
    }
    state
}

/// Returns the fields that decide what a Job does.
pub(crate) fn job_spec(job: &Object) -> impl Iterator<Item = (&String, &serde_json::Value)> {
    job.fields.iter().filter(|(path, _)| is_within(path, PAST_JOB))
}

/// Returns whether [`with_past_jobs`] has added an object.
pub(crate) fn is_past_job(object: &Object) -> bool {
    object.id.builtin_kind() == "Job" && object.fields.keys().all(|path| is_within(path, PAST_JOB))
}

/// Returns the deletions that have not finished at the end of a run.
pub(crate) fn stuck_deletions(run: &Recording) -> Vec<Symptom> {
    let terminating = run.checkpoints.last().into_iter().flat_map(|it| &it.objects).filter(|it| it.is_terminating());
    let stuck = terminating.filter_map(|object| {
        let finalizers = text(object.fields.get(".metadata.finalizers")?).to_owned();
        Some(Symptom::Stuck { object: object.id.clone(), finalizers })
    });
    stuck.collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::edit::Edit;

    #[test]
    fn an_upgrade_follows_an_edit_that_gets_only_some_faults() {
        let sample = Action::new(Step::Apply("a".into()), Vec::new());
        let sequence = Sequence { first_extra: Some(2), ..Sequence::new(vec![sample.clone(), sample], 2) };
        let reference = Reference::new(sequence, Vec::new());
        for (fault, expected) in [(Fault::Upgrade {}, true), (Fault::Restart {}, true), (Fault::Downtime {}, false)] {
            assert_eq!(reference.includes(&Perturbation { step: 2, fault, early_step: false }), expected);
        }
    }

    #[test]
    fn only_an_upgrade_before_an_edit_is_repeated_in_a_shared_step() {
        let sample = Action::new(Step::Apply("a".into()), Vec::new());
        let edit: Edit = serde_json::from_str(r#"{"kind": "Db", "name": "a", "field": ["spec"]}"#).unwrap();
        for (edit, fault, step, expected) in [
            (Some(&edit), Fault::Upgrade {}, 2, true),
            (Some(&edit), Fault::Upgrade {}, 1, false),
            (Some(&edit), Fault::Restart {}, 2, false),
            (None, Fault::Upgrade {}, 2, false),
        ] {
            let actions =
                vec![sample.clone(), sample.clone(), Action { edits: Vec::from_iter(edit.cloned()), ..sample.clone() }];
            let reference = Reference::new(Sequence::new(actions, 3), Vec::new());
            assert_eq!(reference.includes(&Perturbation { step, fault, early_step: false }), expected);
        }
    }
}
