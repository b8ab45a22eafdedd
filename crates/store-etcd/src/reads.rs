//! Makes reads see all earlier writes, without writing to etcd.

use crate::etcd::{Inner, TIMED_OUT, explain};
use crate::grpc::{Error, Repeat};
use crate::load::{OFFSET, RANGE};
use crate::proto::{RangeRequest, RangeResponse, revision, signed, unsigned};
use crate::writes::claimed;
use std::sync::Arc;
use std::time::{Duration, Instant};
use store::{ReadError, Revision};
use tokio::sync::{mpsc, oneshot};
use tokio::time::timeout;

/// How long a read waits for events before it requests a progress notification.
const BEFORE_PROGRESS: Duration = Duration::from_millis(2);
/// How long the watch may be silent before a read compares the replica with etcd.
const BEFORE_COMPARING: Duration = Duration::from_millis(25);

/// A read that waits.
pub(crate) type Waiting = oneshot::Sender<Result<(), ReadError>>;

/// Fetches etcd's revision once for all waiting reads, and waits until the copy has reached it.
pub(crate) async fn run(inner: Arc<Inner>, mut receiver: mpsc::UnboundedReceiver<Waiting>) {
    while let Some(first) = receiver.recv().await {
        let mut waiting = vec![first];
        while let Ok(next) = receiver.try_recv() {
            waiting.push(next);
        }
        let outcome = catch_up(&inner).await;
        for read in waiting {
            // A read that has stopped waiting needs no result.
            let _ = read.send(outcome.clone());
        }
    }
}

async fn catch_up(inner: &Inner) -> Result<(), ReadError> {
    let deadline = Instant::now() + inner.options.patience;
    let target = loop {
        let epoch = inner.await_verified().await.map_err(ReadError::Unavailable)?;
        let known = inner.etcd_revision();
        let latest = latest(inner).await.map_err(unavailable)?;
        if *inner.channel.epoch.borrow() == epoch {
            if latest >= known {
                break latest + inner.offset();
            }
            // Behind a proxy, etcd can be restored without breaking the connection.
            inner.channel.lose_contact();
        }
        if Instant::now() >= deadline {
            return Err(ReadError::Unavailable(TIMED_OUT.to_owned()));
        }
    };
    if reached(inner, target, BEFORE_PROGRESS).await {
        return Ok(());
    }
    // Writes outside the prefix raise the revision without sending an event.
    let mut wait = BEFORE_COMPARING;
    while Instant::now() < deadline {
        inner.progress_wanted.notify_one();
        let before = inner.replica.revision();
        if reached(inner, target, wait).await {
            return Ok(());
        }
        if inner.replica.revision() == before {
            tokio::select! {
                reached = inner.replica.wait_for(target) => return reached,
                compared = advance_if_unchanged(inner) => compared.map_err(unavailable)?,
            }
            wait *= 2;
        }
    }
    Err(ReadError::Unavailable(TIMED_OUT.to_owned()))
}

/// Advances the replica to etcd's revision if no key is newer than the replica and none is missing.
async fn advance_if_unchanged(inner: &Inner) -> Result<(), Error> {
    let (key, range_end) = inner.names.all();
    let (known, epoch) = (inner.replica.revision(), *inner.verified.borrow());
    let min_mod_revision = signed(inner.etcd_revision() + 1);
    let request =
        RangeRequest { key, range_end, limit: 1, keys_only: true, min_mod_revision, ..RangeRequest::default() };
    let response: RangeResponse = inner.channel.call(RANGE, &request, inner.options.patience, Repeat::Freely).await?;
    let mirror = inner.mirror.lock();
    let keys = inner.replica.stats().keys + mirror.hidden.len() as u64;
    let is_comparable = inner.replica.revision() == known && *inner.channel.epoch.borrow() == epoch;
    if is_comparable && response.kvs.is_empty() && unsigned(response.count) == keys {
        inner.replica.advance(revision(response.header.as_ref()) + mirror.offset);
    }
    Ok(())
}

/// Returns etcd's own revision, as agreed by a quorum.
pub(crate) async fn latest(inner: &Inner) -> Result<u64, Error> {
    let request = RangeRequest { key: inner.names.own(OFFSET), count_only: true, ..RangeRequest::default() };
    let started = Instant::now();
    let response = inner.channel.call(RANGE, &request, inner.options.patience, Repeat::Freely).await;
    inner.durations.lock().asked(started.elapsed());
    let response: RangeResponse = response?;
    Ok(revision(response.header.as_ref()))
}

/// When somebody last wrote with a claim of a name; 0 for never.
pub(crate) async fn last_claim(inner: &Inner, name: &str) -> Result<Revision, ReadError> {
    let request = RangeRequest { key: inner.names.own(&claimed(name)), ..RangeRequest::default() };
    let response = inner.channel.call(RANGE, &request, inner.options.patience, Repeat::Freely).await;
    let response: RangeResponse = response.map_err(unavailable)?;
    Ok(response.kvs.first().map_or(0, |kv| unsigned(kv.mod_revision)))
}

async fn reached(inner: &Inner, revision: Revision, patience: Duration) -> bool {
    matches!(timeout(patience, inner.replica.wait_for(revision)).await, Ok(Ok(())))
}

pub(crate) fn unavailable(error: Error) -> ReadError {
    tracing::debug!(%error, "failed to read from etcd");
    ReadError::Unavailable(explain(&error))
}
