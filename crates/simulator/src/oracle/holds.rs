//! A parent holds only objects that it no longer declares, and a user's decision ends a hold.

use super::declarations::is_ready;
use super::{Facts, Invariant};
use crate::id::{Id, held, is_terminating, uid};
use crate::scenario::{Decision, Operation};
use crate::user::Accepted;
use std::collections::BTreeMap;

const PARENTS: [&str; 3] = ["Application", "TenantResource", "GlobalTenantResource"];
/// The reasons that an approval does not end while other objects remain.
const DEPENDENT: [&str; 2] = ["InUse", "NeededByData"];

#[derive(Default)]
pub struct Holds {
    /// For each parent, the UIDs that a user has decided about in a calm cluster, if no operation has followed.
    decided: BTreeMap<Id, Vec<String>>,
}

impl Invariant for Holds {
    fn operation(&mut self, &Facts { ledger, .. }: &Facts, operation: &Operation, accepted: &Accepted) {
        match operation {
            Operation::Decide(parent, decision) if ledger.is_calm => {
                let count = if *decision == Decision::DeleteOne { 1 } else { usize::MAX };
                let uids = held(&accepted.seen).take(count).map(|hold| hold.uid.to_owned());
                self.decided.insert(parent.clone(), uids.collect());
            }
            // Any edit can let a parent declare an object again, and then hold it again.
            _ => self.decided.clear(),
        }
    }

    fn calm(&mut self, facts: &Facts) {
        if !facts.report.has_faults() {
            self.check_decisions(facts);
        }
    }

    fn recovered(&mut self, facts: &Facts) {
        let &Facts { state, ledger, report } = facts;
        self.check_decisions(facts);
        let parents = PARENTS.into_iter().flat_map(|kind| state.of_kind(kind));
        for (parent, object) in parents.filter(|(id, _)| is_ready(state, id)) {
            for hold in held(object) {
                report.count("checked hold");
                let Some((id, _)) = state.all().find(|(_, it)| uid(it) == hold.uid) else { continue };
                if ledger.declarations_of(parent).any(|it| it.id == *id && it.item.defined_by.is_none()) {
                    let signature = format!("held although declared: {} ({})", id.kind, parent.kind);
                    report.violate(signature, format!("{parent} declares {id}, and holds it as {}", hold.reason));
                }
            }
        }
    }
}

impl Holds {
    fn check_decisions(&self, &Facts { state, report, .. }: &Facts) {
        let is_cordoned = state.of_kind("Tenant").any(|(_, tenant)| tenant["spec"]["cordoned"] == true);
        for (parent, uids) in self.decided.iter().filter(|(id, _)| is_ready(state, id) && !is_cordoned) {
            report.count("checked decision");
            let remaining = state.get(parent).into_iter().flat_map(held).filter(|it| !DEPENDENT.contains(&it.reason));
            // The status lists an object until its deletion has finished.
            let is_living = |held: &str| state.all().any(|(_, it)| uid(it) == held && !is_terminating(it));
            for hold in remaining.filter(|hold| uids.iter().any(|uid| uid == hold.uid) && is_living(hold.uid)) {
                let detail = format!("{parent} still holds {} as {}", hold.uid, hold.reason);
                report.violate(format!("decision without effect: {}", parent.kind), detail);
            }
        }
    }
}
