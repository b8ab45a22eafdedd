//! Requests that failed and did not succeed later.
//!
//! Correct controllers meet some errors routinely, and tests provoke others on purpose. Both need further evidence.

use super::{Kind, Problem, Roles};
use crate::analysis::ObjectRef;
use crate::analysis::call::{Call, change_of, generated_prefix, hash, is_periodic, starts_deletion};
use crate::analysis::client::{ClientId, Clients, Identity};
use crate::analysis::faults::is_injected_error;
use crate::analysis::object::qualified;
use crate::record::{Action, Effect, Request};
use std::collections::{BTreeMap, HashMap};

/// The number of identical failures that distinguishes retries from a test that expects the error.
const RETRIES: u64 = 3;
/// The time in microseconds after which a late cache no longer explains a conflict.
const CACHE_LAG: i64 = 2_000_000;
/// The time in microseconds within which a controller stores the error that made it stop.
const REPORTING_TIME: i64 = 10_000_000;
/// The message of Kubernetes for a JSON patch that does not apply. A failed `test` operation is a form of conflict.
const PATCH_MISMATCH: &str = "the server rejected our request due to an error in our request";
/// The start of its message for an apply that conflicts with another field manager.
const APPLY_CONFLICT: &str = "Apply failed";

#[derive(Default)]
pub(super) struct Failures {
    open: BTreeMap<ObjectRef, Vec<Failure>>,
    /// The last routine failure by the hash of its user and its namespace. The empty namespace stands for all.
    routine: HashMap<u64, Failure>,
    /// The routine failures that an object quotes, by its UID, each with the path of the quoting field.
    quoted: HashMap<String, (String, Failure)>,
    /// The last failed write in each namespace.
    latest: HashMap<String, Failure>,
    /// The time at which the deletion of an object was requested, by its [`address`].
    deletions: HashMap<u64, i64>,
}

/// The consecutive attempts of a request that failed with one error.
#[derive(Clone)]
struct Failure {
    last: Request,
    client: ClientId,
    identity: Identity,
    since: i64,
    count: u64,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Severity {
    /// The state that the client wanted may already hold: the object exists, or is already deleted.
    Redundant,
    /// Another write came first. The next reconciliation may have nothing left to do.
    Outdated,
    /// A retry alone is unlikely to help.
    Rejected,
}

impl Failures {
    pub fn observe(&mut self, call: Call<'_>) {
        let request = call.request;
        if request.dry_run || request.resource.is_empty() {
            return;
        }
        request.effects.iter().for_each(|effect| self.written(call, effect));
        // A request for a missing object has passed authorization.
        let is_absent = request.code == 404 && matches!(request.verb.as_str(), "get" | "delete");
        if (request.code < 400 || is_absent || !request.effects.is_empty()) && !self.open.is_empty() {
            self.resolve(&ObjectRef::target(request), |failure| failure.is_superseded_by(call));
        }
        if is_relevant(request) && !self.follows_deletion(request) {
            self.failed(call);
        }
    }

    pub fn problems(&self, roles: &Roles) -> Vec<Problem> {
        let open = self.open.values().flatten().filter(|failure| failure.is_evident(roles));
        let failures = open.filter(|failure| !self.follows_deletion(&failure.last));
        failures.chain(self.quoted.values().map(|(_, failure)| failure)).map(Failure::problem).collect()
    }

    /// Describes the last failed write since a time, in a namespace or, if that is empty, anywhere.
    pub fn last_write(&self, namespace: &str, since: i64, clients: &Clients<'_>) -> Option<String> {
        let failure = match namespace {
            "" => self.latest.values().max_by_key(|failure| (failure.last.time, failure.last.seq)),
            _ => self.latest.get(namespace),
        };
        let failure = failure.filter(|failure| failure.last.time >= since)?;
        let (Request { verb, code, .. }, client) = (&failure.last, clients.describe(failure.identity));
        Some(format!("{verb} {} by {client} failed with {code}: {}", failure.object(), failure.message()))
    }

    fn failed(&mut self, Call { request, client, identity }: Call<'_>) {
        let mut failure = Failure { last: request.clone(), client, identity, since: request.time, count: 1 };
        if severity(request) != Severity::Redundant {
            let open = self.open.entry(ObjectRef::target(request)).or_default();
            let earlier = open.iter().position(|earlier| {
                earlier.identity == identity
                    && (&earlier.last.verb, &earlier.last.subresource) == (&request.verb, &request.subresource)
                    && severity(&earlier.last) == severity(request)
            });
            if let Some(earlier) = earlier.map(|index| open.remove(index))
                && earlier.message() == failure.message()
            {
                (failure.since, failure.count) = (earlier.since, earlier.count + 1);
            }
            open.push(failure.clone());
        }
        if severity(request) != Severity::Rejected {
            for namespace in [request.namespace.as_str(), ""] {
                self.routine.insert(hash(&(&request.user, namespace)), failure.clone());
            }
        }
        let is_write = stores(request) || request.verb.starts_with("delete");
        if is_write && !request.builtin && severity(request) != Severity::Outdated {
            self.latest.insert(request.namespace.clone(), failure);
        }
    }

    fn written(&mut self, call: Call<'_>, effect: &Effect) {
        let key = || address(&effect.group, &effect.resource, &effect.namespace, &effect.name);
        if effect.action == Action::Created {
            self.deletions.remove(&key());
        } else if effect.action == Action::Deleted || starts_deletion(effect) {
            self.deletions.entry(key()).or_insert(call.request.time);
        }
        self.find_quote(call.request, effect);
        if self.open.is_empty() {
            return;
        }
        let object = ObjectRef::of(effect);
        self.resolve(&object, |Failure { last, .. }| match effect.action {
            Action::Created => last.verb == "create" || last.code != 403 && last.subresource.is_empty(),
            Action::Updated | Action::Deleted => severity(last) == Severity::Outdated,
            Action::Unchanged => false,
        });
        if let Some(prefix) = generated_prefix(effect) {
            // Each attempt had another name.
            let name = |name| ObjectRef { name, ..object.clone() };
            let attempts = self.open.range(name(prefix.to_owned())..name(format!("{prefix}{}", char::MAX)));
            for attempt in attempts.map(|(attempt, _)| attempt.clone()).collect::<Vec<_>>() {
                self.resolve(&attempt, |failure| failure.last.verb == "create");
            }
        }
    }

    /// Notes a routine error that its client stores in a condition or an annotation, and so did not tolerate.
    fn find_quote(&mut self, request: &Request, effect: &Effect) {
        if effect.action != Action::Updated || is_periodic(&effect.group, &effect.resource) {
            return;
        }
        if let Some((path, failure)) = self.quoted.get(&effect.uid) {
            let is_withdrawn = match change_of(effect, path) {
                Some(change) => !change.new.as_deref().is_some_and(failure.matcher()),
                None => effect.changes.iter().any(|it| it.path.starts_with(path) || path.starts_with(&it.path)),
            };
            if is_withdrawn {
                self.quoted.remove(&effect.uid);
            }
        }
        let is_recent = |failure: &&Failure| request.time.saturating_sub(failure.last.time) < REPORTING_TIME;
        let Some(failure) = self.routine.get(&hash(&(&request.user, &effect.namespace))).filter(is_recent) else {
            return;
        };
        let is_quote = failure.matcher();
        if let Some(change) = effect.changes.iter().find(|change| change.new.as_deref().is_some_and(&is_quote)) {
            self.quoted.insert(effect.uid.clone(), (change.path.clone(), failure.clone()));
        }
    }

    fn resolve(&mut self, object: &ObjectRef, is_resolved: impl Fn(&Failure) -> bool) {
        let Some(failures) = self.open.get_mut(object) else { return };
        failures.retain(|failure| !is_resolved(failure));
        if failures.is_empty() {
            self.open.remove(object);
        }
    }

    /// Returns whether the deletion of the object, its namespace or its CRD explains a failure.
    fn follows_deletion(&self, request: &Request) -> bool {
        let end = request.time.saturating_add_unsigned(request.micros);
        let is_deleted = |key| self.deletions.get(&key).is_some_and(|time| *time <= end);
        let (object, is_create) = (ObjectRef::target(request), request.verb == "create");
        let crd = address("apiextensions.k8s.io", "customresourcedefinitions", "", &object.qualified_resource());
        let lacks_parent = is_deleted(crd) || is_deleted(address("", "namespaces", "", &request.namespace));
        match request.code {
            403 | 405 => is_create && lacks_parent,
            404 | 409 if stores(request) && request.reason != "AlreadyExists" => {
                lacks_parent || is_deleted(address(&object.group, &object.resource, &object.namespace, &object.name))
            }
            404 => is_deleted(crd),
            _ => false,
        }
    }
}

impl Failure {
    fn is_superseded_by(&self, Call { request, identity, .. }: Call<'_>) -> bool {
        let is_alternative = self.last.code != 403 && stores(&self.last) && stores(request);
        self.identity == identity
            && self.last.subresource == request.subresource
            && (self.last.verb == request.verb || is_alternative)
    }

    /// Returns whether the failure evidently holds up a controller.
    fn is_evident(&self, roles: &Roles) -> bool {
        let request = &self.last;
        if severity(request) == Severity::Outdated {
            return self.count >= RETRIES && request.time.saturating_sub(self.since) >= CACHE_LAG;
        }
        let tests_validation = roles.tests.contains(&self.identity)
            && request.subresource.is_empty()
            && kinds::in_group(&request.group).is_empty();
        self.count >= RETRIES || request.builtin || roles.controllers.contains(&request.user) && !tests_validation
    }

    /// Returns a test for a JSON value that quotes the error.
    fn matcher(&self) -> impl Fn(&str) -> bool + use<> {
        // The exceptions of the Python client begin with the code, and the trace cuts them before the message.
        let (code, message) = (format!("({})\\", self.last.code), self.message().replace('"', "\\\""));
        move |value: &str| value.contains(&code) || !message.is_empty() && value.contains(&message)
    }

    fn message(&self) -> &str {
        if self.last.message.is_empty() { &self.last.reason } else { &self.last.message }
    }

    fn object(&self) -> ObjectRef {
        let object = ObjectRef::target(&self.last);
        if object.name.is_empty() { ObjectRef { name: "*".to_owned(), ..object } } else { object }
    }

    fn problem(&self) -> Problem {
        let Request { verb, group, resource, subresource, code, .. } = &self.last;
        let attempts = if self.count > 1 { format!(" {} times", self.count) } else { String::new() };
        Problem {
            kind: Kind::FailedRequest,
            subject: format!("{verb} {}", qualified(resource, group, subresource)),
            client: Some(self.client),
            object: self.object(),
            owners: vec![],
            cause: self.message().replace(&format!("\"{}\"", self.object().name), ""),
            details: vec![format!("failed{attempts} with {code}: {}", self.message())],
            advice: advice(&self.last),
        }
    }
}

fn is_relevant(request: &Request) -> bool {
    let is_failure = match request.code {
        // The client lists again after 410, and 499 means that it has stopped waiting.
        ..400 | 410 | 499 => false,
        // A built-in controller matters when it cannot create the Pods of a workload.
        code if request.builtin => request.verb == "create" && matches!(code, 400 | 403 | 422),
        404 | 409 => request.verb != "get" && !is_periodic(&request.group, &request.resource),
        _ => true,
    };
    is_failure && request.effects.is_empty() && !is_injected_error(request)
}

fn severity(request: &Request) -> Severity {
    match request.code {
        404 if request.verb.starts_with("delete") => Severity::Redundant,
        409 if request.reason == "AlreadyExists" => Severity::Redundant,
        409 if !request.message.starts_with(APPLY_CONFLICT) => Severity::Outdated,
        422 if request.message == PATCH_MISMATCH => Severity::Outdated,
        _ => Severity::Rejected,
    }
}

fn advice(request: &Request) -> &'static str {
    match (severity(request), request.code) {
        (Severity::Redundant, 404) => "The client treats this as an error. Ignore NotFound when deleting.",
        (Severity::Redundant, _) => "The client treats this as an error. Read the object first, or apply it.",
        (Severity::Outdated, _) => "Read the object again before each attempt.",
        (_, 403) if !request.builtin => "If a permission is missing, `stanchion trace rbac` prints the role to grant.",
        (_, 404) if !request.subresource.is_empty() => "Check that the object exists and its CRD has this subresource.",
        (_, 400 | 422) => "A retry cannot succeed. Correct the object that the client sends.",
        _ => "The request did not succeed later.",
    }
}

fn stores(request: &Request) -> bool {
    matches!(request.verb.as_str(), "create" | "update" | "patch")
}

fn address(group: &str, resource: &str, namespace: &str, name: &str) -> u64 {
    hash(&(group, resource, namespace, name))
}
