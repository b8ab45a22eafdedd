//! Clean-up on behalf of a tenant. It finishes when the tenant has lost its permissions, but overrides no other refusal.

use std::sync::Arc;

use client::{DeleteParams, Error, List, Patch, PatchParams, WriteParams};
use object::{Status, Value};

use crate::cluster::{Answer, Cluster, Deleted, Events, Scope};
use crate::identity::{Identity, Kind};

/// A cluster that repeats a get, patch or delete as the manager if the tenant is not authorized for it.
pub struct Cleanup {
    /// The cluster with the tenant's permissions. It is absent if the tenant may no longer use that cluster.
    pub tenant: Option<Arc<dyn Cluster>>,
    /// The cluster with the manager's permissions.
    pub manager: Arc<dyn Cluster>,
}

impl Cleanup {
    /// Sends a request as the tenant. Returns `None` if the tenant lacks the permission.
    async fn try_tenant<'a, T>(
        &'a self,
        request: impl FnOnce(&'a dyn Cluster) -> Answer<'a, T>,
    ) -> Option<Result<T, Error>> {
        Some(request(self.tenant.as_deref()?).await).filter(|outcome| !outcome.as_ref().is_err_and(is_unauthorized))
    }

    /// Sends a request that clean-up does not need the manager's permissions for.
    fn only_tenant<'a, T: Send + 'a>(
        &'a self,
        request: impl FnOnce(&'a dyn Cluster) -> Answer<'a, T>,
    ) -> Answer<'a, T> {
        match self.tenant.as_deref() {
            Some(tenant) => request(tenant),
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
            match self.try_tenant(|tenant| tenant.get(id)).await {
                Some(outcome) => outcome,
                None => self.manager.get(id).await,
            }
        })
    }

    fn patch<'a>(&'a self, id: &'a Identity, patch: &'a Patch, params: &'a PatchParams) -> Answer<'a, Value> {
        Box::pin(async move {
            match self.try_tenant(|tenant| tenant.patch(id, patch, params)).await {
                Some(outcome) => outcome,
                None => self.manager.patch(id, patch, params).await,
            }
        })
    }

    #[allow(clippy::disallowed_methods, reason = "this forwards a deletion that has been cleared")]
    fn delete<'a>(&'a self, id: &'a Identity, params: &'a DeleteParams) -> Answer<'a, Deleted> {
        Box::pin(async move {
            match self.try_tenant(|tenant| tenant.delete(id, params)).await {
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

/// Returns whether authorization rejected a request, as opposed to admission. API servers tell them apart only in the
/// message, which is the same for every authorizer.
fn is_unauthorized(error: &Error) -> bool {
    let message = error.status().map_or("", |status| &status.message);
    let reason = message.split_once("forbidden: ").map_or("", |(_, reason)| reason);
    error.is_forbidden() && reason.starts_with("User \"") && reason.contains("\" cannot ")
}

fn forbidden(message: String) -> Error {
    Status::new(403, "Forbidden", message).into()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_missing_permission_counts_as_unauthorized() {
        for (message, expected) in [
            (
                r#"pods "a" is forbidden: User "u" cannot delete resource "pods" in API group "" in the namespace "n""#,
                true,
            ),
            (
                r#"pods "a" is forbidden: The current namespace 'n' is cordoned: DELETE of Pod a is not permitted"#,
                false,
            ),
            (r#"admission webhook "policy" denied the request: User "u" cannot delete claims"#, false),
            (r#"pods "a" is forbidden: ValidatingAdmissionPolicy 'p' denied request: User "u" cannot do that"#, false),
        ] {
            assert_eq!(is_unauthorized(&forbidden(message.to_owned())), expected, "{message}");
        }
    }
}
