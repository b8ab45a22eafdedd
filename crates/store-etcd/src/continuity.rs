//! Detecting that etcd was restored from a backup.
//!
//! A restored etcd reuses revisions, so its revision proves nothing. After every loss of contact, the replica is
//! compared with etcd's content at the replica's revision.

use crate::decoding::is_same_write;
use crate::etcd::Inner;
use crate::grpc::{Error, Repeat};
use crate::load::{self, OFFSET, Pages};
use crate::proto::{TxnResponse, unsigned};
use crate::writes::{TXN, replacement};

/// How far revisions jump after a restore: well past anything that another server may have seen.
const BUMP: u64 = 1_000_000_000;

/// Reloads the replica unless etcd continues its history. A store with an anchor does not adopt another history.
pub(crate) async fn verify(inner: &Inner) -> Result<(), Error> {
    let at = inner.etcd_revision();
    let is_restored = match compare(inner, at).await {
        Ok(Some(matching)) if matching == inner.replica.stats().keys => return Ok(()),
        Ok(_) => true,
        Err(error) if error.says("future revision") => true,
        Err(error) if error.says("has been compacted") => compare(inner, 0).await?.is_none(),
        Err(Error::Transform(_)) => false,
        Err(error) => return Err(error),
    };
    if !is_restored {
        return reload(inner, "the history cannot be read back to the last event").await;
    }
    match bump(inner).await {
        Err(error) if error.is_no_space() => {
            tracing::error!(%error, "failed to raise the revision after a restore; restart all servers and clients")
        }
        result => result?,
    }
    let reason = "etcd was restored from a backup or replaced";
    if inner.anchor.get().is_some() {
        inner.restored.notify_one();
        return Err(Error::Refused { code: 0, message: reason.to_owned() });
    }
    reload(inner, reason).await
}

/// Replaces the replica with etcd's latest state, which ends all watches.
pub(crate) async fn reload(inner: &Inner, reason: &str) -> Result<(), Error> {
    let loaded = load::all(inner, 0).await?;
    tracing::warn!(revision = loaded.revision, reason, "reloaded all objects from etcd");
    inner.install(loaded);
    Ok(())
}

/// Counts the keys at etcd revision `at` that are old enough to be in the replica. Returns `None` if one differs.
async fn compare(inner: &Inner, at: u64) -> Result<Option<u64>, Error> {
    let (offset, known) = (inner.offset(), inner.etcd_revision());
    let mut pages = Pages::new(inner, at);
    let mut matching = 0;
    while let Some(kvs) = pages.next().await? {
        for kv in kvs.iter().filter(|kv| unsigned(kv.mod_revision) <= known) {
            let Some(key) = inner.names.ours(&kv.key) else { continue };
            let entry = load::entry(inner, key, kv, offset)?;
            if !inner.replica.get(&entry.key, None).ok().flatten().is_some_and(|held| is_same_write(&held, &entry)) {
                return Ok(None);
            }
            matching += 1;
        }
    }
    let stored_offset = load::number(load::internal(inner, OFFSET, pages.at).await?.as_ref());
    Ok((stored_offset == offset).then_some(matching))
}

/// Raises the offset so that no revision of the lost history is used again. One server's write serves all.
async fn bump(inner: &Inner) -> Result<(), Error> {
    let seen = inner.replica.revision();
    let stored = load::internal(inner, OFFSET, 0).await?;
    if load::number(stored.as_ref()) <= seen {
        let request = replacement(inner.names.own(OFFSET), stored.as_ref(), (seen + BUMP).to_string().into());
        let _: TxnResponse = inner.channel.call(TXN, &request, inner.options.patience, Repeat::Freely).await?;
    }
    Ok(())
}
