//! Prints any published struct in the style of Go's `%#v`, for the "Invalid value" part of an error.
//!
//! kube-apiserver prints its internal types. Most of them mirror the published ones, so the text is usually identical.

use crate::definitions::{Definition, Field, Type, definitions};
use crate::read::Read;
use object::field::Shown;
use object::{Value, go};

/// Prints `value` as the type `name`, for example `core.v1.Toleration`.
pub(crate) fn dump(name: &str, value: &Value) -> Shown {
    match definitions().get(&format!("io.k8s.api.{name}")) {
        Some(definition) if !value.is_null() => super::shown(name, value, || structure(definition, value)),
        _ => value.into(),
    }
}

fn structure(definition: &Definition, value: &Value) -> String {
    let fields: Vec<String> = crate::protobuf::declared_fields(definition.name)
        .filter_map(|name| definition.field(name))
        .map(|field| format!("{}:{}", exported(field.name), member(definition, field, value.sub(field.name))))
        .collect();
    format!("{}{{{}}}", qualified(definition), fields.join(", "))
}

fn member(owner: &Definition, field: &Field, value: &Value) -> String {
    let name = match field.go_type {
        "" => type_name(&field.schema.ty),
        own => own.replace("v1.", &format!("{}.", package(owner))),
    };
    match (field.pointer, value.is_null()) {
        (true, true) if name == "v1.Time" => "<nil>".to_owned(),
        (true, true) => format!("(*{name})(nil)"),
        (true, false) => format!("(*{name})({})", go::ADDRESS),
        (false, _) => literal(&field.schema.ty, &name, value),
    }
}

fn literal(ty: &Type, name: &str, value: &Value) -> String {
    let inner = |ty: &Type, value: &Value| literal(ty, &type_name(ty), value);
    let braces = |parts: Vec<String>| format!("{name}{{{}}}", parts.join(", "));
    match (ty, value) {
        (Type::List(item), Value::Array(items)) => braces(items.iter().map(|v| inner(&item.ty, v)).collect()),
        (Type::Map(item), Value::Object(entries)) => {
            braces(entries.iter().map(|(k, v)| format!("{}:{}", go::quote(k), inner(&item.ty, v))).collect())
        }
        (Type::List(_) | Type::Map(_), _) => format!("{name}(nil)"),
        (Type::Bool, _) => value.as_bool().unwrap_or_default().to_string(),
        (Type::Int32 | Type::Int64, _) => value.as_int().unwrap_or_default().to_string(),
        _ => match ty.definition() {
            Some(definition) if definition.is_structure() => structure(definition, value),
            Some(definition) if matches!(definition.schema.ty, Type::IntOrString) => super::int_or_string(value),
            _ => go::quote(value.as_str().unwrap_or_default()),
        },
    }
}

fn type_name(ty: &Type) -> String {
    match ty {
        Type::List(item) => format!("[]{}", type_name(&item.ty)),
        Type::Map(item) => format!("map[string]{}", type_name(&item.ty)),
        Type::Bool => "bool".to_owned(),
        Type::Int32 => "int32".to_owned(),
        Type::Int64 => "int64".to_owned(),
        _ => ty.definition().map_or_else(|| "string".to_owned(), qualified),
    }
}

fn qualified(definition: &Definition) -> String {
    format!("{}.{}", package(definition), definition.type_name())
}

/// Returns the Go package of the internal type, which is named after the API group.
fn package(definition: &Definition) -> &'static str {
    let name = definition.name.strip_prefix("io.k8s.api.").unwrap_or_else(|| definition.go_name());
    name.split('.').next().unwrap_or_default()
}

/// Returns the Go name of a JSON field.
pub(super) fn exported(name: &str) -> String {
    if matches!(name, "bool" | "int" | "string" | "version") {
        // The fields of a DeviceAttribute.
        return format!("{}Value", capitalized(name));
    }
    capitalized(name)
}

fn capitalized(name: &str) -> String {
    let acronym = [("seLinux", 2), ("api", 3), ("uid", 3), ("ip", 2), ("cel", 3), ("cidr", 4)]
        .into_iter()
        .find(|(a, _)| name.starts_with(a));
    let (head, tail) = name.split_at_checked(acronym.map_or(1, |(_, length)| length)).unwrap_or((name, ""));
    head.to_ascii_uppercase() + tail
}
