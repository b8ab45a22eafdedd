//! Validation of GlobalResourceQuotas, and of the `rules[].quota` entries that generate them.

use super::super::Context;
use super::super::permit_records::may_end_permit;
use super::super::quota::selection;
use super::{check_selector, each, require};
use crate::api::amounts::get;
use crate::api::objects::OwnerReference;
use crate::api::quota::{GlobalQuotaSpec, GlobalQuotaStatus, QuotaSpec};
use crate::index::is_owned_by;
use crate::limits::{Kind, Limit};
use crate::pool::spec::Pool;
use crate::quota::native::check_entry;
use crate::quota::{Budget, of_rules, per_namespace};
use crate::shared::Shared;
use kinds::read::Read;
use object::Value;
use runtime::admission::Request;
use runtime::internal::typed;
use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

/// How long the write of a quota waits to learn whether the manager can count its resources.
const INSPECTION_TIMEOUT: Duration = Duration::from_secs(3);

pub(super) fn validate_rules(shared: &Shared, request: &Request<'_>, tenant: &Value) -> Result<(), String> {
    let (old, ignores_usage) = (request.old, may_end_permit(shared, request));
    let (mut names, stored) = (HashMap::new(), old.map(of_rules).unwrap_or_default());
    for quota in of_rules(tenant) {
        if let Some(first) = names.insert(quota.name, quota.path.clone()) {
            return Err(format!(
                "{}.name {:?} is invalid: quota name is already used by {first}",
                quota.path, quota.name
            ));
        }
        let live = shared.quotas.global.get("", &quota.object_name).filter(|live| is_owned_by(live, tenant));
        validate(&quota.path, &quota.spec, live.as_deref().filter(|_| !ignores_usage))?;
        check_spec(&quota.path, &quota.quota, stored.iter().find(|it| it.name == quota.name).map(|it| &it.quota))?;
    }
    let [items, stored] =
        [tenant, old.unwrap_or(&Value::Null)].map(|it| it.sub("spec").sub("resourceQuotas").list("items"));
    for (i, item) in items.iter().enumerate() {
        check_entries(&format!("spec.resourceQuotas.items[{i}]"), item, stored.get(i))?;
    }
    Ok(())
}

/// Returns whether a GlobalResourceQuota has the limits that its Tenant declares. They have been checked there.
pub(super) fn is_declared(shared: &Shared, quota: &Value) -> bool {
    let Ok(limits) = GlobalQuotaSpec::of(quota).map(|spec| spec.quota.limits()) else { return false };
    let owner = OwnerReference::of(quota).find(|owner| owner.kind == "Tenant");
    owner.and_then(|owner| shared.tenancy.tenant(owner.name)).is_some_and(|tenant| {
        of_rules(&tenant).iter().any(|rule| rule.object_name == quota.name() && rule.quota.limits() == limits)
    })
}

/// Rejects the entries that a ResourceQuota cannot have, except those that were already invalid in the `stored` version.
pub(super) fn check_entries(path: &str, quota: &Value, stored: Option<&Value>) -> Result<(), String> {
    check_spec(path, &QuotaSpec::stored(quota), stored.map(QuotaSpec::stored).as_ref())
}

fn check_spec(path: &str, quota: &QuotaSpec, stored: Option<&QuotaSpec>) -> Result<(), String> {
    let (path, limits) = (format!("{path}.hard"), quota.limits());
    let was_invalid =
        |name: &str| stored.is_some_and(|it| it.hard.contains_key(name) && check_entry(&path, it, name).is_err());
    let mut names = limits.iter().filter(|(name, limit)| limit.sign().is_ge() && !was_invalid(name));
    names.try_for_each(|(name, _)| check_entry(&path, quota, name))
}

/// Warns about the parts of a new `spec` that a Tenant, a quota or a pool is not going to enforce.
pub(super) async fn warn(shared: &Shared, request: &Request<'_>, object: &Value, context: &mut Context<'_>) {
    // The manager counts the objects of `budgets`, and the API server alone those of `native`.
    let (mut limits, mut budgets, mut native) = (Vec::new(), Vec::new(), Vec::new());
    if let Some(kind) = Kind::of(request.group, request.resource) {
        let limit = Limit { kind, object: Arc::new(object.clone()) };
        budgets.extend((kind == Kind::GlobalQuota).then(|| Budget::global(&limit.object)).map(|it| (it.field(), it)));
        if kind == Kind::Pool {
            native.extend(Pool::read(object).map(|pool| ("the pool".to_owned(), pool.entries())));
        }
        limits.push(limit);
    } else if request.resource == "tenants" {
        budgets.extend(Budget::of_tenant(&Arc::new(object.clone())).into_iter().map(|it| (it.field(), it)));
        native = per_namespace(object);
        for rule in of_rules(object) {
            budgets.push((rule.path.clone(), Budget::detached(rule.quota.clone())));
            limits.push(Limit::of_rule(rule));
        }
    }
    for limit in &limits {
        context.warnings.extend(selection::warning(shared, limit).await);
    }
    let describe = |path: &str, problem: &String| format!("{path} is not fully enforced: {problem}");
    let inspect = async {
        for (path, budget) in &native {
            let problems = budget.idle_entries(shared).await;
            context.warnings.extend(problems.iter().map(|problem| describe(path, problem)));
        }
        for (path, budget) in budgets.iter().filter(|(_, budget)| !budget.counts_namespaces()) {
            // After a passing failure, the conditions still report a lasting one.
            let problems = budget.inspect(shared).await.unwrap_or_default();
            context.warnings.extend(problems.iter().map(|problem| describe(path, problem)));
        }
    };
    let _ = tokio::time::timeout(INSPECTION_TIMEOUT, inspect).await;
}

/// Checks the `spec` of a GlobalResourceQuota. A limit of the `live` object cannot be lowered below its usage.
pub(super) fn validate(path: &str, spec: &Value, live: Option<&Value>) -> Result<(), String> {
    each("spec", spec, "namespaceSelectors", check_selector)?;
    let spec: GlobalQuotaSpec = typed::read(spec).map_err(|error| format!("spec: {error}"))?;
    let hard = spec.quota.limits();
    require(!hard.is_empty(), &format!("{path}.hard"), "at least one resource is required")?;
    for name in spec.quota.hard.keys() {
        require(
            hard.get(name).is_some_and(|limit| limit.sign().is_ge()),
            &format!("{path}.hard[{name:?}]"),
            "must be a quantity and must not be negative",
        )?;
    }
    let Some(live) = live else { return Ok(()) };
    let (stored, used) =
        (GlobalQuotaSpec::of(live).unwrap_or_default(), GlobalQuotaStatus::of(live).unwrap_or_default().total.used);
    let is_rescoped = stored.namespace_selectors != spec.namespace_selectors;
    for (name, previous) in stored.quota.limits() {
        let (limit, used) = (hard.get(&name), get(&used, &name));
        let change = match limit {
            Some(limit) if *limit >= previous => continue,
            Some(limit) if is_rescoped => format!("reduced from {previous} to {limit}"),
            Some(limit) => format!("reduced to {limit}"),
            None => "removed".to_owned(),
        };
        if is_rescoped {
            return Err(format!(
                "{path}.hard[{name:?}] cannot be {change} while namespace selectors are changing; change the selectors first"
            ));
        }
        if get(&hard, &name) < used {
            return Err(format!("{path}.hard[{name:?}] cannot be {change} while {used} is allocated"));
        }
    }
    Ok(())
}
