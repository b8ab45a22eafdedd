//! Follows the store of a run, and records the author of each change.

use super::read_back::LostField;
use super::{Rejection, secrets};
use crate::checks::Strictness;
use crate::invariant::Monitor;
use crate::perturbation::Point;
use crate::state::{
    Change, Checkpoint, Id, Object, Passwords, Rules, Symbols, Version, differing, is_lock, is_within, items,
    mentions_volume, text, uuids,
};
use apiserver::registry::Stored;
use bytes::Bytes;
use confidential::Redactor;
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;
use store::{Event, Key, Range, Revision, Store, Watch, WatchError};

/// The number of versions that a step keeps of one object. It bounds the memory if an operator writes in a loop.
const MAX_VERSIONS: usize = 64;

/// The objects of a cluster and their history. Objects from the server's start-up appear once they change.
pub(crate) struct Journal {
    watch: Watch,
    rules: Rules,
    objects: BTreeMap<Key, Arc<Object>>,
    /// The values that the cluster has allocated.
    symbols: Symbols,
    /// The whole objects in which checkpoints replace those values.
    originals: BTreeMap<Key, Value>,
    /// The first versions of the Pods of workloads.
    new_pods: BTreeMap<Key, Arc<Object>>,
    /// The UIDs of deleted objects.
    gone: BTreeSet<String>,
    /// The UIDs of objects that were created for deleted owners. Any cache causes them, and they are collected at once.
    stillborn: BTreeSet<String>,
    /// The warnings about volumes that custom resources have got in the steps that created them.
    initial_warnings: BTreeSet<(Id, String)>,
    /// The creations and deletions since the last checkpoint.
    recent: Checkpoint,
    /// The changes of compared fields, in order.
    pub commits: Vec<Commit>,
    /// How often each child was created that blocks the foreground deletion of its owner.
    pub late_blockers: BTreeMap<Id, usize>,
    /// The locks of leader elections.
    pub locks: BTreeSet<Key>,
    /// The values of the Secrets, which other objects may copy.
    pub secrets: Redactor,
    credentials: secrets::Credentials,
    pub monitor: Monitor,
    /// The steps, faults and failed writes.
    remarks: Vec<(Revision, Line)>,
}

pub(crate) struct Commit {
    pub revision: Revision,
    pub id: Id,
    pub effect: Effect,
    pub change: Change,
    is_derived: bool,
    /// Whether it creates a derived object, or changes a part of one that no state shows.
    pub is_uncompared: bool,
    /// The workload whose Pods it stops, or the Pod if that has no workload.
    pub stops: Option<Id>,
    /// The client and its request, unless a built-in controller made the change.
    pub request: Option<String>,
}

#[derive(PartialEq, Eq)]
pub(crate) enum Effect {
    Created,
    /// Has the first of the changed fields.
    Updated(String),
    Deleted,
}

/// A line in the history of a run.
#[derive(Clone, Debug)]
pub(crate) struct Line {
    pub topic: Topic,
    pub text: String,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Topic {
    Step,
    Fault,
    Change(Id),
    Failure(Id),
}

/// A request that changed a compared field.
#[derive(Clone, Debug)]
pub(crate) struct Write {
    pub verb: &'static str,
    pub resource: String,
    pub id: Id,
    pub revision: Revision,
    pub change: Change,
    /// Whether it specifies a resourceVersion, so that it can get a conflict.
    pub is_locked: bool,
    /// Whether no state shows it, because its object counts as derived.
    pub is_uncompared: bool,
}

/// A get, a list or a watch of the operator. Discovery has its path in the place of a resource.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Read {
    pub verb: &'static str,
    pub resource: String,
    /// `NAMESPACE/NAME`, unless it is a list.
    pub object: Option<String>,
}

impl Read {
    pub fn matches(&self, point: &Point) -> bool {
        self.verb == point.verb
            && self.resource == point.resource
            && (point.object.is_none() || point.object == self.object)
    }
}

impl Write {
    pub fn is_deletion(&self) -> bool {
        self.verb.starts_with("delete")
    }

    /// Returns whether it deletes an object. The deletion of a collection has the name of only one of its objects.
    pub fn deletes(&self, id: &Id) -> bool {
        let is_in_collection = self.id.is_beside(id);
        self.is_deletion() && self.id == *id || self.verb == "deletecollection" && is_in_collection
    }

    pub fn matches(&self, point: &Point) -> bool {
        self.verb == point.verb
            && self.resource == point.resource
            && point.object.iter().all(|it| *it == self.id.path())
    }
}

/// The activity of the clients during one step.
#[derive(Clone, Debug, Default)]
pub(crate) struct Activity {
    /// The revision at the start.
    pub revision: Revision,
    pub writes: Vec<Write>,
    pub user_writes: Vec<Write>,
    /// The fields that the user has written, and that do not read back.
    pub lost_fields: Vec<LostField>,
    /// How often the operator has sent each read.
    pub reads: BTreeMap<Read, usize>,
    /// The number of the operator's write requests, with those that changed nothing.
    pub attempts: usize,
    /// The resources that the operator began to watch.
    pub watched: BTreeSet<String>,
    /// The number of its open watches of each resource when the step ended.
    pub watching: BTreeMap<String, usize>,
    /// The resources whose watches have expired, and that it has not renewed although the references keep them open.
    pub unwatched: BTreeSet<String>,
    /// The resources of which it received events.
    pub notified: BTreeSet<String>,
    /// The resources that it listed with `resourceVersion=0`, which permits a stale result.
    pub cached: BTreeSet<String>,
    /// Its requests that can never succeed here, with their status codes.
    pub rejected: BTreeSet<Rejection>,
    /// The rejected requests, of this step or an earlier one, that it had not made up for when the step ended.
    pub unresolved: BTreeSet<Rejection>,
    /// The names of the resources whose reconciliation kept failing when the step ended.
    pub failing: BTreeSet<String>,
    /// How long the last state of the step has lasted.
    pub rest: Duration,
    /// The revision of a state that has changed again although it had lasted for `--settle`.
    pub settled_at: Option<Revision>,
}

impl Activity {
    pub fn count_reads(&self, point: &Point) -> usize {
        self.reads.iter().filter(|(read, _)| read.matches(point)).map(|(_, count)| count).sum()
    }

    /// Returns the writes after which a crash leaves work undone, because another object is written later. A status can
    /// be derived again, so it is no such work.
    pub fn partial_writes(&self) -> impl Iterator<Item = &Write> {
        let is_partial = |(index, write): &(usize, &Write)| {
            self.writes[index + 1..].iter().any(|later| later.id != write.id && !later.resource.ends_with("/status"))
        };
        self.writes.iter().enumerate().filter(is_partial).map(|(_, write)| write)
    }
}

impl Journal {
    pub async fn open(store: &dyn Store, rules: Rules, monitor: Monitor) -> Result<Journal, WatchError> {
        let watch = store.watch(&Range::prefix("/registry/"), store.revision()).await?;
        let symbols = Symbols::new(rules.literals.clone());
        let (objects, originals, new_pods, gone, stillborn, recent, commits, locks, secrets, remarks) =
            Default::default();
        Ok(Journal {
            watch,
            rules,
            objects,
            symbols,
            originals,
            new_pods,
            gone,
            stillborn,
            initial_warnings: BTreeSet::new(),
            recent,
            commits,
            late_blockers: BTreeMap::new(),
            locks,
            secrets,
            credentials: secrets::Credentials::default(),
            monitor,
            remarks,
        })
    }

    /// Reads the writes since the last call. An error is permanent.
    pub fn catch_up(&mut self) -> Result<(), WatchError> {
        while let Some(batch) = self.watch.try_next()? {
            for event in batch.events.iter() {
                if event.key.starts_with("/registry/events/") {
                    event.value.iter().filter_map(volume_warning).for_each(|warning| self.note_warning(warning));
                } else {
                    self.record(event);
                }
            }
        }
        Ok(())
    }

    /// Records a warning about a volume. One that a new resource gets too says nothing about an edit.
    fn note_warning(&mut self, warning: (Id, String)) {
        if self.recent.created.iter().any(|new| new.id == warning.0) {
            self.initial_warnings.insert(warning);
        } else if !self.initial_warnings.contains(&warning) {
            self.recent.volume_warnings.insert(warning.0);
        }
    }

    pub fn revision(&self) -> Revision {
        self.watch.delivered()
    }

    pub fn objects(&self) -> impl Iterator<Item = &Arc<Object>> {
        self.objects.values().filter(|object| !object.is_derived)
    }

    /// Returns whether a workload or a Job has created a Pod.
    pub fn has_derived_pods(&self) -> bool {
        !self.new_pods.is_empty()
    }

    /// Returns whether a namespace is being deleted, or is gone.
    pub fn is_namespace_deleted(&self, name: &str) -> bool {
        let is_namespace = |id: &Id| id.builtin_kind() == "Namespace" && id.name == name;
        match self.objects().find(|object| is_namespace(&object.id)) {
            Some(namespace) => namespace.is_terminating(),
            None => self.commits.iter().any(|commit| is_namespace(&commit.id)),
        }
    }

    pub fn checkpoint(&self) -> Checkpoint {
        Checkpoint { objects: self.resolved_objects(), ..self.recent.clone() }
    }

    /// Returns the checkpoint, and starts the next one.
    pub fn take_checkpoint(&mut self) -> Checkpoint {
        let next = Checkpoint { volume_warnings: self.recent.volume_warnings.clone(), ..Checkpoint::default() };
        Checkpoint { objects: self.resolved_objects(), ..std::mem::replace(&mut self.recent, next) }
    }

    /// Returns the compared objects, with symbols in the place of allocated values.
    fn resolved_objects(&self) -> Vec<Arc<Object>> {
        let resolve = |key: &Key, object: &Object| {
            let Object { fields, exact, .. } = self.rules.reduce(self.symbols.resolve(self.originals.get(key)?)?)?;
            Some(Arc::new(Object { fields, exact, ..object.clone() }))
        };
        let compared = self.objects.iter().filter(|(_, object)| !object.is_derived);
        let mut objects = Vec::from_iter(compared.map(|(key, it)| resolve(key, it).unwrap_or_else(|| it.clone())));
        for (workload, path) in self.relabeled_pods().filter(|(id, path)| !self.rules.ignores(id, path)) {
            for object in objects.iter_mut().filter(|object| object.id == workload) {
                let count = Arc::make_mut(object).fields.entry(path.clone()).or_insert(0.into());
                *count = (count.as_u64().unwrap_or_default() + 1).into();
            }
        }
        objects
    }

    /// Returns a workload and a path for each label that was changed on one of its Pods, such as the role of a primary.
    /// The Pods are interchangeable, so the workload counts them.
    fn relabeled_pods(&self) -> impl Iterator<Item = (Id, String)> {
        let pods = self.new_pods.iter().filter_map(|(key, first)| Some((first, self.objects.get(key)?)));
        let pods = pods.filter(|(_, pod)| self.rules.strictness == Strictness::Strict && !pod.is_terminating());
        pods.flat_map(|(first, pod)| {
            differing(&first.fields, &pod.fields).filter_map(|(path, _, value)| {
                let label = path.strip_prefix(".metadata.labels.")?;
                Some((self.workload(pod)?, format!(".~pods.{label}={}", value.map_or("", text))))
            })
        })
    }

    /// Records the values that the cluster has allocated to an object, and keeps the object if it may quote others.
    fn note_allocations(&mut self, event: &Event, value: &Value) {
        self.symbols.note(value, event.value.is_some());
        if event.value.is_none() {
            self.originals.remove(&event.key);
        } else if self.rules.strictness == Strictness::Strict && value["kind"] != "CustomResourceDefinition" {
            self.originals.insert(event.key.clone(), value.clone());
        }
    }

    /// Records that the operator has stopped Pods of a workload by a write to an object.
    pub fn note_stop(&mut self, workload: Id, written: Id) {
        if written.builtin_kind() == "Pod" {
            self.recent.deleted_pods.insert(written, workload.clone());
        }
        self.recent.stopped.insert(workload);
    }

    pub fn remark(&mut self, topic: Topic, text: String) {
        self.remarks.push((self.revision(), Line { topic, text }));
    }

    /// Returns the remarks, the clients' changes and the deletions, in order.
    pub fn history(&self) -> Vec<Line> {
        let changes = self.commits.iter().filter_map(|commit| {
            let text = match (&commit.request, &commit.effect) {
                (Some(request), Effect::Updated(fields)) => format!("{request} {}: {fields}", commit.id.path()),
                (Some(request), _) => format!("{request} {}", commit.id.path()),
                (None, Effect::Deleted) if !commit.is_derived => format!("the cluster removes {}", commit.id),
                (None, _) => return None,
            };
            Some((commit.revision, Line { topic: Topic::Change(commit.id.clone()), text }))
        });
        let mut lines: Vec<_> = changes.chain(self.remarks.iter().cloned()).collect();
        lines.sort_by_key(|(revision, _)| *revision);
        lines.into_iter().map(|(_, line)| line).collect()
    }

    /// Returns the passwords that occur in the names of the objects which clients have written or have tried to write, and
    /// in those that the operator has requested during some `activities`.
    pub fn passwords_in_names(&self, activities: &[Activity], is_declared: impl Fn(&Id) -> bool) -> Passwords {
        let written = self.commits.iter().filter(|commit| commit.request.is_some()).map(|commit| &commit.id);
        let failed = self.remarks.iter().filter_map(|(_, line)| match &line.topic {
            Topic::Failure(id) => Some(id),
            _ => None,
        });
        let ids = BTreeSet::from_iter(written.chain(failed));
        let reads = activities.iter().flat_map(|activity| activity.reads.keys());
        let read = reads.filter_map(|read| read.object.as_deref()?.rsplit('/').next());
        let names = String::from_iter(ids.iter().map(|id| id.name.as_str()).chain(read).flat_map(|name| [name, "\n"]));
        let declared = String::from_iter(ids.iter().filter(|id| is_declared(id)).flat_map(|id| [&id.name, "\n"]));
        self.credentials.found_in(&self.secrets, &names, &declared)
    }

    /// Describes the latest change, and prefers a recent one by a client.
    pub fn last_change(&self) -> String {
        let commit = self.commits.iter().rev().take(50).find(|it| it.request.is_some()).or(self.commits.last());
        match commit {
            Some(Commit { id, effect: Effect::Updated(fields), .. }) => format!("{fields} of {id}"),
            Some(Commit { id, .. }) => format!("{id} is created or deleted"),
            None => String::new(),
        }
    }

    fn record(&mut self, event: &Event) {
        let Some(value) = event.value.as_ref().or(event.previous.as_ref()).and_then(parse) else { return };
        if is_lock(&value) && value["metadata"]["namespace"] != "kube-node-lease" {
            self.locks.insert(event.key.clone());
        }
        if event.value.is_none() {
            self.gone.insert(text(&value["metadata"]["uid"]).to_owned());
        }
        if value["kind"] == "Secret" {
            secrets::note(&mut self.secrets, &value);
            self.credentials.note(&value);
        }
        self.note_allocations(event, &value);
        let versions = [&event.previous, &event.value].map(|stored| Stored::read(stored.clone()?));
        let json = versions.each_ref().map(|stored| stored.as_ref().map(Stored::json));
        self.monitor.commit(&event.key, &Id::of(&value).to_string(), json, &self.secrets);
        let owners = items(&value["metadata"]["ownerReferences"]);
        let is_ownerless = !owners.is_empty() && owners.iter().all(|it| self.gone.contains(text(&it["uid"])));
        let is_blocker = event.previous.is_none() && self.blocks_deletion(owners);
        self.rules.note_schemas(&value);
        let Some(object) = self.rules.reduce(value) else { return };
        let object = Arc::new(Object { revision: event.revision, ..object });
        if is_blocker {
            *self.late_blockers.entry(object.stable_id()).or_default() += 1;
        }
        let previous = match event.value {
            Some(_) => self.objects.insert(event.key.clone(), object.clone()),
            None => self.objects.remove(&event.key),
        };
        let previous = previous.or_else(|| self.rules.reduce(parse(event.previous.as_ref()?)?).map(Arc::new));
        if let Some(previous) = previous.as_ref().filter(|_| !object.is_derived) {
            self.note_renewals(previous, &object, event.revision);
        }
        self.note_version(&object, event.value.is_some());
        let effect = match &previous {
            None => Effect::Created,
            Some(_) if event.value.is_none() => Effect::Deleted,
            Some(previous) if !self.rules.is_change(previous, &object) => return,
            Some(previous) => {
                for (path, old, _) in differing(&previous.fields, &object.fields).filter(|_| !object.is_derived) {
                    self.recent.updated.insert((object.id.clone(), path.clone()));
                    let old = old.and_then(Value::as_str);
                    self.recent.replaced.extend(old.map(|old| (object.id.clone(), path.clone(), old.to_owned())));
                }
                let paths = differing(&object.fields, &previous.fields).map(|(path, ..)| &path[1..]);
                Effect::Updated(paths.take(3).collect::<Vec<_>>().join(", "))
            }
        };
        let change = Change::of(previous.as_deref(), event.value.as_ref().map(|_| object.as_ref()));
        let stopped = previous.as_ref().filter(|old| old.stops_pods(event.value.as_ref().map(|_| object.as_ref())));
        let stops = stopped.and_then(|old| self.workload(old));
        let is_uncompared = object.is_derived && event.value.is_some() && hides_change(previous.as_deref(), &object);
        if effect == Effect::Created && object.is_derived && object.id.builtin_kind() == "Pod" {
            self.new_pods.insert(event.key.clone(), object.clone());
        }
        if effect == Effect::Created && is_ownerless {
            self.stillborn.insert(object.uid.clone());
        }
        if !object.is_derived && !self.stillborn.contains(&object.uid) {
            match previous {
                None => self.recent.created.push(object.clone()),
                Some(previous) if previous.is_terminating() => {}
                Some(_) if effect == Effect::Deleted || object.is_terminating() => {
                    self.recent.deleted.push(object.clone())
                }
                Some(_) => {}
            }
        }
        let (revision, id) = (event.revision, object.id.clone());
        self.commits.push(Commit {
            revision,
            id,
            effect,
            change,
            is_derived: object.is_derived,
            is_uncompared,
            stops,
            request: None,
        });
    }

    /// Returns whether a foreground deletion has to wait for a child with some owner references.
    fn blocks_deletion(&self, references: &[Value]) -> bool {
        let blocking = references.iter().filter(|reference| reference["blockOwnerDeletion"] == true);
        let mut owners = blocking.filter_map(|reference| self.objects().find(|object| reference["uid"] == object.uid));
        owners.any(|owner| owner.is_terminating() && owner.has_finalizer(Object::FOREGROUND))
    }

    fn note_version(&mut self, object: &Arc<Object>, exists: bool) {
        let versions = &mut self.recent.versions;
        let has_room = || versions.iter().filter(|it| it.object.id == object.id).count() < MAX_VERSIONS;
        if self.rules.strictness == Strictness::Strict && !object.is_derived && has_room() {
            versions.push(Version { object: object.clone(), exists });
        }
    }

    /// Returns the workload from which an object is derived, or else the object itself.
    fn workload(&self, object: &Object) -> Option<Id> {
        let owner = |child: &&Object| self.objects.values().map(Arc::as_ref).find(|it| child.is_owned_by(&it.id));
        // The longest chain is a Pod, a ReplicaSet and a Deployment.
        let root = std::iter::successors(Some(object), owner).take(3).find(|object| !object.is_derived)?;
        (root.id.group != "batch").then(|| root.id.clone())
    }

    /// Returns whether a field had a UUID that is not the UID of an object, and that has not moved to another field.
    fn loses_id(&self, old: &Object, new: &Object, path: &str) -> bool {
        let text = old.exact.printable(path).unwrap_or_default();
        let remains =
            |uuid: &str| new.digests.keys().any(|other| new.exact.printable(other).is_some_and(|it| it.contains(uuid)));
        uuids(&text).into_iter().any(|uuid| !self.symbols.knows(uuid) && !remains(uuid))
    }

    /// Records the digests that an update has changed.
    fn note_renewals(&mut self, old: &Object, new: &Object, revision: Revision) {
        for (path, ..) in differing(&old.digests, &new.digests).filter(|(_, old, new)| old.is_some() && new.is_some()) {
            if is_within(path, ".status") && !self.loses_id(old, new, path) {
                continue;
            }
            self.recent.renewed.push((new.id.clone(), path.clone()));
            // Otherwise, the history has the commit.
            if old.fields == new.fields {
                let text = format!("{} changes: a time, a UUID or an order in {}", new.id, &path[1..]);
                self.remarks.push((revision, Line { topic: Topic::Change(new.id.clone()), text }));
            }
        }
    }
}

/// Returns whether a new version of a derived object does more than to delete it, or to change its status or a Pod's labels.
fn hides_change(old: Option<&Object>, new: &Object) -> bool {
    let is_pod = new.id.builtin_kind() == "Pod";
    let is_shown = |path: &str| is_within(path, ".status") || is_pod && is_within(path, ".metadata.labels");
    !new.is_terminating() && old.is_none_or(|old| differing(&old.fields, &new.fields).any(|(path, ..)| !is_shown(path)))
}

/// Returns the custom resource of a stored Event and its text without numbers, if that is a warning about a volume.
fn volume_warning(stored: &Bytes) -> Option<(Id, String)> {
    let event = parse(stored).filter(|event| event["type"] == "Warning")?;
    let subject = &event["involvedObject"];
    let id = Id::of(&json!({"apiVersion": subject["apiVersion"], "kind": subject["kind"], "metadata": subject}));
    let words = format!("{} {}", text(&event["reason"]), text(&event["message"])).replace(char::is_numeric, "");
    (mentions_volume(&words) && id.builtin_kind().is_empty()).then_some((id, words))
}

fn parse(stored: &Bytes) -> Option<Value> {
    serde_json::from_slice(Stored::read(stored.clone())?.json()).ok()
}
