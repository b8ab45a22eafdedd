//! `pod-garbage-collector-controller`: deletes the Pods that no kubelet will remove, and the oldest finished ones.

use super::{BY_NODE, index_by_node, node_name, with_disruption};
use crate::{Context, Controller, Wiring, pods};
use client::resources::{NODES, PODS};
use client::{Cache, DeleteParams, Result};
use kinds::read::Read;
use object::{Value, map};
use parking_lot::Mutex;
use runtime::internal::controller::{Error, Handle, Live, ignore_gone};
use std::collections::{BTreeSet, HashMap};
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

/// How long a node must be missing. A kubelet may be about to register it again.
const QUARANTINE: Duration = Duration::from_secs(40);
const OUT_OF_SERVICE: &str = "node.kubernetes.io/out-of-service";
/// The reason of the condition that precedes the deletion of a Pod without a node.
const COLLECTED: &str = "DeletionByPodGC";
/// The key that stands for the finished Pods.
const FINISHED: &str = "";

/// The keys are those of Pods.
pub struct PodGarbageCollector {
    context: Context,
    pods: Arc<Cache>,
    nodes: Arc<Cache>,
    /// The UID of each Pod without a node, and when that was noticed.
    orphans: Arc<Mutex<HashMap<String, (String, Instant)>>>,
    finished: Arc<Mutex<BTreeSet<Finished>>>,
    retained: usize,
}

/// Why no kubelet will remove a Pod.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Reason {
    Unscheduled,
    NodeMissing,
    NodeOutOfService,
    /// The Pod was failed because its node was missing, and the node registered before the Pod was deleted.
    Interrupted,
}

/// A finished Pod. The smallest is deleted first.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Finished {
    ended_by_itself: bool,
    created: String,
    key: String,
}

impl Controller for PodGarbageCollector {
    const NAME: &'static str = "pod-garbage-collector-controller";
    const LONGEST_WAIT: Duration = Duration::from_secs(20);

    fn new(wiring: &mut Wiring) -> Self {
        let (context, pods, nodes) = (wiring.context().clone(), wiring.cache(&PODS), wiring.cache(&NODES));
        let retained = context.node_settings().unwrap_or_default().finished_pods;
        index_by_node(&pods);
        let (orphans, finished) = Default::default();
        let collector = PodGarbageCollector { context, pods, nodes, orphans, finished, retained };
        let (nodes, orphans) = (collector.nodes.clone(), collector.orphans.clone());
        wiring.on(&collector.pods, move |change, queue| {
            let (pod, key) = (change.object(), change.key());
            if reason(pod, nodes.get_key(node_name(pod)).as_deref()).is_some() || orphans.lock().contains_key(&key) {
                queue.add(key);
            }
        });
        let pods = collector.pods.clone();
        wiring.on(&collector.nodes, move |change, queue| {
            if change.old.as_deref().map(is_out_of_service) != change.new.as_deref().map(is_out_of_service) {
                pods.indexed(BY_NODE, change.object().name()).iter().for_each(|pod| queue.add(client::cache::key(pod)));
            }
        });
        if retained > 0 {
            collector.count_finished(wiring);
        }
        collector
    }

    async fn sync(&self, key: &str) -> Result<Option<Duration>> {
        if key == FINISHED {
            self.delete_surplus().await?;
            return Ok(None);
        }
        let pod = self.pods.get_key(key);
        let reason = pod.as_deref().and_then(|pod| reason(pod, self.nodes.get_key(node_name(pod)).as_deref()));
        if reason != Some(Reason::NodeMissing) {
            self.orphans.lock().remove(key);
        }
        let Some((pod, reason)) = pod.zip(reason) else { return Ok(None) };
        let wait = if reason == Reason::NodeMissing { self.quarantine(key, &pod) } else { Duration::ZERO };
        if !wait.is_zero() {
            return Ok(Some(wait));
        }
        ignore_gone(self.collect(&Handle::new(&self.context.api(&PODS), pod), reason).await)?;
        Ok(None)
    }
}

impl PodGarbageCollector {
    fn count_finished(&self, wiring: &mut Wiring) {
        let (finished, retained) = (self.finished.clone(), self.retained);
        wiring.on(&self.pods, move |change, queue| {
            let mut finished = finished.lock();
            if let Some(old) = change.old.as_deref().and_then(Finished::of) {
                finished.remove(&old);
            }
            if change.new.as_deref().and_then(Finished::of).is_some_and(|new| finished.insert(new))
                && finished.len() > retained
            {
                queue.add(FINISHED.to_owned());
            }
        });
    }

    /// Returns the rest of a Pod's quarantine, and starts it if necessary.
    fn quarantine(&self, key: &str, pod: &Value) -> Duration {
        let (mut orphans, uid) = (self.orphans.lock(), pod.meta_str("uid"));
        let since = orphans.get(key).filter(|(known, _)| known == uid).map_or_else(Instant::now, |(_, since)| *since);
        orphans.insert(key.to_owned(), (uid.to_owned(), since));
        QUARANTINE.saturating_sub(since.elapsed())
    }

    /// Fails and deletes a Pod, if the server confirms the reason.
    async fn collect(&self, pod: &Handle, cached: Reason) -> Result<(), Error> {
        let live = pod.confirm().await?;
        let node = match node_name(&live) {
            "" => None,
            name => Live::read(&self.context.api(&NODES), "", name).await?,
        };
        if reason(&live, node.as_deref()) != Some(cached) {
            self.orphans.lock().remove(&pod.key());
            return Err(Error::Stale(pod.describe()));
        }
        // A Job counts a Pod, and removes its finalizer, only after it has ended.
        pod.patch_status(|latest| {
            let mut status = map! { "phase" => "Failed" };
            if cached == Reason::NodeMissing {
                let (message, now) = ("PodGC: node no longer exists", self.context.now());
                status.insert("conditions", with_disruption(latest, COLLECTED, message, now));
            }
            (!pods::is_terminal(latest)).then(|| map! { "status" => status }.into())
        })
        .await?;
        pod.delete(immediately()).await?;
        Ok(())
    }

    async fn delete_surplus(&self) -> Result<()> {
        let surplus: Vec<String> = {
            let finished = self.finished.lock();
            finished.iter().take(finished.len().saturating_sub(self.retained)).map(|pod| pod.key.clone()).collect()
        };
        let mut outcome = Ok(());
        for key in surplus {
            // A finished Pod never runs again, so its UID is a sufficient precondition.
            if let Some(pod) = self.pods.get_key(&key).filter(|pod| pods::is_terminal(pod)) {
                outcome = outcome.and(Handle::new(&self.context.api(&PODS), pod).delete(immediately()).await.map(drop));
            }
        }
        outcome
    }
}

impl Finished {
    fn of(pod: &Value) -> Option<Finished> {
        (pods::is_terminal(pod) && !pods::is_deleting(pod)).then(|| Finished {
            ended_by_itself: pod.sub("status").text("reason") != "Evicted",
            created: pod.meta_str("creationTimestamp").to_owned(),
            key: client::cache::key(pod),
        })
    }
}

fn reason(pod: &Value, node: Option<&Value>) -> Option<Reason> {
    let awaits_finalizers =
        pods::is_terminal(pod) && pod.sub("metadata").opt_int("deletionGracePeriodSeconds") == Some(0);
    match node {
        _ if awaits_finalizers => None,
        _ if node_name(pod).is_empty() => pods::is_deleting(pod).then_some(Reason::Unscheduled),
        None => Some(Reason::NodeMissing),
        Some(_) if is_collected(pod) => Some(Reason::Interrupted),
        Some(node) => (pods::is_deleting(pod) && is_out_of_service(node)).then_some(Reason::NodeOutOfService),
    }
}

fn is_collected(pod: &Value) -> bool {
    pods::is_terminal(pod)
        && runtime::status::condition(pod, "DisruptionTarget").is_some_and(|it| it.text("reason") == COLLECTED)
}

fn is_out_of_service(node: &Value) -> bool {
    !pods::is_ready(node) && node.sub("spec").list("taints").iter().any(|taint| taint.text("key") == OUT_OF_SERVICE)
}

fn immediately() -> DeleteParams {
    DeleteParams { grace_seconds: Some(0), ..DeleteParams::default() }
}
