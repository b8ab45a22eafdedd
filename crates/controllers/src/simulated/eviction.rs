//! Evicts Pods from simulated nodes with `NoExecute` taints, as upstream's `taint-eviction-controller` does.

use super::{BY_NODE, KubeletMode, enqueue_pods, index_by_node, is_simulated, would_fail};
use crate::fit::tolerates;
use crate::{Context, Controller, Wiring, pods};
use client::events::{EventType, Recorder};
use client::resources::{NODES, PODS};
use client::{Api, Cache, DeleteParams, Patch, PatchParams, Result};
use jiff::Timestamp;
use kinds::read::Read;
use object::{Value, map};
use parking_lot::Mutex;
use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

/// The longest delay in the queue. A toleration can last longer than a timer can.
const LONGEST_WAIT: Duration = Duration::from_secs(24 * 60 * 60);

/// Evicts Pods in strict mode, and otherwise records a warning at the time of the eviction.
pub struct TaintEviction {
    context: Context,
    pods: Arc<Cache>,
    nodes: Arc<Cache>,
    api: Api,
    recorder: Recorder,
    /// The Pods that a taint affects, by key.
    countdowns: Mutex<HashMap<String, Countdown>>,
}

#[derive(Clone, Debug)]
struct Countdown {
    uid: String,
    since: Timestamp,
    limit: Duration,
    is_done: bool,
}

impl Controller for TaintEviction {
    const NAME: &'static str = "simulated-taint-eviction";
    const WORKERS: usize = 2;

    fn new(wiring: &mut Wiring) -> Self {
        let context = wiring.context().clone();
        let (pods, nodes) = (wiring.cache(&PODS), wiring.cache(&NODES));
        index_by_node(&pods);
        wiring.on(&pods, |change, queue| {
            let placement = |pod: &Option<Arc<Value>>| {
                let (pod, spec) = pod.as_deref().map(|pod| (pod, pod.sub("spec")))?;
                Some((pod.meta_str("uid").to_owned(), spec.sub("nodeName").clone(), spec.sub("tolerations").clone()))
            };
            if placement(&change.old) != placement(&change.new) {
                queue.add(change.key());
            }
        });
        let all = pods.clone();
        wiring.on(&nodes, move |change, queue| {
            if change.old.as_deref().map(evicting_taints) != change.new.as_deref().map(evicting_taints) {
                enqueue_pods(&all, BY_NODE, change.object().name(), queue);
            }
        });
        let (api, recorder) = (context.api(&PODS), context.recorder("taint-eviction-controller"));
        TaintEviction { context, pods, nodes, api, recorder, countdowns: Mutex::default() }
    }

    async fn sync(&self, key: &str) -> Result<Option<Duration>> {
        let Some(pod) = self.pods.get_key(key).filter(|pod| !pods::is_deleting(pod)) else {
            self.countdowns.lock().remove(key);
            return Ok(None);
        };
        let is_strict = self.context.kubelet_mode() == KubeletMode::Strict;
        let node = self.nodes.get("", pod.sub("spec").text("nodeName"));
        let Some(limit) = node.and_then(|node| tolerated_for(&pod, &evicting_taints(&node))) else {
            if self.countdowns.lock().remove(key).is_some() && is_strict {
                self.record(&pod, &format!("Cancelling deletion of Pod {key}"));
            }
            return Ok(None);
        };
        let mut countdown = self.countdown(key, &pod, limit);
        let elapsed = self.context.now().duration_since(countdown.since).try_into().unwrap_or_default();
        let left = if limit.is_zero() { limit } else { countdown.limit.saturating_sub(elapsed) };
        if countdown.is_done || !left.is_zero() {
            return Ok((!countdown.is_done).then(|| left.min(LONGEST_WAIT)));
        }
        if is_strict {
            self.record(&pod, &format!("Marking for deletion Pod {key}"));
            self.evict(&pod).await?;
        } else {
            let (reason, message) = would_fail("a NoExecute taint of its node evicts it");
            self.recorder.event(&pod, EventType::Warning, reason, &message);
        }
        countdown.is_done = true;
        self.countdowns.lock().insert(key.to_owned(), countdown);
        Ok(None)
    }
}

impl TaintEviction {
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

    async fn evict(&self, pod: &Value) -> Result<()> {
        let (namespace, name, uid) = (pod.namespace(), pod.name(), pod.meta_str("uid"));
        let condition = map! {
            "type" => "DisruptionTarget", "status" => "True", "reason" => "DeletionByTaintManager",
            "message" => "Taint manager: deleting due to NoExecute taint",
            "lastTransitionTime" => pods::seconds(self.context.now()),
        };
        // The UID protects a successor with the same name.
        let patch = map! { "metadata" => map! { "uid" => uid }, "status" => map! { "conditions" => vec![condition] } };
        let outcome = async {
            self.api.patch(namespace, name, &Patch::Strategic(patch.into()), &PatchParams::status()).await?;
            self.api.delete(namespace, name, &DeleteParams { uid: uid.to_owned(), ..DeleteParams::default() }).await
        };
        match outcome.await {
            Err(error) if !error.is_not_found() => Err(error),
            _ => Ok(()),
        }
    }
}

fn evicting_taints(node: &Value) -> Vec<&Value> {
    let taints = node.sub("spec").list("taints").iter();
    taints.filter(|taint| is_simulated(node) && taint.text("effect") == "NoExecute").collect()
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
