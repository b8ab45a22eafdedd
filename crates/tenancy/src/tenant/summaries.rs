//! The statuses of CapsuleConfigurations and TenantOwners.

use super::owners;
use crate::api::subject::Subject;
use crate::api::{CONFIGURATIONS, TENANT_OWNERS, unenforced};
use crate::shared::Shared;
use crate::status::{ready_status, write_status};
use client::{Error, Queue};
use kinds::read::Read;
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
            let mut status = ready_status(shared, &configuration, &[], &unenforced::of_configuration(&configuration));
            status.insert("users", owners::users(shared).iter().map(Subject::to_value).collect::<Vec<_>>());
            status.insert("tenants", tenants.iter().map(|tenant| tenant.name()).collect::<Vec<_>>());
            write_status(&shared.client.api(&CONFIGURATIONS), &configuration, status).await?;
        }
        let mut owned: BTreeMap<Subject, Vec<&str>> = BTreeMap::new();
        for tenant in tenants.iter().filter(|_| !shared.tenant_owners.is_empty()) {
            for owner in tenant.sub("status").list("owners") {
                owned.entry(Subject::read(owner)).or_default().push(tenant.name());
            }
        }
        for owner in shared.tenant_owners.list() {
            let mut status = ready_status(shared, &owner, &[], &[]);
            status.insert("tenants", owned.get(&Subject::read(owner.sub("spec"))).cloned().unwrap_or_default());
            write_status(&shared.client.api(&TENANT_OWNERS), &owner, status).await?;
        }
        Ok(None)
    }
}
