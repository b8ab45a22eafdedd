//! Client-side rate limiting.

use crate::connection::is_watch;
use crate::{BoxFuture, Error, Response, Transport};
use bytes::Bytes;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Mutex;
use tokio::time::Instant;

/// A token bucket in front of a transport. Requests proceed in order of arrival; watches are exempt, as in client-go.
pub struct RateLimited {
    inner: Arc<dyn Transport>,
    /// The time in which one token is refilled.
    interval: Duration,
    burst: u32,
    /// When the bucket is full again.
    full_at: Mutex<Instant>,
}

impl RateLimited {
    /// Allows `qps` requests per second after a burst of `burst`. A `qps` of zero or less disables the limit.
    pub fn new(inner: Arc<dyn Transport>, qps: f64, burst: u32) -> Self {
        let interval = if qps > 0.0 { Duration::from_secs_f64(qps.recip().min(86_400.0)) } else { Duration::ZERO };
        RateLimited { inner, interval, burst: burst.max(1), full_at: Mutex::new(Instant::now()) }
    }

    /// Waits for a token. A caller that is cancelled while it waits consumes none.
    async fn acquire(&self) {
        let mut full_at = self.full_at.lock().await;
        let now = Instant::now();
        let delay = full_at.saturating_duration_since(now).saturating_sub(self.interval * (self.burst - 1));
        if !delay.is_zero() {
            tokio::time::sleep(delay).await;
        }
        *full_at = now.max(*full_at) + self.interval;
    }
}

impl Transport for RateLimited {
    fn send(&self, request: http::Request<Bytes>) -> BoxFuture<'_, Result<Response, Error>> {
        Box::pin(async move {
            if !is_watch(request.uri()) {
                self.acquire().await;
            }
            self.inner.send(request).await
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    struct Immediate;

    impl Transport for Immediate {
        fn send(&self, _: http::Request<Bytes>) -> BoxFuture<'_, Result<Response, Error>> {
            Box::pin(async { Ok(http::Response::new(crate::whole(""))) })
        }
    }

    #[tokio::test(start_paused = true)]
    async fn requests_beyond_the_burst_are_spaced_and_watches_are_exempt() {
        for (qps, path, seconds) in [(2.0, "/api", 10), (2.0, "/api?watch=true", 0), (0.0, "/api", 0)] {
            let (limited, start) = (RateLimited::new(Arc::new(Immediate), qps, 5), Instant::now());
            let requests = (0..25).map(|_| limited.send(http::Request::get(path).body(Bytes::new()).unwrap()));
            futures_util::future::join_all(requests).await;
            assert_eq!(start.elapsed().as_secs(), seconds, "{qps} {path}");
        }
    }
}
