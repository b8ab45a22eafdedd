//! Reads and writes the statuses of pools in Capsule's format, and reads those of ResourceQuotas.

use super::allocation::{Allocation, Grant, Quota, total};
use super::spec::{ClaimId, Pool};
use crate::api::amounts::{Amounts, add, exact, excess, get};
use crate::api::pool::{PoolStatus, StoredExhaustion, StoredGrant};
use crate::api::quota::{ResourceQuota, Totals};
use object::Value;
use runtime::status::Condition;
use std::collections::BTreeMap;

/// Returns the grants in a pool's status. Capsule accepted negative amounts, which would enlarge the pool.
pub fn grants(status: &PoolStatus) -> Vec<Grant> {
    let mut grants = Vec::new();
    for (namespace, items) in &status.claims {
        for item in items {
            let mut amounts = item.claims.clone();
            amounts.retain(|_, amount| amount.sign().is_ge());
            let id = ClaimId { name: item.name.clone(), namespace: namespace.clone() };
            grants.push(Grant { id, uid: item.uid.clone(), amounts });
        }
    }
    grants
}

/// Returns the grants of a pool that the API server has validated.
pub fn stored_grants(pool: &Value) -> Vec<Grant> {
    grants(&PoolStatus::of(pool).unwrap_or_default())
}

/// Returns the state of a ResourceQuota.
pub fn quota(object: &Value) -> Quota {
    let ResourceQuota { spec, status } = ResourceQuota::stored(object);
    let mut enforced = spec.limits();
    let lag = excess(&status.hard, &enforced);
    add(&mut enforced, &lag);
    Quota { enforced, used: status.used }
}

/// Returns the status that reports an allocation.
pub fn of_allocation(pool: &Pool, allocation: &Allocation) -> PoolStatus {
    let mut claims: BTreeMap<String, Vec<StoredGrant>> = BTreeMap::new();
    for Grant { id, uid, amounts } in &allocation.grants {
        let ClaimId { name, namespace } = id.clone();
        let grant = StoredGrant { name, namespace, uid: uid.clone(), claims: exact(amounts) };
        claims.entry(id.namespace.clone()).or_default().push(grant);
    }
    let used = total(&allocation.grants);
    let of_each = |amounts: &Amounts| exact(&pool.hard.keys().map(|name| (name.clone(), get(amounts, name))).collect());
    let exhaustions = allocation.exhaustions.iter().map(|(name, it)| {
        (name.clone(), StoredExhaustion { available: Some(it.available), requesting: Some(it.requesting) })
    });
    let count = |count: usize| i64::try_from(count).unwrap_or(i64::MAX);
    PoolStatus {
        namespaces: allocation.limits.keys().cloned().collect(),
        namespace_count: count(allocation.limits.len()),
        claim_count: count(allocation.grants.len()),
        claims,
        allocation: Totals {
            hard: of_each(&pool.hard),
            used: of_each(&used),
            available: of_each(&excess(&pool.hard, &used)),
        },
        exhaustions: exhaustions.collect(),
    }
}

/// Returns the `Exhausted` condition of a pool.
pub fn exhausted(allocation: &Allocation) -> Condition {
    let names: Vec<&str> = allocation.exhaustions.keys().map(AsRef::as_ref).collect();
    let (reason, message) = match names.is_empty() {
        true => ("NoExhaustions", "no claim is waiting".to_owned()),
        false => ("PoolExhausted", format!("claims are waiting for {}", names.join(", "))),
    };
    Condition { kind: "Exhausted", status: Some(!names.is_empty()), reason, message }
}

/// Returns a message if the grants exceed the capacity, which only an adopted or unguarded pool allows.
pub fn overdraft(pool: &Pool, grants: &[Grant]) -> Option<String> {
    let (name, amount) = excess(&total(grants), &pool.hard).pop_first()?;
    Some(format!("the granted claims exceed spec.quota.hard[{name}] by {amount}; raise it or reduce the usage"))
}

/// Returns a message if namespaces use more than their limits, which objects that are older than the limits can cause.
pub fn overuse(allocation: &Allocation, quotas: &BTreeMap<String, Quota>) -> Option<String> {
    let mut exceeding = allocation.limits.iter().filter_map(|(namespace, limits)| {
        let used = &quotas.get(namespace)?.used;
        let (name, limit) = limits.iter().find(|(name, limit)| get(used, name) > **limit)?;
        Some(format!("the namespace {namespace} uses {name}={}, above its limit of {limit}", get(used, name)))
    });
    let first = exceeding.next()?;
    let others = match exceeding.count() {
        0 => String::new(),
        count => format!(" (and {count} more)"),
    };
    Some(format!("{first}{others}; the excess does not count against the pool"))
}
