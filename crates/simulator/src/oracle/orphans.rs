//! A claim that one replication or Application has applied with a policy that keeps it stays, whichever of its parents leaves last.

use super::declarations::{Condition, Declaration, is_ready};
use super::{Facts, Invariant};
use crate::id::{CLAIM, Id, uid};
use crate::state::Commit;
use std::collections::{BTreeMap, BTreeSet};

#[derive(Default)]
pub struct Orphans {
    /// The UIDs of the claims that each parent has applied with that policy, since it last got a spec.
    kept: BTreeMap<Id, BTreeSet<String>>,
}

impl Invariant for Orphans {
    fn commit(&mut self, &Facts { state, ledger, report }: &Facts, commit: &Commit) {
        let id = &commit.id;
        if commit.after.is_some() && self.kept.contains_key(id) && commit.changes("/spec") {
            self.kept.remove(id);
        }
        let Some(claim) = commit.deleted().filter(|_| id.kind == CLAIM) else { return };
        if ledger.is_condemned(uid(claim)) || ledger.is_doomed(state, id) {
            return;
        }
        if let Some((parent, _)) = self.kept.iter().find(|(_, claims)| claims.contains(uid(claim))) {
            let signature = format!("data loss: {CLAIM} that another parent orphans ({})", parent.kind);
            report.violate(signature, format!("{id} was deleted, although {parent} has applied it with Orphan"));
        }
    }

    fn calm(&mut self, &Facts { state, ledger, report }: &Facts) {
        let claims = ledger.declarations.iter().filter(|it| it.id.kind == CLAIM && it.item.policy.keeps);
        for Declaration { id, item, .. } in claims.filter(|it| it.item.parent.kind != "ResourcePermit") {
            let is_applied = item.policy.condition == Condition::None && is_ready(state, &item.parent);
            if let Some(claim) = state.living(id).filter(|_| is_applied) {
                report.count("checked orphan policy");
                self.kept.entry(item.parent.clone()).or_default().insert(uid(claim).to_owned());
            }
        }
    }
}
