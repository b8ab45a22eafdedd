//! Waiting for a state, on Tokio's clock.

use std::time::Duration;
use tokio::sync::Notify;
use tokio::time::{Instant, sleep, timeout};

const PATIENCE: Duration = Duration::from_secs(60);
const INTERVAL: Duration = Duration::from_millis(10);

/// Repeats a read until its result is as expected, for a minute. Returns the last result, for the caller to assert.
pub async fn read_until<T>(mut read: impl AsyncFnMut() -> T, is_expected: impl Fn(&T) -> bool) -> T {
    let start = Instant::now();
    loop {
        let result = read().await;
        if is_expected(&result) || start.elapsed() > PATIENCE {
            return result;
        }
        sleep(INTERVAL.max(start.elapsed() / 20)).await;
    }
}

/// Repeats a check until it has a result, for a minute.
pub async fn poll<T>(check: impl AsyncFnMut() -> Option<T>) -> Option<T> {
    read_until(check, Option::is_some).await
}

/// Waits for a condition.
pub async fn until(what: &str, is_done: impl AsyncFn() -> bool) {
    assert!(read_until(is_done, |is_done| *is_done).await, "timed out waiting until {what}");
}

/// Repeats a write while it is forbidden, because the caches of admission may be behind.
pub async fn once_allowed<T>(write: impl AsyncFn() -> client::Result<T>) -> client::Result<T> {
    read_until(write, |result| !result.as_ref().is_err_and(client::Error::is_forbidden)).await
}

/// Waits for an event.
pub async fn fired(event: &Notify) {
    timeout(PATIENCE, event.notified()).await.expect("the controller sends no such request");
}
