//! The caches that the controllers of volumes and of their Secrets share.

use super::volume::ClaimRef;
use client::cache::Selection;
use client::resources::{NAMESPACES, PERSISTENT_VOLUME_CLAIMS, PERSISTENT_VOLUMES, STATEFUL_SETS};
use client::{Cache, Change, Client, Clock, Queue};
use jiff::Timestamp;
use object::Value;
use runtime::internal::controller::{Live, is_declared_change};
use std::sync::Arc;
use std::time::Duration;

const BY_CLAIM: &str = "claim";
pub(super) const BY_NAMESPACE: &str = "claim-namespace";
pub(super) const WORKERS: usize = 4;
/// Timers do not follow changes of the wall clock, so a long wait is divided.
const LONGEST_WAIT: Duration = Duration::from_secs(3600);

/// The volumes, and the objects on which their retention depends.
pub(super) struct Watches {
    pub client: Client,
    pub clock: Clock,
    pub volumes: Arc<Cache>,
    claims: Arc<Cache>,
    namespaces: Arc<Cache>,
    /// The StatefulSets of Applications.
    pub stateful_sets: Arc<Cache>,
}

impl Watches {
    /// Opens the caches, and waits until they are filled.
    pub async fn open(client: Client, clock: Clock) -> Self {
        let volumes = Cache::open(client.api(&PERSISTENT_VOLUMES), Selection::default());
        volumes.index(BY_CLAIM, |volume| Vec::from_iter(ClaimRef::of(volume).map(|claim| claim.key())));
        volumes
            .index(BY_NAMESPACE, |volume| Vec::from_iter(ClaimRef::of(volume).map(|claim| claim.namespace.to_owned())));
        let claims = Cache::open(client.api(&PERSISTENT_VOLUME_CLAIMS), Selection::default());
        let only_metadata = Selection { metadata_only: true, ..Selection::default() };
        let namespaces = Cache::open(client.api(&NAMESPACES), only_metadata);
        let of_applications =
            Selection { label_selector: application::api::names::SELECTOR.to_owned(), ..Selection::default() };
        let stateful_sets = Cache::open_reduced(client.api(&STATEFUL_SETS), of_applications, |set| {
            set.remove_at(&["spec", "template"]);
            set.remove_at(&["metadata", "annotations"]);
        });
        for cache in [&volumes, &claims, &namespaces, &stateful_sets] {
            cache.synced().await;
        }
        Watches { client, clock, volumes, claims, namespaces, stateful_sets }
    }

    /// Returns a new queue that receives a volume when its claim, its namespace or a StatefulSet there changes.
    pub fn queue(&self) -> Queue {
        let queue = Queue::default();
        self.follow(&self.claims, &queue, BY_CLAIM, |change| Some(change.key()));
        self.follow(&self.namespaces, &queue, BY_NAMESPACE, |change| is_declared_change(change).then(|| change.key()));
        self.follow(&self.stateful_sets, &queue, BY_NAMESPACE, |change| {
            is_declared_change(change).then(|| change.object().namespace().to_owned())
        });
        queue
    }

    /// Queues the volumes that an index has for the `key` of each change in a cache.
    pub fn follow(&self, cache: &Cache, queue: &Queue, index: &'static str, key: fn(&Change) -> Option<String>) {
        let volumes = Arc::downgrade(&self.volumes);
        let queue = queue.clone();
        cache.subscribe(move |change| {
            let (Some(volumes), Some(key)) = (volumes.upgrade(), key(change)) else { return };
            volumes.indexed(index, &key).iter().for_each(|volume| queue.add(volume.name().to_owned()));
        });
    }

    /// Returns the cached claim and namespace that a volume refers to.
    pub fn cached(&self, reference: Option<ClaimRef<'_>>) -> (Option<Arc<Value>>, Option<Arc<Value>>) {
        let Some(ClaimRef { namespace, name, .. }) = reference else { return (None, None) };
        (self.claims.get(namespace, name), self.namespaces.get("", namespace))
    }

    /// Reads the same objects from the server.
    pub async fn live(&self, reference: Option<ClaimRef<'_>>) -> client::Result<(Option<Live>, Option<Live>)> {
        let Some(ClaimRef { namespace, name, .. }) = reference else { return Ok((None, None)) };
        let claim = Live::read(&self.client.api(&PERSISTENT_VOLUME_CLAIMS), namespace, name).await?;
        Ok((claim, Live::read(&self.client.api(&NAMESPACES), "", namespace).await?))
    }

    pub fn delay_until(&self, time: Timestamp) -> Duration {
        Duration::try_from(time.duration_since((self.clock)())).unwrap_or_default().min(LONGEST_WAIT)
    }
}
