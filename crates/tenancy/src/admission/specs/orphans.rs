//! Rejects an edit of a replication that would delete data although the user has asked to keep it.
//!
//! The controller may see only the last of two quick edits. If the first sets `deletion: Orphan` and the second removes the
//! block, nothing is left that shows the policy. The same is true for one edit that disables `pruningOnDelete` instead.

use crate::admission::rejection::Rejection;
use crate::api::replication::Stored;
use crate::replication::inventory::key;
use crate::replication::record::read_inventory;
use crate::resources::inventory::{declaring_block, is_at_risk, late_orphans};
use crate::shared::Shared;
use keeper::Item;
use object::Value;
use runtime::internal::controller::Error;
use runtime::internal::typed;
use std::collections::BTreeSet;

/// Rejects an edit that withdraws an `Orphan` policy before the controller has recorded it.
pub(super) async fn review(shared: &Shared, old: &Value, new: &Value) -> Result<(), Rejection> {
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
