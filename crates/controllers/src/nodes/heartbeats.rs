//! When each node was last heard from, on this process's clock. The clocks of the nodes are never compared with it.

use crate::pods;
use kinds::read::Read;
use object::Value;
use std::collections::HashMap;
use std::time::Duration;
use tokio::time::Instant;

/// The heartbeats by node name. A new process gives every node a whole grace period.
#[derive(Default)]
pub(super) struct Heartbeats(HashMap<String, Heard>);

struct Heard {
    at: Instant,
    /// The node's UID and the heartbeat time in its status.
    status: (String, String),
    /// The renewal time in its Lease.
    lease: String,
}

impl Heartbeats {
    pub fn note_node(&mut self, node: &Value) {
        let time = pods::condition(node, "Ready").map_or("", |ready| ready.text("lastHeartbeatTime"));
        let status = (node.meta_str("uid").to_owned(), time.to_owned());
        let heard = self.entry(node.name());
        if heard.status != status {
            (heard.at, heard.status) = (Instant::now(), status);
        }
    }

    pub fn note_lease(&mut self, lease: &Value) {
        let (heard, renewed) = (self.entry(lease.name()), lease.sub("spec").text("renewTime"));
        if heard.lease != renewed {
            (heard.at, heard.lease) = (Instant::now(), renewed.to_owned());
        }
    }

    pub fn forget(&mut self, name: &str) {
        self.0.remove(name);
    }

    /// Returns the rest of a node's grace period, or `None` if that is over.
    pub fn time_left(&mut self, name: &str, grace_period: Duration) -> Option<Duration> {
        grace_period.checked_sub(self.entry(name).at.elapsed()).filter(|left| !left.is_zero())
    }

    fn entry(&mut self, name: &str) -> &mut Heard {
        let new = || Heard { at: Instant::now(), status: Default::default(), lease: String::new() };
        self.0.entry(name.to_owned()).or_insert_with(new)
    }
}
