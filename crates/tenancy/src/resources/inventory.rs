//! Reads the inventory in a parent's status.

use super::render::Names;
use crate::api::replication::{Block, Spec};
use crate::index::{Tenancy, is_terminating};
use client::resources::NAMESPACES;
use client::{Client, Error};
use keeper::internal::Hold;
use keeper::{Deletion, Item};
use kinds::read::Read;
use object::Value;
use std::collections::BTreeSet;
use template::fast;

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

/// Reads the `processedItems` of a replication's status or a page's spec, each with its held deletion.
pub fn stored_items(holder: &Value) -> Vec<(Item, Option<Hold>)> {
    let read = |entry| {
        let mut item = Item::read(entry)?;
        if item.origin.ends_with(RANDOM) {
            item.state.policy.get_or_insert_default().deletion = Deletion::Orphan;
        }
        Some((item, Hold::read(entry)))
    };
    holder.list("processedItems").iter().filter_map(read).collect()
}

/// Reads the items that a replication has in its own status.
pub(crate) fn status_items(parent: &Value) -> Vec<(Item, Option<Hold>)> {
    stored_items(parent.sub("status"))
}

/// Marks the items of blocks that now specify `Orphan`, even if that edit was never reconciled.
pub fn honor_orphans(spec: &Spec, items: &mut [Item]) {
    for item in items.iter_mut().filter(|item| declared_deletion(spec, item) == Some(Deletion::Orphan)) {
        item.state.policy.get_or_insert_default().deletion = Deletion::Orphan;
    }
}

/// Returns the deletion policy that a spec gives an item, or `None` if no block declares it. An edit may have moved the
/// blocks, so an item's origin only decides between several that declare it.
pub(crate) fn declared_deletion(spec: &Spec, item: &Item) -> Option<Deletion> {
    let deletion =
        |block: &Block| block.policy.as_ref().map_or_else(|| spec.default_policy(), |it| it.rules()).deletion;
    let (kind, name) = (item.identity.kind.kind.as_str(), item.identity.name.as_str());
    let (index, source) = item.origin.split_once('/').unwrap_or(("", item.origin.as_str()));
    let names = Names { tenant: &item.tenant, namespace: &item.identity.namespace };
    let is_raw = |raw: &Value| {
        // A cluster-scoped item does not record the namespace that it was rendered for.
        let is_unknown = item.state.cluster_scoped && raw.name().contains("{{");
        raw.text("kind") == kind && (is_unknown || fast::render(raw.name(), &names) == name)
    };
    let is_generated = source.starts_with("generator");
    let declares = |block: &&Block| {
        block.raw_items.iter().any(|raw| is_raw(raw))
            || index.is_empty() && block.may_copy(kind, name)
            || is_generated && block.generators.iter().any(|generator| generator.template.contains(kind))
    };
    let former = index.parse().ok().and_then(|index: usize| spec.resources.get(index));
    match former.filter(|block| declares(block) || is_generated && !block.generators.is_empty()) {
        Some(block) => Some(deletion(block)),
        None => spec.resources.iter().filter(declares).map(deletion).max_by_key(|it| *it == Deletion::Orphan),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_stored_item_with_random_content_is_orphaned() {
        let parent = object::json::parse(include_bytes!("inventory.fixture.json")).unwrap();
        let deletions: Vec<_> =
            stored_items(parent.sub("status")).iter().map(|(item, _)| Some(item.state.policy?.deletion)).collect();
        assert_eq!(deletions, [Some(Deletion::Orphan), None]);
    }

    #[test]
    fn a_late_orphan_policy_applies_to_the_objects_of_its_block_wherever_that_is() {
        let parse = |text: &str| object::yaml::parse(text.as_bytes()).unwrap();
        let spec = parse(
            "resources:
            - {policy: {deletion: Orphan}, rawItems: [{kind: A, metadata: {name: '{{tenant.name}}-kept'}}]}
            - {policy: {deletion: Remove}, rawItems: [{kind: A, metadata: {name: removed}}]}
            - {policy: {deletion: Orphan}, generators: [{template: 'kind: B'}], namespacedItems: [{kind: C}]}",
        );
        let spec: Spec = runtime::internal::typed::read(&spec).unwrap();
        for (kind, name, origin, expected) in [
            ("A", "t-kept", "0/raw-0", true),
            ("A", "t-kept", "1/raw-0", true),
            ("A", "removed", "0/raw-0", false),
            ("A", "withdrawn", "0/raw-0", false),
            ("B", "key", "1/generator-0-0", true),
            ("C", "copy", "replica", true),
        ] {
            let entry = parse(&format!("{{kind: {kind}, name: {name}, namespace: ns, tenant: t, origin: {origin}}}"));
            let mut items = [Item::read(&entry).unwrap()];
            honor_orphans(&spec, &mut items);
            assert_eq!(items[0].state.policy.is_some(), expected, "{name} from {origin}");
        }
    }
}
