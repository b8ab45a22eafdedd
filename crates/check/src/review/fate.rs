//! Decides whether a change deletes an object.

use super::edits::Edits;
use super::{Action, Change, Review, key, uncompared};
use crate::inventory::pairing::{Pairing, Revision};
use crate::inventory::{Deployer, Extent, Interim, Operation, Removal, Removed, Site, Tool, excludes_some};
use object::Value;
use std::collections::{HashMap, HashSet};
use std::sync::Arc;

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
    /// An ApplicationSet reads the new files with its previous settings.
    Interim,
    /// A deployer that the change removes reads the new files.
    RemovedDeployer,
}

/// The deployers of both revisions that count as one: their site and their name. The roots whose sites exist in only one
/// revision have no site, because they may have moved.
type Group<'a> = (Option<&'a Site>, &'a str);

/// The current versions of the previous deployers.
pub(super) struct Successors<'a> {
    pairing: &'a Pairing<'a>,
    removed: &'a [Removed],
    by_name: HashMap<(&'a Site, &'a str), Vec<&'a Deployer>>,
    /// The previous deployers of each Helm release, by its site and its record.
    releases: HashMap<(&'a Site, String), Vec<&'a Deployer>>,
    /// The current deployer of each Helm release, in the same way.
    heirs: HashMap<(&'a Site, String), &'a Deployer>,
    /// The groups of the previous deployers.
    predecessors: HashSet<Group<'a>>,
    /// The addresses of the deployers of both revisions whose unknown objects the change affects.
    affected: HashSet<usize>,
    /// The addresses of the previous deployers that are deleted although their parents do not prune them.
    deleted: HashSet<usize>,
    /// The names of the deployers of both revisions that can delete objects, and of their ancestors.
    deleting: HashSet<&'a str>,
}

impl<'a> Successors<'a> {
    pub fn new(review: &Review<'a>, edits: &Edits) -> Self {
        let Review { pairing, old, new, removed, .. } = *review;
        let previous: Vec<_> = old.deployers.iter().map(|deployer| (&**deployer, pairing.site(deployer))).collect();
        let current = new.deployers.iter().filter(|deployer| !pairing.is_dropped(deployer));
        let current: Vec<_> = current.map(|deployer| (&**deployer, &deployer.site)).collect();
        let sites = [&previous, &current].map(|all| all.iter().map(|(_, site)| *site).collect::<HashSet<_>>());
        let groups = [&previous, &current].map(|all| {
            let mut groups: HashMap<Group, Vec<&Deployer>> = HashMap::new();
            for &(deployer, site) in all {
                let has_site = deployer.tool != Tool::User || sites.iter().all(|known| known.contains(site));
                groups.entry((has_site.then_some(site), deployer.lasting_name())).or_default().push(deployer);
            }
            groups
        });
        let mut affected = HashSet::new();
        for ((own, other), is_previous) in groups.iter().zip(groups.iter().rev()).zip([true, false]) {
            for (group, members) in own {
                let others = other.get(group).map_or(&[][..], Vec::as_slice);
                let found =
                    members.iter().filter(|deployer| uncompared::is_affected(deployer, is_previous, others, edits));
                affected.extend(found.map(|deployer| std::ptr::from_ref(*deployer).addr()));
            }
        }
        let mut by_name: HashMap<_, Vec<_>> = HashMap::new();
        for (deployer, site) in current.iter().copied() {
            by_name.entry((site, deployer.lasting_name())).or_default().push(deployer);
        }
        let mut releases: HashMap<_, Vec<_>> = HashMap::new();
        for (deployer, site) in previous.iter().copied().filter(|(deployer, _)| deployer.tool == Tool::Helm) {
            releases.entry((site, deployer.record_name())).or_default().push(deployer);
        }
        let heirs = current.iter().filter(|(deployer, _)| deployer.tool == Tool::Helm);
        let heirs = heirs.map(|&(deployer, site)| ((site, deployer.record_name()), deployer)).collect();
        let deleting = old.deployers.iter().chain(new.deployers).filter(|deployer| deployer.may_delete());
        Successors {
            pairing,
            removed,
            by_name,
            releases,
            heirs,
            predecessors: groups[0].keys().copied().collect(),
            affected,
            deleted: HashSet::new(),
            deleting: deleting.flat_map(|deployer| deployer.lineage()).map(|deployer| deployer.name.as_str()).collect(),
        }
    }

    /// Records the deployers whose own objects are deleted or recreated in `changes`. Returns whether that is new for any.
    pub fn add_deletions(&mut self, old: Revision<'a>, changes: &[Change]) -> bool {
        let deletions = changes.iter().filter(|change| change.action <= Action::Recreate);
        let deletions: HashSet<_> = deletions.map(|change| (&change.cluster, &change.object)).collect();
        let known = self.deleted.len();
        for deployer in old.deployers.iter().map(|deployer| &**deployer) {
            let Some(parent) = deployer.parent.as_deref() else { continue };
            if deletions.contains(&(&self.pairing.site(parent).name, &deployer.name))
                && !matches!(self.fate_of_deployer(deployer), Fate::Deleted(_))
            {
                self.deleted.insert(std::ptr::from_ref(deployer).addr());
            }
        }
        self.deleted.len() > known
    }

    /// Returns the current version of a deployer. Two parents can each apply one of the same name.
    pub fn of(&self, old: &'a Deployer) -> Option<&'a Deployer> {
        let likeness = |new: &&Deployer| {
            let [before, after] = [old, *new].map(|it| it.parent.as_deref().map(Deployer::lasting_name));
            (old.name == new.name, before == after, old.object == new.object, new.extent == Extent::Failed)
        };
        self.by_name.get(&(self.pairing.site(old), old.lasting_name()))?.iter().copied().max_by_key(likeness)
    }

    /// Returns the current deployer that continues the record of a previous one. A HelmRelease of another name upgrades a
    /// release that it finds.
    fn heir(&self, old: &'a Deployer) -> Option<&'a Deployer> {
        let by_record = || self.heirs.get(&(self.pairing.site(old), old.record_name())).copied();
        self.of(old).or_else(|| (old.tool == Tool::Helm).then(by_record)?)
    }

    /// Returns the build of the new files by a deployer that the change removes.
    pub fn interim_of_removed(&self, old: &Deployer) -> &'a Interim {
        let found = self.removed.iter().find(|removed| std::ptr::eq(&*removed.deployer, old));
        found.map_or(&Interim::Absent, |removed| &removed.interim)
    }

    /// Returns whether a change to the source of a deployer can delete objects, directly or through the deployers that it applies.
    pub fn may_delete(&self, name: &str) -> bool {
        self.deleting.contains(name)
    }

    /// Returns whether the previous revision has a current deployer too, or leaves it its release.
    pub fn has_predecessor(&self, new: &'a Deployer) -> bool {
        self.predecessors.contains(&(Some(&new.site), new.lasting_name()))
            || new.tool == Tool::Helm && self.operation(new) == Operation::Upgrade
    }

    /// Returns whether the change affects the unknown objects of a previous or a current deployer.
    pub fn is_affected(&self, deployer: &Deployer) -> bool {
        self.affected.contains(&std::ptr::from_ref(deployer).addr())
    }

    /// Returns the fate of an object of a previous deployer. `is_retained` is whether that deployer still has it.
    pub fn fate(&self, old: &'a Deployer, object: &Value, is_retained: bool) -> Fate {
        // An unknown part that is the same in both revisions cannot have gained the object.
        let may_hide = |new: &Deployer| new.extent == Extent::Failed && self.is_affected(new);
        match (self.fate_of_deployer(old), self.heir(old)) {
            (deleted @ Fate::Deleted(Trigger::Reinstallation), _)
                if self.may_ever_delete(old, object, Removal::Reinstallation) =>
            {
                deleted
            }
            (deleted @ Fate::Deleted(_), _) if old.deletes(object, Removal::Cascade) => deleted,
            (Fate::Deleted(_), _) if self.may_ever_delete(old, object, Removal::Cascade) => {
                Fate::Deleted(Trigger::RemovedDeployer)
            }
            // Generated Applications are not entries, so the interim revision does not show their deletion.
            (_, Some(new)) if is_retained && new.tool == Tool::ArgoSet && new.interim.lacks(object) && old.prunes() => {
                Fate::Deleted(Trigger::Interim)
            }
            _ if is_retained => Fate::Kept,
            (Fate::Unknown, None) => Fate::Unknown,
            (_, Some(new)) if may_hide(new) => Fate::Unknown,
            // A deployer can see the new source before its own new settings.
            (_, Some(new)) if old.deletes(object, Removal::Prune) || new.deletes(object, Removal::Prune) => {
                Fate::Deleted(Trigger::Removal)
            }
            (Fate::Kept, None) if old.tool == Tool::User => Fate::Deleted(Trigger::Removal),
            (_, None)
                if self.interim_of_removed(old).lacks(object) && self.may_ever_delete(old, object, Removal::Prune) =>
            {
                Fate::Deleted(Trigger::RemovedDeployer)
            }
            _ => Fate::Orphaned,
        }
    }

    /// Returns whether a previous deployer deletes an object, also if it or its parent applies the new files first. A
    /// protection must hold in each version of the object and of the deployer.
    fn may_ever_delete(&self, old: &'a Deployer, object: &Value, removal: Removal) -> bool {
        let interims = |deployer: &'a Deployer| {
            std::iter::once(self.interim_of_removed(deployer)).chain(self.of(deployer).map(|new| &new.interim))
        };
        let deletes = |deployer: &Deployer| {
            let copies = interims(old).flat_map(|interim| interim.copies(object));
            copies.chain([object]).any(|version| deployer.deletes(version, removal))
        };
        let of_parent = old.parent.as_deref().into_iter().flat_map(interims);
        let mut edited = of_parent.flat_map(|interim| interim.copies(&old.object)).filter(|it| **it != *old.object);
        deletes(old) || edited.any(|version| deletes(&Deployer { object: Arc::new(version.clone()), ..old.clone() }))
    }

    /// Returns the operation that the change causes for a current deployer. Flux installs a release unless a previous
    /// deployer leaves it in the cluster.
    pub fn operation(&self, new: &'a Deployer) -> Operation {
        if new.tool != Tool::Helm {
            return Operation::Upgrade;
        }
        let mut previous = self.releases.get(&(&new.site, new.record_name())).into_iter().flatten();
        let remains = previous.any(|old| !matches!(self.fate(old, &Value::Null, true), Fate::Deleted(_)));
        if remains { Operation::Upgrade } else { Operation::Install }
    }

    /// Returns the fate of the deploying object itself. If it moves to another parent, the previous one may prune it.
    pub fn fate_of_deployer(&self, old: &'a Deployer) -> Fate {
        let Some(parent) = old.parent.as_deref() else { return Fate::Kept };
        match self.of(old) {
            _ if self.deleted.contains(&std::ptr::from_ref(old).addr()) => Fate::Deleted(Trigger::Removal),
            None => self.fate(parent, &old.object, false),
            Some(new) if old.is_uninstalled_by(new) => Fate::Deleted(Trigger::Reinstallation),
            Some(new) => {
                // If a root prunes the deploying object, `add_deletions` records that. A bootstrap has no such object.
                let new_parent =
                    new.parent.as_deref().filter(|it| parent.tool == Tool::User || key(parent).1 == key(it).1);
                let is_narrowed = |before| new.cluster_selectors.iter().all(|after| excludes_some(before, after));
                let is_deselected = new_parent.is_some_and(Deployer::prunes)
                    && !new.cluster_selectors.is_empty()
                    && old.cluster_selectors.iter().any(is_narrowed);
                match self.fate(parent, &old.object, new_parent.is_some()) {
                    Fate::Kept if is_deselected => Fate::Deleted(Trigger::Selector),
                    fate => fate,
                }
            }
        }
    }
}
