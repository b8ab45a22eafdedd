//! Health and common settings of a group of caches.

use super::Shared;
use parking_lot::Mutex;
use std::sync::{Arc, Weak};
use std::time::Duration;

/// Supervises the caches opened through a client (see [`Client::with_monitor`](crate::Client::with_monitor)).
///
/// Such a cache relists periodically and replaces a watch that has stalled. While the server does not serve its resource,
/// it is synced and empty, so that a missing CRD blocks nothing else.
#[derive(Clone, Debug)]
pub struct Monitor {
    sync_period: Duration,
    caches: Arc<Mutex<Vec<Weak<Shared>>>>,
}

impl Default for Monitor {
    /// Uses controller-runtime's sync period of ten hours.
    fn default() -> Self {
        Monitor::new(Duration::from_secs(10 * 3600))
    }
}

impl Monitor {
    /// Returns a monitor whose caches relist at this interval. Zero disables relisting.
    pub fn new(sync_period: Duration) -> Self {
        Monitor { sync_period, caches: Arc::default() }
    }

    /// Returns the interval between periodic resyncs, if they are enabled.
    pub fn sync_period(&self) -> Option<Duration> {
        Some(self.sync_period).filter(|period| !period.is_zero())
    }

    /// Returns a message for each cache that repeatedly fails to sync.
    pub fn problems(&self) -> Vec<String> {
        self.caches.lock().iter().filter_map(Weak::upgrade).filter_map(|cache| cache.problem.lock().clone()).collect()
    }

    pub(super) fn register(&self, cache: &Arc<Shared>) {
        let mut caches = self.caches.lock();
        caches.retain(|cache| cache.strong_count() > 0);
        caches.push(Arc::downgrade(cache));
    }
}
