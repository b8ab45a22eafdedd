//! Client-side rate limiting.

use crate::connection::is_watch;
use crate::priority::Priority;
use crate::{BoxFuture, Error, Response, Transport, term};
use bytes::Bytes;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Mutex;
use tokio::time::Instant;

/// A token bucket in front of a transport. Watches are exempt, as in client-go.
///
/// Requests proceed in order of arrival, but only one background request waits among them at a time. An urgent request
/// is therefore delayed by at most one token, and background requests still proceed under any load.
pub struct RateLimited {
    inner: Arc<dyn Transport>,
    /// The time in which one token is refilled.
    interval: Duration,
    burst: u32,
    /// When the bucket is full again.
    full_at: Mutex<Instant>,
    /// Held by the background request that is next.
    background: Mutex<()>,
}

impl RateLimited {
    /// Allows `qps` requests per second after a burst of `burst`. A `qps` of zero or less disables the limit.
    pub fn new(inner: Arc<dyn Transport>, qps: f64, burst: u32) -> Self {
        let interval = if qps > 0.0 { Duration::from_secs_f64(qps.recip().min(86_400.0)) } else { Duration::ZERO };
        let full_at = Mutex::new(Instant::now());
        RateLimited { inner, interval, burst: burst.max(1), full_at, background: Mutex::new(()) }
    }

    /// Waits for a token. A caller that is cancelled while it waits consumes none.
    async fn acquire(&self) {
        let _turn = match Priority::current() {
            Priority::Background => Some(self.background.lock().await),
            Priority::Urgent => None,
        };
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
                term::check(request.method())?;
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

    #[tokio::test(start_paused = true)]
    async fn urgent_requests_overtake_background_requests_without_starving_them() {
        let (limited, start) = (RateLimited::new(Arc::new(Immediate), 1.0, 1), Instant::now());
        let send = async || {
            limited.send(http::Request::get("/api").body(Bytes::new()).unwrap()).await.unwrap();
            start.elapsed().as_secs()
        };
        let background = Priority::Background.scope(futures_util::future::join_all((0..6).map(|_| send())));
        let urgent = async { [send().await, send().await, send().await] };
        let (background, urgent) = futures_util::future::join(background, urgent).await;
        assert_eq!((background, urgent), (vec![0, 1, 3, 5, 7, 8], [2, 4, 6]));
    }
}
