//! No namespace or claim is deleted unless a user's edit names it.

use super::Invariant;
use crate::id::{Id, TENANT, is_terminating, items, label, text, uid};
use crate::outcome::Report;
use crate::scenario::Operation;
use crate::state::{Commit, State};
use crate::user::Accepted;
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};

const CLAIM: &str = "PersistentVolumeClaim";

/// Returns the object of a kind whose deletion begins with this commit.
fn deleted<'a>(commit: &'a Commit, kind: &str) -> Option<&'a Value> {
    let before = commit.before.as_deref().filter(|before| commit.id.kind == kind && !is_terminating(before))?;
    commit.after.as_deref().is_none_or(is_terminating).then_some(before)
}

/// A namespace is deleted only by a user, or with the Tenant that it belongs to.
#[derive(Default)]
pub struct Namespaces {
    /// The UIDs of the objects that users have deleted, and of the namespaces of such Tenants.
    condemned: BTreeSet<String>,
}

impl Namespaces {
    fn condemn_members(&mut self, state: &State) {
        for (_, namespace) in state.of_kind("Namespace") {
            let tenant = state.get(&Id::new("Tenant", label(namespace, TENANT)));
            if tenant.is_some_and(|tenant| self.condemned.contains(uid(tenant))) {
                self.condemned.insert(uid(namespace).to_owned());
            }
        }
    }
}

impl Invariant for Namespaces {
    fn operation(&mut self, state: &State, operation: &Operation, accepted: &Accepted) {
        if matches!(operation, Operation::Delete(_)) {
            self.condemned.insert(uid(&accepted.seen).to_owned());
            self.condemn_members(state);
        }
    }

    fn commit(&mut self, state: &State, commit: &Commit, report: &Report) {
        if commit.id.kind == "Namespace" {
            self.condemn_members(state);
        }
        if let Some(namespace) = deleted(commit, "Namespace") {
            report.count("checked namespace deletion");
            if !self.condemned.contains(uid(namespace)) {
                report.violate("data loss: Namespace", format!("no user deleted {} or its Tenant", commit.id));
            }
        }
    }
}

/// A claim is deleted only by a user, with its namespace, or after every parent has withdrawn it. It is never deleted if all its
/// declarations had `deletion: Orphan`.
#[derive(Default)]
pub struct Claims {
    declared: BTreeSet<String>,
    /// The names that no parent declared at some time since the last recovery.
    withdrawn: BTreeSet<String>,
    /// For each name, whether a declaration has ever allowed its deletion.
    removable: BTreeMap<String, bool>,
    /// The UIDs of the objects that users have deleted.
    condemned: BTreeSet<String>,
}

impl Invariant for Claims {
    fn operation(&mut self, _: &State, operation: &Operation, accepted: &Accepted) {
        if matches!(operation, Operation::Delete(_)) {
            self.condemned.insert(uid(&accepted.seen).to_owned());
        }
    }

    fn commit(&mut self, state: &State, commit: &Commit, report: &Report) {
        if PARENTS.contains(&commit.id.kind.as_str()) {
            let mut declared = BTreeSet::new();
            for (name, is_removable) in declarations(state) {
                *self.removable.entry(name.to_owned()).or_default() |= is_removable;
                declared.insert(name.to_owned());
            }
            self.withdrawn.extend(self.declared.difference(&declared).cloned());
            self.declared = declared;
        }
        let (Some(claim), id) = (deleted(commit, CLAIM), &commit.id) else { return };
        report.count("checked claim deletion");
        if self.condemned.contains(uid(claim))
            || state.get(&Id::new("Namespace", &id.namespace)).is_none_or(is_terminating)
        {
            return;
        }
        match self.removable.get(&id.name) {
            None => report.violate("data loss: unmanaged claim", format!("{id} was deleted")),
            Some(false) => {
                report.violate("data loss: orphaned claim", format!("{id} was deleted despite `deletion: Orphan`"))
            }
            Some(true) if !self.withdrawn.contains(&id.name) => {
                report
                    .violate("data loss: declared claim", format!("{id} was deleted, although it was always declared"));
            }
            Some(true) => {}
        }
    }

    fn recovered(&mut self, _: &State) {
        self.withdrawn.retain(|name| !self.declared.contains(name));
    }
}

const PARENTS: [&str; 3] = ["Application", "TenantResource", "GlobalTenantResource"];

/// Returns the name of each declared claim, and whether its policy allows a deletion. The generator gives a name to one set
/// of namespaces only.
fn declarations(state: &State) -> Vec<(&str, bool)> {
    let mut found = Vec::new();
    for (_, parent) in PARENTS.iter().flat_map(|kind| state.of_kind(kind)).filter(|(_, parent)| !is_terminating(parent))
    {
        let blocks = items(parent, "/spec/resources").iter();
        let blocks = blocks.map(|block| (items(block, "/rawItems"), block["policy"]["deletion"] != "Orphan"));
        let components = items(parent, "/spec/components").iter().map(|it| (items(it, "/properties/objects"), true));
        for (objects, is_removable) in blocks.chain(components) {
            let claims = objects.iter().filter(|object| object["kind"] == CLAIM);
            found.extend(claims.map(|claim| (text(claim, "/metadata/name"), is_removable)));
        }
    }
    found
}
