//! The charts that this process has downloaded, and what it knows about their sources.
//!
//! Everything is stored under a [`Scope`], so knowing a digest gives no access to a chart that other credentials fetched.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::Instant;
use url::Url;

use super::error::{Error, Result};
use super::fetch::Validator;
use super::index::Listed;
use crate::helm::archive::Chart;
use crate::helm::auth::Credentials;
use crate::helm::request::Location;
use crate::helm::sha256;

/// The total size of the cached charts, in bytes.
const MAX_BYTES: usize = 64 << 20;
const MAX_SOURCES: usize = 1024;
/// The least weight of a chart, which bounds their number.
const OVERHEAD: usize = 4096;

static CHARTS: Mutex<Recent<Arc<Chart>>> = Mutex::new(Recent::new(MAX_BYTES));
static SOURCES: Mutex<Recent<Arc<tokio::sync::Mutex<Source>>>> = Mutex::new(Recent::new(MAX_SOURCES));

/// The digest of a chart's location and the credentials for it.
pub(super) struct Scope(String);

/// One version or range of versions in a scope. Its lock lets concurrent operations share a download.
#[derive(Default)]
pub(super) struct Source {
    pub known: Known,
    /// The latest outage: when it was seen, its reason, and the delay that the server requested.
    outage: Option<(Instant, String, Option<Duration>)>,
}

/// The documents that a source had at the last download. Each is confirmed with the server before it is used again.
#[derive(Default)]
pub(super) struct Known {
    /// The validator of the index, and the entry that was selected from it.
    pub entry: Option<(Validator, Listed)>,
    /// The URL, the validator and the digest of the archive.
    pub archive: Option<(Url, Validator, String)>,
    /// The digests of the manifest in a registry and of its archive.
    pub manifest: Option<(String, String)>,
}

impl Scope {
    pub fn new(location: &Location, credentials: &Credentials) -> Self {
        let Credentials { authorization, identity_token, tls, is_plain_http, is_for_all_hosts } = credentials;
        let tls = (&tls.ca, &tls.identity, tls.is_insecure);
        let all = (location, authorization, identity_token, tls, is_plain_http, is_for_all_hosts);
        Scope(sha256(format!("{all:?}").as_bytes()))
    }

    /// Returns the cached chart whose archive has a digest.
    pub fn chart(&self, digest: &str) -> Option<Arc<Chart>> {
        CHARTS.lock().get(&self.key(digest))
    }

    pub fn store(&self, chart: Chart) -> Arc<Chart> {
        let paths: usize = chart.templates.keys().chain(&chart.unterminated_values).map(|path| path.len() + 128).sum();
        let weight = OVERHEAD + chart.archive.capacity() + chart.name.len() + chart.version.len() + paths;
        let chart = Arc::new(chart);
        CHARTS.lock().insert(self.key(&chart.digest), chart.clone(), weight);
        chart
    }

    pub fn source(&self, version: &str) -> Arc<tokio::sync::Mutex<Source>> {
        let (key, mut sources) = (self.key(&sha256(version.as_bytes())), SOURCES.lock());
        sources.get(&key).unwrap_or_else(|| {
            let source = Arc::<tokio::sync::Mutex<Source>>::default();
            sources.insert(key, source.clone(), 1);
            source
        })
    }

    fn key(&self, digest: &str) -> String {
        format!("{digest} {}", self.0)
    }
}

impl Source {
    /// Fails without a request if the server's delay has not passed, or if an attempt has failed since the download was
    /// `requested`. Otherwise each waiting operation would wait for a timeout of its own.
    pub fn check_outage(&self, requested: Instant) -> Result<()> {
        let Some((seen, reason, delay)) = &self.outage else { return Ok(()) };
        let retry_after = delay.and_then(|delay| delay.checked_sub(seen.elapsed())).filter(|left| !left.is_zero());
        match retry_after.is_some() || *seen > requested {
            true => Err(Error::Outage { reason: reason.clone(), retry_after }),
            false => Ok(()),
        }
    }

    pub fn note(&mut self, error: &Error) {
        if let Error::Outage { reason, retry_after } = error {
            self.outage = Some((Instant::now(), reason.clone(), *retry_after));
        }
    }
}

/// Values up to a total weight, with the most recently used one last.
struct Recent<T> {
    entries: VecDeque<(String, T, usize)>,
    capacity: usize,
}

impl<T: Clone> Recent<T> {
    const fn new(capacity: usize) -> Self {
        Recent { entries: VecDeque::new(), capacity }
    }

    fn get(&mut self, key: &str) -> Option<T> {
        let position = self.entries.iter().rposition(|(other, ..)| other == key)?;
        let entry = self.entries.remove(position)?;
        let value = entry.1.clone();
        self.entries.push_back(entry);
        Some(value)
    }

    fn insert(&mut self, key: String, value: T, weight: usize) {
        if weight > self.capacity {
            return;
        }
        self.entries.retain(|(other, ..)| *other != key);
        self.entries.push_back((key, value, weight));
        let mut total: usize = self.entries.iter().map(|(.., weight)| weight).sum();
        while total > self.capacity
            && let Some((.., weight)) = self.entries.pop_front()
        {
            total -= weight;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_least_recently_used_values_make_room() {
        let mut recent = Recent::new(10);
        for key in ["a", "b", "c", "c"] {
            recent.insert(key.to_owned(), key, 3);
        }
        assert_eq!(recent.get("a"), Some("a"));
        recent.insert("d".to_owned(), "d", 4);
        recent.insert("huge".to_owned(), "huge", 11);
        assert_eq!(["a", "b", "c", "d", "huge"].map(|key| recent.get(key).is_some()), [true, false, true, true, false]);
    }
}
