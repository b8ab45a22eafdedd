//! Decides whether a change deletes an object.

use crate::inventory::pairing::{Pairing, Revision};
use crate::inventory::{Deployer, Extent, Opaque, OpaqueInput, Removal, Site, Tool};
use object::Value;
use object::selector::{Condition, Labels};
use std::collections::{BTreeSet, HashMap, HashSet};

/// The action that the previous deployer of an object takes on it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Fate {
    Kept,
    /// It stays in the cluster, but the deployer no longer applies it.
    Orphaned,
    Deleted(Trigger),
    /// It may be among the current objects that could not be built.
    Unknown,
}

/// The change from which a deletion follows.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Trigger {
    /// The object or one of its deployers has left a source.
    Removal,
    /// A Helm release has another name, namespace or chart.
    Reinstallation,
    /// An ApplicationSet selects fewer clusters.
    Selector,
}

/// The deployers of both revisions that count as one: their site and their name. The roots whose sites exist in only one
/// revision have no site, because they may have moved.
type Group<'a> = (Option<&'a Site>, &'a str);

/// The current versions of the previous deployers.
pub(super) struct Successors<'a> {
    pairing: &'a Pairing<'a>,
    by_name: HashMap<(&'a Site, &'a str), Vec<&'a Deployer>>,
    common_sites: HashSet<&'a Site>,
    old_inputs: HashMap<Group<'a>, BTreeSet<&'a OpaqueInput>>,
    new_inputs: HashMap<Group<'a>, BTreeSet<&'a OpaqueInput>>,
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
    pub fn new(pairing: &'a Pairing<'a>, old: Revision<'a>, new: Revision<'a>) -> Self {
        let old_sites: HashSet<&Site> = old.deployers.iter().map(|deployer| pairing.site(deployer)).collect();
        let new_sites = new.deployers.iter().map(|deployer| &deployer.site);
        let mut successors = Successors {
            pairing,
            by_name: HashMap::new(),
            common_sites: new_sites.filter(|site| old_sites.contains(site)).collect(),
            old_inputs: HashMap::new(),
            new_inputs: HashMap::new(),
        };
        for deployer in old.deployers {
            let group = successors.group(deployer, pairing.site(deployer));
            successors.old_inputs.entry(group).or_default().extend(&deployer.opaque);
        }
        for deployer in new.deployers {
            let group = successors.group(deployer, &deployer.site);
            successors.new_inputs.entry(group).or_default().extend(&deployer.opaque);
            successors.by_name.entry((&deployer.site, name(deployer))).or_default().push(deployer);
        }
        successors
    }

    fn group(&self, deployer: &'a Deployer, site: &'a Site) -> Group<'a> {
        ((deployer.tool != Tool::User || self.common_sites.contains(site)).then_some(site), name(deployer))
    }

    /// Returns the current version of a deployer. Two parents can each apply one of the same name.
    pub fn of(&self, old: &'a Deployer) -> Option<&'a Deployer> {
        let likeness = |new: &&Deployer| {
            let has_same_parent = old.parent.as_deref().map(name) == new.parent.as_deref().map(name);
            (old.name == new.name, has_same_parent, old.object == new.object, new.extent == Extent::Failed)
        };
        self.by_name.get(&(self.pairing.site(old), name(old)))?.iter().copied().max_by_key(likeness)
    }

    /// Returns whether the previous revision has a current deployer too.
    pub fn has_predecessor(&self, new: &'a Deployer) -> bool {
        self.old_inputs.contains_key(&(Some(&new.site), name(new)))
    }

    /// Returns the kinds of the opaque inputs that the change edits in a previous deployer, or removes from it.
    pub fn lost_inputs(&self, old: &'a Deployer) -> BTreeSet<Opaque> {
        missing(old, self.new_inputs.get(&self.group(old, self.pairing.site(old))))
    }

    /// Returns the kinds of the opaque inputs that the change edits in a current deployer, or adds to it.
    pub fn gained_inputs(&self, new: &'a Deployer) -> BTreeSet<Opaque> {
        missing(new, self.old_inputs.get(&self.group(new, &new.site)))
    }

    /// Returns the fate of an object of a previous deployer. `is_retained` is whether that deployer still has it.
    pub fn fate(&self, old: &'a Deployer, object: &Value, is_retained: bool) -> Fate {
        // An input that is the same in both revisions cannot have gained the object.
        let may_hide = |new: &'a Deployer| {
            new.extent == Extent::Failed && self.gained_inputs(new).iter().any(|kind| *kind != Opaque::Revision)
        };
        match (self.fate_of_deployer(old), self.of(old)) {
            (deleted @ Fate::Deleted(_), _) if old.deletes(object, Removal::Cascade) => deleted,
            _ if is_retained => Fate::Kept,
            (Fate::Unknown, None) => Fate::Unknown,
            (_, Some(new)) if may_hide(new) => Fate::Unknown,
            // A deployer can see the new source before its own new settings.
            (Fate::Kept | Fate::Orphaned | Fate::Deleted(Trigger::Selector), Some(new))
                if old.deletes(object, Removal::Prune) || new.deletes(object, Removal::Prune) =>
            {
                Fate::Deleted(Trigger::Removal)
            }
            (Fate::Kept, None) if old.tool == Tool::User => Fate::Deleted(Trigger::Removal),
            _ => Fate::Orphaned,
        }
    }

    /// Returns the fate of the deploying object itself. If it moves to another parent, the previous one may prune it.
    fn fate_of_deployer(&self, old: &'a Deployer) -> Fate {
        let Some(parent) = old.parent.as_deref() else { return Fate::Kept };
        match self.of(old) {
            None => self.fate(parent, &old.object, false),
            Some(new) if old.is_uninstalled_by(new) => Fate::Deleted(Trigger::Reinstallation),
            Some(new) => {
                let new_parent = new.parent.as_deref().filter(|new_parent| is_same(parent, new_parent));
                let is_deselected = new_parent.is_some_and(Deployer::prunes)
                    && excludes_some(&old.cluster_selector, &new.cluster_selector);
                match self.fate(parent, &old.object, new_parent.is_some()) {
                    Fate::Kept if is_deselected => Fate::Deleted(Trigger::Selector),
                    fate => fate,
                }
            }
        }
    }
}

/// Returns the kinds of a deployer's opaque inputs that are not among `others`.
fn missing(deployer: &Deployer, others: Option<&BTreeSet<&OpaqueInput>>) -> BTreeSet<Opaque> {
    let is_missing = |input: &&OpaqueInput| others.is_none_or(|others| !others.contains(input));
    deployer.opaque.iter().filter(is_missing).map(|input| input.kind).collect()
}

/// Returns whether the selector `new` rejects some labels that `old` accepts.
fn excludes_some(old: &Labels, new: &Labels) -> bool {
    // No selector can list this value, so it stands for all values that neither one lists.
    const OTHER: &str = "?";
    let listed = old.requirements().iter().chain(new.requirements()).flat_map(|it| match &it.condition {
        Condition::In(values) | Condition::NotIn(values) => values.as_slice(),
        _ => &[],
    });
    let values: Vec<Option<&str>> = listed.map(|value| Some(value.as_str())).chain([Some(OTHER), None]).collect();
    new.requirements().iter().any(|requirement| {
        let was_accepted = |value| old.requirements().iter().all(|it| it.key != requirement.key || it.matches(value));
        values.iter().any(|value| was_accepted(*value) && !requirement.matches(*value))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_narrower_selector_excludes_clusters() {
        for (old, new, expected) in [
            ("env=prod", "env=prod", false),
            ("env=prod", "env=production", true),
            ("env=prod", "env in (prod, test)", false),
            ("env in (prod, test)", "env=prod", true),
            ("env=prod", "env=prod,zone=a", true),
            ("env=prod,zone=a", "env", false),
            ("env", "env=prod", true),
            ("env=prod", "env notin (test)", false),
            ("", "!env", true),
            ("env=prod", "", false),
        ] {
            assert_eq!(
                excludes_some(&Labels::parse(old).unwrap(), &Labels::parse(new).unwrap()),
                expected,
                "{old} {new}"
            );
        }
    }
}
