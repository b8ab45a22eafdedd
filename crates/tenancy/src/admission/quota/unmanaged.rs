//! Finds the quota that would limit a write, on a server without a manager and so without caches.

use super::super::components::is_part_of_the_cluster;
use super::{custom, native_request, pools};
use crate::api::quota::GlobalQuotaSpec;
use crate::api::subject::is_superuser;
use crate::api::{CUSTOM_QUOTAS, GLOBAL_CUSTOM_QUOTAS, GLOBAL_QUOTAS, POOLS, discovery};
use crate::pool::spec::quota_name;
use crate::quota;
use client::resources::{NAMESPACES, RESOURCE_QUOTAS};
use client::{Client, Error, ListParams, Resource};
use kinds::admission::quota::is_about;
use object::Value;
use runtime::admission::Request;
use runtime::status::is_deleted;

/// The cluster and a manager must be able to start in these namespaces.
const SYSTEM_NAMESPACES: [&str; 2] = ["kube-system", "capsule-system"];

/// Returns the kind and the name of a quota or a pool that only a manager can enforce for a write.
pub(in crate::admission) async fn find(
    client: &Client,
    request: &Request<'_>,
    object: &Value,
) -> Result<Option<String>, Error> {
    if request.namespace.is_empty()
        || super::is(request, &NAMESPACES)
        || SYSTEM_NAMESPACES.contains(&request.namespace)
        || is_superuser(request) && !is_part_of_the_cluster(request.user)
        || custom::is_counted_afterwards(request)
    {
        return Ok(None);
    }
    let Some(namespace) = client.api(&NAMESPACES).find("", request.namespace).await? else { return Ok(None) };
    let describe = |kind: &Resource, owner: &Value| Some(format!("the {} {}", kind.kind, owner.name()));
    for (kind, scope) in [(&CUSTOM_QUOTAS, request.namespace), (&GLOBAL_CUSTOM_QUOTAS, "")] {
        let limits = |it: &&Value| quota::custom::mentions(it, request.kind) && quota::custom::covers(it, &namespace);
        if let Some(found) = list(client, kind, scope).await?.iter().find(limits) {
            return Ok(describe(kind, found));
        }
    }
    if !native_request(request, object).counts() {
        return Ok(None);
    }
    for global in list(client, &GLOBAL_QUOTAS, "").await? {
        let hard = GlobalQuotaSpec::of(&global).unwrap_or_default().quota.hard;
        if quota::covers(&global, &namespace) && hard.keys().any(|it| is_about(request.group, request.resource, it)) {
            return Ok(describe(&GLOBAL_QUOTAS, &global));
        }
    }
    for pool in list(client, &POOLS, "").await? {
        let limited = pools::limited_resources(&pool, request, object, &namespace);
        if !limited.is_empty() {
            let live = client.api(&RESOURCE_QUOTAS).find(request.namespace, &quota_name(pool.name())).await?;
            if !live.is_some_and(|live| pools::enforces(&live, &limited)) {
                return Ok(describe(&POOLS, &pool));
            }
        }
    }
    Ok(None)
}

/// Lists the objects that are not being deleted. A kind that is not served has none.
async fn list(client: &Client, kind: &Resource, namespace: &str) -> Result<Vec<Value>, Error> {
    match discovery::list(client, kind, namespace, ListParams::default()).await {
        Err(error) if error.is_not_found() => Ok(Vec::new()),
        listed => Ok(listed?.into_iter().filter(|object| !is_deleted(object)).collect()),
    }
}
