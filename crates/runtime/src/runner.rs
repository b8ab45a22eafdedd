//! The controller runner: workers, retries with backoff, periodic resyncs and error reporting.

use crate::metrics::{self, Metrics};
use crate::synced;
use client::cache::Monitor;
use client::decode::check_readable;
use client::{Cache, Error, Lane, Queue};
use futures_util::FutureExt;
use std::hash::Hash;
use std::panic::AssertUnwindSafe;
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::task::JoinSet;
use tracing::Instrument;

/// After this many consecutive failures, an error is considered persistent.
const PERSISTENT_AFTER: u32 = 5;

/// The logic of a controller.
pub trait Reconciler: Send + Sync + 'static {
    /// The controller's name in logs and metrics.
    const NAME: &'static str;

    /// Returns the caches of the objects that the keys name. The runner resyncs these objects periodically, and reports
    /// persistent errors in their `Synced` condition.
    fn sources(&self) -> Vec<&Cache> {
        Vec::new()
    }

    /// Reconciles one key, and returns the delay after which to reconcile it again. Calls for the same key never overlap.
    /// Errors are retried with exponential backoff.
    fn sync(&self, key: &str) -> impl Future<Output = Result<Option<Duration>, Error>> + Send;
}

/// Starts `workers` workers that pass the keys of a queue to a reconciler.
pub fn run<R: Reconciler>(
    tasks: &mut JoinSet<()>,
    reconciler: Arc<R>,
    queue: &Queue,
    workers: usize,
    metrics: &Metrics,
) {
    metrics.queue(R::NAME, queue);
    for _ in 0..workers {
        let (reconciler, queue, metrics) = (reconciler.clone(), queue.clone(), metrics.clone());
        tasks.spawn(work(R::NAME, queue.clone(), String::clone, move |key: String| {
            let failures = queue.failures(&key);
            reconcile(reconciler.clone(), key, failures, metrics.clone())
        }));
    }
    tasks.spawn(resync(reconciler, queue.clone()));
}

/// Runs one worker until the queue is closed. A panic fails only the current key. `describe` names a key's object in logs.
pub async fn work<K, F>(
    controller: &'static str,
    queue: Queue<K>,
    describe: impl Fn(&K) -> String,
    sync: impl Fn(K) -> F,
) where
    K: Clone + Eq + Hash,
    F: Future<Output = Result<Option<Duration>, Error>>,
{
    while let Some(key) = queue.next().await {
        let span = tracing::info_span!("reconcile", controller, object = describe(&key));
        match catch_panic(sync(key.clone())).instrument(span).await {
            Ok(again) => {
                queue.forget(&key);
                if let Some(wait) = again {
                    queue.after(key.clone(), wait);
                }
            }
            Err(error) => {
                report(controller, &describe(&key), queue.failures(&key), &error);
                queue.retry(key.clone());
            }
        }
        queue.done(&key);
        tokio::task::yield_now().await;
    }
}

async fn reconcile<R: Reconciler>(
    reconciler: Arc<R>,
    key: String,
    failures: u32,
    metrics: Metrics,
) -> Result<Option<Duration>, Error> {
    let started = Instant::now();
    let source = reconciler.sources().into_iter().find_map(|cache| Some((cache.api()?, cache.get_key(&key)?)));
    let outcome = match source.as_ref().map_or(Ok(()), |(_, object)| check_readable(object)) {
        Ok(()) => catch_panic(reconciler.sync(&key)).await,
        Err(error) => Err(error),
    };
    let result = match &outcome {
        Ok(None) => "success",
        Ok(Some(_)) => "requeue_after",
        Err(_) => "error",
    };
    metrics.reconciled(R::NAME, &key, result, started.elapsed());
    let Some((api, object)) = source else { return outcome };
    match &outcome {
        Err(error) if failures >= PERSISTENT_AFTER => {
            if let Err(error) = synced::update(api, &object, Some(error)).await {
                tracing::debug!(%error, "failed to report an error in the status");
            }
        }
        Ok(_) if failures > PERSISTENT_AFTER || synced::has_error(&object) => {
            synced::update(api, &object, None).await?
        }
        _ => {}
    }
    outcome
}

/// Turns a panic into an error. Boxing keeps idle workers small.
fn catch_panic<T>(future: impl Future<Output = Result<T, Error>>) -> impl Future<Output = Result<T, Error>> {
    AssertUnwindSafe(Box::pin(future))
        .catch_unwind()
        .map(|outcome| outcome.unwrap_or_else(|_| Err(Error::Content("the controller panicked".to_owned()))))
}

fn report(controller: &'static str, object: &str, failures: u32, error: &Error) {
    metrics::count_error(controller);
    // Losing a race with another writer is routine unless it keeps happening.
    let is_race =
        error.is_conflict() || error.is_already_exists() || error.is_not_found() || error.is_namespace_terminating();
    if (!is_race || failures >= PERSISTENT_AFTER) && client::failures::should_warn(controller, object) {
        tracing::warn!(controller, object, %error, "failed to reconcile; retrying");
    } else {
        tracing::debug!(controller, object, %error, "failed to reconcile; retrying");
    }
}

async fn resync<R: Reconciler>(reconciler: Arc<R>, queue: Queue) {
    let sources = reconciler.sources();
    let monitor = sources.first().and_then(|cache| cache.api()?.client().monitor());
    let Some(period) = monitor.and_then(Monitor::sync_period) else { return };
    loop {
        tokio::time::sleep(period).await;
        sources.iter().flat_map(|cache| cache.list()).for_each(|object| queue.add(client::cache::key(&object)));
    }
}

/// Runs CPU-bound work that may take seconds, without blocking the other tasks of this thread.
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
