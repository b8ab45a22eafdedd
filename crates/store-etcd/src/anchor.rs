//! Keeps a running store from adopting an emptied etcd, or one with other data.

use crate::bulk::IMPORTING;
use crate::etcd::{Etcd, Inner};
use crate::grpc::Error;
use crate::load;
use bytes::Bytes;
use store::Key;

/// A key that identifies the data, and that every backup of it has.
pub struct Anchor {
    /// The key.
    pub key: Key,
    /// Returns whether a value of the key belongs to the same data.
    pub accepts: Box<dyn Fn(Bytes) -> bool + Send + Sync>,
    /// The error message of requests while etcd has no such value.
    pub message: &'static str,
}

impl Etcd {
    /// Treats etcd as unavailable whenever it lacks the anchor. The replica then stays as it was. Only the first call counts.
    #[doc(hidden)]
    pub fn set_anchor(&self, anchor: Anchor) {
        self.inner.anchor.get_or_init(|| anchor);
    }

    /// Waits until etcd has the anchor, but another history. The store then stays unavailable: its owner must open a new
    /// one, and so judges the restored data as at any start.
    #[doc(hidden)]
    pub async fn restored(&self) {
        self.inner.restored.notified().await;
    }
}

impl Inner {
    pub(crate) fn is_anchor(&self, key: &Key) -> bool {
        self.anchor.get().is_some_and(|anchor| anchor.key == *key)
    }

    /// Fails unless etcd has the anchor. During an import, that proves nothing about the other keys.
    pub(crate) async fn check_anchor(&self) -> Result<(), Error> {
        let Some(Anchor { key, accepts, message }) = self.anchor.get() else { return Ok(()) };
        if let Some(name) = self.names.theirs(key)
            && let Some(stored) = load::one(self, name, 0).await?
            && accepts(load::entry(self, key.clone(), &stored, 0)?.value)
            && load::internal(self, IMPORTING, 0).await?.is_none()
        {
            return Ok(());
        }
        let error = Error::Refused { code: 0, message: (*message).to_owned() };
        self.channel.fail_over(self.options.patience, &error).await;
        Err(error)
    }
}
