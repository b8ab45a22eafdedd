//! Decides which requests of the operator never succeed.

use super::streak::Streak;
use crate::checks::Strictness;
use crate::state::{flatten, is_within, text};
use apiserver::request::Verb;
use http::StatusCode;
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::time::Duration;

/// The fields of a patch that only select its object.
const IDENTITY: [&str; 6] =
    [".apiVersion", ".kind", ".metadata.name", ".metadata.namespace", ".metadata.resourceVersion", ".metadata.uid"];
/// The subresources that connect to a container.
const CONNECTIONS: [&str; 4] = ["exec", "attach", "portforward", "proxy"];

/// A failed request of the operator, without its object.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Rejection {
    pub verb: &'static str,
    /// The plural, followed by the subresource if there is one.
    pub resource: String,
    pub status: StatusCode,
}

impl Rejection {
    /// Returns whether only a container can respond to the request.
    pub fn needs_container(&self) -> bool {
        self.resource.split_once('/').is_some_and(|(_, subresource)| CONNECTIONS.contains(&subresource))
    }

    pub fn is_invalid(&self) -> bool {
        self.status == StatusCode::UNPROCESSABLE_ENTITY
    }

    /// Returns whether the request creates an object whose namespace or CRD does not exist.
    pub fn lacks_parent(&self) -> bool {
        self.status == StatusCode::NOT_FOUND && self.verb == Verb::Create.name() && !self.resource.contains('/')
    }
}

impl fmt::Display for Rejection {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "`{} {}` ({})", self.verb, self.resource, self.status)
    }
}

/// A request of the operator, with its result.
pub(super) struct Attempt<'a> {
    pub verb: Verb,
    /// The plural, followed by the subresource if there is one.
    pub resource: String,
    /// `NAMESPACE/NAME`.
    pub object: String,
    pub body: &'a [u8],
    pub status: StatusCode,
}

/// The purpose of a request. A create, an update and a patch of one object have the same purpose.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Purpose {
    verb: &'static str,
    resource: String,
    object: String,
}

/// The failed requests of a run.
#[derive(Default)]
pub(crate) struct Rejections {
    failures: BTreeMap<Purpose, Vec<Failure>>,
    /// The operator's idle time since the last change.
    quiet: Duration,
}

/// The attempts of one request that have failed in the same way.
struct Failure {
    rejection: Rejection,
    fields: BTreeSet<String>,
    /// Whether the server rejects the content. If the operator sends it again, no other write has made up for it.
    is_invalid: bool,
    /// Whether it changes an object that does not exist, which may be optional.
    is_missing: bool,
    /// Whether it was rejected, and no request with its purpose has succeeded since.
    is_open: bool,
    /// Whether it was still recurring at the end of a step.
    is_persistent: bool,
    /// Whether it has occurred in the present step, and may recur.
    is_recent: bool,
    streak: Option<Streak>,
}

impl Attempt<'_> {
    /// Returns whether the request cannot succeed as it is.
    pub fn is_rejected(&self) -> bool {
        let rejection = self.rejection();
        rejection.needs_container()
            || rejection.lacks_parent()
            || matches!(self.status.as_u16(), 400 | 403 | 405 | 413 | 415 | 422 | 500)
    }

    fn changes_missing_object(&self) -> bool {
        self.status == StatusCode::NOT_FOUND && matches!(self.verb, Verb::Update | Verb::Patch)
    }

    pub fn rejection(&self) -> Rejection {
        Rejection { verb: self.verb.name(), resource: self.resource.clone(), status: self.status }
    }

    fn purpose(&self) -> Purpose {
        let is_put = matches!(self.verb, Verb::Create | Verb::Update | Verb::Patch);
        let verb = if is_put { "write" } else { self.verb.name() };
        Purpose { verb, resource: self.resource.clone(), object: self.object.clone() }
    }

    /// Returns the paths that a patch sets. No path stands for the whole object.
    fn fields(&self) -> BTreeSet<String> {
        let mut fields = match (self.verb == Verb::Patch).then(|| serde_json::from_slice(self.body)) {
            Some(Ok(Value::Array(operations))) => {
                let path = |operation: &Value| text(&operation["path"]).replace('/', ".").replace("~1", "/");
                operations.iter().map(path).collect()
            }
            Some(Ok(patch)) => flatten(&patch, |_| false).into_keys().collect(),
            _ => BTreeSet::new(),
        };
        fields.retain(|path| !IDENTITY.contains(&path.as_str()));
        fields
    }
}

impl Rejections {
    /// Records a request that has failed, or that may have made up for earlier ones.
    pub(super) fn note(&mut self, attempt: &Attempt<'_>) {
        // A create gets 409 if its object exists already, which is its purpose.
        let is_conflict = attempt.status == StatusCode::CONFLICT && attempt.verb != Verb::Create;
        if attempt.is_rejected() || is_conflict || attempt.changes_missing_object() {
            self.note_failure(attempt);
        } else if attempt.status.is_success() {
            self.note_success(attempt);
        }
    }

    /// Sets the operator's idle time since the last change, which is zero right after one.
    pub fn set_quiet(&mut self, quiet: Duration) {
        self.quiet = quiet;
        if quiet.is_zero() {
            self.failures.values_mut().flatten().for_each(|failure| failure.streak = None);
        }
    }

    /// Returns whether a failure of the present step may still turn out to persist.
    pub fn is_undecided(&self) -> bool {
        self.failures.values().flatten().any(|failure| failure.is_recent)
    }

    /// Marks the failures that keep recurring although nothing changes.
    pub fn end_step(&mut self) {
        for failure in self.failures.values_mut().flatten() {
            failure.is_recent = false;
            failure.is_persistent |= failure.streak.take().is_some_and(|streak| streak.recurs(self.quiet));
        }
    }

    /// Stops counting the rejections so far that have not recurred. After a fault, a correct operator can send a request
    /// that is rejected once, and that it no longer needs afterwards.
    pub fn keep_only_recurring(&mut self) {
        self.failures.values_mut().flatten().for_each(|failure| failure.is_open = false);
    }

    /// Returns the requests whose purpose no later request has achieved.
    pub fn unresolved(&self, strictness: Strictness) -> BTreeSet<Rejection> {
        let failures = self.failures.values().flatten().filter(|failure| failure.is_open || failure.is_persistent);
        let failures = failures.filter(|failure| strictness == Strictness::Strict || !failure.is_missing);
        failures.map(|failure| failure.rejection.clone()).collect()
    }

    fn note_failure(&mut self, attempt: &Attempt<'_>) {
        let rejection = attempt.rejection();
        let fields = attempt.fields();
        let failures = self.failures.entry(attempt.purpose()).or_default();
        let index = failures.iter().position(|other| other.rejection == rejection && other.fields == fields);
        let earlier = index.map(|index| failures.swap_remove(index));
        let streak = Streak::extend(earlier.as_ref().and_then(|failure| failure.streak), self.quiet);
        failures.push(Failure {
            rejection,
            fields,
            is_invalid: matches!(attempt.verb, Verb::Update | Verb::Patch)
                && matches!(attempt.status.as_u16(), 400 | 413 | 422 | 500),
            is_missing: attempt.changes_missing_object(),
            is_open: attempt.is_rejected(),
            is_persistent: earlier.is_some_and(|failure| failure.is_persistent),
            is_recent: true,
            streak: Some(streak),
        });
    }

    fn note_success(&mut self, attempt: &Attempt<'_>) {
        let Some(failures) = self.failures.get_mut(&attempt.purpose()) else { return };
        let fields = attempt.fields();
        failures.retain_mut(|failure| {
            let is_related = overlap(&failure.fields, &fields);
            failure.is_open = false;
            failure.is_persistent &= !is_related;
            failure.is_invalid || !is_related
        });
    }
}

fn overlap(first: &BTreeSet<String>, second: &BTreeSet<String>) -> bool {
    let is_shared = |path: &String| second.iter().any(|other| is_within(path, other) || is_within(other, path));
    first.is_empty() || second.is_empty() || first.iter().any(is_shared)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Parses words of the form `REQUEST:STATUS`. Any request but `create` and `update` is a patch of that field.
    /// Each `.` is 100ms of idle time, `!` is a change, and `>` ends a step.
    fn parse(words: &str) -> Rejections {
        let mut rejections = Rejections::default();
        for word in words.split_whitespace().chain([">"]) {
            match word.split_once(':') {
                None if word == ">" => rejections.end_step(),
                None if word == "!" => rejections.set_quiet(Duration::ZERO),
                None => word.chars().for_each(|_| rejections.set_quiet(rejections.quiet + Duration::from_millis(100))),
                Some((request, status)) => rejections.note(&Attempt {
                    verb: match request {
                        "create" => Verb::Create,
                        "update" => Verb::Update,
                        _ => Verb::Patch,
                    },
                    resource: "deployments".to_owned(),
                    object: "default/a".to_owned(),
                    body: format!(r#"{{"metadata": {{"resourceVersion": "1"}}, "{request}": 1}}"#).as_bytes(),
                    status: status.parse().unwrap(),
                }),
            }
        }
        rejections
    }

    fn is_unresolved(words: &str) -> bool {
        !parse(words).unresolved(Strictness::Strict).is_empty()
    }

    #[test]
    fn a_write_to_a_missing_object_counts_only_if_it_keeps_recurring_at_rest() {
        for (words, expected) in [
            ("a:404 ... a:404 ...", true),
            ("update:404 ... update:404 ...", true),
            ("a:404 ......", false),
            ("a:404 ... a:404 > create:201", false),
        ] {
            assert_eq!(is_unresolved(words), expected, "{words}");
            assert!(parse(words).unresolved(Strictness::Lenient).is_empty(), "{words}");
        }
    }

    #[test]
    fn a_conflict_counts_only_if_it_keeps_recurring_at_rest() {
        for (words, expected) in [
            ("a:409 ... a:409 ...", true),
            ("a:409 . a:409 .. a:409 .... a:409 .......", true),
            ("a:409 b:200 ... a:409 b:200 > ! b:200 ...", true),
            ("a:409 ... a:409 > ! a:200", false),
            ("... a:409 ...", false),
            ("a:409 a:409 a:409 a:409 a:409 . a:409 .", false),
            ("a:409 ... a:409 .........", false),
            ("a:409 ... ! ... a:409", false),
            ("a:409 a:200 ... a:409 a:200 ... a:409", false),
            ("create:409 ... create:409", false),
        ] {
            assert_eq!(is_unresolved(words), expected, "{words}");
        }
    }

    #[test]
    fn a_fault_excuses_only_a_rejection_that_does_not_recur() {
        for (words, expected) in [("a:422 ...", 0), ("a:500 ...", 0), ("a:422 ... a:422 ...", 1)] {
            let mut rejections = parse(words);
            rejections.keep_only_recurring();
            assert_eq!(rejections.unresolved(Strictness::Strict).len(), expected, "{words}");
        }
    }

    #[test]
    fn another_write_does_not_make_up_for_a_rejection_that_recurs() {
        for (words, expected) in [
            ("a:422", true),
            ("a:422 b:200 ... a:422 b:200", true),
            ("a:403 b:200 ... a:403 b:200", true),
            ("update:422 update:200 ... update:422 update:200", true),
            ("a:422 ... a:422 create:201 ! ...", false),
            ("a:422 ... a:422 > ! a:200", false),
            ("a:415 update:200 ... a:415 update:200", false),
            ("create:422 update:200 ... create:422 update:200", false),
        ] {
            assert_eq!(is_unresolved(words), expected, "{words}");
        }
    }
}
