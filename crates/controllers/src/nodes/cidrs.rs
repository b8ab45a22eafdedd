//! `node-ipam-controller`: assigns each node its own subnet for the addresses of its Pods.

use crate::{Context, Controller, Wiring};
use client::events::{EventType, Recorder};
use client::resources::NODES;
use client::{Cache, Result};
use ipnet::IpNet;
use kinds::read::Read;
use object::{Value, map};
use parking_lot::Mutex;
use runtime::internal::controller::{Handle, ignore_gone};
use std::collections::{HashMap, HashSet};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use std::sync::Arc;
use std::time::Duration;

/// The only key, so that allocations never overlap in time.
const ALL: &str = "";
/// The index that has the nodes without a subnet under [`ALL`].
const WAITING: &str = "without-pod-cidr";
/// A range has at most 2 to the power of this many subnets, as upstream.
const SUBNET_BITS: u8 = 16;

/// A range of Pod addresses that is divided into subnets of equal size.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PodRange {
    network: IpNet,
    mask_size: u8,
}

/// A mask size that does not fit its range.
#[derive(Debug, thiserror::Error)]
#[error("{network} cannot be divided into /{mask_size} subnets: the mask size must be from {} to {longest}", network.prefix_len())]
pub struct PodRangeError {
    network: IpNet,
    mask_size: u8,
    longest: u8,
}

impl PodRange {
    /// Returns a range whose subnets have the prefix length `mask_size`.
    pub fn new(network: IpNet, mask_size: u8) -> Result<Self, PodRangeError> {
        let longest = network.max_prefix_len().min(network.prefix_len() + SUBNET_BITS);
        if !(network.prefix_len()..=longest).contains(&mask_size) {
            return Err(PodRangeError { network, mask_size, longest });
        }
        Ok(PodRange { network: network.trunc(), mask_size })
    }

    /// Returns the whole range.
    pub fn network(&self) -> IpNet {
        self.network
    }

    /// Returns the prefix length of the subnets.
    pub fn mask_size(&self) -> u8 {
        self.mask_size
    }

    /// Returns the subnets that overlap none of `used`. It starts after `last`, so that the subnet of a deleted node,
    /// whose Pods and routes may still exist, is reused as late as possible.
    fn free(self, used: &[IpNet], last: Option<IpNet>) -> impl Iterator<Item = IpNet> + use<> {
        let count = 1 << (self.mask_size - self.network.prefix_len());
        let mut is_used = vec![false; count];
        for other in used {
            if other.contains(&self.network) {
                is_used.fill(true);
            } else if self.network.contains(other) {
                is_used[self.index(other.network())..=self.index(other.broadcast())].fill(true);
            }
        }
        let last = last.map(|last| self.index(last.network())).or_else(|| is_used.iter().rposition(|used| *used));
        let start = last.map_or(0, |last| last + 1);
        (start..count).chain(0..start).filter(move |index| !is_used[*index]).filter_map(move |index| self.subnet(index))
    }

    /// Returns the number of the subnet that has an address of the range.
    fn index(self, address: IpAddr) -> usize {
        (bits(address) - bits(self.network.network())).unbounded_shr(self.host_bits()) as usize
    }

    fn subnet(self, index: usize) -> Option<IpNet> {
        let first = bits(self.network.network()) + (index as u128).unbounded_shl(self.host_bits());
        let first = match self.network {
            IpNet::V4(_) => Ipv4Addr::from_bits(first.try_into().ok()?).into(),
            IpNet::V6(_) => Ipv6Addr::from_bits(first).into(),
        };
        IpNet::new(first, self.mask_size).ok()
    }

    fn host_bits(self) -> u32 {
        (self.network.max_prefix_len() - self.mask_size).into()
    }
}

fn bits(address: IpAddr) -> u128 {
    match address {
        IpAddr::V4(address) => address.to_bits().into(),
        IpAddr::V6(address) => address.to_bits(),
    }
}

/// Allocates the subnets. The Nodes are the only stored record.
pub struct PodCidrs {
    context: Context,
    nodes: Arc<Cache>,
    recorder: Recorder,
    ranges: Vec<PodRange>,
    offers: Mutex<Offers>,
}

#[derive(Default)]
struct Offers {
    /// The subnets that may have been written although the cache does not show them, by the UID of the node.
    open: HashMap<String, Vec<IpNet>>,
    last: Vec<IpNet>,
}

impl Controller for PodCidrs {
    const NAME: &'static str = "node-ipam-controller";
    const WORKERS: usize = 1;
    const LONGEST_WAIT: Duration = Duration::from_secs(20);

    fn new(wiring: &mut Wiring) -> Self {
        let (context, nodes) = (wiring.context().clone(), wiring.cache(&NODES));
        nodes.index(WAITING, |node| Vec::from_iter(is_waiting(node).then(|| ALL.to_owned())));
        wiring.on(&nodes, |change, queue| {
            let [old, new] = [&change.old, &change.new].map(|node| node.as_deref().map(|node| node.meta_str("uid")));
            if old != new {
                queue.add(ALL.to_owned());
            }
        });
        let ranges = context.node_settings().unwrap_or_default().pod_ranges.clone();
        PodCidrs { recorder: context.recorder("cidrAllocator"), context, nodes, ranges, offers: Mutex::default() }
    }

    async fn sync(&self, _: &str) -> Result<Option<Duration>> {
        if self.ranges.is_empty() || self.nodes.indexed(WAITING, ALL).is_empty() {
            return Ok(None);
        }
        let plan = self.offers.lock().plan(&self.ranges, self.nodes.list());
        let mut outcome = Ok(());
        for (node, subnets) in plan {
            let subnets: Vec<String> = subnets.iter().map(IpNet::to_string).collect();
            let Some(first) = subnets.first().cloned() else {
                let message = format!("Node {} status is now: CIDRNotAvailable", node.name());
                self.recorder.event(&node, EventType::Normal, "CIDRNotAvailable", &message);
                tracing::warn!(node = node.name(), "no Pod subnet is free: delete a node, or enlarge --cluster-cidr");
                continue;
            };
            let patch = Value::from(map! { "spec" => map! { "podCIDR" => first, "podCIDRs" => subnets } });
            let node = Handle::new(&self.context.api(&NODES), node);
            outcome = outcome.and(ignore_gone(node.patch(|latest| is_waiting(latest).then(|| patch.clone())).await));
        }
        Ok(outcome.map(|()| None)?)
    }
}

impl Offers {
    /// Returns the waiting nodes with a subnet of each range, or with none if a range is exhausted.
    fn plan(&mut self, ranges: &[PodRange], nodes: Vec<Arc<Value>>) -> Vec<(Arc<Value>, Vec<IpNet>)> {
        let (waiting, served): (Vec<_>, Vec<_>) = nodes.into_iter().partition(|node| is_waiting(node));
        let uids: HashSet<&str> = waiting.iter().map(|node| node.meta_str("uid")).collect();
        self.open.retain(|uid, _| uids.contains(uid.as_str()));
        let stored = served.iter().flat_map(|node| node.sub("spec").strings("podCIDRs"));
        let stored =
            stored.filter_map(goformat::ip::parse_cidr_lenient).flat_map(|(ip, length)| IpNet::new(ip, length));
        let used: Vec<IpNet> = stored.chain(self.open.values().flatten().copied()).collect();
        let mut free: Vec<_> =
            ranges.iter().enumerate().map(|(index, range)| range.free(&used, self.last.get(index).copied())).collect();
        let offer = |node: Arc<Value>| {
            let uid = node.meta_str("uid");
            if !self.open.contains_key(uid)
                && let Some(subnets) = free.iter_mut().map(Iterator::next).collect::<Option<Vec<_>>>()
            {
                self.last.clone_from(&subnets);
                self.open.insert(uid.to_owned(), subnets);
            }
            let subnets = self.open.get(uid).cloned().unwrap_or_default();
            (node, subnets)
        };
        waiting.into_iter().map(offer).collect()
    }
}

fn is_waiting(node: &Value) -> bool {
    node.sub("spec").list("podCIDRs").is_empty()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn free_subnets_overlap_nothing_and_follow_the_last() {
        for (range, mask_size, used, expected) in [
            ("10.0.0.0/22", 24, "10.0.1.128/25 fd00::/8 10.9.0.0/24", "10.0.2.0/24 10.0.3.0/24 10.0.0.0/24"),
            ("10.0.0.7/22", 24, "10.0.2.0/23", "10.0.0.0/24 10.0.1.0/24"),
            ("10.0.0.0/22", 24, "10.0.0.0/8", ""),
            ("fd00::/63", 64, "fd00::/64", "fd00:0:0:1::/64"),
            ("::/0", 0, "", "::/0"),
        ] {
            let parse = |text: &str| text.split_whitespace().map(|it| it.parse().unwrap()).collect::<Vec<IpNet>>();
            let range = PodRange::new(range.parse().unwrap(), mask_size).unwrap();
            assert_eq!(range.free(&parse(used), None).collect::<Vec<_>>(), parse(expected));
        }
    }
}
