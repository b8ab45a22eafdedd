//! Fails closed on a server that used to enforce its Tenants and quotas in process and now runs without a manager.
//!
//! It rejects about the same writes as webhooks that get no response, until another manager takes over.

use super::components::is_part_of_the_cluster;
use super::protection::PROTECTED_BY;
use super::rejection::Rejection;
use crate::api::subject::is_superuser;
use crate::api::tenant::Tenant;
use crate::api::{CUSTOM_QUOTAS, GLOBAL_CUSTOM_QUOTAS, GLOBAL_QUOTAS, GROUP, POOLS, TENANTS};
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
const EFFECT: &str =
    "writes in tenants and writes that a quota or a pool would limit are rejected, and permits do not expire";

/// The admission step of a server without a manager.
#[derive(Default)]
pub struct Unmanaged {
    client: OnceLock<Client>,
    is_active: AtomicBool,
}

impl Unmanaged {
    /// Activates the step if the stored objects need it. Call it before the server accepts requests.
    pub async fn open(&self, client: Client) {
        // After an error, each write that would be rejected checks again.
        match abandoned_kinds(&client).await {
            Ok(kinds) if kinds.is_empty() => return,
            Ok(kinds) => tracing::warn!("this server has {} but no manager, so {EFFECT}; {REMEDY}", kinds.join(", ")),
            Err(error) => tracing::warn!(%error, "failed to check for tenants and quotas that need a manager"),
        }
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
    pub async fn validate(&self, request: &Request<'_>, object: Option<&Value>) -> Result<(), Rejection> {
        let Some(client) = self.client.get() else { return Ok(()) };
        let failed = |error: Error| format!("failed to check for tenants and quotas: {error}");
        let unenforced = match object {
            _ if needs_manager(client, request, object).await.map_err(failed)? => {
                Some("the rules of tenants".to_owned())
            }
            Some(object) => Box::pin(super::quota::unmanaged::find(client, request, object)).await.map_err(failed)?,
            None => None,
        };
        let Some(unenforced) = unenforced else { return Ok(()) };
        if !abandoned_kinds(client).await.map_err(failed)?.is_empty() {
            return Err(format!("no manager enforces {unenforced}; {REMEDY}").into());
        }
        self.is_active.store(false, Ordering::Relaxed);
        Ok(())
    }
}

/// Returns the kinds, in the plural, that have objects which were last enforced in process.
async fn abandoned_kinds(client: &Client) -> Result<Vec<String>, Error> {
    let mut kinds = Vec::new();
    for resource in [&CUSTOM_QUOTAS, &GLOBAL_CUSTOM_QUOTAS, &GLOBAL_QUOTAS, &POOLS, &TENANTS] {
        match client.api(resource).list("", &ListParams { limit: 1, ..ListParams::default() }).await {
            Ok(list) if !list.items.is_empty() => kinds.push(format!("{}s", resource.kind)),
            Err(error) if !error.is_not_found() => return Err(error),
            _ => {}
        }
    }
    Ok(if kinds.is_empty() || was_in_process(client).await? { kinds } else { Vec::new() })
}

/// Returns whether the last manager ran in the server, and no other has taken over.
async fn was_in_process(client: &Client) -> Result<bool, Error> {
    let all = ListParams::default();
    let is_successor = |configuration: &Value| {
        configuration.name() == WEBHOOKS_NAME
            || configuration.list("webhooks").iter().any(|hook| hook.text("name").ends_with(".projectcapsule.dev"))
    };
    Ok(!client.api(&VALIDATING_WEBHOOKS).list("", &all).await?.items.iter().any(is_successor)
        && client.api(&CLUSTER_ROLE_BINDINGS).list("", &all).await?.items.iter().any(relies_on_server))
}

async fn needs_manager(client: &Client, request: &Request<'_>, object: Option<&Value>) -> Result<bool, Error> {
    if super::is(request, &TENANTS) && object.is_none() {
        return Ok(request.old.is_some_and(Tenant::prevents_deletion));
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
