//! Normalisation of manifests, so that desired and live state are compared in the form that the API server stores.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use object::Value;

use crate::api::metadata::Object;
use crate::api::{field, names};

/// Metadata that is written while applying and is not part of the desired state.
pub(crate) const BOOKKEEPING: [[&str; 3]; 3] = [
    ["metadata", "annotations", names::LAST_APPLIED],
    ["metadata", "annotations", names::LAST_APPLIED_TIME],
    ["metadata", "labels", names::RENDER_HASH],
];

/// Metadata that the API server sets.
const SERVER_SET: [&str; 6] =
    ["creationTimestamp", "generation", "managedFields", "resourceVersion", "selfLink", "uid"];

/// Returns the served version of a built-in kind, or `None` for a custom resource.
pub(crate) fn built_in(object: &Value) -> Option<&'static kinds::Version> {
    let api_version = object.str_at(&["apiVersion"])?;
    let (group, version) = api_version.split_once('/').unwrap_or(("", api_version));
    Some(kinds::find_kind(group, version, object.str_at(&["kind"])?)?.1)
}

/// Returns whether an object has the given kind of the core group.
pub(crate) fn is_core(object: &Value, kind: &str) -> bool {
    object.api_version() == "v1" && object.kind() == kind
}

/// Returns a manifest without the fields that clients cannot set, and with `stringData` folded into `data`.
pub(crate) fn manifest(mut object: Value) -> Value {
    for field in SERVER_SET {
        object.remove_at(&["metadata", field]);
    }
    if built_in(&object).is_some() {
        object.remove_at(&["status"]);
    }
    if is_core(&object, "Secret") {
        fold_string_data(&mut object);
    }
    object
}

/// Moves `stringData` to `data`. Values that are not strings stay, so that the API server rejects them.
fn fold_string_data(secret: &mut Value) {
    let Some(strings) = secret.get("stringData").and_then(Value::as_object).cloned() else { return };
    secret.remove_at(&["stringData"]);
    for (key, value) in strings.iter() {
        match value.as_str() {
            Some(text) => secret.set_at(&["data", key], STANDARD.encode(text).into()),
            None => secret.set_at(&["stringData", key], value.clone()),
        }
    }
}

/// Returns an object as the API server would store it: with canonical quantities and defaults, and without empty
/// fields. Custom resources and objects that do not decode are only passed through [`manifest`].
pub(crate) fn stored(object: Value) -> Value {
    let object = manifest(object);
    let Some((version, definition)) = built_in(&object).and_then(|version| Some((version, version.definition()?)))
    else {
        return object;
    };
    match kinds::decode(definition, object.clone()) {
        Ok(decoded) => {
            let unknown: Vec<String> = decoded.unknown().map(str::to_owned).collect();
            let mut stored = decoded.object;
            (version.default)(&mut stored);
            kinds::finish(definition, &mut stored);
            // A newer API server may know these fields, so they take part in comparisons.
            for path in &unknown {
                let path = field::steps(path);
                if let Some(value) = field::at(&object, &path) {
                    field::put(&mut stored, &path, value.clone());
                }
            }
            manifest(stored)
        }
        Err(_) => object,
    }
}

/// Returns an object without [`BOOKKEEPING`].
pub(crate) fn without_bookkeeping(mut object: Value) -> Value {
    for path in BOOKKEEPING {
        object.remove_at(&path);
        if object.at(&path[..2]).and_then(Value::as_object).is_some_and(object::Map::is_empty) {
            object.remove_at(&path[..2]);
        }
    }
    object
}
