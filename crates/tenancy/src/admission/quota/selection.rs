//! Keeps a tenant's members from choosing, by the labels of a namespace, which quotas and pools apply to it.

use super::super::rejection::Rejection;
use super::super::{Context, namespaces};
use crate::api::labels::{NAME, PROTECT_LIMITS};
use crate::api::metadata::{Field, Metadata};
use crate::api::rule::{NAMESPACE, defaults, managed};
use crate::api::tenant::Tenant;
use crate::api::{GROUP, TENANTS_CRD};
use crate::index::TENANT_LABEL;
use crate::limits::{Kind, Limit};
use crate::quota;
use crate::shared::administrators::is_allowed;
use crate::shared::{Shared, rules};
use crate::tenant::metadata;
use crate::tenant::owners::{is_administrator, is_owner, is_tenant_user};
use client::Error;
use client::resources::CUSTOM_RESOURCE_DEFINITIONS;
use kinds::read::Read;
use object::{Value, map};
use runtime::admission::Request;
use std::sync::Arc;

/// How many times the labels that a Tenant sets may change which labels it sets.
const ROUNDS: usize = 4;

/// Rejects a write by which a namespace leaves a limit, or joins one that is not its tenant's.
pub(in crate::admission) async fn validate(
    shared: &Shared,
    request: &Request<'_>,
    namespace: &Value,
    context: &mut Context<'_>,
) -> Result<(), Rejection> {
    if request.old.is_some_and(|old| Field::Labels.of(old) == Field::Labels.of(namespace)) {
        return Ok(());
    }
    if namespaces::is_exempt(shared, request) || is_administrator(shared, request) {
        return Ok(());
    }
    let Some(tenant) = shared.tenancy.of(namespace).map_err(String::from)? else { return Ok(()) };
    let is_member = is_tenant_user(shared, request) || is_owner(shared, &tenant, request);
    for (limit, direction) in moves(shared, &tenant, request.old, namespace)? {
        // Every tenant user may patch all namespaces, but an owner can grant that to others only for her own.
        let permission = match is_member {
            true => map! { "verb" => "patch", "group" => GROUP, "resource" => &*limit.kind.resource().plural },
            false => map! { "verb" => "patch", "resource" => "namespaces" },
        };
        if is_allowed(&shared.client, request, permission).await? {
            continue;
        }
        let change = format!("these labels move the namespace {direction} {limit}");
        if is_protected(shared).await.map_err(unavailable)? {
            return Err(format!("{change}, which only administrators may do").into());
        }
        context.warnings.push(change.clone());
        if !context.dry_run {
            shared.warn(
                namespace,
                "LimitSelectionChanged",
                &format!("user {:?}: {change}; {}", request.user, remedy()),
            );
        }
    }
    Ok(())
}

/// Returns a warning if owners can change whether a limit selects their namespaces.
pub(in crate::admission) async fn warning(shared: &Shared, limit: &Limit) -> Option<String> {
    let keys = limit.selectors().into_iter().flat_map(|selector| {
        let expressions = selector.list("matchExpressions").iter().map(|expression| expression.text("key"));
        selector.members("matchLabels").keys().chain(expressions)
    });
    let key = keys.into_iter().find(|key| ![TENANT_LABEL, NAME].contains(key))?.to_owned();
    let is_open = matches!(is_protected(shared).await, Ok(false));
    is_open.then(|| format!("tenant owners can leave or join {limit} by changing the label {key}; {}", remedy()))
}

/// Logs a [`warning`] for the first stored limit that has one.
pub(crate) async fn report_unprotected(shared: Arc<Shared>) {
    if shared.tenancy.tenants.is_empty() {
        return;
    }
    for limit in Kind::ALL.into_iter().flat_map(|kind| kind.limits(kind.cache(&shared).list())).collect::<Vec<_>>() {
        if let Some(warning) = warning(&shared, &limit).await {
            return tracing::warn!("{warning}");
        }
    }
}

/// Returns the limits that a namespace leaves, and those of others that it joins.
fn moves(
    shared: &Shared,
    tenant: &Tenant,
    old: Option<&Value>,
    new: &Value,
) -> Result<Vec<(Limit, &'static str)>, String> {
    let before = match old {
        Some(old) => converge(tenant, old, old)?,
        None => {
            let labels = map! { TENANT_LABEL => tenant.name(), NAME => new.name() };
            let mut bare = Value::from(map! { "metadata" => map! { "name" => new.name(), "labels" => labels } });
            defaults(&rules::render(tenant, &bare)?, NAMESPACE).set_on(&mut bare);
            converge(tenant, &bare, &bare)?
        }
    };
    let after = converge(tenant, &before, new)?;
    // An administrator has chosen the labels that the Tenant sets.
    let mut granted = before.clone();
    declared(tenant, &after)?.set_on(&mut granted);
    let mut elsewhere = after.clone();
    elsewhere.set_at(&["metadata", "labels", TENANT_LABEL], "another tenant".into());
    let siblings = shared.tenancy.all_namespaces(tenant.name());
    let is_own = |limit: &Limit| {
        limit.selects(&granted) || !limit.selects(&elsewhere) || siblings.iter().any(|it| limit.selects(it))
    };

    // The cache may lack the quotas of a Tenant that has just changed.
    let mut limits = Limit::cluster_scoped(shared, tenant.name());
    limits.retain(|limit| !crate::index::is_owned_by(&limit.object, &tenant.object));
    limits.extend(quota::of_rules(&tenant.object).into_iter().map(Limit::of_rule));
    limits.retain(|limit| limit.selects(&before) != limit.selects(&after));
    let (mut left, mut joined): (Vec<_>, Vec<_>) = limits.into_iter().partition(|limit| limit.selects(&before));
    // A new namespace may take one of its tenant's limits instead of another.
    if old.is_none() && !joined.is_empty() {
        left.clear();
    }
    joined.retain(|limit| !is_own(limit));
    Ok(left.into_iter().map(|it| (it, "out of")).chain(joined.into_iter().map(|it| (it, "into"))).collect())
}

/// Returns a namespace as the Tenant controller is going to label it, after a change from `previous`.
fn converge(tenant: &Tenant, previous: &Value, namespace: &Value) -> Result<Value, String> {
    let (mut applied, mut namespace) = (declared(tenant, previous)?, namespace.clone());
    for _ in 0..ROUNDS {
        let next = declared(tenant, &namespace)?;
        applied.entries().for_each(|(field, key, _)| field.remove(&mut namespace, key));
        next.set_on(&mut namespace);
        applied = next;
    }
    Ok(namespace)
}

fn declared(tenant: &Tenant, namespace: &Value) -> Result<Metadata, String> {
    Ok(metadata::of_namespace(tenant, namespace)?.with(managed(&rules::render(tenant, namespace)?, NAMESPACE)))
}

async fn is_protected(shared: &Shared) -> Result<bool, Error> {
    let crd = shared.client.api(&CUSTOM_RESOURCE_DEFINITIONS).get_metadata("", TENANTS_CRD).await?;
    Ok(crd.annotation(PROTECT_LIMITS).is_some_and(|value| value != "false"))
}

fn remedy() -> String {
    format!("to prevent that, annotate the CRD {TENANTS_CRD} with {PROTECT_LIMITS}=true")
}

fn unavailable(error: Error) -> Rejection {
    Rejection::Unavailable(format!("failed to get the CRD {TENANTS_CRD}: {error}"))
}
