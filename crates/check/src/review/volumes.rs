//! Finds the workloads that leave their data behind, as a renamed StatefulSet does.

use super::{Action, Change, Review, is_accepted};
use crate::finding::{Diagnostic, Finding, Severity};
use crate::input::pod_spec_path;
use crate::inventory::{Entry, Site};
use crate::repository::fields::{entries, given, is_true, list, text};
use object::Value;
use std::collections::{HashMap, HashSet};
use std::path::Path;

/// The types of volumes whose content ends with the Pod or comes from other objects. Any other type may hold data.
const TRANSIENT_TYPES: [&str; 8] =
    ["configMap", "downwardAPI", "emptyDir", "ephemeral", "gitRepo", "image", "projected", "secret"];

/// The directories that belong to a node's operating system.
const SYSTEM_DIRECTORIES: [&str; 8] = ["/dev", "/etc", "/lib", "/proc", "/run", "/sys", "/var/log", "/var/run"];

/// The namespace and the name of a claim. The first claim of a StatefulSet's template stands for all of them.
type Claim<'a> = (&'a str, String);

/// The lasting volumes of one object.
#[derive(Default)]
struct Volumes<'a> {
    /// The claims that it creates, each with its manifest or template.
    defined: Vec<(Claim<'a>, &'a Value)>,
    /// The claims among its volumes. A webhook or an operator may mount one that no container names.
    claims: Vec<Claim<'a>>,
    mounts: Vec<Mount<'a>>,
}

/// A volume in a container that runs as long as its Pod.
struct Mount<'a> {
    volume: &'a str,
    path: &'a Path,
    content: Content<'a>,
    sub_path: &'a str,
}

#[derive(Clone, PartialEq)]
enum Content<'a> {
    Claim(Claim<'a>),
    /// The fields that locate a writable volume of another lasting type, such as `hostPath` or `nfs`.
    Inline(Vec<(&'a str, &'a Value)>),
    Other,
}

/// The claims of all objects, by site.
#[derive(Default)]
struct Usage<'a, 'v> {
    /// The claims that a workload mounts after the change.
    mounted: HashSet<(&'a Site, &'v Claim<'a>)>,
    /// The claims that start with content, and that no workload has mounted before.
    restored: HashSet<(&'a Site, &'v Claim<'a>)>,
    /// The claims whose loss has its own warning, or is accepted.
    reported: HashSet<(&'a Site, &'v Claim<'a>)>,
}

/// Returns a warning for each workload that no longer finds its data after the change, unless a claim with content takes
/// its place. The losses among `changes` have their own warnings.
pub(super) fn abandoned<'a>(review: &Review<'a>, changes: &[Change]) -> Vec<Finding> {
    let previous = Vec::from_iter(review.old.entries.iter().map(|old| Volumes::of(review, old)));
    let mut current = Vec::from_iter(review.new.entries.iter().map(|new| Volumes::of(review, new)));
    for (after, position) in current.iter_mut().zip(&review.pairing.previous) {
        let Some(before) = position.map(|position| &previous[position]) else { continue };
        // A container can stop mounting a volume that stays in the Pod.
        after.claims.retain(|claim| has_mount(&after.mounts, claim) || !has_mount(&before.mounts, claim));
    }
    let usage = Usage::of(review, changes, &previous, &current);

    let mut findings = Vec::new();
    // The number of restored claims in the added workloads of each site. Each can replace one claim of a removed workload.
    let mut spare: HashMap<&Site, usize> = HashMap::new();
    for ((new, after), position) in review.new.entries.iter().zip(&current).zip(&review.pairing.previous) {
        let site = &new.deployer.site;
        let Some(position) = position else {
            let restored = after.claims.iter().filter(|claim| usage.restored.contains(&(site, claim)));
            *spare.entry(site).or_default() += restored.count();
            continue;
        };
        let left = usage.left_by_update(site, &previous[*position], after);
        findings.extend(left.map(|volume| warning(review, new, site, &volume, "it")));
    }

    let has_additions = changes.iter().any(|change| change.action == Action::Add);
    // An orphan keeps its claims, which matters only if something replaces it.
    let ends = |change: &Change| change.action == Action::Delete || change.action == Action::Orphan && has_additions;
    // A Job has usually finished, so its removal changes no mount.
    for (position, old) in review.pairing.removed(review.old).filter(|(_, old)| old.manifest.kind() != "Job") {
        let site = review.pairing.site(old.deployer);
        for claim in previous[position].claims.iter().filter(|claim| usage.is_unused(site, claim)) {
            if let Some(count) = spare.get_mut(site).filter(|count| **count > 0) {
                *count -= 1;
            } else if changes_of(changes, site, old.manifest.qualified_name()).any(ends) {
                findings.push(warning(review, old, site, &format!("claim {}", claim.1), "any replacement"));
                break;
            }
        }
    }
    findings
}

fn changes_of<'c>(changes: &'c [Change], site: &'c Site, name: String) -> impl Iterator<Item = &'c Change> {
    changes.iter().filter(move |change| change.object == name && change.cluster == site.name)
}

fn warning(review: &Review, workload: &Entry, site: &Site, volume: &str, subject: &str) -> Finding {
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
            used.extend(before.claims.iter().map(|claim| (site, claim)));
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
            usage.mounted.extend(after.claims.iter().map(|claim| (site, claim)));
            let filled = after.defined.iter().filter(|(_, declaration)| has_content(declaration));
            usage.restored.extend(filled.map(|(claim, _)| (site, claim)).filter(|key| !used.contains(key)));
        }
        usage
    }

    fn is_unused(&self, site: &Site, claim: &Claim) -> bool {
        !self.mounted.contains(&(site, claim)) && !self.reported.contains(&(site, claim))
    }

    /// Describes a volume whose data a workload has before an update, but not after it.
    fn left_by_update(&self, site: &Site, before: &Volumes, after: &Volumes) -> Option<String> {
        let gained = after.claims.iter().filter(|claim| !before.claims.contains(claim));
        let (filled, others): (Vec<&Claim>, Vec<&Claim>) =
            gained.partition(|claim| self.restored.contains(&(site, claim)));
        let lost = Vec::from_iter(before.mounts.iter().filter(|old| !old.is_among(&after.mounts)));
        let added = Vec::from_iter(after.mounts.iter().filter(|new| !new.is_among(&before.mounts)));
        // Another workload, such as a backup, may still mount the previous claim.
        let is_swapped = |claim: &Claim| {
            let is_replaced = !others.is_empty() && !after.claims.contains(claim);
            let is_displaced = lost.iter().any(|old| old.is_of(claim) && added.iter().any(|new| new.displaces(old)));
            (is_replaced || is_displaced) && !self.reported.contains(&(site, claim))
        };
        let claims = before.claims.iter().filter(|claim| self.is_unused(site, claim) || is_swapped(claim));
        let inline = lost.iter().filter(|old| matches!(old.content, Content::Inline(_)));
        let claims = claims.map(|(_, name)| format!("claim {name}"));
        claims.chain(inline.map(|old| format!("previous volume {}", old.volume))).nth(filled.len())
    }
}

impl Mount<'_> {
    fn is_of(&self, claim: &Claim) -> bool {
        matches!(&self.content, Content::Claim(own) if own == claim)
    }

    fn is_among(&self, others: &[Mount]) -> bool {
        others
            .iter()
            .any(|other| (other.path, &other.content, other.sub_path) == (self.path, &self.content, self.sub_path))
    }

    /// Returns whether it has the directory of a previous mount at another path, or other content at its path. Another
    /// claim is judged by its own content.
    fn displaces(&self, old: &Mount) -> bool {
        match self.content {
            _ if self.content == old.content => self.path == old.path || self.sub_path == old.sub_path,
            Content::Claim(_) => false,
            Content::Inline(_) | Content::Other => self.path == old.path,
        }
    }
}

fn has_mount(mounts: &[Mount], claim: &Claim) -> bool {
    mounts.iter().any(|mount| mount.is_of(claim))
}

impl<'a> Volumes<'a> {
    fn of(review: &Review<'a>, entry: &Entry<'a>) -> Self {
        let mut found = Volumes::default();
        let object = &entry.manifest.value;
        let claim = |name: &str| (review.identity(entry)[2], name.to_owned());
        if entry.manifest.kind() == "PersistentVolumeClaim" {
            found.defined.push((claim(object.name()), object));
        }
        let Some(pod) = pod_spec_path(object).and_then(|path| object.at(path)) else { return found };
        let mut contents = Vec::new();
        for template in list(object, &["spec", "volumeClaimTemplates"]) {
            let ordinal = object.at(&["spec", "ordinals", "start"]).and_then(Value::as_int).unwrap_or_default();
            let first = claim(&format!("{}-{}-{ordinal}", template.name(), object.name()));
            contents.push((template.name(), Content::Claim(first.clone())));
            found.defined.push((first, template));
        }
        for volume in list(pod, &["volumes"]) {
            let name = given(volume, &["persistentVolumeClaim", "claimName"]);
            let content = name.map_or_else(|| inline_content(volume), |name| Content::Claim(claim(name)));
            contents.push((text(volume, &["name"]), content));
        }
        let sidecars = list(pod, &["initContainers"]).iter().filter(|init| text(init, &["restartPolicy"]) == "Always");
        for container in list(pod, &["containers"]).iter().chain(sidecars) {
            for mount in list(container, &["volumeMounts"]).iter().chain(list(container, &["volumeDevices"])) {
                let volume = text(mount, &["name"]);
                let content = match contents.iter().find(|(name, _)| *name == volume) {
                    Some((_, Content::Inline(_))) if is_true(mount, &["readOnly"]) => Content::Other,
                    Some((_, content)) => content.clone(),
                    None => Content::Other,
                };
                let path = Path::new(given(mount, &["mountPath"]).unwrap_or(text(mount, &["devicePath"])));
                let sub_path = given(mount, &["subPath"]).unwrap_or(text(mount, &["subPathExpr"]));
                found.mounts.push(Mount { volume, path, content, sub_path });
            }
        }
        for (_, content) in contents {
            if let Content::Claim(claim) = content {
                found.claims.push(claim);
            }
        }
        found
    }
}

/// Returns the content of a volume that names no claim.
fn inline_content(volume: &Value) -> Content<'_> {
    let host_path = Path::new(text(volume, &["hostPath", "path"]));
    let is_of_system = SYSTEM_DIRECTORIES.iter().any(|directory| host_path.starts_with(directory));
    match entries(volume, &[]).find(|(key, source)| source.as_object().is_some() && !TRANSIENT_TYPES.contains(key)) {
        Some((_, source)) if !is_of_system && !is_true(source, &["readOnly"]) => {
            let mut fields =
                Vec::from_iter(entries(source, &[]).filter(|(key, _)| !["readOnly", "type"].contains(key)));
            fields.sort_by_key(|(key, _)| *key);
            Content::Inline(fields)
        }
        _ => Content::Other,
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
