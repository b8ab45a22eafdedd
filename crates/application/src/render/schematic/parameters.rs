//! Defaults and validates properties with the schema of a definition.

use object::{Map, Value};

use runtime::json_schema::{check_schema_at, validate_at};

use super::Error;

/// The maximum depth at which defaults are applied.
const DEEPEST: usize = 64;

/// Returns validated properties with the defaults of a schema.
///
/// # Errors
///
/// If the properties or the schema are invalid.
pub(super) fn complete(schema: Option<&Value>, properties: &Value) -> Result<Value, Error> {
    let mut properties = if properties.is_null() { Map::new().into() } else { properties.clone() };
    let Some(schema) = schema else { return Ok(properties) };
    check_schema_at(schema, "schematic.parameterSchema").map_err(Error::Invalid)?;
    fill(schema, &mut properties, 0)?;
    validate_at(Some(schema), &properties, "properties").map_err(Error::Invalid)?;
    Ok(properties)
}

fn fill(schema: &Value, value: &mut Value, depth: usize) -> Result<(), budget::Exceeded> {
    if depth > DEEPEST {
        return Ok(());
    }
    match value {
        Value::Object(members) => {
            for (name, schema) in schema.get("properties").and_then(Value::as_object).into_iter().flat_map(Map::iter) {
                let is_nullable =
                    schema.get("nullable") == Some(&Value::Bool(true)) && schema.str_at(&["type"]).is_some();
                if is_nullable && members.get(name).is_some_and(Value::is_null) {
                    members.remove(name);
                }
                if !members.contains_key(name)
                    && let Some(default) = schema.get("default")
                {
                    budget::charge_value(default)?;
                    members.insert(name, default.clone());
                }
                if let Some(member) = members.get_mut(name) {
                    fill(schema, member, depth + 1)?;
                }
            }
        }
        Value::Array(items) => {
            if let Some(schema) = schema.get("items") {
                items.iter_mut().try_for_each(|item| fill(schema, item, depth + 1))?;
            }
        }
        _ => {}
    }
    Ok(())
}
