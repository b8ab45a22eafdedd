//! Warnings about the schemas of a valid CRD.

use crate::check::NumberRange;
use crate::format::StringFormat;
use crate::structural::Type;
use object::field::Path;
use object::internal::version::Behavior;
use object::{Value, go};
use std::collections::{BTreeSet, HashSet};

/// Returns the warnings of the API server for a write of a CRD. An update warns only about problems that `old` did not
/// have.
pub fn crd_warnings(definition: &Value, old: Option<&Value>) -> Vec<String> {
    let mut seen: HashSet<String> = old.map(all_warnings).unwrap_or_default().into_iter().collect();
    let mut warnings = all_warnings(definition);
    warnings.retain(|warning| seen.insert(warning.clone()));
    warnings
}

fn all_warnings(definition: &Value) -> Vec<String> {
    if !Behavior::UnknownFormatWarnings.is_active() {
        return Vec::new();
    }
    let (mut warnings, mut set_items) = (Vec::new(), BTreeSet::new());
    visit_schemas(definition, &mut |schema, _| {
        if let Some(format) = schema.str_at(&["format"]).filter(|format| is_unrecognized(schema, format)) {
            warnings.push(format!("unrecognized format {}", go::quote(format)));
        }
        if Behavior::NonScalarSetWarnings.is_active() && schema.str_at(&["x-kubernetes-list-type"]) == Some("set") {
            set_items.extend(schema.str_at(&["items", "type"]).filter(|ty| matches!(*ty, "object" | "array")));
        }
    });
    warnings.extend(set_items.into_iter().map(|ty| {
        format!("x-kubernetes-list-type: set for items of type \"{ty}\" is not supported by server-side apply or CEL validation rules")
    }));
    warnings
}

fn is_unrecognized(schema: &Value, format: &str) -> bool {
    match schema.str_at(&["type"]).unwrap_or_default() {
        "string" => StringFormat::parse(format).is_none(),
        _ if !Behavior::NumericFormats.is_active() => false,
        "" => StringFormat::parse(format).is_none(),
        _ => number_range(schema).is_none_or(|range| range.format().is_none()),
    }
}

fn number_range(schema: &Value) -> Option<NumberRange> {
    let ty = [Type::Integer, Type::Number].into_iter().find(|ty| schema.str_at(&["type"]) == Some(ty.name()));
    NumberRange::of(ty, schema.str_at(&["format"]))
}

/// Returns the field and an explanation of each bound that does not fit the type and format of its schema. The API
/// server accepts such a CRD, and then rejects every value of the field.
pub fn unsatisfiable_bounds(definition: &Value) -> Vec<(String, String)> {
    let mut found = Vec::new();
    visit_schemas(definition, &mut |schema, path| {
        let Some(range) = number_range(schema) else { return };
        for keyword in ["minimum", "maximum", "multipleOf"] {
            let bound = match schema.get(keyword) {
                Some(Value::Int(bound)) => *bound as f64,
                Some(Value::Float(bound)) => *bound,
                _ => continue,
            };
            if !range.contains(&Value::Float(bound)) {
                let why = format!(
                    "the {keyword} is not of type {range}, so every value of this field is rejected; change the {keyword}, the type or the format"
                );
                found.push((path.child(keyword).to_string(), why));
            }
        }
    });
    found
}

/// Calls `visit` for the schema of each version and everything nested in it.
fn visit_schemas<'v>(definition: &'v Value, visit: &mut (impl FnMut(&'v Value, &Path<'_>) + Send)) {
    let versions = definition.at(&["spec", "versions"]).and_then(Value::as_array).unwrap_or_default();
    let path = Path::ROOT.child("spec.versions");
    crate::stack::with_room(crate::stack::depth(definition), || {
        for (index, version) in versions.iter().enumerate() {
            if let Some(schema) = version.at(&["schema", "openAPIV3Schema"]) {
                walk(schema, &path.index(index).child("schema.openAPIV3Schema"), visit);
            }
        }
    });
}

fn walk<'v>(schema: &'v Value, path: &Path<'_>, visit: &mut (impl FnMut(&'v Value, &Path<'_>) + Send)) {
    visit(schema, path);
    for keyword in ["items", "allOf", "anyOf", "oneOf", "not", "properties", "additionalProperties"] {
        let path = path.child(keyword);
        match schema.get(keyword) {
            Some(Value::Object(properties)) if keyword == "properties" => {
                properties.iter().for_each(|(name, property)| walk(property, &path.key(name), visit));
            }
            Some(Value::Array(branches)) => {
                branches.iter().enumerate().for_each(|(index, branch)| walk(branch, &path.index(index), visit));
            }
            Some(nested @ Value::Object(_)) => walk(nested, &path, visit),
            _ => {}
        }
    }
}
