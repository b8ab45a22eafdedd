//! The statuses of CapsuleConfigurations and TenantOwners.

use super::owners;
use crate::api::configuration::Configuration;
use crate::api::subject::Subject;
use crate::api::tenant::TenantOwner;
use crate::api::{CONFIGURATIONS, TENANT_OWNERS, unenforced};
use crate::shared::Shared;
use crate::status::{ready_status, write_status};
use client::{Error, Queue};
use runtime::runner::Reconciler;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

/// The controller of both statuses. It has a single key, because both summarize all tenants.
pub struct Summaries(Arc<Shared>);

impl Summaries {
    /// Creates the controller and connects it to `queue`.
    pub fn new(shared: Arc<Shared>, queue: &Queue) -> Self {
        for cache in [&shared.configurations, &shared.tenant_owners, &shared.tenancy.tenants] {
            let queue = queue.clone();
            cache.subscribe(move |_| queue.after("summaries".to_owned(), Duration::from_millis(20)));
        }
        Summaries(shared)
    }
}

impl Reconciler for Summaries {
    const NAME: &'static str = "configuration";

    async fn sync(&self, _: &str) -> Result<Option<Duration>, Error> {
        let shared = &self.0;
        let tenants = shared.tenancy.tenants();
        for configuration in shared.configurations.list() {
            let errors =
                Vec::from_iter(Configuration::read(&configuration).error.map(|it| Error::Content(it.to_string())));
            let mut status =
                ready_status(shared, &configuration, &errors, &unenforced::of_configuration(&configuration));
            status.insert("users", owners::users(shared).iter().map(Subject::to_value).collect::<Vec<_>>());
            status.insert("tenants", tenants.iter().map(|tenant| tenant.name()).collect::<Vec<_>>());
            write_status(&shared.client.api(&CONFIGURATIONS), &configuration, status).await?;
        }
        let mut owned: BTreeMap<Subject, Vec<String>> = BTreeMap::new();
        for tenant in shared.tenancy.parsed().iter().filter(|_| !shared.tenant_owners.is_empty()) {
            for owner in &tenant.status.owners {
                owned.entry(Subject::new(&owner.kind, &owner.name)).or_default().push(tenant.name().to_owned());
            }
        }
        for owner in shared.tenant_owners.list() {
            let mut status = ready_status(shared, &owner, &[], &[]);
            status.insert(
                "tenants",
                TenantOwner::read(&owner).and_then(|it| owned.get(&it.subject())).cloned().unwrap_or_default(),
            );
            write_status(&shared.client.api(&TENANT_OWNERS), &owner, status).await?;
        }
        Ok(None)
    }
}
