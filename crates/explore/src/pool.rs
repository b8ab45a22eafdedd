//! Runs work in parallel, and adds runs while the machine has room for them.
//!
//! A run spends most of its time waiting for `--settle`. How many fit depends on the operator, so that is measured.

use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use std::time::{Duration, Instant};
use std::{fs, io, thread};

/// A run's thread also runs its server, which needs room for deeply nested objects.
const STACK: usize = 16 << 20;
/// The time between two decisions to add a run.
const INTERVAL: Duration = Duration::from_millis(250);
/// The number of additional runs for each regular one. Each operator takes some of the user's few inotify instances.
const MAX_GROWTH: usize = 2;
/// The share of their time that the runs must spend waiting. It falls as soon as they compete for the processors.
const MIN_WAITING: f64 = 0.75;
/// The memory that has to be available, in bytes. Operators that have just started still grow.
const RESERVE: u64 = 2 << 30;

/// Measures how much of their time the runs spend waiting.
#[derive(Default)]
pub(crate) struct Meter {
    running: AtomicUsize,
    /// The total time in microseconds.
    waited: AtomicU64,
}

/// Counts a run until it is dropped.
pub(crate) struct Running<'a>(&'a Meter);

impl Meter {
    pub fn start(&self) -> Running<'_> {
        self.running.fetch_add(1, Ordering::Relaxed);
        Running(self)
    }

    pub fn note_wait(&self, time: Duration) {
        self.waited.fetch_add(time.as_micros().try_into().unwrap_or_default(), Ordering::Relaxed);
    }

    /// Observes the runs for one interval, and returns whether another one fits.
    pub fn has_room(&self) -> bool {
        let (start, before) = (Instant::now(), self.waited.load(Ordering::Relaxed));
        thread::sleep(INTERVAL);
        let waited = Duration::from_micros(self.waited.load(Ordering::Relaxed) - before);
        let passed = start.elapsed().as_secs_f64() * self.running.load(Ordering::Relaxed) as f64;
        waited.as_secs_f64() > passed * MIN_WAITING
            && available_memory(|path| fs::read_to_string(path).ok()).is_some_and(|bytes| bytes >= RESERVE)
    }
}

impl Drop for Running<'_> {
    fn drop(&mut self) {
        self.0.running.fetch_sub(1, Ordering::Relaxed);
    }
}

/// Returns the memory that Linux has available, within the limit of a container.
fn available_memory(read: impl Fn(&str) -> Option<String>) -> Option<u64> {
    let info = read("/proc/meminfo")?;
    let line = info.lines().find_map(|line| line.strip_prefix("MemAvailable:"))?;
    let kibibytes: u64 = line.split_whitespace().next()?.parse().ok()?;
    let number = |file: &str| read(&format!("/sys/fs/cgroup/{file}"))?.trim().parse::<u64>().ok();
    let files = [("memory.max", "memory.current"), ("memory/memory.limit_in_bytes", "memory/memory.usage_in_bytes")];
    let remainders = files.iter().filter_map(|(limit, usage)| Some(number(limit)?.saturating_sub(number(usage)?)));
    remainders.chain([kibibytes.saturating_mul(1024)]).min()
}

/// Processes the items in order on some threads, until one fails. The results have the same order.
///
/// While items are waiting, `has_room` is asked whether one may get a thread of its own. It has to take some time.
pub(crate) fn map<T: Sync, R: Send, E: From<io::Error> + Send>(
    items: &[T],
    threads: usize,
    has_room: Option<impl Fn() -> bool>,
    work: impl Fn(&T) -> Result<R, E> + Sync,
) -> Result<Vec<R>, E> {
    let (next, results) = (AtomicUsize::new(0), Mutex::new(BTreeMap::new()));
    let process = |count: usize| {
        let indexes = std::iter::repeat_with(|| next.fetch_add(1, Ordering::Relaxed)).take(count);
        for (index, item) in indexes.map_while(|index| Some((index, items.get(index)?))) {
            let result = work(item).inspect_err(|_| next.store(items.len(), Ordering::Relaxed));
            results.lock().insert(index, result);
        }
    };
    thread::scope(|scope| {
        let spawn = |count| thread::Builder::new().stack_size(STACK).spawn_scoped(scope, move || process(count));
        (0..threads.min(items.len())).try_for_each(|_| spawn(usize::MAX).map(drop))?;
        let Some(has_room) = has_room.filter(|_| items.len() > threads) else { return Ok(()) };
        let mut additional: Vec<thread::ScopedJoinHandle<'_, ()>> = Vec::new();
        while next.load(Ordering::Relaxed) < items.len() {
            additional.retain(|thread| !thread.is_finished());
            if has_room() && additional.len() < threads * MAX_GROWTH {
                // The regular threads take the item if the system has no further one.
                additional.extend(spawn(1).ok());
            }
        }
        io::Result::Ok(())
    })?;
    results.into_inner().into_values().collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::sync::Barrier;

    #[test]
    fn further_threads_take_the_waiting_items_up_to_a_limit() {
        let together = 1 + MAX_GROWTH;
        let (barrier, active, most) = (Barrier::new(together), AtomicUsize::new(0), AtomicUsize::new(0));
        let items = Vec::from_iter(0..together * 2);
        let results = map(&items, 1, Some(|| true), |item| {
            most.fetch_max(active.fetch_add(1, Ordering::SeqCst) + 1, Ordering::SeqCst);
            barrier.wait();
            active.fetch_sub(1, Ordering::SeqCst);
            io::Result::Ok(*item)
        });
        assert_eq!(results.unwrap(), items);
        assert_eq!(most.into_inner(), together);
    }

    #[test]
    fn no_thread_is_added_without_room() {
        let threads = map(&[(); 20], 1, Some(|| false), |()| io::Result::Ok(thread::current().id())).unwrap();
        assert!(threads.iter().all(|id| *id == threads[0]));
    }

    #[test]
    fn runs_that_do_not_wait_leave_no_room() {
        let meter = Meter::default();
        let _running = meter.start();
        assert!(!meter.has_room());
    }

    #[test]
    fn the_limit_of_a_container_bounds_the_available_memory() {
        for (info, limit, expected) in [
            ("MemAvailable:   8 kB", "max", Some(8192)),
            ("MemAvailable:   8 kB", "3000\n", Some(2000)),
            ("MemAvailable:   8 kB", "500", Some(0)),
            ("", "3000", None),
        ] {
            let read = |path: &str| match path {
                "/proc/meminfo" => Some(info.to_owned()),
                "/sys/fs/cgroup/memory.max" => Some(limit.to_owned()),
                "/sys/fs/cgroup/memory.current" => Some("1000".to_owned()),
                _ => None,
            };
            assert_eq!(available_memory(read), expected, "{info} {limit}");
        }
    }
}
