//! Reviews a part of a work tree.
//!
//! A deployer in any directory can apply or patch that part. So both revisions are first read whole, and then again
//! without the roots that have nothing to do with it.

use super::paths::Names;
use super::{Build, Context, Sources, read_current, snapshot};
use crate::input::files;
use crate::inventory::{Deployer, Inventory, Scope};
use std::collections::{BTreeSet, HashSet};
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
    let whole = read(sources)?;
    if whole[1].focus.is_empty() {
        return Ok(whole);
    }
    let related = Some(related_roots(&whole));
    drop(whole);
    read(&Sources { related, ..sources.clone() })
}

/// Returns the names for some sources. They cover the work tree, if there is one.
pub(super) fn names(sources: &Sources) -> Names {
    let names = Names::new(&sources.paths);
    let Some(top) = sources.work_tree.as_deref().filter(|top| !names.is_checked(top)) else { return names };
    let selected = files::select(&sources.paths, &sources.exclude).paths();
    names.widened(top, selected.iter().flat_map(|path| path.canonicalize()))
}

/// Returns the files of the roots that may read the user's paths in any revision, and of the other roots of their clusters.
fn related_roots(revisions: &[Inventory; 2]) -> BTreeSet<PathBuf> {
    let focus: BTreeSet<&PathBuf> = revisions.iter().flat_map(|revision| &revision.focus).collect();
    let overlaps = |path: &PathBuf| focus.iter().any(|named| path.starts_with(named) || named.starts_with(path));
    let manifests = || revisions.iter().flat_map(|it| it.input.manifests.iter().chain(&it.skipped));
    let listed = revisions.iter().flat_map(|revision| &revision.deployers);
    let mut seen = HashSet::new();
    let deployers = listed.chain(manifests().flat_map(|manifest| &manifest.deployers)).map(|deployer| &**deployer);
    let deployers = Vec::from_iter(deployers.filter(|deployer| seen.insert(std::ptr::from_ref(*deployer))));

    let may_read = |it: &&Deployer| {
        !it.opaque.is_empty() && !it.is_unused() && it.scope != Scope::Inputs
            || it.root_file.iter().chain(&it.files).chain(&it.inputs).chain(&it.paths).any(overlaps)
    };
    let controllers =
        manifests().filter(|it| it.scope.is_some_and(|scope| scope != Scope::Inputs) || it.inputs.iter().any(overlaps));
    let of_controllers = controllers.flat_map(|manifest| &manifest.deployers).map(|deployer| &**deployer);
    let readers = deployers.iter().copied().filter(may_read).chain(of_controllers);
    let mut roots: BTreeSet<&PathBuf> = readers.flat_map(files_of_root).collect();

    let in_trees = deployers.iter().filter(|deployer| files_of_root(deployer).any(|file| roots.contains(file)));
    let clusters: HashSet<_> = in_trees.map(|deployer| &deployer.site).filter(|site| site.is_cluster).collect();
    let neighbours = deployers.iter().filter(|deployer| clusters.iter().any(|site| site.may_overlap(&deployer.site)));
    roots.extend(neighbours.flat_map(|deployer| files_of_root(deployer)));
    // Each revision keeps its own named roots. A named link can lead to other ones in the other revision.
    roots.into_iter().filter(|root| !focus.iter().any(|named| root.starts_with(named))).cloned().collect()
}

/// Returns the file of a deployer's root. A root whose objects are all unknown has only inputs.
fn files_of_root(deployer: &Deployer) -> impl Iterator<Item = &PathBuf> {
    let root = deployer.top();
    root.root_file.iter().chain(root.inputs.iter().filter(|_| root.root_file.is_none()))
}

impl Context<'_> {
    /// Returns whether a path is in the work tree, but is neither among the user's paths nor a related root.
    pub(super) fn is_unrelated(&self, path: &Path) -> bool {
        let Some((related, top)) = self.sources.related.as_ref().zip(self.sources.work_tree.as_ref()) else {
            return false;
        };
        path.canonicalize().is_ok_and(|path| {
            path.starts_with(top) && !self.names.is_named(&path) && !related.contains(&snapshot::key(self, &path))
        })
    }
}

impl Build {
    /// Drops the findings and the unknown parts of unrelated files. Call it before the builds of the roots are added.
    pub(super) fn drop_unrelated(&mut self, context: &Context<'_>) {
        self.findings.retain(|finding| !context.is_unrelated(finding.file.as_ref()));
        self.gaps.retain(|(file, ..), _| !context.is_unrelated(file.as_ref()));
        self.unevaluated.retain(|(_, inputs)| inputs.is_empty() || !inputs.iter().all(|it| context.is_unrelated(it)));
    }
}
