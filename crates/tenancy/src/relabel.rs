//! Updates the tenant labels of objects whose namespace joins, leaves or changes its tenant. capsule-proxy selects objects by
//! these labels, and admission sets them only on writes.

use crate::api::discovery;
use crate::api::labels::{CONTROLLER, MANAGED_BY, TENANT_LABELS};
use crate::generated::ignore_gone;
use crate::index::{TENANT_LABEL, is_terminating};
use crate::shared::Shared;
use client::resources::SERVICE_ACCOUNTS;
use client::{Error, ListParams, Patch, PatchParams, Queue, Resource};
use object::{Map, Value, map};
use runtime::runner::Reconciler;
use std::sync::Arc;
use std::time::Duration;

/// The key that finds the moves that happened while no controller ran. No namespace has this name.
const STARTUP: &str = "*";
/// The label that capsule-proxy selects by.
const SELECTED: &str = TENANT_LABELS[2];
/// The time that other replicas get to observe a move, because their admission labels the patched objects too.
const DELAY: Duration = Duration::from_millis(500);

/// The controller. Its keys are namespaces.
pub struct Relabeler {
    shared: Arc<Shared>,
    queue: Queue,
}

impl Reconciler for Relabeler {
    const NAME: &'static str = "tenant-labels";

    async fn sync(&self, key: &str) -> Result<Option<Duration>, Error> {
        if key == STARTUP {
            return self.find_moved().await.map(|()| None);
        }
        let Some(namespace) = self.shared.tenancy.namespace(key).filter(|n| !is_terminating(n)) else {
            return Ok(None);
        };
        let mut resources = discovery::patchable(&self.shared.client).await?;
        // The core group serves the same Events.
        resources.retain(|resource| resource.group != "events.k8s.io");
        // ServiceAccounts come last, because `find_moved` takes their label as proof that the work is complete.
        resources.sort_by_key(|resource| *resource == SERVICE_ACCOUNTS);
        for resource in &resources {
            self.relabel(resource, key, namespace.label(TENANT_LABEL)).await?;
        }
        Ok(None)
    }
}

impl Relabeler {
    /// Creates the controller and connects it to `queue`.
    pub fn new(shared: Arc<Shared>, queue: &Queue) -> Self {
        let moved = queue.clone();
        shared.tenancy.namespaces.subscribe(move |change| {
            if let (Some(old), Some(new)) = (&change.old, &change.new)
                && old.label(TENANT_LABEL) != new.label(TENANT_LABEL)
            {
                moved.after(change.key(), DELAY);
            }
        });
        queue.add(STARTUP.to_owned());
        Relabeler { shared, queue: queue.clone() }
    }

    /// Queues the namespaces whose default ServiceAccount is labelled with a former tenant.
    async fn find_moved(&self) -> Result<(), Error> {
        let params = ListParams {
            label_selector: SELECTED.to_owned(),
            field_selector: "metadata.name=default".to_owned(),
            metadata_only: true,
            ..ListParams::default()
        };
        for account in discovery::list(&self.shared.client, &SERVICE_ACCOUNTS, "", params).await? {
            if account.label(SELECTED) != self.shared.tenancy.tenant_of(account.namespace()).as_deref() {
                self.queue.add(account.namespace().to_owned());
            }
        }
        Ok(())
    }

    async fn relabel(&self, resource: &Resource, namespace: &str, tenant: Option<&str>) -> Result<(), Error> {
        let client = &self.shared.client;
        // The webhooks skip Events, so these have labels only if admission runs inside the server.
        let label_selector = if resource.plural == "events" { SELECTED } else { "" }.to_owned();
        let params = ListParams { label_selector, metadata_only: true, ..ListParams::default() };
        let objects = match discovery::list(client, resource, namespace, params).await {
            Err(error) if error.is_forbidden() || error.is_not_found() => {
                tracing::debug!(%error, namespace, kind = %resource.kind, "not updating tenant labels");
                return Ok(());
            }
            listed => listed?,
        };
        let labels: Map = TENANT_LABELS.into_iter().map(|label| (label, Value::from(tenant))).collect();
        let patch = Patch::Merge(map! { "metadata" => map! { "labels" => labels } }.into());
        // The former Tenant finds its generated objects by their labels, and deletes them.
        let is_outdated = |o: &&Value| o.label(SELECTED) != tenant && o.label(MANAGED_BY) != Some(CONTROLLER);
        for object in objects.iter().filter(is_outdated) {
            let name = object.name();
            match ignore_gone(client.api(resource).patch(namespace, name, &patch, &PatchParams::default()).await) {
                Err(error) if matches!(error.code(), 400 | 403 | 422) => {
                    tracing::warn!(%error, namespace, kind = %resource.kind, name, "failed to update the tenant labels");
                }
                patched => patched?,
            }
        }
        Ok(())
    }
}
