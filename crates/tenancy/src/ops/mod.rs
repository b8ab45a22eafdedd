//! Operations that users perform. They return data and print nothing.

pub(crate) mod directory;
pub(crate) mod overview;
pub(crate) mod part;
pub(crate) mod permits;
pub(crate) mod quota;
pub mod review;
pub(crate) mod trust;
pub(crate) mod usage;

use object::Value;

/// Returns a string field unless it is absent or empty.
fn optional_text(parent: &Value, field: &str) -> Option<String> {
    parent.str_at(&[field]).filter(|text| !text.is_empty()).map(str::to_owned)
}

/// Converts each item to JSON.
fn array<T>(items: &[T], convert: impl Fn(&T) -> Value) -> Value {
    Value::Array(items.iter().map(convert).collect())
}
