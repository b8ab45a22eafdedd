//! Reads and writes the statuses of pools in Capsule's format, and reads those of ResourceQuotas.

use super::allocation::{Allocation, Grant, Quota, total};
use super::spec::{ClaimId, Pool};
use crate::quota::native::format_amounts;
use crate::quota::usage::{Amounts, add, amounts, excess, get};
use kinds::read::Read;
use object::{Map, Value, map};
use runtime::status::Condition;
use std::collections::BTreeMap;

/// Returns the grants in a pool's status. Capsule accepted negative amounts, which would enlarge the pool.
pub fn grants(pool: &Value) -> Vec<Grant> {
    let mut grants = Vec::new();
    for (namespace, items) in pool.sub("status").members("claims").iter() {
        for item in items.as_array().unwrap_or_default() {
            let mut amounts = amounts(item.members("claims"));
            amounts.retain(|_, amount| amount.sign().is_ge());
            let id = ClaimId { name: item.text("name").to_owned(), namespace: namespace.to_owned() };
            grants.push(Grant { id, uid: item.text("uid").to_owned(), amounts });
        }
    }
    grants
}

/// Returns the state of a ResourceQuota.
pub fn quota(object: &Value) -> Quota {
    let read = |part, field| amounts(object.sub(part).members(field));
    let mut enforced = read("spec", "hard");
    let lag = excess(&read("status", "hard"), &enforced);
    add(&mut enforced, &lag);
    Quota { enforced, used: read("status", "used") }
}

/// Returns the fields of a pool's status that report an allocation.
pub fn of_allocation(pool: &Pool, allocation: &Allocation) -> Map {
    let mut claims = Map::new();
    for Grant { id, uid, amounts } in &allocation.grants {
        let item = map! {
            "name" => id.name.as_str(), "namespace" => id.namespace.as_str(), "uid" => uid.as_str(),
            "claims" => format_amounts(amounts),
        };
        if let Some(items) = claims.get_or_insert(&id.namespace, || Value::Array(Vec::new())).as_array_mut() {
            items.push(item.into());
        }
    }
    let used = total(&allocation.grants);
    let of_each =
        |amounts: &Amounts| format_amounts(&pool.hard.keys().map(|name| (name.clone(), get(amounts, name))).collect());
    let exhaustions = allocation.exhaustions.iter().map(|(name, it)| {
        (name.as_str(), map! { "available" => it.available.to_string(), "requesting" => it.requesting.to_string() })
    });
    let count = |count: usize| i64::try_from(count).unwrap_or(i64::MAX);
    map! {
        "allocation" => map! {
            "hard" => of_each(&pool.hard), "used" => of_each(&used), "available" => of_each(&excess(&pool.hard, &used)),
        },
        "claims" => claims,
        "claimCount" => count(allocation.grants.len()),
        "namespaces" => allocation.limits.keys().cloned().collect::<Vec<_>>(),
        "namespaceCount" => count(allocation.limits.len()),
        "exhaustions" => exhaustions.collect::<Map>(),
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
