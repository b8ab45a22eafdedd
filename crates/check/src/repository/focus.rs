//! Reads a work tree of which the user has named only a part. A deployer in any directory can apply or patch that part,
//! so both revisions are read whole.

use super::fields::list;
use super::paths::{Names, clean};
use super::{Context, Sources, read_current, snapshot};
use crate::input::files::{self, Selection};
use crate::inventory::Inventory;
use object::{Value, yaml};
use std::collections::BTreeSet;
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

/// Returns the files of the kustomizations and the charts that the user has asked for, but that a revision only builds as a
/// part of something else, which can override any of their fields. The user has asked for a named chart, and for a
/// kustomization that no cluster gets, unless it is only a base of another one in a named path.
fn included_roots(revisions: &[Inventory; 2]) -> Vec<PathBuf> {
    let focus = Vec::from_iter(revisions.iter().flat_map(|revision| &revision.focus));
    let is_named = |file: &Path| focus.iter().any(|named| file.starts_with(named));
    let all = revisions.iter().flat_map(|revision| revision.files.keys());
    let candidates = BTreeSet::from_iter(all.filter(|file| !files::is_plain(file) && is_named(file)));
    let is_included = |file: &&PathBuf| {
        let readers = revisions.each_ref().map(|it| Vec::from_iter(it.deployers.iter().filter(|it| it.has_read(file))));
        let is_root = readers.each_ref().map(|all| all.iter().any(|reader| reader.root_file.as_ref() == Some(file)));
        let is_wanted = match focus.iter().any(|named| Some(named.as_path()) == file.parent()) {
            is_own_directory if files::name(file) == "Chart.yaml" => is_own_directory,
            is_own_directory => {
                let is_base = || candidates.iter().any(|other| includes(revisions, other, file));
                readers.iter().flatten().all(|reader| !reader.site.is_cluster)
                    && (is_own_directory || is_root.contains(&true) || !is_base())
            }
        };
        is_wanted && readers.iter().zip(is_root).any(|(all, is_root)| !all.is_empty() && !is_root)
    };
    candidates.iter().copied().filter(is_included).cloned().collect()
}

/// Returns whether a kustomization file lists the directory of another one.
fn includes(revisions: &[Inventory; 2], overlay: &Path, base: &Path) -> bool {
    let texts = revisions.iter().filter_map(|revision| revision.files.get(overlay)?.text.as_ref());
    texts.flat_map(|text| yaml::parse(text.as_bytes())).any(|content| {
        let entries = ["bases", "resources"].into_iter().flat_map(|key| list(&content, &[key]));
        entries
            .filter_map(Value::as_str)
            .any(|entry| Some(&*clean(&overlay.with_file_name("").join(entry))) == base.parent())
    })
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
    /// Returns whether the user's paths are a part of a work tree, and have none of its selected files and charts.
    pub(super) fn names_nothing(&self, selection: &Selection) -> bool {
        let is_named =
            |path: PathBuf| self.names.named().iter().any(|it| path.starts_with(it) || it.starts_with(&path));
        self.surroundings().is_some() && !selection.paths().iter().flat_map(|path| path.canonicalize()).any(is_named)
    }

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
