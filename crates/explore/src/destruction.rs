//! Finds the data that an undisturbed step or an upgrade destroys although the user has not asked for that.
//!
//! A comparison of runs cannot show such a loss: every run has it, and a new cluster has no earlier data.

use crate::reference::losses_in;
use crate::run::Recording;
use crate::scenario::{Action, Step};
use crate::state::{Baseline, Checkpoint, Id, Losses, Object, Symptom, is_within};
use crate::workloads::{directories, users_of};
use std::collections::BTreeSet;
use std::sync::Arc;

/// The last of some undisturbed steps, or the operator's start if there are none.
struct LastStep<'a> {
    actions: &'a [Action],
    run: &'a Recording,
    /// The states that precede `before`, from that of the setup on.
    earlier: &'a [&'a Checkpoint],
    before: &'a Checkpoint,
    after: &'a Checkpoint,
}

/// Describes the losses in the last of some steps, or at the operator's start. `baseline` shows which values are generated.
pub(crate) fn unrequested(actions: &[Action], run: &Recording, baseline: &Baseline) -> Vec<String> {
    let states = Vec::from_iter([&run.setup].into_iter().chain(run.checkpoints.iter().take(actions.len() + 1)));
    let [earlier @ .., before, after] = &states[..] else { return Vec::new() };
    let step = LastStep { actions, run, earlier, before, after };
    let symptoms = &step.replaced_values(baseline) | &step.lost_inputs();
    let is_chosen = |directory: &str| [before, after].iter().any(|state| is_named(directory, &["path", "dir"], state));
    let claims = [step.abandoned_claims(), shifted_claims(before, after, is_chosen)].concat();
    symptoms.iter().map(Symptom::to_string).chain(claims).collect()
}

/// Describes the data that the Pods no longer find after an upgrade. Unlike an edit, that cannot ask to unmount a claim.
pub(crate) fn of_upgrade(before: &Checkpoint, after: &Checkpoint) -> Vec<String> {
    let is_unmounted = |claim: &&Id| {
        let has_user = |state| !users_of(claim, state).is_empty();
        let has_mount = |state| !directories(claim, state).is_empty();
        (has_user(before) && !has_user(after)) || (has_mount(before) && !has_mount(after))
    };
    let unmounted = claims(before).filter(is_unmounted).map(|claim| format!("{claim} is no longer mounted"));
    unmounted.chain(abandoned_claims(before, after)).chain(shifted_claims(before, after, |_| false)).collect()
}

impl LastStep<'_> {
    /// Returns the verbs of the user's writes of an object in this step. The first activity has those of the setup instead.
    fn user_verbs(&self, id: &Id) -> Vec<&str> {
        let activity = self.run.activities.get(self.actions.len()).filter(|_| !self.actions.is_empty());
        activity.iter().flat_map(|it| &it.user_writes).filter(|write| write.id == *id).map(|write| write.verb).collect()
    }

    /// Finds the generated values that have given way to others.
    fn replaced_values(&self, baseline: &Baseline) -> BTreeSet<Symptom> {
        let since = |state: &Checkpoint| baseline.replaced(state, self.after, |id| !self.user_verbs(id).is_empty());
        let mut symptoms = since(self.before);
        // A volume still needs the password that an earlier step has removed.
        let is_back = |symptom: &Symptom| {
            let Symptom::Regenerated { object, field } = symptom else { return false };
            let path = format!(".{field}");
            let has_key = |state: &Checkpoint| {
                state.objects.iter().any(|it| object.stands_for(&it.id) && it.fields.contains_key(&path))
            };
            has_key(self.after) && !has_key(self.before)
        };
        let with_volume = self.earlier.iter().filter(|state| shares_claim(state, self.after));
        symptoms.extend(with_volume.flat_map(|state| since(state)).filter(is_back));
        // Pods may already have read the first value of a Secret that this step has created.
        let first_workload = self.after.created.iter().filter(|new| new.id.is_workload()).map(|new| new.revision).min();
        let is_rewritten = |first: &&Arc<Object>| {
            let last = self.after.objects.iter().find(|object| object.uid == first.uid);
            first.id.builtin_kind() == "Secret"
                && last.zip(first_workload).is_some_and(|(it, start)| it.revision > start)
        };
        let objects = self.after.created.iter().filter(is_rewritten).cloned().collect();
        symptoms.extend(since(&Checkpoint { objects, ..Checkpoint::default() }));
        symptoms
    }

    /// Finds the user's data that the operator has deleted or overwritten, and any data that a new manifest has destroyed.
    fn lost_inputs(&self) -> BTreeSet<Symptom> {
        let (step, run) = (self.actions.len(), self.run);
        let Some(losses) = losses_in(run, step) else { return BTreeSet::new() };
        let is_from_user = |id: &Id| {
            let mut writes = run.activities[..step].iter().flat_map(|activity| &activity.user_writes);
            run.setup.objects.iter().any(|object| object.id == *id) || writes.any(|write| write.id == *id)
        };
        // After an edit or a deletion, a new cluster shows which of the operator's own objects have to remain.
        let only_adds = self.actions.split_last().is_none_or(|(last, earlier)| {
            matches!(last.step, Step::Apply(_)) && !earlier.iter().any(|action| action.overlaps(last))
        });
        let mut destroyed = Vec::from_iter(losses.destroyed().filter(|object| only_adds || is_from_user(&object.id)));
        let mut overwritten = losses.overwritten();
        overwritten.retain(|(secret, path)| {
            let is_shared = run.activities[..step].iter().flat_map(|it| &it.writes).any(|write| write.id == **secret);
            // When it starts, an operator may issue its own certificate in the place of a provided one.
            let is_for_tls = self.before.objects.iter().any(|old| old.id == **secret && old.exact.is_for_tls(path));
            is_from_user(secret) && !is_shared && self.user_verbs(secret).is_empty() && !(is_for_tls && step == 0)
        });
        // No checkpoint has the objects that the user creates together with the resource.
        let is_provided = |new: &&Arc<Object>| {
            self.user_verbs(&new.id).len() == 1
                && run.activities[step].user_writes.iter().any(|write| write.revision == new.revision)
        };
        let objects = self.after.created.iter().filter(is_provided).cloned().collect();
        let provided = Checkpoint { objects, ..Checkpoint::default() };
        let early_losses = Losses::new(&provided, self.after, |_| false);
        destroyed.extend(early_losses.destroyed());
        overwritten.extend(early_losses.overwritten());
        let deletions = destroyed.into_iter().map(|object| Symptom::Deleted { object: object.stable_id() });
        let regenerated =
            |(secret, path): (&Id, &str)| Symptom::Regenerated { object: secret.clone(), field: path[1..].to_owned() };
        deletions.chain(overwritten.into_iter().map(regenerated)).collect()
    }

    /// Describes the claims that have given way to an empty one. A workload may have stopped using its claim in an earlier
    /// edit, as when it is renamed without any replicas.
    fn abandoned_claims(&self) -> Vec<String> {
        let has_deletion = self.actions.iter().any(|action| matches!(action.step, Step::Delete(_)));
        let is_intact = |state: &&&Checkpoint| !has_deletion && claims(state).all(|claim| has(self.after, claim));
        let states = self.earlier.iter().filter(is_intact).chain([&self.before]);
        states.flat_map(|state| abandoned_claims(state, self.after)).collect()
    }
}

/// Describes the claims that were deleted or unmounted, each with an empty one that the last step has created. A claim that
/// a custom resource names is the user's choice.
fn abandoned_claims(before: &Checkpoint, after: &Checkpoint) -> Vec<String> {
    let is_chosen = |id: &Id| is_named(&id.name, &["claim", "pvc", "name"], after);
    let new = after.created.iter().filter(|new| new.is_empty_claim()).map(|claim| &claim.id);
    let new = Vec::from_iter(new.filter(|id| has(after, id) && !has(before, id) && !is_chosen(id)));
    let is_left = |id: &&Id| !has(after, id) || !users_of(id, before).is_subset(&users_of(id, after));
    let describe = |old: &Id| {
        let new = new.iter().find(|new| new.namespace == old.namespace)?;
        Some(format!("the empty {new} takes the place of {}", old.name))
    };
    claims(before).filter(is_left).filter_map(describe).collect()
}

/// Describes the claims of which a container sees another directory, unless the user has chosen one of the two.
fn shifted_claims(before: &Checkpoint, after: &Checkpoint, is_chosen: impl Fn(&str) -> bool) -> Vec<String> {
    let is_shifted = |old: &BTreeSet<&str>, new: &BTreeSet<&str>| {
        !old.is_subset(new) && !new.is_subset(old) && !old.symmetric_difference(new).any(|it| is_chosen(it))
    };
    let has_shifted = |claim: &&Id| {
        let [old, new] = [before, after].map(|state| directories(claim, state));
        // A container may have got another name.
        let [all_old, all_new] = [&old, &new].map(|it| it.values().flatten().copied().collect());
        is_shifted(&all_old, &all_new)
            || old.iter().any(|(key, old)| new.get(key).is_some_and(|new| is_shifted(old, new)))
    };
    claims(before).filter(has_shifted).map(|claim| format!("{claim} is mounted with another subPath")).collect()
}

fn shares_claim(earlier: &Checkpoint, later: &Checkpoint) -> bool {
    let mut claims = earlier.objects.iter().filter(|object| object.id.builtin_kind() == "PersistentVolumeClaim");
    claims.any(|claim| later.objects.iter().any(|other| other.uid == claim.uid))
}

fn claims(state: &Checkpoint) -> impl Iterator<Item = &Id> {
    let claims = state.objects.iter().filter(|it| it.id.builtin_kind() == "PersistentVolumeClaim" && it.has_content());
    claims.map(|claim| &claim.id)
}

fn has(state: &Checkpoint, id: &Id) -> bool {
    state.objects.iter().any(|object| object.id == *id)
}

/// Returns whether the spec of a custom resource has a name, in a field whose key contains one of some words.
fn is_named(name: &str, words: &[&str], state: &Checkpoint) -> bool {
    let resources = state.objects.iter().filter(|object| object.id.builtin_kind().is_empty());
    let mut fields =
        resources.flat_map(|it| &it.fields).filter(|(path, value)| is_within(path, ".spec") && *value == name);
    !name.is_empty() && fields.any(|(path, _)| words.iter().any(|word| path.to_lowercase().contains(word)))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::state::Rules;
    use serde_json::{Value, json};

    #[test]
    fn an_upgrade_must_keep_the_directory_of_a_claim_mounted() {
        let state = |volume: Value, mounts: Value| {
            let pod = json!({"volumes": [volume], "containers": [{"name": "a", "volumeMounts": mounts}]});
            let objects = [
                json!({"kind": "Deployment", "metadata": {}, "spec": {"template": {"spec": pod}}}),
                json!({"kind": "PersistentVolumeClaim", "metadata": {"name": "data"}}),
            ];
            Checkpoint {
                objects: objects.map(|it| Rules::default().reduce(it).unwrap().into()).into(),
                ..Checkpoint::default()
            }
        };
        let claim = json!({"name": "v", "persistentVolumeClaim": {"claimName": "data"}});
        let before = state(claim.clone(), json!([{"name": "v", "mountPath": "/a"}]));
        let with_init = |mut state: Checkpoint| {
            let path = ".spec.template.spec.initContainers.chown.volumeMounts.v.name";
            Arc::make_mut(&mut state.objects[0]).fields.insert(path.to_owned(), "v".into());
            state
        };
        let moved = state(claim.clone(), json!([{"name": "v", "mountPath": "/a", "subPath": "b"}]));
        assert_eq!(of_upgrade(&with_init(before.clone()), &with_init(moved)).len(), 1);
        for (volume, mounts, expected) in [
            (&claim, json!([{"name": "v", "mountPath": "/b"}]), 0),
            (&claim, json!([{"name": "v", "mountPath": "/a"}, {"name": "v", "mountPath": "/b", "subPath": "b"}]), 0),
            (&claim, json!([{"name": "v", "mountPath": "/a", "subPath": "b"}]), 1),
            (&claim, json!([]), 1),
            (&json!({"name": "v", "emptyDir": {}}), json!([{"name": "v", "mountPath": "/a"}]), 1),
        ] {
            assert_eq!(
                of_upgrade(&before, &state(volume.clone(), mounts.clone())).len(),
                expected,
                "{volume} {mounts}"
            );
        }
    }

    #[test]
    fn a_workload_may_move_only_to_a_claim_that_has_data_or_that_the_user_names() {
        let reduce = |object| Arc::new(Rules::default().reduce(object).unwrap());
        let claim =
            |name, spec| reduce(json!({"kind": "PersistentVolumeClaim", "metadata": {"name": name}, "spec": spec}));
        let workload = |claims: &[&str]| {
            let volume = |name| json!({"name": name, "persistentVolumeClaim": {"claimName": name}});
            let pod = json!({"volumes": Value::from_iter(claims.iter().map(volume))});
            reduce(json!({"kind": "Deployment", "metadata": {}, "spec": {"template": {"spec": pod}}}))
        };
        let before = Checkpoint { objects: vec![workload(&["old"]), claim("old", json!({}))], ..Checkpoint::default() };
        for (mounted, spec, named, expected) in [
            (&["new"][..], json!({}), "", 1),
            (&["new", "old"], json!({}), "", 0),
            (&["new"], json!({"dataSource": {"name": "old"}}), "", 0),
            (&["new"], json!({}), "new", 0),
        ] {
            let resource = reduce(json!({"apiVersion": "a.io/v1", "metadata": {}, "spec": {"claim": named}}));
            let new = claim("new", spec);
            let objects = vec![workload(mounted), claim("old", json!({})), new.clone(), resource];
            let after = Checkpoint { objects, created: vec![new], ..Checkpoint::default() };
            assert_eq!(abandoned_claims(&before, &after).len(), expected, "{mounted:?} {named}");
        }
        let objects = vec![workload(&["new"]), claim("new", json!({}))];
        let after = Checkpoint { created: objects[1..].to_vec(), objects, ..Checkpoint::default() };
        assert_eq!(abandoned_claims(&before, &after).len(), 1);
    }
}
