//! The controllers that there are.

use crate::context::Context;
use crate::controller::Controller;
use crate::runner::{Running, run};

/// The area of a controller.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Area {
    /// Controllers that every cluster needs.
    Base,
    /// Workloads: Deployments, Jobs, Services and the like.
    Workloads,
    /// Plays scheduler and kubelet, which a server without nodes has not.
    Simulated,
}

/// A controller that can be started.
#[derive(Clone, Copy)]
pub struct Entry {
    /// Upstream's name, as in `--controllers`.
    pub name: &'static str,
    /// Its area.
    pub area: Area,
    /// Starts it; nothing for those that run inside the server itself.
    pub(crate) start: Option<fn(&Context) -> Running>,
}

impl std::fmt::Debug for Entry {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Entry").field("name", &self.name).field("area", &self.area).finish_non_exhaustive()
    }
}

/// A controller whose work is divided by keys.
const fn keyed<C: Controller>(area: Area) -> Entry {
    Entry { name: C::NAME, area, start: Some(run::<C>) }
}

/// A controller that is a part of the API server.
const fn inside(name: &'static str) -> Entry {
    Entry { name, area: Area::Base, start: None }
}

/// The controllers for real nodes. They would disturb tests that create Nodes without a kubelet, so they start only
/// after [`Context::with_nodes`].
pub static NODE_CONTROLLERS: &[Entry] = &[
    keyed::<crate::bootstrap_tokens::Cleaner>(Area::Base),
    keyed::<crate::bootstrap_tokens::Signer>(Area::Base),
    keyed::<crate::nodes::Lifecycle>(Area::Workloads),
    keyed::<crate::nodes::PodCidrs>(Area::Workloads),
    keyed::<crate::nodes::PodGarbageCollector>(Area::Workloads),
    keyed::<crate::nodes::TaintEviction<false>>(Area::Workloads),
];

/// The name of the simulation's metrics API, which the API server serves.
pub const SIMULATED_METRICS: &str = "simulated-metrics";

/// The controllers that stand in for the add-ons of a cluster. They would disturb tests that write the same statuses, so
/// they start only after [`Context::with_add_ons`].
pub static ADD_ON_CONTROLLERS: &[Entry] = &[
    keyed::<crate::autoscaler::Autoscalers>(Area::Simulated),
    keyed::<crate::simulated::Expansion>(Area::Simulated),
    keyed::<crate::simulated::Ingresses>(Area::Simulated),
    Entry { name: SIMULATED_METRICS, area: Area::Simulated, start: None },
];

/// All controllers, except those for real nodes and for add-ons.
pub const REGISTRY: &[Entry] = ENTRIES;

/// A static is compiled here once. The value of a constant, and so every controller, is compiled in each crate that uses it.
static ENTRIES: &[Entry] = &[
    keyed::<crate::certificates::Approver>(Area::Base),
    keyed::<crate::certificates::Cleaner>(Area::Base),
    keyed::<crate::certificates::Signer>(Area::Base),
    inside("clusterrole-aggregation-controller"),
    Entry { name: crate::garbage::NAME, area: Area::Base, start: Some(crate::garbage::start) },
    keyed::<crate::namespaces::Namespaces>(Area::Base),
    keyed::<crate::policy_status::PolicyStatus>(Area::Base),
    keyed::<crate::quota::ResourceQuotas>(Area::Base),
    keyed::<crate::root_ca::RootCa>(Area::Base),
    keyed::<crate::service_accounts::ServiceAccounts>(Area::Base),
    keyed::<crate::service_cidrs::ServiceCidrs>(Area::Base),
    keyed::<crate::storage_migration::StorageMigrations>(Area::Base),
    keyed::<crate::tokens::Tokens>(Area::Base),
    keyed::<crate::ttl::TtlAfterFinished>(Area::Base),
    keyed::<crate::cronjob::CronJobs>(Area::Workloads),
    keyed::<crate::disruption::Disruption>(Area::Workloads),
    keyed::<crate::job::Jobs>(Area::Workloads),
    keyed::<crate::services::EndpointSlices>(Area::Workloads),
    keyed::<crate::services::EndpointsController>(Area::Workloads),
    keyed::<crate::services::Mirroring>(Area::Workloads),
    keyed::<crate::simulated::Balancers>(Area::Simulated),
    keyed::<crate::simulated::Kubelet>(Area::Simulated),
    keyed::<crate::simulated::Nodes>(Area::Simulated),
    keyed::<crate::simulated::Provisioner>(Area::Simulated),
    keyed::<crate::simulated::Scheduler>(Area::Simulated),
    keyed::<crate::nodes::TaintEviction<true>>(Area::Simulated),
    keyed::<crate::volumes::AttributesClassProtection>(Area::Workloads),
    keyed::<crate::volumes::Binder>(Area::Workloads),
    keyed::<crate::volumes::ClaimProtection>(Area::Workloads),
    keyed::<crate::volumes::EphemeralVolumes>(Area::Workloads),
    keyed::<crate::volumes::VolumeProtection>(Area::Workloads),
    keyed::<crate::workloads::daemonset::DaemonSets>(Area::Workloads),
    keyed::<crate::workloads::deployment::Deployments>(Area::Workloads),
    keyed::<crate::workloads::replicaset::ReplicaSets>(Area::Workloads),
    keyed::<crate::workloads::replicaset::ReplicationControllers>(Area::Workloads),
    keyed::<crate::workloads::statefulset::StatefulSets>(Area::Workloads),
];
