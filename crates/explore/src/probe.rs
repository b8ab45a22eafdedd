//! Selects the steps that end each perturbed run, and to which the operator has to react.
//!
//! A right state does not show that the operator still works: it may be deadlocked, or fail in every reconciliation.

use crate::edit::Edit;
use crate::evidence;
use crate::inputs;
use crate::recording::Recording;
use crate::rig::{Activity, Write};
use crate::scenario::{Action, Sequence, Step};
use crate::state::Id;
use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::slice;

/// The number of edits that one probe combines. Each further one makes a rejection more likely.
const MAX_EDITS: usize = 6;

/// A generated edit that the operator has applied correctly.
pub(crate) struct EffectiveEdit {
    /// The step whose file it changes.
    pub sample: Step,
    pub edit: Edit,
    /// The objects that the operator has written after it.
    pub written: BTreeSet<Id>,
}

/// The objects that the new steps of a sequence have written, and to which the operator reacts.
pub(crate) struct Subjects<'a> {
    pub all: BTreeSet<&'a Id>,
    /// Those for which a pass needs a reaction. A built-in object that was only created beside custom resources is not
    /// among them, because the operator may just have waited for it.
    pub required: BTreeSet<&'a Id>,
}

impl<'a> Subjects<'a> {
    pub fn of(sequence: &Sequence, run: &'a Recording) -> Subjects<'a> {
        let written = |activity: &'a Activity| activity.user_writes.iter().map(|write| &write.id);
        let handled = evidence::handled(&sequence.actions, run);
        // The reaction to a step with a custom resource shows nothing about its other objects.
        let reactions =
            run.activities.iter().filter(|it| !it.writes.is_empty() && !written(it).any(|id| handled.contains(id)));
        let others = BTreeSet::from_iter(reactions.flat_map(written));
        let new = BTreeSet::from_iter(run.activities.iter().skip(sequence.first_new).flat_map(written));
        let candidates = [&handled & &new, handled.clone(), &others & &new, others.clone()];
        let mut required = candidates.into_iter().find(|ids| !ids.is_empty()).unwrap_or_default();
        let updated = run.checkpoints.iter().skip(sequence.first_new).flat_map(|state| &state.updated);
        required.extend(updated.map(|(id, _)| id).filter(|id| others.contains(id) && new.contains(id)));
        Subjects { all: &required | &(&others & &new), required }
    }
}

/// Returns the lists of steps that can follow some `actions`, the best first. They restore the deleted files, and change
/// those that have one of the `subjects`.
pub(crate) fn changes(actions: &[Action], subjects: &BTreeSet<&Id>, edits: &[EffectiveEdit]) -> Vec<Vec<Action>> {
    let options = Vec::from_iter(last_versions(actions).into_iter().map(|file| match file {
        File { action, is_deleted: true } => vec![vec![action.clone()]],
        File { action, .. } if subjects.iter().any(|id| action.declares(id)) => other_versions(action, actions, edits),
        _ => Vec::new(),
    }));
    let count = options.iter().map(Vec::len).max().unwrap_or_default();
    let steps = |attempt: usize| options.iter().filter_map(move |own| own.get(attempt).or(own.last()));
    (0..count).map(|attempt| steps(attempt).flatten().cloned().collect()).collect()
}

/// Returns the steps that delete and recreate the `subjects`, which takes every part of the operator. A deletion may
/// wait for the resources that came later, so those go first.
pub(crate) fn recreation(actions: &[Action], subjects: &BTreeSet<&Id>) -> Vec<Action> {
    let has_subject = |file: &&Action| subjects.iter().any(|id| file.declares(id));
    let has_resource = |file: &&Action| file.manifests.iter().any(|manifest| manifest.id.builtin_kind().is_empty());
    let later = last_versions(actions).into_iter().map(|file| file.action).skip_while(|file| !has_subject(file));
    let files = Vec::from_iter(later.filter(|file| has_subject(file) || has_resource(file)).cloned());
    let deletions = Vec::from_iter(files.iter().rev().filter_map(Action::deletion));
    [deletions, files].concat()
}

/// Returns the kinds of the `subjects` to which the operator has not reacted from the step `first` of a run on.
pub(crate) fn ignored_kinds<'a>(subjects: &BTreeSet<&'a Id>, run: &Recording, first: usize) -> BTreeSet<&'a str> {
    let mut ignored = BTreeSet::from_iter(subjects.iter().map(|id| id.kind.as_str()));
    let steps = Vec::from_iter(run.activities.iter().zip(&run.checkpoints).skip(first));
    for (index, (activity, _)) in steps.iter().enumerate() {
        let changes = activity.user_writes.iter().filter(|write| !write.is_deletion());
        let is_custom = |write: &Write| write.id.builtin_kind().is_empty();
        for change in changes.clone().filter(|write| is_custom(write) || !changes.clone().any(is_custom)) {
            // The operator may first need the object of a later step.
            let reacts_later = steps[index..]
                .iter()
                .any(|(later, state)| later.writes.iter().any(|write| state.belongs_to(&write.id, &change.id.name)));
            if !activity.writes.is_empty() || reacts_later {
                ignored.remove(change.id.kind.as_str());
            }
        }
    }
    ignored
}

/// The last version of some manifests that the steps apply.
struct File<'a> {
    action: &'a Action,
    /// Whether a later step deletes one of its objects.
    is_deleted: bool,
}

fn last_versions(actions: &[Action]) -> Vec<File<'_>> {
    let is_applied = |action: &Action| matches!(action.step, Step::Apply(_));
    let files = actions.iter().enumerate().filter(|(_, action)| is_applied(action)).filter_map(|(index, action)| {
        let (applied, deleted): (Vec<_>, Vec<_>) = actions[index + 1..].iter().partition(|later| is_applied(later));
        let is_replaced = action.manifests.iter().all(|it| applied.iter().any(|later| later.declares(&it.id)));
        (!is_replaced).then(|| File { action, is_deleted: deleted.iter().any(|later| later.overlaps(action)) })
    });
    files.collect()
}

/// Returns the series of versions that can follow the present one of a file, the best first: the previous version, and
/// then one with generated edits. Each may reach other objects.
fn other_versions(present: &Action, actions: &[Action], edits: &[EffectiveEdit]) -> Vec<Vec<Action>> {
    let key = |action: &Action| inputs::key(slice::from_ref(action));
    let applied = || actions.iter().filter(|it| matches!(it.step, Step::Apply(_)) && it.is_version_of(present));
    let previous = applied().rfind(|earlier| key(earlier) != key(present)).cloned();
    let sample = applied().next().unwrap_or(present);
    let selected = covering(edits.iter().filter(|edit| edit.sample == sample.step).collect());
    let [all, best] = [selected.len(), 1].map(|count| {
        let edited = selected.iter().take(count).try_fold(sample.clone(), |action, it| action.edited(&it.edit)).ok()?;
        let is_new = [Some(present), previous.as_ref()].into_iter().flatten().all(|other| key(other) != key(&edited));
        (is_new && !edited.edits.is_empty()).then_some(edited)
    });
    let both = previous.iter().chain(&all).cloned().collect();
    let mut series = vec![both, Vec::from_iter(all), Vec::from_iter(best), Vec::from_iter(previous)];
    let mut known = BTreeSet::new();
    series.retain(|versions| !versions.is_empty() && known.insert(inputs::key(versions)));
    series
}

/// Selects edits of separate fields after which the operator writes as many objects as possible. It may fail only in
/// a late part of its reconciliation.
fn covering(mut remaining: Vec<&EffectiveEdit>) -> Vec<&EffectiveEdit> {
    remaining.retain(|candidate| !candidate.edit.prevents_deletion());
    let mut selected = Vec::new();
    let mut covered = BTreeSet::new();
    while selected.len() < MAX_EDITS {
        let gain = |candidate: &EffectiveEdit| candidate.written.difference(&covered).count();
        let Some(best) = remaining.iter().copied().filter(|it| gain(it) > 0).min_by_key(|it| Reverse(gain(it))) else {
            break;
        };
        covered.extend(best.written.iter().cloned());
        remaining.retain(|other| !other.edit.overlaps(&best.edit));
        selected.push(best);
    }
    selected
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::scenario::Manifest;
    use serde_json::json;

    /// Parses steps such as `db1 -db1`. The letters are the kind and the name, and the digit is the version.
    fn actions(words: &str) -> Vec<Action> {
        let action = |word: &str| {
            let file = word.trim_start_matches('-');
            let (name, size) = file.split_at(file.len() - 1);
            let api = if name == "Secret" { "v1" } else { "a.io/v1" };
            let text = format!("{{apiVersion: {api}, kind: {name}, metadata: {{name: a}}, spec: {{size: {size}}}}}");
            let step = if word.starts_with('-') { Step::Delete(file.into()) } else { Step::Apply(file.into()) };
            Action::new(step, vec![Manifest::of(&text)])
        };
        words.split(' ').map(action).collect()
    }

    /// Returns an edit of `Db1`, after which the operator writes the ConfigMaps with some one-letter names.
    fn edit(field: &str, written: &str) -> EffectiveEdit {
        let field = format!("spec.{field}").split('.').map(str::to_owned).collect();
        let edit = Edit { kind: "Db".into(), name: "a".into(), place: None, field, value: Some(true.into()) };
        let id = |name: char| Id::of(&json!({"kind": "ConfigMap", "metadata": {"name": name}}));
        EffectiveEdit { sample: Step::Apply("Db1".into()), edit, written: written.chars().map(id).collect() }
    }

    fn subjects<'a>(actions: &'a [Action], kinds: &str) -> BTreeSet<&'a Id> {
        actions.iter().map(|action| &action.manifests[0].id).filter(|id| kinds.contains(&id.kind)).collect()
    }

    fn described_changes(steps: &str, edits: &[EffectiveEdit]) -> Vec<String> {
        let actions = actions(steps);
        changes(&actions, &subjects(&actions, "Db"), edits).iter().map(|steps| Sequence::describe(steps)).collect()
    }

    #[test]
    fn a_file_returns_to_its_previous_version_or_is_restored() {
        for (steps, expected) in [
            ("Db1", &[][..]),
            ("Db1 Db2", &["Db1"]),
            ("Db1 Db1", &[]),
            ("Db1 -Db1", &["Db1"]),
            ("Secret1 Db1 -Db1 -Secret1", &["Secret1 Db1"]),
            ("Db1 Db2 Secret1 Secret2", &["Db1"]),
        ] {
            assert_eq!(described_changes(steps, &[]), expected, "{steps}");
        }
    }

    #[test]
    fn the_fewest_edits_reach_every_object() {
        let edits = [edit("a", "x"), edit("b", "xy"), edit("b.c", "w"), edit("d", "z"), edit("paused", "xyz")];
        let [all, best] = ["Db1 (with spec.b=true, with spec.d=true)", "Db1 (with spec.b=true)"];
        assert_eq!(described_changes("Db1", &edits), [all, best]);
        assert_eq!(described_changes("Db1 Db2", &edits), [&format!("Db1 {all}"), all, best, "Db1"]);
    }

    #[test]
    fn the_later_resources_are_recreated_too() {
        for (steps, kinds, expected) in [
            ("Db1 Db2", "Db", "delete:Db2 Db2"),
            ("Db1 Secret1 User1", "Db", "delete:User1 delete:Db1 Db1 User1"),
            ("Db1 User1", "Db User", "delete:User1 delete:Db1 Db1 User1"),
            ("Db1 User1", "User", "delete:User1 User1"),
            ("Secret1", "Secret", "delete:Secret1 Secret1"),
            ("Db1", "", ""),
        ] {
            let actions = actions(steps);
            assert_eq!(Sequence::describe(&recreation(&actions, &subjects(&actions, kinds))), expected, "{steps}");
        }
    }
}
