//! Field paths in the notation of the server's messages.

use object::Value;

/// Returns the path of a key. A key that contains a separator is put in brackets.
pub(crate) fn child(path: &str, key: &str) -> String {
    match path {
        _ if key.contains(['.', '[']) => format!("{path}[{key}]"),
        "" => key.to_owned(),
        _ => format!("{path}.{key}"),
    }
}

/// Returns a path with dots only, because messages write a key either way.
pub(crate) fn dotted(path: &str) -> String {
    path.replace('[', ".").replace(']', "")
}

/// Returns the scalars in `value`, which is at `path`, with their paths.
pub(crate) fn leaves<'a>(path: &str, value: &'a Value) -> Vec<(String, &'a Value)> {
    let (mut found, mut pending) = (Vec::new(), vec![(path.to_owned(), value)]);
    while let Some((path, value)) = pending.pop() {
        match value {
            Value::Object(fields) => pending.extend(fields.iter().map(|(key, field)| (child(&path, key), field))),
            Value::Array(items) => pending.extend(items.iter().zip(0..).map(|(it, i)| (format!("{path}[{i}]"), it))),
            _ => found.push((path, value)),
        }
    }
    found
}
