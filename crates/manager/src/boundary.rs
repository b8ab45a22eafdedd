//! Passes the tenant boundary from `tenancy` to `application`. Neither imports the other.

use application::internal::{ALLOWED_CLUSTERS, Author, Tenant};
use client::{BoxFuture, Error};
use runtime::admission::Request;
use tenancy::internal::Boundary;

/// The tenants, as the Application controller sees them.
pub(crate) struct Tenants(pub Boundary);

impl application::internal::Boundary for Tenants {
    fn tenant_of(&self, namespace: &str) -> Option<Tenant> {
        let (tenant, user) = self.0.tenant_of(namespace)?;
        let clusters = tenant.annotation(ALLOWED_CLUSTERS).unwrap_or_default().to_owned();
        Some(Tenant { name: tenant.name().to_owned(), user, clusters })
    }

    fn grant<'a>(&'a self, namespace: &'a str) -> BoxFuture<'a, Result<(), Error>> {
        Box::pin(self.0.grant(namespace))
    }
}

/// Returns the author of a write to one of the Application controller's inputs.
pub(crate) async fn author(admission: &tenancy::admission::Admission, request: &Request<'_>) -> Result<Author, String> {
    Box::pin(Boundary::author(admission, request)).await
}
