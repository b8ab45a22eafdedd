//! Finds the roots outside of clusters that a change starts to deploy or copies, and places them in the adopting clusters.
//!
//! Something outside the repository may have applied such a root to the same cluster, or nothing may have. So a change is
//! reviewed twice: once without that root, and once as if the cluster had it.

use super::edits::changed_files;
use super::uncompared::is_documentation;
use crate::input::{Manifest, files};
use crate::inventory::pairing::{Revision, shared_suffix};
use crate::inventory::{Deployer, Entry, FileState, Site, Snapshot, Tool, identity};
use crate::repository::kind_of;
use object::Value;
use std::cell::LazyCell;
use std::collections::{BTreeMap, HashMap, HashSet};
use std::path::Path;
use std::ptr;
use std::sync::Arc;

/// A file that the change edits, with its previous and its current state. An added or a deleted one has only one.
type ChangedFile<'a> = (&'a Path, Vec<&'a FileState>);

/// Objects by their kind and their name.
type Namesakes<'a> = HashMap<(&'a str, &'a str), Vec<Entry<'a>>>;

/// The adopted roots of a change.
#[derive(Default)]
pub(crate) struct Adoptions {
    /// The addresses of those that are no roots any more.
    ended: HashSet<usize>,
    /// Copies of their deployers, for each cluster that adopts them.
    pub deployers: Vec<Arc<Deployer>>,
    /// Copies of the objects of those deployers, each with the index of its original.
    objects: Vec<(usize, Manifest)>,
    /// The indexes of the current objects that may have only taken a leftover without a namespace as their template.
    guessed: HashSet<usize>,
}

/// A previous root with all that it deploys.
struct Tree<'a> {
    root: &'a Deployer,
    /// The root, followed by its descendants, parents first.
    deployers: Vec<&'a Deployer>,
    entries: Vec<Entry<'a>>,
}

/// The current deployers and objects that take the place of a tree in one site.
struct Heirs<'a> {
    site: &'a Site,
    deployers: Vec<&'a Deployer>,
    objects: Namesakes<'a>,
}

/// How the heirs of a tree take its objects over.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Takeover {
    /// They include the root as it was. They overwrite their namesakes, and a deployer outside the repository keeps the rest.
    Unchanged,
    /// Like `Unchanged`, but they have files of their own, and the root remains.
    Copied,
    /// They include the root, which the change edits, so a deployer outside the repository prunes the objects that they lack.
    Edited,
    /// They have its files, whose top-level directory is gone, so a deployer outside the repository fails.
    Moved,
    /// They render a chart that the user still lists. If they have one of its objects, they upgrade the same release.
    Release,
}

impl Adoptions {
    pub fn find<'a>(old: Revision<'a>, new: Revision<'a>, snapshots: [&'a Snapshot; 2], namespace: &'a str) -> Self {
        let roots: HashSet<_> = new.deployers.iter().map(|deployer| &deployer.root_file).collect();
        let remains = |root: &Deployer| roots.contains(&root.root_file);
        let changed = LazyCell::new(|| changed_files(snapshots));
        let added = LazyCell::new(|| added_objects(old, new, namespace));
        let mut adoptions = Adoptions::default();
        if new.deployers.is_empty() {
            return adoptions;
        }
        // A deployed root that ends is compared with its successor like any other.
        for tree in Tree::all(old, |root| root.is_unreached() || !root.site.is_cluster && remains(root)) {
            let Some(file) = tree.root.root_file.as_deref() else { continue };
            let top = file.parent().and_then(|directory| directory.iter().next());
            let is_moved = top.is_some_and(|directory| !super::has_path(snapshots[1], directory.as_ref()));
            let is_kept = remains(tree.root);
            let readers =
                if is_moved || is_kept && !tree.is_chart() { Vec::new() } else { new_readers(old, new, file) };
            let copiers = tree.entries.iter().flat_map(|Entry { manifest: old, .. }| {
                let is_copy = |Entry { manifest: new, .. }: &&Entry| {
                    identity(&old.value, namespace) == identity(&new.value, namespace)
                        || old.value.namespace().is_empty() && shared_suffix(old.file(), new.file()) > 0
                };
                let namesakes = added.get(&(old.kind(), old.name())).into_iter().flatten();
                Vec::from_iter(namesakes.filter(is_copy).map(|entry| entry.deployer))
            });
            let (adopters, mut takeover) = match (is_moved, is_kept) {
                (true, _) => (Vec::from_iter(copiers), Takeover::Moved),
                (_, true) if readers.is_empty() => {
                    (Vec::from_iter(copiers.filter(|it| it.site.is_cluster)), Takeover::Copied)
                }
                (_, true) => (readers, Takeover::Release),
                (_, false) => (readers, Takeover::Edited),
            };
            if adopters.is_empty() {
                continue;
            }
            let edited = Vec::from_iter(changed.iter().filter(|file| tree.depends_on(file)));
            if takeover == Takeover::Edited && edited.is_empty() {
                takeover = Takeover::Unchanged;
            }
            adoptions.ended.extend((!is_kept).then(|| address(tree.root)));
            for heirs in Heirs::by_site(new, &adopters) {
                adoptions.add(&tree, &heirs, takeover, &edited);
            }
        }
        adoptions
    }

    /// Returns whether a previous deployer belongs to a leftover that is no root any more.
    pub fn has_ended(&self, old: &Deployer) -> bool {
        self.ended.contains(&address(old.top()))
    }

    /// Returns whether a current object is so unlikely to update its leftover that only a loss is worth a warning.
    pub fn is_guessed(&self, new: &Entry) -> bool {
        self.guessed.contains(&new.index)
    }

    pub fn entries(&self) -> impl Iterator<Item = Entry<'_>> {
        let objects = self.objects.iter();
        objects.flat_map(|(index, manifest)| {
            manifest.deployers.iter().map(move |deployer| Entry { index: *index, manifest, deployer })
        })
    }

    /// Adds the copy of a tree in the site of its heirs. `edited` are its inputs that the change edits.
    fn add(&mut self, tree: &Tree, heirs: &Heirs, takeover: Takeover, edited: &[&ChangedFile]) {
        // Whatever has applied an object without a namespace has supplied one, but not one that its files only now name.
        let may_be_same = |old: &Value, new: &Value| {
            let is_supplied = || old.namespace().is_empty() && !introduce_namespace(edited, new.namespace());
            old.name() == new.name() && (old.namespace() == new.namespace() || is_supplied())
        };
        let heir_of = |old: &Manifest| {
            let namesakes = heirs.objects.get(&(old.kind(), old.name()))?;
            let heir = namesakes.iter().find(|new| may_be_same(&old.value, &new.manifest.value))?;
            Some((heir.index, heir.manifest.value.namespace().to_owned()))
        };
        if takeover == Takeover::Release && tree.entries.iter().all(|old| heir_of(old.manifest).is_none()) {
            return;
        }
        let keeps_rest = matches!(takeover, Takeover::Unchanged | Takeover::Copied);
        // The default rendering of a chart has other names and values than any release, so only its templates are compared.
        let has_defaults = takeover == Takeover::Unchanged && tree.is_chart();
        let mut copies: HashMap<usize, Arc<Deployer>> = HashMap::new();
        for &old in &tree.deployers {
            let mut copy = Deployer { doubt: None, site: heirs.site.clone(), ..old.clone() };
            copy.root_file.take_if(|_| !matches!(takeover, Takeover::Unchanged | Takeover::Edited));
            if let Some(parent) = &old.parent {
                let Some(parent) = copies.get(&address(parent)) else { continue };
                match heirs.deployers.iter().find(|new| new.tool == old.tool && may_be_same(&old.object, &new.object)) {
                    Some(new) => {
                        Arc::make_mut(&mut copy.object).metadata_mut().insert("namespace", new.object.namespace());
                        (copy.name, copy.normalized_name) = (new.name.clone(), new.normalized_name.clone());
                    }
                    None if keeps_rest && parent.tool == Tool::User => continue,
                    None => {}
                }
                copy.parent = Some(parent.clone());
                copy.site = parent.site.below(&copy, old.destination.as_deref());
            } else if keeps_rest {
                // Its unknown objects stay too.
                (copy.opaque, copy.extent) = Default::default();
            }
            let copy = Arc::new(copy);
            self.deployers.push(copy.clone());
            copies.insert(address(old), copy);
        }
        for Entry { index, manifest, deployer } in &tree.entries {
            // An heir can also overwrite the object of a deployer that keeps running.
            let Some(deployer) = copies.get(&address(deployer)).or(copies.get(&address(tree.root))) else { continue };
            let mut copy = Manifest { deployers: vec![deployer.clone()], ..(*manifest).clone() };
            match heir_of(manifest) {
                _ if has_defaults && deployer.tool == Tool::User && heirs.render_template_of(manifest) => continue,
                Some((heir, namespace)) if namespace != manifest.value.namespace() => {
                    self.guessed.extend((takeover == Takeover::Copied).then_some(heir));
                    copy.value.metadata_mut().insert("namespace", namespace);
                }
                Some(_) => {}
                None if keeps_rest && !has_defaults && deployer.tool == Tool::User => continue,
                None => {}
            }
            self.objects.push((*index, copy));
        }
    }
}

impl<'a> Tree<'a> {
    /// Returns the trees of the roots that satisfy a condition.
    fn all(revision: Revision<'a>, is_wanted: impl Fn(&Deployer) -> bool) -> Vec<Self> {
        // A repository with only plain files has no list of deployers.
        let deployers = revision.deployers.iter().map(Arc::as_ref).chain(revision.entries.iter().map(|it| it.deployer));
        let mut seen = HashSet::new();
        let deployers = Vec::from_iter(deployers.filter(|deployer| seen.insert(address(deployer))));
        let roots = deployers.iter().filter(|it| it.parent.is_none() && is_wanted(it));
        let mut trees = Vec::from_iter(roots.map(|root| Tree { root, deployers: Vec::new(), entries: Vec::new() }));
        let positions: HashMap<_, usize> = trees.iter().map(|tree| address(tree.root)).zip(0..).collect();
        let position = |deployer: &Deployer| positions.get(&address(deployer.top())).copied();
        for deployer in deployers {
            position(deployer).into_iter().for_each(|at| trees[at].deployers.push(deployer));
        }
        for entry in revision.entries {
            position(entry.deployer).into_iter().for_each(|at| trees[at].entries.push(*entry));
        }
        trees
    }

    fn is_chart(&self) -> bool {
        self.root.chart.is_some()
    }

    /// Returns whether a changed file can alter one of its builds. An added one can, as can any file of a chart.
    fn depends_on(&self, (file, states): &ChangedFile) -> bool {
        let is_new = states.len() == 1;
        let directory = self.root.root_file.as_deref().and_then(Path::parent);
        let paths = self.deployers.iter().flat_map(|deployer| &deployer.paths).map(AsRef::as_ref);
        let is_within = paths.chain(directory).any(|path| file.starts_with(path)) && !is_documentation(file);
        let is_above = directory.zip(file.parent()).is_some_and(|(own, other)| own.starts_with(other));
        self.deployers.iter().any(|deployer| deployer.has_read(file))
            || is_within && (is_new || self.is_chart())
            || is_above && is_new && files::KUSTOMIZATIONS.contains(&files::name(file))
    }
}

impl<'a> Heirs<'a> {
    /// Returns the `adopters` with their descendants and their objects.
    fn by_site(revision: Revision<'a>, adopters: &[&'a Deployer]) -> Vec<Self> {
        let mut sites: BTreeMap<&Site, HashSet<usize>> = BTreeMap::new();
        adopters.iter().for_each(|adopter| _ = sites.entry(&adopter.site).or_default().insert(address(adopter)));
        let of_site = |(site, adopters): (&'a Site, HashSet<usize>)| {
            let is_heir = |deployer: &Deployer| deployer.lineage().any(|it| adopters.contains(&address(it)));
            let objects = by_name(revision.entries.iter().filter(|entry| is_heir(entry.deployer)));
            let deployers = revision.deployers.iter().map(Arc::as_ref).filter(|it| is_heir(it)).collect();
            Heirs { site, deployers, objects }
        };
        sites.into_iter().map(of_site).collect()
    }

    /// Returns whether they have an object of the same kind from the template of another one.
    fn render_template_of(&self, old: &Manifest) -> bool {
        let has_same_file = |new: &Manifest| shared_suffix(old.file(), new.file()) > 0;
        let mut all = self.objects.values().flatten().map(|entry| entry.manifest);
        all.any(|new| kind_of(&new.value) == kind_of(&old.value) && has_same_file(new))
    }
}

fn address(deployer: &Deployer) -> usize {
    ptr::from_ref(deployer).addr()
}

/// Returns the current deployers that read the file of a previous root for the first time, other than that root.
fn new_readers<'a>(old: Revision<'a>, new: Revision<'a>, file: &Path) -> Vec<&'a Deployer> {
    let readers = |revision: Revision<'a>| {
        let others = revision.deployers.iter().filter(|it| !it.is_unreached() && it.root_file.as_deref() != Some(file));
        Vec::from_iter(others.map(Arc::as_ref).filter(|deployer| deployer.has_read(file)))
    };
    let (known, mut current) = (readers(old), readers(new));
    current.retain(|reader| known.iter().all(|other| other.name != reader.name));
    current
}

/// Returns the objects that only the current revision deploys, or deploys to a cluster.
fn added_objects<'a>(old: Revision<'a>, new: Revision<'a>, namespace: &str) -> Namesakes<'a> {
    let deployed = |revision: Revision<'a>| revision.entries.iter().filter(|entry| !entry.deployer.is_unreached());
    let key = |entry: &Entry<'a>, is_in_cluster: bool| (identity(&entry.manifest.value, namespace), is_in_cluster);
    let known: HashSet<_> = deployed(old).map(|entry| key(entry, entry.deployer.site.is_cluster)).collect();
    by_name(
        deployed(new)
            .filter(|it| !known.contains(&key(it, true)) && !known.contains(&key(it, it.deployer.site.is_cluster))),
    )
}

fn by_name<'a>(entries: impl Iterator<Item = &'a Entry<'a>>) -> Namesakes<'a> {
    let mut namesakes = Namesakes::new();
    entries.for_each(|entry| namesakes.entry((entry.manifest.kind(), entry.manifest.name())).or_default().push(*entry));
    namesakes
}

/// Returns whether one of some files names a namespace only after the change.
fn introduce_namespace(files: &[&ChangedFile], namespace: &str) -> bool {
    let names_it = |state: &FileState| {
        let text = state.text.as_deref().unwrap_or_default();
        let mut values = text.split("namespace:").skip(1).map(|rest| rest.trim_start_matches([' ', '"', '\'']));
        values.any(|value| value.split(|it: char| !it.is_alphanumeric() && it != '-').next() == Some(namespace))
    };
    files.iter().any(|(_, states)| match states[..] {
        [old, new] => !names_it(old) && names_it(new),
        _ => states.iter().any(|state| names_it(state)),
    })
}
