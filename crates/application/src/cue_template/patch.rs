//! Trait patches: unification, modified by the `+patchKey` and `+patchStrategy` markers in doc comments.

use std::collections::HashMap;

use cue::Kinds;
use object::{Map, Value, json};
use patch::json_patch::JsonPatch;

use super::{Error, Role, Template, evaluate, export};

/// The deepest field that a patch can have.
const MAX_DEPTH: usize = 100;

/// An object that is being patched. Its leaves stay CUE values, so that a patch can override a default.
pub enum Node<'a> {
    /// A concrete value.
    Json(Value),
    /// A value that no patch has descended into.
    Cue(cue::Value<'a>),
    /// A patched struct.
    Struct(Vec<(&'a str, Node<'a>)>),
    /// A patched list, and the `...T` constraints that apply to items which later patches add.
    List(Vec<Node<'a>>, Vec<cue::Value<'a>>),
}

impl Default for Node<'_> {
    fn default() -> Self {
        Node::Json(Value::Null)
    }
}

/// The settings that a field inherits from its parents.
#[derive(Clone, Copy, Default)]
struct Scope<'a> {
    key: Option<&'a str>,
    depth: usize,
}

impl<'a> Node<'a> {
    /// Returns the object as JSON. Fails if a value is not concrete.
    pub fn export(&self) -> Result<Value, Error> {
        match self {
            Node::Json(value) => Ok(value.clone()),
            Node::Cue(value) => export(*value),
            Node::Struct(fields) => {
                let fields = fields.iter().map(|(name, field)| Ok((*name, field.export()?)));
                fields.collect::<Result<Map, Error>>().map(Value::Object)
            }
            Node::List(items, _) => items.iter().map(Node::export).collect::<Result<_, _>>().map(Value::Array),
        }
    }

    /// [`Node::export`] without a copy.
    pub fn into_json(self) -> Result<Value, Error> {
        if let Node::Json(value) = self { Ok(value) } else { self.export() }
    }

    /// Applies the `patch` field of a trait, which may select one of the two JSON strategies.
    pub fn apply(self, patch: cue::Value<'a>) -> Result<Self, Error> {
        match marker(patch, "patchStrategy") {
            Some("jsonMergePatch") => Ok(Node::Json(patch::merge::apply(self.into_json()?, export(patch)?))),
            Some("jsonPatch") => {
                let operations = export(patch.get("operations").ok_or(Error::Required("patch.operations"))?)?;
                let patched = JsonPatch::read(operations).map_err(Error::InvalidJsonPatch)?.apply(self.into_json()?);
                Ok(Node::Json(patched?))
            }
            _ => self.merge(patch),
        }
    }

    /// Unifies the object with a patch. Fails on a conflict.
    pub fn merge(self, patch: cue::Value<'a>) -> Result<Self, Error> {
        self.merge_in(patch, Scope::default())
    }

    fn merge_in(self, patch: cue::Value<'a>, scope: Scope<'a>) -> Result<Self, Error> {
        if let Some(error) = patch.error() {
            return Err(error.into());
        }
        if scope.depth > MAX_DEPTH {
            return Err(Error::DeepPatch { path: patch.path() });
        }
        let scope = Scope { depth: scope.depth + 1, ..scope };
        let cue = patch.context();
        match (self.expand(cue), shape(patch)) {
            (Node::Struct(fields), Shape::Struct) => merge_struct(fields, patch, scope),
            (Node::List(items, rest), Shape::List) => merge_list(items, rest, patch, scope),
            (base, _) => {
                let unified = base.into_cue(cue).unify(patch);
                match unified.validate() {
                    Ok(()) => Ok(Node::Cue(unified)),
                    Err(error) => Err(cue::Error { path: patch.path(), ..error }.into()),
                }
            }
        }
    }

    /// Splits a struct or a list into its members. A disjunction stays whole, because the patch may select a branch.
    fn expand(self, cue: cue::Context<'a>) -> Self {
        match self {
            Node::Json(value) => Node::Cue(cue.json(&value)).expand(cue),
            Node::Cue(value) if value.is_concrete() && value.error().is_none() => match shape(value) {
                Shape::Struct => {
                    Node::Struct(value.fields().into_iter().map(|(name, field)| (name, Node::Cue(field))).collect())
                }
                Shape::List => {
                    let items = value.items().unwrap_or_default().into_iter().map(Node::Cue);
                    Node::List(items.collect(), element(value).into_iter().collect())
                }
                Shape::Leaf => self,
            },
            other => other,
        }
    }

    fn into_cue(self, cue: cue::Context<'a>) -> cue::Value<'a> {
        match self {
            Node::Json(value) => cue.json(&value),
            Node::Cue(value) => value,
            Node::Struct(fields) => {
                cue.new_struct(fields.into_iter().map(|(name, field)| (name, field.into_cue(cue))).collect::<Vec<_>>())
            }
            Node::List(items, _) => {
                cue.new_list(items.into_iter().map(|item| item.into_cue(cue)).collect::<Vec<_>>(), true)
            }
        }
    }

    /// Returns the value of a patch key in a list item, as JSON text.
    fn key(&self, path: &[&str]) -> Option<String> {
        match (self, path) {
            (Node::Json(value), _) => value.at(path).map(json::to_string),
            (Node::Cue(value), _) => value.at(path)?.to_json().ok(),
            (Node::Struct(fields), [first, rest @ ..]) => fields.iter().find(|(name, _)| name == first)?.1.key(rest),
            _ => None,
        }
    }
}

/// Applies a patch that [`to_source`] printed to a JSON object.
pub fn apply_source(object: Value, source: &str) -> Result<Value, Error> {
    evaluate(|cue| Node::Json(object).merge(from_source(cue, source)?)?.export())
}

/// Reads a patch that [`to_source`] printed.
pub fn from_source<'a>(cue: cue::Context<'a>, source: &str) -> Result<cue::Value<'a>, Error> {
    let root = Template::compile("patch", source, Role::Plain)?.load(cue);
    root.get("patch").ok_or(Error::EmptyPatch)
}

/// Prints a patch with its markers, so that it can be applied in another evaluation.
pub fn to_source(patch: cue::Value<'_>) -> Result<String, Error> {
    Ok(format!("patch: {}", print(patch, 0)?))
}

fn print(value: cue::Value<'_>, depth: usize) -> Result<String, Error> {
    if depth > MAX_DEPTH || value.error().is_some() || shape(value) == Shape::Leaf {
        return Ok(value.to_json()?);
    }
    let mut lines = Vec::new();
    if let Some(items) = value.items() {
        for item in items {
            lines.push(print(item, depth + 1)?);
        }
        if value.element().is_some() {
            let rest = element(value).and_then(|element| print(element, depth + 1).ok());
            lines.push(format!("...{}", rest.unwrap_or_default()));
        }
        return Ok(format!("[{}]", lines.join(", ")));
    }
    for (name, field) in value.fields() {
        lines.extend(field.docs().iter().map(|line| format!("// {line}")));
        lines.push(format!("{}: {}", json::to_string(&Value::from(name)), print(field, depth + 1)?));
    }
    Ok(format!("{{\n{}\n}}", lines.join("\n")))
}

#[derive(PartialEq)]
enum Shape {
    Struct,
    List,
    Leaf,
}

fn shape(value: cue::Value<'_>) -> Shape {
    let value = value.default().unwrap_or(value);
    match value.kinds() {
        kinds if kinds == Kinds::STRUCT && value.is_concrete() => Shape::Struct,
        kinds if kinds == Kinds::LIST && value.is_concrete() => Shape::List,
        _ => Shape::Leaf,
    }
}

/// Returns `T` of `[...T]`, unless it allows everything.
fn element(list: cue::Value<'_>) -> Option<cue::Value<'_>> {
    list.element().filter(|element| element.kinds() != Kinds::ANY)
}

fn marker<'a>(field: cue::Value<'a>, name: &str) -> Option<&'a str> {
    field.docs().into_iter().rev().find_map(|line| {
        let (key, value) = line.strip_prefix('+')?.split_once('=')?;
        Some(value.trim()).filter(|value| key.trim() == name && !value.contains(' '))
    })
}

fn merge_struct<'a>(
    mut fields: Vec<(&'a str, Node<'a>)>,
    patch: cue::Value<'a>,
    scope: Scope<'a>,
) -> Result<Node<'a>, Error> {
    let positions: HashMap<&str, usize> = fields.iter().enumerate().map(|(index, (name, _))| (*name, index)).collect();
    for (name, field) in patch.fields() {
        let Some(&index) = positions.get(name) else {
            fields.push((name, Node::Cue(field)));
            continue;
        };
        let base = &mut fields[index].1;
        *base = match (marker(field, "patchStrategy"), shape(field)) {
            (Some("replace"), Shape::List) | (Some("retainKeys"), Shape::Struct | Shape::Leaf) => Node::Cue(field),
            _ => {
                std::mem::take(base).merge_in(field, Scope { key: marker(field, "patchKey").or(scope.key), ..scope })?
            }
        };
    }
    Ok(Node::Struct(fields))
}

fn merge_list<'a>(
    mut items: Vec<Node<'a>>,
    mut rest: Vec<cue::Value<'a>>,
    patch: cue::Value<'a>,
    scope: Scope<'a>,
) -> Result<Node<'a>, Error> {
    let patches = patch.items().unwrap_or_default();
    let added =
        |item, rest: &[cue::Value<'a>]| rest.iter().try_fold(Node::Cue(item), |item, all| item.merge_in(*all, scope));
    let paths: Vec<Vec<&str>> =
        scope.key.iter().flat_map(|key| key.split(',')).map(|key| key.split('.').collect()).collect();
    // With `+patchKey=a,b`, an item is identified by the first of these fields that it has.
    let key = |item: &Node<'a>| paths.iter().find_map(|path| Some((path, item.key(path)?)));
    let keys: Vec<_> = patches.iter().map(|item| key(&Node::Cue(*item))).collect();
    if keys.iter().any(Option::is_some) || (scope.key.is_some() && patches.is_empty() && element(patch).is_none()) {
        let replaces = marker(patch, "patchStrategy") == Some("retainKeys");
        // Of several patch items with one key, the last takes effect.
        let mut unused: HashMap<_, usize> = keys.iter().cloned().zip(0..).filter(|(key, _)| key.is_some()).collect();
        for item in &mut items {
            if let Some(index) = unused.remove(&key(item)) {
                let patch = patches[index];
                *item = if replaces { Node::Cue(patch) } else { std::mem::take(item).merge_in(patch, scope)? };
            }
        }
        for (index, key) in keys.iter().enumerate() {
            if unused.get(key) == Some(&index) {
                items.push(added(patches[index], &rest)?);
            }
        }
        return Ok(Node::List(items, rest));
    }
    if patches.len() < items.len() && patch.element().is_none() {
        return Err(Error::ListLengths { path: patch.path(), object: items.len(), patch: patches.len() });
    }
    for (index, item) in items.iter_mut().enumerate() {
        if let Some(patch) = patches.get(index).copied().or_else(|| element(patch)) {
            *item = std::mem::take(item).merge_in(patch, scope)?;
        }
    }
    for item in patches.into_iter().skip(items.len()) {
        items.push(added(item, &rest)?);
    }
    rest.extend(element(patch));
    Ok(Node::List(items, rest))
}
