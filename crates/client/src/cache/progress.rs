//! How far a cache has followed the server, and waiting until it shows a write.

use super::{Selection, Shared};
use crate::{Api, Resource};
use object::Value;
use object::selector::{Fields, Labels};
use parking_lot::Mutex;
use std::collections::HashMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Weak};
use tokio::sync::oneshot;

/// The position of a cache in the server's history.
#[derive(Default)]
pub(super) struct Progress {
    /// The highest resource version of the latest list and the events since.
    version: u64,
    lists_begun: u64,
    /// The number of the latest list that is complete.
    listed: u64,
    is_closed: bool,
    /// Ends the watch that follows the latest list when it is dropped.
    watch: Option<oneshot::Sender<()>>,
    /// The tasks that wait for an event of an object, by its key.
    waiting: HashMap<String, Vec<oneshot::Sender<()>>>,
}

impl Progress {
    /// Returns a signal that a writer needs another list.
    pub fn begin_list(&mut self) -> oneshot::Receiver<()> {
        let (sender, receiver) = oneshot::channel();
        (self.lists_begun, self.watch) = (self.lists_begun + 1, Some(sender));
        receiver
    }

    pub fn end_list(&mut self, version: &str) {
        (self.version, self.listed) = (version.parse().unwrap_or_default(), self.lists_begun);
        self.waiting = HashMap::new();
    }

    pub fn event(&mut self, key: &str, version: &str) {
        // A proxy can deliver the events of different objects out of order.
        self.version = self.version.max(version.parse().unwrap_or_default());
        self.waiting.remove(key);
    }

    pub fn close(&mut self) {
        self.is_closed = true;
        self.waiting.clear();
    }
}

/// The open caches of one server.
#[derive(Default)]
pub(crate) struct Followers {
    opened: AtomicU64,
    by_plural: Mutex<HashMap<String, Vec<Arc<Follower>>>>,
}

impl Followers {
    pub(super) fn register(&self, api: &Api, selection: &Selection, shared: &Arc<Shared>) {
        // The server rejects a selector that cannot be parsed, so that such a cache never shows anything.
        let (Ok(labels), Ok(fields)) =
            (Labels::parse(&selection.label_selector), Fields::parse(&selection.field_selector))
        else {
            return;
        };
        let mut all = self.by_plural.lock();
        let followers = all.entry(api.resource().plural.to_string()).or_default();
        followers.retain(|follower| follower.shared.strong_count() > 0);
        followers.push(Arc::new(Follower {
            id: self.opened.fetch_add(1, Ordering::Relaxed),
            group: api.resource().group.to_string(),
            namespace: selection.namespace.clone(),
            labels,
            fields,
            shared: Arc::downgrade(shared),
        }));
    }

    /// Returns the caches that can hold objects of a resource in a namespace.
    pub fn of(&self, resource: &Resource, namespace: &str) -> Vec<Arc<Follower>> {
        let all = self.by_plural.lock();
        let followers = all.get(&*resource.plural).into_iter().flatten();
        let covers = |it: &Follower| it.group == resource.group && ["", namespace].contains(&it.namespace.as_str());
        followers.filter(|it| covers(it)).cloned().collect()
    }
}

/// An open cache, as a writer sees it.
pub(crate) struct Follower {
    pub id: u64,
    group: String,
    namespace: String,
    labels: Labels,
    fields: Fields,
    shared: Weak<Shared>,
}

/// The state of one object that a cache has to reach. The default is always satisfied.
#[derive(Debug, Default)]
pub(crate) struct Expected {
    /// A list with a higher number includes the write, regardless of later changes.
    list: u64,
    /// The resource version that the cache must reach.
    version: u64,
    departure: Option<Departure>,
}

/// The expectation that an object leaves a cache.
#[derive(Debug)]
struct Departure {
    uid: String,
    unless: Unless,
}

/// Other evidence that a cache has seen a departure.
#[derive(Debug, PartialEq)]
enum Unless {
    Nothing,
    /// Finalizers can delay a deletion.
    Terminating,
    /// An object that left the selection can enter it again.
    Reached(u64),
}

impl Follower {
    fn selects(&self, object: &Value) -> bool {
        let field = |name: &str| object.str_at(&name.split('.').collect::<Vec<_>>()).unwrap_or_default().into();
        self.labels.matches_object(object) && self.fields.matches(field)
    }

    /// Returns the UID of the cached object with a key.
    pub fn uid(&self, key: &str) -> Option<String> {
        let object = self.shared.upgrade()?.objects.read().get(key)?;
        Some(object.meta_str("uid").to_owned())
    }

    /// Returns the API that fills the cache.
    pub fn api(&self) -> Option<Api> {
        self.shared.upgrade()?.api.clone()
    }

    /// Expects an object as the server has just returned it.
    pub fn expect_object(&self, expected: &mut Expected, object: &Value) {
        let version = object.meta_str("resourceVersion").parse().unwrap_or_default();
        if is_finalized(object) {
            self.expect_departure(expected, object.meta_str("uid"), Unless::Nothing);
        } else if self.selects(object) {
            *expected = Expected { list: self.lists_begun(), version, departure: None };
        } else {
            self.expect_departure(expected, object.meta_str("uid"), Unless::Reached(version));
        }
    }

    /// Expects the deletion that the server has just accepted.
    pub fn expect_deletion(&self, expected: &mut Expected, uid: &str) {
        self.expect_departure(expected, uid, Unless::Terminating);
    }

    /// Expects that an object no longer exists.
    pub fn expect_absence(&self, expected: &mut Expected, uid: &str) {
        self.expect_departure(expected, uid, Unless::Nothing);
    }

    fn expect_departure(&self, expected: &mut Expected, uid: &str, unless: Unless) {
        expected.list = self.lists_begun();
        expected.departure = (!uid.is_empty()).then(|| Departure { uid: uid.to_owned(), unless });
    }

    fn lists_begun(&self) -> u64 {
        self.shared.upgrade().map_or(0, |shared| shared.progress.lock().lists_begun)
    }

    /// Replaces the watch by a new list, unless one has begun since the write.
    pub fn relist(&self, expected: &Expected) {
        let Some(shared) = self.shared.upgrade() else { return };
        let mut progress = shared.progress.lock();
        if progress.lists_begun <= expected.list {
            progress.watch = None;
        }
    }

    /// Returns `None` if there is nothing to wait for, and otherwise a signal of the object's next event. Nothing waits
    /// for a cache that is closed, not yet synced or failing.
    pub fn next_event(&self, key: &str, expected: &Expected) -> Option<oneshot::Receiver<()>> {
        let shared = self.shared.upgrade().filter(|shared| shared.problem.lock().is_none())?;
        let mut progress = shared.progress.lock();
        let has_left = |Departure { uid, unless }: &Departure| {
            let cached = shared.objects.read().get(key).filter(|object| object.meta_str("uid") == uid);
            cached.is_none_or(|object| match unless {
                Unless::Nothing => false,
                Unless::Terminating => is_terminating(&object),
                Unless::Reached(version) => progress.version >= *version,
            })
        };
        let is_shown = progress.listed > expected.list
            || progress.version >= expected.version && expected.departure.as_ref().is_none_or(has_left);
        if is_shown || progress.is_closed || progress.listed == 0 {
            return None;
        }
        let (sender, receiver) = oneshot::channel();
        progress.waiting.entry(key.to_owned()).or_default().push(sender);
        Some(receiver)
    }
}

fn is_terminating(object: &Value) -> bool {
    !object.meta_str("deletionTimestamp").is_empty()
}

/// Returns whether a write has removed an object. The server then responds with a state that it never stored.
fn is_finalized(object: &Value) -> bool {
    let is_empty = |path: &[&str]| object.at(path).and_then(Value::as_array).is_none_or(<[Value]>::is_empty);
    is_terminating(object)
        && is_empty(&["metadata", "finalizers"])
        && is_empty(&["spec", "finalizers"])
        && object.at(&["metadata", "deletionGracePeriodSeconds"]).and_then(Value::as_int).unwrap_or(0) == 0
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_list_lowers_the_version() {
        let mut progress = Progress::default();
        progress.event("a", "9");
        progress.event("b", "7");
        assert_eq!(progress.version, 9);
        progress.end_list("3");
        assert_eq!(progress.version, 3);
    }
}
