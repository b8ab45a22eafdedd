//! Keeps a replication from creating data that a backup tool is about to restore.
//!
//! The tool skips an object that exists, so a new password or an empty claim would take the place of the saved one. The
//! replication and the namespaces of its data are therefore marked, and the restore of either one delays the creation.

use crate::api::labels::GENERATED_AS;
use crate::api::replication::Stored;
use crate::index::is_terminating;
use crate::shared::Shared;
use client::resources::NAMESPACES;
use jiff::Timestamp;
use keeper::internal::Restoring;
use keeper::internal::prune::Rules;
use keeper::internal::restore::{self, Edits, marking};
use keeper::{Creation, Desired, Identity, Item, ObjectKey};
use object::Value;
use runtime::internal::controller::{Error, Handle, Live, ignore_gone};
use std::collections::{BTreeMap, BTreeSet, HashSet};
use std::sync::Arc;
use std::time::Duration;

/// The targets of one run that no rendering brings back.
pub(super) struct Data {
    objects: HashSet<ObjectKey>,
    /// The end of the replication's own restore.
    parent: Option<Timestamp>,
    /// The namespaces of the objects that are being restored, or are missing.
    namespaces: BTreeMap<String, Restoring>,
}

impl Data {
    /// Finds the data among the targets of a replication, and the restores that may still bring it.
    pub async fn among(shared: &Shared, parent: &Value, rules: &Rules, targets: &[Desired]) -> Result<Self, Error> {
        let key_of_data = |Desired { object, condition, policy, .. }: &Desired| {
            let key = Identity::of(object)?.object();
            let edits = match condition {
                Some(_) => Edits::Any,
                None if policy.creation == Creation::Merge || !policy.protect => Edits::Keys,
                None => Edits::None,
            };
            restore::is_irreplaceable(rules, &key, object, edits).then_some(key)
        };
        let objects: HashSet<ObjectKey> = targets.iter().filter_map(key_of_data).collect();
        let names: BTreeSet<&str> = objects.iter().map(|key| key.namespace.as_str()).collect();
        let after_move = restore::pending_after_move(parent, GENERATED_AS, shared.now()).map(|restore| restore.until);
        let mut namespaces = BTreeMap::new();
        // A cluster-scoped target has no namespace, and the keeper reports an invalid name for the one target that has it.
        for name in names.into_iter().filter(|name| object::names::dns1123_label(name).is_empty()) {
            let is_declared = || {
                targets
                    .iter()
                    .filter_map(|it| Identity::of(&it.object))
                    .any(|id| id.kind.kind == "Namespace" && id.name == name)
            };
            let restoring = match current_namespace(shared, name).await?.filter(|it| !is_terminating(it)) {
                Some(namespace) => {
                    // A namespace that was restored too has its saved tenant.
                    let rejected = after_move
                        .filter(|_| restore::has_moved(&namespace) && restore::predates_restore(&namespace, parent));
                    restore::of_namespace(&namespace, shared.now()).max(rejected).map(Restoring::Until)
                }
                None => (!is_declared()).then_some(Restoring::WithoutNamespace),
            };
            namespaces.extend(restoring.map(|restoring| (name.to_owned(), restoring)));
        }
        let parent = restore::pending(parent, GENERATED_AS, shared.now()).map(|restore| restore.until);
        Ok(Data { objects, parent, namespaces })
    }

    pub fn is_empty(&self) -> bool {
        self.objects.is_empty()
    }

    /// Returns why an object is not created, if a backup may bring it.
    pub fn restored_by(&self, id: &Identity) -> Option<Restoring> {
        let namespace = self.namespaces.get(id.namespace.as_str()).copied();
        namespace.or(self.parent.map(Restoring::Until)).filter(|_| self.objects.contains(&id.object()))
    }

    /// Marks the namespaces in which data has been applied. An admission policy may forbid that, which must not stop the
    /// replication, so the next pass tries again.
    pub async fn mark_namespaces(&self, shared: &Shared, items: &[Item]) {
        let is_applied =
            |item: &&Item| item.state.last_apply.is_some() && self.objects.contains(&item.identity.object());
        let names: BTreeSet<&str> = items.iter().filter(is_applied).map(|it| it.identity.namespace.as_str()).collect();
        let is_unmarked =
            |namespace: &Value| namespace.annotation(GENERATED_AS).is_none() && !is_terminating(namespace);
        for name in names {
            let Some(namespace) = shared.tenancy.namespace(name) else { continue };
            let namespace = Handle::new(&shared.client.api(&NAMESPACES), namespace);
            if let Err(error) =
                ignore_gone(namespace.patch(|latest| is_unmarked(latest).then(|| marking(latest))).await)
            {
                tracing::warn!(%error, namespace = name, "failed to mark a namespace that has replicated data");
            }
        }
    }
}

/// Returns how long a replication that was restored with its status may still wait for a Tenant in it. Without that, it would take
/// the Tenant for deleted, and orphan its data.
pub(super) fn await_tenants(shared: &Shared, parent: &Value, stored: &Stored) -> Option<Duration> {
    let restore = restore::pending(parent, GENERATED_AS, shared.now())?;
    let is_missing = |name: &String| shared.tenancy.tenant(name).is_none();
    stored.status.selected_tenants.iter().any(is_missing).then_some(restore.left)
}

/// Marks a replication that has data. The mark of an earlier UID serves as well, and replacing it would fight a GitOps tool that
/// declares it.
pub(super) async fn mark_parent(parent: &Handle) -> Result<(), Error> {
    parent.patch(|latest| (!restore::is_marked(latest, GENERATED_AS)).then(|| marking(latest))).await
}

/// Returns a namespace. It is read from the server if it may have been restored since the cache saw it leave.
async fn current_namespace(shared: &Shared, name: &str) -> Result<Option<Arc<Value>>, Error> {
    if let Some(cached) = shared.tenancy.namespace(name).filter(|it| !is_terminating(it)) {
        return Ok(Some(cached));
    }
    let live = Live::read(&shared.client.api(&NAMESPACES), "", name).await?;
    Ok(live.map(|live| Arc::new(live.into_value())))
}
