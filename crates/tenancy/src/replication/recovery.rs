//! Rebuilds the inventory of a restored replication that is cordoned or being deleted.
//!
//! A backup has no status. A pass over the objects normally records them again, but such a replication runs none, and would
//! leave them behind.

use super::inventory::{Inventory, key};
use crate::api::labels::FINALIZER;
use crate::api::replication::Stored;
use keeper::{Desired, Identity, Item, Policy, State};
use object::Value;
use runtime::status::is_deleted;
use std::collections::BTreeSet;

/// Returns whether a replication may have objects that nothing is going to record. Its finalizer shows that it has had some.
pub fn is_needed(object: &Value, stored: &Stored) -> bool {
    (stored.spec.cordoned || is_deleted(object))
        && stored.status.observed_generation == 0
        && stored.metadata.finalizers.iter().any(|it| it == FINALIZER)
}

/// Returns an item for each target that an inventory lacks. It is recorded as before a first write, so only the object itself
/// can prove that it is the replication's.
pub fn missing_items(inventory: &Inventory, targets: Vec<Desired>) -> Vec<Item> {
    let mut known: BTreeSet<_> = inventory.items().map(key).collect();
    let item = |Desired { object, tenant, origin, policy, .. }| {
        let identity = Identity::of(&object)?;
        let policy = Some(Policy { protect: false, ..policy });
        let state = State { cluster_scoped: identity.namespace.is_empty(), policy, ..State::default() };
        Some(Item { identity, tenant, origin, slot: 0, state })
    };
    targets.into_iter().filter_map(item).filter(|item| known.insert(key(item))).collect()
}
