//! Follows a set of fields, in the format `fieldsV1` of `managedFields`, through an object.

use object::{Map, Value, json};

/// Returns the position of the element that a key of a set names.
pub(crate) fn position(elements: &[Value], key: &str) -> Option<usize> {
    let (prefix, text) = key.split_once(':')?;
    let wanted = json::parse(text.as_bytes()).ok()?;
    elements.iter().position(|element| match (prefix, wanted.as_object()) {
        ("k", Some(keys)) => keys.iter().all(|(name, value)| element.get(name) == Some(value)),
        _ => prefix == "v" && *element == wanted,
    })
}

/// Returns the field or the element that a key of a set names.
pub(crate) fn child<'a>(value: &'a Value, key: &str) -> Option<&'a Value> {
    match value.as_array() {
        Some(elements) => elements.get(position(elements, key)?),
        None => value.get(key.strip_prefix("f:")?),
    }
}

/// Returns the subsets of a set, with their keys.
pub(crate) fn children(fields: &Value) -> impl Iterator<Item = (&str, &Value)> {
    fields.as_object().into_iter().flat_map(Map::iter).filter(|(key, _)| *key != ".")
}

/// Returns whether a field is one of those by which the key of an `element` identifies it.
pub(crate) fn identifies(element: &str, field: &str) -> bool {
    let keys = element.strip_prefix("k:").and_then(|text| json::parse(text.as_bytes()).ok());
    keys.is_some_and(|keys| child(&keys, field).is_some())
}

/// Returns the part of a set that a value has. Each inner node has the key `.`, so that it does not turn into a leaf, which
/// covers a whole value, when it loses its children.
pub(crate) fn present(value: &Value, fields: &Value) -> Value {
    let found = children(fields).filter_map(|(key, inner)| Some((key, present(child(value, key)?, inner))));
    let marker = (!is_leaf(fields)).then(|| (".", Map::new().into()));
    found.chain(marker).collect::<Map>().into()
}

/// Returns the part of a value that a set covers, or `None` if the value lacks some of it.
pub(crate) fn extract(value: &Value, fields: &Value) -> Option<Value> {
    if is_leaf(fields) {
        return Some(value.clone());
    }
    let part = |key, inner| extract(child(value, key)?, inner);
    let Some(elements) = value.as_array() else {
        let members = children(fields).map(|(key, inner)| Some((key.strip_prefix("f:")?, part(key, inner)?)));
        return members.collect::<Option<Map>>().map(Value::from);
    };
    let found = children(fields).map(|(key, inner)| Some((position(elements, key)?, part(key, inner)?)));
    let mut found = found.collect::<Option<Vec<_>>>()?;
    found.sort_by_key(|(position, _)| *position);
    Some(Value::Array(found.into_iter().map(|(_, element)| element).collect()))
}

fn is_leaf(fields: &Value) -> bool {
    fields.as_object().is_some_and(Map::is_empty)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_fields_of_a_manager_are_extracted() {
        let read = |text: &str| object::yaml::parse(text.as_bytes()).unwrap_or_default();
        let live =
            read("{a: 1, b: {c: 2, d: 3}, ports: [{port: 81, protocol: TCP}, {port: 80, protocol: TCP}], set: [p, q]}");
        let port = |number| format!(r#"'k:{{"port":{number},"protocol":"TCP"}}': {{'.': {{}}, 'f:port': {{}}}}"#);
        for (fields, expected) in [
            ("{'f:a': {}, 'f:b': {'f:c': {}}}".to_owned(), Some("{a: 1, b: {c: 2}}")),
            ("{'f:b': {}}".to_owned(), Some("{b: {c: 2, d: 3}}")),
            (format!("{{'f:ports': {{{}, {}}}}}", port(80), port(81)), Some("{ports: [{port: 81}, {port: 80}]}")),
            (r#"{'f:set': {'v:"q"': {}}}"#.to_owned(), Some("{set: [q]}")),
            (format!("{{'f:ports': {{{}}}}}", port(82)), None),
            ("{'f:stringData': {'f:key': {}}}".to_owned(), None),
        ] {
            let extracted = extract(&live, &read(&fields));
            assert_eq!(extracted, expected.map(read), "{fields}");
        }
    }
}
