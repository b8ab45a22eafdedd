//! Drops the fields whose feature gates are disabled, as the table marks them.

use super::{Definition, Field, Type};
use object::Value;
use object::internal::version::{self, FeatureGate};

/// A field that has a gate, or that leads to one.
#[derive(Debug)]
pub(super) struct Node {
    field: &'static Field,
    /// The field's own gates, without those that the selected version always enables.
    gates: Vec<&'static FeatureGate>,
    children: Vec<Node>,
}

impl Definition {
    /// Removes each field whose feature is disabled, unless `old` uses any field of that feature. `old` is null for a
    /// new object.
    pub(crate) fn drop_gated_fields(&'static self, object: &mut Value, old: &Value) {
        let nodes = self.gated.get_or_init(|| nodes(self, &mut Vec::new()));
        let mut features: Vec<(&str, bool)> = Vec::new();
        drop_disabled(nodes, object, &mut |feature| {
            let known = features.iter().find(|(known, _)| *known == feature).map(|(_, in_use)| *in_use);
            known.unwrap_or_else(|| {
                let in_use = uses(nodes, old, feature);
                features.push((feature, in_use));
                in_use
            })
        });
    }
}

/// Returns the gated fields below a definition. `ancestors` ends the recursion of types that contain themselves.
fn nodes(definition: &'static Definition, ancestors: &mut Vec<&'static str>) -> Vec<Node> {
    if ancestors.contains(&definition.name) {
        return Vec::new();
    }
    ancestors.push(definition.name);
    let node = |field: &'static Field| {
        let element = match &field.schema.ty {
            Type::List(element) | Type::Map(element) => &element.ty,
            ty => ty,
        };
        let children = element.definition().map(|inner| nodes(inner, ancestors)).unwrap_or_default();
        let gates = field.schema.gates.split_terminator(',').filter_map(version::gate);
        let gates: Vec<_> = gates.filter(|gate| !is_always_enabled(gate)).collect();
        (!gates.is_empty() || !children.is_empty()).then_some(Node { field, gates, children })
    };
    let found = definition.fields.iter().filter_map(node).collect();
    ancestors.pop();
    found
}

fn is_always_enabled(gate: &FeatureGate) -> bool {
    let selected = version::selected();
    gate.default_in(selected) && gate.spec(selected).is_none_or(|spec| spec.locked)
}

fn drop_disabled(nodes: &[Node], object: &mut Value, in_use: &mut dyn FnMut(&'static str) -> bool) {
    let Some(members) = object.as_object_mut() else { return };
    for Node { field, gates, children } in nodes {
        let Some(value) = members.get_mut(field.name) else { continue };
        if gates.iter().any(|gate| !gate.is_enabled()) && !in_use(field.schema.gates) {
            members.remove(field.name);
            continue;
        }
        match (&field.schema.ty, value) {
            _ if children.is_empty() => {}
            (_, Value::Array(items)) => items.iter_mut().for_each(|item| drop_disabled(children, item, in_use)),
            (Type::Map(_), Value::Object(map)) => map.values_mut().for_each(|v| drop_disabled(children, v, in_use)),
            (_, value) => drop_disabled(children, value, in_use),
        }
    }
}

/// Returns whether `object` has a field with exactly these gates.
fn uses(nodes: &[Node], object: &Value, gates: &str) -> bool {
    nodes.iter().any(|Node { field, children, .. }| match (&field.schema.ty, object.get(field.name)) {
        (_, None | Some(Value::Null)) => false,
        _ if field.schema.gates == gates => true,
        (_, Some(Value::Array(items))) => items.iter().any(|item| uses(children, item, gates)),
        (Type::Map(_), Some(Value::Object(map))) => map.values().any(|value| uses(children, value, gates)),
        (_, Some(value)) => uses(children, value, gates),
    })
}

#[cfg(test)]
mod tests {
    use crate::definitions::definitions;
    use crate::definitions::table::{Line, all_lines};
    use object::internal::version;
    use object::{Value, json};

    #[test]
    fn every_gate_in_the_table_exists() {
        for (_, line) in all_lines() {
            let Line::Field(text) = line else { continue };
            for name in text.split(' ').filter_map(|word| word.strip_prefix("gate=")).flat_map(|g| g.split(',')) {
                assert!(version::gate(name).is_some(), "{text}");
            }
        }
    }

    #[test]
    fn a_disabled_field_stays_only_if_the_old_object_uses_its_feature() {
        let parse = |text: &str| json::parse(text.as_bytes()).unwrap();
        let sent = parse(r#"{"spec":{"resources":{}},"status":{"conditions":[{"observedGeneration":2,"type":"A"}]}}"#);
        for (old, expected) in [
            (Value::Null, r#"{"spec":{},"status":{"conditions":[{"type":"A"}]}}"#),
            (
                parse(r#"{"spec":{"resources":{}}}"#),
                r#"{"spec":{"resources":{}},"status":{"conditions":[{"type":"A"}]}}"#,
            ),
            (
                parse(r#"{"status":{"observedGeneration":1}}"#),
                r#"{"spec":{},"status":{"conditions":[{"observedGeneration":2,"type":"A"}]}}"#,
            ),
        ] {
            let mut pod = sent.clone();
            definitions().get("io.k8s.api.core.v1.Pod").unwrap().drop_gated_fields(&mut pod, &old);
            assert_eq!(json::to_string(&pod), expected);
        }
    }
}
