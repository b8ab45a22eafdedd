//! Controllers whose keys name objects.

use crate::error::Error;
use crate::handle::Handle;
use crate::metrics::Metrics;
use crate::runner::{self, Logic, Outcome, Source};
use crate::status;
use client::internal::Written;
use client::{Cache, Change, Queue};
use object::Value;
use parking_lot::Mutex;
use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::task::JoinSet;

/// The logic of a controller. The runner guarantees the following:
///
/// * Every version of an object is reconciled or superseded, unless the controller wrote it itself, on the condition of
///   a version that it had seen. A reconciliation that needs a further one after its own write returns a zero delay.
/// * Calls for one key never overlap, and the caches of the same client show the writes of the previous call.
/// * No state passes from an object to a later one of the same name.
pub trait Controller: Send + Sync + 'static {
    /// The controller's name in logs and metrics.
    const NAME: &'static str;

    /// Whether errors appear in the `Synced` condition. Two controllers of one object would set and remove it in turns.
    const OWNS_STATUS: bool = true;

    /// The state of an object between reconciliations. A restart loses it, so it may only save work.
    type State: Default + Send;

    /// Returns the caches of the objects to reconcile. Their keys must be distinct.
    fn sources(&self) -> Vec<&Cache>;

    /// Reconciles an object, and returns the delay after which to do so again.
    fn reconcile(
        &self,
        object: &Handle,
        state: &mut Self::State,
    ) -> impl Future<Output = Result<Option<Duration>, Error>> + Send;

    /// Reconciles a key whose object is not in the cache.
    fn absent(&self, _key: &str) -> impl Future<Output = Result<Option<Duration>, Error>> + Send {
        std::future::ready(Ok(None))
    }

    /// Drops the data that the controller keeps outside [`Controller::State`] about an object that was deleted or
    /// replaced.
    fn forget(&self, _key: &str) {}

    /// Restores an object that the cache holds in a packed form.
    fn unpack(&self, cached: Arc<Value>) -> Arc<Value> {
        cached
    }

    /// Returns whether an object that exists at the start only needs to be verified, with the background priority.
    fn can_wait(&self, object: &Value) -> bool {
        status::is_observed(object) && !status::is_deleted(object)
    }

    /// Returns whether the controller takes on queuing an object that enters the cache, for example in a later batch.
    fn postpones(&self, _object: &Value) -> bool {
        false
    }
}

/// Starts `workers` workers for a controller, and queues the changes of its sources. The caller queues the keys that
/// changes of other objects affect.
pub fn start<C: Controller>(
    tasks: &mut JoinSet<()>,
    controller: Arc<C>,
    queue: &Queue,
    workers: usize,
    metrics: &Metrics,
) {
    let bound = Arc::new(Bound { controller, running: Mutex::default(), states: Mutex::default() });
    for source in bound.controller.sources() {
        let (bound, queue) = (Arc::downgrade(&bound), queue.clone());
        source.subscribe(move |change| {
            if bound.upgrade().is_some_and(|bound| bound.queues(change)) {
                queue.add(change.key());
            }
        });
    }
    runner::spawn(tasks, bound, queue, workers, metrics);
}

/// Returns whether a change affects more than an object's status: its existence, identity, spec or metadata. The spec
/// counts only for kinds that have a generation.
pub fn is_declared_change(change: &Change) -> bool {
    differs(
        change,
        &["uid", "generation", "deletionTimestamp", "labels", "annotations", "finalizers", "ownerReferences"],
    )
}

fn differs(change: &Change, fields: &[&str]) -> bool {
    let (Some(old), Some(new)) = (&change.old, &change.new) else { return true };
    fields.iter().any(|field| old.at(&["metadata", field]) != new.at(&["metadata", field]))
}

struct Bound<C: Controller> {
    controller: Arc<C>,
    /// The object that each running or held reconciliation began with.
    running: Mutex<HashMap<String, Option<Arc<Value>>>>,
    /// The UID and state of each key.
    states: Mutex<HashMap<String, (String, C::State)>>,
}

impl<C: Controller> Bound<C> {
    /// Returns whether a change queues its key now. An event can overtake the response to the write that caused it, so
    /// [`Logic::end`] evaluates those that arrive during a reconciliation. An edit is queued anyway, to raise its
    /// priority.
    fn queues(&self, change: &Change) -> bool {
        if change.old.is_none() && self.controller.postpones(change.object()) {
            return false;
        }
        differs(change, &["uid", "generation", "deletionTimestamp"]) || !self.running.lock().contains_key(&change.key())
    }

    fn take_state(&self, key: &str, uid: Option<&str>) -> C::State {
        let known = self.states.lock().remove(key);
        match known {
            Some((known, state)) if Some(known.as_str()) == uid => return state,
            None if uid.is_some() => {}
            _ => self.controller.forget(key),
        }
        C::State::default()
    }
}

impl<C: Controller> Logic for Bound<C> {
    const NAME: &'static str = C::NAME;
    const OWNS_STATUS: bool = C::OWNS_STATUS;

    fn sources(&self) -> Vec<&Cache> {
        self.controller.sources()
    }

    fn can_wait(&self, object: &Value) -> bool {
        self.controller.can_wait(object)
    }

    fn begin(&self, key: &str) -> Source<'_> {
        let source = runner::find(&self.sources(), key);
        self.running.lock().insert(key.to_owned(), source.as_ref().map(|(_, object)| object.clone()));
        source
    }

    async fn sync(&self, key: &str, source: Source<'_>) -> Outcome {
        let Some((api, cached)) = source else {
            self.take_state(key, None);
            return self.controller.absent(key).await;
        };
        let uid = cached.meta_str("uid").to_owned();
        let mut state = self.take_state(key, Some(&uid));
        let outcome = self.controller.reconcile(&Handle::new(api, self.controller.unpack(cached)), &mut state).await;
        self.states.lock().insert(key.to_owned(), (uid, state));
        outcome
    }

    fn end(&self, key: &str, written: &Written) -> bool {
        let seen = self.running.lock().remove(key).flatten();
        let accounted = seen.map(|seen| written.successor(seen.meta_str("uid"), seen.meta_str("resourceVersion")));
        let cached = runner::find(&self.sources(), key);
        accounted.as_deref() != cached.as_ref().map(|(_, object)| object.meta_str("resourceVersion"))
    }
}
