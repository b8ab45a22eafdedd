//! The services that a worker offers to a running reconciliation.

use parking_lot::Mutex;
use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Notify;

/// The maximum number of reconciliations of one controller that wait without a worker.
const MAX_WAITING: usize = 512;
/// The maximum number of those that are in one group.
const MAX_WAITING_PER_GROUP: usize = 16;

tokio::task_local! {
    static JOB: Arc<Job>;
}

/// Marks a delay as a periodic resync, and returns it. If the reconciliation then returns this delay, the next one has
/// the background priority. Any other delay is a deadline, and therefore urgent.
pub fn resync_after(delay: Duration) -> Duration {
    _ = JOB.try_with(|job| job.resyncs.lock().push(delay));
    delay
}

/// Lets the rest of the running reconciliation proceed without a worker. Call it before waiting for a peer that may be slow.
///
/// Waiting reconciliations hold memory, so their number is limited, in total and per `group`. Returns `false` if a limit
/// is reached: the worker is still occupied then, and the caller should try again later instead of waiting.
#[must_use]
pub fn release_worker(group: &str) -> bool {
    JOB.try_with(|job| job.release(group)).unwrap_or(true)
}

/// The number of waiting reconciliations of a controller, by group.
pub(crate) type Waiting = Arc<Mutex<HashMap<String, usize>>>;

/// One reconciliation.
#[derive(Default)]
pub(crate) struct Job {
    resyncs: Mutex<Vec<Duration>>,
    /// `None` if the worker cannot be released.
    waiting: Option<Waiting>,
    group: Mutex<Option<String>>,
    /// Fires when the worker may proceed to the next key.
    pub released: Notify,
}

impl Job {
    /// Returns a job that can release its worker.
    pub fn releasable(waiting: &Waiting) -> Self {
        Job {
            resyncs: Mutex::default(),
            waiting: Some(waiting.clone()),
            group: Mutex::default(),
            released: Notify::new(),
        }
    }

    /// Runs the future of the reconciliation.
    pub fn scope<F: Future>(self: &Arc<Self>, future: F) -> impl Future<Output = F::Output> + use<F> {
        JOB.scope(self.clone(), future)
    }

    /// Returns whether a delay was marked by [`resync_after`].
    pub fn is_resync(&self, delay: Duration) -> bool {
        self.resyncs.lock().contains(&delay)
    }

    fn release(&self, group: &str) -> bool {
        let mut own = self.group.lock();
        let Some(waiting) = self.waiting.as_ref().filter(|_| own.is_none()) else { return true };
        let mut waiting = waiting.lock();
        let is_group_full = waiting.get(group).is_some_and(|count| *count >= MAX_WAITING_PER_GROUP);
        if is_group_full || waiting.values().sum::<usize>() >= MAX_WAITING {
            return false;
        }
        *waiting.entry(group.to_owned()).or_default() += 1;
        *own = Some(group.to_owned());
        self.released.notify_one();
        true
    }

    /// Ends the reconciliation. Its key may still wait for the caches, which needs no worker and counts against no limit.
    pub fn finish(&self) {
        self.released.notify_one();
        let (Some(waiting), Some(group)) = (&self.waiting, self.group.lock().take()) else { return };
        let mut waiting = waiting.lock();
        if let Some(count) = waiting.remove(&group).filter(|count| *count > 1) {
            waiting.insert(group, count - 1);
        }
    }
}

impl Drop for Job {
    fn drop(&mut self) {
        self.finish();
    }
}
