//! The parts of every fixture: a server, clients, intercepted connections and polling.

use apiserver::Server;
use apiserver::admission::{Chain, Phase};
use apiserver::auth::UserInfo;
use bytes::Bytes;
use client::{BoxFuture, Client, Response, Transport};
use controllers::InProcess;
use manager::admission::in_server::Managed;
use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering};
use std::time::{Duration, Instant};
use tokio::sync::Notify;

pub type Request = http::Request<Bytes>;

/// Starts a server that stores its objects in memory.
pub async fn server(options: apiserver::Options) -> Arc<Server> {
    Server::new(Arc::new(store::Embedded::in_memory(store::Options::default())), options).await.unwrap()
}

/// Returns the manager's admission steps, as `stanchion server --manager` runs them.
pub fn managed(admission: &manager::Admission) -> Chain {
    Chain::new().with(Managed(admission.clone(), Phase::Mutate)).with(Managed(admission.clone(), Phase::Validate))
}

/// Returns the client of a user in `system:masters`.
pub fn superuser(server: &Arc<Server>, name: &str) -> Client {
    let user = UserInfo { name: name.into(), groups: vec!["system:masters".into()], ..UserInfo::default() };
    Client::new(Arc::new(InProcess::new(server.clone(), user)))
}

/// Returns a client that passes each request, with the real connection, to `send`.
pub fn intercept<S, F>(client: &Client, send: S) -> Client
where
    S: Fn(Arc<dyn Transport>, Request) -> F + Send + Sync + 'static,
    F: Future<Output = client::Result<Response>> + Send + 'static,
{
    client.wrap_transport(|inner| Arc::new(Intercepted(inner, Box::new(move |inner, it| Box::pin(send(inner, it))))))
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

/// Repeats a check until it has a result, for at least a minute.
pub async fn poll<T>(mut check: impl AsyncFnMut() -> Option<T>) -> Option<T> {
    let mut waited = Duration::ZERO;
    while waited < Duration::from_secs(60) {
        let begin = Instant::now();
        if let Some(value) = check().await {
            return Some(value);
        }
        tokio::time::sleep(Duration::from_millis(10)).await;
        // A longer round means that a controller is computing on this thread, or that the machine is busy.
        waited += begin.elapsed().min(Duration::from_millis(200));
    }
    None
}

/// Waits for a condition.
pub async fn until(what: &str, is_done: impl AsyncFn() -> bool) {
    assert!(poll(async || is_done().await.then_some(())).await.is_some(), "timed out waiting until {what}");
}

/// Repeats a write while it is forbidden, because the caches of admission may be behind.
pub async fn once_allowed<T>(write: impl AsyncFn() -> client::Result<T>) -> client::Result<T> {
    match poll(async || Some(write().await).filter(|it| !it.as_ref().is_err_and(client::Error::is_forbidden))).await {
        Some(result) => result,
        None => write().await,
    }
}
