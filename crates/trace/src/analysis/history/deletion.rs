//! The causes of deletions by the garbage collector, the namespace controller and the CRD finalizer.

use super::Outcome;
use crate::analysis::{Client, ObjectRef, Time};
use crate::record::{Effect, Request};
use serde::Serialize;
use std::collections::{HashMap, HashSet};

/// Bounds a chain of causes, because owner references can form a cycle.
const MAX_CAUSES: usize = 16;

/// An earlier deletion that led to another.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(tag = "type", rename_all = "camelCase")]
pub enum Cause {
    /// A related object was deleted.
    Deleted {
        /// Its relation to the object whose deletion followed.
        relation: Relation,
        /// The related object.
        object: ObjectRef,
        /// The client that deleted it.
        client: Client,
        /// The time of that request.
        time: Time,
    },
    /// An owner reference specifies a UID that no object in the trace has.
    UnknownOwner {
        /// The UID.
        uid: String,
    },
}

/// The relation between two objects that propagates a deletion.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub enum Relation {
    /// The owner, whose dependents the garbage collector deletes.
    Owner,
    /// The Namespace.
    Namespace,
    /// The CustomResourceDefinition.
    Definition,
}

/// The request that started an object's deletion.
struct Deletion {
    object: ObjectRef,
    owner: String,
    client: Client,
    time: Time,
    revision: u64,
    /// Whether Kubernetes deleted the object, as opposed to a client that chose to.
    is_cascade: bool,
    is_collection: bool,
}

/// The deletions on one server.
#[derive(Default)]
pub(super) struct Deletions {
    by_uid: HashMap<String, Deletion>,
    /// The UID of each Namespace and CRD, with the revision at which it appeared.
    containers: HashMap<ObjectRef, Vec<(u64, String)>>,
    seen: HashSet<String>,
}

impl Deletions {
    pub fn observe(&mut self, request: &Request, effect: &Effect) {
        if !self.seen.contains(&effect.uid) {
            self.seen.insert(effect.uid.clone());
            if matches!(effect.resource.as_str(), "namespaces" | "customresourcedefinitions") {
                self.containers.entry(ObjectRef::of(effect)).or_default().push((effect.after, effect.uid.clone()));
            }
        }
        let is_deletion = matches!(Outcome::of(effect), Outcome::Terminating | Outcome::Deleted);
        if !is_deletion || self.by_uid.get(&effect.uid).is_some_and(|first| first.revision <= effect.after) {
            return;
        }
        let is_controller_manager = request.agent.starts_with("kube-controller-manager");
        let deletion = Deletion {
            object: ObjectRef::of(effect),
            owner: effect.owner.clone(),
            client: Client::of(request),
            time: Time(request.time),
            revision: effect.after,
            is_cascade: request.builtin || is_controller_manager || request.resource != effect.resource,
            is_collection: request.verb == "deletecollection",
        };
        self.by_uid.insert(effect.uid.clone(), deletion);
    }

    /// Returns the causes of the deletion that started at a revision, nearest first.
    pub fn causes(&self, uid: &str, revision: u64) -> Vec<Cause> {
        let mut causes = Vec::new();
        let mut next = self.by_uid.get(uid).filter(|deletion| deletion.revision == revision);
        while let Some(deletion) = next.take().filter(|deletion| deletion.is_cascade && causes.len() < MAX_CAUSES) {
            if let Some((relation, cause)) = self.predecessor(deletion) {
                let (object, client) = (cause.object.clone(), cause.client.clone());
                causes.push(Cause::Deleted { relation, object, client, time: cause.time });
                next = Some(cause);
            } else if !deletion.owner.is_empty() && !self.seen.contains(&deletion.owner) {
                causes.push(Cause::UnknownOwner { uid: deletion.owner.clone() });
            }
        }
        causes
    }

    fn predecessor(&self, deletion: &Deletion) -> Option<(Relation, &Deletion)> {
        let earlier = |uid: &String| self.by_uid.get(uid).filter(|other| other.revision < deletion.revision);
        let container = |group: &str, resource: &str, name: String| {
            let object = ObjectRef { group: group.into(), resource: resource.into(), namespace: String::new(), name };
            let (_, uid) = self.containers.get(&object)?.iter().rfind(|(since, _)| *since < deletion.revision)?;
            earlier(uid)
        };
        let object = &deletion.object;
        let owner = earlier(&deletion.owner).filter(|_| !deletion.is_collection).map(|cause| (Relation::Owner, cause));
        owner.or_else(|| Some((Relation::Namespace, container("", "namespaces", object.namespace.clone())?))).or_else(
            || {
                let crd = container("apiextensions.k8s.io", "customresourcedefinitions", object.qualified_resource());
                Some((Relation::Definition, crd?))
            },
        )
    }
}
