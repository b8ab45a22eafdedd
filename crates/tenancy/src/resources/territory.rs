//! Which namespaces the clean-up of a tenant's objects may touch.

use crate::api::TENANTS;
use crate::api::labels::CORDONED;
use crate::index::{TENANT_LABEL, is_terminating};
use client::resources::NAMESPACES;
use client::{Client, Error};
use keeper::Answer;
use keeper::internal::{Location, Territory};
use kinds::read::Read;
use object::Value;

/// The namespaces as seen from that of a parent.
pub(crate) struct TenantTerritory {
    client: Client,
    home: String,
}

impl TenantTerritory {
    pub fn new(client: &Client, home: &str) -> Self {
        TenantTerritory { client: client.clone(), home: home.to_owned() }
    }

    async fn read(&self, name: &str) -> Result<Location, Error> {
        let api = self.client.api(&NAMESPACES);
        let Some(namespace) = api.find("", name).await? else { return Ok(Location::default()) };
        let Some(tenant) = namespace.label(TENANT_LABEL) else { return Ok(Location::default()) };
        if name != self.home && api.find("", &self.home).await?.is_none_or(|it| it.label(TENANT_LABEL) != Some(tenant))
        {
            return Ok(Location { is_foreign: true, is_cordoned: false });
        }
        let tenant = self.client.api(&TENANTS).find("", tenant).await?;
        Ok(Location { is_foreign: false, is_cordoned: tenant.is_some_and(|tenant| is_cordoned(&namespace, &tenant)) })
    }
}

impl Territory for TenantTerritory {
    fn locate<'a>(&'a self, namespace: &'a str) -> Answer<'a, Location> {
        Box::pin(self.read(namespace))
    }
}

/// Returns whether clean-up has to wait in a namespace of a Tenant.
pub(crate) fn is_cordoned(namespace: &Value, tenant: &Value) -> bool {
    (tenant.sub("spec").flag("cordoned") || namespace.label(CORDONED) == Some("true")) && !is_terminating(namespace)
}
