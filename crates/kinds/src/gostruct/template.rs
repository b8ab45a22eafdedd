//! Prints a Pod template, as JSON or in the style of Go's `%#v`.

use super::json::Json;
use super::types::{SPEC, Shape, TEMPLATE, fields};
use crate::check::quantity;
use object::field::Shown;
use object::{Value, go};

/// Shows a `core.PodTemplateSpec`.
pub(crate) fn pod_template(template: &Value) -> Shown {
    shown(Shape::Struct(TEMPLATE), template)
}

/// Shows a `core.PodSpec`.
pub(crate) fn pod_spec(spec: &Value) -> Shown {
    shown(Shape::Struct(SPEC), spec)
}

fn shown(shape: Shape, value: &Value) -> Shown {
    Shown::by_version(|| literal(shape, value), || Json::of_shape(shape, value).compact())
}

fn literal(shape: Shape, value: &Value) -> String {
    let name = shape.composite().unwrap_or_default();
    let braces = |parts: Vec<String>| format!("{name}{{{}}}", parts.join(", "));
    match (shape, value) {
        (Shape::Text | Shape::ResourceName, _) => go::quote(value.as_str().unwrap_or_default()),
        (Shape::Int, _) => value.as_int().unwrap_or_default().to_string(),
        (Shape::Bool, _) => value.as_bool().unwrap_or_default().to_string(),
        (Shape::Quantity, _) => quantity(value).map(|amount| amount.go_syntax_with_text()).unwrap_or_default(),
        (Shape::IntOrString, _) => super::int_or_string(value),
        (Shape::Fixed(text), _) => text.to_owned(),
        (Shape::Pointer(target), _) => format!("(*{target})({})", if value.is_null() { "nil" } else { go::ADDRESS }),
        (Shape::Struct(kind), _) => braces(
            fields(kind, value).map(|(name, shape, value)| format!("{name}:{}", literal(shape, value))).collect(),
        ),
        (_, Value::Array(items)) => braces(items.iter().map(|item| literal(shape.item(), item)).collect()),
        (_, Value::Object(entries)) => {
            braces(entries.iter().map(|(k, v)| format!("{}:{}", go::quote(k), literal(shape.item(), v))).collect())
        }
        _ => format!("{name}(nil)"),
    }
}
