//! Validation that the kinds of Dynamic Resource Allocation share.

use crate::check::{self, Errors};
use crate::pod::csi_driver_name;
use crate::read::{Read, default_to};
use crate::resource::Context;
use object::field::{FieldError, Path, Shown};
use object::internal::version::Behavior;
use object::{Value, json, names};
use std::collections::HashSet;

/// The most requests, constraints, selectors, configurations or results in one list.
pub(super) const MAX_ITEMS: usize = 32;
const MAX_RAW_BYTES: usize = 10 << 10;

/// Returns whether the rules that were aligned with declarative validation apply.
pub(super) fn is_revised() -> bool {
    Behavior::RevisedDeviceValidation.is_active()
}

/// Validates the length of the list `key` and, with `item`, its items. Returns the items that were validated.
pub(super) fn each<'v>(
    parent: &'v Value,
    key: &str,
    max: usize,
    path: &Path<'_>,
    out: &mut Errors,
    mut item: impl FnMut(&'v Value, &Path<'_>, &mut Errors),
) -> &'v [Value] {
    let (list, path) = (parent.list(key), path.child(key));
    let validated = if list.len() > max && is_revised() { &[] } else { list };
    for (i, value) in validated.iter().enumerate() {
        item(value, &path.index(i), out);
    }
    check::at_most(list.len(), max, &path, out);
    validated
}

/// Rejects items that repeat the field `key` of an earlier item. With an empty key, the items are strings.
pub(super) fn unique(list: &[Value], key: &str, path: &Path<'_>, out: &mut Errors) {
    let mut seen = HashSet::new();
    for (i, item) in list.iter().enumerate() {
        let value = item.as_str().unwrap_or_else(|| item.text(key));
        if !seen.insert(value) {
            out.push(duplicate(&path.index(i), key, value.into()));
        }
    }
}

/// Returns the error for an item whose field `key` repeats.
pub(super) fn duplicate(item: &Path<'_>, key: &str, value: Shown) -> FieldError {
    if key.is_empty() || is_revised() {
        FieldError::duplicate(item, value)
    } else {
        FieldError::duplicate(&item.child(key), value)
    }
}

pub(super) fn pool_name(name: &str, path: &Path<'_>, out: &mut Errors) {
    if name.is_empty() {
        return out.push(FieldError::required(path, ""));
    }
    check::max_bytes(name, 253, path, out);
    for part in name.split('/') {
        check::name(names::dns1123_subdomain, part, path, out);
    }
}

/// Validates the name of an attribute or a capacity: a C identifier with an optional domain.
pub(super) fn qualified_name(name: &str, path: &Path<'_>, out: &mut Errors) {
    let missing =
        |why: &str| if is_revised() { FieldError::invalid(path, "", why) } else { FieldError::required(path, why) };
    match name.split_once('/') {
        None if name.is_empty() && !is_revised() => out.push(missing("name required")),
        None => identifier(name, path, out),
        // Kubernetes accepts any name with several slashes.
        Some((_, id)) if id.contains('/') => {}
        Some((domain, id)) => {
            match domain {
                "" => out.push(missing("the domain must not be empty")),
                domain => csi_driver_name(domain, path, out),
            }
            match id {
                "" => out.push(missing("the name must not be empty")),
                id => identifier(id, path, out),
            }
        }
    }
}

fn identifier(id: &str, path: &Path<'_>, out: &mut Errors) {
    check::max_bytes(id, 32, path, out);
    let starts_well = id.starts_with(|c: char| c.is_ascii_alphabetic() || c == '_');
    if !starts_well || !id.bytes().all(|b| b.is_ascii_alphanumeric() || b == b'_') {
        let text = "a valid C identifier must start with alphabetic character or '_', followed by a string of \
                    alphanumeric characters or '_'";
        let why = names::pattern_text(text, "[A-Za-z_][A-Za-z0-9_]*", &["my_name", "MY_NAME", "MyName"]);
        out.push(FieldError::invalid(path, id, why));
    }
}

/// Validates the `opaque` field of a device configuration.
pub(super) fn configuration(config: &Value, path: &Path<'_>, out: &mut Errors) {
    let (opaque, path) = (config.sub("opaque"), path.child("opaque"));
    if opaque.is_null() {
        return out.push(FieldError::required(&path, ""));
    }
    csi_driver_name(opaque.text("driver"), &path.child("driver"), out);
    raw_object(opaque.sub("parameters"), &path.child("parameters"), out);
}

/// Validates data that only a driver interprets.
pub(super) fn raw_object(value: &Value, path: &Path<'_>, out: &mut Errors) {
    if value.is_null() {
        out.push(FieldError::required(path, ""));
    } else if json::to_vec(value).len() > MAX_RAW_BYTES {
        out.push(FieldError::too_long(path, MAX_RAW_BYTES as i64));
    } else if value.as_object().is_none() {
        out.push(FieldError::invalid(path, "<value omitted>", "must be a valid JSON object"));
    }
}

pub(super) fn effects() -> &'static [&'static str] {
    if is_revised() { &["NoExecute", "NoSchedule", "None"] } else { &["NoExecute", "NoSchedule"] }
}

pub(super) fn taint(taint: &Value, path: &Path<'_>, out: &mut Errors) {
    check::label_name(taint.text("key"), &path.child("key"), out);
    check::name(names::label_value, taint.text("value"), &path.child("value"), out);
    check::required_one_of(taint, "effect", effects(), path, out);
}

/// Defaults the time at which a taint was added.
pub(super) fn stamp(taint: &mut Value, context: &Context<'_>) {
    default_to(taint, "timeAdded", context.now.strftime("%Y-%m-%dT%H:%M:%SZ").to_string());
}

/// Validates the conditions that a device must meet before a Pod is bound.
pub(super) fn binding_conditions(device: &Value, path: &Path<'_>, out: &mut Errors) {
    const KEYS: [&str; 2] = ["bindingConditions", "bindingFailureConditions"];
    for key in KEYS {
        each(device, key, 4, path, out, |name, at, out| check::label_name(name.as_str().unwrap_or_default(), at, out));
        unique(device.list(key), "", &path.child(key), out);
    }
    let [success, failure] = KEYS;
    let successes: HashSet<&str> = device.strings(success).into_iter().collect();
    for (i, name) in device.strings(failure).into_iter().enumerate().filter(|(_, name)| successes.contains(name)) {
        let why = format!("{failure} must not overlap with {success}");
        out.push(FieldError::invalid(&path.child(failure).index(i), name, why));
    }
    for (key, other) in [(success, failure), (failure, success)] {
        if device.list(key).is_empty() && !device.list(other).is_empty() {
            out.push(FieldError::invalid(
                &path.child(key),
                device.sub(key),
                format!("{key} are required to use {other}"),
            ));
        }
    }
}
