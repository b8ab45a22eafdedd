//! Reading all keys from etcd.

use crate::etcd::Inner;
use crate::feed::Mirror;
use crate::grpc::{Error, Repeat};
use crate::proto::{KeyValue, RangeRequest, RangeResponse, revision, signed, unsigned};
use bytes::Bytes;
use std::time::Duration;
use store::{Entry, Key, Revision};

/// The method that reads keys.
pub(crate) const RANGE: &str = "/etcdserverpb.KV/Range";
/// The internal key with the etcd revision that the next compaction keeps.
pub(crate) const COMPACTION: &str = "compaction";
/// The internal key with the number that is added to etcd's revisions.
pub(crate) const OFFSET: &str = "offset";
/// How long one page may take. The whole load has no time limit.
const PAGE_TIMEOUT: Duration = Duration::from_secs(20);
/// The size that pages aim for, in bytes.
const PAGE_BYTES: usize = 8 << 20;
const FIRST_PAGE_KEYS: usize = 32;
const MAX_PAGE_KEYS: usize = 1000;

/// All keys below the prefix at one revision, in pages whose length adapts to the size of the values.
pub(crate) struct Pages<'a> {
    inner: &'a Inner,
    next: Option<Bytes>,
    limit: usize,
    /// etcd's revision. If it is 0, the first page sets it to the latest.
    pub(crate) at: u64,
}

impl<'a> Pages<'a> {
    pub(crate) fn new(inner: &'a Inner, at: u64) -> Self {
        Pages { inner, next: Some(inner.names.all().0), limit: FIRST_PAGE_KEYS, at }
    }

    pub(crate) async fn next(&mut self) -> Result<Option<Vec<KeyValue>>, Error> {
        let Some(key) = self.next.take() else { return Ok(None) };
        let range_end = self.inner.names.all().1;
        let mut request = RangeRequest { key, range_end, revision: signed(self.at), ..RangeRequest::default() };
        let response: RangeResponse = loop {
            request.limit = signed(self.limit as u64);
            match self.inner.channel.call(RANGE, &request, PAGE_TIMEOUT, Repeat::Freely).await {
                Err(error) if self.limit > 1 && (error.is_uncertain() || error.is_too_large()) => {
                    self.limit = self.limit.div_ceil(16)
                }
                response => break response?,
            }
        };
        if self.at == 0 {
            self.at = revision(response.header.as_ref());
        }
        let bytes: usize = response.kvs.iter().map(|kv| kv.key.len() + kv.value.len()).sum();
        let fitting = PAGE_BYTES / (bytes / self.limit).max(1);
        self.limit = fitting.clamp(1, MAX_PAGE_KEYS.min(self.limit * 4));
        self.next = response.kvs.last().filter(|_| response.more).map(|last| [&last.key[..], &[0]].concat().into());
        Ok(Some(response.kvs))
    }
}

/// The content of the store at one revision.
pub(crate) struct Loaded {
    pub(crate) revision: Revision,
    pub(crate) entries: Vec<Entry>,
    pub(crate) mirror: Mirror,
}

/// Loads the state as of the last compaction round, so that clients of other servers can resume their watches here.
/// Falls back to the latest state.
pub(crate) async fn start(inner: &Inner) -> Result<Loaded, Error> {
    if let at @ 1.. = number(internal(inner, COMPACTION, 0).await?.as_ref())
        && let Ok(loaded) = all(inner, at).await
    {
        return Ok(loaded);
    }
    all(inner, 0).await
}

/// Loads the state at an etcd revision; 0 means the latest.
pub(crate) async fn all(inner: &Inner, at: u64) -> Result<Loaded, Error> {
    let mut pages = Pages::new(inner, at);
    let mut page = pages.next().await?;
    let offset = number(internal(inner, OFFSET, pages.at).await?.as_ref());
    let mut mirror = Mirror { offset, ..Mirror::default() };
    let mut entries = Vec::new();
    while let Some(kvs) = page {
        for kv in kvs {
            inner.names.discover(&kv.key);
            match inner.names.ours(&kv.key) {
                Some(key) => entries.push(entry(inner, key, &kv, offset)?),
                None => drop(mirror.hidden.insert(kv.key.to_vec())),
            }
        }
        page = pages.next().await?;
    }
    Ok(Loaded { revision: pages.at + offset, entries, mirror })
}

/// Reads an internal key at an etcd revision; 0 means the latest.
pub(crate) async fn internal(inner: &Inner, name: &str, at: u64) -> Result<Option<KeyValue>, Error> {
    one(inner, inner.names.own(name), at).await
}

/// Reads a key by its name in etcd.
pub(crate) async fn one(inner: &Inner, key: Bytes, at: u64) -> Result<Option<KeyValue>, Error> {
    let request = RangeRequest { key, revision: signed(at), ..RangeRequest::default() };
    let response: RangeResponse = inner.channel.call(RANGE, &request, PAGE_TIMEOUT, Repeat::Freely).await?;
    Ok(response.kvs.into_iter().next())
}

/// Returns the decimal value of an internal key, or 0 if there is none.
pub(crate) fn number(kv: Option<&KeyValue>) -> u64 {
    kv.and_then(|kv| std::str::from_utf8(&kv.value).ok()?.parse().ok()).map_or(0, unsigned)
}

/// Decodes a key. The value is copied because etcd's is a slice of the whole response.
pub(crate) fn entry(inner: &Inner, key: Key, kv: &KeyValue, offset: u64) -> Result<Entry, Error> {
    Ok(Entry {
        value: inner.unreadable.decode(&*inner.transformer, &key, Bytes::copy_from_slice(&kv.value))?,
        key,
        create_revision: unsigned(kv.create_revision) + offset,
        mod_revision: unsigned(kv.mod_revision) + offset,
        version: unsigned(kv.version),
    })
}
