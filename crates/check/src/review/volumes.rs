//! Finds the workloads that leave their data behind, as a renamed StatefulSet does.

use super::{Action, Change, Review, is_accepted};
use crate::field;
use crate::finding::{Diagnostic, Finding, Severity};
use crate::input::pod_spec_path;
use crate::inventory::{Entry, Site};
use crate::repository::fields::{entries, given, is_true, list, text};
use object::{Value, json};
use std::collections::{BTreeMap, HashSet};
use std::path::{Path, PathBuf};

/// The types of volumes whose content comes from other objects.
const DERIVED_TYPES: [&str; 6] = ["configMap", "downwardAPI", "gitRepo", "image", "projected", "secret"];

/// The directories that belong to a node's operating system.
const SYSTEM_DIRECTORIES: [&str; 8] = ["/dev", "/etc", "/lib", "/proc", "/run", "/sys", "/var/log", "/var/run"];

#[derive(Clone, PartialEq, Eq, Hash)]
enum Storage<'a> {
    /// The namespace and the name of a claim. The first claim of a StatefulSet's template stands for all of them.
    Claim(&'a str, String),
    /// The fields that locate a writable volume of another lasting type, such as `hostPath` or `nfs`.
    Inline(BTreeMap<String, String>),
    /// An empty volume that ends with its Pod.
    Scratch,
    /// Files that the container does not create.
    Provided,
}

/// A volume in a container that runs as long as its Pod. A webhook or an operator may mount a claim that no such container
/// names, so that counts as a mount at the volume's name in a container without a name.
struct Mount<'a> {
    container: &'a str,
    volume: &'a str,
    path: &'a Path,
    storage: Storage<'a>,
    sub_path: &'a str,
}

/// The volumes of one object.
#[derive(Default)]
struct Volumes<'a> {
    /// The claims that it creates, each with its manifest or template.
    defined: Vec<(Storage<'a>, &'a Value)>,
    mounts: Vec<Mount<'a>>,
}

/// The storage of all objects, by site.
#[derive(Default)]
struct Usage<'a, 'v> {
    /// The storage that a workload mounts after the change.
    mounted: HashSet<(&'a Site, &'v Storage<'a>)>,
    /// The claims that start with content, and that no workload has mounted before.
    restored: HashSet<(&'a Site, &'v Storage<'a>)>,
    /// The claims whose loss has its own warning, or is accepted.
    reported: HashSet<(&'a Site, &'v Storage<'a>)>,
}

/// Returns a warning for each workload that no longer finds its data after the change. The losses among `changes` have
/// their own warnings.
pub(super) fn abandoned(review: &Review, changes: &[Change]) -> Vec<Finding> {
    let previous = Vec::from_iter(review.old.entries.iter().map(|old| Volumes::of(review, old)));
    let mut current = Vec::from_iter(review.new.entries.iter().map(|new| Volumes::of(review, new)));
    for (after, position) in current.iter_mut().zip(&review.pairing.previous) {
        let Some(before) = position.map(|position| &previous[position].mounts) else { continue };
        // A container can stop mounting a volume that stays in the Pod.
        let was_in_container = |new: &Mount| before.iter().any(|old| old.storage == new.storage && old.is_explicit());
        after.mounts.retain(|new| new.is_explicit() || !was_in_container(new));
    }
    let usage = Usage::of(review, changes, &previous, &current);

    let mut findings = Vec::new();
    let mut added = Vec::new();
    for ((new, after), position) in review.new.entries.iter().zip(&current).zip(&review.pairing.previous) {
        let site = &new.deployer.site;
        match position.map(|position| &previous[position].mounts) {
            Some(before) => {
                let left = before.iter().find(|old| usage.is_left(site, old, before, &after.mounts));
                findings.extend(left.map(|mount| warning(review, new, site, mount, "it")));
            }
            None => added.push((new, &after.mounts[..])),
        }
    }

    let has_additions = changes.iter().any(|change| change.action == Action::Add);
    // An orphan keeps its claims, which matters only if something replaces it.
    let ends = |change: &Change| change.action == Action::Delete || change.action == Action::Orphan && has_additions;
    // A Job has usually finished, so its removal changes no mount.
    for (position, old) in review.pairing.removed(review.old).filter(|(_, old)| old.manifest.kind() != "Job") {
        let (site, before) = (review.pairing.site(old.deployer), &previous[position].mounts);
        let after = replacement(old, site, before, &added);
        let mut owned = before.iter().filter(|mount| after.is_some() || matches!(mount.storage, Storage::Claim(..)));
        if let Some(left) = owned.find(|mount| usage.is_left(site, mount, before, after.unwrap_or_default()))
            && changes_of(changes, site, old.manifest.qualified_name()).any(ends)
        {
            findings.push(warning(review, old, site, left, "any replacement"));
        }
    }
    findings
}

/// Returns the mounts of the added workload that most resembles a removed one. It must have its name or its namespace, and
/// a volume at the path of a lasting one.
fn replacement<'v>(
    old: &Entry,
    site: &Site,
    before: &[Mount],
    added: &[(&Entry, &'v [Mount<'v>])],
) -> Option<&'v [Mount<'v>]> {
    let candidates = added.iter().filter(|(new, _)| new.deployer.site == *site).filter_map(|&(new, after)| {
        let pairs =
            before.iter().filter(|it| it.is_lasting()).flat_map(|it| after.iter().map(move |other| (it, other)));
        let pairs = Vec::from_iter(pairs.filter(|(it, other)| it.path == other.path));
        let has_name = new.manifest.name() == old.manifest.name();
        let is_related = has_name || new.manifest.value.namespace() == old.manifest.value.namespace();
        let kept = pairs.iter().filter(|(it, other)| it.storage == other.storage).count();
        (is_related && !pairs.is_empty()).then_some(((has_name, kept, pairs.len()), after))
    });
    candidates.max_by_key(|(likeness, _)| *likeness).map(|(_, after)| after)
}

fn changes_of<'c>(changes: &'c [Change], site: &'c Site, name: String) -> impl Iterator<Item = &'c Change> {
    changes.iter().filter(move |change| change.object == name && change.cluster == site.name)
}

fn warning(review: &Review, workload: &Entry, site: &Site, mount: &Mount, subject: &str) -> Finding {
    let volume = match &mount.storage {
        Storage::Claim(_, name) => format!("claim {name}"),
        _ => format!("previous volume {}", mount.volume),
    };
    let doubt = super::uncompared::unreached_suffix(workload.deployer);
    let message = format!("its data is left behind in the {volume}, so {subject} starts with empty volumes{doubt}");
    let severity =
        if is_accepted(review.settings, workload.manifest, site) { Severity::Note } else { Severity::Warning };
    workload.manifest.finding(Diagnostic::new(severity, "", message))
}

impl<'a, 'v> Usage<'a, 'v> {
    fn of(review: &Review<'a>, changes: &[Change], previous: &'v [Volumes<'a>], current: &'v [Volumes<'a>]) -> Self {
        let mut usage = Usage::default();
        let mut used = HashSet::new();
        for (old, before) in review.old.entries.iter().zip(previous) {
            let site = review.pairing.site(old.deployer);
            used.extend(before.mounts.iter().map(|mount| (site, &mount.storage)));
            for (claim, _) in &before.defined {
                let names = [old.manifest.qualified_name(), format!("Namespace/{}", old.manifest.value.namespace())];
                let mut listed = names.into_iter().flat_map(|name| changes_of(changes, site, name));
                if listed.any(|change| change.loses_data) || is_accepted(review.settings, old.manifest, site) {
                    usage.reported.insert((site, claim));
                }
            }
        }
        for (new, after) in review.new.entries.iter().zip(current) {
            let site = &new.deployer.site;
            usage.mounted.extend(after.mounts.iter().map(|mount| (site, &mount.storage)));
            let filled = after.defined.iter().filter(|(_, declaration)| has_content(declaration));
            usage.restored.extend(filled.map(|(claim, _)| (site, claim)).filter(|key| !used.contains(key)));
        }
        usage
    }

    /// Returns whether a path that showed the data of `old` shows something else now, other than a restored claim. `before`
    /// and `after` are all mounts of the workload.
    fn is_left(&self, site: &Site, old: &Mount, before: &[Mount], after: &[Mount]) -> bool {
        if !old.is_lasting() || self.reported.contains(&(site, &old.storage)) {
            return false;
        }
        let has = |mounts: &[Mount], container: &str| mounts.iter().any(|mount| mount.container == container);
        // An added container may be a renamed one.
        let is_successor =
            |new: &&Mount| new.container == old.container || !has(after, old.container) && !has(before, new.container);
        let before = Vec::from_iter(before.iter().filter(|mount| mount.container == old.container));
        let after = Vec::from_iter(after.iter().filter(is_successor));
        let is_gained = |new: &&Mount| new.is_lasting() && before.iter().all(|it| it.path != new.path);
        let is_lost_at = |path: &Path| match innermost(&after, path) {
            Some(new) if new.storage == old.storage => new.directory(path) != old.directory(path),
            Some(new) => !self.restored.contains(&(site, &new.storage)),
            // A container can give up a volume that is still in use, unless it expects the data elsewhere.
            None => !self.mounted.contains(&(site, &old.storage)) || old.is_explicit() && after.iter().any(is_gained),
        };
        let covering = after.iter().filter(|new| new.storage != Storage::Provided).map(|new| new.path);
        let covering = covering.filter(|path| innermost(&before, path).is_some_and(|shown| shown.path == old.path));
        covering.chain([old.path]).any(is_lost_at)
    }
}

/// Returns the mount that a container sees at a path.
fn innermost<'v, 'a>(mounts: &[&'v Mount<'a>], path: &Path) -> Option<&'v Mount<'a>> {
    mounts.iter().copied().filter(|mount| path.starts_with(mount.path)).max_by_key(|mount| mount.path)
}

impl Mount<'_> {
    fn is_lasting(&self) -> bool {
        matches!(self.storage, Storage::Claim(..) | Storage::Inline(_))
    }

    fn is_explicit(&self) -> bool {
        !self.container.is_empty()
    }

    /// Returns the directory of the volume that appears at a path of the container.
    fn directory(&self, path: &Path) -> PathBuf {
        Path::new("/").join(self.sub_path).join(path.strip_prefix(self.path).unwrap_or(path))
    }
}

impl<'a> Volumes<'a> {
    fn of(review: &Review<'a>, entry: &Entry<'a>) -> Self {
        let mut found = Volumes::default();
        let object = &entry.manifest.value;
        let claim = |name: &str| Storage::Claim(review.identity(entry)[2], name.to_owned());
        if entry.manifest.kind() == "PersistentVolumeClaim" {
            found.defined.push((claim(object.name()), object));
        }
        let Some(pod) = pod_spec_path(object).and_then(|path| object.at(path)) else { return found };
        let mut contents = Vec::new();
        for template in list(object, &["spec", "volumeClaimTemplates"]) {
            let ordinal = object.at(&["spec", "ordinals", "start"]).and_then(Value::as_int).unwrap_or_default();
            let first = claim(&format!("{}-{}-{ordinal}", template.name(), object.name()));
            contents.push((template.name(), first.clone()));
            found.defined.push((first, template));
        }
        for volume in list(pod, &["volumes"]) {
            let name = given(volume, &["persistentVolumeClaim", "claimName"]);
            contents.push((text(volume, &["name"]), name.map_or_else(|| inline_storage(volume), claim)));
        }
        let sidecars = list(pod, &["initContainers"]).iter().filter(|init| text(init, &["restartPolicy"]) == "Always");
        for container in list(pod, &["containers"]).iter().chain(sidecars) {
            for mount in list(container, &["volumeMounts"]).iter().chain(list(container, &["volumeDevices"])) {
                let volume = text(mount, &["name"]);
                let storage = match contents.iter().find(|(name, _)| *name == volume) {
                    Some((_, Storage::Inline(_))) if is_true(mount, &["readOnly"]) => Storage::Provided,
                    Some((_, storage)) => storage.clone(),
                    None => Storage::Provided,
                };
                let path = Path::new(given(mount, &["mountPath"]).unwrap_or(text(mount, &["devicePath"])));
                let sub_path = given(mount, &["subPath"]).unwrap_or(text(mount, &["subPathExpr"]));
                found.mounts.push(Mount { container: text(container, &["name"]), volume, path, storage, sub_path });
            }
        }
        for (volume, storage) in contents {
            if matches!(storage, Storage::Claim(..)) && found.mounts.iter().all(|mount| mount.storage != storage) {
                found.mounts.push(Mount { container: "", volume, path: Path::new(volume), storage, sub_path: "" });
            }
        }
        found
    }
}

/// Returns the storage of a volume that names no claim. Any type that is not known here may hold data.
fn inline_storage(volume: &Value) -> Storage<'_> {
    let host_path = Path::new(text(volume, &["hostPath", "path"]));
    let is_of_system = SYSTEM_DIRECTORIES.iter().any(|directory| host_path.starts_with(directory));
    match entries(volume, &[]).find(|(_, source)| source.as_object().is_some()) {
        None | Some(("emptyDir" | "ephemeral", _)) => Storage::Scratch,
        Some((key, source)) if DERIVED_TYPES.contains(&key) || is_of_system || is_true(source, &["readOnly"]) => {
            Storage::Provided
        }
        Some((_, source)) => {
            let fields = entries(source, &[]).filter(|(key, _)| !["readOnly", "type"].contains(key));
            Storage::Inline(
                fields
                    .flat_map(|(key, value)| field::leaves(key, value))
                    .map(|(name, value)| (name, json::to_string(value)))
                    .collect(),
            )
        }
    }
}

/// Returns whether a field of a workload selects the data that a container sees. The path has no indexes.
pub(super) fn selects_data(field: &str) -> bool {
    [".claimName", ".hostPath.path", ".nfs.path", ".subPath"].iter().any(|ending| field.ends_with(ending))
}

/// Returns whether a claim selects an existing volume, or copies its content from somewhere.
fn has_content(claim: &Value) -> bool {
    let is_set = |key: &str| claim.at(&["spec", key]).is_some_and(|value| !value.is_null());
    ["volumeName", "selector", "dataSource", "dataSourceRef"].into_iter().any(is_set)
}
