//! A watch-backed cache of one resource.

mod monitor;
mod objects;
pub(crate) mod progress;
mod reflector;

pub use monitor::Monitor;
pub use objects::key;

use crate::{Api, Error};
use object::Value;
use object::selector::Labels;
use objects::Objects;
use parking_lot::{Mutex, RwLock};
use progress::Progress;
use reflector::{Reduce, Versions};
use std::sync::Arc;
use tokio::sync::watch;
use tokio::task::AbortHandle;

/// The index of every cache by the uids in `ownerReferences`; see [`Cache::owned_by`].
const OWNER: &str = "owner";

/// The objects that a cache holds.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Selection {
    /// The namespace; empty for all.
    pub namespace: String,
    /// A label selector; empty for all.
    pub label_selector: String,
    /// A field selector; empty for all.
    pub field_selector: String,
    /// Whether to cache only metadata.
    pub metadata_only: bool,
}

/// A change of one object.
#[derive(Clone, Debug)]
pub struct Change {
    /// The object before; nothing when it came.
    pub old: Option<Arc<Value>>,
    /// The object after; nothing when it went.
    pub new: Option<Arc<Value>>,
}

impl Change {
    /// The object after, or, when it went, as it was last.
    pub fn object(&self) -> &Value {
        static NONE: Value = Value::Null;
        self.new.as_deref().or(self.old.as_deref()).unwrap_or(&NONE)
    }

    /// The object's `NAMESPACE/NAME`, or `NAME`.
    pub fn key(&self) -> String {
        key(self.object())
    }

    /// Whether the object went.
    pub fn is_deletion(&self) -> bool {
        self.new.is_none()
    }
}

type Subscriber = Box<dyn Fn(&Change) + Send + Sync>;

/// A watch-backed cache of one resource. Its objects have no `managedFields`, and are shared and immutable.
///
/// It lists and watches in the background until it is dropped. Failures are retried with a backoff of up to 30 seconds,
/// during which it retains its objects.
pub struct Cache {
    shared: Arc<Shared>,
    task: Option<AbortHandle>,
}

struct Shared {
    api: Option<Api>,
    progress: Mutex<Progress>,
    objects: RwLock<Objects>,
    /// This lock is also held while a change is applied and delivered, so that a subscriber sees each change exactly
    /// once.
    subscribers: Mutex<Vec<Subscriber>>,
    synced: watch::Sender<bool>,
    /// Why the cache cannot follow the server.
    problem: Mutex<Option<String>>,
}

impl std::fmt::Debug for Cache {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Cache").field("objects", &self.len()).finish_non_exhaustive()
    }
}

impl Drop for Cache {
    fn drop(&mut self) {
        if let Some(task) = &self.task {
            task.abort();
        }
        self.shared.progress.lock().close();
    }
}

impl Shared {
    fn new(api: Option<Api>) -> Arc<Self> {
        let objects = RwLock::default();
        Arc::new(Shared {
            api,
            progress: Mutex::default(),
            objects,
            subscribers: Mutex::default(),
            synced: watch::channel(false).0,
            problem: Mutex::default(),
        })
    }

    /// An object came or changed.
    fn put(&self, object: Value) {
        let subscribers = self.subscribers.lock();
        let change = self.objects.write().put(object);
        tell(&subscribers, &change);
    }

    /// An object went.
    fn remove(&self, key: &str) {
        let subscribers = self.subscribers.lock();
        let old = self.objects.write().remove(key);
        if old.is_some() {
            tell(&subscribers, &Change { old, new: None });
        }
    }

    /// Replaces all objects with those of a list.
    fn replace(&self, items: Vec<Value>, version: &str) {
        let subscribers = self.subscribers.lock();
        let changes = self.objects.write().replace(items);
        changes.iter().for_each(|change| tell(&subscribers, change));
        self.progress.lock().end_list(version);
        self.synced.send_replace(true);
    }
}

fn tell(subscribers: &[Subscriber], change: &Change) {
    subscribers.iter().for_each(|subscriber| subscriber(change));
}

impl Cache {
    /// Opens a cache; it fills in the background. Must be called inside a runtime.
    pub fn open(api: Api, selection: Selection) -> Arc<Cache> {
        Cache::start(api, selection, None, Versions::Fixed)
    }

    /// Opens a cache like [`Cache::open`], but stores each object after applying `reduce`. Indexes also see the reduced
    /// object.
    pub fn open_reduced(api: Api, selection: Selection, reduce: fn(&mut Value)) -> Arc<Cache> {
        Cache::start(api, selection, Some(reduce), Versions::Fixed)
    }

    /// Opens a cache like [`Cache::open`] that switches to another version when its own is no longer served. The reader
    /// must understand every version. A cache of metadata always does this.
    #[doc(hidden)]
    pub fn open_any_version(api: Api, selection: Selection) -> Arc<Cache> {
        Cache::start(api, selection, None, Versions::Any)
    }

    fn start(api: Api, selection: Selection, reduce: Reduce, versions: Versions) -> Arc<Cache> {
        // Metadata is the same in every version.
        let versions = if selection.metadata_only { Versions::Any } else { versions };
        let shared = Shared::new(Some(api.clone()));
        api.client().followers().register(&api, &selection, &shared);
        if let Some(monitor) = api.client().monitor() {
            monitor.register(&shared);
        }
        let task = tokio::spawn(reflector::run(api, selection, reduce, versions, shared.clone()));
        Arc::new(Cache { shared, task: Some(task.abort_handle()) })
    }

    /// A cache of these objects, which no server changes: for tests.
    pub fn of(items: Vec<Value>) -> Arc<Cache> {
        let shared = Shared::new(None);
        shared.replace(items, "");
        Arc::new(Cache { shared, task: None })
    }

    /// Returns the API that fills the cache, or `None` for a cache made by [`Cache::of`].
    pub fn api(&self) -> Option<&Api> {
        self.shared.api.as_ref()
    }

    /// Whether everything that was there is in the cache.
    pub fn is_synced(&self) -> bool {
        *self.shared.synced.borrow()
    }

    /// Waits until everything that was there is in the cache.
    pub async fn synced(&self) {
        // The sender lives as long as the cache.
        let _ = self.shared.synced.subscribe().wait_for(|synced| *synced).await;
    }

    /// Subscribes to all changes, starting with the existing objects. Calls are sequential and block others, so the
    /// subscriber should only enqueue work, and must not subscribe.
    pub fn subscribe(&self, subscriber: impl Fn(&Change) + Send + Sync + 'static) {
        let mut subscribers = self.shared.subscribers.lock();
        for object in self.list() {
            subscriber(&Change { old: None, new: Some(object) });
        }
        subscribers.push(Box::new(subscriber));
    }

    /// An object.
    pub fn get(&self, namespace: &str, name: &str) -> Option<Arc<Value>> {
        if namespace.is_empty() {
            return self.get_key(name);
        }
        self.get_key(&format!("{namespace}/{name}"))
    }

    /// The object of a key, `NAMESPACE/NAME` or `NAME`.
    pub fn get_key(&self, key: &str) -> Option<Arc<Value>> {
        self.shared.objects.read().get(key)
    }

    /// All objects, by namespace and name.
    pub fn list(&self) -> Vec<Arc<Value>> {
        self.shared.objects.read().list()
    }

    /// How many objects there are.
    pub fn len(&self) -> usize {
        self.shared.objects.read().len()
    }

    /// Whether there are no objects.
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// The objects of a namespace, by name.
    pub fn in_namespace(&self, namespace: &str) -> Vec<Arc<Value>> {
        self.shared.objects.read().in_namespace(namespace)
    }

    /// The objects of a namespace (empty: of all) whose labels satisfy a selector, by name.
    pub fn select(&self, namespace: &str, labels: &Labels) -> Vec<Arc<Value>> {
        let mut found = if namespace.is_empty() { self.list() } else { self.in_namespace(namespace) };
        found.retain(|object| labels.matches_object(object));
        found
    }

    /// The objects one of whose owners has this uid.
    pub fn owned_by(&self, uid: &str) -> Vec<Arc<Value>> {
        self.index(OWNER, owner_uids);
        self.indexed(OWNER, uid)
    }

    /// Adds an index unless one of this name exists. `texts` returns the index keys of an object.
    pub fn index(&self, name: &'static str, texts: fn(&Value) -> Vec<String>) {
        if !self.shared.objects.read().has_index(name) {
            self.shared.objects.write().add_index(name, texts);
        }
    }

    /// Returns the number of objects that an index has under a text.
    #[doc(hidden)]
    pub fn count_indexed(&self, index: &str, text: &str) -> usize {
        self.shared.objects.read().count(index, text)
    }

    /// The objects that an index has under this text, by namespace and name.
    pub fn indexed(&self, index: &str, text: &str) -> Vec<Arc<Value>> {
        self.shared.objects.read().indexed(index, text)
    }
}

/// The uids in `ownerReferences`.
fn owner_uids(object: &Value) -> Vec<String> {
    let references = object.metadata().and_then(|m| m.get("ownerReferences")).and_then(Value::as_array);
    let uids = references.unwrap_or_default().iter().filter_map(|r| r.str_at(&["uid"]));
    uids.map(str::to_owned).collect()
}

/// Returns whether an error requires a relist.
fn is_outdated(error: &Error) -> bool {
    error.is_expired() || error.reason() == "Gone"
}

#[cfg(test)]
mod tests {
    use super::*;
    use object::json;

    fn object(namespace: &str, name: &str, owner: &str) -> Value {
        let text = format!(
            r#"{{"metadata":{{"namespace":"{namespace}","name":"{name}","labels":{{"n":"{name}"}},"ownerReferences":[{{"uid":"{owner}"}}]}}}}"#
        );
        json::parse(text.as_bytes()).unwrap()
    }

    fn names(objects: &[Arc<Value>]) -> Vec<&str> {
        objects.iter().map(|o| o.name()).collect()
    }

    #[test]
    fn objects_are_found_by_namespace_owner_and_labels() {
        let cache = Cache::of(vec![object("a", "x", "1"), object("a", "y", "2"), object("a-b", "x", "1")]);
        assert_eq!(names(&cache.in_namespace("a")), ["x", "y"]);
        assert_eq!(cache.owned_by("1").len(), 2);
        assert_eq!(names(&cache.select("a", &Labels::parse("n=y").unwrap())), ["y"]);
        cache.shared.put(object("a", "x", "2"));
        assert_eq!(names(&cache.owned_by("1")), ["x"]);
        assert_eq!(names(&cache.owned_by("2")), ["x", "y"]);
        cache.shared.remove("a/y");
        assert_eq!(names(&cache.owned_by("2")), ["x"]);
        assert!(cache.get("a", "y").is_none());
    }

    #[test]
    fn subscribers_are_told_what_is_there_and_what_changes() {
        let cache = Cache::of(vec![object("a", "x", "1")]);
        let told = Arc::new(Mutex::new(Vec::new()));
        let log = told.clone();
        cache.subscribe(move |c| log.lock().push((c.key(), c.old.is_some(), c.new.is_some())));
        cache.shared.replace(vec![object("a", "y", "1")], "");
        let expected = [("a/x", false, true), ("a/x", true, false), ("a/y", false, true)];
        let told = told.lock();
        assert_eq!(told.iter().map(|(k, o, n)| (k.as_str(), *o, *n)).collect::<Vec<_>>(), expected);
    }
}
