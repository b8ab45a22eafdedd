//! An object that every parent has withdrawn is gone, unless it is kept or held.

use super::declarations::is_ready;
use super::ledger::Entry;
use super::obstacles::{Obstacle, Record};
use super::{Facts, Invariant};
use crate::id::{APPLICATION, CLAIM, Id, KEEP, MANAGED_BY, annotation, condition, held, label, marks, uid};
use crate::scenario::Semantics;
use crate::state::State;
use serde_json::Value;

const KINDS: [&str; 3] = ["ConfigMap", "Deployment", CLAIM];

pub struct Withdrawals;

impl Invariant for Withdrawals {
    fn recovered(&mut self, facts: &Facts) {
        let &Facts { state, ledger, report } = facts;
        for (id, entry) in ledger.entries().filter(|(id, _)| KINDS.contains(&id.kind.as_str())) {
            let is_withdrawn = entry.records.iter().all(|(parent, record)| has_withdrawn(state, parent, record));
            if !is_withdrawn || entry.may_remain || state.is_cordoned(id.place()) {
                continue;
            }
            report.count("checked withdrawn object");
            let remains = state.living(id).is_some_and(|object| !is_spared(facts, id, entry, object));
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

fn is_spared(&Facts { state, ledger, .. }: &Facts, id: &Id, entry: &Entry, object: &Value) -> bool {
    // After a restore, only its mark tells a user's object from a parent's.
    let is_foreign = ledger.obstacle(id) == Some(Obstacle::Foreign) || !annotation(object, marks::UNMANAGED).is_empty();
    let mut holds = entry.records.keys().filter_map(|parent| state.get(parent)).flat_map(held);
    // Under the rules of 0.5, a parent orphans data that another one may declare, as any chart may.
    let is_orphan = [MANAGED_BY, APPLICATION].iter().all(|key| label(object, key).is_empty());
    let is_contended = ledger.semantics == Semantics::V0_5 && ledger.has_had_chart && is_orphan;
    is_foreign
        || holds.any(|hold| hold.uid == uid(object))
        || id.kind == CLAIM && (annotation(object, KEEP) == "true" || is_contended)
}
