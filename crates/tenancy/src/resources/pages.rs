//! InventoryPages, the cluster-scoped objects in which a replication's inventory continues.
//!
//! Pages count only while the parent's `status.size` exceeds the length of its `status.processedItems`. One write of the
//! status therefore switches between the two forms, and pages that a crash left behind are ignored.
//!
//! A page has no owner reference, because the garbage collector would delete it before its items are released.

use crate::api::replication::Status;
use crate::api::{INVENTORY_PAGES, discovery};
use crate::generated::ignore_gone;
use client::{Client, DeleteParams, Error, ListParams};
use kinds::read::Read;
use object::{Value, map};
use runtime::internal::typed;

/// The label that holds the UID of a page's parent.
pub const PARENT: &str = "tenancy.stanchion.dev/parent";

/// Returns whether a parent's inventory continues in pages.
pub fn is_paged(parent: &Value) -> bool {
    typed::read(parent.sub("status")).is_ok_and(|status: Status| status.is_paged())
}

/// Returns the number of a page.
pub fn number(page: &Value) -> Option<u32> {
    page.name().rsplit_once('-')?.1.parse().ok().filter(|number| *number > 0)
}

/// Returns the page of a parent with a number above zero.
pub fn build(parent: &Value, number: u32, items: Vec<Value>) -> Value {
    let uid = parent.meta_str("uid");
    let mut reference = map! { "kind" => parent.text("kind"), "name" => parent.name() };
    if !parent.namespace().is_empty() {
        reference.insert("namespace", parent.namespace());
    }
    map! {
        "apiVersion" => INVENTORY_PAGES.api_version(),
        "kind" => &*INVENTORY_PAGES.kind,
        "metadata" => map! { "name" => format!("{uid}-{number}"), "labels" => map! { PARENT => uid } },
        "spec" => map! { "parent" => reference, "processedItems" => items },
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
