//! The tenant boundary, as far as the Application controller needs it. The manager supplies it.

use std::sync::Arc;

use client::BoxFuture;
use object::Value;

use super::Fleet;
use super::actor::Actor;
use super::restrictions::Restrictions;
use crate::api::confinement::is_confined;

/// The annotation of a Tenant that lists the managed clusters which its confined Applications may use, or `*`.
pub const ALLOWED_CLUSTERS: &str = "app.stanchion.dev/allowed-clusters";

/// A tenant.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Tenant {
    /// Its name.
    pub name: String,
    /// The user that has its permissions.
    pub user: String,
    /// The value of [`ALLOWED_CLUSTERS`].
    pub clusters: String,
}

/// Maps namespaces to tenants.
pub trait Boundary: Send + Sync {
    /// Returns the tenant that a namespace belongs to.
    fn tenant_of(&self, namespace: &str) -> Option<Tenant>;

    /// Ensures that the user of a namespace's tenant has the tenant's permissions.
    fn grant<'a>(&'a self, namespace: &'a str) -> BoxFuture<'a, Result<(), client::Error>>;
}

/// Everything that limits Applications.
#[derive(Clone, Default)]
pub struct Limits {
    /// The tenants, unless the manager runs without them.
    pub boundary: Option<Arc<dyn Boundary>>,
    /// The limits for all Applications.
    pub restrictions: Restrictions,
}

impl Fleet {
    /// Returns the identity that an Application is deployed with, or `None` for the manager's own.
    pub(crate) fn actor_of(&self, application: &Value) -> Option<Actor> {
        match self.tenant_of(application.namespace()).filter(|_| is_confined(application)) {
            Some(tenant) => Some(Actor::of_tenant(tenant)),
            None => Actor::of(application),
        }
    }

    pub(crate) fn tenant_of(&self, namespace: &str) -> Option<Tenant> {
        self.limits().boundary.as_ref()?.tenant_of(namespace)
    }

    pub(crate) fn limits(&self) -> &Limits {
        self.limits.get_or_init(Limits::default)
    }

    /// Checks that an actor may use a cluster.
    pub(crate) fn admit(&self, cluster: &str, actor: Option<&Actor>) -> Result<(), String> {
        let Some(actor) = actor.filter(|actor| actor.is_confined()) else { return Ok(()) };
        let Some(Tenant { name, clusters, .. }) = actor.tenant() else {
            return Err("the Application is confined to a tenant, but the manager knows no tenant of its namespace; \
                an administrator can lift the confinement"
                .to_owned());
        };
        let cluster = self.name_now(cluster);
        let mut allowed = clusters.split(',').map(str::trim);
        if cluster.is_empty() || allowed.any(|allowed| allowed == "*" || self.name_now(allowed) == cluster) {
            return Ok(());
        }
        Err(format!(
            "cluster {cluster} is not allowed for tenant {name}; an administrator can list it in the Tenant's annotation {ALLOWED_CLUSTERS}"
        ))
    }
}
