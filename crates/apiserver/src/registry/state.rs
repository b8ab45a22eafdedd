//! The state of the storage layer.

use super::catalogue::{Catalogue, Group, Resource, Version};
use super::conversion::Converter;
use super::conversion_cache::Conversions;
use super::crd_changes::CrdChanges;
use super::pending_charges::PendingCharges;
use super::{BatchKey, Encodings, FrameKey, Frames, Indexes, Routers};
use crate::api::generated::Clock;
use crate::api::metrics::Metrics;
use crate::api::response::Outcome;
use crate::api::shutdown::Shutdown;
use crate::api::tracer::Tracer;
use arc_swap::ArcSwap;
use std::sync::{Arc, OnceLock};
use std::time::Duration;
use store::{Revision, Store};

/// How long a read waits for a revision that the store has not reached (upstream's `blockTimeout`).
const REVISION_TIMEOUT: Duration = Duration::from_secs(3);

/// The configuration of a [`Registry`].
pub(crate) struct RegistryOptions {
    pub clock: Clock,
    pub converter: Arc<dyn Converter>,
    pub shared: bool,
    pub event_ttl: Option<Duration>,
    pub list_cache_bytes: usize,
}

/// The store, the served resources, and everything that is derived from them in memory.
pub(crate) struct Registry {
    pub store: Arc<dyn Store>,
    pub clock: Clock,
    pub converter: Arc<dyn Converter>,
    /// Whether other servers write to the same store.
    pub shared: bool,
    /// Overrides the lifetime of objects that expire. Zero retains them indefinitely.
    pub event_ttl: Option<Duration>,
    /// The number of unfinished Pods at which new ones are rejected.
    pub pod_limit: OnceLock<u64>,
    pub pending_charges: Arc<PendingCharges>,
    pub metrics: Metrics,
    pub tracer: OnceLock<Arc<Tracer>>,
    pub shutdown: Shutdown,
    /// Keyed by the replica's epoch and the object's key as well, because neither is implied by a revision.
    pub frames: Frames<(FrameKey, u64, store::Key)>,
    pub batches: Frames<(BatchKey, u64)>,
    pub indexes: Indexes,
    pub encodings: Arc<Encodings>,
    pub routers: Routers,
    pub crd_changes: CrdChanges,
    pub(super) conversions: Conversions,
    catalogue: ArcSwap<Catalogue>,
}

impl Registry {
    /// Returns a registry that has read nothing from its store yet.
    pub fn new(store: Arc<dyn Store>, catalogue: Catalogue, options: RegistryOptions) -> Self {
        let RegistryOptions { clock, converter, shared, event_ttl, list_cache_bytes } = options;
        Registry {
            store,
            clock,
            converter,
            shared,
            event_ttl,
            pod_limit: OnceLock::new(),
            pending_charges: Arc::default(),
            metrics: Metrics::default(),
            tracer: OnceLock::new(),
            shutdown: Shutdown::default(),
            frames: Frames::new(256),
            batches: Frames::new(16),
            indexes: Indexes::default(),
            encodings: Arc::new(Encodings::new(list_cache_bytes)),
            routers: Routers::default(),
            crd_changes: CrdChanges::default(),
            conversions: Conversions::default(),
            catalogue: ArcSwap::from_pointee(catalogue),
        }
    }

    /// Returns the resources that are currently served.
    pub fn catalogue(&self) -> Arc<Catalogue> {
        self.catalogue.load_full()
    }

    /// Replaces a group in the catalogue, or removes it if it has no versions.
    pub fn serve_group(&self, group: Group) {
        let held = self.catalogue.load();
        // A CRD may not hide a built-in group.
        if held.group(&group.name).is_some_and(|g| !g.custom) {
            return;
        }
        let name = group.name.clone();
        let next = held.with_group(group);
        let left = |version: &str| next.group(&name)?.version(version).map(|v| v.resources.len());
        let shrank = |v: &&Version| left(&v.name).unwrap_or(0) < v.resources.len();
        for version in held.group(&name).iter().flat_map(|g| &g.versions).filter(shrank) {
            let is_gone = |r: &&Arc<Resource>| next.resource(&name, &version.name, &r.plural).is_none();
            version.resources.iter().filter(is_gone).for_each(|r| self.metrics.forget(r.labels()));
        }
        self.catalogue.store(Arc::new(next));
    }

    /// Waits until the store has reached a version; 504 if it does not.
    pub async fn wait_for(&self, version: Revision) -> Outcome<()> {
        if version <= self.store.revision() {
            return Ok(());
        }
        match tokio::time::timeout(REVISION_TIMEOUT, self.store.wait_for(version)).await {
            Ok(Ok(())) => Ok(()),
            Ok(Err(error)) => Err(crate::registry::read_failure(error)),
            Err(_) => Err(crate::registry::too_large_version(version, self.store.revision())),
        }
    }
}
