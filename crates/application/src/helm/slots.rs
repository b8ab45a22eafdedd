//! Shares a limited number of concurrent operations, so that one party cannot occupy them all.

use std::collections::BTreeMap;
use std::sync::{Arc, Weak};

use parking_lot::Mutex;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

/// The right to proceed, until it is dropped.
pub(super) type Slot = Vec<OwnedSemaphorePermit>;

/// The slots of each group that has a running or waiting operation.
pub(super) struct Slots(Mutex<BTreeMap<String, Weak<Semaphore>>>);

impl Slots {
    pub const fn new() -> Self {
        Slots(Mutex::new(BTreeMap::new()))
    }

    /// Waits for a slot in each group, given with its limit. List the narrowest group first, because an operation keeps
    /// the earlier slots while it waits for the next.
    pub async fn acquire(&self, groups: &[(&str, usize)]) -> Slot {
        let mut slot = Slot::new();
        for (group, limit) in groups {
            // The semaphores are never closed.
            slot.extend(self.semaphore(group, *limit).acquire_owned().await);
        }
        slot
    }

    fn semaphore(&self, group: &str, limit: usize) -> Arc<Semaphore> {
        let mut groups = self.0.lock();
        groups.retain(|_, semaphore| semaphore.strong_count() > 0);
        let known = groups.entry(group.to_owned()).or_default();
        let semaphore = known.upgrade().unwrap_or_else(|| Arc::new(Semaphore::new(limit)));
        *known = Arc::downgrade(&semaphore);
        semaphore
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures_util::FutureExt;

    #[test]
    fn a_party_that_waits_for_its_own_share_does_not_delay_another() {
        let slots = Slots::new();
        let [a, b, c] = ["a", "b", "c"].map(|party| [(party, 1), ("all", 2)]);
        let first = slots.acquire(&a).now_or_never().unwrap();
        let mut second = Box::pin(slots.acquire(&a));
        assert!(second.as_mut().now_or_never().is_none());
        let _other = slots.acquire(&b).now_or_never().unwrap();
        assert!(slots.acquire(&c).now_or_never().is_none());
        drop(first);
        assert!(second.now_or_never().is_some());
    }
}
