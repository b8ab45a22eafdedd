//! Values that only the cluster knows: those that SOPS encrypts, and variables without a value.
//!
//! Each one is replaced by a placeholder that is valid as a name, a label and base64. Where a field needs something
//! else, [`validate`] tries other values, so that the rest of the object is still validated.

use crate::field;
use crate::finding::{Cause, Diagnostic, Severity};
use crate::input::origin::follow;
use crate::input::{is_crd, path};
use crate::sandbox::{Mode, Verdict};
use object::Value;
use std::collections::BTreeSet;
use std::hash::{DefaultHasher, Hash, Hasher};

/// The start of a value that SOPS has encrypted.
pub(crate) const CIPHERTEXT: &str = "ENC[AES256_GCM,";
const OPENING: &str = "xq";
const CLOSING: &str = "qx";
const DIGITS: usize = 4;
const LENGTH: usize = OPENING.len() + DIGITS + CLOSING.len();
const NOTE: &str = "not checked, because the value is unknown";
/// Decoding reports few errors at a time, so an object can need many attempts.
const MAX_ATTEMPTS: usize = 64;
/// Two texts of each format that a required field commonly has. The last two formats are JSON, and JSON in base64.
const EXAMPLES: [[&str; 2]; 7] = [
    ["192.0.2.1", "192.0.2.2"],
    ["192.0.2.0/24", "198.51.100.0/24"],
    ["/a", "/b"],
    ["0 0 * * *", "0 1 * * *"],
    ["https://a.example", "https://b.example"],
    ["{}", "{ }"],
    ["e30=", "eyB9"],
];

/// The placeholders of one object.
#[derive(Clone, Debug, Default)]
pub(crate) struct Unknowns {
    /// Each placeholder, and the text that it replaces in messages.
    originals: Vec<(String, String)>,
    /// Whether the object has variables that nothing is known to substitute.
    pub is_unexpected: bool,
    /// Whether SOPS has encrypted the object itself, rather than one that it is made from.
    pub is_encrypted: bool,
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
        if object.at(&["sops", "mac"]).is_some() {
            object.remove_at(&["sops"]);
            self.is_encrypted = true;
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
    for field in if contains_placeholder(object) { fields(object) } else { Vec::new() } {
        let lines = field.text.lines().filter(|line| has_placeholder(line));
        found.extend(lines.map(|line| (field.keys(), line.trim().to_owned())));
    }
    found
}

/// Gives some fields of a previous version other placeholders, because the values of their variables have changed. The fields
/// are named as in [`lines_of`]. The metadata stays, because it identifies the object.
pub(crate) fn mark_outdated(old: &mut Value, names: &[String]) {
    let outdated = Unknowns::default().placeholder("<outdated>");
    for field in fields(old).iter().filter(|field| names.contains(&field.keys()) && !field.name.starts_with("metadata"))
    {
        if let Some(value) = field.path.iter().try_fold(&mut *old, |value, step| child(value, step)) {
            rewrite(value, &mut |text| Some(replace_placeholders(text, &outdated).into()));
        }
    }
}

pub(crate) fn is_encrypted(text: &str) -> bool {
    text.starts_with(CIPHERTEXT)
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

/// Validates an object with `submit`, as an update if it has an `old` version. Findings that depend on an unknown value are
/// replaced by one note.
pub(crate) fn validate(
    object: &Value,
    old: Option<&Value>,
    mode: Mode,
    submit: impl Fn(&Value, Mode) -> Verdict,
) -> Verdict {
    if !contains_placeholder(object) && !old.is_some_and(contains_placeholder) {
        return submit(object, mode);
    }
    let (mut changed, mut fields) = (old.map(|old| changed_fields(old, object)).unwrap_or_default(), fields(object));
    let (mut attempt, mut verdict) = (object.clone(), submit(object, mode));
    for _ in 0..MAX_ATTEMPTS {
        let faults = faults(&verdict, object, &fields);
        let advance = |field: &mut Field| {
            faults.iter().find(|(path, _)| field.is_rejected_at(path)).is_some_and(|(_, error)| field.advance(error))
        };
        if fields.iter_mut().map(advance).filter(|has_advanced| *has_advanced).count() == 0 {
            break;
        }
        attempt = object.clone();
        fields.iter().for_each(|field| field.apply(&mut attempt));
        verdict = submit(&attempt, mode);
    }
    if fields.iter().any(|field| field.guess().is_some()) {
        drop_guessed_errors(&mut verdict, &attempt, &fields, |plain| submit(plain, Mode::DryRun));
    }
    // Two unknown values of one field can have got the same stand-in.
    for field in &fields {
        let mut changes = changed.iter_mut().filter(|change| change.path == field.path).peekable();
        if changes.peek().is_some() && field.is_immutable(&attempt, |probe| submit(probe, Mode::DryRun)) {
            changes.for_each(|change| change.matters = true);
        }
    }
    // Text that few formats allow reveals the other fields whose value matters.
    rewrite(&mut attempt, &mut |text| has_placeholder(text).then(|| format!("${{{text}}}").into()));
    for (path, _) in faults(&submit(&attempt, Mode::DryRun), object, &fields) {
        fields.iter_mut().filter(|field| field.path == path).for_each(|field| field.matters = true);
    }
    verdict.diagnostics.retain(|diagnostic| {
        let path = subject(diagnostic, object, &fields);
        let causes: Vec<&mut Field> = match diagnostic.cause {
            // A value that is the same in both versions cannot make the step between them invalid, but its stand-ins may differ.
            Cause::RejectedUpdate => {
                let below = changed.iter_mut().filter(|field| field.path.starts_with(&path));
                below.chain(fields.iter_mut().filter(|field| path.starts_with(&field.path))).collect()
            }
            _ => fields.iter_mut().filter(|field| field.may_cause(&path, diagnostic)).collect(),
        };
        causes.into_iter().map(|field| field.matters = true).count() == 0
    });
    if verdict.diagnostics.iter().all(|diagnostic| diagnostic.severity != Severity::Error || is_follow_up(diagnostic)) {
        verdict.diagnostics.retain(|diagnostic| !is_follow_up(diagnostic));
    }
    let mut names: Vec<&str> = Vec::new();
    for field in fields.iter().chain(&changed).filter(|field| field.matters) {
        names.extend((!names.contains(&field.name.as_str())).then_some(field.name.as_str()));
    }
    let note = |first: &&str| Diagnostic::new(Severity::Note, first, format!("{}: {NOTE}", names.join(", ")));
    let cause = if changed.iter().any(|field| field.matters) { Cause::UnknownUpdate } else { Cause::Other };
    verdict.diagnostics.extend(names.first().map(|first| note(first).caused_by(cause)));
    verdict
}

/// Removes the faults that an object has only with its guessed texts. A rejected update is judged by its changed fields.
fn drop_guessed_errors(verdict: &mut Verdict, attempt: &Value, fields: &[Field], submit: impl Fn(&Value) -> Verdict) {
    let mut plain = attempt.clone();
    fields.iter().filter(|field| field.guess().is_some()).for_each(|field| field.set(&mut plain, None));
    let proven = submit(&plain).diagnostics;
    verdict.diagnostics.retain(|diagnostic| {
        diagnostic.severity != Severity::Error
            || diagnostic.cause == Cause::RejectedUpdate
            || proven.iter().any(|other| other.message == diagnostic.message)
                && !fields.iter().any(|field| field.guess().is_some() && field.is_quoted_in(diagnostic))
    });
}

/// Returns whether an error only accompanies others.
pub(crate) fn is_follow_up(error: &Diagnostic) -> bool {
    error.message.contains("some validation rules were not checked")
}

/// Returns the paths of the rejected fields, with the messages.
fn faults(verdict: &Verdict, object: &Value, fields: &[Field]) -> Vec<(Vec<String>, String)> {
    let errors = verdict.diagnostics.iter().filter(|diagnostic| diagnostic.severity == Severity::Error);
    errors.map(|error| (subject(error, object, fields), error.message.clone())).collect()
}

/// Returns the path of a diagnostic's field. An error of `oneOf` or `anyOf` has it only in the message. If the server has copied
/// an unknown value to a field that the object lacks, it is the path of the closest field with that value.
fn subject(diagnostic: &Diagnostic, object: &Value, fields: &[Field]) -> Vec<String> {
    let quoted = diagnostic.message.split_once("\" must validate ").and_then(|(before, _)| before.rsplit('"').next());
    let mut path = path::parse(quoted.unwrap_or(&diagnostic.field), is_crd(object));
    // The rejection of an update also quotes the values that are unchanged, so it concerns the closest parent.
    if matches!(diagnostic.cause, Cause::RejectedUpdate | Cause::Recreated) {
        while follow(object, &path).is_none() && path.pop().is_some() {}
    }
    if follow(object, &path).is_some() {
        return path;
    }
    let copied = fields.iter().filter(|field| field.is_quoted_in(diagnostic));
    let closeness = |field: &&Field| field.path.iter().zip(&path).take_while(|(a, b)| a == b).count();
    copied.max_by_key(closeness).map_or_else(|| path.clone(), |field| field.path.clone())
}

/// Returns the fields that have other unknown values in two versions. An edit of the text around them is a known change.
fn changed_fields(old: &Value, new: &Value) -> Vec<Field> {
    let all = fields(old).into_iter().chain(fields(new));
    let differs = |field: &Field| {
        let [before, after] = [old, new].map(|object| follow(object, &field.path));
        match before.and_then(Value::as_str).zip(after.and_then(Value::as_str)) {
            Some((before, after)) => !placeholders(before).eq(placeholders(after)),
            None => before != after,
        }
    };
    all.filter(differs).collect()
}

fn fields(object: &Value) -> Vec<Field> {
    let mut found = Vec::new();
    collect(object, &mut Vec::new(), "", &mut found);
    found
}

/// The substitutes for an unknown value, in the order of the attempts.
#[derive(Clone, Copy, PartialEq, Eq)]
enum StandIn {
    Placeholder,
    Number,
    Boolean,
    Absent,
    /// The first of the values that the server has listed.
    Supported,
    /// The first text of an item of [`EXAMPLES`].
    Example(usize),
    /// Nothing fits. The field is left out again, because a decoding error would hide all other faults.
    Exhausted,
}

/// A field whose value or key is unknown.
struct Field {
    path: Vec<String>,
    name: String,
    /// The value with the placeholder, or else the key.
    text: String,
    stand_in: StandIn,
    /// The values that the server has listed for it.
    supported: Vec<String>,
    /// Whether validation depends on the value.
    matters: bool,
}

impl Field {
    /// Returns the path without its indexes.
    fn keys(&self) -> String {
        Vec::from_iter(self.path.iter().map(String::as_str).filter(|step| step.parse::<usize>().is_err())).join(".")
    }

    /// Returns whether the rejection of a path may be about it. That of an item often names only its list.
    fn is_rejected_at(&self, path: &[String]) -> bool {
        self.shared_steps(path) == self.path.len()
            || self.path.split_last().is_some_and(|(last, list)| list == path && last.parse::<usize>().is_ok())
    }

    /// Returns the number of first steps that a path has in common with its own. The server moves a Secret's `stringData`
    /// to `data`.
    fn shared_steps(&self, path: &[String]) -> usize {
        path.iter().zip(&self.path).take_while(|(a, b)| a == b || *a == "data" && *b == "stringData").count()
    }

    /// Selects the next stand-in after an error, and returns whether there was one.
    fn advance(&mut self, error: &str) -> bool {
        self.matters = true;
        if let Some((_, listed)) = error.split_once("supported values: ") {
            self.supported = listed.split('"').skip(1).step_by(2).map(str::to_owned).collect();
        }
        self.stand_in = match self.stand_in {
            _ if self.name == "metadata.name" => return false,
            StandIn::Placeholder => StandIn::Number,
            StandIn::Number => StandIn::Boolean,
            StandIn::Boolean => StandIn::Absent,
            StandIn::Absent if !self.supported.is_empty() => StandIn::Supported,
            StandIn::Absent => StandIn::Example(0),
            StandIn::Example(index) if index + 1 < EXAMPLES.len() => StandIn::Example(index + 1),
            StandIn::Supported | StandIn::Example(_) => StandIn::Exhausted,
            StandIn::Exhausted => return false,
        };
        true
    }

    /// Returns its stand-in if that is a text with a meaning, which the rules of other fields can depend on.
    fn guess(&self) -> Option<&str> {
        match self.stand_in {
            StandIn::Supported => self.supported.first().map(String::as_str),
            StandIn::Example(index) => Some(EXAMPLES[index][0]),
            _ => None,
        }
    }

    fn is_quoted_in(&self, diagnostic: &Diagnostic) -> bool {
        diagnostic.message.contains(&format!("\"{}\"", self.guess().unwrap_or(&self.text)))
    }

    /// Returns other values than its stand-in that the server may accept.
    fn others(&self) -> Vec<Value> {
        match self.stand_in {
            StandIn::Number => vec![Value::Int(2), "500m".into()],
            StandIn::Boolean => vec![Value::Bool(false)],
            StandIn::Example(index) => vec![EXAMPLES[index][1].into()],
            StandIn::Absent | StandIn::Supported => self.supported.iter().map(|text| text.as_str().into()).collect(),
            StandIn::Placeholder | StandIn::Exhausted => Vec::new(),
        }
    }

    /// Returns whether the server rejects an update of an object that gives it one of those other values.
    fn is_immutable(&self, object: &Value, submit: impl Fn(&Value) -> Verdict) -> bool {
        self.others().into_iter().any(|other| {
            let mut probe = object.clone();
            self.set(&mut probe, Some(other));
            submit(&probe).diagnostics.iter().any(|it| matches!(it.cause, Cause::RejectedUpdate | Cause::Recreated))
        })
    }

    fn apply(&self, object: &mut Value) {
        let value = match self.stand_in {
            StandIn::Placeholder => return,
            StandIn::Number => Some(Value::Int(1)),
            StandIn::Boolean => Some(Value::Bool(true)),
            StandIn::Absent | StandIn::Exhausted => None,
            StandIn::Supported | StandIn::Example(_) => self.guess().map(Value::from),
        };
        self.set(object, value);
    }

    /// Gives it a value in an object, or removes it.
    fn set(&self, object: &mut Value, value: Option<Value>) {
        let Some((last, parents)) = self.path.split_last() else { return };
        let Some(parent) = parents.iter().try_fold(object, |value, step| child(value, step)) else { return };
        match (value, parent.as_object_mut()) {
            (Some(value), Some(fields)) => drop(fields.insert(last.as_str(), value)),
            (None, Some(fields)) => drop(fields.remove(last)),
            (Some(value), None) => child(parent, last).into_iter().for_each(|item| *item = value.clone()),
            // Removing a list item would change the paths of the others.
            (None, None) => {}
        }
    }

    /// Returns whether a diagnostic is about this field, or is an error of a nearby field that mentions it.
    fn may_cause(&self, path: &[String], diagnostic: &Diagnostic) -> bool {
        let shared = self.shared_steps(path);
        if shared == self.path.len() {
            return true;
        }
        let is_parent = shared == path.len();
        let is_neighbour = self.stand_in != StandIn::Placeholder && shared + 2 >= self.path.len();
        let key = self.path.iter().rfind(|step| step.parse::<usize>().is_err()).map_or("", String::as_str);
        let detail = diagnostic.message.strip_prefix(&diagnostic.field).unwrap_or(&diagnostic.message);
        let mentions_key = detail.split(|c: char| !c.is_alphanumeric()).any(|word| word.eq_ignore_ascii_case(key))
            || path.len() < self.path.len() && path.last().is_some_and(|last| last == key);
        let is_alternative = is_parent && detail.contains("\" must validate ");
        let is_related = is_alternative || (is_parent || is_neighbour) && mentions_key;
        diagnostic.severity == Severity::Error && shared > 0 && is_related
    }
}

/// Returns a field or an item of a list.
pub(crate) fn child<'v>(value: &'v mut Value, step: &str) -> Option<&'v mut Value> {
    match value {
        Value::Array(items) => items.get_mut(step.parse::<usize>().ok()?),
        other => other.get_mut(step),
    }
}

/// Collects the unknown fields below `value`, which messages call `name`.
fn collect(value: &Value, path: &mut Vec<String>, name: &str, out: &mut Vec<Field>) {
    let mut texts = value.as_str().into_iter().chain(path.last().map(String::as_str));
    if let Some(text) = texts.find(|text| has_placeholder(text)) {
        return out.push(Field {
            text: text.to_owned(),
            path: path.clone(),
            name: name.to_owned(),
            stand_in: StandIn::Placeholder,
            supported: Vec::new(),
            matters: false,
        });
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

fn placeholders(text: &str) -> impl Iterator<Item = &str> {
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
