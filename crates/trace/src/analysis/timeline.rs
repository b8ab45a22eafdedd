//! Every write of a trace, in a compact form that a page can draw.

use super::{Client, Coverage, ObjectRef, Visitor, visit};
use crate::ReadError;
use crate::record::{Action, Change, Effect, FaultKind, Request};
use crate::remarks::{Remarks, Source};
use serde::{Serialize, Serializer};
use std::collections::{BTreeMap, HashMap};

const WRITE_VERBS: [&str; 5] = ["create", "update", "patch", "delete", "deletecollection"];

/// The writes of a trace. Each list is in order of first appearance, so a trace that grows only extends them.
#[derive(Debug, Default)]
pub struct Timeline {
    /// The extent of the trace.
    pub coverage: Coverage,
    /// The clients that wrote.
    pub lanes: Vec<Lane>,
    /// The objects that they wrote.
    pub objects: Vec<ObjectRef>,
    /// The writes.
    pub marks: Vec<Mark>,
    /// The details of each mark.
    pub writes: Vec<Write>,
}

/// A client that wrote.
#[derive(Debug, PartialEq, Eq, Serialize)]
pub struct Lane {
    /// The user and the user agent. Each built-in controller counts as an agent.
    #[serde(flatten)]
    pub client: Client,
    /// Whether the client is part of the server.
    pub builtin: bool,
}

/// A write. It is serialized as an array of its fields, because a trace has very many.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Mark {
    /// When the request arrived, in microseconds since the Unix epoch.
    pub time: i64,
    /// An index into [`Timeline::lanes`].
    pub lane: usize,
    /// An index into [`Timeline::objects`].
    pub object: usize,
    /// The outcome of the write.
    pub outcome: Outcome,
    /// The index of the object's owner, if the trace wrote that earlier.
    pub owner: Option<usize>,
}

impl Serialize for Mark {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        (self.time, self.lane, self.object, self.outcome, self.owner).serialize(serializer)
    }
}

/// The outcome of a write.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub enum Outcome {
    /// It created the object.
    Created,
    /// It changed the object.
    Updated,
    /// It removed the object.
    Deleted,
    /// It had no effect.
    Unchanged,
    /// It failed, and stored nothing.
    Rejected,
}

/// The request behind a [`Mark`], and the fields that it changed.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Write {
    verb: String,
    subresource: String,
    field_manager: String,
    impersonator: String,
    code: u16,
    message: String,
    fault: Option<FaultKind>,
    changes: Vec<Change>,
    omitted: u32,
    #[serde(skip_serializing_if = "Option::is_none")]
    remarks: Option<Box<Remarks>>,
}

impl Write {
    fn new(request: &Request, effect: Option<&Effect>, remarks: &Remarks) -> Write {
        Write {
            verb: request.verb.clone(),
            subresource: request.subresource.clone(),
            field_manager: request.manager.clone(),
            impersonator: request.impersonator.clone(),
            code: request.code,
            message: if request.message.is_empty() { &request.reason } else { &request.message }.clone(),
            fault: request.fault.map(|fault| fault.kind),
            changes: effect.map(|effect| effect.changes.clone()).unwrap_or_default(),
            omitted: effect.map_or(0, |effect| effect.omitted),
            remarks: (!remarks.is_empty()).then(|| Box::new(remarks.clone())),
        }
    }
}

impl Timeline {
    /// Returns whether this timeline only appends to an earlier one. It does not after the oldest file was deleted, or
    /// if several servers write to one directory.
    pub fn extends(&self, earlier: &Timeline) -> bool {
        self.marks.starts_with(&earlier.marks)
            && self.objects.starts_with(&earlier.objects)
            && self.lanes.starts_with(&earlier.lanes)
    }
}

/// Returns the writes of a trace, including those that were rejected. Dry runs are left out.
pub fn timeline(entries: impl Source) -> Result<Timeline, ReadError> {
    let mut builder = Builder::default();
    let coverage = visit(entries, &mut builder)?;
    Ok(Timeline { coverage, ..builder.timeline })
}

#[derive(Default)]
struct Builder {
    timeline: Timeline,
    lanes: BTreeMap<Client, usize>,
    objects: HashMap<ObjectRef, usize>,
    objects_by_uid: HashMap<String, usize>,
    /// The last known owner of each object, which a rejected write does not name.
    owners: HashMap<usize, Option<usize>>,
}

impl Visitor for Builder {
    fn request(&mut self, request: &Request, remarks: &Remarks) {
        for effect in &request.effects {
            let object = self.object(ObjectRef::of(effect));
            if !effect.uid.is_empty() && !self.objects_by_uid.contains_key(&effect.uid) {
                self.objects_by_uid.insert(effect.uid.clone(), object);
            }
            self.owners.insert(object, self.objects_by_uid.get(&effect.owner).copied());
            let outcome = match effect.action {
                Action::Created => Outcome::Created,
                Action::Updated => Outcome::Updated,
                Action::Deleted => Outcome::Deleted,
                Action::Unchanged => Outcome::Unchanged,
            };
            self.add(request, object, outcome, Write::new(request, Some(effect), remarks));
        }
        let is_write = WRITE_VERBS.contains(&request.verb.as_str()) && !request.resource.is_empty() && !request.dry_run;
        if is_write && request.code >= 400 && request.effects.is_empty() {
            let object = self.object(ObjectRef::target(request));
            self.add(request, object, Outcome::Rejected, Write::new(request, None, remarks));
        }
    }
}

impl Builder {
    fn add(&mut self, request: &Request, object: usize, outcome: Outcome, write: Write) {
        let (lane, owner) = (self.lane(request), self.owners.get(&object).copied().flatten());
        self.timeline.marks.push(Mark { time: request.time, lane, object, outcome, owner });
        self.timeline.writes.push(write);
    }

    fn lane(&mut self, request: &Request) -> usize {
        let mut client = Client { field_manager: String::new(), ..Client::of(request) };
        if let Some(controller) = request.agent.strip_prefix("kube-controller-manager/").filter(|_| request.builtin) {
            controller.clone_into(&mut client.agent);
        }
        *self.lanes.entry(client).or_insert_with_key(|client| {
            self.timeline.lanes.push(Lane { client: client.clone(), builtin: request.builtin });
            self.timeline.lanes.len() - 1
        })
    }

    fn object(&mut self, object: ObjectRef) -> usize {
        *self.objects.entry(object).or_insert_with_key(|object| {
            self.timeline.objects.push(object.clone());
            self.timeline.objects.len() - 1
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Entry;

    fn request(agent: &str, verb: &str, name: &str, code: u16) -> Request {
        let (agent, verb, name) = (agent.into(), verb.into(), name.into());
        Request { agent, verb, name, code, resource: "configmaps".into(), ..Request::default() }
    }

    fn write(agent: &str, name: &str, owner: &str, action: Action) -> Request {
        let (uid, owner, resource) = (name.into(), owner.into(), "configmaps".into());
        let effect = Effect { action, resource, name: name.into(), uid, owner, ..Effect::default() };
        Request { effects: vec![effect], ..request(agent, "update", name, 200) }
    }

    fn of(requests: &[Request]) -> Timeline {
        timeline(requests.iter().cloned().map(|request| Ok(Entry::Request(request)))).unwrap()
    }

    #[test]
    fn writes_get_a_mark_in_the_lane_of_their_client() {
        let timeline = of(&[
            write("test/1", "parent", "", Action::Created),
            write("operator", "child", "parent", Action::Unchanged),
            request("operator", "update", "child", 409),
            request("reader", "get", "child", 404),
            Request { dry_run: true, ..request("test", "create", "other", 422) },
            Request { code: 500, ..write("test/2", "parent", "", Action::Deleted) },
        ]);
        let marks: Vec<_> = timeline.marks.iter().map(|m| (m.lane, m.object, m.outcome, m.owner)).collect();
        let expected = [
            (0, 0, Outcome::Created, None),
            (1, 1, Outcome::Unchanged, Some(0)),
            (1, 1, Outcome::Rejected, Some(0)),
            (0, 0, Outcome::Deleted, None),
        ];
        assert_eq!(marks, expected);
        assert_eq!((timeline.lanes.len(), timeline.objects.len(), timeline.writes.len()), (2, 2, 4));
    }

    #[test]
    fn a_trace_that_lost_its_start_does_not_extend_the_earlier_one() {
        let requests = [write("a", "x", "", Action::Created), write("a", "y", "", Action::Created)];
        assert!(of(&requests).extends(&of(&requests[..1])));
        assert!(!of(&requests[1..]).extends(&of(&requests[..1])));
    }
}
