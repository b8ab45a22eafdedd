//! Validates an object that has unknown values.
//!
//! Where a field does not accept its placeholder, other values are tried, so that the rest of the object is still validated.

use crate::finding::{Cause, Diagnostic, Severity};
use crate::input::origin::follow;
use crate::input::{is_crd, path};
use crate::sandbox::{Mode, Verdict};
use crate::unknown::{Location, NOTE, child, contains_placeholder, has_placeholder, locations, placeholders, rewrite};
use object::Value;
use std::collections::HashSet;

/// Decoding reports few errors at a time, so an object can need many attempts.
const MAX_ATTEMPTS: usize = 64;
const FIRST_NODE_PORT: i64 = 30_000;
const NODE_PORTS: i64 = 2_768;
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
        let has_advanced = fields.iter_mut().map(advance).filter(|has_advanced| *has_advanced).count() > 0;
        if !has_advanced {
            let Some(better) = reconcile(object, &fields, &verdict, |it| submit(it, Mode::DryRun)) else { break };
            fields = better;
        }
        attempt = fill(object, &fields);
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
    if errors(&verdict).all(is_follow_up) {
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

fn fill(object: &Value, fields: &[Field]) -> Value {
    let mut filled = object.clone();
    fields.iter().for_each(|field| field.apply(&mut filled));
    filled
}

/// Returns stand-ins that remove an error and add none. One that is valid by itself can conflict with a nearby field, as a
/// limit does with a request.
fn reconcile(
    object: &Value,
    fields: &[Field],
    verdict: &Verdict,
    submit: impl Fn(&Value) -> Verdict,
) -> Option<Vec<Field>> {
    let conflicts =
        errors(verdict).filter(|error| error.cause != Cause::RejectedUpdate && !error.cause.is_unknown_field());
    let paths = Vec::from_iter(conflicts.map(|error| subject(error, object, fields)));
    let is_suspect = |field: &Field| !field.is_name() && paths.iter().any(|path| field.is_near(path));
    let trials = [StandIn::Number, StandIn::Distinct, StandIn::Absent].into_iter().flat_map(|stand_in| {
        // Leaving out a text would excuse a field that is forbidden whatever its value.
        let may_replace =
            |old: StandIn| old != stand_in && (old != StandIn::Placeholder || stand_in != StandIn::Absent);
        let all = Vec::from_iter(
            (0..fields.len()).filter(|it| is_suspect(&fields[*it]) && may_replace(fields[*it].stand_in)),
        );
        let mut groups = Vec::from_iter(all.iter().map(|position| vec![*position]));
        groups.extend((all.len() > 1).then_some(all));
        groups.into_iter().map(move |group| {
            let mut trial = fields.to_vec();
            group.into_iter().for_each(|it| (trial[it].stand_in, trial[it].matters) = (stand_in, true));
            trial
        })
    });
    let messages = |verdict: &Verdict| HashSet::<String>::from_iter(errors(verdict).map(|error| error.message.clone()));
    let before = messages(verdict);
    trials.take(MAX_ATTEMPTS).find(|trial| {
        let after = messages(&submit(&fill(object, trial)));
        after.len() < before.len() && after.is_subset(&before)
    })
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
    errors(verdict).map(|error| (subject(error, object, fields), error.message.clone())).collect()
}

fn errors(verdict: &Verdict) -> impl Iterator<Item = &Diagnostic> {
    verdict.diagnostics.iter().filter(|diagnostic| diagnostic.severity == Severity::Error)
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
    let field = |Location { path, name, text }| Field {
        path,
        name,
        text,
        stand_in: StandIn::Placeholder,
        supported: Vec::new(),
        matters: false,
    };
    locations(object).into_iter().map(field).collect()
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
    /// A large number that is valid as any port, and differs between unknown values. Only [`reconcile`] selects it.
    Distinct,
}

/// A field whose value or key is unknown.
#[derive(Clone)]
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
    /// Returns whether it identifies the object, and so keeps its placeholder.
    fn is_name(&self) -> bool {
        self.name == "metadata.name"
    }

    /// Returns whether a path is below its parent or its grandparent.
    fn is_near(&self, path: &[String]) -> bool {
        self.shared_steps(path) >= self.path.len().saturating_sub(2).max(1)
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
            _ if self.is_name() => return false,
            StandIn::Placeholder => StandIn::Number,
            StandIn::Number => StandIn::Boolean,
            StandIn::Boolean => StandIn::Absent,
            StandIn::Absent if !self.supported.is_empty() => StandIn::Supported,
            StandIn::Absent => StandIn::Example(0),
            StandIn::Example(index) if index + 1 < EXAMPLES.len() => StandIn::Example(index + 1),
            StandIn::Supported | StandIn::Example(_) => StandIn::Exhausted,
            StandIn::Exhausted | StandIn::Distinct => return false,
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
            StandIn::Number | StandIn::Distinct => vec![Value::Int(2), "500m".into()],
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
            StandIn::Distinct => {
                let hash = self.text.bytes().fold(0, |hash, byte| (hash * 31 + i64::from(byte)) % NODE_PORTS);
                Some(Value::Int(FIRST_NODE_PORT + hash))
            }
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
        let is_neighbour = self.stand_in != StandIn::Placeholder && self.is_near(path);
        let key = self.path.iter().rfind(|step| step.parse::<usize>().is_err()).map_or("", String::as_str);
        let detail = diagnostic.message.strip_prefix(&diagnostic.field).unwrap_or(&diagnostic.message);
        let mentions_key = detail.split(|c: char| !c.is_alphanumeric()).any(|word| word.eq_ignore_ascii_case(key))
            || path.len() < self.path.len() && path.last().is_some_and(|last| last == key);
        let is_alternative = is_parent && detail.contains("\" must validate ");
        let is_related = is_alternative || (is_parent || is_neighbour) && mentions_key;
        diagnostic.severity == Severity::Error && shared > 0 && is_related
    }
}
