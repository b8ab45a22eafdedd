//! Reports the objects of a replication that the deletion guard holds.

use super::inventory::Inventory;
use crate::api::resources::{self, condition};
use crate::shared::Shared;
use client::{Patch, PatchParams};
use keeper::internal::prune::{self, APPROVE, DELETION_HELD, RELEASE};
use object::Value;
use runtime::internal::controller::{Error, Handle, ignore_gone};
use runtime::status::Condition;
use std::collections::BTreeSet;

/// Returns the condition about held objects, if there are any, and emits an Event if it differs from the `known` one.
pub(super) fn report(
    shared: &Shared,
    parent: &Value,
    known: &[resources::Condition],
    inventory: &Inventory,
) -> Option<Condition> {
    let held = inventory.held().map(|(key, hold)| (key.to_string(), hold.uid.as_str(), hold.reason));
    let held: Vec<_> = held.collect();
    let reason = held.first()?.2.name();
    let message = format!("{}. To decide, list UIDs in the annotation {APPROVE} or {RELEASE}.", prune::summary(&held));
    if condition(known, DELETION_HELD).is_none_or(|known| known.message != message) {
        shared.warn(parent, DELETION_HELD, &message);
    }
    Some(Condition { kind: DELETION_HELD, status: Some(true), reason, message })
}

/// Returns the UIDs of the held objects for which a pass could not execute a decision. It has `renewed` the other holds.
pub(super) fn pending(inventory: &Inventory, renewed: &BTreeSet<String>) -> BTreeSet<String> {
    inventory.held().map(|(_, hold)| &hold.uid).filter(|uid| !renewed.contains(*uid)).cloned().collect()
}

/// Removes the approvals and releases that a run has seen, except the `pending` ones. Those that have arrived since stay too.
pub(super) async fn expire_decisions(parent: &Handle, pending: &BTreeSet<String>) -> Result<(), Error> {
    let is_new = |uid: &str| [APPROVE, RELEASE].iter().all(|key| prune::uids(parent.seen(), key).all(|it| it != uid));
    let stays = |uid: &str| pending.contains(uid) || is_new(uid);
    let build = |latest: &Value| Ok(prune::expire_decisions(latest, stays).map(Patch::Json));
    match parent.write(&PatchParams::default(), &build).await {
        // A new decision has failed the patch's test, and has queued another run.
        Err(Error::Request(error)) if error.is_invalid() => Ok(()),
        outcome => ignore_gone(outcome),
    }
}
