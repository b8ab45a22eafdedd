//! No parent deletes a claim that has the annotation `keep`, or the namespace or StatefulSet that would take it along.

use super::{Facts, Invariant};
use crate::id::{CLAIM, KEEP, annotation, items, uid};
use crate::state::Commit;
use serde_json::Value;
use std::collections::BTreeSet;

#[derive(Default)]
pub struct Marks {
    /// The UIDs of the claims that have been marked since the last calm moment or longer.
    known: BTreeSet<String>,
}

impl Invariant for Marks {
    fn commit(&mut self, &Facts { state, ledger, report }: &Facts, commit: &Commit) {
        let id = &commit.id;
        if id.kind != CLAIM {
            return;
        }
        match commit.after.as_deref() {
            Some(claim) if is_marked(claim) => report.count("checked marked claim"),
            Some(claim) => _ = self.known.remove(uid(claim)),
            None => {}
        }
        let Some(claim) = commit.deleted().filter(|claim| is_marked(claim)) else { return };
        let is_requested =
            [claim].into_iter().chain(state.namespace(&id.namespace)).any(|it| ledger.is_condemned(uid(it)));
        // The deletion of the claim itself names the version that was read, so even a mark that has just been set counts.
        let is_direct = !ledger.is_doomed(state, id) && items(claim, "/metadata/ownerReferences").is_empty();
        if !is_requested && (is_direct || self.known.contains(uid(claim))) {
            let signature = format!("data loss: {CLAIM} that is marked ({})", ledger.family(id));
            report.violate(signature, format!("{id} was deleted, although it has the annotation {KEEP}"));
        }
    }

    fn calm(&mut self, &Facts { state, ledger, .. }: &Facts) {
        let marked = state.of_kind(CLAIM).filter(|(id, claim)| is_marked(claim) && !ledger.is_doomed(state, id));
        self.known = marked.map(|(_, claim)| uid(claim).to_owned()).collect();
    }
}

fn is_marked(claim: &Value) -> bool {
    annotation(claim, KEEP) == "true"
}
