//! EventRateLimit: token buckets for writes of Events.

use super::{Plugin, RequestAttributes};
use crate::api::response::Outcome;
use jiff::Timestamp;
use kinds::read::Read;
use object::{Status, Value};
use parking_lot::Mutex;
use serde::Deserialize;
use std::collections::HashMap;
use std::hash::BuildHasher;
use std::num::NonZeroU32;

/// The number of buckets of a limit without a `cacheSize`.
const DEFAULT_BUCKETS: usize = 4096;

/// Takes a token from each limit's bucket, and rejects the Event if one is empty.
pub(super) fn check(attributes: RequestAttributes<'_>, event: &Value) -> Outcome<()> {
    if attributes.dry_run || !attributes.has(Plugin::EventRateLimit) {
        return Ok(());
    }
    let mut exceeded = Vec::new();
    for limiter in &attributes.configuration().event_limiters {
        let key = match limiter.limit.scope {
            Scope::Server => String::new(),
            Scope::Namespace => attributes.namespace.to_owned(),
            Scope::User => attributes.user.name.clone(),
            Scope::SourceAndObject => {
                let source = ["component", "host"].map(|field| event.sub("source").text(field));
                let object = ["kind", "namespace", "name", "uid", "apiVersion"];
                source.into_iter().chain(object.map(|field| event.sub("involvedObject").text(field))).collect()
            }
        };
        if !limiter.take(&key, attributes.now) {
            exceeded.push(format!("limit reached on type {:?} for key {key}", limiter.limit.scope));
        }
    }
    if exceeded.is_empty() {
        return Ok(());
    }
    let message = format!("Too many requests: {}", object::field::aggregate(&exceeded));
    Err(Status::new(429, "TooManyRequests", message).into())
}

/// An entry of the configuration's `limits`.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "camelCase")]
pub(super) struct EventLimit {
    #[serde(rename = "type")]
    scope: Scope,
    qps: NonZeroU32,
    burst: NonZeroU32,
    #[serde(default)]
    cache_size: usize,
}

#[derive(Debug, Deserialize)]
enum Scope {
    Server,
    Namespace,
    User,
    SourceAndObject,
}

/// A limit and its buckets.
#[derive(Debug)]
pub(super) struct EventLimiter {
    limit: EventLimit,
    /// Remaining tokens and time of last use. Keys are hashed because clients choose their length.
    buckets: Mutex<HashMap<u64, (f64, Timestamp)>>,
}

impl EventLimiter {
    pub fn new(limit: EventLimit) -> Self {
        EventLimiter { limit, buckets: Mutex::default() }
    }

    fn take(&self, key: &str, now: Timestamp) -> bool {
        let (qps, burst) = (f64::from(self.limit.qps.get()), f64::from(self.limit.burst.get()));
        let capacity = if self.limit.cache_size == 0 { DEFAULT_BUCKETS } else { self.limit.cache_size };
        let mut buckets = self.buckets.lock();
        let key = buckets.hasher().hash_one(key);
        let (tokens, used) = buckets.remove(&key).unwrap_or((burst, now));
        if buckets.len() >= capacity
            && let Some(oldest) = buckets.iter().min_by_key(|(_, bucket)| bucket.1).map(|(key, _)| *key)
        {
            buckets.remove(&oldest);
        }
        let now = now.max(used);
        let tokens = burst.min(tokens + qps * now.duration_since(used).as_secs_f64());
        buckets.insert(key, (if tokens >= 1.0 { tokens - 1.0 } else { tokens }, now));
        tokens >= 1.0
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn buckets_refill_and_the_least_recently_used_is_evicted() {
        let limit = serde_json::from_str(r#"{"type":"User","qps":2,"burst":2,"cacheSize":2}"#).unwrap();
        let limiter = EventLimiter::new(limit);
        let take = |(key, millisecond)| limiter.take(key, Timestamp::from_millisecond(millisecond).unwrap());
        assert_eq!([("a", 0), ("a", 0), ("a", 0), ("a", 500), ("a", 500)].map(take), [true, true, false, true, false]);
        assert_eq!([("b", 501), ("c", 502), ("a", 503)].map(take), [true; 3]);
    }
}
