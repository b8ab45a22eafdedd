//! Descriptions of corrected drift. They name fields and field managers, never values.

use std::collections::BTreeSet;

use object::Value;

use crate::merge::foreign::Owners;
use crate::merge::normalize::{manifest, without_bookkeeping};

/// The number of fields that a description lists.
const LISTED: usize = 10;

/// Describes the write that turned the drifted `before` into `after`. Returns `None` if only bookkeeping changed.
pub(super) fn describe(name: &str, before: Option<&Value>, after: &Value) -> Option<String> {
    let Some(before) = before else { return Some(format!("recreated {name}, which was deleted")) };
    let [drifted, corrected] = [before, after].map(|object| {
        let mut object = without_bookkeeping(manifest(object.clone()));
        object.remove_at(&["status"]);
        object
    });
    let mut changes = Changes::default();
    changes.compare("", &drifted, &corrected, &Owners::of(before));
    let Changes { mut fields, managers } = changes;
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

#[derive(Default)]
struct Changes<'a> {
    fields: Vec<String>,
    managers: BTreeSet<&'a str>,
}

impl<'a> Changes<'a> {
    fn compare(&mut self, path: &str, before: &Value, after: &Value, owners: &Owners<'a>) {
        match (before, after) {
            _ if before == after => {}
            (Value::Object(old), Value::Object(new)) if !owners.is_atomic() => {
                for key in old.keys().chain(new.keys()).collect::<BTreeSet<&str>>() {
                    let path = if path.is_empty() { key.to_owned() } else { format!("{path}.{key}") };
                    let [old, new] = [old, new].map(|fields| fields.get(key).unwrap_or(&Value::Null));
                    self.compare(&path, old, new, &owners.field(key));
                }
            }
            (Value::Array(old), Value::Array(new)) if old.len() == new.len() && !owners.is_atomic() => {
                for (index, (old, new)) in old.iter().zip(new).enumerate() {
                    self.compare(&format!("{path}[{index}]"), old, new, &owners.item(old));
                }
            }
            _ => {
                self.fields.push(path.to_owned());
                self.managers.extend(owners.names());
            }
        }
    }
}
