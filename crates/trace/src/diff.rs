//! Finds the changed fields of an object.

use crate::mask::Masker;
use crate::record::Change;
use confidential::{Exposure, mentions_secret};
use object::{Map, Value, json};
use std::borrow::Cow;
use std::collections::BTreeMap;
use std::fmt::Write;

/// The limits on the changes of one object.
const MAX_CHANGES: usize = 64;
const MAX_BYTES: usize = 16 << 10;
/// Below a path of this length, a value is one field. That also bounds the recursion.
const MAX_PATH: usize = 256;
/// The fields that identify list items, in order of preference. They are the usual merge keys, and suit most CRDs too.
const ITEM_KEYS: [&str; 9] = ["mountPath", "name", "type", "uid", "key", "containerPort", "port", "ip", "id"];
/// Metadata that every write changes.
const BOOKKEEPING: [&str; 3] = ["generation", "managedFields", "resourceVersion"];
/// Metadata that a record has elsewhere.
const IDENTITY: [&str; 4] = ["creationTimestamp", "name", "namespace", "uid"];

/// Compares objects for one run.
#[derive(Debug)]
pub struct Differ(Masker);

/// The changed fields of an object.
#[derive(Debug, Default)]
pub struct Changes {
    /// The first changes.
    pub listed: Vec<Change>,
    /// The number of further changes.
    pub omitted: u32,
}

impl Differ {
    /// Returns a differ with a new random key for its masks.
    pub fn new() -> std::io::Result<Differ> {
        Ok(Differ(Masker::new()?))
    }

    /// Lists the fields of a new object, two levels deep.
    pub fn created(&self, object: &Value, exposure: crate::Exposure) -> Changes {
        self.created_with(object, exposure.into())
    }

    /// Like [`Differ::created`], with any exposure.
    #[doc(hidden)]
    pub fn created_with(&self, object: &Value, exposure: Exposure) -> Changes {
        let mut walk = Walk::new(&self.0);
        let exposure = exposure.of_value(Some(object));
        for (key, value) in fields(Some(object)).iter().filter(|(key, _)| !is_type(key)) {
            walk.at_field(key, |walk| {
                let exposure = exposure.of_field(key).of_value(Some(value));
                let Some(inner) = value.as_object().filter(|inner| !inner.is_empty()) else {
                    return walk.record(None, Some(value), exposure);
                };
                let is_listed = |name| key != "metadata" || !(BOOKKEEPING.contains(&name) || IDENTITY.contains(&name));
                for (name, value) in inner.iter().filter(|(name, _)| is_listed(*name)) {
                    walk.at_field(name, |walk| walk.record(None, Some(value), exposure.of_field(name)));
                }
            });
        }
        walk.changes
    }

    /// Lists the fields in which two states of an object differ.
    pub fn updated(&self, old: &Value, new: &Value, exposure: crate::Exposure) -> Changes {
        self.updated_with(old, new, exposure.into())
    }

    /// Like [`Differ::updated`], with any exposure.
    #[doc(hidden)]
    pub fn updated_with(&self, old: &Value, new: &Value, exposure: Exposure) -> Changes {
        let mut walk = Walk::new(&self.0);
        let exposure = exposure.of_value(Some(new));
        for (key, old, new) in fields(Some(old)).join(fields(Some(new))).filter(|(key, ..)| !is_type(key)) {
            let exposure = exposure.of_field(key);
            walk.at_field(key, |walk| match key {
                "metadata" => walk.compare_fields(old, new, exposure, &BOOKKEEPING),
                _ => walk.compare(old, new, exposure),
            });
        }
        let ownership = ["metadata", "managedFields"];
        if walk.count() == 0 && old.at(&ownership) != new.at(&ownership) {
            walk.changes.listed.push(Change { path: ownership.join("."), old: None, new: None });
        }
        walk.changes
    }

    /// Returns the path of an unknown field, or its mask if it does not look like a path. A slip in YAML, such as
    /// `{password:value}`, makes a value part of a key.
    #[doc(hidden)]
    pub fn unknown_path(&self, path: &str) -> String {
        let is_plain = path.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_./[]$".contains(&byte));
        if is_plain && path.len() <= MAX_PATH { path.to_owned() } else { self.0.render(&path.into(), Exposure::Masked) }
    }
}

/// A traversal of two values.
struct Walk<'m> {
    masker: &'m Masker,
    path: String,
    changes: Changes,
    bytes: usize,
}

impl<'m> Walk<'m> {
    fn new(masker: &'m Masker) -> Self {
        Walk { masker, path: String::with_capacity(64), changes: Changes::default(), bytes: 0 }
    }

    fn compare(&mut self, old: Option<&Value>, new: Option<&Value>, exposure: Exposure) {
        if old == new {
            return;
        }
        let (exposure, count) = (exposure.of_value(old).of_value(new), self.count());
        let both = |test: fn(&Value) -> bool| old.is_none_or(test) && new.is_none_or(test);
        if self.path.len() < MAX_PATH {
            if both(|value| value.as_object().is_some()) {
                self.compare_fields(old, new, exposure, &[]);
            } else if both(is_list_of_objects) && exposure != Exposure::Masked {
                self.compare_items(items(old), items(new), exposure);
            }
        }
        if self.count() == count {
            self.record(old, new, exposure);
        }
    }

    fn compare_fields(&mut self, old: Option<&Value>, new: Option<&Value>, exposure: Exposure, skipped: &[&str]) {
        for (key, old, new) in fields(old).join(fields(new)) {
            if !skipped.contains(&key) && old != new {
                self.at_field(key, |walk| walk.compare(old, new, exposure.of_field(key)));
            }
        }
    }

    fn compare_items(&mut self, old: &[Value], new: &[Value], exposure: Exposure) {
        let Some((key, old_index, new_index)) =
            ITEM_KEYS.iter().find_map(|key| Some((*key, index(old, key)?, index(new, key)?)))
        else {
            for position in 0..old.len().max(new.len()) {
                self.compare_item(format_args!("{position}"), old.get(position), new.get(position), exposure);
            }
            return;
        };
        let count = self.count();
        for (id, item) in identified(old, key).filter(|(id, _)| !new_index.contains_key(id)) {
            self.compare_item(format_args!("{key}={id}"), Some(item), None, exposure);
        }
        for (id, item) in identified(new, key) {
            self.compare_item(format_args!("{key}={id}"), old_index.get(&id).copied(), Some(item), exposure);
        }
        if self.count() == count && !new.is_empty() {
            let order = |list| Value::Array(identified(list, key).map(|(id, _)| Value::from(&*id)).collect());
            self.record(Some(&order(old)), Some(&order(new)), exposure);
        }
    }

    /// Compares a list item. One that was added or removed is a single change.
    fn compare_item(
        &mut self,
        step: std::fmt::Arguments,
        old: Option<&Value>,
        new: Option<&Value>,
        exposure: Exposure,
    ) {
        if old == new {
            return;
        }
        let length = self.path.len();
        let _ = write!(self.path, "[{step}]");
        match old.and(new) {
            Some(_) => self.compare(old, new, exposure),
            None => self.record(old, new, exposure),
        }
        self.path.truncate(length);
    }

    fn at_field(&mut self, key: &str, visit: impl FnOnce(&mut Self)) {
        let (length, key) = (self.path.len(), &key[..key.floor_char_boundary(2 * MAX_PATH)]);
        if !key.is_empty() && key.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_".contains(&byte)) {
            self.path.push_str(if length > 0 { "." } else { "" });
            self.path.push_str(key);
        } else {
            self.path.push('[');
            json::write_string(&mut self.path, key);
            self.path.push(']');
        }
        visit(self);
        self.path.truncate(length);
    }

    fn record(&mut self, old: Option<&Value>, new: Option<&Value>, exposure: Exposure) {
        if self.changes.listed.len() >= MAX_CHANGES || self.bytes >= MAX_BYTES {
            self.changes.omitted += 1;
            return;
        }
        let [old, new] = [old, new].map(|value| value.map(|value| self.masker.render(value, exposure)));
        self.bytes += self.path.len() + old.iter().chain(&new).map(String::len).sum::<usize>();
        self.changes.listed.push(Change { path: self.path.clone(), old, new });
    }

    fn count(&self) -> usize {
        self.changes.listed.len() + self.changes.omitted as usize
    }
}

fn is_type(key: &str) -> bool {
    matches!(key, "apiVersion" | "kind")
}

fn is_list_of_objects(value: &Value) -> bool {
    value.as_array().is_some_and(|items| items.iter().all(|item| item.as_object().is_some()))
}

pub(crate) fn fields(value: Option<&Value>) -> &Map {
    static EMPTY: Map = Map::new();
    value.and_then(Value::as_object).unwrap_or(&EMPTY)
}

fn items(value: Option<&Value>) -> &[Value] {
    value.and_then(Value::as_array).unwrap_or_default()
}

/// Returns the items with their values of `key`, up to the first that has none.
fn identified<'v>(items: &'v [Value], key: &'static str) -> impl Iterator<Item = (Cow<'v, str>, &'v Value)> {
    items.iter().map_while(move |item| match item.get(key)? {
        Value::String(id) if id.len() < MAX_PATH && !mentions_secret(id.as_bytes()) => {
            Some((Cow::Borrowed(id.as_str()), item))
        }
        Value::Int(id) => Some((Cow::Owned(id.to_string()), item)),
        _ => None,
    })
}

/// Returns the items by `key`, if it identifies each of them.
///
/// A new hash map would change the order of the later ones, and so a traced simulation would differ from the run that it repeats.
fn index<'v>(items: &'v [Value], key: &'static str) -> Option<BTreeMap<Cow<'v, str>, &'v Value>> {
    let index: BTreeMap<_, _> = identified(items, key).collect();
    (index.len() == items.len()).then_some(index)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Exposure;

    fn lines(changes: &Changes) -> Vec<String> {
        let text = |value: &Option<String>| value.clone().unwrap_or_else(|| "-".to_owned());
        changes
            .listed
            .iter()
            .map(|change| format!("{} {} {}", change.path, text(&change.old), text(&change.new)))
            .collect()
    }

    fn yaml(text: &str) -> Value {
        object::yaml::parse(text.as_bytes()).unwrap()
    }

    #[test]
    fn changes_name_their_fields() {
        let differ = Differ::new().unwrap();
        for (old, new, expected) in [
            ("{a: {b: 1, c: 2}}", "{a: {b: 3, d: x}}", &["a.b 1 3", "a.c 2 -", "a.d - \"x\""][..]),
            ("{metadata: {}}", "{metadata: {labels: {a.io/b: c}}}", &["metadata.labels[\"a.io/b\"] - \"c\""]),
            (
                "{l: [{name: a, v: 1}]}",
                "{l: [{name: b}, {name: a, v: 2}]}",
                &["l[name=b] - {\"name\":\"b\"}", "l[name=a].v 1 2"],
            ),
            ("{l: [{port: 1}, {port: 2}]}", "{l: [{port: 2}]}", &["l[port=1] {\"port\":1} -"]),
            ("{l: [{name: a}, {name: b}]}", "{l: [{name: b}, {name: a}]}", &["l [\"a\",\"b\"] [\"b\",\"a\"]"]),
            ("{l: [{name: a, v: 1}, {name: a}]}", "{l: [{name: a, v: 2}, {name: a}]}", &["l[0].v 1 2"]),
            ("{l: [1]}", "{l: [1, 2]}", &["l [1] [1,2]"]),
            ("{a: 1}", "{a: {b: 1}, l: [], m: {}}", &["a 1 {\"b\":1}", "l - []", "m - {}"]),
            ("{metadata: {generation: 1, managedFields: [1]}, a: 1}", "{metadata: {generation: 2}, a: 2}", &["a 1 2"]),
            ("{metadata: {managedFields: [1]}}", "{metadata: {managedFields: [2]}}", &["metadata.managedFields - -"]),
        ] {
            assert_eq!(lines(&differ.updated(&yaml(old), &yaml(new), Exposure::Visible)), expected, "{old} to {new}");
        }
    }

    #[test]
    fn a_new_object_is_listed_two_levels_deep() {
        let object = yaml("{kind: A, metadata: {name: a, uid: u, generateName: g}, spec: {a: {b: 1}}, l: [1]}");
        let changes = Differ::new().unwrap().created(&object, Exposure::Visible);
        assert_eq!(lines(&changes), ["l - [1]", "metadata.generateName - \"g\"", "spec.a - {\"b\":1}"]);
    }

    #[test]
    fn secret_values_appear_nowhere() {
        let differ = Differ::new().unwrap();
        let secret = "{kind: Secret, metadata: {name: s, annotations: {copy: VALUE}}, data: {k: VALUE}}";
        let text = r#"'{"data":{"k":"VALUE"},"kind":"Secret"}'"#;
        for (template, exposure) in [
            (secret.to_owned(), Exposure::Visible),
            (format!("{{spec: {secret}}}"), Exposure::Visible),
            (format!("{{spec: {{items: [{{name: a, raw: {secret}}}]}}}}"), Exposure::Visible),
            (format!("{{items: [1, {secret}]}}"), Exposure::Visible),
            (format!("{{metadata: {{annotations: {{last: {text}}}}}}}"), Exposure::Visible),
            (
                r#"{metadata: {annotations: {last: '{"t":{"stringData":{"p":"VALUE"}}}'}}}"#.to_owned(),
                Exposure::Visible,
            ),
            ("{spec: {values: 'compression: {data: VALUE}'}}".to_owned(), Exposure::Visible),
            ("{items: [{key: 'stringData: VALUE'}]}".to_owned(), Exposure::Visible),
            ("{spec: {a: {stringData: {k: VALUE}}, compression: {data: VALUE}}}".to_owned(), Exposure::Visible),
            (
                "{metadata: {annotations: {a: VALUE}}, spec: {l: [{name: VALUE}]}, a: VALUE}".to_owned(),
                Exposure::Encrypted,
            ),
        ] {
            let [old, new] = ["hunter1", "hunter2"].map(|value| yaml(&template.replace("VALUE", value)));
            let empty = Value::Object(new.get("kind").map(|kind| ("kind", kind.clone())).into_iter().collect());
            let updates = [(&old, &new), (&empty, &new), (&old, &empty)].map(|(a, b)| differ.updated(a, b, exposure));
            for changes in updates.iter().chain([&differ.created(&new, exposure)]) {
                let shown = lines(changes).join("\n");
                assert!(shown.contains("<masked ") && !shown.contains("hunter"), "{template}: {shown}");
            }
        }
    }

    #[test]
    fn the_number_of_changes_is_bounded() {
        let object = |value: i64| Value::Object((0..1000).map(|key| (format!("k{key}"), value)).collect());
        let changes = Differ::new().unwrap().updated(&object(1), &object(2), Exposure::Visible);
        assert_eq!((changes.listed.len(), changes.omitted as usize), (MAX_CHANGES, 1000 - MAX_CHANGES));
    }
}
