//! Verification after a restart from paged lists, instead of a read and a write for each object.
//!
//! A listed object shows which fields each parent has applied, and their values. Only a digest of these is kept. If a
//! parent would apply exactly the same again, the apply would change nothing and is skipped.

use std::hash::{DefaultHasher, Hash, Hasher};

use client::{Client, Error, ListParams};
use object::{Value, json};
use runtime::internal::for_each_listed;

use crate::field_set;
use crate::identity::{Identity, Kind};
use crate::item::Item;
use crate::keeper::{Desired, Keeper};
use crate::run::Work;
use crate::seen::Seen;
use crate::tracking::Others;

/// The number of objects in one response.
const PAGE: u32 = 500;

impl Keeper {
    /// Lists the objects that have been [loaded](Keeper::load). Those of a kind that cannot be listed are verified one
    /// by one later.
    #[doc(hidden)]
    pub async fn verify_from_lists(&self, client: &Client) {
        let kinds = self.shared.index.lock().kinds();
        for kind in kinds {
            if let Err(error) = self.list_kind(client, &kind).await {
                tracing::debug!(%kind, %error, "failed to list a managed kind for verification");
            }
        }
    }

    async fn list_kind(&self, client: &Client, kind: &Kind) -> Result<(), Error> {
        let version = kind.api_version();
        let Some(resource) = client.resource_of(&version, &kind.kind).await? else { return Ok(()) };
        let label_selector = self.shared.options.selector.clone();
        let params = ListParams { label_selector, limit: PAGE, ..ListParams::default() };
        for_each_listed(&client.api(&resource), "", params, |live| {
            let id = Identity { kind: kind.clone(), namespace: live.namespace().into(), name: live.name().into() };
            let digests = applied_digests(&live, &version);
            self.shared.index.lock().listed(&id.object(), &Seen::of(&live), &digests);
        })
        .await
    }
}

impl Work<'_> {
    /// Returns the digest that a list yields for an object to which a target has been applied.
    pub(crate) fn listed_digest(&self, item: &Item, desired: &Desired) -> u64 {
        let mut object = self.marked(desired, None, item.state.created, Others::default());
        for path in [&["kind"][..], &["metadata", "name"], &["metadata", "namespace"]] {
            object.remove_at(path);
        }
        digest(&object)
    }
}

/// Returns each field manager that applied `live` in `version`, with a digest of its fields.
fn applied_digests<'a>(live: &'a Value, version: &str) -> Vec<(&'a str, u64)> {
    let entries = live.at(&["metadata", "managedFields"]).and_then(Value::as_array).unwrap_or_default();
    let digests = entries.iter().filter_map(|entry| {
        let text = |key| entry.str_at(&[key]).unwrap_or_default();
        if (text("operation"), text("apiVersion"), text("subresource")) != ("Apply", version, "") {
            return None;
        }
        let mut applied = field_set::extract(live, entry.get("fieldsV1")?)?;
        applied.set_at(&["apiVersion"], version.into());
        Some((text("manager"), digest(&applied)))
    });
    digests.collect()
}

/// Returns a digest that is never 0.
fn digest(object: &Value) -> u64 {
    let mut hasher = DefaultHasher::new();
    json::to_string(object).hash(&mut hasher);
    hasher.finish().max(1)
}
