//! `node-lifecycle-controller`: detects silent nodes, taints nodes by their conditions, and makes their Pods unready.

use super::health::{self, Health};
use super::heartbeats::Heartbeats;
use super::zones::{Turn, Zones};
use super::{BY_NODE, conditions_patch, index_by_node, node_name, update_condition};
use crate::{Context, Controller, Wiring, pods};
use client::cache::Selection;
use client::events::{EventType, Recorder};
use client::resources::{LEASES, NODES, PODS};
use client::{Cache, Result};
use kinds::read::Read;
use object::{Value, map};
use parking_lot::Mutex;
use runtime::internal::controller::{Error, Handle, Live, ignore_gone};
use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

const LEASE_NAMESPACE: &str = "kube-node-lease";

/// The keys are the names of nodes.
pub struct Lifecycle {
    context: Context,
    nodes: Arc<Cache>,
    pods: Arc<Cache>,
    /// Only its events are used.
    _leases: Arc<Cache>,
    recorder: Recorder,
    is_in_scope: fn(&Value) -> bool,
    state: Arc<Mutex<State>>,
}

struct State {
    heartbeats: Heartbeats,
    zones: Zones,
    /// The transition time of each unready node whose Pods have been made unready.
    propagated: HashMap<String, String>,
}

impl Controller for Lifecycle {
    const NAME: &'static str = "node-lifecycle-controller";
    // A failing write must not postpone the check of the heartbeat for long.
    const LONGEST_WAIT: Duration = Duration::from_secs(5);

    fn new(wiring: &mut Wiring) -> Self {
        let context = wiring.context().clone();
        let (server, settings) = (context.server().clone(), context.node_settings().unwrap_or_default());
        let heartbeats = Heartbeats::new(settings.grace_period, move || server.outage_time());
        let state = Arc::new(Mutex::new(State { heartbeats, zones: Zones::default(), propagated: HashMap::new() }));
        let (nodes, pods) = (wiring.cache(&NODES), wiring.cache(&PODS));
        let leases = wiring.cache_of(&LEASES, Selection { namespace: LEASE_NAMESPACE.into(), ..Selection::default() });
        index_by_node(&pods);
        let shared = state.clone();
        wiring.on(&nodes, move |change, queue| {
            let mut state = shared.lock();
            state.heartbeats.note_node(change.object());
            let affected = state.zones.update(change.old.as_deref(), change.new.as_deref());
            affected.into_iter().chain([change.key()]).for_each(|name| queue.add(name));
        });
        let shared = state.clone();
        wiring.on(&leases, move |change, queue| match &change.new {
            Some(lease) => shared.lock().heartbeats.note_lease(lease),
            None => queue.add(change.object().name().to_owned()),
        });
        let all = nodes.clone();
        wiring.on(&pods, move |change, queue| {
            let node =
                change.new.as_deref().filter(|pod| pods::is_ready(pod)).and_then(|pod| all.get_key(node_name(pod)));
            if let Some(node) = node.filter(|node| Health::of(node) == Health::Unreachable) {
                queue.add(node.name().to_owned());
            }
        });
        let (recorder, is_in_scope) = (context.recorder("node-controller"), settings.scope());
        Lifecycle { context, nodes, pods, _leases: leases, recorder, is_in_scope, state }
    }

    async fn sync(&self, name: &str) -> Result<Option<Duration>> {
        let Some(node) = self.nodes.get_key(name).filter(|node| (self.is_in_scope)(node)) else {
            let mut state = self.state.lock();
            state.heartbeats.forget(name);
            state.propagated.remove(name);
            return Ok(None);
        };
        let (node, next_check) = (Handle::new(&self.context.api(&NODES), node), self.next_check(name));
        if next_check.is_none() && Health::of(node.seen()) != Health::Unreachable {
            self.mark_unreachable(&node).await?;
            // The taints wait until the cache, and with it the zone, shows the new condition.
            return Ok(Some(Duration::from_secs(1)));
        }
        let turn = self.update_taints(&node).await;
        self.update_pods(&node, next_check.is_none()).await?;
        Ok(turn?.into_iter().chain(next_check).min())
    }
}

impl Lifecycle {
    fn next_check(&self, name: &str) -> Option<Duration> {
        self.state.lock().heartbeats.next_check(name)
    }

    /// Sets the conditions of a node to Unknown, unless the server has a heartbeat that the caches lack.
    async fn mark_unreachable(&self, node: &Handle) -> Result<(), Error> {
        let name = node.seen().name();
        if let Some(lease) = Live::read(&self.context.api(&LEASES), LEASE_NAMESPACE, name).await? {
            self.state.lock().heartbeats.note_lease(&lease);
        }
        node.confirm().await?;
        node.patch_status(|latest| {
            self.state.lock().heartbeats.note_node(latest);
            self.next_check(name).is_none().then(|| conditions_patch(health::unknown(latest, self.context.now())))
        })
        .await
    }

    /// Updates the taints of a node, and returns how long its `NoExecute` taint has to wait.
    async fn update_taints(&self, node: &Handle) -> Result<Option<Duration>, Error> {
        let turn = match &mut self.state.lock().zones {
            zones if zones.is_all_down() || Health::of(node.seen()) == Health::Ready => Turn::Suspended,
            _ if health::is_evicting(node.seen()) => Turn::Now,
            zones => zones.take_turn(node.seen()),
        };
        node.patch(|latest| {
            let readiness = health::taints(latest, matches!(turn, Turn::Now), self.context.now());
            let taints = health::with_scheduling_taints(readiness, latest, self.context.now());
            let is_due = Health::of(latest) == Health::of(node.seen()) && taints != latest.sub("spec").list("taints");
            is_due.then(|| map! { "spec" => map! { "taints" => taints } }.into())
        })
        .await?;
        Ok(if let Turn::After(wait) = turn { Some(wait) } else { None })
    }

    /// Takes the Pods of an unready node out of their Services. A kubelet that still runs has the last word, so this
    /// happens only once unless the node is silent.
    async fn update_pods(&self, node: &Handle, is_silent: bool) -> Result<(), Error> {
        let name = node.seen().name();
        let Some(ready) = pods::condition(node.seen(), "Ready").filter(|ready| ready.text("status") != "True") else {
            self.state.lock().propagated.remove(name);
            return Ok(());
        };
        let since = ready.text("lastTransitionTime");
        let is_new = self.state.lock().propagated.get(name).is_none_or(|known| known != since);
        let mut affected = if is_new || is_silent { self.pods.indexed(BY_NODE, name) } else { Vec::new() };
        affected.retain(|pod| pods::is_ready(pod));
        if !affected.is_empty() && Health::of(&*node.confirm().await?) == Health::Ready {
            return Ok(());
        }
        let mut outcome = Ok(());
        for pod in affected {
            outcome = outcome.and(ignore_gone(self.mark_unready(Handle::new(&self.context.api(&PODS), pod)).await));
        }
        if is_new && outcome.is_ok() {
            let message = format!("Node {name} status is now: NodeNotReady");
            self.recorder.event(node.seen(), EventType::Normal, "NodeNotReady", &message);
            self.state.lock().propagated.insert(name.to_owned(), since.to_owned());
        }
        outcome
    }

    async fn mark_unready(&self, pod: Handle) -> Result<(), Error> {
        let unready = map! { "status" => "False", "lastTransitionTime" => pods::seconds(self.context.now()) };
        pod.patch_status(|latest| {
            let mut conditions = latest.sub("status").list("conditions").to_vec();
            update_condition(&mut conditions, "Ready", &unready);
            pods::is_ready(latest).then(|| conditions_patch(conditions))
        })
        .await?;
        self.recorder.event(pod.seen(), EventType::Warning, "NodeNotReady", "Node is not ready");
        Ok(())
    }
}
