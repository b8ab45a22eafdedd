//! Decides whether a change and the later changes to its base can affect each other.

use super::edits::changed_files;
use super::uncompared::{is_documentation, may_read, reads};
use super::{harmless, loss};
use crate::input::origin::Origin;
use crate::input::{Manifest, files, pod_spec_path};
use crate::inventory::{Deployer, FileState, Inventory, Site, Tool};
use crate::repository::{Names, Sources};
use object::Value;
use std::collections::{BTreeMap, HashSet};
use std::path::Path;

/// Returns whether the change from `previous` to `current` edits an input of the check, and `later` has one too. Those are
/// the files that the base has changed since `previous`, relative to the top of the work tree. A change that is harmless
/// on any base does not interfere.
pub fn may_interfere(sources: &Sources, previous: &Inventory, current: &Inventory, later: &[&Path]) -> bool {
    let names = Names::new(&sources.paths);
    let top = sources.work_tree.as_deref().unwrap_or(names.common_directory());
    let is_input = |file: &Path| {
        let revisions = [previous, current];
        // A submodule stands for the files below it.
        let states = revisions.iter().flat_map(|revision| {
            revision.files.range(file.to_owned()..).take_while(|(path, _)| path.starts_with(file))
        });
        let states: Vec<&FileState> = states.map(|(_, state)| state).collect();
        let canonical = top.join(file);
        if files::is_excluded(Path::new(&names.of(&canonical)), &sources.exclude) || is_documentation(file) {
            // A kustomization can name such a file.
            return revisions.iter().flat_map(|revision| &revision.deployers).any(|by| by.files.contains(file));
        }
        let is_manifest = states.iter().any(|state| state.is_link) || files::may_be_manifest(file);
        let mut deployers = revisions.iter().flat_map(|revision| &revision.deployers);
        states.iter().any(|state| state.is_read || !state.deployers.is_empty())
            || is_manifest && names.is_checked(&canonical)
            || deployers.any(|deployer| !deployer.is_unused() && may_find(deployer, file, is_manifest))
    };
    if !later.iter().any(|file| is_input(file)) {
        return false;
    }
    let mut edited = changed_files([&previous.files, &current.files]);
    edited.retain(|(file, _)| is_input(file));
    let plain: HashSet<&str> =
        manifests(current).filter(|manifest| written(manifest).is_some()).map(Manifest::file).collect();
    // Any other file, such as a patch or a template, can also apply to the objects that the base has gained.
    let affects_only_known_objects = |states: &[&FileState]| match states {
        [old, new] if old.transformations.is_some() => old.transformations == new.transformations,
        _ => states.iter().all(|state| plain.contains(state.name.as_str())),
    };
    let is_harmless = edited.iter().all(|(_, states)| affects_only_known_objects(states))
        && keeps_deployers(previous, current)
        && keeps_data(previous, current);
    !edited.is_empty() && !is_harmless
}

fn manifests(revision: &Inventory) -> impl Iterator<Item = &Manifest> {
    revision.input.manifests.iter().chain(&revision.skipped)
}

/// Returns an object as it is in its file, unless a generator or a chart has created it.
fn written(manifest: &Manifest) -> Option<&Value> {
    match &manifest.origin {
        Origin::File => Some(&manifest.value),
        Origin::Kustomize { base, .. } => Some(base).filter(|base| !base.is_null()),
        Origin::Helm { .. } | Origin::Packed { .. } => None,
    }
}

/// Returns whether two revisions have the same deployers, with the same sources and variables.
fn keeps_deployers(previous: &Inventory, current: &Inventory) -> bool {
    let [before, after] = [previous, current]
        .map(|revision| Vec::from_iter(revision.deployers.iter().filter(|deployer| deployer.tool != Tool::User)));
    before.len() == after.len()
        && before.iter().zip(after).all(|(old, new)| old.object == new.object && old.has_settings_of(new))
}

/// Returns whether a change only edits workloads harmlessly, and adds objects that neither are data nor can delete any.
fn keeps_data(previous: &Inventory, current: &Inventory) -> bool {
    let [before, after] = [previous, current].map(by_deployer);
    let is_harmless = |[old, new]: [Option<&Value>; 2]| {
        let is_same_in = |path: &[&str]| old.and_then(|old| old.at(path)) == new.and_then(|new| new.at(path));
        let is_tuned = old
            .zip(new)
            .is_some_and(|(old, new)| pod_spec_path(old).is_some() && harmless::unproven_field(old, new).is_none());
        old == new || is_tuned && is_same_in(&["metadata"]) && is_same_in(&["spec", "volumeClaimTemplates"])
    };
    let is_inert = |added: &Value| {
        !loss::is_data(added) && !loss::may_own_data(added) && added.at(&["spec", "scaleTargetRef"]).is_none()
    };
    before.keys().all(|key| after.contains_key(key))
        && after.iter().all(|(key, new)| match before.get(key) {
            Some(old) => is_harmless([Some(&old.value), Some(&new.value)]) && is_harmless([written(old), written(new)]),
            None => is_inert(&new.value),
        })
}

/// Returns the objects by their site, their deployer and their name.
fn by_deployer(revision: &Inventory) -> BTreeMap<(&Site, &str, String), &Manifest> {
    let mut objects = BTreeMap::new();
    for manifest in manifests(revision) {
        for deployer in &manifest.deployers {
            objects.insert((&deployer.site, deployer.name.as_str(), manifest.qualified_name()), manifest);
        }
    }
    objects
}

/// Returns whether a deployer may read a file that its builds have not read, as it does with a new one in its path.
fn may_find(deployer: &Deployer, file: &Path, is_manifest: bool) -> bool {
    // The generators of an ApplicationSet can match any path.
    let is_in_path = deployer.tool == Tool::ArgoSet || deployer.paths.iter().any(|path| file.starts_with(path));
    is_manifest && is_in_path
        || deployer.tool == Tool::Flux && files::name(file) == ".sourceignore"
        || deployer.has_read(file)
        || reads(deployer, file)
        || deployer.opaque.iter().any(|kind| may_read(*kind, is_manifest))
}
