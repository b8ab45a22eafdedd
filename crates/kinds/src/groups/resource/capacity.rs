//! Validation of the amounts of a device's capacity that requests may consume.

use super::common::each;
use crate::check::{Errors, quantity};
use crate::quantity::Quantity;
use crate::read::Read;
use object::Value;
use object::field::{FieldError, Path};
use std::collections::HashSet;

/// Validates the `requestPolicy` of a capacity. Only a device that several requests can share may have one.
pub(super) fn validate(capacity: &Value, is_shared: bool, path: &Path<'_>, out: &mut Errors) {
    let (policy, path) = (capacity.sub("requestPolicy"), path.child("requestPolicy"));
    if policy.is_null() {
        return;
    }
    if !is_shared {
        return out.push(FieldError::forbidden(&path, "allowMultipleAllocations must be true"));
    }
    let key = match (!policy.list("validValues").is_empty(), policy.has("validRange")) {
        (false, false) => return,
        (true, false) => "validValues",
        (false, true) => "validRange",
        (true, true) => {
            let why = r#"exactly one policy can be specified, cannot specify "validValues" and "validRange" at the same time"#;
            return out.push(FieldError::forbidden(&path, why));
        }
    };
    let total = amount(capacity.sub("value"));
    match quantity(policy.sub("default")) {
        None => out.push(FieldError::required(&path.child("default"), format!("required when {key} is defined"))),
        Some(default) if key == "validRange" => range(policy.sub(key), default, total, &path.child(key), out),
        Some(default) => values(policy, default, total, &path, out),
    }
}

fn amount(value: &Value) -> Quantity {
    quantity(value).unwrap_or(Quantity::of_integer(0))
}

fn invalid(path: &Path<'_>, value: Quantity, why: impl Into<String>) -> FieldError {
    FieldError::invalid(path, &value.to_string(), why)
}

fn values(policy: &Value, default: Quantity, total: Quantity, path: &Path<'_>, out: &mut Errors) {
    let (mut previous, mut seen) = (None, HashSet::new());
    let options = each(policy, "validValues", 10, path, out, |option, at, out| {
        let option = amount(option);
        if previous.replace(option).is_some_and(|previous| previous > option) {
            out.push(invalid(at, option, "values must be sorted in ascending order"));
        }
        if option > total {
            out.push(invalid(at, option, format!("option is larger than capacity value: {total}")));
        }
        if !seen.insert(option.value()) {
            out.push(FieldError::duplicate(at, &option.value().to_string()));
        }
    });
    if !options.iter().any(|option| amount(option) == default) {
        let why = "default value is not valid according to the requestPolicy";
        out.push(invalid(&path.child("validValues"), default, why));
    }
}

fn range(range: &Value, default: Quantity, total: Quantity, path: &Path<'_>, out: &mut Errors) {
    let [min, max, step] = ["min", "max", "step"].map(|key| quantity(range.sub(key)));
    let Some(min) = min else {
        return out.push(FieldError::required(&path.child("min"), "required when validRange is defined"));
    };
    let mut reject_if = |is_wrong: bool, key: &str, value: Quantity, why: String| {
        out.extend(is_wrong.then(|| invalid(&path.child(key), value, why)));
    };
    reject_if(min > total, "min", min, format!("min is larger than capacity value: {total}"));
    reject_if(default < min, "min", default, format!("default is less than min: {min}"));
    if let Some(max) = max {
        reject_if(min > max, "max", min, format!("min is larger than max: {max}"));
        reject_if(max > total, "max", max, format!("max is larger than capacity value: {total}"));
        reject_if(default > max, "max", default, format!("default is more than max: {max}"));
    }
    let Some(step) = step else { return };
    let next = min.plus(step);
    reject_if(next > total, "step", step, format!("one step {next} is larger than capacity value: {total}"));
    for value in [Some(default), max].into_iter().flatten() {
        // No value is a multiple of a step of zero.
        let remainder = value.value().wrapping_sub(min.value()).checked_rem(step.value());
        let why = format!("value is not a multiple of a given step ({step}) from ({min})");
        reject_if(remainder != Some(0), "step", value, why);
    }
}
