//! How fast unready nodes lose their Pods. When many fail together, the network or the control plane is the likelier
//! cause. The numbers are kube-controller-manager's defaults.

use crate::pods;
use object::Value;
use std::collections::{BTreeSet, HashMap};
use std::time::Duration;
use tokio::time::Instant;

const NORMAL_INTERVAL: Duration = Duration::from_secs(10);
const DISRUPTED_INTERVAL: Duration = Duration::from_secs(100);
/// The share of unready nodes from which a zone is disrupted.
const DISRUPTED_PERCENT: usize = 55;
/// A disrupted zone with at most this many nodes evicts nothing.
const SMALL_ZONE: usize = 50;
const EXCLUDED_LABEL: &str = "node.kubernetes.io/exclude-disruption";

/// The nodes of each zone, counted as they change.
#[derive(Default)]
pub(super) struct Zones {
    zones: HashMap<String, Zone>,
    cluster: Counts,
    unready: BTreeSet<String>,
}

#[derive(Default)]
struct Zone {
    counts: Counts,
    last_turn: Option<Instant>,
}

#[derive(Clone, Copy, Default)]
struct Counts {
    ready: usize,
    unready: usize,
}

/// When an unready node gets its `NoExecute` taint.
pub(super) enum Turn {
    Now,
    After(Duration),
    /// Not until the health of other nodes changes.
    Suspended,
}

impl Zones {
    /// Counts a change of a node, and returns the nodes whose turn it can affect.
    pub fn update(&mut self, old: Option<&Value>, new: Option<&Value>) -> Vec<String> {
        let pace = |zones: &Self| (zones.is_all_down(), [old, new].map(|node| node.map(|node| zones.interval(node))));
        let before = pace(self);
        if let Some(old) = old {
            self.unready.remove(old.name());
            self.count(old, -1);
        }
        if let Some(new) = new {
            self.unready.extend((!pods::is_ready(new)).then(|| new.name().to_owned()));
            self.count(new, 1);
        }
        if pace(self) == before { Vec::new() } else { self.unready.iter().cloned().collect() }
    }

    pub fn is_all_down(&self) -> bool {
        self.cluster.ready == 0
    }

    /// Returns the turn of a node. After [`Turn::Now`], the others in its zone have to wait.
    pub fn take_turn(&mut self, node: &Value) -> Turn {
        let Some(interval) = self.interval(node) else { return Turn::Suspended };
        let zone = self.zones.entry(zone_of(node)).or_default();
        let wait = zone.last_turn.map_or(Duration::ZERO, |last| interval.saturating_sub(last.elapsed()));
        if !wait.is_zero() {
            return Turn::After(wait);
        }
        zone.last_turn = Some(Instant::now());
        Turn::Now
    }

    fn interval(&self, node: &Value) -> Option<Duration> {
        self.zones.get(&zone_of(node)).map(|zone| zone.counts).unwrap_or_default().interval()
    }

    fn count(&mut self, node: &Value, change: isize) {
        if node.label(EXCLUDED_LABEL).is_some() {
            return;
        }
        for counts in [&mut self.zones.entry(zone_of(node)).or_default().counts, &mut self.cluster] {
            let count = if pods::is_ready(node) { &mut counts.ready } else { &mut counts.unready };
            *count = count.saturating_add_signed(change);
        }
    }
}

impl Counts {
    /// Returns the time between two nodes' turns. The Pods of a zone that is down entirely move at the normal rate.
    fn interval(self) -> Option<Duration> {
        let total = self.ready + self.unready;
        let is_disrupted = self.ready > 0 && self.unready > 2 && self.unready * 100 >= total * DISRUPTED_PERCENT;
        if is_disrupted { (total > SMALL_ZONE).then_some(DISRUPTED_INTERVAL) } else { Some(NORMAL_INTERVAL) }
    }
}

fn zone_of(node: &Value) -> String {
    let label = |name: &str| {
        let legacy = node.label(&format!("failure-domain.beta.kubernetes.io/{name}"));
        legacy.or_else(|| node.label(&format!("topology.kubernetes.io/{name}"))).unwrap_or_default()
    };
    format!("{}/{}", label("region"), label("zone"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_disrupted_zone_evicts_slowly_or_not_at_all() {
        for (ready, unready, seconds) in
            [(1, 2, Some(10)), (10, 10, Some(10)), (9, 11, None), (20, 30, None), (20, 31, Some(100)), (0, 9, Some(10))]
        {
            assert_eq!(Counts { ready, unready }.interval(), seconds.map(Duration::from_secs), "{ready} {unready}");
        }
    }
}
