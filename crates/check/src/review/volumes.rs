//! Finds the workloads that leave their claims behind and start with empty ones, as a renamed StatefulSet does.

use super::{Change, Review, is_accepted};
use crate::input::pod_spec_path;
use crate::inventory::{Entry, Site};
use crate::repository::fields::{given, list};
use object::Value;
use std::collections::{HashMap, HashSet};

/// The site, the namespace and the name of a claim. The first claim of a StatefulSet's template stands for all of them.
type Claim<'a> = (&'a Site, &'a str, String);

/// The claims of one object.
#[derive(Default)]
struct Claims<'a> {
    /// The claims that it creates, each with its manifest or template.
    defined: Vec<(Claim<'a>, &'a Value)>,
    mounted: Vec<Claim<'a>>,
}

/// Returns a warning for each such workload, by its position. The losses among `changes` have their own warnings.
pub(super) fn abandoned<'a>(review: &Review<'a>, changes: &[Change]) -> HashMap<usize, String> {
    let of_old = |old: &Entry<'a>| Claims::of(review, old, review.pairing.site(old.deployer));
    let current = Vec::from_iter(review.new.entries.iter().map(|new| Claims::of(review, new, &new.deployer.site)));
    let mounted: HashSet<&Claim> = current.iter().flat_map(|claims| &claims.mounted).collect();
    let mut existing = HashSet::new();
    let mut reported = HashSet::new();
    for old in review.old.entries {
        let claims = of_old(old);
        existing.extend(claims.mounted);
        for (claim, _) in claims.defined {
            let is_lost = |change: &Change| {
                change.loses_data && change.cluster == claim.0.name && change.object == old.manifest.qualified_name()
            };
            if changes.iter().any(is_lost) || is_accepted(review.settings, old.manifest, claim.0) {
                reported.insert(claim.clone());
            }
            existing.insert(claim);
        }
    }
    let mut empty = HashSet::new();
    for (claim, declaration) in current.iter().flat_map(|claims| &claims.defined) {
        if has_content(declaration) {
            existing.insert(claim.clone());
        } else {
            empty.insert(claim);
        }
    }

    let removed = review.pairing.removed(review.old);
    let mut warnings = HashMap::new();
    for (position, (new, claims)) in review.new.entries.iter().zip(&current).enumerate() {
        let fresh = claims.mounted.iter().find(|claim| empty.contains(claim) && !existing.contains(*claim));
        let fresh = fresh.map(|(.., name)| format!("the new claim {name}"));
        let scratch = || {
            let known = scratch_volumes(review.previous(position)?);
            let added = scratch_volumes(new).into_iter().find(|name| !known.contains(name));
            added.map(|name| format!("the emptyDir {name}"))
        };
        let Some(fresh) = fresh.or_else(scratch) else { continue };
        let predecessors = match review.previous(position) {
            Some(old) => vec![old],
            None => removed.iter().copied().filter(|old| may_replace(review, old, new)).collect(),
        };
        let is_left = |claim: &Claim| !mounted.contains(claim) && !reported.contains(claim);
        let left = predecessors.into_iter().find_map(|old| Some((old, of_old(old).mounted.into_iter().find(is_left)?)));
        if let Some((old, (.., name))) = left {
            let effect = format!("it starts with empty volumes, such as {fresh}");
            let owner = old.manifest.qualified_name();
            warnings.insert(position, format!("{effect}; the data of {owner} is left behind in claims such as {name}"));
        }
    }
    warnings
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
        for template in list(object, &["spec", "volumeClaimTemplates"]) {
            let ordinal = object.at(&["spec", "ordinals", "start"]).and_then(Value::as_int).unwrap_or_default();
            let first = claim(&format!("{}-{}-{ordinal}", template.name(), object.name()));
            claims.mounted.push(first.clone());
            claims.defined.push((first, template));
        }
        let names = list(pod, &["volumes"]).iter().filter_map(|it| given(it, &["persistentVolumeClaim", "claimName"]));
        claims.mounted.extend(names.map(claim));
        claims
    }
}

/// Returns the names of a workload's `emptyDir` volumes.
fn scratch_volumes<'a>(workload: &Entry<'a>) -> Vec<&'a str> {
    let object = &workload.manifest.value;
    let pod = pod_spec_path(object).and_then(|path| object.at(path)).unwrap_or(&Value::Null);
    let volumes = list(pod, &["volumes"]).iter().filter(|volume| volume.get("emptyDir").is_some());
    volumes.filter_map(|volume| given(volume, &["name"])).collect()
}

/// Returns whether a claim selects an existing volume, or copies its content from somewhere.
fn has_content(claim: &Value) -> bool {
    let is_set = |key: &str| claim.at(&["spec", key]).is_some_and(|value| !value.is_null());
    ["volumeName", "selector", "dataSource", "dataSourceRef"].into_iter().any(is_set)
}

/// Returns whether an added workload may be a removed one under another name, namespace or kind.
fn may_replace<'a>(review: &Review<'a>, old: &Entry<'a>, new: &Entry<'a>) -> bool {
    let is_nearby = review.identity(old)[2] == review.identity(new)[2] || old.deployer.name == new.deployer.name;
    *review.pairing.site(old.deployer) == new.deployer.site
        && (old.manifest.name() == new.manifest.name() || old.manifest.kind() == new.manifest.kind() && is_nearby)
}
