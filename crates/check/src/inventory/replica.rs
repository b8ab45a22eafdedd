//! The claims that StatefulSets have created for their replicas.

use super::Entry;
use super::pairing::{Pairing, Revision};
use crate::input::type_of;
use crate::repository::fields::{entries, list};
use object::{Map, Value};

/// Returns the number with which the names of a StatefulSet's first Pod and of its claims end.
pub(crate) fn first_ordinal(set: &Value) -> i64 {
    set.at(&["spec", "ordinals", "start"]).and_then(Value::as_int).unwrap_or_default()
}

/// Returns an added claim as a StatefulSet of the `old` revision has created it, if one has. It has only the fields of the
/// spec that the claim sets too, because no deployer removes the others.
pub(crate) fn existing_claim<'a>(old: Revision<'a>, pairing: &Pairing<'a>, added: &Entry) -> Option<Value> {
    let claim = Some(&added.manifest.value).filter(|it| matches!(type_of(it), ("", _, "PersistentVolumeClaim")))?;
    let (prefix, ordinal) = claim.name().rsplit_once('-')?;
    let ordinal: i64 = ordinal.parse().ok()?;
    let has_replica = |set: &Value| {
        let start = first_ordinal(set);
        let replicas = set.at(&["spec", "replicas"]).and_then(Value::as_int).unwrap_or(1);
        (start..start.saturating_add(replicas)).contains(&ordinal)
    };
    let sets = old.entries.iter().filter(|Entry { manifest, deployer, .. }| {
        matches!(type_of(&manifest.value), ("apps", _, "StatefulSet"))
            && manifest.value.namespace() == claim.namespace()
            && has_replica(&manifest.value)
            && !deployer.is_unused()
            && pairing.site(deployer).may_overlap(&added.deployer.site)
    });
    let template = sets.map(|entry| &entry.manifest.value).find_map(|set| {
        list(set, &["spec", "volumeClaimTemplates"]).iter().find(|it| format!("{}-{}", it.name(), set.name()) == prefix)
    })?;
    let shared = entries(template, &["spec"]).filter(|(key, _)| claim.at(&["spec", key]).is_some());
    let mut existing = claim.clone();
    existing.set_at(&["spec"], Map::from_iter(shared.map(|(key, value)| (key, value.clone()))).into());
    Some(existing)
}
