//! Writes to a replication: its finalizer, its status, and the pages of its inventory.

use super::inventory::{Change, Inventory, Key, Limits, key};
use crate::api::INVENTORY_PAGES;
use crate::api::labels::FINALIZER;
use crate::generated::ignore_gone;
use crate::resources::inventory::stored_items;
use crate::resources::pages;
use client::{Api, BoxFuture, Client, DeleteParams, Error, ListParams, Patch, PatchParams};
use futures_util::{StreamExt, TryStreamExt, stream};
use keeper::{Item, Journal};
use kinds::read::Read;
use object::{Map, Value, json, map};
use parking_lot::Mutex;
use runtime::status;
use std::collections::BTreeSet;
use std::sync::atomic::{AtomicBool, Ordering};

/// The finalizer of older versions.
const LEGACY_FINALIZER: &str = "capsule.clastix.io/resources";
/// The number of pages that are read in one request, and that are written at the same time.
const PAGES_AT_ONCE: u16 = 8;
/// Starts the error for an inventory that needs pages, if the manager cannot use them.
const NO_PAGES: &str = "the inventory has outgrown the status, and InventoryPages are not available";

/// Returns whether an error means that an inventory cannot grow further.
pub fn lacks_pages(error: &Error) -> bool {
    matches!(error, Error::Content(message) if message.starts_with(NO_PAGES))
}

/// Reads the inventory of a parent.
pub async fn read_inventory(client: &Client, parent: &Value) -> Result<Inventory, Error> {
    let mut inventory = Inventory::new(stored_items(parent.sub("status")), pages::is_paged(parent));
    let mut params = ListParams { limit: PAGES_AT_ONCE.into(), ..pages::of_parent(parent.meta_str("uid")) };
    while inventory.is_paged() {
        let list = match client.api(&INVENTORY_PAGES).list("", &params).await {
            Err(error) if error.is_unserved() => break,
            list => list?,
        };
        list.items.iter().for_each(|page| add_page(&mut inventory, page));
        if list.continue_token.is_empty() {
            break;
        }
        params.continue_token = list.continue_token;
    }
    Ok(inventory)
}

fn add_page(inventory: &mut Inventory, page: &Value) {
    if let Some(number) = pages::number(page) {
        inventory.add_stored(number, page.meta_str("resourceVersion"), stored_items(page.sub("spec")));
    }
}

/// Returns whether the stored pages of a parent are still those of an inventory.
pub async fn is_current(client: &Client, parent: &Value, inventory: &Inventory) -> Result<bool, Error> {
    let stored = pages::list_metadata(client, pages::of_parent(parent.meta_str("uid"))).await?;
    let versions = stored.iter().filter_map(|page| Some((pages::number(page)?, page.meta_str("resourceVersion"))));
    Ok(inventory.versions() == versions.collect())
}

/// The writer of a parent, for one reconciliation.
pub struct Record<'a> {
    api: &'a Api,
    /// The parent as the reconciliation found it.
    pub object: &'a Value,
    /// The status as it was last read or written.
    status: Mutex<Option<Value>>,
    has_finalizer: AtomicBool,
}

impl<'a> Record<'a> {
    pub fn new(api: &'a Api, object: &'a Value) -> Self {
        let finalizers = object.meta_list("finalizers");
        let has_finalizer = (finalizers.contains(&FINALIZER) && !finalizers.contains(&LEGACY_FINALIZER)).into();
        Record { api, object, status: Mutex::new(object.get("status").cloned()), has_finalizer }
    }

    /// Writes the fields of the status that differ.
    pub async fn status(&self, mut wanted: Map) -> Result<(), Error> {
        // Capsule's schema requires the size in every status.
        if !self.status.lock().as_ref().is_some_and(|status| status.has("size")) {
            wanted.get_or_insert("size", || Value::Int(0));
        }
        let patch = status::difference(self.status.lock().as_ref(), wanted);
        match patch {
            Some(patch) => self.patch(patch, &PatchParams::status()).await,
            None => Ok(()),
        }
    }

    /// Adds or removes the finalizer. That of older versions is always removed.
    pub async fn set_finalizer(&self, is_wanted: bool) -> Result<(), Error> {
        if is_wanted && self.has_finalizer.load(Ordering::Relaxed) {
            return Ok(());
        }
        let live = self.api.get(self.object.namespace(), self.object.name()).await?;
        let current = live.meta_list("finalizers");
        let mut next = current.clone();
        next.retain(|finalizer| ![FINALIZER, LEGACY_FINALIZER].contains(finalizer));
        next.extend(is_wanted.then_some(FINALIZER));
        if next.len() != current.len() || !current.iter().all(|finalizer| next.contains(finalizer)) {
            let metadata = map! { "finalizers" => next, "resourceVersion" => live.meta_str("resourceVersion") };
            self.patch(map! { "metadata" => metadata }.into(), &PatchParams::default()).await?;
        }
        self.has_finalizer.store(is_wanted, Ordering::Relaxed);
        Ok(())
    }

    async fn patch(&self, patch: Value, params: &PatchParams) -> Result<(), Error> {
        let (namespace, name) = (self.object.namespace(), self.object.name());
        // NotFound must stop the reconciliation: nothing would ever delete the objects of a parent that is gone.
        let mut written = self.api.patch(namespace, name, &Patch::Merge(patch), params).await?;
        *self.status.lock() = written.remove_at(&["status"]);
        Ok(())
    }
}

/// Keeps an inventory and its stored form equal. After an error they may differ, so the inventory must be read again.
pub struct Store<'a> {
    record: &'a Record<'a>,
    pub inventory: Mutex<Inventory>,
    pub limits: Limits,
    /// The bytes that the status has for items.
    room: usize,
}

impl<'a> Store<'a> {
    /// Creates the store. `tenants` is the `status.selectedTenants` that the parent is going to have.
    pub fn new(record: &'a Record<'a>, inventory: Inventory, limits: Limits, tenants: &[String]) -> Self {
        let sizes = |fields: &Map, skipped: &[&str]| -> usize {
            let counted = fields.iter().filter(|(name, _)| !skipped.contains(name));
            counted.map(|(_, value)| json::to_vec(value).len()).sum()
        };
        let parent = record.object;
        let used = parent.as_object().map_or(0, |fields| sizes(fields, &["status"]))
            + sizes(parent.members("status"), &["processedItems", "selectedTenants", "conditions"])
            + tenants.iter().map(|name| name.len() + 3).sum::<usize>();
        Store { record, inventory: Mutex::new(inventory), limits, room: limits.parent_bytes.saturating_sub(used) }
    }

    /// Returns the journal for a run over some items.
    pub fn journal(&self, items: &[Item]) -> SliceJournal<'_> {
        SliceJournal { store: self, keys: Mutex::new(items.iter().map(key).collect()) }
    }

    /// Stores the changes of the inventory, together with other fields of the status.
    pub async fn save(&self, mut status: Map) -> Result<(), Error> {
        let (was_paged, is_paged, changes) = {
            let mut inventory = self.inventory.lock();
            let was_paged = inventory.is_paged();
            inventory.arrange(self.room, &self.limits);
            status.insert("processedItems", inventory.head());
            status.insert("size", i64::try_from(inventory.len()).unwrap_or(i64::MAX));
            (was_paged, inventory.is_paged(), inventory.take_changes())
        };
        if is_paged && !was_paged {
            self.delete_pages().await.map_err(|error| match error.is_unserved() || error.is_forbidden() {
                true => Error::Content(format!("{NO_PAGES}: {error}")),
                false => error,
            })?;
        }
        let writes: Vec<_> = changes.into_iter().map(|change| self.write_page(change)).collect();
        stream::iter(writes).buffer_unordered(PAGES_AT_ONCE.into()).try_collect::<()>().await?;
        self.record.status(status).await?;
        if was_paged
            && !is_paged
            && let Err(error) = self.delete_pages().await
            && !error.is_unserved()
        {
            tracing::warn!(%error, "failed to delete unused InventoryPages; the next start deletes them");
        }
        Ok(())
    }

    async fn delete_pages(&self) -> Result<(), Error> {
        pages::delete(self.record.api.client(), pages::of_parent(self.record.object.meta_str("uid")), |_| false).await
    }

    async fn write_page(&self, Change { number, version, items }: Change) -> Result<(), Error> {
        let (api, is_empty) = (self.record.api.client().api(&INVENTORY_PAGES), items.is_empty());
        let mut page = pages::build(self.record.object, number, items);
        let written = match (version.as_str(), is_empty) {
            ("", true) => Value::Null,
            ("", false) => api.create("", &page).await?,
            (_, true) => {
                let params = DeleteParams { resource_version: version, ..DeleteParams::default() };
                ignore_gone(api.delete("", page.name(), &params).await).map(|()| Value::Null)?
            }
            (_, false) => {
                page.set_at(&["metadata", "resourceVersion"], version.into());
                api.update(&page).await?
            }
        };
        self.inventory.lock().set_version(number, written.meta_str("resourceVersion").to_owned());
        Ok(())
    }
}

/// Records the items of a run that covers a part of the inventory.
pub struct SliceJournal<'a> {
    store: &'a Store<'a>,
    /// The items that the part consists of.
    keys: Mutex<BTreeSet<Key>>,
}

impl SliceJournal<'_> {
    /// Replaces the part in memory. [`Store::save`] stores it.
    pub fn replace(&self, items: &[Item]) {
        let Store { inventory, limits, room, .. } = self.store;
        inventory.lock().replace(&mut self.keys.lock(), items, *room, limits);
    }
}

impl Journal for SliceJournal<'_> {
    fn record<'a>(&'a self, items: &'a [Item]) -> BoxFuture<'a, Result<(), Error>> {
        Box::pin(async move {
            self.store.record.set_finalizer(true).await?;
            self.replace(items);
            self.store.save(Map::new()).await
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_stored_paged_inventory_is_read_whole_and_written_back_unchanged() {
        let stored = json::parse(include_bytes!("pages.fixture.json")).unwrap();
        let parent = stored.sub("parent");
        assert!(pages::is_paged(parent));
        let mut inventory = Inventory::new(stored_items(parent.sub("status")), true);
        stored.list("pages").iter().for_each(|page| add_page(&mut inventory, page));
        let names: Vec<String> = inventory.items().map(|item| item.identity.object().to_string()).collect();
        assert_eq!(names, ["ConfigMap solar-a/settings", "ConfigMap solar-b/settings", "Secret solar-b/key"]);
        assert_eq!(inventory.head(), parent.sub("status").list("processedItems"));
        assert_eq!(inventory.versions(), [(1, "41"), (3, "57")].into());
        for page in stored.list("pages") {
            let items = stored_items(page.sub("spec")).iter().map(Item::to_value).collect();
            let mut built = pages::build(parent, pages::number(page).unwrap(), items);
            built.set_at(&["metadata", "resourceVersion"], page.meta_str("resourceVersion").into());
            assert_eq!(&built, page);
        }
    }
}
