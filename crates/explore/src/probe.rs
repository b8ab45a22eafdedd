//! Selects the steps that end each perturbed run, and to which the operator has to react.
//!
//! A right state does not show that the operator still works: it may be deadlocked, or fail in every reconciliation.

use crate::edit::Edit;
use crate::evidence;
use crate::inputs;
use crate::recording::Recording;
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

/// Returns the objects to which the operator has to react after a fault in the new steps of a sequence.
///
/// These are the custom resources that it handles. An operator without any reacts to built-in objects instead.
pub(crate) fn subjects<'a>(sequence: &Sequence, run: &'a Recording) -> BTreeSet<&'a Id> {
    let mut all = evidence::handled(&sequence.actions, run);
    if all.is_empty() {
        let reactions = run.activities.iter().filter(|activity| !activity.writes.is_empty());
        all.extend(reactions.flat_map(|activity| &activity.user_writes).map(|write| &write.id));
    }
    let new_writes = run.activities.iter().skip(sequence.first_new).flat_map(|activity| &activity.user_writes);
    let changed = &all & &new_writes.map(|write| &write.id).collect();
    if changed.is_empty() { all } else { changed }
}

/// Returns the lists of steps that can follow some `actions` and change each kind of the `subjects`, the best first.
///
/// A change of an existing object shows more than a new object does, so recreating the objects comes last.
pub(crate) fn candidates(actions: &[Action], subjects: &BTreeSet<&Id>, edits: &[EffectiveEdit]) -> Vec<Vec<Action>> {
    let files = last_versions(actions);
    let versions = Vec::from_iter(files.iter().map(|file| match subjects.iter().any(|id| file.action.declares(id)) {
        true if !file.is_deleted => other_versions(file.action, actions, edits),
        _ => Vec::new(),
    }));
    let count = versions.iter().map(Vec::len).max().unwrap_or_default();
    let candidates = (0..=count).map(|attempt| {
        let select = |own: &'_ Vec<Action>| own.get(attempt).or(own.last()).filter(|_| attempt < count).cloned();
        steps(&files, versions.iter().map(select).collect(), subjects)
    });
    candidates.filter(|steps| !steps.is_empty()).collect()
}

/// Returns the kinds of the `subjects` to which the operator has not reacted from the step `first` of a run on.
pub(crate) fn ignored_kinds<'a>(subjects: &BTreeSet<&'a Id>, run: &Recording, first: usize) -> BTreeSet<&'a str> {
    let mut ignored = BTreeSet::from_iter(subjects.iter().map(|id| id.kind.as_str()));
    let steps = Vec::from_iter(run.activities.iter().zip(&run.checkpoints).skip(first));
    for (index, (activity, _)) in steps.iter().enumerate() {
        for change in activity.user_writes.iter().filter(|write| !write.is_deletion()) {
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

/// Returns the versions of a file that differ from the present one: the previous one, and generated ones.
fn other_versions(present: &Action, actions: &[Action], edits: &[EffectiveEdit]) -> Vec<Action> {
    let key = |action: &Action| inputs::key(slice::from_ref(action));
    let applied = || actions.iter().filter(|it| matches!(it.step, Step::Apply(_)) && it.is_version_of(present));
    let mut versions = Vec::from_iter(applied().rfind(|earlier| key(earlier) != key(present)).cloned());
    if let Some(sample) = applied().next() {
        let selected = covering(edits.iter().filter(|edit| edit.sample == sample.step).collect());
        for count in [selected.len(), 1] {
            let edited = selected.iter().take(count).try_fold(sample.clone(), |action, it| action.edited(&it.edit));
            versions.extend(edited.ok().filter(|edited| !edited.edits.is_empty()));
        }
    }
    let mut known = BTreeSet::from([key(present)]);
    versions.retain(|version| known.insert(key(version)));
    versions
}

/// Selects edits of separate fields after which the operator writes as many objects as possible. It may fail only in
/// a late part of its reconciliation.
fn covering(mut remaining: Vec<&EffectiveEdit>) -> Vec<&EffectiveEdit> {
    remaining.retain(|candidate| !candidate.edit.pauses());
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

/// Returns the steps that apply the new `versions` of some files, and that restore the deleted files. They then
/// recreate an object of each kind that has not changed.
fn steps(files: &[File<'_>], versions: Vec<Option<Action>>, subjects: &BTreeSet<&Id>) -> Vec<Action> {
    let mut unchanged = BTreeSet::from_iter(subjects.iter().map(|id| &id.kind));
    let mut steps = Vec::new();
    for (file, version) in files.iter().zip(versions) {
        let Some(step) = version.or_else(|| file.is_deleted.then(|| file.action.clone())) else { continue };
        for manifest in &step.manifests {
            if file.is_deleted || file.action.manifests.iter().all(|old| old.object != manifest.object) {
                unchanged.remove(&manifest.id.kind);
            }
        }
        steps.push(step);
    }
    let has_kind = |file: &File<'_>, kind| subjects.iter().any(|id| id.kind == kind && file.action.declares(id));
    let last_files = unchanged.into_iter().filter_map(|kind| files.iter().rposition(|it| has_kind(it, kind.clone())));
    // A deletion may wait for the resources that came later, so those go first.
    let later = &files[last_files.min().unwrap_or(files.len())..];
    let is_needed = |id: &Id| id.builtin_kind().is_empty() || subjects.iter().any(|subject| subject.kind == id.kind);
    let recreated = later.iter().map(|file| file.action).filter(|it| it.manifests.iter().any(|it| is_needed(&it.id)));
    steps.extend(recreated.clone().rev().filter_map(Action::deletion));
    steps.extend(recreated.cloned());
    steps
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
        let edit = Edit { kind: "Db".into(), name: "a".into(), field, value: Some(true.into()) };
        let id = |name: char| Id::of(&json!({"kind": "ConfigMap", "metadata": {"name": name}}));
        EffectiveEdit { sample: Step::Apply("Db1".into()), edit, written: written.chars().map(id).collect() }
    }

    fn probes(steps: &str, kinds: &str, edits: &[EffectiveEdit]) -> Vec<String> {
        let actions = actions(steps);
        let ids = actions.iter().map(|action| &action.manifests[0].id);
        let subjects = ids.filter(|id| kinds.contains(&id.kind)).collect();
        candidates(&actions, &subjects, edits).iter().map(|steps| Sequence::describe(steps)).collect()
    }

    #[test]
    fn each_kind_is_changed_or_else_recreated() {
        for (steps, kinds, expected) in [
            ("Db1", "Db", &["delete:Db1 Db1"][..]),
            ("Db1 Db2", "Db", &["Db1", "delete:Db2 Db2"]),
            ("Db1 Db1", "Db", &["delete:Db1 Db1"]),
            ("Db1 -Db1", "Db", &["Db1"]),
            ("Secret1 Db1 -Db1 -Secret1", "Db", &["Secret1 Db1"]),
            ("Db1 Secret1 User1", "Db", &["delete:User1 delete:Db1 Db1 User1"]),
            ("Db1 Db2 User1", "Db User", &["Db1 delete:User1 User1", "delete:User1 delete:Db2 Db2 User1"]),
            ("Secret1", "Secret", &["delete:Secret1 Secret1"]),
            ("Db1", "", &[]),
        ] {
            assert_eq!(probes(steps, kinds, &[]), expected, "{steps}");
        }
    }

    #[test]
    fn the_fewest_edits_reach_every_object() {
        let edits = [edit("a", "x"), edit("b", "xy"), edit("b.c", "w"), edit("d", "z"), edit("paused", "xyz")];
        assert_eq!(
            probes("Db1", "Db", &edits),
            ["Db1 (with spec.b=true, with spec.d=true)", "Db1 (with spec.b=true)", "delete:Db1 Db1"]
        );
    }
}
