//! The end of an exploration, for its builds and its runs.

use crate::Error;
use crate::error::OutOfTime;
use parking_lot::Mutex;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

/// The time limit and the signal that end an exploration.
pub(crate) struct Deadline<'a> {
    time: Mutex<Option<Instant>>,
    is_interrupted: &'a AtomicBool,
}

impl Deadline<'_> {
    pub fn new(time: Option<Instant>, is_interrupted: &AtomicBool) -> Deadline<'_> {
        Deadline { time: Mutex::new(time), is_interrupted }
    }

    /// Replaces the time limit with one that starts now.
    pub fn restart(&self, time: Duration) {
        *self.time.lock() = Instant::now().checked_add(time);
    }

    /// Removes the time limit. A signal still ends the exploration.
    pub fn lift(&self) {
        *self.time.lock() = None;
    }

    /// Fails if the exploration has to end.
    pub fn check(&self) -> Result<(), Error> {
        if self.is_interrupted.load(Ordering::Relaxed) {
            Err(Error::Interrupted)
        } else if self.time.lock().is_some_and(|time| Instant::now() >= time) {
            Err(Error::Rig(OutOfTime.into()))
        } else {
            Ok(())
        }
    }
}
