//! The simulated nodes.

use super::node_health::{self, Health, NOT_READY};
use super::{KubeletMode, is_simulated};
use crate::{Context, Controller, Wiring, pods};
use apiserver::internal::simulated::{NODE_LABEL, NODE_NETWORK, RUNTIME};
use client::resources::NODES;
use client::{Cache, DeleteParams, Queue, Result};
use kinds::read::Read;
use object::internal::version::{self, Version, gate_enabled};
use object::{Map, Value, map};
use std::collections::HashSet;
use std::sync::Arc;
use std::time::Duration;

/// The key that stands for the set of nodes.
const ALL: &str = "";
/// The key that queues every node that is not ready.
const UNREADY: &str = "/unready";
/// The index of nodes by whether they are ready.
const BY_READINESS: &str = "readiness";
/// The value of the node label that protects a user's node from deletion at the next start.
const KEEP: &str = "keep";
const KUBELET_VERSION: [&str; 3] = ["status", "nodeInfo", "kubeletVersion"];

/// Creates the configured number of nodes, and maintains their status and taints.
pub struct Nodes {
    context: Context,
    queue: Queue,
    nodes: Arc<Cache>,
}

/// The features that admission requires of a Node for some resizes. Each has a feature gate of the same name.
const DECLARED_FEATURES: [&str; 2] =
    ["InPlacePodLevelResourcesVerticalScaling", "InPlacePodVerticalScalingInitContainers"];

impl Controller for Nodes {
    const NAME: &'static str = "simulated-nodes";
    const WORKERS: usize = 1;

    fn new(wiring: &mut Wiring) -> Self {
        let nodes = wiring.cache(&NODES);
        wiring.queue().add(ALL.to_owned());
        nodes.index(BY_READINESS, |node| vec![(Health::of(node) == Health::Ready).to_string()]);
        wiring.on(&nodes, move |change, queue| {
            if change.new.as_deref().is_some_and(is_simulated) {
                queue.add(change.key());
            }
            // The taints of an unready node depend on whether any other is ready.
            if change.old.as_deref().map(Health::of) != change.new.as_deref().map(Health::of) {
                queue.add(UNREADY.to_owned());
            }
        });
        Nodes { context: wiring.context().clone(), queue: wiring.queue().clone(), nodes }
    }

    async fn sync(&self, key: &str) -> Result<Option<Duration>> {
        if key == ALL {
            self.scale().await?;
            self.upgrade().await?;
        } else if key == UNREADY {
            self.nodes.indexed(BY_READINESS, "false").iter().for_each(|node| self.queue.add(node.name().to_owned()));
        } else if let Some(node) = self.nodes.get_key(key).filter(|node| is_simulated(node)) {
            self.maintain(&node).await?;
        }
        Ok(None)
    }
}

impl Nodes {
    /// Creates the missing nodes, and deletes the surplus ones of an earlier start.
    async fn scale(&self) -> Result<()> {
        let api = self.context.api(&NODES);
        let count = self.context.settings().simulated.nodes;
        // A user may add nodes while the missing ones are created.
        let existing = self.nodes.list();
        for number in 1..=count {
            if self.nodes.get("", &name(number)).is_some() {
                continue;
            }
            match api.create("", &node(number)).await {
                Err(error) if !error.is_already_exists() => return Err(error),
                _ => {}
            }
        }
        let wanted: HashSet<String> = (1..=count).map(name).collect();
        for node in existing {
            if node.label(NODE_LABEL).is_some_and(|value| value != KEEP) && !wanted.contains(node.name()) {
                match api.delete("", node.name(), &DeleteParams::default()).await {
                    Err(error) if !error.is_not_found() => return Err(error),
                    _ => {}
                }
            }
        }
        Ok(())
    }

    /// Upgrades the nodes of an earlier Kubernetes version to the selected one. This happens only at the start, so that
    /// a test can still edit a node's version.
    async fn upgrade(&self) -> Result<()> {
        for node in self.nodes.list().into_iter().filter(|node| is_simulated(node)) {
            let reported = node.str_at(&KUBELET_VERSION).and_then(|text| text.parse::<Version>().ok());
            if reported.is_some_and(|reported| reported < version::selected()) {
                let mut node = Value::clone(&node);
                report_version(&mut node);
                self.context.api(&NODES).update_status(&node).await?;
            }
        }
        Ok(())
    }

    /// Makes a new node ready, and updates the taints that depend on its readiness.
    async fn maintain(&self, node: &Value) -> Result<()> {
        let api = self.context.api(&NODES);
        let mut node = node.clone();
        if pods::condition(&node, "Ready").is_none() {
            let time = pods::seconds(self.context.now());
            node.set_at(&["status"], status(&node, &time).into());
            report_version(&mut node);
            node = api.update_status(&node).await?;
        }
        let taints = self.taints(&node);
        if taints != node.sub("spec").list("taints") {
            if taints.is_empty() {
                node.remove_at(&["spec", "taints"]);
            } else {
                node.set_at(&["spec", "taints"], taints.into());
            }
            api.update(&node).await?;
        }
        Ok(())
    }

    fn taints(&self, node: &Value) -> Vec<Value> {
        if self.context.kubelet_mode() == KubeletMode::Lenient {
            let taints = node.sub("spec").list("taints").iter();
            return taints.filter(|taint| taint.text("key") != NOT_READY).cloned().collect();
        }
        let any_is_ready = Health::of(node) == Health::Ready || self.nodes.count_indexed(BY_READINESS, "true") > 0;
        node_health::taints(node, any_is_ready, self.context.now())
    }
}

/// Returns whether a simulated node still has the taint that admission gives every new node. Lenient mode always removes it.
pub(super) fn is_starting(node: &Value) -> bool {
    is_simulated(node) && node.sub("spec").list("taints").iter().any(|taint| taint.text("key") == NOT_READY)
}

/// Sets the parts of a node's status that depend on the Kubernetes version.
fn report_version(node: &mut Value) {
    node.set_at(&KUBELET_VERSION, format!("v{}.0", version::selected()).into());
    if gate_enabled("NodeDeclaredFeatures") {
        let features: Vec<&str> = DECLARED_FEATURES.into_iter().filter(|gate| gate_enabled(gate)).collect();
        node.set_at(&["status", "declaredFeatures"], features.into());
    }
}

fn name(number: usize) -> String {
    format!("node-{number}")
}

fn node(number: usize) -> Value {
    let name = name(number);
    let zone = ["a", "b", "c"][(number - 1) % 3];
    let labels = map! {
        NODE_LABEL => "true", "kubernetes.io/hostname" => name.as_str(), "kubernetes.io/os" => "linux",
        "kubernetes.io/arch" => "amd64", "topology.kubernetes.io/zone" => format!("zone-{zone}"),
        "topology.kubernetes.io/region" => "region-1",
    };
    let meta = map! { "name" => name.as_str(), "labels" => labels };
    map! { "apiVersion" => "v1", "kind" => "Node", "metadata" => meta }.into()
}

/// Returns the address of a node, from the range that is reserved for documentation.
pub(super) fn address(name: &str) -> String {
    let number: usize = name.rsplit_once('-').and_then(|(_, n)| n.parse().ok()).unwrap_or_default();
    let [first, second] = NODE_NETWORK;
    format!("{first}.{second}.{}.{}", 100 + number / 250 % 100, number % 250 + 1)
}

/// Returns the status of a ready node. The resources that a user has given it override the default size.
fn status(node: &Value, time: &str) -> Map {
    let name = node.name();
    let overlay = |base: &Map, field: &str| -> Map {
        base.iter().chain(node.sub("status").members(field).iter()).map(|(name, it)| (name, it.clone())).collect()
    };
    let default = map! { "cpu" => "16", "memory" => "64Gi", "ephemeral-storage" => "500Gi", "pods" => "250" };
    let capacity = overlay(&default, "capacity");
    let allocatable = overlay(&capacity, "allocatable");
    let condition = |kind: &str, status: &str, reason: &str, message: &str| {
        map! {
            "type" => kind, "status" => status, "reason" => reason, "message" => message,
            "lastHeartbeatTime" => time, "lastTransitionTime" => time,
        }
    };
    let conditions = vec![
        condition("MemoryPressure", "False", "KubeletHasSufficientMemory", "kubelet has sufficient memory available"),
        condition("DiskPressure", "False", "KubeletHasNoDiskPressure", "kubelet has no disk pressure"),
        condition("PIDPressure", "False", "KubeletHasSufficientPID", "kubelet has sufficient PID available"),
        condition("Ready", "True", "KubeletReady", "kubelet is posting ready status"),
    ];
    let addresses = vec![
        map! { "type" => "InternalIP", "address" => address(name) },
        map! { "type" => "Hostname", "address" => name },
    ];
    map! {
        "capacity" => capacity, "allocatable" => allocatable, "conditions" => conditions, "addresses" => addresses,
        "nodeInfo" => map! {
            "architecture" => "amd64", "operatingSystem" => "linux", "kernelVersion" => "simulated",
            "osImage" => "simulated", "containerRuntimeVersion" => RUNTIME,
            "kubeProxyVersion" => "", "machineID" => "", "systemUUID" => "", "bootID" => "",
        },
    }
}
