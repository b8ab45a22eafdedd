//! The properties of the built-in policies. A misspelt field must not silently disable a protection.

use object::Value;

use super::Error;
use crate::api::spec::bare;
use crate::api::view::SpecView;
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
pub(crate) fn validate(application: &Value) -> Result<(), Error> {
    for policy in SpecView::of(application).policies.iter() {
        let path = format!("policy {}: properties", policy.name);
        check(policy.properties, shape(bare(policy.kind)), &path)?;
    }
    Ok(())
}

fn check(value: &Value, shape: &Shape, path: &str) -> Result<(), Error> {
    let wrong_type = |expected| Err(Error::WrongType { path: path.to_owned(), expected });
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
                let supported = known.iter().map(|(name, _)| *name).collect();
                return Err(Error::UnknownField { path: path.to_owned(), key: key.to_owned(), supported });
            };
            check(value, shape, &format!("{path}.{key}"))
        }),
        (Boolean, _) => wrong_type("a boolean"),
        (Count, _) => wrong_type("an integer"),
        (Text, _) => wrong_type("a string"),
        (OneOf(allowed), _) => Err(Error::NotAllowed { path: path.to_owned(), allowed }),
        (List(_), _) => wrong_type("a list"),
        (Fields(_), _) => wrong_type("an object"),
    }
}
