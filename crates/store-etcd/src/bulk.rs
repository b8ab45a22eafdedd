//! Operations on all keys: import and re-encryption.

use crate::etcd::{Etcd, Hooks, Inner, OpenError, Options};
use crate::grpc::{Error, Repeat};
use crate::load::{self, OFFSET, Pages};
use crate::proto::{TxnRequest, TxnResponse};
use crate::reads;
use crate::writes::{TXN, replacement, transaction};
use futures_util::{TryStreamExt, stream};
use std::time::SystemTime;
use store::{Change, Entry, Expect, Key, ListOptions, Range, ReadError, Revision, Store, Write, WriteError};

/// The internal key that exists while an import is incomplete.
pub(crate) const IMPORTING: &str = "importing";
/// How many writes are sent together.
const BATCH: usize = 256;

/// Why an import failed.
#[derive(Debug, thiserror::Error)]
pub enum ImportError {
    /// The store cannot be opened.
    #[error(transparent)]
    Open(#[from] OpenError),
    /// A request to etcd failed.
    #[error(transparent)]
    Read(#[from] ReadError),
    /// The store holds objects.
    #[error("the prefix already contains {0} objects")]
    NotEmpty(usize),
    /// An object cannot be written.
    #[error(
        "failed to write {key}: {source}; no server starts on this prefix until the import is run again and completes"
    )]
    Write {
        /// The key of the object.
        key: Key,
        /// The cause.
        source: WriteError,
    },
    /// The result differs from the input.
    #[error("another process wrote below the prefix during the import; stop it and run the import again")]
    Interfered,
}

impl Etcd {
    /// Fills an empty store, or replaces an incomplete import, with entries and their expiry times. The entries get new
    /// revisions above `revision`; the first is returned. `progress` receives the number written so far.
    pub async fn import(
        options: Options,
        hooks: Hooks,
        revision: Revision,
        mut entries: Vec<(Entry, Option<SystemTime>)>,
        mut progress: impl FnMut(usize),
    ) -> Result<Revision, ImportError> {
        let (everything, all) = (Range::prefix(""), ListOptions::default());
        let store = Etcd::connect(options, hooks).await?;
        let existing = store.list(&everything, all.clone()).await?.entries;
        if !existing.is_empty() && !store.inner.is_importing() {
            return Err(ImportError::NotEmpty(existing.len()));
        }
        set_internal(&store.inner, IMPORTING, Some(revision)).await?;
        store.write_batch(existing.into_iter().map(|entry| Write::delete(entry.key, Expect::Any)).collect()).await?;
        store.advance_to(revision, |_| ()).await?;
        let first = store.revision() + 1;
        // An object that is too large for etcd fails the import early.
        entries.sort_by_key(|(entry, _)| std::cmp::Reverse(entry.value.len()));
        for (index, batch) in entries.chunks(BATCH).enumerate() {
            let writes = batch.iter().cloned().map(|(Entry { key, value, .. }, expires)| Write {
                key,
                expect: Expect::Absent,
                change: Change::Put { value, expires },
            });
            store.write_batch(writes.collect()).await?;
            progress(index * BATCH + batch.len());
        }
        entries.sort_by(|a, b| a.0.key.cmp(&b.0.key));
        let stored = store.list(&everything, all).await?.entries;
        if !stored.iter().map(|e| (&e.key, &e.value)).eq(entries.iter().map(|(e, _)| (&e.key, &e.value))) {
            return Err(ImportError::Interfered);
        }
        set_internal(&store.inner, IMPORTING, None).await?;
        Ok(first)
    }

    /// Raises the store's revision to at least `revision`. If that is necessary, the revisions of all keys shift, watches
    /// end, and `written` is called with 1 for the one write that it takes.
    pub async fn advance_to(&self, revision: Revision, mut written: impl FnMut(usize)) -> Result<(), ReadError> {
        self.catch_up().await?;
        if self.revision() >= revision {
            return Ok(());
        }
        set_internal(&self.inner, OFFSET, Some(revision)).await?;
        written(1);
        self.catch_up().await
    }

    /// Returns all entries as of an earlier revision, which etcd must not have compacted yet.
    #[doc(hidden)]
    pub async fn entries_at(&self, revision: Revision) -> Result<Vec<Entry>, ReadError> {
        let at = revision.checked_sub(self.inner.offset()).filter(|at| *at > 0);
        let at = at.ok_or_else(|| ReadError::Unavailable("the revision precedes this installation".to_owned()))?;
        let entries = load::all(&self.inner, at).await.map_err(reads::unavailable)?.entries;
        self.inner.unreadable.check(&entries)?;
        Ok(entries)
    }

    async fn write_batch(&self, writes: Vec<Write>) -> Result<(), ImportError> {
        let keys: Vec<Key> = writes.iter().map(|write| write.key.clone()).collect();
        let mut results = keys.into_iter().zip(self.write_all(writes).await);
        results.try_for_each(|(key, result)| result.map(drop).map_err(|source| ImportError::Write { key, source }))
    }
}

/// Rewrites the values whose encoding is stale. A concurrent update wins, and has its writer's current encoding.
/// An undecodable value stays as it is.
pub(crate) async fn reencode(inner: &Inner) -> Result<(), Error> {
    let mut pages = Pages::new(inner, 0);
    let (mut objects, mut unreadable, mut is_outdated) = (0, 0, false);
    while let Some(kvs) = pages.next().await? {
        let mut requests = Vec::new();
        for kv in kvs {
            let Some(key) = inner.names.ours(&kv.key) else { continue };
            let Ok(decoded) = inner.transformer.decode(&key, kv.value.clone()) else {
                unreadable += 1;
                continue;
            };
            let held = inner.replica.get(&key, None).ok().flatten();
            is_outdated |= inner.unreadable.check(held.as_slice()).is_err();
            if decoded.stale {
                requests.push(Ok(replacement(
                    kv.key.clone(),
                    Some(&kv),
                    inner.transformer.encode(&key, decoded.value)?,
                )));
            }
        }
        objects += requests.len();
        stream::iter(requests).try_for_each_concurrent(BATCH / 8, |request| send(inner, request)).await?;
        // Later pages are read at the latest revision, so that a long run survives compaction.
        pages.at = 0;
    }
    if is_outdated {
        inner.reload_wanted.notify_one();
    }
    if unreadable > 0 {
        tracing::error!(objects = unreadable, "failed to decrypt stored objects; add their key to the configuration");
    }
    if objects > 0 {
        tracing::warn!(objects, "rewrote the stored data with the current encryption configuration");
    }
    Ok(())
}

async fn set_internal(inner: &Inner, name: &str, value: Option<u64>) -> Result<(), ReadError> {
    let request = transaction(&inner.names.own(name), None, value.map(|value| value.to_string().into()), 0);
    send(inner, request).await.map_err(reads::unavailable)
}

async fn send(inner: &Inner, request: TxnRequest) -> Result<(), Error> {
    inner.channel.call::<_, TxnResponse>(TXN, &request, inner.options.patience, Repeat::Freely).await.map(drop)
}
