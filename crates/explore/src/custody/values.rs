//! Lists the values of a run that are data, and finds their copies.

use crate::state::{DataFields, Object, is_bookkeeping, is_secret_value, quotes};
use std::collections::BTreeMap;

/// The number of a value in a [`Catalog`].
pub(super) type Index = usize;

/// The values that the user has provided or the operator has generated.
#[derive(Default)]
pub(super) struct Catalog<'a> {
    values: Vec<Value>,
    /// The values that each text contains. Most texts recur in every version of their object.
    quoted: BTreeMap<&'a [u8], Vec<Index>>,
}

pub(super) struct Value {
    /// It must never be shown.
    text: String,
    pub origin: Origin,
    /// Whether it comes from a Secret. A copy in another object then does not preserve it.
    pub is_secret: bool,
    /// Whether it occurs only in statuses and metadata, where it may record work in progress.
    pub is_record: bool,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Origin {
    User,
    Generated,
    /// The references have nothing to compare it with, so it may be generated.
    Unknown,
}

impl<'a> Catalog<'a> {
    /// Adds the values that the user has written to a Secret, which had the `previous` version.
    pub fn add_provided(&mut self, secret: &Object, previous: Option<&Object>) {
        for path in secret.fields.keys().filter(|path| is_secret_value(&secret.id, path)) {
            let text = secret.exact.printable(path).filter(|text| !text.is_empty());
            if let Some(text) = text.filter(|_| !previous.is_some_and(|old| old.exact.shares(&secret.exact, path))) {
                self.add(Value { text: text.into_owned(), origin: Origin::User, is_secret: true, is_record: false });
            }
        }
    }

    /// Adds the generated values of an object.
    pub fn add_generated(&mut self, object: &Object, fields: &DataFields<'_>) {
        for datum in fields.of(object) {
            self.add(Value {
                text: datum.text,
                origin: if datum.is_proven { Origin::Generated } else { Origin::Unknown },
                is_secret: is_secret_value(&object.id, datum.path),
                is_record: is_bookkeeping(datum.path),
            });
        }
    }

    fn add(&mut self, new: Value) {
        let Some(known) = self.values.iter_mut().find(|known| known.text == new.text) else {
            return self.values.push(new);
        };
        if known.origin == Origin::Unknown {
            known.origin = new.origin;
        }
        known.is_secret |= new.is_secret;
        known.is_record &= new.is_record;
    }

    pub fn get(&self, index: Index) -> &Value {
        &self.values[index]
    }

    /// Returns the values that the fields of an object contain, each with its path. All values must have been added.
    pub fn find_in(&mut self, object: &'a Object) -> Vec<(&'a str, Index)> {
        let mut found = Vec::new();
        for path in object.fields.keys() {
            let Some(bytes) = object.exact.bytes(path) else { continue };
            let indexes = self.quoted.entry(bytes).or_insert_with(|| {
                let text = object.exact.printable(path).unwrap_or_default();
                let contains = |value: &str| text == value || quotes(text.as_bytes(), value.as_bytes()) == Some(true);
                (0..self.values.len()).filter(|index| contains(&self.values[*index].text)).collect()
            });
            found.extend(indexes.iter().map(|index| (path.as_str(), *index)));
        }
        found
    }
}
