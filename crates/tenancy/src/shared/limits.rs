//! The quotas and pools that are being written, and how far the webhook configurations have followed them.

use client::Cache;
use client::cache::key;
use object::Value;
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::sync::{Arc, OnceLock};
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::Instant;

/// How long an admitted limit is expected to appear. API servers abandon a write after 34 seconds.
const EXPECTED: Duration = Duration::from_secs(40);

/// The time of admission and the object, by the plural of its resource and its key.
type Expected = BTreeMap<(String, String), (Instant, Arc<Value>)>;

/// Admission's state of limits beyond their caches.
#[derive(Default)]
pub struct Limits {
    /// Set if this process maintains webhook configurations.
    pub registration: OnceLock<Registration>,
    expected: Arc<Mutex<Expected>>,
}

/// How far the webhook configurations have followed the limits.
pub struct Registration {
    /// Whether the tenancy webhooks select every kind in tenant namespaces.
    pub covers_tenants: bool,
    /// Grows whenever other webhooks may be needed.
    pub wanted: watch::Sender<u64>,
    pub registered: watch::Sender<Derived>,
}

/// Identifies the webhooks that were derived from the limits.
#[derive(Clone, Default)]
pub struct Derived {
    /// The value of [`Registration::wanted`] that they were derived for.
    pub revision: u64,
    /// Their digest, unless there are none.
    pub digest: Option<String>,
}

impl Limits {
    /// Stops expecting a limit of the resource `plural` as soon as `cache` has it.
    pub fn follow(&self, plural: &str, cache: &Cache) {
        let (expected, plural) = (self.expected.clone(), plural.to_owned());
        cache.subscribe(move |change| {
            let (mut expected, key) = (expected.lock(), (plural.clone(), change.key()));
            if expected.get(&key).is_some_and(|(_, limit)| is_same(limit, change.object())) {
                expected.remove(&key);
            }
        });
    }

    /// Notes that a write of a limit was admitted.
    pub fn expect(&self, plural: &str, limit: &Value) {
        self.expected.lock().insert((plural.to_owned(), key(limit)), (Instant::now(), Arc::new(limit.clone())));
    }

    /// Returns the admitted limits that the caches lack, each with its plural. Their writes may have failed.
    pub fn expected(&self) -> Vec<(String, Arc<Value>)> {
        let mut expected = self.expected.lock();
        expected.retain(|_, (since, _)| since.elapsed() < EXPECTED);
        expected.iter().map(|((plural, _), (_, limit))| (plural.clone(), limit.clone())).collect()
    }
}

/// Returns whether two objects have the same UID and spec.
pub fn is_same(left: &Value, right: &Value) -> bool {
    left.meta_str("uid") == right.meta_str("uid") && left.get("spec") == right.get("spec")
}
