//! Defaults and guards for ResourcePools and ResourcePoolClaims. They read live objects, because a status may be stale.

use super::components::is_part_of_the_cluster;
use super::permit_records::may_end_permit;
use super::rejection::Rejection;
use super::{Context, is};
use crate::api::amounts::{Amounts, add, excess};
use crate::api::pool::{ClaimSpec, PoolSpec};
use crate::api::{POOL_CLAIMS, POOLS, discovery};
use crate::pool::allocation::{bound, total};
use crate::pool::overlap::Rivals;
use crate::pool::spec::{self, Claim, ClaimId, Pool, is_released, quota_name};
use crate::pool::status;
use crate::shared::Shared;
use crate::shared::limits::is_same;
use client::resources::RESOURCE_QUOTAS;
use client::{Error, ListParams};
use object::Value;
use runtime::admission::Request;
use runtime::status::is_deleted;
use std::collections::{BTreeMap, BTreeSet};

/// Returns whether a request writes a pool or a claim. The manager is not exempt, because replications can contain claims.
pub(super) fn concerns(request: &Request<'_>) -> bool {
    (is(request, &POOLS) || is(request, &POOL_CLAIMS))
        && request.subresource.is_empty()
        && !is_part_of_the_cluster(request.user)
}

/// Applies defaults. Returns whether the object changed.
pub(super) async fn mutate(shared: &Shared, request: &Request<'_>, object: &mut Value) -> Result<bool, Rejection> {
    if is(request, &POOLS) {
        return Ok(add_zero_defaults(object));
    }
    // The API server rejects a missing or malformed `spec` afterwards.
    let claim = object.get("spec").and_then(|_| ClaimSpec::of(object).ok());
    let Some(claim) = claim.filter(|claim| claim.pool.is_empty()) else { return Ok(false) };
    let pool = match request.old.map(|old| ClaimSpec::stored(old).pool).filter(|pool| !pool.is_empty()) {
        Some(pool) => pool,
        None => choose_pool(shared, request, &claim.amounts()).await.map_err(failed)?.unwrap_or_default(),
    };
    // Capsule's CRD requires the field, even if it is empty.
    object.set_at(&["spec", "pool"], pool.into());
    Ok(true)
}

/// Checks a write. `object` is `None` for a delete.
pub(super) async fn validate(
    shared: &Shared,
    request: &Request<'_>,
    object: Option<&Value>,
    context: &mut Context<'_>,
) -> Result<(), Rejection> {
    // A stored object that is no longer valid can still have its labels and finalizers changed.
    let changed = object.filter(|object| request.old.is_none_or(|old| !is_same(old, object)));
    if is(request, &POOLS) {
        return Ok(changed.map_or(Ok(()), |pool| validate_pool(shared, request, pool, context))?);
    }
    if let Some(old) = request.old
        && let Some(action) = guarded_action(old, object)
        && is_bound(shared, old).await.map_err(failed)?
    {
        let pool = ClaimSpec::stored(old).pool;
        return Err(format!(
            "the claim cannot be {action} while the namespace uses its share of the ResourcePool {pool}"
        )
        .into());
    }
    if let Some(object) = changed {
        let (claim, name) = (Claim::read(object)?, &ClaimSpec::stored(object).pool);
        let (stored, pool) = find_pool(shared, name).await.map_err(failed)?.unwrap_or_default();
        let accepted = pool.accept(name, selects(shared, &pool, request.namespace), &claim);
        context.warnings.extend(accepted.err().or_else(|| cap(shared, &stored, &pool, &claim)));
    }
    Ok(())
}

/// Returns a message if another pool would keep the namespace from using a claim once it is granted.
fn cap(shared: &Shared, object: &Value, pool: &Pool, claim: &Claim) -> Option<String> {
    let (namespace, mut limit) = (shared.tenancy.namespace(&claim.id.namespace)?, pool.defaults.clone());
    let grants = status::stored_grants(object);
    add(&mut limit, &total(grants.iter().filter(|it| it.id.namespace == claim.id.namespace && it.id != claim.id)));
    add(&mut limit, &claim.amounts);
    Rivals::of(shared, object, pool).cap(&namespace, &limit, &claim.amounts)
}

fn add_zero_defaults(pool: &mut Value) -> bool {
    let spec = PoolSpec::of(pool).unwrap_or_default();
    let offered = spec.quota.hard.keys().filter(|_| spec.config.defaults_zero);
    let missing: Vec<&String> = offered.filter(|name| !spec.defaults.contains_key(*name)).collect();
    missing.iter().for_each(|name| pool.set_at(&["spec", "defaults", name.as_str()], "0".into()));
    !missing.is_empty()
}

/// Returns the first pool by name that has room for a claim, or else the first that offers its resources.
async fn choose_pool(shared: &Shared, request: &Request<'_>, wanted: &Amounts) -> Result<Option<String>, Error> {
    let objects = discovery::list(&shared.client, &POOLS, "", ListParams::default()).await?;
    let candidates = objects.iter().filter(|object| !is_deleted(object)).filter_map(|object| {
        let pool = Pool::read(object).ok().filter(|pool| selects(shared, pool, request.namespace))?;
        let is_full = !excess(wanted, &excess(&pool.hard, &total(&status::stored_grants(object)))).is_empty();
        wanted.keys().all(|name| pool.hard.contains_key(name)).then_some((is_full, object.name()))
    });
    Ok(candidates.min().map(|(_, name)| name.to_owned()))
}

/// The API server stores an update only if `old` is still current, so no grant can slip in after this check.
fn validate_pool(
    shared: &Shared,
    request: &Request<'_>,
    object: &Value,
    context: &mut Context<'_>,
) -> Result<(), String> {
    spec::validate(object)?;
    let pool = Pool::read(object)?;
    context.warnings.extend(spec::warnings(&pool));
    context.warnings.extend(Rivals::of(shared, object, &pool).warning(shared, &pool));
    let Some(old) = request.old else { return Ok(()) };
    let (before, after, grants) =
        (PoolSpec::of(old).unwrap_or_default().quota, &pool.spec.quota, status::stored_grants(old));
    if BTreeSet::from_iter(&before.scopes) != BTreeSet::from_iter(&after.scopes) {
        return Err("spec.quota.scopes is immutable, as in a ResourceQuota; create another pool".to_owned());
    }
    if before.scope_requirements() != after.scope_requirements() && !grants.is_empty() {
        return Err(
            "spec.quota.scopeSelector cannot be changed while claims are granted; create another pool".to_owned()
        );
    }
    if may_end_permit(shared, request) {
        return Ok(());
    }
    let (granted, lowered) = (total(&grants), excess(&before.limits(), &pool.hard));
    for (name, granted) in granted.iter().filter(|(name, _)| lowered.contains_key(*name)) {
        let change = match pool.hard.get(name) {
            Some(limit) if limit >= granted => continue,
            Some(limit) => format!("reduced to {limit}"),
            None => "removed".to_owned(),
        };
        return Err(format!("spec.quota.hard[{name}] cannot be {change} while {granted} is claimed"));
    }
    Ok(())
}

/// Returns the action of a write on a claim, if that is allowed only while it is unused.
fn guarded_action(old: &Value, new: Option<&Value>) -> Option<&'static str> {
    let Some(new) = new else { return Some("deleted") };
    let [before, after] = [old, new].map(ClaimSpec::stored);
    if before.pool != after.pool {
        Some("moved")
    } else if before.amounts() != after.amounts() {
        Some("resized")
    } else {
        (is_released(new) && !is_released(old)).then_some("released")
    }
}

/// A claim is never in use in a namespace that is terminating or has left the pool.
async fn is_bound(shared: &Shared, claim: &Value) -> Result<bool, Error> {
    let (name, namespace) = (&ClaimSpec::stored(claim).pool, claim.namespace());
    let Some((object, pool)) = find_pool(shared, name).await?.filter(|(_, pool)| selects(shared, pool, namespace))
    else {
        return Ok(false);
    };
    let quota = shared.client.api(&RESOURCE_QUOTAS).find(namespace, &quota_name(name)).await?;
    let quotas = BTreeMap::from_iter(quota.map(|quota| (namespace.to_owned(), status::quota(&quota))));
    Ok(bound(&pool, &status::stored_grants(&object), &quotas).contains(&ClaimId::of(claim)))
}

/// Returns a pool that is valid and is not being deleted.
async fn find_pool(shared: &Shared, name: &str) -> Result<Option<(Value, Pool)>, Error> {
    if !object::names::dns1123_subdomain(name).is_empty() {
        return Ok(None);
    }
    let object = shared.client.api(&POOLS).find("", name).await?.filter(|object| !is_deleted(object));
    Ok(object.and_then(|object| Pool::read(&object).ok().map(|pool| (object, pool))))
}

fn selects(shared: &Shared, pool: &Pool, namespace: &str) -> bool {
    shared.tenancy.namespace(namespace).is_some_and(|namespace| pool.selectors.select(&namespace))
}

fn failed(error: Error) -> Rejection {
    Rejection::Unavailable(format!("failed to read the state of the ResourcePool: {error}"))
}
