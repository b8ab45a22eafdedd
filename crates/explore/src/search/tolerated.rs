//! Reports the results of a step that may be intended: as a doubt if work may be missing, and otherwise as a hint.

use super::history::History;
use crate::recording::Recording;
use crate::scenario::{Action, Sequence, Step};
use crate::state::{Checkpoint, Id, Object, Symptom, is_within};
use crate::workloads::kept_templates;
use crate::{Limit, Oracle, differences, inputs, leaks, reference};
use std::collections::BTreeSet;

impl History<'_> {
    /// Reports the last of some steps, whose differences from a new cluster are all `tolerated`.
    pub fn note_tolerated(&self, actions: &[Action], run: &Recording, tolerated: &[Symptom]) {
        let states = &run.checkpoints[..=actions.len()];
        let ([.., before, after], Some((action, earlier))) = (states, actions.split_last()) else { return };
        let steps = Sequence::describe(actions);
        self.doubt_checksums(before, after, &steps);
        self.doubt_omissions(actions, run, tolerated);
        let mut hints = Vec::from_iter(needless_rollouts(after));
        let mut objects = BTreeSet::new();
        // A deleted Job is compared too, but it is not left behind.
        let exists = |(id, _): (&Id, usize)| after.objects.iter().any(|object| id.stands_for(&object.id));
        let shown = tolerated.iter().filter(|symptom| symptom.surplus().is_none_or(exists));
        let shown = shown.filter(|symptom| objects.insert(symptom.object()) && self.is_new(symptom));
        hints.extend(shown.map(|symptom| format!("after `{steps}`, unlike in a new cluster: {symptom}")));
        if matches!(action.step, Step::Apply(_)) {
            let new = replacements(run, actions.len()).into_iter().filter(|(symptom, _)| self.is_new(symptom));
            hints.extend(new.map(|(symptom, remark)| format!("after `{steps}`, {symptom}{remark}")));
            if earlier.iter().all(|earlier| earlier.edits.is_empty()) && !inputs::has_effect(action, before, after) {
                hints.push(format!("the operator changes nothing after `{action}`"));
            }
        }
        self.search.outcome.lock().hints.extend(hints);
    }

    /// Records a doubt for each random checksum that stays although an input of its Pods changes. Such a checksum
    /// differs in every cluster, so only its own history can show its state.
    fn doubt_checksums(&self, before: &Checkpoint, after: &Checkpoint, steps: &str) {
        let kept = kept_templates(before, after);
        if kept.is_empty() {
            return;
        }
        let checksums = reference::guide(&self.given.runs.read(), None).baseline.checksums();
        for (workload, input) in kept {
            if let Some((_, field)) = checksums.iter().find(|(name, _)| name.stands_for(workload)) {
                let message = format!(
                    "{input} changes after `{steps}`, but the random {field} of {workload} does not, so its Pods may \
                    keep the previous data; --ignore that field if it is no checksum of them"
                );
                self.search.doubt(Some(Limit::MissingWork), message);
            }
        }
    }

    fn doubt_omissions(&self, actions: &[Action], run: &Recording, tolerated: &[Symptom]) {
        if !self.search.checks.oracles.contains(&Oracle::History) {
            return;
        }
        let (states, written) = (&run.checkpoints[..=actions.len()], run.written());
        let may_be_omitted = |difference: &Symptom| {
            differences::may_be_omitted(difference, tolerated, states)
                || differences::is_in_shared_spec(difference, actions, &written)
                || difference.surplus().is_some_and(|(object, _)| leaks::may_be_leaked(object, actions, states))
        };
        let steps = Sequence::describe(actions);
        for symptom in tolerated.iter().filter(|it| may_be_omitted(it) && self.is_new(it)) {
            let message =
                format!("the operator may have omitted work after `{steps}`: unlike in a new cluster, {symptom}");
            self.search.doubt(Some(Limit::Unverified), message);
        }
    }

    /// Returns whether a difference is reported for the first time.
    fn is_new(&self, symptom: &Symptom) -> bool {
        self.hinted.lock().insert(symptom.clone())
    }
}

/// Describes the workloads whose templates have changed only in values that are not compared.
fn needless_rollouts(state: &Checkpoint) -> impl Iterator<Item = String> {
    let is_updated =
        |workload: &Id| state.updated.iter().any(|(id, path)| id == workload && is_within(path, Object::TEMPLATE));
    let renewed = state.renewed.iter().filter(move |(id, path)| path == Object::TEMPLATE && !is_updated(id));
    renewed
        .map(|(workload, _)| format!("{workload} replaces its Pods only for a new time, UUID or order in its template"))
}

/// Returns the claims that a step has deleted, the objects that it has recreated and the certificates that it has
/// renewed, each with the end of its hint.
fn replacements(run: &Recording, step: usize) -> Vec<(Symptom, &'static str)> {
    let Some(losses) = reference::losses_in(run, step) else { return Vec::new() };
    let [before, after] = [&run.checkpoints[step - 1], &run.checkpoints[step]];
    let claims = losses.destroyed_claims().map(|claim| Symptom::Deleted { object: claim.stable_id() });
    let mut found = Vec::from_iter(claims.map(|deletion| (deletion, " with its data")));
    for object in after.deleted.iter().filter(|old| !old.has_content() && old.id.builtin_kind() != "Job") {
        if after.created.iter().any(|new| new.id == object.id) && before.objects.iter().any(|it| it.uid == object.uid) {
            found.push((Symptom::Deleted { object: object.id.clone() }, " and created again"));
        }
    }
    for (secret, path) in losses.overwritten() {
        for old in before.objects.iter().filter(|old| old.id == *secret && old.exact.is_certificate(path)) {
            let change = Symptom::Regenerated { object: old.stable_id(), field: path[1..].to_owned() };
            found.push((change, ", which is a certificate"));
        }
    }
    found
}
