//! The tenant boundary, for controllers of other kinds.

use super::rejection::Rejection;
use super::{Admission, confinement};
use crate::api::subject::is_superuser;
use crate::replication::successors::Replications;
use crate::resources::territory::TenantTerritory;
use crate::shared::Shared;
use crate::tenant::identity;
use client::{Error, Resource};
use keeper::internal::{Search, Territory};
use object::Value;
use runtime::admission::{Request, STARTING};
use runtime::internal::confinement::Author;
use std::sync::Arc;

/// A view of the tenants that an [`Admission`] knows.
pub struct Boundary {
    admission: Admission,
}

impl Boundary {
    /// Creates the view. It is empty until admission is ready.
    pub fn new(admission: &Admission) -> Self {
        Boundary { admission: admission.clone() }
    }

    /// Returns the Tenant that a namespace belongs to.
    pub fn tenant_of(&self, namespace: &str) -> Option<Arc<Value>> {
        let tenancy = &self.admission.shared.get()?.tenancy;
        tenancy.tenants.get("", &tenancy.tenant_of(namespace)?)
    }

    /// Returns the name of the Tenant that a namespace names, if that does not exist.
    pub fn missing_tenant(&self, namespace: &str) -> Option<String> {
        let tenancy = &self.admission.shared.get()?.tenancy;
        tenancy.tenant_of(namespace).filter(|name| tenancy.tenants.get("", name).is_none())
    }

    /// Returns a cached namespace.
    pub fn namespace(&self, name: &str) -> Option<Arc<Value>> {
        self.admission.shared.get()?.tenancy.namespace(name)
    }

    /// Ensures that the user of a namespace's tenant has its RoleBindings.
    ///
    /// # Errors
    ///
    /// A request fails.
    pub async fn grant(&self, namespace: &str) -> Result<(), Error> {
        let Some((shared, tenant)) = self.admission.shared.get().zip(self.tenant_of(namespace)) else {
            return Ok(());
        };
        let Some(namespace) = shared.tenancy.namespace(namespace) else { return Ok(()) };
        identity::grant(shared, &tenant, &namespace).await.map(drop)
    }

    /// Returns whether a namespace is or was a tenant's.
    ///
    /// # Errors
    ///
    /// A request fails.
    pub async fn guards(&self, namespace: &str) -> Result<bool, Error> {
        self.shared()?.trust.guards(namespace).await
    }

    /// Returns whether an object, or the `key` of a ConfigMap or Secret, may be executed with the manager's permissions.
    ///
    /// # Errors
    ///
    /// A request fails, or the object is outdated.
    pub async fn verify(&self, resource: &Resource, object: &Value, key: &str) -> Result<bool, Error> {
        self.shared()?.trust.verify(resource, object, key).await
    }

    /// Returns an object as it is if it is trusted or confined. Otherwise confines it first.
    ///
    /// # Errors
    ///
    /// A request fails, or the object is outdated.
    pub async fn enforce(&self, resource: &Resource, object: Value) -> Result<Value, Error> {
        self.shared()?.trust.enforce(resource, object).await
    }

    /// Annotates the copy of a ConfigMap or Secret with the keys that are not trusted in its source.
    pub fn mark_copy(&self, source: &Value, copy: &mut Value) {
        if let Ok(shared) = self.shared() {
            shared.trust.mark_copy(source, copy);
        }
    }

    /// Returns the namespaces as one clean-up for a parent in `home` sees them.
    ///
    /// # Errors
    ///
    /// Admission is not ready.
    pub fn territory(&self, home: &str) -> Result<Arc<dyn Territory>, Error> {
        Ok(Arc::new(TenantTerritory::new(self.shared()?, home)))
    }

    /// Begins a search for the replications that declare an object.
    pub fn replications(&self) -> Box<dyn Search> {
        Box::new(Replications(self.admission.shared.get().cloned()))
    }

    fn shared(&self) -> Result<&Arc<Shared>, Error> {
        self.admission.shared.get().ok_or_else(|| Error::Transport(STARTING.to_owned()))
    }

    /// Returns the reserved namespaces that belong to a tenant nevertheless, each with the tenant's name.
    pub fn misplaced_namespaces(&self) -> Vec<(String, String)> {
        let Some(shared) = self.admission.shared.get() else { return Vec::new() };
        let reserved = super::namespaces::reserved(shared, &self.admission.reserved).into_iter();
        reserved.filter_map(|name| shared.tenancy.tenant_of(&name).map(|tenant| (name, tenant))).collect()
    }

    /// Classifies the sender of a request that admission has processed.
    ///
    /// # Errors
    ///
    /// Admission is not ready.
    pub fn author(&self, request: &Request<'_>) -> Result<Author, Rejection> {
        match self.admission.shared.get() {
            Some(shared) => Ok(confinement::author(shared, request)),
            None if is_superuser(request) => Ok(Author::Administrator),
            None => Err(STARTING.into()),
        }
    }

    /// Classifies the sender as far as the confinement of the object depends on it.
    ///
    /// # Errors
    ///
    /// Admission is not ready.
    pub fn deciding_author(&self, request: &Request<'_>) -> Result<Author, Rejection> {
        match self.admission.shared.get() {
            Some(shared) => Ok(confinement::deciding_author(shared, request)),
            None => self.author(request),
        }
    }
}
