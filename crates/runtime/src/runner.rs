//! Workers that take keys from a queue.

use crate::metrics::Metrics;
use client::{Cache, Error, Lane, Queue};
use std::future::Future;
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::task::JoinSet;

/// What is done for the keys of one queue.
pub trait Reconciler: Send + Sync + 'static {
    /// For the log and for measurements.
    const NAME: &'static str;

    /// Returns the caches of the objects that the keys name.
    fn sources(&self) -> Vec<&Cache> {
        Vec::new()
    }

    /// Does the work for one key; no two calls for the same key overlap. Gives after which time there will be work again;
    /// after an error there is, ever later.
    fn sync(&self, key: &str) -> impl Future<Output = Result<Option<Duration>, Error>> + Send;
}

/// Lets `width` workers run.
pub fn run<R: Reconciler>(tasks: &mut JoinSet<()>, reconciler: Arc<R>, queue: &Queue, width: usize, metrics: &Metrics) {
    metrics.queue(R::NAME, queue);
    for _ in 0..width {
        tasks.spawn(work(reconciler.clone(), queue.clone(), metrics.clone()));
    }
}

async fn work<R: Reconciler>(reconciler: Arc<R>, queue: Queue, metrics: Metrics) {
    while let Some(key) = queue.next().await {
        let began = Instant::now();
        let mut task = JoinSet::new();
        // A panic costs the work on one key only; it is tried again like any failure.
        task.spawn({
            let (reconciler, key) = (reconciler.clone(), key.clone());
            async move { reconciler.sync(&key).await }
        });
        let outcome = task.join_next().await;
        let result = match &outcome {
            Some(Ok(Ok(None))) => "success",
            Some(Ok(Ok(Some(_)))) => "requeue_after",
            _ => "error",
        };
        metrics.reconciled(R::NAME, &key, result, began.elapsed());
        match outcome {
            Some(Ok(Ok(again))) => {
                queue.forget(&key);
                if let Some(wait) = again {
                    queue.after(key.clone(), wait);
                }
            }
            Some(Ok(Err(error))) => {
                tracing::debug!(controller = R::NAME, key, %error, "the work failed");
                queue.retry(key.clone());
            }
            Some(Err(error)) => {
                tracing::error!(controller = R::NAME, key, %error, "the work broke off");
                queue.retry(key.clone());
            }
            None => {}
        }
        queue.done(&key);
    }
}

/// Does what only computes, and perhaps for seconds: where other work waits for the same thread, that goes on elsewhere.
pub fn compute<T>(work: impl FnOnce() -> T) -> T {
    use tokio::runtime::{Handle, RuntimeFlavor};
    match Handle::try_current().map(|handle| handle.runtime_flavor()) {
        Ok(RuntimeFlavor::MultiThread) => tokio::task::block_in_place(work),
        _ => work(),
    }
}

/// Returns the fair-queuing lane of a `NAMESPACE/NAME` key, so that a backlog in one namespace does not delay the others.
pub fn namespace_lane(key: &str) -> Lane {
    key.split_once('/').map_or_else(Lane::default, |(namespace, _)| Lane { name: namespace.into(), ..Lane::default() })
}
