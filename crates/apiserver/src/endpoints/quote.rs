//! The text of a patched document, as the error for an undecodable patch result quotes it.
//!
//! kube-apiserver patches the JSON encoding of a Go struct. Objects that the patch reaches into come out with sorted
//! keys; all others keep the order of the struct's fields.

use super::patch::Type;
use crate::registry::catalogue::Resource;
use kinds::definitions::{self, Definition};
use object::{Value, json};

/// Returns `document`, the result of applying the JSON patch or merge patch `patch`, as text.
pub(super) fn patched_document(resource: &Resource, document: &Value, ty: Type, patch: &[u8]) -> String {
    /// Deeper parts of a path do not matter to any built-in kind.
    const MAX_STEPS: usize = 32;
    let Some(definition) = kinds::definitions().of_kind(&resource.group, &resource.version, &resource.kind) else {
        return json::to_string(document);
    };
    let mut touched = json::parse(patch).unwrap_or_default();
    if ty == Type::Json {
        let operations = std::mem::replace(&mut touched, object::Map::new().into());
        for operation in operations.as_array().unwrap_or_default() {
            let pointer = operation.str_at(&["path"]).unwrap_or_default();
            touched.set_at(&pointer.split('/').skip(1).take(MAX_STEPS).collect::<Vec<_>>(), Value::Null);
        }
    }
    text(Some(definition), document, Some(&touched))
}

/// Prints a struct of the type `definition`, or a list of them. `touched` is the part of the patch at this place.
fn text(definition: Option<&Definition>, value: &Value, touched: Option<&Value>) -> String {
    let replaced = touched.is_some_and(|patch| patch.as_object().is_none());
    let below = |key: &str| touched?.get(key);
    match (definition.filter(|d| d.is_structure() && !replaced), value) {
        (Some(_), Value::Array(items)) => {
            let items: Vec<_> =
                items.iter().enumerate().map(|(i, v)| text(definition, v, below(&i.to_string()))).collect();
            format!("[{}]", items.join(","))
        }
        (Some(definition), Value::Object(members)) => {
            let mut members: Vec<(&str, &Value)> = members.iter().collect();
            if touched.is_none() {
                let order: Vec<&str> = kinds::protobuf::declared_fields(definition.name).collect();
                members.sort_by_key(|(key, _)| order.iter().position(|name| name == key));
            }
            let member = |(key, value): (&str, &Value)| {
                let inner = definition.field(key).and_then(|field| match &field.schema.ty {
                    definitions::Type::List(item) => item.ty.definition(),
                    ty => ty.definition(),
                });
                format!("{}:{}", json::to_string(&key.into()), text(inner, value, below(key)))
            };
            format!("{{{}}}", members.into_iter().map(member).collect::<Vec<_>>().join(","))
        }
        _ => json::to_string(value),
    }
}
