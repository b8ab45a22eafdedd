//! The store: options, opening, and the interface.

use crate::anchor::Anchor;
use crate::decoding::Unreadable;
use crate::fence::Fence;
use crate::grpc::{Channel, Error};
use crate::names::Names;
use crate::{bulk, compactor, feed, load, reads, status};
use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use parking_lot::Mutex;
use std::collections::{BTreeMap, HashSet};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;
use store::{
    BoxFuture, Change, Claim, Clock, Entry, Expect, Histogram, Identity, Key, ListOptions, Page, Range, ReadError,
    Replica, Revision, Stats, Store, SystemClock, TransformError, Transformer, Watch, WatchError, Write, WriteError,
};
use tokio::sync::{Notify, RwLock, mpsc, oneshot, watch};
use tokio::task::JoinSet;
use tokio::time::timeout;

/// How many of the writes that come together are under way at the same time.
const WRITES: usize = 128;
/// etcd's message for a request that timed out.
pub(crate) const TIMED_OUT: &str = "etcdserver: request timed out";

/// Where the store is, and how it behaves.
#[derive(Clone)]
pub struct Options {
    /// etcd's members, as `HOST:PORT`. One is used at a time, with failover to the next.
    pub endpoints: Vec<String>,
    /// How to talk TLS; nothing for plain connections. It has to offer `h2`.
    pub tls: Option<Arc<rustls::ClientConfig>>,
    /// The prefix of all keys in the store. Other keys cannot be written.
    pub root: String,
    /// The prefix that replaces the root in etcd. The store expects to be the only writer below it.
    pub prefix: String,
    /// How long old revisions can be read and watched, as far as this process has seen them.
    pub history_age: Duration,
    /// How much memory may be held only for old revisions, in bytes.
    pub history_bytes: u64,
    /// The compaction interval, which is also the retained age. Zero leaves compaction to others.
    pub compaction: Duration,
    /// How long a request waits for etcd.
    pub patience: Duration,
    /// The clock for expiry and history.
    pub clock: Arc<dyn Clock>,
}

impl Options {
    /// A store at these members: keys begin with `/registry/` here and there, everything else is as in upstream's
    /// server (compaction each 5 minutes) and in the embedded store (history of 5 minutes or 64 MiB). Requests wait for
    /// 7 seconds, which is how long etcd itself takes to give up.
    pub fn at<E: Into<String>>(endpoints: impl IntoIterator<Item = E>) -> Self {
        Options {
            endpoints: endpoints.into_iter().map(Into::into).collect(),
            tls: None,
            root: "/registry/".to_owned(),
            prefix: "/registry/".to_owned(),
            history_age: Duration::from_secs(300),
            history_bytes: 64 << 20,
            compaction: Duration::from_secs(300),
            patience: Duration::from_secs(7),
            clock: Arc::new(SystemClock),
        }
    }
}

impl std::fmt::Debug for Options {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Options")
            .field("endpoints", &self.endpoints)
            .field("tls", &self.tls.is_some())
            .field("root", &self.root)
            .field("prefix", &self.prefix)
            .finish_non_exhaustive()
    }
}

/// Returns the TLS configuration for a new connection, or why there is none.
pub type TlsSource = Arc<dyn Fn() -> Result<Arc<rustls::ClientConfig>, String> + Send + Sync>;

/// Behaviour that the caller supplies.
#[derive(Clone)]
pub struct Hooks {
    /// Encodes values for etcd.
    pub transformer: Arc<dyn Transformer>,
    /// Takes precedence over [`Options::tls`], so that certificates can be rotated.
    pub tls: Option<TlsSource>,
}

impl Default for Hooks {
    fn default() -> Self {
        Hooks { transformer: Arc::new(Identity), tls: None }
    }
}

/// Why the store could not be opened.
#[derive(Debug, Clone, thiserror::Error)]
pub enum OpenError {
    /// No member is named.
    #[error("no etcd endpoint is specified")]
    NoEndpoint,
    /// No member responds correctly.
    #[error("etcd at {endpoints} is unreachable: {why}")]
    Unreachable {
        /// The members.
        endpoints: String,
        /// The last error.
        why: String,
    },
    /// An import is running or was interrupted.
    #[error("the etcd prefix {prefix} contains an incomplete import: run the import again")]
    PartialImport {
        /// The prefix.
        prefix: String,
    },
    /// A stored value cannot be decoded.
    #[error("failed to read {0}")]
    Transform(TransformError),
}

/// A store in etcd. Dropping it ends its work in the background.
pub struct Etcd {
    pub(crate) inner: Arc<Inner>,
    pub(crate) tasks: Mutex<JoinSet<()>>,
    reads: mpsc::UnboundedSender<reads::Waiting>,
}

/// The state that the store's tasks share.
pub(crate) struct Inner {
    pub(crate) options: Options,
    pub(crate) channel: Channel,
    pub(crate) names: Names,
    pub(crate) replica: Replica,
    pub(crate) mirror: Mutex<feed::Mirror>,
    pub(crate) transformer: Arc<dyn Transformer>,
    pub(crate) unreadable: Unreadable,
    /// Notified when a placeholder in the replica can be decoded after all.
    pub(crate) reload_wanted: Notify,
    /// The last epoch of the channel in which etcd was known to continue the replica's history.
    pub(crate) verified: watch::Sender<u64>,
    pub(crate) progress_wanted: Notify,
    /// Whether etcd is out of space.
    pub(crate) full: AtomicBool,
    pub(crate) anchor: OnceLock<Anchor>,
    /// Notified when a store with an anchor detects a restore.
    pub(crate) restored: Notify,
    pub(crate) fence: Mutex<Option<Fence>>,
    /// Why nothing is heard of etcd, if that is so.
    pub(crate) trouble: Mutex<Option<Error>>,
    pub(crate) writes: AtomicU64,
    pub(crate) durations: Mutex<Durations>,
    /// False when the store is closed; held while a write is under way.
    open: RwLock<bool>,
}

impl Etcd {
    /// Opens the store: loads all keys, with recent history if etcd has it, and starts watching. Fails if etcd does not
    /// respond for 20 seconds. Must be called inside a runtime.
    pub async fn open(options: Options) -> Result<Self, OpenError> {
        Self::open_with(options, Hooks::default()).await
    }

    /// Like [`Etcd::open`], with encryption or reloadable certificates.
    pub async fn open_with(options: Options, hooks: Hooks) -> Result<Self, OpenError> {
        let store = Self::connect(options, hooks).await?;
        if store.inner.is_importing() {
            return Err(OpenError::PartialImport { prefix: store.inner.options.prefix.clone() });
        }
        store.inner.unreadable.tolerate();
        store.tasks.lock().spawn(compactor::run(store.inner.clone()));
        Ok(store)
    }

    pub(crate) async fn connect(options: Options, hooks: Hooks) -> Result<Self, OpenError> {
        if options.endpoints.is_empty() {
            return Err(OpenError::NoEndpoint);
        }
        let failed = |error: Error| match error {
            Error::Transform(error) => OpenError::Transform(error),
            error => OpenError::Unreachable { endpoints: options.endpoints.join(", "), why: error.to_string() },
        };
        let fixed_tls = options.tls.clone().map(|config| Arc::new(move || Ok(config.clone())) as TlsSource);
        let inner = Arc::new(Inner {
            channel: Channel::new(options.endpoints.clone(), hooks.tls.or(fixed_tls)),
            names: Names::new(&options.root, &options.prefix),
            transformer: hooks.transformer,
            unreadable: Unreadable::default(),
            reload_wanted: Notify::new(),
            replica: Replica::new(0, Vec::new()),
            mirror: Mutex::default(),
            verified: watch::Sender::new(0),
            progress_wanted: Notify::new(),
            full: AtomicBool::new(false),
            anchor: OnceLock::new(),
            restored: Notify::new(),
            fence: Mutex::default(),
            trouble: Mutex::default(),
            writes: AtomicU64::new(0),
            durations: Mutex::default(),
            open: RwLock::new(true),
            options: options.clone(),
        });
        inner.install(load::start(&inner).await.map_err(failed)?);
        status::check_version(&inner).await;
        let (reads, waiting) = mpsc::unbounded_channel();
        let mut tasks = JoinSet::new();
        tasks.spawn(feed::run(inner.clone()));
        tasks.spawn(reads::run(inner.clone(), waiting));
        tasks.spawn(status::run(inner.clone()));
        let store = Etcd { inner, tasks: Mutex::new(tasks), reads };
        // Replaying history may take longer than a request. Only a failure of the watch or of etcd ends the wait.
        while store.catch_up().await.is_err() {
            if let Some(error) = store.inner.trouble.lock().clone() {
                return Err(failed(error));
            }
            reads::latest(&store.inner).await.map_err(failed)?;
            tracing::warn!(revision = store.revision(), "still loading from etcd");
            tokio::time::sleep(options.patience / 10).await;
        }
        Ok(store)
    }

    /// Ready when the copy has everything that was written before the call.
    pub(crate) async fn catch_up(&self) -> Result<(), ReadError> {
        let (sender, receiver) = oneshot::channel();
        if self.reads.send(sender).is_err() {
            return Err(ReadError::Closed);
        }
        match timeout(self.inner.options.patience, receiver).await {
            Ok(Ok(outcome)) => outcome,
            Ok(Err(_)) => Err(ReadError::Closed),
            Err(_) => Err(ReadError::Unavailable(self.inner.timeout_cause())),
        }
    }

    /// Before a read at this revision (nothing: the latest).
    async fn before(&self, at: Option<Revision>) -> Result<(), ReadError> {
        if at.is_some_and(|at| at <= self.inner.replica.revision()) { Ok(()) } else { self.catch_up().await }
    }
}

/// Returns the message that clients receive for a failure. An unreachable etcd is a timeout, as with kube-apiserver.
pub(crate) fn explain(error: &Error) -> String {
    let is_unreachable = matches!(error, Error::Unsent(_) | Error::Broken(_)) || error.says("no leader");
    if is_unreachable { TIMED_OUT.to_owned() } else { error.to_string() }
}

impl Inner {
    pub(crate) fn offset(&self) -> u64 {
        self.mirror.lock().offset
    }

    /// Returns the replica's revision in etcd's numbering.
    pub(crate) fn etcd_revision(&self) -> u64 {
        let mirror = self.mirror.lock();
        self.replica.revision() - mirror.offset
    }

    pub(crate) fn is_importing(&self) -> bool {
        self.mirror.lock().hidden.contains(&self.names.own(bulk::IMPORTING)[..])
    }

    /// Replaces the content of the replica.
    pub(crate) fn install(&self, loaded: load::Loaded) {
        let mut mirror = self.mirror.lock();
        *mirror = loaded.mirror;
        self.replica.reset(loaded.revision, loaded.entries);
    }

    /// Waits until the replica has been verified since the last loss of contact, and returns the epoch.
    pub(crate) async fn await_verified(&self) -> Result<u64, String> {
        let mut verified = self.verified.subscribe();
        let current = verified.wait_for(|verified| *verified == *self.channel.epoch.borrow());
        let epoch = timeout(self.options.patience, current).await.ok().and_then(|epoch| epoch.ok().map(|epoch| *epoch));
        epoch.ok_or_else(|| self.timeout_cause())
    }

    fn timeout_cause(&self) -> String {
        self.trouble.lock().as_ref().map_or_else(|| TIMED_OUT.to_owned(), explain)
    }

    /// A write, from begin to end.
    async fn commit(self: Arc<Self>, write: Write, claim: Option<Claim>) -> Result<Revision, WriteError> {
        let open = self.open.read().await;
        if !*open {
            return Err(WriteError::Closed);
        }
        self.write(&write, claim.as_ref()).await
    }
}

impl Store for Etcd {
    fn get<'a>(&'a self, key: &'a str, at: Option<Revision>) -> BoxFuture<'a, Result<Option<Entry>, ReadError>> {
        Box::pin(async move {
            self.before(at).await?;
            let entry = self.inner.replica.get(key, at)?;
            self.inner.unreadable.check(entry.as_slice())?;
            Ok(entry)
        })
    }

    fn list<'a>(&'a self, range: &'a Range, options: ListOptions) -> BoxFuture<'a, Result<Page, ReadError>> {
        Box::pin(async move {
            self.before(options.at).await?;
            let page = self.inner.replica.list(range, &options)?;
            self.inner.unreadable.check(&page.entries)?;
            Ok(page)
        })
    }

    fn count<'a>(&'a self, range: &'a Range) -> BoxFuture<'a, Result<u64, ReadError>> {
        Box::pin(async move {
            self.catch_up().await?;
            Ok(self.inner.replica.count(range))
        })
    }

    fn write(&self, write: Write) -> BoxFuture<'_, Result<Revision, WriteError>> {
        self.write_claimed(write, None)
    }

    fn claim<'a>(&'a self, name: &'a str) -> BoxFuture<'a, Result<Option<Claim>, ReadError>> {
        Box::pin(async move {
            let revision = reads::last_claim(&self.inner, name).await?;
            Ok(Some(Claim { name: name.to_owned(), revision }))
        })
    }

    fn write_claimed(&self, write: Write, claim: Option<Claim>) -> BoxFuture<'_, Result<Revision, WriteError>> {
        let task = tokio::spawn(self.inner.clone().commit(write, claim));
        Box::pin(async { task.await.unwrap_or_else(|_| Err(WriteError::Closed)) })
    }

    fn write_all(&self, writes: Vec<Write>) -> BoxFuture<'_, Vec<Result<Revision, WriteError>>> {
        let (inner, count) = (self.inner.clone(), writes.len());
        let task = tokio::spawn(async move {
            let mut answers = vec![Err(WriteError::Closed); count];
            let mut keys: HashSet<Key> = HashSet::new();
            let mut under_way = FuturesUnordered::new();
            let mut note = |(index, key, answer): (usize, Key, _), keys: &mut HashSet<Key>| {
                keys.remove(&key);
                if let Some(slot) = answers.get_mut(index) {
                    *slot = answer;
                }
            };
            for (index, write) in writes.into_iter().enumerate() {
                // Writes of one key go one after the other.
                while under_way.len() >= WRITES || keys.contains(&write.key) {
                    let Some(done) = under_way.next().await else { break };
                    note(done, &mut keys);
                }
                keys.insert(write.key.clone());
                let inner = inner.clone();
                under_way.push(async move { (index, write.key.clone(), inner.commit(write, None).await) });
            }
            while let Some(done) = under_way.next().await {
                note(done, &mut keys);
            }
            answers
        });
        Box::pin(async move { task.await.unwrap_or_else(|_| vec![Err(WriteError::Closed); count]) })
    }

    fn watch<'a>(&'a self, range: &'a Range, after: Revision) -> BoxFuture<'a, Result<Watch, WatchError>> {
        Box::pin(std::future::ready(self.inner.replica.watch(range, after)))
    }

    fn revision(&self) -> Revision {
        self.inner.replica.revision()
    }

    fn compacted(&self) -> Revision {
        self.inner.replica.compacted()
    }

    fn wait_for(&self, revision: Revision) -> BoxFuture<'_, Result<(), ReadError>> {
        Box::pin(async move {
            self.before(Some(revision)).await?;
            self.inner.replica.wait_for(revision).await
        })
    }

    fn replica(&self) -> &Replica {
        &self.inner.replica
    }

    fn stats(&self) -> Stats {
        let requests = self.inner.durations.lock().all();
        let mut sync = Histogram::default();
        requests.iter().filter(|(operation, ..)| *operation != READ).for_each(|(_, _, writes)| sync.add(writes));
        Stats { writes: self.inner.writes.load(Ordering::Relaxed), sync, requests, ..self.inner.replica.stats() }
    }

    fn trouble(&self) -> Option<String> {
        self.inner.trouble.lock().as_ref().map(Error::to_string)
    }

    fn out_of_space(&self) -> Option<String> {
        self.inner.full.load(Ordering::Relaxed).then(|| status::NO_SPACE.to_owned())
    }

    fn reencode(&self) -> BoxFuture<'_, Result<(), WriteError>> {
        Box::pin(async {
            bulk::reencode(&self.inner).await.map_err(|error| WriteError::Unavailable(error.to_string()))
        })
    }

    fn close(&self) -> BoxFuture<'_, ()> {
        Box::pin(async {
            *self.inner.open.write().await = false;
            self.inner.replica.close();
            self.tasks.lock().abort_all();
        })
    }
}

/// The operation label for reads.
pub(crate) const READ: &str = "get";

/// The durations of etcd requests by operation and kind of object, including failed ones.
#[derive(Clone, Debug, Default)]
pub(crate) struct Durations(BTreeMap<(&'static str, String), Histogram>);

impl Durations {
    /// Counts a write.
    pub fn wrote(&mut self, write: &Write, root: &str, took: Duration) {
        let operation = match (&write.change, write.expect) {
            (Change::Delete, _) => "delete",
            (Change::Put { .. }, Expect::Absent) => "create",
            (Change::Put { .. }, _) => "update",
        };
        self.0.entry((operation, kind_of(&write.key, root))).or_default().record(took);
    }

    /// Counts a question how far etcd is, which is about all kinds.
    pub fn asked(&mut self, took: Duration) {
        self.0.entry((READ, String::new())).or_default().record(took);
    }

    fn all(&self) -> Vec<(&'static str, String, Histogram)> {
        self.0.iter().map(|((operation, kind), durations)| (*operation, kind.clone(), durations.clone())).collect()
    }
}

/// The kind of object that a key is of, as upstream's metrics have it: `configmaps`, or `widgets.example.com`.
fn kind_of(key: &str, root: &str) -> String {
    let mut parts = key.strip_prefix(root).unwrap_or(key).split('/');
    match (parts.next().unwrap_or_default(), parts.next()) {
        (group, Some(plural)) if group.contains('.') => format!("{plural}.{group}"),
        (plural, _) => plural.to_owned(),
    }
}

impl std::fmt::Debug for Etcd {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Etcd").field("options", &self.inner.options).field("revision", &self.revision()).finish()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keys_tell_the_kind() {
        for (key, kind) in [
            ("/registry/configmaps/default/a", "configmaps"),
            ("/registry/namespaces/default", "namespaces"),
            ("/registry/example.com/widgets/default/a", "widgets.example.com"),
            ("/registry/x", "x"),
            ("other", "other"),
        ] {
            assert_eq!(kind_of(key, "/registry/"), kind, "{key}");
        }
    }
}
