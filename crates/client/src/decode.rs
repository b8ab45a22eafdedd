//! Decoding of messages that wrap objects: lists, watch events and AdmissionReviews.
//!
//! The nesting limit applies to each object, not to the message, and an object over the limit affects no other.

use crate::{Error, Result};
use object::{Value, json};

/// The `metadata` field that marks an incomplete object. Servers prune unknown metadata, so users cannot set it.
const UNREADABLE: &str = "unreadable";
/// The levels that are kept of an object over the limit.
const KEPT_LEVELS: usize = 64;

/// Parses a message whose objects are enclosed in `levels` objects or arrays: 1 for a watch event, 2 for a list.
///
/// An object that nests too deeply is truncated and marked (see [`check_readable`]). Omitting it would look like a
/// deletion.
///
/// # Errors
///
/// The text is not JSON.
pub fn envelope(text: &[u8], levels: usize) -> Result<Value, json::Error> {
    envelope_without(text, levels, &[])
}

/// Like [`envelope`], but may omit the field at `unused`.
pub(crate) fn envelope_without(text: &[u8], levels: usize, unused: &[&str]) -> Result<Value, json::Error> {
    json::parse_without(text, unused).or_else(|_| {
        let (outer, objects) = split(text, levels);
        let mut message = json::parse(&outer)?;
        restore(&mut message, levels, &objects)?;
        Ok(message)
    })
}

/// Checks that an object was decoded in full.
///
/// # Errors
///
/// [`envelope`] truncated the object. It must be neither acted on nor written back.
pub fn check_readable(object: &Value) -> Result<()> {
    match object.meta_str(UNREADABLE) {
        "" => Ok(()),
        cause => Err(Error::Content(format!("failed to decode {:?}: {cause}", object.name()))),
    }
}

/// Replaces each array or object inside `levels` others with `[INDEX]`. Returns the result and the replaced texts.
fn split(text: &[u8], levels: usize) -> (Vec<u8>, Vec<&[u8]>) {
    let (mut outer, mut inner) = (Vec::new(), Vec::new());
    let (mut depth, mut start, mut copied) = (0usize, 0, 0);
    let (mut in_string, mut escaped) = (false, false);
    for (at, byte) in text.iter().enumerate() {
        match byte {
            _ if escaped => escaped = false,
            b'\\' if in_string => escaped = true,
            b'"' => in_string = !in_string,
            b'[' | b'{' if !in_string => {
                if depth == levels {
                    start = at;
                }
                depth += 1;
            }
            b']' | b'}' if !in_string && depth > 0 => {
                depth -= 1;
                if depth == levels {
                    outer.extend_from_slice(&text[copied..start]);
                    outer.extend_from_slice(format!("[{}]", inner.len()).as_bytes());
                    inner.push(&text[start..=at]);
                    copied = at + 1;
                }
            }
            _ => {}
        }
    }
    outer.extend_from_slice(&text[copied..]);
    (outer, inner)
}

fn restore(value: &mut Value, levels: usize, objects: &[&[u8]]) -> Result<(), json::Error> {
    match value {
        Value::Array(index) if levels == 0 => {
            let index = index.first().and_then(Value::as_int).and_then(|index| usize::try_from(index).ok());
            if let Some(text) = index.and_then(|index| objects.get(index)) {
                *value = parse_or_truncate(text)?;
            }
            Ok(())
        }
        Value::Array(items) => items.iter_mut().try_for_each(|item| restore(item, levels - 1, objects)),
        Value::Object(fields) if levels > 0 => {
            fields.iter_mut().try_for_each(|(_, field)| restore(field, levels - 1, objects))
        }
        _ => Ok(()),
    }
}

fn parse_or_truncate(text: &[u8]) -> Result<Value, json::Error> {
    json::parse(text).or_else(|error| {
        let mut object = json::parse(&split(text, KEPT_LEVELS).0)?;
        object.set_at(&["metadata", UNREADABLE], error.to_string().into());
        Ok(object)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn object(levels: usize) -> String {
        let (open, close) = ("[".repeat(levels - 1), "]".repeat(levels - 1));
        format!(r#"{{"a":"]\"}}\\","b":{open}{close},"metadata":{{"name":"n{levels}"}}}}"#)
    }

    #[test]
    fn the_limit_applies_to_each_object() {
        let objects = [2, json::MAX_DEPTH, json::MAX_DEPTH + 1, 10_000].map(object);
        let text = format!(r#"{{"metadata":{{"continue":"c"}},"items":[{}]}}"#, objects.join(","));
        let list = envelope(text.as_bytes(), 2).unwrap();
        let items = list.get("items").and_then(Value::as_array).unwrap();
        let read: Vec<_> = items.iter().map(|item| (item.name(), check_readable(item).is_ok())).collect();
        assert_eq!(read, [("n2", true), ("n1000", true), ("n1001", false), ("n10000", false)]);
        assert_eq!(json::to_string(&items[1]), objects[1]);
        assert_eq!(list.meta_str("continue"), "c");
    }

    #[test]
    fn malformed_messages_are_errors() {
        let whole = format!(r#"{{"object":{}}}"#, object(3));
        for text in (0..whole.len()).map(|end| &whole[..end]).chain(["]]", r#"{"object":[}}"#]) {
            assert!(envelope(text.as_bytes(), 1).is_err(), "{text}");
        }
    }
}
