//! A work queue of keys.
//!
//! As in client-go, a waiting key is queued once, a key is never processed by two workers, and failures back off
//! exponentially. In addition, keys can be in lanes ([`Queue::fair`]), which are served in turn and use a limited number
//! of workers each. Urgent keys are served before background keys, which still get a share of the turns.

mod lanes;

use crate::priority::{Priority, Urgency};
use crate::queue_metrics::{Measures, Times};
use lanes::Lanes;
use parking_lot::Mutex;
use std::collections::{BTreeMap, HashMap};
use std::hash::Hash;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Notify;
use tokio::time::Instant;

/// The backoff after the first failure of a key (client-go's default).
pub const FIRST_WAIT: Duration = Duration::from_millis(5);
/// The longest backoff (client-go's default).
pub const LONGEST_WAIT: Duration = Duration::from_secs(1000);
/// Longer delays are shortened to this one, so that they cannot overflow an `Instant`.
const NEVER: Duration = Duration::from_secs(366 * 24 * 3600);
/// The number of consecutive urgent keys after which a background key is served.
const URGENT_STREAK: u32 = 7;

/// A work queue; clones are the same queue. Time is tokio's, which tests can stop.
pub struct Queue<K = String> {
    shared: Arc<Shared<K>>,
}

struct Shared<K> {
    keys: Mutex<Keys<K>>,
    changed: Notify,
    first_wait: Duration,
    longest_wait: Duration,
    /// Without it all keys are in one lane that is as wide as may be.
    lane: Option<LaneOf<K>>,
}

/// Returns the lane of a key.
type LaneOf<K> = Box<dyn Fn(&K) -> Lane + Send + Sync>;

/// Whose a key is: of one lane only so many keys are worked on at a time, and no lane waits for another's keys.
#[derive(Clone, Debug)]
pub struct Lane {
    /// The name that identifies the lane.
    pub name: Arc<str>,
    /// How many of its keys may be worked on at a time; always one at least.
    pub width: usize,
}

impl Default for Lane {
    fn default() -> Self {
        Lane { name: Arc::default(), width: usize::MAX }
    }
}

impl<K> Clone for Queue<K> {
    fn clone(&self) -> Self {
        Queue { shared: self.shared.clone() }
    }
}

impl<K> std::fmt::Debug for Queue<K> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Queue").finish_non_exhaustive()
    }
}

impl<K: Clone + Eq + Hash> Default for Queue<K> {
    fn default() -> Self {
        Queue::with_waits(FIRST_WAIT, LONGEST_WAIT)
    }
}

impl<K: Clone + Eq + Hash> Queue<K> {
    /// A queue whose keys wait this long after their first failure, and never longer than that.
    pub fn with_waits(first_wait: Duration, longest_wait: Duration) -> Self {
        Queue::of(first_wait, longest_wait, None)
    }

    /// Creates a queue with fair queuing between lanes. A key's lane is computed each time that it is queued.
    pub fn fair(lane: impl Fn(&K) -> Lane + Send + Sync + 'static) -> Self {
        Queue::of(FIRST_WAIT, LONGEST_WAIT, Some(Box::new(lane)))
    }

    /// Returns a [fair](Queue::fair) queue with the given bounds on the backoff.
    pub fn fair_with_waits(
        first_wait: Duration,
        longest_wait: Duration,
        lane: impl Fn(&K) -> Lane + Send + Sync + 'static,
    ) -> Self {
        Queue::of(first_wait, longest_wait, Some(Box::new(lane)))
    }

    fn of(first_wait: Duration, longest_wait: Duration, lane: Option<LaneOf<K>>) -> Self {
        let keys = Mutex::new(Keys::default());
        Queue { shared: Arc::new(Shared { keys, changed: Notify::new(), first_wait, longest_wait, lane }) }
    }

    /// Returns the lane of a key. Do not call this while the keys are locked, because it may read other state.
    fn lane(&self, key: &K) -> Lane {
        self.shared.lane.as_ref().map_or_else(Lane::default, |lane| lane(key))
    }

    /// Adds an urgent key.
    pub fn add(&self, key: K) {
        self.add_with(key, Priority::Urgent);
    }

    /// Adds a key. One that is queued already keeps the higher of the two priorities.
    #[doc(hidden)]
    pub fn add_with(&self, key: K, priority: Priority) {
        let lane = self.lane(&key);
        self.shared.keys.lock().add(key, lane, priority, Instant::now());
        self.shared.changed.notify_one();
    }

    /// Adds an urgent key after a delay. Of several delays for one key, the one that ends first takes effect.
    pub fn after(&self, key: K, wait: Duration) {
        self.after_with(key, wait, Priority::Urgent);
    }

    /// Adds a key after a delay. A background delay never replaces an urgent one.
    #[doc(hidden)]
    pub fn after_with(&self, key: K, wait: Duration, priority: Priority) {
        if wait.is_zero() {
            return self.add_with(key, priority);
        }
        let lane = self.lane(&key);
        {
            let mut keys = self.shared.keys.lock();
            keys.retries += 1;
            keys.add_at(key, lane, priority, Instant::now() + wait.min(NEVER));
        }
        self.shared.changed.notify_one();
    }

    /// Lowers the queued keys that `is_selected` accepts to the background priority.
    #[doc(hidden)]
    pub fn demote(&self, is_selected: impl Fn(&K) -> bool) {
        let queued = |keys: &Keys<K>| -> Vec<(K, u64)> {
            keys.dirty.iter().map(|(key, dirty)| (key.clone(), dirty.additions)).collect()
        };
        let mut selected = queued(&self.shared.keys.lock());
        selected.retain(|(key, _)| is_selected(key));
        let mut keys = self.shared.keys.lock();
        for (key, additions) in selected {
            // A key that was added again in the meantime has changed since `is_selected` saw it.
            if keys.dirty.get(&key).is_some_and(|dirty| dirty.additions == additions) {
                keys.set_priority(&key, Priority::Background);
            }
        }
    }

    /// Limits the number of background keys that are processed at a time, so that a worker stays free for urgent ones.
    #[doc(hidden)]
    pub fn limit_background(&self, workers: usize) {
        self.shared.keys.lock().background_limit = workers.max(1);
    }

    /// Returns the priority of a key that is being processed. It rises when the key is added as urgent again.
    #[doc(hidden)]
    pub fn urgency(&self, key: &K) -> Urgency {
        let keys = self.shared.keys.lock();
        keys.busy.get(key).map_or_else(|| Urgency::new(Priority::Urgent), |busy| busy.urgency.clone())
    }

    /// Stops counting a key that is being processed against the limits on workers.
    #[doc(hidden)]
    pub fn release_worker(&self, key: &K) {
        self.shared.keys.lock().release_worker(key);
        self.shared.changed.notify_one();
    }

    /// Adds a key again after a failure, with exponential backoff. The delay does not outgrow the time for which the key
    /// has been failing.
    pub fn retry(&self, key: K) {
        self.retry_after(key, Duration::ZERO);
    }

    /// Like [`Queue::retry`], with a lower bound on the delay.
    #[doc(hidden)]
    pub fn retry_after(&self, key: K, shortest: Duration) {
        let (Shared { first_wait, longest_wait, .. }, now) = (&*self.shared, Instant::now());
        let (earlier, since) = self.shared.keys.lock().fail(&key, now);
        let doubled = first_wait.saturating_mul(1u32.checked_shl(earlier).unwrap_or(u32::MAX));
        // Events cause attempts too. Without this bound, a burst of them in a short outage would stop the work for minutes.
        let proportionate = first_wait.saturating_add(now - since);
        self.after(key, doubled.min(proportionate).min(*longest_wait).max(shortest));
    }

    /// How often the work for a key failed since it last succeeded.
    pub fn failures(&self, key: &K) -> u32 {
        self.shared.keys.lock().failures.get(key).map_or(0, |(count, _)| *count)
    }

    /// The work for a key succeeded: its failures are forgotten.
    pub fn forget(&self, key: &K) {
        self.shared.keys.lock().failures.remove(key);
    }

    /// The next key to work on; nothing once the queue is closed. The worker calls [`Queue::done`] afterwards.
    pub async fn next(&self) -> Option<K> {
        loop {
            let changed = self.shared.changed.notified();
            let next_due = {
                let mut keys = self.shared.keys.lock();
                let key = if keys.closed { None } else { keys.take(Instant::now()) };
                // Other workers may be waiting for shutdown or for the remaining keys.
                if keys.closed || key.is_some() && (keys.has_turn() || keys.next_due().is_some()) {
                    self.shared.changed.notify_one();
                }
                if keys.closed || key.is_some() {
                    return key;
                }
                keys.next_due()
            };
            match next_due {
                None => changed.await,
                Some(due) => {
                    // Either way it is looked at again.
                    let _ = tokio::time::timeout_at(due, changed).await;
                }
            }
        }
    }

    /// The work on a key is over; if there is new work for it, it is in the queue again.
    pub fn done(&self, key: &K) {
        if self.shared.keys.lock().done(key, Instant::now()) {
            self.shared.changed.notify_one();
        }
    }

    /// Ends all workers.
    pub fn close(&self) {
        self.shared.keys.lock().closed = true;
        // Each worker that ends wakes the next.
        self.shared.changed.notify_one();
    }

    /// How many keys are ready.
    pub fn len(&self) -> usize {
        self.shared.keys.lock().len()
    }

    /// Returns the metrics so far.
    pub fn measures(&self) -> Measures {
        let now = Instant::now();
        let keys = self.shared.keys.lock();
        let running = || keys.busy.values().map(|busy| now.saturating_duration_since(busy.since));
        Measures {
            depth: keys.len(),
            adds: keys.adds,
            retries: keys.retries,
            waited: keys.waited,
            worked: keys.worked,
            unfinished: running().sum(),
            longest: running().max().unwrap_or_default(),
        }
    }

    /// Whether no key is ready.
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }
}

/// The state of a queue.
struct Keys<K> {
    urgent: Lanes<K>,
    background: Lanes<K>,
    background_limit: usize,
    /// The number of urgent keys that were served since the last background key.
    streak: u32,
    /// The keys to process, including those that have to wait for their current run to end.
    dirty: HashMap<K, Dirty>,
    busy: HashMap<K, Busy>,
    /// The delayed keys, by time and sequence number.
    waiting: BTreeMap<Due, (K, Lane, Priority)>,
    due: HashMap<(K, bool), Due>,
    sequence: u64,
    /// The number of consecutive failures, and the time of the first one.
    failures: HashMap<K, (u32, Instant)>,
    closed: bool,
    adds: u64,
    retries: u64,
    waited: Times,
    worked: Times,
}

type Due = (Instant, u64);

struct Dirty {
    since: Instant,
    lane: Lane,
    priority: Priority,
    /// The position in its lane.
    sequence: u64,
    additions: u64,
}

struct Busy {
    since: Instant,
    /// The lane in which the key occupies a worker.
    worker: Option<(Priority, Arc<str>)>,
    urgency: Urgency,
}

impl<K> Default for Keys<K> {
    fn default() -> Self {
        Keys {
            urgent: Lanes::default(),
            background: Lanes::default(),
            background_limit: usize::MAX,
            streak: 0,
            dirty: HashMap::new(),
            busy: HashMap::new(),
            waiting: BTreeMap::new(),
            due: HashMap::new(),
            sequence: 0,
            failures: HashMap::new(),
            closed: false,
            adds: 0,
            retries: 0,
            waited: Times::default(),
            worked: Times::default(),
        }
    }
}

impl<K: Clone + Eq + Hash> Keys<K> {
    fn lanes(&mut self, priority: Priority) -> &mut Lanes<K> {
        match priority {
            Priority::Urgent => &mut self.urgent,
            Priority::Background => &mut self.background,
        }
    }

    fn len(&self) -> usize {
        self.urgent.len() + self.background.len()
    }

    fn has_turn(&self) -> bool {
        self.urgent.has_turn() || self.has_background_turn()
    }

    fn has_background_turn(&self) -> bool {
        self.background.has_turn() && self.background.busy() < self.background_limit
    }

    fn add(&mut self, key: K, lane: Lane, priority: Priority, now: Instant) {
        let busy = self.busy.get(&key);
        if let Some(busy) = busy.filter(|_| priority == Priority::Urgent) {
            busy.urgency.raise();
        }
        if let Some(dirty) = self.dirty.get_mut(&key) {
            dirty.additions += 1;
            if priority > dirty.priority {
                self.set_priority(&key, priority);
            }
            return;
        }
        self.adds += 1;
        self.sequence += 1;
        let sequence = self.sequence;
        if busy.is_none() {
            self.lanes(priority).push(key.clone(), lane.clone(), sequence);
        }
        self.dirty.insert(key, Dirty { since: now, lane, priority, sequence, additions: 0 });
    }

    fn set_priority(&mut self, key: &K, priority: Priority) {
        let Some(dirty) = self.dirty.get_mut(key) else { return };
        let (before, lane, sequence) =
            (std::mem::replace(&mut dirty.priority, priority), dirty.lane.clone(), dirty.sequence);
        if let Some(key) = self.lanes(before).remove(&lane.name, sequence) {
            self.lanes(priority).push(key, lane, sequence);
        }
    }

    fn add_at(&mut self, key: K, lane: Lane, priority: Priority, at: Instant) {
        let is_urgent = priority == Priority::Urgent;
        let is_earlier = |is_urgent| self.due.get(&(key.clone(), is_urgent)).is_some_and(|due| due.0 <= at);
        if is_earlier(true) || is_earlier(is_urgent) {
            return;
        }
        let replaces_background = !is_earlier(false);
        for (is_urgent, is_replaced) in [(true, is_urgent), (false, replaces_background)] {
            if is_replaced && let Some(due) = self.due.remove(&(key.clone(), is_urgent)) {
                self.waiting.remove(&due);
            }
        }
        self.sequence += 1;
        self.waiting.insert((at, self.sequence), (key.clone(), lane, priority));
        self.due.insert((key, is_urgent), (at, self.sequence));
    }

    fn take(&mut self, now: Instant) -> Option<K> {
        while let Some(first) = self.waiting.first_entry().filter(|e| e.key().0 <= now) {
            let (key, lane, priority) = first.remove();
            self.due.remove(&(key.clone(), priority == Priority::Urgent));
            self.add(key, lane, priority, now);
        }
        let is_background = self.has_background_turn() && (!self.urgent.has_turn() || self.streak >= URGENT_STREAK);
        let priority = if is_background { Priority::Background } else { Priority::Urgent };
        let (key, lane) = self.lanes(priority).pop()?;
        self.streak = if is_background || self.background.len() == 0 { 0 } else { self.streak.saturating_add(1) };
        if let Some(dirty) = self.dirty.remove(&key) {
            self.waited.observe(now.saturating_duration_since(dirty.since));
        }
        let busy = Busy { since: now, worker: Some((priority, lane)), urgency: Urgency::new(priority) };
        self.busy.insert(key.clone(), busy);
        Some(key)
    }

    fn release_worker(&mut self, key: &K) {
        if let Some((priority, lane)) = self.busy.get_mut(key).and_then(|busy| busy.worker.take()) {
            self.lanes(priority).free(lane);
        }
    }

    /// Ends the run of a key. Returns whether any key is ready.
    fn done(&mut self, key: &K, now: Instant) -> bool {
        self.release_worker(key);
        if let Some(busy) = self.busy.remove(key) {
            self.worked.observe(now.saturating_duration_since(busy.since));
            if let Some(dirty) = self.dirty.get_mut(key) {
                self.sequence += 1;
                dirty.sequence = self.sequence;
                let (priority, lane, sequence) = (dirty.priority, dirty.lane.clone(), dirty.sequence);
                self.lanes(priority).push(key.clone(), lane, sequence);
            }
        }
        self.has_turn()
    }

    fn next_due(&self) -> Option<Instant> {
        self.waiting.first_key_value().map(|((at, _), _)| *at)
    }

    /// Counts a failure. Returns the number of earlier ones, and the time of the first one.
    fn fail(&mut self, key: &K, now: Instant) -> (u32, Instant) {
        let failures = self.failures.entry(key.clone()).or_insert((0, now));
        std::mem::replace(failures, (failures.0.saturating_add(1), failures.1))
    }
}

#[cfg(test)]
mod tests;
