//! Charges writes to the budgets that cover them.

use super::{is, namespaces};
use crate::api::labels::{CONTROLLER, MANAGED_BY};
use crate::api::subject::is_superuser;
use crate::index::TENANT_LABEL;
use crate::quota::ledger::{self, Claim, Reservation};
use crate::quota::usage::{Amounts, excess, get, object_id};
use crate::quota::{Budget, Source, candidates, covers};
use crate::shared::Shared;
use client::resources::NAMESPACES;
use kinds::read::Read;
use object::{Value, map};
use runtime::admission::Request;

const TOO_MANY_NAMESPACES: &str = "Cannot exceed Namespace quota: please, reach out to the system administrators";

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
    let is_namespace = is(request, &NAMESPACES);
    if !matches!(request.subresource, "" | "resize")
        || is_namespace && (is_superuser(request) || namespaces::is_exempt(shared, request))
        || shared.is_controller(request.user)
            && object.is_some_and(|object| object.label(MANAGED_BY) == Some(CONTROLLER))
    {
        return Ok(());
    }
    let cached = shared.tenancy.namespace(request.namespace);
    let Some(namespace) = (if is_namespace { object } else { cached.as_deref() }) else { return Ok(()) };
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
    object: Option<&Value>,
    budgets: &[Budget<'_>],
    dry_run: bool,
) -> Result<(), String> {
    let id = object_id(request.group, request.resource, request.namespace, request.name);
    let mut claims = Vec::new();
    for budget in budgets {
        let [old, usage] = [request.old, object].map(|object| {
            object
                .map(|object| budget.usage_of(request.group, request.resource, object, request.now))
                .unwrap_or_default()
        });
        let delta = excess(&usage, &old);
        match object {
            Some(object) if !delta.is_empty() => {
                let api_version = Some(object.text("apiVersion")).filter(|version| !version.is_empty()).unwrap_or("v1");
                let object = map! { "apiVersion" => api_version, "kind" => request.kind, "namespace" => request.namespace, "name" => request.name };
                claims.push((
                    budget,
                    Claim { id: id.clone(), object: object.into(), usage, delta, is_create: request.old.is_none() },
                ));
            }
            None if !old.is_empty() && !dry_run => {
                if let Err(error) = ledger::settle_object(shared, budget, &id).await {
                    tracing::warn!(%error, id, "failed to release a quota reservation; it will expire");
                }
            }
            _ => {}
        }
    }
    // Checking all budgets first keeps a rejected write from holding a share of the others.
    let passes: &[bool] = if claims.len() > 1 && !dry_run { &[true, false] } else { &[dry_run] };
    for dry_run in passes {
        for (budget, claim) in &claims {
            match ledger::reserve(shared, budget, claim, *dry_run).await {
                Ok(Reservation::Granted) => {}
                Ok(Reservation::Exceeded(current)) => return Err(exceeded(budget, &current, &claim.delta)),
                Err(error) => return Err(format!("failed to reserve quota of {}: {error}", budget.owner.name())),
            }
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
