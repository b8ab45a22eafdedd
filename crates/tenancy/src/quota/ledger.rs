//! The QuantityLedger of a budget: measured usage plus reservations for writes that were admitted since.
//!
//! The sum never understates the real usage, because the write that stores a measurement drops only the reservations
//! that it accounts for. Only the process that runs the controllers stores measurements, from watches that it opens when it
//! becomes the leader, so no measurement is older than the one before. Other replicas only add reservations.
//!
//! The namespace quota is the exception: every replica measures it, with one consistent list.

use super::reservation::{Claim, is_settled};
use super::sources::Sources;
use super::usage::{Unmeasured, Usage};
use super::{Budget, Source, custom};
use crate::api::amounts::{Amounts, add, excess, get};
use crate::api::ledger::{Reservation, State, StoredLedger};
use crate::api::subject::split_account;
use crate::api::{LEDGERS, labels};
use crate::generated::{delete_unchanged, reference};
use crate::shared::Shared;
use crate::shared::watches::Watch;
use client::resources::NAMESPACES;
use client::{Error, Resource};
use jiff::{SignedDuration, Timestamp};
use kinds::admission::quota::is_about;
use object::{Value, map};
use runtime::admission::wait_until;
use runtime::internal::controller::is_race;
use runtime::internal::typed;
use runtime::status::generation;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::OwnedMutexGuard;
use tokio::time::Instant;

/// The lifetime of a reservation whose object never appears. API servers abandon a write after 34 seconds.
pub const LIFETIME: SignedDuration = SignedDuration::from_secs(40);
/// How often a reservation is attempted while other replicas write theirs.
pub const ATTEMPTS: usize = 20;
/// How many ledgers a process remembers.
const REMEMBERED: usize = 1024;
/// How soon a ledger with reservations is measured again.
const RESETTLE: Duration = Duration::from_millis(500);
/// From this many reservations on, a ledger counts as busy.
const BUSY: usize = 8;

/// The result of [`settle`].
pub struct Settlement {
    pub usage: Usage,
    /// When to settle again, if reservations remain.
    pub again: Option<Duration>,
    /// Whether many writes were admitted since the last measurement.
    pub is_busy: bool,
}

/// Measures a budget and updates its ledger.
pub async fn settle(shared: &Shared, budget: &Budget) -> Result<Settlement, Error> {
    let watches = match budget.source {
        Source::Namespaces => None,
        _ => Some(budget.open_watches(shared).await?),
    };
    let _guard = lock(shared, budget).await;
    // Admission waits for the lock, so a busy ledger is not read if the conditional write is going to verify it.
    let busy = Ledger::remembered(shared, budget).filter(|(_, it)| it.state.reservations.len() >= BUSY);
    let mut known = busy.map(|(_, it)| (false, it)).or_else(|| Ledger::idle(shared, budget).map(|it| (true, it)));
    for _ in 0..ATTEMPTS {
        let (is_read, mut ledger) = match known.take() {
            Some(known) => known,
            None => (true, Ledger::read(shared, budget).await?),
        };
        let count = ledger.state.reservations.len();
        let (is_busy, usage) = (count >= BUSY, ledger.measure(shared, budget, watches.as_ref()).await?);
        if !is_read && ledger.state.reservations.len() == count {
            continue;
        }
        let is_needed = ledger.stored.is_some() || matches!(budget.source, Source::Global | Source::Custom(_));
        if !is_needed || ledger.write(shared, budget).await? {
            return Ok(Settlement {
                usage,
                again: (!ledger.state.reservations.is_empty()).then_some(RESETTLE),
                is_busy,
            });
        }
    }
    Err(contended(shared, budget))
}

/// Returns false if this process has seen the ledger without a reservation for the object of a claim.
pub fn may_hold(shared: &Shared, budget: &Budget, claim: &Claim) -> bool {
    shared
        .quotas
        .known_ledgers
        .lock()
        .get(&key(shared, budget))
        .is_none_or(|(_, ledger)| ledger.state.reservations.iter().any(|it| it.id == claim.id))
}

/// Waits until a budget's ledger has a later version than `version`. The caller limits the time.
pub async fn changed(shared: &Shared, budget: &Budget, version: u64) {
    let (ledgers, key) = (shared.quotas.ledgers(), key(shared, budget));
    wait_until(|| ledgers.get_key(&key).is_some_and(|ledger| crate::api::ledger::version(&ledger) > version)).await;
}

/// The CustomQuotas of a namespace share its lock, so that they use at most one thread and one request at a time. Every other
/// ledger has a lock of its own.
pub(super) async fn lock(shared: &Shared, budget: &Budget) -> OwnedMutexGuard<()> {
    match budget.owner.namespace() {
        "" => shared.quotas.ledger_locks.lock(&key(shared, budget)).await,
        namespace => shared.quotas.ledger_locks.lock(namespace).await,
    }
}

/// Remembers the response to a request that was sent at `time`.
fn remember(shared: &Shared, budget: &Budget, time: Instant, ledger: Value) -> Arc<StoredLedger> {
    let ledger = Arc::new(StoredLedger::read(ledger));
    let mut known = shared.quotas.known_ledgers.lock();
    if known.len() >= REMEMBERED {
        known.clear();
    }
    known.insert(key(shared, budget), (time, ledger.clone()));
    ledger
}

pub(super) fn key(shared: &Shared, budget: &Budget) -> String {
    let (namespace, name) = budget.ledger_location(namespace(shared));
    format!("{namespace}/{name}")
}

/// A ledger as it was read, with the changes that are to be written.
#[derive(Clone)]
pub(super) struct Ledger {
    stored: Option<Arc<StoredLedger>>,
    /// Whether `used` was measured for the present limits and namespaces.
    is_current: bool,
    pub state: State,
}

impl Ledger {
    pub async fn read(shared: &Shared, budget: &Budget) -> Result<Self, Error> {
        let (time, (namespace, name)) = (Instant::now(), budget.ledger_location(namespace(shared)));
        let stored = shared.client.api(&LEDGERS).find(namespace, &name).await?;
        Ok(Ledger::new(shared, budget, stored.map(|stored| remember(shared, budget, time, stored))))
    }

    /// Returns the ledger as this process last saw it, and a time at which it was current.
    pub fn remembered(shared: &Shared, budget: &Budget) -> Option<(Instant, Self)> {
        let (time, stored) = shared.quotas.known_ledgers.lock().get(&key(shared, budget)).cloned()?;
        Some((time, Ledger::new(shared, budget, Some(stored))))
    }

    /// Returns the ledger from the watch if it has no reservation, and this process has seen no later version. That replaces a read,
    /// because a write is conditional, and a reservation that the watch still lacks causes another settlement.
    fn idle(shared: &Shared, budget: &Budget) -> Option<Self> {
        let cache =
            shared.quotas.followed_ledgers.lock().upgrade().filter(|it| it.is_synced() && !budget.is_custom())?;
        let stored = cache.get_key(&key(shared, budget)).map(|it| Arc::new(StoredLedger::read(Value::clone(&it))));
        let ledger = Ledger::new(shared, budget, stored);
        let is_late = Ledger::remembered(shared, budget).is_some_and(|(_, seen)| seen.version() > ledger.version());
        (!is_late && ledger.state.reservations.is_empty()).then_some(ledger)
    }

    fn new(shared: &Shared, budget: &Budget, stored: Option<Arc<StoredLedger>>) -> Self {
        let ledger = Ledger::parse(stored.filter(|stored| belongs_to(stored, budget)));
        // Administrators add namespaces without a reservation.
        let is_current = !budget.counts_namespaces()
            && ledger.state.observed_generation == generation(&budget.owner)
            && ledger.state.namespaces == budget.namespaces(&shared.tenancy);
        Ledger { is_current, ..ledger }
    }

    pub fn parse(stored: Option<Arc<StoredLedger>>) -> Self {
        let mut state = stored.as_ref().map(|stored| stored.state.clone()).unwrap_or_default();
        state.reserved = sum(&state.reservations);
        Ledger { stored, is_current: false, state }
    }

    /// Returns the resource version that was read.
    pub fn version(&self) -> u64 {
        self.stored.as_ref().map_or(0, |stored| stored.version)
    }

    /// Returns whether the stored measurement is sufficient to decide on a claim.
    pub fn covers(&self, claim: &Claim) -> bool {
        self.is_current
            && claim.delta.keys().all(|name| self.state.used.contains_key(name))
            && !self.state.unmeasured.iter().any(|resource| claim.is_of(resource))
    }

    /// Returns the ledger with the newest measurement that this process can take, and the resources that it lacks.
    /// `is_covered` specifies that the stored measurement is sufficient.
    pub async fn recount(
        &mut self,
        shared: &Shared,
        budget: &Budget,
        is_covered: bool,
    ) -> Result<(Self, Vec<Unmeasured>), Error> {
        let usage = if budget.counts_namespaces() {
            self.measure(shared, budget, None).await?
        } else if let Some(watches) = budget.synced_watches(shared).await? {
            self.measure(shared, budget, Some(&watches)).await?
        } else if is_covered {
            Usage::default()
        } else {
            // A list may be ahead of the leader's watches, so it must not drop stored reservations.
            let mut listed = self.clone();
            let usage = listed.measure(shared, budget, None).await?;
            return Ok((listed, usage.unmeasured));
        };
        Ok((self.clone(), usage.unmeasured))
    }

    /// Measures from watches, or else from lists, and drops the reservations that are settled.
    async fn measure(
        &mut self,
        shared: &Shared,
        budget: &Budget,
        watches: Option<&Sources<Arc<Watch>>>,
    ) -> Result<Usage, Error> {
        let now = shared.now();
        self.state.observed_generation = generation(&budget.owner);
        self.state.namespaces = budget.namespaces(&shared.tenancy);
        let (usage, watches) = match watches {
            Some(watches) => (budget.tally(watches, &self.state.namespaces, now), watches.readable.as_slice()),
            None => (budget.list(shared, &self.state.namespaces).await?, [].as_slice()),
        };
        for reservation in std::mem::take(&mut self.state.reservations) {
            if !is_settled(shared, &reservation, &usage, watches, now).await? {
                self.state.reservations.push(reservation);
            }
        }
        self.state.reserved = sum(&self.state.reservations);
        self.state.unmeasured = usage.unmeasured.iter().map(|it| it.resource.clone()).collect();
        self.state.used.clone_from(&usage.total);
        for (group, plural) in self.state.unmeasured.iter().filter_map(|resource| resource.split_once('/')) {
            self.state.used.retain(|name, _| !is_about(group, plural, name));
        }
        Ok(usage)
    }

    /// Returns the usage to which a claim adds its increase. That includes an earlier write of the same object that is
    /// not measured yet, but not an earlier attempt at the same write.
    pub fn allocated_before(&self, claim: &Claim) -> Amounts {
        let earlier = self.state.reservations.iter().find(|reservation| reservation.id == claim.id);
        let mut total = self.state.used.clone();
        add(&mut total, &excess(&self.state.reserved, &sum(earlier)));
        add(&mut total, &excess(&claim.merge(earlier).1, &claim.delta));
        total
    }

    pub fn insert(&mut self, claim: &Claim, now: Timestamp) {
        let reservation = claim.to_reservation(self.remove(claim, |_, _| true).as_ref(), now);
        add(&mut self.state.reserved, &sum([&reservation]));
        self.state.reservations.push(reservation);
    }

    /// Removes the reservation for the object of a claim, if it meets a condition.
    pub fn remove(&mut self, claim: &Claim, condition: fn(&Claim, &Reservation) -> bool) -> Option<Reservation> {
        let position = self.state.reservations.iter().position(|it| it.id == claim.id && condition(claim, it))?;
        let removed = self.state.reservations.remove(position);
        self.state.reserved = excess(&self.state.reserved, &sum([&removed]));
        Some(removed)
    }

    /// Stores the ledger. Returns false if the caller has to start over.
    pub async fn write(&self, shared: &Shared, budget: &Budget) -> Result<bool, Error> {
        let stored = match &self.stored {
            Some(stored) => Some(stored.clone()),
            None => create(shared, budget).await?.map(|created| Arc::new(StoredLedger::read(created))),
        };
        let Some(stored) = stored else { return Ok(false) };
        let mut state = State { initialized: true, allocated: self.state.used.clone(), ..self.state.clone() };
        add(&mut state.allocated, &self.state.reserved);
        state.reserved = excess(&state.allocated, &state.used);
        let mut updated = stored.object.clone();
        updated.set_at(&["status", "resourceQuota"], typed::write(&state));
        if updated == stored.object {
            return Ok(true);
        }
        if budget.is_custom() {
            // Capsule reports the amounts of a custom quota here.
            for (field, amounts) in [("reserved", &state.reserved), ("allocated", &state.allocated)] {
                updated.set_at(&["status", field], get(amounts, custom::AMOUNT).to_string().into());
            }
        }
        let time = Instant::now();
        let written = match shared.client.api(&LEDGERS).update_status(&updated).await {
            Err(error) if is_race(&error) => return Ok(false),
            written => written?,
        };
        remember(shared, budget, time, written);
        Ok(true)
    }
}

/// Returns the sum of the increases that some reservations hold.
fn sum<'a>(reservations: impl IntoIterator<Item = &'a Reservation>) -> Amounts {
    let mut total = Amounts::new();
    reservations.into_iter().for_each(|reservation| add(&mut total, &reservation.delta));
    total
}

/// The name of a custom quota's ledger has no digest, so Capsule, a user or an earlier quota may have left one.
fn belongs_to(ledger: &StoredLedger, budget: &Budget) -> bool {
    !budget.is_custom()
        || ledger.target.uid == budget.uid && ledger.object.label(labels::MANAGED_BY) == Some(labels::CONTROLLER)
}

/// Takes a step towards an empty ledger: deletes one that is in its way, or creates it, or its namespace. Returns the ledger if
/// it has created that.
async fn create(shared: &Shared, budget: &Budget) -> Result<Option<Value>, Error> {
    let (resource, owner, api) = (budget.owner_resource(), &*budget.owner, shared.client.api(&LEDGERS));
    let (namespace, name) = budget.ledger_location(namespace(shared));
    if budget.is_custom()
        && let Some(other) =
            api.find(namespace, &name).await?.map(StoredLedger::read).filter(|other| !belongs_to(other, budget))
    {
        // If the cache is behind, the ledger may be that of the quota's successor.
        let live = shared.client.api(&resource).find(owner.namespace(), owner.name()).await?;
        let is_current = live.is_some_and(|live| live.meta_str("uid") == budget.uid);
        let deleted = if is_current { delete_unchanged(&api, &other.object).await } else { Ok(()) };
        return deleted.map(|()| None).or_else(|error| if is_race(&error) { Ok(None) } else { Err(error) });
    }
    let metadata = map! {
        "name" => name, "labels" => map! { labels::MANAGED_BY => labels::CONTROLLER },
        "ownerReferences" => vec![reference(&resource, owner)],
    };
    let ledger = map! { "apiVersion" => LEDGERS.api_version(), "kind" => &*LEDGERS.kind, "metadata" => metadata, "spec" => map! { "targetRef" => typed::write(&budget.target()) } };
    match resource.namespaced {
        true => ignore_existing(api.create(namespace, &ledger.into()).await),
        false => create_internal(shared, &LEDGERS, &ledger.into()).await,
    }
}

/// Creates an object in the manager's [`namespace`] unless it exists, and returns it. If the namespace is missing, creates that
/// instead.
pub async fn create_internal(shared: &Shared, resource: &Resource, object: &Value) -> Result<Option<Value>, Error> {
    let created = shared.client.api(resource).create(namespace(shared), object).await;
    if created.as_ref().is_err_and(Error::is_not_found) {
        let object =
            map! { "apiVersion" => "v1", "kind" => "Namespace", "metadata" => map! { "name" => namespace(shared) } };
        return ignore_existing(shared.client.api(&NAMESPACES).create("", &object.into()).await).map(|_| None);
    }
    ignore_existing(created)
}

fn ignore_existing(created: Result<Value, Error>) -> Result<Option<Value>, Error> {
    created.map(Some).or_else(|error| if error.is_already_exists() { Ok(None) } else { Err(error) })
}

/// Returns the namespace of all ledgers but those of CustomQuotas: that of the manager's ServiceAccount.
pub fn namespace(shared: &Shared) -> &str {
    split_account(&shared.user).map_or("capsule-system", |(namespace, _)| namespace)
}

pub(super) fn contended(shared: &Shared, budget: &Budget) -> Error {
    Error::Content(format!(
        "failed to update QuantityLedger {}: too many concurrent updates; try again",
        key(shared, budget)
    ))
}
