//! Replays the decisions of kube-controller-manager that `compat/autoscaler` has recorded.

use super::AutoscalerSettings;
use super::decide::{Input, Target, decide};
use super::limits::History;
use super::metrics;
use jiff::{SignedDuration, Timestamp};
use kinds::read::Read;
use object::{Value, json, map};
use std::sync::Arc;
use std::time::Duration;

/// The times in a case are relative to this one.
const START: &str = "2030-01-01T00:00:00Z";
/// The flags of the recorded controller.
const SETTINGS: AutoscalerSettings =
    AutoscalerSettings { sync_period: Duration::from_secs(5), downscale_stabilization: Duration::ZERO };

/// Returns the distinct statuses that the autoscaler of a case goes through, without their times.
fn statuses(case: &Value) -> Vec<Value> {
    let status = map! { "desiredReplicas" => 0, "currentMetrics" => Value::Null };
    let mut autoscaler: Value = map! { "spec" => case.sub("spec").clone(), "status" => status }.into();
    (kinds::find("autoscaling", "v2", "horizontalpodautoscalers").unwrap().1.default)(&mut autoscaler);
    let pods: Vec<Arc<Value>> = case.list("pods").iter().cloned().map(Arc::new).collect();
    let (mut scale, mut history, mut seen) = (case.sub("scale").clone(), History::default(), Vec::new());
    for round in 0..30 {
        let now = START.parse::<Timestamp>().unwrap() + SignedDuration::from_secs(5 * round);
        let responses = case.sub("spec").list("metrics").iter().zip(case.list("responses"));
        let readings = responses.map(|(metric, response)| metrics::parse(metric, Ok(response.clone()))).collect();
        let target = Target { scale: &scale, pods: &pods, claimants: Vec::new() };
        let mut plan =
            decide(&Input { autoscaler: &autoscaler, target, readings, settings: SETTINGS, now }, &mut history);
        if let Some(rescale) = &plan.rescale {
            scale.set_at(&["spec", "replicas"], rescale.replicas.into());
            plan.complete(Ok(()), &mut history, now);
        }
        autoscaler.set_at(&["status"], plan.status.clone());
        plan.status.remove_at(&["lastScaleTime"]);
        for condition in kinds::read::list_mut(&mut plan.status, "conditions") {
            condition.remove_at(&["lastTransitionTime"]);
        }
        seen.push(plan.status);
    }
    seen.dedup();
    seen
}

#[test]
fn decisions_equal_those_of_kube_controller_manager() {
    let path = concat!(env!("CARGO_MANIFEST_DIR"), "/../../compat/autoscaler/recorded.jsonl");
    let cases: Vec<Value> =
        std::fs::read_to_string(path).unwrap().lines().map(|line| json::parse(line.as_bytes()).unwrap()).collect();
    assert!(cases.len() >= 100);
    let difference = |case: &Value| {
        let [ours, theirs] = [statuses(case), case.list("statuses").to_vec()].map(|it| json::to_string(&it.into()));
        (ours != theirs).then(|| format!("seed {}\n ours   {ours}\n theirs {theirs}", case.int("seed")))
    };
    let differences: Vec<String> = cases.iter().filter_map(difference).collect();
    assert!(differences.is_empty(), "{} cases differ\n{}", differences.len(), differences.join("\n"));
}
