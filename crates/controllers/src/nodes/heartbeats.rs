//! When each node was last heard from, on this process's clock. The clocks of the nodes are never compared with it.
//!
//! The clock stands still while the store commits nothing or the process is paused, because no heartbeat can arrive then.

use crate::pods;
use kinds::read::Read;
use object::Value;
use std::collections::HashMap;
use std::time::Duration;
use tokio::time::Instant;

/// The heartbeats by node name. A new process grants every node a whole grace period.
pub(super) struct Heartbeats {
    nodes: HashMap<String, Heard>,
    grace_period: Duration,
    clock: Clock,
}

/// Counts the time in which heartbeats could arrive.
struct Clock {
    /// Returns the time in which the store has been working.
    source: Box<dyn Fn() -> Duration + Send>,
    last_reading: Duration,
    /// How often the clock is read while a node has time left. A longer gap means that the process was paused.
    interval: Duration,
    now: Duration,
}

impl Clock {
    fn read(&mut self) -> Duration {
        let reading = (self.source)();
        self.now = (self.now + reading).saturating_sub(self.last_reading).min(self.now + self.interval);
        self.last_reading = reading;
        self.now
    }
}

struct Heard {
    at: Duration,
    /// The node's UID and the heartbeat time in its status.
    status: (String, String),
    /// The renewal time in its Lease.
    lease: String,
}

impl Heartbeats {
    /// Creates an empty record. `outage_time` returns the total length of the store's outages.
    pub fn new(grace_period: Duration, outage_time: impl Fn() -> Duration + Send + 'static) -> Self {
        let (start, earlier) = (Instant::now(), outage_time());
        let source = Box::new(move || (start.elapsed() + earlier).saturating_sub(outage_time()));
        let clock = Clock { source, last_reading: Duration::ZERO, interval: grace_period / 5, now: Duration::ZERO };
        Heartbeats { nodes: HashMap::new(), grace_period, clock }
    }

    pub fn note_node(&mut self, node: &Value) {
        let time = pods::condition(node, "Ready").map_or("", |ready| ready.text("lastHeartbeatTime"));
        let status = (node.meta_str("uid").to_owned(), time.to_owned());
        let (now, heard) = self.entry(node.name());
        if heard.status != status {
            (heard.at, heard.status) = (now, status);
        }
    }

    pub fn note_lease(&mut self, lease: &Value) {
        let ((now, heard), renewed) = (self.entry(lease.name()), lease.sub("spec").text("renewTime"));
        if heard.lease != renewed {
            (heard.at, heard.lease) = (now, renewed.to_owned());
        }
    }

    pub fn forget(&mut self, name: &str) {
        self.nodes.remove(name);
    }

    /// Returns when to check a node again, or `None` if its grace period is over.
    pub fn next_check(&mut self, name: &str) -> Option<Duration> {
        let (now, heard) = self.entry(name);
        let silence = now.saturating_sub(heard.at);
        (silence < self.grace_period).then(|| (self.grace_period - silence).min(self.clock.interval))
    }

    /// Returns the current time and the record of a node.
    fn entry(&mut self, name: &str) -> (Duration, &mut Heard) {
        let now = self.clock.read();
        let new = || Heard { at: now, status: Default::default(), lease: String::new() };
        (now, self.nodes.entry(name.to_owned()).or_insert_with(new))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use parking_lot::Mutex;
    use std::sync::Arc;

    const GRACE_PERIOD: Duration = Duration::from_secs(50);

    /// Checks a silent node until its grace period is over, and returns how many seconds that took.
    async fn seconds_left(heartbeats: &mut Heartbeats) -> u64 {
        let start = Instant::now();
        while let Some(delay) = heartbeats.next_check("a") {
            tokio::time::advance(delay).await;
        }
        start.elapsed().as_secs()
    }

    #[tokio::test(start_paused = true)]
    async fn an_outage_of_the_store_does_not_use_up_the_grace_period() {
        let outage = Arc::new(Mutex::new(Duration::from_secs(7)));
        let read = outage.clone();
        let mut heartbeats = Heartbeats::new(GRACE_PERIOD, move || *read.lock());
        assert!(heartbeats.next_check("a").is_some());
        tokio::time::advance(Duration::from_secs(63)).await;
        *outage.lock() += Duration::from_secs(60);
        assert_eq!(seconds_left(&mut heartbeats).await, 47);
    }

    #[tokio::test(start_paused = true)]
    async fn a_pause_of_the_process_counts_as_one_interval() {
        let mut heartbeats = Heartbeats::new(GRACE_PERIOD, || Duration::ZERO);
        assert!(heartbeats.next_check("a").is_some());
        tokio::time::advance(Duration::from_secs(3600)).await;
        assert_eq!(seconds_left(&mut heartbeats).await, 40);
    }
}
