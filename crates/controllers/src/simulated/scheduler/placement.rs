//! The choice of a node: the one with the fewest Pods among those that fit, and then the first by name.
//!
//! Usually one of the emptiest nodes fits. Otherwise all nodes are ranked for the Pod's demand, and later Pods with the
//! same demand examine only the nodes that have changed since.

use super::fit::{Demand, Obstacle, Offer, Rejections};
use crate::pods;
use crate::simulated::requests::{Footprint, Usage};
use kinds::read::Read;
use object::Value;
use std::collections::{BTreeMap, BTreeSet, HashMap, VecDeque};
use std::sync::Arc;

/// The number of empty nodes that are tried before all are ranked.
const QUICK_TRIES: usize = 4;
/// The number of demands whose rankings are kept.
const RANKINGS: usize = 32;

pub type Name = Arc<str>;

/// The nodes and the Pods that they run.
#[derive(Default)]
pub struct Placement {
    nodes: HashMap<Name, Node>,
    /// The existing nodes by their number of Pods.
    by_load: BTreeSet<(u32, Name)>,
    /// The existing nodes by the number of their latest change.
    by_change: BTreeMap<u64, Name>,
    changes: u64,
    /// The node and the footprint of each Pod, by its UID.
    pods: HashMap<Box<str>, (Name, Arc<Footprint>)>,
    /// The footprint of the latest Pod, which the next one shares if they are equal.
    latest: Arc<Footprint>,
    /// The most recently used one is first.
    rankings: VecDeque<(Demand, Ranking)>,
}

#[derive(Default)]
struct Node {
    /// `None` if Pods name a node that is missing or being deleted.
    offer: Option<Offer>,
    usage: Usage,
    change: u64,
}

/// How the nodes suit one demand.
#[derive(Default)]
struct Ranking {
    /// The number of the latest change that the ranking reflects.
    change: u64,
    verdicts: HashMap<Name, Result<u32, Vec<Obstacle>>>,
    fitting: BTreeSet<(u32, Name)>,
    rejections: Rejections,
}

impl Node {
    /// Returns the node's number of Pods if a demand fits, and `None` if the node does not exist.
    fn verdict(&self, demand: &Demand) -> Option<Result<u32, Vec<Obstacle>>> {
        let obstacles = demand.obstacles(self.offer.as_ref()?, &self.usage);
        Some(if obstacles.is_empty() { Ok(self.usage.pods) } else { Err(obstacles) })
    }
}

impl Ranking {
    fn set(&mut self, name: &Name, verdict: Option<Result<u32, Vec<Obstacle>>>) {
        match self.verdicts.remove(name) {
            Some(Ok(load)) => _ = self.fitting.remove(&(load, name.clone())),
            Some(Err(obstacles)) => _ = self.rejections.entry(obstacles).and_modify(|nodes| *nodes -= 1),
            None => {}
        }
        let Some(verdict) = verdict else { return };
        match &verdict {
            Ok(load) => _ = self.fitting.insert((*load, name.clone())),
            Err(obstacles) => *self.rejections.entry(obstacles.clone()).or_default() += 1,
        }
        self.verdicts.insert(name.clone(), verdict);
    }
}

impl Placement {
    /// Records the current state of a node, or its deletion.
    pub fn set_node(&mut self, name: &str, node: Option<Arc<Value>>) {
        self.change(name, |known| known.offer = node.filter(|node| !pods::is_deleting(node)).map(Offer::of));
    }

    /// Records the cached state of a Pod. A Pod without a node keeps the one that it is being bound to.
    pub fn observe(&mut self, pod: &Value) {
        match pod.sub("spec").text("nodeName") {
            _ if pods::is_terminal(pod) => _ = self.release(pod),
            "" => {}
            node => self.assign(pod, node),
        }
    }

    /// Reserves room for a Pod on a node.
    pub fn assign(&mut self, pod: &Value, node: &str) {
        let uid = pod.meta_str("uid");
        if self.pods.get(uid).is_some_and(|(assigned, _)| **assigned == *node) {
            return;
        }
        self.release(pod);
        let footprint = Footprint::of(pod);
        let name = self.change(node, |node| node.usage.add(&footprint));
        if *self.latest != footprint {
            self.latest = Arc::new(footprint);
        }
        self.pods.insert(uid.into(), (name, self.latest.clone()));
    }

    /// Frees the room of a Pod. Returns whether it had any.
    pub fn release(&mut self, pod: &Value) -> bool {
        let Some((node, footprint)) = self.pods.remove(pod.meta_str("uid")) else { return false };
        self.change(&node, |node| node.usage.remove(&footprint));
        true
    }

    fn change(&mut self, name: &str, edit: impl FnOnce(&mut Node)) -> Name {
        let (name, mut node) = self.nodes.remove_entry(name).unwrap_or_else(|| (name.into(), Node::default()));
        self.by_load.remove(&(node.usage.pods, name.clone()));
        self.by_change.remove(&node.change);
        edit(&mut node);
        if node.offer.is_some() {
            self.changes += 1;
            node.change = self.changes;
            self.by_change.insert(node.change, name.clone());
            self.by_load.insert((node.usage.pods, name.clone()));
        } else {
            self.rankings.iter_mut().for_each(|(_, ranking)| ranking.set(&name, None));
        }
        if node.offer.is_some() || node.usage.pods > 0 {
            self.nodes.insert(name.clone(), node);
        }
        name
    }

    /// Returns the existing nodes.
    pub fn nodes(&self) -> impl Iterator<Item = &Value> {
        self.nodes.values().filter_map(|node| Some(&*node.offer.as_ref()?.node))
    }

    /// Returns an existing node.
    pub fn node(&self, name: &str) -> Option<Arc<Value>> {
        Some(self.nodes.get(name)?.offer.as_ref()?.node.clone())
    }

    /// Returns the node that a Pod occupies, if it exists.
    pub fn node_of(&self, pod: &Value) -> Option<&Value> {
        let (name, _) = self.pods.get(pod.meta_str("uid"))?;
        Some(&self.nodes.get(name)?.offer.as_ref()?.node)
    }

    /// Like [`Placement::choose`], with a further test of each node. The result cannot be reused for other Pods.
    pub fn choose_with(&self, demand: &Demand, test: impl Fn(&Value) -> Option<Obstacle>) -> Result<Name, Rejections> {
        let obstacles = |name: &str| {
            let node = self.nodes.get(name)?;
            let offer = node.offer.as_ref()?;
            let own = demand.obstacles(offer, &node.usage);
            Some(if own.is_empty() { Vec::from_iter(test(&offer.node)) } else { own })
        };
        if let Some(name) = demand.pinned_node().filter(|name| obstacles(name).is_some_and(|it| it.is_empty())) {
            return Ok(name.into());
        }
        let mut rejections = Rejections::new();
        for (_, name) in &self.by_load {
            match obstacles(name) {
                Some(obstacles) if obstacles.is_empty() => return Ok(name.clone()),
                Some(obstacles) => *rejections.entry(obstacles).or_default() += 1,
                None => {}
            }
        }
        Err(rejections)
    }

    /// Returns the best node for a demand, or the obstacles of all nodes.
    pub fn choose(&mut self, demand: Demand) -> Result<Name, Rejections> {
        let verdict = |name: &str| self.nodes.get(name)?.verdict(&demand);
        let emptiest = self.by_load.iter().take(QUICK_TRIES).map(|(_, name)| &**name);
        if let Some(name) =
            demand.pinned_node().into_iter().chain(emptiest).find(|it| matches!(verdict(it), Some(Ok(_))))
        {
            return Ok(name.into());
        }
        let known = self.rankings.iter().position(|(known, _)| *known == demand);
        let mut ranking = known.and_then(|index| self.rankings.remove(index)).map(|(_, it)| it).unwrap_or_default();
        self.by_change.range(ranking.change + 1..).for_each(|(_, name)| ranking.set(name, verdict(name)));
        ranking.change = self.changes;
        let best = ranking.fitting.first().map(|(_, name)| name.clone()).ok_or_else(|| ranking.rejections.clone());
        self.rankings.push_front((demand, ranking));
        self.rankings.truncate(RANKINGS);
        best
    }
}

#[cfg(test)]
mod tests {
    use super::super::fit::explain;
    use super::*;
    use object::map;
    use std::hash::{DefaultHasher, Hash, Hasher};

    /// Chooses by examining every node and every Pod.
    fn scan(nodes: &BTreeMap<String, Arc<Value>>, running: &[(Value, Name)], pod: &Value) -> Result<Name, String> {
        let (mut fitting, mut rejections) = (Vec::new(), Rejections::new());
        for (name, node) in nodes {
            let own = || running.iter().filter(|(_, node)| **node == **name);
            let mut usage = Usage::default();
            own().for_each(|(pod, _)| usage.add(&Footprint::of(pod)));
            match Demand::of(pod).obstacles(&Offer::of(node.clone()), &usage) {
                obstacles if obstacles.is_empty() => fitting.push((usage.pods, name.as_str())),
                obstacles => *rejections.entry(obstacles).or_default() += 1,
            }
        }
        fitting.into_iter().min().map(|(_, name)| name.into()).ok_or_else(|| explain(&rejections))
    }

    #[test]
    fn the_choice_equals_that_of_a_scan() {
        let mut hasher = DefaultHasher::new();
        std::env::var("STANCHION_SEED").ok().hash(&mut hasher);
        let mut below = |limit: usize| {
            hasher.write_u8(0);
            hasher.finish() as usize % limit
        };
        let (mut placement, mut nodes, mut running) = (Placement::default(), BTreeMap::new(), Vec::new());
        let mut outcomes = BTreeSet::new();
        for step in 0..3000 {
            let (name, zone) = (format!("n{}", below(20)), map! { "zone" => below(5).to_string() });
            match below(10) {
                0 | 1 => {
                    let amounts = map! { "cpu" => below(20).to_string(), "pods" => "4" };
                    let node = Arc::new(Value::from(map! {
                        "metadata" => map! { "labels" => zone }, "spec" => map! { "unschedulable" => below(5) == 0 },
                        "status" => map! { "allocatable" => amounts },
                    }));
                    placement.set_node(&name, Some(node.clone()));
                    nodes.insert(name, node);
                }
                2 => {
                    placement.set_node(&name, None);
                    nodes.remove(&name);
                }
                3 | 4 if !running.is_empty() => {
                    let (pod, _) = running.swap_remove(below(running.len()));
                    assert!(placement.release(&pod));
                }
                _ => {
                    let spec = map! { "nodeSelector" => zone, "overhead" => map! { "cpu" => below(8).to_string() } };
                    let pod = map! { "metadata" => map! { "uid" => step.to_string() }, "spec" => spec }.into();
                    let chosen = placement.choose(Demand::of(&pod)).map_err(|rejections| explain(&rejections));
                    assert_eq!(chosen, scan(&nodes, &running, &pod), "step {step}");
                    outcomes.insert(chosen.is_ok());
                    if let Ok(node) = chosen {
                        placement.assign(&pod, &node);
                        running.push((pod, node));
                    }
                }
            }
        }
        assert_eq!(outcomes.len(), 2);
    }
}
