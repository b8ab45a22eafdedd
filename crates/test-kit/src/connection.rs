//! Connections that fail, pause or crash at a chosen request.

use crate::wait::fired;
use bytes::Bytes;
use client::{BoxFuture, Client, Response, Transport};
use object::Status;
use parking_lot::Mutex;
use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering};
use tokio::sync::{Notify, RwLock};

pub type Request = http::Request<Bytes>;

/// Returns a client that passes each request, with the real connection, to `send`.
pub fn intercept<S, F>(client: &Client, send: S) -> Client
where
    S: Fn(Arc<dyn Transport>, Request) -> F + Send + Sync + 'static,
    F: Future<Output = client::Result<Response>> + Send + 'static,
{
    client.wrap_transport(|inner| intercepted(inner, send))
}

/// Like [`intercept`], for a connection.
pub fn intercepted<S, F>(inner: Arc<dyn Transport>, send: S) -> Arc<dyn Transport>
where
    S: Fn(Arc<dyn Transport>, Request) -> F + Send + Sync + 'static,
    F: Future<Output = client::Result<Response>> + Send + 'static,
{
    Arc::new(Intercepted(inner, Box::new(move |inner, request| Box::pin(send(inner, request)))))
}

type Interceptor = dyn Fn(Arc<dyn Transport>, Request) -> BoxFuture<'static, client::Result<Response>> + Send + Sync;

struct Intercepted(Arc<dyn Transport>, Box<Interceptor>);

impl Transport for Intercepted {
    fn send(&self, request: Request) -> BoxFuture<'_, client::Result<Response>> {
        (self.1)(self.0.clone(), request)
    }
}

/// The crash of a controller after a number of requests.
pub struct Crash {
    left: AtomicI64,
    /// Whether the server receives the request during which the controller crashes.
    is_delivered: bool,
    pub happened: Notify,
}

impl Crash {
    pub fn after(requests: u64, is_delivered: bool) -> Arc<Self> {
        Arc::new(Crash { left: requests.cast_signed().into(), is_delivered, happened: Notify::new() })
    }

    /// Counts a request, and returns it to be sent. From the crash on, it never returns.
    pub async fn count(&self, connection: &dyn Transport, request: Request) -> Request {
        match self.left.fetch_sub(1, Ordering::SeqCst) {
            1.. => return request,
            0 => {
                if self.is_delivered {
                    let _ = connection.send(request).await;
                }
                self.happened.notify_one();
            }
            _ => {}
        }
        std::future::pending().await
    }
}

/// A connection that fails or holds requests. A request matches a pattern if its description contains each part. The
/// description is `READ` or `WRITE`, then the method, the URI and the body, separated by spaces.
pub struct Proxy {
    inner: Arc<dyn Transport>,
    /// A pattern, a status code, and the number of matching requests that fail.
    failing: Mutex<(Vec<&'static str>, u16, usize)>,
    /// Fires with each failure.
    pub failed: Notify,
    /// The pattern of the next request that waits for `gate`.
    holding: Mutex<Option<Vec<&'static str>>>,
    held: Notify,
    gate: RwLock<()>,
    forwarded: Mutex<Vec<String>>,
}

impl Proxy {
    pub fn new(inner: Arc<dyn Transport>) -> Arc<Self> {
        let (failing, failed, holding, held, gate, forwarded) = Default::default();
        Arc::new(Proxy { inner, failing, failed, holding, held, gate, forwarded })
    }

    /// Fails the next requests that match a pattern, with a status code.
    pub fn fail(&self, pattern: &[&'static str], code: u16, times: usize) {
        *self.failing.lock() = (pattern.to_vec(), code, times);
    }

    /// Fails no more requests.
    pub fn heal(&self) {
        self.fail(&[], 0, 0);
    }

    /// Runs `cause`, and `meanwhile` just before the first request that matches a pattern. Returns both results.
    pub async fn overtake<C, M>(
        &self,
        cause: impl Future<Output = C>,
        pattern: &[&'static str],
        meanwhile: impl Future<Output = M>,
    ) -> (C, M) {
        let gate = self.gate.write().await;
        *self.holding.lock() = Some(pattern.to_vec());
        tokio::join!(cause, async move {
            let _gate = gate;
            fired(&self.held).await;
            meanwhile.await
        })
    }

    /// Returns how many requests that match a pattern have been forwarded, without dry runs.
    pub fn count(&self, pattern: &[&str]) -> usize {
        self.forwarded.lock().iter().filter(|text| matches(text, pattern) && !text.contains("dryRun")).count()
    }
}

impl Transport for Proxy {
    fn send(&self, request: Request) -> BoxFuture<'_, client::Result<Response>> {
        let (method, body) = (request.method(), String::from_utf8_lossy(request.body()));
        let text = format!("{} {method} {} {body}", if method.is_safe() { "READ" } else { "WRITE" }, request.uri());
        let (pattern, code, left) = &mut *self.failing.lock();
        if *left > 0 && matches(&text, pattern) {
            *left -= 1;
            self.failed.notify_one();
            let reason = if *code == 500 { "InternalError" } else { "" };
            return Box::pin(std::future::ready(Err(Status::new(*code, reason, "injected fault").into())));
        }
        let is_held = self.holding.lock().take_if(|pattern| matches(&text, pattern)).is_some();
        Box::pin(async move {
            if is_held {
                self.held.notify_one();
                drop(self.gate.read().await);
            }
            self.forwarded.lock().push(text);
            self.inner.send(request).await
        })
    }
}

fn matches(description: &str, pattern: &[&str]) -> bool {
    pattern.iter().all(|part| description.contains(part))
}
