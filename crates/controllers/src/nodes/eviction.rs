//! `taint-eviction-controller`: deletes the Pods that do not tolerate a `NoExecute` taint of their node.

use super::{BY_NODE, conditions_patch, index_by_node, node_name, with_disruption};
use crate::fit::tolerates;
use crate::simulated::{KubeletMode, would_fail};
use crate::{Context, Controller, Wiring, pods};
use apiserver::internal::simulated::is_simulated;
use client::events::{EventType, Recorder};
use client::resources::{NODES, PODS};
use client::{Cache, DeleteParams, Result};
use jiff::Timestamp;
use kinds::read::Read;
use object::Value;
use parking_lot::Mutex;
use runtime::internal::controller::{Error, Handle, Live, ignore_gone};
use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

/// The longest delay in the queue. A toleration can last longer than a timer can.
const LONGEST_DELAY: Duration = Duration::from_secs(24 * 60 * 60);

/// Evicts Pods from the simulated nodes, or from all others. A lenient simulation only records a warning.
pub struct TaintEviction<const SIMULATED: bool> {
    context: Context,
    pods: Arc<Cache>,
    nodes: Arc<Cache>,
    recorder: Recorder,
    scope: fn(&Value) -> bool,
    /// The Pods that a taint affects, by key.
    countdowns: Arc<Mutex<HashMap<String, Countdown>>>,
}

#[derive(Clone, Debug)]
struct Countdown {
    uid: String,
    since: Timestamp,
    limit: Duration,
    is_done: bool,
}

impl<const SIMULATED: bool> Controller for TaintEviction<SIMULATED> {
    const NAME: &'static str = if SIMULATED { "simulated-taint-eviction" } else { "taint-eviction-controller" };
    const WORKERS: usize = 2;
    const LONGEST_WAIT: Duration = Duration::from_secs(20);

    fn new(wiring: &mut Wiring) -> Self {
        let (context, pods, nodes) = (wiring.context().clone(), wiring.cache(&PODS), wiring.cache(&NODES));
        let scope = if SIMULATED { is_simulated } else { context.node_settings().unwrap_or_default().scope() };
        let countdowns = Arc::<Mutex<HashMap<String, Countdown>>>::default();
        index_by_node(&pods);
        let (all, running) = (nodes.clone(), countdowns.clone());
        wiring.on(&pods, move |change, queue| {
            let (key, node) = (change.key(), all.get_key(node_name(change.object())));
            if !evicting_taints(node.as_deref(), scope).is_empty() || running.lock().contains_key(&key) {
                queue.add(key);
            }
        });
        let all = pods.clone();
        wiring.on(&nodes, move |change, queue| {
            if evicting_taints(change.old.as_deref(), scope) != evicting_taints(change.new.as_deref(), scope) {
                all.indexed(BY_NODE, change.object().name()).iter().for_each(|pod| queue.add(client::cache::key(pod)));
            }
        });
        let recorder = context.recorder("taint-eviction-controller");
        TaintEviction { context, pods, nodes, recorder, scope, countdowns }
    }

    async fn sync(&self, key: &str) -> Result<Option<Duration>> {
        let Some(pod) = self.pods.get_key(key).filter(|pod| !pods::is_deleting(pod)) else {
            self.countdowns.lock().remove(key);
            return Ok(None);
        };
        let deletes = !SIMULATED || self.context.kubelet_mode() == KubeletMode::Strict;
        let node = self.nodes.get_key(node_name(&pod));
        let taints = evicting_taints(node.as_deref(), self.scope);
        let Some(limit) = tolerated_for(&pod, &taints) else {
            if self.countdowns.lock().remove(key).is_some() && deletes {
                self.record(&pod, &format!("Cancelling deletion of Pod {key}"));
            }
            return Ok(None);
        };
        let mut countdown = self.countdown(key, &pod, limit);
        let elapsed = self.context.now().duration_since(countdown.since).try_into().unwrap_or_default();
        let left = if limit.is_zero() { limit } else { countdown.limit.saturating_sub(elapsed) };
        if countdown.is_done || !left.is_zero() {
            return Ok((!countdown.is_done).then(|| left.min(LONGEST_DELAY)));
        }
        if deletes {
            ignore_gone(self.evict(&Handle::new(&self.context.api(&PODS), pod), &taints).await)?;
        } else {
            let (reason, message) = would_fail("a NoExecute taint of its node evicts it");
            self.recorder.event(&pod, EventType::Warning, reason, &message);
        }
        countdown.is_done = true;
        self.countdowns.lock().insert(key.to_owned(), countdown);
        Ok(None)
    }
}

impl<const SIMULATED: bool> TaintEviction<SIMULATED> {
    /// Returns the countdown of a Pod, and starts it if necessary. As upstream, a running one keeps its limit.
    fn countdown(&self, key: &str, pod: &Value, limit: Duration) -> Countdown {
        let new = Countdown { uid: pod.meta_str("uid").to_owned(), since: self.context.now(), limit, is_done: false };
        let mut countdowns = self.countdowns.lock();
        let countdown = countdowns.remove(key).filter(|old| old.uid == new.uid).unwrap_or(new);
        countdowns.insert(key.to_owned(), countdown.clone());
        countdown
    }

    fn record(&self, pod: &Value, message: &str) {
        self.recorder.event(pod, EventType::Normal, "TaintManagerEviction", message);
    }

    /// Deletes a Pod, if the server confirms its tolerations and the taints of its node.
    async fn evict(&self, pod: &Handle, taints: &[&Value]) -> Result<(), Error> {
        let live = pod.confirm().await?;
        let node = Live::read(&self.context.api(&NODES), "", node_name(&live)).await?;
        if evicting_taints(node.as_deref(), self.scope) != taints
            || tolerated_for(&live, taints) != tolerated_for(pod.seen(), taints)
        {
            return Err(Error::Stale(pod.describe()));
        }
        self.record(&live, &format!("Marking for deletion Pod {}", pod.key()));
        let (reason, message) = ("DeletionByTaintManager", "Taint manager: deleting due to NoExecute taint");
        let now = self.context.now();
        pod.patch_status(|latest| Some(conditions_patch(with_disruption(latest, reason, message, now)))).await?;
        pod.delete(DeleteParams::default()).await?;
        Ok(())
    }
}

fn evicting_taints(node: Option<&Value>, scope: fn(&Value) -> bool) -> Vec<&Value> {
    let taints = node.filter(|node| scope(node)).into_iter().flat_map(|node| node.sub("spec").list("taints"));
    taints.filter(|taint| taint.text("effect") == "NoExecute").collect()
}

/// Returns how long a Pod tolerates the taints, or `None` for no limit. Each taint uses its first matching toleration.
fn tolerated_for(pod: &Value, taints: &[&Value]) -> Option<Duration> {
    let tolerations = pod.sub("spec").list("tolerations");
    let seconds = |taint: &&Value| match tolerations.iter().find(|toleration| tolerates(toleration, taint)) {
        Some(toleration) => toleration.opt_int("tolerationSeconds"),
        None => Some(0),
    };
    taints.iter().filter_map(seconds).min().map(|seconds| Duration::from_secs(seconds.try_into().unwrap_or_default()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_shortest_toleration_decides() {
        let parse = |text: &str| object::yaml::parse(text.as_bytes()).unwrap();
        let taints = [parse("{key: a, effect: NoExecute}"), parse("{key: b, effect: NoExecute}")];
        for (tolerations, expected) in [
            ("", Some(0)),
            ("{key: a}", Some(0)),
            ("{operator: Exists}", None),
            ("{operator: Exists, effect: NoSchedule}", Some(0)),
            ("{key: a, tolerationSeconds: 9}, {key: b, tolerationSeconds: 7}", Some(7)),
            ("{key: a, tolerationSeconds: 9}, {operator: Exists}", Some(9)),
            ("{operator: Exists}, {key: a, tolerationSeconds: 9}", None),
            ("{operator: Exists, tolerationSeconds: -1}", Some(0)),
        ] {
            let pod = parse(&format!("spec: {{tolerations: [{tolerations}]}}"));
            assert_eq!(tolerated_for(&pod, &taints.each_ref()), expected.map(Duration::from_secs), "{tolerations}");
            assert_eq!(tolerated_for(&pod, &[]), None);
        }
    }
}
