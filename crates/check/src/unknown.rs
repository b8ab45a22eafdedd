//! Values that only the cluster knows: those that SOPS encrypts, and variables without a value.
//!
//! Each one is replaced by a placeholder that is valid as a name, a label and base64.

use crate::field;
use crate::finding::{Diagnostic, Severity};
use crate::sops::{Encryption, is_encrypted};
use object::Value;
use std::collections::BTreeSet;
use std::hash::{DefaultHasher, Hash, Hasher};

const OPENING: &str = "xq";
const CLOSING: &str = "qx";
const DIGITS: usize = 4;
const LENGTH: usize = OPENING.len() + DIGITS + CLOSING.len();
pub(crate) const NOTE: &str = "not checked, because the value is unknown";

/// The placeholders of one object.
#[derive(Clone, Debug, Default)]
pub(crate) struct Unknowns {
    /// Each placeholder, and the text that it replaces in messages.
    originals: Vec<(String, String)>,
    /// Whether the object has variables that nothing is known to substitute.
    pub is_unexpected: bool,
    /// Set if SOPS has encrypted the object itself, rather than one that it is made from.
    pub encryption: Option<Box<Encryption>>,
    /// The variables that nothing sets, in the order of their use.
    pub unset: Vec<String>,
}

impl Unknowns {
    /// Returns the placeholder of `text`. Equal texts have equal placeholders, so that selectors still match labels.
    pub fn placeholder(&mut self, text: &str) -> String {
        let mut hasher = DefaultHasher::new();
        text.hash(&mut hasher);
        let placeholder = format!("{OPENING}{:0DIGITS$x}{CLOSING}", hasher.finish() % (1 << (4 * DIGITS)));
        let shown = if is_encrypted(text) { "ENC[...]" } else { text };
        self.originals.push((placeholder.clone(), shown.to_owned()));
        placeholder
    }

    /// Makes reports show another text in place of a known one.
    pub fn conceal(&mut self, text: &str, shown: &str) {
        if text != shown {
            self.originals.insert(0, (text.to_owned(), shown.to_owned()));
        }
    }

    /// Adds the placeholders of an object that this one is made from.
    pub fn inherit(&mut self, other: &Unknowns) {
        self.originals.extend_from_slice(&other.originals);
    }

    /// Removes the metadata of SOPS from an object, and replaces its encrypted values.
    pub fn hide_encrypted(&mut self, object: &mut Value) {
        if let Some(encryption) = Encryption::take(object) {
            self.encryption = Some(encryption.into());
            rewrite(object, &mut |text| is_encrypted(text).then(|| self.placeholder(text).into()));
        }
    }

    /// Replaces placeholders with the original text.
    pub fn restore(&self, text: &str) -> String {
        self.originals.iter().fold(text.to_owned(), |text, (placeholder, shown)| text.replace(placeholder, shown))
    }

    /// Turns the note about unknown values into a warning if a variable may never get one.
    pub fn explain(&self, diagnostic: &mut Diagnostic) {
        if self.is_unexpected && diagnostic.message.contains(NOTE) {
            diagnostic.severity = Severity::Warning;
            diagnostic.message += "; no postBuild of a Flux Kustomization applies, so set it with --variable";
        } else if !self.unset.is_empty() && diagnostic.message.contains(NOTE) {
            let names = self.unset.join(", ");
            diagnostic.severity = Severity::Warning;
            diagnostic.message += &format!("; postBuild does not set {names}");
        }
    }
}

/// Returns the lines of an object that have unknown values, with their fields. The paths have no indexes, because those shift.
pub(crate) fn lines_of(object: &Value) -> BTreeSet<(String, String)> {
    let mut found = BTreeSet::new();
    for field in if contains_placeholder(object) { locations(object) } else { Vec::new() } {
        let lines = field.text.lines().filter(|line| has_placeholder(line));
        found.extend(lines.map(|line| (field.keys(), line.trim().to_owned())));
    }
    found
}

/// Gives some fields of a previous version other placeholders, because the values of their variables have changed. The fields
/// are named as in [`lines_of`]. The metadata stays, because it identifies the object.
pub(crate) fn mark_outdated(old: &mut Value, names: &[String]) {
    let outdated = Unknowns::default().placeholder("<outdated>");
    for field in
        locations(old).iter().filter(|field| names.contains(&field.keys()) && !field.name.starts_with("metadata"))
    {
        if let Some(value) = field.path.iter().try_fold(&mut *old, |value, step| child(value, step)) {
            rewrite(value, &mut |text| Some(replace_placeholders(text, &outdated).into()));
        }
    }
}

/// Replaces each string for which `replace` returns a value.
pub(crate) fn rewrite(value: &mut Value, replace: &mut dyn FnMut(&str) -> Option<Value>) {
    match value {
        Value::Object(fields) => fields.values_mut().for_each(|field| rewrite(field, replace)),
        Value::Array(items) => items.iter_mut().for_each(|item| rewrite(item, replace)),
        Value::String(text) => {
            if let Some(replacement) = replace(text) {
                *value = replacement;
            }
        }
        _ => {}
    }
}

/// A field whose value or key is unknown.
pub(crate) struct Location {
    pub path: Vec<String>,
    pub name: String,
    /// The value with the placeholder, or else the key.
    pub text: String,
}

impl Location {
    /// Returns the path without its indexes.
    fn keys(&self) -> String {
        Vec::from_iter(self.path.iter().map(String::as_str).filter(|step| step.parse::<usize>().is_err())).join(".")
    }
}

pub(crate) fn locations(object: &Value) -> Vec<Location> {
    let mut found = Vec::new();
    collect(object, &mut Vec::new(), "", &mut found);
    found
}

/// Returns a field or an item of a list.
pub(crate) fn child<'v>(value: &'v mut Value, step: &str) -> Option<&'v mut Value> {
    match value {
        Value::Array(items) => items.get_mut(step.parse::<usize>().ok()?),
        other => other.get_mut(step),
    }
}

/// Collects the unknown fields below `value`, which messages call `name`.
fn collect(value: &Value, path: &mut Vec<String>, name: &str, out: &mut Vec<Location>) {
    let mut texts = value.as_str().into_iter().chain(path.last().map(String::as_str));
    if let Some(text) = texts.find(|text| has_placeholder(text)) {
        return out.push(Location { text: text.to_owned(), path: path.clone(), name: name.to_owned() });
    }
    let fields = value.as_object().into_iter().flat_map(|fields| fields.iter());
    let items = value.as_array().into_iter().flatten().enumerate();
    for (step, child) in fields.map(|(key, v)| (key.to_owned(), v)).chain(items.map(|(i, v)| (i.to_string(), v))) {
        let name = if value.as_object().is_some() { field::child(name, &step) } else { format!("{name}[{step}]") };
        path.push(step);
        collect(child, path, &name, out);
        path.pop();
    }
}

/// Returns whether a key or a string at any depth has an unknown part.
pub(crate) fn contains_placeholder(value: &Value) -> bool {
    match value {
        Value::Object(fields) => fields.iter().any(|(key, field)| has_placeholder(key) || contains_placeholder(field)),
        Value::Array(items) => items.iter().any(contains_placeholder),
        Value::String(text) => has_placeholder(text),
        _ => false,
    }
}

/// Returns a text with another one in place of each placeholder.
pub(crate) fn replace_placeholders(text: &str, replacement: &str) -> String {
    placeholders(text).fold(text.to_owned(), |text, placeholder| text.replace(placeholder, replacement))
}

/// Returns the text before the first placeholder or unevaluated template action, if there is one.
pub(crate) fn known_prefix(text: &str) -> Option<&str> {
    let start = placeholders(text).next().into_iter().chain(["{{"]).filter_map(|marker| text.find(marker)).min()?;
    text.get(..start)
}

/// Returns whether a text equals `wanted`, or may do so once its unknown parts have their values.
pub(crate) fn may_equal(text: &str, wanted: &str) -> bool {
    known_prefix(text).map_or(text == wanted, |prefix| wanted.starts_with(prefix))
}

/// Returns whether a field, or a map that would contain it, has an unknown value.
pub(crate) fn is_unknown_at(object: &Value, path: &[&str]) -> bool {
    (1..=path.len()).filter_map(|length| object.str_at(&path[..length])).any(|text| known_prefix(text).is_some())
}

/// Returns whether a field has the value `wanted`, or may have it once the unknown values are set.
pub(crate) fn may_be(object: &Value, path: &[&str], wanted: &str) -> bool {
    object.str_at(path).map_or_else(|| is_unknown_at(object, path), |text| may_equal(text, wanted))
}

pub(crate) fn placeholders(text: &str) -> impl Iterator<Item = &str> {
    text.match_indices(OPENING).filter_map(|(at, _)| text.get(at..at + LENGTH)).filter(|part| is_placeholder(part))
}

pub(crate) fn is_placeholder(text: &str) -> bool {
    let digits = text.strip_prefix(OPENING).and_then(|rest| rest.strip_suffix(CLOSING));
    text.len() == LENGTH
        && digits.is_some_and(|digits| digits.bytes().all(|digit| matches!(digit, b'0'..=b'9' | b'a'..=b'f')))
}

pub(crate) fn has_placeholder(text: &str) -> bool {
    // Most texts have none, and `contains` is faster than a search for positions.
    text.len() >= LENGTH && text.contains(OPENING) && placeholders(text).next().is_some()
}
