//! Errors of the permit commands, with their remedies.

use crate::cluster::Failure;
use crate::terminal::LOOK;
use application::internal::did_you_mean;
use client::Error;
use std::time::{Duration, Instant};

/// How long a request is retried while the manager starts.
const START: Duration = Duration::from_secs(20);

/// Sends a request, and retries it while the manager is starting.
pub async fn when_started<T>(send: impl AsyncFn() -> client::Result<T>) -> client::Result<T> {
    let begin = Instant::now();
    loop {
        match send().await {
            Err(error) if error.to_string().contains("the manager is starting") && begin.elapsed() < START => {
                tokio::time::sleep(LOOK).await;
            }
            response => return response,
        }
    }
}

/// Adds the remedy to an error that a missing manager causes.
pub fn explain(error: Error) -> Failure {
    if error.is_unserved() {
        return "the cluster does not serve permits: run `stanchion manager` or `stanchion server --manager`".into();
    }
    if error.to_string().contains("failed calling webhook") {
        return format!("{error}\nthe manager is unreachable: is `stanchion manager` running?").into();
    }
    error.into()
}

/// Returns `; did you mean "NAME"?` for the nearest candidate, or an empty string.
pub fn suggestion<'a>(written: &str, candidates: impl IntoIterator<Item = &'a str>) -> String {
    did_you_mean(written, candidates.into_iter().filter(|candidate| *candidate != written))
}
