//! Reads optional fields of objects whose schemas are validated elsewhere.

use crate::field;
use crate::unknown::has_placeholder;
use object::{Map, Value};

pub(crate) fn text<'v>(value: &'v Value, path: &[&str]) -> &'v str {
    value.str_at(path).unwrap_or_default()
}

/// Returns the `spec` of an object, or null.
pub(crate) fn spec_of(object: &Value) -> &Value {
    object.get("spec").unwrap_or(&Value::Null)
}

/// Returns a string unless it is empty.
pub(crate) fn given<'v>(value: &'v Value, path: &[&str]) -> Option<&'v str> {
    value.str_at(path).filter(|text| !text.is_empty())
}

/// Returns a scalar as text, such as a version that YAML has read as a number.
pub(crate) fn scalar(value: &Value, path: &[&str]) -> String {
    value.at(path).and_then(crate::input::origin::scalar_text).unwrap_or_default()
}

pub(crate) fn is_true(value: &Value, path: &[&str]) -> bool {
    value.at(path) == Some(&Value::Bool(true))
}

pub(crate) fn list<'v>(value: &'v Value, path: &[&str]) -> &'v [Value] {
    value.at(path).and_then(Value::as_array).unwrap_or_default()
}

pub(crate) fn entries<'v>(value: &'v Value, path: &[&str]) -> impl Iterator<Item = (&'v str, &'v Value)> + use<'v> {
    value.at(path).and_then(Value::as_object).into_iter().flat_map(Map::iter)
}

/// Returns a value and everything in it, each with its closest key, without the subtrees that `skips` selects.
pub(crate) fn nodes(root: &Value, skips: fn(&str, &Value) -> bool) -> impl Iterator<Item = (&str, &Value)> {
    let mut pending = vec![("", root)];
    std::iter::from_fn(move || {
        let (key, value) = std::iter::from_fn(|| pending.pop()).find(|(key, value)| !skips(key, value))?;
        pending.extend(entries(value, &[]).chain(list(value, &[]).iter().map(|item| (key, item))));
        Some((key, value))
    })
}

/// The type that a part of the labels or the annotations needs.
#[derive(Clone, Copy)]
pub(crate) enum Expected {
    Mapping,
    String,
}

/// Returns the fields in an object's `labels` or `annotations` that have another type than the server decodes.
pub(crate) fn mistyped_metadata(object: &Value, key: &str) -> Vec<(String, Expected)> {
    let section = format!("metadata.{key}");
    match object.at(&["metadata", key]) {
        None | Some(Value::Null) => Vec::new(),
        // A variable can stand for the whole mapping.
        Some(Value::String(text)) if has_placeholder(text) => Vec::new(),
        Some(Value::Object(entries)) => {
            let mistyped = entries.iter().filter(|(_, value)| value.as_str().is_none() && !value.is_null());
            mistyped.map(|(name, _)| (field::child(&section, name), Expected::String)).collect()
        }
        Some(_) => vec![(section, Expected::Mapping)],
    }
}

/// Merges maps recursively. Any other value of `overlay` replaces that of `base`.
pub(crate) fn merge(base: &mut Value, overlay: &Value) {
    match (base.as_object_mut(), overlay.as_object()) {
        (Some(fields), Some(added)) => {
            added.iter().for_each(|(key, it)| merge(fields.get_or_insert(key, Value::default), it))
        }
        _ => base.clone_from(overlay),
    }
}

/// Adds the labels and the annotations of Flux's `commonMetadata` to an object.
pub(super) fn add_metadata(common: Option<&Value>, object: &mut Value) {
    for key in ["labels", "annotations"] {
        for (name, value) in entries(common.unwrap_or(&Value::Null), &[key]) {
            object.set_at(&["metadata", key, name], value.clone());
        }
    }
}
