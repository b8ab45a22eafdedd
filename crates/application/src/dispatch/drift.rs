//! Descriptions of corrected drift. They name fields and field managers, never values.

use std::collections::BTreeSet;

use object::Value;

use crate::merge::foreign::Owners;
use crate::merge::normalize::{manifest, without_bookkeeping};

/// The number of fields that a description lists.
const LISTED: usize = 10;

/// Describes the write that turned the drifted `before` into `after`. Returns `None` if only bookkeeping changed.
pub(crate) fn describe(name: &str, before: Option<&Value>, after: &Value) -> Option<String> {
    let Some(before) = before else { return Some(format!("recreated {name}, which was deleted")) };
    let [drifted, corrected] = [before, after].map(|object| {
        let mut object = without_bookkeeping(manifest(object.clone()));
        object.remove_at(&["status"]);
        object
    });
    let changed = differences(before, &drifted, &corrected);
    let managers: BTreeSet<&str> = changed.iter().flat_map(|field| field.managers.iter().copied()).collect();
    let mut fields: Vec<String> = changed.into_iter().map(|field| field.path).collect();
    if fields.len() > LISTED {
        let more = fields.split_off(LISTED).len();
        fields.push(format!("{more} more"));
    }
    let cause = match Vec::from_iter(managers).join(", ") {
        // The API server does not record who removed a field.
        nobody if nobody.is_empty() => "an unknown field manager".to_owned(),
        managers => managers,
    };
    (!fields.is_empty()).then(|| format!("restored {} of {name}, changed by {cause}", fields.join(", ")))
}

/// A field that differs between two states of an object.
pub(crate) struct Field<'a> {
    pub path: String,
    pub before: &'a Value,
    pub after: &'a Value,
    /// The other field managers that own it.
    pub managers: Vec<&'a str>,
}

/// Returns the fields that differ between two states. `live` has the managed fields of `before`.
pub(crate) fn differences<'a>(live: &'a Value, before: &'a Value, after: &'a Value) -> Vec<Field<'a>> {
    let mut fields = Vec::new();
    compare("", before, after, &Owners::of(live), &mut fields);
    fields
}

fn compare<'a>(path: &str, before: &'a Value, after: &'a Value, owners: &Owners<'a>, out: &mut Vec<Field<'a>>) {
    match (before, after) {
        _ if before == after => {}
        (Value::Object(old), Value::Object(new)) if !owners.is_atomic() => {
            for key in old.keys().chain(new.keys()).collect::<BTreeSet<&str>>() {
                let path = if path.is_empty() { key.to_owned() } else { format!("{path}.{key}") };
                let [old, new] = [old, new].map(|fields| fields.get(key).unwrap_or(&Value::Null));
                compare(&path, old, new, &owners.field(key), out);
            }
        }
        (Value::Array(old), Value::Array(new)) if old.len() == new.len() && !owners.is_atomic() => {
            for (index, (old, new)) in old.iter().zip(new).enumerate() {
                compare(&format!("{path}[{index}]"), old, new, &owners.item(old), out);
            }
        }
        _ => out.push(Field { path: path.to_owned(), before, after, managers: owners.names().collect() }),
    }
}
