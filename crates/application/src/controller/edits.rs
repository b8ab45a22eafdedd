//! The manager's own changes to the metadata of an Application, which must not overwrite a user's edit.

use object::{Map, Value, map};
use runtime::internal::controller::{Error, Handle};

use crate::api::metadata::Object;
use crate::api::names;

/// Returns whether an Application has changed in more than its status, its finalizers and the manager's bookkeeping.
pub(super) fn is_edited(before: &Value, after: &Value) -> bool {
    let differs = |key: &&str| before.at(&["metadata", key]) != after.at(&["metadata", key]);
    ["generation", "deletionTimestamp", "labels"].iter().any(differs)
        || declared_annotations(before).ne(declared_annotations(after))
}

/// Like [`is_edited`], but ignores the labels and annotations of other tools, which change no verdict about a deletion.
pub(super) fn has_new_instructions(before: &Value, after: &Value) -> bool {
    let is_instruction = |key: &str| key.contains("oam.dev/") || key.contains("stanchion.dev/");
    let [before, after] = [before, after].map(|application| {
        let mut metadata = application.get("metadata").cloned().unwrap_or_default();
        for field in ["labels", "annotations"] {
            metadata.object_entry(field).retain(|key, _| is_instruction(key));
        }
        Value::from(map! { "metadata" => metadata })
    });
    is_edited(&before, &after)
}

fn declared_annotations(application: &Value) -> impl Iterator<Item = (&str, &Value)> {
    let annotations = application.annotations();
    annotations.into_iter().flat_map(Map::iter).filter(|(key, _)| !names::BOOKKEEPING.contains(key))
}

/// Sends a merge patch unless the Application was edited after `seen`. The edit causes another reconciliation, which decides again.
pub(super) async fn patch_unless_edited(object: &Handle, seen: &Value, patch: Value) -> Result<(), Error> {
    object.patch(|latest| (!is_edited(seen, latest)).then(|| patch.clone())).await
}

/// Returns the merge patch that sets annotations, and removes those whose value is null.
pub(super) fn annotating(annotations: Map) -> Value {
    map! { "metadata" => map! { "annotations" => annotations } }.into()
}
