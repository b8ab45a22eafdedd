//! The layout of kube-apiserver's internal Pod and volume types, for errors that print them.
//!
//! `types.txt` has a line for each struct: its name, then `GoName:jsonName:type` for each field in order. An embedded
//! struct has no JSON name. A type that is not listed is a string. `?` marks a field that only some versions have.

use crate::read::Read;
use object::Value;
use std::collections::HashMap;
use std::sync::LazyLock;

pub(crate) const CLAIM: &str = "core.PersistentVolumeClaimSpec";
pub(crate) const VOLUME_SOURCE: &str = "core.PersistentVolumeSource";
pub(super) const SPEC: &str = "core.PodSpec";
pub(super) const TEMPLATE: &str = "core.PodTemplateSpec";
pub(super) const QUANTITY: &str = "resource.Quantity";
pub(super) const INT_OR_STRING: &str = "intstr.IntOrString";

static STRUCTS: LazyLock<HashMap<&str, &str>> =
    LazyLock::new(|| include_str!("types.txt").lines().filter_map(|line| line.split_once(' ')).collect());

/// How a Go type is printed. Other types are referred to by name.
#[derive(Clone, Copy)]
pub(super) enum Shape {
    Text,
    /// A string type with a `String` method.
    ResourceName,
    Int,
    Bool,
    Quantity,
    IntOrString,
    Pointer(&'static str),
    List(&'static str),
    Labels,
    Resources,
    Struct(&'static str),
    /// A timestamp, which templates leave unset, with its text.
    Fixed(&'static str),
}

impl Shape {
    pub fn of(name: &'static str) -> Shape {
        match name {
            "bool" => Shape::Bool,
            "int32" | "int64" => Shape::Int,
            "core.ResourceName" => Shape::ResourceName,
            "core.ResourceList" => Shape::Resources,
            "map[string]string" => Shape::Labels,
            "v1.Time" => Shape::Fixed("time.Date(1, time.January, 1, 0, 0, 0, 0, time.UTC)"),
            "*v1.Time" => Shape::Fixed("<nil>"),
            QUANTITY => Shape::Quantity,
            INT_OR_STRING => Shape::IntOrString,
            _ if let Some(target) = name.strip_prefix('*') => Shape::Pointer(target),
            _ if let Some(item) = name.strip_prefix("[]") => Shape::List(item),
            _ if STRUCTS.contains_key(name) => Shape::Struct(name),
            _ => Shape::Text,
        }
    }

    /// Returns the shape of a pointer's target, a list's items or a map's values.
    pub fn item(self) -> Shape {
        match self {
            Shape::Pointer(name) | Shape::List(name) => Shape::of(name),
            Shape::Resources => Shape::Quantity,
            _ => Shape::Text,
        }
    }

    /// Returns the name that precedes the braces of a composite literal.
    pub fn composite(self) -> Option<String> {
        match self {
            Shape::Struct(name) => Some(name.to_owned()),
            Shape::List(name) => Some(format!("[]{name}")),
            Shape::Labels => Some("map[string]string".to_owned()),
            Shape::Resources => Some("core.ResourceList".to_owned()),
            _ => None,
        }
    }
}

/// Returns the Go name, the shape and the value of each field of the struct `owner`.
pub(super) fn fields<'v>(
    owner: &'static str,
    value: &'v Value,
) -> impl Iterator<Item = (&'static str, Shape, &'v Value)> {
    STRUCTS.get(owner).copied().unwrap_or_default().split(' ').filter_map(move |field| {
        let (name, rest) = field.split_once(':')?;
        let (key, ty) = rest.split_once(':')?;
        let name = match name.strip_prefix('?') {
            Some(name) => is_published(owner, key).then_some(name)?,
            None => name,
        };
        Some((name, Shape::of(ty), if key.is_empty() { value } else { value.sub(key) }))
    })
}

fn is_published(owner: &str, key: &str) -> bool {
    let name = owner.trim_start_matches("core.").trim_end_matches("Common");
    crate::definitions().get(&format!("io.k8s.api.core.v1.{name}")).is_some_and(|found| found.field(key).is_some())
}

/// Returns whether a field of the struct `owner` is an embedded struct.
pub(super) fn is_embedded(owner: &str, field: &str) -> bool {
    let mut fields = STRUCTS.get(owner).copied().unwrap_or_default().split(' ');
    field == "ObjectMeta" || fields.any(|entry| entry.strip_prefix(field).is_some_and(|rest| rest.starts_with("::")))
}
