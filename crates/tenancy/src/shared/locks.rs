//! Locks that keep the writers of one process from conflicting on an object.

use std::hash::{DefaultHasher, Hash, Hasher};
use tokio::sync::{Mutex, MutexGuard};

/// A fixed set of locks. Different names may share one, so a task must not hold two.
#[derive(Default)]
pub struct Locks([Mutex<()>; 32]);

impl Locks {
    /// Acquires the lock for a name.
    pub async fn lock(&self, name: &str) -> MutexGuard<'_, ()> {
        let mut hasher = DefaultHasher::new();
        name.hash(&mut hasher);
        self.0[hasher.finish() as usize % self.0.len()].lock().await
    }
}
