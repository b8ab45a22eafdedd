//! When each node was last heard from, on this process's clock. The clocks of the nodes are never compared with it.
//!
//! The clock stands still while the store commits nothing, because no heartbeat can arrive then.

use crate::pods;
use kinds::read::Read;
use object::Value;
use std::collections::HashMap;
use std::time::Duration;
use tokio::time::Instant;

/// The heartbeats by node name. A new process grants every node a whole grace period.
pub(super) struct Heartbeats {
    nodes: HashMap<String, Heard>,
    /// Returns the time in which the store has been working.
    clock: Box<dyn Fn() -> Duration + Send>,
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
    pub fn new(outage_time: impl Fn() -> Duration + Send + 'static) -> Self {
        let (start, earlier) = (Instant::now(), outage_time());
        let clock = move || (start.elapsed() + earlier).saturating_sub(outage_time());
        Heartbeats { nodes: HashMap::new(), clock: Box::new(clock) }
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

    /// Returns the rest of a node's grace period, or `None` if that is over.
    pub fn time_left(&mut self, name: &str, grace_period: Duration) -> Option<Duration> {
        let (now, heard) = self.entry(name);
        grace_period.checked_sub(now.saturating_sub(heard.at)).filter(|left| !left.is_zero())
    }

    /// Returns the current time and the record of a node.
    fn entry(&mut self, name: &str) -> (Duration, &mut Heard) {
        let now = (self.clock)();
        let new = || Heard { at: now, status: Default::default(), lease: String::new() };
        (now, self.nodes.entry(name.to_owned()).or_insert_with(new))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use parking_lot::Mutex;
    use std::sync::Arc;

    #[tokio::test(start_paused = true)]
    async fn an_outage_of_the_store_does_not_use_up_the_grace_period() {
        let (seconds, outage) = (Duration::from_secs, Arc::new(Mutex::new(Duration::from_secs(7))));
        let read = outage.clone();
        let mut heartbeats = Heartbeats::new(move || *read.lock());
        assert_eq!(heartbeats.time_left("a", seconds(50)), Some(seconds(50)));
        tokio::time::advance(seconds(70)).await;
        *outage.lock() += seconds(60);
        assert_eq!(heartbeats.time_left("a", seconds(50)), Some(seconds(40)));
        tokio::time::advance(seconds(40)).await;
        assert_eq!(heartbeats.time_left("a", seconds(50)), None);
    }
}
