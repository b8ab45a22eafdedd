//! Decides when an Application is reconciled again. Performs no I/O.

use std::time::Duration;

/// The earliest of the reconciliations that the stages have requested.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Schedule {
    delay: Duration,
    has_work: bool,
}

impl Schedule {
    /// Returns a schedule with only the periodic resync.
    pub fn resync(delay: Duration) -> Self {
        Schedule { delay, has_work: false }
    }

    /// Requests a reconciliation after `delay` at the latest. It is skipped if nothing has changed by then.
    pub fn wait(&mut self, delay: impl Into<Option<Duration>>) {
        self.delay = delay.into().map_or(self.delay, |delay| delay.min(self.delay));
    }

    /// Like [`Schedule::wait`], for work that no watch announces. That reconciliation is not skipped.
    pub fn poll(&mut self, delay: impl Into<Option<Duration>>) {
        self.has_work = true;
        self.wait(delay);
    }

    pub fn delay(self) -> Duration {
        self.delay
    }

    /// Returns whether the next reconciliation can be skipped if nothing changes.
    pub fn is_idle(self) -> bool {
        !self.has_work
    }
}
