//! `enforce.metadata`, and the deprecated lists of added and forbidden metadata.

use super::evaluation::Property;
use super::{Check, Write, deny};
use crate::api::labels::{METADATA, is_reserved};
use crate::api::matching::{describe_denied, is_denied, key_pattern};
use crate::tenant::metadata::{self, entries, of_options, of_rules, targets};
use kinds::read::Read;
use object::Value;
use std::collections::BTreeSet;

const LABEL: Property = Property::matched("metadata label", "ForbiddenMetadata", "metadata values");
const ANNOTATION: Property = Property { name: "metadata annotation", ..LABEL };

pub(super) fn mutate(write: &Write<'_>, object: &mut Value) -> bool {
    let kind = (write.request.group, version(object), write.request.kind);
    let [mut defaults, managed] = ["default", "managed"].map(|mode| of_rules(&write.rules, kind, mode));
    let options = of_options(write.tenant, kind);
    entries(object.sub("metadata")).for_each(|(field, key, _)| _ = defaults.remove_at(&[field, key]));
    [&defaults, options, &managed]
        .into_iter()
        .fold(false, |changed, metadata| metadata::set(object, metadata) | changed)
}

pub(super) fn validate<'a>(write: &Write<'a>, object: &Value) -> Check {
    let kind = (write.request.group, version(object), write.request.kind);
    for (field, property) in [("annotations", &ANNOTATION), ("labels", &LABEL)] {
        let present = object.sub("metadata").members(field);
        let policies = |enforce: &'a Value| {
            let rules = enforce.list("metadata").iter().filter(move |rule| targets(rule, kind));
            rules.flat_map(move |rule| rule.members(field).iter())
        };
        // The keys to check. A required key that is missing is represented by its pattern.
        let mut keys = BTreeSet::new();
        for enforce in &write.rules {
            for (pattern, policy) in policies(enforce).filter(|(pattern, _)| !is_reserved(pattern)) {
                let regex = key_pattern(pattern)?;
                let mut matching = present.keys().filter(|key| regex.is_match(key) && !is_reserved(key)).peekable();
                if matching.peek().is_none() && policy.flag("required") && enforce.text("action") == "allow" {
                    keys.insert(pattern);
                }
                keys.extend(matching);
            }
        }
        // The manager sets managed metadata and removes finalizers on objects that predate a rule.
        if let Some(old) = write.request.old.filter(|_| write.shared.is_controller(write.request.user)) {
            keys.retain(|key| old.at(&["metadata", field, key]) != present.get(key));
        }
        for key in keys {
            let path = format!("metadata.{field}[{key:?}]");
            let Some(value) = present.get(key).and_then(Value::as_str) else {
                return deny(property.reason, format!("{} {key:?} is required at {path}", property.name));
            };
            write.evaluate(property, value, &path, |enforce| {
                let matching = policies(enforce)
                    .filter(|(pattern, _)| key_pattern(pattern).is_ok_and(|regex| regex.is_match(key)));
                matching.flat_map(|(_, policy)| policy.list("values"))
            })?;
        }
    }
    Ok(())
}

/// Checks `forbiddenLabels` and `forbiddenAnnotations` of `options`, except for the entries in the `exempt` sets.
pub(super) fn check_forbidden(kind: &str, options: &Value, object: &Value, exempt: &[&Value]) -> Check {
    for (field, (list, reason)) in METADATA
        .into_iter()
        .zip([("forbiddenLabels", "ForbiddenLabel"), ("forbiddenAnnotations", "ForbiddenAnnotation")])
    {
        for (key, value) in object.sub("metadata").members(field).iter() {
            let is_stamped = !object.namespace().is_empty() && crate::api::labels::TENANT_LABELS.contains(&key);
            let is_exempt = is_stamped || exempt.iter().any(|metadata| metadata.at(&[field, key]) == Some(value));
            if !is_exempt && is_denied(options.sub(list), key)? {
                return deny(
                    reason,
                    format!(
                        "{kind} {field} validation failed: {key} is forbidden for the current Tenant. {}",
                        describe_denied(options.sub(list))
                    ),
                );
            }
        }
    }
    Ok(())
}

fn version(object: &Value) -> &str {
    object.text("apiVersion").rsplit('/').next().unwrap_or_default()
}
