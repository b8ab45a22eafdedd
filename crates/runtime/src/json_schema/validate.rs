//! Validation of a value against a schema, within a fixed budget of work.

use super::rules;
use object::{Value, json};
use std::collections::HashSet;

/// How deep schemas and values may nest.
pub(super) const MAX_DEPTH: usize = 64;
/// How many checks one validation may take, so that references cannot multiply.
const MAX_CHECKS: usize = 100_000;
/// The number of checks that a pattern and a rule count as, because these are parsed on every use.
const PATTERN: usize = 50;
const RULE: usize = 200;

/// The positions of the items or properties that a schema evaluated, for the `unevaluated*` keywords.
type Evaluated = HashSet<usize>;

/// Returns the validation errors of the value at `path`.
pub(super) fn errors(schema: &Value, value: &Value, path: &str) -> Vec<String> {
    let mut check = Check { root: schema, left: MAX_CHECKS };
    let mut errors = Vec::new();
    check.node(schema, value, path, &mut errors, 0);
    // Under `not` or `if`, a check that was cut short would count as a mismatch and let the value through.
    if check.left == 0 {
        return vec![format!("{path}: the schema is too deep to check")];
    }
    errors
}

/// Resolves a `$ref` that is a JSON pointer into the same schema.
pub(super) fn resolve<'a>(root: &'a Value, target: &str) -> Option<&'a Value> {
    let pointer = target.strip_prefix('#').filter(|pointer| pointer.is_empty() || pointer.starts_with('/'))?;
    let pointer = percent_encoding::percent_decode_str(pointer).decode_utf8().ok()?;
    pointer.split('/').skip(1).try_fold(root, |at, part| match at {
        Value::Array(items) => items.get(part.parse::<usize>().ok()?),
        _ => at.get(&part.replace("~1", "/").replace("~0", "~")),
    })
}

struct Check<'a> {
    root: &'a Value,
    left: usize,
}

/// A value with its schema and its position.
#[derive(Clone, Copy)]
struct Visit<'a> {
    schema: &'a Value,
    value: &'a Value,
    path: &'a str,
    depth: usize,
}

/// The checks that one node takes for a value.
fn cost(node: &Value, value: &Value) -> usize {
    let count = |value: &Value, key: &str| value.get(key).map_or(0, |v| v.as_array().map_or(1, <[Value]>::len));
    let members = |value: Option<&Value>| value.and_then(Value::as_object).map_or(0, object::Map::len);
    let patterns = members(node.get("patternProperties")) * members(Some(value));
    1 + PATTERN * (count(node, "pattern") + patterns) + RULE * count(node, "x-kubernetes-validations")
}

impl Check<'_> {
    fn matches(&mut self, schema: &Value, value: &Value, depth: usize) -> Option<Evaluated> {
        let mut errors = Vec::new();
        let evaluated = self.node(schema, value, "", &mut errors, depth + 1);
        errors.is_empty().then_some(evaluated)
    }

    fn node(&mut self, schema: &Value, value: &Value, path: &str, errors: &mut Vec<String>, depth: usize) -> Evaluated {
        self.left = if depth > MAX_DEPTH { 0 } else { self.left.saturating_sub(cost(schema, value)) };
        let mut wrong = |what: String| errors.push(format!("{path}: {what}"));
        if schema.as_bool() == Some(false) {
            wrong("not allowed".to_owned());
        }
        if self.left == 0 || schema.as_object().is_none() {
            return Evaluated::new();
        }
        if let Some(types) = schema.get("type") {
            let types = types.as_array().unwrap_or(std::slice::from_ref(types));
            let wanted: Vec<&str> = types.iter().filter_map(Value::as_str).collect();
            if !wanted.iter().any(|t| is_type(value, t)) {
                wrong(format!("must be of type {}", wanted.join(" or ")));
                return Evaluated::new();
            }
        }
        scalars(schema, value, &mut wrong);
        let visit = Visit { schema, value, path, depth };
        let mut evaluated = self.combinations(visit, errors);
        self.items(visit, errors, &mut evaluated);
        self.properties(visit, errors, &mut evaluated);
        if errors.is_empty() {
            rules::violations(schema, value, path, errors);
        }
        evaluated
    }

    fn items(&mut self, visit: Visit<'_>, errors: &mut Vec<String>, evaluated: &mut Evaluated) {
        let Visit { schema, value, path, depth } = visit;
        let Some(items) = value.as_array() else { return };
        sizes(schema, items.len(), ["minItems", "maxItems"], &mut |w| errors.push(format!("{path}: {w}")));
        if schema.get("uniqueItems").and_then(Value::as_bool) == Some(true) {
            let mut seen = HashSet::new();
            if !items.iter().all(|i| seen.insert(json::to_string(i))) {
                errors.push(format!("{path}: items must be unique"));
            }
        }
        if let Some(node) = schema.get("contains") {
            let found: Vec<usize> =
                (0..items.len()).filter(|i| self.matches(node, &items[*i], depth).is_some()).collect();
            if found.is_empty() && schema.get("minContains").is_none() {
                errors.push(format!("{path}: must have an item that matches the contains schema"));
            }
            sizes(schema, found.len(), ["minContains", "maxContains"], &mut |w| errors.push(format!("{path}: {w}")));
            evaluated.extend(found);
        }
        let prefix = schema.get("prefixItems").and_then(Value::as_array).unwrap_or_default();
        let (rest, unevaluated) = (schema.get("items"), schema.get("unevaluatedItems"));
        for (i, item) in items.iter().enumerate() {
            if let Some(node) = prefix.get(i).or(rest).or(unevaluated.filter(|_| !evaluated.contains(&i))) {
                self.node(node, item, &format!("{path}[{i}]"), errors, depth + 1);
                evaluated.insert(i);
            }
        }
    }

    fn properties(&mut self, visit: Visit<'_>, errors: &mut Vec<String>, evaluated: &mut Evaluated) {
        let Visit { schema, value, path, depth } = visit;
        let Some(fields) = value.as_object() else { return };
        sizes(schema, fields.len(), ["minProperties", "maxProperties"], &mut |w| errors.push(format!("{path}: {w}")));
        let required = schema.get("required").into_iter().chain(dependents(schema, "dependentRequired", value));
        for name in required.filter_map(Value::as_array).flatten().filter_map(Value::as_str) {
            if !fields.contains_key(name) {
                errors.push(format!("{path}.{name}: Required value"));
            }
        }
        let patterns = schema.get("patternProperties").and_then(Value::as_object);
        for (i, (name, field)) in fields.iter().enumerate() {
            let place = format!("{path}.{name}");
            let mut nodes: Vec<&Value> = schema.at(&["properties", name]).into_iter().collect();
            for (pattern, node) in patterns.iter().flat_map(|p| p.iter()) {
                if pattern_of(pattern).is_ok_and(|p| p.is_match(name)) {
                    nodes.push(node);
                }
            }
            if nodes.is_empty() {
                let unevaluated = schema.get("unevaluatedProperties").filter(|_| !evaluated.contains(&i));
                nodes.extend(schema.get("additionalProperties").or(unevaluated));
            }
            for node in nodes {
                self.node(node, field, &place, errors, depth + 1);
                evaluated.insert(i);
            }
            if let Some(node) = schema.get("propertyNames") {
                self.node(node, &Value::from(name), &place, errors, depth + 1);
            }
        }
    }

    /// Applies the subschemas that describe the same value.
    fn combinations(&mut self, visit: Visit<'_>, errors: &mut Vec<String>) -> Evaluated {
        let Visit { schema, value, path, depth } = visit;
        let list = |key: &str| schema.get(key).and_then(Value::as_array);
        let mut evaluated = Evaluated::new();
        let mut all: Vec<&Value> = list("allOf").unwrap_or_default().iter().collect();
        all.extend(dependents(schema, "dependentSchemas", value));
        if let Some(target) = schema.str_at(&["$ref"]) {
            match resolve(self.root, target) {
                Some(node) => all.push(node),
                None => errors.push(format!("{path}: cannot resolve reference {target:?}")),
            }
        }
        if let Some(condition) = schema.get("if") {
            let matched = self.matches(condition, value, depth);
            all.extend(schema.get(if matched.is_some() { "then" } else { "else" }));
            evaluated.extend(matched.into_iter().flatten());
        }
        for node in all {
            evaluated.extend(self.node(node, value, path, errors, depth + 1));
        }
        for (key, most, problem) in
            [("anyOf", usize::MAX, "must match at least one"), ("oneOf", 1, "must match exactly one")]
        {
            let Some(nodes) = list(key) else { continue };
            let matched: Vec<Evaluated> = nodes.iter().filter_map(|node| self.matches(node, value, depth)).collect();
            if !(1..=most).contains(&matched.len()) {
                errors.push(format!("{path}: {problem} of {key}"));
            }
            evaluated.extend(matched.into_iter().flatten());
        }
        if schema.get("not").is_some_and(|node| self.matches(node, value, depth).is_some()) {
            errors.push(format!("{path}: must not match the schema (not)"));
        }
        evaluated
    }
}

/// Returns the entries of a `dependent*` keyword whose properties the value has.
fn dependents<'a>(schema: &'a Value, keyword: &str, value: &Value) -> Vec<&'a Value> {
    let entries = schema.get(keyword).and_then(Value::as_object).into_iter().flat_map(|entries| entries.iter());
    entries.filter(|(name, _)| value.get(name).is_some()).map(|(_, entry)| entry).collect()
}

/// Checks the keywords that have no subschemas.
fn scalars(schema: &Value, value: &Value, wrong: &mut impl FnMut(String)) {
    if let Some(all) = schema.get("enum").and_then(Value::as_array)
        && !all.iter().any(|v| same(v, value))
    {
        let all: Vec<String> = all.iter().map(json::to_string).collect();
        wrong(format!("must be one of {}", all.join(", ")));
    }
    if schema.get("const").is_some_and(|c| !same(c, value)) {
        wrong("must equal the const value".to_owned());
    }
    if let Some(n) = number(value) {
        let limit = |key: &str| schema.get(key).and_then(number);
        for (key, bad) in [
            ("minimum", limit("minimum").is_some_and(|l| n < l)),
            ("maximum", limit("maximum").is_some_and(|l| n > l)),
            ("exclusiveMinimum", limit("exclusiveMinimum").is_some_and(|l| n <= l)),
            ("exclusiveMaximum", limit("exclusiveMaximum").is_some_and(|l| n >= l)),
            ("multipleOf", limit("multipleOf").is_some_and(|l| l > 0.0 && !is_whole(n / l))),
        ] {
            if bad {
                wrong(format!("does not satisfy {key} {}", schema.get(key).map(json::to_string).unwrap_or_default()));
            }
        }
    }
    if let Some(text) = value.as_str() {
        sizes(schema, text.chars().count(), ["minLength", "maxLength"], wrong);
        if let Some(pattern) = schema.str_at(&["pattern"])
            && !pattern_of(pattern).is_ok_and(|p| p.is_match(text))
        {
            wrong(format!("does not match pattern {pattern:?}"));
        }
        if let Some(format) = schema.str_at(&["format"])
            && !is_format(format, text)
        {
            wrong(format!("is not a valid {format}"));
        }
    }
}

/// Allows for the rounding of a division.
fn is_whole(quotient: f64) -> bool {
    (quotient - quotient.round()).abs() <= quotient.abs() * 2.0 * f64::EPSILON
}

fn sizes(schema: &Value, size: usize, [least, most]: [&str; 2], wrong: &mut impl FnMut(String)) {
    let limit = |key: &str| schema.get(key).and_then(number);
    if limit(least).is_some_and(|l| (size as f64) < l) || limit(most).is_some_and(|l| size as f64 > l) {
        wrong(format!("does not satisfy {least} or {most}"));
    }
}

pub(super) fn number(value: &Value) -> Option<f64> {
    match value {
        Value::Int(i) => Some(*i as f64),
        Value::Float(f) => Some(*f),
        _ => None,
    }
}

fn same(a: &Value, b: &Value) -> bool {
    match (a, b) {
        (Value::Int(_), Value::Float(_)) | (Value::Float(_), Value::Int(_)) => number(a) == number(b),
        (Value::Array(a), Value::Array(b)) => a.len() == b.len() && a.iter().zip(b).all(|(a, b)| same(a, b)),
        (Value::Object(a), Value::Object(b)) => {
            a.len() == b.len() && a.iter().all(|(key, a)| b.get(key).is_some_and(|b| same(a, b)))
        }
        _ => a == b,
    }
}

fn is_type(value: &Value, name: &str) -> bool {
    match (value, name) {
        (Value::Float(f), "integer") => f.fract() == 0.0,
        (Value::Int(_), "number") => true,
        _ => value.type_name() == name,
    }
}

pub(super) fn pattern_of(pattern: &str) -> Result<regexp::Regexp, String> {
    regexp::Regexp::new(pattern).map_err(|e| e.to_string())
}

/// The formats that are checked; others are remarks.
fn is_format(format: &str, text: &str) -> bool {
    match format {
        "date-time" => text.parse::<jiff::Timestamp>().is_ok(),
        "date" => text.parse::<jiff::civil::Date>().is_ok(),
        "ipv4" => text.parse::<std::net::Ipv4Addr>().is_ok(),
        "ipv6" => text.parse::<std::net::Ipv6Addr>().is_ok(),
        "email" => text.split_once('@').is_some_and(|(a, b)| !a.is_empty() && !b.is_empty()),
        "uuid" => pattern_of("^[0-9a-fA-F]{8}(-[0-9a-fA-F]{4}){3}-[0-9a-fA-F]{12}$").is_ok_and(|p| p.is_match(text)),
        _ => true,
    }
}
