//! Updates the tenant labels of objects whose namespace joins, leaves or changes its tenant. capsule-proxy selects objects by
//! these labels, and admission sets them only on writes. A namespace without a tenant also loses what Tenants have applied,
//! except its Pod Security labels.
//! One that joins a tenant loses the objects that an orphaning deletion of its former Tenant has left in it.
//!
//! Admission annotates a namespace in the write that moves it, so no move is missed while no controller runs. For a move
//! that admission has not seen, the label of the default ServiceAccount shows whether the work is done.

use crate::api::labels::{self, CONTROLLER, FORMER_TENANT, MANAGED_BY, RELABEL, TENANT_LABELS, UNRECORDED};
use crate::api::metadata::Field;
use crate::api::rule::NAMESPACE;
use crate::api::tenant::Tenant;
use crate::api::{TENANTS, discovery};
use crate::generated::delete_unchanged;
use crate::index::{TENANT_LABEL, is_terminating, without_former_owners};
use crate::shared::Shared;
use crate::tenant::keys::Keys;
use crate::tenant::{metadata, rule_status};
use client::resources::{NAMESPACES, ROLE_BINDINGS, SERVICE_ACCOUNTS};
use client::{ListParams, Patch, PatchParams, Queue, Resource};
use object::{Map, Value, map};
use runtime::internal::controller::{Error, Handle, Live, ignore_gone};
use runtime::runner::Reconciler;
use runtime::status::is_deleted;
use std::sync::Arc;
use std::time::Duration;

/// The key that finds the moves that happened while no controller ran. No namespace has this name.
const STARTUP: &str = "*";
/// The label that capsule-proxy selects by.
const SELECTED: &str = TENANT_LABELS[2];
/// When to look for a successor of a deleted namespace, whose objects a late cache may have labelled as its predecessor's.
const SUCCESSOR_DELAY: Duration = Duration::from_secs(1);

/// The controller. Its keys are namespaces.
pub struct Relabeler {
    shared: Arc<Shared>,
    queue: Queue,
}

impl Reconciler for Relabeler {
    const NAME: &'static str = "tenant-labels";

    async fn sync(&self, key: &str) -> Result<Option<Duration>, client::Error> {
        if key == STARTUP {
            for account in self.default_accounts("").await? {
                if account.label(SELECTED) != self.shared.tenancy.tenant_of(account.namespace()).as_deref() {
                    self.queue.add(account.namespace().to_owned());
                }
            }
        } else if self.shared.tenancy.namespace(key).is_some()
            && let Some(namespace) = Live::read(&self.shared.client.api(&NAMESPACES), "", key).await?
            && !is_terminating(&namespace)
        {
            ignore_gone(self.follow(&namespace).await)?;
        }
        Ok(None)
    }
}

impl Relabeler {
    /// Creates the controller and connects it to `queue`.
    pub fn new(shared: Arc<Shared>, queue: &Queue) -> Self {
        let own = queue.clone();
        shared.tenancy.namespaces.subscribe(move |change| {
            let Some(new) = &change.new else { return own.after(change.key(), SUCCESSOR_DELAY) };
            let is_moved = change.old.as_ref().is_some_and(|old| old.label(TENANT_LABEL) != new.label(TENANT_LABEL));
            let has_former_owner = new.label(TENANT_LABEL).is_some() && without_former_owners(new).is_some();
            if is_moved || has_former_owner || new.annotation(RELABEL).is_some() || has_leftovers(new) {
                own.add(change.key());
            }
        });
        queue.add(STARTUP.to_owned());
        Relabeler { shared, queue: queue.clone() }
    }

    async fn follow(&self, namespace: &Live) -> Result<(), Error> {
        let (client, name, tenant) = (&self.shared.client, namespace.name(), namespace.label(TENANT_LABEL));
        let handle = Handle::new(&client.api(&NAMESPACES), Value::clone(namespace));
        if tenant.is_some() {
            handle.patch(without_former_owners).await?;
        }
        if namespace.annotation(RELABEL).is_some()
            || self.default_accounts(name).await?.iter().any(|account| account.label(SELECTED) != tenant)
        {
            let mut resources = discovery::supporting(client, &["list", "patch"]).await?;
            // The core group serves the same Events.
            resources.retain(|resource| resource.namespaced && resource.group != "events.k8s.io");
            // Access ends before its limits do.
            resources.sort_by_key(|resource| (*resource != ROLE_BINDINGS, *resource == SERVICE_ACCOUNTS));
            for resource in &resources {
                self.relabel(resource, name, tenant).await?;
            }
        }
        let (is_abandoned, is_final) = match tenant {
            // No Tenant withdraws anything after a move to one that does not exist.
            Some(tenant) if [RELABEL, UNRECORDED].iter().all(|key| namespace.annotation(key).is_some()) => {
                let live = self.read_tenant(tenant).await?;
                // Admission applies the keys of a terminating Tenant again, so they must stay listed.
                (live.as_deref().is_none_or(is_deleted), live.is_none())
            }
            _ => (has_leftovers(namespace), true),
        };
        let withdrawn = is_abandoned.then(|| Keys::unrecorded(namespace).after_departure());
        if let Some(keys) = &withdrawn {
            let _turn = self.shared.metadata_locks.lock(name).await;
            rule_status::update_objects(client, name, keys, &Tenant::default(), &[]).await?;
        }
        let finish = |latest: &Value| -> Result<Option<Patch>, Error> {
            let is_same = |key: &str| latest.annotation(key) == namespace.annotation(key);
            if latest.label(TENANT_LABEL) != tenant || !is_same(RELABEL) || !is_same(UNRECORDED) {
                return Err(Error::Stale(handle.describe()));
            }
            let mut desired = latest.clone();
            Field::Annotations.remove(&mut desired, RELABEL);
            if let Some(keys) = &withdrawn {
                keys.on(NAMESPACE).remove_from(&mut desired);
                if is_final {
                    Field::Annotations.remove(&mut desired, UNRECORDED);
                }
            }
            Ok(metadata::patch(latest, &desired).map(Patch::Merge))
        };
        handle.write(&PatchParams::default(), &finish).await
    }

    /// Reads the Tenant that a label names. Not every label value is a valid name.
    async fn read_tenant(&self, name: &str) -> Result<Option<Live>, Error> {
        if !object::names::dns1123_subdomain(name).is_empty() {
            return Ok(None);
        }
        Ok(Live::read(&self.shared.client.api(&TENANTS), "", name).await?)
    }

    /// Deletes an object of a namespace in `tenant` if another Tenant has generated it and can no longer delete it.
    async fn prune(&self, resource: &Resource, object: &Value, tenant: &str) -> Result<(), Error> {
        let client = &self.shared.client;
        let Some(former) = generator(object).filter(|former| *former != tenant) else { return Ok(()) };
        if self.read_tenant(former).await?.is_some_and(|it| !is_deleted(&it)) {
            return Ok(());
        }
        let namespace = Live::read(&client.api(&NAMESPACES), "", object.namespace()).await?;
        if namespace.is_some_and(|it| it.label(TENANT_LABEL) == Some(tenant)) {
            delete_unchanged(&client.api(resource), object).await?;
        }
        Ok(())
    }

    async fn default_accounts(&self, namespace: &str) -> Result<Vec<Value>, client::Error> {
        let field_selector = "metadata.name=default".to_owned();
        let params = ListParams { field_selector, metadata_only: true, ..ListParams::default() };
        discovery::list(&self.shared.client, &SERVICE_ACCOUNTS, namespace, params).await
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
        if let Some(tenant) = tenant {
            for object in &objects {
                self.prune(resource, object, tenant).await?;
            }
        }
        let mut labels: Map = TENANT_LABELS.into_iter().map(|label| (label, Value::from(tenant))).collect();
        // A backup can bring a binding into a namespace that does not show its history.
        if resource.kind == client::resources::ROLE_BINDINGS.kind {
            labels.insert(FORMER_TENANT, tenant.is_none().then_some("true"));
        }
        let patch = Value::from(map! { "metadata" => map! { "labels" => labels } });
        // The former Tenant finds its generated objects by their labels, and deletes them.
        let is_outdated = |it: &Value| it.label(SELECTED) != tenant && it.label(MANAGED_BY) != Some(CONTROLLER);
        for object in objects.into_iter().filter(is_outdated) {
            let object = Handle::new(&client.api(resource), object);
            match object.patch(|latest| is_outdated(latest).then(|| patch.clone())).await {
                Err(Error::Gone(_)) => {}
                Err(Error::Request(error)) if matches!(error.code(), 400 | 403 | 422) => {
                    tracing::warn!(%error, object = object.describe(), "failed to update the tenant labels");
                }
                // The admission of a replica whose cache is late has restored the previous labels.
                Ok(()) if object.latest().label(SELECTED).is_some_and(|label| Some(label) != tenant) => {
                    return Err(Error::Stale(object.describe()));
                }
                patched => patched?,
            }
        }
        Ok(())
    }
}

/// Returns the Tenant that has generated a RoleBinding, LimitRange, NetworkPolicy or ResourceQuota.
fn generator(object: &Value) -> Option<&str> {
    let markers = [labels::ROLE_BINDING, labels::LIMIT_RANGE, labels::NETWORK_POLICY, labels::RESOURCE_QUOTA];
    let is_marked = markers.iter().any(|marker| object.label(marker).is_some());
    object.label(labels::TENANT).filter(|_| is_marked && object.label(MANAGED_BY) == Some(CONTROLLER))
}

/// Returns whether a namespace without a tenant has metadata that a Tenant has applied.
fn has_leftovers(namespace: &Value) -> bool {
    namespace.label(TENANT_LABEL).is_none() && namespace.annotation(UNRECORDED).is_some()
}
