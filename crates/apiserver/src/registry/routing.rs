//! Routes events to watches by the value of a label or field, so that a write wakes only the watches that it concerns.
//!
//! A watch reads from the store until it has caught up, then subscribes to a router. It returns to the store when it
//! falls behind or the router stops, so only the store decides when a watch has expired.

use super::catalogue::Resource;
use super::event_fields::{EventFields, Side};
use super::selection::Attribute;
use super::{Selection, Stored, needs_converter};
use parking_lot::Mutex;
use std::collections::HashMap;
use std::future::poll_fn;
use std::sync::{Arc, Weak};
use std::task::{Context, Poll, Waker, ready};
use store::{Batch, Event, Range, Revision, Store, Watch, WatchError, WatchSource};
use tokio::task::AbortHandle;

/// This many watches are cheaper to wake than to route.
const FEW_WATCHES: usize = 4;
/// Further watches of one value read from the store, which paces wide fan-out.
const MAX_PER_VALUE: usize = 32;
/// A subscriber with more unread bytes than this returns to the store.
const MAX_QUEUED: usize = 256 * 1024;

/// The resource's serial, the replica's epoch, the watched keys and the attribute.
type RouterKey = (u64, u64, Range, Attribute);

/// The routers that are in use.
#[derive(Default)]
pub(crate) struct Routers {
    routers: Mutex<HashMap<RouterKey, Weak<Router>>>,
    /// Shared with the watches, which test the whole selector.
    pub fields: Arc<EventFields>,
}

impl Routers {
    /// Narrows `watch`, which covers `range` in `epoch`. The result can still return events that do not match.
    pub fn narrow(
        &self,
        watch: Watch,
        store: &Arc<dyn Store>,
        epoch: u64,
        resource: &Arc<Resource>,
        range: Range,
        selection: &Selection,
    ) -> Watch {
        // Fields come last and tend to be the more selective.
        let term = selection.terms.iter().rev().find_map(|term| Some((&term.attribute, term.values()?)));
        let (Some((attribute, values)), Range::Prefix(_)) = (term, &range) else { return watch };
        let mut routers = self.routers.lock();
        if routers.len() == routers.capacity() {
            routers.retain(|_, router| router.strong_count() > 0);
        }
        let known = routers.entry((resource.serial, epoch, range.clone(), attribute.clone())).or_default();
        let router = known.upgrade().unwrap_or_else(|| {
            Arc::new(Router {
                store: store.clone(),
                epoch,
                resource: resource.clone(),
                range,
                attribute: attribute.clone(),
                fields: self.fields.clone(),
                state: Mutex::default(),
            })
        });
        *known = Arc::downgrade(&router);
        Watch::new(Box::new(Routed { router, values: values.to_vec(), cursor: 0, mode: Mode::Direct(watch) }))
    }
}

struct Router {
    store: Arc<dyn Store>,
    epoch: u64,
    resource: Arc<Resource>,
    range: Range,
    attribute: Attribute,
    fields: Arc<EventFields>,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    feed: Option<Feed>,
    next_id: u64,
    subscribers: HashMap<u64, Subscriber>,
    by_value: HashMap<String, Vec<u64>>,
}

/// The router's own watch and the task that reads it.
struct Feed {
    watch: Watch,
    /// Every event after this revision is still to be routed.
    routed: Revision,
    task: AbortHandle,
}

impl Drop for Feed {
    fn drop(&mut self) {
        self.task.abort();
    }
}

#[derive(Default)]
struct Subscriber {
    /// The subscriber had read this far when it joined.
    after: Revision,
    queue: Vec<Arc<Event>>,
    bytes: usize,
    /// Set when routing has stopped: the revision after which to read from the store.
    resume: Option<Revision>,
    waker: Option<Waker>,
}

impl Subscriber {
    fn offer(&mut self, event: &Arc<Event>) {
        let last = self.queue.last();
        if self.resume.is_some() || event.revision <= self.after || last.is_some_and(|last| Arc::ptr_eq(last, event)) {
            return;
        }
        // Events of one revision stay together.
        if self.bytes > MAX_QUEUED && last.is_some_and(|last| last.revision < event.revision) {
            self.resume = Some(event.revision - 1);
        } else {
            self.bytes += event.value.iter().chain(&event.previous).map(|value| value.len()).sum::<usize>();
            self.queue.push(event.clone());
        }
        self.wake();
    }

    fn wake(&mut self) {
        if let Some(waker) = self.waker.take() {
            waker.wake();
        }
    }
}

impl Router {
    /// Watches the store, unless it was reset since this router's watches began.
    fn watch(&self, after: Revision) -> Result<Watch, WatchError> {
        let replica = self.store.replica();
        let watch = replica.watch(&self.range, after)?;
        let lagged = || WatchError::Lagged { delivered: after, oldest: replica.compacted() };
        (replica.position().epoch == self.epoch).then_some(watch).ok_or_else(lagged)
    }

    /// Subscribes to the events after `after`. Returns `None` if some of them were routed already.
    fn subscribe(self: &Arc<Self>, values: &[String], after: Revision) -> Option<u64> {
        let mut state = self.state.lock();
        if state.feed.is_none() {
            let routed = after.min(self.store.revision());
            let watch = self.watch(routed).ok()?;
            let router = Arc::downgrade(self);
            let run = poll_fn(move |context| router.upgrade().map_or(Poll::Ready(()), |router| router.poll(context)));
            state.feed = Some(Feed { watch, routed, task: tokio::spawn(run).abort_handle() });
        }
        let is_crowded = |value| state.by_value.get(value).is_some_and(|ids| ids.len() >= MAX_PER_VALUE);
        if state.feed.as_ref()?.routed > after || values.iter().any(is_crowded) {
            return None;
        }
        state.next_id += 1;
        let id = state.next_id;
        state.subscribers.insert(id, Subscriber { after, ..Subscriber::default() });
        values.iter().for_each(|value| state.by_value.entry(value.clone()).or_default().push(id));
        Some(id)
    }

    fn unsubscribe(&self, id: u64, values: &[String]) {
        let mut state = self.state.lock();
        state.subscribers.remove(&id);
        for value in values {
            let Some(ids) = state.by_value.get_mut(value) else { continue };
            ids.retain(|other| *other != id);
            if ids.is_empty() {
                state.by_value.remove(value);
            }
        }
    }

    /// Routes one batch. Is ready when the feed has ended.
    fn poll(&self, context: &mut Context<'_>) -> Poll<()> {
        let mut state = self.state.lock();
        let Some(feed) = &mut state.feed else { return Poll::Ready(()) };
        let Ok(batch) = ready!(feed.watch.poll_next(context)) else {
            let routed = feed.routed;
            for subscriber in state.subscribers.values_mut() {
                subscriber.resume.get_or_insert(routed);
                subscriber.wake();
            }
            state.feed = None;
            return Poll::Ready(());
        };
        feed.routed = batch.events.last().map_or(feed.routed, |event| event.revision);
        batch.events.iter().for_each(|event| self.route(&mut state, event));
        context.waker().wake_by_ref();
        Poll::Pending
    }

    fn route(&self, state: &mut State, event: &Arc<Event>) {
        for (side, value) in [(Side::Before, &event.previous), (Side::After, &event.value)] {
            let Some(value) = value else { continue };
            let Some(stored) = Stored::read(value.clone()).filter(|stored| !needs_converter(&self.resource, stored))
            else {
                return state.subscribers.values_mut().for_each(|subscriber| subscriber.offer(event));
            };
            let value = self.fields.reader(&self.resource, self.epoch, event, side, &stored)(&self.attribute);
            for id in value.and_then(|value| state.by_value.get(value.as_str())).into_iter().flatten() {
                if let Some(subscriber) = state.subscribers.get_mut(id) {
                    subscriber.offer(event);
                }
            }
        }
    }
}

/// One client's watch.
struct Routed {
    router: Arc<Router>,
    values: Vec<String>,
    /// Outside [`Mode::Direct`], every relevant event up to this revision has been returned.
    cursor: Revision,
    mode: Mode,
}

enum Mode {
    Direct(Watch),
    Subscribed(u64),
    Failed(WatchError),
}

impl WatchSource for Routed {
    fn poll_next(&mut self, context: &mut Context<'_>) -> Poll<Result<Batch, WatchError>> {
        loop {
            self.mode = match &mut self.mode {
                Mode::Failed(error) => return Poll::Ready(Err(error.clone())),
                Mode::Direct(watch) => {
                    let next = watch.poll_next(context);
                    if next.is_ready() || Arc::strong_count(&self.router) <= FEW_WATCHES {
                        return next;
                    }
                    self.cursor = watch.delivered();
                    let Some(id) = self.router.subscribe(&self.values, self.cursor) else { return Poll::Pending };
                    Mode::Subscribed(id)
                }
                Mode::Subscribed(id) => {
                    let mut state = self.router.state.lock();
                    let subscriber = state.subscribers.get_mut(id).ok_or(WatchError::Closed)?;
                    if let Some(last) = subscriber.queue.last() {
                        (self.cursor, subscriber.bytes) = (last.revision, 0);
                        return Poll::Ready(Ok(Batch { events: std::mem::take(&mut subscriber.queue).into() }));
                    }
                    let Some(resume) = subscriber.resume else {
                        subscriber.waker = Some(context.waker().clone());
                        return Poll::Pending;
                    };
                    drop(state);
                    self.router.unsubscribe(*id, &self.values);
                    self.cursor = self.cursor.max(resume);
                    self.router.watch(self.cursor).map_or_else(Mode::Failed, Mode::Direct)
                }
            };
        }
    }

    fn delivered(&self) -> Revision {
        match &self.mode {
            Mode::Direct(watch) => watch.delivered(),
            Mode::Failed(_) => self.cursor,
            Mode::Subscribed(id) => {
                let state = self.router.state.lock();
                let is_idle = state.subscribers.get(id).is_some_and(|own| own.queue.is_empty() && own.resume.is_none());
                let routed = state.feed.as_ref().filter(|_| is_idle).map_or(0, |feed| feed.watch.delivered());
                self.cursor.max(routed)
            }
        }
    }
}

impl Drop for Routed {
    fn drop(&mut self) {
        if let Mode::Subscribed(id) = self.mode {
            self.router.unsubscribe(id, &self.values);
        }
    }
}
