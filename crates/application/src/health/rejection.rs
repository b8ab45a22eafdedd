//! Finds out why a StatefulSet, DaemonSet or Job cannot create its Pods. Unlike a Deployment, it reports that only in Events.

use client::resources::EVENTS;
use client::{Client, ListParams};
use object::Value;

use super::diagnosis::{Diagnosis, State};
use super::{number, pods};
use crate::api::spec::text;

/// The reason of the Event.
pub(crate) const FAILED_CREATE: &str = "FailedCreate";

/// Returns whether such a workload has too few Pods, although those that it has are healthy.
pub(crate) fn lacks_pods(workload: &Value, own: &[Value]) -> bool {
    let has_fewer =
        |wanted: Option<i64>| wanted.and_then(|it| usize::try_from(it).ok()).is_some_and(|it| own.len() < it);
    let is_short = match workload.str_at(&["kind"]) {
        Some("StatefulSet") => has_fewer(number(workload, "spec", "replicas")),
        Some("DaemonSet") => own.is_empty() || has_fewer(number(workload, "status", "desiredNumberScheduled")),
        Some("Job") => {
            super::condition(workload, "Failed").is_none()
                && own.iter().all(|it| it.str_at(&["status", "phase"]) == Some("Succeeded"))
        }
        _ => false,
    };
    is_short && !super::of(workload).healthy && pods::worst(own).is_none_or(|it| it.state == State::Healthy)
}

/// Returns the rejection of a Pod that a workload still lacks, or else the diagnosis of its worst Pod.
pub(crate) async fn or_worst_pod(client: &Client, workload: &Value, own: &[Value]) -> Option<Diagnosis> {
    if !lacks_pods(workload, own) {
        return pods::worst(own);
    }
    let field_selector = format!("involvedObject.uid={},reason={FAILED_CREATE}", workload.meta_str("uid"));
    let params = ListParams { field_selector, ..ListParams::default() };
    let events = client.api(&EVENTS).list(workload.namespace(), &params).await.ok()?.items;
    let latest = events.iter().max_by_key(|it| last_seen(it))?;
    let is_current = own.iter().all(|pod| pod.meta_str("creationTimestamp") <= last_seen(latest));
    is_current.then(|| Diagnosis::new(State::Unhealthy, FAILED_CREATE, text(latest, "message")))
}

/// Returns the time of an Event's last occurrence.
pub(crate) fn last_seen(event: &Value) -> &str {
    let last = event.str_at(&["series", "lastObservedTime"]).or(event.str_at(&["lastTimestamp"]));
    last.unwrap_or(event.meta_str("creationTimestamp"))
}
