//! Narrows the report of a review to a part of the work tree.
//!
//! All objects are validated and compared, so the result for that part is the same as in a review of the whole.

use super::Effects;
use super::edits::changed_files;
use crate::finding::{Finding, Severity};
use crate::input::{Manifest, files};
use crate::inventory::{Deployer, Inventory, Scope, Site, Tool};
use crate::repository::fields::nodes;
use std::collections::{BTreeSet, HashMap, HashSet};
use std::path::{Path, PathBuf};

/// The clusters and the files that have nothing to do with the user's paths, by their names in a report.
#[derive(Clone, Default)]
pub(crate) struct Unrelated<'a> {
    sites: HashSet<&'a str>,
    /// Those of the sites in which the change edits a root, or a link to one.
    edited_sites: HashSet<&'a str>,
    files: HashSet<&'a str>,
    /// Those of the files that the change edits, or whose root it edits elsewhere.
    edited: HashSet<&'a str>,
    /// All other files. An unknown effect of one is listed under any cluster.
    related_files: HashSet<&'a str>,
    /// The files and the messages of the errors that stop a related deployer, wherever those files are.
    failures: HashSet<(&'a str, &'a str)>,
}

impl<'a> Unrelated<'a> {
    pub fn new(revisions: [&'a Inventory; 2]) -> Self {
        let focus = Vec::from_iter(revisions.iter().flat_map(|revision| &revision.focus));
        if focus.is_empty() || revisions.iter().flat_map(|it| it.files.values()).all(|file| file.is_checked) {
            return Unrelated::default();
        }
        let [previous, current] = revisions.map(deployers_of);
        let roots = related_roots(revisions, &[&previous[..], &current].concat(), &focus);
        let (mut related, mut others, mut relinked) = (Vec::new(), Vec::new(), Vec::new());
        for (revision, deployers) in revisions.into_iter().zip([previous, current]) {
            // A named link can lead to other roots in the other revision.
            let is_in = |paths: &[&PathBuf], file: &Path| paths.iter().any(|named| file.starts_with(named));
            let own = Vec::from_iter(&revision.focus);
            let is_foreign = |it: &Deployer| files_of_root(it).any(|file| is_in(&focus, file) && !is_in(&own, file));
            for deployer in deployers {
                let is_related = is_below(deployer, &roots) && (deployer.site.is_cluster || !is_foreign(deployer));
                relinked.extend(is_foreign(deployer).then_some(deployer));
                if is_related { related.push(deployer) } else { others.push(deployer) }
            }
        }

        let sites = |deployers: &[&'a Deployer]| HashSet::from_iter(deployers.iter().map(|it| it.site.name.as_str()));
        let changed = changed_files(revisions.map(|revision| &revision.files));
        let changed: HashSet<&Path> = changed.into_iter().map(|(file, _)| file).collect();
        let has_edit = |deployer: &&Deployer| {
            let own: HashSet<&Path> = paths_of(deployer).collect();
            changed.iter().any(|file| is_among(file, &own))
        };
        let edited_roots = others.iter().copied().filter(has_edit).flat_map(files_of_root).collect();
        let edited = Vec::from_iter(others.iter().copied().filter(|it| is_below(it, &edited_roots)));
        let of_edited = edited.iter().copied().flat_map(paths_of).collect();
        let of_related = related.iter().copied().flat_map(paths_of).collect();

        let mut unrelated = Unrelated {
            sites: &sites(&others) - &sites(&related),
            edited_sites: &sites(&edited) | &sites(&relinked),
            ..Unrelated::default()
        };
        let failures = revisions[1].failures.iter().filter(|(_, deployer)| !unrelated.has_site(&deployer.site));
        unrelated.failures = failures.map(|(error, _)| (&*error.file, &*error.message)).collect();
        for (path, file) in revisions.into_iter().flat_map(|revision| &revision.files) {
            let name = file.name.trim_start_matches("./");
            // The rules of a source and an excluded deployer can apply to any path.
            let is_global = files::name(path) == ".sourceignore" || !file.deployers.is_empty();
            if is_global || focus.iter().any(|named| path.starts_with(named)) || is_among(path, &of_related) {
                unrelated.related_files.insert(name);
            } else {
                unrelated.files.insert(name);
                unrelated.edited.extend((changed.contains(&**path) || is_among(path, &of_edited)).then_some(name));
            }
        }
        unrelated
    }

    pub fn has_site(&self, site: &Site) -> bool {
        self.sites.contains(site.name.as_str())
    }

    pub fn has_file(&self, name: &str) -> bool {
        self.files.contains(name.trim_start_matches("./"))
    }

    /// Removes the changes of these clusters with their warnings, and the other findings that the user's paths cannot have
    /// caused. `manifests` are the objects to which the findings refer.
    pub fn remove(&self, findings: &mut Vec<Finding>, effects: &mut Effects, manifests: &[Manifest]) {
        let is_kept = |site: &str, object: &str| {
            // A root that nothing has edited can only change because of another one.
            !self.sites.contains(site)
                || !self.edited_sites.contains(site)
                || self.related_files.contains(object)
                || effects.paths.contains(object)
        };
        effects.changes.retain(|change| is_kept(&change.cluster, &change.object));
        let mut of_changes: HashMap<_, bool> = HashMap::new();
        for ((site, object), warnings) in &effects.warnings {
            for warning in warnings {
                *of_changes.entry((&*warning.file, &*warning.message)).or_default() |= is_kept(site, object);
            }
        }
        findings.retain(|finding| {
            let key = (&*finding.file, &*finding.message);
            if let Some(is_kept) = of_changes.get(&key).copied().or(self.failures.contains(&key).then_some(true)) {
                return is_kept;
            }
            let (is_unrelated, is_edited) = match finding.manifest.and_then(|index| manifests.get(index)) {
                Some(Manifest { deployers, .. }) => (
                    deployers.iter().all(|it| self.has_site(&it.site)),
                    deployers.iter().all(|it| self.edited_sites.contains(it.site.name.as_str())),
                ),
                None => (self.has_file(&finding.file), self.edited.contains(finding.file.trim_start_matches("./"))),
            };
            // An object that nothing has edited can only have a new fault because of another root.
            let is_fault = matches!(finding.severity, Severity::Error | Severity::Warning);
            !is_unrelated || is_fault && !finding.kind.is_empty() && !is_edited
        });
    }
}

/// Returns the possible manifests of the previous revision that a review does not report, relative to its top.
pub fn unreported_manifests<'a>(previous: &'a Inventory, current: &'a Inventory) -> Vec<&'a Path> {
    let unrelated = Unrelated::new([previous, current]);
    let found = previous.files.iter().filter(|(_, file)| unrelated.has_file(&file.name));
    found.map(|(path, _)| path.as_path()).filter(|path| files::may_be_manifest(path)).collect()
}

/// Returns each deployer once, including those of plain directories.
fn deployers_of(revision: &Inventory) -> Vec<&Deployer> {
    let of_objects = revision.input.manifests.iter().chain(&revision.skipped).flat_map(|it| &it.deployers);
    let mut seen = HashSet::new();
    let all = revision.deployers.iter().chain(of_objects).map(|deployer| &**deployer);
    all.filter(|deployer| seen.insert(std::ptr::from_ref(*deployer))).collect()
}

fn manifests(revisions: [&Inventory; 2]) -> impl Iterator<Item = &Manifest> {
    revisions.into_iter().flat_map(|revision| revision.input.manifests.iter().chain(&revision.skipped))
}

/// Returns the files of the roots that may read the paths in `focus` or take over their objects, and of the other roots
/// of their clusters.
fn related_roots<'a>(
    revisions: [&'a Inventory; 2],
    deployers: &[&'a Deployer],
    focus: &[&PathBuf],
) -> BTreeSet<&'a PathBuf> {
    let overlaps = |path: &Path| focus.iter().any(|named| path.starts_with(named) || named.starts_with(path));
    // A file that no cluster builds, such as a ConfigMap that is applied by hand, can be an input of any of them.
    let is_of_cluster = |file: &Path| deployers.iter().any(|it| it.site.is_cluster && it.has_read(file));
    let changed = changed_files(revisions.map(|revision| &revision.files));
    let has_loose_input =
        changed.iter().any(|(file, _)| overlaps(file) && files::may_be_manifest(file) && !is_of_cluster(file));
    let may_read = |it: &&Deployer| {
        // The generators of an ApplicationSet can match any path.
        it.tool == Tool::ArgoSet && nodes(&it.object, |_, _| false).any(|(key, _)| key == "git")
            || has_loose_input && it.site.is_cluster
            || !it.opaque.is_empty() && !it.is_unused() && it.scope != Scope::Inputs
            || paths_of(it).chain(it.paths.iter().map(PathBuf::as_path)).any(overlaps)
    };
    let controllers = manifests(revisions).filter(|manifest| {
        manifest.scope.is_some_and(|scope| scope != Scope::Inputs) || manifest.inputs.iter().any(|it| overlaps(it))
    });
    let of_controllers = controllers.flat_map(|manifest| &manifest.deployers).map(|deployer| &**deployer);
    let readers = deployers.iter().copied().filter(may_read).chain(of_controllers);
    let mut roots = readers.flat_map(files_of_root).collect();
    add_neighbours(deployers, &mut roots);
    roots.extend(heirs(revisions, &roots).into_iter().flat_map(files_of_root));
    add_neighbours(deployers, &mut roots);

    // A leftover beside their files may be meant for them.
    let read = deployers.iter().filter(|deployer| is_below(deployer, &roots)).flat_map(|deployer| &deployer.files);
    let directories: HashSet<_> = read.filter_map(|file| file.parent()).filter(|it| it.file_name().is_some()).collect();
    let leftovers = deployers.iter().filter(|deployer| deployer.is_unused()).flat_map(|deployer| &deployer.root_file);
    roots.extend(leftovers.filter(|file| file.parent().is_some_and(|directory| directories.contains(directory))));
    roots
}

/// Returns the current deployers that gain an object which one of some roots loses. A move is listed at its destination.
fn heirs<'a>(revisions: [&'a Inventory; 2], roots: &BTreeSet<&PathBuf>) -> Vec<&'a Deployer> {
    let [previous, current] = revisions.map(|revision| {
        let manifests = revision.input.manifests.iter().chain(&revision.skipped);
        let entries = manifests.flat_map(|manifest| manifest.deployers.iter().map(move |it| (manifest, &**it)));
        let keyed = entries.map(|(it, by)| ((&by.top().root_file, it.value.namespace(), (it.kind(), it.name())), by));
        HashMap::<_, _>::from_iter(keyed)
    });
    let lost = previous.iter().filter(|(key, deployer)| !current.contains_key(key) && is_below(deployer, roots));
    let lost: HashSet<_> = lost.map(|((.., name), _)| name).collect();
    let gained = current.iter().filter(|(key, _)| lost.contains(&key.2) && !previous.contains_key(key));
    gained.map(|(_, deployer)| *deployer).collect()
}

/// Adds the other roots of the same clusters.
fn add_neighbours<'a>(deployers: &[&'a Deployer], roots: &mut BTreeSet<&'a PathBuf>) {
    let sites = deployers.iter().filter(|deployer| is_below(deployer, roots)).map(|deployer| &deployer.site);
    let clusters: HashSet<_> = sites.filter(|site| site.is_cluster).collect();
    let neighbours = deployers.iter().filter(|deployer| clusters.iter().any(|site| site.may_overlap(&deployer.site)));
    roots.extend(neighbours.copied().flat_map(files_of_root));
}

/// Returns the file of a deployer's root. A root whose objects are all unknown has only inputs.
fn files_of_root(deployer: &Deployer) -> impl Iterator<Item = &PathBuf> {
    let root = deployer.top();
    root.root_file.iter().chain(root.inputs.iter().filter(|_| root.root_file.is_none()))
}

fn is_below(deployer: &Deployer, roots: &BTreeSet<&PathBuf>) -> bool {
    files_of_root(deployer).any(|file| roots.contains(file))
}

/// Returns the files and the directories that a deployer is known to read.
fn paths_of(deployer: &Deployer) -> impl Iterator<Item = &Path> {
    deployer.root_file.iter().chain(&deployer.files).chain(&deployer.inputs).map(PathBuf::as_path)
}

fn is_among(file: &Path, paths: &HashSet<&Path>) -> bool {
    file.ancestors().any(|path| paths.contains(path))
}
