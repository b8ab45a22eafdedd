//! Ends the access and the capacity that a permit has granted, if no permit lists the object.
//!
//! Only the status of a permit has its inventory and its deadline. A restore from a backup drops that status, and so does
//! the removal of the permit's finalizer. The access would otherwise never end.

use super::controller::stored_items;
use super::granted_kinds::{GrantedKinds, USUAL};
use crate::abandoned;
use crate::api::PERMITS;
use crate::api::labels::ENDS_WITH_PERMIT;
use crate::api::metadata::label_appliers;
use crate::api::objects::OwnerReference;
use crate::api::permit::Permit;
use crate::api::resources::Metadata;
use crate::api::subject::RBAC;
use crate::replication::recovery::parse_manager;
use crate::replication::surroundings::Neighbourhood;
use crate::resources::principal::Principal;
use crate::shared::Shared;
use crate::shared::watches::isolated;
use client::cache::Selection;
use client::{BoxFuture, Cache, ListParams, Queue, Resource};
use jiff::{SignedDuration, Timestamp};
use keeper::internal::prune::{Rules, TOKEN_OF, holds_values, is_parent};
use keeper::internal::removal::{Content, Facts, Heir};
use keeper::internal::{
    Slice, Surroundings, Survey, has_displaced, lost_permits, permit_slot, permit_uid, undo_each, undo_permits,
};
use keeper::tracking::{APPLICATION, CREATED_BY, MANAGED_BY};
use keeper::{Deletion, Extent, Family, Identity, Item, Journal, Kind, Naming, ObjectKey, Parent, Policy, Run, State};
use object::Value;
use runtime::internal::controller::{self, Controller, Error, Handle, Live};
use runtime::internal::{resync_after, typed};
use runtime::status::{is_ready, rfc3339};
use std::sync::Arc;
use std::time::Duration;
use tokio::task::JoinSet;

/// The interval at which a listed object is checked again. That needs no request.
pub(crate) const RECHECK: Duration = Duration::from_secs(30);

/// The longest time that a restored parent gets to adopt its objects, and the interval at which it is checked.
const ADOPTION: SignedDuration = SignedDuration::from_secs(60);
pub(crate) const ADOPTION_POLL: Duration = Duration::from_secs(2);

const CHANGED: &str = "a permit has changed this object, and no permit lists it; review it";
const ENDED: &str = "the access has ended, because no permit lists this object";

/// The controller for one kind.
struct Strays {
    shared: Arc<Shared>,
    /// The objects whose labels show that a permit has written them.
    objects: Arc<Cache>,
}

/// The field managers of the permits that had applied an object in one of its versions. The cache lacks them.
#[derive(Default)]
struct Appliers {
    resource_version: String,
    managers: Vec<String>,
}

/// The surroundings of an object whose permit is missing.
struct WithoutPermit<'a> {
    neighbourhood: Neighbourhood<'a>,
    /// Whether another parent has applied the object too. That parent may not have been restored yet.
    has_heir: bool,
}

/// Runs a controller for each kind that permits may have written, and those for abandoned objects. The keeper must have the
/// inventories of all parents.
pub(crate) async fn run(shared: Arc<Shared>) {
    let (sender, mut changes) = tokio::sync::watch::channel(());
    for templates in [&shared.permit_templates, &shared.global_permit_templates] {
        let sender = sender.clone();
        templates.subscribe(move |_| sender.send_replace(()));
    }
    let is_watched = |resource: &&Resource| is_parent(&identity(resource, &Value::Null).object());
    let parents = Vec::from_iter(shared.trust.resources().filter(is_watched).cloned());
    let mut resources = [&USUAL[..], &parents].concat();
    let (mut kinds, mut tasks) = (GrantedKinds::new(&resources), JoinSet::new());
    abandoned::follow_restores(&mut tasks, &shared, &parents);
    loop {
        resources.drain(..).for_each(|resource| start(&mut tasks, &shared, &resource));
        match kinds.discover(&shared).await {
            Ok(found) if found.is_empty() => _ = changes.changed().await,
            Ok(found) => resources = found,
            Err(error) => {
                tracing::warn!(%error, "failed to discover the kinds that permits write; retrying");
                _ = tokio::time::timeout(ADOPTION_POLL, changes.changed()).await;
            }
        }
    }
}

fn start(tasks: &mut JoinSet<()>, shared: &Arc<Shared>, resource: &Resource) {
    let of_permits = format!("{MANAGED_BY}={}", Family::ResourcePermit.label());
    // A permit that merges into the object of a replication leaves the label of that family.
    let application = Family::ResourcePermit.application().unwrap_or_default();
    let of_replications = format!("{MANAGED_BY}={},{APPLICATION}={application}", Family::Replications.label());
    for label_selector in [of_permits, of_replications] {
        let selection = Selection { label_selector, metadata_only: true, ..Selection::default() };
        let objects = Cache::open(isolated(&shared.client).api(resource), selection);
        let strays = Arc::new(Strays { shared: shared.clone(), objects });
        controller::start(tasks, strays, &Queue::default(), 1, &shared.metrics);
    }
    abandoned::follow_permits(tasks, shared, resource);
}

impl Controller for Strays {
    const NAME: &'static str = "permit-grants";
    const OWNS_STATUS: bool = false;
    type State = Appliers;

    fn sources(&self) -> Vec<&Cache> {
        vec![&self.objects]
    }

    async fn reconcile(&self, handle: &Handle, known: &mut Appliers) -> Result<Option<Duration>, Error> {
        let identity = identity(handle.api().resource(), handle.seen());
        let is_current = known.resource_version == Metadata::of(handle.seen()).resource_version;
        let cached = self.shared.permits.list();
        if is_current && self.find_stray(&identity, &known.managers, cached.iter().map(Arc::as_ref)).is_none() {
            return Ok(Some(resync_after(RECHECK)));
        }
        let live = handle.confirm().await?;
        let managers = Vec::from_iter(permit_managers(&live).map(str::to_owned).chain(lost_permits(&live)));
        *known = Appliers { resource_version: Metadata::of(&live).resource_version, managers };
        let is_written = live.label(MANAGED_BY) == Some(Family::ResourcePermit.label()) || !known.managers.is_empty();
        if !is_written || self.find_stray(&identity, &known.managers, cached.iter().map(Arc::as_ref)).is_none() {
            return Ok(Some(resync_after(RECHECK)));
        }
        // A permit records an object before it writes it, so a list that follows the read has it.
        let permits = Live::list(&self.shared.client.api(&PERMITS), "", &ListParams::default()).await?;
        let Some(manager) = self.find_stray(&identity, &known.managers, permits.iter().map(|permit| &**permit)) else {
            return Ok(Some(resync_after(RECHECK)));
        };
        let is_stray = |manager: &str| {
            self.find_stray(&identity, &[manager.to_owned()], permits.iter().map(|permit| &**permit)).is_some()
        };
        let has_heir = label_appliers(&live, MANAGED_BY)
            .any(|other| parse_manager(other).is_some() || permit_uid(other).is_some() && !is_stray(other));
        // Anyone may have written those values.
        if self.shared.lacks_admission() && has_displaced(&live) {
            self.shared.warn(&live, "PermitMissing", CHANGED);
            return Ok(Some(resync_after(RECHECK)));
        }
        if is_adopting(&identity.object(), &live, self.shared.now()) {
            return Ok(Some(ADOPTION_POLL));
        }
        if identity.kind.kind == "Namespace" && undo_permits(&live).is_some() {
            // A value that admission denies must not prolong the others. The last patch repeats it, and reports the error.
            for patch in undo_each(&live) {
                _ = handle
                    .patch(|latest| undo_permits(latest).and(undo_each(latest).into_iter().find(|it| *it == patch)))
                    .await;
            }
            handle.patch(undo_permits).await?;
            self.shared.warn(&live, "PermitMissing", ENDED);
            return Ok(None);
        }
        self.release(identity, &live, manager, has_heir).await
    }
}

impl Strays {
    /// Returns one of the field `managers` whose permit does not list an object. If the object has none, and no parent lists it,
    /// the result is an empty string. A permit that cannot be read may list it.
    fn find_stray<'a, 'p>(
        &self,
        identity: &Identity,
        managers: &'a [String],
        permits: impl Iterator<Item = &'p Value> + Clone,
    ) -> Option<&'a str> {
        let key = identity.object();
        let has_item = |permit: Permit| stored_items(&permit).iter().any(|item| item.identity.object() == key);
        let lists = |permit: &Value| typed::read(permit).map_or(true, has_item);
        if managers.is_empty() {
            return (self.shared.keeper.claimants(&key).is_empty() && !permits.clone().any(lists)).then_some("");
        }
        let is_listed = |manager: &str| {
            permits.clone().any(|permit| permit_uid(manager) == Some(&Metadata::of(permit).uid) && lists(permit))
        };
        managers.iter().map(String::as_str).find(|manager| !is_listed(manager))
    }

    /// Releases an object as the permit with a field `manager` would have done.
    async fn release(
        &self,
        identity: Identity,
        live: &Value,
        manager: &str,
        has_heir: bool,
    ) -> Result<Option<Duration>, Error> {
        let shared = &*self.shared;
        let parent = &Parent {
            key: format!("stray/{identity}").into(),
            family: Family::ResourcePermit,
            naming: Naming::permit(permit_uid(manager).unwrap_or_default(), live.namespace(), live.name()),
            owner_reference: None,
            service_account: None,
            prune_without_policy: true,
        };
        let guard = shared.keeper.guard(&Value::Null);
        let is_removed = is_disposable(&guard.rules, &identity.object(), live);
        let created = live.label(CREATED_BY) == Some(Family::ResourcePermit.label());
        let deletion = if created && !is_removed && !has_heir { Deletion::Orphan } else { Deletion::Remove };
        let state = State {
            created,
            last_apply: Some(rfc3339(shared.now()).into()),
            policy: Some(Policy { deletion, ..Policy::default() }),
            ..State::default()
        };
        let inventory = vec![Item { identity, slot: permit_slot(manager), state, ..Item::default() }];
        let run = Run { parent, inventory, desired: Vec::new(), extent: Extent::Whole, verify: true };
        let neighbourhood = Neighbourhood::new(shared, live, parent, None, &Principal::Manager);
        let surroundings = WithoutPermit { neighbourhood, has_heir };
        let slice = Slice::releasing(&guard, &surroundings, &shared.client);
        let released = shared.keeper.reconcile_slice(&shared.client, run, &NoJournal, &slice).await;
        shared.keeper.forget(&parent.key);
        let (outcome, _) = released?;
        match (outcome.items.first(), outcome.writes) {
            (Some(item), _) if outcome.release_failures > 0 => {
                shared.warn(live, "PermitMissing", &format!("the access has not ended yet: {}", item.state.message));
                return Err(Error::transient(item.state.message.clone()));
            }
            (Some(_), _) => {}
            (None, _) if deletion == Deletion::Orphan => shared.warn(
                live,
                "PermitMissing",
                "a permit has created this object, and no permit lists it; review it",
            ),
            (None, 0) => shared.warn(live, "PermitMissing", CHANGED),
            (None, _) => shared.warn(live, "PermitMissing", ENDED),
        }
        Ok(outcome.retry_after)
    }
}

impl Surroundings for WithoutPermit<'_> {
    fn survey<'a>(
        &'a self,
        item: &'a Item,
        live: &'a Value,
        facts: Facts,
        is_overdue: bool,
    ) -> BoxFuture<'a, Result<Survey, client::Error>> {
        match self.has_heir {
            true => Box::pin(async move { Ok(Survey::of(Facts { heir: Heir::Ready, ..facts })) }),
            false => self.neighbourhood.survey(item, live, leaving_data(facts), is_overdue),
        }
    }

    fn warn(&self, reason: &str, message: &str) {
        self.neighbourhood.warn(reason, message);
    }
}

/// Makes a parent leave its data behind when it is deleted. Its permit may have had time left.
pub(crate) fn leaving_data(facts: Facts) -> Facts {
    Facts { is_marked: facts.is_marked || facts.content == Content::Parent, ..facts }
}

/// Returns the field managers of the permits that have applied an object, and have not orphaned it.
fn permit_managers(object: &Value) -> impl Iterator<Item = &str> {
    label_appliers(object, MANAGED_BY).filter(|manager| permit_uid(manager).is_some())
}

/// Returns whether an object that a permit has created may be deleted without it. The permit may have had time left, so values
/// and data stay, except for the token of a ServiceAccount. So does an object that an operator has derived, with the labels of its owner. An object of an earlier release
/// has no record of its policy, so it is deleted only if it is a role or a binding.
pub(crate) fn is_disposable(rules: &Rules, key: &ObjectKey, live: &Value) -> bool {
    let is_temporary = live.label(ENDS_WITH_PERMIT).is_some() && OwnerReference::of(live).next().is_none();
    let has_values = holds_values(key) && live.annotation(TOKEN_OF).is_none();
    key.group == RBAC || is_temporary && !has_values && Content::of(rules, key, live) != Content::Data
}

/// Returns the identity of an object of which only the metadata is known.
pub(crate) fn identity(resource: &Resource, object: &Value) -> Identity {
    let kind = Kind::new(&resource.api_version(), &resource.kind);
    Identity { kind, namespace: object.namespace().into(), name: object.name().into() }
}

/// Returns whether a restored parent or workload may not have adopted its objects yet. Its deletion would leave them behind.
pub(crate) fn is_adopting(key: &ObjectKey, live: &Value, now: Timestamp) -> bool {
    (is_parent(key) && !is_ready(live) || key.group == "apps") && is_recent(live, now)
}

/// Returns when to check an unlisted object again. A backup tool restores its field managers after it has created it.
pub(crate) fn recheck(object: &Value, now: Timestamp) -> Duration {
    if is_recent(object, now) { ADOPTION_POLL } else { resync_after(RECHECK) }
}

fn is_recent(object: &Value, now: Timestamp) -> bool {
    object.meta_str("creationTimestamp").parse().is_ok_and(|created| now.duration_since(created) < ADOPTION)
}

/// The journal of a run that adds no item.
struct NoJournal;

impl Journal for NoJournal {
    fn record<'a>(&'a self, _: &'a [Item]) -> BoxFuture<'a, Result<(), client::Error>> {
        Box::pin(async { Ok(()) })
    }
}
