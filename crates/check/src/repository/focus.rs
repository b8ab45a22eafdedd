//! Reviews a part of a work tree.
//!
//! A deployer in any directory can apply or patch that part. So both revisions are first read whole, and then again
//! without the roots that have nothing to do with it.

use super::fields::nodes;
use super::paths::Names;
use super::{Build, Context, Sources, read_current, snapshot};
use crate::input::{Manifest, files};
use crate::inventory::{Deployer, Inventory, Scope, Tool};
use crate::pipeline::affects_others;
use crate::review::changed_files;
use std::collections::{BTreeSet, HashSet};
use std::path::{Path, PathBuf};

/// What the whole of both revisions shows about the user's paths. All paths are relative to the top of the work tree.
#[derive(Clone, Debug)]
pub struct Survey {
    /// The roots outside those paths that the review keeps.
    related: BTreeSet<PathBuf>,
    /// The paths in which neither revision deploys anything.
    unused: BTreeSet<PathBuf>,
}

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
    let survey = Some(Survey::of(&whole));
    drop(whole);
    read(&Sources { survey, ..sources.clone() })
}

/// Returns the names for some sources. They cover the work tree, if there is one.
pub(super) fn names(sources: &Sources) -> Names {
    let names = Names::new(&sources.paths);
    let Some(top) = sources.work_tree.as_deref().filter(|top| !names.is_checked(top)) else { return names };
    let selected = files::select(&sources.paths, &sources.exclude).paths();
    names.widened(top, selected.iter().flat_map(|path| path.canonicalize()))
}

impl Survey {
    fn of(revisions: &[Inventory; 2]) -> Survey {
        let focus: BTreeSet<&PathBuf> = revisions.iter().flat_map(|revision| &revision.focus).collect();
        let listed = revisions.iter().flat_map(|revision| &revision.deployers);
        let mut seen = HashSet::new();
        let deployers = listed.chain(manifests(revisions).flat_map(|it| &it.deployers)).map(|deployer| &**deployer);
        let deployers = Vec::from_iter(deployers.filter(|deployer| seen.insert(std::ptr::from_ref(*deployer))));

        let mut related = related_roots(revisions, &deployers, &focus);
        // Each revision keeps its own named roots. A named link can lead to other ones in the other revision.
        related.retain(|root| !focus.iter().any(|named| root.starts_with(named)));
        let deployed = || deployers.iter().filter(|deployer| !deployer.is_unreached());
        let is_used = |path: &Path| {
            deployed().flat_map(|it| it.root_file.iter().chain(&it.files)).any(|file| file.starts_with(path))
        };
        Survey { related, unused: focus.into_iter().filter(|path| !is_used(path)).cloned().collect() }
    }
}

fn manifests(revisions: &[Inventory; 2]) -> impl Iterator<Item = &Manifest> {
    revisions.iter().flat_map(|revision| revision.input.manifests.iter().chain(&revision.skipped))
}

/// Returns the files of the roots that may read the paths in `focus`, of the other roots of their clusters, and of the
/// roots whose objects apply to every cluster.
fn related_roots(revisions: &[Inventory; 2], deployers: &[&Deployer], focus: &BTreeSet<&PathBuf>) -> BTreeSet<PathBuf> {
    let overlaps = |path: &PathBuf| focus.iter().any(|named| path.starts_with(named) || named.starts_with(path));
    // A file that no cluster builds, such as a ConfigMap that is applied by hand, can be an input of any of them.
    let is_of_cluster = |file: &Path| deployers.iter().any(|it| it.site.is_cluster && it.has_read(file));
    let changed = changed_files(revisions.each_ref().map(|revision| &revision.files));
    let has_loose_input = changed.iter().any(|(file, states)| {
        states.iter().any(|state| state.is_checked) && files::may_be_manifest(file) && !is_of_cluster(file)
    });
    let may_read = |it: &&Deployer| {
        // The generators of an ApplicationSet can match any path.
        it.tool == Tool::ArgoSet && nodes(&it.object, |_, _| false).any(|(key, _)| key == "git")
            || has_loose_input && it.site.is_cluster
            || !it.opaque.is_empty() && !it.is_unused() && it.scope != Scope::Inputs
            || it.root_file.iter().chain(&it.files).chain(&it.inputs).chain(&it.paths).any(overlaps)
    };
    let controllers = manifests(revisions)
        .filter(|it| it.scope.is_some_and(|scope| scope != Scope::Inputs) || it.inputs.iter().any(overlaps));
    let of_controllers = controllers.flat_map(|manifest| &manifest.deployers).map(|deployer| &**deployer);
    let readers = deployers.iter().copied().filter(may_read).chain(of_controllers);
    let mut roots: BTreeSet<&PathBuf> = readers.flat_map(files_of_root).collect();

    let in_trees = deployers.iter().filter(|deployer| files_of_root(deployer).any(|file| roots.contains(file)));
    let clusters: HashSet<_> = in_trees.map(|deployer| &deployer.site).filter(|site| site.is_cluster).collect();
    let neighbours = deployers.iter().filter(|deployer| clusters.iter().any(|site| site.may_overlap(&deployer.site)));
    roots.extend(neighbours.flat_map(|deployer| files_of_root(deployer)));

    let is_context = affects_others(manifests(revisions).map(|manifest| &manifest.value));
    let of_context = manifests(revisions).filter(|manifest| is_context(&manifest.value)).flat_map(|it| &it.deployers);
    roots.extend(of_context.filter(|deployer| !deployer.site.is_cluster).flat_map(|deployer| files_of_root(deployer)));
    roots.into_iter().cloned().collect()
}

/// Returns the file of a deployer's root. A root whose objects are all unknown has only inputs.
fn files_of_root(deployer: &Deployer) -> impl Iterator<Item = &PathBuf> {
    let root = deployer.top();
    root.root_file.iter().chain(root.inputs.iter().filter(|_| root.root_file.is_none()))
}

impl Context<'_> {
    /// Returns whether a canonical path is in one of the user's paths in which nothing is deployed. Naming such a path
    /// asks for its errors.
    pub(super) fn is_in_unused_path(&self, path: &Path) -> bool {
        let key = snapshot::key(self, path);
        self.sources.survey.iter().flat_map(|survey| &survey.unused).any(|unused| key.starts_with(unused))
    }

    /// Returns whether a path is in the work tree, but is neither among the user's paths nor a related root.
    pub(super) fn is_unrelated(&self, path: &Path) -> bool {
        let Some((Survey { related, .. }, top)) = self.sources.survey.as_ref().zip(self.sources.work_tree.as_ref())
        else {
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
