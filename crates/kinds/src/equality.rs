//! Semantic equality of built-in objects: an empty list or map equals an absent one, and quantities compare by value.
//!
//! Rules compare parts of the old and the new object with `==`. Instead of teaching every rule about equivalent
//! spellings, the old object is rewritten once to use the new object's spelling wherever the two mean the same.

use crate::check::quantity;
use crate::definitions::{Definition, Type};
use object::Value;
use std::borrow::Cow;

/// Returns `old`, spelled like `new` wherever the two are semantically equal. Copies nothing if no spelling differs.
pub fn comparable<'o>(definition: &Definition, old: &'o Value, new: &Value) -> Cow<'o, Value> {
    let mut out = Cow::Borrowed(old);
    let (Value::Object(was), Value::Object(now)) = (old, new) else { return out };
    if definition.fields.is_empty() || was.is_clone_of(now) {
        return out;
    }
    for (key, was, now) in was.join(now) {
        // Comparing lists and maps here would visit their content once for each level of nesting.
        if !matches!(was, Some(Value::Array(_) | Value::Object(_))) && was == now {
            continue;
        }
        let Some(field) = definition.field(key) else { continue };
        let ty = &field.schema.ty;
        if is_unset(ty, was) && is_unset(ty, now) {
            match now {
                _ if was == now => {}
                Some(now) => out.to_mut().set_at(&[field.name], now.clone()),
                None => drop(out.to_mut().remove_at(&[field.name])),
            }
        } else if let (Some(was), Some(now)) = (was, now)
            && let Cow::Owned(value) = respell(ty, was, now)
        {
            out.to_mut().set_at(&[field.name], value);
        }
    }
    out
}

/// Returns whether a field holds nothing. An empty struct is a value: `emptyDir: {}` differs from no `emptyDir`.
fn is_unset(ty: &Type, value: Option<&Value>) -> bool {
    match (ty, value) {
        (_, None | Some(Value::Null)) => true,
        (Type::List(_), Some(Value::Array(items))) => items.is_empty(),
        (Type::Map(_), Some(Value::Object(entries))) => entries.is_empty(),
        _ => false,
    }
}

fn respell<'o>(ty: &Type, old: &'o Value, new: &Value) -> Cow<'o, Value> {
    let mut out = Cow::Borrowed(old);
    match (ty, old, new) {
        (Type::List(item), Value::Array(was), Value::Array(now)) => {
            for (i, (was, now)) in was.iter().zip(now).enumerate() {
                if let Cow::Owned(value) = respell(&item.ty, was, now)
                    && let Some(slot) = out.to_mut().as_array_mut().and_then(|items| items.get_mut(i))
                {
                    *slot = value;
                }
            }
        }
        (Type::Map(item), Value::Object(was), Value::Object(now)) => {
            for (key, was) in was.iter() {
                if let Some(Cow::Owned(value)) = now.get(key).map(|now| respell(&item.ty, was, now)) {
                    out.to_mut().set_at(&[key], value);
                }
            }
        }
        _ => match ty.definition() {
            Some(definition) if !matches!(definition.schema.ty, Type::Quantity) => {
                return comparable(definition, old, new);
            }
            Some(_) if old != new && quantity(old).zip(quantity(new)).is_some_and(|(a, b)| a == b) => {
                return Cow::Owned(new.clone());
            }
            _ => {}
        },
    }
    out
}

#[cfg(test)]
mod tests {
    use super::*;
    #[test]
    fn only_equivalent_spellings_become_equal() {
        let definition = crate::definitions().get("io.k8s.api.core.v1.PodSpec").unwrap();
        for (a, b, equal) in [
            ("{}", r#"{"tolerations":[],"nodeSelector":{},"affinity":null}"#, true),
            (r#"{"containers":[{"name":"a"}]}"#, r#"{"containers":[{"name":"a","args":[]}]}"#, true),
            (r#"{"overhead":{"memory":"1Ki"}}"#, r#"{"overhead":{"memory":"1024"}}"#, true),
            (r#"{"overhead":{"memory":"1Ki"}}"#, r#"{"overhead":{"memory":"1k"}}"#, false),
            (r#"{"nodeSelector":{"size":"1Ki"}}"#, r#"{"nodeSelector":{"size":"1024"}}"#, false),
            (r#"{"volumes":[{}]}"#, r#"{"volumes":[{"emptyDir":{}}]}"#, false),
            (r#"{"tolerations":[]}"#, r#"{"tolerations":[{}]}"#, false),
        ] {
            let [a, b] = [a, b].map(|text| object::json::parse(text.as_bytes()).unwrap());
            assert_eq!(*comparable(definition, &a, &b) == b, equal, "{a:?} {b:?}");
            assert_eq!(*comparable(definition, &b, &a) == a, equal, "{b:?} {a:?}");
        }
    }
}
