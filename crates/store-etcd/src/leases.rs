//! Leases, with which etcd deletes keys by itself.
//!
//! Each key has its own lease. etcd deletes all keys of a lease in one revision, so a watch that resumed after one of
//! those deletions would miss the others.

use crate::etcd::Inner;
use crate::grpc::{Error, Messages, Repeat};
use crate::proto::{LeaseGrantRequest, LeaseKeepAliveRequest, LeaseResponse};
use std::time::Duration;
use tokio::time::timeout;

const GRANT: &str = "/etcdserverpb.Lease/LeaseGrant";
const KEEP_ALIVE: &str = "/etcdserverpb.Lease/LeaseKeepAlive";

/// Returns a new lease that lasts for at least `ttl`.
pub(crate) async fn grant(inner: &Inner, ttl: Duration) -> Result<i64, Error> {
    let request = LeaseGrantRequest { ttl: i64::try_from(ttl.as_secs().saturating_add(1)).unwrap_or(i64::MAX) };
    // A lease without keys does no harm.
    let response: LeaseResponse = inner.channel.call(GRANT, &request, inner.options.patience, Repeat::Freely).await?;
    Ok(response.id)
}

/// Renews a lease. Returns false if it has expired.
pub(crate) async fn renew(inner: &Inner, id: i64) -> Result<bool, Error> {
    let patience = inner.options.patience;
    let mut responses: Messages<LeaseResponse> =
        inner.channel.stream(KEEP_ALIVE, &LeaseKeepAliveRequest { id }, patience).await?;
    let response = timeout(patience, responses.next()).await;
    Ok(response.map_err(|_| Error::Broken("timed out waiting for a response".to_owned()))??.ttl > 0)
}
