//! The statuses of CapsuleConfigurations and TenantOwners, and helpers for writing statuses.

use super::generated::ignore_gone;
use super::owners;
use crate::api::subject::Subject;
use crate::api::{CONFIGURATIONS, TENANT_OWNERS, unenforced};
use crate::shared::Shared;
use client::{Api, Error, Patch, PatchParams, Queue};
use kinds::read::Read;
use object::{Map, Value, map};
use runtime::runner::Reconciler;
use runtime::status::{self, Condition};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

/// The condition that lists settings without effect. It is absent if there are none.
const ENFORCED: &str = "Enforced";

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

/// Returns `observedGeneration` and `conditions` of an object after a reconciliation.
pub fn ready_status(shared: &Shared, object: &Value, errors: &[Error], unenforced: &[String]) -> Map {
    let mut messages: Vec<String> = errors.iter().map(Error::to_string).collect();
    messages.sort();
    messages.dedup();
    let mut conditions =
        vec![if errors.is_empty() { Condition::ready() } else { Condition::failed(messages.join("; ")) }];
    let mut old = object.sub("status").list("conditions").to_vec();
    if unenforced.is_empty() {
        old.retain(|condition| condition.text("type") != ENFORCED);
    } else {
        conditions.push(Condition {
            kind: ENFORCED,
            status: Some(false),
            reason: "NotEnforced",
            message: unenforced.join("; "),
        });
    }
    let generation = status::generation(object);
    let conditions = status::with_conditions(Some(&old.into()), &conditions, generation, shared.now());
    map! { "observedGeneration" => generation, "conditions" => conditions }
}

/// Replaces the status of an object if it differs. Empty lists are omitted, except `namespaces` and a configuration's `tenants`.
pub async fn write_status(api: &Api, object: &Value, mut status: Map) -> Result<(), Error> {
    let required = if api.resource().kind == CONFIGURATIONS.kind { "tenants" } else { "namespaces" };
    status.retain(|key, value| key == required || value.as_array().is_none_or(|list| !list.is_empty()));
    if *object.members("status") == status {
        return Ok(());
    }
    let patch = Patch::Json(vec![map! { "op" => "add", "path" => "/status", "value" => status }].into());
    ignore_gone(api.patch(object.namespace(), object.name(), &patch, &PatchParams::status()).await)
}
