//! The history of an object: each write with its changes, each failed request, and the cause of its deletion.

mod deletion;
mod names;

pub use deletion::{Cause, Relation};

use super::call::starts_deletion;
use super::object::ObjectRef;
use super::{Client, Coverage, ObjectQuery, Time, Visitor, visit};
use crate::ReadError;
use crate::record::{Action, Change, Effect, FaultKind, Request, Run};
use crate::remarks::{Remarks, Source};
use deletion::Deletions;
use names::Names;
use serde::Serialize;
use std::collections::BTreeMap;

/// The result of a query.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Histories {
    /// The extent of the trace.
    #[serde(flatten)]
    pub coverage: Coverage,
    /// A history for each matching object on each server.
    pub histories: Vec<History>,
    /// Whether a matching object was written. Otherwise the histories consist of failed requests.
    #[serde(rename = "written")]
    pub is_written: bool,
    /// If no matching object was written: the objects that the user may have meant, best first.
    pub suggestions: Vec<ObjectRef>,
    /// If no matching object was written: the last failed create of its resource that does not name its object.
    pub failed_create: Option<Event>,
}

/// The events of one object name on one server, which continue if the object is recreated.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct History {
    /// The object.
    pub object: ObjectRef,
    /// The ID of the server's first run.
    pub run: String,
    /// The number of events that precede `events` and exceeded the limit.
    pub omitted_events: usize,
    /// The events, in the order in which they took effect.
    pub events: Vec<Event>,
}

/// A request that wrote an object or failed.
#[derive(Clone, Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Event {
    /// When the request arrived.
    pub time: Time,
    /// The client.
    pub client: Client,
    /// The verb.
    pub verb: String,
    /// The subresource.
    pub subresource: String,
    /// The result for the object.
    pub outcome: Outcome,
    /// The HTTP status that the client received.
    pub code: u16,
    /// The reason of an error.
    pub reason: String,
    /// The message of an error.
    pub message: String,
    /// The injected fault.
    pub fault: Option<FaultKind>,
    /// The number of consecutive requests with this result. Only no-op writes and failures repeat.
    pub count: u64,
    /// The object's resourceVersion after the request; 0 for a failure.
    pub resource_version: u64,
    /// The changed fields.
    pub changes: Vec<Change>,
    /// The number of further changes, which the trace lacks.
    pub omitted_changes: u32,
    /// For a deletion by a Kubernetes controller: the deletions that led to it, nearest first.
    pub causes: Vec<Cause>,
    /// The discarded input and the warnings.
    #[doc(hidden)]
    #[serde(skip_serializing_if = "Remarks::is_empty")]
    pub remarks: Remarks,
    #[serde(skip)]
    uid: String,
    /// The revision at which the event belongs in the history.
    #[serde(skip)]
    position: u64,
}

/// The result of a request for an object.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub enum Outcome {
    /// It was created.
    Created,
    /// It was changed.
    Updated,
    /// The write changed nothing.
    Unchanged,
    /// Its deletion was requested, and awaits finalizers or a grace period.
    Terminating,
    /// It was removed.
    Deleted,
    /// The request failed.
    Failed,
}

impl Outcome {
    fn of(effect: &Effect) -> Outcome {
        match effect.action {
            Action::Created => Outcome::Created,
            Action::Updated if starts_deletion(effect) => Outcome::Terminating,
            Action::Updated => Outcome::Updated,
            Action::Unchanged => Outcome::Unchanged,
            Action::Deleted => Outcome::Deleted,
        }
    }

    fn is_change(self) -> bool {
        !matches!(self, Outcome::Unchanged | Outcome::Failed)
    }
}

/// Returns the histories of the objects that match a query, each with its last `limit` events.
pub fn histories(entries: impl Source, query: &ObjectQuery, limit: usize) -> Result<Histories, ReadError> {
    let mut collector = Collector { query, servers: vec![], current: 0, names: Names::default() };
    let coverage = visit(entries, &mut collector)?;
    let Collector { servers, names, .. } = collector;
    let is_wanted = |object: &ObjectRef| query.resource.as_ref().is_none_or(|spelling| names.denotes(spelling, object));
    let (mut histories, mut failed_create) = (Vec::new(), None);
    for server in servers {
        for (object, events) in server.events.into_iter().filter(|(object, _)| is_wanted(object)) {
            let mut events = arrange(events, &server.deletions);
            let omitted_events = events.len().saturating_sub(limit);
            events.drain(..omitted_events);
            histories.push(History { object, run: server.run.id.clone(), omitted_events, events });
        }
        let failed =
            server.failed_creates.into_iter().filter(|(object, _)| query.resource.is_some() && is_wanted(object));
        failed_create = failed.map(|(_, event)| event).max_by_key(|event| event.time).or(failed_create);
    }
    let is_written = histories.iter().any(|history| names.contains(&history.object));
    let suggestions = if is_written { vec![] } else { names.suggest(query) };
    Ok(Histories { coverage, histories, is_written, suggestions, failed_create: failed_create.filter(|_| !is_written) })
}

/// Orders events by revision, because concurrent requests complete in any order, and explains the deletions.
fn arrange(mut events: Vec<Event>, deletions: &Deletions) -> Vec<Event> {
    events.sort_by_key(|event| (event.position, !event.outcome.is_change()));
    for event in events.iter_mut().filter(|event| matches!(event.outcome, Outcome::Terminating | Outcome::Deleted)) {
        event.causes = deletions.causes(&event.uid, event.resource_version);
    }
    events
}

/// The runs that share a store.
#[derive(Default)]
struct Server {
    run: Run,
    revision: u64,
    /// The events of every object with a matching name. The names of custom resources are known only at the end.
    events: BTreeMap<ObjectRef, Vec<Event>>,
    failed_creates: BTreeMap<ObjectRef, Event>,
    deletions: Deletions,
}

struct Collector<'a> {
    query: &'a ObjectQuery,
    servers: Vec<Server>,
    current: usize,
    names: Names,
}

impl Visitor for Collector<'_> {
    fn start_run(&mut self, run: &Run) {
        let restarted = self.servers.iter().position(|server| !run.store.is_empty() && server.run.store == run.store);
        self.current = restarted.unwrap_or(self.servers.len());
        if restarted.is_none() {
            self.servers.push(Server { run: run.clone(), ..Server::default() });
        }
    }

    fn request(&mut self, request: &Request, remarks: &Remarks) {
        let Some(server) = self.servers.get_mut(self.current) else { return };
        for effect in &request.effects {
            server.revision = server.revision.max(effect.after);
            server.deletions.observe(request, effect);
            self.names.observe(effect);
            if self.query.name.matches(&effect.name) && self.query.matches_namespace(&effect.namespace) {
                server.push(ObjectRef::of(effect), Event::write(request, remarks, effect));
            }
        }
        if request.code < 400 || !request.effects.is_empty() || request.resource.is_empty() {
            return;
        }
        let object = ObjectRef::target(request);
        if !self.query.matches_namespace(&object.namespace) {
            return;
        }
        if object.name.is_empty() && request.verb == "create" {
            server.failed_creates.insert(object, Event::failure(request, remarks, server.revision));
        } else if !object.name.is_empty() && self.query.name.matches(&object.name) {
            server.push(object, Event::failure(request, remarks, server.revision));
        }
    }
}

impl Server {
    fn push(&mut self, object: ObjectRef, event: Event) {
        let events = self.events.entry(object).or_default();
        match events.last_mut() {
            Some(last) if event.repeats(last) => last.count += 1,
            _ => events.push(event),
        }
    }
}

impl Event {
    fn failure(request: &Request, remarks: &Remarks, position: u64) -> Event {
        Event {
            time: Time(request.time),
            client: Client::of(request),
            verb: request.verb.clone(),
            subresource: request.subresource.clone(),
            outcome: Outcome::Failed,
            code: request.code,
            reason: request.reason.clone(),
            message: request.message.clone(),
            fault: request.fault.map(|fault| fault.kind),
            count: 1,
            resource_version: 0,
            changes: vec![],
            omitted_changes: 0,
            causes: vec![],
            remarks: remarks.clone(),
            uid: String::new(),
            position,
        }
    }

    fn write(request: &Request, remarks: &Remarks, effect: &Effect) -> Event {
        Event {
            outcome: Outcome::of(effect),
            resource_version: effect.after,
            changes: effect.changes.clone(),
            omitted_changes: effect.omitted,
            uid: effect.uid.clone(),
            ..Event::failure(request, remarks, effect.after)
        }
    }

    fn repeats(&self, last: &Event) -> bool {
        fn key(e: &Event) -> impl PartialEq {
            (e.outcome, &e.client, &e.verb, &e.subresource, e.code, &e.message, e.fault, e.resource_version, &e.remarks)
        }
        !self.outcome.is_change() && key(self) == key(last)
    }
}
