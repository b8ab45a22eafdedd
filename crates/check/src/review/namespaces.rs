//! Finds the objects whose namespace nothing creates.

use super::{Review, prerequisites};
use crate::inventory::{Entry, Extent, Site, Tool};
use crate::unknown::has_placeholder;
use std::collections::{HashMap, HashSet};

/// Returns the namespaces that each cluster creates or used before. A cluster that creates none gets them elsewhere, and
/// is left out.
pub(super) fn known<'a>(review: &Review<'a>) -> HashMap<&'a Site, HashSet<&'a str>> {
    let mut known: HashMap<&Site, HashSet<&str>> = HashMap::new();
    for entry in review.new.entries.iter().filter(|entry| entry.manifest.kind() == "Namespace") {
        known.entry(&entry.deployer.site).or_default().insert(entry.manifest.name());
    }
    for deployer in review.new.deployers {
        if let Some(name) = prerequisites::created_namespace(deployer) {
            known.entry(&deployer.site).or_default().insert(name);
        }
    }
    let used = review.old.entries.iter().map(|old| (review.pairing.site(old.deployer), old));
    // The user who applies a root provides its namespaces.
    let of_roots = review.new.entries.iter().filter(|entry| entry.deployer.tool == Tool::User);
    for (site, entry) in used.chain(of_roots.map(|entry| (&entry.deployer.site, entry))) {
        if let Some(names) = known.get_mut(site) {
            names.insert(entry.manifest.value.namespace());
        }
    }
    known
}

/// Reports the first object in a namespace that its cluster is not known to have.
pub(super) fn absent<'a>(entry: &Entry<'a>, known: &mut HashMap<&'a Site, HashSet<&'a str>>) -> Option<String> {
    let Entry { manifest, deployer, .. } = *entry;
    let name = manifest.value.namespace();
    let is_needed = prerequisites::needs_namespace(&manifest.value) && !has_placeholder(name);
    let is_complete = deployer.site.is_cluster && deployer.extent == Extent::Whole;
    let is_first = is_needed && is_complete && known.get_mut(&deployer.site)?.insert(name);
    let may_provide = |(site, names): (&&Site, &HashSet<&str>)| {
        **site != deployer.site && site.may_overlap(&deployer.site) && names.contains(name)
    };
    (is_first && !known.iter().any(may_provide))
        .then(|| format!("nothing is known to create the namespace {name}, so the object is rejected unless it exists"))
}
