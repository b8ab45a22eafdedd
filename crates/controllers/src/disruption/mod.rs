//! `disruption-controller`: reports in the status of each PodDisruptionBudget how many of its Pods may be evicted.

mod rules;
mod scale;

use crate::selectors::{self, Selectors};
use crate::{Context, Controller, Wiring, batch, pods};
use client::events::{EventType, Recorder};
use client::resources::{POD_DISRUPTION_BUDGETS, PODS};
use client::{Cache, Change, Queue, Result};
use kinds::read::Read;
use object::selector::Labels;
use object::{Value, go};
use runtime::internal::controller::is_declared_change;
use runtime::internal::controller::is_transient;
use scale::Scales;
use std::sync::Arc;
use std::time::Duration;

/// Marks keys of pods, which are looked at for marks of disruptions that did not come.
const POD: &str = "pod:";

/// Keeps the status of budgets.
pub struct Disruption {
    context: Context,
    budgets: Arc<Cache>,
    pods: Arc<Cache>,
    scales: Scales,
    recorder: Recorder,
}

/// Why a budget could not be looked after.
enum Failure {
    /// A request failed.
    Request(client::Error),
    /// A problem with the PodDisruptionBudget or its Pods, which the status reports.
    Told(String),
}

impl From<client::Error> for Failure {
    fn from(error: client::Error) -> Self {
        Failure::Request(error)
    }
}

impl Controller for Disruption {
    const NAME: &'static str = "disruption-controller";

    fn new(wiring: &mut Wiring) -> Self {
        let context = wiring.context().clone();
        let (budgets, pods) = (wiring.cache(&POD_DISRUPTION_BUDGETS), wiring.cache(&PODS));
        let recorder = context.recorder("controllermanager");
        let selectors = Selectors::watch(wiring, &budgets, |budget| selector(budget).ok().flatten());
        wiring.on(&budgets, |change, queue| {
            let expected = usize::try_from(change.object().sub("status").int("expectedPods")).unwrap_or_default();
            queue.after(change.key(), batch::delay(if is_declared_change(change) { 0 } else { expected }));
        });
        let (all, events, clock) = (Arc::downgrade(&pods), recorder.clone(), context.clock().clone());
        wiring.on(&pods, move |change, queue| {
            let Some(pods) = all.upgrade() else { return };
            pod_change(change, queue, &pods, &selectors, &events);
            let stale = change.new.as_deref().and_then(|pod| rules::stale_disruption_in(pod, clock()));
            if let Some(wait) = stale {
                queue.after(format!("{POD}{}", change.key()), wait.try_into().unwrap_or_default());
            }
        });
        let scales = Scales::new(wiring);
        Disruption { context, budgets, pods, scales, recorder }
    }

    async fn sync(&self, key: &str) -> Result<Option<Duration>> {
        if let Some(key) = key.strip_prefix(POD) {
            return self.clear_stale_mark(key).await;
        }
        let Some(budget) = self.budgets.get_key(key) else { return Ok(None) };
        let (why, outcome) = match self.look_after(&budget).await {
            Ok(again) => return Ok(again),
            Err(Failure::Request(error)) if error.is_conflict() => return Err(error),
            // Reporting the same error twice changes nothing, so no event would bring another attempt.
            Err(Failure::Request(error)) if is_transient(&error) => (error.to_string(), Err(error)),
            Err(Failure::Request(error)) => (error.to_string(), Ok(None)),
            Err(Failure::Told(why)) => (why, Ok(None)),
        };
        let failed = rules::failed(&budget, &why, self.context.now());
        self.context.api(&POD_DISRUPTION_BUDGETS).update_status(&failed).await?;
        outcome
    }
}

/// Queues the budgets that select a changed Pod, and warns if there are several.
fn pod_change(change: &Change, queue: &Queue, pods: &Cache, budgets: &Selectors, recorder: &Recorder) {
    let (old, new) = (change.old.as_deref(), change.new.as_deref());
    // Until a budget shows the loss of a healthy Pod, it allows one eviction too many.
    let is_healthy = |pod: Option<&Value>| pod.is_some_and(|pod| pods::is_ready(pod) && !pods::is_deleting(pod));
    let is_loss = is_healthy(old) && !is_healthy(new);
    let found = budgets.matching(new);
    for (key, selector) in budgets.matching(old).iter().chain(&found) {
        let size = if is_loss { 0 } else { selectors::estimate(pods, change.object().namespace(), selector) };
        queue.after(key.clone(), batch::delay(size));
    }
    if let Some(pod) = new.filter(|_| found.len() > 1)
        && let Some((_, first)) = found.keys().next().and_then(|key| key.split_once('/'))
    {
        let (namespace, name) = (go::quote(pod.namespace()), go::quote(pod.name()));
        let chosen = go::quote(first);
        let message =
            format!("Pod {namespace}/{name} matches multiple PodDisruptionBudgets.  Chose {chosen} arbitrarily.");
        recorder.event(pod, EventType::Warning, "MultiplePodDisruptionBudgets", &message);
    }
}

/// The selector of a budget; nothing if it selects no pod.
fn selector(budget: &Value) -> Result<Option<Labels>, String> {
    let selector = budget.sub("spec").get("selector").filter(|s| !s.is_null());
    selector.map(Labels::from_object).transpose()
}

impl Disruption {
    fn tell(&self, object: &Value, ty: EventType, reason: &str, message: &str) {
        self.recorder.event(object, ty, reason, message);
    }

    async fn look_after(&self, budget: &Value) -> Result<Option<Duration>, Failure> {
        let selected = match selector(budget) {
            Ok(Some(selector)) => selectors::select(&self.pods, budget.namespace(), &selector),
            Ok(None) => Vec::new(),
            Err(why) => {
                self.tell(budget, EventType::Warning, "NoPods", &format!("Failed to get pods: {why}"));
                return Err(Failure::Told(why));
            }
        };
        let pods: Vec<&Value> = selected.iter().map(|p| &**p).collect();
        if pods.is_empty() {
            self.tell(budget, EventType::Normal, "NoPods", "No matching pods found");
        }
        let expected = match self.expected(budget, &pods).await {
            Ok(expected) => expected,
            Err(why) => {
                let message = match &why {
                    Failure::Request(error) => error.to_string(),
                    Failure::Told(why) => why.clone(),
                };
                let message = format!("Failed to calculate the number of expected pods: {message}");
                self.tell(budget, EventType::Warning, "CalculateExpectedPodCountFailed", &message);
                return Err(why);
            }
        };
        let now = self.context.now();
        let disrupted = rules::disrupted(budget, &pods, now);
        for pod in pods.iter().filter(|p| disrupted.overdue.iter().any(|name| name == p.name())) {
            // Upstream names the namespace twice.
            let namespace = budget.namespace();
            let message = format!("Pod was expected by PDB {namespace}/{namespace} to be deleted but it wasn't");
            self.tell(pod, EventType::Warning, "NotDeleted", &message);
        }
        let healthy = rules::healthy(&pods, &disrupted);
        if let Some(new) = rules::with_status(budget, expected, healthy, &disrupted.pods, now) {
            self.context.api(&POD_DISRUPTION_BUDGETS).update_status(&new).await?;
        }
        Ok(disrupted.recheck.map(|time| time.duration_since(now).try_into().unwrap_or_default()))
    }

    async fn expected(&self, budget: &Value, pods: &[&Value]) -> Result<rules::Expected, Failure> {
        let mut scale = 0;
        if rules::needs_scale(budget) {
            let found = self.scales.of(&self.context, pods).await?;
            if found.unmanaged {
                let selector = kinds::table::go_selector(budget.sub("spec").sub("selector"));
                let message = format!(
                    "Pods selected by this PodDisruptionBudget (selector: {selector}) were found to be unmanaged. As a \
                     result, the status of the PDB cannot be calculated correctly, which may result in undefined behavior. \
                     To account for these pods please set \".spec.minAvailable\" field of the PDB to an integer value."
                );
                self.tell(budget, EventType::Warning, "UnmanagedPods", &message);
            }
            scale = found.replicas;
        }
        rules::expected(budget, pods.len() as i64, scale).map_err(Failure::Told)
    }

    /// Takes the mark of a disruption that did not come off a pod.
    async fn clear_stale_mark(&self, key: &str) -> Result<Option<Duration>> {
        let Some(pod) = self.pods.get_key(key) else { return Ok(None) };
        let now = self.context.now();
        let Some(wait) = rules::stale_disruption_in(&pod, now) else { return Ok(None) };
        if wait.is_positive() {
            return Ok(Some(wait.try_into().unwrap_or_default()));
        }
        let mut new = (*pod).clone();
        if let Some(status) = new.get_mut("status") {
            for condition in kinds::read::list_mut(status, "conditions") {
                if condition.text("type") == "DisruptionTarget" {
                    let time = pods::seconds(now);
                    *condition = object::map! {
                        "type" => "DisruptionTarget", "status" => "False", "lastProbeTime" => Value::Null,
                        "lastTransitionTime" => time,
                    }
                    .into();
                }
            }
        }
        self.context.api(&PODS).update_status(&new).await?;
        Ok(None)
    }
}
