//! Labels, annotations and the UID.

use kinds::read::Read;
use object::{Map, Value};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The UID of an object.
pub(crate) trait Uid {
    /// Returns it, or an empty string.
    fn uid(&self) -> &str;
}

impl Uid for Value {
    fn uid(&self) -> &str {
        self.meta_str("uid")
    }
}

/// One of the two maps in an object's metadata.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Field {
    Labels,
    Annotations,
}

impl Field {
    pub const ALL: [Field; 2] = [Field::Labels, Field::Annotations];

    pub fn name(self) -> &'static str {
        match self {
            Field::Labels => "labels",
            Field::Annotations => "annotations",
        }
    }

    pub fn singular(self) -> &'static str {
        self.name().trim_end_matches('s')
    }

    /// Returns this map of an object.
    pub fn of(self, object: &Value) -> &Map {
        object.sub("metadata").members(self.name())
    }

    /// Returns the value of a key in this map of an object.
    pub fn value<'a>(self, object: &'a Value, key: &str) -> Option<&'a str> {
        self.of(object).get(key)?.as_str()
    }

    pub fn set(self, object: &mut Value, key: &str, value: &str) {
        object.set_at(&["metadata", self.name(), key], value.into());
    }

    pub fn remove(self, object: &mut Value, key: &str) {
        object.remove_at(&["metadata", self.name(), key]);
    }
}

impl std::fmt::Display for Field {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(self.name())
    }
}

/// A set of labels and annotations.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct Metadata {
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub labels: BTreeMap<String, String>,
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub annotations: BTreeMap<String, String>,
}

/// Returns the entries of a map of labels and a map of annotations.
pub fn entries<'a, T>(
    labels: &'a BTreeMap<String, T>,
    annotations: &'a BTreeMap<String, T>,
) -> impl Iterator<Item = (Field, &'a str, &'a T)> {
    let maps = Field::ALL.into_iter().zip([labels, annotations]);
    maps.flat_map(|(field, map)| map.iter().map(move |(key, value)| (field, key.as_str(), value)))
}

impl Metadata {
    pub fn entries(&self) -> impl Iterator<Item = (Field, &str, &String)> {
        entries(&self.labels, &self.annotations)
    }

    pub fn value(&self, field: Field, key: &str) -> Option<&str> {
        if field == Field::Labels { &self.labels } else { &self.annotations }.get(key).map(String::as_str)
    }

    pub fn insert(&mut self, field: Field, key: &str, value: &str) {
        let map = if field == Field::Labels { &mut self.labels } else { &mut self.annotations };
        map.insert(key.to_owned(), value.to_owned());
    }

    /// Adds another set, which takes precedence.
    pub fn with(mut self, other: Metadata) -> Self {
        self.labels.extend(other.labels);
        self.annotations.extend(other.annotations);
        self
    }

    /// Sets the entries on an object. Returns whether it changed.
    pub fn set_on(&self, object: &mut Value) -> bool {
        let mut changed = false;
        for (field, key, value) in self.entries() {
            changed |= field.value(object, key) != Some(value.as_str());
            field.set(object, key, value);
        }
        changed
    }
}

/// Returns the field managers that have set a label by server-side apply.
pub(crate) fn label_appliers<'a>(object: &'a Value, label: &str) -> impl Iterator<Item = &'a str> + use<'a> {
    let field = format!("f:{label}");
    field_managers(object).filter(move |manager| {
        let entry = keeper::managed::applied(object, manager);
        entry.is_some_and(|entry| entry.at(&["fieldsV1", "f:metadata", "f:labels", &field]).is_some())
    })
}

/// Returns the field managers that have set values of a Secret.
pub(crate) fn value_writers(secret: &Value) -> impl Iterator<Item = &str> {
    let entries = secret.at(&["metadata", "managedFields"]).and_then(Value::as_array).unwrap_or_default();
    let has_values = |entry: &&Value| ["f:data", "f:stringData"].iter().any(|it| entry.at(&["fieldsV1", it]).is_some());
    entries.iter().filter(has_values).filter_map(|entry| entry.str_at(&["manager"]))
}

/// Returns the names of an object's field managers.
pub(crate) fn field_managers(object: &Value) -> impl Iterator<Item = &str> {
    let entries = object.at(&["metadata", "managedFields"]).and_then(Value::as_array).unwrap_or_default();
    entries.iter().filter_map(|entry| entry.str_at(&["manager"]))
}
