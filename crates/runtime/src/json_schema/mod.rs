//! Parameters against the JSON Schema (2020-12) of a template, with CEL rules.

pub mod form;
pub mod rules;
mod validate;

use object::{Value, json};
use validate::{MAX_DEPTH, number, pattern_of, resolve};

/// The keywords whose values are schemas.
const SCHEMAS: [&str; 10] = [
    "items",
    "contains",
    "additionalProperties",
    "propertyNames",
    "not",
    "if",
    "then",
    "else",
    "unevaluatedItems",
    "unevaluatedProperties",
];
/// The keywords whose values are lists of schemas.
const LISTS: [&str; 4] = ["allOf", "anyOf", "oneOf", "prefixItems"];
/// The keywords whose values are schemas by name.
const MAPS: [&str; 5] = ["definitions", "properties", "patternProperties", "$defs", "dependentSchemas"];
/// Keywords under which a value may or may not match: rules are no good there.
const BRANCHES: [&str; 8] = ["not", "if", "then", "else", "anyOf", "oneOf", "$defs", "dependentSchemas"];
const TYPES: [&str; 7] = ["null", "boolean", "object", "array", "number", "string", "integer"];

/// Checks a schema of parameters.
///
/// # Errors
///
/// Returns the problem and its path.
pub fn check_schema(schema: &Value) -> Result<(), String> {
    check_schema_at(schema, "paramSchema")
}

/// Checks a schema that stands at `path`.
///
/// # Errors
///
/// Returns the problem and its path.
pub fn check_schema_at(schema: &Value, path: &str) -> Result<(), String> {
    check_node(schema, schema, path, true, 0)
}

fn check_node(root: &Value, node: &Value, path: &str, structural: bool, depth: usize) -> Result<(), String> {
    if depth > MAX_DEPTH {
        return Err(format!("{path}: nested too deeply"));
    }
    let Some(members) = node.as_object() else {
        return if node.as_bool().is_some() { Ok(()) } else { Err(format!("{path}: must be an object or a boolean")) };
    };
    if let Some(target) = node.str_at(&["$ref"]).filter(|target| resolve(root, target).is_none()) {
        return Err(format!(
            "{path}: cannot resolve reference {target:?}; only JSON pointers into this schema are supported"
        ));
    }
    if members.contains_key("$dynamicRef") {
        return Err(format!("{path}.$dynamicRef: not supported"));
    }
    if depth > 0 && members.contains_key("$id") && json::to_string(node).contains("\"$ref\":") {
        return Err(format!("{path}.$id: references inside an embedded schema are not supported"));
    }
    if let Some(types) = node.get("type") {
        let named = |t: &Value| t.as_str().is_some_and(|t| TYPES.contains(&t));
        let ok = named(types) || types.as_array().is_some_and(|all| !all.is_empty() && all.iter().all(named));
        if !ok {
            return Err(format!("{path}.type: Invalid value: {}", json::to_string(types)));
        }
    }
    if let Some(pattern) = node.str_at(&["pattern"]) {
        pattern_of(pattern).map_err(|e| format!("{path}.pattern: {e}"))?;
    }
    for key in ["minLength", "maxLength", "minItems", "maxItems", "minProperties", "maxProperties"] {
        if node.get(key).is_some_and(|v| number(v).is_none_or(|n| n < 0.0)) {
            return Err(format!("{path}.{key}: must be a non-negative number"));
        }
    }
    if node.get("required").is_some_and(|r| r.as_array().is_none_or(|all| !all.iter().all(|v| v.as_str().is_some()))) {
        return Err(format!("{path}.required: must be a list of strings"));
    }
    if members.contains_key("x-kubernetes-validations") {
        if !structural {
            return Err(format!("{path}.x-kubernetes-validations: not allowed under {}", BRANCHES.join(", ")));
        }
        rules::check(node).map_err(|e| format!("{path}.{e}"))?;
    }
    form::check(node).map_err(|e| format!("{path}.{e}"))?;
    for (key, value) in members.iter() {
        let structural = structural && !BRANCHES.contains(&key);
        let place = format!("{path}.{key}");
        if SCHEMAS.contains(&key) {
            check_node(root, value, &place, structural, depth + 1)?;
        } else if LISTS.contains(&key) {
            let list = value.as_array().filter(|l| !l.is_empty()).ok_or(format!("{place}: must be a list"))?;
            for (i, item) in list.iter().enumerate() {
                check_node(root, item, &format!("{place}[{i}]"), structural, depth + 1)?;
            }
        } else if MAPS.contains(&key) {
            for (name, item) in value.as_object().ok_or(format!("{place}: must be an object"))?.iter() {
                if key == "patternProperties" {
                    pattern_of(name).map_err(|e| format!("{place}: {e}"))?;
                }
                check_node(root, item, &format!("{place}.{name}"), structural, depth + 1)?;
            }
        }
    }
    Ok(())
}

/// Validates parameters; without a schema everything is fine.
///
/// # Errors
///
/// All problems, joined.
pub fn validate(schema: Option<&Value>, params: &Value) -> Result<(), String> {
    validate_at(schema, params, "params")
}

/// Validates parameters that stand at `path`; without a schema everything is fine.
///
/// # Errors
///
/// All problems, joined.
pub fn validate_at(schema: Option<&Value>, params: &Value, path: &str) -> Result<(), String> {
    let Some(schema) = schema.filter(|s| !s.is_null()) else { return Ok(()) };
    let mut errors = validate::errors(schema, params, path);
    errors.truncate(20);
    if errors.is_empty() { Ok(()) } else { Err(errors.join("; ")) }
}

/// Returns every problem of the value at `path`, each starting with its path.
#[doc(hidden)]
pub fn errors(schema: &Value, value: &Value, path: &str) -> Vec<String> {
    validate::errors(schema, value, path)
}

#[cfg(test)]
mod tests {
    use super::*;
    use object::yaml;

    fn read(text: &str) -> Value {
        yaml::parse(text.as_bytes()).unwrap()
    }

    #[test]
    fn parameters_are_checked_against_the_schema() {
        let schema = read(
            "{type: object, required: [name], additionalProperties: false, properties: {name: {type: string, pattern: '^[a-z]+$', maxLength: 5}, num: {type: integer, minimum: 1}, l: {type: array, items: {enum: [a, b]}, uniqueItems: true}, o: {$ref: '#/$defs/o'}, x: {oneOf: [{type: string}, {type: integer}]}}, $defs: {o: {type: object, properties: {k: {const: v}}}}, x-kubernetes-validations: [{rule: \"!has(self.num) || self.num < 10\", message: num is too large}, {rule: 'self == oldSelf'}]}",
        );
        check_schema(&schema).unwrap();
        for (params, problem) in [
            ("{name: abc, num: 3, l: [a, b], o: {k: v}, x: 1}", ""),
            ("{}", "params.name: Required value"),
            ("{name: ABC}", "params.name: does not match pattern"),
            ("{name: abcdef}", "params.name: does not satisfy minLength or maxLength"),
            ("{name: a, num: 0}", "params.num: does not satisfy minimum 1"),
            ("{name: a, num: x}", "params.num: must be of type integer"),
            ("{name: a, num: 12}", "params: num is too large"),
            ("{name: a, l: [a, a]}", "params.l: items must be unique"),
            ("{name: a, l: [c]}", "params.l[0]: must be one of \"a\", \"b\""),
            ("{name: a, o: {k: w}}", "params.o.k: must equal the const value"),
            ("{name: a, x: true}", "params.x: must match exactly one of oneOf"),
            ("{name: a, more: 1}", "params.more: not allowed"),
            ("[]", "params: must be of type object"),
        ] {
            let got = validate(Some(&schema), &read(params));
            let got = got.err().unwrap_or_default();
            assert!(if problem.is_empty() { got.is_empty() } else { got.contains(problem) }, "{params}: {got}");
        }
        assert_eq!(validate(None, &read("{a: 1}")), Ok(()));
    }

    #[test]
    fn schemas_that_cannot_be_are_refused() {
        for (schema, problem) in [
            ("{type: nope}", "paramSchema.type: Invalid value"),
            ("{properties: {a: {pattern: '('}}}", "paramSchema.properties.a.pattern: error parsing regexp"),
            ("{properties: {a: 1}}", "paramSchema.properties.a: must be an object or a boolean"),
            ("{$ref: '#/$defs/x'}", "cannot resolve reference"),
            ("{x-kubernetes-validations: []}", "must be a non-empty list"),
            (
                "{x-kubernetes-validations: [{rule: 'self.', message: m}]}",
                "x-kubernetes-validations[0].rule: Invalid value",
            ),
            ("{x-kubernetes-validations: [{rule: 'true', extra: m}]}", "unknown field \"extra\""),
            ("{anyOf: [{x-kubernetes-validations: [{rule: 'true'}]}]}", "not allowed under"),
        ] {
            let got = check_schema(&read(schema)).unwrap_err();
            assert!(got.contains(problem), "{schema}: {got}");
        }
    }

    #[test]
    fn every_assertion_keyword_is_enforced() {
        for (schema, valid, invalid) in [
            ("{dependentRequired: {a: [b]}}", "{a: 1, b: 1}", "{a: 1}"),
            ("{dependentSchemas: {a: {maxProperties: 1}}}", "{b: 1, c: 1}", "{a: 1, c: 1}"),
            ("{contains: {const: 1}, minContains: 2}", "[1, 2, 1]", "[1, 2]"),
            ("{contains: {const: 1}, minContains: 0, maxContains: 1}", "[]", "[1, 1]"),
            ("{anyOf: [true, {properties: {a: {const: 1}}}], unevaluatedProperties: false}", "{a: 1}", "{a: 2}"),
            ("{allOf: [{prefixItems: [true]}], unevaluatedItems: false}", "[1]", "[1, 2]"),
            ("{const: [9007199254740993]}", "[9007199254740993]", "[9007199254740992]"),
            ("{multipleOf: 0.1}", "0.3", "0.35"),
            ("{$ref: '#/$defs/a%25', $defs: {a%: {type: string}}}", "a", "1"),
        ] {
            check_schema(&read(schema)).unwrap();
            assert_eq!(
                [valid, invalid].map(|v| validate(Some(&read(schema)), &read(v)).is_ok()),
                [true, false],
                "{schema}"
            );
        }
    }

    #[test]
    fn an_exhausted_budget_rejects_even_under_not() {
        let schema = read("{not: {contains: {const: admin}}}");
        let items = [vec!["user"; 200_000], vec!["admin"]].concat();
        assert!(validate(Some(&schema), &items.into()).is_err());
    }

    #[test]
    fn references_in_circles_end() {
        let schema = read("{$ref: '#/$defs/a', $defs: {a: {anyOf: [{$ref: '#/$defs/a'}, {$ref: '#/$defs/a'}]}}}");
        assert!(validate(Some(&schema), &read("{}")).is_err());
    }
}
