//! Finds the reasons why an object that looks ready has not proved it, so that its rollout does not succeed yet.

use std::borrow::Cow;

use client::resources::{CUSTOM_RESOURCE_DEFINITIONS, PODS};
use jiff::{SignedDuration, Timestamp};
use object::Value;

use super::interference::{self, Interference};
use super::pods::{self, Doubt};
use crate::api::crd;
use crate::api::spec::list;
use crate::dispatch::lasting::autoscalers;
use crate::dispatch::write::Writer;
use crate::merge::normalize::is_core;
use crate::merge::three_way::owner_of;
use crate::policy::Stage;
use crate::tracker::Entry;

/// A watch reports the status when it arrives, so the interval is only a safety net.
const UNREPORTED: Doubt =
    Doubt { left: SignedDuration::from_secs(60), reason: "its controller has not reported a status" };
const PAUSED: Doubt = Doubt { reason: "it is paused before its rollout has finished", ..UNREPORTED };
const UNAVAILABLE: Doubt = Doubt { reason: "its Pods have not been ready for minReadySeconds", ..UNREPORTED };
const UNREADY: Doubt = Doubt { reason: "not ready yet", ..UNREPORTED };
const DELETED: Doubt = Doubt { reason: "it was deleted, and apply-once does not recreate it", ..UNREPORTED };
const UNREAD_CRD: Doubt = Doubt { reason: "its CRD could not be read", ..Doubt::UNREAD };
/// The doubt about an object whose read has failed.
pub(super) const UNREAD: Doubt = Doubt { reason: "it could not be read", ..Doubt::UNREAD };

/// What a step requires of a workload, besides that nobody has stopped it.
#[derive(Clone, Copy)]
pub(super) enum Demand {
    /// Nothing, because the step does not wait for it.
    None,
    /// A proof if it looks ready. Otherwise a definition's rule has accepted it as it is.
    ProofIfReady,
    /// That it is ready, and has proved that.
    Proof,
}

/// Returns the doubt about an object that looks ready, if there is one.
pub(super) async fn doubt(writer: Writer<'_>, entry: &Entry, live: &Value, now: Timestamp) -> Option<Doubt> {
    if super::is_paused_midway(live) {
        return Some(PAUSED);
    }
    if live.annotation(super::DISABLED) == Some("true") {
        return None;
    }
    let stopped = of_interference(writer, entry, live, is_new(writer)).await;
    if stopped.is_some() || super::resting_state(live).is_some() {
        return stopped;
    }
    let group = entry.identity.kind.group.as_str();
    match group {
        _ if is_core(live, "Pod") => pods::doubt(live, now),
        _ if super::keeps_pods_running(group, &entry.identity.kind.kind) => match super::awaits_availability(live) {
            true => Some(UNAVAILABLE),
            false => of_workload(writer, entry, live, now).await.unwrap_or(Some(Doubt::UNREAD)),
        },
        _ if crd::is_third_party(group) && !crd::has_reported(live) => of_silence(writer, entry)
            .await
            .unwrap_or_else(|error| (!error.is_forbidden() && !error.is_not_found()).then_some(UNREAD_CRD)),
        _ => None,
    }
}

/// Returns the doubt about an object that does not exist, if no healing is going to bring it back.
pub(super) fn of_absence(writer: Writer<'_>, entry: &Entry) -> Option<Doubt> {
    let (manifest, policies) = (entry.raw.as_ref().filter(|raw| super::takes_time(raw))?, writer.policies);
    let is_lost = policies.apply_once || policies.once(manifest, None, Stage::Keep) == Ok(None);
    (is_lost && is_new(writer)).then_some(DELETED)
}

/// Returns whether the version has yet to prove its health. Afterwards, `apply-once` lets others change its objects.
fn is_new(writer: Writer<'_>) -> bool {
    writer.fleet.releases.terms(writer.owner).is_some_and(|terms| terms.is_unproven())
}

/// Returns the doubt about an object that another client has stopped. If its version `is_revocable`, a change that `apply-once`
/// keeps counts too.
pub(super) async fn of_interference(
    writer: Writer<'_>,
    entry: &Entry,
    live: &Value,
    is_revocable: bool,
) -> Option<Doubt> {
    let is_exempt = |raw| writer.policies.rights(raw).read_only || live.annotation(super::DISABLED) == Some("true");
    let manifest = entry.raw.as_ref().filter(|raw| !is_exempt(raw))?;
    let found = match interference::stop(&entry.identity.kind.group, manifest, live) {
        Some(Interference::ScaledToZero | Interference::NoNodes) if may_rest(writer, entry, is_revocable).await => None,
        None if is_revocable => unhealed_drift(writer, entry, manifest, live),
        found => found,
    };
    found.map(|found| Doubt { reason: found.reason(), ..UNREPORTED })
}

/// Returns the doubt that keeps a step from succeeding, so that no later step builds on an object.
pub(super) async fn of_step(writer: Writer<'_>, entry: &Entry, demand: Demand, now: Timestamp) -> Option<Doubt> {
    let (kind, live) = match writer.read(entry).await {
        Ok(live) => (&entry.identity.kind, live?),
        Err(error) => return error.is_transient().then_some(UNREAD),
    };
    // A later step may install the operator of a custom resource.
    let has_pods = super::keeps_pods_running(&kind.group, &kind.kind) || is_core(&live, "Pod");
    match demand {
        Demand::Proof | Demand::ProofIfReady if has_pods && super::of(&live).healthy => {
            doubt(writer, entry, &live, now).await
        }
        Demand::Proof if has_pods => Some(UNREADY),
        _ => of_interference(writer, entry, &live, true).await,
    }
}

fn unhealed_drift(writer: Writer<'_>, entry: &Entry, manifest: &Value, live: &Value) -> Option<Interference> {
    let policies = writer.policies;
    let is_healed = matches!(policies.once(manifest, Some(live), Stage::Keep), Ok(Some(Cow::Borrowed(_))));
    if is_healed && !policies.apply_once || owner_of(live).as_deref() != Some(writer.owner) {
        return None;
    }
    // The fields that no update sets are no part of the version.
    let applied = policies.once(manifest, Some(live), Stage::Update).ok()??;
    interference::drift(&entry.identity.kind.group, &applied, live)
}

/// Returns whether a workload needs no Pods, because the rollout only repeats a success or an autoscaler has stopped them.
async fn may_rest(writer: Writer<'_>, entry: &Entry, is_revocable: bool) -> bool {
    !is_revocable && writer.fleet.releases.terms(writer.owner).is_some_and(|terms| terms.change.is_none())
        || autoscalers(writer, entry).await.is_ok_and(|all| all.iter().any(scales_to_zero))
}

/// Returns whether an idle workload has no replicas under an autoscaler. An operator such as KEDA owns its autoscalers, and takes
/// that step itself.
fn scales_to_zero(autoscaler: &Value) -> bool {
    super::number(autoscaler, "spec", "minReplicas") == Some(0)
        || !list(autoscaler, &["metadata", "ownerReferences"]).is_empty()
}

/// Returns the longest doubt about the Pods of a workload.
async fn of_workload(writer: Writer<'_>, entry: &Entry, live: &Value, now: Timestamp) -> client::Result<Option<Doubt>> {
    let Some(params) = pods::selection(live) else { return Ok(None) };
    // An Application need not have the permission to list Pods, and learns only whether its own have stayed up.
    let client = writer.fleet.client_as(&entry.cluster, None).map_err(client::Error::Content)?;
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
