//! Decides whether a change installs or upgrades each Helm release. A chart can render other objects in each case.

use super::pairing::{Pairing, Revision};
use super::{Deployer, Entry, Site, Tool, identity};
use crate::input::Manifest;
use crate::review::loss::is_at_stake;
use object::json;
use std::collections::{HashMap, HashSet};
use std::sync::Arc;

/// The Helm action that renders a chart.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) enum Phase {
    Install,
    Upgrade,
    /// The upgrade after that one. It has only the objects that differ because of its revision, time or commit.
    NextRevision,
}

/// A release in one revision.
struct Release<'a> {
    deployer: &'a Deployer,
    /// The positions of its entries.
    positions: Vec<usize>,
}

/// Removes the entries of the phases that do not apply, from the previous and from the current revision.
pub(crate) fn select(entries: [&mut Vec<Entry<'_>>; 2], deployers: [&[Arc<Deployer>]; 2], namespace: &str) {
    if entries.iter().all(|entries| entries.iter().all(|entry| entry.manifest.phase.is_none())) {
        return;
    }
    let [old, new] = [0, 1].map(|side| Revision { entries: &entries[side][..], deployers: deployers[side] });
    let excluded = excluded(old, new, namespace);
    for (entries, excluded) in entries.into_iter().zip(excluded) {
        let mut positions = 0..;
        entries.retain(|_| positions.next().is_some_and(|position| !excluded.contains(&position)));
    }
}

/// Returns the positions of the previous and of the current entries that do not apply.
fn excluded<'a>(old: Revision<'a>, new: Revision<'a>, namespace: &str) -> [HashSet<usize>; 2] {
    let pairing = Pairing::new(old, new, namespace);
    let previous = releases(old, |deployer| pairing.site(deployer));
    let current = releases(new, |deployer| &deployer.site);
    let is_unchanged = |before: &Release, after: &Release| {
        // Random values differ even between two renderings of the same inputs.
        let is_random = !after.deployer.random_inputs.is_empty();
        !before.deployer.is_rolled_out_as(after.deployer) && (is_random || before.content(old) == after.content(new))
    };
    let mut of_previous = HashSet::new();
    for (key, before) in &previous {
        of_previous.extend(before.only_in(Phase::NextRevision, old));
        if current.get(key).is_some_and(|after| is_unchanged(before, after)) {
            of_previous.extend(before.only_in(Phase::Upgrade, old));
            continue;
        }
        // The release has probably been upgraded before. If not, it still has the data of its installation.
        let object = |position: usize| &old.entries[position].manifest.value;
        let upgraded: HashSet<_> = before
            .only_in(Phase::Upgrade, old)
            .into_iter()
            .map(|position| identity(object(position), namespace))
            .collect();
        let is_gone = |position: &usize| {
            !is_at_stake(object(*position)) && !old.entries[*position].has_password()
                || upgraded.contains(&identity(object(*position), namespace))
        };
        of_previous.extend(before.only_in(Phase::Install, old).into_iter().filter(is_gone));
    }
    let mut of_current = HashSet::new();
    for (key, after) in &current {
        let is_upgraded = previous
            .get(key)
            .is_some_and(|before| !is_unchanged(before, after) && !before.deployer.is_uninstalled_by(after.deployer));
        let later = after.only_in(Phase::NextRevision, new);
        if !is_upgraded {
            of_current.extend(after.only_in(Phase::Upgrade, new).into_iter().chain(later));
            continue;
        }
        let manifest = |position: usize| new.entries[position].manifest;
        let replaced: HashSet<_> =
            later.iter().map(|position| identity(&manifest(*position).value, namespace)).collect();
        of_current.extend(after.positions.iter().filter(|position| {
            let Manifest { phase, ends_with_revision, value, .. } = manifest(**position);
            match phase {
                Some(Phase::Install) => true,
                Some(Phase::NextRevision) => false,
                Some(Phase::Upgrade) | None => *ends_with_revision || replaced.contains(&identity(value, namespace)),
            }
        }));
    }
    [of_previous, of_current]
}

/// Returns the releases of a revision by their current site and their name.
fn releases<'a>(
    revision: Revision<'a>,
    site: impl Fn(&'a Deployer) -> &'a Site,
) -> HashMap<(&'a Site, &'a str), Release<'a>> {
    let key = |deployer: &'a Deployer| {
        // Outside a cluster, the site identifies a root. Its name is a path, which differs between two copies.
        let is_own_site = deployer.tool == Tool::User && !deployer.site.is_cluster;
        (site(deployer), if is_own_site { "" } else { deployer.name.as_str() })
    };
    let mut releases = HashMap::new();
    for deployer in revision.deployers.iter().map(Arc::as_ref).filter(|deployer| deployer.is_release()) {
        releases.insert(key(deployer), Release { deployer, positions: Vec::new() });
    }
    for (position, entry) in revision.entries.iter().enumerate() {
        if let Some(release) = releases.get_mut(&key(entry.deployer)) {
            release.positions.push(position);
        }
    }
    releases
}

impl Release<'_> {
    /// Returns the positions of the entries that only one phase has.
    fn only_in(&self, phase: Phase, revision: Revision) -> Vec<usize> {
        let has_phase = |position: &usize| revision.entries[*position].manifest.phase == Some(phase);
        self.positions.iter().copied().filter(has_phase).collect()
    }

    /// Returns its objects in a form that is independent of their order.
    fn content(&self, revision: Revision) -> HashSet<(Option<Phase>, String)> {
        let manifests = self.positions.iter().map(|position| revision.entries[*position].manifest);
        manifests.map(|manifest| (manifest.phase, json::to_string(&manifest.value))).collect()
    }
}
