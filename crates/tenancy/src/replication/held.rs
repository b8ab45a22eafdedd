//! Reports the objects of a replication that the deletion guard holds.

use client::{Api, Error, Patch, PatchParams};
use keeper::Item;
use keeper::internal::prune::{self, APPROVE, DELETION_HELD, RELEASE};
use object::{Map, Value};
use runtime::status::{self, Condition};

use crate::shared::Shared;

/// Updates the condition among the new `fields` of a status, and emits an Event if its message changes.
pub(super) fn report<'a>(shared: &Shared, parent: &Value, items: impl Iterator<Item = &'a Item>, fields: &mut Map) {
    let held =
        items.filter_map(|item| item.hold().map(|(reason, uid)| (item.identity.object().to_string(), uid, reason)));
    let held: Vec<_> = held.collect();
    let Some(conditions) = fields.get_mut("conditions") else { return };
    let Some((_, _, reason)) = held.first() else {
        if let Some(conditions) = conditions.as_array_mut() {
            conditions.retain(|condition| condition.str_at(&["type"]) != Some(DELETION_HELD));
        }
        return;
    };
    let message = format!("{}. To decide, list UIDs in the annotation {APPROVE} or {RELEASE}.", prune::summary(&held));
    if status::condition(parent, DELETION_HELD).and_then(|known| known.str_at(&["message"])) != Some(&message) {
        shared.warn(parent, DELETION_HELD, &message);
    }
    let condition = Condition { kind: DELETION_HELD, status: Some(true), reason: reason.name(), message };
    *conditions = status::with_conditions(Some(conditions), &[condition], status::generation(parent), shared.now());
}

/// Removes the approvals and releases that a run has executed.
pub(super) async fn expire_decisions(api: &Api, parent: &Value) -> Result<(), Error> {
    let Some(patch) = prune::expire_decisions(parent, |_| false) else { return Ok(()) };
    match api.patch(parent.namespace(), parent.name(), &Patch::Json(patch), &PatchParams::default()).await {
        // A new decision has arrived, and with it another run.
        Err(error) if !error.is_invalid() && !error.is_not_found() => Err(error),
        _ => Ok(()),
    }
}
