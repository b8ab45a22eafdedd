//! Rejects a change of a replication that would delete data although the user has asked to keep it.
//!
//! The controller may see only the last of two quick edits. If the first sets `deletion: Orphan` and the second removes the
//! block, nothing is left that shows the policy. The same is true for one edit that disables `pruningOnDelete` instead, and
//! for an `Orphan` declaration of another parent's object that is withdrawn before it is applied.

use super::exposure::{Exposed, Holder, exposed_data};
use crate::admission::namespaces::is_exempt;
use crate::admission::rejection::Rejection;
use crate::api::replication::{Block, Spec, Stored};
use crate::replication::inventory::key;
use crate::replication::record::read_inventory;
use crate::replication::successors::Declarations;
use crate::resources::inventory::{declaring_block, is_at_risk, late_orphans};
use crate::shared::Shared;
use client::resources::NAMESPACES;
use keeper::Item;
use object::Value;
use runtime::admission::Request;
use runtime::internal::controller::{Error, Live};
use runtime::internal::typed;
use runtime::status::{is_deleted, is_ready};
use std::collections::BTreeSet;

/// Rejects an edit that withdraws an `Orphan` policy before the controller has recorded it.
pub(super) async fn review_own(shared: &Shared, old: &Value, new: &Value) -> Result<(), Rejection> {
    // The controller changes nothing for a replication that cannot be parsed, and an edit must be able to repair it.
    let (Ok(before), Ok(after)) = (typed::read::<Stored>(old), typed::read::<Stored>(new)) else { return Ok(()) };
    let stops_pruning = before.spec.prunes() && !after.spec.prunes();
    if !stops_pruning && (before.is_observed() || !before.spec.has_orphans()) {
        return Ok(());
    }
    let inventory = read_inventory(&shared.client, old, &before).await.map_err(Error::from)?;
    let (rules, items) = (shared.keeper.guard(old).rules, Vec::from_iter(inventory.items()));
    let mut promised = if stops_pruning { items.clone() } else { late_orphans(&before.spec, &rules, &items) };
    promised.retain(|item| is_at_risk(&after.spec, &rules, item));
    let kept: BTreeSet<_> = late_orphans(&after.spec, &rules, &items).into_iter().map(key).collect();
    let is_lost = |item: &&Item| !kept.contains(&key(item)) && declaring_block(&after.spec, item).is_none();
    promised.into_iter().find(is_lost).map_or(Ok(()), |item| {
        Err(Rejection::Denied(format!(
            "removing {} now would delete it, because the policy `deletion: Orphan` is not recorded yet; keep its block \
             with that policy until status.observedGeneration is current",
            item.identity
        )))
    })
}

/// The state of an `Orphan` declaration that has not been applied.
#[derive(Clone, Copy, PartialEq)]
enum Unapplied {
    /// The controller has yet to see it.
    Unobserved,
    /// Its condition is false. The replication is Ready, so the user has no reason to doubt the policy.
    Skipped,
    /// Its replication is cordoned or fails.
    Blocked,
}

/// Reviews the withdrawal of an unapplied `Orphan` block that declares data which another parent would delete. `new` is
/// absent for a deletion.
pub(super) async fn review_shared(
    shared: &Shared,
    request: &Request<'_>,
    new: Option<&Value>,
    warnings: &mut Vec<String>,
) -> Result<(), Rejection> {
    let Some(old) = request.old.filter(|old| !is_deleted(old)) else { return Ok(()) };
    let Ok(stored) = typed::read::<Stored>(old) else { return Ok(()) };
    let after = new.and_then(|new| typed::read::<Stored>(new).ok());
    let withdrawn = withdrawn_blocks(&stored.spec, after.as_ref().map(|after| &after.spec));
    let state = match (stored.spec.cordoned, stored.is_observed()) {
        (false, false) => Unapplied::Unobserved,
        (false, true) if is_ready(old) => Unapplied::Skipped,
        _ => Unapplied::Blocked,
    };
    if withdrawn.is_empty() || state != Unapplied::Unobserved && is_clean_up(shared, request).await? {
        return Ok(());
    }
    let own = read_inventory(&shared.client, old, &stored).await.map_err(Error::from)?;
    let rules = shared.keeper.guard(old).rules;
    let is_skipped = |item: &Item| item.state.last_apply.is_none() && rules.may_be_data(item);
    if state == Unapplied::Skipped && !own.items().any(is_skipped) {
        return Ok(());
    }
    let applied: BTreeSet<_> =
        own.items().filter(|item| item.state.last_apply.is_some()).map(|item| item.identity.object()).collect();
    let mut exposed = exposed_data(shared, &stored, &withdrawn).await.map_err(Error::from)?;
    exposed.retain(|data| !applied.contains(&data.identity.object()));
    exposed.sort_by_key(|data| !data.is_leaving);
    // Waiting would not help in the other states, so the user can repair the block or give up its policy.
    let repaired = new.filter(|_| state != Unapplied::Unobserved);
    if let Some(data) = find_withdrawn(shared, old, repaired, exposed).await {
        warnings.push(judge(state, &data)?);
    }
    Ok(())
}

/// Returns the first of `exposed` that the old version of a replication declares, and that the new one does not.
async fn find_withdrawn(shared: &Shared, old: &Value, new: Option<&Value>, exposed: Vec<Exposed>) -> Option<Exposed> {
    // Each caches the rendering of one version of the replication.
    let [before, after] = [(); 2].map(|()| Declarations::new(shared, old));
    for data in exposed {
        if before.relation(old, &data.identity).await.is_none() {
            continue;
        }
        match new {
            Some(new) if after.relation(new, &data.identity).await.is_some() => {}
            _ => return Some(data),
        }
    }
    None
}

/// Returns the rejection of a withdrawal, or else its warning.
fn judge(state: Unapplied, Exposed { identity, parent, is_leaving }: &Exposed) -> Result<String, Rejection> {
    let (other, remedy) = match parent {
        Holder::Replication(name) => ("another replication", format!("declare it with that policy in {name}")),
        Holder::Permit(name) => {
            (name.as_str(), "let an administrator's replication apply it with that policy".to_owned())
        }
    };
    let risk = format!("{other} could delete {identity}, because the policy `deletion: Orphan`");
    let remedy = format!("to keep the object, {remedy}");
    match state {
        Unapplied::Unobserved => Err(Rejection::Denied(format!(
            "{risk} is not recorded yet; keep its block unchanged until status.observedGeneration is current"
        ))),
        Unapplied::Blocked if !is_leaving => Ok(format!("{risk} was never applied to it; {remedy}")),
        Unapplied::Blocked | Unapplied::Skipped => Err(Rejection::Denied(format!(
            "{risk} was never applied to it; {remedy}; to give it up, first change this block to `deletion: Remove`"
        ))),
    }
}

/// Returns whether a request is part of a cleanup, which no edit could unblock.
async fn is_clean_up(shared: &Shared, request: &Request<'_>) -> Result<bool, Error> {
    if is_exempt(shared, request) {
        return Ok(true);
    }
    Ok(!request.namespace.is_empty()
        && Live::read(&shared.client.api(&NAMESPACES), "", request.namespace).await?.is_none_or(|it| is_deleted(&it)))
}

/// Returns the `Orphan` blocks that the new spec does not keep as they are.
fn withdrawn_blocks<'a>(old: &'a Spec, new: Option<&Spec>) -> Vec<&'a Block> {
    let new = new.filter(|new| (&new.tenant_selector, new.scope) == (&old.tenant_selector, old.scope));
    let is_kept = |block: &Block| new.is_some_and(|new| new.orphan_blocks().any(|kept| kept == block));
    old.orphan_blocks().filter(|block| !is_kept(block)).collect()
}
