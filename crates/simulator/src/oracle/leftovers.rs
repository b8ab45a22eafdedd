//! An object that has the labels of a parent is in an inventory, and none outlives its owners.
//!
//! Nothing would heal or delete any other, and its protection would never end.

use super::{Facts, Invariant};
use crate::id::{APPLICATION, Id, MANAGED_BY, PROTECTED_BY, items, label, text, uid};
use crate::state::State;
use crate::user::tracked;
use serde_json::Value;

/// The kinds of owners. The state lacks some others.
const OWNERS: [&str; 8] =
    ["Tenant", "GlobalTenantResource", "Application", "Deployment", "ReplicaSet", "StatefulSet", "DaemonSet", "Job"];

pub struct Leftovers;

impl Invariant for Leftovers {
    fn recovered(&mut self, &Facts { state, ledger, report }: &Facts) {
        for (id, object) in state.all().filter(|(id, _)| state.living(id).is_some()) {
            let owners = items(object, "/metadata/ownerReferences");
            if !owners.is_empty() && owners.iter().all(|owner| is_gone(state, id, owner)) {
                report.violate(format!("outlives its owner: {}", id.kind), format!("{id} has no owner left"));
            }
        }
        let in_trackers: Vec<Id> =
            state.of_kind("ResourceTracker").flat_map(|(_, it)| tracked(it)).map(|it| Id::in_reference(&it)).collect();
        // A backup has no inventory of a replication or a permit.
        for (id, _) in ledger.entries().filter(|_| !ledger.was_restored) {
            let Some(object) = state.living(id).filter(|_| !ledger.is_doomed(state, id)) else { continue };
            report.count("checked inventory");
            let is_listed = listings(state, id).next().is_some();
            for (key, is_recorded) in
                [(MANAGED_BY, is_listed), (PROTECTED_BY, is_listed), (APPLICATION, in_trackers.contains(id))]
            {
                if !label(object, key).is_empty() && !is_recorded {
                    let signature = format!("in no inventory: {} ({})", id.kind, ledger.family(id));
                    report.violate(signature, format!("{id} has the label {key}, but no parent lists it"));
                }
            }
        }
    }
}

/// Returns the replications and permits whose status has an object, each with its entry.
pub fn listings<'a>(state: &'a State, id: &'a Id) -> impl Iterator<Item = (&'a Id, &'a Value)> {
    let kinds = ["GlobalTenantResource", "TenantResource", "ResourcePermit"];
    kinds.into_iter().flat_map(|kind| state.of_kind(kind)).filter_map(|(parent, object)| {
        Some((parent, items(object, "/status/processedItems").iter().find(|entry| Id::in_reference(entry) == *id)?))
    })
}

fn is_gone(state: &State, dependent: &Id, owner: &Value) -> bool {
    let kind = text(owner, "/kind");
    let places = [dependent.sibling(kind, text(owner, "/name")), Id::new(kind, text(owner, "/name"))];
    OWNERS.contains(&kind) && places.iter().filter_map(|id| state.get(id)).all(|it| uid(it) != owner["uid"])
}
