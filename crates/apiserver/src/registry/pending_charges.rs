//! The writes that ResourceQuotas have been charged for, and that are not stored yet.

use parking_lot::Mutex;
use std::collections::HashMap;
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};
use std::sync::Arc;

#[derive(Default)]
pub(crate) struct PendingCharges {
    /// The number of such writes in each namespace.
    counts: Mutex<HashMap<String, usize>>,
    locks: [tokio::sync::Mutex<()>; 32],
}

/// One write, which counts until this is dropped.
pub(crate) struct PendingCharge {
    all: Arc<PendingCharges>,
    namespace: String,
}

impl PendingCharges {
    /// Waits until no other request changes the quotas of a namespace. Some namespaces share a lock.
    pub async fn lock(&self, namespace: &str) -> tokio::sync::MutexGuard<'_, ()> {
        let hash = BuildHasherDefault::<DefaultHasher>::new().hash_one(namespace);
        self.locks[hash as usize % self.locks.len()].lock().await
    }

    pub fn begin(self: &Arc<Self>, namespace: &str) -> PendingCharge {
        *self.counts.lock().entry(namespace.to_owned()).or_default() += 1;
        PendingCharge { all: self.clone(), namespace: namespace.to_owned() }
    }

    pub fn exist_in(&self, namespace: &str) -> bool {
        self.counts.lock().contains_key(namespace)
    }
}

impl PendingCharge {
    /// Takes the lock of the write's namespace.
    pub async fn lock(&self) -> tokio::sync::MutexGuard<'_, ()> {
        self.all.lock(&self.namespace).await
    }
}

impl Drop for PendingCharge {
    fn drop(&mut self) {
        let mut counts = self.all.counts.lock();
        match counts.get_mut(&self.namespace) {
            Some(count) if *count > 1 => *count -= 1,
            _ => _ = counts.remove(&self.namespace),
        }
    }
}
