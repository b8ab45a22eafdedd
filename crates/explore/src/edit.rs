//! A change of one field of a manifest.

use crate::error::Cause;
use crate::state::{Id, flatten};
use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::fmt;

/// Parts of the fields and values that tell an operator to leave a resource alone.
const PAUSES: [&str; 5] = ["pause", "suspend", "unmanaged", "freeze", "frozen"];
/// Parts of those that tell it to stop the Pods of a resource until the user needs them again.
const STOPS: [&str; 4] = ["hibernat", "shutdown", "sleep", "stop"];

/// Returns whether a setting may tell the operator to leave a resource alone, even when that is deleted.
pub(crate) fn pauses(path: &str, value: &Value) -> bool {
    asks_for(path, value, &PAUSES)
}

/// Returns whether a setting may pause or stop a resource, which the user can then resume.
pub(crate) fn interrupts(path: &str, value: &Value) -> bool {
    pauses(path, value) || asks_for(path, value, &STOPS)
}

/// Returns whether a setting may tell the operator to keep its finalizer.
pub(crate) fn prevents_deletion(path: &str, value: &Value) -> bool {
    pauses(path, value) || asks_for(path, value, &["protect"])
}

/// Returns whether one of some words is in the path or the value of a setting that is not false.
fn asks_for(path: &str, value: &Value, words: &[&str]) -> bool {
    let setting = format!("{path}={value}").to_lowercase();
    *value != false && words.iter().any(|word| setting.contains(word))
}

/// Sets or removes a field of one of a step's objects.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Edit {
    pub kind: String,
    pub name: String,
    /// It is set if the steps have another object of that kind and name.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub place: Option<Place>,
    /// The keys and list indexes that lead to the field. Its parent must exist. The length of a list adds an item.
    pub field: Vec<String>,
    /// The new value. Without one, the field is removed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub value: Option<Value>,
}

/// The API group and the namespace of an object.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Place {
    group: String,
    namespace: String,
}

impl Place {
    pub fn of(id: &Id) -> Place {
        Place { group: id.group.clone(), namespace: id.namespace_or_default().to_owned() }
    }
}

impl Edit {
    /// Returns whether it changes an object.
    pub fn is_of(&self, id: &Id) -> bool {
        self.kind == id.kind && self.name == id.name && self.place.iter().all(|place| *place == Place::of(id))
    }

    /// Returns whether it sets a value that only the schema has to accept: a word about which that says nothing, an item
    /// without fields, or a compute resource, whose request must not exceed its limit.
    pub fn is_guess(&self, word: &str) -> bool {
        let is_item = self.field.last().is_some_and(|key| key.parse::<usize>().is_ok());
        if self.value.as_ref().is_some_and(|value| has_blank_item(value, is_item)) {
            return true;
        }
        let key = self.field.last().map_or("", String::as_str);
        let mut fields = self.value.iter().flat_map(|value| flatten(value, |_| false));
        // Any word is valid in an entry of its own, such as a label.
        fields.any(|(path, value)| {
            let path = format!("{key}{path}");
            let is_resource = [".cpu", ".memory"].iter().any(|name| format!(".{path}").ends_with(name));
            is_resource || value == word && !path.ends_with(word)
        })
    }

    /// Returns whether one of its settings [`pauses`] the resource.
    pub fn pauses(&self) -> bool {
        self.leaves().any(|(path, value)| pauses(&path, &value))
    }

    /// Returns whether one of its settings [`prevents_deletion`].
    pub fn prevents_deletion(&self) -> bool {
        self.leaves().any(|(path, value)| prevents_deletion(&path, &value))
    }

    /// Returns whether it enables a feature, which cannot be a request to leave the resource alone.
    pub fn enables(&self) -> bool {
        self.leaves().any(|(path, value)| path.contains("enable") && value == true) && !self.pauses()
    }

    /// Returns whether both change the same field of one object, or a field and its parent.
    pub fn overlaps(&self, other: &Edit) -> bool {
        (&self.kind, &self.name, &self.place) == (&other.kind, &other.name, &other.place)
            && (self.field.starts_with(&other.field) || other.field.starts_with(&self.field))
    }

    /// Returns the scalars that it sets, each with its whole path in lowercase.
    fn leaves(&self) -> impl Iterator<Item = (String, Value)> {
        let fields = self.value.iter().flat_map(|value| flatten(value, |_| false));
        fields.map(|(path, value)| (format!("{}{path}", self.field.join(".")).to_lowercase(), value))
    }

    /// Returns the edited object.
    pub fn apply(&self, manifest: &object::Value) -> Result<object::Value, Cause> {
        let mut root = to_json(manifest);
        let missing = || format!("{} {} has no place for {}", self.kind, self.name, self.field.join("."));
        let (last, parents) = self.field.split_last().ok_or_else(missing)?;
        let parent = parents.iter().try_fold(&mut root, |value, key| match value {
            Value::Array(list) => list.get_mut(key.parse::<usize>().ok()?),
            value => value.get_mut(key),
        });
        match (parent, self.value.clone()) {
            (Some(Value::Object(map)), Some(value)) => _ = map.insert(last.clone(), value),
            (Some(Value::Object(map)), None) => _ = map.remove(last),
            (Some(Value::Array(list)), value) => {
                let index = last.parse::<usize>().ok().filter(|index| *index <= list.len()).ok_or_else(missing)?;
                list.splice(index..list.len().min(index + 1), value);
            }
            _ => return Err(missing().into()),
        }
        Ok(object::json::parse(&serde_json::to_vec(&root)?)?)
    }

    /// Returns a live object in which the edit's field is as in a manifest. An item is copied with its whole list.
    pub fn copy(&self, manifest: &object::Value, live: &object::Value) -> Result<object::Value, Cause> {
        let root = to_json(manifest);
        let parent = self.field.split_last().map(|(_, parent)| parent);
        let field = parent.filter(|parent| value_at(&root, parent).is_some_and(Value::is_array)).unwrap_or(&self.field);
        Edit { field: field.to_vec(), value: value_at(&root, field).cloned(), ..self.clone() }.apply(live)
    }
}

/// Converts a manifest. One that is nested too deeply becomes null.
pub(crate) fn to_json(manifest: &object::Value) -> Value {
    serde_json::from_slice(&object::json::to_vec(manifest)).unwrap_or_default()
}

/// Returns the value to which some keys and list indexes lead.
pub(crate) fn value_at<'a>(root: &'a Value, field: &[String]) -> Option<&'a Value> {
    field.iter().try_fold(root, |value, key| match value {
        Value::Array(list) => list.get(key.parse::<usize>().ok()?),
        value => value.get(key),
    })
}

fn has_blank_item(value: &Value, is_item: bool) -> bool {
    match value {
        Value::Array(list) => list.iter().any(|item| has_blank_item(item, true)),
        Value::Object(fields) => is_item && fields.is_empty() || fields.values().any(|it| has_blank_item(it, false)),
        _ => false,
    }
}

/// Writes a phrase that can follow the name of a file.
impl fmt::Display for Edit {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.value {
            Some(value) => write!(f, "with {}={value}", self.field.join("."))?,
            None => write!(f, "without {}", self.field.join("."))?,
        }
        self.place
            .iter()
            .try_for_each(|Place { group, namespace }| write!(f, " in {}.{group} of {namespace}", self.kind))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn a_field_is_set_or_removed_if_its_parent_exists() {
        let manifest = object::yaml::parse(b"spec: {a: 1, l: [{b: 2}]}").unwrap();
        for (field, value, expected) in [
            ("spec.a", None, Some(json!({"l": [{"b": 2}]}))),
            ("spec.l.0.b", Some(json!(3)), Some(json!({"a": 1, "l": [{"b": 3}]}))),
            ("spec.l.0", Some(json!(3)), Some(json!({"a": 1, "l": [3]}))),
            ("spec.l.1", Some(json!(3)), Some(json!({"a": 1, "l": [{"b": 2}, 3]}))),
            ("spec.l.0", None, Some(json!({"a": 1, "l": []}))),
            ("spec.l.2", Some(json!(3)), None),
            ("spec.x.y", Some(json!(3)), None),
            ("spec.a.y", None, None),
        ] {
            let field = field.split('.').map(str::to_owned).collect();
            let edit = Edit { field, value, ..Edit::default() };
            assert_eq!(edit.apply(&manifest).ok().map(|it| to_json(&it)["spec"].clone()), expected, "{edit}");
        }
    }

    fn edit(field: &str, value: Value) -> Edit {
        let field = field.split('.').map(str::to_owned).collect();
        Edit { field, value: Some(value), ..Edit::default() }
    }

    #[test]
    fn an_item_without_fields_is_a_guess() {
        assert!(edit("spec.envFrom", json!([{}])).is_guess("word"));
        assert!(edit("spec.envFrom.1", json!({})).is_guess("word"));
        assert!(!edit("spec.metrics", json!({})).is_guess("word"));
    }

    #[test]
    fn a_copy_of_an_item_replaces_its_list() {
        let [manifest, live] = ["l: [a]", "l: [a, b, defaulted]"].map(|it| object::yaml::parse(it.as_bytes()).unwrap());
        let edit = Edit { field: vec!["l".into(), "1".into()], ..Edit::default() };
        assert_eq!(edit.copy(&manifest, &live).unwrap(), manifest);
    }

    #[test]
    fn a_copy_replaces_the_whole_field_and_keeps_the_others() {
        let live = object::yaml::parse(b"spec: {a: {b: 1, defaulted: 2}, other: 3}").unwrap();
        let edit = Edit { field: vec!["spec".into(), "a".into()], ..Edit::default() };
        for (manifest, expected) in
            [("spec: {a: {b: 4}}", json!({"a": {"b": 4}, "other": 3})), ("spec: {}", json!({"other": 3}))]
        {
            let manifest = object::yaml::parse(manifest.as_bytes()).unwrap();
            assert_eq!(to_json(&edit.copy(&manifest, &live).unwrap())["spec"], expected);
        }
    }
}
