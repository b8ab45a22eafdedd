//! Fits the last applied manifest into an annotation.

use object::{Map, Value, json};

use crate::api::metadata::Object;

/// The API server's limit for all annotations of an object, less some room for the keys that are added later.
const LIMIT: usize = (256 << 10) - 1024;
/// Strings above this length are neither merge keys nor names.
const LONG: usize = 512;

/// Returns the annotation for a manifest, or `None` if even its outline is too large.
///
/// The record only determines which fields are removed later, so a manifest that does not fit loses its long strings,
/// and then the contents of the objects in its lists.
pub(super) fn encode(mut manifest: Value) -> Option<String> {
    let annotations = manifest.annotations().into_iter();
    let used = annotations.flat_map(Map::iter).map(|(key, value)| key.len() + value.as_str().map_or(0, str::len));
    let room = LIMIT.saturating_sub(used.sum());
    let encoded = |manifest: &Value| Some(json::to_string(manifest)).filter(|text| text.len() <= room);
    encoded(&manifest).or_else(|| {
        [false, true].into_iter().find_map(|flattens_items| {
            outline(&mut manifest, flattens_items);
            encoded(&manifest)
        })
    })
}

fn outline(value: &mut Value, flattens_items: bool) {
    match value {
        Value::String(text) if text.len() > LONG => *value = "".into(),
        Value::Object(fields) => fields.values_mut().for_each(|field| outline(field, flattens_items)),
        Value::Array(items) => {
            for item in items {
                if let Some(fields) = item.as_object_mut().filter(|_| flattens_items) {
                    fields.retain(|_, field| !matches!(field, Value::Object(_) | Value::Array(_)));
                }
                outline(item, flattens_items);
            }
        }
        _ => {}
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use object::map;

    #[test]
    fn only_a_manifest_that_does_not_fit_is_shortened() {
        let text = |length| Value::from(map! { "a" => "x".repeat(length), "b" => "y" });
        assert_eq!(encode(text(200_000)), Some(json::to_string(&text(200_000))));
        assert_eq!(encode(text(300_000)).as_deref(), Some(r#"{"a":"","b":"y"}"#));
        let schema: Map = (0..40_000).map(|index| (format!("field{index}"), Value::Null)).collect();
        let versions = map! { "versions" => vec![map! { "name" => "v1", "schema" => schema.clone() }] };
        assert_eq!(encode(versions.into()).as_deref(), Some(r#"{"versions":[{"name":"v1"}]}"#));
        assert_eq!(encode(schema.into()), None);
    }
}
