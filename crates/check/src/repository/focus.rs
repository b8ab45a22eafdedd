//! Reads a work tree of which the user has named only a part. A deployer in any directory can apply or patch that part,
//! so both revisions are read whole.

use super::paths::Names;
use super::{Context, Sources, read_current, snapshot};
use crate::input::files;
use crate::inventory::Inventory;
use std::path::{Path, PathBuf};

/// Returns the previous and the current revision of a work tree. `read_previous` reads the counterparts of some sources.
pub fn read_revisions<E>(
    sources: &Sources,
    read_previous: impl Fn(&Sources) -> Result<Inventory, E>,
) -> Result<[Inventory; 2], E> {
    let read = |sources: &Sources| {
        let previous = read_previous(sources)?;
        let current = read_current(sources, Some(&previous));
        Ok([previous, current])
    };
    let revisions = read(sources)?;
    let (unused, included) = (unused_paths(&revisions), included_roots(&revisions));
    if unused.is_empty() && included.is_empty() {
        return Ok(revisions);
    }
    drop(revisions);
    read(&Sources { unused, included, ..sources.clone() })
}

/// Returns the files of the kustomizations and the charts that the user has asked for, but that are only built as a part
/// of something else, which can override any of their fields. The user has asked for a named chart, and for a
/// kustomization in a named path that no cluster gets.
fn included_roots(revisions: &[Inventory; 2]) -> Vec<PathBuf> {
    let focus = Vec::from_iter(revisions.iter().flat_map(|revision| &revision.focus));
    let is_included = |file: &&PathBuf| {
        let deployers = revisions.iter().flat_map(|revision| &revision.deployers);
        let readers = Vec::from_iter(deployers.filter(|deployer| deployer.has_read(file)));
        let is_wanted = match files::name(file) {
            "Chart.yaml" => focus.iter().any(|named| Some(named.as_path()) == file.parent()),
            _ => readers.iter().all(|reader| !reader.site.is_cluster),
        };
        is_wanted && !readers.is_empty() && readers.iter().all(|reader| reader.root_file.as_ref() != Some(file))
    };
    let files = revisions.iter().flat_map(|revision| revision.files.keys()).filter(|file| !files::is_plain(file));
    files.filter(|file| focus.iter().any(|named| file.starts_with(named))).filter(is_included).cloned().collect()
}

/// Returns those of the user's paths that have leftovers, and in which neither revision deploys anything.
fn unused_paths(revisions: &[Inventory; 2]) -> Vec<PathBuf> {
    let has_files = |path: &Path, is_unreached: bool| {
        let deployers = revisions.iter().flat_map(|revision| &revision.deployers);
        let selected = deployers.filter(|deployer| deployer.is_unreached() == is_unreached);
        selected.flat_map(|it| it.root_file.iter().chain(&it.files)).any(|file| file.starts_with(path))
    };
    let named = revisions.iter().flat_map(|revision| &revision.focus);
    named.filter(|path| !has_files(path, false) && has_files(path, true)).cloned().collect()
}

/// Returns the names for some sources. They cover the work tree, if there is one.
pub(super) fn names(sources: &Sources) -> Names {
    let names = Names::new(&sources.paths);
    let Some(top) = sources.work_tree.as_deref().filter(|top| !names.is_checked(top)) else { return names };
    let selected = files::select(&sources.paths, &sources.exclude).paths();
    names.widened(top, selected.iter().flat_map(|path| path.canonicalize()))
}

impl Context<'_> {
    /// Returns whether a canonical kustomization file or `Chart.yaml` is a root even if something else includes it.
    pub(super) fn is_included_root(&self, file: &Path) -> bool {
        self.sources.included.iter().any(|included| *included == snapshot::key(self, file))
    }

    /// Returns the files of `--values` for a canonical chart. They are not meant for the rest of a work tree.
    pub(super) fn values_of(&self, chart: &Path) -> &[PathBuf] {
        let is_named = self.names.named().iter().any(|named| chart.starts_with(named) || named.starts_with(chart));
        if is_named || self.surroundings().is_none() { &self.sources.values } else { &[] }
    }

    /// Returns whether a canonical path is in one of the user's paths in which nothing is deployed. Naming such a path
    /// asks for its errors.
    pub(super) fn is_in_unused_path(&self, path: &Path) -> bool {
        self.sources.unused.iter().any(|unused| snapshot::key(self, path).starts_with(unused))
    }
}
