//! Keeps an Application from creating data in a namespace that a backup tool is restoring without it.
//!
//! The tool skips an object that exists, so an empty claim would take the place of the saved one. A namespace with the data of
//! an Application elsewhere is therefore marked. An Application in the namespace itself is restored too, and waits as a whole.
//! Afterwards, either one waits for its data only if Velero may have failed to restore that.

use client::Patch;
use client::resources::{NAMESPACES, ROLE_BINDINGS};
use keeper::internal::moves::Reassigned;
use keeper::internal::prune::Rules;
use keeper::internal::restore::{self, Edits};
use keeper::internal::velero::Search;
use keeper::{Identity, Kind};
use object::{Map, Status, Value};

use super::write::{Writer, patching};
use super::{Error, located};
use crate::api::metadata::Object;
use crate::api::revision::Restored;
use crate::tracker::Entry;

/// Returns whether an Application waits for the saved copy of an object. It does for any Secret, because a chart, a hook or a user
/// may have added keys, and for a ConfigMap that it leaves to others to fill.
pub(crate) fn is_awaited(rules: &Rules, entry: &Entry, manifest: &Value, edits: Edits) -> bool {
    let is_empty = ["data", "binaryData"]
        .iter()
        .all(|field| manifest.get(field).and_then(Value::as_object).is_none_or(Map::is_empty));
    let edits = if is_empty || entry.identity.kind.kind == "Secret" { edits.max(Edits::Keys) } else { edits };
    restore::is_irreplaceable(rules, &entry.identity.object(), manifest, edits)
}

impl Writer<'_> {
    /// Returns whether the object of an entry has content that its `desired` state does not bring back.
    pub(super) fn is_irreplaceable(&self, entry: &Entry, desired: &Value) -> bool {
        let rules = self.fleet.prune_rules.lock();
        restore::is_irreplaceable(&rules, &entry.identity.object(), desired, self.policies.edits(desired))
    }

    /// Returns whether the object of an entry is a role or a binding from a backup, which may be that of an earlier version.
    pub(super) async fn is_restored_grant(&self, entry: &Entry) -> Result<bool, Error> {
        Ok(entry.identity.kind.group == ROLE_BINDINGS.group
            && self.read(entry).await?.is_some_and(|live| restore::last_saved_write(&live).is_some()))
    }

    /// Returns the saved state of a restored revision that has not succeeded since. It says nothing about a member cluster, which
    /// may have joined later.
    pub(crate) fn restored_in(&self, cluster: &str) -> Option<Restored> {
        self.fleet.journal.restored_version(self.owner).filter(|_| cluster.is_empty())
    }

    /// Checks that a restored Application may create or adopt `what` in a namespace, whose tenant may have changed before or
    /// since the backup.
    pub(crate) async fn check_tenant(&self, cluster: &str, namespace: &str, what: String) -> Result<(), Error> {
        let saved = self.fleet.journal.saved_tenants(self.owner);
        let Some(saved) = saved.filter(|_| cluster.is_empty() && !namespace.is_empty()) else { return Ok(()) };
        let namespaces = self.fleet.client_as("", None).map_err(Error::Cluster)?.api(&NAMESPACES);
        let Some(namespace) = namespaces.find("", namespace).await? else { return Ok(()) };
        let is_foreign = match Identity::of(&namespace) {
            Some(id) => self.is_trusted_in_other_tenant(&id).await?,
            None => false,
        };
        let verdict = saved.check(&namespace).and(if is_foreign { Err(Reassigned::Foreign) } else { Ok(()) });
        verdict.map_err(|cause| Error::Unrestored { what, cause })
    }

    /// Checks that `createNamespace` may apply to a missing namespace. That of a tenant would come back as an ordinary one, which
    /// its owners can neither use nor restore.
    pub(crate) fn check_new_namespace(&self, cluster: &str, name: &str) -> Result<(), Error> {
        match cluster.is_empty() && self.fleet.journal.had_tenant(self.owner, name) {
            true => Err(Error::MissingNamespace(name.to_owned())),
            false => Ok(()),
        }
    }

    /// Notes that someone else's object has the name of an entry, so that the Application does not get that name in a restore.
    pub(super) fn note_taken(&self, entry: &Entry, live: Option<&Value>) {
        let is_saved = |live| is_awaited(&self.fleet.prune_rules.lock(), entry, live, Edits::Any);
        if entry.cluster.is_empty() && live.is_some_and(is_saved) {
            self.fleet.journal.note_taken(self.owner, entry.identity.clone());
        }
    }

    /// Checks that no backup is expected to bring an object that is about to be created.
    pub(crate) async fn await_restore(&self, entry: &Entry, desired: &Value) -> Result<(), Error> {
        let (arrival, is_at_home) = (self.fleet.journal.arrival(self.owner), self.is_at_home(entry));
        let id = self
            .namespace_of_data(entry, desired)
            .filter(|_| !is_at_home || arrival.waits_until(self.fleet.now()).is_some());
        let Some(id) = id else { return Ok(()) };
        let site = self.fleet.site(&entry.cluster).map_err(Error::Cluster)?;
        let namespace = match site.cluster.get(&id).await {
            // These credentials cannot have marked it either.
            Err(error) if error.is_forbidden() => return Ok(()),
            read => read.map_err(|error| Error::request(&entry.identity, error))?,
        };
        // The create would fail in the same way, unless the namespace is restored in between.
        let Some(namespace) = namespace else {
            let status = Status::new(404, "NotFound", format!("namespaces {:?} not found", id.name));
            return Err(Error::request(&entry.identity, status.into()));
        };
        if let Some(until) = arrival.waits_in(&namespace, self.fleet.now()).filter(|_| !is_at_home) {
            return Err(Error::Restoring { object: Box::new(entry.identity.clone()), until });
        }
        let client = self.fleet.client_as(&entry.cluster, None).map_err(Error::Cluster)?;
        match Search::new(arrival, self.fleet.now()).incomplete(&client, &namespace).await? {
            Some(cause) => Err(Error::IncompleteRestore { what: located(entry), cause }),
            None => Ok(()),
        }
    }

    /// Marks the namespace of an object that has been applied. An admission policy may forbid that, which must not stop the
    /// Application.
    pub(super) async fn mark_namespace(&self, entry: &Entry, desired: &Value) {
        let Some(id) = self.namespace_of_data(entry, desired).filter(|_| !self.is_at_home(entry)) else { return };
        let Ok(site) = self.fleet.site(&entry.cluster) else { return };
        let marked = async {
            if let Some(namespace) = site.cluster.get(&id).await?.filter(restore::needs_marking) {
                let mut patch = restore::marking(&namespace);
                patch.set_at(&["metadata", "uid"], namespace.uid().into());
                site.cluster.patch(&id, &Patch::Merge(patch), &patching(false)).await?;
            }
            Ok::<_, client::Error>(())
        };
        if let Err(error) = marked.await {
            tracing::warn!(%error, object = located(entry), "failed to mark the namespace of an Application's data");
        }
    }

    fn is_at_home(&self, entry: &Entry) -> bool {
        entry.cluster.is_empty() && entry.identity.namespace == self.home()
    }

    /// Returns the namespace of an object whose saved copy an Application waits for.
    fn namespace_of_data(&self, entry: &Entry, desired: &Value) -> Option<Identity> {
        let name = &entry.identity.namespace;
        let is_data = || is_awaited(&self.fleet.prune_rules.lock(), entry, desired, self.policies.edits(desired));
        (!name.is_empty() && is_data()).then(|| Identity {
            kind: Kind::new("v1", "Namespace"),
            namespace: "".into(),
            name: name.clone(),
        })
    }
}
