//! Decides whether a change and the later changes to its base can affect each other.

use super::Unrelated;
use super::edits::changed_files;
use super::uncompared::{is_documentation, reads};
use crate::input::files;
use crate::inventory::{Deployer, FileState, Inventory, Tool};
use crate::repository::{Names, Sources};
use std::path::Path;

/// Returns whether the change from `previous` to `current` edits an input of the check, and `later` has one too. Those are
/// the files that the base has changed since `previous`, relative to the top of the work tree.
pub fn may_interfere(sources: &Sources, previous: &Inventory, current: &Inventory, later: &[&Path]) -> bool {
    let names = Names::new(&sources.paths);
    let top = sources.work_tree.as_deref().unwrap_or(names.common_directory());
    let unrelated = Unrelated::new([previous, current]);
    let is_input = |file: &Path| {
        let revisions = [previous, current];
        // A submodule stands for the files below it.
        let states = revisions.iter().flat_map(|revision| {
            revision.files.range(file.to_owned()..).take_while(|(path, _)| path.starts_with(file))
        });
        let states: Vec<&FileState> =
            states.map(|(_, state)| state).filter(|it| !unrelated.has_file(&it.name)).collect();
        let canonical = top.join(file);
        if files::is_excluded(Path::new(&names.of(&canonical)), &sources.exclude) || is_documentation(file) {
            // A kustomization can name such a file.
            return revisions.iter().flat_map(|revision| &revision.deployers).any(|by| by.files.contains(file));
        }
        let is_manifest = states.iter().any(|state| state.is_link) || files::may_be_manifest(file);
        let mut deployers = revisions.iter().flat_map(|it| &it.deployers).filter(|it| !unrelated.has_site(&it.site));
        states.iter().any(|state| state.is_read || !state.deployers.is_empty())
            || is_manifest && names.is_checked(&canonical)
            || deployers.any(|deployer| !deployer.is_unused() && may_find(deployer, file, is_manifest))
    };
    later.iter().any(|file| is_input(file))
        && changed_files([&previous.files, &current.files]).iter().any(|(file, _)| is_input(file))
}

/// Returns whether a deployer may read a file that its builds have not read, as it does with a new one in its path.
fn may_find(deployer: &Deployer, file: &Path, is_manifest: bool) -> bool {
    // The generators of an ApplicationSet can match any path.
    let is_in_path = deployer.tool == Tool::ArgoSet || deployer.paths.iter().any(|path| file.starts_with(path));
    is_manifest && is_in_path
        || deployer.tool == Tool::Flux && files::name(file) == ".sourceignore"
        || deployer.has_read(file)
        || reads(deployer, file)
        || !deployer.opaque.is_empty() && deployer.scope.covers(is_manifest)
}
