//! The status of PodDisruptionBudgets after failed requests.

use apiserver::{Options, Server};
use client::Transport;
use client::resources::POD_DISRUPTION_BUDGETS;
use controllers::{Context, Settings, start};
use object::json;
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

/// Fails the first and the third update. The second and the fourth report that failure.
fn flaky(inner: Arc<dyn Transport>) -> Arc<dyn Transport> {
    let updates = AtomicU32::default();
    test_kit::intercepted(inner, move |inner, request| {
        let fails = request.method() == "PUT" && matches!(updates.fetch_add(1, Ordering::Relaxed), 0 | 2);
        async move {
            if fails { Err(client::Error::Transport("unreachable".to_owned())) } else { inner.send(request).await }
        }
    })
}

#[tokio::test(start_paused = true)]
async fn a_budget_recovers_from_a_repeated_error() {
    let store = test_kit::store();
    let context = Context::new(Server::new(store, Options::default()).await.unwrap(), Settings::default());
    let context = context.wrap_transport(flaky);
    let _running = start(&context, |name| name == "disruption-controller");
    let api = context.api(&POD_DISRUPTION_BUDGETS);
    let budget = br#"{"metadata":{"name":"db"},"spec":{"minAvailable":1,"selector":{}}}"#;
    api.create("default", &json::parse(budget).unwrap()).await.unwrap();
    tokio::time::sleep(Duration::from_secs(10)).await;
    let budget = api.get("default", "db").await.unwrap();
    let condition = runtime::status::condition(&budget, "DisruptionAllowed").unwrap();
    assert_eq!(condition.str_at(&["reason"]), Some("InsufficientPods"));
}
