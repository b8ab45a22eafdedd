//! A limit on the structures in the lists of a built-in object.
//!
//! Decoding and defaulting turn the three bytes `{},` into as much as a kilobyte, before validation can reject them.

use object::Value;

/// The most objects that the lists of an object may contain in total. More would average under 16 bytes in storage.
const MAX_ITEMS: usize = 100_000;

/// Rejects an object with too many list items. `text` is the size of its JSON in bytes, if that is known.
pub(crate) fn check(object: &Value, text: Option<usize>) -> Result<(), String> {
    if text.is_some_and(|bytes| bytes <= MAX_ITEMS * "{},".len()) || count(object) <= MAX_ITEMS {
        return Ok(());
    }
    Err(format!("the lists of the object contain more than {MAX_ITEMS} objects"))
}

/// Counts the objects in lists, and the nulls, which decode as empty objects.
fn count(value: &Value) -> usize {
    let is_structure = |item: &Value| matches!(item, Value::Object(_) | Value::Null);
    match value {
        Value::Array(items) => items.iter().map(|item| usize::from(is_structure(item)) + count(item)).sum(),
        Value::Object(fields) => fields.values().map(count).sum(),
        _ => 0,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn nested_lists_count_together_and_strings_do_not_count() {
        for (item, is_accepted) in [(r#"{"a":[{}]}"#, false), (r#"{"a":[null]}"#, false), (r#"{"a":["b"]}"#, true)] {
            let text = format!("[{}]", vec![item; MAX_ITEMS].join(","));
            let object = object::json::parse(text.as_bytes()).unwrap();
            assert_eq!(check(&object, Some(text.len())).is_ok(), is_accepted, "{item}");
        }
    }
}
