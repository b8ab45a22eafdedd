//! The objects that an Application manages.

use std::collections::BTreeMap;

use client::Client;
use futures_util::FutureExt;
use object::Value;

use super::Error;
use crate::api::metadata::Object;
use crate::dispatch::side_by_side;
use crate::multicluster::Fleet;
use crate::tracker::{Entry, ResourceKey, Tracker, Trackers, load};

/// A live object, `None` if it does not exist, or the reason why it cannot be read.
pub type Live = Result<Option<Value>, String>;

/// Returns the trackers of an Application. The current one is that of the last dispatched version. For a user who may
/// not list ResourceTrackers, it is inferred from the Application's status.
///
/// # Errors
///
/// If they cannot be read.
pub async fn trackers(client: &Client, application: &Value) -> Result<Trackers, Error> {
    let stored = match load::list(client, application).await {
        Err(error) if error.is_forbidden() => return super::namespaced::trackers(client, application).await,
        listed => listed?,
    };
    let mut all = load::decode(client, application.namespace(), &stored).await?;
    let uid = application.uid();
    // The manager adopts those of an earlier Application of the same name.
    all.sort_by_key(Tracker::position);
    all.iter_mut().zip(1..).filter(|(it, _)| it.is_foreign(uid)).for_each(|(it, sequence)| it.adopt(uid, sequence));
    let mut trackers = Trackers::classify(all, uid, "", "").map_err(Error::Rejected)?;
    trackers.select_dispatched();
    Ok(trackers)
}

/// Returns the entries of all versions that have not been collected, oldest first.
pub fn entries(trackers: &Trackers) -> impl Iterator<Item = &Entry> {
    trackers.iter().filter(|tracker| !tracker.is_archived()).flat_map(|tracker| &tracker.entries)
}

/// Reads the live objects of [`entries`] concurrently.
pub async fn live(fleet: &Fleet, trackers: &Trackers) -> BTreeMap<ResourceKey, Live> {
    let reads = entries(trackers)
        .map(|entry| (entry.cluster.clone(), fleet.live(entry).map(|live| (entry.key(), live)).boxed()));
    side_by_side(reads.collect()).await.into_iter().collect()
}
