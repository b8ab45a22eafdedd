//! What a controller did and its caches do not show yet.
//!
//! While pods that were created or deleted for a key are not seen in the cache, the controller does not count pods: it
//! would create or delete too many.

use parking_lot::Mutex;
use std::collections::{HashMap, HashSet};
use std::time::Duration;
use tokio::time::Instant;

/// After this time the caches are believed whatever was expected.
const PATIENCE: Duration = Duration::from_secs(300);

/// What is expected, by key.
#[derive(Debug, Default)]
pub(crate) struct Expectations(Mutex<HashMap<String, Expected>>);

#[derive(Debug)]
struct Expected {
    /// The UID of the owner that was last reconciled under the key.
    owner: String,
    creations: usize,
    /// The keys of the pods that are to go.
    deletions: HashSet<String>,
    since: Instant,
}

impl Expected {
    fn nothing(owner: &str) -> Self {
        Expected { owner: owner.to_owned(), creations: 0, deletions: HashSet::new(), since: Instant::now() }
    }
}

impl Expectations {
    /// Returns whether the caches show everything that was done for the owner with a key and a UID, or should by now.
    ///
    /// What an earlier owner of the same name expected is dropped, because the events of its pods are no longer counted.
    pub(crate) fn satisfied(&self, key: &str, owner: &str) -> bool {
        let mut all = self.0.lock();
        match all.get(key).filter(|expected| expected.owner == owner) {
            Some(e) => e.creations == 0 && e.deletions.is_empty() || e.since.elapsed() > PATIENCE,
            None => {
                all.insert(key.to_owned(), Expected::nothing(owner));
                true
            }
        }
    }

    /// Replaces the creations and deletions that are expected for a key.
    pub(crate) fn expect(&self, key: &str, creations: usize, deletions: impl IntoIterator<Item = String>) {
        let (deletions, mut all) = (deletions.into_iter().collect(), self.0.lock());
        let expected = all.entry(key.to_owned()).or_insert_with(|| Expected::nothing(""));
        (expected.creations, expected.deletions, expected.since) = (creations, deletions, Instant::now());
    }

    /// A creation was seen, or will not happen.
    pub(crate) fn created(&self, key: &str) {
        self.less_creations(key, 1);
    }

    /// So many creations will not happen.
    pub(crate) fn less_creations(&self, key: &str, count: usize) {
        if let Some(expected) = self.0.lock().get_mut(key) {
            expected.creations = expected.creations.saturating_sub(count);
        }
    }

    /// The deletion of a pod was seen, or will not happen.
    pub(crate) fn deleted(&self, key: &str, pod: &str) {
        if let Some(expected) = self.0.lock().get_mut(key) {
            expected.deletions.remove(pod);
        }
    }

    /// Nothing is expected for a key any more.
    pub(crate) fn forget(&self, key: &str) {
        self.0.lock().remove(key);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn expectations_end_when_everything_is_seen_or_patience_is_over() {
        let expectations = Expectations::default();
        assert!(expectations.satisfied("a", "u"));
        expectations.expect("a", 1, ["n/x".to_owned()]);
        expectations.created("a");
        expectations.created("a");
        assert!(!expectations.satisfied("a", "u"));
        expectations.deleted("a", "n/x");
        assert!(expectations.satisfied("a", "u"));
        expectations.expect("a", 2, []);
        assert!(!expectations.satisfied("a", "u"));
        tokio::time::advance(PATIENCE + Duration::from_secs(1)).await;
        assert!(expectations.satisfied("a", "u"));
    }

    #[test]
    fn a_recreated_owner_does_not_wait_for_the_pods_of_its_predecessor() {
        let expectations = Expectations::default();
        for owner in ["old", "new"] {
            assert!(expectations.satisfied("a", owner));
            expectations.expect("a", 1, []);
            assert!(!expectations.satisfied("a", owner));
        }
    }
}
