//! InventoryPages, the cluster-scoped objects in which a replication's inventory continues.
//!
//! Pages count only while the parent's `status.size` exceeds the length of its `status.processedItems`. One write of the
//! status therefore switches between the two forms, and pages that a crash left behind are ignored.
//!
//! A page has no owner reference, because the garbage collector would delete it before its items are released.
//!
//! A page that a backup tool has restored does not count. Its parent had given it up, so no edit has removed the objects that
//! have returned with it.

use crate::api::metadata::Uid;
use crate::api::replication::{Page, PageParent, Stored};
use crate::api::{INVENTORY_PAGES, discovery};
use crate::generated::ignore_gone;
use client::{Client, DeleteParams, Error, ListParams};
use keeper::internal::restore;
use object::{Value, map};
use runtime::internal::typed;

/// The label that holds the UID of a page's parent.
pub const PARENT: &str = "tenancy.stanchion.dev/parent";

/// Returns the number and the resource version of a page.
pub fn version(page: &Value) -> Option<(u32, String)> {
    let Page { metadata, .. } = typed::read(page).ok()?;
    Some((metadata.name.rsplit_once('-')?.1.parse().ok().filter(|number| *number > 0)?, metadata.resource_version))
}

/// Returns the page of a parent with a number above zero.
pub fn build(parent: &Stored, number: u32, items: Vec<Value>) -> Value {
    let (uid, namespace, name) = (parent.metadata.uid.as_str(), &parent.metadata.namespace, &parent.metadata.name);
    let reference = PageParent { kind: parent.kind().to_owned(), namespace: namespace.clone(), name: name.clone() };
    map! {
        "apiVersion" => INVENTORY_PAGES.api_version(),
        "kind" => &*INVENTORY_PAGES.kind,
        "metadata" => map! { "name" => format!("{uid}-{number}"), "labels" => map! { PARENT => uid } },
        "spec" => map! { "parent" => typed::write(&reference), "processedItems" => items },
    }
    .into()
}

/// Returns the parameters that select the pages of the parent with a UID.
pub fn of_parent(uid: &str) -> ListParams {
    ListParams { label_selector: format!("{PARENT}={uid}"), ..ListParams::default() }
}

/// Lists the metadata of pages.
pub async fn list_metadata(client: &Client, params: ListParams) -> Result<Vec<Value>, Error> {
    discovery::list(client, &INVENTORY_PAGES, "", ListParams { metadata_only: true, ..params }).await
}

/// Deletes the pages that `params` select, except those of the parents whose UID `is_needed` accepts.
pub async fn delete(client: &Client, params: ListParams, is_needed: impl Fn(&str) -> bool) -> Result<(), Error> {
    for page in list_metadata(client, params).await? {
        if page.label(PARENT).is_some_and(|uid| !is_needed(uid)) {
            ignore_gone(client.api(&INVENTORY_PAGES).delete("", page.name(), &DeleteParams::default()).await)?;
        }
    }
    Ok(())
}

/// Deletes the pages of a parent that a backup tool has restored, which frees their names.
pub async fn delete_restored(client: &Client, uid: &str) -> Result<(), Error> {
    for page in list_metadata(client, of_parent(uid)).await?.into_iter().filter(restore::is_restored) {
        let params = DeleteParams::default().with_uid(page.uid());
        ignore_gone(client.api(&INVENTORY_PAGES).delete("", page.name(), &params).await)?;
    }
    Ok(())
}
