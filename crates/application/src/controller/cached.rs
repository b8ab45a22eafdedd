//! The reduced forms in which the controller caches objects. They decide how much memory a fleet needs.

use object::{Value, json, map};

use crate::api::names;
use crate::tracker::parts;

/// The bulky parts of an Application, which only its own reconciliation reads. As JSON text they take a third of the memory.
const PACKED: [&[&str]; 3] =
    [&["status", "appliedResources"], &["status", "services"], &["status", "workflow", "steps"]];

/// Replaces the [`PACKED`] fields of an Application with their JSON text.
pub(super) fn pack_application(application: &mut Value) {
    for path in PACKED {
        if let Some(text) = application.at(path).map(json::to_string) {
            application.set_at(path, text.as_str().into());
        }
    }
}

/// Returns a cached Application as the server sent it.
pub(super) fn unpack_application(cached: &Value) -> Value {
    let mut application = cached.clone();
    for path in PACKED {
        if let Some(value) = cached.str_at(path).and_then(|text| json::parse(text.as_bytes()).ok()) {
            application.set_at(path, value);
        }
    }
    application
}

/// Reduces a tracker to its name, version, owner and parts.
pub(super) fn reduce_tracker(tracker: &mut Value) {
    parts::reduce_annotations(tracker);
    reduce(tracker, &[names::APP_NAME, names::APP_NAMESPACE, names::APP_UID]);
}

/// The field that marks a reduced revision which has no owner.
pub(super) const OWNERLESS: &str = "ownerless";

/// Reduces a revision to what identifies it, and the record of its rollouts.
pub(super) fn reduce_revision(revision: &mut Value) {
    let is_ownerless = crate::api::revision::is_ownerless(revision);
    reduce(revision, &[names::APP_NAME, names::APP_NAMESPACE, names::REVISION_HASH]);
    if is_ownerless {
        revision.set_at(&[OWNERLESS], true.into());
    }
}

/// Returns the key of a revision's Application.
pub(super) fn application_of_revision(revision: &Value) -> Option<String> {
    revision.label(names::APP_NAME).map(|name| format!("{}/{name}", revision.namespace()))
}

fn reduce(object: &mut Value, labels: &[&str]) {
    const FIELDS: [&str; 7] =
        ["name", "namespace", "uid", "resourceVersion", "deletionTimestamp", "labels", "annotations"];
    let mut metadata = object.metadata().cloned().unwrap_or_default();
    metadata.retain(|key, value| FIELDS.contains(&key) && !value.as_object().is_some_and(object::Map::is_empty));
    if let Some(all) = metadata.get_mut("labels").and_then(Value::as_object_mut) {
        all.retain(|key, _| labels.contains(&key));
    }
    // A clone has no spare capacity.
    *object = Value::from(map! { "metadata" => metadata }).clone();
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn packing_loses_nothing() {
        for (text, is_packed) in [
            (r#"{"spec":{}}"#, false),
            (r#"{"status":{"workflow":"broken"}}"#, false),
            (r#"{"status":{"services":"[]","appliedResources":null}}"#, true),
            (
                r#"{"status":{"appliedResources":[{"name":"ä\"\n"}],"workflow":{"steps":[{"n":1}],"suspend":true}}}"#,
                true,
            ),
        ] {
            let original = json::parse(text.as_bytes()).unwrap();
            let mut cached = original.clone();
            pack_application(&mut cached);
            assert_eq!(cached != original, is_packed, "{text}");
            assert_eq!(unpack_application(&cached), original, "{text}");
        }
    }
}
