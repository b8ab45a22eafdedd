//! Prints kube-apiserver's internal structs as Go's JSON encoder does. They have no tags, so fields keep their Go
//! names and order, and none is omitted. The types of `meta/v1` do have tags.

use super::types::{self, Shape};
use crate::definitions::{Definition, Type, definitions};
use crate::read::Read;
use object::{Value, json};

/// A JSON value whose members keep their order.
pub(super) enum Json {
    Scalar(String),
    List(Vec<Json>),
    Members(Vec<(String, Json)>),
}

impl Json {
    /// Returns a value of a published type such as `core.v1.Toleration`, or a list of such values.
    pub fn of_published(name: &str, value: &Value) -> Json {
        match (definitions().get(&format!("io.k8s.api.{name}")), value) {
            (Some(_), Value::Array(items)) => Json::List(items.iter().map(|v| Json::of_published(name, v)).collect()),
            (Some(definition), Value::Object(_)) => structure(definition, value),
            _ => Json::plain(value),
        }
    }

    /// Returns a value of a type of `meta/v1`, such as `LabelSelector`.
    pub fn of_meta(name: &str, value: &Value) -> Json {
        match definitions().get(&format!("io.k8s.apimachinery.pkg.apis.meta.v1.{name}")) {
            Some(definition) if !value.is_null() => structure(definition, value),
            _ => Json::plain(value),
        }
    }

    /// Returns a value of a type whose layout is in `types.txt`.
    pub fn of_shape(shape: Shape, value: &Value) -> Json {
        match (shape, value) {
            (Shape::Struct(name), _) if let Some(name) = name.strip_prefix("v1.") => Json::of_meta(name, value),
            (Shape::Struct(name), _) => {
                let mut members = Vec::new();
                let spec = (name == types::SPEC).then(|| super::diff::internal(value));
                for (field, shape, member) in types::fields(name, spec.as_ref().unwrap_or(value)) {
                    match Json::of_shape(shape, member) {
                        Json::Members(inner) if types::is_embedded(name, field) => members.extend(inner),
                        _ if types::is_embedded(name, field) => {}
                        member => members.push((field.to_owned(), member)),
                    }
                }
                Json::Members(members)
            }
            (Shape::Text | Shape::ResourceName, Value::Null) => Json::plain(&"".into()),
            (Shape::Quantity, Value::Null) => Json::plain(&"0".into()),
            (Shape::Int | Shape::IntOrString, Value::Null) => Json::plain(&Value::Int(0)),
            (Shape::Bool, Value::Null) => Json::plain(&false.into()),
            (Shape::Pointer(_), _) if !value.is_null() => Json::of_shape(shape.item(), value),
            (Shape::List(_), Value::Array(items)) => {
                Json::List(items.iter().map(|item| Json::of_shape(shape.item(), item)).collect())
            }
            _ => Json::plain(value),
        }
    }

    fn plain(value: &Value) -> Json {
        match value {
            Value::Array(items) => Json::List(items.iter().map(Json::plain).collect()),
            Value::Object(entries) => {
                Json::Members(entries.iter().map(|(k, v)| (k.to_owned(), Json::plain(v))).collect())
            }
            _ => Json::Scalar(json::to_string(value)),
        }
    }

    pub fn compact(&self) -> String {
        let mut out = String::new();
        self.write(None, &mut out);
        out
    }

    /// Returns the text with one member or item on each line.
    pub fn indented(&self) -> String {
        let mut out = String::new();
        self.write(Some(0), &mut out);
        out
    }

    fn write(&self, depth: Option<usize>, out: &mut String) {
        let (open, close, children): (_, _, Vec<(Option<&str>, &Json)>) = match self {
            Json::Scalar(text) => return out.push_str(text),
            Json::List(items) => ('[', ']', items.iter().map(|item| (None, item)).collect()),
            Json::Members(members) => ('{', '}', members.iter().map(|(k, v)| (Some(k.as_str()), v)).collect()),
        };
        let new_line = |depth: Option<usize>, out: &mut String| out.extend(depth.map(|d| format!("\n{:d$}", "")));
        let inner = depth.map(|depth| depth + 1);
        out.push(open);
        for (i, (key, child)) in children.iter().enumerate() {
            out.extend((i > 0).then_some(','));
            new_line(inner, out);
            if let Some(key) = key {
                json::write_string(out, key);
                out.push_str(if depth.is_some() { ": " } else { ":" });
            }
            child.write(inner, out);
        }
        new_line(depth.filter(|_| !children.is_empty()), out);
        out.push(close);
    }
}

fn structure(definition: &Definition, value: &Value) -> Json {
    let has_tags = !definition.name.starts_with("io.k8s.api.");
    let mut members = Vec::new();
    for field in crate::protobuf::declared_fields(definition.name).filter_map(|name| definition.field(name)) {
        let given = value.sub(field.name);
        let is_empty = given.is_null()
            || given.as_array().is_some_and(<[Value]>::is_empty)
            || given.as_object().is_some_and(object::Map::is_empty);
        match if field.pointer && given.is_null() { Json::plain(given) } else { typed(&field.schema.ty, given) } {
            _ if has_tags && is_empty => {}
            member if has_tags => members.push((field.name.to_owned(), member)),
            Json::Members(inner) if field.name == "metadata" => members.extend(inner),
            member => members.push((super::dump::exported(field.name), member)),
        }
    }
    Json::Members(members)
}

fn typed(ty: &Type, value: &Value) -> Json {
    match (ty, value) {
        (Type::List(item), Value::Array(items)) => Json::List(items.iter().map(|v| typed(&item.ty, v)).collect()),
        (Type::Map(item), Value::Object(entries)) => {
            Json::Members(entries.iter().map(|(k, v)| (k.to_owned(), typed(&item.ty, v))).collect())
        }
        (Type::List(_) | Type::Map(_), _) => Json::plain(value),
        (Type::Bool, _) => Json::of_shape(Shape::Bool, value),
        (Type::Int32 | Type::Int64, _) => Json::of_shape(Shape::Int, value),
        _ => match ty.definition() {
            Some(definition) if definition.is_structure() && definition.type_name() != "RawExtension" => {
                structure(definition, value)
            }
            Some(_) => Json::plain(value),
            None => Json::of_shape(Shape::Text, value),
        },
    }
}
