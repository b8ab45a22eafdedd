//! The HorizontalPodAutoscaler controller. This file reads the inputs and executes the plan; [`decide`] has the rules.

mod decide;
mod limits;
mod metrics;
mod proposal;
#[cfg(test)]
mod tests;

use crate::{Context, Controller, Wiring, pods, selectors};
use client::events::{EventType, Recorder};
use client::resources::PODS;
use client::{Cache, Resource, Result, WriteParams};
use decide::{Input, Plan, Target};
use kinds::read::Read;
use limits::History;
use object::selector::Labels;
use object::{Value, go};
use parking_lot::Mutex;
use runtime::internal::controller::is_race;
use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

const AUTOSCALERS: Resource =
    Resource::known("autoscaling", "v2", "horizontalpodautoscalers", "HorizontalPodAutoscaler", true);

/// The flags of the autoscaler.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct AutoscalerSettings {
    /// The time between two decisions for one autoscaler.
    pub sync_period: Duration,
    /// The time for which a higher recommendation prevents scaling down, unless the autoscaler specifies its own.
    pub downscale_stabilization: Duration,
}

impl Default for AutoscalerSettings {
    /// Returns the defaults of kube-controller-manager.
    fn default() -> Self {
        AutoscalerSettings { sync_period: Duration::from_secs(15), downscale_stabilization: Duration::from_secs(300) }
    }
}

/// Scales workloads by their metrics.
pub struct Autoscalers {
    context: Context,
    autoscalers: Arc<Cache>,
    pods: Arc<Cache>,
    recorder: Recorder,
    /// By namespace and name. As upstream, it is lost in a restart, and then starts with the current size.
    memory: Mutex<HashMap<String, HashMap<String, Memory>>>,
}

#[derive(Default)]
struct Memory {
    uid: String,
    history: History,
    /// The selector of the target.
    selector: Option<Labels>,
}

impl Controller for Autoscalers {
    const NAME: &'static str = "horizontal-pod-autoscaler-controller";

    fn new(wiring: &mut Wiring) -> Self {
        let (autoscalers, pods) = (wiring.cache(&AUTOSCALERS), wiring.cache(&PODS));
        wiring.on(&autoscalers, |change, queue| {
            // Not every Kubernetes version sets the generation of an autoscaler.
            let [old, new] = [&change.old, &change.new].map(|object| object.as_deref().map(|it| it.sub("spec")));
            if old != new {
                queue.add(change.key());
            }
        });
        let context = wiring.context().clone();
        Autoscalers {
            recorder: context.recorder("horizontal-pod-autoscaler"),
            context,
            autoscalers,
            pods,
            memory: Mutex::default(),
        }
    }

    async fn sync(&self, key: &str) -> Result<Option<Duration>> {
        let Some(autoscaler) = self.autoscalers.get_key(key).filter(|it| !pods::is_deleting(it)) else {
            self.forget(key);
            return Ok(None);
        };
        let plan = match self.read_scale(&autoscaler).await {
            Ok((resource, scale)) => self.scale(&autoscaler, &resource, scale).await,
            Err(why) => Plan::without_target(&autoscaler, &why, self.context.now()),
        };
        for (reason, message) in &plan.warnings {
            self.recorder.event(&autoscaler, EventType::Warning, reason, message);
        }
        if plan.status != *autoscaler.sub("status") {
            let mut new = (*autoscaler).clone();
            new.set_at(&["status"], plan.status);
            match self.context.api(&AUTOSCALERS).update_status(&new).await {
                Err(error) if !is_race(&error) => return Err(error),
                _ => {}
            }
        }
        Ok(Some(self.settings().sync_period))
    }
}

impl Autoscalers {
    fn settings(&self) -> AutoscalerSettings {
        self.context.autoscaler_settings().unwrap_or_default()
    }

    /// Returns the target's resource and its Scale, or the message for the user.
    async fn read_scale(&self, autoscaler: &Value) -> std::result::Result<(Resource, Value), String> {
        let reference = autoscaler.sub("spec").sub("scaleTargetRef");
        let (group, kind) = (group_of(reference), reference.text("kind"));
        let resource = self.context.preferred(group, kind);
        let resource =
            resource.ok_or_else(|| format!("no matches for kind {} in group {}", go::quote(kind), go::quote(group)))?;
        let scale =
            self.context.api(&resource).get_subresource(autoscaler.namespace(), reference.text("name"), "scale").await;
        Ok((resource, scale.map_err(|error| error.to_string())?))
    }

    async fn scale(&self, autoscaler: &Value, resource: &Resource, mut scale: Value) -> Plan {
        let text = scale.sub("status").text("selector");
        let selector = Labels::parse(text).ok().filter(|_| !text.is_empty());
        let pods = selector
            .iter()
            .flat_map(|it| selectors::select(&self.pods, autoscaler.namespace(), it))
            .collect::<Vec<_>>();
        let mut readings = Vec::new();
        for metric in autoscaler.sub("spec").list("metrics").iter().filter(|_| selector.is_some()) {
            readings.push(metrics::read(&self.context, autoscaler.namespace(), text, metric).await);
        }
        let (mut history, claimants) = self.recall(autoscaler, selector, &pods);
        let target = Target { scale: &scale, pods: &pods, claimants };
        let input = Input { autoscaler, target, readings, settings: self.settings(), now: self.context.now() };
        let mut plan = decide::decide(&input, &mut history);
        if let Some(rescale) = plan.rescale.clone() {
            scale.set_at(&["spec", "replicas"], rescale.replicas.into());
            let outcome = self.context.api(resource).update_with(&scale, "scale", &WriteParams::default()).await;
            if outcome.is_ok() {
                self.recorder.event(autoscaler, EventType::Normal, "SuccessfulRescale", &rescale.to_string());
            }
            plan.complete(outcome.map(drop).map_err(|error| error.to_string()), &mut history, self.context.now());
        }
        if let Some(memory) =
            self.memory.lock().get_mut(autoscaler.namespace()).and_then(|it| it.get_mut(autoscaler.name()))
        {
            memory.history = history;
        }
        plan
    }

    /// Records the selector of an autoscaler. Returns its history, and the names of all autoscalers of its Pods.
    fn recall(&self, autoscaler: &Value, selector: Option<Labels>, pods: &[Arc<Value>]) -> (History, Vec<String>) {
        let mut memory = self.memory.lock();
        let siblings = memory.entry(autoscaler.namespace().to_owned()).or_default();
        let own = siblings.entry(autoscaler.name().to_owned()).or_default();
        if own.uid != autoscaler.meta_str("uid") {
            *own = Memory { uid: autoscaler.meta_str("uid").to_owned(), ..Memory::default() };
        }
        own.selector = selector;
        let history = own.history.clone();
        let selects_any = |labels: &Labels| pods.iter().any(|pod| labels.matches_object(pod));
        let claimants = siblings.iter().filter(|(_, other)| other.selector.as_ref().is_some_and(selects_any));
        let mut claimants: Vec<String> = claimants.map(|(name, _)| name.clone()).collect();
        claimants.sort();
        (history, claimants)
    }

    fn forget(&self, key: &str) {
        let (namespace, name) = key.split_once('/').unwrap_or_default();
        let mut memory = self.memory.lock();
        if let Some(siblings) = memory.get_mut(namespace) {
            siblings.remove(name);
            if siblings.is_empty() {
                memory.remove(namespace);
            }
        }
    }
}

/// Returns the API group of a reference to an object.
fn group_of(reference: &Value) -> &str {
    reference.text("apiVersion").rsplit_once('/').map_or("", |(group, _)| group)
}
