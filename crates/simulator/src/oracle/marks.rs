//! No parent deletes a claim that has the annotation `keep`.

use super::{Facts, Invariant};
use crate::id::{CLAIM, KEEP, annotation, uid};
use crate::state::Commit;

/// A deletion names the version that it has read, so even a mark that has just been set counts.
pub struct Marks;

impl Invariant for Marks {
    fn commit(&mut self, &Facts { state, ledger, report }: &Facts, commit: &Commit) {
        let id = &commit.id;
        let is_marked = |claim: &&serde_json::Value| id.kind == CLAIM && annotation(claim, KEEP) == "true";
        if commit.after.as_deref().filter(is_marked).is_some() {
            report.count("checked marked claim");
        }
        let Some(claim) = commit.deleted().filter(is_marked) else { return };
        if !ledger.is_condemned(uid(claim)) && !ledger.is_doomed(state, id) {
            let signature = format!("data loss: {CLAIM} that is marked ({})", ledger.family(id));
            report.violate(signature, format!("{id} was deleted, although it has the annotation {KEEP}"));
        }
    }
}
