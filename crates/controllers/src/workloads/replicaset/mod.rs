//! ReplicaSets and ReplicationControllers: so many pods of a template.

mod status;

use super::batches::slow_start;
use super::claim::Claimer;
use super::{meta, owned, pods, ranking};
use crate::pod_control::PodControl;
use crate::selectors::{self, ReadSelector};
use crate::{Context, Controller, Wiring};
use client::resources::{PODS, REPLICA_SETS, REPLICATION_CONTROLLERS};
use client::{Cache, Resource, Result};
use kinds::read::Read;
use object::Value;
use object::internal::version::gate_enabled;
use runtime::internal::controller::Handle;
use std::collections::HashSet;
use std::sync::Arc;
use std::time::Duration;

/// The most Pods that one reconciliation of a small set creates or deletes.
const BURST: usize = 500;

/// `replicaset-controller`
pub(crate) struct ReplicaSets(Sets);

/// `replicationcontroller-controller`
pub(crate) struct ReplicationControllers(Sets);

impl Controller for ReplicaSets {
    const NAME: &'static str = "replicaset-controller";

    fn new(wiring: &mut Wiring) -> Self {
        ReplicaSets(Sets::new(wiring, REPLICA_SETS, "replicaset-controller", owned::selector))
    }

    async fn sync(&self, key: &str) -> Result<Option<Duration>> {
        self.0.sync(key).await
    }
}

impl Controller for ReplicationControllers {
    const NAME: &'static str = "replicationcontroller-controller";

    fn new(wiring: &mut Wiring) -> Self {
        ReplicationControllers(Sets::new(
            wiring,
            REPLICATION_CONTROLLERS,
            "replication-controller",
            selectors::from_map,
        ))
    }

    async fn sync(&self, key: &str) -> Result<Option<Duration>> {
        self.0.sync(key).await
    }
}

/// Returns how many Pods a reconciliation may create or delete. It reads all of them, so the number grows with the set.
fn burst(active: &[Arc<Value>]) -> usize {
    BURST.max(active.len() / 4)
}

/// Sets of one kind.
struct Sets {
    context: Context,
    resource: Resource,
    read_selector: ReadSelector,
    sets: Arc<Cache>,
    pods: Arc<Cache>,
    control: PodControl,
}

impl Sets {
    fn new(wiring: &mut Wiring, resource: Resource, component: &str, read_selector: ReadSelector) -> Self {
        let sets = wiring.cache(&resource);
        let pods = wiring.cache(&PODS);
        owned::watch(wiring, &sets, &resource, read_selector, &[&pods]);
        owned::index(&sets);
        let context = wiring.context().clone();
        let control = PodControl::new(context.client(), context.recorder(component));
        Sets { context, resource, read_selector, sets, pods, control }
    }

    async fn sync(&self, key: &str) -> Result<Option<Duration>> {
        let Some(set) = self.sets.get_key(key) else { return Ok(None) };
        let Some(selector) = (self.read_selector)(&set) else { return Ok(None) };
        let mut active = owned::candidates(&self.pods, &set, &selector);
        let is_terminating = |pod: &Value| {
            crate::pods::is_terminating(pod)
                && meta::controller_uid(pod) == meta::uid(&set)
                && selector.matches_object(pod)
        };
        let terminating = active.iter().filter(|pod| is_terminating(pod)).count();
        active.retain(|pod| pods::is_active(pod));
        let claimer = Claimer::new(&set, self.context.api(&self.resource), self.context.api(&PODS));
        let active = claimer.claim(active, |pod| selector.matches_object(pod)).await?;
        let managed = if meta::is_deleting(&set) { Ok(false) } else { self.manage(&set, &active).await };
        let now = self.context.now();
        let mut status = status::status(&set, &active, managed.as_ref().err(), now);
        if self.resource == REPLICA_SETS && gate_enabled("DeploymentReplicaSetTerminatingReplicas") {
            status.set_at(&["terminatingReplicas"], i64::try_from(terminating).unwrap_or_default().into());
        } else {
            status.remove_at(&["terminatingReplicas"]);
        }
        status::write(&Handle::new(&self.context.api(&self.resource), set.clone()), status).await?;
        if managed? {
            return Ok(Some(Duration::ZERO));
        }
        let min_ready_seconds = meta::min_ready_seconds(&set);
        Ok(pods::next_available(active.iter().map(|pod| &**pod), min_ready_seconds, now))
    }

    /// Creates or deletes one burst of Pods. Returns whether another one is needed.
    async fn manage(&self, set: &Value, active: &[Arc<Value>]) -> Result<bool> {
        let wanted = usize::try_from(meta::replicas(set)).unwrap_or_default();
        let difference = wanted.abs_diff(active.len());
        let count = difference.min(burst(active));
        if active.len() > wanted {
            self.delete(set, active, count).await?;
        } else {
            match slow_start(count, |_| pods::create(&self.control, set, &self.resource, meta::template(set))).await {
                // No retry can succeed in a terminating namespace.
                Err(error) if error.is_namespace_terminating() => return Ok(false),
                outcome => outcome?,
            }
        }
        Ok(count < difference)
    }

    async fn delete(&self, set: &Value, active: &[Arc<Value>], count: usize) -> Result<()> {
        let doomed = ranking::to_delete(active, &self.related(set), count, self.context.now());
        pods::delete(&self.control, set, &doomed).await
    }

    /// The pods of all sets with the same controller: those of one Deployment.
    fn related(&self, set: &Value) -> Vec<Arc<Value>> {
        let Some(uid) = crate::controller_of(set).map(|r| r.text("uid")).filter(|uid| !uid.is_empty()) else {
            return Vec::new();
        };
        let mut seen = HashSet::new();
        let mut related = Vec::new();
        for sibling in owned::controlled_by_uid(&self.sets, uid) {
            for pod in owned::controlled(&self.pods, &sibling) {
                if seen.insert(meta::uid(&pod).to_owned()) {
                    related.push(pod);
                }
            }
        }
        related
    }
}
