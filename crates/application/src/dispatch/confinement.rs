//! What a confined Application may record, clean up and connect to.
//!
//! Clean-up falls back to the manager's permissions if the tenant's are gone. A tracker entry therefore has to prove
//! that the Application has created the object, or was allowed to delete it. Its labels prove nothing, since members can set them.

use std::collections::HashSet;
use std::sync::Arc;

use client::{Patch, PatchParams};
use keeper::internal::moves::Reassigned;
use keeper::internal::{Cleanup, Location, is_authorized, namespace_of, territory};
use keeper::tracking::{MANAGED_BY, OF_ANOTHER, PROTECTED_BY, PROTECTION_PREFIX};
use keeper::{Cluster, Identity};
use object::{Map, Status, Value};
use tokio::sync::Mutex;

use super::write::{Applied, MANAGER, Writer};
use super::{Dispatcher, Error};
use crate::api::metadata::Object;
use crate::multicluster::actor::Actor;
use crate::multicluster::boundary::Boundary;
use crate::tracker::{Entry, ResourceKey, Tracker, Trackers};

impl Writer<'_> {
    /// Checks a write or a deletion against the limits for all Applications.
    pub(crate) fn check_restrictions(&self, object: &Identity) -> Result<(), String> {
        self.fleet.limits().restrictions.check_object(self.home(), object)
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
        if self.fleet.limits().boundary.is_none() || !self.is_confined() {
            return self.finalizer_cluster(name);
        }
        let manager = self.fleet.site(name)?.cluster;
        let tenant = match self.site(name) {
            Ok(site) => Some((site.cluster, self.fleet.client_as(name, self.actor)?)),
            Err(_) => None,
        };
        Ok(Arc::new(Cleanup { tenant, manager }))
    }

    /// Returns whether clean-up may later delete an object that exists already. The permission to write it does not imply that.
    pub(crate) async fn may_delete(&self, entry: &Entry) -> Result<bool, Error> {
        if !self.is_confined() {
            return Ok(true);
        }
        // The tenant may not use the cluster, or the manager may not act as the tenant there.
        let Ok(client) = self.fleet.client_as(&entry.cluster, self.actor) else { return Ok(false) };
        match is_authorized(&client, "delete", &entry.identity).await {
            Err(error) if error.is_forbidden() => Ok(false),
            reviewed => reviewed.map_err(|error| Error::request(&entry.identity, error)),
        }
    }

    /// Returns a cluster in which the controller can remove its own finalizer from a recorded object, even in a cordon.
    pub(crate) fn finalizer_cluster(&self, name: &str) -> Result<Arc<dyn Cluster>, String> {
        Ok(if self.is_confined() { self.fleet.site(name)? } else { self.site(name)? }.cluster)
    }

    /// Returns whether only the Application's trust lets it write an object, which is in another tenant.
    pub(super) async fn is_trusted_in_other_tenant(&self, object: &Identity) -> Result<bool, Error> {
        Ok(!self.is_confined() && namespace_of(object) != self.home() && self.locate(object, false).await?.is_foreign)
    }

    /// Checks that healing does not restore an object in another tenant, which may have taken the namespace's name since.
    pub(super) async fn check_restorable(&self, object: &Identity) -> Result<(), Error> {
        match self.is_trusted_in_other_tenant(object).await? {
            true if self.fleet.journal.saved_tenants(self.owner).is_some() => {
                Err(Error::request(object, Status::new(403, "Forbidden", Reassigned::Foreign.to_string()).into()))
            }
            true => {
                let message = "its namespace belongs to another tenant, so it is not restored; \
                    an administrator can deploy it with `stanchion app restart`";
                Err(Error::request(object, Status::new(403, "Forbidden", message).into()))
            }
            false => Ok(()),
        }
    }

    /// Returns what an object's namespace is to the Application. Another tenant limits even a trusted one, because members
    /// can delete it. For one outside all tenants, the namespace matters only to an object that `is_local_data`.
    pub(super) async fn locate(&self, object: &Identity, is_local_data: bool) -> Result<Location, Error> {
        let location = match &self.fleet.limits().boundary {
            Some(boundary) => self.locate_within(&**boundary, object, is_local_data).await,
            None if self.fleet.stands_in.get().is_some() => Box::pin(self.locate_by_labels(object)).await,
            None => return Ok(Location::default()),
        };
        location.map_err(|error| Error::request(object, error))
    }

    async fn locate_within(
        &self,
        boundary: &dyn Boundary,
        object: &Identity,
        is_local_data: bool,
    ) -> client::Result<Location> {
        let is_in_tenant = self.is_confined() || boundary.guards(self.home()).await?;
        let matters = is_in_tenant || is_local_data && boundary.guards(namespace_of(object)).await?;
        if !matters {
            return Ok(Location::default());
        }
        let location = boundary.territory(self.home())?.locate_object(object).await?;
        Ok(Location { is_foreign: location.is_foreign && is_in_tenant, ..location })
    }

    /// Returns the location for a forced deletion. That overrides a cordon, which would only delay it.
    async fn locate_by_labels(&self, object: &Identity) -> client::Result<Location> {
        let namespace = namespace_of(object);
        if ["", self.home()].contains(&namespace) {
            return Ok(Location::default());
        }
        let client = self.fleet.client_as("", None).map_err(client::Error::Transport)?;
        let Location { is_foreign, has_left, .. } =
            territory::locate(&client, self.home(), namespace, || false).await?;
        let is_foreign = is_foreign && territory::is_labelled(&client, self.home()).await?;
        Ok(Location { is_foreign, has_left, is_cordoned: false })
    }

    /// Returns the namespace of the Application.
    pub(crate) fn home(&self) -> &str {
        self.owner.split_once('/').unwrap_or_default().0
    }

    /// Returns whose share of the manager's capacity the Application uses: its tenant's, or else its namespace's.
    pub(crate) fn party(&self) -> String {
        match self.fleet.tenant_of(self.home()) {
            Some(tenant) => format!("tenant/{}", tenant.name),
            None => format!("namespace/{}", self.home()),
        }
    }

    /// Returns whether clean-up must leave an object alone, because the tenancy controllers have protected it since.
    pub(crate) fn is_off_limits(&self, live: &Value) -> bool {
        let labels = live.labels();
        let mut keys = labels.into_iter().flat_map(Map::keys);
        self.is_confined()
            && (live.label(MANAGED_BY) == Some(OF_ANOTHER)
                || keys.any(|key| key == PROTECTED_BY || key.starts_with(PROTECTION_PREFIX)))
    }

    pub(crate) fn is_confined(&self) -> bool {
        self.actor.is_some_and(Actor::is_confined)
    }
}

impl Dispatcher<'_> {
    /// Notes the objects that the Application recorded only before it was confined. The manager's permissions were used for those.
    pub(crate) fn note_unproven(&self) {
        if !self.writer.is_confined() || self.trackers.iter().all(Tracker::is_confined) {
            return;
        }
        let proven = proven_keys(&self.trackers);
        let all = self.trackers.iter().flat_map(|tracker| &tracker.entries).map(Entry::key);
        self.writer.fleet.journal.note_unproven(self.writer.owner, all.filter(|key| !proven.contains(key)).collect());
    }
}

/// Returns the objects that a confined Application has created, or was permitted to delete.
fn proven_keys(trackers: &Trackers) -> HashSet<ResourceKey> {
    let confined = trackers.iter().filter(|tracker| tracker.is_confined() && !tracker.is_archived());
    confined.flat_map(|tracker| &tracker.entries).filter(|entry| !entry.skip_gc).map(Entry::key).collect()
}

/// Verifies that a confined Application may write the objects that it is about to record, unless the dry run in `tried` would
/// create them or an earlier record shows it. Those that it only reads or may not delete are excluded from garbage collection.
pub(super) async fn prove(
    writer: Writer<'_>,
    dispatcher: &Mutex<&mut Dispatcher<'_>>,
    entries: &mut [Entry],
    tried: &[(ResourceKey, Applied)],
) -> Result<(), Error> {
    if !writer.is_confined() {
        return Ok(());
    }
    let created = tried.iter().filter(|(_, applied)| *applied == Applied::Made);
    let mut proven: HashSet<ResourceKey> = created.map(|(key, _)| key.clone()).collect();
    proven.extend(proven_keys(&dispatcher.lock().await.trackers));
    let nothing = Patch::Merge(Map::new().into());
    let params = PatchParams { field_manager: MANAGER.into(), dry_run: true, ..PatchParams::default() };
    for entry in entries {
        if entry.raw.as_ref().is_some_and(|raw| writer.policies.rights(raw).read_only) {
            entry.skip_gc = true;
        } else if !proven.contains(&entry.key()) {
            let cluster = writer.site(&entry.cluster).map_err(Error::Cluster)?.cluster;
            match cluster.patch(&entry.identity, &nothing, &params).await {
                Err(error) if !error.is_not_found() => return Err(Error::request(&entry.identity, error)),
                _ => entry.skip_gc |= !writer.may_delete(entry).await?,
            }
        }
    }
    Ok(())
}
