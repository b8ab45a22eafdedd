//! Reads from the API server how a namespace relates to the tenant of a parent. It needs no cache, so commands can use it too.

use client::resources::NAMESPACES;
use client::{Client, Error, Resource};
use kinds::read::Read;
use object::Value;
use runtime::status::is_deleted;

use crate::moves::{TENANT_LABEL, has_moved};
use crate::surroundings::Location;

/// Label of a namespace that is cordoned by itself.
pub const CORDONED: &str = "projectcapsule.dev/cordoned";
/// Label of a namespace that has left its tenant.
pub const FORMER_TENANT: &str = "tenancy.stanchion.dev/former-tenant";

const TENANTS: Resource = Resource::known("capsule.clastix.io", "v1beta2", "tenants", "Tenant", false);

/// Returns the location of the namespace `name` for a parent in `home`. `was_in_tenant` returns what the caller knows about
/// a namespace without labels.
///
/// # Errors
///
/// A request fails.
pub async fn locate(
    client: &Client,
    home: &str,
    name: &str,
    was_in_tenant: impl FnOnce() -> bool,
) -> Result<Location, Error> {
    let api = client.api(&NAMESPACES);
    let Some(namespace) = api.find("", name).await? else { return Ok(Location::default()) };
    let Some(tenant) = namespace.label(TENANT_LABEL) else {
        // The label follows a moment after the namespace has left.
        let has_left = namespace.label(FORMER_TENANT).is_some() || was_in_tenant();
        return Ok(Location { has_left, ..Location::default() });
    };
    let is_foreign = name != home && api.find("", home).await?.is_none_or(|it| it.label(TENANT_LABEL) != Some(tenant));
    let tenant = client.api(&TENANTS).find("", tenant).await?;
    Ok(location(&namespace, tenant.as_ref(), is_foreign))
}

/// Returns whether the labels of a namespace show that it is or was a tenant's.
///
/// # Errors
///
/// The request fails.
pub async fn is_labelled(client: &Client, name: &str) -> Result<bool, Error> {
    let namespace = client.api(&NAMESPACES).find("", name).await?;
    Ok(namespace.is_some_and(|namespace| namespace.label(TENANT_LABEL).or(namespace.label(FORMER_TENANT)).is_some()))
}

/// Returns whether the labels of two namespaces name the same tenant.
///
/// # Errors
///
/// A request fails.
pub async fn share_tenant(client: &Client, first: &str, second: &str) -> Result<bool, Error> {
    let api = client.api(&NAMESPACES);
    let (Some(first), Some(second)) = (api.find("", first).await?, api.find("", second).await?) else {
        return Ok(false);
    };
    Ok(first.label(TENANT_LABEL).is_some_and(|tenant| second.label(TENANT_LABEL) == Some(tenant)))
}

/// Returns whether clean-up has to wait in a namespace of a Tenant.
pub fn is_cordoned(namespace: &Value, tenant: &Value) -> bool {
    (tenant.sub("spec").flag("cordoned") || namespace.label(CORDONED) == Some("true")) && !is_terminating(namespace)
}

/// Returns whether a namespace is being deleted.
pub fn is_terminating(namespace: &Value) -> bool {
    is_deleted(namespace) || namespace.str_at(&["status", "phase"]) == Some("Terminating")
}

/// Returns the location of a namespace whose label names a tenant. `tenant` is that Tenant, if it exists.
fn location(namespace: &Value, tenant: Option<&Value>, is_foreign: bool) -> Location {
    let is_cordoned = tenant.is_some_and(|tenant| is_cordoned(namespace, tenant));
    let has_left = tenant.is_none() && !is_terminating(namespace) || is_foreign && has_moved(namespace);
    Location { is_foreign, has_left, is_cordoned }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_namespace_with_a_stored_move_has_left_for_the_parents_outside_its_tenant() {
        let stored = object::json::parse(include_bytes!("moved.fixture.json")).unwrap();
        let tenant = object::yaml::parse(b"metadata: {name: wind}").unwrap();
        assert_eq!(
            [true, false].map(|is_foreign| location(&stored, Some(&tenant), is_foreign).has_left),
            [true, false]
        );
    }
}
