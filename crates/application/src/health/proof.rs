//! Finds the reasons why an object that looks ready has not proved it, so that its rollout does not succeed yet.

use client::resources::{CUSTOM_RESOURCE_DEFINITIONS, PODS};
use jiff::{SignedDuration, Timestamp};
use object::Value;

use super::pods::{self, Doubt};
use crate::api::crd;
use crate::dispatch::write::Writer;
use crate::merge::normalize::is_core;
use crate::tracker::Entry;

/// A watch reports the status when it arrives, so the interval is only a safety net.
const UNREPORTED: Doubt =
    Doubt { left: SignedDuration::from_secs(60), reason: "its controller has not reported a status" };
const PAUSED: Doubt = Doubt { reason: "it is paused before its rollout has finished", ..UNREPORTED };
const UNAVAILABLE: Doubt = Doubt { reason: "its Pods have not been ready for minReadySeconds", ..UNREPORTED };
const UNREAD_CRD: Doubt = Doubt { reason: "its CRD could not be read", ..Doubt::UNREAD };
/// The doubt about an object whose read has failed.
pub(super) const UNREAD: Doubt = Doubt { reason: "it could not be read", ..Doubt::UNREAD };

/// Returns the doubt about an object that looks ready, if there is one.
pub(super) async fn doubt(writer: Writer<'_>, entry: &Entry, live: &Value, now: Timestamp) -> Option<Doubt> {
    if super::is_paused_midway(live) {
        return Some(PAUSED);
    }
    if live.annotation(super::DISABLED) == Some("true") || super::resting_state(live).is_some() {
        return None;
    }
    let group = entry.identity.kind.group.as_str();
    let (found, unread) = match group {
        _ if is_core(live, "Pod") => return pods::doubt(live, now),
        _ if super::keeps_pods_running(group, &entry.identity.kind.kind) => {
            if super::awaits_availability(live) {
                return Some(UNAVAILABLE);
            }
            (of_workload(writer, entry, live, now).await, Doubt::UNREAD)
        }
        _ if crd::is_third_party(group) && !crd::has_reported(live) => (of_silence(writer, entry).await, UNREAD_CRD),
        _ => return None,
    };
    found.unwrap_or_else(|error| (!error.is_forbidden() && !error.is_not_found()).then_some(unread))
}

/// Returns the longest doubt about the Pods of a workload.
async fn of_workload(writer: Writer<'_>, entry: &Entry, live: &Value, now: Timestamp) -> client::Result<Option<Doubt>> {
    let Some(params) = pods::selection(live) else { return Ok(None) };
    let Ok(client) = writer.fleet.client_as(&entry.cluster, writer.actor) else { return Ok(None) };
    let listed = client.api(&PODS).list(live.namespace(), &params).await?.items;
    Ok(listed.iter().filter(|pod| pods::belongs_to(pod, live)).filter_map(|pod| pods::doubt(pod, now)).max())
}

/// Returns the doubt about a custom resource without a status, if its CRD promises one.
async fn of_silence(writer: Writer<'_>, entry: &Entry) -> client::Result<Option<Doubt>> {
    let kind = &entry.identity.kind;
    // An Application need not have the permission to read CRDs, and learns nothing that `kubectl get` does not show.
    let Ok(client) = writer.fleet.client_as(&entry.cluster, None) else { return Ok(None) };
    let Some(resource) = client.resource_of(&kind.api_version(), &kind.kind).await? else { return Ok(None) };
    let name = format!("{}.{}", resource.plural, kind.group);
    let definition = client.api(&CUSTOM_RESOURCE_DEFINITIONS).get("", &name).await?;
    Ok(crd::shows_status(&definition, &kind.version).then_some(UNREPORTED))
}
