//! Keeps a replication from creating data that a backup tool is about to restore.
//!
//! The tool skips an object that exists, so a new password or an empty claim would take the place of the saved one. The
//! replication and the namespaces of its data are therefore marked, and the restore of either one delays the creation.

use super::record::Store;
use super::targets::Collector;
use crate::api::labels::GENERATED_AS;
use crate::api::replication::{Scope, Stored};
use crate::index::is_terminating;
use crate::shared::Shared;
use client::resources::NAMESPACES;
use jiff::Timestamp;
use keeper::internal::moves::{self, SavedTenants};
use keeper::internal::prune::Rules;
use keeper::internal::restore::{self, Arrival, Edits, marking};
use keeper::internal::velero::Search;
use keeper::internal::{Restoring, is_taken};
use keeper::{Creation, Desired, Identity, Item, ObjectKey};
use object::{Value, map};
use runtime::internal::controller::{Error, Handle, Live, ignore_gone};
use std::collections::{BTreeMap, BTreeSet, HashSet};
use std::sync::Arc;
use std::time::Duration;

/// The most names of other clients' objects that a replication records.
const MOST_TAKEN: usize = 100;

/// The targets of one run that no rendering brings back.
pub(super) struct Data {
    objects: HashSet<ObjectKey>,
    /// The end of the replication's own restore.
    parent: Option<Timestamp>,
    arrival: Arrival,
    /// The namespaces of the targets that are being restored, are missing, or have another tenant than in the backup.
    namespaces: BTreeMap<String, Restoring>,
}

impl Data {
    /// Finds the data among the targets of a replication, and the restores that may still bring it. Fails if a namespace has
    /// appeared in another tenant since the `collector` rendered for it.
    pub async fn among(
        shared: &Shared,
        parent: &Value,
        scope: Scope,
        rules: &Rules,
        collector: &Collector<'_>,
        targets: &[Desired],
    ) -> Result<Self, Error> {
        let taken: HashSet<&str> = restore::records(parent, GENERATED_AS).collect();
        let key_of_data = |Desired { object, condition, policy, rendered_from, .. }: &Desired| {
            let key = Identity::of(object)?.object();
            let edits = match condition {
                _ if taken.contains(key.name.as_str()) => Edits::Any,
                _ if taken.len() >= MOST_TAKEN && policy.creation == Creation::Merge => Edits::Any,
                Some(_) => Edits::Any,
                None if rendered_from.is_some() => Edits::Any,
                None if policy.creation == Creation::Merge || !policy.protect => Edits::Keys,
                None => Edits::None,
            };
            restore::is_irreplaceable(rules, &key, object, edits).then_some(key)
        };
        let mut objects: HashSet<ObjectKey> = targets.iter().filter_map(key_of_data).collect();
        // Templates that have not found the data may have put a substitute for its values into any object, such as a Job.
        let place =
            |it: &Desired| (it.tenant.clone(), (scope == Scope::Namespace).then(|| it.object.namespace().to_owned()));
        let is_missed = |it: &&Desired| it.rendered_from.as_deref() == Some("") && key_of_data(it).is_some();
        let incomplete: HashSet<_> = targets.iter().filter(is_missed).map(place).collect();
        let provisional = targets.iter().filter(|it| it.is_from_generator() && incomplete.contains(&place(it)));
        objects.extend(provisional.filter_map(|it| Some(Identity::of(&it.object)?.object())));
        let mut tenants: BTreeMap<&str, BTreeSet<&str>> = BTreeMap::new();
        for target in targets {
            tenants.entry(target.object.namespace()).or_default().insert(&target.tenant);
        }
        let (saved, arrival) = (SavedTenants::of(parent), Arrival::of(parent));
        let own = restore::pending(parent, GENERATED_AS, shared.now()).map(|restore| restore.until);
        let after_move = restore::pending_after_move(parent, GENERATED_AS, shared.now())
            .filter(|_| scope == Scope::Namespace)
            .map(|restore| restore.until);
        let (mut namespaces, mut search) = (BTreeMap::new(), Search::new(arrival.clone(), shared.now()));
        // A cluster-scoped target has no namespace, and the keeper reports an invalid name for the one target that has it.
        for (name, tenants) in tenants.into_iter().filter(|(name, _)| object::names::dns1123_label(name).is_empty()) {
            let is_declared = || {
                targets
                    .iter()
                    .filter_map(|it| Identity::of(&it.object))
                    .any(|id| id.kind.kind == "Namespace" && id.name == name)
            };
            let restoring = match current_namespace(shared, name).await?.filter(|it| !is_terminating(it)) {
                Some(namespace) if tenants.iter().any(|tenant| collector.is_foreign(&namespace, tenant)) => {
                    return Err(Error::Stale(format!("Namespace {name}")));
                }
                Some(namespace) => {
                    let [own, after_move] = [own, after_move].map(|end| end.filter(|_| !arrival.is_skipped(name)));
                    // A namespace that was restored too has its saved tenant.
                    let rejected =
                        after_move.filter(|_| moves::has_moved(&namespace) && restore::was_live(&namespace, parent));
                    let until = arrival.waits_in(&namespace, shared.now()).max(rejected);
                    let reassigned = saved.as_ref().and_then(|saved| saved.check(&namespace).err());
                    match reassigned.map(Restoring::Reassigned).or(until.map(Restoring::Until)) {
                        None if own.is_none() && !objects.is_empty() => {
                            Box::pin(search.incomplete(&shared.client, &namespace)).await?.map(Restoring::Incomplete)
                        }
                        restoring => restoring,
                    }
                }
                None => (!is_declared()).then_some(Restoring::WithoutNamespace),
            };
            namespaces.extend(restoring.map(|restoring| (name.to_owned(), restoring)));
        }
        Ok(Data { objects, parent: own, arrival, namespaces })
    }

    pub fn is_empty(&self) -> bool {
        self.objects.is_empty()
    }

    /// Returns why an object is not created, if a backup may bring it.
    pub fn restored_by(&self, id: &Identity) -> Option<Restoring> {
        let namespace = self.namespaces.get(id.namespace.as_str()).cloned();
        let applies = |it: &Restoring| {
            !matches!(it, Restoring::Until(_) | Restoring::Incomplete(_)) || self.objects.contains(&id.object())
        };
        let own = self.parent.filter(|_| !self.arrival.is_skipped(&id.namespace));
        namespace.or(own.map(Restoring::Until)).filter(applies)
    }

    /// Marks the namespaces that have data. An admission policy may forbid that, which must not stop the
    /// replication, so the next pass tries again.
    pub async fn mark_namespaces(&self, shared: &Shared, items: &[Item]) {
        let has_data = |item: &&Item| {
            let is_there = item.state.last_apply.is_some() || is_taken(item);
            is_there && self.objects.contains(&item.identity.object()) || has_foreign_values(item)
        };
        let names: BTreeSet<&str> = items.iter().filter(has_data).map(|it| it.identity.namespace.as_str()).collect();
        for name in names {
            let Some(namespace) = shared.tenancy.namespace(name) else { continue };
            let namespace = Handle::new(&shared.client.api(&NAMESPACES), namespace);
            if let Err(error) =
                ignore_gone(namespace.patch(|latest| restore::needs_marking(latest).then(|| marking(latest))).await)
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

/// Returns whether a target is someone else's object, which the replication has merged into or has failed to adopt. It must not
/// create one of that name in a restore.
pub(super) fn has_foreign_values(item: &Item) -> bool {
    is_taken(item) || item.state.last_apply.is_some() && !item.state.created
}

/// Marks a replication that has data, and adds the names that are `taken`. The mark of an earlier UID serves as well, and replacing
/// it would fight a GitOps tool that declares it.
pub(super) async fn mark_parent(parent: &Handle, taken: &BTreeSet<String>) -> Result<(), Error> {
    let patch = |latest: &Value| {
        let stored = latest.annotation(GENERATED_AS).filter(|_| restore::is_marked(latest, GENERATED_AS));
        let known = Vec::from_iter(restore::records(latest, GENERATED_AS).filter(|_| stored.is_some()));
        let new = taken.iter().filter(|name| !known.contains(&name.as_str()));
        let mut mark = stored.map_or_else(|| restore::mark(latest, &[]), str::to_owned);
        mark.extend(new.take(MOST_TAKEN.saturating_sub(known.len())).flat_map(|name| [" ", name]));
        (stored != Some(&mark))
            .then(|| map! { "metadata" => map! { "annotations" => map! { GENERATED_AS => mark } } }.into())
    };
    parent.patch(patch).await
}

/// Records the tenants of the namespaces that a replication names. With the scope Namespace, it renders for the present ones.
pub(super) async fn record_tenants(
    shared: &Shared,
    parent: &Handle,
    scope: Scope,
    store: &Store<'_>,
    is_ready: bool,
) -> Result<(), Error> {
    let namespaces = match scope {
        Scope::Namespace => Vec::new(),
        _ => store.inventory.lock().namespaces().map(str::to_owned).collect(),
    };
    parent.patch(|latest| moves::recording(latest, &namespaces, |name| shared.tenancy.namespace(name), is_ready)).await
}

/// Returns a namespace. It is read from the server if it may have been restored since the cache saw it leave.
async fn current_namespace(shared: &Shared, name: &str) -> Result<Option<Arc<Value>>, Error> {
    if let Some(cached) = shared.tenancy.namespace(name).filter(|it| !is_terminating(it)) {
        return Ok(Some(cached));
    }
    let live = Live::read(&shared.client.api(&NAMESPACES), "", name).await?;
    Ok(live.map(|live| Arc::new(live.into_value())))
}
