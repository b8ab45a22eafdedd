//! The tenant boundary, for controllers of other kinds.

use super::Admission;
use super::namespaces::is_exempt;
use crate::api::subject::is_superuser;
use crate::tenant::identity;
use client::{Error, Resource};
use object::{Value, map};
use parking_lot::Mutex;
use runtime::admission::{Request, STARTING};
use std::collections::HashSet;
use std::sync::Arc;

const ACCESS_REVIEWS: Resource =
    Resource::known("authorization.k8s.io", "v1", "subjectaccessreviews", "SubjectAccessReview", false);

/// How far the sender of a request is trusted in its namespace.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Standing {
    /// The sender is an administrator, or the namespace is outside all tenants.
    Unrestricted,
    /// The sender is the manager or a component of the cluster.
    Controller,
    /// Anyone else. Owners can give access to any user, so no list of members exists.
    Member,
}

/// A view of the tenants that an [`Admission`] knows.
pub struct Boundary {
    admission: Admission,
    /// The UIDs of the namespaces in which the RoleBindings of the tenant's user have been awaited.
    granted: Mutex<HashSet<String>>,
}

impl Boundary {
    /// Creates the view. It is empty until admission is ready.
    pub fn new(admission: &Admission) -> Self {
        Boundary { admission: admission.clone(), granted: Mutex::default() }
    }

    /// Returns the Tenant that a namespace belongs to, and the name of its user.
    pub fn tenant_of(&self, namespace: &str) -> Option<(Arc<Value>, String)> {
        let tenancy = &self.admission.shared.get()?.tenancy;
        let name = tenancy.tenant_of(namespace)?;
        Some((tenancy.tenants.get("", &name)?, identity::user(&name)))
    }

    /// Ensures that the user of a namespace's tenant has its RoleBindings.
    ///
    /// # Errors
    ///
    /// A request fails.
    pub async fn grant(&self, namespace: &str) -> Result<(), Error> {
        let Some((shared, (tenant, _))) = self.admission.shared.get().zip(self.tenant_of(namespace)) else {
            return Ok(());
        };
        let Some(namespace) = shared.tenancy.namespace(namespace) else { return Ok(()) };
        let uid = namespace.meta_str("uid");
        if !identity::is_requested(&tenant) || !self.granted.lock().contains(uid) {
            identity::request(shared, &tenant, &namespace).await?;
            let mut granted = self.granted.lock();
            granted.insert(uid.to_owned());
            if granted.len() > 2 * shared.tenancy.namespaces.len() {
                granted.clear();
            }
        }
        Ok(())
    }

    /// Returns the reserved namespaces that belong to a tenant nevertheless, each with the tenant's name.
    pub fn misplaced_namespaces(&self) -> Vec<(String, String)> {
        let Some(shared) = self.admission.shared.get() else { return Vec::new() };
        let reserved = super::namespaces::reserved(shared, &self.admission.reserved).into_iter();
        reserved.filter_map(|name| shared.tenancy.tenant_of(&name).map(|tenant| (name, tenant))).collect()
    }

    /// Classifies the sender of a request that admission has processed. A user who may do everything in the cluster is an
    /// administrator too.
    ///
    /// # Errors
    ///
    /// The access review fails.
    pub async fn standing(admission: &Admission, request: &Request<'_>) -> Result<Standing, String> {
        let Some(shared) = admission.shared.get() else {
            return if is_superuser(request) { Ok(Standing::Unrestricted) } else { Err(STARTING.to_owned()) };
        };
        if shared.tenancy.tenant_of(request.namespace).is_none() {
            return Ok(Standing::Unrestricted);
        } else if is_exempt(shared, request) {
            return Ok(Standing::Controller);
        } else if shared.is_administrator(request) {
            return Ok(Standing::Unrestricted);
        }
        let everything = map! { "group" => "*", "resource" => "*", "verb" => "*" };
        let spec =
            map! { "user" => request.user, "groups" => request.groups.to_vec(), "resourceAttributes" => everything };
        let review =
            map! { "apiVersion" => ACCESS_REVIEWS.api_version(), "kind" => &*ACCESS_REVIEWS.kind, "spec" => spec };
        let review = shared.client.api(&ACCESS_REVIEWS).create("", &review.into()).await;
        let review =
            review.map_err(|error| format!("failed to review the permissions of {}: {error}", request.user))?;
        let is_allowed = review.at(&["status", "allowed"]) == Some(&Value::Bool(true));
        Ok(if is_allowed { Standing::Unrestricted } else { Standing::Member })
    }
}
