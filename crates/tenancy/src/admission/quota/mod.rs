//! Charges writes to the budgets that cover them.

mod charge;
pub(super) mod custom;
pub(super) mod pools;
mod rejected;
pub(crate) mod selection;
pub(super) mod unmanaged;
pub(crate) mod webhooks;

use super::rejection::Rejection;
use super::{Context, is, namespaces};
use crate::api::amounts::{Amounts, excess};
use crate::api::labels::{CONTROLLER, MANAGED_BY};
use crate::api::ledger::ObjectRef;
use crate::api::subject::is_superuser;
use crate::index::TENANT_LABEL;
use crate::limits::{Kind, Limit};
use crate::quota::batch::Batches;
use crate::quota::reservation::{Claim, Write};
use crate::quota::usage::object_id;
use crate::quota::{Budget, candidates, covers, of_rules};
use crate::shared::Shared;
use crate::status::unenforced_message;
use client::resources::{NAMESPACES, RESOURCE_QUOTAS};
use kinds::admission::quota as native;
use kinds::read::Read;
use object::Value;
use runtime::admission::{Request, wait_until};
use runtime::status::{generation, is_observed};
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

const TOO_MANY_NAMESPACES: &str = "Cannot exceed Namespace quota: please, reach out to the system administrators";
/// How long a webhook may take. After ten seconds, the API server fails the write with a status that clients do not retry.
const DEADLINE: Duration = Duration::from_secs(8);
/// How long the first write waits for the cache of ResourceQuotas.
const SYNC_TIMEOUT: Duration = Duration::from_secs(2);

/// A budget and a write's charge to it.
type Charge = (Budget, Claim);

/// The warnings about the quotas that cover a write, each with the name of its quota.
#[derive(Default)]
struct Warnings(Vec<(String, String)>);

impl Warnings {
    fn partly_enforced(&mut self, quota: &str, problem: Option<&String>) {
        self.0.extend(problem.map(|it| (quota.to_owned(), format!("the quota {quota} is not fully enforced: {it}"))));
    }

    /// Replaces the earlier warnings about the same quota.
    fn unenforced(&mut self, quota: &str, problem: &str) {
        self.0.retain(|(name, _)| name != quota);
        self.0.push((quota.to_owned(), format!("the quota {quota} is not enforced: {problem}")));
    }
}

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
    shared: &Arc<Shared>,
    batches: &Batches,
    request: &Request<'_>,
    object: Option<&Value>,
    context: &mut Context<'_>,
) -> Result<(), Rejection> {
    let Some(object) = object else { return Ok(()) };
    if context.dry_run && webhooks::is_probe(shared, request, object) {
        return Err("the API server has loaded the webhooks for quotas".into());
    }
    let mut warnings = Warnings::default();
    let result = reserve(shared, batches, request, object, context.dry_run, &mut warnings).await;
    context.warnings.extend(warnings.0.into_iter().map(|(_, warning)| warning));
    result
}

async fn reserve(
    shared: &Arc<Shared>,
    batches: &Batches,
    request: &Request<'_>,
    object: &Value,
    dry_run: bool,
    warnings: &mut Warnings,
) -> Result<(), Rejection> {
    let is_namespace = is(request, &NAMESPACES);
    if is_namespace && (is_superuser(request) || namespaces::is_exempt(shared, request))
        || shared.is_controller(request.user) && object.label(MANAGED_BY) == Some(CONTROLLER)
    {
        return Ok(());
    }
    let deadline = Instant::now() + DEADLINE;
    if !request.namespace.is_empty() && !custom::is_exempt(shared, request) {
        Box::pin(observe_limits(shared, request)).await?;
    }
    let cached = shared.tenancy.namespace(request.namespace);
    let Some(namespace) = (if is_namespace { Some(object) } else { cached.as_deref() }) else { return Ok(()) };
    if !is_namespace && !shared.quotas.pools.is_empty() {
        Box::pin(pools::await_quotas(shared, request, object, namespace)).await?;
    }
    let mut charges = Vec::new();
    if matches!(request.subresource, "" | "resize") {
        let tenant = namespace.label(TENANT_LABEL).and_then(|name| shared.tenancy.tenants.get("", name));
        let mut budgets = tenant.as_ref().map(Budget::of_tenant).unwrap_or_default();
        let global = candidates(&shared.quotas.global, namespace);
        budgets.extend(global.iter().filter(|quota| covers(quota, namespace)).map(Budget::global));
        for budget in budgets.into_iter().filter(|budget| budget.counts_namespaces() == is_namespace) {
            warnings.partly_enforced(budget.owner.name(), problem(&budget, request).as_ref());
            let usage_of = |object| budget.usage_of(request.group, request.resource, object, request.now);
            let claim = claim(request, object, &request.old.map(usage_of).unwrap_or_default(), usage_of(object));
            charges.extend(claim.map(|claim| (budget, claim)));
        }
    }
    let custom = if is_namespace { Vec::new() } else { custom::covering(shared, request, namespace, warnings) };
    if charges.is_empty() && custom.is_empty() {
        return Ok(());
    }
    let charged = Box::pin(async {
        charges.extend(custom::charges(shared, request, object, &custom).await?);
        if charges.is_empty() {
            return Ok(());
        }
        charge::charge(shared, batches, request, object, charges, dry_run, warnings).await
    });
    if shared.quotas.limits.registration.get().is_none() {
        return charged.await;
    }
    let timed_out = |_| Rejection::Unavailable("timed out reserving quota; try again".to_owned());
    tokio::time::timeout_at(deadline, charged).await.map_err(timed_out)?
}

/// Waits until the caches have the limits that were written just before a request, and the labels by which they select.
async fn observe_limits(shared: &Shared, request: &Request<'_>) -> Result<(), Rejection> {
    let tenant = shared.tenancy.tenant_of(request.namespace);
    let applies = |limit: &Limit| shared.tenancy.namespace(request.namespace).is_some_and(|it| limit.selects(&it));
    if tenant.is_none() && shared.quotas.limits.registration.get().is_some() {
        // The API server may have selected the webhook by a label that the cache lacks.
        let limits = Limit::cluster_scoped(shared, "");
        if !limits.is_empty() && !limits.iter().any(applies) {
            shared.tenancy.catch_up(&shared.tenancy.namespaces, request.namespace).await?;
        }
    }
    if let Some(name) = tenant {
        // The Tenant controller generates these quotas, or reports why it cannot.
        let is_generated = |tenant: Arc<Value>| {
            is_observed(&tenant)
                || of_rules(&tenant).iter().all(|it| shared.quotas.global.get("", &it.object_name).is_some())
        };
        let _ =
            tokio::time::timeout(SYNC_TIMEOUT, wait_until(|| shared.tenancy.tenant(&name).is_none_or(is_generated)))
                .await;
    }
    for expected in Limit::expected(shared).iter().filter(|limit| applies(limit)) {
        let is_custom = matches!(expected.kind, Kind::CustomQuota | Kind::GlobalCustomQuota);
        if !is_custom || crate::quota::custom::mentions(&expected.object, request.kind) {
            observe(shared, expected).await?;
        }
    }
    Ok(())
}

/// Waits until the cache holds a limit that this process has admitted, if it was stored.
async fn observe(shared: &Shared, expected: &Limit) -> Result<(), Rejection> {
    let (namespace, name, cache) = (expected.object.namespace(), expected.object.name(), expected.kind.cache(shared));
    let Some(api) = cache.api().filter(|_| cache.is_synced()) else { return Ok(()) };
    let live = api.find(namespace, name).await;
    let live = live.map_err(|error| Rejection::Unavailable(format!("failed to get {expected}: {error}")))?;
    let Some(live) = live else { return Ok(()) };
    let is_current =
        |cached: Arc<Value>| cached.meta_str("uid") == live.meta_str("uid") && generation(&cached) >= generation(&live);
    let is_pending = || Limit::expected(shared).iter().any(|it| Arc::ptr_eq(&it.object, &expected.object));
    match wait_until(|| cache.get(namespace, name).is_some_and(is_current) || !is_pending()).await {
        true => Ok(()),
        false => Err(Rejection::Unavailable(format!("the manager has not observed {expected} yet; try again"))),
    }
}

/// Returns why some entries of a quota have no effect, if it counts a create.
fn problem(budget: &Budget, request: &Request<'_>) -> Option<String> {
    if request.old.is_some() || !budget.limits(request.group, request.resource) {
        return None;
    }
    match budget.source {
        crate::quota::Source::Global => unenforced_message(&budget.owner).map(str::to_owned),
        _ => budget.problems(&[]).into_iter().next(),
    }
}

/// Returns the usage that a write adds to a budget, if any.
fn claim(request: &Request<'_>, object: &Value, before: &Amounts, usage: Amounts) -> Option<Claim> {
    let delta = Some(excess(&usage, before)).filter(|delta| !delta.is_empty())?;
    let api_version = Some(object.text("apiVersion")).filter(|version| !version.is_empty()).unwrap_or("v1");
    let uid = request.old.unwrap_or(object).meta_str("uid");
    let id = object_id(request.group, request.resource, request.namespace, request.name);
    let write = match request.old {
        _ if uid.is_empty() => Write::Unknown,
        None => Write::Create,
        Some(old) => old.meta_str("resourceVersion").parse().map_or(Write::Unknown, Write::Update),
    };
    let [api_version, kind, namespace, name, uid] =
        [api_version, request.kind, request.namespace, request.name, uid].map(str::to_owned);
    Some(Claim { id, object: ObjectRef { api_version, kind, namespace, name, uid }, usage, delta, write })
}

/// Returns the error with which the ResourceQuota admission plugin, which runs last, is going to reject a write.
async fn check_resource_quotas(shared: &Shared, request: &Request<'_>, object: &Value) -> Result<(), Rejection> {
    let (Request { resource: plural, namespace, .. }, write) = (*request, native_request(request, object));
    // How the plugin counts Pod-level resources depends on the server's version and feature gates.
    if namespace.is_empty() || !write.counts() || plural == "pods" && object.sub("spec").has("resources") {
        return Ok(());
    }
    let (api, cache) = (shared.client.api(&RESOURCE_QUOTAS), shared.quotas.resource_quotas());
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
