//! The controller runner: workers, retries with backoff, periodic resyncs and error reporting.

use crate::error::Error as Failure;
use crate::metrics::{self, Metrics};
use crate::worker::{Job, Waiting};
use crate::{status, synced};
use client::cache::Monitor;
use client::decode::check_readable;
use client::internal::{Priority, Writes, Written, in_current_term};
use client::{Api, Cache, Error, Lane, Queue};
use futures_util::{FutureExt, StreamExt, TryFutureExt};
use object::Value;
use std::hash::Hash;
use std::panic::AssertUnwindSafe;
use std::sync::Arc;
use std::time::Duration;
use tokio::task::JoinSet;
use tokio::time::Instant;
use tracing::Instrument;

/// After this many consecutive failures, an error is considered persistent.
#[doc(hidden)]
pub const PERSISTENT_AFTER: u32 = 5;

/// How long a key waits for a cache that lacks its writes. A cache that cannot even list must not stop all work.
const LONGEST_HOLD: Duration = Duration::from_secs(120);

/// The logic of a controller that queues its keys itself.
pub trait Reconciler: Send + Sync + 'static {
    /// The controller's name in logs and metrics.
    const NAME: &'static str;

    /// Returns the caches of the objects that the keys name. The runner resyncs these objects periodically, and reports
    /// persistent errors in their `Synced` condition.
    fn sources(&self) -> Vec<&Cache> {
        Vec::new()
    }

    /// Returns whether an object that exists when the runner starts only needs to be verified. It is then reconciled with
    /// the background priority.
    #[doc(hidden)]
    fn can_wait(&self, object: &Value) -> bool {
        status::is_observed(object) && !status::is_deleted(object)
    }

    /// Reconciles one key, and returns the delay after which to reconcile it again. Calls for the same key never overlap.
    /// The caches of the same client show the writes of the previous call. Errors are retried with exponential backoff.
    fn sync(&self, key: &str) -> impl Future<Output = Result<Option<Duration>, Error>> + Send;
}

/// The runner's interface to a [`Reconciler`] or a [`Controller`](crate::controller::Controller).
pub(crate) trait Logic: Send + Sync + 'static {
    const NAME: &'static str;
    const OWNS_STATUS: bool = true;

    fn sources(&self) -> Vec<&Cache>;

    fn can_wait(&self, object: &Value) -> bool;

    /// Begins a reconciliation, and returns the cached object of its key.
    fn begin(&self, key: &str) -> Source<'_> {
        find(&self.sources(), key)
    }

    fn sync(&self, key: &str, source: Source<'_>) -> impl Future<Output = Outcome> + Send;

    /// Ends a reconciliation whose writes the caches show. Returns whether the key needs another one at once.
    fn end(&self, _key: &str, _written: &Written) -> bool {
        false
    }
}

/// The cached object of a key and its API.
pub(crate) type Source<'a> = Option<(&'a Api, Arc<Value>)>;

/// The delay until the next reconciliation, or why this one failed.
pub(crate) type Outcome = Result<Option<Duration>, Failure>;

pub(crate) fn find<'a>(sources: &[&'a Cache], key: &str) -> Source<'a> {
    sources.iter().find_map(|cache| Some((cache.api()?, cache.get_key(key)?)))
}

struct Keyed<R>(Arc<R>);

impl<R: Reconciler> Logic for Keyed<R> {
    const NAME: &'static str = R::NAME;

    fn sources(&self) -> Vec<&Cache> {
        self.0.sources()
    }

    fn can_wait(&self, object: &Value) -> bool {
        self.0.can_wait(object)
    }

    async fn sync(&self, key: &str, _: Source<'_>) -> Outcome {
        Ok(self.0.sync(key).await?)
    }
}

/// Starts `workers` workers that pass the keys of a queue to a reconciler.
pub fn run<R: Reconciler>(
    tasks: &mut JoinSet<()>,
    reconciler: Arc<R>,
    queue: &Queue,
    workers: usize,
    metrics: &Metrics,
) {
    spawn(tasks, Arc::new(Keyed(reconciler)), queue, workers, metrics);
}

pub(crate) fn spawn<L: Logic>(
    tasks: &mut JoinSet<()>,
    logic: Arc<L>,
    queue: &Queue,
    workers: usize,
    metrics: &Metrics,
) {
    metrics.queue(L::NAME, queue);
    queue.limit_background(workers.saturating_sub(1));
    let sources = logic.sources();
    queue.demote(|key| sources.iter().find_map(|cache| cache.get_key(key)).is_some_and(|it| logic.can_wait(&it)));
    let waiting = Waiting::default();
    for _ in 0..workers {
        tasks.spawn(in_current_term(serve(logic.clone(), queue.clone(), metrics.clone(), waiting.clone())));
    }
    tasks.spawn(resync(logic, queue.clone()));
}

/// Runs one worker until the queue is closed. A key that releases the worker continues in a task of its own.
async fn serve<L: Logic>(logic: Arc<L>, queue: Queue, metrics: Metrics, waiting: Waiting) {
    let mut released = JoinSet::new();
    while let Some(key) = queue.next().await {
        let job = Arc::new(Job::releasable(&waiting));
        let mut run = Box::pin(turn(logic.clone(), queue.clone(), key.clone(), job.clone(), metrics.clone()));
        tokio::select! {
            biased;
            () = &mut run => {}
            () = job.released.notified() => {
                queue.release_worker(&key);
                released.spawn(in_current_term(run));
            }
        }
        while released.try_join_next().is_some() {}
        tokio::task::yield_now().await;
    }
    released.join_all().await;
}

/// Reconciles a key, and holds it until the caches show its writes.
async fn turn<L: Logic>(logic: Arc<L>, queue: Queue, key: String, job: Arc<Job>, metrics: Metrics) {
    let sync = reconcile(&*logic, &key, queue.failures(&key), &metrics);
    let mut written = process(L::NAME, &queue, &key, &key, &job, sync).await;
    job.finish();
    wait_for_caches(L::NAME, &key, &mut written).await;
    if logic.end(&key, &written) {
        queue.add(key.clone());
    }
    queue.done(&key);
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
    let (sender, mut receiver) = tokio::sync::mpsc::unbounded_channel();
    let held = futures_util::stream::poll_fn(move |context| receiver.poll_recv(context));
    let reconciling = async move {
        while let Some(key) = queue.next().await {
            let (object, sync) = (describe(&key), sync(key.clone()).err_into::<Failure>());
            let written = process(controller, &queue, &key, &object, &Arc::default(), sync).await;
            queue.release_worker(&key);
            _ = sender.send(Box::pin(hold(controller, queue.clone(), key, object, written)));
            tokio::task::yield_now().await;
        }
    };
    futures_util::future::join(reconciling, held.buffer_unordered(usize::MAX).collect::<()>()).await;
}

async fn hold<K: Clone + Eq + Hash>(
    controller: &'static str,
    queue: Queue<K>,
    key: K,
    object: String,
    mut written: Written,
) {
    wait_for_caches(controller, &object, &mut written).await;
    queue.done(&key);
}

async fn wait_for_caches(controller: &'static str, object: &str, written: &mut Written) {
    if tokio::time::timeout(LONGEST_HOLD, written.cached()).await.is_err() {
        tracing::warn!(controller, object, "a cache still lacks the controller's own write; continuing without it");
    }
}

/// Runs one reconciliation with the priority of its key, schedules the next, and returns its writes.
fn process<K: Clone + Eq + Hash>(
    controller: &'static str,
    queue: &Queue<K>,
    key: &K,
    object: &str,
    job: &Arc<Job>,
    sync: impl Future<Output = Outcome>,
) -> impl Future<Output = Written> {
    let (span, writes) = (tracing::info_span!("reconcile", controller, object), Writes::open());
    let (queue, key, job) = (queue.clone(), key.clone(), job.clone());
    queue.urgency(&key).scope(job.scope(writes.scope(catch_panic(sync)))).instrument(span).map(move |outcome| {
        match outcome {
            Ok(again) => {
                queue.forget(&key);
                if let Some(wait) = again {
                    let priority = if job.is_resync(wait) { Priority::Background } else { Priority::Urgent };
                    queue.after_with(key, wait, priority);
                }
            }
            Err(error) => {
                let failures = queue.failures(&key);
                report(controller, object, failures, &error);
                queue.retry_after(key, error.shortest_delay(failures));
            }
        }
        writes.close()
    })
}

async fn reconcile<L: Logic>(logic: &L, key: &str, failures: u32, metrics: &Metrics) -> Outcome {
    let started = Instant::now();
    let source = logic.begin(key);
    let outcome = match source.as_ref().map_or(Ok(()), |(_, object)| check_readable(object)) {
        Ok(()) => catch_panic(logic.sync(key, source.clone())).await,
        Err(error) => Err(error.into()),
    };
    let result = match &outcome {
        Ok(None) => "success",
        Ok(Some(_)) => "requeue_after",
        Err(error) if error.is_interruption() && failures < PERSISTENT_AFTER => "requeue_after",
        Err(_) => "error",
    };
    metrics.reconciled(L::NAME, key, result, started.elapsed());
    let Some((api, object)) = source.filter(|_| L::OWNS_STATUS) else { return outcome };
    match &outcome {
        Err(error) if failures >= PERSISTENT_AFTER || error.is_lasting() => {
            if let Err(error) = synced::update(api, &object, Some(error.to_string())).await {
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
fn catch_panic(future: impl Future<Output = Outcome>) -> impl Future<Output = Outcome> {
    AssertUnwindSafe(Box::pin(future))
        .catch_unwind()
        .map(|outcome| outcome.unwrap_or_else(|_| Err(Error::Content("the controller panicked".to_owned()).into())))
}

fn report(controller: &'static str, object: &str, failures: u32, error: &Failure) {
    let is_persistent = failures >= PERSISTENT_AFTER;
    if is_persistent || !error.is_interruption() {
        metrics::count_error(controller);
    }
    // Losing a race with another writer is routine unless it keeps happening.
    if (is_persistent || !error.is_race()) && client::failures::should_warn(controller, object) {
        tracing::warn!(controller, object, %error, "failed to reconcile; retrying");
    } else {
        tracing::debug!(controller, object, %error, "failed to reconcile; retrying");
    }
}

async fn resync<L: Logic>(logic: Arc<L>, queue: Queue) {
    let sources = logic.sources();
    let monitor = sources.first().and_then(|cache| cache.api()?.client().monitor());
    let Some(period) = monitor.and_then(Monitor::sync_period) else { return };
    loop {
        tokio::time::sleep(period).await;
        for object in sources.iter().flat_map(|cache| cache.list()) {
            queue.add_with(client::cache::key(&object), Priority::Background);
        }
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

/// Like [`compute`], but the caller can stop waiting. A single-threaded runtime runs the work in place.
#[doc(hidden)]
pub async fn offload<T: Send + 'static>(
    work: impl FnOnce() -> T + Send + 'static,
) -> Result<T, tokio::task::JoinError> {
    match tokio::runtime::Handle::current().runtime_flavor() {
        tokio::runtime::RuntimeFlavor::MultiThread => tokio::task::spawn_blocking(work).await,
        _ => tokio::spawn(async { work() }).await,
    }
}

/// Returns the fair-queuing lane of a `NAMESPACE/NAME` key, so that a backlog in one namespace does not delay the others.
pub fn namespace_lane(key: &str) -> Lane {
    key.split_once('/').map_or_else(Lane::default, |(namespace, _)| Lane { name: namespace.into(), ..Lane::default() })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::worker::{release_worker, resync_after};
    use tokio::sync::mpsc;

    /// Reports each run. Keys in the namespace `slow` wait forever if they can release their worker.
    struct Reporter(mpsc::UnboundedSender<(String, Priority)>);

    impl Reconciler for Reporter {
        const NAME: &'static str = "test";

        async fn sync(&self, key: &str) -> Result<Option<Duration>, Error> {
            if key.starts_with("slow/") && release_worker("slow") {
                std::future::pending::<()>().await;
            }
            self.0.send((key.to_owned(), Priority::current())).unwrap();
            let delay = Duration::from_millis(1);
            Ok(match key {
                "resync" => Some(resync_after(delay)),
                "deadline" => Some(delay),
                _ => None,
            })
        }
    }

    /// Returns the first runs of one worker that end.
    async fn runs(keys: impl IntoIterator<Item = String>, count: usize) -> Vec<(String, Priority)> {
        let (mut tasks, queue, (sender, mut receiver)) = (JoinSet::new(), Queue::default(), mpsc::unbounded_channel());
        keys.into_iter().for_each(|key| queue.add(key));
        run(&mut tasks, Arc::new(Reporter(sender)), &queue, 1, &Metrics::default());
        let mut runs = Vec::new();
        while runs.len() < count {
            runs.extend(receiver.recv().await);
        }
        runs
    }

    #[tokio::test]
    async fn a_limited_number_of_reconciliations_wait_without_a_worker() {
        let keys = (0..17).map(|index| format!("slow/{index}")).chain(["other".to_owned()]);
        assert_eq!(runs(keys, 2).await.into_iter().map(|(key, _)| key).collect::<Vec<_>>(), ["slow/16", "other"]);
    }

    #[tokio::test]
    async fn a_resync_runs_in_the_background_and_a_deadline_does_not() {
        for (key, priority) in [("resync", Priority::Background), ("deadline", Priority::Urgent)] {
            assert_eq!(runs([key.to_owned()], 2).await[1].1, priority);
        }
    }
}
