//! Following etcd: one watch of the whole prefix feeds the replica.

use crate::etcd::Inner;
use crate::grpc::{Error, Messages};
use crate::load::OFFSET;
use crate::proto::{DELETE, Empty, WatchCreate, WatchRequest, WatchResponse, revision, signed, unsigned};
use crate::{continuity, status};
use std::collections::HashSet;
use std::sync::Arc;
use std::time::Duration;
use store::Applied;
use tokio::time::{Instant, sleep, sleep_until};

const WATCH: &str = "/etcdserverpb.Watch/Watch";
/// How long to wait before reconnecting.
const RECONNECT: Duration = Duration::from_millis(100);
/// How long to wait after a failure that reconnecting is unlikely to fix.
const RETRY: Duration = Duration::from_secs(1);
/// How often old history is dropped when nothing happens.
const UPKEEP: Duration = Duration::from_secs(10);

/// How the replica relates to etcd. The replica changes only while this is locked.
#[derive(Debug, Default)]
pub(crate) struct Mirror {
    /// The store's revisions are etcd's plus this.
    pub(crate) offset: u64,
    /// The keys below the prefix that are not in the replica.
    pub(crate) hidden: HashSet<Vec<u8>>,
}

/// Why the replica has to be reloaded.
type Reload = &'static str;

/// Follows etcd until the store is closed.
pub(crate) async fn run(inner: Arc<Inner>) {
    let mut reload = None;
    loop {
        if let Err(error) = follow(&inner, &mut reload).await {
            inner.channel.lose_contact();
            let is_transient = |error: &Error| matches!(error, Error::Unsent(_) | Error::Broken(_));
            let pause = if is_transient(&error) { RECONNECT } else { RETRY };
            let previous = inner.trouble.lock().replace(error.clone());
            if previous.is_none_or(|previous| is_transient(&previous) && !is_transient(&error)) {
                tracing::warn!(%error, "failed to watch etcd");
            }
            sleep(pause).await;
        }
        inner.replica.wake_due();
    }
}

/// Brings the replica in line with etcd, then applies events until contact is lost or a reload is due.
async fn follow(inner: &Inner, reload: &mut Option<Reload>) -> Result<(), Error> {
    inner.channel.connect(inner.options.patience).await?;
    let mut epochs = inner.channel.epoch.subscribe();
    let epoch = *epochs.borrow_and_update();
    inner.check_anchor().await?;
    if *inner.verified.borrow() != epoch {
        continuity::verify(inner).await?;
    }
    if let Some(reason) = reload {
        continuity::reload(inner, reason).await?;
        *reload = None;
    }
    let has_progress = status::refresh(inner).await.is_some_and(|version| status::has_ordered_progress(&version));
    let (key, range_end) = inner.names.all();
    let create =
        WatchCreate { key, range_end, start_revision: signed(inner.etcd_revision() + 1), progress_notify: true };
    let request = WatchRequest { create: Some(create), progress: None };
    let mut messages: Messages<WatchResponse> = inner.channel.stream(WATCH, &request, inner.options.patience).await?;
    while reload.is_none() {
        let wake = inner.replica.next_wake().map_or_else(|| Instant::now() + UPKEEP, Instant::from_std);
        tokio::select! {
            biased;
            // A hanging etcd breaks no stream; only the requests that time out reveal it.
            _ = epochs.changed() => return Err(Error::Broken("lost contact with etcd".to_owned())),
            () = inner.reload_wanted.notified() => *reload = Some("unreadable objects can be decrypted now"),
            () = sleep_until(wake) => inner.replica.wake_due(),
            message = messages.next() => {
                let message = message?;
                if message.compact_revision > 0 {
                    *reload = Some("etcd was compacted past the last event");
                } else if message.canceled {
                    return Err(Error::Refused { code: 0, message: message.cancel_reason });
                } else if message.created {
                    if inner.trouble.lock().take().is_some() {
                        tracing::warn!("resumed watching etcd");
                    }
                    inner.verified.send_replace(epoch);
                } else {
                    *reload = apply(inner, message).err();
                }
            }
            () = inner.progress_wanted.notified(), if has_progress => {
                messages.offer(&WatchRequest { create: None, progress: Some(Empty {}) });
            }
        }
        let options = &inner.options;
        inner.replica.forget_history(options.history_age, options.history_bytes, options.clock.now());
    }
    Ok(())
}

/// Applies a message's events. A message without events reports progress.
fn apply(inner: &Inner, message: WatchResponse) -> Result<(), Reload> {
    let mut mirror = inner.mirror.lock();
    let mut last = revision(message.header.as_ref()) + mirror.offset;
    let mut applied = Vec::with_capacity(message.events.len());
    for event in message.events {
        let Some(kv) = event.kv else { continue };
        last = unsigned(kv.mod_revision) + mirror.offset;
        if inner.names.discover(&kv.key) {
            return Err("another installation was found below the prefix");
        }
        match inner.names.ours(&kv.key) {
            // A read found etcd's content unchanged and advanced the replica past a key that was created and deleted.
            Some(_) if last <= inner.replica.revision() => return Err("an event arrived late"),
            Some(key) if event.kind == DELETE && inner.is_anchor(&key) => return Err("the prefix was emptied"),
            Some(key) if event.kind == DELETE => applied.push(Applied { revision: last, key, value: None }),
            Some(key) => {
                let decoded = inner.unreadable.decode(&*inner.transformer, &key, kv.value);
                let value = Some(decoded.map_err(|_| "an event cannot be decrypted")?);
                applied.push(Applied { revision: last, key, value });
            }
            None if kv.key == inner.names.own(OFFSET) => return Err("the revision was raised"),
            None if event.kind == DELETE => drop(mirror.hidden.remove(&kv.key[..])),
            None => drop(mirror.hidden.insert(kv.key.to_vec())),
        }
    }
    inner.replica.apply(applied, inner.options.clock.now());
    inner.replica.advance(last);
    Ok(())
}
