//! The kubelets of the simulated nodes. This file reads the inputs and executes the plan; [`decide`] has the rules.

mod addresses;
mod admission;
mod claims;
mod container;
mod decide;
mod image;
mod input;
mod plan;
mod preflight;
mod runtime;
mod script;
mod sources;
mod status;
mod sub_paths;
#[cfg(test)]
mod tests;

use super::node_health::Health;
use super::scheduler::DEVICE_SOURCES;
use super::{BY_NODE, KubeletEvents, KubeletMode, enqueue_pods, index_by_node, is_simulated};
use crate::{Context, Controller, Wiring, pods};
use ::runtime::internal::controller::{Handle, is_race};
use addresses::Addresses;
use client::cache::Selection;
use client::events::{EventType, Recorder, reference};
use client::resources::{
    CONFIG_MAPS, NODES, PERSISTENT_VOLUME_CLAIMS, PERSISTENT_VOLUMES, PODS, SECRETS, STORAGE_CLASSES,
};
use client::{Api, Cache, Client, DeleteParams, Resource, Result};
use container::Container;
use input::Input;
use kinds::read::Read;
use object::{Value, names};
use parking_lot::Mutex;
use plan::{Plan, Write};
use script::Script;
use sources::{SourceKind, Sources};
use std::collections::{HashMap, HashSet};
use std::sync::Arc;
use std::time::Duration;

/// The index of Pods by the `NAMESPACE/NAME` of the Secrets and ConfigMaps that their waiting containers need.
const BY_SOURCE: &str = "awaited-source";
/// The index of pending Pods by the `NAMESPACE/NAME` of their claims.
const BY_AWAITED_CLAIM: &str = "awaited-claim";

/// Runs the Pods of the simulated nodes.
pub struct Kubelet {
    context: Context,
    pods: Arc<Cache>,
    nodes: Arc<Cache>,
    /// Keeps the watches of Secrets and ConfigMaps open.
    source_caches: Vec<Arc<Cache>>,
    /// The claims, their volumes and classes, and the claim templates, by kind. There are none with the semantics of release 0.4.
    claims: HashMap<&'static str, Arc<Cache>>,
    client: Client,
    api: Api,
    recorder: Recorder,
    node_recorder: Recorder,
    state: Arc<Mutex<State>>,
}

#[derive(Debug, Default)]
struct State {
    addresses: Addresses,
    deleted_nodes: HashSet<String>,
    /// The warnings that were recorded, by the Pod's UID.
    warned: HashMap<String, HashSet<String>>,
}

impl Controller for Kubelet {
    const NAME: &'static str = "simulated-kubelet";

    fn new(wiring: &mut Wiring) -> Self {
        let context = wiring.context().clone();
        let client = context.client().with_user_agent("kubelet");
        let mut kubelet = Kubelet {
            pods: wiring.cache(&PODS),
            nodes: wiring.cache(&NODES),
            source_caches: Vec::new(),
            claims: HashMap::new(),
            api: client.api(&PODS),
            client,
            recorder: context.recorder("kubelet"),
            node_recorder: context.recorder("node-controller"),
            state: Arc::default(),
            context,
        };
        kubelet.watch_pods(wiring);
        kubelet.watch_nodes(wiring);
        if kubelet.context.kubelet_mode() == KubeletMode::Strict {
            kubelet.watch_sources(wiring);
        }
        if kubelet.context.constraint_mode().is_some() {
            kubelet.watch_claims(wiring);
        }
        kubelet
    }

    async fn sync(&self, key: &str) -> Result<Option<Duration>> {
        let Some(pod) = self.pods.get_key(key) else { return Ok(None) };
        let node_name = pod.sub("spec").text("nodeName");
        let node = match self.nodes.get("", node_name) {
            Some(node) if is_simulated(&node) => node,
            // Upstream's Pod garbage collector does this.
            None if self.state.lock().deleted_nodes.contains(node_name) => {
                return self.remove(&pod).await.map(|()| None);
            }
            _ => return Ok(None),
        };
        let mut script = Script::of(&pod, &self.context.settings().simulated);
        if self.context.holds_pods() {
            script.hold();
        }
        let (sources, mode) = (self.read_sources(&pod).await?, self.context.kubelet_mode());
        let checks_all = self.context.constraint_mode().is_some();
        let is_new = checks_all && pods::is_active(&pod) && !pod.sub("status").has("startTime");
        let rejection =
            is_new.then(|| admission::check(&pod, &node, || self.pods.indexed(BY_NODE, node_name))).flatten();
        let find = |kind: &str, name: &str| {
            let is_namespaced = ![claims::VOLUME, claims::CLASS].contains(&kind);
            self.claims.get(kind)?.get(if is_namespaced { pod.namespace() } else { "" }, name)
        };
        let claim_problems = if checks_all { claims::check(&pod, &node, mode, find) } else { Vec::new() };
        let (node, now) = (Health::of(&node), self.context.now());
        let plan = decide::decide(&Input {
            pod: &pod,
            script,
            sources,
            claim_problems,
            node,
            mode,
            rejection,
            checks_sub_paths: checks_all,
            now,
        });
        self.execute(&pod, plan).await
    }
}

impl Kubelet {
    fn watch_pods(&self, wiring: &mut Wiring) {
        let state = self.state.clone();
        wiring.on(&self.pods, move |change, queue| match &change.new {
            None => {
                let mut state = state.lock();
                state.addresses.release(change.object());
                state.warned.remove(change.object().meta_str("uid"));
            }
            Some(pod) if !pod.sub("spec").text("nodeName").is_empty() => {
                state.lock().addresses.observe(pod);
                queue.add(change.key());
            }
            Some(_) => {}
        });
    }

    fn watch_nodes(&self, wiring: &mut Wiring) {
        index_by_node(&self.pods);
        let (state, pods) = (self.state.clone(), self.pods.clone());
        wiring.on(&self.nodes, move |change, queue| {
            let name = change.object().name();
            if !change.is_deletion() {
                state.lock().deleted_nodes.remove(name);
            } else if is_simulated(change.object()) {
                state.lock().deleted_nodes.insert(name.to_owned());
            }
            let health = |node: &Option<Arc<Value>>| node.as_deref().filter(|node| is_simulated(node)).map(Health::of);
            if health(&change.old) != health(&change.new) {
                enqueue_pods(&pods, BY_NODE, name, queue);
            }
        });
    }

    /// Retries a waiting Pod when a source changes. Only metadata is cached, so memory does not grow with the content.
    fn watch_sources(&mut self, wiring: &mut Wiring) {
        self.pods.index(BY_SOURCE, |pod| {
            awaited_sources(pod).into_iter().map(|(_, name)| format!("{}/{name}", pod.namespace())).collect()
        });
        for resource in [&CONFIG_MAPS, &SECRETS] {
            let cache = wiring.cache_of(resource, Selection { metadata_only: true, ..Selection::default() });
            let pods = self.pods.clone();
            wiring.on(&cache, move |change, queue| enqueue_pods(&pods, BY_SOURCE, &change.key(), queue));
            self.source_caches.push(cache);
        }
    }

    /// Retries a pending Pod when one of its claims changes.
    fn watch_claims(&mut self, wiring: &mut Wiring) {
        self.pods.index(BY_AWAITED_CLAIM, |pod| {
            let awaited = (pods::phase(pod) == "Pending").then(|| claims::required(pod));
            awaited.into_iter().flatten().map(|name| format!("{}/{name}", pod.namespace())).collect()
        });
        self.claims.insert(claims::VOLUME_CLAIM, wiring.cache(&PERSISTENT_VOLUME_CLAIMS));
        for (_, kind) in DEVICE_SOURCES {
            let metadata = Selection { metadata_only: true, ..Selection::default() };
            let served = self.context.preferred("resource.k8s.io", kind);
            self.claims.extend(served.map(|resource| (kind, wiring.cache_of(&resource, metadata))));
        }
        for cache in self.claims.values() {
            let pods = self.pods.clone();
            wiring.on(cache, move |change, queue| enqueue_pods(&pods, BY_AWAITED_CLAIM, &change.key(), queue));
        }
        self.claims.insert(claims::VOLUME, wiring.cache(&PERSISTENT_VOLUMES));
        self.claims.insert(claims::CLASS, wiring.cache(&STORAGE_CLASSES));
    }

    async fn read_sources<'p>(&self, pod: &'p Value) -> Result<Sources<'p>> {
        let mut sources = Sources::default();
        for (kind, name) in awaited_sources(pod) {
            // A volume can name a source that no object could be, and that no URL can address.
            let found = if names::dns1123_subdomain(name).is_empty() {
                self.client.api(&resource(kind)).find(pod.namespace(), name).await
            } else {
                Ok(None)
            };
            match found {
                Ok(object) => drop(sources.0.insert((kind, name), object)),
                Err(error) if self.context.kubelet_mode() == KubeletMode::Strict => return Err(error),
                // The source would only be used for a warning, which must not delay the Pod.
                Err(error) => tracing::debug!(%error, name, "failed to read a {kind:?} of a Pod"),
            }
        }
        Ok(sources)
    }

    async fn execute(&self, pod: &Value, plan: Plan) -> Result<Option<Duration>> {
        for (reason, message) in &plan.warnings {
            if self.state.lock().warned.entry(pod.meta_str("uid").to_owned()).or_default().insert(message.clone()) {
                self.recorder.event(pod, EventType::Warning, reason, message);
            }
        }
        match plan.write {
            None => return Ok(plan.requeue),
            Some(Write::Remove) => return self.remove(pod).await.map(|()| None),
            Some(Write::Status(status)) => match self.write_status(pod, status).await {
                // The change that caused the conflict triggers another reconciliation.
                Err(error) if is_race(&error) => return Ok(None),
                outcome => outcome?,
            },
        }
        if plan.lost_node {
            self.node_recorder.event(pod, EventType::Warning, "NodeNotReady", "Node is not ready");
        }
        let is_quiet = self.context.kubelet_events() == KubeletEvents::Warnings;
        for event in plan.events.into_iter().filter(|event| !is_quiet || event.severity == EventType::Warning) {
            let mut involved = reference(pod);
            if let Some(path) = event.field_path {
                involved.insert("fieldPath", path);
            }
            self.recorder.event_about(involved, event.severity, &event.reason, &event.message);
        }
        Ok(plan.requeue)
    }

    async fn write_status(&self, pod: &Value, status: Value) -> Result<()> {
        let mut new = pod.clone();
        new.set_at(&["status"], status);
        let allocated = self.state.lock().addresses.assign(&mut new);
        let outcome = self.api.update_status(&new).await;
        if allocated && outcome.is_err() {
            self.state.lock().addresses.release(&new);
        }
        outcome.map(drop)
    }

    /// Deletes a Pod without a grace period.
    async fn remove(&self, pod: &Value) -> Result<()> {
        if pod.sub("metadata").opt_int("deletionGracePeriodSeconds") == Some(0) {
            return Ok(());
        }
        let params = DeleteParams { grace_seconds: Some(0), ..DeleteParams::default() };
        Handle::new(&self.api, pod.clone()).delete(params).await.map(drop)
    }
}

/// Returns the sources of a Pod that has a container to start.
fn awaited_sources(pod: &Value) -> Vec<sources::Source<'_>> {
    let waits = pods::is_active(pod) && Container::all(pod).iter().any(Container::is_waiting);
    if waits { sources::required(pod).into_iter().collect() } else { Vec::new() }
}

fn resource(kind: SourceKind) -> Resource {
    match kind {
        SourceKind::ConfigMap => CONFIG_MAPS,
        SourceKind::Secret => SECRETS,
    }
}
