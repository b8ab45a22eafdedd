//! Repeats a deletion in the foreground, as Argo CD makes it.
//!
//! The garbage collector then removes the children while the operator still sees their owner. So only the final state is
//! compared with that of the background, and not the commits on the way.

use super::history::History;
use crate::scenario::Sequence;
use crate::state::{Checkpoint, Object};
use crate::{Error, Limit, reference};

impl History<'_> {
    /// Returns whether the foreground deletion at the end of a sequence has the result of the `background`.
    pub fn check_foreground_deletion(&self, sequence: &Sequence, background: &Checkpoint) -> Result<bool, Error> {
        let (search, run) = (self.search, self.run(&sequence.actions)?);
        if !search.checks.invariants.is_empty() {
            search.warn("the invariants are not checked during a deletion in the foreground".to_owned());
        }
        if let Some(child) = &run.recreated_child {
            search.warn(format!(
                "the operator keeps recreating {child} during a deletion in the foreground, which can delay that \
                deletion without limit; create no children for a resource with a deletionTimestamp"
            ));
        }
        if let Some(symptom) = run.symptoms.first().or(reference::stuck_deletions(&run).first()) {
            if symptom.is_rejected_step() {
                search.doubt(Some(Limit::Rejected), format!("`{sequence}` was not explored: {symptom}"));
            } else {
                self.confirm(&sequence.actions[..run.last_step], &run, symptom)?;
            }
            return Ok(false);
        }
        let Some(state) = run.checkpoints.last() else { return Ok(false) };
        let (lost, leaked) = (surplus(background, state), surplus(state, background));
        for object in &lost {
            let message = format!("`{sequence}` deletes {}, which a deletion in the background keeps", object.id);
            match object.bears_data {
                true => search.doubt(Some(Limit::Destructive), format!("{message}; give it no owner reference")),
                false => search.warn(message),
            }
        }
        for object in &leaked {
            let message = format!("`{sequence}` leaves {} behind, unlike a deletion in the background", object.id);
            search.doubt(Some(Limit::Unverified), message);
        }
        Ok(lost.is_empty() && leaked.is_empty())
    }
}

/// Returns the objects that another state lacks. Names can be random, so it must also have fewer of their kind.
fn surplus<'a>(state: &'a Checkpoint, other: &Checkpoint) -> Vec<&'a Object> {
    let count = |state: &Checkpoint, kind: &str| state.objects.iter().filter(|it| it.id.kind == kind).count();
    let is_extra = |it: &&Object| !other.has(&it.id) && count(state, &it.id.kind) > count(other, &it.id.kind);
    state.objects.iter().map(AsRef::as_ref).filter(is_extra).collect()
}
