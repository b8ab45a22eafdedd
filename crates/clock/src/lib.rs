//! The one source of wall time for the server and the controllers.
//!
//! They take monotonic time from `tokio::time::Instant`. The simulator pauses Tokio's clock and ties wall time to it, so
//! `clippy.toml` rejects every other source in those crates. This crate is internal, and can change in any release.
#![doc(hidden)]

use jiff::Timestamp;
use std::cell::Cell;
use std::time::SystemTime;
use tokio::time::Instant;

thread_local! {
    static ORIGIN: Cell<Option<(Timestamp, Instant)>> = const { Cell::new(None) };
}

/// Returns the current time.
pub fn now() -> Timestamp {
    match ORIGIN.get() {
        None => Timestamp::now(),
        Some((start, instant)) => start.checked_add(instant.elapsed()).unwrap_or(Timestamp::MAX),
    }
}

/// Returns [`now`] in the standard library's type.
pub fn system_time() -> SystemTime {
    SystemTime::try_from(now()).unwrap_or(SystemTime::UNIX_EPOCH)
}

/// Sets this thread's wall time to `start`. From then on, it advances only with Tokio's clock.
pub fn follow_tokio(start: Timestamp) {
    ORIGIN.set(Some((start, Instant::now())));
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::time::Duration;

    #[tokio::test(start_paused = true)]
    async fn wall_time_follows_a_paused_clock() {
        follow_tokio(Timestamp::UNIX_EPOCH);
        tokio::time::sleep(Duration::from_secs(3600)).await;
        assert_eq!(now().to_string(), "1970-01-01T01:00:00Z");
    }
}
