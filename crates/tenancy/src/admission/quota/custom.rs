//! Finds the custom quotas that cover a write, and what it adds to each.

use super::super::autoscaling::AUTOSCALER_USERS;
use super::super::protection::is_part_of_the_cluster;
use super::super::rejection::Rejection;
use super::{Charge, claim};
use crate::api::custom_quota::Kind;
use crate::index::is_terminating;
use crate::quota::custom::{AMOUNT, amounts, at_least_zero, covers, in_turn, mentions};
use crate::quota::usage::{Amounts, get, quantity};
use crate::quota::{Budget, ledger};
use crate::shared::Shared;
use crate::shared::custom_quotas::Compiled;
use client::resources::CUSTOM_RESOURCE_DEFINITIONS;
use client::{Client, Error};
use kinds::quantity::Quantity;
use kinds::read::Read;
use object::Value;
use runtime::admission::{Request, wait_until};
use runtime::status::{generation, is_deleted};
use std::cmp::Ordering;
use std::sync::Arc;

/// A quota and its parsed spec.
pub(super) type Quota = (Arc<Value>, Arc<Compiled>);

/// Returns the quotas that a write is charged to, the one with the least room first.
pub(super) async fn covering(
    shared: &Shared,
    request: &Request<'_>,
    namespace: &Value,
) -> Result<Vec<Quota>, Rejection> {
    if is_exempt(shared, request) {
        return Ok(Vec::new());
    }
    let quotas = &shared.custom_quotas;
    // No ledger can be created in a terminating namespace, and neither can any other object.
    let applies = |quota: &Arc<Value>| {
        mentions(quota, request.kind)
            && covers(quota, namespace)
            && !is_deleted(quota)
            && (quota.namespace().is_empty() || !is_terminating(namespace))
    };
    for expected in quotas.expected().into_iter().filter(applies) {
        Box::pin(catch_up(shared, &expected)).await?;
    }
    let mut found: Vec<Quota> = (quotas.list("").into_iter().chain(quotas.list(request.namespace)))
        .filter(applies)
        .filter_map(|quota| Some((quota.clone(), quotas.parse(&quota).ok()?)))
        .filter(|(_, compiled)| compiled.spec.sources_of(request.group, request.kind).next().is_some())
        .collect();
    found.sort_by(|left, right| room(left).partial_cmp(&room(right)).unwrap_or(Ordering::Equal));
    Ok(found)
}

/// The objects that the manager needs to run are never rejected.
fn is_exempt(shared: &Shared, request: &Request<'_>) -> bool {
    is_counted_afterwards(request)
        || shared.is_controller(request.user) && request.namespace == ledger::namespace(shared)
}

/// Returns whether a write is a status update or an update by the cluster itself, which no custom quota rejects.
pub(in crate::admission) fn is_counted_afterwards(request: &Request<'_>) -> bool {
    let is_autoscaler = request.subresource == "scale" && AUTOSCALER_USERS.contains(&request.user);
    !matches!(request.subresource, "" | "resize" | "ephemeralcontainers" | "scale")
        || request.old.is_some() && is_part_of_the_cluster(request.user) && !is_autoscaler
}

/// Waits until the cache holds a quota that this process has admitted, if it was stored.
async fn catch_up(shared: &Shared, expected: &Value) -> Result<(), Rejection> {
    let (namespace, name) = (expected.namespace(), expected.name());
    let cache = shared.custom_quotas.cache(namespace);
    let Some(api) = cache.api().filter(|_| cache.is_synced()) else { return Ok(()) };
    let live = api.find(namespace, name).await;
    let live = live.map_err(|error| Rejection::Unavailable(format!("failed to get the quota {name}: {error}")))?;
    let Some(live) = live else { return Ok(()) };
    let is_current =
        |cached: Arc<Value>| cached.meta_str("uid") == live.meta_str("uid") && generation(&cached) >= generation(&live);
    let is_pending = || shared.custom_quotas.expected().iter().any(|it| **it == *expected);
    match wait_until(|| cache.get(namespace, name).is_some_and(is_current) || !is_pending()).await {
        true => Ok(()),
        false => Err(Rejection::Unavailable(format!("the manager has not observed the quota {name} yet; try again"))),
    }
}

fn room((quota, compiled): &Quota) -> Quantity {
    let used = quantity(quota.sub("status").sub("usage").sub("used"));
    used.map_or(compiled.spec.limit, |used| compiled.spec.limit.minus(used))
}

/// Returns what a write adds to each quota. Rejects an object whose amount cannot be read, unless that was so before.
pub(super) async fn charges<'a>(
    shared: &Shared,
    request: &Request<'_>,
    object: &Value,
    quotas: &'a [Quota],
) -> Result<Vec<Charge<'a>>, Rejection> {
    let mut charges = Vec::new();
    for (quota, compiled) in quotas {
        let spec = &compiled.spec;
        let scaled;
        let (old, new) = match spec.sources_of(request.group, request.kind).next() {
            Some(source) if request.subresource == "scale" => {
                scaled = scale(&shared.client, &source.kind, request, object).await.map_err(|error| {
                    Rejection::Unavailable(format!("failed to get {} {}: {error}", request.kind, request.name))
                })?;
                let Some([old, new]) = &scaled else { continue };
                (Some(old), new)
            }
            _ => (request.old, object),
        };
        let evaluate = |object| spec.evaluate(request.group, request.kind, object);
        let (before, after) = in_turn(shared, quota, || (old.map(evaluate).unwrap_or_default(), evaluate(new))).await;
        if let (Some(problem), None) = (after.problem, before.problem) {
            return Err(format!("failed to calculate the usage of {}: {problem}", describe(quota)).into());
        }
        let claim = claim(request, new, &amounts(before.amount), amounts(after.amount));
        charges.extend(claim.map(|claim| (Budget::custom(quota, compiled.clone()), claim)));
    }
    Ok(charges)
}

/// Returns an object before and after a write to its `scale` subresource, if it exists.
async fn scale(
    client: &Client,
    kind: &Kind,
    request: &Request<'_>,
    scale: &Value,
) -> Result<Option<[Value; 2]>, Error> {
    let Some(resource) = kind.resolve(client).await? else { return Ok(None) };
    let Some(live) = client.api(&resource).find(request.namespace, request.name).await? else { return Ok(None) };
    let crd = match resource.group.contains('.') {
        true => {
            client
                .api(&CUSTOM_RESOURCE_DEFINITIONS)
                .find("", &format!("{}.{}", resource.plural, resource.group))
                .await?
        }
        false => None,
    };
    let mut versions = crd.iter().flat_map(|crd| crd.sub("spec").list("versions"));
    let version = versions.find(|version| version.text("name") == resource.version);
    let path = version.and_then(|version| version.str_at(&["subresources", "scale", "specReplicasPath"]));
    let path: Vec<&str> = path.unwrap_or(".spec.replicas").split('.').skip(1).collect();
    Ok(Some([request.old.unwrap_or(&Value::Null), scale].map(|scale| {
        let mut object = live.clone();
        object.set_at(&path, scale.sub("spec").int("replicas").into());
        object
    })))
}

/// Returns the message that rejects a write.
pub(super) fn exceeded(budget: &Budget<'_>, request: &Request<'_>, current: &Amounts, delta: &Amounts) -> String {
    let [limit, used, requested] = [&budget.hard, current, delta].map(|amounts| get(amounts, AMOUNT));
    format!(
        "{} resource exceeds limit for {} (requested={requested}, currentUsed={used}, available={}, limit={limit})",
        if request.old.is_some() { "updating" } else { "creating" },
        describe(budget.owner),
        at_least_zero(limit.minus(used)),
    )
}

fn describe(quota: &Value) -> String {
    format!("{}CustomQuota {:?}", if quota.namespace().is_empty() { "Global" } else { "" }, quota.name())
}
