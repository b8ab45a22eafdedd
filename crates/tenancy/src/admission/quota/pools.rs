//! Delays the writes that a ResourcePool's defaults limit until the namespace's ResourceQuota is in force.

use super::super::rejection::Rejection;
use super::{check_resource_quotas, native_request};
use crate::api::quota::ResourceQuota;
use crate::pool::spec::{Pool, quota_name};
use crate::quota::ledger;
use crate::shared::Shared;
use jiff::{SignedDuration, Timestamp};
use kinds::admission::quota as native;
use object::Value;
use runtime::admission::{Request, wait_until};
use runtime::status::is_deleted;
use std::time::Duration;

/// How long a write waits before it is rejected with a status that clients retry.
const QUOTA_TIMEOUT: Duration = Duration::from_secs(5);
/// The time that an external API server gets to observe a new ResourceQuota. It counts no write before then. No request
/// shows whether it has: its plugin responds the same to a write that fits and to one for which it knows no quota.
const PROPAGATION: Duration = Duration::from_secs(1);
/// Up to which age a ResourceQuota counts as new.
const NEW: SignedDuration = SignedDuration::from_secs(4);

/// Waits until the ResourceQuota of each pool that limits a write is in force, and rejects a write that exceeds it.
pub(super) async fn await_quotas(
    shared: &Shared,
    request: &Request<'_>,
    object: &Value,
    namespace: &Value,
) -> Result<(), Rejection> {
    // The manager cannot write a ResourceQuota without its own objects.
    if shared.is_controller(request.user) && request.namespace == ledger::namespace(shared) {
        return Ok(());
    }
    let (mut is_limited, mut is_new) = (false, false);
    for pool in shared.quotas.pools.list() {
        let limited = limited_resources(&pool, request, object, namespace);
        if limited.is_empty() {
            continue;
        }
        let (quotas, name) = (shared.quotas.resource_quotas(), quota_name(pool.name()));
        let is_ready = || quotas.get(request.namespace, &name).is_some_and(|quota| enforces(&quota, &limited));
        let created = quotas.get(request.namespace, &name).and_then(|it| it.meta_str("creationTimestamp").parse().ok());
        is_new |= !is_ready() || created.is_some_and(|created: Timestamp| shared.now().duration_since(created) < NEW);
        if tokio::time::timeout(QUOTA_TIMEOUT, wait_until(is_ready)).await != Ok(true) {
            return Err(Rejection::Unavailable(format!("the ResourceQuota {name} is not in force yet; try again")));
        }
        is_limited = true;
    }
    if is_limited {
        // The cache of kube-apiserver's own plugin may still lack a new ResourceQuota.
        check_resource_quotas(shared, request, object).await?;
    }
    if is_new && shared.quotas.limits.registration.get().is_some() {
        tokio::time::sleep(PROPAGATION).await;
    }
    Ok(())
}

/// Returns the resources in a pool's defaults that a write in a namespace may use.
pub(in crate::admission) fn limited_resources(
    pool: &Value,
    request: &Request<'_>,
    object: &Value,
    namespace: &Value,
) -> Vec<String> {
    let is_used = |name: &str| native::is_about(request.group, request.resource, name);
    if !native_request(request, object).counts() || is_deleted(pool) {
        return Vec::new();
    }
    let pool = Pool::read(pool).ok().filter(|pool| pool.selectors.select(namespace));
    pool.into_iter().flat_map(|pool| pool.defaults.into_keys()).filter(|name| is_used(name)).collect()
}

/// Returns whether the API server enforces a ResourceQuota for some resources.
pub(in crate::admission) fn enforces(quota: &Value, resources: &[String]) -> bool {
    let enforced = ResourceQuota::stored(quota).status.hard;
    resources.iter().all(|name| enforced.contains_key(name))
}
