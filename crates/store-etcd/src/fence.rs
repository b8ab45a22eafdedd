//! Makes all writes conditional on the value of one key, so that a server that has missed a change cannot write.

use crate::etcd::{Etcd, Inner};
use crate::proto::{Compare, EQUAL, MOD, Op, RangeRequest, Than, TxnRequest, TxnResponse, signed, unsigned};
use bytes::Bytes;
use store::internal::unreadable;
use store::{Key, Revision, WriteError};

/// A condition for all writes of a store.
#[derive(Clone, Debug)]
pub struct Fence {
    /// The key to compare.
    pub key: Key,
    /// The value that it must have, or `None` if it must be absent.
    pub value: Option<Bytes>,
    /// A key that can be written regardless, such as a lock that has to be released.
    pub exempt: Key,
    /// The error message of a rejected write.
    pub message: &'static str,
}

/// The state of the fence's key that a transaction requires.
pub(crate) struct Condition {
    name: Bytes,
    /// In etcd's numbering; 0 if the key is absent.
    revision: Revision,
}

impl Etcd {
    /// Rejects all further writes unless the fence's key has its value at the time of their commit.
    #[doc(hidden)]
    pub fn set_fence(&self, fence: Fence) {
        *self.inner.fence.lock() = Some(fence);
    }
}

impl Inner {
    /// Checks the fence in the replica, and returns the condition under which etcd agrees with it. The revision of the
    /// key can change while its value does not, because it is re-encrypted.
    pub(crate) fn fence_condition(&self, written: &str) -> Result<Option<Condition>, WriteError> {
        let Some(fence) = self.fence.lock().clone().filter(|fence| &*fence.exempt != written) else { return Ok(None) };
        let Some(name) = self.names.theirs(&fence.key) else { return Ok(None) };
        let mirror = self.mirror.lock();
        let entry = self.replica.get(&fence.key, None).map_err(|error| WriteError::Unavailable(error.to_string()))?;
        let value = entry.as_ref().map(|entry| &entry.value);
        // A value that another server encrypted with a newer key must not stop all writes.
        if value != fence.value.as_ref() && value.is_none_or(|value| unreadable::cause(value).is_none()) {
            return Err(WriteError::Unavailable(fence.message.to_owned()));
        }
        let revision = entry.map_or(0, |entry| entry.mod_revision.saturating_sub(mirror.offset));
        Ok(Some(Condition { name, revision }))
    }
}

impl Condition {
    /// Adds the condition to a transaction, which reads the key as its second operation if it fails.
    pub(crate) fn add_to(&self, request: &mut TxnRequest) {
        let (key, than) = (self.name.clone(), Some(Than::ModRevision(signed(self.revision))));
        request.compare.push(Compare { result: EQUAL, target: MOD, key: key.clone(), than });
        request.failure.push(Op::Range(RangeRequest { key, keys_only: true, ..RangeRequest::default() }).into());
    }

    /// Returns the key's revision in etcd, or 0 if it is absent, provided that the condition did not hold.
    pub(crate) fn violation(&self, response: &TxnResponse) -> Option<Revision> {
        let found = response.responses.get(1).filter(|_| !response.succeeded)?.range.as_ref()?;
        Some(found.kvs.first().map_or(0, |kv| unsigned(kv.mod_revision))).filter(|found| *found != self.revision)
    }
}
