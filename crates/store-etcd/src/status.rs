//! etcd's version and its space alarm.

use crate::etcd::Inner;
use crate::grpc::{Error, Repeat};
use crate::proto::{Empty, StatusResponse};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

const STATUS: &str = "/etcdserverpb.Maintenance/Status";
const INTERVAL: Duration = Duration::from_secs(2);
/// etcd's message for an exhausted quota.
pub(crate) const NO_SPACE: &str = "etcdserver: mvcc: database space exceeded";

/// Tracks the alarm until the store is closed.
pub(crate) async fn run(inner: Arc<Inner>) {
    loop {
        tokio::time::sleep(INTERVAL).await;
        if refresh(&inner).await.is_none() {
            tokio::time::sleep(15 * INTERVAL).await;
        }
    }
}

/// Updates the alarm state and returns etcd's version. Users without etcd's root role may not be allowed to read them.
pub(crate) async fn refresh(inner: &Inner) -> Option<String> {
    read(inner).await.ok()
}

/// Like [`refresh`], and warns if the version is unknown.
pub(crate) async fn check_version(inner: &Inner) {
    if let Err(error) = read(inner).await {
        tracing::warn!(
            %error,
            "failed to read etcd's version and alarms, so a read that follows a write outside the prefix makes etcd \
             scan all keys; grant the etcd user the root role, or share etcd with no other writer"
        );
    }
}

async fn read(inner: &Inner) -> Result<String, Error> {
    let status: StatusResponse = inner.channel.call(STATUS, &Empty {}, inner.options.patience, Repeat::Freely).await?;
    set_full(inner, status.errors.iter().any(|error| error.contains("NOSPACE")));
    Ok(status.version)
}

/// Records whether etcd is out of space, and logs a change.
pub(crate) fn set_full(inner: &Inner, full: bool) {
    match (inner.full.swap(full, Ordering::Relaxed), full) {
        (false, true) => tracing::error!(
            error = NO_SPACE,
            "etcd is out of space: delete objects, compact and defragment etcd, then disarm its alarm"
        ),
        (true, false) => tracing::warn!("etcd accepts writes again"),
        _ => {}
    }
}

/// Returns whether a requested progress notification never overtakes events. The versions are kube-apiserver's.
pub(crate) fn has_ordered_progress(version: &str) -> bool {
    let numbers: Vec<u32> = version.split(['.', '-']).map_while(|part| part.parse().ok()).collect();
    let version = &numbers[..];
    version >= &[3, 5, 13][..] || matches!(version, [3, 4, patch] if *patch >= 31)
}

#[cfg(test)]
mod tests {
    #[test]
    fn progress_is_requested_only_from_fixed_versions() {
        assert!(["3.4.31", "3.5.13", "3.6.0-rc.1"].into_iter().all(super::has_ordered_progress));
        assert!(!["3.4.23", "3.5.12", ""].into_iter().any(super::has_ordered_progress));
    }
}
