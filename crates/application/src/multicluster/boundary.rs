//! The tenant boundary, as far as the Application controller needs it. The manager supplies it.

use std::sync::Arc;

use client::{BoxFuture, Error, Patch, PatchParams, Resource};
use keeper::internal::{Search, Territory};
use object::Value;
use runtime::internal::Semantics;

use super::Fleet;
use super::actor::Actor;
use super::restrictions::Restrictions;
use crate::api::confinement::confining_patch;
use crate::api::kinds::APPLICATIONS;
use crate::api::names::SERVICE_ACCOUNT;

/// The annotation of a Tenant that lists the managed clusters which its confined Applications may use, or `*`.
pub const ALLOWED_CLUSTERS: &str = "app.stanchion.dev/allowed-clusters";

/// A tenant.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Tenant {
    /// Its name.
    pub name: String,
    /// The value of [`ALLOWED_CLUSTERS`].
    pub clusters: String,
}

/// Maps namespaces to tenants.
pub trait Boundary: Send + Sync {
    /// Returns the tenant that a namespace belongs to.
    fn tenant_of(&self, namespace: &str) -> Option<Tenant>;

    /// Returns a cached namespace.
    fn namespace(&self, name: &str) -> Option<Arc<Value>>;

    /// Returns the Tenant that a namespace names, if that does not exist.
    fn missing_tenant(&self, namespace: &str) -> Option<String>;

    /// Ensures that the user of a namespace's tenant has the tenant's permissions.
    fn grant<'a>(&'a self, namespace: &'a str) -> BoxFuture<'a, Result<(), Error>>;

    /// Returns whether a namespace is or was a tenant's.
    fn guards<'a>(&'a self, namespace: &'a str) -> BoxFuture<'a, Result<bool, Error>>;

    /// Returns whether an object, or the `key` of a ConfigMap or Secret, may be executed with the manager's permissions.
    fn verify<'a>(&'a self, kind: &'a Resource, object: &'a Value, key: &'a str) -> BoxFuture<'a, Result<bool, Error>>;

    /// Returns an object as it is if it is trusted or confined. Otherwise confines it first.
    fn enforce<'a>(&'a self, kind: &'a Resource, object: Value) -> BoxFuture<'a, Result<Value, Error>>;

    /// Annotates the copy of a ConfigMap or Secret with the keys that are not trusted in its source.
    fn mark_copy(&self, source: &Value, copy: &mut Value);

    /// Returns the namespaces as one clean-up for an Application in `home` sees them.
    fn territory(&self, home: &str) -> Result<Arc<dyn Territory>, Error>;

    /// Begins a search for the replications that declare data which an Application is about to delete.
    fn replications(&self) -> Box<dyn Search>;
}

/// Everything that limits Applications.
#[derive(Clone, Default)]
pub struct Limits {
    /// The tenants, unless the manager runs without them.
    pub boundary: Option<Arc<dyn Boundary>>,
    /// The limits for all Applications.
    pub restrictions: Restrictions,
    /// The value of `--semantics`.
    pub semantics: Semantics,
}

impl Fleet {
    /// Returns the identity that an Application is deployed with, or `None` for the manager's own.
    pub(crate) fn actor_of(&self, application: &Value) -> Option<Actor> {
        Actor::resolve(application, self.tenant_of(application.namespace()), self.limits().semantics)
    }

    pub(crate) fn tenant_of(&self, namespace: &str) -> Option<Tenant> {
        self.limits().boundary.as_ref()?.tenant_of(namespace)
    }

    /// Returns whether a namespace is or was a tenant's.
    pub(crate) async fn guards(&self, namespace: &str) -> Result<bool, Error> {
        match &self.limits().boundary {
            Some(boundary) => boundary.guards(namespace).await,
            None => Ok(false),
        }
    }

    /// Returns whether an object, or the `key` of a ConfigMap or Secret, may be executed with the manager's permissions.
    pub(crate) async fn is_trusted(&self, kind: &Resource, object: &Value, key: &str) -> Result<bool, Error> {
        match &self.limits().boundary {
            Some(boundary) => boundary.verify(kind, object, key).await,
            None => Ok(true),
        }
    }

    /// Labels an Application as confined. `uid` is empty if it is not known.
    pub(crate) async fn confine(&self, key: &str, uid: &str, reason: &str) -> Result<Value, Error> {
        let ((namespace, name), mut patch) = (key.split_once('/').unwrap_or_default(), confining_patch(reason));
        if !uid.is_empty() {
            patch.set_at(&["metadata", "uid"], uid.into());
        }
        let api = self.client_as("", None).map_err(Error::Transport)?.api(&APPLICATIONS);
        api.patch(namespace, name, &Patch::Merge(patch), &PatchParams::default()).await
    }

    pub(crate) fn limits(&self) -> &Limits {
        self.limits.get_or_init(Limits::default)
    }

    /// Checks that an actor may use a cluster.
    pub(crate) fn admit(&self, cluster: &str, actor: Option<&Actor>) -> Result<(), Refusal> {
        let Some(actor) = actor.filter(|actor| actor.is_confined()) else { return Ok(()) };
        let Some(Tenant { name, clusters, .. }) = actor.tenant() else {
            return Err(Refusal::NoTenant);
        };
        let cluster = self.name_now(cluster);
        // A namespace of the same name in another cluster may be anyone's.
        if !cluster.is_empty() && actor.is_account() {
            return Err(Refusal::ServiceAccount { cluster: cluster.into(), tenant: name.clone() });
        }
        let mut allowed = clusters.split(',').map(str::trim);
        if cluster.is_empty() || allowed.any(|allowed| allowed == "*" || self.name_now(allowed) == cluster) {
            return Ok(());
        }
        Err(Refusal::Cluster { cluster: cluster.into(), tenant: name.clone() })
    }
}

/// The reason why a confined Application may not use a cluster.
#[derive(Debug, thiserror::Error)]
pub(crate) enum Refusal {
    #[error(
        "the Application is confined to a tenant, but the manager knows no tenant of its namespace; \
         it keeps its objects and deploys nothing until an administrator lifts the confinement"
    )]
    NoTenant,
    #[error(
        "cluster {cluster} is not allowed for a ServiceAccount of tenant {tenant}; remove the annotation {SERVICE_ACCOUNT}"
    )]
    ServiceAccount { cluster: String, tenant: String },
    #[error(
        "cluster {cluster} is not allowed for tenant {tenant}; an administrator can list it in the Tenant's annotation {ALLOWED_CLUSTERS}"
    )]
    Cluster { cluster: String, tenant: String },
}

impl From<Refusal> for String {
    fn from(error: Refusal) -> Self {
        error.to_string()
    }
}

impl From<Refusal> for crate::api::error::Error {
    fn from(error: Refusal) -> Self {
        Self::permanent(error)
    }
}
