//! The fields in which two versions of an object differ.

use super::public::is_public;
use crate::field;
use crate::input::Manifest;
use crate::input::origin::scalar_text;
use crate::secrets::{MASK, Secrets, is_secret};
use object::{Value, json};
use std::collections::HashSet;

/// A field that is added, changed or removed. The values are JSON, or `(masked)`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FieldChange {
    /// The path. The items of a list are identified by their names, if they have any.
    pub field: String,
    /// The previous value.
    pub old: Option<String>,
    /// The current value.
    pub new: Option<String>,
}

/// A scalar or an empty collection that differs.
pub(crate) struct Difference<'a> {
    pub field: String,
    pub old: Option<&'a Value>,
    pub new: Option<&'a Value>,
    is_in_secret: bool,
    /// Whether it is the value of a Secret's key. YAML reads an unquoted `{value}` as a map, whose keys are secret too.
    is_secret_value: bool,
}

/// Returns the differences between two values, which are at `path`.
pub(crate) fn differences<'a>(path: &str, old: &'a Value, new: &'a Value) -> Vec<Difference<'a>> {
    let mut found = Vec::new();
    let mut pending = vec![Difference {
        field: path.to_owned(),
        old: Some(old),
        new: Some(new),
        is_in_secret: false,
        is_secret_value: false,
    }];
    while let Some(parent) = pending.pop() {
        if parent.old == parent.new {
            continue;
        }
        let sides = [parent.old, parent.new];
        let is_in_secret = parent.is_in_secret || sides.iter().flatten().any(|side| is_secret(side));
        let children = if parent.is_secret_value { Vec::new() } else { children(&parent.field, sides) };
        let is_secret_value = is_in_secret && matches!(parent.field.rsplit('.').next(), Some("data" | "stringData"));
        if children.is_empty() {
            found.push(Difference { is_in_secret, ..parent });
        }
        pending.extend(children.into_iter().rev().map(|(field, [old, new])| Difference {
            field,
            old,
            new,
            is_in_secret,
            is_secret_value,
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
    // A name with an assignment has a value, which a path would reveal.
    let name_of = |item: &'a Value| item.str_at(&["name"]).filter(|name| !name.contains('='));
    let names = lists.map(|list| list.iter().filter_map(name_of).collect::<Vec<_>>());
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

/// Returns the fields in which the `values` of two manifests differ. It masks each value that is not known to be public.
pub(super) fn compare([old, new]: [&Manifest; 2], values: [&Value; 2], secrets: &Secrets) -> Vec<FieldChange> {
    let reveals = |value: &Value| {
        let forms = scalar_text(value).map(|text| [old.unknowns.restore(&text), new.unknowns.restore(&text), text]);
        forms.iter().flatten().any(|text| secrets.are_revealed_by(text))
    };
    let change = |difference: Difference| {
        let sides = [difference.old, difference.new];
        let is_shown = !difference.is_in_secret
            && sides.into_iter().flatten().all(|value| is_public(&difference.field, value) && !reveals(value));
        let show = |value| if is_shown { json::to_string(value) } else { MASK.to_owned() };
        let [before, after] = sides.map(|side| side.map(show));
        let field = if difference.is_in_secret { secrets.mask_keys(&difference.field) } else { difference.field };
        FieldChange {
            field: old.unknowns.restore(&new.unknowns.restore(&field)),
            old: before.map(|text| old.unknowns.restore(&text)),
            new: after.map(|text| new.unknowns.restore(&text)),
        }
    };
    differences("", values[0], values[1]).into_iter().map(change).collect()
}
