//! Process-wide reporting of failures that repeat.

use crate::Error;
use parking_lot::Mutex;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use tokio::time::Instant;

const WINDOW: Duration = Duration::from_secs(60);
const SUBJECTS_PER_WINDOW: usize = 100;

static WINDOWS: Mutex<BTreeMap<&str, Window>> = Mutex::new(BTreeMap::new());
static WATCH_ERRORS: Mutex<BTreeMap<String, u64>> = Mutex::new(BTreeMap::new());
static EXITING: AtomicBool = AtomicBool::new(false);

/// Suppresses all further warnings. The caches of admission outlive an in-process server, and fail once it has stopped.
pub fn silence() {
    EXITING.store(true, Ordering::Relaxed);
}

/// Returns whether to log a warning now. Each source may warn once a minute about each of up to 100 subjects.
pub fn should_warn(source: &'static str, subject: &str) -> bool {
    !EXITING.load(Ordering::Relaxed) && WINDOWS.lock().entry(source).or_default().admit(subject, Instant::now())
}

/// Counts a failed list or watch of a resource, and logs a rate-limited warning.
pub fn watch_failed(resource: &str, error: &Error) {
    *WATCH_ERRORS.lock().entry(resource.to_owned()).or_default() += 1;
    if should_warn("watch", resource) {
        tracing::warn!(resource, %error, "failed to list or watch; retrying");
    }
}

/// Returns the number of failed lists and watches by resource.
pub fn watch_errors() -> BTreeMap<String, u64> {
    WATCH_ERRORS.lock().clone()
}

#[derive(Default)]
struct Window {
    end: Option<Instant>,
    subjects: BTreeSet<String>,
}

impl Window {
    fn admit(&mut self, subject: &str, now: Instant) -> bool {
        if self.end.is_none_or(|end| now >= end) {
            *self = Window { end: Some(now + WINDOW), subjects: BTreeSet::new() };
        }
        self.subjects.len() < SUBJECTS_PER_WINDOW && self.subjects.insert(subject.to_owned())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn warnings_are_limited_per_subject_and_in_total() {
        let (mut window, now) = (Window::default(), Instant::now());
        assert_eq!(["a", "a", "b"].map(|subject| window.admit(subject, now)), [true, false, true]);
        assert_eq!((0..1000).filter(|i| window.admit(&i.to_string(), now)).count(), 98);
        assert!(window.admit("a", now + WINDOW));
    }
}
