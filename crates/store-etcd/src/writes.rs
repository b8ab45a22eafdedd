//! Writes: transactions that compare the key's state.

use crate::etcd::{Inner, TIMED_OUT, explain};
use crate::fence::Condition;
use crate::grpc::{Error, Repeat};
use crate::load::{RANGE, entry};
use crate::proto::{
    Compare, DeleteRangeRequest, EQUAL, GREATER, HeaderOnly, KeyValue, MOD, Op, PutRequest, RangeRequest,
    RangeResponse, ResponseOp, Than, TxnRequest, TxnResponse, VERSION, revision, signed,
};
use crate::{leases, status};
use bytes::Bytes;
use std::sync::atomic::Ordering;
use std::time::Instant;
use store::{Change, Claim, Expect, Revision, Write, WriteError};
use tokio::time::timeout;

/// The method of transactions.
pub(crate) const TXN: &str = "/etcdserverpb.KV/Txn";
const DELETE: &str = "/etcdserverpb.KV/DeleteRange";
/// How often a write is repeated because the key of the fence was rewritten.
const FENCE_RETRIES: usize = 2;

impl Inner {
    /// Executes a write if its claim holds, and returns once the copy has it.
    pub(crate) async fn write(&self, write: &Write, claim: Option<&Claim>) -> Result<Revision, WriteError> {
        let Some(key) = self.names.theirs(&write.key) else {
            let root = &self.options.root;
            return Err(WriteError::Unavailable(format!("the key {} does not begin with {root}", write.key)));
        };
        let started = Instant::now();
        self.await_verified().await.map_err(WriteError::Unavailable)?;
        let offset = self.offset();
        let mut retries = 0;
        let response = loop {
            let fence = self.fence_condition(&write.key)?;
            let response = self.transact(&key, write, claim, fence.as_ref(), offset).await;
            let violation = fence.zip(response.as_ref().ok()).and_then(|(fence, response)| fence.violation(response));
            let Some(rewritten) = violation else { break response };
            if retries == FENCE_RETRIES {
                return Err(WriteError::Unavailable(TIMED_OUT.to_owned()));
            }
            retries += 1;
            // The replica shows whether the value has changed as well.
            let _ = timeout(self.options.patience, self.replica.wait_for(rewritten + offset)).await;
        };
        match &response {
            Err(error) if error.is_no_space() => status::set_full(self, true),
            Ok(_) if write.change != Change::Delete => status::set_full(self, false),
            _ => {}
        }
        self.durations.lock().wrote(write, &self.options.root, started.elapsed());
        let response = response.map_err(|error| failure(write, &error))?;
        if !response.succeeded {
            let current = response.key_value().map(|kv| entry(self, write.key.clone(), &kv, offset));
            let current = current.transpose().map_err(|error| failure(write, &error))?;
            let fits = match write.expect {
                Expect::Absent => current.is_none(),
                Expect::Revision(revision) => current.as_ref().is_some_and(|entry| entry.mod_revision == revision),
                Expect::Any => current.is_some() || write.change != Change::Delete,
            };
            return Err(if fits && claim.is_some() { WriteError::Overtaken } else { WriteError::Conflict { current } });
        }
        self.writes.fetch_add(1, Ordering::Relaxed);
        let revision = revision(response.header.as_ref()) + offset;
        // It stands in any case. If the copy does not get it in time, the next read waits for it.
        let _ = timeout(self.options.patience, self.replica.wait_for(revision)).await;
        Ok(revision)
    }

    async fn transact(
        &self,
        key: &Bytes,
        write: &Write,
        claim: Option<&Claim>,
        fence: Option<&Condition>,
        offset: u64,
    ) -> Result<TxnResponse, Error> {
        let value = match &write.change {
            Change::Put { value, .. } => Some(self.transformer.encode(&write.key, value.clone())?),
            Change::Delete => None,
        };
        let expected = match write.expect {
            Expect::Absent => Some(0),
            // A revision from before the offset matches nothing, not even an absent key.
            Expect::Revision(revision) if revision <= offset => Some(-1),
            Expect::Revision(revision) => Some(signed(revision - offset)),
            Expect::Any => None,
        };
        let patience = self.options.patience;
        let mut again = true;
        loop {
            let lease = match &write.change {
                Change::Put { expires: Some(expires), .. } => {
                    let ttl = expires.duration_since(self.options.clock.now()).unwrap_or_default();
                    leases::grant(self, ttl).await.map_err(harmless)?
                }
                _ => 0,
            };
            let mut request = transaction(key, expected, value.clone(), lease);
            if let Some(claim) = claim {
                bind(&mut request, self.names.own(&claimed(&claim.name)), claim.revision);
            }
            if let Some(fence) = fence {
                fence.add_to(&mut request);
            }
            match self.channel.call(TXN, &request, patience, Repeat::IfUndone).await {
                Err(error) if again && error.says("lease not found") => again = false,
                Err(error) if error.is_no_space() && value.is_none() => {
                    return self.delete_over_quota(key, expected).await;
                }
                outcome => return outcome,
            }
        }
    }

    /// Deletes without a transaction, which etcd may reject once its file exceeds the quota. Checking first is enough,
    /// because no client can update the key in that state.
    async fn delete_over_quota(&self, key: &Bytes, expected: Option<i64>) -> Result<TxnResponse, Error> {
        let patience = self.options.patience;
        let read = RangeRequest { key: key.clone(), ..RangeRequest::default() };
        let found: RangeResponse = self.channel.call(RANGE, &read, patience, Repeat::Freely).await.map_err(harmless)?;
        if !found.kvs.first().is_some_and(|kv| expected.is_none_or(|expected| kv.mod_revision == expected)) {
            return Ok(TxnResponse { responses: vec![ResponseOp { range: Some(found) }], ..TxnResponse::default() });
        }
        let delete = DeleteRangeRequest { key: key.clone() };
        let HeaderOnly { header } = self.channel.call(DELETE, &delete, patience, Repeat::IfUndone).await?;
        Ok(TxnResponse { header, succeeded: true, responses: Vec::new() })
    }
}

/// Returns a transaction that sets `key` if it is still as in `current`, and keeps its lease.
pub(crate) fn replacement(key: Bytes, current: Option<&KeyValue>, value: Bytes) -> TxnRequest {
    let (revision, lease) = current.map_or((0, 0), |kv| (kv.mod_revision, kv.lease));
    transaction(&key, Some(revision), Some(value), lease)
}

/// Returns a transaction that sets `key`, or deletes it if there is no value, provided that it is at `revision`.
pub(crate) fn transaction(key: &Bytes, revision: Option<i64>, value: Option<Bytes>, lease: i64) -> TxnRequest {
    let compare = |result, target, than| Compare { result, target, key: key.clone(), than: Some(than) };
    let mut conditions: Vec<Compare> =
        revision.map(|revision| compare(EQUAL, MOD, Than::ModRevision(revision))).into_iter().collect();
    let change = match value {
        Some(value) => Op::Put(PutRequest { key: key.clone(), value, lease }),
        None => {
            // A missing key cannot be deleted, regardless of the expectation.
            conditions.push(compare(GREATER, VERSION, Than::Version(0)));
            Op::Delete(DeleteRangeRequest { key: key.clone() })
        }
    };
    TxnRequest {
        compare: conditions,
        success: vec![change.into()],
        failure: vec![Op::Range(RangeRequest { key: key.clone(), ..RangeRequest::default() }).into()],
    }
}

/// The name of the key that is written with each decision about something.
pub(crate) fn claimed(name: &str) -> String {
    format!("claims/{name}")
}

/// Has a transaction succeed only if the key of a claim is as it was, and write that key, too.
fn bind(request: &mut TxnRequest, key: Bytes, revision: Revision) {
    let than = Some(Than::ModRevision(signed(revision)));
    request.compare.push(Compare { result: EQUAL, target: MOD, key: key.clone(), than });
    request.success.push(Op::Put(PutRequest { key, ..PutRequest::default() }).into());
}

/// Converts a failure before the write itself, after which nothing can have been written.
fn harmless(error: Error) -> Error {
    if error.is_uncertain() { Error::Unsent(error.to_string()) } else { error }
}

fn failure(write: &Write, error: &Error) -> WriteError {
    tracing::debug!(%error, key = &*write.key, "failed to write to etcd");
    if error.is_uncertain() {
        return WriteError::Uncertain(TIMED_OUT.to_owned());
    }
    match &write.change {
        Change::Put { value, .. } if error.is_too_large() => {
            WriteError::TooLarge { what: "value", size: value.len(), limit: 0 }
        }
        _ => WriteError::Unavailable(explain(error)),
    }
}
