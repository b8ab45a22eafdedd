//! Decides how a retained volume gets a claim again, or why it cannot.

use crate::retention::manifest::Manifest;
use crate::retention::record::{Policy, Record};
use crate::retention::volume::{Binding, Volume, policy_of, tenant_of, volume_name};
use object::Value;
use runtime::status::is_deleted;

/// The place to which a volume should return, as it was just read.
pub(super) struct Destination<'a> {
    /// The recorded claim under the requested name.
    pub manifest: &'a Manifest,
    pub namespace: Option<&'a Value>,
    /// The claim that already has the name.
    pub occupant: Option<&'a Value>,
    /// The volume that the occupant names.
    pub occupants_volume: Option<&'a Value>,
    /// The Pods that keep the occupant from being deleted.
    pub pods: &'a [Value],
}

/// How a volume gets its claim.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Plan<'a> {
    /// Reserve the volume, and create the claim.
    Create,
    /// Reserve the volume for a claim that is waiting for any volume.
    Offer,
    /// Point the volume at this claim, which already names it.
    Reconnect(&'a Value),
    /// Reserve the volume, delete this claim and its Pods, and create the claim again.
    Replace(&'a Value),
}

/// Why a volume cannot be restored. Nothing has been changed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[allow(missing_docs, reason = "the messages describe the variants")]
pub enum Refusal {
    #[error("it is not retained; `stanchion volume list` shows the volumes that are")]
    NotRetained,
    #[error("no Secret was retained with it")]
    NoSecrets,
    #[error("its retention record is damaged: {0}")]
    InvalidRecord(String),
    #[error("it is being deleted")]
    BeingDeleted,
    #[error("it is still bound to the claim {0}")]
    Bound(String),
    #[error("{0:?} is not a valid name")]
    InvalidName(String),
    #[error("namespace {namespace} does not exist; create it in {}, or select another with --namespace", describe(.tenant))]
    NoNamespace { namespace: String, tenant: Option<String> },
    #[error("namespace {0} is being deleted; create it again when it is gone")]
    Terminating(String),
    #[error("it belongs to {}, but namespace {namespace} belongs to {}; select another with --namespace", describe(.own), describe(.other))]
    OtherTenant { namespace: String, own: Option<String>, other: Option<String> },
    #[error("the claim {0} exists; use --replace to delete it and its Pods, or select another name with --claim")]
    Occupied(String),
    #[error("the claim {0} has another volumeMode; select another name with --claim")]
    OtherMode(String),
    #[error("replacing the claim would destroy its volume {0}; set the reclaim policy of that volume to Retain first")]
    WouldDestroy(String),
    #[error("Pod {0} uses the claim, and no controller would recreate it; delete it first")]
    BarePod(String),
}

/// Plans the return of a volume. `may_replace` allows the deletion of a claim that is in the way.
pub(super) fn plan<'a>(
    object: &Value,
    volume: &Volume<'_>,
    record: &Record,
    destination: &Destination<'a>,
    may_replace: bool,
) -> Result<Plan<'a>, Refusal> {
    if is_deleted(object) || volume.policy != Policy::Retain {
        return Err(Refusal::BeingDeleted);
    }
    if let (Binding::Bound(_) | Binding::Incomplete, Some(claim)) = (volume.binding(), volume.reference) {
        return Err(Refusal::Bound(claim.key()));
    }
    check_namespace(record, destination)?;

    let Some(occupant) = destination.occupant else { return Ok(Plan::Create) };
    let key = client::cache::key(occupant);
    if volume_mode(occupant) != volume_mode(object) {
        return Err(Refusal::OtherMode(key));
    }
    match volume_name(occupant) {
        _ if is_deleted(occupant) => {}
        "" => return Ok(Plan::Offer),
        name if name == volume.name => return Ok(Plan::Reconnect(occupant)),
        _ => {}
    }
    if !may_replace {
        return Err(Refusal::Occupied(key));
    }
    if let Some(other) = destination.occupants_volume.filter(|other| policy_of(other) != Some(Policy::Retain)) {
        return Err(Refusal::WouldDestroy(other.name().to_owned()));
    }
    match destination.pods.iter().find(|pod| !has_controller(pod) && !is_deleted(pod)) {
        Some(pod) => Err(Refusal::BarePod(pod.name().to_owned())),
        None => Ok(Plan::Replace(occupant)),
    }
}

/// Checks that the destination exists, and belongs to the recorded tenant.
pub(super) fn check_namespace(record: &Record, destination: &Destination<'_>) -> Result<(), Refusal> {
    let name = destination.manifest.namespace().to_owned();
    let Some(namespace) = destination.namespace else {
        return Err(Refusal::NoNamespace { namespace: name, tenant: record.tenant.clone() });
    };
    if is_deleted(namespace) {
        return Err(Refusal::Terminating(name));
    }
    let tenant = tenant_of(namespace).map(str::to_owned);
    if tenant != record.tenant {
        return Err(Refusal::OtherTenant { namespace: name, own: record.tenant.clone(), other: tenant });
    }
    Ok(())
}

fn volume_mode(object: &Value) -> &str {
    object.str_at(&["spec", "volumeMode"]).unwrap_or("Filesystem")
}

fn has_controller(pod: &Value) -> bool {
    let owners = pod.at(&["metadata", "ownerReferences"]).and_then(Value::as_array).unwrap_or_default();
    owners.iter().any(|owner| owner.get("controller").and_then(Value::as_bool) == Some(true))
}

fn describe(tenant: &Option<String>) -> String {
    tenant.as_ref().map_or_else(|| "no tenant".to_owned(), |name| format!("the tenant {name}"))
}
