//! An authorizer's index of stored objects. Pending watch events are applied before each decision, so a change takes
//! effect when its write returns.

use crate::api::codec::Stored;
use bytes::Bytes;
use object::Value;
use parking_lot::{RwLock, RwLockReadGuard};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use store::{ListOptions, Range, ReadError, Revision, Store, Watch, WatchError};
use tokio::sync::Mutex;

/// An index of the objects of some kinds.
pub(super) trait Follow: Default {
    type Kind: Copy;

    /// Returns the kinds, each with its key prefix.
    fn sources() -> Vec<(Self::Kind, &'static str)>;

    /// Adds or replaces an object, or removes one that is deleted or unreadable.
    fn update(&mut self, kind: Self::Kind, namespace: &str, name: &str, object: Option<&Value>);
}

/// An index and the watches that update it.
pub(super) struct Followed<I: Follow> {
    store: Arc<dyn Store>,
    index: RwLock<I>,
    /// The store's revision up to which the index is complete.
    seen: AtomicU64,
    /// Empty after a failure, until a reload succeeds.
    feeds: Mutex<Vec<Feed<I>>>,
}

/// The changes of one kind.
struct Feed<I: Follow> {
    kind: I::Kind,
    prefix: &'static str,
    watch: Watch,
}

impl<I: Follow> Followed<I> {
    pub async fn open(store: Arc<dyn Store>) -> Result<Self, ReadError> {
        let (index, feeds, revision) = load(&*store).await?;
        Ok(Followed { store, index: RwLock::new(index), seen: AtomicU64::new(revision), feeds: Mutex::new(feeds) })
    }

    /// Returns the index as of the last refresh.
    pub fn read(&self) -> RwLockReadGuard<'_, I> {
        self.index.read()
    }

    /// Updates the index to the store's current revision.
    pub async fn refresh(&self) -> Result<(), ReadError> {
        let now = self.store.revision();
        if self.seen.load(Ordering::Acquire) >= now {
            return Ok(());
        }
        let mut feeds = self.feeds.lock().await;
        if feeds.is_empty() || self.drain(&mut feeds).is_err() {
            // A watch fell behind the store's history, or the store is closed.
            feeds.clear();
            let (index, new, _) = load(&*self.store).await?;
            *self.index.write() = index;
            *feeds = new;
        }
        self.seen.fetch_max(now, Ordering::AcqRel);
        Ok(())
    }

    /// Applies the pending events.
    fn drain(&self, feeds: &mut [Feed<I>]) -> Result<(), WatchError> {
        for feed in feeds {
            while let Some(batch) = feed.watch.try_next()? {
                let mut index = self.index.write();
                for event in batch.events.iter() {
                    feed.apply(&mut index, &event.key, event.value.as_ref());
                }
            }
        }
        Ok(())
    }
}

impl<I: Follow> Feed<I> {
    fn apply(&self, index: &mut I, key: &str, value: Option<&Bytes>) {
        let Some(place) = key.strip_prefix(self.prefix) else { return };
        let (namespace, name) = place.split_once('/').unwrap_or(("", place));
        let object = value.and_then(|value| Stored::read(value.clone())).map(|stored| stored.value(0));
        index.update(self.kind, namespace, name, object.as_ref());
    }
}

/// Lists all objects and starts the watches. Also returns the revision up to which the index is complete.
async fn load<I: Follow>(store: &dyn Store) -> Result<(I, Vec<Feed<I>>, Revision), ReadError> {
    let (mut index, mut feeds, mut complete) = (I::default(), Vec::new(), Revision::MAX);
    for (kind, prefix) in I::sources() {
        let range = Range::prefix(prefix);
        let (page, watch) = loop {
            let page = store.list(&range, ListOptions::default()).await?;
            match store.watch(&range, page.revision).await {
                Ok(watch) => break (page, watch),
                // The listed revision is already compacted, so list again.
                Err(WatchError::Compacted { .. } | WatchError::Lagged { .. }) => {}
                Err(error) => return Err(ReadError::Unavailable(error.to_string())),
            }
        };
        let feed = Feed::<I> { kind, prefix, watch };
        for entry in &page.entries {
            feed.apply(&mut index, &entry.key, Some(&entry.value));
        }
        complete = complete.min(page.revision);
        feeds.push(feed);
    }
    Ok((index, feeds, complete))
}
