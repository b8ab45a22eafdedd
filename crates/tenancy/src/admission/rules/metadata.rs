//! `enforce.metadata`, and the deprecated lists of added and forbidden metadata.

use super::evaluation::Property;
use super::{Check, Write, deny};
use crate::api::labels::{BOOKKEEPING, TENANT_LABELS, is_reserved};
use crate::api::matching::{Denied, Matcher, key_pattern};
use crate::api::metadata::Field;
use crate::api::rule::{Action, Enforce, defaults, managed};
use object::Value;
use std::collections::BTreeSet;

const LABEL: Property<Matcher> = Property::matched("metadata label", "ForbiddenMetadata", "metadata values");
const ANNOTATION: Property<Matcher> = Property { name: "metadata annotation", ..LABEL };

pub(super) fn mutate(write: &Write<'_>, object: &mut Value) -> bool {
    let kind = super::kind(write.request, object);
    let mut metadata = defaults(write.rules.iter().copied(), kind);
    metadata.labels.retain(|key, _| object.label(key).is_none());
    metadata.annotations.retain(|key, _| object.annotation(key).is_none());
    let added = write.tenant.added_metadata(kind).cloned().unwrap_or_default();
    let metadata = metadata.with(added).with(managed(write.rules.iter().copied(), kind));
    metadata.set_on(object)
}

pub(super) fn validate<'a>(write: &Write<'a>, object: &Value) -> Check {
    let kind = super::kind(write.request, object);
    for (field, property) in [(Field::Annotations, &ANNOTATION), (Field::Labels, &LABEL)] {
        let policies = |enforce: &'a Enforce| {
            let entries =
                enforce.metadata.iter().filter(move |rule| rule.targets(kind)).flat_map(|rule| rule.entries());
            entries.filter(move |entry| entry.0 == field).map(|(_, pattern, policy)| (pattern, policy))
        };
        // The keys to check. A required key that is missing is represented by its pattern.
        let mut keys = BTreeSet::new();
        for enforce in write.enforced() {
            for (pattern, policy) in policies(enforce).filter(|(pattern, _)| !is_reserved(pattern)) {
                let regex = key_pattern(pattern)?;
                let mut matching =
                    field.of(object).keys().filter(|key| regex.is_match(key) && !is_reserved(key)).peekable();
                if matching.peek().is_none() && policy.required && enforce.action == Action::Allow {
                    keys.insert(pattern);
                }
                keys.extend(matching);
            }
        }
        // The manager sets managed metadata and removes finalizers on objects that predate a rule.
        if let Some(old) = write.request.old.filter(|_| write.shared.is_controller(write.request.user)) {
            keys.retain(|key| field.value(old, key) != field.value(object, key));
        }
        for key in keys {
            let path = format!("metadata.{field}[{key:?}]");
            let Some(value) = field.value(object, key) else {
                return deny(property.reason, format!("{} {key:?} is required at {path}", property.name));
            };
            write.evaluate(property, value, &path, |enforce| {
                let matching = policies(enforce)
                    .filter(|(pattern, _)| key_pattern(pattern).is_ok_and(|regex| regex.is_match(key)));
                matching.flat_map(|(_, policy)| &policy.values)
            })?;
        }
    }
    Ok(())
}

/// Checks `forbiddenLabels` and `forbiddenAnnotations`, except for the entries that `is_exempt` accepts.
pub(super) fn check_forbidden(
    kind: &str,
    forbidden: [(Field, &Denied); 2],
    object: &Value,
    is_exempt: impl Fn(Field, &str, Option<&str>) -> bool,
) -> Check {
    let stamped: &[&str] = if object.namespace().is_empty() { &BOOKKEEPING } else { &TENANT_LABELS };
    for ((field, list), reason) in forbidden.into_iter().zip(["ForbiddenLabel", "ForbiddenAnnotation"]) {
        for (key, value) in field.of(object).iter() {
            if !stamped.contains(&key) && !is_exempt(field, key, value.as_str()) && list.contains(key)? {
                let message =
                    format!("{kind} {field} validation failed: {key} is forbidden for the current Tenant. {list}");
                return deny(reason, message);
            }
        }
    }
    Ok(())
}
