//! No data is deleted unless an explicit act of a user has named it.
//!
//! No Namespace or CRD takes other data with it, and the GitOps tool prunes only what it has applied.

use super::{Facts, Invariant};
use crate::id::{CLAIM, CRD, Id, annotation, is_terminating, items, marks, text, uid};
use crate::scenario::{Operation, Semantics};
use crate::state::{Commit, State};
use crate::user::{Accepted, GITOPS};
use serde_json::Value;
use std::collections::BTreeSet;

/// The custom kind whose instances must not be deleted together with their CRD.
const DATABASE: &str = "Database";

#[derive(Default)]
pub struct Data {
    /// The objects that the GitOps tool has applied.
    synced: BTreeSet<Id>,
    /// The UIDs of the claims and databases at the last calm moment. A controller can miss a later one.
    known: BTreeSet<String>,
    /// The UIDs of the namespaces that were created with a reference to a Tenant whose deletion had just begun.
    late_members: BTreeSet<String>,
}

impl Invariant for Data {
    fn operation(&mut self, facts: &Facts, operation: &Operation, accepted: &Accepted) {
        let Operation::Prune { .. } = operation else { return };
        facts.report.count("checked prune");
        // The commit of an apply that ran beside the prune has not been seen yet.
        let others = accepted.deleted.iter().filter(|(object, _)| !is_synced(object));
        for id in others.map(|(object, _)| Id::of(object)).filter(|id| !self.synced.contains(id)) {
            let detail = format!("the GitOps tool has pruned {id}, which inherited its tracking label");
            facts.report.violate(format!("pruned by another tool: {}", id.kind), detail);
        }
    }

    fn commit(&mut self, facts: &Facts, commit: &Commit) {
        let &Facts { state, ledger, report } = facts;
        let id = &commit.id;
        // The commit also shows an apply whose response was lost.
        if commit.after.as_deref().is_some_and(is_synced) {
            self.synced.insert(id.clone());
        }
        if let Some(namespace) = commit.after.as_deref().filter(|_| has_joined_late(state, commit)) {
            self.late_members.insert(uid(namespace).to_owned());
        }
        let Some(object) = commit.deleted().filter(|object| is_data(id, object)) else { return };
        report.count(match id.kind.as_str() {
            CLAIM => "checked claim deletion",
            "Namespace" => "checked namespace deletion",
            _ => "checked deletion of other data",
        });
        // A namespace can join a Tenant while a user deletes that.
        let is_condemned_tenant = |owner: &Value| owner["kind"] == "Tenant" && ledger.is_condemned(text(owner, "/uid"));
        let is_requested = ledger.is_condemned(uid(object))
            || id.kind == "Namespace" && items(object, "/metadata/ownerReferences").iter().any(is_condemned_tenant);
        if is_requested || ledger.is_doomed(state, id) || belongs_to_stateful_set(object) {
            return;
        }
        if self.late_members.contains(uid(object)) && contents(state).all(|(inner, _)| inner.namespace != id.name) {
            return;
        }
        let parents: Vec<&Id> = ledger.parents(id).collect();
        let family = ledger.family(id);
        if let Some(obstacle) = ledger.obstacle(id) {
            let names: Vec<String> = parents.iter().map(ToString::to_string).collect();
            let detail = format!("{id} was deleted; it was declared by [{}]", names.join(", "));
            report.violate(format!("data loss: {} {obstacle} ({family})", id.kind), detail);
            return;
        }
        // Under the rules of 0.4, the deletion of a parent takes unmanaged contents with it.
        let is_pruned = parents.iter().all(|parent| state.living(parent).is_some());
        let counts_unmanaged = is_pruned || ledger.semantics == Semantics::V0_5;
        let counts = |content: &&Id| counts_unmanaged || ledger.is_managed(content);
        if let Some(content) = self.contents_to_keep(facts, id, object).into_iter().find(counts) {
            let signature = format!("data loss: {} that contains other data ({family})", id.kind);
            report.violate(signature, format!("{id} was deleted, and takes {content} with it"));
        }
    }

    fn calm(&mut self, facts: &Facts) {
        self.known = contents(facts.state).map(|(_, object)| uid(object).to_owned()).collect();
    }
}

impl Data {
    /// Returns the data in a namespace or of a CRD that may not be deleted itself.
    fn contents_to_keep<'a>(&self, facts: &Facts<'a>, container: &Id, object: &Value) -> Vec<&'a Id> {
        let is_inside = |id: &Id| match container.kind.as_str() {
            "Namespace" => id.namespace == container.name,
            CRD => id.kind == text(object, "/spec/names/kind"),
            _ => false,
        };
        let inside = contents(facts.state).filter(|(id, content)| is_inside(id) && !is_terminating(content));
        let found = inside.filter(|(id, content)| {
            let is_released = facts.ledger.obstacle(id).is_none() || facts.ledger.is_condemned(uid(content));
            self.known.contains(uid(content)) && !is_released && !belongs_to_stateful_set(content)
        });
        found.map(|(id, _)| id).collect()
    }
}

fn has_joined_late(state: &State, commit: &Commit) -> bool {
    const OWNER: &str = "/metadata/ownerReferences/0";
    let owner = commit.after.as_deref().filter(|_| commit.id.kind == "Namespace").and_then(|it| it.pointer(OWNER));
    let is_gone = |owner: &Value| state.living(&Id::new("Tenant", text(owner, "/name"))).is_none();
    owner.is_some_and(|owner| owner["kind"] == "Tenant" && is_gone(owner) && commit.before.is_none())
}

fn is_synced(object: &Value) -> bool {
    items(object, "/metadata/managedFields").iter().any(|entry| entry["manager"] == GITOPS)
}

fn contents(state: &State) -> impl Iterator<Item = (&Id, &Value)> {
    state.of_kind(CLAIM).chain(state.of_kind(DATABASE))
}

fn is_data(id: &Id, object: &Value) -> bool {
    match id.kind.as_str() {
        CLAIM | CRD | "Namespace" => true,
        "StatefulSet" => object["spec"]["persistentVolumeClaimRetentionPolicy"]["whenDeleted"] == "Delete",
        // A generated password cannot be rendered again.
        "Secret" => !annotation(object, marks::ONCE).is_empty(),
        _ => false,
    }
}

/// Returns whether a claim is deleted with its StatefulSet, whose own deletion is checked instead.
fn belongs_to_stateful_set(claim: &Value) -> bool {
    items(claim, "/metadata/ownerReferences").iter().any(|owner| owner["kind"] == "StatefulSet")
        && annotation(claim, marks::WHEN_DELETED) != "Retain"
}
