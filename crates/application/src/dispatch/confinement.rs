//! What a confined Application may record, clean up and connect to.
//!
//! Clean-up falls back to the manager's permissions, because the tenant's may be gone. A tracker entry therefore has to prove
//! that the Application was allowed to write the object. Its labels prove nothing, since members can set them.

use std::collections::HashSet;
use std::sync::Arc;

use client::{DeleteParams, List, Patch, PatchParams, WriteParams};
use keeper::tracking::{MANAGED_BY, OF_ANOTHER, PROTECTED_BY, PROTECTION_PREFIX};
use keeper::{Answer, Cluster, Deleted, Events, Identity, Kind, Scope};
use object::{Map, Value};
use tokio::sync::Mutex;

use super::write::{Applied, MANAGER, Writer};
use super::{Dispatcher, Error};
use crate::multicluster::actor::Actor;
use crate::tracker::{Entry, ResourceKey};

impl Writer<'_> {
    /// Checks a write or a deletion against the limits for all Applications.
    pub(crate) fn check_restrictions(&self, object: &Identity) -> Result<(), String> {
        let namespace = self.owner.split_once('/').unwrap_or_default().0;
        self.fleet.limits().restrictions.check_object(namespace, object)
    }

    /// Checks that the Application may open connections. They start in the manager's network, not in the tenant's.
    pub(crate) fn check_egress(&self) -> Result<(), &'static str> {
        match self.is_confined() && !crate::egress::has_allow_list() {
            true => Err("a confined Application can connect only to the destinations in --workflow-egress-allow"),
            false => Ok(()),
        }
    }

    /// Returns a cluster in which recorded objects can be released, whatever permissions the tenant has left.
    pub(crate) fn cleanup_cluster(&self, name: &str) -> Result<Arc<dyn Cluster>, String> {
        if !self.is_confined() {
            return Ok(self.site(name)?.cluster);
        }
        let manager = self.fleet.site(name)?.cluster;
        Ok(match self.site(name) {
            Ok(site) => Arc::new(Cleanup { tenant: site.cluster, manager }),
            Err(_) => manager,
        })
    }

    /// Returns whether clean-up must leave an object alone, because the tenancy controllers have protected it since.
    pub(crate) fn is_off_limits(&self, live: &Value) -> bool {
        let labels = live.at(&["metadata", "labels"]).and_then(Value::as_object);
        let mut keys = labels.into_iter().flat_map(Map::keys);
        self.is_confined()
            && (live.label(MANAGED_BY) == Some(OF_ANOTHER)
                || keys.any(|key| key == PROTECTED_BY || key.starts_with(PROTECTION_PREFIX)))
    }

    pub(super) fn is_confined(&self) -> bool {
        self.actor.is_some_and(Actor::is_confined)
    }
}

/// Verifies that a confined Application may write the objects that it is about to record, unless the dry run in `tried` or
/// an earlier record shows it. Objects that it only reads are excluded from garbage collection instead.
pub(super) async fn prove(
    writer: Writer<'_>,
    dispatcher: &Mutex<&mut Dispatcher<'_>>,
    entries: &mut [Entry],
    tried: &[(ResourceKey, Applied)],
) -> Result<(), Error> {
    if !writer.is_confined() {
        return Ok(());
    }
    let written =
        tried.iter().filter(|(_, applied)| matches!(applied, Applied::Made | Applied::Done { written: true }));
    let mut proven: HashSet<ResourceKey> = written.map(|(key, _)| key.clone()).collect();
    {
        let dispatcher = dispatcher.lock().await;
        let live = dispatcher.trackers.iter().filter(|tracker| !tracker.is_archived());
        proven.extend(live.flat_map(|tracker| &tracker.entries).filter(|entry| !entry.skip_gc).map(Entry::key));
    }
    let nothing = Patch::Merge(Map::new().into());
    let params = PatchParams { field_manager: MANAGER.into(), dry_run: true, ..PatchParams::default() };
    for entry in entries {
        if entry.raw.as_ref().is_some_and(|raw| writer.policies.rights(raw).read_only) {
            entry.skip_gc = true;
        } else if !proven.contains(&entry.key()) {
            let cluster = writer.site(&entry.cluster).map_err(Error::Cluster)?.cluster;
            match cluster.patch(&entry.identity, &nothing, &params).await {
                Err(error) if !error.is_not_found() => return Err(Error::request(&entry.identity, error)),
                _ => {}
            }
        }
    }
    Ok(())
}

/// A cluster that repeats a forbidden get, patch or delete as the manager.
struct Cleanup {
    tenant: Arc<dyn Cluster>,
    manager: Arc<dyn Cluster>,
}

impl Cleanup {
    fn send<'a, T: Send + 'a>(
        &'a self,
        request: impl Fn(&'a dyn Cluster) -> Answer<'a, T> + Send + 'a,
    ) -> Answer<'a, T> {
        Box::pin(async move {
            match request(self.tenant.as_ref()).await {
                Err(error) if error.is_forbidden() => request(self.manager.as_ref()).await,
                outcome => outcome,
            }
        })
    }
}

impl Cluster for Cleanup {
    fn scope<'a>(&'a self, kind: &'a Kind) -> Answer<'a, Option<Scope>> {
        self.manager.scope(kind)
    }

    fn get<'a>(&'a self, id: &'a Identity) -> Answer<'a, Option<Value>> {
        self.send(move |cluster| cluster.get(id))
    }

    fn patch<'a>(&'a self, id: &'a Identity, patch: &'a Patch, params: &'a PatchParams) -> Answer<'a, Value> {
        self.send(move |cluster| cluster.patch(id, patch, params))
    }

    fn delete<'a>(&'a self, id: &'a Identity, params: &'a DeleteParams) -> Answer<'a, Deleted> {
        self.send(move |cluster| cluster.delete(id, params))
    }

    fn create<'a>(&'a self, id: &'a Identity, object: &'a Value, params: &'a WriteParams) -> Answer<'a, Value> {
        self.tenant.create(id, object, params)
    }

    fn replace<'a>(&'a self, id: &'a Identity, object: &'a Value, params: &'a WriteParams) -> Answer<'a, Value> {
        self.tenant.replace(id, object, params)
    }

    fn list_metadata<'a>(&'a self, kind: &'a Kind, selector: &'a str, token: &'a str) -> Answer<'a, List> {
        self.tenant.list_metadata(kind, selector, token)
    }

    fn watch_metadata<'a>(&'a self, kind: &'a Kind, selector: &'a str, version: &'a str) -> Answer<'a, Events> {
        self.tenant.watch_metadata(kind, selector, version)
    }
}
