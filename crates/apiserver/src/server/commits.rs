//! Measures the time in which the store commits nothing although writes are waiting.

use parking_lot::Mutex;
use std::sync::Arc;
use std::time::Duration;
use store::{
    BoxFuture, Claim, Entry, ListOptions, Page, Range, ReadError, Replica, Revision, Stats, Store, Watch, WatchError,
    Write, WriteError,
};
use tokio::time::Instant;

/// The shortest wait for a commit that counts as an outage.
const NOTICEABLE: Duration = Duration::from_secs(1);
/// The wait for a commit after which the server is unhealthy.
const STUCK: Duration = Duration::from_secs(10);
/// How long an outage lasts after the last write has given up, unless another write follows.
const RETRY: Duration = Duration::from_secs(5);

/// A store whose writes are timed.
pub(super) struct Timed {
    store: Arc<dyn Store>,
    progress: Mutex<Progress>,
}

#[derive(Debug)]
struct Progress {
    waiting: usize,
    /// When the storage last responded to a write, or the first one began to wait.
    since: Instant,
    /// When a write of the current outage last ended without a response.
    gave_up: Option<Instant>,
    /// The length of the outages that have ended.
    lost: Duration,
}

/// A write that has not completed.
struct Waiting<'t> {
    progress: &'t Mutex<Progress>,
    has_response: bool,
}

impl Progress {
    /// Returns whether a write is waiting, or has just given up.
    fn is_pending(&self) -> bool {
        self.waiting > 0 || self.gave_up.is_some_and(|time| time.elapsed() < RETRY)
    }

    /// Returns the length of the outage that `lost` does not include yet.
    fn outage(&self) -> Duration {
        let end = if self.waiting > 0 { Some(Instant::now()) } else { self.gave_up };
        end.map(|end| end.duration_since(self.since)).filter(|wait| *wait >= NOTICEABLE).unwrap_or_default()
    }

    fn end_outage(&mut self) {
        self.lost += self.outage();
        self.since = Instant::now();
        self.gave_up = None;
    }
}

impl Drop for Waiting<'_> {
    fn drop(&mut self) {
        let mut progress = self.progress.lock();
        if self.has_response {
            progress.end_outage();
        } else if !progress.outage().is_zero() {
            progress.gave_up = Some(Instant::now());
        }
        progress.waiting -= 1;
    }
}

fn is_unavailable(result: &Result<Revision, WriteError>) -> bool {
    matches!(result, Err(WriteError::Unavailable(_) | WriteError::Uncertain(_)))
}

impl Timed {
    pub fn new(store: Arc<dyn Store>) -> Self {
        let progress = Progress { waiting: 0, since: Instant::now(), gave_up: None, lost: Duration::ZERO };
        Timed { store, progress: Mutex::new(progress) }
    }

    /// Returns the total length of all outages, including the current one.
    pub fn lost_time(&self) -> Duration {
        let progress = self.progress.lock();
        progress.lost + progress.outage()
    }

    fn time<'t, T: 't>(&'t self, write: BoxFuture<'t, T>, has_failed: fn(&T) -> bool) -> BoxFuture<'t, T> {
        Box::pin(async move {
            let started = Instant::now();
            let mut waiting = {
                let mut progress = self.progress.lock();
                if !progress.is_pending() {
                    progress.end_outage();
                }
                progress.waiting += 1;
                Waiting { progress: &self.progress, has_response: false }
            };
            let outcome = write.await;
            // A prompt failure is a rejection, for example by a full etcd.
            waiting.has_response = !has_failed(&outcome) || started.elapsed() < NOTICEABLE;
            drop(waiting);
            outcome
        })
    }
}

impl Store for Timed {
    fn write(&self, write: Write) -> BoxFuture<'_, Result<Revision, WriteError>> {
        self.time(self.store.write(write), is_unavailable)
    }

    fn write_all(&self, writes: Vec<Write>) -> BoxFuture<'_, Vec<Result<Revision, WriteError>>> {
        self.time(self.store.write_all(writes), |results| results.iter().any(is_unavailable))
    }

    fn write_claimed(&self, write: Write, claim: Option<Claim>) -> BoxFuture<'_, Result<Revision, WriteError>> {
        self.time(self.store.write_claimed(write, claim), is_unavailable)
    }

    fn trouble(&self) -> Option<String> {
        let outage = Some(self.progress.lock()).filter(|it| it.is_pending()).map(|it| it.outage()).unwrap_or_default();
        self.store
            .trouble()
            .or_else(|| (outage >= STUCK).then(|| format!("no write has been committed for {}s", outage.as_secs())))
    }

    fn get<'a>(&'a self, key: &'a str, at: Option<Revision>) -> BoxFuture<'a, Result<Option<Entry>, ReadError>> {
        self.store.get(key, at)
    }

    fn list<'a>(&'a self, range: &'a Range, options: ListOptions) -> BoxFuture<'a, Result<Page, ReadError>> {
        self.store.list(range, options)
    }

    fn count<'a>(&'a self, range: &'a Range) -> BoxFuture<'a, Result<u64, ReadError>> {
        self.store.count(range)
    }

    fn claim<'a>(&'a self, name: &'a str) -> BoxFuture<'a, Result<Option<Claim>, ReadError>> {
        self.store.claim(name)
    }

    fn watch<'a>(&'a self, range: &'a Range, after: Revision) -> BoxFuture<'a, Result<Watch, WatchError>> {
        self.store.watch(range, after)
    }

    fn revision(&self) -> Revision {
        self.store.revision()
    }

    fn compacted(&self) -> Revision {
        self.store.compacted()
    }

    fn wait_for(&self, revision: Revision) -> BoxFuture<'_, Result<(), ReadError>> {
        self.store.wait_for(revision)
    }

    fn replica(&self) -> &Replica {
        self.store.replica()
    }

    fn stats(&self) -> Stats {
        self.store.stats()
    }

    fn out_of_space(&self) -> Option<String> {
        self.store.out_of_space()
    }

    fn reencode(&self) -> BoxFuture<'_, Result<(), WriteError>> {
        self.store.reencode()
    }

    fn close(&self) -> BoxFuture<'_, ()> {
        self.store.close()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::time::sleep;

    #[tokio::test(start_paused = true)]
    async fn only_a_long_wait_for_a_commit_is_an_outage() {
        let timed = Timed::new(Arc::new(store::Embedded::in_memory_on_runtime(store::Options::default())));
        sleep(Duration::from_secs(60)).await;
        timed.time(Box::pin(sleep(Duration::from_millis(500))), |()| false).await;
        assert_eq!((timed.lost_time(), timed.trouble()), (Duration::ZERO, None));
        let during = async {
            sleep(Duration::from_secs(12)).await;
            (timed.lost_time().as_secs(), timed.trouble())
        };
        let ((), during) = tokio::join!(timed.time(Box::pin(sleep(Duration::from_secs(20))), |()| false), during);
        assert_eq!(during, (12, Some("no write has been committed for 12s".to_owned())));
        assert_eq!((timed.lost_time().as_secs(), timed.trouble()), (20, None));
    }

    #[tokio::test(start_paused = true)]
    async fn writes_that_time_out_continue_an_outage() {
        let timed = Timed::new(Arc::new(store::Embedded::in_memory_on_runtime(store::Options::default())));
        let fail_after = |seconds| timed.time(Box::pin(sleep(Duration::from_secs(seconds))), |()| true);
        fail_after(7).await;
        assert_eq!(timed.trouble(), None);
        fail_after(7).await;
        assert_eq!(timed.trouble().as_deref(), Some("no write has been committed for 14s"));
        // A server that receives no more writes must become ready again.
        tokio::time::advance(RETRY).await;
        assert_eq!((timed.lost_time().as_secs(), timed.trouble()), (14, None));
        fail_after(11).await;
        fail_after(0).await;
        assert_eq!((timed.lost_time().as_secs(), timed.trouble()), (25, None));
    }
}
