//! Writes to a replication: its finalizer, its status, and the pages of its inventory.

use super::inventory::{Change, Inventory, Key, Limits, key};
use crate::api::INVENTORY_PAGES;
use crate::api::labels::FINALIZER;
use crate::api::replication::Stored;
use crate::generated::ignore_gone;
use crate::resources::inventory::{status_items, stored_items};
use crate::resources::pages;
use client::{BoxFuture, Client, DeleteParams, ListParams, Patch, PatchParams};
use futures_util::{StreamExt, TryStreamExt, stream};
use keeper::internal::{Holds, restore};
use keeper::{Item, Journal};
use kinds::read::Read;
use object::{Map, Value, json};
use parking_lot::Mutex;
use runtime::internal::controller::{Error, Handle};
use runtime::internal::for_each_served;
use runtime::status;
use std::collections::BTreeSet;
use std::sync::OnceLock;

/// The finalizer of older versions.
const LEGACY_FINALIZER: &str = "capsule.clastix.io/resources";
/// The number of parents, each with a large inventory, that are listed in one request.
pub const PARENTS_AT_ONCE: u32 = 50;
/// The number of pages that are read in one request, and that are written at the same time.
const PAGES_AT_ONCE: u16 = 8;

/// Reads the inventory of a parent.
pub async fn read_inventory(client: &Client, parent: &Value, stored: &Stored) -> Result<Inventory, client::Error> {
    let mut inventory = Inventory::new(status_items(parent), stored.status.is_paged());
    if inventory.is_paged() {
        let params = ListParams { limit: PAGES_AT_ONCE.into(), ..pages::of_parent(&stored.metadata.uid) };
        for_each_served(&client.api(&INVENTORY_PAGES), "", params, |page| add_page(&mut inventory, &page)).await?;
    }
    Ok(inventory)
}

fn add_page(inventory: &mut Inventory, page: &Value) {
    if let Some((number, version)) = pages::version(page).filter(|_| !restore::is_restored(page)) {
        inventory.add_stored(number, &version, stored_items(page.sub("spec")));
    }
}

/// Returns whether the stored pages of a parent are still those of an inventory.
pub async fn is_current(client: &Client, uid: &str, inventory: &Inventory) -> Result<bool, Error> {
    let stored = pages::list_metadata(client, pages::of_parent(uid)).await?;
    let versions: Vec<_> = stored.iter().filter_map(pages::version).collect();
    Ok(inventory.versions() == versions.iter().map(|(number, version)| (*number, version.as_str())).collect())
}

/// Writes the fields of a status that differ. Fails if another client has written the status, which has the inventory.
pub async fn write_status(parent: &Handle, wanted: Map) -> Result<(), Error> {
    write_status_at(parent, wanted, None).await
}

/// Runs [`write_status`], and also fails if the parent no longer has a given `generation`.
async fn write_status_at(parent: &Handle, mut wanted: Map, generation: Option<i64>) -> Result<(), Error> {
    let before = parent.latest();
    let known = before.sub("status");
    // Capsule's schema requires the size in every status.
    if !known.has("size") {
        wanted.get_or_insert("size", || Value::Int(0));
    }
    let patch = status::difference(Some(known), wanted).map(Patch::Merge);
    let is_edited = |latest: &Value| generation.is_some_and(|it| it != status::generation(latest));
    let build = |latest: &Value| match latest.sub("status") == known && !is_edited(latest) {
        true => Ok(patch.clone()),
        false => Err(Error::Stale(parent.describe())),
    };
    parent.write(&PatchParams::status(), &build).await
}

/// Adds or removes the finalizer. That of older versions is always removed.
pub async fn set_finalizer(parent: &Handle, is_wanted: bool) -> Result<(), Error> {
    parent.set_finalizer(FINALIZER, is_wanted).await?;
    parent.set_finalizer(LEGACY_FINALIZER, false).await
}

/// Keeps an inventory and its stored form equal. After an error they may differ, so the inventory must be read again.
pub struct Store<'a> {
    parent: &'a Handle,
    stored: &'a Stored,
    /// Receives the reason if the inventory needs pages that the manager cannot use.
    obstacle: &'a OnceLock<String>,
    pub inventory: Mutex<Inventory>,
    pub limits: Limits,
    /// The bytes that the status has for items.
    room: usize,
    /// The generation that has changed an item from `Orphan` to `Remove`. Admission accepts the removal of an item that
    /// is stored as an orphan, so that change must not be stored after a further edit.
    revoking: OnceLock<i64>,
}

impl<'a> Store<'a> {
    /// Creates the store. `tenants` is the `status.selectedTenants` that the parent is going to have.
    pub fn new(
        handle: &'a Handle,
        stored: &'a Stored,
        obstacle: &'a OnceLock<String>,
        inventory: Inventory,
        limits: Limits,
        tenants: &[String],
    ) -> Self {
        let sizes = |fields: &Map, skipped: &[&str]| -> usize {
            let counted = fields.iter().filter(|(name, _)| !skipped.contains(name));
            counted.map(|(_, value)| json::to_vec(value).len()).sum()
        };
        let parent = handle.seen();
        let used = parent.as_object().map_or(0, |fields| sizes(fields, &["status"]))
            + sizes(parent.members("status"), &["processedItems", "selectedTenants", "conditions"])
            + tenants.iter().map(|name| name.len() + 3).sum::<usize>();
        let (inventory, room) = (Mutex::new(inventory), limits.parent_bytes.saturating_sub(used));
        Store { parent: handle, stored, obstacle, inventory, limits, room, revoking: OnceLock::new() }
    }

    /// Returns the journal for a run over some items.
    pub fn journal(&self, items: &[Item]) -> SliceJournal<'_> {
        let keys = items.iter().map(key).collect();
        SliceJournal { store: self, holds: self.inventory.lock().holds(&keys), keys: Mutex::new(keys) }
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
            self.delete_pages().await.inspect_err(|error| {
                if error.is_unserved() || error.is_forbidden() {
                    let reason = "the inventory has outgrown the status, and InventoryPages are not available";
                    self.obstacle.get_or_init(|| format!("{reason}: {error}"));
                }
            })?;
        }
        let revoking = self.revoking.get().copied();
        // The write of a page cannot depend on the parent's version.
        if is_paged && revoking.is_some() && revoking != Some(status::generation(&*self.parent.confirm().await?)) {
            return Err(Error::Stale(self.parent.describe()));
        }
        let writes: Vec<_> = changes.into_iter().map(|change| self.write_page(change)).collect();
        stream::iter(writes).buffer_unordered(PAGES_AT_ONCE.into()).try_collect::<()>().await?;
        write_status_at(self.parent, status, revoking).await?;
        if was_paged
            && !is_paged
            && let Err(error) = self.delete_pages().await
            && !error.is_unserved()
        {
            tracing::warn!(%error, "failed to delete unused InventoryPages; the next start deletes them");
        }
        Ok(())
    }

    async fn delete_pages(&self) -> Result<(), client::Error> {
        pages::delete(self.parent.api().client(), pages::of_parent(&self.stored.metadata.uid), |_| false).await
    }

    async fn write_page(&self, Change { number, version, items }: Change) -> Result<(), Error> {
        let (api, is_empty) = (self.parent.api().client().api(&INVENTORY_PAGES), items.is_empty());
        let mut page = pages::build(self.stored, number, items);
        let mut written = match (version.as_str(), is_empty) {
            ("", true) => Value::Null,
            ("", false) => api.create("", &page).await?,
            (_, true) => {
                let params = DeleteParams { resource_version: version, ..DeleteParams::default() };
                ignore_gone(api.delete("", page.name(), &params).await).map(|()| Value::Null)?
            }
            (_, false) => {
                page.set_at(&["metadata", "resourceVersion"], version.into());
                api.patch("", page.name(), &Patch::Merge(page.clone()), &PatchParams::default()).await?
            }
        };
        if let Some(stamp) = restore::stamping(&written).filter(|_| !is_empty) {
            written = api.patch("", page.name(), &Patch::Merge(stamp), &PatchParams::default()).await?;
        }
        self.inventory.lock().set_version(number, pages::version(&written).unwrap_or_default().1);
        Ok(())
    }
}

/// Records the items of a run that covers a part of the inventory.
pub struct SliceJournal<'a> {
    store: &'a Store<'a>,
    /// The items that the part consists of.
    keys: Mutex<BTreeSet<Key>>,
    /// Their held deletions before the run.
    pub holds: Holds,
}

impl SliceJournal<'_> {
    /// Replaces the part in memory. [`Store::save`] stores it.
    pub fn replace(&self, items: &[Item], holds: &Holds) {
        let Store { inventory, limits, room, revoking, stored, .. } = self.store;
        let mut inventory = inventory.lock();
        if items.iter().any(|item| inventory.is_revoked(item)) {
            revoking.get_or_init(|| stored.metadata.generation);
        }
        inventory.replace(&mut self.keys.lock(), items, holds, *room, limits);
    }
}

impl Journal for SliceJournal<'_> {
    fn record<'a>(&'a self, items: &'a [Item]) -> BoxFuture<'a, Result<(), client::Error>> {
        Box::pin(async move {
            set_finalizer(self.store.parent, true).await?;
            self.replace(items, &self.holds);
            Ok(self.store.save(Map::new()).await?)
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
        let parsed: Stored = runtime::internal::typed::read(parent).unwrap();
        assert!(parsed.status.is_paged());
        let mut inventory = Inventory::new(status_items(parent), true);
        stored.list("pages").iter().for_each(|page| add_page(&mut inventory, page));
        let names: Vec<String> = inventory.items().map(|item| item.identity.object().to_string()).collect();
        assert_eq!(names, ["ConfigMap solar-a/settings", "ConfigMap solar-b/settings", "Secret solar-b/key"]);
        assert_eq!(inventory.head(), parent.sub("status").list("processedItems"));
        assert_eq!(inventory.versions(), [(1, "41"), (3, "57")].into());
        for page in stored.list("pages") {
            let items = stored_items(page.sub("spec")).iter().map(|(item, _)| item.to_value()).collect();
            let mut built = pages::build(&parsed, pages::version(page).unwrap().0, items);
            built.set_at(&["metadata", "resourceVersion"], page.meta_str("resourceVersion").into());
            assert_eq!(&built, page);
        }
    }
}
