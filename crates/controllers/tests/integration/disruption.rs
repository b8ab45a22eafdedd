//! The status of PodDisruptionBudgets after failed requests.

use apiserver::{Options, Server};
use bytes::Bytes;
use client::resources::POD_DISRUPTION_BUDGETS;
use client::{BoxFuture, Response, Transport};
use controllers::{Context, Settings, start};
use object::json;
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

/// Fails the first and the third update. The second and the fourth report that failure.
struct Flaky(Arc<dyn Transport>, AtomicU32);

impl Transport for Flaky {
    fn send(&self, request: http::Request<Bytes>) -> BoxFuture<'_, client::Result<Response>> {
        if request.method() == http::Method::PUT && matches!(self.1.fetch_add(1, Ordering::Relaxed), 0 | 2) {
            return Box::pin(async { Err(client::Error::Transport("unreachable".to_owned())) });
        }
        self.0.send(request)
    }
}

#[tokio::test(start_paused = true)]
async fn a_budget_recovers_from_a_repeated_error() {
    let store = Arc::new(store::Embedded::in_memory_on_runtime(store::Options::default()));
    let context = Context::new(Server::new(store, Options::default()).await.unwrap(), Settings::default());
    let context = context.wrap_transport(|inner| Arc::new(Flaky(inner, AtomicU32::default())));
    let _running = start(&context, |name| name == "disruption-controller");
    let api = context.api(&POD_DISRUPTION_BUDGETS);
    let budget = br#"{"metadata":{"name":"db"},"spec":{"minAvailable":1,"selector":{}}}"#;
    api.create("default", &json::parse(budget).unwrap()).await.unwrap();
    tokio::time::sleep(Duration::from_secs(10)).await;
    let budget = api.get("default", "db").await.unwrap();
    let condition = runtime::status::condition(&budget, "DisruptionAllowed").unwrap();
    assert_eq!(condition.str_at(&["reason"]), Some("InsufficientPods"));
}
