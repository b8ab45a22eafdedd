//! Finds the changes that a client requested and the server did not make.

use crate::diff::fields;
use object::{Map, Value};

static ABSENT: Value = Value::Null;

/// The states of an object, or of one of its fields, during a write. An absent field is null.
#[derive(Clone, Copy)]
pub struct States<'a> {
    /// The stored state. For a new object, this is `accepted`.
    pub stored: &'a Value,
    /// The state that the client wrote, without defaults.
    pub written: &'a Value,
    /// The state after defaulting and mutating admission.
    pub requested: &'a Value,
    /// The state after the server has reset the fields that the request cannot change.
    pub accepted: &'a Value,
}

/// Where the absence of a field is a request to remove it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Removals {
    /// In a patch.
    Everywhere,
    /// In an update of an object that the client has read. Typed clients drop other fields that they do not know.
    InMetadata,
    /// In an object that the client has built itself.
    Nowhere,
}

impl<'a> States<'a> {
    /// Returns the stored state with only the ignored changes applied, or `None` if there are none.
    pub fn with_ignored(self, removals: Removals) -> Option<Value> {
        if self.requested == self.accepted || self.requested == self.stored {
            return None;
        }
        let is_intended = match (self.requested, self.stored) {
            (Value::Object(_), _) => return self.with_ignored_fields(removals),
            (Value::Array(new), Value::Array(old)) if new.len() == old.len() && new.iter().all(is_object) => {
                return self.with_ignored_items(old, removals);
            }
            (Value::Array(new), Value::Array(old)) if old.starts_with(new) => removals == Removals::Everywhere,
            (Value::Null, _) => removals == Removals::Everywhere,
            _ => !self.written.is_null(),
        };
        (is_intended && self.accepted == self.stored).then(|| self.requested.clone())
    }

    fn with_ignored_fields(self, removals: Removals) -> Option<Value> {
        let (stored, mut result) = (fields(Some(self.stored)), None::<Map>);
        for (key, ..) in stored.join(fields(Some(self.requested))) {
            let removals = match removals {
                Removals::InMetadata if key == "metadata" => Removals::Everywhere,
                Removals::InMetadata => Removals::Nowhere,
                other => other,
            };
            let Some(value) = self.child(|value| value.get(key)).with_ignored(removals) else { continue };
            let result = result.get_or_insert_with(|| stored.clone());
            if value.is_null() {
                result.remove(key);
            } else {
                result.insert(key, value);
            }
        }
        let mut result = result?;
        // The result has values of both states, and masking recognizes an embedded Secret by its kind.
        if [self.stored, self.requested].iter().any(|state| state.str_at(&["kind"]) == Some("Secret")) {
            result.insert("kind", "Secret");
        }
        Some(Value::Object(result))
    }

    fn with_ignored_items(self, stored: &[Value], removals: Removals) -> Option<Value> {
        let mut result = None;
        for index in 0..stored.len() {
            if let Some(item) = self.child(|value| value.as_array()?.get(index)).with_ignored(removals) {
                result.get_or_insert_with(|| stored.to_vec())[index] = item;
            }
        }
        result.map(Value::Array)
    }

    fn child(self, select: impl Fn(&'a Value) -> Option<&'a Value>) -> States<'a> {
        let [stored, written, requested, accepted] =
            [self.stored, self.written, self.requested, self.accepted].map(|value| select(value).unwrap_or(&ABSENT));
        States { stored, written, requested, accepted }
    }
}

fn is_object(value: &Value) -> bool {
    value.as_object().is_some()
}
