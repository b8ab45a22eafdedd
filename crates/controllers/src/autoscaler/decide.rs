//! One decision of an autoscaler, as a pure function. Reasons and messages are those of kube-controller-manager.

use super::AutoscalerSettings;
use super::limits::History;
use super::metrics::Reading;
use super::proposal::{self, Proposal};
use crate::pods;
use jiff::Timestamp;
use kinds::read::Read;
use object::selector::Labels;
use object::{Value, map};
use std::fmt;
use std::sync::Arc;

const ABLE: &str = "AbleToScale";
const ACTIVE: &str = "ScalingActive";
const LIMITED: &str = "ScalingLimited";

/// Everything that a decision depends on, except the history.
pub struct Input<'i> {
    pub autoscaler: &'i Value,
    pub target: Target<'i>,
    /// One entry for each metric of the spec.
    pub readings: Vec<Reading>,
    pub settings: AutoscalerSettings,
    pub now: Timestamp,
}

/// The workload that is scaled.
pub struct Target<'i> {
    pub scale: &'i Value,
    pub pods: &'i [Arc<Value>],
    /// The names of the autoscalers that select any of the Pods.
    pub claimants: Vec<String>,
}

/// The result of a decision.
pub struct Plan {
    pub status: Value,
    /// The write of the scale. Pass its outcome to [`Plan::complete`].
    pub rescale: Option<Rescale>,
    /// The reasons and messages of warning Events.
    pub warnings: Vec<(String, String)>,
    /// The stored conditions, whose transition times stay while their status does.
    conditions: Vec<Value>,
    now: Timestamp,
}

/// A change of the number of replicas.
#[derive(Clone, Debug)]
pub struct Rescale {
    pub replicas: i64,
    reason: String,
}

impl fmt::Display for Rescale {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "New size: {}; reason: {}", self.replicas, self.reason)
    }
}

impl Input<'_> {
    /// Returns the number of replicas in the target's spec.
    pub fn replicas(&self) -> i64 {
        self.target.scale.sub("spec").int("replicas")
    }

    /// Returns the minimum and the maximum.
    pub fn bounds(&self) -> (i64, i64) {
        let spec = self.autoscaler.sub("spec");
        (spec.opt_int("minReplicas").unwrap_or(1), spec.int("maxReplicas"))
    }
}

/// Decides how many replicas a target gets, and adds the recommendation to the history.
pub fn decide(input: &Input<'_>, history: &mut History) -> Plan {
    let mut plan = Plan::new(input.autoscaler, input.now);
    plan.set(ABLE, true, "SucceededGetScale", "the HPA controller was able to get the target's current scale");
    let (current, (min, max)) = (input.replicas(), input.bounds());
    history.begin(current, input.now);
    plan.status.set_at(&["currentMetrics"], Value::Null);
    match current {
        0 => _ = plan.status.remove_at(&["currentReplicas"]),
        _ => plan.status.set_at(&["currentReplicas"], current.into()),
    }
    let (replicas, reason) = if current == 0 && min != 0 {
        plan.set(ACTIVE, false, "ScalingDisabled", "scaling is disabled since the replica count of the target is zero");
        (0, String::new())
    } else if current > max {
        (max, "Current number of replicas above Spec.MaxReplicas".to_owned())
    } else if current < min {
        (min, "Current number of replicas below Spec.MinReplicas".to_owned())
    } else {
        let Some(Proposal { replicas: recommended, description, .. }) = plan.recommend(input) else { return plan };
        let (stabilized, (reason, message)) = history.stabilize(input, recommended.max(0));
        plan.set(ABLE, true, reason, message);
        let (limited, (reason, message)) = history.limit(input, stabilized);
        plan.set(LIMITED, limited != stabilized, reason, message);
        (
            limited,
            if recommended > current {
                format!("{description} above target")
            } else {
                "All metrics below target".to_owned()
            },
        )
    };
    if replicas == current {
        plan.status.set_at(&["desiredReplicas"], current.into());
    } else {
        plan.rescale = Some(Rescale { replicas, reason });
    }
    plan
}

impl Plan {
    fn new(autoscaler: &Value, now: Timestamp) -> Plan {
        let status = autoscaler.sub("status").clone();
        Plan { conditions: status.list("conditions").to_vec(), status, rescale: None, warnings: Vec::new(), now }
    }

    /// Returns the plan for an autoscaler whose target cannot be read.
    pub fn without_target(autoscaler: &Value, why: &str, now: Timestamp) -> Plan {
        let mut plan = Plan::new(autoscaler, now);
        plan.set(
            ABLE,
            false,
            "FailedGetScale",
            &format!("the HPA controller was unable to get the target's current scale: {why}"),
        );
        plan.warnings.push(("FailedGetScale".to_owned(), why.to_owned()));
        plan
    }

    /// Records the outcome of the write of the scale.
    pub fn complete(&mut self, outcome: Result<(), String>, history: &mut History, now: Timestamp) {
        let Some(rescale) = self.rescale.take() else { return };
        if let Err(why) = outcome {
            self.set(
                ABLE,
                false,
                "FailedUpdateScale",
                &format!("the HPA controller was unable to update the target scale: {why}"),
            );
            return self.warnings.push(("FailedRescale".to_owned(), format!("{rescale}; error: {why}")));
        }
        let message = format!("the HPA controller was able to update the target scale to {}", rescale.replicas);
        self.set(ABLE, true, "SucceededRescale", &message);
        history.record_change(rescale.replicas - self.status.int("currentReplicas"), now);
        self.status.set_at(&["desiredReplicas"], rescale.replicas.into());
        self.status.set_at(&["lastScaleTime"], pods::seconds(now).into());
    }

    /// Returns the highest proposal of the metrics. A failed metric prevents scaling down, but not scaling up.
    fn recommend(&mut self, input: &Input<'_>) -> Option<Proposal> {
        if let Some((reason, message)) = selector_error(&input.target) {
            self.set(ACTIVE, false, reason, &message);
            self.warnings.push((reason.to_owned(), message));
            return None;
        }
        let (mut highest, mut failure, mut statuses) = (None::<Proposal>, None, Vec::new());
        for (metric, reading) in input.autoscaler.sub("spec").list("metrics").iter().zip(&input.readings) {
            match proposal::of(input, metric, reading) {
                Ok(proposal) => {
                    statuses.push(proposal.status.clone());
                    if highest.as_ref().is_none_or(|it| it.replicas == 0 || proposal.replicas > it.replicas) {
                        highest = Some(proposal);
                    }
                }
                Err(why) => {
                    statuses.push(map! { "type" => "" }.into());
                    let warning = (format!("FailedGet{}Metric", metric.text("type")), why);
                    failure.get_or_insert_with(|| warning.clone());
                    self.warnings.push(warning);
                }
            }
        }
        self.status.set_at(&["currentMetrics"], statuses.into());
        let highest = highest.filter(|it| failure.is_none() || it.replicas >= input.replicas());
        if let Some(Proposal { description, .. }) = &highest {
            let message = format!("the HPA was able to successfully calculate a replica count from {description}");
            self.set(ACTIVE, true, "ValidMetricFound", &message);
        } else if let Some((reason, why)) = failure {
            self.set(ACTIVE, false, &reason, &format!("the HPA was unable to compute the replica count: {why}"));
        }
        highest
    }

    fn set(&mut self, kind: &str, holds: bool, reason: &str, message: &str) {
        let status = if holds { "True" } else { "False" };
        let stored = self.conditions.iter().find(|it| it.text("type") == kind && it.text("status") == status);
        let since = stored.map_or_else(|| pods::seconds(self.now).into(), |it| it.sub("lastTransitionTime").clone());
        let new = map! { "type" => kind, "status" => status, "reason" => reason, "message" => message, "lastTransitionTime" => since };
        let mut conditions = self.status.list("conditions").to_vec();
        match conditions.iter_mut().find(|it| it.text("type") == kind) {
            Some(old) => *old = new.into(),
            None => conditions.push(new.into()),
        }
        self.status.set_at(&["conditions"], conditions.into());
    }
}

/// Returns the reason and the message if the target's selector does not identify Pods of this autoscaler alone.
fn selector_error(target: &Target<'_>) -> Option<(&'static str, String)> {
    let selector = target.scale.sub("status").text("selector");
    if selector.is_empty() {
        return Some(("InvalidSelector", "the HPA target's scale is missing a selector".to_owned()));
    }
    if let Err(why) = Labels::parse(selector) {
        return Some((
            "InvalidSelector",
            format!("couldn't convert selector into a corresponding internal selector object: {why}"),
        ));
    }
    let names = target.claimants.join(" ");
    let message = format!("pods by selector {selector} are controlled by multiple HPAs: [{names}]");
    (target.claimants.len() > 1).then_some(("AmbiguousSelector", message))
}
