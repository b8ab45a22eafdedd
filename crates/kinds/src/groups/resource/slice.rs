//! Validation of ResourceSlices.

use super::capacity;
use super::common::{self, each, is_revised, unique};
use crate::check::{self, Errors};
use crate::read::{Read, list_mut, object_mut};
use crate::resource::Context;
use crate::{gostruct, pod};
use object::field::{FieldError, Path};
use object::internal::version::Behavior;
use object::{Value, go, names};
use std::collections::HashMap;

const MAX_VALUE_BYTES: usize = 64;
const MAX_COUNTERS: usize = 32;
/// The fields of an attribute that hold one value, and those that hold a list.
const SCALARS: [&str; 4] = ["bool", "int", "string", "version"];
const LISTS: [&str; 4] = ["bools", "ints", "strings", "versions"];

pub(super) fn stamp_taints(slice: &mut Value, context: &Context<'_>) {
    let Some(spec) = object_mut(slice, &["spec"]) else { return };
    for device in list_mut(spec, "devices") {
        list_mut(device, "taints").iter_mut().for_each(|taint| common::stamp(taint, context));
    }
}

pub(super) fn warnings(slice: &Value, _: Option<&Value>) -> Vec<String> {
    let driver = slice.sub("spec").text("driver");
    if !is_revised() || driver == driver.to_lowercase() {
        return Vec::new();
    }
    vec![format!("spec.driver: driver names should be lowercase; {} contains uppercase characters", go::quote(driver))]
}

pub(super) fn validate(slice: &Value, old: Option<&Value>) -> Errors {
    let mut out = Errors::new();
    let (spec, path) = (slice.sub("spec"), Path::ROOT.child("spec"));
    pod::csi_driver_name(spec.text("driver"), &path.child("driver"), &mut out);
    pool(spec.sub("pool"), &path.child("pool"), &mut out);
    if let Some(before) = old.map(|old| old.sub("spec")) {
        check::immutable(spec.sub("pool"), before.sub("pool"), "name", &path.child("pool"), &mut out);
        check::immutable(spec, before, "driver", &path, &mut out);
        if spec.sub("nodeName") != before.sub("nodeName") {
            out.push(FieldError::invalid(&path.child("nodeName"), spec.sub("nodeName"), check::IMMUTABLE));
        }
    }
    slice_nodes(spec, &path, &mut out);
    if is_revised() && spec.has("sharedCounters") && spec.has("devices") {
        out.push(FieldError::invalid(&path, "", "only one of `sharedCounters` or `devices` is allowed"));
    }
    let max = if is_revised() && spec.list("devices").iter().any(has_advanced_features) { 64 } else { 128 };
    let devices = each(spec, "devices", max, &path, &mut out, |item, at, out| {
        device(item, at, out);
        device_nodes(item, spec.flag("perDeviceNodeSelection"), at, out);
    });
    unique(devices, "name", &path.child("devices"), &mut out);
    counter_sets(spec, "sharedCounters", "name", 8, &path, &mut out);
    if !is_revised() {
        counter_totals(spec, &path, &mut out);
        counter_references(spec, &path, &mut out);
    }
    out
}

fn has_advanced_features(device: &Value) -> bool {
    ["taints", "consumesCounters"].iter().any(|key| !device.list(key).is_empty())
        || device.members("attributes").values().any(|value| LISTS.iter().any(|key| value.has(key)))
}

fn pool(pool: &Value, path: &Path<'_>, out: &mut Errors) {
    common::pool_name(pool.text("name"), &path.child("name"), out);
    for (key, min, why) in [
        ("resourceSliceCount", 1, "must be greater than zero"),
        ("generation", 0, "must be greater than or equal to zero"),
    ] {
        if pool.int(key) < min {
            out.push(FieldError::invalid(&path.child(key), pool.int(key), why));
        }
    }
}

fn slice_nodes(spec: &Value, path: &Path<'_>, out: &mut Errors) {
    const ONE: &str = "exactly one of `nodeName`, `nodeSelector`, `allNodes`, `perDeviceNodeSelection` is required";
    let chosen = node_fields(spec, "must be either unset or set to a non-empty string", path, out);
    let terms = spec.sub("nodeSelector").sub("nodeSelectorTerms");
    if spec.has("nodeSelector") && terms.as_array().is_none_or(|terms| terms.len() != 1) {
        let (at, shown) =
            (path.child("nodeSelector.nodeSelectorTerms"), gostruct::dump("core.v1.NodeSelectorTerm", terms));
        out.push(FieldError::invalid(&at, shown, "must have exactly one node selector term"));
    }
    exactly_one(&chosen, ONE, &format!("{ONE}, but multiple fields are set"), path, out);
}

fn device_nodes(device: &Value, is_per_device: bool, path: &Path<'_>, out: &mut Errors) {
    const WHEN: &str = "`perDeviceNodeSelection` is set to true in the ResourceSlice spec";
    if is_per_device {
        let why = format!("exactly one of `nodeName`, `nodeSelector`, or `allNodes` is required when {WHEN}");
        let chosen = node_fields(device, "must not be empty", path, out);
        exactly_one(&chosen, &why, &why, path, out);
    } else if ["nodeName", "nodeSelector", "allNodes"].iter().any(|key| device.has(key)) {
        let why = format!("`nodeName`, `nodeSelector` and `allNodes` can only be set if {WHEN}");
        out.push(FieldError::invalid(path, &Value::Null, why));
    }
}

/// Validates the fields that select nodes, and returns those that are in effect.
fn node_fields(parent: &Value, empty_name: &str, path: &Path<'_>, out: &mut Errors) -> Vec<&'static str> {
    let mut chosen = Vec::new();
    for key in ["nodeName", "nodeSelector", "allNodes", "perDeviceNodeSelection"] {
        let (value, at) = (parent.sub(key), path.child(key));
        match value {
            Value::Null => continue,
            Value::Bool(false) => {
                out.push(FieldError::invalid(&at, false, "must be either unset or set to true"));
                continue;
            }
            Value::String(name) if name.is_empty() => {
                out.push(FieldError::invalid(&at, "", empty_name));
                continue;
            }
            Value::String(name) => check::name(names::dns1123_subdomain, name, &at, out),
            Value::Object(_) => pod::node_selector(value, &at, out),
            _ => {}
        }
        chosen.push(key);
    }
    chosen
}

fn exactly_one(chosen: &[&str], none: &str, several: &str, path: &Path<'_>, out: &mut Errors) {
    match chosen {
        [] => out.push(FieldError::required(path, none)),
        [_] => {}
        _ => out.push(FieldError::invalid(path, &format!("{{`{}`}}", chosen.join("`, `")), several)),
    }
}

fn device(device: &Value, path: &Path<'_>, out: &mut Errors) {
    check::name(names::dns1123_label, device.text("name"), &path.child("name"), out);
    let attributes = device.members("attributes");
    let entries = attributes.len() + device.members("capacity").len();
    if entries > 32 {
        let why = "the total number of attributes and capacities must not exceed 32";
        out.push(FieldError::invalid(path, entries as i64, why));
    }
    let count = |value: &Value| LISTS.iter().map(|key| value.list(key).len()).sum::<usize>().max(1);
    let values: usize = attributes.values().map(count).sum();
    if values > 48 && Behavior::DeviceAttributeLists.is_active() {
        out.push(FieldError::invalid(path, values as i64, "the total number of attribute values must not exceed 48"));
    }
    each_entry(device, "attributes", path, out, common::qualified_name, attribute);
    each_entry(device, "capacity", path, out, common::qualified_name, |value, at, out| {
        capacity::validate(value, device.flag("allowMultipleAllocations"), at, out);
    });
    each(device, "taints", if is_revised() { 16 } else { 4 }, path, out, common::taint);
    counter_sets(device, "consumesCounters", "counterSet", 2, path, out);
    common::binding_conditions(device, path, out);
}

/// Validates the names and the values of the map `key`.
fn each_entry(
    parent: &Value,
    key: &str,
    path: &Path<'_>,
    out: &mut Errors,
    name: fn(&str, &Path<'_>, &mut Errors),
    value: impl Fn(&Value, &Path<'_>, &mut Errors),
) {
    let path = path.child(key);
    for (key, entry) in parent.members(key).iter() {
        let short = abbreviated(key);
        let at = path.key(&short);
        name(key, if Behavior::DeviceAttributeLists.is_active() { &path } else { &at }, out);
        value(entry, &at, out);
    }
}

/// Shortens a key that is longer than any valid one, for use in a path.
fn abbreviated(key: &str) -> String {
    match (key.len() > 96).then(|| key.get(..47).zip(key.get(key.len() - 46..))).flatten() {
        Some((head, tail)) => format!("{head}...{tail}"),
        None => key.to_owned(),
    }
}

/// Validates a list of counter sets that the field `name` identifies.
fn counter_sets(parent: &Value, key: &str, name: &str, max: usize, path: &Path<'_>, out: &mut Errors) {
    let (max, max_counters) = if is_revised() { (max, MAX_COUNTERS) } else { (usize::MAX, usize::MAX) };
    let sets = each(parent, key, max, path, out, |set, at, out| {
        if is_revised() || name == "name" {
            check::required_name(names::dns1123_label, set, name, at, out);
        } else {
            check::required(set, name, at, out);
        }
        match set.members("counters").len() {
            0 => out.push(FieldError::required(&at.child("counters"), "")),
            count if count > max_counters => check::at_most(count, max_counters, &at.child("counters"), out),
            _ => {
                let name =
                    |name: &str, at: &Path<'_>, out: &mut Errors| check::name(names::dns1123_label, name, at, out);
                each_entry(set, "counters", at, out, name, |_, _, _| {});
            }
        }
    });
    unique(sets, name, &path.child(key), out);
}

/// Limits the counters of each device and of the whole slice. The revised rules limit those of each set instead.
fn counter_totals(spec: &Value, path: &Path<'_>, out: &mut Errors) {
    let count = |parent: &Value, key| parent.list(key).iter().map(|set| set.members("counters").len()).sum::<usize>();
    let mut limit = |what: &str, count: usize, max: usize, at: &Path<'_>| {
        let why = || format!("the total number of {what} must not exceed {max}");
        out.extend((count > max).then(|| FieldError::invalid(at, count as i64, why())));
    };
    let (devices, mut consumed) = (path.child("devices"), 0);
    for (i, device) in spec.list("devices").iter().enumerate() {
        let own = count(device, "consumesCounters");
        limit("counters", own, MAX_COUNTERS, &devices.index(i));
        consumed += own;
    }
    limit("counters in devices", consumed, 1024, &devices);
    limit("shared counters", count(spec, "sharedCounters"), MAX_COUNTERS, &path.child("sharedCounters"));
}

/// Validates that devices consume only counters of their own slice. The revised rules put counters in other slices.
fn counter_references(spec: &Value, path: &Path<'_>, out: &mut Errors) {
    let shared: HashMap<_, _> =
        spec.list("sharedCounters").iter().map(|set| (set.text("name"), set.members("counters"))).collect();
    let mut reject = |key: &str, what: &str, name: &str| {
        let why = format!("must reference a {what} defined in the ResourceSlice sharedCounters");
        out.push(FieldError::invalid(&path.child(key), name, why));
    };
    for (i, device) in spec.list("devices").iter().enumerate() {
        for (j, set) in device.list("consumesCounters").iter().enumerate() {
            let at = format!("devices[{i}].consumesCounters[{j}]");
            let Some(defined) = shared.get(set.text("counterSet")) else {
                reject(&format!("{at}.counterSet"), "counterSet", set.text("counterSet"));
                continue;
            };
            for name in set.members("counters").keys().filter(|name| !defined.contains_key(name)) {
                reject(&format!("{at}.counters"), "counter", name);
            }
        }
    }
}

fn attribute(attribute: &Value, path: &Path<'_>, out: &mut Errors) {
    const ONE: &str = "exactly one value must be specified";
    for (scalar, list) in SCALARS.into_iter().zip(LISTS) {
        attribute_value(scalar, attribute.sub(scalar), &path.child(scalar), out);
        let values =
            each(attribute, list, usize::MAX, path, out, |value, at, out| attribute_value(scalar, value, at, out));
        if values.is_empty() && attribute.has(list) {
            out.push(FieldError::invalid(&path.child(list), attribute.sub(list), "must not be empty if specified"));
        }
    }
    match SCALARS.iter().chain(&LISTS).filter(|key| attribute.has(key)).count() {
        0 if is_revised() => out.push(FieldError::invalid(path, "", ONE)),
        0 => out.push(FieldError::required(path, ONE)),
        1 => {}
        _ => out.push(FieldError::invalid(path, gostruct::dump("resource.v1.DeviceAttribute", attribute), ONE)),
    }
}

fn attribute_value(kind: &str, value: &Value, path: &Path<'_>, out: &mut Errors) {
    let Some(text) = value.as_str() else { return };
    if kind == "version" && !is_semantic_version(text) {
        out.push(FieldError::invalid(path, text, "must be a string compatible with semver.org spec 2.0.0"));
    }
    check::max_bytes(text, MAX_VALUE_BYTES, path, out);
}

fn is_semantic_version(text: &str) -> bool {
    let is_word = |part: &str| !part.is_empty() && part.bytes().all(|b| b.is_ascii_alphanumeric() || b == b'-');
    let is_digits = |part: &str| part.bytes().all(|b| b.is_ascii_digit());
    let is_unpadded = |part: &str| is_word(part) && !(is_digits(part) && part.len() > 1 && part.starts_with('0'));
    let (rest, build) = text.split_once('+').unwrap_or((text, "0"));
    let (core, prerelease) = rest.split_once('-').unwrap_or((rest, "0"));
    core.split('.').count() == 3
        && core.split('.').all(|part| is_digits(part) && is_unpadded(part))
        && prerelease.split('.').all(is_unpadded)
        && build.split('.').all(is_word)
}
