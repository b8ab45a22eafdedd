//! Reads the inventory in a parent's status.

use crate::index::{Tenancy, is_terminating};
use client::resources::NAMESPACES;
use client::{Client, Error};
use keeper::{Deletion, Item, Policy};
use kinds::read::Read;
use object::Value;
use std::collections::BTreeSet;

/// Ends the origin of an item that has random content and whose block has no policy. Such an object is created once and
/// never deleted. The origin records this, because a CRD that prunes the block's policy also prunes the item's.
pub const RANDOM: &str = "-random";

/// Removes the items in namespaces that are terminating or gone. These count as deleted, because the execution account loses
/// its permissions there.
pub async fn without_deleted_namespaces(
    client: &Client,
    tenancy: &Tenancy,
    mut items: Vec<Item>,
) -> Result<Vec<Item>, Error> {
    let mut suspects: BTreeSet<_> = items.iter().map(|item| item.identity.namespace.clone()).collect();
    suspects.retain(|name| {
        object::names::dns1123_label(name).is_empty() && tenancy.namespace(name).is_none_or(|n| is_terminating(&n))
    });
    for name in suspects {
        // The cache may be behind.
        if client.api(&NAMESPACES).find("", &name).await?.is_none_or(|namespace| is_terminating(&namespace)) {
            items.retain(|item| item.identity.namespace != name);
        }
    }
    Ok(items)
}

/// Reads the `processedItems` of a parent's status or a page's spec.
pub fn stored_items(holder: &Value) -> Vec<Item> {
    let mut items = Item::read_all(holder.get("processedItems"));
    for item in items.iter_mut().filter(|item| item.origin.ends_with(RANDOM)) {
        item.state.policy.get_or_insert_default().deletion = Deletion::Orphan;
    }
    items
}

/// Marks the items of blocks that now specify `Orphan`, even if that edit was never reconciled.
pub fn honor_orphans(spec: &Value, items: &mut [Item]) {
    let blocks = spec.list("resources");
    let orphans = |block: &Value| {
        block.get("policy").map_or_else(|| super::block::legacy_policy(spec), Policy::read).deletion == Deletion::Orphan
    };
    for item in items {
        let index = item.origin.split('/').next().and_then(|index| index.parse::<usize>().ok());
        // The origin of a copy does not name its block.
        let copies = |block: &Value| {
            block.list("namespacedItems").iter().any(|source| {
                let name = source.text("name");
                source.text("kind") == item.identity.kind.kind
                    && (name.is_empty() || name.contains("{{") || name == item.identity.name)
            })
        };
        let is_orphan = match index {
            Some(index) => blocks.get(index).is_some_and(orphans),
            None => blocks.iter().any(|block| orphans(block) && copies(block)),
        };
        if is_orphan {
            item.state.policy.get_or_insert_default().deletion = Deletion::Orphan;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_stored_item_with_random_content_is_orphaned() {
        let parent = object::json::parse(include_bytes!("inventory.fixture.json")).unwrap();
        let deletions: Vec<_> =
            stored_items(parent.sub("status")).iter().map(|item| Some(item.state.policy?.deletion)).collect();
        assert_eq!(deletions, [Some(Deletion::Orphan), None]);
    }
}
