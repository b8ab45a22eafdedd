//! The fields in which two versions of an object differ.

use crate::field;
use crate::input::{Manifest, type_of};
use crate::repository::data;
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use object::{Value, json, yaml};
use std::collections::HashSet;

const MASK: &str = "(masked)";
/// A shorter value of a Secret, such as a port or `true`, would mask unrelated fields.
const MIN_SECRET_LENGTH: usize = 6;

/// A field that is added, changed or removed. The values are JSON, or `(masked)`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FieldChange {
    /// The path. The items of a list are identified by their names, if they have any.
    pub field: String,
    /// The previous value. Of a text with several lines, only the changed part is shown.
    pub old: Option<String>,
    /// The current value.
    pub new: Option<String>,
}

/// A scalar or an empty collection that differs.
pub(crate) struct Difference<'a> {
    pub field: String,
    old: Option<&'a Value>,
    new: Option<&'a Value>,
    is_in_secret: bool,
}

/// Returns the differences between two values, which are at `path`.
pub(crate) fn differences<'a>(path: &str, old: &'a Value, new: &'a Value) -> Vec<Difference<'a>> {
    let mut found = Vec::new();
    let mut pending = vec![Difference { field: path.to_owned(), old: Some(old), new: Some(new), is_in_secret: false }];
    while let Some(parent) = pending.pop() {
        if parent.old == parent.new {
            continue;
        }
        let sides = [parent.old, parent.new];
        let is_in_secret = parent.is_in_secret || sides.iter().flatten().any(|side| type_of(side).2 == "Secret");
        let children = children(&parent.field, sides);
        if children.is_empty() {
            found.push(Difference { is_in_secret, ..parent });
        }
        pending.extend(children.into_iter().rev().map(|(field, [old, new])| Difference {
            field,
            old,
            new,
            is_in_secret,
        }));
    }
    found
}

type Sides<'a> = [Option<&'a Value>; 2];

/// Pairs the fields or the items of two values. A value of another type counts as absent, and is paired with nothing.
fn children<'a>(path: &str, sides: Sides<'a>) -> Vec<(String, Sides<'a>)> {
    let maps = sides.map(|side| side.and_then(Value::as_object));
    if maps.iter().any(Option::is_some) {
        let mut keys: Vec<&str> = maps.iter().flatten().flat_map(|map| map.keys()).collect();
        keys.sort_unstable();
        keys.dedup();
        return keys.into_iter().map(|key| (field::child(path, key), maps.map(|map| map?.get(key)))).collect();
    }
    let lists = sides.map(|side| side.and_then(Value::as_array).unwrap_or_default());
    let names = lists.map(|list| list.iter().filter_map(|item| item.str_at(&["name"])).collect::<Vec<_>>());
    let is_keyed = (0..2).all(|side| names[side].iter().collect::<HashSet<_>>().len() == lists[side].len());
    let common = |side: usize| names[side].iter().filter(|name| names[1 - side].contains(name)).collect::<Vec<_>>();
    if is_keyed && common(0) == common(1) {
        let added = names[1].iter().filter(|name| !names[0].contains(name));
        let item = |list: &'a [Value], name: &str| list.iter().find(|item| item.str_at(&["name"]) == Some(name));
        let pair = |name: &&str| (format!("{path}[name={name}]"), lists.map(|list| item(list, name)));
        return names[0].iter().chain(added).map(pair).collect();
    }
    let length = lists[0].len().max(lists[1].len());
    (0..length).map(|index| (format!("{path}[{index}]"), lists.map(|list| list.get(index)))).collect()
}

/// The plain values of a repository's Secrets. Variables and Helm values can copy them to other objects.
pub(crate) struct Secrets(HashSet<String>);

impl Secrets {
    pub fn of<'a>(manifests: impl Iterator<Item = &'a Manifest>) -> Self {
        let mut values = HashSet::new();
        for secret in manifests.filter(|manifest| manifest.kind() == "Secret") {
            for text in data(&secret.value).filter_map(|(_, text)| text) {
                let nested = yaml::parse(text.as_bytes()).unwrap_or_default();
                let leaves = field::leaves("", &nested);
                values.extend(leaves.into_iter().filter_map(|(_, leaf)| crate::input::origin::scalar_text(leaf)));
                values.insert(text.replace('\n', ""));
                values.extend(text.lines().map(|line| line.trim().to_owned()));
            }
        }
        values.retain(|value| value.len() >= MIN_SECRET_LENGTH);
        let encoded = Vec::from_iter(values.iter().map(|value| STANDARD.encode(value)));
        let escaped = Vec::from_iter(values.iter().map(|value| value.replace('\\', "\\\\").replace('"', "\\\"")));
        values.extend(encoded.into_iter().chain(escaped));
        Secrets(values)
    }

    /// Masks the values in a message.
    pub fn redact(&self, message: &mut String) {
        let mut found = Vec::from_iter(self.0.iter().filter(|secret| message.contains(secret.as_str())));
        found.sort_by_key(|secret| std::cmp::Reverse((secret.len(), *secret)));
        for secret in found {
            *message = message.replace(secret.as_str(), MASK);
        }
    }

    /// Returns the changed fields of an object, without the content of any Secret.
    pub fn compare(&self, old: &Manifest, new: &Manifest) -> Vec<FieldChange> {
        let change = |difference: Difference| {
            let sides = [difference.old, difference.new];
            let reveals = |value: &Value| {
                let text = crate::input::origin::scalar_text(value).unwrap_or_default();
                text.contains("kind: Secret")
                    || self.0.iter().any(|secret| {
                        text.contains(secret) || text.len() >= MIN_SECRET_LENGTH && secret.contains(&*text)
                    })
            };
            let [before, after] = match sides.map(|side| side.and_then(Value::as_str)) {
                _ if difference.is_in_secret || sides.into_iter().flatten().any(reveals) => {
                    sides.map(|side| side.map(|_| MASK.to_owned()))
                }
                [Some(before), Some(after)] => changed_lines(before, after).map(|it| Some(json::to_string(&it.into()))),
                _ => sides.map(|side| side.map(json::to_string)),
            };
            FieldChange {
                field: new.unknowns.restore(&difference.field),
                old: before.map(|text| old.unknowns.restore(&text)),
                new: after.map(|text| new.unknowns.restore(&text)),
            }
        };
        differences("", &old.value, &new.value).into_iter().map(change).collect()
    }
}

/// Returns two texts without the lines that they have in common at the start and at the end.
fn changed_lines(old: &str, new: &str) -> [String; 2] {
    let [old, new] = [old, new].map(|text| text.split_inclusive('\n').collect::<Vec<_>>());
    let start = old.iter().zip(&new).take_while(|(a, b)| a == b).count();
    let end = old[start..].iter().rev().zip(new[start..].iter().rev()).take_while(|(a, b)| a == b).count();
    [old, new].map(|lines| lines[start..lines.len() - end].concat())
}
