//! The parameters of a definition as a flat list, for documentation.

use object::{Map, Value, json};

use crate::render::schematic::Schematic;

/// One parameter.
#[derive(Clone, Debug, PartialEq)]
pub struct Parameter {
    /// Its path, such as `ports[].name`.
    pub path: String,
    /// Its type or its allowed values.
    pub kind: String,
    /// Whether the user must set it when its parent is set.
    pub is_required: bool,
    /// Its default.
    pub default: Option<Value>,
    /// Its description; may be empty.
    pub description: String,
}

/// Returns the parameters of a definition, each followed by its nested ones.
///
/// # Errors
///
/// If the definition has no valid template.
pub fn list(definition: &Value) -> Result<Vec<Parameter>, String> {
    let schema = match definition.at(&["spec", "schematic", "parameterSchema"]) {
        Some(schema) => schema.clone(),
        None => Schematic::of(definition)?.parameter_schema()?,
    };
    let mut all = Vec::new();
    if let Some(values) = schema.get("additionalProperties").filter(|values| values.as_object().is_some()) {
        all.push(describe("*".to_owned(), values, false));
    }
    collect(&schema, "", &mut all);
    Ok(all)
}

fn collect(schema: &Value, path: &str, all: &mut Vec<Parameter>) {
    let required = schema.get("required").and_then(Value::as_array).unwrap_or_default();
    for (name, field) in schema.get("properties").and_then(Value::as_object).into_iter().flat_map(Map::iter) {
        let path = if path.is_empty() { name.to_owned() } else { format!("{path}.{name}") };
        all.push(describe(path.clone(), field, required.contains(&name.into())));
        collect(field, &path, all);
    }
    for (keyword, suffix) in [("items", "[]"), ("additionalProperties", ".*")] {
        if let Some(nested) = schema.get(keyword) {
            collect(nested, &format!("{path}{suffix}"), all);
        }
    }
}

fn describe(path: String, schema: &Value, is_listed: bool) -> Parameter {
    let default = schema.get("default").cloned();
    let description = schema.str_at(&["description"]).unwrap_or_default().replace('\n', " ");
    let is_required = is_listed && default.is_none() && schema.get("nullable").is_none();
    Parameter { path, kind: kind(schema), is_required, default, description }
}

fn kind(schema: &Value) -> String {
    let joined = |keyword, print: fn(&Value) -> String| {
        Some(schema.get(keyword)?.as_array()?.iter().map(print).collect::<Vec<_>>().join("|"))
    };
    let values = schema.get("additionalProperties").filter(|values| values.as_object().is_some());
    joined("enum", json::to_string).unwrap_or_else(|| match (schema.str_at(&["type"]), values) {
        (Some("array"), _) => format!("[]{}", kind(schema.get("items").unwrap_or(&Value::Null))),
        (_, Some(values)) => format!("map[string]{}", kind(values)),
        (Some(name), _) => name.to_owned(),
        (None, _) => {
            joined("type", object::go::plain).or_else(|| joined("oneOf", kind)).unwrap_or_else(|| "any".to_owned())
        }
    })
}
