//! Recovers the schema of a CRD from a JSON schema that was generated from it.
//!
//! The generators close each object with `additionalProperties: false` and spell out int-or-string. With that undone,
//! defaults, nulls, list types and CEL rules have the effect that they have on the server.

use object::{Map, Value, map};

const PRESERVE: &str = "x-kubernetes-preserve-unknown-fields";
const INT_OR_STRING: &str = "x-kubernetes-int-or-string";
const MAX_DEPTH: usize = 100;

/// The assertions of JSON Schema that a CRD cannot express.
const UNSUPPORTED: [&str; 15] = [
    "$dynamicRef",
    "$ref",
    "additionalItems",
    "const",
    "contains",
    "dependencies",
    "dependentRequired",
    "dependentSchemas",
    "if",
    "patternProperties",
    "prefixItems",
    "propertyNames",
    "unevaluatedItems",
    "unevaluatedProperties",
    "uniqueItems",
];

/// Where a schema stands.
#[derive(Clone, Copy)]
struct Position {
    depth: usize,
    /// Within `allOf`, `anyOf`, `oneOf` or `not`, a schema cannot declare which fields exist.
    is_branch: bool,
}

/// Returns the `openAPIV3Schema` that is equivalent to a JSON schema, if there is one.
pub(super) fn recover(schema: &Value) -> Option<Value> {
    let mut root = node(schema, Position { depth: 0, is_branch: false })?;
    // The generators leave the root open, although the server prunes it.
    if schema.at(&["properties", "kind"]).is_some()
        && [PRESERVE, "additionalProperties"].map(|k| schema.get(k)) == [None; 2]
    {
        root.remove_at(&[PRESERVE]);
    }
    Some(root)
}

fn node(schema: &Value, position: Position) -> Option<Value> {
    let keywords = schema.as_object().filter(|_| position.depth < MAX_DEPTH)?;
    let child = Position { depth: position.depth + 1, ..position };
    let branch = Position { is_branch: true, ..child };
    let mut out = Map::new();
    for (key, value) in keywords.iter() {
        let converted = match (key, value) {
            ("uniqueItems" | PRESERVE, Value::Bool(false)) | ("$schema" | "id" | "definitions" | "description", _) => {
                continue;
            }
            ("additionalProperties", Value::Bool(_)) if !position.is_branch => continue,
            ("exclusiveMinimum" | "exclusiveMaximum", Value::Int(_) | Value::Float(_)) => return None,
            _ if UNSUPPORTED.contains(&key) => return None,
            ("type", _) => {
                set_type(&mut out, value)?;
                continue;
            }
            ("oneOf", _) if is_int_or_string(value) => {
                out.insert(INT_OR_STRING, true);
                continue;
            }
            ("allOf" | "anyOf" | "oneOf", _) => {
                Value::Array(value.as_array()?.iter().map(|schema| node(schema, branch)).collect::<Option<_>>()?)
            }
            ("not", _) => node(value, branch)?,
            ("items" | "additionalProperties", _) => node(value, child)?,
            ("properties", _) => properties(value.as_object()?, child)?,
            _ => value.clone(),
        };
        out.insert(key, converted);
    }
    if !position.is_branch {
        keep_open(&mut out, schema);
    }
    Some(out.into())
}

fn properties(declared: &Map, position: Position) -> Option<Value> {
    // A generator mistakes a list of properties for a schema if one of them is named `properties`.
    let real = declared.iter().filter(|property| *property != ("additionalProperties", &Value::Bool(false)));
    real.map(|(name, schema)| Some((name, node(schema, position)?))).collect::<Option<Map>>().map(Value::from)
}

fn set_type(out: &mut Map, types: &Value) -> Option<()> {
    let types = types.as_array().unwrap_or(std::slice::from_ref(types));
    let mut names: Vec<&str> = types.iter().map(Value::as_str).collect::<Option<_>>()?;
    if names.contains(&"null") {
        out.insert("nullable", true);
    }
    names.retain(|name| *name != "null");
    match names[..] {
        [name] => out.insert("type", schema::Type::parse(name)?.name()),
        ["integer", "string"] | ["string", "integer"] => out.insert(INT_OR_STRING, true),
        _ => return None,
    };
    Some(())
}

fn is_int_or_string(branches: &Value) -> bool {
    let types = ["string", "integer"].map(|name| Value::from(map! { "type" => name }));
    branches.as_array().is_some_and(|branches| branches.len() == 2 && types.iter().all(|it| branches.contains(it)))
}

/// Accepts the fields and items that a JSON schema allows by not mentioning them, and that a CRD would prune.
fn keep_open(out: &mut Map, schema: &Value) {
    let allows_others = schema.get("additionalProperties").is_none_or(|others| *others == Value::Bool(true));
    match out.get("type").and_then(Value::as_str) {
        Some("array") if !out.contains_key("items") => drop(out.insert("items", map! { PRESERVE => true })),
        Some("object") | None if allows_others && !out.contains_key(INT_OR_STRING) => drop(out.insert(PRESERVE, true)),
        _ => {}
    }
}
