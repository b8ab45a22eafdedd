//! Downloads charts. Every connection is opened by [`egress`](crate::egress).
//!
//! A download first finds out which archive the source has now, with a conditional request where the server allows one.
//! The archive itself is transferred only if the [`cache`] does not have it.

mod cache;
mod error;
mod fetch;
mod index;
mod oci;
mod repository;
#[cfg(test)]
mod tests;

use std::sync::Arc;
use std::time::Duration;

use tokio::time::{Instant, timeout};

use self::cache::{Known, Scope};
pub(crate) use self::error::Error;
use self::error::Result;
use super::archive::Chart;
use super::auth::Credentials;
use super::request::{Location, Request};
use super::slots::Slots;
use super::substitute;

/// The largest chart archive, in bytes.
const MAX_ARCHIVE: usize = 20 << 20;
/// The most concurrent downloads, each of which may hold a large index in memory.
const MAX_DOWNLOADS: usize = 6;
/// A host that does not respond can occupy only this many slots. One party gets all but one of them.
const PER_HOST: usize = 3;
/// The longest wait for a party's share. A reconciliation that waits can neither report that nor notice a deletion.
const MAX_WAIT: Duration = Duration::from_secs(10);

static SLOTS: Slots = Slots::new();

/// Returns the chart that a request names. With the `digest` of its archive, a cached chart needs no request, and a
/// different chart is an error.
pub(super) async fn chart(
    request: &Request,
    credentials: &Credentials,
    digest: Option<&str>,
    party: &str,
) -> Result<Arc<Chart>> {
    let (scope, requested) = (Scope::new(&request.location, credentials), Instant::now());
    let cached = || digest.and_then(|digest| scope.chart(digest));
    if let Some(chart) = cached() {
        return Ok(chart);
    }
    // A party waits for its own share before it holds anything that others need, including the source.
    let host = format!("host/{}", host_of(&request.location));
    let share = [(&*format!("{party}/{host}"), PER_HOST - 1), (party, MAX_DOWNLOADS / 2)];
    let Ok(_share) = timeout(MAX_WAIT, SLOTS.acquire(&share)).await else {
        return Err(Error::Outage { reason: format!("waiting for the other downloads of {party}"), retry_after: None });
    };
    let source = scope.source(&request.version);
    let mut source = source.lock().await;
    if let Some(chart) = cached() {
        return Ok(chart);
    }
    source.check_outage(requested)?;
    let _slot = SLOTS.acquire(&[(&host, PER_HOST), ("all", MAX_DOWNLOADS)]).await;
    let mut download = Download { scope: &scope, known: &mut source.known, digest };
    let outcome = match &request.location {
        _ if let Some(model) = substitute::configured() => download.store(model.archive.clone()),
        Location::Archive(url) => download.archive(fetch::parse(url, "chart.source")?, credentials).await,
        Location::Repository { url, chart } => download.listed(url, chart, &request.version, credentials).await,
        Location::Registry(reference) => download.pull(reference, &request.version, credentials).await,
    };
    let chart = outcome.inspect_err(|error| source.note(error))?;
    match digest {
        Some(expected) if expected != chart.digest => Err(Error::Permanent(format!(
            "version {} of chart {} was published again: its digest is {}, and the recorded one is {expected}",
            chart.version, chart.name, chart.digest
        ))),
        _ => Ok(chart),
    }
}

fn host_of(location: &Location) -> String {
    let host = match location {
        Location::Archive(url) | Location::Repository { url, .. } => url.split(['/', '?']).nth(2),
        Location::Registry(reference) => reference.split('/').next(),
    };
    host.unwrap_or_default().to_ascii_lowercase()
}

/// One attempt to get a chart.
struct Download<'a> {
    scope: &'a Scope,
    /// The results of the previous attempt for the same source.
    known: &'a mut Known,
    /// The digest of the archive, if a version has recorded it.
    digest: Option<&'a str>,
}

impl Download<'_> {
    /// Inspects an archive and adds it to the cache.
    fn store(&self, archive: Vec<u8>) -> Result<Arc<Chart>> {
        let chart = runtime::runner::compute(|| Chart::read(archive))
            .map_err(|cause| Error::Permanent(format!("the download is not a valid chart archive: {cause}")))?;
        Ok(self.scope.store(chart))
    }
}
