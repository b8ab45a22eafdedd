//! The properties of the built-in policies. A misspelt field must not silently disable a protection.

use object::Value;

use crate::api::spec::{bare, list, text};
use Shape::{Any, Boolean, Count, Fields, List, OneOf, Text};

enum Shape {
    Any,
    Boolean,
    Count,
    Text,
    OneOf(&'static [&'static str]),
    List(&'static Shape),
    Fields(&'static [(&'static str, Shape)]),
}

const TEXTS: Shape = List(&Text);
const SELECTOR: (&str, Shape) = (
    "selector",
    Fields(&[
        ("componentNames", TEXTS),
        ("componentTypes", TEXTS),
        ("oamTypes", TEXTS),
        ("traitTypes", TEXTS),
        ("resourceTypes", TEXTS),
        ("resourceNames", TEXTS),
    ]),
);

fn shape(kind: &str) -> &'static Shape {
    const GARBAGE_COLLECT: Shape = Fields(&[
        ("applicationRevisionLimit", Count),
        ("keepLegacyResource", Boolean),
        ("continueOnFailure", Boolean),
        ("order", OneOf(&["", "dependency"])),
        ("rules", List(&Fields(&[SELECTOR, ("strategy", Text), ("propagation", Text)]))),
    ]);
    const APPLY_ONCE: Shape = Fields(&[
        ("enable", Boolean),
        ("rules", List(&Fields(&[SELECTOR, ("strategy", Fields(&[("path", TEXTS), ("affect", Text)]))]))),
    ]);
    const UPDATE_RULE: Shape = Fields(&[SELECTOR, ("strategy", Fields(&[("op", Text), ("recreateFields", TEXTS)]))]);
    const RESOURCE_UPDATE: Shape = Fields(&[("rules", List(&UPDATE_RULE))]);
    const SELECTING: Shape = Fields(&[("rules", List(&Fields(&[SELECTOR])))]);
    const TOPOLOGY: Shape = Fields(&[
        ("clusters", TEXTS),
        ("clusterLabelSelector", Any),
        ("clusterSelector", Any),
        ("allowEmpty", Boolean),
        ("namespace", Text),
    ]);
    const OVERRIDE: Shape = Fields(&[("components", List(&Any)), ("selector", TEXTS)]);
    const REPLICATION: Shape = Fields(&[("keys", TEXTS), ("selector", TEXTS)]);
    match kind {
        "garbage-collect" => &GARBAGE_COLLECT,
        "apply-once" => &APPLY_ONCE,
        "resource-update" => &RESOURCE_UPDATE,
        "read-only" | "take-over" | "shared-resource" => &SELECTING,
        "topology" => &TOPOLOGY,
        "override" => &OVERRIDE,
        "replication" => &REPLICATION,
        _ => &Any,
    }
}

/// Checks the names and types of the properties of an Application's built-in policies.
///
/// # Errors
///
/// The first unknown field or value of a wrong type.
pub(crate) fn validate(application: &Value) -> Result<(), String> {
    for policy in list(application, &["spec", "policies"]) {
        let path = format!("policy {}: properties", text(policy, "name"));
        check(policy.get("properties").unwrap_or(&Value::Null), shape(bare(&text(policy, "type"))), &path)?;
    }
    Ok(())
}

fn check(value: &Value, shape: &Shape, path: &str) -> Result<(), String> {
    match (shape, value) {
        (Any, _) | (_, Value::Null) | (Boolean, Value::Bool(_)) | (Count, Value::Int(_)) | (Text, Value::String(_)) => {
            Ok(())
        }
        (OneOf(allowed), Value::String(text)) if allowed.contains(&text.as_str()) => Ok(()),
        (List(shape), Value::Array(items)) => {
            items.iter().enumerate().try_for_each(|(index, item)| check(item, shape, &format!("{path}[{index}]")))
        }
        (Fields(known), Value::Object(fields)) => fields.iter().try_for_each(|(key, value)| {
            let Some((_, shape)) = known.iter().find(|(name, _)| *name == key) else {
                let names: Vec<&str> = known.iter().map(|(name, _)| *name).collect();
                return Err(format!("{path}: unknown field {key:?}; supported fields: {}", names.join(", ")));
            };
            check(value, shape, &format!("{path}.{key}"))
        }),
        (Boolean, _) => Err(format!("{path}: must be a boolean")),
        (Count, _) => Err(format!("{path}: must be an integer")),
        (Text, _) => Err(format!("{path}: must be a string")),
        (OneOf(allowed), _) => Err(format!("{path}: must be one of {allowed:?}")),
        (List(_), _) => Err(format!("{path}: must be a list")),
        (Fields(_), _) => Err(format!("{path}: must be an object")),
    }
}
