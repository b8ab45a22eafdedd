//! Checks the values of a JSON schema's assertions. A validator would skip one of the wrong type, and accept everything.

use object::{Value, json};

const NUMBERS: [&str; 3] = ["maximum", "minimum", "multipleOf"];
const COUNTS: [&str; 8] =
    ["maxContains", "maxItems", "maxLength", "maxProperties", "minContains", "minItems", "minLength", "minProperties"];
/// The keywords whose value is a schema or a list of schemas.
const SCHEMAS: [&str; 15] = [
    "additionalItems",
    "additionalProperties",
    "allOf",
    "anyOf",
    "contains",
    "else",
    "if",
    "items",
    "not",
    "oneOf",
    "prefixItems",
    "propertyNames",
    "then",
    "unevaluatedItems",
    "unevaluatedProperties",
];
/// The keywords whose value maps names to schemas.
const MAPS: [&str; 5] = ["$defs", "definitions", "dependentSchemas", "patternProperties", "properties"];

/// A keyword with a value of the wrong type.
#[derive(Debug, thiserror::Error)]
#[error("{path}: must be {expected}, not {found}")]
pub(super) struct InvalidKeyword {
    path: String,
    expected: &'static str,
    found: String,
}

/// Checks a schema and those within it. A null counts as an absent keyword.
pub(super) fn check(schema: &Value) -> Result<(), InvalidKeyword> {
    let mut open = vec![("schema".to_owned(), schema)];
    while let Some((path, schema)) = open.pop() {
        for (keyword, value) in schema.as_object().into_iter().flat_map(|keywords| keywords.iter()) {
            let path = || format!("{path}.{keyword}");
            if let Some(expected) = expected_instead(keyword, value) {
                return Err(InvalidKeyword { path: path(), expected, found: json::to_string(value) });
            }
            match value {
                Value::Object(named) if MAPS.contains(&keyword) => {
                    open.extend(named.iter().map(|(name, schema)| (format!("{}.{name}", path()), schema)));
                }
                Value::Array(list) if SCHEMAS.contains(&keyword) => {
                    open.extend(list.iter().enumerate().map(|(i, schema)| (format!("{}[{i}]", path()), schema)));
                }
                _ if SCHEMAS.contains(&keyword) => open.push((path(), value)),
                _ => {}
            }
        }
    }
    Ok(())
}

/// Returns what the value of a keyword must be, unless it is that.
fn expected_instead(keyword: &str, value: &Value) -> Option<&'static str> {
    let is_number = matches!(value, Value::Int(_) | Value::Float(_));
    let (is_valid, expected) = match keyword {
        _ if value.is_null() => return None,
        _ if NUMBERS.contains(&keyword) => (is_number, "a number"),
        _ if COUNTS.contains(&keyword) => {
            let is_whole = matches!(value, Value::Float(number) if *number >= 0.0 && number.fract() == 0.0);
            (is_whole || matches!(value, Value::Int(0..)), "a non-negative integer")
        }
        "exclusiveMaximum" | "exclusiveMinimum" => (is_number || value.as_bool().is_some(), "a number or a boolean"),
        "nullable" | "uniqueItems" => (value.as_bool().is_some(), "a boolean"),
        "$ref" | "format" | "pattern" => (value.as_str().is_some(), "a string"),
        "enum" | "x-kubernetes-validations" => (value.as_array().is_some(), "a list"),
        "additionalProperties" => (value.as_object().is_some() || value.as_bool().is_some(), "a schema"),
        "required" => {
            let is_list = value.as_array().is_some_and(|names| names.iter().all(|name| name.as_str().is_some()));
            (is_list, "a list of strings")
        }
        _ => return None,
    };
    (!is_valid).then_some(expected)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn error(schema: &str) -> Option<String> {
        check(&object::yaml::parse(schema.as_bytes()).unwrap()).err().map(|error| error.to_string())
    }

    #[test]
    fn assertions_of_the_wrong_type_are_errors() {
        for (schema, expected) in [
            ("{properties: {size: {maximum: '3'}}}", "schema.properties.size.maximum: must be a number, not \"3\""),
            ("{items: {maxLength: -1}}", "schema.items.maxLength: must be a non-negative integer, not -1"),
            ("{anyOf: [{}, {enum: a}]}", "schema.anyOf[1].enum: must be a list, not \"a\""),
            ("{$defs: {a: {required: name}}}", "schema.$defs.a.required: must be a list of strings, not \"name\""),
            ("{additionalProperties: 'false'}", "schema.additionalProperties: must be a schema, not \"false\""),
        ] {
            assert_eq!(error(schema).as_deref(), Some(expected));
        }
    }

    #[test]
    fn properties_and_data_may_have_the_names_of_keywords() {
        let schema =
            "{properties: {maximum: {type: string}, additionalProperties: false}, default: {enum: 1}, pattern: null}";
        assert_eq!(error(schema), None);
    }
}
