//! Passes the tenant boundary from `tenancy` to `application`. Neither imports the other.

use application::internal::confinement::{ValuesReference, declared_values, executed_kinds, values_references};
use application::internal::{ALLOWED_CLUSTERS, Tenant};
use client::{BoxFuture, Error, Resource};
use keeper::internal::{Search, Territory};
use object::Value;
use runtime::internal::confinement::UNCONFINE;
use std::sync::Arc;
use tenancy::internal::{Boundary, Family, ValuesSource};

/// The tenants, as the Application controller sees them.
pub(crate) struct Tenants(pub Boundary);

impl application::internal::Boundary for Tenants {
    fn tenant_of(&self, namespace: &str) -> Option<Tenant> {
        let tenant = self.0.tenant_of(namespace)?;
        let clusters = tenant.annotation(ALLOWED_CLUSTERS).unwrap_or_default().to_owned();
        Some(Tenant { name: tenant.name().to_owned(), clusters })
    }

    fn namespace(&self, name: &str) -> Option<Arc<Value>> {
        self.0.namespace(name)
    }

    fn missing_tenant(&self, namespace: &str) -> Option<String> {
        self.0.missing_tenant(namespace)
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

    fn mark_copy(&self, source: &Value, copy: &mut Value) {
        self.0.mark_copy(source, copy);
    }

    fn territory(&self, home: &str) -> Result<Arc<dyn Territory>, Error> {
        self.0.territory(home)
    }

    fn replications(&self) -> Box<dyn Search> {
        self.0.replications()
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

/// Returns a warning for each source of values that would confine an administrator's Application. One that cannot be read
/// is left to the controller.
pub(crate) async fn values_warnings(
    admission: &tenancy::admission::Admission,
    client: &client::Client,
    application: &Value,
) -> Vec<String> {
    let (boundary, mut warnings) = (Boundary::new(admission), Vec::new());
    for ValuesReference { resource, namespace, name, key, is_confined } in declared_values(application) {
        // Reading elsewhere would reveal objects to an author who may not see them.
        if !is_confined
            && namespace == application.namespace()
            && boundary.guards(&namespace).await.is_ok_and(|is_guarded| is_guarded)
            && let Ok(Some(object)) = client.api(&resource).find(&namespace, &name).await
            && object.at(&["data", &key]).is_some()
            && boundary.verify(&resource, &object, &key).await.is_ok_and(|is_trusted| !is_trusted)
        {
            let (kind, version) = (&resource.kind, object.meta_str("resourceVersion"));
            warnings.push(format!(
                "key {key} of {kind} {name} in valuesFrom is not trusted, and will confine the Application; after a review, annotate the {kind} and then the Application with {UNCONFINE} (the {kind}'s version is {version})"
            ));
        }
    }
    warnings
}
