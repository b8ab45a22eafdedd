//! Limits the writes that follow from a change of usage, so that they do not compete with the writes of users.

use crate::api::amounts::excess;
use crate::api::quota::ResourceQuota;
use crate::generated::QUOTA_ANNOTATIONS;
use client::Cache;
use kinds::read::Read;
use object::Value;
use parking_lot::Mutex;
use runtime::internal::typed;
use runtime::status::generation;
use std::collections::HashMap;
use std::time::Duration;
use tokio::time::Instant;

/// The pause after a round of lowered shares, for each ResourceQuota and at most.
const PAUSE_PER_QUOTA: Duration = Duration::from_millis(200);
const LONGEST_PAUSE: Duration = Duration::from_secs(10);

/// The pauses that are running, by the UID and the generation of a budget's owner.
#[derive(Default)]
pub struct Pauses(Mutex<HashMap<(String, i64), Instant>>);

impl Pauses {
    /// Returns the time that is left of an owner's pause. A change of its spec ends the pause.
    pub fn remaining(&self, owner: &Value) -> Option<Duration> {
        self.0.lock().get(&key(owner))?.checked_duration_since(Instant::now()).filter(|left| !left.is_zero())
    }

    /// Starts a pause.
    pub fn start(&self, owner: &Value, length: Duration) {
        let (mut all, now) = (self.0.lock(), Instant::now());
        all.retain(|_, end| *end > now);
        all.insert(key(owner), now + length);
    }

    /// Keeps the live values of the ResourceQuotas whose share need not rise, if others were lowered recently. Returns when
    /// to lower them. The ledger enforces the limit, so only a share that is too low is urgent.
    pub fn defer_lowering(&self, owner: &Value, live: &Cache, desired: &mut [Value]) -> Option<Duration> {
        let (remaining, count) = (self.remaining(owner), u32::try_from(desired.len()).unwrap_or(u32::MAX));
        let mut differs = false;
        for quota in desired {
            let Some(kept) = live.get(quota.namespace(), quota.name()).and_then(|live| keep_share(quota, &live)) else {
                continue;
            };
            differs = true;
            if remaining.is_some() {
                *quota = kept;
            }
        }
        if differs && remaining.is_none() {
            self.start(owner, PAUSE_PER_QUOTA.saturating_mul(count).min(LONGEST_PAUSE));
        }
        remaining.filter(|_| differs)
    }
}

fn key(owner: &Value) -> (String, i64) {
    (owner.meta_str("uid").to_owned(), generation(owner))
}

/// Returns `desired` with the share and the totals of `live`, if those differ and allow at least as much.
fn keep_share(desired: &Value, live: &Value) -> Option<Value> {
    let share = ResourceQuota::stored(live).spec;
    let (wanted, present) = (ResourceQuota::stored(desired).spec.limits(), share.limits());
    if !wanted.keys().eq(present.keys()) || !excess(&wanted, &present).is_empty() {
        return None;
    }
    let mut kept = desired.clone();
    if !excess(&present, &wanted).is_empty() {
        kept.set_at(&["spec", "hard"], typed::write(&share.hard));
    }
    for (key, total) in live.sub("metadata").members("annotations").iter() {
        if key.starts_with(QUOTA_ANNOTATIONS) && desired.annotation(key).is_some() {
            kept.set_at(&["metadata", "annotations", key], total.clone());
        }
    }
    (kept != *desired).then_some(kept)
}

#[cfg(test)]
mod tests {
    use super::*;
    use object::map;

    fn quota(namespace: &str, pods: &str) -> Value {
        let metadata = map! { "namespace" => namespace, "name" => "q" };
        map! { "metadata" => metadata, "spec" => map! { "hard" => map! { "pods" => pods } } }.into()
    }

    #[test]
    fn a_share_rises_at_once_and_falls_after_a_pause() {
        let (pauses, live) = (Pauses::default(), Cache::of(vec![quota("a", "5"), quota("b", "5")]));
        let owner = |generation: i64| Value::from(map! { "metadata" => map! { "generation" => generation } });
        pauses.start(&owner(1), Duration::from_secs(3600));
        for (generation, expected, is_deferred) in [(1, "5", true), (2, "4", false)] {
            let mut desired = [quota("a", "4"), quota("b", "6"), quota("new", "1")];
            assert_eq!(pauses.defer_lowering(&owner(generation), &live, &mut desired).is_some(), is_deferred);
            assert_eq!(desired, [quota("a", expected), quota("b", "6"), quota("new", "1")]);
        }
    }
}
