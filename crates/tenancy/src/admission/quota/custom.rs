//! Finds the custom quotas that cover a write, and its charge to each.

use super::super::autoscaling::AUTOSCALER_USERS;
use super::super::components::is_part_of_the_cluster;
use super::super::rejection::Rejection;
use super::{Charge, Warnings, claim};
use crate::api::amounts::{Amounts, get};
use crate::api::custom_quota::{Kind, Total};
use crate::index::is_terminating;
use crate::quota::custom::{AMOUNT, amounts, at_least_zero, covers, in_turn, mentions};
use crate::quota::{Budget, ledger};
use crate::shared::Shared;
use crate::shared::custom_quotas::Compiled;
use client::resources::CUSTOM_RESOURCE_DEFINITIONS;
use client::{Client, Error};
use kinds::quantity::Quantity;
use kinds::read::Read;
use object::Value;
use runtime::admission::Request;
use runtime::status::is_deleted;
use std::cmp::Ordering;
use std::sync::Arc;

/// A quota and its parsed spec.
pub(super) type Quota = (Arc<Value>, Arc<Compiled>);

/// Returns the quotas that a write is charged to, the one with the least room first. Warns of those that are invalid.
pub(super) fn covering(
    shared: &Shared,
    request: &Request<'_>,
    namespace: &Value,
    warnings: &mut Warnings,
) -> Vec<Quota> {
    if is_exempt(shared, request) {
        return Vec::new();
    }
    let quotas = &shared.quotas.custom;
    // No ledger can be created in a terminating namespace, and neither can any other object.
    let applies = |quota: &Arc<Value>| {
        mentions(quota, request.kind)
            && covers(quota, namespace)
            && !is_deleted(quota)
            && (quota.namespace().is_empty() || !is_terminating(namespace))
    };
    let mut found = Vec::new();
    for quota in quotas.list("").into_iter().chain(quotas.list(request.namespace)).filter(applies) {
        let name = quota.name();
        match quotas.parse(&quota) {
            Err(problem) => warnings.unenforced(name, &problem),
            Ok(compiled) => {
                warnings.partly_enforced(name, compiled.spec.problems.first());
                if compiled.spec.sources_of(request.group, request.kind).next().is_some() {
                    found.push((quota, compiled));
                }
            }
        }
    }
    found.sort_by(|left, right| room(left).partial_cmp(&room(right)).unwrap_or(Ordering::Equal));
    found
}

/// The objects that the manager needs to run are never rejected.
pub(super) fn is_exempt(shared: &Shared, request: &Request<'_>) -> bool {
    is_counted_afterwards(request)
        || shared.is_controller(request.user) && request.namespace == ledger::namespace(shared)
}

/// Returns whether a write is a status update or an update by the cluster itself, which no custom quota rejects.
pub(in crate::admission) fn is_counted_afterwards(request: &Request<'_>) -> bool {
    let is_autoscaler = request.subresource == "scale" && AUTOSCALER_USERS.contains(&request.user);
    !matches!(request.subresource, "" | "resize" | "ephemeralcontainers" | "scale")
        || request.old.is_some() && is_part_of_the_cluster(request.user) && !is_autoscaler
}

fn room((quota, compiled): &Quota) -> Quantity {
    Total::of(quota).used.map_or(compiled.spec.limit, |used| compiled.spec.limit.minus(used))
}

/// Returns the charge of a write to each quota. Rejects an object whose amount cannot be read, unless that was so
/// before.
pub(super) async fn charges(
    shared: &Shared,
    request: &Request<'_>,
    object: &Value,
    quotas: &[Quota],
) -> Result<Vec<Charge>, Rejection> {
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
        let both = || (old.map(evaluate).unwrap_or_default(), evaluate(new));
        // A count by labels runs no expression, so it need not wait for its turn.
        let is_expensive = spec.reads_content(request.group, request.kind);
        let (before, after) = if is_expensive { in_turn(shared, quota, both).await } else { both() };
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
pub(super) fn exceeded(budget: &Budget, request: &Request<'_>, current: &Amounts, delta: &Amounts) -> String {
    let [limit, used, requested] = [&budget.hard, current, delta].map(|amounts| get(amounts, AMOUNT));
    format!(
        "{} resource exceeds limit for {} (requested={requested}, currentUsed={used}, available={}, limit={limit})",
        if request.old.is_some() { "updating" } else { "creating" },
        describe(&budget.owner),
        at_least_zero(limit.minus(used)),
    )
}

fn describe(quota: &Value) -> String {
    format!("{}CustomQuota {:?}", if quota.namespace().is_empty() { "Global" } else { "" }, quota.name())
}
