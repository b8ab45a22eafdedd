//! Gives a restored namespace its capacity before its claims have returned. Performs no I/O.
//!
//! Velero restores volume claims and Pods before custom resources, and does not repeat a write that a quota has rejected. So
//! [`POOL_GRANTS`] has `NAMESPACE_UID,POOL,CLAIM,RESOURCE=AMOUNT,...` for each granted claim, separated by spaces.

use super::allocation::Grant;
use super::spec::{Claim, ClaimId};
use crate::api::amounts::exact;
use crate::api::labels::POOL_GRANTS;
use crate::api::metadata::Uid;
use crate::api::resources::Metadata;
use jiff::Timestamp;
use keeper::internal::restore;
use object::{Map, Value, map};
use std::time::Duration;

/// The most claims of one pool that a namespace records.
const MOST_CLAIMS: usize = 100;

/// Returns the claims that a restore may still bring into a namespace, each with the time for which it is expected.
pub fn expected(namespace: &Value, pool: &str, now: Timestamp) -> Vec<(Claim, Duration)> {
    let read = |entry: &str| {
        let mut fields = entry.split(',');
        let (uid, name) = (fields.next()?, fields.nth(1)?);
        let end = restore::deadline(namespace).filter(|end| uid != namespace.uid() && now < *end)?;
        let amounts: Map = fields.filter_map(|it| it.split_once('=')).map(|(key, it)| (key, Value::from(it))).collect();
        let metadata = map! {
            "name" => name, "namespace" => namespace.name(), "uid" => namespace.uid(),
            "creationTimestamp" => Metadata::of(namespace).creation_timestamp,
        };
        let claim = map! { "metadata" => metadata, "spec" => map! { "pool" => pool, "claim" => amounts } };
        Some((Claim::read(&claim.into()).ok().filter(|_| !name.is_empty())?, end.duration_since(now).unsigned_abs()))
    };
    recorded(namespace, pool).into_iter().filter_map(read).take(MOST_CLAIMS).collect()
}

/// Returns the merge patch that records a pool's `grants` in their namespace, if they have changed.
pub fn recording(namespace: &Value, pool: &str, grants: &[&Grant]) -> Option<Value> {
    let format = |Grant { id: ClaimId { name, .. }, amounts, .. }: &Grant| {
        let amounts = Vec::from_iter(exact(amounts).iter().map(|(resource, amount)| format!("{resource}={amount}")));
        format!("{},{pool},{name},{}", namespace.uid(), amounts.join(","))
    };
    let mut all = Vec::from_iter(entries(namespace).filter(|entry| !is_of(entry, pool)).map(str::to_owned));
    all.extend(grants.iter().copied().take(MOST_CLAIMS).map(format));
    all.sort();
    let value = (!all.is_empty()).then(|| all.join(" "));
    let is_changed = namespace.annotation(POOL_GRANTS) != value.as_deref();
    is_changed.then(|| map! { "metadata" => map! { "annotations" => map! { POOL_GRANTS => value } } }.into())
}

/// Returns the entries that a namespace has for a pool.
pub fn recorded<'a>(namespace: &'a Value, pool: &str) -> Vec<&'a str> {
    entries(namespace).filter(|entry| is_of(entry, pool)).collect()
}

fn entries(namespace: &Value) -> impl Iterator<Item = &str> {
    namespace.annotation(POOL_GRANTS).unwrap_or_default().split_whitespace()
}

fn is_of(entry: &str, pool: &str) -> bool {
    entry.split(',').nth(1) == Some(pool)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_stored_namespace_expects_its_claims_for_two_minutes_after_a_restore() {
        let stored = object::json::parse(include_bytes!("restores.fixture.json")).unwrap();
        let mut restored = stored.clone();
        restored.set_at(&["metadata", "uid"], "new".into());
        let at = |namespace, second| expected(namespace, "compute", Timestamp::from_second(second).unwrap());
        assert!(at(&stored, 0).is_empty() && at(&restored, 120).is_empty());
        let [(Claim { id, uid, amounts, .. }, left)] = at(&restored, 119).try_into().unwrap();
        assert_eq!(left.as_secs(), 1);
        assert_eq!(recording(&stored, "compute", &[&Grant { id, uid, amounts }]), None);
        let rest = recording(&stored, "compute", &[]).unwrap();
        assert_eq!(rest.annotation(POOL_GRANTS), Some("7c1f,disks,data,requests.storage=4Gi"));
    }
}
