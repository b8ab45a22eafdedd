//! JSON into a built-in type, as Go's decoder reads it and its encoder writes it back.
//!
//! The result has the fields that Go always writes (`status: {}`, `creationTimestamp: null`), quantities and times in
//! canonical form, and none of the scalars that Go omits. Unknown fields are dropped and reported. Empty lists and maps
//! remain, because validation distinguishes them from absent ones; [`finish`] removes them.

mod decoder;
mod source;
mod unstructured;

use crate::definitions::{Definition, Field, ListType, Schema, Type};
use decoder::{Decoder, is_zero};
use object::internal::key::{order, same};
use object::json::ordered::Ordered;
use object::{Value, go};
use source::Source;
use std::fmt;

pub use unstructured::conform;

/// A decoded object.
#[derive(Clone, Debug, PartialEq)]
pub struct Decoded {
    /// The object.
    pub object: Value,
    /// The violations of strict decoding.
    pub issues: Vec<Issue>,
}

/// A violation of strict decoding. It prints in Go's wording: `unknown field "spec.containers[0].x"`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Issue {
    /// The path of a field that the type does not have.
    Unknown(String),
    /// The path of a field that stands in the text more than once.
    Repeated(String),
}

impl fmt::Display for Issue {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Issue::Unknown(path) => write!(f, "unknown field {}", go::quote(path)),
            Issue::Repeated(path) => write!(f, "duplicate field {}", go::quote(path)),
        }
    }
}

impl Decoded {
    /// The paths of the unknown fields.
    pub fn unknown(&self) -> impl Iterator<Item = &str> {
        self.issues.iter().filter_map(|issue| match issue {
            Issue::Unknown(path) => Some(path.as_str()),
            Issue::Repeated(_) => None,
        })
    }
}

/// Decodes a JSON value into the type of a definition.
///
/// # Errors
/// Go's text, for example
/// `json: cannot unmarshal number into Go struct field ConfigMap.data of type string`.
pub fn decode(definition: &'static Definition, value: Value) -> Result<Decoded, String> {
    Decoder::default().document(definition, value.open())
}

/// Decodes a parsed JSON value in the order of its source text, as Go does. The first value of a wrong type is
/// reported, issues are in source order, the last duplicate scalar wins, and duplicate structs are merged. `repeats`
/// indicates whether there are duplicates; see [`object::json::parse_noting`].
///
/// # Errors
/// As those of [`decode`].
pub fn decode_text(
    definition: &'static Definition,
    value: Value,
    text: &[u8],
    repeats: bool,
) -> Result<Decoded, String> {
    let type_meta = ["apiVersion", "kind"].map(|key| (key, value.get(key).cloned()));
    // The order matters only where something is wrong: nothing is read twice elsewhere.
    if !repeats
        && let Ok(decoded) = decode(definition, value)
        && decoded.issues.is_empty()
    {
        return Ok(decoded);
    }
    let ordered = Ordered::parse(text).map_err(|e| e.to_string())?;
    let mut decoded = Decoder::default().document(definition, ordered.open())?;
    // Missing type fields are inferred from the endpoint.
    for (key, value) in type_meta {
        decoded.object.set_at(&[key], value.unwrap_or_default());
    }
    Ok(decoded)
}

/// Converts a validated object to the form that kube-apiserver stores and serves. Empty lists and maps, which the
/// storage encoding does not preserve, are removed, or become null if Go always writes the field. Fields that hooks
/// omitted or emptied are written as Go writes them.
pub fn finish(definition: &Definition, object: &mut Value) {
    let Some(members) = object.as_object_mut() else { return };
    // Both the members and the fields are sorted: one walk over both, and another one only if something goes or comes.
    let mut fields = definition.fields.iter().peekable();
    let mut missing: Vec<(&str, Value)> = Vec::new();
    let mut unwanted = false;
    for (key, value) in members.iter_mut() {
        while let Some(field) = fields.next_if(|f| order(f.name, key).is_lt()) {
            missing.extend(field.zero().map(|zero| (field.name, zero)));
        }
        let Some(field) = fields.next_if(|f| same(f.name, key)) else { continue };
        if value.as_str().is_some_and(|text| !text.is_empty()) {
            continue;
        }
        finish_value(&field.schema, value);
        if is_empty(field, value) {
            match field.zero() {
                Some(zero) => *value = zero,
                None => unwanted = true,
            }
        }
    }
    for field in fields {
        missing.extend(field.zero().map(|zero| (field.name, zero)));
    }
    if unwanted {
        members.retain(|key, value| definition.field(key).is_none_or(|f| !is_empty(f, value) || f.zero().is_some()));
    }
    for (name, zero) in missing {
        members.insert(name, zero);
    }
}

/// Whether the storage's encoding does not keep a field's value.
fn is_empty(field: &Field, value: &Value) -> bool {
    match (value, &field.schema.ty) {
        (Value::Array(items), _) => items.is_empty(),
        (Value::Object(m), Type::Map(_)) => m.is_empty(),
        (Value::Null, _) => true,
        (value, ty) => field.omit_empty && !field.pointer && is_zero(value, ty),
    }
}

/// Removes the empty lists and maps that Go omits (`omitempty`), so that they have no owner. Those inside atomic lists
/// remain, because upstream compares such lists as Go values, which distinguishes empty from absent.
pub fn drop_empty(definition: &Definition, object: &mut Value) {
    let Some(members) = object.as_object_mut() else { return };
    members.retain(|key, value| {
        let is_collection = matches!(value, Value::Array(_) | Value::Object(_));
        let Some(field) = is_collection.then(|| definition.field(key)).flatten() else { return true };
        drop_empty_within(&field.schema, value);
        let is_empty = match (&*value, &field.schema.ty) {
            (Value::Array(items), Type::List(_)) => items.is_empty(),
            (Value::Object(m), Type::Map(_)) => m.is_empty(),
            _ => false,
        };
        !(is_empty && field.omit_empty)
    });
}

fn drop_empty_within(schema: &Schema, value: &mut Value) {
    match (&schema.ty, value) {
        (Type::Ref(_), value @ Value::Object(_)) => {
            if let Some(definition) = schema.ty.definition().filter(|d| !d.fields.is_empty()) {
                drop_empty(definition, value);
            }
        }
        (Type::List(item), Value::Array(items)) if !is_owned_whole(schema) => {
            items.iter_mut().for_each(|v| drop_empty_within(item, v));
        }
        (Type::Map(inner), Value::Object(members)) => {
            members.values_mut().for_each(|v| drop_empty_within(inner, v));
        }
        _ => {}
    }
}

/// Whether a list is merged as a whole.
fn is_owned_whole(list: &Schema) -> bool {
    match list.list_type {
        Some(kind) => kind == ListType::Atomic,
        None => !list.patch_strategy.starts_with("merge"),
    }
}

fn finish_value(schema: &Schema, value: &mut Value) {
    match (&schema.ty, value) {
        (Type::Ref(_), value @ Value::Object(_)) => {
            if let Some(definition) = schema.ty.definition().filter(|d| !d.fields.is_empty()) {
                finish(definition, value);
            }
        }
        (Type::List(item), Value::Array(items)) => items.iter_mut().for_each(|v| finish_value(item, v)),
        (Type::Map(inner), Value::Object(members)) => members.values_mut().for_each(|v| finish_value(inner, v)),
        _ => {}
    }
}

#[cfg(test)]
mod tests;
