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

/// A store whose writes are timed.
pub(super) struct Timed {
    store: Arc<dyn Store>,
    progress: Mutex<Progress>,
}

#[derive(Debug)]
struct Progress {
    waiting: usize,
    /// When a write last completed, or the first one began to wait.
    since: Instant,
    /// The length of the outages that have ended.
    lost: Duration,
}

/// A write that has not completed.
struct Waiting<'t>(&'t Mutex<Progress>);

impl Progress {
    /// Returns the length of the current outage.
    fn outage(&self) -> Duration {
        Some(self.since.elapsed()).filter(|wait| self.waiting > 0 && *wait >= NOTICEABLE).unwrap_or_default()
    }
}

impl Drop for Waiting<'_> {
    fn drop(&mut self) {
        let mut progress = self.0.lock();
        *progress =
            Progress { waiting: progress.waiting - 1, since: Instant::now(), lost: progress.lost + progress.outage() };
    }
}

impl Timed {
    pub fn new(store: Arc<dyn Store>) -> Self {
        Timed { store, progress: Mutex::new(Progress { waiting: 0, since: Instant::now(), lost: Duration::ZERO }) }
    }

    /// Returns the total length of all outages, including the current one.
    pub fn lost_time(&self) -> Duration {
        let progress = self.progress.lock();
        progress.lost + progress.outage()
    }

    fn time<'t, T: 't>(&'t self, write: BoxFuture<'t, T>) -> BoxFuture<'t, T> {
        Box::pin(async move {
            let _waiting = {
                let mut progress = self.progress.lock();
                if progress.waiting == 0 {
                    progress.since = Instant::now();
                }
                progress.waiting += 1;
                Waiting(&self.progress)
            };
            write.await
        })
    }
}

impl Store for Timed {
    fn write(&self, write: Write) -> BoxFuture<'_, Result<Revision, WriteError>> {
        self.time(self.store.write(write))
    }

    fn write_all(&self, writes: Vec<Write>) -> BoxFuture<'_, Vec<Result<Revision, WriteError>>> {
        self.time(self.store.write_all(writes))
    }

    fn write_claimed(&self, write: Write, claim: Option<Claim>) -> BoxFuture<'_, Result<Revision, WriteError>> {
        self.time(self.store.write_claimed(write, claim))
    }

    fn trouble(&self) -> Option<String> {
        let outage = self.progress.lock().outage();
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
        timed.time(Box::pin(sleep(Duration::from_millis(500)))).await;
        assert_eq!((timed.lost_time(), timed.trouble()), (Duration::ZERO, None));
        let during = async {
            sleep(Duration::from_secs(12)).await;
            (timed.lost_time().as_secs(), timed.trouble())
        };
        let ((), during) = tokio::join!(timed.time(Box::pin(sleep(Duration::from_secs(20)))), during);
        assert_eq!(during, (12, Some("no write has been committed for 12s".to_owned())));
        assert_eq!((timed.lost_time().as_secs(), timed.trouble()), (20, None));
    }
}
