//! Limits concurrent downloads, each of which may hold a large index in memory.

use std::collections::BTreeMap;
use std::sync::{Arc, Weak};

use parking_lot::Mutex;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, SemaphorePermit};

use crate::helm::request::Location;

/// A host that does not respond can occupy only this many slots.
const PER_HOST: usize = 2;

static ALL: Semaphore = Semaphore::const_new(6);
static HOSTS: Mutex<BTreeMap<String, Weak<Semaphore>>> = Mutex::new(BTreeMap::new());

/// Waits until a download from a location may start. It may run until the result is dropped.
pub(super) async fn acquire(location: &Location) -> Option<(OwnedSemaphorePermit, SemaphorePermit<'static>)> {
    let host = match location {
        Location::Archive(url) | Location::Repository { url, .. } => url.split(['/', '?']).nth(2),
        Location::Registry(reference) => reference.split('/').next(),
    };
    let slots = {
        let mut hosts = HOSTS.lock();
        hosts.retain(|_, slots| slots.strong_count() > 0);
        let known = hosts.entry(host.unwrap_or_default().to_ascii_lowercase()).or_default();
        let slots = known.upgrade().unwrap_or_else(|| Arc::new(Semaphore::new(PER_HOST)));
        *known = Arc::downgrade(&slots);
        slots
    };
    Some((slots.acquire_owned().await.ok()?, ALL.acquire().await.ok()?))
}
