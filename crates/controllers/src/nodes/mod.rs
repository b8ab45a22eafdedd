//! The controllers of nodes that have a kubelet of their own. They run only in a context that has [`NodeSettings`].
//!
//! A healthy node causes no request, and an event touches only the Pods of one node.

mod cidrs;
mod eviction;
pub(crate) mod health;
mod heartbeats;
mod lifecycle;
mod pod_gc;
mod zones;

pub(crate) use cidrs::PodCidrs;
pub use cidrs::{PodRange, PodRangeError};
pub(crate) use eviction::TaintEviction;
pub(crate) use lifecycle::Lifecycle;
pub(crate) use pod_gc::PodGarbageCollector;

use crate::pods;
use apiserver::internal::simulated::is_simulated;
use client::Cache;
use jiff::Timestamp;
use kinds::read::Read;
use object::{Map, Value, map};
use std::time::Duration;

/// The settings of the node controllers.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NodeSettings {
    /// The time without a heartbeat after which a node is unreachable.
    pub grace_period: Duration,
    /// The ranges from which each node gets one subnet.
    pub pod_ranges: Vec<PodRange>,
    /// The number of finished Pods to retain; 0 retains all.
    pub finished_pods: usize,
    /// Whether the simulation maintains the nodes that have its label. Otherwise they are nodes without a heartbeat.
    pub has_simulation: bool,
}

impl Default for NodeSettings {
    /// Returns kube-controller-manager's defaults.
    fn default() -> Self {
        let grace_period = Duration::from_secs(50);
        NodeSettings { grace_period, pod_ranges: Vec::new(), finished_pods: 12_500, has_simulation: false }
    }
}

impl NodeSettings {
    /// Returns the test for a node whose health is the concern of these controllers.
    fn scope(&self) -> fn(&Value) -> bool {
        if self.has_simulation { |node| !is_simulated(node) } else { |_| true }
    }
}

/// The index of Pods by node name.
pub(crate) const BY_NODE: &str = "node";

pub(crate) fn index_by_node(pods: &Cache) {
    pods.index(BY_NODE, |pod| vec![node_name(pod).to_owned()]);
}

fn node_name(pod: &Value) -> &str {
    pod.sub("spec").text("nodeName")
}

/// Returns the conditions of a Pod with one that tells Jobs and disruption budgets why it is about to be deleted.
fn with_disruption(pod: &Value, reason: &str, message: &str, now: Timestamp) -> Vec<Value> {
    let fields = map! {
        "status" => "True", "reason" => reason, "message" => message, "lastTransitionTime" => pods::seconds(now),
    };
    let mut conditions = pod.sub("status").list("conditions").to_vec();
    update_condition(&mut conditions, "DisruptionTarget", &fields);
    conditions
}

/// Sets fields of a condition, which is added if necessary.
fn update_condition(conditions: &mut Vec<Value>, kind: &str, fields: &Map) {
    if !conditions.iter().any(|condition| condition.text("type") == kind) {
        conditions.push(map! { "type" => kind }.into());
    }
    for condition in conditions.iter_mut().filter(|condition| condition.text("type") == kind) {
        for (key, value) in fields.iter() {
            condition.set_at(&[key], value.clone());
        }
    }
}

fn conditions_patch(conditions: Vec<Value>) -> Value {
    map! { "status" => map! { "conditions" => conditions } }.into()
}
