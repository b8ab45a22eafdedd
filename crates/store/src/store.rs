//! The trait every backend implements, and the handle of a running watch.

use std::future::{Future, poll_fn};
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, Waker};

use crate::{
    Claim, Entry, Event, ListOptions, Page, Range, ReadError, Replica, Revision, Stats, WatchError, Write, WriteError,
};

/// A future that a trait object can return.
pub type BoxFuture<'a, T> = Pin<Box<dyn Future<Output = T> + Send + 'a>>;

/// A revisioned key-value store. All methods may be called from any task at the same time.
///
/// An acknowledged write is durable, and visible to every read and watch that starts afterwards.
pub trait Store: Send + Sync + 'static {
    /// The entry of `key` at revision `at` (`None`: the latest), or `None` if it did not exist then.
    fn get<'a>(&'a self, key: &'a str, at: Option<Revision>) -> BoxFuture<'a, Result<Option<Entry>, ReadError>>;

    /// The entries of `range` in key order, all at one revision.
    fn list<'a>(&'a self, range: &'a Range, options: ListOptions) -> BoxFuture<'a, Result<Page, ReadError>>;

    /// How many keys there are in `range` at the latest revision.
    fn count<'a>(&'a self, range: &'a Range) -> BoxFuture<'a, Result<u64, ReadError>>;

    /// Commits one write and returns its revision. Once called, the write takes place even if the future is dropped.
    fn write(&self, write: Write) -> BoxFuture<'_, Result<Revision, WriteError>>;

    /// Commits many writes in one round trip. Each succeeds or fails independently and gets its own revision, and the
    /// results are in the order of the writes. Writes to one key are applied in order, but a remote backend may reorder
    /// writes to different keys.
    fn write_all(&self, writes: Vec<Write>) -> BoxFuture<'_, Vec<Result<Revision, WriteError>>>;

    /// Begins a decision that depends on the stored state and must not be made concurrently, such as allocating a free
    /// number. Reads from now on are a valid basis for it, and [`Store::write_claimed`] writes the result. No lock is
    /// held meanwhile. Returns `None` if only one process writes, because it can serialize its own decisions.
    fn claim<'a>(&'a self, name: &'a str) -> BoxFuture<'a, Result<Option<Claim>, ReadError>> {
        let _ = name;
        Box::pin(std::future::ready(Ok(None)))
    }

    /// Like [`Store::write`], but fails with [`WriteError::Overtaken`] if another write has used a claim of that name
    /// since this one was made.
    fn write_claimed(&self, write: Write, claim: Option<Claim>) -> BoxFuture<'_, Result<Revision, WriteError>> {
        let _ = claim;
        self.write(write)
    }

    /// Watches `range` for every event after revision `after`, in order and without gaps or duplicates. The revision
    /// may be in the future, in which case the watch is silent until then.
    fn watch<'a>(&'a self, range: &'a Range, after: Revision) -> BoxFuture<'a, Result<Watch, WatchError>>;

    /// The latest revision known to this process.
    fn revision(&self) -> Revision;

    /// The oldest revision that can be read at, and that a watch can start after.
    fn compacted(&self) -> Revision;

    /// Ready as soon as the store has reached `revision`. Waits for ever if it never does: put a timeout around it.
    fn wait_for(&self, revision: Revision) -> BoxFuture<'_, Result<(), ReadError>>;

    /// Returns this process's copy of the store. Reading it sends no request and cannot time out. It may lag slightly
    /// if other processes also write.
    fn replica(&self) -> &Replica;

    /// Sizes and counters, for metrics.
    fn stats(&self) -> Stats;

    /// Why the backend cannot be reached at the moment, if that is so.
    fn trouble(&self) -> Option<String> {
        None
    }

    /// Returns the cause while writes are rejected for lack of space. Reads and deletes still work in that state.
    fn out_of_space(&self) -> Option<String> {
        None
    }

    /// Rewrites stored values in the form that the store's [`Transformer`](crate::Transformer) produces now.
    fn reencode(&self) -> BoxFuture<'_, Result<(), WriteError>> {
        Box::pin(std::future::ready(Ok(())))
    }

    /// Finishes the pending writes, flushes, and ends all watches. Later writes and watches fail with `Closed`. It may
    /// be called twice.
    fn close(&self) -> BoxFuture<'_, ()>;
}

/// Events that became visible together.
#[derive(Debug, Clone, Default)]
pub struct Batch {
    /// The events, in revision order, at least one. Shared among all watches that see them.
    pub events: Arc<[Arc<Event>]>,
}

/// A running watch; dropping it ends it.
pub struct Watch {
    source: Box<dyn WatchSource>,
}

impl Watch {
    /// Makes a watch of a backend's source.
    pub fn new(source: Box<dyn WatchSource>) -> Self {
        Self { source }
    }

    /// The next events. Waits until there are some; after an error the watch is at its end and repeats the error.
    /// Dropping the future before it is ready loses nothing.
    pub async fn next(&mut self) -> Result<Batch, WatchError> {
        poll_fn(|context| self.source.poll_next(context)).await
    }

    /// As [`Watch::next`], for hand-written futures.
    pub fn poll_next(&mut self, context: &mut Context<'_>) -> Poll<Result<Batch, WatchError>> {
        self.source.poll_next(context)
    }

    /// Returns the next events that are already committed, or `None` if there are no more. A poll is no substitute,
    /// because it reports a commit only after the watch has been woken for it.
    #[doc(hidden)]
    pub fn try_next(&mut self) -> Result<Option<Batch>, WatchError> {
        self.source.try_next()
    }

    /// The revision up to which the watch has returned every event of its range: the one to put in a bookmark. It
    /// advances with the store even if nothing happens in the range.
    pub fn delivered(&self) -> Revision {
        self.source.delivered()
    }
}

impl std::fmt::Debug for Watch {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Watch").field("delivered", &self.delivered()).finish()
    }
}

/// The backend's implementation of a [`Watch`].
pub trait WatchSource: Send + Sync {
    /// See [`Watch::next`].
    fn poll_next(&mut self, context: &mut Context<'_>) -> Poll<Result<Batch, WatchError>>;

    /// See [`Watch::try_next`].
    #[doc(hidden)]
    fn try_next(&mut self) -> Result<Option<Batch>, WatchError> {
        match self.poll_next(&mut Context::from_waker(Waker::noop())) {
            Poll::Ready(batch) => batch.map(Some),
            Poll::Pending => Ok(None),
        }
    }

    /// See [`Watch::delivered`].
    fn delivered(&self) -> Revision;
}
