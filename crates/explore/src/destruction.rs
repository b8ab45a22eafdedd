//! Finds the data that an undisturbed step or an upgrade destroys although the user has not asked for that.
//!
//! A comparison of runs cannot show such a loss: every run has it, and a new cluster has no earlier data.

use crate::reference::losses_in;
use crate::run::Recording;
use crate::scenario::{Action, Step};
use crate::state::{Baseline, Checkpoint, Id, Symptom, is_within};
use crate::workloads::{directories, users_of};

/// Describes the losses in the last of some steps, or at the operator's start. `baseline` shows which values are generated.
pub(crate) fn unrequested(actions: &[Action], run: &Recording, baseline: &Baseline) -> Vec<String> {
    let step = actions.len();
    let Some(losses) = losses_in(run, step) else { return Vec::new() };
    let states = Vec::from_iter([&run.setup].into_iter().chain(&run.checkpoints[..=step]));
    let [earlier @ .., before, after] = &states[..] else { return Vec::new() };
    // The first activity also has the writes of the setup.
    let is_changed_by_user = |id: &Id| step > 0 && run.activities[step].user_writes.iter().any(|write| write.id == *id);
    let mut symptoms = baseline.replaced(before, after, is_changed_by_user);
    // A volume still needs the password that an earlier step has deleted.
    for secret in after.created.iter().filter(|new| new.id.builtin_kind() == "Secret") {
        let has_secret = |state: &&&Checkpoint| state.objects.iter().any(|old| old.id == secret.id);
        let last = earlier.iter().chain([before]).rfind(has_secret).filter(|state| shares_claim(state, after));
        let replaced = last.into_iter().flat_map(|state| baseline.replaced(state, after, is_changed_by_user));
        symptoms.extend(replaced.filter(|symptom| symptom.object().is_some_and(|id| id.stands_for(&secret.id))));
    }
    let is_from_user = |id: &Id| {
        let mut writes = run.activities[..step].iter().flat_map(|activity| &activity.user_writes);
        run.setup.objects.iter().any(|object| object.id == *id) || writes.any(|write| write.id == *id)
    };
    // After an edit or a deletion, a new cluster shows which of the operator's own objects have to remain.
    let only_adds = actions.split_last().is_none_or(|(last, earlier)| {
        matches!(last.step, Step::Apply(_)) && !earlier.iter().any(|action| action.overlaps(last))
    });
    let destroyed = losses.destroyed().filter(|object| only_adds || is_from_user(&object.id));
    symptoms.extend(destroyed.map(|object| Symptom::Deleted { object: object.stable_id() }));
    for (secret, path) in losses.overwritten() {
        let is_shared = run.activities[..step].iter().flat_map(|it| &it.writes).any(|write| write.id == *secret);
        // An operator may issue its own certificate in the place of a provided one.
        let is_for_tls = before.objects.iter().any(|old| old.id == *secret && old.exact.is_for_tls(path) && step == 0);
        if is_from_user(secret) && !is_shared && !is_changed_by_user(secret) && !is_for_tls {
            symptoms.insert(Symptom::Regenerated { object: secret.clone(), field: path[1..].to_owned() });
        }
    }
    symptoms.iter().map(Symptom::to_string).chain(displaced(before, after)).collect()
}

fn shares_claim(earlier: &Checkpoint, later: &Checkpoint) -> bool {
    let mut claims = earlier.objects.iter().filter(|object| object.id.builtin_kind() == "PersistentVolumeClaim");
    claims.any(|claim| later.objects.iter().any(|other| other.uid == claim.uid))
}

/// Describes the data that the Pods no longer find after an upgrade. Unlike an edit, that cannot ask to unmount a claim.
pub(crate) fn of_upgrade(before: &Checkpoint, after: &Checkpoint) -> Vec<String> {
    let is_unmounted = |claim: &&Id| {
        let has_user = |state| !users_of(claim, state).is_empty();
        let has_mount = |state| !directories(claim, state).is_empty();
        (has_user(before) && !has_user(after)) || (has_mount(before) && !has_mount(after))
    };
    let unmounted = claims(before).filter(is_unmounted).map(|claim| format!("{claim} is no longer mounted"));
    unmounted.chain(displaced(before, after)).collect()
}

/// Describes the claims that have given way to an empty one, or of which the Pods see another directory.
fn displaced(before: &Checkpoint, after: &Checkpoint) -> Vec<String> {
    let abandoned = abandoned_claims(before, after).into_iter();
    let abandoned = abandoned.map(|(old, new)| format!("the empty {new} takes the place of {}", old.name));
    let is_shifted = |claim: &&Id| {
        let [old, new] = [before, after].map(|state| directories(claim, state));
        let is_chosen = old.symmetric_difference(&new).any(|it| is_named(it, before) || is_named(it, after));
        !old.is_subset(&new) && !new.is_subset(&old) && !is_chosen
    };
    abandoned
        .chain(claims(before).filter(is_shifted).map(|claim| format!("{claim} is mounted with another subPath")))
        .collect()
}

fn claims(state: &Checkpoint) -> impl Iterator<Item = &Id> {
    let claims = state.objects.iter().filter(|it| it.id.builtin_kind() == "PersistentVolumeClaim" && it.has_content());
    claims.map(|claim| &claim.id)
}

/// Returns whether the spec of a custom resource has a name, other than its own.
fn is_named(name: &str, state: &Checkpoint) -> bool {
    let resources = state.objects.iter().filter(|it| it.id.builtin_kind().is_empty() && it.id.name != name);
    !name.is_empty()
        && resources.flat_map(|it| &it.fields).any(|(path, value)| is_within(path, ".spec") && value == name)
}

/// Returns the claims that a step has deleted or unmounted, each with an empty one that it has created. A claim that a
/// custom resource names is the user's choice.
fn abandoned_claims<'a>(before: &'a Checkpoint, after: &'a Checkpoint) -> Vec<(&'a Id, &'a Id)> {
    let exists = |state: &Checkpoint, id: &Id| state.objects.iter().any(|object| object.id == *id);
    let new = after.created.iter().filter(|new| new.is_empty_claim()).map(|claim| &claim.id);
    let new = Vec::from_iter(new.filter(|id| exists(after, id) && !exists(before, id) && !is_named(&id.name, after)));
    let is_left = |id: &&Id| !exists(after, id) || !users_of(id, before).is_subset(&users_of(id, after));
    let left = claims(before).filter(is_left);
    left.filter_map(|old| Some((old, *new.iter().find(|new| new.namespace == old.namespace)?))).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::state::Rules;
    use serde_json::{Value, json};
    use std::sync::Arc;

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
