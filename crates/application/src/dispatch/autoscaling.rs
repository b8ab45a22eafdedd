//! The replicas of a workload are not drift while a HorizontalPodAutoscaler targets it.

use std::borrow::Cow;

use client::{Error, ListParams};
use object::Value;

use crate::multicluster::Fleet;
use crate::tracker::Entry;

const REPLICAS: [&str; 2] = ["spec", "replicas"];

/// Copies the live replicas to `wanted` if an autoscaler controls them. Sends a request only if they differ.
///
/// # Errors
///
/// If the autoscalers cannot be listed for a reason that may pass. The workload must not be scaled down then.
pub(crate) async fn keep_replicas(
    fleet: &Fleet,
    entry: &Entry,
    live: Option<&Value>,
    wanted: &mut Cow<'_, Value>,
) -> Result<(), Error> {
    let Some(replicas) = live.and_then(|live| live.at(&REPLICAS)) else { return Ok(()) };
    if wanted.at(&REPLICAS).is_some_and(|declared| declared != replicas) && is_autoscaled(fleet, entry).await? {
        wanted.to_mut().set_at(&REPLICAS, replicas.clone());
    }
    Ok(())
}

async fn is_autoscaled(fleet: &Fleet, entry: &Entry) -> Result<bool, Error> {
    let id = &entry.identity;
    if id.namespace.is_empty() {
        return Ok(false);
    }
    // An Application need not have the permission to read autoscalers, and learns nothing else about them.
    let client = fleet.client_as(&entry.cluster, None).map_err(Error::Content)?;
    let Some(resource) = client.resource_of("autoscaling/v1", "HorizontalPodAutoscaler").await? else {
        return Ok(false);
    };
    let autoscalers = match client.api(&resource).list(&id.namespace, &ListParams::default()).await {
        Err(error) if error.is_forbidden() => return Ok(false),
        listed => listed?.items,
    };
    Ok(autoscalers.iter().any(|autoscaler| {
        let target = |key| autoscaler.str_at(&["spec", "scaleTargetRef", key]).unwrap_or_default();
        let group = target("apiVersion").split_once('/').map_or("", |(group, _)| group);
        (group, target("kind"), target("name")) == (&*id.kind.group, &*id.kind.kind, &*id.name)
    }))
}
