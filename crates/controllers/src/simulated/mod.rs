//! Simulated nodes, with a scheduler, kubelets, volumes, load balancers and Ingresses. No container runs, but the
//! objects go through the same states as in a cluster.

mod balancers;
mod expansion;
mod ingresses;
mod kubelet;
mod nodes;
mod provisioner;
mod requests;
mod scheduler;

pub(crate) use balancers::Balancers;
pub(crate) use expansion::Expansion;
pub(crate) use ingresses::Ingresses;
pub(crate) use kubelet::Kubelet;
pub(crate) use nodes::Nodes;
pub(crate) use provisioner::Provisioner;
pub(crate) use scheduler::Scheduler;

use crate::nodes::{BY_NODE, health as node_health, index_by_node};
use apiserver::internal::simulated::is_simulated;
use client::{Cache, Queue};
use std::time::Duration;

/// The settings of the simulation.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Simulated {
    /// The number of nodes.
    pub nodes: usize,
    /// The time from scheduling until a Pod is ready, unless an annotation overrides it.
    pub pod_start: Duration,
    /// The running time of a container that exits, unless an annotation overrides it.
    pub pod_run: Duration,
}

impl Default for Simulated {
    /// Returns three nodes, and one second for each time.
    fn default() -> Self {
        Simulated { nodes: 3, pod_start: Duration::from_secs(1), pod_run: Duration::from_secs(1) }
    }
}

/// The treatment of a Pod that would fail in a real cluster.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum KubeletMode {
    /// The Pod runs, and gets a warning Event.
    #[default]
    Lenient,
    /// The Pod fails.
    Strict,
}

/// The Events that the simulated kubelet records. The three Events of a start need as much memory as the stored Pod.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum KubeletEvents {
    /// The same as a real kubelet.
    #[default]
    All,
    /// Only those of the type `Warning`.
    Warnings,
}

/// Returns the reason and message of the warning for a Pod that runs only because the kubelet is lenient.
pub(crate) fn would_fail(cause: &str) -> (&'static str, String) {
    kind_would_fail("Pod", cause)
}

/// Like [`would_fail`], for an object of any kind.
fn kind_would_fail(kind: &str, cause: &str) -> (&'static str, String) {
    ("WouldFail", format!("This {kind} would fail in a cluster, and with --simulated-kubelet strict: {cause}"))
}

/// Queues the Pods that an index has under a value.
fn enqueue_pods(pods: &Cache, index: &str, value: &str, queue: &Queue) {
    pods.indexed(index, value).iter().for_each(|pod| queue.add(client::cache::key(pod)));
}
