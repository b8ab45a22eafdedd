//! Finds the workloads that leave their claims behind, as a renamed StatefulSet does.

use super::{Action, Change, Review, is_accepted};
use crate::finding::{Diagnostic, Finding, Severity};
use crate::input::pod_spec_path;
use crate::inventory::{Entry, Site};
use crate::repository::fields::{given, list, text};
use object::Value;
use std::collections::{HashMap, HashSet};

/// The site, the namespace and the name of a claim. The first claim of a StatefulSet's template stands for all of them.
type Claim<'a> = (&'a Site, &'a str, String);

/// The claims of one object.
#[derive(Default)]
struct Claims<'a> {
    /// The claims that it creates, each with its manifest or template.
    defined: Vec<(Claim<'a>, &'a Value)>,
    /// The claims among its volumes.
    mounted: Vec<Claim<'a>>,
    /// Those of them that no container names. A webhook or an operator may add one that does.
    unnamed: Vec<Claim<'a>>,
    mounts: Vec<Mount<'a>>,
}

/// A volume in a container that runs as long as its Pod.
struct Mount<'a> {
    path: &'a str,
    /// It is `None` for any other type of volume.
    claim: Option<Claim<'a>>,
    sub_path: &'a str,
}

/// Returns a warning for each workload with a claim that nothing mounts after the change, or that it swaps for an empty one,
/// unless a claim with content takes its place. The losses among `changes` have their own warnings.
pub(super) fn abandoned<'a>(review: &Review<'a>, changes: &[Change]) -> Vec<Finding> {
    let of_old = |old: &Entry<'a>| Claims::of(review, old, review.pairing.site(old.deployer));
    let of_new = |(position, new): (usize, &Entry<'a>)| {
        let mut claims = Claims::of(review, new, &new.deployer.site);
        // A container can stop mounting a volume that stays in the Pod.
        let before =
            review.previous(position).map(|old| Claims::of(review, old, &new.deployer.site)).unwrap_or_default();
        let was_named = |claim: &Claim| before.mounted.contains(claim) && !before.unnamed.contains(claim);
        claims.mounted.retain(|claim| !claims.unnamed.contains(claim) || !was_named(claim));
        claims
    };
    let current = Vec::from_iter(review.new.entries.iter().enumerate().map(of_new));
    let mounted: HashSet<&Claim> = current.iter().flat_map(|claims| &claims.mounted).collect();
    let listed =
        |site: &'a Site, name: String| changes.iter().filter(move |it| it.object == name && it.cluster == site.name);
    let mut existing = HashSet::new();
    let mut reported = HashSet::new();
    for old in review.old.entries {
        let claims = of_old(old);
        existing.extend(claims.mounted);
        for (claim, _) in claims.defined {
            let names = [old.manifest.qualified_name(), format!("Namespace/{}", old.manifest.value.namespace())];
            let is_lost = names.into_iter().flat_map(|name| listed(claim.0, name)).any(|change| change.loses_data);
            if is_lost || is_accepted(review.settings, old.manifest, claim.0) {
                reported.insert(claim.clone());
            }
            existing.insert(claim);
        }
    }
    let defined = current.iter().flat_map(|claims| &claims.defined);
    let restored = defined.filter(|(claim, declaration)| has_content(declaration) && !existing.contains(claim));
    let restored: HashSet<&Claim> = restored.map(|(claim, _)| claim).collect();
    // The restored claims of the added workloads, by site. Each can replace one claim of a removed workload.
    let mut spare: HashMap<&Site, usize> = HashMap::new();

    let is_left = |claim: &&Claim| !mounted.contains(*claim) && !reported.contains(*claim);
    let mut findings = Vec::new();
    for (position, (new, after)) in review.new.entries.iter().zip(&current).enumerate() {
        let site = &new.deployer.site;
        let Some(old) = review.previous(position) else {
            *spare.entry(site).or_default() += after.mounted.iter().filter(|claim| restored.contains(claim)).count();
            continue;
        };
        let before = Claims::of(review, old, site);
        let gained = after.mounted.iter().filter(|claim| !before.mounted.contains(claim));
        let (filled, empty): (Vec<_>, Vec<_>) =
            gained.partition(|claim| existing.contains(*claim) || restored.contains(claim));
        // Another workload, such as a backup, may still mount the previous claim.
        let is_swapped = |claim: &Claim| {
            let is_replaced = !empty.is_empty() && !after.mounted.contains(claim);
            (is_replaced || before.is_displaced_in(after, claim)) && !reported.contains(claim)
        };
        let left = before.mounted.iter().filter(|claim| is_left(claim) || is_swapped(claim)).nth(filled.len());
        findings.extend(left.map(|claim| warning(review, new, claim, "it")));
    }
    let has_additions = changes.iter().any(|change| change.action == Action::Add);
    // A Job has usually finished, so its removal changes no mount.
    for old in review.pairing.removed(review.old).into_iter().filter(|old| old.manifest.kind() != "Job") {
        // An orphan keeps its claims, which matters only if something replaces it.
        let ends =
            |change: &Change| change.action == Action::Delete || change.action == Action::Orphan && has_additions;
        for claim in of_old(old).mounted.iter().filter(is_left) {
            if let Some(count) = spare.get_mut(claim.0).filter(|count| **count > 0) {
                *count -= 1;
            } else if listed(claim.0, old.manifest.qualified_name()).any(ends) {
                findings.push(warning(review, old, claim, "any replacement"));
                break;
            }
        }
    }
    findings
}

fn warning(review: &Review, workload: &Entry, (site, _, claim): &Claim, subject: &str) -> Finding {
    let message = format!("its data is left behind in the claim {claim}, so {subject} starts with empty volumes");
    let severity =
        if is_accepted(review.settings, workload.manifest, site) { Severity::Note } else { Severity::Warning };
    workload.manifest.finding(Diagnostic::new(severity, "", message))
}

impl<'a> Claims<'a> {
    fn of(review: &Review<'a>, entry: &Entry<'a>, site: &'a Site) -> Self {
        let mut claims = Claims::default();
        if entry.deployer.is_unreached() {
            return claims;
        }
        let object = &entry.manifest.value;
        let claim = |name: &str| (site, review.identity(entry)[2], name.to_owned());
        if entry.manifest.kind() == "PersistentVolumeClaim" {
            claims.defined.push((claim(object.name()), object));
        }
        let Some(pod) = pod_spec_path(object).and_then(|path| object.at(path)) else { return claims };
        let mut volumes = Vec::new();
        for template in list(object, &["spec", "volumeClaimTemplates"]) {
            let ordinal = object.at(&["spec", "ordinals", "start"]).and_then(Value::as_int).unwrap_or_default();
            let first = claim(&format!("{}-{}-{ordinal}", template.name(), object.name()));
            volumes.push((template.name(), first.clone()));
            claims.defined.push((first, template));
        }
        for volume in list(pod, &["volumes"]) {
            let name = given(volume, &["persistentVolumeClaim", "claimName"]);
            volumes.extend(name.map(|name| (text(volume, &["name"]), claim(name))));
        }
        let sidecars = list(pod, &["initContainers"]).iter().filter(|init| text(init, &["restartPolicy"]) == "Always");
        let containers = list(pod, &["containers"]).iter().chain(sidecars);
        let mounts =
            containers.flat_map(|container| ["volumeMounts", "volumeDevices"].map(|key| list(container, &[key])));
        let mut named = HashSet::new();
        for mount in mounts.flatten() {
            let name = text(mount, &["name"]);
            named.insert(name);
            claims.mounts.push(Mount {
                path: given(mount, &["mountPath"]).unwrap_or(text(mount, &["devicePath"])),
                claim: volumes.iter().find(|(volume, _)| *volume == name).map(|(_, claim)| claim.clone()),
                sub_path: given(mount, &["subPath"]).unwrap_or(text(mount, &["subPathExpr"])),
            });
        }
        for (volume, claim) in volumes {
            claims.unnamed.extend((!named.contains(volume)).then(|| claim.clone()));
            claims.mounted.push(claim);
        }
        claims
    }

    /// Returns whether a directory of a claim is no longer mounted, and its path has another directory or no claim instead.
    fn is_displaced_in(&self, after: &Claims, claim: &Claim) -> bool {
        self.mounts.iter().filter(|old| old.claim.as_ref() == Some(claim)).any(|old| {
            let is_kept = |new: &Mount| new.claim == old.claim && new.sub_path == old.sub_path;
            let takes_path = |new: &Mount| new.path == old.path && (new.claim.is_none() || new.claim == old.claim);
            !after.mounts.iter().any(is_kept) && after.mounts.iter().any(takes_path)
        })
    }
}

/// Returns whether a claim selects an existing volume, or copies its content from somewhere.
fn has_content(claim: &Value) -> bool {
    let is_set = |key: &str| claim.at(&["spec", key]).is_some_and(|value| !value.is_null());
    ["volumeName", "selector", "dataSource", "dataSourceRef"].into_iter().any(is_set)
}
