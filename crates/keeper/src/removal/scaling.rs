//! Recognizes the updates of a StatefulSet after which Kubernetes deletes some of its claims.

use std::ops::Range;

use object::Value;

use crate::identity::ObjectKey;
use crate::prune::{KEEP, deletes_claims, has_claims, is_marked};

/// The fields of the spec that select a StatefulSet's Pods.
pub(crate) const FIELDS: [&str; 2] = ["replicas", "ordinals"];
/// The path of the ordinal of a StatefulSet's first Pod.
pub const FIRST_ORDINAL: [&str; 3] = ["spec", "ordinals", "start"];
const WHEN_SCALED: [&str; 3] = ["spec", "persistentVolumeClaimRetentionPolicy", "whenScaled"];
const WHEN_DELETED: [&str; 3] = ["spec", "persistentVolumeClaimRetentionPolicy", "whenDeleted"];

/// Returns the ordinals of the Pods of a StatefulSet.
pub fn ordinals(set: &Value) -> Range<i64> {
    let number = |path: &[&str]| set.at(path).and_then(Value::as_int);
    let start = number(&FIRST_ORDINAL).unwrap_or(0);
    start..start.saturating_add(number(&["spec", "replicas"]).unwrap_or(1))
}

/// Returns whether a manifest or a patch may remove Pods from a live StatefulSet that then deletes their claims.
pub fn loses_claims(key: &ObjectKey, live: &Value, wanted: &Value) -> bool {
    let before = ordinals(live);
    let after = ordinals(wanted);
    wanted.str_at(&WHEN_SCALED).or(live.str_at(&WHEN_SCALED)) == Some("Delete")
        && has_claims(key, live)
        && !before.is_empty()
        && (after.start > before.start || after.end < before.end)
}

/// Returns the StatefulSet whose deletion stands for such an update in the table: one that deletes its claims.
pub fn as_deletion(live: &Value, wanted: &Value) -> Value {
    let mut doomed = marked_if(is_marked(wanted), live);
    doomed.set_at(&WHEN_DELETED, "Delete".into());
    doomed
}

/// Returns the object whose deletion stands for a recreation in the table. It has the protection that the `wanted` manifest adds,
/// which would otherwise come too late.
pub fn as_recreation(key: &ObjectKey, live: &Value, wanted: &Value) -> Value {
    let retains_claims = deletes_claims(key, live) && has_claims(key, wanted) && !deletes_claims(key, wanted);
    marked_if(retains_claims || is_marked(wanted), live)
}

fn marked_if(is_kept: bool, live: &Value) -> Value {
    let mut object = live.clone();
    if is_kept {
        object.set_at(&["metadata", "annotations", KEEP], "true".into());
    }
    object
}
