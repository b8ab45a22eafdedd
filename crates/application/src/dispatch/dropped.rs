//! Finds the fields of a custom resource that the API server has not stored, because its CRD lacks them. Performs no I/O.

use object::Value;

use crate::merge::normalize::built_in;

/// Returns the path of the first field that a manifest sets and the response to its write lacks. A server may omit an empty
/// value, and ignores the status.
pub(crate) fn first(manifest: &Value, stored: &Value) -> Option<String> {
    let fields = manifest.as_object().filter(|_| built_in(manifest).is_none())?.iter();
    let mut declared = fields.filter(|(key, _)| !["metadata", "status"].contains(key));
    declared.find_map(|(key, value)| Some(format!("{key}{}", missing(value, stored.get(key))?)))
}

/// Returns the rest of the path to a part of `declared` that is not in `stored`.
fn missing(declared: &Value, stored: Option<&Value>) -> Option<String> {
    match (declared, stored) {
        (_, None) => (!is_empty(declared)).then(String::new),
        (Value::Object(fields), Some(stored @ Value::Object(_))) => {
            fields.iter().find_map(|(key, value)| Some(format!(".{key}{}", missing(value, stored.get(key))?)))
        }
        // A webhook that adds or removes an item shifts the others.
        (Value::Array(items), Some(Value::Array(stored))) if items.len() == stored.len() => {
            let mut pairs = items.iter().zip(stored).enumerate();
            pairs.find_map(|(index, (item, stored))| Some(format!("[{index}]{}", missing(item, Some(stored))?)))
        }
        _ => None,
    }
}

fn is_empty(value: &Value) -> bool {
    match value {
        Value::Object(fields) => fields.values().all(is_empty),
        Value::Array(items) => items.is_empty(),
        _ => matches!(value, Value::Null | Value::Bool(false) | Value::Int(0)) || value.as_str() == Some(""),
    }
}

#[cfg(test)]
mod tests {
    #[test]
    fn only_a_value_that_the_response_lacks_is_dropped() {
        for (version, manifest, stored, expected) in [
            ("db.example/v1", "spec: {size: 1, backup: daily}", "spec: {size: 2}", Some("spec.backup")),
            (
                "db.example/v1",
                "spec: {users: [{name: a, role: b}]}",
                "spec: {users: [{name: a}]}",
                Some("spec.users[0].role"),
            ),
            ("db.example/v1", "spec: {tls: false, note: '', extra: {a: null}}, status: {a: 1}", "spec: {}", None),
            ("db.example/v1", "spec: {size: 1}", "spec: {size: 1, replicas: 3}", None),
            ("v1", "stringData: {a: b}", "data: {a: Yg==}", None),
        ] {
            let parse = |body: &str| {
                object::yaml::parse(format!("{{apiVersion: {version}, kind: Secret, {body}}}").as_bytes()).unwrap()
            };
            assert_eq!(super::first(&parse(manifest), &parse(stored)).as_deref(), expected, "{manifest}");
        }
    }
}
