//! Tables, as `kubectl get` shows them.

pub(crate) mod ages;

pub use json_path::JsonPath;

use jiff::Timestamp;
use object::{Map, Value, go, json, map};

/// The part of its object that each row includes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Include {
    /// Nothing.
    None,
    /// The metadata, as a `PartialObjectMetadata`.
    Metadata,
    /// All of it.
    Object,
}

impl Include {
    /// Parses the `includeObject` parameter. Returns `None` for an invalid value.
    pub fn parse(text: &str) -> Option<Self> {
        Some(match text {
            "" | "Metadata" => Include::Metadata,
            "None" => Include::None,
            "Object" => Include::Object,
            _ => return None,
        })
    }
}

/// Returns the cell of a printer column. It is null if the value is missing or has another type.
pub fn custom_cell(ty: &str, path: &JsonPath, object: &Value, now: Timestamp) -> Value {
    let found = path.find(object);
    let Some(value) = found.first().copied() else { return Value::Null };
    match (ty, value) {
        (_, Value::Null) => Value::Null,
        ("integer", Value::Int(i)) => Value::Int(*i),
        ("integer", Value::Float(f)) => Value::Int(*f as i64),
        ("number", Value::Int(_) | Value::Float(_)) | ("boolean", Value::Bool(_)) => value.clone(),
        ("string", Value::String(_)) => value.clone(),
        ("string", Value::Array(_) | Value::Object(_)) => Value::from(json::to_string(value)),
        ("string", other) => Value::from(go::plain(other)),
        ("date", Value::String(text)) => match text.parse::<Timestamp>() {
            Ok(_) => Value::from(kinds::table::since(Some(value), now)),
            Err(_) => Value::from("<invalid>"),
        },
        _ => Value::Null,
    }
}

/// Returns an object as `PartialObjectMetadata` in the requested `version` of `meta.k8s.io`.
pub fn partial(object: &Value, version: &str) -> Value {
    Value::Object(map! {
        "kind" => "PartialObjectMetadata",
        "apiVersion" => format!("meta.k8s.io/{version}"),
        "metadata" => object.get("metadata").cloned().unwrap_or_else(|| Value::Object(Map::new())),
    })
}

/// A table of rows. `metadata` is the list's, or has the version of the one object; without columns (in the later
/// events of a watch) they are null.
pub fn table(columns: Option<&[Column]>, rows: Vec<Value>, metadata: Map, version: &str) -> Value {
    // Kinds without columns of their own use kube-apiserver's default table, which has null instead of no rows.
    let is_default = matches!(columns, Some([_, created]) if created.name == "Created At");
    let rows = if is_default && rows.is_empty() { Value::Null } else { Value::Array(rows) };
    let columns = columns.map(|columns| {
        let of = |c: &Column| {
            Value::Object(map! {
                "name" => c.name.as_str(), "type" => c.ty.as_str(), "format" => c.format.as_str(),
                "description" => c.description.as_str(), "priority" => c.priority,
            })
        };
        columns.iter().map(of).collect::<Vec<Value>>()
    });
    Value::Object(map! {
        "kind" => "Table",
        "apiVersion" => format!("meta.k8s.io/{version}"),
        "metadata" => metadata,
        "columnDefinitions" => columns,
        "rows" => rows,
    })
}

/// A column of a table.
#[derive(Clone, Debug, PartialEq)]
pub struct Column {
    /// The heading.
    pub name: String,
    /// `string`, `integer`, `number`, `boolean` or `date`.
    pub ty: String,
    /// The format, for example `name`.
    pub format: String,
    /// A sentence about it.
    pub description: String,
    /// 0 for columns that are always shown.
    pub priority: i64,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn cells_have_the_type_of_their_column() {
        let object = json::parse(br#"{"s":"x","i":3,"f":1.5,"b":true,"l":["p"],"d":"nonsense"}"#).unwrap();
        let now = Timestamp::UNIX_EPOCH;
        for (ty, path, wanted) in [
            ("string", ".s", "\"x\""),
            ("string", ".l", "\"[\\\"p\\\"]\""),
            ("string", ".i", "\"3\""),
            ("integer", ".f", "1"),
            ("integer", ".s", "null"),
            ("number", ".f", "1.5"),
            ("boolean", ".b", "true"),
            ("date", ".d", r#""\u003cinvalid\u003e""#),
            ("string", ".nope", "null"),
        ] {
            let cell = custom_cell(ty, &JsonPath::parse(path).unwrap(), &object, now);
            assert_eq!(json::to_string(&cell), wanted, "{ty} {path}");
        }
    }
}
