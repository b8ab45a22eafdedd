//! Proves from its content that the edit of a file endangers no data, whatever reads that file.

use super::edits::changed_fields;
use super::fate::{Fate, Successors};
use super::loss::is_at_stake;
use super::{Review, harmless};
use crate::input::files::{self, KUSTOMIZATIONS};
use crate::input::origin::Origin;
use crate::input::type_of;
use crate::inventory::{Deployer, Entry, Interim, Snapshot};
use crate::repository::fields::list;
use object::{Value, yaml};
use std::collections::{BTreeSet, HashSet};
use std::path::{Path, PathBuf};

/// The fields of a kustomization that list the sources of its objects.
const SOURCES: [&str; 3] = ["bases", "components", "resources"];
/// The fields of a kustomization that decide the identities of all of its objects.
const NAMING: [&str; 3] = ["namePrefix", "nameSuffix", "namespace"];

/// The evidence about the files that a known build has read.
pub(super) struct Proofs<'a> {
    snapshots: [&'a Snapshot; 2],
    /// The deployers of the previous and the current revision.
    deployers: [Vec<&'a Deployer>; 2],
    /// Their entries that can hold or deploy data, each with its status in the review.
    at_stake: [Vec<(&'a Entry<'a>, Status)>; 2],
    /// The previous versions of the updated ones, with their changed fields.
    updates: Vec<(&'a Entry<'a>, BTreeSet<String>)>,
    /// The addresses of the deployers that render a chart whose templates are not among the files.
    packed: HashSet<usize>,
}

/// What the review shows for an object.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Status {
    Applied,
    Deleted,
    /// It is no longer applied. Another deployer can prune it.
    Dropped,
}

impl<'a> Proofs<'a> {
    pub fn new(review: &Review<'a>, successors: &Successors<'a>, snapshots: [&'a Snapshot; 2]) -> Self {
        let has_data = |(entry, _): &(&Entry, Status)| is_at_stake(&entry.manifest.value) || entry.has_password();
        let (mut previous, mut current, mut updates) = (Vec::new(), Vec::new(), Vec::new());
        for (position, entry) in review.new.entries.iter().enumerate() {
            let before = review.previous(position);
            let before = before.map(|before| (before, Status::Applied)).filter(has_data);
            if let Some((before, _)) = before.filter(|(before, _)| before.manifest.value != entry.manifest.value) {
                updates.push((before, changed_fields(&before.manifest.value, &entry.manifest.value)));
            }
            previous.extend(before);
            current.extend(Some((entry, Status::Applied)).filter(has_data));
        }
        let removed = review.pairing.removed(review.old).map(|(_, entry)| {
            match successors.fate(entry.deployer, &entry.manifest.value, false) {
                Fate::Deleted(_) => (entry, Status::Deleted),
                Fate::Kept | Fate::Orphaned | Fate::Unknown => (entry, Status::Dropped),
            }
        });
        previous.extend(removed.filter(has_data));
        let entries = review.old.entries.iter().chain(review.new.entries);
        let packed = entries.filter(|entry| matches!(entry.manifest.origin, Origin::Packed { .. }));
        Proofs {
            snapshots,
            deployers: [review.old, review.new].map(|revision| revision.deployers.iter().map(|it| &**it).collect()),
            at_stake: [previous, current],
            updates,
            packed: packed.map(|entry| std::ptr::from_ref(entry.deployer).addr()).collect(),
        }
    }

    /// Returns whether the edit of a file can delete no data in any reader, apart from what the review lists.
    pub fn is_inert(&self, path: &Path) -> bool {
        let is_in_chart = (0..2).any(|revision| self.is_in_chart(revision, path));
        let [Some(old), Some(new)] = &self.snapshots.map(|snapshot| documents(snapshot, path)) else { return false };
        // With other values, a template can render anything.
        if is_in_chart && is_template(path) {
            false
        } else if KUSTOMIZATIONS.contains(&files::name(path)) {
            self.is_kustomization_inert(path, old.first(), new.first())
        } else if !is_in_chart && old.iter().chain(new).all(is_object) {
            self.lists_changes(old, new)
        } else {
            have_harmless_values(old, new)
        }
    }

    /// Returns whether the review shows the change of each object of a plain manifest that can hold or deploy data.
    fn lists_changes(&self, old: &[Value], new: &[Value]) -> bool {
        let identity =
            |object: &'_ Value| (type_of(object).2.to_owned(), object.namespace().to_owned(), object.name().to_owned());
        old.iter().filter(|before| !new.contains(before)).all(|before| {
            let after = new.iter().find(|after| identity(after) == identity(before));
            match after {
                _ if !is_at_stake(before) && !after.is_some_and(is_at_stake) => true,
                Some(after) => changed_fields(before, after).iter().all(|field| self.lists_update(before, field)),
                None => {
                    self.at_stake[0].iter().any(|(it, status)| *status == Status::Deleted && is_built_from(it, before))
                }
            }
        })
    }

    /// Returns whether the edit of a written field reaches a known build, in which no patch overrides it.
    fn lists_update(&self, written: &Value, field: &str) -> bool {
        let mut updates = self.updates.iter().filter(|(entry, _)| is_built_from(entry, written));
        // A patch can add items to a list.
        let unnumbered = |field: &str| field.replace(|c: char| c.is_ascii_digit(), "");
        updates.any(|(_, fields)| fields.iter().any(|built| unnumbered(built) == unnumbered(field)))
    }

    fn is_kustomization_inert(&self, path: &Path, old: Option<&Value>, new: Option<&Value>) -> bool {
        // The files that it lists are edits of their own.
        let Some(old) = old else { return self.has_inert_builds(path, true) };
        let new = new.unwrap_or(&Value::Null);
        let directory = path.parent().unwrap_or(path);
        let exists = |entry: &Value| {
            let listed = crate::repository::clean_path(&directory.join(entry.as_str().unwrap_or_default()));
            let [before, after] = self.snapshots.map(|snapshot| files_below(snapshot, &listed).next().is_some());
            after || !before
        };
        let keeps =
            |key: &&str| list(old, &[key]).iter().all(|entry| list(new, &[key]).contains(entry) || !exists(entry));
        let keeps_objects = SOURCES.iter().all(keeps) && NAMING.iter().all(|key| old.get(key) == new.get(key));
        let is_of_list =
            |field: &String| ["images", "resources"].iter().any(|key| field.split(['.', '[']).next() == Some(key));
        // Another kustomization of a known build can make up for a lost entry, which then shows no difference.
        keeps_objects && changed_fields(old, new).iter().all(is_of_list) || self.has_inert_builds(path, keeps_objects)
    }

    /// Returns whether the builds that have read a file have nothing that can hold or deploy data. With `allows_data`, they
    /// may have such objects if they leave out none, and if the review has the same result for any deployer.
    fn has_inert_builds(&self, path: &Path, allows_data: bool) -> bool {
        let builds = (0..2).flat_map(|revision| self.deployers[revision].iter().map(move |it| (revision, *it)));
        let builds = Vec::from_iter(builds.filter(|(_, deployer)| deployer.has_read(path)));
        let existed = self.snapshots[0].contains_key(path);
        let is_inert = |&(revision, deployer): &(usize, &Deployer)| {
            let own = self.at_stake[revision].iter().filter(|(entry, _)| std::ptr::eq(entry.deployer, deployer));
            let own = Vec::from_iter(own);
            let is_shown = |object: &Value| own.iter().any(|(entry, _)| is_built_from(entry, object));
            let snapshot = self.snapshots[revision];
            let hides_data = |file: &Path| {
                let written = documents(snapshot, file).unwrap_or_default();
                self.is_in_chart(revision, file)
                    || written.iter().any(|object| is_object(object) && is_at_stake(object) && !is_shown(object))
            };
            // Another edit can make up for this one, as when a patch moves from a base to this overlay.
            let is_edited = |file: &PathBuf| {
                let [old, new] = self.snapshots.map(|snapshot| snapshot.get(file).map(|state| &state.digest));
                file != path && KUSTOMIZATIONS.contains(&files::name(file)) && old != new
            };
            let is_compensated = deployer.files.iter().any(is_edited) || !matches!(deployer.interim, Interim::Absent);
            !self.packed.contains(&std::ptr::from_ref(deployer).addr())
                && own
                    .iter()
                    .all(|(_, status)| allows_data && !(is_compensated && existed) && *status != Status::Dropped)
                && !deployer.files.iter().flat_map(|path| files_below(snapshot, path)).any(hides_data)
        };
        !builds.is_empty() && builds.iter().all(is_inert)
    }

    fn is_in_chart(&self, revision: usize, file: &Path) -> bool {
        file.ancestors().skip(1).any(|directory| self.snapshots[revision].contains_key(&directory.join("Chart.yaml")))
    }
}

fn files_below<'s>(snapshot: &'s Snapshot, path: &'s Path) -> impl Iterator<Item = &'s Path> {
    snapshot.range(path.to_owned()..).map(|(file, _)| file.as_path()).take_while(move |file| file.starts_with(path))
}

/// Returns the documents of a file, or `None` if they are unknown. An absent file has none.
pub(super) fn documents(snapshot: &Snapshot, path: &Path) -> Option<Vec<Value>> {
    let Some(state) = snapshot.get(path) else { return Some(Vec::new()) };
    let parsed = yaml::parse_all(state.text.as_ref()?.as_bytes()).ok()?;
    Some(parsed.into_iter().map(|(document, _)| document).filter(|document| !document.is_null()).collect())
}

/// Like [`has_harmless_values`], for two versions of the documents of a file.
fn have_harmless_values(old: &[Value], new: &[Value]) -> bool {
    old.len() == new.len() && old.iter().zip(new).all(|(old, new)| has_harmless_values(old, new))
}

/// Returns whether two versions of some settings differ only in fields such as images and compute resources.
fn has_harmless_values(old: &Value, new: &Value) -> bool {
    // Unlike in an object, no top-level key is special. A nested version can be that of a chart.
    let is_harmless =
        |field: &String| harmless::allows_any_value(&format!("values.{field}")) && !field.ends_with(".version");
    // These replace images, in a kustomization or in the overrides of an Application.
    let is_image = |field: &String| ["images[", "kustomize.images"].iter().any(|start| field.starts_with(start));
    changed_fields(old, new).iter().all(|field| !field.is_empty() && (is_harmless(field) || is_image(field)))
        && harmless::lost_part("", old, new).is_none_or(|part| is_image(&format!("{part}[")) || part == "kustomize")
}

pub(super) fn is_object(document: &Value) -> bool {
    let (group, version, kind) = type_of(document);
    group != "kustomize.config.k8s.io" && ![version, kind, document.name()].contains(&"") && version != "builtin"
}

/// Returns whether an entry is the result of a written object.
pub(super) fn is_built_from(entry: &Entry, written: &Value) -> bool {
    let base = match &entry.manifest.origin {
        Origin::Kustomize { base, .. } => base,
        Origin::File | Origin::Helm { .. } | Origin::Packed { .. } => &entry.manifest.value,
    };
    let is_same = |object: &Value| (type_of(object).2, object.name()) == (type_of(written).2, written.name());
    is_same(base) || is_same(&entry.manifest.value)
}

fn is_template(file: &Path) -> bool {
    file.iter().any(|step| step == "templates")
}
