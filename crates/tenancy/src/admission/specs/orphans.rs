//! Protects data between two quick edits of a replication: one sets `deletion: Orphan`, and the next removes the item.
//!
//! The controller may see only the second version, and would then delete the object under its recorded policy.

use crate::api::replication::Spec;
use crate::api::tenant::read_spec;
use crate::resources::inventory::{declared_deletion, status_items};
use crate::shared::Shared;
use keeper::{Deletion, Item};
use object::Value;
use runtime::status::{is_observed, is_ready};

/// Returns the reason to reject an edit that withdraws an `Orphan` policy before the controller has recorded it.
pub(super) fn premature_removal(shared: &Shared, old: &Value, new: &Value) -> Option<String> {
    if is_observed(old) && is_ready(old) {
        return None;
    }
    let (before, after): (Spec, Spec) = (read_spec(old).ok()?, read_spec(new).ok()?);
    let rules = shared.keeper.guard(old).rules;
    let is_at_risk = |item: &Item| {
        rules.bears_data(&item.identity.object())
            && item.state.policy.is_some_and(|policy| policy.deletion == Deletion::Remove)
            && declared_deletion(&before, item) == Some(Deletion::Orphan)
            && declared_deletion(&after, item).is_none()
    };
    let item = status_items(old).into_iter().map(|(item, _)| item).find(is_at_risk)?;
    Some(format!(
        "removing {} now would delete it, because its policy `deletion: Orphan` is not recorded yet; \
         try again when status.processedItems shows that policy",
        item.identity
    ))
}
