//! Charges writes to the budgets that cover them.

use super::{is, namespaces};
use crate::api::labels::{CONTROLLER, MANAGED_BY};
use crate::api::subject::is_superuser;
use crate::index::TENANT_LABEL;
use crate::quota::ledger::{self, Claim, Reservation};
use crate::quota::usage::{Amounts, excess, get, object_id};
use crate::quota::{Budget, Source, candidates, covers};
use crate::shared::Shared;
use client::Cache;
use client::cache::Selection;
use client::resources::{NAMESPACES, RESOURCE_QUOTAS};
use kinds::admission::quota as native;
use kinds::read::Read;
use object::{Value, map};
use runtime::admission::Request;
use std::time::Duration;

const TOO_MANY_NAMESPACES: &str = "Cannot exceed Namespace quota: please, reach out to the system administrators";
/// The time that watches get to report a deletion before a write is rejected.
const WATCH_LAG: Duration = Duration::from_millis(100);
/// How long the first write waits for the cache of ResourceQuotas.
const SYNC_TIMEOUT: Duration = Duration::from_secs(2);

/// Rejects a namespace that joins a tenant whose cached namespaces already fill `namespaceOptions.quota`.
pub(super) fn check_namespace_count(shared: &Shared, request: &Request<'_>, object: &Value) -> Result<(), String> {
    if !is(request, &NAMESPACES) || is_superuser(request) || namespaces::is_exempt(shared, request) {
        return Ok(());
    }
    let joined =
        object.label(TENANT_LABEL).filter(|name| request.old.and_then(|old| old.label(TENANT_LABEL)) != Some(name));
    let Some(tenant) = joined.and_then(|name| shared.tenancy.tenant(name)) else { return Ok(()) };
    let count = i64::try_from(shared.tenancy.all_namespaces(tenant.name()).len()).unwrap_or(i64::MAX);
    match tenant.at(&["spec", "namespaceOptions", "quota"]).and_then(Value::as_int) {
        Some(limit) if count >= limit => Err(TOO_MANY_NAMESPACES.to_owned()),
        _ => Ok(()),
    }
}

pub(super) async fn admit(
    shared: &Shared,
    request: &Request<'_>,
    object: Option<&Value>,
    dry_run: bool,
) -> Result<(), String> {
    let Some(object) = object else { return Ok(()) };
    let is_namespace = is(request, &NAMESPACES);
    if !matches!(request.subresource, "" | "resize")
        || is_namespace && (is_superuser(request) || namespaces::is_exempt(shared, request))
        || shared.is_controller(request.user) && object.label(MANAGED_BY) == Some(CONTROLLER)
    {
        return Ok(());
    }
    let cached = shared.tenancy.namespace(request.namespace);
    let Some(namespace) = (if is_namespace { Some(object) } else { cached.as_deref() }) else { return Ok(()) };
    let tenant = namespace.label(TENANT_LABEL).and_then(|name| shared.tenancy.tenants.get("", name));
    let global = candidates(&shared.global_quotas, namespace);
    let mut budgets = tenant.as_deref().map(Budget::of_tenant).unwrap_or_default();
    budgets.extend(global.iter().filter(|quota| covers(quota, namespace)).map(|quota| Budget::global(quota)));
    budgets.retain(|budget| (budget.source == Source::Namespaces) == is_namespace);
    if budgets.is_empty() {
        return Ok(());
    }
    Box::pin(charge(shared, request, object, &budgets, dry_run)).await
}

async fn charge(
    shared: &Shared,
    request: &Request<'_>,
    object: &Value,
    budgets: &[Budget<'_>],
    dry_run: bool,
) -> Result<(), String> {
    let claims: Vec<_> = budgets.iter().filter_map(|budget| Some((budget, claim(budget, request, object)?))).collect();
    if claims.is_empty() {
        return Ok(());
    }
    // A write that is going to be rejected must not hold a share of any budget.
    let native = if dry_run { Ok(()) } else { check_resource_quotas(shared, request, object).await };
    let passes: &[bool] = match (dry_run || native.is_err(), claims.len()) {
        (true, _) => &[true],
        (false, 1) => &[false],
        (false, _) => &[true, false],
    };
    for dry_run in passes {
        for (budget, claim) in &claims {
            match reserve(shared, budget, claim, *dry_run).await? {
                Reservation::Granted => {}
                // The server responds with AlreadyExists.
                Reservation::Exceeded(_) if request.old.is_none() && exists(shared, request, claim).await => {
                    return Ok(());
                }
                Reservation::Exceeded(current) => return Err(exceeded(budget, &current, &claim.delta)),
            }
        }
    }
    native
}

/// Returns what a write adds to the usage of a budget, if anything.
fn claim(budget: &Budget<'_>, request: &Request<'_>, object: &Value) -> Option<Claim> {
    let usage_of = |object| budget.usage_of(request.group, request.resource, object, request.now);
    let usage = usage_of(object);
    let delta =
        Some(excess(&usage, &request.old.map(usage_of).unwrap_or_default())).filter(|delta| !delta.is_empty())?;
    let api_version = Some(object.text("apiVersion")).filter(|version| !version.is_empty()).unwrap_or("v1");
    let reference = map! {
        "apiVersion" => api_version, "kind" => request.kind, "namespace" => request.namespace, "name" => request.name,
        "uid" => request.old.unwrap_or(object).meta_str("uid"),
    };
    let id = object_id(request.group, request.resource, request.namespace, request.name);
    Some(Claim { id, object: reference.into(), usage, delta })
}

async fn reserve(shared: &Shared, budget: &Budget<'_>, claim: &Claim, dry_run: bool) -> Result<Reservation, String> {
    let mut result = ledger::reserve(shared, budget, claim, dry_run).await;
    if matches!(result, Ok(Reservation::Exceeded(_))) && budget.source != Source::Namespaces {
        tokio::time::sleep(WATCH_LAG).await;
        result = ledger::reserve(shared, budget, claim, dry_run).await;
    }
    result.map_err(|error| format!("failed to reserve quota of {}: {error}", budget.owner.name()))
}

async fn exists(shared: &Shared, request: &Request<'_>, claim: &Claim) -> bool {
    let Ok(Some(resource)) = shared.client.resource_of(claim.object.text("apiVersion"), request.kind).await else {
        return false;
    };
    shared.client.api(&resource).get_metadata(request.namespace, request.name).await.is_ok()
}

/// Returns the error with which the ResourceQuota admission plugin, which runs last, is going to reject a write.
async fn check_resource_quotas(shared: &Shared, request: &Request<'_>, object: &Value) -> Result<(), String> {
    let Request { group, resource: plural, subresource, namespace, old, now, .. } = *request;
    let write = native::Request { group, plural, subresource, object, old, now };
    // How the plugin counts Pod-level resources depends on the server's version and feature gates.
    if namespace.is_empty() || !write.counts() || plural == "pods" && object.sub("spec").has("resources") {
        return Ok(());
    }
    let api = shared.client.api(&RESOURCE_QUOTAS);
    let cache = shared.resource_quotas.get_or_init(|| Cache::open(api.clone(), Selection::default()));
    let _ = tokio::time::timeout(SYNC_TIMEOUT, cache.synced()).await;
    for cached in cache.in_namespace(namespace).iter().filter(|quota| native::charge(quota, &write).is_err()) {
        // The cache may be behind.
        if let Ok(Some(live)) = api.find(namespace, cached.name()).await {
            native::charge(&live, &write)?;
        }
    }
    Ok(())
}

fn exceeded(budget: &Budget<'_>, current: &Amounts, delta: &Amounts) -> String {
    let details = delta.iter().filter_map(|(name, requested)| {
        let (current, hard) = (get(current, name), get(&budget.hard, name));
        let projected = requested.plus(current);
        let over = projected.minus(hard);
        (projected > hard).then(|| format!("{name} (requested={requested}, current={current}, projected={projected}, hard={hard}, exceededBy={over})"))
    });
    let (name, details) = (budget.owner.name(), details.collect::<Vec<_>>().join("; "));
    match &budget.source {
        Source::Global => format!("resource exceeds GlobalResourceQuota {name:?}: {details}"),
        Source::Item(i) => format!("exceeded quota: capsule-{name}-{i}, shared by the tenant's namespaces: {details}"),
        Source::Count(resource) => format!("resource {resource} has reached quota limit: {details}"),
        Source::Namespaces => TOO_MANY_NAMESPACES.to_owned(),
    }
}
