//! Unresolved items, which group one problem across objects.

use crate::analysis::client::{ClientId, Clients};
use crate::analysis::{Client, ObjectRef};
use serde::{Serialize, Serializer};
use std::collections::BTreeMap;

/// The kinds of unresolved work.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Kind {
    /// A controller's request failed, and did not succeed later.
    FailedRequest,
    /// The server dropped a field that is not in the schema.
    PrunedField,
    /// The server accepted a request without making one of its changes.
    IgnoredChange,
    /// The deletion of an object waits for a finalizer.
    PendingFinalizer,
    /// A Pod cannot be scheduled or cannot start.
    WaitingPod,
}

impl Kind {
    pub(crate) const ALL: [Kind; 5] =
        [Kind::FailedRequest, Kind::PrunedField, Kind::IgnoredChange, Kind::PendingFinalizer, Kind::WaitingPod];

    /// Returns the name that reports and `--ignore` use.
    pub fn name(self) -> &'static str {
        match self {
            Kind::FailedRequest => "failed-request",
            Kind::PrunedField => "pruned-field",
            Kind::IgnoredChange => "ignored-change",
            Kind::PendingFinalizer => "pending-finalizer",
            Kind::WaitingPod => "waiting-pod",
        }
    }

    pub(super) fn is_wait(self) -> bool {
        matches!(self, Kind::PendingFinalizer | Kind::WaitingPod)
    }
}

impl Serialize for Kind {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(self.name())
    }
}

/// The same problem on one or more objects of a resource.
#[derive(Debug, Serialize)]
pub struct Unresolved {
    /// The kind of problem.
    pub kind: Kind,
    /// The request, the fields, the finalizer or the Pod's reason.
    pub subject: String,
    /// The client that sent the request or added the finalizer, if the trace has it.
    pub client: Option<Client>,
    /// The objects. The name is `*` if a request specifies none.
    pub objects: Vec<ObjectRef>,
    /// Human-readable facts about the first object.
    pub details: Vec<String>,
    /// The usual remedy.
    pub advice: &'static str,
}

/// A problem of one object.
pub(in crate::analysis) struct Problem {
    pub kind: Kind,
    pub subject: String,
    pub client: Option<ClientId>,
    pub object: ObjectRef,
    /// The workloads that own a Pod, nearest first.
    pub owners: Vec<ObjectRef>,
    /// Separates the problems of one subject that have different causes.
    pub cause: String,
    pub details: Vec<String>,
    pub advice: &'static str,
}

/// Groups the problems that differ only in their objects and details.
pub(in crate::analysis) fn group(mut problems: Vec<Problem>, clients: &Clients<'_>) -> Vec<Unresolved> {
    problems.sort_by(|a, b| (&a.object, &a.details).cmp(&(&b.object, &b.details)));
    let mut groups = BTreeMap::new();
    for Problem { kind, subject, client, object, cause, details, advice, .. } in problems {
        let client = client.map(|client| clients.describe(clients.identity(client)));
        let key = (kind, object.qualified_resource(), subject.clone(), client.clone(), cause, advice);
        let item = groups.entry(key).or_insert(Unresolved { kind, subject, client, objects: vec![], details, advice });
        if item.objects.last() != Some(&object) {
            item.objects.push(object);
        }
    }
    groups.into_values().collect()
}
