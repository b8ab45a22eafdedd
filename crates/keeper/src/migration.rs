//! Adoption of the field managers that Capsule leaves on replicated objects.
//!
//! Capsule names a manager `HASH/NAMESPACE/TENANT/ORIGIN/`; ours ends in a slot number. Renaming the entry transfers the
//! fields, so changed values do not conflict and removed fields are pruned.

use client::Error;
use object::Value;

use crate::applied_keys::rebuilt_managers;
use crate::item::Item;
use crate::names::Naming;
use crate::run::Work;
use crate::{managed, tracking};

impl Work<'_> {
    /// Gives `manager` the fields that Capsule or a backup tool has written for `item`. Returns the object if that has changed it.
    pub(crate) async fn adopt_field_manager(
        &self,
        item: &Item,
        manager: &str,
        live: Option<&Value>,
    ) -> Result<Option<Value>, Error> {
        let is_replication = matches!(self.parent.naming, Naming::Replication { .. });
        let Some(live) = live.filter(|live| is_replication && managed::applied(live, manager).is_none()) else {
            return Ok(None);
        };
        if let Some(managers) = rebuilt_managers(live) {
            let replacement = tracking::operation("replace", &["metadata", "managedFields"], Some(managers));
            return self.patch_tracking(&item.identity, tracking::guarded(live, vec![replacement])).await.map(Some);
        }
        let Some(position) = predecessor(live, item, manager) else { return Ok(None) };
        self.patch_tracking(&item.identity, tracking::rename_manager(live, position, manager)).await.map(Some)
    }
}

/// Returns the position of Capsule's entry for the same parent and tenant, preferring the item's origin.
fn predecessor(live: &Value, item: &Item, manager: &str) -> Option<usize> {
    let (parent, _) = manager.split_once('/')?;
    let entries = live.at(&["metadata", "managedFields"])?.as_array()?.iter().enumerate();
    let candidates = entries.filter_map(|(position, entry)| {
        let mut parts = entry.str_at(&["manager"])?.strip_suffix('/')?.splitn(4, '/');
        let (hash, tenant, origin) = (parts.next()?, parts.nth(1)?, parts.next()?);
        let is_capsule = entry.str_at(&["operation"]) == Some("Apply") && origin.parse::<u32>().is_err();
        (is_capsule && hash == parent && tenant == item.tenant).then_some((origin != item.origin, position))
    });
    candidates.min().map(|(_, position)| position)
}
