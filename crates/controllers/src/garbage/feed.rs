//! The feed of all objects from the store.

use super::graph::{Deletion, Effects, Graph, Seen};
use super::identity::{Type, Uid, references};
use apiserver::Server;
use apiserver::catalogue;
use apiserver::registry::Stored;
use bytes::Bytes;
use object::{Map, Value};
use parking_lot::Mutex;
use std::collections::{BTreeSet, HashMap, HashSet};
use std::sync::Arc;
use std::time::Duration;
use store::{Entry, Event, ListOptions, Range};

/// The key prefix of all objects.
const ALL: &str = "/registry/";
/// How many objects are read in one piece.
const PAGE: usize = 1000;
/// How long to wait when the store cannot be read.
const PAUSE: Duration = Duration::from_secs(1);
/// The verbs that a resource must support for its objects to be collected.
const VERBS: [&str; 3] = ["delete", "list", "watch"];
/// The metadata fields that are read.
const PARTS: [&str; 4] = ["deletionTimestamp", "finalizers", "ownerReferences", "uid"];

/// Keeps the graph in sync with the store, and passes on the resulting work.
pub(super) struct Feed<F> {
    pub(super) server: Arc<Server>,
    pub(super) graph: Arc<Mutex<Graph>>,
    pub(super) effects: F,
    pub(super) types: Types,
}

/// The collected resources by key prefix.
#[derive(Debug, Default)]
pub(super) struct Types {
    generation: Option<u64>,
    by_prefix: HashMap<String, Arc<Type>>,
}

impl<F: Fn(Effects) + Send> Feed<F> {
    pub(super) async fn run(mut self) {
        loop {
            let error = self.follow().await;
            tracing::debug!(error, "the garbage collector is relisting all objects");
            tokio::time::sleep(PAUSE).await;
        }
    }

    /// Lists all objects and then follows changes. Returns the reason why it cannot continue.
    async fn follow(&mut self) -> String {
        self.types.refresh(&self.server);
        let revision = match self.load(ALL).await {
            Ok(revision) => revision,
            Err(error) => return error.to_string(),
        };
        let store = self.server.store().clone();
        let mut watch = match store.watch(&Range::prefix(ALL), revision).await {
            Ok(watch) => watch,
            Err(error) => return error.to_string(),
        };
        loop {
            let batch = match watch.next().await {
                Ok(batch) => batch,
                Err(error) => return error.to_string(),
            };
            for prefix in self.types.refresh(&self.server) {
                if let Err(error) = self.load(&prefix).await {
                    return error.to_string();
                }
            }
            for event in batch.events.iter() {
                self.event(event);
            }
        }
    }

    fn event(&self, event: &Event) {
        let seen = match (&event.value, self.types.of_key(&event.key)) {
            (None, _) => None,
            (Some(_), None) => return,
            (Some(value), Some(ty)) => read(ty, &event.key, value),
        };
        let mut graph = self.graph.lock();
        if event.value.as_ref().is_some_and(is_unreadable) {
            graph.unreadable.insert(event.key.clone());
            return;
        }
        let mut old = event.previous.as_ref().and_then(uid);
        if graph.unreadable.contains(&event.key) {
            old = graph.unreadable_uids().find(|(_, key)| **key == *event.key).map(|(uid, _)| uid.clone());
            graph.unreadable.remove(&event.key);
        }
        // The UID at a key also changes when one write replaces the object.
        if let Some(old) = old.filter(|old| event.value.is_none() || seen.as_ref().is_some_and(|new| new.uid != *old)) {
            (self.effects)(graph.gone(&old));
        }
        if let Some(seen) = seen {
            (self.effects)(graph.seen(seen));
        }
    }

    /// Inserts objects into the graph. Their owners are linked once all objects are known, so that existing owners are
    /// not looked up. Returns the objects that need further processing, or all of them if `all` indicates that some may
    /// be known in another state.
    fn insert(&self, entries: &[Entry], all: bool) -> Vec<Seen> {
        let mut graph = self.graph.lock();
        let mut out = Vec::new();
        for entry in entries {
            let Some(ty) = self.types.of_key(&entry.key) else { continue };
            let Some(seen) = read(ty, &entry.key, &entry.value) else { continue };
            graph.insert(seen.uid.clone(), ty, &entry.key);
            if all || !seen.owners.is_empty() || seen.deletion.began {
                out.push(seen);
            }
        }
        out
    }

    /// Reads all objects under a key prefix, and returns the revision of the read. Objects of the graph that are
    /// missing from it count as deleted.
    async fn load(&self, prefix: &str) -> Result<u64, store::ReadError> {
        let range = Range::prefix(prefix);
        let mut options = ListOptions { limit: PAGE, ..ListOptions::default() };
        let again = self.graph.lock().uids().next().is_some();
        let (mut linked, mut unreadable) = (Vec::new(), BTreeSet::new());
        // This waits for the writes of other servers. The pages come from the replica, which includes unreadable objects.
        self.server.store().count(&range).await?;
        let revision = loop {
            let page = self.server.store().replica().list(&range, &options)?;
            let failed = page.entries.iter().filter(|e| is_unreadable(&e.value) && self.types.of_key(&e.key).is_some());
            unreadable.extend(failed.map(|entry| entry.key.clone()));
            linked.extend(self.insert(&page.entries, again));
            if page.remaining == 0 {
                break page.revision;
            }
            options.after = page.entries.last().map(|e| e.key.clone());
            options.at = Some(page.revision);
            tokio::task::yield_now().await;
        };
        let effects = link(&mut self.graph.lock(), prefix, linked, unreadable, again);
        effects.into_iter().for_each(&self.effects);
        Ok(revision)
    }
}

/// Adds the references that a list of `prefix` has found, and replaces its `unreadable` keys. `again` means that the graph
/// had objects before the list.
///
/// This must be one step: a worker that orphaned an owner in between would miss dependents, which would then be collected.
fn link(
    graph: &mut Graph,
    prefix: &str,
    linked: Vec<Seen>,
    mut unreadable: BTreeSet<Arc<str>>,
    again: bool,
) -> Vec<Effects> {
    graph.unreadable.retain(|key| !key.starts_with(prefix));
    graph.unreadable.append(&mut unreadable);
    let mut gone = Vec::new();
    if again && prefix == ALL {
        let unreadable = graph.unreadable_uids().map(|(uid, _)| uid);
        let found: HashSet<&Uid> = linked.iter().map(|seen| &seen.uid).chain(unreadable).collect();
        gone.extend(graph.uids().filter(|uid| !found.contains(uid)).cloned());
    }
    let mut effects: Vec<Effects> = linked.into_iter().map(|seen| graph.seen(seen)).collect();
    effects.extend(gone.iter().map(|uid| graph.gone(uid)));
    effects.retain(|effects| *effects != Effects::default());
    effects
}

impl Types {
    /// Updates the served resources, and returns the prefixes of the new ones.
    fn refresh(&mut self, server: &Server) -> Vec<String> {
        let served = server.catalogue();
        if self.generation == Some(served.generation()) {
            return Vec::new();
        }
        self.generation = Some(served.generation());
        let mut now = HashMap::new();
        // The preferred version comes first.
        let resources = served.resources().filter(|r| VERBS.iter().all(|verb| r.verbs.contains(verb)));
        let events = |r: &catalogue::Resource| r.plural == "events" && matches!(&*r.group, "" | "events.k8s.io");
        for resource in resources.filter(|r| !events(r)) {
            let prefix = resource.storage.prefix.as_str();
            if now.contains_key(prefix) {
                continue;
            }
            let ty = Type {
                api_version: resource.api_version(),
                kind: resource.kind.clone(),
                prefix: prefix.to_owned(),
                namespaced: resource.namespaced,
            };
            let held = self.by_prefix.get(prefix).filter(|held| ***held == ty).cloned();
            now.insert(prefix.to_owned(), held.unwrap_or_else(|| Arc::new(ty)));
        }
        let new = now.keys().filter(|prefix| !self.by_prefix.contains_key(*prefix)).cloned().collect();
        self.by_prefix = now;
        new
    }

    /// The type of the object at a key, if it is collected.
    fn of_key(&self, key: &str) -> Option<&Arc<Type>> {
        let rest = key.strip_prefix(ALL)?;
        // Most prefixes have one part, those of other groups have two.
        let first = ALL.len() + rest.find('/')? + 1;
        if let Some(found) = self.by_prefix.get(key.get(..first)?) {
            return Some(found);
        }
        let second = first + key.get(first..)?.find('/')? + 1;
        self.by_prefix.get(key.get(..second)?)
    }
}

fn is_unreadable(value: &Bytes) -> bool {
    Stored::read(value.clone()).is_none()
}

fn uid(value: &Bytes) -> Option<Uid> {
    Stored::read(value.clone())?.uid().map(|uid| Uid::new(&uid))
}

fn read(ty: &Arc<Type>, key: &Arc<str>, value: &Bytes) -> Option<Seen> {
    let metadata = Stored::read(value.clone())?.metadata_of(&PARTS);
    let uid = metadata.get("uid").and_then(Value::as_str).map(Uid::new)?;
    let owners = references(metadata.get("ownerReferences"));
    Some(Seen { uid, ty: ty.clone(), key: key.clone(), owners, deletion: deletion(&metadata) })
}

fn deletion(metadata: &Map) -> Deletion {
    let began = metadata.get("deletionTimestamp").is_some_and(|t| !t.is_null());
    let finalizers = metadata.get("finalizers").and_then(Value::as_array).unwrap_or_default();
    let has = |name: &str| began && finalizers.iter().any(|f| f.as_str() == Some(name));
    Deletion { began, orphans: has(super::ORPHAN), foreground: has(super::FOREGROUND) }
}
