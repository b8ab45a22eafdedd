//! Passes the tenant boundary from `tenancy` to `application`. Neither imports the other.

use application::internal::confinement::{ValuesReference, executed_kinds, values_references};
use application::internal::{ALLOWED_CLUSTERS, Author, Tenant};
use client::{BoxFuture, Error, Resource};
use keeper::internal::Territory;
use object::Value;
use runtime::admission::Request;
use std::sync::Arc;
use tenancy::internal::{Boundary, Family, ValuesSource};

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

    fn guards<'a>(&'a self, namespace: &'a str) -> BoxFuture<'a, Result<bool, Error>> {
        Box::pin(self.0.guards(namespace))
    }

    fn verify<'a>(&'a self, kind: &'a Resource, object: &'a Value, key: &'a str) -> BoxFuture<'a, Result<bool, Error>> {
        Box::pin(self.0.verify(kind, object, key))
    }

    fn enforce<'a>(&'a self, kind: &'a Resource, object: Value) -> BoxFuture<'a, Result<Value, Error>> {
        Box::pin(self.0.enforce(kind, object))
    }

    fn territory(&self, home: &str) -> Result<Arc<dyn Territory>, Error> {
        self.0.territory(home)
    }
}

/// Returns the inputs of Applications that need a record of trust.
#[doc(hidden)]
pub fn application_inputs() -> Family {
    fn source(ValuesReference { resource, namespace, name, key, is_confined }: ValuesReference) -> ValuesSource {
        ValuesSource { namespace, resource, name, key, is_confined }
    }
    Family {
        group: "core.oam.dev",
        resources: executed_kinds(),
        find_values: Some(|client| {
            Box::pin(async { Ok(values_references(client).await?.into_iter().map(source).collect()) })
        }),
    }
}

/// Returns the author of a write to one of the Application controller's inputs.
pub(crate) async fn author(admission: &tenancy::admission::Admission, request: &Request<'_>) -> Result<Author, String> {
    Box::pin(Boundary::author(admission, request)).await
}
