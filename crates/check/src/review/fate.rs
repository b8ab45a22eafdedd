//! Decides whether a change deletes an object.

use crate::inventory::pairing::{Pairing, Revision};
use crate::inventory::{Deployer, Extent, Removal, Site, Tool};
use object::Value;
use std::collections::HashMap;

/// What the previous deployer of an object does with it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Fate {
    Kept,
    /// It stays in the cluster, but the deployer no longer applies it.
    Orphaned,
    Deleted,
    /// The current objects of the deployer are unknown.
    Unknown,
}

/// The current deployers, by site and name.
pub(super) struct Successors<'a> {
    pairing: &'a Pairing<'a>,
    by_name: HashMap<(&'a Site, &'a str), Vec<&'a Deployer>>,
}

/// Returns the name by which a deployer is recognized in another revision. The roots of a site count as one, because
/// their files can be renamed.
fn name(deployer: &Deployer) -> &str {
    if deployer.tool == Tool::User { "" } else { &deployer.name }
}

pub(super) fn is_same(old: &Deployer, new: &Deployer) -> bool {
    name(old) == name(new) || old.tool == Tool::User
}

impl<'a> Successors<'a> {
    pub fn new(pairing: &'a Pairing<'a>, new: Revision<'a>) -> Self {
        let mut by_name: HashMap<_, Vec<&Deployer>> = HashMap::new();
        for deployer in new.deployers {
            by_name.entry((&deployer.site, name(deployer))).or_default().push(deployer);
        }
        Successors { pairing, by_name }
    }

    /// Returns the current version of a deployer. Two parents can each apply one of the same name.
    pub fn of(&self, old: &'a Deployer) -> Option<&'a Deployer> {
        let likeness = |new: &&Deployer| {
            let has_same_parent = old.parent.as_deref().map(name) == new.parent.as_deref().map(name);
            (old.name == new.name, has_same_parent, old.object == new.object, new.extent == Extent::Failed)
        };
        self.by_name.get(&(self.pairing.site(old), name(old)))?.iter().copied().max_by_key(likeness)
    }

    /// Returns the fate of an object of a previous deployer. `is_retained` is whether that deployer still has it.
    pub fn fate(&self, old: &'a Deployer, object: &Value, is_retained: bool) -> Fate {
        match (self.fate_of_deployer(old), self.of(old)) {
            (Fate::Deleted, _) if old.deletes(object, Removal::Cascade) => Fate::Deleted,
            _ if is_retained => Fate::Kept,
            (Fate::Unknown, None) => Fate::Unknown,
            (_, Some(new)) if new.extent == Extent::Failed => Fate::Unknown,
            (Fate::Kept | Fate::Orphaned, Some(new)) if new.deletes(object, Removal::Prune) => Fate::Deleted,
            (Fate::Kept, None) if old.tool == Tool::User => Fate::Deleted,
            _ => Fate::Orphaned,
        }
    }

    /// Returns the fate of the deploying object itself. If it moves to another parent, the previous one may prune it.
    pub fn fate_of_deployer(&self, old: &'a Deployer) -> Fate {
        let differs = |(a, b): (&String, &String)| a != b && !a.is_empty() && !b.is_empty();
        let releases = old.release().zip(self.of(old).and_then(Deployer::release));
        if releases.is_some_and(|(before, after)| before.iter().zip(&after).any(differs)) {
            return Fate::Deleted;
        }
        let Some(parent) = old.parent.as_deref() else { return Fate::Kept };
        let new_parent = self.of(old).and_then(|new| new.parent.as_deref());
        self.fate(parent, &old.object, new_parent.is_some_and(|new_parent| is_same(parent, new_parent)))
    }
}
