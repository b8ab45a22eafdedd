//! The result of a run.

use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::fmt;
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher, Hash};
use std::sync::Arc;

/// The prefix of the counter for an episode that a fault has ended early.
pub const INTERRUPTED: &str = "interrupted episode ";

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Outcome {
    /// The first violation of each signature.
    pub violations: Vec<Violation>,
    /// The number of steps that were started.
    pub steps: usize,
    pub counters: BTreeMap<String, u64>,
    /// The rejected operations, the waits that held no write, and the kinds of fault that never hit.
    pub ineffective: Vec<String>,
    /// A hash of the commits and their order, which tells whether two runs were the same.
    pub digest: u64,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Violation {
    /// The invariant and the kind of its subject, without names. Shrinking preserves it, and known failures are listed by it.
    pub signature: String,
    pub detail: String,
}

impl Violation {
    pub fn new(signature: impl Into<String>, detail: impl Into<String>) -> Self {
        Violation { signature: signature.into(), detail: detail.into() }
    }
}

impl fmt::Display for Violation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.signature, self.detail)
    }
}

/// Collects the outcome during a run. Clones share their state.
#[derive(Clone, Default)]
pub struct Report(Arc<Mutex<Outcome>>);

impl Report {
    /// Counts an operation that was accepted, a fault that hit, or a case that an invariant checked.
    pub fn count(&self, name: impl Into<String>) {
        *self.0.lock().counters.entry(name.into()).or_default() += 1;
    }

    pub fn counter(&self, name: &str) -> u64 {
        self.0.lock().counters.get(name).copied().unwrap_or_default()
    }

    pub fn note_step(&self) {
        self.0.lock().steps += 1;
    }

    /// Adds a commit to the digest.
    pub fn note_commit(&self, commit: impl Hash) {
        let digest = &mut self.0.lock().digest;
        *digest = BuildHasherDefault::<DefaultHasher>::new().hash_one((*digest, commit));
    }

    /// Returns whether a fault has hit.
    pub fn has_faults(&self) -> bool {
        self.0.lock().counters.keys().any(|name| name.starts_with("fault "))
    }

    pub fn has_violation(&self, signature: &str) -> bool {
        self.0.lock().violations.iter().any(|violation| violation.signature == signature)
    }

    pub fn note_ineffective(&self, reason: String) {
        self.0.lock().ineffective.push(reason);
    }

    pub fn violate(&self, signature: impl Into<String>, detail: impl fmt::Display) {
        let Outcome { violations, steps, .. } = &mut *self.0.lock();
        let violation = Violation::new(signature, format!("{detail} (step {steps}, at {:.3})", clock::now()));
        if violations.iter().all(|earlier| earlier.signature != violation.signature) {
            violations.push(violation);
        }
    }

    pub fn outcome(&self) -> Outcome {
        self.0.lock().clone()
    }
}
