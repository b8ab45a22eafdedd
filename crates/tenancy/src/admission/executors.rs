//! Keeps a replica with late caches from rejecting the ServiceAccount that the leader has just begun to impersonate.

use super::protection;
use crate::api::discovery;
use crate::api::ledger::version;
use crate::api::subject::split_account;
use crate::shared::Shared;
use client::cache::key;
use client::{Cache, Error, ListParams};
use object::Value;
use runtime::admission::{Request, wait_until};
use std::time::Duration;

/// How long a request waits for the caches. It is then checked against their current content.
const TIMEOUT: Duration = Duration::from_secs(2);

/// If protection would reject a ServiceAccount's write, waits until the caches hold the parents that may name the account.
pub(super) async fn catch_up(shared: &Shared, request: &Request<'_>, object: Option<&Value>) {
    let is_allowed = || protection::check(shared, request, object).is_ok();
    let Some((namespace, _)) = split_account(request.user).filter(|_| !is_allowed()) else { return };
    // A TenantResource can only name an account of its own namespace.
    let mut caches: Vec<(&Cache, &str)> =
        vec![(&shared.tenant_resources, namespace), (&shared.global_tenant_resources, ""), (&shared.permits, "")];
    caches.extend(shared.inventory_pages.get().map(|pages| (&**pages, "")));
    let observe = async {
        // The accounts of one namespace cause one list at a time.
        let _guard = shared.account_locks.lock(namespace).await;
        for (cache, namespace) in caches {
            let Some(api) = cache.api().filter(|_| !is_allowed()) else { continue };
            let params = ListParams { metadata_only: true, ..ListParams::default() };
            for live in discovery::list(&shared.client, api.resource(), namespace, params).await? {
                let is_cached = || cache.get_key(&key(&live)).is_some_and(|it| version(&it) >= version(&live));
                wait_until(|| is_cached() || is_allowed()).await;
            }
        }
        Ok::<_, Error>(())
    };
    if let Ok(Err(error)) = tokio::time::timeout(TIMEOUT, observe).await {
        tracing::debug!(%error, "failed to list the parents of protected objects");
    }
}
