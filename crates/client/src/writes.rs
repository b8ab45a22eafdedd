//! The writes of one piece of work, so that the next one can wait until the caches show them.
//!
//! [`Api`] notes each write in the log of the running task. A write whose outcome is unknown, or that the server
//! rejected because a cache was late, is resolved by a read.

use crate::cache::progress::{Expected, Follower};
use crate::{Api, Error, Result};
use object::Value;
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{Instant, timeout_at};

/// A watch that has not reported a write after this time has stalled.
const OVERDUE: Duration = Duration::from_secs(60);

tokio::task_local! {
    static CURRENT: Writes;
}

/// A log of writes. Clones share it. The default is closed, and notes nothing.
#[derive(Clone, Default)]
pub struct Writes(Option<Arc<Mutex<Option<Written>>>>);

/// The writes of a closed log.
#[derive(Default)]
pub struct Written {
    /// By cache and key.
    awaited: BTreeMap<(u64, String), Awaited>,
    /// The version that each conditional write produced, by the object's UID and the version that it named.
    successors: BTreeMap<(String, String), String>,
}

struct Awaited {
    follower: Arc<Follower>,
    expected: Expected,
    needs_read: bool,
}

/// A request that changes an object.
pub(crate) enum Write<'a> {
    /// A creation, update or patch, with the resource version that it names, if any.
    Change(Option<&'a str>),
    Deletion,
}

impl Writes {
    /// Returns an open log.
    pub fn open() -> Self {
        Writes(Some(Arc::new(Mutex::new(Some(Written::default())))))
    }

    pub(crate) fn current() -> Self {
        CURRENT.try_with(Clone::clone).unwrap_or_default()
    }

    /// Runs a future, and notes its writes.
    pub fn scope<F: Future>(&self, work: F) -> impl Future<Output = F::Output> + use<F> {
        CURRENT.scope(self.clone(), work)
    }

    /// Ends the log. Tasks that outlive the work are no longer followed.
    pub fn close(&self) -> Written {
        self.0.as_ref().and_then(|log| log.lock().take()).unwrap_or_default()
    }
}

/// Notes the outcome of a write in the log of the running task, if it has one.
pub(crate) fn note(api: &Api, namespace: &str, name: &str, write: &Write<'_>, outcome: &Result<Value>) {
    let Writes(Some(log)) = Writes::current() else { return };
    if let Some(written) = log.lock().as_mut() {
        written.note(api, namespace, name, write, outcome);
    }
}

impl Written {
    fn note(&mut self, api: &Api, namespace: &str, name: &str, write: &Write<'_>, outcome: &Result<Value>) {
        // Subresources such as `scale` and `eviction` respond with another kind.
        let object = outcome.as_ref().ok().filter(|it| it.str_at(&["kind"]) == Some(&*api.resource().kind));
        if let (Write::Change(Some(named)), Some(object)) = (write, object) {
            let version = object.meta_str("resourceVersion");
            if version != *named {
                self.successors.insert((object.meta_str("uid").to_owned(), (*named).to_owned()), version.to_owned());
            }
        }
        let name = object.map_or(name, Value::name);
        if name.is_empty() {
            return;
        }
        let key = if namespace.is_empty() { name.to_owned() } else { format!("{namespace}/{name}") };
        for follower in api.client().followers().of(api.resource(), namespace) {
            let new = || Awaited { follower: follower.clone(), expected: Expected::default(), needs_read: false };
            let awaited = self.awaited.entry((follower.id, key.clone())).or_insert_with(new);
            match (write, outcome, object) {
                (_, Err(error), _) if error.is_not_found() => awaited.needs_read |= follower.uid(&key).is_some(),
                (_, Err(error), _) => awaited.needs_read |= leaves_doubt(error),
                (Write::Deletion, Ok(answer), _) => {
                    let uid = answer.str_at(&["details", "uid"]).unwrap_or(answer.meta_str("uid"));
                    follower.expect_deletion(&mut awaited.expected, uid);
                }
                (Write::Change(_), _, Some(object)) => {
                    follower.expect_object(&mut awaited.expected, object);
                    awaited.needs_read = false;
                }
                (Write::Change(_), _, None) => {}
            }
        }
    }

    /// Returns the version that an object reached from `version` through these writes alone.
    pub fn successor(&self, uid: &str, version: &str) -> String {
        let mut position = (uid.to_owned(), version.to_owned());
        for _ in 0..self.successors.len() {
            let Some(next) = self.successors.get(&position) else { break };
            position.1.clone_from(next);
        }
        position.1
    }

    /// Waits until every working cache of the same client shows the writes. A cache that is overdue lists again.
    pub async fn cached(&mut self) {
        let deadline = Instant::now() + OVERDUE;
        while let Some(((_, key), mut awaited)) = self.awaited.pop_first() {
            if awaited.needs_read {
                Box::pin(awaited.read(&key)).await;
            }
            while let Some(mut event) = awaited.follower.next_event(&key, &awaited.expected) {
                if timeout_at(deadline, &mut event).await.is_err() {
                    awaited.follower.relist(&awaited.expected);
                    _ = event.await;
                }
            }
        }
    }
}

impl Awaited {
    /// Expects the object as the server has it now. If the read fails too, the preconditions of later writes remain.
    async fn read(&mut self, key: &str) {
        let (Some(api), cached) = (self.follower.api(), self.follower.uid(key)) else { return };
        let (namespace, name) = key.split_once('/').unwrap_or(("", key));
        match (api.get(namespace, name).await, cached) {
            (Ok(object), _) => self.follower.expect_object(&mut self.expected, &object),
            (Err(error), Some(uid)) if error.is_not_found() && !error.is_unserved() => {
                self.follower.expect_absence(&mut self.expected, &uid);
            }
            (Err(_), _) => {}
        }
    }
}

/// Returns whether a failed write may have been stored, or shows that the writer's view was out of date.
fn leaves_doubt(error: &Error) -> bool {
    matches!(error, Error::Transport(_))
        || error.code() >= 500
        || error.code() == 409 && !error.has_cause("FieldManagerConflict")
}
