//! The keeper's interface to a cluster.

use client::{
    Api, BoxFuture, Client, DeleteParams, Error, List, ListParams, Patch, PatchParams, Resource, WatchEvent,
    WatchParams, WriteParams,
};
use futures_util::stream::{self, BoxStream, StreamExt};
use object::{Status, Value};

use crate::identity::{Identity, Kind};

/// The response to one request.
pub type Answer<'a, T> = BoxFuture<'a, Result<T, Error>>;

/// How many objects come in one piece of a list.
const PAGE: u32 = 500;

/// Where the objects of a kind are.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Scope {
    /// In namespaces.
    Namespaced,
    /// Outside of namespaces.
    Cluster,
}

/// The result of a deletion.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Deleted {
    /// The object is gone.
    Gone,
    /// The object will go when its finalizers, its dependents or its grace period are done.
    Waiting,
}

/// The events of a watch of metadata.
pub type Events = BoxStream<'static, Result<WatchEvent, Error>>;

/// A cluster, seen with one identity. Implementations wait for as long as a request may take, and then give up.
pub trait Cluster: Send + Sync {
    /// Where the objects of a kind are; `None` if the kind is not served.
    fn scope<'a>(&'a self, kind: &'a Kind) -> Answer<'a, Option<Scope>>;

    /// The live object; `None` if there is none.
    fn get<'a>(&'a self, id: &'a Identity) -> Answer<'a, Option<Value>>;

    /// Makes an object; `AlreadyExists` if there is one.
    fn create<'a>(&'a self, id: &'a Identity, object: &'a Value, params: &'a WriteParams) -> Answer<'a, Value>;

    /// Replaces an object by one that carries its resourceVersion.
    fn replace<'a>(&'a self, id: &'a Identity, object: &'a Value, params: &'a WriteParams) -> Answer<'a, Value>;

    /// Changes an object, and returns it as it then is.
    fn patch<'a>(&'a self, id: &'a Identity, patch: &'a Patch, params: &'a PatchParams) -> Answer<'a, Value>;

    /// Deletes an object.
    fn delete<'a>(&'a self, id: &'a Identity, params: &'a DeleteParams) -> Answer<'a, Deleted>;

    /// The metadata of the kind's objects in all namespaces whose labels match `selector`, a page at a time: the first one
    /// for no token, the next one for the token of the page before.
    fn list_metadata<'a>(&'a self, kind: &'a Kind, selector: &'a str, token: &'a str) -> Answer<'a, List>;

    /// Watches those objects after `resource_version`. When the stream ends or fails, it can be resumed from its last
    /// version. An expired version requires a relist.
    fn watch_metadata<'a>(&'a self, kind: &'a Kind, selector: &'a str, resource_version: &'a str)
    -> Answer<'a, Events>;
}

impl Cluster for Client {
    fn scope<'a>(&'a self, kind: &'a Kind) -> Answer<'a, Option<Scope>> {
        Box::pin(async move {
            let resource = any_version(self, kind).await?;
            Ok(resource.map(|found| if found.namespaced { Scope::Namespaced } else { Scope::Cluster }))
        })
    }

    fn get<'a>(&'a self, id: &'a Identity) -> Answer<'a, Option<Value>> {
        Box::pin(async move {
            let resource = any_version(self, &id.kind).await?.ok_or_else(|| no_matches(&id.kind))?;
            let get = |api: Api| async move { api.get(&id.namespace, &id.name).await };
            match retry_unserved(self, &id.kind, &resource, get).await {
                Err(error) if error.is_not_found() => Ok(None),
                found => found.map(Some),
            }
        })
    }

    fn create<'a>(&'a self, id: &'a Identity, object: &'a Value, params: &'a WriteParams) -> Answer<'a, Value> {
        Box::pin(async move {
            let resource = served(self, &id.kind).await?;
            self.api(&resource).create_with(&id.namespace, object, params).await
        })
    }

    fn replace<'a>(&'a self, id: &'a Identity, object: &'a Value, params: &'a WriteParams) -> Answer<'a, Value> {
        Box::pin(async move {
            let resource = served(self, &id.kind).await?;
            self.api(&resource).update_with(object, "", params).await
        })
    }

    fn patch<'a>(&'a self, id: &'a Identity, patch: &'a Patch, params: &'a PatchParams) -> Answer<'a, Value> {
        Box::pin(async move {
            let send = |api: Api| async move { api.patch(&id.namespace, &id.name, patch, params).await };
            match is_about_metadata(patch) {
                true => in_any_version(self, &id.kind, send).await,
                false => send(self.api(&served(self, &id.kind).await?)).await,
            }
        })
    }

    fn delete<'a>(&'a self, id: &'a Identity, params: &'a DeleteParams) -> Answer<'a, Deleted> {
        Box::pin(async move {
            let delete = |api: Api| async move { api.delete(&id.namespace, &id.name, params).await };
            let answer = in_any_version(self, &id.kind, delete).await?;
            // An immediate deletion returns a Status, or the object without a deletion timestamp.
            let waits = answer.at(&["metadata", "deletionTimestamp"]).is_some();
            Ok(if waits { Deleted::Waiting } else { Deleted::Gone })
        })
    }

    fn list_metadata<'a>(&'a self, kind: &'a Kind, selector: &'a str, token: &'a str) -> Answer<'a, List> {
        Box::pin(async move {
            let params = &ListParams {
                label_selector: selector.to_owned(),
                limit: PAGE,
                continue_token: token.to_owned(),
                metadata_only: true,
                ..ListParams::default()
            };
            in_any_version(self, kind, |api| async move { api.list("", params).await }).await
        })
    }

    fn watch_metadata<'a>(
        &'a self,
        kind: &'a Kind,
        selector: &'a str,
        resource_version: &'a str,
    ) -> Answer<'a, Events> {
        Box::pin(async move {
            let params = &WatchParams {
                label_selector: selector.to_owned(),
                resource_version: resource_version.to_owned(),
                metadata_only: true,
                bookmarks: true,
                ..WatchParams::default()
            };
            let watch = in_any_version(self, kind, |api| async move { api.watch("", params).await }).await?;
            let next = |mut watch: client::Watch| async { watch.next().await.map(|event| (event, watch)) };
            Ok(stream::unfold(watch, next).boxed())
        })
    }
}

async fn served(client: &Client, kind: &Kind) -> Result<Resource, Error> {
    client.resource_of(&kind.api_version(), &kind.kind).await?.ok_or_else(|| no_matches(kind))
}

fn no_matches(kind: &Kind) -> Error {
    let message = format!("no matches for kind {:?} in version {:?}", kind.kind, kind.api_version());
    Status::new(404, "NotFound", message).into()
}

/// Returns the resource of a kind in its own version, or in another if that is not served. Objects outlive the version in
/// which they were recorded, and must still be watched and pruned.
async fn any_version(client: &Client, kind: &Kind) -> Result<Option<Resource>, Error> {
    match client.resource_of(&kind.api_version(), &kind.kind).await? {
        None => client.preferred_resource(&kind.group, &kind.kind).await,
        found => Ok(found),
    }
}

/// Sends a request that has the same effect in every version of a kind.
async fn in_any_version<T, F>(client: &Client, kind: &Kind, request: impl Fn(Api) -> F) -> Result<T, Error>
where
    F: Future<Output = Result<T, Error>>,
{
    let resource = any_version(client, kind).await?.ok_or_else(|| no_matches(kind))?;
    retry_unserved(client, kind, &resource, request).await
}

/// Sends a request, and once more in another version if `resource` turns out to be no longer served.
async fn retry_unserved<T, F>(
    client: &Client,
    kind: &Kind,
    resource: &Resource,
    request: impl Fn(Api) -> F,
) -> Result<T, Error>
where
    F: Future<Output = Result<T, Error>>,
{
    let error = match request(client.api(resource)).await {
        Err(error) if error.is_unserved() => error,
        outcome => return outcome,
    };
    match any_version(client, kind).await?.filter(|current| current != resource) {
        Some(current) => request(client.api(&current)).await,
        None => Err(error),
    }
}

fn is_about_metadata(patch: &Patch) -> bool {
    let in_metadata =
        |operation: &Value| operation.str_at(&["path"]).is_some_and(|path| path.starts_with("/metadata/"));
    match patch {
        Patch::Json(operations) => operations.as_array().is_some_and(|all| all.iter().all(in_metadata)),
        Patch::Merge(fields) => fields.as_object().is_some_and(|all| all.iter().all(|(key, _)| key == "metadata")),
        Patch::Strategic(_) | Patch::Apply { .. } => false,
    }
}

/// Whether an object could not be made because its namespace is going, or is not there.
pub(crate) fn is_namespace_gone(error: &Error) -> bool {
    error.has_cause("NamespaceTerminating")
        || error.is_not_found()
            && error
                .status()
                .and_then(|status| status.details.as_ref())
                .is_some_and(|details| details.kind == "namespaces")
}

/// A field that an apply would have changed, and who owns it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FieldConflict<'a> {
    /// The owner's name.
    pub manager: &'a str,
    /// The field's path, for example `.spec.replicas`.
    pub field: &'a str,
    /// Whether it was written through a subresource, as a scaler does.
    pub with_subresource: bool,
}

impl FieldConflict<'_> {
    /// The conflicts that made an apply fail, as upstream words them: `conflict with "NAME" using v1`.
    pub fn read(error: &Error) -> Vec<FieldConflict<'_>> {
        let details = error.status().and_then(|status| status.details.as_ref());
        let causes = details.into_iter().flat_map(|details| &details.causes);
        let conflicts = causes.filter(|cause| cause.reason == "FieldManagerConflict").map(|cause| {
            let rest = cause.message.strip_prefix("conflict with \"").unwrap_or(&cause.message);
            let (manager, rest) = rest.split_once('"').unwrap_or((rest, ""));
            let with_subresource = rest.trim_start().starts_with("with subresource");
            FieldConflict { manager, field: &cause.field, with_subresource }
        });
        conflicts.collect()
    }
}

/// Returns whether a webhook or a policy may have denied a request. Unlike a failed validation, that can be temporary.
pub(crate) fn is_denial(error: &Error) -> bool {
    match error.is_invalid() {
        // This is the default reason of a policy. A failed test in a JSON patch has no cause.
        true => !causes(error).is_empty() && !is_failed_validation(error),
        false => matches!(error.code(), 400 | 401 | 403 | 413 | 422),
    }
}

/// Returns whether an error names an invalid value of the object.
pub(crate) fn is_failed_validation(error: &Error) -> bool {
    error.is_invalid() && causes(error).iter().any(|cause| !cause.reason.is_empty() || !cause.field.is_empty())
}

fn causes(error: &Error) -> &[object::status::Cause] {
    error.status().and_then(|status| status.details.as_ref()).map_or(&[], |details| &details.causes)
}

#[cfg(test)]
mod tests {
    use super::*;
    use object::status::{Cause, Details};

    fn conflict(message: &str, field: &str) -> Error {
        let mut status = Status::new(409, "Conflict", "Apply failed");
        let cause = Cause { reason: "FieldManagerConflict".into(), message: message.into(), field: field.into() };
        status.details = Some(Details { causes: vec![cause], ..Details::default() });
        status.into()
    }

    #[test]
    fn conflicts_tell_who_owns_the_field() {
        for (message, manager, with_subresource) in [
            (r#"conflict with "kubectl-edit" using v1"#, "kubectl-edit", false),
            (r#"conflict with "hpa" with subresource "scale" using apps/v1 at 2026-01-01T00:00:00Z"#, "hpa", true),
            (r#"conflict with "other""#, "other", false),
        ] {
            let error = conflict(message, ".spec.replicas");
            let expected = FieldConflict { manager, field: ".spec.replicas", with_subresource };
            assert_eq!(FieldConflict::read(&error), [expected], "{message}");
        }
    }
}
