//! Finds the failures that only Events report: the rejected Pods of a StatefulSet, DaemonSet, Job or CronJob, and failed mounts.

use client::resources::EVENTS;
use client::{Client, ListParams};
use object::Value;

use super::diagnosis::{Diagnosis, State};
use super::{cron, number, pods};
use crate::api::metadata::Object;
use crate::api::pod::has_ended;
use crate::api::spec::text;

pub(crate) const FAILED_MOUNT: &str = "FailedMount";
pub(crate) const FAILED_CREATE: &str = "FailedCreate";

/// Returns whether a StatefulSet, DaemonSet or Job has too few Pods, although those that it has are healthy.
pub(crate) fn lacks_pods(workload: &Value, own: &[Value]) -> bool {
    let has_fewer =
        |wanted: Option<i64>| wanted.and_then(|it| usize::try_from(it).ok()).is_some_and(|it| own.len() < it);
    let is_short = match workload.kind() {
        "StatefulSet" => has_fewer(number(workload, "spec", "replicas")),
        "DaemonSet" => own.is_empty() || has_fewer(number(workload, "status", "desiredNumberScheduled")),
        "Job" => super::condition(workload, "Failed").is_none() && own.iter().all(|it| it.phase() == Some("Succeeded")),
        _ => false,
    };
    is_short && !super::of(workload).healthy && pods::worst(own).is_none_or(|it| it.state == State::Healthy)
}

/// Returns the failure that Events report for a workload or its Pods, or else the diagnosis of its worst Pod.
pub(crate) async fn or_worst_pod(client: &Client, workload: &Value, own: &[Value]) -> Option<Diagnosis> {
    if let Some(creator) = lacks_pods(workload, own).then(|| workload.uid()).or(cron::job_without_pods(workload, own)) {
        let event = latest(client, workload.namespace(), creator, FAILED_CREATE).await?;
        let is_current = own.iter().all(|pod| pod.creation_timestamp() <= last_seen(&event));
        return is_current.then(|| Diagnosis::new(State::Unhealthy, FAILED_CREATE, text(&event, "message")));
    }
    // Only a Job counts its ended Pods. An evicted Pod of another workload stays until someone deletes it.
    let counts = |pod: &&Value| match workload.kind() {
        "Job" => true,
        "CronJob" => cron::depends_on(workload, pod),
        _ => !has_ended(pod),
    };
    let worst = pods::worst(own.iter().filter(counts))?;
    let oldest = own.iter().filter(counts).filter(|pod| awaits_volumes(pod)).min_by_key(|pod| pod.creation_timestamp());
    if let Some(pod) = oldest.filter(|_| worst.state != State::Unhealthy)
        && latest(client, pod.namespace(), pod.uid(), FAILED_MOUNT).await.is_some()
    {
        return Some(Diagnosis::new(State::Unhealthy, FAILED_MOUNT, ""));
    }
    Some(worst)
}

/// Returns whether a ResourceQuota rejects the Pods of a workload. Kubernetes reports that only in its message.
pub(super) fn is_by_quota(diagnosis: &Diagnosis) -> bool {
    ["exceeded quota", "failed quota"].iter().any(|words| diagnosis.message.contains(words))
}

/// Returns whether the kubelet has accepted a Pod, but has not prepared its sandbox and volumes yet.
fn awaits_volumes(pod: &Value) -> bool {
    crate::api::pod::STARTING.contains(&pods::diagnose(pod).reason.as_str())
        && super::condition(pod, "PodReadyToStartContainers").is_some_and(|it| text(it, "status") == "False")
}

/// Returns the latest Event of an object with a reason, if the client may list Events.
async fn latest(client: &Client, namespace: &str, uid: &str, reason: &str) -> Option<Value> {
    let field_selector = format!("involvedObject.uid={uid},reason={reason}");
    let params = ListParams { field_selector, ..ListParams::default() };
    let events = client.api(&EVENTS).list(namespace, &params).await.ok()?.items;
    events.into_iter().max_by(|a, b| last_seen(a).cmp(last_seen(b)))
}

/// Returns the time of an Event's last occurrence.
pub(crate) fn last_seen(event: &Value) -> &str {
    let last = event.str_at(&["series", "lastObservedTime"]).or(event.str_at(&["lastTimestamp"]));
    last.unwrap_or(event.creation_timestamp())
}
