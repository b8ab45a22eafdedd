//! Keeps a slow or frozen member cluster from occupying the controller's workers and memory.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use client::{BoxFuture, Error, Response, Transport};
use object::Status;
use parking_lot::Mutex;
use runtime::internal::release_worker;
use tokio::time::{Instant, timeout};

/// The time for which a request may occupy a worker.
const PATIENCE: Duration = Duration::from_millis(50);
/// A cluster is stalled if it has had requests, and has responded to none, for this long.
const STALLED: Duration = Duration::from_secs(1);
/// The limit for requests that bypass the circuit breaker. The breaker's own limits are shorter.
const LIMIT: Duration = Duration::from_secs(35);

/// A transport whose slow requests release the worker of their reconciliation.
///
/// Only a limited number of reconciliations can wait for one cluster. While it is stalled, the requests of the others fail
/// with a transient error. The circuit breaker takes over when the first request times out.
pub(super) struct StallGuard {
    inner: Arc<dyn Transport>,
    cluster: String,
    /// The time of the first request since the last response.
    silent_since: Mutex<Option<Instant>>,
}

impl StallGuard {
    pub fn new(inner: Arc<dyn Transport>, cluster: &str) -> Self {
        StallGuard { inner, cluster: cluster.to_owned(), silent_since: Mutex::default() }
    }

    /// Tries to release the worker. Returns whether that succeeded, and fails if the caller must stop waiting.
    fn release(&self) -> Result<bool, Error> {
        let is_released = release_worker(&format!("cluster/{}", self.cluster));
        if !is_released && self.is_stalled() {
            let message = format!("cluster {} is not responding; too many Applications wait for it", self.cluster);
            return Err(Status::new(429, "TooManyRequests", message).into());
        }
        Ok(is_released)
    }

    fn is_stalled(&self) -> bool {
        self.silent_since.lock().is_some_and(|since| since.elapsed() >= STALLED)
    }

    async fn exchange(&self, request: http::Request<Bytes>) -> Result<Response, Error> {
        let mut is_released = self.is_stalled() && self.release()?;
        self.silent_since.lock().get_or_insert_with(Instant::now);
        let mut response = self.inner.send(request);
        let outcome = loop {
            if is_released {
                break response.await;
            }
            match timeout(PATIENCE, &mut response).await {
                Ok(outcome) => break outcome,
                Err(_) => is_released = self.release()?,
            }
        };
        *self.silent_since.lock() = None;
        outcome
    }
}

impl Transport for StallGuard {
    fn send(&self, request: http::Request<Bytes>) -> BoxFuture<'_, Result<Response, Error>> {
        Box::pin(async move {
            let silence = |_| Error::Transport(format!("no response within {} s", LIMIT.as_secs()));
            timeout(LIMIT, self.exchange(request)).await.map_err(silence)?
        })
    }
}
