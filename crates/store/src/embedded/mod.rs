//! The embedded store: everything in memory, every write in a log on disk before it is acknowledged.

mod anchor;
mod directory;
mod disk;
mod frame;
mod inspect;
mod journal;
mod mark;
mod recover;
mod reserve;
mod scavenge;
mod snapshot;
#[cfg(test)]
mod tests;
mod writer;

use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::mpsc::{SendError, Sender, channel};
use std::thread::{self, JoinHandle};
use std::time::{Duration, SystemTime};

use bytes::Bytes;
use parking_lot::Mutex;
use tokio::sync::{Notify, oneshot};

use self::disk::{Disk, OsDisk, UnsyncedDisk};
pub use self::inspect::{Doubt, Finding, Inspection, Severity, inspect};
use self::journal::Journal;
use self::writer::{Message, Writer};
use crate::replica::{Keyspace, Replica, Version};
use crate::{
    BoxFuture, Change, Clock, Entry, FIRST_REVISION, Histogram, Identity, Key, ListOptions, OpenError, Page, Range,
    ReadError, Revision, Stats, Store, SystemClock, Transformer, Watch, WatchError, Write, WriteError,
};

/// The upper limit of `Options::max_value`, because lengths in the files have 32 bits.
const LARGEST_VALUE: usize = 1 << 30;

/// How an embedded store behaves.
#[derive(Clone)]
pub struct Options {
    /// How long old revisions can be read and watched. At least; up to a sixteenth longer.
    pub history_age: Duration,
    /// How much memory may be held only for old revisions, in bytes. Above it the oldest go before their time.
    pub history_bytes: u64,
    /// How large a piece of the log gets, in bytes. The log is shortened when two pieces or more are superfluous.
    pub segment_bytes: u64,
    /// The longest key, in bytes.
    pub max_key: usize,
    /// The largest value, in bytes; at most 1 GiB.
    pub max_value: usize,
    /// The clock for expiry and history.
    pub clock: Arc<dyn Clock>,
}

impl Default for Options {
    fn default() -> Self {
        Self {
            history_age: Duration::from_secs(300),
            history_bytes: 64 << 20,
            segment_bytes: 8 << 20,
            max_key: 4 << 10,
            max_value: 32 << 20,
            clock: Arc::new(SystemClock),
        }
    }
}

impl std::fmt::Debug for Options {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Options")
            .field("history_age", &self.history_age)
            .field("history_bytes", &self.history_bytes)
            .field("segment_bytes", &self.segment_bytes)
            .field("max_key", &self.max_key)
            .field("max_value", &self.max_value)
            .finish_non_exhaustive()
    }
}

/// A store inside the process. Dropping it closes it, which waits for the commit under way.
pub struct Embedded {
    shared: Arc<Shared>,
    sender: Sender<Message>,
    thread: Mutex<Option<JoinHandle<()>>>,
    /// Wakes the writer, if it is a task.
    task: Option<Arc<Notify>>,
}

/// The state that the writer thread and the readers share.
struct Shared {
    options: Options,
    replica: Replica,
    disk_bytes: AtomicU64,
    writes: AtomicU64,
    sync: Mutex<Histogram>,
    out_of_space: Mutex<Option<String>>,
    directory: Option<anchor::Anchor>,
    /// Why and when the last commit failed, unless the disk was full.
    failure: Mutex<Option<(String, std::time::Instant)>>,
}

impl Embedded {
    /// Opens the store in `dir`, or makes one. Nothing that was ever acknowledged there is missing afterwards. Blocks
    /// for about a third of a second for each 100 MB of content.
    ///
    /// Fails if another process has it open, or if a file is damaged.
    pub fn open(dir: impl AsRef<Path>, options: Options) -> Result<Self, OpenError> {
        Self::open_with(dir, options, Arc::new(Identity))
    }

    /// Like [`Embedded::open`], with values stored as `transformer` encodes them. If any stored value is stale, all files are
    /// rewritten.
    pub fn open_with(
        dir: impl AsRef<Path>,
        options: Options,
        transformer: Arc<dyn Transformer>,
    ) -> Result<Self, OpenError> {
        Self::open_on(Arc::new(OsDisk), dir.as_ref(), options, transformer)
    }

    /// Like [`Embedded::open_with`], but writes survive only a crash of the process, not of the machine. For tests.
    pub fn open_unsynced(
        dir: impl AsRef<Path>,
        options: Options,
        transformer: Arc<dyn Transformer>,
    ) -> Result<Self, OpenError> {
        Self::open_on(Arc::new(UnsyncedDisk), dir.as_ref(), options, transformer)
    }

    /// Makes the store in `dir`, which must have none, with these entries as they were at a revision, each with the time
    /// at which it expires, if it does. Their versions stay; there is no history.
    ///
    /// Fails if there are files of a store already, or if another process has it open.
    pub fn restore(
        dir: impl AsRef<Path>,
        revision: Revision,
        entries: Vec<(Entry, Option<SystemTime>)>,
    ) -> Result<(), OpenError> {
        Self::restore_with(dir, revision, entries, &Identity)
    }

    /// Like [`Embedded::restore`], with values stored as `transformer` encodes them.
    pub fn restore_with(
        dir: impl AsRef<Path>,
        revision: Revision,
        entries: Vec<(Entry, Option<SystemTime>)>,
        transformer: &dyn Transformer,
    ) -> Result<(), OpenError> {
        let mut versions: Vec<(Key, Version)> =
            entries.into_iter().map(|(entry, expires)| Version::of(entry, expires)).collect();
        versions.sort_by(|a, b| a.0.cmp(&b.0));
        recover::make(&OsDisk, dir.as_ref(), Keyspace::new(revision.max(FIRST_REVISION), versions), transformer)
    }

    /// A store that is gone with the process.
    pub fn in_memory(options: Options) -> Self {
        Self::start(options, None, Keyspace::empty(), false)
    }

    /// Like [`Embedded::in_memory`], but the writer is a task of the current runtime, so that a paused clock waits for it.
    #[doc(hidden)]
    pub fn in_memory_on_runtime(options: Options) -> Self {
        let (mut store, writer) = Self::with_writer(options, None, Keyspace::empty());
        tokio::spawn(writer.run_as_task(store.task.insert(Arc::default()).clone()));
        store
    }

    fn open_on(
        disk: Arc<dyn Disk>,
        dir: &Path,
        options: Options,
        transformer: Arc<dyn Transformer>,
    ) -> Result<Self, OpenError> {
        let recover::Recovered { journal, space, stale } =
            recover::open(disk, dir, options.segment_bytes, transformer)?;
        Ok(Self::start(options, Some(journal), space, stale))
    }

    fn start(options: Options, journal: Option<Journal>, space: Keyspace, stale: bool) -> Self {
        let (store, mut writer) = Self::with_writer(options, journal, space);
        writer.prepare(stale);
        *store.thread.lock() = Some(thread::spawn(move || writer.run()));
        store
    }

    fn with_writer(mut options: Options, journal: Option<Journal>, space: Keyspace) -> (Self, Writer) {
        options.max_value = options.max_value.min(LARGEST_VALUE);
        let (sender, receiver) = channel();
        let shared = Arc::new(Shared {
            options,
            replica: Replica::of(space),
            disk_bytes: AtomicU64::new(journal.as_ref().map_or(0, Journal::bytes)),
            writes: AtomicU64::new(0),
            sync: Mutex::default(),
            out_of_space: Mutex::default(),
            directory: journal.as_ref().map(|journal| journal.anchor.clone()),
            failure: Mutex::default(),
        });
        let writer = Writer::new(shared.clone(), journal, sender.clone(), receiver);
        (Self { shared, sender, thread: Mutex::default(), task: None }, writer)
    }

    fn send(&self, message: Message) -> Result<(), SendError<Message>> {
        self.sender.send(message)?;
        self.task.iter().for_each(|task| task.notify_one());
        Ok(())
    }

    /// Forgets the history up to `revision`: it becomes the oldest that can be read.
    pub async fn compact(&self, revision: Revision) {
        let (reply, done) = oneshot::channel();
        if self.send(Message::Compact(revision, reply)).is_ok() {
            let _ = done.await;
        }
    }

    /// Runs the work that is due: it expires keys and compacts old history. The store also does that by itself, but a
    /// test that has moved its clock need not wait.
    pub async fn tick(&self) {
        let (reply, done) = oneshot::channel();
        if self.send(Message::Tick(reply)).is_ok() {
            let _ = done.await;
        }
    }

    fn check(&self, write: &mut Write) -> Result<(), WriteError> {
        let limits = &self.shared.options;
        if write.key.len() > limits.max_key {
            return Err(WriteError::TooLarge { what: "key", size: write.key.len(), limit: limits.max_key });
        }
        if let Change::Put { value, .. } = &mut write.change {
            if value.len() > limits.max_value {
                return Err(WriteError::TooLarge { what: "value", size: value.len(), limit: limits.max_value });
            }
            // The value may be a piece of a much larger buffer, or have room to grow: kept would be all of it.
            *value = Bytes::copy_from_slice(value);
        }
        Ok(())
    }

    fn shut(&self) {
        let _ = self.send(Message::Close);
        if let Some(thread) = self.thread.lock().take() {
            let _ = thread.join();
        }
    }
}

impl Store for Embedded {
    fn get<'a>(&'a self, key: &'a str, at: Option<Revision>) -> BoxFuture<'a, Result<Option<Entry>, ReadError>> {
        ready(self.shared.replica.get(key, at))
    }

    fn list<'a>(&'a self, range: &'a Range, options: ListOptions) -> BoxFuture<'a, Result<Page, ReadError>> {
        ready(self.shared.replica.list(range, &options))
    }

    fn count<'a>(&'a self, range: &'a Range) -> BoxFuture<'a, Result<u64, ReadError>> {
        ready(Ok(self.shared.replica.count(range)))
    }

    fn write(&self, mut write: Write) -> BoxFuture<'_, Result<Revision, WriteError>> {
        if let Err(error) = self.check(&mut write) {
            return ready(Err(error));
        }
        let (reply, answer) = oneshot::channel();
        if self.send(Message::Write(write, reply)).is_err() {
            return ready(Err(WriteError::Closed));
        }
        Box::pin(async { answer.await.unwrap_or(Err(WriteError::Closed)) })
    }

    fn write_all(&self, mut writes: Vec<Write>) -> BoxFuture<'_, Vec<Result<Revision, WriteError>>> {
        let checks: Vec<_> = writes.iter_mut().map(|write| self.check(write)).collect();
        let good = writes.into_iter().zip(&checks).filter(|(_, check)| check.is_ok()).map(|(write, _)| write);
        // Each write stands for itself, so that many can be more than one commit.
        let replies: Vec<_> = writer::in_groups(good)
            .map(|group| {
                let (reply, answer) = oneshot::channel();
                let count = group.len();
                let _ = self.send(Message::WriteAll(group, reply));
                (count, answer)
            })
            .collect();
        Box::pin(async move {
            let mut answers = Vec::with_capacity(checks.len());
            for (count, answer) in replies {
                answers.extend(answer.await.unwrap_or_else(|_| vec![Err(WriteError::Closed); count]));
            }
            let mut answers = answers.into_iter();
            let next =
                |check: Result<(), WriteError>| check.and_then(|()| answers.next().unwrap_or(Err(WriteError::Closed)));
            checks.into_iter().map(next).collect()
        })
    }

    fn watch<'a>(&'a self, range: &'a Range, after: Revision) -> BoxFuture<'a, Result<Watch, WatchError>> {
        ready(self.shared.replica.watch(range, after))
    }

    fn revision(&self) -> Revision {
        self.shared.replica.revision()
    }

    fn compacted(&self) -> Revision {
        self.shared.replica.compacted()
    }

    fn wait_for(&self, revision: Revision) -> BoxFuture<'_, Result<(), ReadError>> {
        self.shared.replica.wait_for(revision)
    }

    fn replica(&self) -> &Replica {
        &self.shared.replica
    }

    fn stats(&self) -> Stats {
        let sync = self.shared.sync.lock().clone();
        Stats {
            disk_bytes: self.shared.disk_bytes.load(Ordering::Relaxed),
            writes: self.shared.writes.load(Ordering::Relaxed),
            sync,
            ..self.shared.replica.stats()
        }
    }

    fn trouble(&self) -> Option<String> {
        // A failure expires, because an unready server may receive no write that could prove its recovery.
        const REPORTED_FOR: std::time::Duration = std::time::Duration::from_secs(30);
        if let Some(Err(error)) = self.shared.directory.as_ref().map(anchor::Anchor::check) {
            return Some(error.to_string());
        }
        let (cause, time) = self.shared.failure.lock().clone()?;
        (crate::clock::monotonic_now() < time + REPORTED_FOR).then_some(cause)
    }

    fn out_of_space(&self) -> Option<String> {
        self.shared.out_of_space.lock().clone()
    }

    fn reencode(&self) -> BoxFuture<'_, Result<(), WriteError>> {
        let (reply, result) = oneshot::channel();
        let _ = self.send(Message::Checkpoint(reply));
        Box::pin(async { result.await.unwrap_or(Err(WriteError::Closed)) })
    }

    fn close(&self) -> BoxFuture<'_, ()> {
        let _ = self.send(Message::Close);
        let thread = self.thread.lock().take();
        Box::pin(async move {
            if let Some(thread) = thread {
                let _ = tokio::task::spawn_blocking(move || thread.join()).await;
            }
        })
    }
}

impl Drop for Embedded {
    fn drop(&mut self) {
        self.shut();
    }
}

impl std::fmt::Debug for Embedded {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Embedded").field("revision", &self.revision()).finish_non_exhaustive()
    }
}

fn ready<'a, T: Send + 'a>(value: T) -> BoxFuture<'a, T> {
    Box::pin(std::future::ready(value))
}
