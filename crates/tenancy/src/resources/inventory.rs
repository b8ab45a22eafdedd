//! Reads the inventory in a parent's status.

use super::render::Names;
use crate::api::replication::{Block, Spec};
use crate::index::{Tenancy, is_terminating};
use client::resources::NAMESPACES;
use client::{Client, Error};
use keeper::internal::Hold;
use keeper::internal::prune::Rules;
use keeper::{Deletion, Item};
use kinds::read::Read;
use object::Value;
use std::collections::{BTreeMap, BTreeSet};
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
    let is_orphan = |item: &Item| declaring_block(spec, item).is_some_and(|block| spec.orphans(block));
    for item in items.iter_mut().filter(|item| is_orphan(item)) {
        item.state.policy.get_or_insert_default().deletion = Deletion::Orphan;
    }
}

/// Returns whether an item may be data, and its record allows the deletion.
pub(crate) fn is_at_risk(spec: &Spec, rules: &Rules, item: &Item) -> bool {
    let state = &item.state;
    let is_pruned = spec.prunes() && (state.created || state.last_apply.is_some());
    state.policy.map_or(is_pruned, |policy| policy.deletion == Deletion::Remove) && rules.may_be_data(item)
}

/// Returns the items at risk whose block has changed to `Orphan` since they were recorded.
///
/// The same edit may have removed an item. Its block is then the one that declares the items which were recorded beside it.
/// If there are none, it is the block at the same position, unless that declares other recorded items and so has moved there.
pub(crate) fn late_orphans<'a>(spec: &Spec, rules: &Rules, items: &[&'a Item]) -> Vec<&'a Item> {
    let mut at_risk: Vec<&Item> = items.iter().copied().filter(|item| is_at_risk(spec, rules, item)).collect();
    if at_risk.is_empty() || !spec.has_orphans() {
        return Vec::new();
    }
    // By recorded position, whether all the items that were not orphans and are still declared have become orphans.
    let (mut converted, mut occupied) = (BTreeMap::new(), BTreeSet::new());
    for (item, block) in items.iter().filter_map(|item| Some((item, declaring_block(spec, item)?))) {
        occupied.insert(block);
        if item.state.policy.is_none_or(|policy| policy.deletion == Deletion::Remove) {
            *converted.entry(position(item)).or_insert(true) &= spec.orphans(block);
        }
    }
    let is_vacated = |block: usize| spec.orphans(block) && !occupied.contains(&block);
    at_risk.retain(|item| match (declaring_block(spec, item), converted.get(&position(item)), position(item)) {
        (Some(block), ..) => spec.orphans(block),
        (None, Some(is_converted), _) => *is_converted,
        (None, None, Some(block)) => is_vacated(block),
        (None, None, None) => (0..spec.resources.len()).any(is_vacated),
    });
    at_risk
}

/// Returns the position that an item's block had when it was recorded. A copy records none.
fn position(item: &Item) -> Option<usize> {
    item.origin.split_once('/')?.0.parse().ok()
}

/// Returns the position of the block that declares an item. An edit may have moved the blocks, so an item's origin only
/// decides between several that declare it.
pub(crate) fn declaring_block(spec: &Spec, item: &Item) -> Option<usize> {
    let (kind, name) = (item.identity.kind.kind.as_str(), item.identity.name.as_str());
    let (index, source) = item.origin.split_once('/').unwrap_or(("", item.origin.as_str()));
    let names = Names { tenant: &item.tenant, namespace: &item.identity.namespace };
    let is_raw = |raw: &Value| {
        // A cluster-scoped item does not record the namespace that it was rendered for.
        let is_unknown = item.state.cluster_scoped && raw.name().contains("{{");
        raw.text("kind") == kind && (is_unknown || fast::render(raw.name(), &names) == name)
    };
    let is_generated = source.starts_with("generator");
    let declares = |block: &Block| {
        block.raw_items.iter().any(|raw| is_raw(raw))
            || index.is_empty() && block.may_copy(kind, name)
            || is_generated && block.generators.iter().any(|generator| generator.template.contains(kind))
    };
    let is_former = |block: &Block| declares(block) || is_generated && !block.generators.is_empty();
    position(item).filter(|former| spec.resources.get(*former).is_some_and(is_former)).or_else(|| {
        let declaring = spec.resources.iter().enumerate().filter(|(_, block)| declares(block));
        declaring.map(|(position, _)| position).max_by_key(|position| spec.orphans(*position))
    })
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
    fn a_claim_follows_the_policy_of_the_block_that_it_was_removed_from() {
        let parse = |text: &str| object::yaml::parse(text.as_bytes()).unwrap();
        let items = [
            ("PersistentVolumeClaim", "alone", 0, "Remove"),
            ("PersistentVolumeClaim", "beside", 1, "Remove"),
            ("ConfigMap", "settings", 1, "Remove"),
            ("ConfigMap", "archive", 2, "Orphan"),
        ];
        let items = items.map(|(kind, name, block, deletion)| {
            let status = format!("{{policy: {{deletion: {deletion}}}}}");
            Item::read(&parse(&format!("{{kind: {kind}, name: {name}, origin: {block}/raw-0, status: {status}}}")))
                .unwrap()
        });
        let block = |text: &&str| {
            let (deletion, name) = text.split_once(' ').unwrap();
            let kind =
                items.iter().find(|it| it.identity.name == name).map_or("A", |it| it.identity.kind.kind.as_str());
            format!("{{policy: {{deletion: {deletion}}}, rawItems: [{{kind: {kind}, metadata: {{name: {name}}}}}]}}")
        };
        for (blocks, expected) in [
            (&["Orphan alone", "Remove settings"][..], &["alone"][..]),
            (&["Orphan new", "Remove settings"], &["alone"]),
            (&["Remove alone", "Orphan settings"], &["beside"]),
            (&["Orphan settings"], &["beside"]),
            (&["Remove new", "Orphan new"], &["beside"]),
            (&["Remove settings", "Orphan new"], &[]),
            (&["Orphan archive"], &[]),
            (&[], &[]),
        ] {
            let spec = parse(&format!("resources: [{}]", blocks.iter().map(block).collect::<Vec<_>>().join(", ")));
            let spec: Spec = runtime::internal::typed::read(&spec).unwrap();
            let late = late_orphans(&spec, &Rules::default(), &items.each_ref());
            assert_eq!(late.iter().map(|item| item.identity.name.as_str()).collect::<Vec<_>>(), expected, "{blocks:?}");
        }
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
