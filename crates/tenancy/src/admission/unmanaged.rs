//! Fails closed on a server that used to enforce its Tenants in process and now runs without a manager.
//!
//! It rejects about the same writes as webhooks that get no response, until another manager takes over.

use super::protection::{PROTECTED_BY, is_part_of_the_cluster};
use crate::api::subject::is_superuser;
use crate::api::{GROUP, TENANTS};
use crate::index::TENANT_LABEL;
use crate::tenant::provisioner::{VALIDATING_WEBHOOKS, WEBHOOKS_NAME};
use crate::tenant::roles::relies_on_server;
use client::resources::{CLUSTER_ROLE_BINDINGS, NAMESPACES};
use client::{Client, Error, ListParams};
use kinds::read::Read;
use object::Value;
use runtime::admission::Request;
use std::sync::OnceLock;
use std::sync::atomic::{AtomicBool, Ordering};

const REMEDY: &str = "restart the server with --manager, or run `stanchion manager` with webhooks";

/// The admission step of a server without a manager.
#[derive(Default)]
pub struct Unmanaged {
    client: OnceLock<Client>,
    is_active: AtomicBool,
}

impl Unmanaged {
    /// Activates the step if the stored Tenants need it. Call it before the server accepts requests.
    pub async fn open(&self, client: Client) {
        // After an error, each write that would be rejected checks again.
        if !is_abandoned(&client).await.unwrap_or(true) {
            return;
        }
        tracing::warn!(
            "this server has Tenants but no manager, so writes in tenants are rejected and permits do not expire; {REMEDY}"
        );
        self.client.get_or_init(|| client);
        self.is_active.store(true, Ordering::Relaxed);
    }

    /// Returns whether writes have to be checked.
    pub fn is_active(&self) -> bool {
        self.is_active.load(Ordering::Relaxed)
    }

    /// Checks a write. `object` is `None` for a delete.
    ///
    /// # Errors
    ///
    /// The reason for rejecting the write.
    pub async fn validate(&self, request: &Request<'_>, object: Option<&Value>) -> Result<(), String> {
        let Some(client) = self.client.get() else { return Ok(()) };
        let failed = |error: Error| format!("failed to check for tenants: {error}");
        if !needs_manager(client, request, object).await.map_err(failed)? {
            return Ok(());
        }
        if is_abandoned(client).await.map_err(failed)? {
            return Err(format!("no manager enforces the rules of tenants; {REMEDY}"));
        }
        self.is_active.store(false, Ordering::Relaxed);
        Ok(())
    }
}

/// Returns whether Tenants exist that were last enforced in process.
async fn is_abandoned(client: &Client) -> Result<bool, Error> {
    let all = ListParams::default();
    match client.api(&TENANTS).list("", &ListParams { limit: 1, ..ListParams::default() }).await {
        Ok(tenants) if !tenants.items.is_empty() => {}
        Err(error) if !error.is_not_found() => return Err(error),
        _ => return Ok(false),
    }
    let is_successor = |configuration: &Value| {
        configuration.name() == WEBHOOKS_NAME
            || configuration.list("webhooks").iter().any(|hook| hook.text("name").ends_with(".projectcapsule.dev"))
    };
    Ok(!client.api(&VALIDATING_WEBHOOKS).list("", &all).await?.items.iter().any(is_successor)
        && client.api(&CLUSTER_ROLE_BINDINGS).list("", &all).await?.items.iter().any(relies_on_server))
}

async fn needs_manager(client: &Client, request: &Request<'_>, object: Option<&Value>) -> Result<bool, Error> {
    if super::is(request, &TENANTS) && object.is_none() {
        return Ok(request.old.is_some_and(|tenant| tenant.sub("spec").flag("preventDeletion")));
    }
    // Users wrote the templates of the workloads that the cluster's controllers create.
    let is_workload = (request.operation, request.subresource) == ("CREATE", "")
        && matches!(request.resource, "pods" | "persistentvolumeclaims");
    let is_exempt = if is_part_of_the_cluster(request.user) { !is_workload } else { is_superuser(request) };
    if is_exempt
        || request.operation == "CONNECT"
        || request.subresource == "token"
        || super::rules::is_ephemeral(request)
    {
        return Ok(false);
    }
    let has = |label| request.old.into_iter().chain(object).any(|object| object.label(label).is_some());
    if request.group == GROUP || has(PROTECTED_BY) || super::is(request, &NAMESPACES) && has(TENANT_LABEL) {
        return Ok(true);
    }
    if request.namespace.is_empty() {
        return Ok(false);
    }
    let namespace = client.api(&NAMESPACES).find("", request.namespace).await?;
    Ok(namespace.is_some_and(|namespace| namespace.label(TENANT_LABEL).is_some()))
}
