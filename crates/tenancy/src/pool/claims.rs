//! Reports results on claims, and maintains their metadata.

use super::allocation::Outcome;
use super::spec::{RELEASE, is_released};
use crate::api::{POOL_CLAIMS, POOLS};
use crate::generated::ignore_gone;
use crate::quota::usage::{Amounts, amounts, get};
use crate::shared::Shared;
use client::events::EventType;
use client::{Error, Patch, PatchParams};
use keeper::guard::delete_if_unchanged;
use kinds::read::Read;
use object::{Map, Value, map};
use runtime::status::{self, Condition};

/// What a claim's status reports.
pub enum Report<'a> {
    /// No pool serves the claim, for this reason.
    Unassigned(String),
    Assigned {
        pool: &'a Value,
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
pub async fn update(shared: &Shared, claim: &Value, report: &Report<'_>, has_grant: bool) -> Result<(), Error> {
    let api = shared.client.api(&POOL_CLAIMS);
    if let Some(patch) = metadata_patch(claim, has_grant) {
        // The change triggers the reconciliation that writes the status.
        return ignore_gone(api.patch(claim.namespace(), claim.name(), &patch, &PatchParams::default()).await);
    }
    let (generation, mut conditions) = (status::generation(claim), claim.sub("status").list("conditions").to_vec());
    let current = report.conditions(claim);
    conditions.retain(|old| current.iter().any(|condition| condition.kind == old.text("type")));
    let conditions = status::with_conditions(Some(&conditions.into()), &current, generation, shared.now());
    let mut status = map! { "observedGeneration" => generation, "conditions" => conditions };
    if let Report::Assigned { pool, .. } = report {
        status.insert("pool", map! { "name" => pool.name(), "uid" => pool.meta_str("uid") });
    }
    if *claim.members("status") == status {
        return Ok(());
    }
    let mut updated = claim.clone();
    updated.set_at(&["status"], status.into());
    match api.update_status(&updated).await {
        Ok(_) => record_event(shared, claim, &updated),
        // The newer version of the claim triggers another reconciliation.
        Err(error) if error.is_conflict() || error.is_not_found() => {}
        Err(error) => return Err(error),
    }
    Ok(())
}

/// Deletes a claim unless it changed since it was read.
pub async fn delete(shared: &Shared, claim: &Value) -> Result<(), Error> {
    let params = delete_if_unchanged(claim.meta_str("uid"), claim.meta_str("resourceVersion"));
    ignore_gone(shared.client.api(&POOL_CLAIMS).delete(claim.namespace(), claim.name(), &params).await)
}

/// Completes a release. Also removes Capsule's owner reference, through which the garbage collector would delete the claim
/// with its pool regardless of `deleteBoundResources`.
fn metadata_patch(claim: &Value, has_grant: bool) -> Option<Patch> {
    let mut metadata = Map::new();
    if is_released(claim) && !has_grant {
        metadata.insert("annotations", map! { RELEASE => Value::Null });
    }
    let owners = claim.sub("metadata").list("ownerReferences");
    let is_pool = |owner: &Value| owner.text("kind") == POOLS.kind && owner.text("apiVersion") == POOLS.api_version();
    if owners.iter().any(is_pool) {
        metadata.insert("ownerReferences", owners.iter().filter(|owner| !is_pool(owner)).cloned().collect::<Vec<_>>());
    }
    (!metadata.is_empty()).then(|| {
        metadata.insert("resourceVersion", claim.meta_str("resourceVersion"));
        Patch::Merge(map! { "metadata" => metadata }.into())
    })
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
            Some(Outcome::Granted) => (false, "NoExhaustions", "the claim is granted".to_owned()),
            None => (false, "NoExhaustions", "the claim is being released".to_owned()),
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
    let requested = amounts(claim.sub("spec").members("claim"));
    let line =
        |(name, other): (&String, _)| format!("requested: {name}={}, {label}: {name}={other}", get(&requested, name));
    others.iter().map(line).collect::<Vec<_>>().join("; ")
}

/// Records that a claim was granted, began to wait, or lost its pool.
fn record_event(shared: &Shared, old: &Value, new: &Value) {
    let [before, after] = [old, new].map(|claim| status::condition(claim, "Exhausted"));
    match after {
        _ if before.map(|it| it.text("reason")) == after.map(|it| it.text("reason")) => {}
        Some(condition) => {
            let kind = if condition.text("status") == "True" { EventType::Warning } else { EventType::Normal };
            shared.event(new, kind, condition.text("reason"), condition.text("message"));
        }
        None => shared.event(new, EventType::Normal, "Disassociated", "the claim is no longer assigned to a pool"),
    }
}
