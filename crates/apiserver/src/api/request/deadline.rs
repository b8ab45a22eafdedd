//! The deadline of a request: the client's `?timeout=`, capped by the server's own limit for writes.
//!
//! A write is never cancelled while it commits. The deadline interrupts admission, ends retries, and is checked once more
//! before the commit, so a single-object write that returns 504 has stored nothing.

use super::{Query, RequestInfo, Verb};
use crate::api::response::{Failure, Outcome};
use object::Status;
use std::time::Duration;
use tokio::time::Instant;

/// kube-apiserver's limit for a write of one object.
const WRITE_LIMIT: Duration = Duration::from_secs(34);

tokio::task_local! {
    static DEADLINE: Option<Instant>;
}

/// Returns how long a request may take, or `None` if there is no limit.
///
/// # Errors
/// 400 if `timeout` is not a duration.
pub fn timeout(info: &RequestInfo, query: &Query) -> Outcome<Option<Duration>> {
    if info.verb == Verb::Watch || info.is_stream() {
        return Ok(None);
    }
    let limit = matches!(info.verb, Verb::Create | Verb::Update | Verb::Patch | Verb::Delete).then_some(WRITE_LIMIT);
    let Some(text) = query.get("timeout").filter(|text| !text.is_empty()) else { return Ok(limit) };
    let requested = object::duration::go(text.strip_prefix(['-', '+']).unwrap_or(text)).map_err(|_| {
        let text = object::go::quote(text);
        Status::bad_request(format!("invalid timeout specified in the request URL - time: invalid duration {text}"))
    })?;
    let requested = (!requested.is_zero() && !text.starts_with('-')).then_some(requested);
    Ok(requested.into_iter().chain(limit).min())
}

/// Runs `work` with a deadline that is `timeout` from now.
pub(crate) fn scope<F: Future>(timeout: Option<Duration>, work: F) -> impl Future<Output = F::Output> {
    DEADLINE.scope(timeout.and_then(|timeout| Instant::now().checked_add(timeout)), work)
}

/// Returns the time left for the current request, if it has a deadline.
pub fn remaining() -> Option<Duration> {
    let deadline = DEADLINE.try_with(|deadline| *deadline).ok()??;
    Some(deadline.saturating_duration_since(Instant::now()))
}

/// Returns 504 if the deadline has passed.
pub(crate) fn check() -> Outcome<()> {
    if remaining() == Some(Duration::ZERO) { Err(exceeded()) } else { Ok(()) }
}

/// Runs `work`, which must be safe to cancel, and returns 504 if it does not finish before the deadline.
pub(crate) async fn bound<T>(work: impl Future<Output = Outcome<T>>) -> Outcome<T> {
    let Some(left) = remaining() else { return work.await };
    let outcome = tokio::time::timeout(left, work).await.map_err(|_| exceeded())?;
    check().and(outcome)
}

fn exceeded() -> Failure {
    Status::timeout("request did not complete within the allotted timeout").into()
}
