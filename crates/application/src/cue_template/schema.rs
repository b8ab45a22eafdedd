//! The OpenAPI v3 schema of a template's `parameter`.

use cue::{Kinds, Presence, Selector};
use object::{Map, Value, map};

use super::{Error, Template, evaluate};

/// Fields below this depth are described as "any value".
const MAX_DEPTH: usize = 24;

/// Returns the schema of a template's parameters.
pub fn of(template: &Template) -> Result<Value, Error> {
    evaluate(|cue| {
        let Some(parameter) = template.load(cue).get("parameter") else {
            return Ok(map! { "type" => "object" }.into());
        };
        parameter.validate()?;
        Ok(describe(parameter, 0).into())
    })
}

fn describe(value: cue::Value<'_>, depth: usize) -> Map {
    let mut branches = value.disjuncts();
    if depth > MAX_DEPTH {
        return Map::new();
    }
    if branches.is_empty() {
        return describe_branch(value, depth);
    }
    let count = branches.len();
    branches.retain(|branch| branch.kinds() != Kinds::NULL);
    let is_nullable = branches.len() < count;
    // In `*1 | int` and `*[] | [...string]`, the literal only supplies the default.
    let types: Vec<cue::Value<'_>> = branches.iter().copied().filter(|branch| !is_literal(*branch)).collect();
    branches
        .retain(|branch| !is_literal(*branch) || types.iter().all(|other| other.unify(*branch).validate().is_err()));
    let mut schema = match branches[..] {
        [only] => describe_branch(only, depth),
        _ => describe_choice(&branches, depth),
    };
    if is_nullable {
        schema.insert("nullable", true);
    }
    let default = value.default().and_then(|default| default.export().ok());
    if let Some(default) = default.filter(|default| !default.is_null()) {
        schema.insert("default", default);
    }
    schema
}

fn is_literal(value: cue::Value<'_>) -> bool {
    value.is_concrete() && value.kinds() != Kinds::STRUCT && value.element().is_none()
}

fn describe_choice(branches: &[cue::Value<'_>], depth: usize) -> Map {
    let kinds = branches.iter().fold(Kinds::NONE, |kinds, branch| kinds | branch.kinds());
    let mut schema: Map = type_name(kinds).map(|name| ("type", name)).into_iter().collect();
    if branches.iter().all(|branch| is_literal(*branch)) {
        schema.insert("enum", branches.iter().filter_map(|branch| branch.export().ok()).collect::<Vec<_>>());
        return schema;
    }
    // As in a structural schema, fields are described once, outside of the alternatives.
    let mut choices: Vec<Map> = branches.iter().map(|branch| describe_branch(*branch, depth)).collect();
    for choice in choices.iter_mut().filter(|_| kinds == Kinds::STRUCT) {
        choice.remove("type");
        if let Some(Value::Object(fields)) = choice.remove("properties") {
            for (name, field) in fields {
                let known = schema.object_entry("properties").get_or_insert(&name, || field.clone());
                if *known != field {
                    known.remove_at(&["enum"]);
                }
            }
        }
    }
    schema.insert("oneOf", choices);
    schema
}

fn describe_branch(value: cue::Value<'_>, depth: usize) -> Map {
    let fields = value.all_fields();
    let kinds = if fields.is_empty() { value.kinds() } else { Kinds::STRUCT };
    let mut schema: Map = type_name(kinds).map(|name| ("type", name)).into_iter().collect();
    let mut required = Vec::new();
    for field in fields {
        let Selector::Field(name) = field.selector else { continue };
        let mut described = describe(field.value, depth + 1);
        described.insert("title", name);
        annotate(&mut described, &field.value.docs());
        schema.object_entry("properties").insert(name, described);
        if !matches!(field.presence, Presence::Optional) {
            required.push(name);
        }
    }
    if !required.is_empty() {
        schema.insert("required", required);
    }
    if kinds == Kinds::STRUCT {
        if let Some(pattern) = value.pattern_value() {
            schema.insert("additionalProperties", describe(pattern, depth + 1));
        }
    } else if kinds == Kinds::LIST {
        let item = value.element().or_else(|| value.items()?.first().copied());
        schema.insert("items", item.map(|item| describe(item, depth + 1)).unwrap_or_default());
    } else if let Some(literal) = is_literal(value).then(|| value.export().ok()).flatten() {
        schema.insert("enum", vec![literal]);
    }
    for constraint in value.constraints() {
        let Some(Ok(argument)) = constraint.arguments.first().map(|argument| argument.export()) else { continue };
        let (keyword, exclusive) = match constraint.operator {
            ">=" => ("minimum", None),
            ">" => ("minimum", Some("exclusiveMinimum")),
            "<=" => ("maximum", None),
            "<" => ("maximum", Some("exclusiveMaximum")),
            "=~" => ("pattern", None),
            "strings.MinRunes" => ("minLength", None),
            "strings.MaxRunes" => ("maxLength", None),
            "list.MinItems" => ("minItems", None),
            "list.MaxItems" => ("maxItems", None),
            _ => continue,
        };
        schema.insert(keyword, argument);
        if let Some(exclusive) = exclusive {
            schema.insert(exclusive, true);
        }
    }
    schema
}

fn type_name(kinds: Kinds) -> Option<&'static str> {
    let names = [
        (Kinds::BOOL, "boolean"),
        (Kinds::INT, "integer"),
        (Kinds::NUMBER, "number"),
        (Kinds::STRING | Kinds::BYTES, "string"),
        (Kinds::LIST, "array"),
        (Kinds::STRUCT, "object"),
    ];
    names.into_iter().find(|(known, _)| kinds != Kinds::NONE && known.contains(kinds)).map(|(_, name)| name)
}

/// Adds what the `+usage` and `+immutable` markers of a field specify.
fn annotate(schema: &mut Map, docs: &[&str]) {
    let (immutable, lines): (Vec<&str>, Vec<&str>) = docs.iter().partition(|line| **line == "+immutable");
    if !immutable.is_empty() {
        schema.insert("x-immutable", true);
    }
    let text = lines.join("\n");
    let usage = text.split("+usage=").nth(1).unwrap_or(&text);
    let usage = usage.split("+short").next().unwrap_or_default().trim();
    if !usage.is_empty() {
        schema.insert("description", usage);
    }
}
