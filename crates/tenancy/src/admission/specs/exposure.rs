//! Finds the data that replications and permits would delete when they release it. The caches have no inventories, so this
//! reads from the API server.

use crate::api::permit::{Permit, Phase};
use crate::api::replication::{Block, Stored};
use crate::api::{GLOBAL_TENANT_RESOURCES, PERMITS, TENANT_RESOURCES};
use crate::permit;
use crate::replication::record::{PARENTS_AT_ONCE, read_inventory};
use crate::resources::inventory::{declaring_block, is_at_risk, status_items};
use crate::shared::Shared;
use client::cache::key;
use client::{Error, ListParams};
use keeper::{Deletion, Identity, Item};
use object::Value;
use runtime::internal::{for_each_served, typed};
use runtime::status::is_deleted;

/// Data that a parent may delete.
pub(super) struct Exposed {
    pub identity: Identity,
    pub parent: Holder,
    /// Whether that parent no longer wants it.
    pub is_leaving: bool,
}

/// A parent, with its kind and its key for messages.
pub(super) enum Holder {
    Replication(String),
    Permit(String),
}

/// Returns the data that one of `blocks` mentions, and that a parent other than `own` may delete.
pub(super) async fn exposed_data(shared: &Shared, own: &Stored, blocks: &[&Block]) -> Result<Vec<Exposed>, Error> {
    let params = || ListParams { limit: PARENTS_AT_ONCE, ..ListParams::default() };
    let (mut found, mut paged) = (Vec::new(), Vec::new());
    for kind in [&TENANT_RESOURCES, &GLOBAL_TENANT_RESOURCES] {
        for_each_served(&shared.client.api(kind), "", params(), |parent| {
            match typed::read::<Stored>(&parent).ok().filter(|other| other.metadata.uid != own.metadata.uid) {
                Some(stored) if stored.status.is_paged() => paged.push((parent, stored)),
                Some(stored) => {
                    let items = status_items(&parent);
                    found.extend(of_replication(shared, &parent, &stored, items.iter().map(|(item, _)| item), blocks));
                }
                None => {}
            }
        })
        .await?;
    }
    for (parent, stored) in paged {
        let inventory = read_inventory(&shared.client, &parent, &stored).await?;
        found.extend(of_replication(shared, &parent, &stored, inventory.items(), blocks));
    }
    let permits = shared.client.api(&PERMITS);
    for_each_served(&permits, "", params(), |parent| found.extend(of_permit(shared, &parent, blocks))).await?;
    Ok(found)
}

fn of_replication<'a>(
    shared: &Shared,
    parent: &Value,
    stored: &Stored,
    items: impl Iterator<Item = &'a Item>,
    blocks: &[&Block],
) -> Vec<Exposed> {
    let rules = shared.keeper.guard(parent).rules;
    let describe = |item: &Item| Exposed {
        identity: item.identity.clone(),
        parent: Holder::Replication(format!("{} {}", stored.kind(), key(parent))),
        is_leaving: is_released(parent, item) || declaring_block(&stored.spec, item).is_none(),
    };
    items.filter(|item| is_at_risk(&stored.spec, &rules, item) && is_candidate(item, blocks)).map(describe).collect()
}

fn of_permit(shared: &Shared, parent: &Value, blocks: &[&Block]) -> Vec<Exposed> {
    let Ok(permit) = typed::read::<Permit>(parent) else { return Vec::new() };
    let (rules, items) = (shared.keeper.guard(parent).rules, permit::controller::stored_items(&permit));
    let is_at_risk = |item: &Item| {
        item.state.policy.is_none_or(|policy| policy.deletion == Deletion::Remove) && rules.may_be_data(item)
    };
    let describe = |item: &Item| Exposed {
        identity: item.identity.clone(),
        parent: Holder::Permit(format!("{} {}", PERMITS.kind, key(parent))),
        is_leaving: is_released(parent, item) || permit::record::phase(parent) == Phase::Expired,
    };
    items.iter().filter(|item| is_at_risk(item) && is_candidate(item, blocks)).map(describe).collect()
}

/// Returns whether one of `blocks` mentions an item that its parent has not merely adopted.
fn is_candidate(Item { identity, state, .. }: &Item, blocks: &[&Block]) -> bool {
    (state.created || state.last_apply.is_none())
        && blocks.iter().any(|block| block.mentions(&identity.kind.kind, &identity.name))
}

/// Returns whether a parent has begun to release an item. One whose deletion waits or is held has no readiness.
fn is_released(parent: &Value, item: &Item) -> bool {
    is_deleted(parent) || item.state.ready.is_none()
}
