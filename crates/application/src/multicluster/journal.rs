//! Observations that the concurrent reads and writes of one reconciliation pass to each other.

use std::collections::HashMap;

use object::Value;
use parking_lot::Mutex;

use crate::tracker::ResourceKey;

/// Observations by Application (`NAMESPACE/NAME`). They last for one reconciliation.
#[derive(Default)]
pub(crate) struct Journal(Mutex<HashMap<String, Observations>>);

#[derive(Default)]
struct Observations {
    /// The outcomes of finished workloads, by object and ApplicationRevision.
    outcomes: HashMap<(ResourceKey, String), Value>,
    drift: Vec<String>,
}

impl Journal {
    /// Notes that a run-to-completion workload has finished for a revision.
    pub fn note_outcome(&self, owner: &str, key: ResourceKey, revision: &str, outcome: Value) {
        self.0.lock().entry(owner.to_owned()).or_default().outcomes.insert((key, revision.to_owned()), outcome);
    }

    /// Returns the outcome of a workload, if it has finished for a revision.
    pub fn outcome(&self, owner: &str, key: ResourceKey, revision: &str) -> Option<Value> {
        self.0.lock().get(owner)?.outcomes.get(&(key, revision.to_owned())).cloned()
    }

    /// Notes a correction of drift.
    pub fn note_drift(&self, owner: &str, description: String) {
        self.0.lock().entry(owner.to_owned()).or_default().drift.push(description);
    }

    /// Discards the observations of an Application and returns its drift corrections.
    pub fn close(&self, owner: &str) -> Vec<String> {
        self.0.lock().remove(owner).map(|observations| observations.drift).unwrap_or_default()
    }
}
