//! Finds the other servers on a prefix: those that register, and those of earlier releases, which do not.

use crate::etcd::{Etcd, Inner};
use crate::grpc::{Error, Repeat};
use crate::leases;
use crate::load::RANGE;
use crate::proto::{RangeRequest, RangeResponse, TxnResponse, revision, unsigned};
use crate::reads::unavailable;
use crate::writes::{TXN, transaction};
use bytes::Bytes;
use std::sync::Arc;
use std::time::Duration;
use store::{ReadError, Revision};
use tokio::task::AbortHandle;
use tokio::time::{Instant, sleep};

/// The prefix of the last segment of a probe's key. No object can have such a name, and this release never loads such a
/// key.
pub const PROBE: &str = "%probe-";
/// The internal keys of registrations.
const SERVERS: &str = "servers/";
/// How long a registration or a probe outlasts its server.
const TTL: Duration = Duration::from_secs(15);
const RENEWAL: Duration = Duration::from_secs(3);
/// How often a probe is read.
const POLL: Duration = Duration::from_millis(25);

/// A server's entry in etcd. It is renewed until it is withdrawn or the store is closed.
#[derive(Debug)]
pub struct Registration {
    name: Bytes,
    renewal: AbortHandle,
}

impl Etcd {
    /// Publishes `record` under `id`, replacing an earlier one. After a failure, it retries in the background, because a
    /// server must start even if etcd is full.
    #[doc(hidden)]
    pub async fn register(&self, id: &str, record: Bytes) -> Registration {
        let (inner, name) = (self.inner.clone(), self.inner.names.own(&format!("{SERVERS}{id}")));
        let lease = put(&inner, &name, record.clone()).await;
        let lease = lease.inspect_err(|error| tracing::warn!(%error, "failed to register this server in etcd"));
        let renewal = renew(inner, name.clone(), record, lease.ok().map(|(lease, _)| lease));
        Registration { name, renewal: self.tasks.lock().spawn(renewal) }
    }

    /// Deletes a registration. If that fails, it expires.
    #[doc(hidden)]
    pub async fn withdraw(&self, registration: &Registration) {
        registration.renewal.abort();
        if let Err(error) = delete(&self.inner, &registration.name).await {
            tracing::debug!(%error, "failed to delete this server's registration");
        }
    }

    /// Returns the ID and the record of each registered server.
    #[doc(hidden)]
    pub async fn registrations(&self) -> Result<Vec<(String, Bytes)>, ReadError> {
        let key = self.inner.names.own(SERVERS);
        let range_end = [&key[..], &[u8::MAX]].concat().into();
        let request = RangeRequest { key: key.clone(), range_end, ..RangeRequest::default() };
        let found = read(&self.inner, &request).await.map_err(unavailable)?.kvs.into_iter();
        let id = |name: &[u8]| String::from_utf8_lossy(name.get(key.len()..).unwrap_or_default()).into_owned();
        Ok(found.map(|kv| (id(&kv.key), kv.value)).collect())
    }

    /// Stores an object that only earlier releases see, and returns whether one of them changes it within `wait`. The
    /// last segment of `key` must start with [`PROBE`].
    #[doc(hidden)]
    pub async fn probe(&self, key: &str, value: Bytes, wait: Duration) -> Result<bool, ReadError> {
        let inner = &*self.inner;
        let name = inner.names.theirs(key).ok_or_else(|| ReadError::Unavailable(format!("invalid key {key}")))?;
        let is_changed = async {
            let (_, written) = put(inner, &name, inner.transformer.encode(key, value)?).await?;
            let request = RangeRequest { key: name.clone(), keys_only: true, ..RangeRequest::default() };
            let deadline = Instant::now() + wait;
            loop {
                let is_last = Instant::now() >= deadline;
                let found = read(inner, &request).await?.kvs;
                let is_changed = found.first().is_none_or(|kv| unsigned(kv.mod_revision) != written);
                if is_changed || is_last {
                    return Ok(is_changed);
                }
                sleep(POLL).await;
            }
        };
        let is_changed: Result<bool, Error> = is_changed.await;
        delete(inner, &name).await.and(is_changed).map_err(unavailable)
    }
}

/// Keeps a registration alive, and writes it again if it has been lost.
async fn renew(inner: Arc<Inner>, name: Bytes, record: Bytes, mut lease: Option<i64>) {
    loop {
        sleep(RENEWAL).await;
        let exists = inner.mirror.lock().hidden.contains(&name[..]);
        let is_lost = match lease.filter(|_| exists) {
            Some(id) => matches!(leases::renew(&inner, id).await, Ok(false)),
            None => true,
        };
        if is_lost {
            lease = put(&inner, &name, record.clone()).await.ok().map(|(lease, _)| lease);
        }
    }
}

/// Writes a key that expires unless it is renewed. Returns its lease and its revision in etcd.
async fn put(inner: &Inner, name: &Bytes, value: Bytes) -> Result<(i64, Revision), Error> {
    let lease = leases::grant(inner, TTL).await?;
    let request = transaction(name, None, Some(value), lease);
    let response: TxnResponse = inner.channel.call(TXN, &request, inner.options.patience, Repeat::Freely).await?;
    Ok((lease, revision(response.header.as_ref())))
}

async fn delete(inner: &Inner, name: &Bytes) -> Result<(), Error> {
    let request = transaction(name, None, None, 0);
    inner.channel.call::<_, TxnResponse>(TXN, &request, inner.options.patience, Repeat::Freely).await.map(drop)
}

async fn read(inner: &Inner, request: &RangeRequest) -> Result<RangeResponse, Error> {
    inner.channel.call(RANGE, request, inner.options.patience, Repeat::Freely).await
}
