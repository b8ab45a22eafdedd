//! The inventory of a replication, and its division into pages once it has outgrown the status.
//!
//! An item is assigned to a page by the largest size that it can reach, so it never moves to another. Each write of a
//! page therefore stands alone, and a crash between two of them loses no item.

use keeper::internal::{Hold, Holds};
use keeper::{Deletion, Item, ObjectKey};
use object::{Value, json};
use std::collections::{BTreeMap, BTreeSet};

/// The number of the page that is stored in `status.processedItems`.
const HEAD: u32 = 0;
/// The longest message of an item in a paged inventory, in bytes of JSON.
const MESSAGE: usize = 1000;
/// The bytes that an item gains when it is applied for the first time.
const APPLIED: usize = 120;
/// The part of these that its policy takes.
const POLICY: usize = 80;

/// The sizes that govern inventories.
#[derive(Clone, Copy, Debug)]
pub struct Limits {
    /// The bytes that a parent may have, including its inventory.
    pub parent_bytes: usize,
    /// The bytes that the items of a page may reach.
    pub page_bytes: usize,
    /// The number of targets of a paged inventory that are rendered and applied together.
    pub batch: usize,
    /// The most items of a GlobalTenantResource.
    pub global_items: usize,
    /// The most items of a TenantResource.
    pub tenant_items: usize,
}

impl Default for Limits {
    fn default() -> Self {
        Limits {
            // An object can have 1.5 MiB. The rest is for the conditions.
            parent_bytes: (1536 - 48) << 10,
            page_bytes: 384 << 10,
            batch: 250,
            global_items: 100_000,
            tenant_items: 20_000,
        }
    }
}

/// Identifies an item: its object, tenant and slot.
pub type Key = (ObjectKey, String, u32);

/// Returns the key of an item.
pub fn key(item: &Item) -> Key {
    (item.identity.object(), item.tenant.to_string(), item.slot)
}

struct Entry {
    item: Item,
    hold: Option<Hold>,
    page: u32,
    /// The size of the item once it has been applied.
    bytes: usize,
    /// The size that the item takes in its page.
    reserved: usize,
}

#[derive(Default)]
struct Page {
    /// Includes the namespaces of all its items.
    namespaces: BTreeSet<String>,
    reserved: usize,
    /// The resource version, or empty if the page is not stored.
    version: String,
}

/// A page that differs from its stored state.
pub struct Change {
    pub number: u32,
    /// The stored resource version, or empty if the page is new.
    pub version: String,
    /// The new content. An empty page is deleted.
    pub items: Vec<Value>,
}

/// All items of one replication.
#[derive(Default)]
pub struct Inventory {
    /// By namespace. Cluster-scoped items have an empty one.
    entries: BTreeMap<String, BTreeMap<Key, Entry>>,
    pages: BTreeMap<u32, Page>,
    changed: BTreeSet<u32>,
    is_paged: bool,
    len: usize,
    bytes: usize,
}

impl Inventory {
    /// Creates an inventory from `status.processedItems`.
    pub fn new(head: Vec<(Item, Option<Hold>)>, is_paged: bool) -> Self {
        let mut inventory = Inventory { is_paged, ..Inventory::default() };
        inventory.add_stored(HEAD, "", head);
        inventory
    }

    /// Adds a page that was read from the server.
    pub fn add_stored(&mut self, number: u32, version: &str, items: Vec<(Item, Option<Hold>)>) {
        version.clone_into(&mut self.pages.entry(number).or_default().version);
        for (mut item, hold) in items {
            // Inventories written by Capsule have no slots.
            while self.get(&key(&item)).is_some() {
                item.slot = item.slot.wrapping_add(1);
            }
            self.insert(Entry::new(item, hold, number));
        }
    }

    pub fn len(&self) -> usize {
        self.len
    }

    /// Returns whether the items continue outside the status.
    pub fn is_paged(&self) -> bool {
        self.is_paged
    }

    /// Returns whether items have changed since the last call of [`Inventory::take_changes`].
    pub fn is_changed(&self) -> bool {
        !self.changed.is_empty()
    }

    /// Returns the namespaces that have items.
    pub fn namespaces(&self) -> impl Iterator<Item = &str> {
        self.entries.keys().map(String::as_str)
    }

    pub fn in_namespace<'a>(&'a self, namespace: &str) -> impl Iterator<Item = &'a Item> + use<'a> {
        self.entries.get(namespace).into_iter().flat_map(BTreeMap::values).map(|entry| &entry.item)
    }

    pub fn items(&self) -> impl Iterator<Item = &Item> {
        self.entries.values().flat_map(BTreeMap::values).map(|entry| &entry.item)
    }

    /// Returns the first item for an object and a tenant.
    pub fn find(&self, object: &ObjectKey, tenant: &str) -> Option<&Item> {
        let slot = |slot: u32| (object.clone(), tenant.to_owned(), slot);
        let mut entries = self.entries.get(object.namespace.as_str())?.range(slot(0)..=slot(u32::MAX));
        entries.next().map(|(_, entry)| &entry.item)
    }

    /// Returns the held deletions, ordered by namespace.
    pub fn held(&self) -> impl Iterator<Item = (&ObjectKey, &Hold)> {
        self.entries.values().flatten().filter_map(|(key, entry)| Some((&key.0, entry.hold.as_ref()?)))
    }

    /// Returns the held deletions among some items.
    pub fn holds(&self, keys: &BTreeSet<Key>) -> Holds {
        keys.iter().filter_map(|key| Some((key.0.clone(), self.get(key)?.hold.clone()?))).collect()
    }

    /// Returns whether an item has the policy `Remove`, and the inventory has it with `Orphan`.
    pub fn is_revoked(&self, item: &Item) -> bool {
        let deletion = |item: &Item| item.state.policy.map(|policy| policy.deletion);
        deletion(item) == Some(Deletion::Remove)
            && self.get(&key(item)).is_some_and(|entry| deletion(&entry.item) == Some(Deletion::Orphan))
    }

    /// Returns the resource versions of the stored pages, by number.
    pub fn versions(&self) -> BTreeMap<u32, &str> {
        let stored = self.pages.iter().filter(|(_, page)| !page.version.is_empty());
        stored.map(|(number, page)| (*number, page.version.as_str())).collect()
    }

    /// Replaces the items with the keys in `slice` by `items`, and sets `slice` to the keys of these. `room` is the number
    /// of bytes that the status has for items.
    pub fn replace(&mut self, slice: &mut BTreeSet<Key>, items: &[Item], holds: &Holds, room: usize, limits: &Limits) {
        let before = std::mem::replace(slice, items.iter().map(key).collect());
        for gone in before.difference(slice) {
            self.remove(gone);
        }
        for item in items {
            let (key, mut item) = (key(item), item.clone());
            if self.is_paged {
                shorten(&mut item.state.message);
            }
            let hold = holds.get(&key.0).cloned();
            if self.get(&key).is_some_and(|entry| entry.item == item && entry.hold == hold) {
                continue;
            }
            let mut entry = Entry::new(item, hold, HEAD);
            entry.page = match self.remove(&key) {
                Some(old) => old.page,
                None => self.find_page(entry.reserved, room, limits),
            };
            self.changed.insert(entry.page);
            self.insert(entry);
        }
    }

    /// Divides the inventory into pages if it exceeds `room`, and joins them when it fits again with a margin.
    pub fn arrange(&mut self, room: usize, limits: &Limits) {
        let is_paged = self.bytes > if self.is_paged { room / 4 * 3 } else { room };
        if is_paged == self.is_paged {
            return;
        }
        let old = std::mem::replace(self, Inventory { is_paged, ..Inventory::default() });
        for Entry { mut item, hold, .. } in old.entries.into_values().flat_map(BTreeMap::into_values) {
            shorten(&mut item.state.message);
            let mut entry = Entry::new(item, hold, HEAD);
            entry.page = self.find_page(entry.reserved, room, limits);
            self.changed.insert(entry.page);
            self.insert(entry);
        }
    }

    /// Returns the pages outside the status that have to be written.
    pub fn take_changes(&mut self) -> Vec<Change> {
        let changed = std::mem::take(&mut self.changed).into_iter().filter(|number| *number != HEAD);
        let change = |number| {
            let version = self.pages.get(&number).map(|page| page.version.clone()).unwrap_or_default();
            Change { number, version, items: self.content(number) }
        };
        changed.map(change).collect()
    }

    /// Records the resource version of a page that was written, or an empty one if it was deleted.
    pub fn set_version(&mut self, number: u32, version: String) {
        self.pages.entry(number).or_default().version = version;
    }

    /// Returns `status.processedItems`.
    pub fn head(&mut self) -> Vec<Value> {
        self.content(HEAD)
    }

    fn content(&mut self, number: u32) -> Vec<Value> {
        let Some(page) = self.pages.get_mut(&number) else { return Vec::new() };
        let mut items = Vec::new();
        page.namespaces.retain(|namespace| {
            let (count, entries) = (items.len(), self.entries.get(namespace).into_iter().flat_map(BTreeMap::values));
            items.extend(entries.filter(|entry| entry.page == number).map(|entry| entry.item.clone()));
            items.len() > count
        });
        Item::sort(&mut items);
        items.iter().map(|item| stored(item, self.get(&key(item)).and_then(|entry| entry.hold.as_ref()))).collect()
    }

    /// Returns the first page with enough space. The head never holds all items of a paged inventory, because it takes
    /// less than [`Inventory::arrange`] joins.
    fn find_page(&self, bytes: usize, room: usize, limits: &Limits) -> u32 {
        let fits = |number: &u32| match (*number, self.pages.get(number).map_or(0, |page| page.reserved)) {
            (HEAD, used) => !self.is_paged || used + bytes <= limits.page_bytes.min(room / 2),
            (_, used) => used == 0 || used + bytes <= limits.page_bytes,
        };
        (HEAD..u32::MAX).find(fits).unwrap_or(u32::MAX)
    }

    fn get(&self, key: &Key) -> Option<&Entry> {
        self.entries.get(key.0.namespace.as_str())?.get(key)
    }

    fn insert(&mut self, entry: Entry) {
        let (page, namespace) = (self.pages.entry(entry.page).or_default(), entry.item.identity.namespace.to_string());
        page.reserved += entry.reserved;
        page.namespaces.insert(namespace.clone());
        self.len += 1;
        self.bytes += entry.bytes;
        self.entries.entry(namespace).or_default().insert(key(&entry.item), entry);
    }

    fn remove(&mut self, key: &Key) -> Option<Entry> {
        let namespace = key.0.namespace.as_str();
        let entries = self.entries.get_mut(namespace)?;
        let entry = entries.remove(key)?;
        if entries.is_empty() {
            self.entries.remove(namespace);
        }
        self.pages.get_mut(&entry.page)?.reserved -= entry.reserved;
        self.changed.insert(entry.page);
        self.len -= 1;
        self.bytes -= entry.bytes;
        Some(entry)
    }
}

impl Entry {
    fn new(item: Item, hold: Option<Hold>, page: u32) -> Self {
        let growth = match item.state.policy {
            _ if item.state.ready.is_some() => 0,
            Some(_) => APPLIED - POLICY,
            None => APPLIED,
        };
        let bytes = json::to_vec(&stored(&item, hold.as_ref())).len() + 1 + growth;
        let reserved = bytes.saturating_sub(item.state.message.len()) + MESSAGE;
        Entry { item, hold, page, bytes, reserved }
    }
}

/// Returns the entry of `processedItems`.
fn stored(item: &Item, hold: Option<&Hold>) -> Value {
    let mut entry = item.to_value();
    hold.iter().for_each(|hold| hold.write(&mut entry));
    entry
}

/// Cuts a message to [`MESSAGE`] bytes of JSON.
fn shorten(message: &mut String) {
    let mut bytes = 0;
    let end = message.char_indices().find(|(_, character)| {
        bytes += match character {
            '"' | '\\' => 2,
            '\0'..' ' | '<' | '>' | '&' | '\u{2028}' | '\u{2029}' => 6,
            other => other.len_utf8(),
        };
        bytes > MESSAGE
    });
    message.truncate(end.map_or(message.len(), |(at, _)| at));
}

#[cfg(test)]
mod tests {
    use super::*;
    use keeper::{Identity, Kind};

    const ROOM: usize = 20_000;

    fn items(namespace: &str, count: usize) -> Vec<Item> {
        let item = |i| {
            let kind = Kind::new("v1", "ConfigMap");
            let identity = Identity { kind, namespace: namespace.into(), name: format!("c{i}").into() };
            Item { identity, ..Item::default() }
        };
        (0..count).map(item).collect()
    }

    /// Replaces the items of a namespace, and returns the pages to write.
    fn put(inventory: &mut Inventory, namespace: &str, items: &[Item]) -> Vec<Change> {
        let limits = Limits { page_bytes: 12_000, ..Limits::default() };
        let mut slice = inventory.in_namespace(namespace).map(key).collect();
        inventory.replace(&mut slice, items, &Holds::new(), ROOM, &limits);
        inventory.arrange(ROOM, &limits);
        inventory.take_changes()
    }

    #[test]
    fn pages_hold_what_outgrows_the_status_until_it_fits_again() {
        let mut inventory = Inventory::default();
        assert!(put(&mut inventory, "a", &items("a", 50)).is_empty());
        assert_eq!((inventory.is_paged(), inventory.head().len()), (false, 50));
        let paged: usize = put(&mut inventory, "b", &items("b", 50)).iter().map(|page| page.items.len()).sum();
        assert_eq!((inventory.is_paged(), paged + inventory.head().len(), inventory.len()), (true, 100, 100));
        assert!(put(&mut inventory, "b", &items("b", 50)).is_empty());
        assert_eq!(put(&mut inventory, "c", &items("c", 1)).len(), 1);
        assert!(put(&mut inventory, "b", &[]).is_empty());
        assert_eq!((inventory.is_paged(), inventory.head().len()), (false, 51));
    }

    #[test]
    fn long_messages_neither_move_an_item_nor_overfill_its_page() {
        let (mut inventory, mut items) = (Inventory::default(), items("a", 100));
        let counts = |pages: &[Change]| pages.iter().map(|page| (page.number, page.items.len())).collect::<Vec<_>>();
        let before = put(&mut inventory, "a", &items);
        items.iter_mut().for_each(|item| item.state.message = "\u{1}ü\"".repeat(9000));
        let after = put(&mut inventory, "a", &items);
        assert_eq!(counts(&after), counts(&before));
        assert!(after.into_iter().all(|page| json::to_vec(&page.items.into()).len() <= 12_000));
    }
}
