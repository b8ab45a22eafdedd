//! The node ports and the addresses that only one Service of a cluster can have.

use super::name;
use crate::finding::{Cause, Diagnostic, Severity};
use crate::inventory::Entry;
use crate::node_ports::allocations;
use std::collections::HashMap;

/// Returns a diagnostic for each node port and address that an earlier Service of the cluster has. The server would reject it.
pub(super) fn conflicts(members: &[(usize, Entry)]) -> Vec<(usize, Diagnostic)> {
    let mut owners: HashMap<String, Entry> = HashMap::new();
    let mut found = Vec::new();
    for (position, entry) in
        members.iter().filter(|(_, it)| it.manifest.kind() == "Service" && it.deployer.doubt.is_none())
    {
        for (field, allocated) in allocations(&entry.manifest.value) {
            let owner = owners.entry(allocated.clone()).or_insert(*entry);
            if name(owner.manifest) != name(entry.manifest) {
                // Two roots may be meant for two clusters of one name.
                let is_proven = owner.deployer.top().name == entry.deployer.top().name;
                let severity = if is_proven { Severity::Error } else { Severity::Warning };
                let message =
                    format!("{field}: {allocated} is already allocated to {}", owner.manifest.qualified_name());
                found.push((*position, Diagnostic::new(severity, &field, message).caused_by(Cause::Reference)));
            }
        }
    }
    found
}

/// Returns a warning for each allocation that a Service takes from a `removed` one, which stays in the cluster or which their
/// deployer prunes too late.
pub(super) fn held_by(removed: &Entry, is_deleted: bool, members: &[(usize, Entry)]) -> Vec<(usize, Diagnostic)> {
    if removed.manifest.kind() != "Service" || removed.deployer.is_unreached() {
        return Vec::new();
    }
    let held = Vec::from_iter(allocations(&removed.manifest.value).map(|(_, allocated)| allocated));
    let is_too_early = |entry: &Entry| {
        let Entry { manifest, deployer, .. } = *entry;
        let precedes =
            removed.is_pruned_last() || deployer.turn(manifest, true) < deployer.turn(removed.manifest, true);
        let is_other = manifest.kind() == "Service" && name(manifest) != name(removed.manifest);
        is_other && (!is_deleted || deployer.name == removed.deployer.name && precedes)
    };
    let mut found = Vec::new();
    for (position, entry) in members.iter().filter(|(_, entry)| is_too_early(entry)) {
        for (field, allocated) in allocations(&entry.manifest.value).filter(|(_, allocated)| held.contains(allocated)) {
            let owner = removed.manifest.qualified_name();
            let message =
                format!("{field}: {allocated} is still allocated to {owner}; delete that in an earlier change");
            found.push((*position, Diagnostic::new(Severity::Warning, &field, message).caused_by(Cause::Update)));
        }
    }
    found
}
