//! An object that every parent has withdrawn is gone, unless it is kept or held.

use super::declarations::is_ready;
use super::ledger::Entry;
use super::obstacles::{Obstacle, Record};
use super::{Facts, Invariant};
use crate::id::{APPLICATION, CLAIM, Id, KEEP, MANAGED_BY, annotation, condition, held, label, marks, uid};
use crate::scenario::Semantics;
use crate::state::{Commit, State};
use serde_json::Value;
use std::collections::BTreeSet;

const KINDS: [&str; 3] = ["ConfigMap", "Deployment", CLAIM];

#[derive(Default)]
pub struct Withdrawals {
    /// The UIDs of the claims that were orphans while they had a mark. Removing it afterwards deletes nothing.
    kept: BTreeSet<String>,
}

impl Invariant for Withdrawals {
    fn commit(&mut self, _: &Facts, Commit { id, after, .. }: &Commit) {
        let kept = after.as_deref().filter(|it| id.kind == CLAIM && annotation(it, KEEP) == "true" && is_orphan(it));
        self.kept.extend(kept.map(|claim| uid(claim).to_owned()));
    }

    fn recovered(&mut self, facts: &Facts) {
        let &Facts { state, ledger, report } = facts;
        for (id, entry) in ledger.entries().filter(|(id, _)| KINDS.contains(&id.kind.as_str())) {
            let is_withdrawn = entry.records.iter().all(|(parent, record)| has_withdrawn(state, parent, record));
            if !is_withdrawn || entry.may_remain || state.is_cordoned(id.place()) {
                continue;
            }
            report.count("checked withdrawn object");
            let is_kept = |object| is_orphan(object) && self.kept.contains(uid(object));
            let remains = state.living(id).is_some_and(|it| !is_kept(it) && !is_spared(facts, id, entry, it));
            if let Some(parent) = entry.records.keys().next().filter(|_| remains) {
                let cause = if state.get(parent).is_some() { "an edit" } else { "a deletion" };
                let signature = format!("left behind: {} after {cause} ({})", id.kind, parent.kind);
                report.violate(signature, format!("{id} still exists after {cause} of {parent}"));
            }
        }
    }
}

fn has_withdrawn(state: &State, parent: &Id, record: &Record) -> bool {
    let is_finished = state.get(parent).is_none_or(|it| is_ready(state, parent) && condition(it, "Ready") == "True");
    // After a rollback, the model does not know what a definition or a chart renders.
    is_finished && record.end.is_some() && record.item.defined_by.is_none()
}

fn is_orphan(object: &Value) -> bool {
    [MANAGED_BY, APPLICATION].iter().all(|key| label(object, key).is_empty())
}

fn is_spared(&Facts { state, ledger, .. }: &Facts, id: &Id, entry: &Entry, object: &Value) -> bool {
    // After a restore, only its mark tells a user's object from a parent's.
    let is_foreign = ledger.obstacle(id) == Some(Obstacle::Foreign) || !annotation(object, marks::UNMANAGED).is_empty();
    let mut holds = entry.records.keys().filter_map(|parent| state.get(parent)).flat_map(held);
    // Under the rules of 0.5, a parent orphans data that another one may declare, as any chart may.
    let is_contended = ledger.semantics == Semantics::V0_5 && ledger.has_had_chart && is_orphan(object);
    // A replication can still create a claim in a namespace that has just left its tenant.
    let has_left = state.is_or_was_in_tenant(&id.namespace) && state.tenant_of(&id.namespace).is_empty();
    is_foreign
        || holds.any(|hold| hold.uid == uid(object))
        || id.kind == CLAIM && (annotation(object, KEEP) == "true" || is_contended || has_left && is_orphan(object))
}
