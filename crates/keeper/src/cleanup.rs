//! Cleanup on behalf of a tenant. It finishes when the tenant has lost its permissions, but overrides no other
//! rejection.

use std::sync::Arc;

use client::{Client, DeleteParams, Error, List, Patch, PatchParams, Resource, WriteParams};
use object::{Status, Value, map};

use crate::cluster::{Answer, Cluster, Deleted, Events, Scope};
use crate::identity::{Identity, Kind};
use crate::surroundings::namespace_of;

const ACCESS_REVIEWS: Resource =
    Resource::known("authorization.k8s.io", "v1", "selfsubjectaccessreviews", "SelfSubjectAccessReview", false);

/// A cluster that repeats a get, patch or delete as the manager if the tenant is not authorized for it.
pub struct Cleanup {
    /// The cluster with the tenant's permissions, and a client with the same ones. They are absent if the tenant may no longer
    /// use that cluster.
    pub tenant: Option<(Arc<dyn Cluster>, Client)>,
    /// The cluster with the manager's permissions.
    pub manager: Arc<dyn Cluster>,
}

impl Cleanup {
    /// Sends a request as the tenant. Returns `None` if the tenant lacks the permission.
    async fn try_tenant<'a, T>(
        &'a self,
        verb: &str,
        id: &Identity,
        request: impl FnOnce(&'a dyn Cluster) -> Answer<'a, T>,
    ) -> Option<Result<T, Error>> {
        let (tenant, client) = self.tenant.as_ref()?;
        let rejection = match request(&**tenant).await {
            Err(error) if error.is_forbidden() => error,
            outcome => return Some(outcome),
        };
        match is_authorized(client, verb, id).await {
            Ok(false) => None,
            // A cluster that does not let the manager impersonate the tenant any more rejects the review as well.
            Err(error) if error.is_forbidden() => None,
            Ok(true) => Some(Err(rejection)),
            Err(error) => Some(Err(error)),
        }
    }

    /// Sends a request that clean-up does not need the manager's permissions for.
    fn only_tenant<'a, T: Send + 'a>(
        &'a self,
        request: impl FnOnce(&'a dyn Cluster) -> Answer<'a, T>,
    ) -> Answer<'a, T> {
        match &self.tenant {
            Some((tenant, _)) => request(&**tenant),
            None => Box::pin(async { Err(forbidden("the tenant may not use this cluster".to_owned())) }),
        }
    }
}

impl Cluster for Cleanup {
    fn scope<'a>(&'a self, kind: &'a Kind) -> Answer<'a, Option<Scope>> {
        self.manager.scope(kind)
    }

    fn get<'a>(&'a self, id: &'a Identity) -> Answer<'a, Option<Value>> {
        Box::pin(async move {
            match self.try_tenant("get", id, |tenant| tenant.get(id)).await {
                Some(outcome) => outcome,
                None => self.manager.get(id).await,
            }
        })
    }

    fn patch<'a>(&'a self, id: &'a Identity, patch: &'a Patch, params: &'a PatchParams) -> Answer<'a, Value> {
        Box::pin(async move {
            match self.try_tenant("patch", id, |tenant| tenant.patch(id, patch, params)).await {
                Some(outcome) => outcome,
                None => self.manager.patch(id, patch, params).await,
            }
        })
    }

    #[allow(clippy::disallowed_methods, reason = "this forwards a deletion that has been cleared")]
    fn delete<'a>(&'a self, id: &'a Identity, params: &'a DeleteParams) -> Answer<'a, Deleted> {
        Box::pin(async move {
            match self.try_tenant("delete", id, |tenant| tenant.delete(id, params)).await {
                Some(outcome) => outcome,
                None => self.manager.delete(id, params).await,
            }
        })
    }

    fn create<'a>(&'a self, id: &'a Identity, object: &'a Value, params: &'a WriteParams) -> Answer<'a, Value> {
        self.only_tenant(|tenant| tenant.create(id, object, params))
    }

    fn replace<'a>(&'a self, id: &'a Identity, object: &'a Value, params: &'a WriteParams) -> Answer<'a, Value> {
        self.only_tenant(|tenant| tenant.replace(id, object, params))
    }

    fn list_metadata<'a>(&'a self, kind: &'a Kind, selector: &'a str, token: &'a str) -> Answer<'a, List> {
        self.only_tenant(|tenant| tenant.list_metadata(kind, selector, token))
    }

    fn watch_metadata<'a>(&'a self, kind: &'a Kind, selector: &'a str, version: &'a str) -> Answer<'a, Events> {
        self.only_tenant(|tenant| tenant.watch_metadata(kind, selector, version))
    }
}

fn forbidden(message: String) -> Error {
    Status::new(403, "Forbidden", message).into()
}

/// Checks with the API server whether the user of a client has the permission for a verb on an object. A 403 alone does
/// not distinguish a missing permission from a rejection by admission.
///
/// # Errors
///
/// The kind is not served, or the review fails.
pub async fn is_authorized(client: &Client, verb: &str, id: &Identity) -> Result<bool, Error> {
    let resource = client.preferred_resource(&id.kind.group, &id.kind.kind).await?;
    let resource = resource.ok_or_else(|| Error::Content(format!("the kind {} is not served", id.kind)))?;
    // A request for a Namespace is authorized in that namespace.
    let attributes = map! {
        "verb" => verb, "group" => &*resource.group, "resource" => &*resource.plural,
        "namespace" => namespace_of(id), "name" => id.name.as_str(),
    };
    let review = map! {
        "apiVersion" => ACCESS_REVIEWS.api_version(), "kind" => &*ACCESS_REVIEWS.kind,
        "spec" => map! { "resourceAttributes" => attributes },
    };
    let review = client.api(&ACCESS_REVIEWS).create("", &review.into()).await?;
    Ok(review.at(&["status", "allowed"]).and_then(Value::as_bool).unwrap_or_default())
}
