//! The reasons why a parent must not delete an object that it has declared.

use super::declarations::Item;
use crate::id::{CONFIRM, Id, annotation, items};
use crate::scenario::Semantics;
use crate::state::State;
use std::collections::BTreeSet;
use std::fmt;
use std::rc::Rc;

/// One parent's declaration of one object.
pub struct Record {
    /// The latest declaration.
    pub item: Rc<Item>,
    /// The tenants for which the parent may last have applied the object.
    pub tenants: BTreeSet<String>,
    /// Whether every policy that the parent may last have recorded keeps the object.
    pub keeps: bool,
    /// Whether the parent has certainly applied the present object.
    pub is_applied: bool,
    /// The event that has ended the declaration, unless it still holds.
    pub end: Option<End>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum End {
    /// An edit of the parent or of a definition, the parent's deletion, or the end of a permit.
    Edit,
    Rollback,
    /// A change of a namespace or a Tenant.
    Label,
    /// A change of a Policy.
    Policy,
}

/// The facts about a parent apart from its object.
#[derive(Clone, Copy)]
pub struct Standing {
    /// It is an Application that a user has deleted with `--cascade=orphan`.
    pub is_orphaned: bool,
    /// It is an Application whose last change was a rollback, which also restores definitions.
    pub is_rolled_back: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Obstacle {
    Foreign,
    Declared,
    Moved,
    Kept,
    Cordoned,
    Unconfirmed,
    Definition,
    Rollback,
    Label,
    Policy,
}

impl fmt::Display for Obstacle {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Obstacle::Foreign => "that no parent created",
            Obstacle::Declared => "that is still declared",
            Obstacle::Moved => "that has left its tenant",
            Obstacle::Kept => "that was to be orphaned",
            Obstacle::Cordoned => "in a cordoned tenant",
            Obstacle::Unconfirmed => "that needs a confirmation",
            Obstacle::Definition => "that a definition dropped",
            Obstacle::Rollback => "that a rollback dropped",
            Obstacle::Label => "that a label deselected",
            Obstacle::Policy => "that a Policy moved",
        })
    }
}

/// Returns the first obstacle to the deletion of data by the parent of `record`.
pub fn obstacle(state: &State, semantics: Semantics, id: &Id, record: &Record, standing: Standing) -> Option<Obstacle> {
    let item = &record.item;
    let Some(end) = record.end else { return Some(Obstacle::Declared) };
    let parent = state.living(&item.parent);
    if !is_in_reach(state, id, record) {
        return Some(Obstacle::Moved);
    }
    if record.keeps || standing.is_orphaned {
        return Some(Obstacle::Kept);
    }
    if state.is_cordoned(id.place()) {
        return Some(Obstacle::Cordoned);
    }
    // The deletion of a parent is never held.
    let parent = parent?;
    if annotation(parent, CONFIRM) == "true" {
        return Some(Obstacle::Unconfirmed);
    }
    let has_component = |name: &String| items(parent, "/spec/components").iter().any(|it| it["name"] == name.as_str());
    if item.defined_by.as_ref().is_some_and(has_component) && !standing.is_rolled_back {
        return Some(Obstacle::Definition);
    }
    match (semantics, end) {
        (Semantics::V0_5, End::Rollback) => Some(Obstacle::Rollback),
        (Semantics::V0_5, End::Label) => Some(Obstacle::Label),
        (_, End::Policy) => Some(Obstacle::Policy),
        _ => None,
    }
}

/// Returns whether an object is still in the tenant in which its parent has declared it.
pub fn is_in_reach(state: &State, id: &Id, record: &Record) -> bool {
    let parent = &record.item.parent;
    let here = state.tenant_of(id.place());
    let home = state.tenant_of(&parent.namespace);
    match parent.kind.as_str() {
        "GlobalTenantResource" => {
            // Only the scopes Tenant and None can name a namespace outside tenants.
            let is_outside =
                |tenant: &String| here.is_empty() && record.item.policy.names_namespace && exists(state, tenant);
            record.tenants.contains("") || record.tenants.contains(here) || record.tenants.iter().any(is_outside)
        }
        "TenantResource" => {
            let has_home = state.living(&Id::new("Namespace", &parent.namespace)).is_some();
            record.tenants.contains(here) && (home == here || !has_home)
        }
        // An Application in a namespace that has left its tenant acts as nobody.
        "Application" if state.is_or_was_in_tenant(&parent.namespace) => here.is_empty() || home == here,
        _ => here.is_empty() || home.is_empty() || home == here,
    }
}

fn exists(state: &State, tenant: &str) -> bool {
    state.living(&Id::new("Tenant", tenant)).is_some()
}
