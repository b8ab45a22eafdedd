//! Reports results on claims, and maintains their metadata.

use super::allocation::Outcome;
use super::spec::{RELEASE, WAITING_UID, is_released};
use crate::api::POOLS;
use crate::api::amounts::{Amounts, get};
use crate::api::metadata::Uid;
use crate::api::pool::{ClaimSpec, ClaimStatus, PoolRef};
use crate::quota::extend_status;
use crate::shared::Shared;
use client::Propagation;
use client::events::EventType;
use kinds::read::Read;
use object::{Map, Value, map};
use runtime::internal::controller::{Error, Handle};
use runtime::status::{self, Condition};

/// The reason of the condition `Exhausted=False`.
const NO_EXHAUSTIONS: &str = "NoExhaustions";

/// The state that a claim's status reports.
pub enum Report<'a> {
    /// No pool serves the claim, for this reason.
    Unassigned(String),
    Assigned {
        pool: &'a PoolRef,
        /// `None` while the claim is being released.
        outcome: Option<&'a Outcome>,
        is_bound: bool,
        /// How another pool keeps the namespace from using the whole grant.
        cap: Option<String>,
        /// The failure to write the namespace's ResourceQuota.
        error: Option<&'a Error>,
    },
}

/// Updates a claim. `has_grant` specifies whether the pool's stored status lists it.
pub async fn update(shared: &Shared, handle: &Handle, report: &Report<'_>, has_grant: bool) -> Result<(), Error> {
    let claim = handle.seen();
    if metadata_patch(claim, report, has_grant).is_some() {
        // The report is outdated by this change, which queues the pool again.
        return handle.patch(|latest| metadata_patch(latest, report, has_grant)).await;
    }
    let (generation, mut conditions) = (status::generation(claim), claim.sub("status").list("conditions").to_vec());
    let current = report.conditions(claim);
    conditions.retain(|old| current.iter().any(|condition| condition.kind == old.text("type")));
    let conditions = status::with_conditions(Some(&conditions.into()), &current, generation, shared.now());
    let mut status = map! { "observedGeneration" => generation, "conditions" => conditions };
    if let Report::Assigned { pool, .. } = report {
        extend_status(&mut status, &ClaimStatus { pool: Some(PoolRef::clone(pool)) });
    }
    handle.set_status(status).await?;
    record_event(shared, claim, &handle.latest());
    Ok(())
}

/// Returns whether a claim's status names a pool.
pub fn is_assigned(claim: &Value, pool: &PoolRef) -> bool {
    ClaimStatus::of(claim).is_ok_and(|status| status.pool.as_ref() == Some(pool))
}

/// Deletes a claim, unless it has been changed since the pool listed it.
pub async fn delete(handle: &Handle) -> Result<(), Error> {
    let live = handle.confirm().await?;
    if status::generation(&live) != status::generation(handle.seen()) {
        return Err(Error::Stale(handle.describe()));
    }
    live.delete(Some(Propagation::Background)).await
}

/// Completes a release, and marks a claim that waits. Also removes Capsule's owner reference, through which the garbage collector would delete the claim
/// with its pool regardless of `deleteBoundResources`.
fn metadata_patch(claim: &Value, report: &Report<'_>, has_grant: bool) -> Option<Value> {
    let (mut metadata, mut annotations) = (Map::new(), Map::new());
    if is_released(claim) && !has_grant {
        annotations.insert(RELEASE, Value::Null);
    }
    if let Report::Assigned { outcome: Some(outcome), .. } = report {
        let waiting_uid = (**outcome != Outcome::Granted && !has_grant).then(|| claim.uid());
        if claim.annotation(WAITING_UID) != waiting_uid {
            annotations.insert(WAITING_UID, waiting_uid.map_or(Value::Null, Value::from));
        }
    }
    if !annotations.is_empty() {
        metadata.insert("annotations", annotations);
    }
    let owners = claim.sub("metadata").list("ownerReferences");
    let is_pool = |owner: &Value| owner.text("kind") == POOLS.kind && owner.text("apiVersion") == POOLS.api_version();
    if owners.iter().any(is_pool) {
        metadata.insert("ownerReferences", owners.iter().filter(|owner| !is_pool(owner)).cloned().collect::<Vec<_>>());
    }
    (!metadata.is_empty()).then(|| map! { "metadata" => metadata }.into())
}

impl Report<'_> {
    fn conditions(&self, claim: &Value) -> Vec<Condition> {
        let (outcome, is_bound, cap, error) = match self {
            Report::Unassigned(reason) => return vec![Condition::failed(reason.as_str())],
            Report::Assigned { outcome, is_bound, cap, error, .. } => (outcome, *is_bound, cap, error),
        };
        let ready = error.map_or_else(Condition::ready, |error| {
            Condition::failed(format!("failed to write the ResourceQuota: {error}"))
        });
        let (is_exhausted, reason, message) = match outcome {
            Some(Outcome::PoolExhausted(available)) => (true, "PoolExhausted", shortage(claim, "available", available)),
            Some(Outcome::QueueExhausted(queued)) => (true, "QueueExhausted", shortage(claim, "queued", queued)),
            Some(Outcome::Granted) => (false, NO_EXHAUSTIONS, "the claim is granted".to_owned()),
            None => (false, NO_EXHAUSTIONS, "the claim is being released".to_owned()),
        };
        let exhausted = Condition { kind: "Exhausted", status: Some(is_exhausted), reason, message };
        let (reason, message) = match (is_bound, is_exhausted) {
            (true, _) => ("InUse", "in use"),
            (false, true) => ("Failed", "waiting for capacity"),
            (false, false) => ("Unused", "granted and unused"),
        };
        let cap = cap.as_ref().filter(|_| !is_exhausted);
        let message = cap.map_or_else(|| message.to_owned(), |cap| format!("{message}, but {cap}"));
        vec![ready, exhausted, Condition { kind: "Bound", status: Some(is_bound), reason, message }]
    }
}

fn shortage(claim: &Value, label: &str, others: &Amounts) -> String {
    let requested = ClaimSpec::stored(claim).amounts();
    let line =
        |(name, other): (&String, _)| format!("requested: {name}={}, {label}: {name}={other}", get(&requested, name));
    others.iter().map(line).collect::<Vec<_>>().join("; ")
}

/// Records that a claim was granted, began to wait, or lost its pool.
fn record_event(shared: &Shared, old: &Value, new: &Value) {
    let [before, after] = [old, new].map(|claim| {
        let condition = status::condition(claim, "Exhausted")?;
        Some((condition.text("reason"), condition))
    });
    match after {
        _ if before.map(|(reason, _)| reason) == after.map(|(reason, _)| reason) => {}
        Some((reason, condition)) => {
            let kind = if reason == NO_EXHAUSTIONS { EventType::Normal } else { EventType::Warning };
            shared.event(new, kind, reason, condition.text("message"));
        }
        None => shared.event(new, EventType::Normal, "Disassociated", "the claim is no longer assigned to a pool"),
    }
}
