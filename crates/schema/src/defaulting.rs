//! Filling in defaults.

use crate::stack;
use crate::structural::{Node, Structural};
use budget::Exceeded;
use object::Value;

/// Sets the defaults of missing fields, and of nulls that are not allowed. It works top down, so that nested defaults
/// complete a default.
///
/// Stops once the defaults exceed the [`budget`].
pub fn default(schema: &Structural, object: &mut Value) {
    let _ = try_default(schema, object);
}

/// Like [`default`], but reports an exceeded budget. The object then has only some of its defaults.
pub(crate) fn try_default(schema: &Structural, object: &mut Value) -> Result<(), Exceeded> {
    stack::with_room(schema.depth(), || budget::scope(|| default_at(schema.root(), object)))
}

/// Applies either all defaults or, if they exceed the budget, none. A stored object must stay readable and deletable
/// after its schema has gained large defaults.
pub(crate) fn default_stored(schema: &Structural, object: &mut Value) {
    stack::with_room(schema.depth(), || {
        if budget::scope(|| estimate(schema.root(), object)).is_ok() {
            // Outside a scope nothing accumulates, and the total is known to fit.
            let _ = default_at(schema.root(), object);
        }
    });
}

/// Charges the cost of [`default_at`] without changing the value.
fn estimate(node: &Node, value: &Value) -> Result<(), Exceeded> {
    let fill = |node: &Node, key_bytes: usize, value: Option<&Value>| match (value, node.default_value()) {
        (Some(value), _) if !is_forbidden_null(value, node) => estimate(node, value),
        (_, Some(default)) => {
            budget::charge_bytes(key_bytes + budget::size(default)).and_then(|()| estimate(node, default))
        }
        _ => Ok(()),
    };
    match value {
        Value::Object(members) => {
            for (name, property) in node.properties() {
                fill(property, name.len(), members.get(name))?;
            }
            let Some(schema) = node.additional_schema() else { return Ok(()) };
            members.values().try_for_each(|value| fill(schema, 0, Some(value)))
        }
        Value::Array(items) => {
            node.items().map_or(Ok(()), |node| items.iter().try_for_each(|item| fill(node, 0, Some(item))))
        }
        _ => Ok(()),
    }
}

fn default_at(node: &Node, value: &mut Value) -> Result<(), Exceeded> {
    match value {
        Value::Object(members) => {
            for (name, property) in node.properties() {
                let Some(default) = property.default_value() else { continue };
                if members.get(name).is_none_or(|v| is_forbidden_null(v, property)) {
                    budget::charge_bytes(name.len() + budget::size(default))?;
                    members.insert(name, default.clone());
                }
            }
            for (key, value) in members.iter_mut() {
                if let Some(property) = node.property(key) {
                    default_at(property, value)?;
                } else if let Some(schema) = node.additional_schema() {
                    element(schema, value)?;
                }
            }
            Ok(())
        }
        Value::Array(items) => {
            node.items().map_or(Ok(()), |node| items.iter_mut().try_for_each(|item| element(node, item)))
        }
        _ => Ok(()),
    }
}

fn element(node: &Node, value: &mut Value) -> Result<(), Exceeded> {
    if is_forbidden_null(value, node)
        && let Some(default) = node.default_value()
    {
        budget::charge_value(default)?;
        *value = default.clone();
    }
    default_at(node, value)
}

fn is_forbidden_null(value: &Value, node: &Node) -> bool {
    value.is_null() && !node.nullable()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_default_is_completed_by_the_defaults_inside_it() {
        let schema = r#"{"type":"object","properties":{
            "o":{"type":"object","default":{},"properties":{"a":{"type":"string","default":"x"}}},
            "l":{"type":"array","items":{"type":"integer","default":7}},
            "n":{"type":"string","nullable":true,"default":"y"}}}"#;
        let schema = Structural::new(&object::json::parse(schema.as_bytes()).unwrap()).unwrap();
        let mut value = object::json::parse(br#"{"l":[1,null],"n":null}"#).unwrap();
        default(&schema, &mut value);
        assert_eq!(object::json::to_string(&value), r#"{"l":[1,7],"n":null,"o":{"a":"x"}}"#);
    }

    #[test]
    fn oversized_defaults_reject_a_write_and_leave_a_stored_object_alone() {
        let schema = r#"{"type":"array","items":{"type":"object","properties":{"d":{"type":"string","default":"@"}}}}"#;
        let schema = schema.replace('@', &"x".repeat(100_000));
        let schema = Structural::new(&object::json::parse(schema.as_bytes()).unwrap()).unwrap();
        let items = |count| Value::Array(vec![object::Map::new().into(); count]);
        assert_eq!(try_default(&schema, &mut items(20_000)), Err(Exceeded::Size));
        for (count, defaulted) in [(10, true), (20_000, false)] {
            let mut stored = items(count);
            default_stored(&schema, &mut stored);
            assert!(stored.as_array().unwrap().iter().all(|item| item.get("d").is_some() == defaulted));
        }
    }
}
