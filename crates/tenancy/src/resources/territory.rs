//! Which namespaces the clean-up of a tenant's objects may touch.

use crate::api::TENANTS;
use crate::api::labels::CORDONED;
use crate::index::{TENANT_LABEL, is_terminating};
use client::resources::NAMESPACES;
use client::{Client, Error};
use keeper::Answer;
use keeper::internal::{Standing, Territory};
use kinds::read::Read;
use parking_lot::Mutex;
use std::collections::HashMap;

/// The namespaces as seen from that of a parent. Each is read once, so a value must not outlive one clean-up.
pub(crate) struct TenantTerritory {
    client: Client,
    home: String,
    known: Mutex<HashMap<String, Standing>>,
}

impl TenantTerritory {
    pub fn new(client: &Client, home: &str) -> Self {
        TenantTerritory { client: client.clone(), home: home.to_owned(), known: Mutex::default() }
    }

    async fn read(&self, name: &str) -> Result<Standing, Error> {
        let api = self.client.api(&NAMESPACES);
        let Some(namespace) = api.find("", name).await? else { return Ok(Standing::Open) };
        let Some(tenant) = namespace.label(TENANT_LABEL) else { return Ok(Standing::Open) };
        if name != self.home && api.find("", &self.home).await?.is_none_or(|it| it.label(TENANT_LABEL) != Some(tenant))
        {
            return Ok(Standing::Foreign);
        }
        let tenant = self.client.api(&TENANTS).find("", tenant).await?;
        let is_cordoned =
            tenant.is_some_and(|it| it.sub("spec").flag("cordoned") || namespace.label(CORDONED) == Some("true"));
        Ok(if is_cordoned && !is_terminating(&namespace) { Standing::Cordoned } else { Standing::Open })
    }
}

impl Territory for TenantTerritory {
    fn standing<'a>(&'a self, namespace: &'a str) -> Answer<'a, Standing> {
        Box::pin(async move {
            if let Some(known) = self.known.lock().get(namespace).copied() {
                return Ok(known);
            }
            let standing = self.read(namespace).await?;
            self.known.lock().insert(namespace.to_owned(), standing);
            Ok(standing)
        })
    }
}
