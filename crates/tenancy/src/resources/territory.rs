//! Which namespaces the clean-up of a tenant's objects may touch.

use crate::api::TENANTS;
use crate::api::labels::{CORDONED, FORMER_TENANT};
use crate::index::{TENANT_LABEL, is_terminating};
use crate::shared::Shared;
use client::Error;
use client::resources::NAMESPACES;
use keeper::Answer;
use keeper::internal::{Location, Territory};
use kinds::read::Read;
use object::Value;
use std::sync::Arc;

/// The namespaces as seen from that of a parent.
pub(crate) struct TenantTerritory {
    shared: Arc<Shared>,
    home: String,
}

impl TenantTerritory {
    pub fn new(shared: &Arc<Shared>, home: &str) -> Self {
        TenantTerritory { shared: shared.clone(), home: home.to_owned() }
    }

    async fn read(&self, name: &str) -> Result<Location, Error> {
        let api = self.shared.client.api(&NAMESPACES);
        let Some(namespace) = api.find("", name).await? else { return Ok(Location::default()) };
        let Some(tenant) = namespace.label(TENANT_LABEL) else {
            // The label follows a moment after the namespace has left.
            let has_left = namespace.label(FORMER_TENANT).is_some() || self.shared.trust.is_guarded(name);
            return Ok(Location { has_left, ..Location::default() });
        };
        let is_foreign = name != self.home
            && api.find("", &self.home).await?.is_none_or(|it| it.label(TENANT_LABEL) != Some(tenant));
        let tenant = self.shared.client.api(&TENANTS).find("", tenant).await?;
        Ok(location(&namespace, tenant.as_ref(), is_foreign))
    }
}

impl Territory for TenantTerritory {
    fn locate<'a>(&'a self, namespace: &'a str) -> Answer<'a, Location> {
        Box::pin(self.read(namespace))
    }
}

/// Returns the location of a namespace whose label names a tenant. `tenant` is that Tenant, if it exists.
fn location(namespace: &Value, tenant: Option<&Value>, is_foreign: bool) -> Location {
    let is_cordoned = tenant.is_some_and(|tenant| is_cordoned(namespace, tenant));
    let has_left =
        tenant.is_none() && !is_terminating(namespace) || is_foreign && keeper::internal::moves::has_moved(namespace);
    Location { is_foreign, has_left, is_cordoned }
}

/// Returns whether clean-up has to wait in a namespace of a Tenant.
pub(crate) fn is_cordoned(namespace: &Value, tenant: &Value) -> bool {
    (tenant.sub("spec").flag("cordoned") || namespace.label(CORDONED) == Some("true")) && !is_terminating(namespace)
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
