//! Writes that are conditional on the observed state.

use crate::conflict::ATTEMPTS;
use crate::error::{Error, ignore_gone};
use crate::live::Live;
use crate::status::is_deleted;
use client::{Api, DeleteParams, Patch, PatchParams, WriteParams};
use object::{Map, Value, map};
use parking_lot::Mutex;
use std::sync::Arc;

/// One object, identified by its UID. Every write names a resource version, so that none overwrites another client's
/// change or reaches a later object of the same name. Writes fail with [`Error::Gone`] once the object no longer exists.
#[derive(Debug)]
pub struct Handle {
    api: Api,
    seen: Arc<Value>,
    latest: Mutex<Arc<Value>>,
    /// The `managedFields` of the last response.
    managed_fields: Mutex<Option<Value>>,
}

enum Request<'a> {
    Patch(Patch, &'a PatchParams),
    /// The object and a subresource.
    Update(Value, &'a str),
}

impl Handle {
    /// Returns the handle of an object from a cache or a response.
    pub fn new(api: &Api, object: impl Into<Arc<Value>>) -> Self {
        let seen = object.into();
        Handle { api: api.clone(), latest: Mutex::new(seen.clone()), managed_fields: Mutex::default(), seen }
    }

    /// Returns the API of the object's resource.
    pub fn api(&self) -> &Api {
        &self.api
    }

    /// Returns `NAMESPACE/NAME`, or `NAME`.
    pub fn key(&self) -> String {
        client::cache::key(&self.seen)
    }

    /// Returns the object that the handle was made from.
    pub fn seen(&self) -> &Arc<Value> {
        &self.seen
    }

    /// Returns the object as the handle last read or wrote it. After a conflict, that includes other clients' changes.
    pub fn latest(&self) -> Arc<Value> {
        self.latest.lock().clone()
    }

    /// Returns the `managedFields`, which no cache has. Reads them unless a response has had them.
    pub async fn managed_fields(&self) -> Result<Value, client::Error> {
        if let Some(known) = self.managed_fields.lock().clone() {
            return Ok(known);
        }
        let live = self.api.find(self.seen.namespace(), self.seen.name()).await?;
        Ok(live.and_then(|mut live| live.remove_at(&["metadata", "managedFields"])).unwrap_or_default())
    }

    /// Reads the object from the server.
    pub async fn confirm(&self) -> Result<Live, Error> {
        let live = Live::read(&self.api, self.seen.namespace(), self.seen.name()).await?;
        let live = live.filter(|live| live.meta_str("uid") == self.seen.meta_str("uid"));
        let live = live.ok_or_else(|| Error::Gone(self.describe()))?;
        self.remember(Value::clone(&live));
        Ok(live)
    }

    /// Sends the merge patch that `build` derives from the latest object, if any. After a conflict it reads the object,
    /// and calls `build` again.
    pub async fn patch(&self, build: impl Fn(&Value) -> Option<Value> + Sync) -> Result<(), Error> {
        self.write(&PatchParams::default(), &|latest| Ok(build(latest).map(Patch::Merge))).await
    }

    /// Like [`Handle::patch`], for the `status` subresource.
    pub async fn patch_status(&self, build: impl Fn(&Value) -> Option<Value> + Sync) -> Result<(), Error> {
        self.write(&PatchParams::status(), &|latest| Ok(build(latest).map(Patch::Merge))).await
    }

    /// Replaces the status, if it differs. Fails with [`Error::Stale`] if another client has changed the status.
    pub async fn set_status(&self, status: Map) -> Result<(), Error> {
        let (before, status) = (self.latest(), Value::from(status));
        self.write(&PatchParams::status(), &|latest| match latest.get("status") {
            stored if stored == Some(&status) => Ok(None),
            stored if stored != before.get("status") => Err(Error::Stale(self.describe())),
            _ => Ok(Some(Patch::Json(
                vec![map! { "op" => "add", "path" => "/status", "value" => status.clone() }].into(),
            ))),
        })
        .await
    }

    /// Adds or removes a finalizer. Success in adding one means that the object cannot disappear unnoticed.
    pub async fn set_finalizer(&self, name: &str, is_wanted: bool) -> Result<(), Error> {
        let build = |latest: &Value| {
            let mut finalizers = latest.meta_list("finalizers");
            if finalizers.contains(&name) == is_wanted {
                return Ok(None);
            } else if is_wanted && is_deleted(latest) {
                return Err(Error::Gone(self.describe()));
            }
            finalizers.retain(|finalizer| *finalizer != name);
            finalizers.extend(is_wanted.then_some(name));
            Ok(Some(Patch::Merge(map! { "metadata" => map! { "finalizers" => finalizers } }.into())))
        };
        let outcome = self.write(&PatchParams::default(), &build).await;
        if is_wanted { outcome } else { ignore_gone(outcome) }
    }

    /// Sends a patch of any type, which `build` derives from the latest object. `build` can abort with an error.
    pub async fn write(
        &self,
        params: &PatchParams,
        build: &(dyn Fn(&Value) -> Result<Option<Patch>, Error> + Sync),
    ) -> Result<(), Error> {
        self.retry(&|latest| Ok(build(latest)?.map(|patch| Request::Patch(patch, params)))).await
    }

    /// Replaces the object, or one of its subresources, with the edited copy that `build` returns, if any.
    pub async fn update(&self, subresource: &str, build: impl Fn(&Value) -> Option<Value> + Sync) -> Result<(), Error> {
        self.retry(&|latest| Ok(build(latest).map(|object| Request::Update(object, subresource)))).await
    }

    /// Deletes the object. Returns `false` if it is gone, or no longer has the version that `params` may name. A decision
    /// that can lose data needs [`Live::delete`] or such a version.
    pub async fn delete(&self, params: DeleteParams) -> Result<bool, client::Error> {
        match self
            .api
            .delete(self.seen.namespace(), self.seen.name(), &params.with_uid(self.seen.meta_str("uid")))
            .await
        {
            Ok(_) => Ok(true),
            Err(error) if error.is_not_found() || error.is_conflict() => Ok(false),
            Err(error) => Err(error),
        }
    }

    async fn retry<'a>(
        &self,
        build: &(dyn Fn(&Value) -> Result<Option<Request<'a>>, Error> + Sync),
    ) -> Result<(), Error> {
        for _ in 0..ATTEMPTS {
            let latest = self.latest();
            let version = latest.meta_str("resourceVersion");
            let outcome = match build(&latest)? {
                None => return Ok(()),
                Some(Request::Patch(patch, params)) => {
                    self.api.patch(latest.namespace(), latest.name(), &conditional(patch, version), params).await
                }
                Some(Request::Update(mut object, subresource)) => {
                    object.set_at(&["metadata", "resourceVersion"], version.into());
                    self.api.update_with(&object, subresource, &WriteParams::default()).await
                }
            };
            match outcome {
                Ok(written) => {
                    self.remember(written);
                    return Ok(());
                }
                Err(error) if error.is_conflict() && !error.has_cause("FieldManagerConflict") => {
                    self.confirm().await?;
                }
                Err(error) if is_about(&error, latest.name()) => return Err(Error::Gone(self.describe())),
                Err(error) => return Err(error.into()),
            }
        }
        Err(Error::Stale(self.describe()))
    }

    /// Returns `KIND KEY`, for messages.
    pub fn describe(&self) -> String {
        format!("{} {}", self.api.resource().kind, self.key())
    }

    /// Stores the object in the form that a cache has.
    fn remember(&self, mut object: Value) {
        debug_assert!(
            ["", self.seen().meta_str("uid")].contains(&object.meta_str("uid")),
            "{} has become another object",
            self.describe()
        );
        *self.managed_fields.lock() = object.remove_at(&["metadata", "managedFields"]);
        *self.latest.lock() = Arc::new(object);
    }
}

/// Returns whether an error means that the named object is missing, rather than its resource.
fn is_about(error: &client::Error, name: &str) -> bool {
    error.is_not_found() && error.status().and_then(|it| it.details.as_ref()).is_some_and(|it| it.name == name)
}

fn conditional(mut patch: Patch, version: &str) -> Patch {
    match &mut patch {
        Patch::Json(operations) => {
            let operation = map! { "op" => "replace", "path" => "/metadata/resourceVersion", "value" => version };
            if let Some(operations) = operations.as_array_mut() {
                operations.push(operation.into());
            }
        }
        Patch::Merge(body) | Patch::Strategic(body) | Patch::Apply { object: body, .. } => {
            body.set_at(&["metadata", "resourceVersion"], version.into());
        }
    }
    patch
}
