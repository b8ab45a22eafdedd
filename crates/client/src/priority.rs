//! The priority of work. It is set for a future, and applies to every request that the future sends.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

tokio::task_local! {
    static CURRENT: Urgency;
}

/// The order in which queues and the rate limiter serve work.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum Priority {
    /// Verification and periodic resyncs: nothing is known to be wrong.
    Background,
    /// Edits, deletions, drift and deadlines.
    #[default]
    Urgent,
}

impl Priority {
    /// Returns the priority of the running future. It is urgent outside of any scope.
    pub fn current() -> Self {
        CURRENT.try_with(Urgency::get).unwrap_or_default()
    }

    /// Runs a future with this priority. Tasks that it spawns do not inherit it.
    pub fn scope<F: Future>(self, future: F) -> impl Future<Output = F::Output> {
        Urgency::new(self).scope(future)
    }
}

/// The priority of running work, which rises when urgent work has to wait for it. Clones share their state.
#[derive(Clone, Debug)]
pub struct Urgency(Arc<AtomicBool>);

impl Urgency {
    pub(crate) fn new(priority: Priority) -> Self {
        Urgency(Arc::new(AtomicBool::new(priority == Priority::Urgent)))
    }

    pub(crate) fn raise(&self) {
        self.0.store(true, Ordering::Relaxed);
    }

    fn get(&self) -> Priority {
        if self.0.load(Ordering::Relaxed) { Priority::Urgent } else { Priority::Background }
    }

    /// Runs a future with this priority.
    pub fn scope<F: Future>(self, future: F) -> impl Future<Output = F::Output> {
        CURRENT.scope(self, future)
    }
}
