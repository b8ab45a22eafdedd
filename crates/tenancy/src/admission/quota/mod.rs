//! Charges writes to the budgets that cover them.

pub(super) mod custom;
pub(super) mod pools;
pub(super) mod unmanaged;
pub(crate) mod webhooks;

use super::rejection::Rejection;
use super::{Context, is, namespaces};
use crate::api::LEDGERS;
use crate::api::labels::{CONTROLLER, MANAGED_BY};
use crate::api::subject::is_superuser;
use crate::index::TENANT_LABEL;
use crate::quota::ledger::{self, Claim, Reservation};
use crate::quota::usage::{Amounts, excess, get, object_id};
use crate::quota::{Budget, Source, candidates, covers};
use crate::shared::Shared;
use client::cache::Selection;
use client::resources::{NAMESPACES, RESOURCE_QUOTAS};
use client::{Cache, Error};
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

/// A budget and what a write adds to it.
type Charge<'a> = (Budget<'a>, Claim);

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

/// Reserves the share of a write in each budget, or rejects it.
pub(super) async fn admit(
    shared: &Shared,
    request: &Request<'_>,
    object: Option<&Value>,
    context: &mut Context<'_>,
) -> Result<(), Rejection> {
    let Some(object) = object else { return Ok(()) };
    let is_namespace = is(request, &NAMESPACES);
    if is_namespace && (is_superuser(request) || namespaces::is_exempt(shared, request))
        || shared.is_controller(request.user) && object.label(MANAGED_BY) == Some(CONTROLLER)
    {
        return Ok(());
    }
    let cached = shared.tenancy.namespace(request.namespace);
    let Some(namespace) = (if is_namespace { Some(object) } else { cached.as_deref() }) else { return Ok(()) };
    if !is_namespace && !shared.pools.is_empty() {
        Box::pin(pools::await_quotas(shared, request, object, namespace)).await?;
    }
    let custom = if is_namespace { Vec::new() } else { custom::covering(shared, request, namespace).await? };
    let mut charges = Vec::new();
    let (tenant, global);
    if matches!(request.subresource, "" | "resize") {
        tenant = namespace.label(TENANT_LABEL).and_then(|name| shared.tenancy.tenants.get("", name));
        global = candidates(&shared.global_quotas, namespace);
        let mut budgets = tenant.as_deref().map(Budget::of_tenant).unwrap_or_default();
        budgets.extend(global.iter().filter(|quota| covers(quota, namespace)).map(|quota| Budget::global(quota)));
        for budget in budgets.into_iter().filter(|budget| budget.counts_namespaces() == is_namespace) {
            let usage_of = |object| budget.usage_of(request.group, request.resource, object, request.now);
            let claim = claim(request, object, &request.old.map(usage_of).unwrap_or_default(), usage_of(object));
            charges.extend(claim.map(|claim| (budget, claim)));
        }
    }
    if !custom.is_empty() {
        charges.extend(Box::pin(custom::charges(shared, request, object, &custom)).await?);
    }
    if charges.is_empty() {
        return Ok(());
    }
    Box::pin(charge(shared, request, object, charges, context)).await
}

/// A write that is going to be rejected must not hold a share of any budget.
async fn charge(
    shared: &Shared,
    request: &Request<'_>,
    object: &Value,
    mut charges: Vec<Charge<'_>>,
    context: &mut Context<'_>,
) -> Result<(), Rejection> {
    let native = if context.dry_run { Ok(()) } else { check_resource_quotas(shared, request, object).await };
    let is_final = context.dry_run || native.is_err();
    if is_final || charges.len() > 1 {
        for charge in &charges {
            if reserve(shared, request, charge, true, context).await? == Outcome::NameTaken {
                return Ok(());
            }
        }
    }
    if is_final {
        return Ok(native?);
    }
    // A CustomQuota comes first, so that its failure costs no other namespace anything.
    charges.sort_by_key(|(budget, _)| budget.owner.namespace().is_empty());
    for (done, charge) in charges.iter().enumerate() {
        let outcome = reserve(shared, request, charge, false, context).await;
        if outcome != Ok(Outcome::Fits) {
            for (budget, claim) in charges.iter().take(done) {
                // Otherwise the reservation expires.
                let _ = ledger::release(shared, budget, claim).await;
            }
            return outcome.map(drop);
        }
    }
    Ok(())
}

/// Returns what a write adds to the usage of a budget, if anything.
fn claim(request: &Request<'_>, object: &Value, before: &Amounts, usage: Amounts) -> Option<Claim> {
    let delta = Some(excess(&usage, before)).filter(|delta| !delta.is_empty())?;
    let api_version = Some(object.text("apiVersion")).filter(|version| !version.is_empty()).unwrap_or("v1");
    let uid = request.old.unwrap_or(object).meta_str("uid");
    let reference = map! {
        "apiVersion" => api_version, "kind" => request.kind, "namespace" => request.namespace, "name" => request.name, "uid" => uid,
    };
    let id = object_id(request.group, request.resource, request.namespace, request.name);
    Some(Claim { id, object: reference.into(), usage, delta, is_create: request.old.is_none() && !uid.is_empty() })
}

#[derive(PartialEq)]
enum Outcome {
    Fits,
    /// The write does not fit, but the server is going to respond with AlreadyExists.
    NameTaken,
}

async fn reserve(
    shared: &Shared,
    request: &Request<'_>,
    (budget, claim): &Charge<'_>,
    dry_run: bool,
    context: &mut Context<'_>,
) -> Result<Outcome, Rejection> {
    let mut result = ledger::reserve(shared, budget, claim, dry_run).await;
    if matches!(result, Ok(Reservation::Exceeded(_))) && !budget.counts_namespaces() {
        tokio::time::sleep(WATCH_LAG).await;
        result = ledger::reserve(shared, budget, claim, dry_run).await;
    }
    let name = budget.owner.name();
    match result {
        Ok(Reservation::Granted) => Ok(Outcome::Fits),
        // Like a ResourceQuota, a custom quota is checked before the name.
        Ok(Reservation::Exceeded(_))
            if request.old.is_none() && !budget.is_custom() && exists(shared, request, claim).await =>
        {
            Ok(Outcome::NameTaken)
        }
        Ok(Reservation::Exceeded(current)) => Err(exceeded(budget, request, &current, &claim.delta).into()),
        // A quota that is older than the manager's permissions must not block its kind.
        Err(error) if budget.is_custom() && is_source_forbidden(&error) => {
            let warning = format!("the quota {name} is not enforced: {error}");
            context.warnings.retain(|earlier| *earlier != warning);
            context.warnings.push(warning);
            Ok(Outcome::Fits)
        }
        Err(error) => Err(Rejection::Unavailable(format!("failed to reserve quota of {name}: {error}"))),
    }
}

/// Returns whether the manager may not list the objects that a quota counts.
fn is_source_forbidden(error: &Error) -> bool {
    let details = error.status().and_then(|status| status.details.as_ref());
    error.is_forbidden()
        && details.is_some_and(|it| it.name.is_empty() && it.kind != LEDGERS.plural && it.kind != NAMESPACES.plural)
}

async fn exists(shared: &Shared, request: &Request<'_>, claim: &Claim) -> bool {
    let Ok(Some(resource)) = shared.client.resource_of(claim.object.text("apiVersion"), request.kind).await else {
        return false;
    };
    shared.client.api(&resource).get_metadata(request.namespace, request.name).await.is_ok()
}

/// Returns the error with which the ResourceQuota admission plugin, which runs last, is going to reject a write.
async fn check_resource_quotas(shared: &Shared, request: &Request<'_>, object: &Value) -> Result<(), String> {
    let (Request { resource: plural, namespace, .. }, write) = (*request, native_request(request, object));
    // How the plugin counts Pod-level resources depends on the server's version and feature gates.
    if namespace.is_empty() || !write.counts() || plural == "pods" && object.sub("spec").has("resources") {
        return Ok(());
    }
    let (api, cache) = (shared.client.api(&RESOURCE_QUOTAS), resource_quotas(shared));
    let _ = tokio::time::timeout(SYNC_TIMEOUT, cache.synced()).await;
    for cached in cache.in_namespace(namespace).iter().filter(|quota| native::charge(quota, &write).is_err()) {
        // The cache may be behind.
        if let Ok(Some(live)) = api.find(namespace, cached.name()).await {
            native::charge(&live, &write)?;
        }
    }
    Ok(())
}

/// Returns a write as the ResourceQuota admission plugin sees it.
pub(super) fn native_request<'a>(request: &Request<'a>, object: &'a Value) -> native::Request<'a> {
    let Request { group, resource: plural, subresource, old, now, .. } = *request;
    native::Request { group, plural, subresource, object, old, now }
}

/// Returns the cache of all ResourceQuotas, which the first call opens.
fn resource_quotas(shared: &Shared) -> &Cache {
    shared.resource_quotas.get_or_init(|| Cache::open(shared.client.api(&RESOURCE_QUOTAS), Selection::default()))
}

fn exceeded(budget: &Budget<'_>, request: &Request<'_>, current: &Amounts, delta: &Amounts) -> String {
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
        Source::Custom(_) => custom::exceeded(budget, request, current, delta),
    }
}
