//! Writes to a permit. Each names a resource version, so none overwrites a user's transition or reaches a newer permit of
//! the same name.

use crate::api::labels::FINALIZER;
use crate::permit::Phase;
use crate::permit::record::{is_editable, phase};
use client::{Api, BoxFuture, Error, Patch, PatchParams};
use keeper::guard::{WriteError, retry_on_conflict};
use keeper::{Item, Journal};
use object::{Map, Value, map};
use parking_lot::Mutex;
use runtime::internal::confinement::{CONFINED, is_confined};
use runtime::status;
use std::sync::Arc;

/// The writer for one reconciliation.
pub(super) struct Writer<'a> {
    api: &'a Api,
    /// The phase in which the reconciliation found the permit.
    phase: Phase,
    /// Its generation then, if the spec can still be edited.
    generation: Option<i64>,
    /// The permit as it was last read or written.
    latest: Mutex<Arc<Value>>,
}

impl<'a> Writer<'a> {
    pub fn new(api: &'a Api, permit: Arc<Value>) -> Self {
        let generation = is_editable(&permit).then(|| status::generation(&permit));
        Writer { api, phase: phase(&permit), generation, latest: Mutex::new(permit) }
    }

    /// Writes the fields that `wanted` derives from the latest status, unless the phase or the spec has changed. That
    /// change has queued another reconciliation.
    pub async fn status_with(&self, wanted: impl Fn(&Value) -> Map + Sync) -> Result<(), Error> {
        self.patch(&PatchParams::status(), &|permit| {
            let is_edited = self.generation.is_some_and(|generation| generation != status::generation(permit));
            let fields = (phase(permit) == self.phase && !is_edited).then(|| wanted(permit))?;
            status::difference(permit.get("status"), fields)
        })
        .await
    }

    /// Writes fields of the status, unless the phase or the spec has changed.
    pub async fn status(&self, wanted: Map) -> Result<(), Error> {
        self.status_with(|_| wanted.clone()).await
    }

    /// Stores a request while the permit cannot be approved yet. Returns the stored permit, unless its phase has changed.
    pub async fn snapshot(&self, request: &Map) -> Result<Option<Arc<Value>>, Error> {
        self.status(map! { "request" => request.clone() }).await?;
        Ok(Some(self.latest.lock().clone()).filter(|permit| phase(permit) == self.phase))
    }

    /// Writes the inventory in any phase, because the cleanup depends on it.
    pub async fn inventory(&self, inventory: &[Item]) -> Result<(), Error> {
        let items: Vec<Value> = inventory.iter().map(Item::to_value).collect();
        let fields = map! { "size" => i64::try_from(items.len()).unwrap_or(i64::MAX), "processedItems" => items };
        self.patch(&PatchParams::status(), &|permit| status::difference(permit.get("status"), fields.clone())).await
    }

    /// Records that the permit is rendered from a member's template. This outlasts the template.
    pub async fn confine(&self) -> Result<(), Error> {
        let patch: Value = map! { "metadata" => map! { "labels" => map! { CONFINED => "true" } } }.into();
        self.patch(&PatchParams::default(), &|permit| (!is_confined(permit)).then(|| patch.clone())).await
    }

    /// Adds or removes the finalizer.
    pub async fn set_finalizer(&self, is_wanted: bool) -> Result<(), Error> {
        self.patch(&PatchParams::default(), &|permit| {
            let mut finalizers = permit.meta_list("finalizers");
            if finalizers.contains(&FINALIZER) == is_wanted {
                return None;
            }
            finalizers.retain(|finalizer| *finalizer != FINALIZER);
            finalizers.extend(is_wanted.then_some(FINALIZER));
            Some(map! { "metadata" => map! { "finalizers" => finalizers } }.into())
        })
        .await
    }

    /// Sends the merge patch that `build` derives from the latest permit, if any. Fails if the permit no longer exists.
    async fn patch(&self, params: &PatchParams, build: &(dyn Fn(&Value) -> Option<Value> + Sync)) -> Result<(), Error> {
        retry_on_conflict(|_| async {
            let permit = self.latest.lock().clone();
            let Some(mut patch) = build(&permit) else { return Ok(()) };
            patch.set_at(&["metadata", "resourceVersion"], permit.meta_str("resourceVersion").into());
            match self.api.patch(permit.namespace(), permit.name(), &Patch::Merge(patch), params).await {
                Err(error) if error.is_conflict() => {
                    let live = self.api.get(permit.namespace(), permit.name()).await?;
                    if live.meta_str("uid") != permit.meta_str("uid") {
                        return Err(WriteError::Other(error));
                    }
                    *self.latest.lock() = Arc::new(live);
                    return Err(WriteError::Conflict(error));
                }
                written => *self.latest.lock() = Arc::new(written?),
            }
            Ok(())
        })
        .await
    }
}

impl Journal for Writer<'_> {
    fn record<'a>(&'a self, inventory: &'a [Item]) -> BoxFuture<'a, Result<(), Error>> {
        Box::pin(async move {
            self.set_finalizer(true).await?;
            self.inventory(inventory).await
        })
    }
}
