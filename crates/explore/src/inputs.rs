//! The manifests that are in effect after some steps, and whether a step has an effect.

use crate::scenario::{Action, Manifest, Sequence, Step};
use crate::state::{Checkpoint, differing, is_within};
use std::collections::BTreeMap;

/// Returns the steps that give a new cluster the same manifests, and apply each object once. Commands are left out.
pub(crate) fn fresh(actions: &[Action]) -> Vec<Action> {
    let mut fresh: Vec<Action> = Vec::new();
    for action in actions {
        let mut action = action.clone();
        if matches!(action.step, Step::Apply(_)) {
            // A repeated manifest, such as a Namespace, stays with the earlier objects that may need it.
            let kept = fresh.iter().filter(|earlier| !earlier.manifests.iter().all(|it| action.declares(&it.id)));
            let kept: Vec<_> = kept.flat_map(|earlier| &earlier.manifests).collect();
            action.manifests.retain(|manifest| kept.iter().all(|it| it.object != manifest.object));
        }
        // A new version takes the place of the old one, which keeps the order of dependencies.
        let place = fresh.iter().rposition(|earlier| earlier.overlaps(&action)).map_or(fresh.len(), |index| index + 1);
        let deletes_namespace = |name: &str| {
            matches!(action.step, Step::Delete(_))
                && action.manifests.iter().any(|it| it.id.builtin_kind() == "Namespace" && it.id.name == name)
        };
        for earlier in &mut fresh {
            earlier
                .manifests
                .retain(|manifest| !action.declares(&manifest.id) && !deletes_namespace(&manifest.id.namespace));
        }
        if matches!(action.step, Step::Apply(_)) {
            fresh.insert(place, action);
        }
        fresh.retain(|it| !it.manifests.is_empty());
    }
    fresh
}

/// Returns the steps up to a sample, and the later ones that add objects and replace none. The operator may need those
/// before it acts on the sample.
pub(crate) fn around(actions: &[Action], sample: usize) -> Vec<Action> {
    let mut steps = actions[..=sample].to_vec();
    for action in actions[sample + 1..].iter().take_while(|it| !matches!(it.step, Step::Delete(_))) {
        let applied = || steps.iter().flat_map(|step| &step.manifests);
        let mut new = action.manifests.iter().filter(|it| applied().all(|old| old.object != it.object)).peekable();
        if new.peek().is_some() && new.all(|it| !applied().any(|old| old.declares(&it.id))) {
            steps.push(action.clone());
        }
    }
    steps
}

/// Returns a text that is equal for steps that apply and delete the same manifests in the same order.
pub(crate) fn key(actions: &[Action]) -> String {
    let mut key = String::new();
    for action in actions.iter().filter(|action| !action.manifests.is_empty()) {
        key.push(if matches!(action.step, Step::Delete(_)) { '-' } else { '+' });
        key.extend(action.is_foreground.then_some('!'));
        action.manifests.iter().for_each(|manifest| object::json::write(&mut key, &manifest.object));
    }
    key
}

/// Returns the manifests and the commands of some steps.
pub(crate) fn text(actions: &[Action]) -> String {
    format!("{} {}", key(actions), Sequence::describe(actions))
}

/// Returns the numbers of the steps that delete an object which no later step applies again.
pub(crate) fn removals(actions: &[Action]) -> Vec<usize> {
    let fresh = fresh(actions);
    let is_gone = |manifest: &Manifest| !fresh.iter().any(|action| action.declares(&manifest.id));
    let removes = |action: &Action| matches!(action.step, Step::Delete(_)) && action.manifests.iter().any(is_gone);
    (1..).zip(actions).filter(|(_, action)| removes(action)).map(|(step, _)| step).collect()
}

/// Returns whether the last step deletes an object that another step has applied beside a remaining custom resource.
pub(crate) fn deletes_shared_object(actions: &[Action]) -> bool {
    let Some((last @ Action { step: Step::Delete(_), .. }, earlier)) = actions.split_last() else { return false };
    let fresh = fresh(actions);
    let remains = |it: &Manifest| it.id.builtin_kind().is_empty() && fresh.iter().any(|action| action.declares(&it.id));
    earlier.iter().any(|action| action.overlaps(last) && action.manifests.iter().any(remains))
}

/// Returns whether some steps replace or delete an object.
pub(crate) fn has_history(actions: &[Action]) -> bool {
    key(actions) != key(&fresh(actions))
}

/// Returns whether the generated edit of a step has an effect. The edit of a first version shows it in the next one.
pub(crate) fn is_effective_edit(actions: &[Action], step: usize, states: &[Checkpoint]) -> bool {
    let edited = &actions[step - 1];
    let is_version =
        |step: &usize| matches!(actions[step - 1].step, Step::Apply(_)) && actions[step - 1].overlaps(edited);
    let is_first = !(1..step).any(|earlier| is_version(&earlier));
    let shown = (step + 1..=actions.len()).find(is_version).filter(|_| is_first).unwrap_or(step);
    has_effect(&actions[shown - 1], &states[shown - 1], &states[shown])
}

/// Returns whether a step has changed anything but its own manifests. A generated edit changes only a custom resource.
pub(crate) fn has_effect(action: &Action, before: &Checkpoint, after: &Checkpoint) -> bool {
    let [before, after] = [before, after].map(|state| {
        state.objects.iter().map(|object| ((&object.id, &object.uid), &object.fields)).collect::<BTreeMap<_, _>>()
    });
    differing(&before, &after).any(|((id, _), old, new)| match old.zip(new) {
        Some((old, new)) if action.declares(id) && (action.edits.is_empty() || id.builtin_kind().is_empty()) => {
            differing(old, new).any(|(path, ..)| is_within(path, ".status"))
        }
        _ => true,
    })
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;

    /// Parses steps such as `a1+b1 -a1`: a letter is an object, a digit its version, and `-` a deletion.
    pub(crate) fn steps(text: &str) -> Vec<Action> {
        let manifest = |word: &str| {
            let (name, version) = word.split_at(1);
            Manifest::of(&format!(
                "{{apiVersion: a.io/v1, kind: Db, metadata: {{name: {name}}}, spec: {{size: {version}}}}}"
            ))
        };
        let action = |word: &str| {
            let step = if word.starts_with('-') { Step::Delete(word.into()) } else { Step::Apply(word.into()) };
            Action::new(step, word.trim_start_matches('-').split('+').map(manifest).collect())
        };
        text.split_whitespace().map(action).collect()
    }

    #[test]
    fn a_deletion_can_take_a_part_of_another_step() {
        for (text, expected) in [
            ("a1+s1 b1+s1 -b1+s1", true),
            ("a1+s1 b1+s1 -b1+s1 -a1+s1", false),
            ("a1 b1+s1 -b1+s1", false),
            ("a1+s1 b1+s1", false),
        ] {
            assert_eq!(deletes_shared_object(&steps(text)), expected, "{text}");
        }
    }

    #[test]
    fn a_new_cluster_gets_only_the_last_version_of_each_object() {
        for (given, expected) in [
            ("a1 b1", "a1 b1"),
            ("a1 a2 a1", "a1"),
            ("a1 b1 a2", "a2 b1"),
            ("a1+b1 b2", "a1 b2"),
            ("s1+a1 s1+b1 s1+a2", "s1+a2 b1"),
            ("s1+a1 s1+b1", "s1+a1 b1"),
            ("a1 -a1", ""),
            ("a1 -a1 a1", "a1"),
            ("a1+b1 -a2", "b1"),
        ] {
            assert_eq!(key(&fresh(&steps(given))), key(&steps(expected)), "{given}");
            assert_eq!(has_history(&steps(given)), given != expected, "{given}");
        }
    }

    #[test]
    fn a_sample_is_edited_among_the_objects_that_follow_it() {
        for (given, expected) in
            [("a1 b1", "a1 b1"), ("a1 a2 b1 b2 a1", "a1 b1"), ("s1+a1 s1+b1", "s1+a1 s1+b1"), ("a1 -a1 b1", "a1")]
        {
            assert_eq!(key(&around(&steps(given), 0)), key(&steps(expected)), "{given}");
        }
    }

    #[test]
    fn deleting_a_namespace_removes_its_manifests() {
        let namespace = Manifest::of("{apiVersion: v1, kind: Namespace, metadata: {name: shop}}");
        let inner = Manifest::of("{apiVersion: a.io/v1, kind: Db, metadata: {name: a, namespace: shop}}");
        let apply = Action::new(Step::Apply("a".into()), vec![namespace.clone(), inner]);
        assert!(fresh(&[apply, Action::new(Step::Delete("b".into()), vec![namespace])]).is_empty());
    }
}
