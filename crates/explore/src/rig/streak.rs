//! Decides whether a failure keeps recurring.

use std::time::Duration;

/// The idle time within which the operator's cache has received a change.
const CACHE_LAG: Duration = Duration::from_millis(200);

/// The occurrences of one failure since the last change in the cluster.
///
/// The times are the operator's idle time since that change. Unlike a number of retries, it does not depend on the load.
#[derive(Clone, Copy)]
pub(super) struct Streak {
    first: Duration,
    last: Duration,
}

impl Streak {
    /// Returns the streak after another occurrence.
    pub fn extend(earlier: Option<Streak>, now: Duration) -> Streak {
        Streak { first: earlier.map_or(now, |streak| streak.first), last: now }
    }

    /// Returns whether the failure has outlasted a lagging cache, and its next retry is not overdue.
    pub fn recurs(self, now: Duration) -> bool {
        // An exponential backoff waits about as long as all its earlier retries took.
        let span = self.last.saturating_sub(self.first);
        span >= CACHE_LAG && now.saturating_sub(self.last) <= span * 2
    }
}
