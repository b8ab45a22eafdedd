//! The promises of an episode hold, and the server accepts its operations.

use crate::Error;
use crate::id::{ANY, Id, is_terminating};
use crate::outcome::{INTERRUPTED, Report};
use crate::scenario::{Promise, Step, Wait, variant};
use crate::state::{Commit, State};
use serde_json::Value;

/// The progress of one episode.
pub struct Episode {
    name: String,
    report: Report,
    /// The patterns that no commit may produce.
    forbidden: Vec<(Id, Value)>,
    /// The result of the last `--wait`, once that has ended.
    has_succeeded: Option<bool>,
    /// Whether a fault was injected since the last recovery.
    is_disturbed: bool,
    /// Whether an operation was rejected or a promise was broken, so that the remaining steps have no meaning.
    is_over: bool,
}

impl Episode {
    pub fn new(name: &str, report: Report) -> Self {
        let name = name.to_owned();
        Episode { name, report, forbidden: Vec::new(), has_succeeded: None, is_disturbed: false, is_over: false }
    }

    pub fn is_disturbed(&self) -> bool {
        self.is_disturbed
    }

    /// Notes a step, and returns whether it is to be executed.
    pub fn admits(&mut self, step: &Step) -> bool {
        match step {
            Step::Episode(_) => {}
            _ if self.is_over => return false,
            Step::Inject(_) => self.is_disturbed = true,
            Step::Wait(Wait::Recovery) => self.is_disturbed = false,
            Step::Await(..) => self.has_succeeded = None,
            _ => {}
        }
        true
    }

    /// Notes an unexpected response. Only a fault excuses it.
    pub fn note_rejection(&mut self, rejection: &str) {
        if self.is_disturbed {
            self.report.count(format!("{INTERRUPTED}{}", self.name));
            self.end();
        } else {
            self.violate(rejection);
        }
    }

    pub fn end_wait(&mut self, has_succeeded: bool) {
        self.has_succeeded = Some(has_succeeded);
    }

    pub fn commit(&mut self, commit: &Commit) {
        let object = commit.after.as_deref().filter(|object| !is_terminating(object)).unwrap_or_default();
        let is_produced = |(id, pattern): &&(Id, Value)| names(id, &commit.id) && matches(object, pattern);
        if let Some((_, pattern)) = self.forbidden.iter().find(is_produced) {
            self.violate(&format!("{} must never be {}", commit.id, describe(pattern)));
        }
    }

    /// Checks a promise against the state of its cluster, and against the rejection of its operation.
    pub fn check(&mut self, state: &State, promise: &Promise, rejection: Option<Error>) {
        self.report.count(format!("episode {}", self.name));
        match promise {
            Promise::Is(id, pattern) | Promise::InMember(id, pattern) if !is_shown(state, id, pattern) => {
                let actual = named(state, id).next().map(|object| excerpt(object, pattern)).unwrap_or_default();
                self.violate(&format!("{id} should be {}, but is {}", describe(pattern), describe(&actual)));
            }
            Promise::IsNot(id, pattern) | Promise::Never(id, pattern) if is_shown(state, id, pattern) => {
                self.violate(&format!("{id} should not be {}", describe(pattern)));
            }
            Promise::Never(id, pattern) => self.forbidden.push((id.clone(), pattern.clone())),
            Promise::Lift => self.forbidden.clear(),
            Promise::Rejects(user, operation, words) => {
                let request = format!("{} {} by {user:?}", variant(operation), operation.id());
                self.report.count(format!("rejected {} {}", variant(operation), operation.id().kind));
                match rejection.map(|error| error.to_string()) {
                    Some(message) if message.contains(words) => {}
                    Some(message) => {
                        self.note_rejection(&format!("{request} was rejected without {words:?}: {message}"))
                    }
                    None => self.violate(&format!("{request} was accepted")),
                }
            }
            Promise::Succeeds(expected) if self.has_succeeded != Some(*expected) => {
                self.violate(&format!("the success of --wait should be {expected}, but is {:?}", self.has_succeeded));
            }
            Promise::Is(..) | Promise::IsNot(..) | Promise::InMember(..) | Promise::Succeeds(_) => {}
        }
    }

    fn violate(&mut self, detail: &str) {
        self.report.violate(format!("broken promise: {}", self.name), detail);
        self.end();
    }

    fn end(&mut self) {
        self.is_over = true;
        self.forbidden.clear();
    }
}

fn names(subject: &Id, id: &Id) -> bool {
    subject.kind == id.kind && subject.namespace == id.namespace && [ANY, &id.name].contains(&subject.name.as_str())
}

fn named<'a>(state: &'a State, subject: &'a Id) -> impl Iterator<Item = &'a Value> {
    state.of_kind(&subject.kind).filter(|(id, _)| names(subject, id)).map(|(_, object)| object)
}

/// Returns whether some object matches a pattern. One that is being deleted is neither present nor missing.
fn is_shown(state: &State, subject: &Id, pattern: &Value) -> bool {
    let mut objects = named(state, subject);
    match pattern {
        Value::Null => objects.next().is_none(),
        _ => objects.any(|object| !is_terminating(object) && matches(object, pattern)),
    }
}

/// Returns whether a value matches a pattern, as [`Promise`] describes.
pub fn matches(value: &Value, pattern: &Value) -> bool {
    match (value, pattern) {
        (Value::Null, Value::Object(fields)) => !fields.is_empty() && fields.values().all(Value::is_null),
        (_, Value::Object(fields)) => fields.iter().all(|(key, field)| matches(&value[key], field)),
        (Value::Array(items), Value::Array(wanted)) => {
            wanted.iter().all(|pattern| items.iter().any(|item| matches(item, pattern)))
        }
        _ => value == pattern,
    }
}

/// Returns the fields of a value that a pattern mentions.
fn excerpt(value: &Value, pattern: &Value) -> Value {
    match pattern {
        Value::Object(fields) => fields.iter().map(|(key, field)| (key.clone(), excerpt(&value[key], field))).collect(),
        Value::Null if value.is_object() => Value::Object(serde_json::Map::new()),
        _ => value.clone(),
    }
}

fn describe(pattern: &Value) -> String {
    match pattern {
        Value::Null => "missing".to_owned(),
        Value::Object(fields) if fields.is_empty() => "present".to_owned(),
        _ => pattern.to_string(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::generate::manifests::config_map;
    use crate::scenario::Fault;
    use serde_json::json;
    use std::sync::Arc;

    #[test]
    fn a_pattern_names_some_fields_and_items() {
        let value = json!({"data": {"a": "1"}, "items": [{"name": "x", "size": 1}, {"name": "y"}]});
        for (pattern, is_matched) in [
            (json!({}), true),
            (json!(null), false),
            (json!({"data": {"a": "1", "b": null}}), true),
            (json!({"data": {"a": null}}), false),
            (json!({"labels": {"a": null}}), true),
            (json!({"labels": {}}), false),
            (json!({"items": [{"name": "y"}, {"size": 1}]}), true),
            (json!({"items": [{"name": "y", "size": 1}]}), false),
        ] {
            assert_eq!(matches(&value, &pattern), is_matched, "{pattern}");
        }
    }

    #[test]
    fn a_deletion_breaks_a_promise_until_that_is_lifted() {
        for (is_lifted, violations) in [(false, 1), (true, 0)] {
            let report = Report::default();
            let mut episode = Episode::new("name", report.clone());
            let mut state = State::default();
            let object = config_map("apps/settings", json!({}));
            let id = Id::of(&object);
            state.apply(id.clone(), Some(Arc::new(object)));
            episode.check(&state, &Promise::Never(id.clone(), Value::Null), None);
            if is_lifted {
                episode.check(&state, &Promise::Lift, None);
            }
            episode.commit(&state.apply(id, None));
            assert_eq!(report.outcome().violations.len(), violations);
        }
    }

    #[test]
    fn only_a_fault_since_the_last_recovery_excuses_a_rejection() {
        let fault = Step::Inject(Fault::Crash { seconds: 1 });
        for (steps, violations) in [(vec![], 1), (vec![fault.clone()], 0), (vec![fault, Step::Wait(Wait::Recovery)], 1)]
        {
            let report = Report::default();
            let mut episode = Episode::new("name", report.clone());
            assert!(steps.iter().all(|step| episode.admits(step)));
            episode.note_rejection("denied");
            assert_eq!(report.outcome().violations.len(), violations);
            assert!(!episode.admits(&Step::Wait(Wait::Idle)));
        }
    }
}
