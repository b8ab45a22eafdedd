//! The QuantityLedger of a budget: measured usage plus reservations for writes that were admitted since.
//!
//! The sum never understates the real usage, because the write that stores a measurement drops only the reservations
//! that it accounts for. Only the process that runs the controllers stores measurements, from watches that it opens when it
//! becomes the leader, so no measurement is older than the one before. Other replicas only add reservations.
//!
//! The namespace quota is the exception: every replica measures it, with one consistent list.

use super::usage::{Amounts, Counted, Usage, add, amounts, excess, get, object_id, to_map};
use super::{Budget, Source};
use crate::api::subject::split_account;
use crate::api::{GROUP, LEDGERS, labels};
use crate::generated::reference;
use crate::shared::Shared;
use crate::shared::watches::Watch;
use client::resources::NAMESPACES;
use client::{Error, Resource};
use jiff::{SignedDuration, Timestamp};
use kinds::read::Read;
use object::{Value, map};
use runtime::status::{generation, rfc3339};
use std::sync::Arc;
use std::time::Duration;

/// The lifetime of a reservation whose object never appears. API servers abandon a write after 34 seconds.
pub const LIFETIME: SignedDuration = SignedDuration::from_secs(40);
/// How often a reservation is attempted while other replicas write theirs.
pub const ATTEMPTS: usize = 20;
/// How many written ledgers a process remembers.
const REMEMBERED: usize = 1024;

/// A write that increases usage.
pub struct Claim {
    /// See [`object_id`].
    pub id: String,
    /// The reservation's `objectRef`.
    pub object: Value,
    /// The object's usage after the write.
    pub usage: Amounts,
    /// The increase.
    pub delta: Amounts,
}

/// The result of [`reserve`].
pub enum Reservation {
    /// The write fits.
    Granted,
    /// The write does not fit. Holds the current usage, including other reservations.
    Exceeded(Amounts),
}

/// Checks that a write fits the budget and, unless `dry_run` is set, reserves its share.
pub async fn reserve(shared: &Shared, budget: &Budget<'_>, claim: &Claim, dry_run: bool) -> Result<Reservation, Error> {
    let _guard = shared.ledger_locks.lock(budget.owner.name()).await;
    // The conditional write verifies a remembered ledger, which saves reading it.
    let written = shared.written_ledgers.lock().get(&budget.ledger_name()).filter(|_| !dry_run).cloned();
    let admits = |ledger: &Ledger| ledger.is_current && fits(budget, &ledger.allocated(&claim.id), &claim.delta);
    let mut remembered = Some(Ledger::new(shared, budget, written)).filter(admits);
    for _ in 0..ATTEMPTS {
        let mut ledger = match remembered.take() {
            Some(ledger) => ledger,
            None => Ledger::read(shared, budget).await?,
        };
        let current = match admits(&ledger) {
            true => ledger.allocated(&claim.id),
            false => ledger.recount(shared, budget, &claim.id).await?,
        };
        if !fits(budget, &current, &claim.delta) {
            return Ok(Reservation::Exceeded(current));
        }
        ledger.insert(claim, shared.now());
        if dry_run || ledger.write(shared, budget).await? {
            return Ok(Reservation::Granted);
        }
    }
    Err(contended(budget))
}

/// Measures a budget and updates its ledger. Also returns when to do so again if reservations remain.
pub async fn settle(shared: &Shared, budget: &Budget<'_>) -> Result<(Usage, Option<Duration>), Error> {
    let watches = match budget.source {
        Source::Namespaces => None,
        _ => Some(budget.open_watches(shared).await?),
    };
    let _guard = shared.ledger_locks.lock(budget.owner.name()).await;
    for _ in 0..ATTEMPTS {
        let mut ledger = Ledger::read(shared, budget).await?;
        let usage = ledger.measure(shared, budget, watches.as_deref()).await?;
        let is_needed = ledger.stored.is_some() || budget.source == Source::Global;
        if !is_needed || ledger.write(shared, budget).await? {
            return Ok((usage, (!ledger.reservations.is_empty()).then_some(Duration::from_millis(500))));
        }
    }
    Err(contended(budget))
}

#[derive(Clone)]
struct Ledger {
    stored: Option<Value>,
    /// Whether `used` was measured for the present limits and namespaces.
    is_current: bool,
    /// The owner's generation and the namespaces for which `used` was measured.
    generation: i64,
    namespaces: Vec<String>,
    used: Amounts,
    reservations: Vec<Value>,
}

impl Ledger {
    async fn read(shared: &Shared, budget: &Budget<'_>) -> Result<Self, Error> {
        let stored = shared.client.api(&LEDGERS).find(namespace(shared), &budget.ledger_name()).await?;
        Ok(Ledger::new(shared, budget, stored))
    }

    fn new(shared: &Shared, budget: &Budget<'_>, stored: Option<Value>) -> Self {
        let state = stored.as_ref().unwrap_or(&Value::Null).sub("status").sub("resourceQuota");
        let namespaces: Vec<String> = state.strings("namespaces").into_iter().map(str::to_owned).collect();
        let observed = state.int("observedGeneration");
        // Administrators add namespaces without a reservation.
        let is_current = budget.source != Source::Namespaces
            && observed == generation(budget.owner)
            && namespaces == budget.namespaces(&shared.tenancy);
        let (used, reservations) = (amounts(state.members("used")), state.list("reservations").to_vec());
        Ledger { stored, is_current, generation: observed, namespaces, used, reservations }
    }

    /// Returns [`Ledger::allocated`] from the newest measurement that this process can take.
    async fn recount(&mut self, shared: &Shared, budget: &Budget<'_>, except: &str) -> Result<Amounts, Error> {
        if budget.source == Source::Namespaces {
            self.measure(shared, budget, None).await?;
        } else if let Some(watches) = budget.synced_watches(shared).await? {
            self.measure(shared, budget, Some(&watches)).await?;
        } else if !self.is_current {
            // A list may be ahead of the leader's watches, so it must not drop stored reservations.
            let mut listed = self.clone();
            listed.measure(shared, budget, None).await?;
            return Ok(listed.allocated(except));
        }
        Ok(self.allocated(except))
    }

    /// Measures from watches, or else from lists, and drops the reservations that are settled.
    async fn measure(
        &mut self,
        shared: &Shared,
        budget: &Budget<'_>,
        watches: Option<&[Arc<Watch>]>,
    ) -> Result<Usage, Error> {
        let now = shared.now();
        (self.generation, self.namespaces) = (generation(budget.owner), budget.namespaces(&shared.tenancy));
        let usage = match watches {
            Some(watches) => budget.tally(watches, &self.namespaces, now),
            None => budget.list(shared, &self.namespaces).await?,
        };
        for reservation in std::mem::take(&mut self.reservations) {
            if !is_settled(shared, &reservation, &usage, watches.unwrap_or_default(), now).await? {
                self.reservations.push(reservation);
            }
        }
        self.used.clone_from(&usage.total);
        Ok(usage)
    }

    /// Returns the measured usage plus the reservations other than `except`.
    fn allocated(&self, except: &str) -> Amounts {
        let mut total = self.used.clone();
        for reservation in self.reservations.iter().filter(|reservation| reservation.text("id") != except) {
            add(&mut total, &amounts(reservation.members("delta")));
        }
        total
    }

    /// Adds a reservation. Repeated and competing claims for one object reserve their maximum.
    fn insert(&mut self, claim: &Claim, now: Timestamp) {
        let (mut usage, mut delta) = (claim.usage.clone(), claim.delta.clone());
        for earlier in self.reservations.extract_if(.., |reservation| reservation.text("id") == claim.id) {
            usage = amounts(earlier.members("usage"));
            let growth = excess(&claim.usage, &usage);
            delta = amounts(earlier.members("delta"));
            add(&mut usage, &growth);
            add(&mut delta, &growth);
        }
        let reservation = map! {
            "id" => claim.id.as_str(), "objectRef" => claim.object.clone(), "usage" => to_map(&usage), "delta" => to_map(&delta),
            "createdAt" => rfc3339(now), "updatedAt" => rfc3339(now), "expiresAt" => rfc3339(now.checked_add(LIFETIME).unwrap_or(now)),
        };
        self.reservations.push(reservation.into());
    }

    /// Stores the ledger. Returns false if the caller has to start over.
    async fn write(&self, shared: &Shared, budget: &Budget<'_>) -> Result<bool, Error> {
        let Some(stored) = &self.stored else { return create(shared, budget).await.map(|()| false) };
        let allocated = self.allocated("");
        let state = map! {
            "initialized" => true, "observedGeneration" => self.generation, "namespaces" => self.namespaces.clone(),
            "used" => to_map(&self.used), "reserved" => to_map(&excess(&allocated, &self.used)),
            "allocated" => to_map(&allocated), "reservations" => self.reservations.clone(),
        };
        if *stored.sub("status").members("resourceQuota") == state {
            return Ok(true);
        }
        let mut updated = stored.clone();
        updated.set_at(&["status", "resourceQuota"], state.into());
        let written = match shared.client.api(&LEDGERS).update_status(&updated).await {
            Err(error) if error.is_conflict() || error.is_not_found() => return Ok(false),
            written => written?,
        };
        let mut remembered = shared.written_ledgers.lock();
        if remembered.len() >= REMEMBERED {
            remembered.clear();
        }
        remembered.insert(budget.ledger_name(), written);
        Ok(true)
    }
}

/// Returns whether a reservation is no longer needed: `usage` includes its write, or the write can no longer add usage.
async fn is_settled(
    shared: &Shared,
    reservation: &Value,
    usage: &Usage,
    watches: &[Arc<Watch>],
    now: Timestamp,
) -> Result<bool, Error> {
    let (id, object) = (reservation.text("id"), reservation.sub("objectRef"));
    let (uid, namespace, name) = (object.text("uid"), object.text("namespace"), object.text("name"));
    let counted = usage.by_object.get(id);
    let own = counted.filter(|counted| is_for(reservation, counted));
    if own.is_some_and(|own| own.is_finished || excess(&amounts(reservation.members("usage")), &own.amounts).is_empty())
    {
        return Ok(true);
    }
    let is_expired = !reservation.text("expiresAt").parse().is_ok_and(|expiry: Timestamp| expiry > now);
    // The server responds to such a create with AlreadyExists.
    let is_name_taken = counted.is_some() && own.is_none();
    let watch = watches.iter().find(|w| object_id(&w.resource.group, &w.resource.plural, namespace, name) == id);
    match watch {
        None => Ok(is_expired || is_name_taken),
        Some(watch) if watch.was_deleted(uid) => Ok(true),
        // Its namespace has left the budget.
        Some(_) if is_expired && !usage.by_namespace.contains_key(namespace) => Ok(true),
        Some(watch) if is_expired || is_name_taken => {
            // The write may have succeeded while the watch is behind.
            let live = shared.client.api(&watch.resource).find(namespace, name).await?;
            let version = live.as_ref().map(|live| live.meta_str("resourceVersion"));
            Ok(version == counted.map(|counted| counted.resource_version.as_str()))
        }
        Some(_) => Ok(false),
    }
}

/// Returns whether a reservation is for an object of its name. One without a UID is for any.
fn is_for(reservation: &Value, counted: &Counted) -> bool {
    let uid = reservation.sub("objectRef").text("uid");
    uid.is_empty() || counted.uid == uid
}

/// Creates an empty ledger, or its namespace if that is missing.
async fn create(shared: &Shared, budget: &Budget<'_>) -> Result<(), Error> {
    let (resource, owner) = (budget.owner_resource(), budget.owner);
    let target =
        map! { "apiGroup" => GROUP, "kind" => &*resource.kind, "name" => owner.name(), "uid" => owner.meta_str("uid") };
    let metadata = map! {
        "name" => budget.ledger_name(), "labels" => map! { labels::MANAGED_BY => labels::CONTROLLER },
        "ownerReferences" => vec![reference(&resource, owner)],
    };
    let ledger = map! { "apiVersion" => LEDGERS.api_version(), "kind" => &*LEDGERS.kind, "metadata" => metadata, "spec" => map! { "targetRef" => target } };
    create_internal(shared, &LEDGERS, &ledger.into()).await
}

/// Creates an object in the manager's [`namespace`] unless it exists. If the namespace is missing, creates that instead.
pub async fn create_internal(shared: &Shared, resource: &Resource, object: &Value) -> Result<(), Error> {
    let mut created = shared.client.api(resource).create(namespace(shared), object).await;
    if created.as_ref().is_err_and(Error::is_not_found) {
        let object =
            map! { "apiVersion" => "v1", "kind" => "Namespace", "metadata" => map! { "name" => namespace(shared) } };
        created = shared.client.api(&NAMESPACES).create("", &object.into()).await;
    }
    created.map(drop).or_else(|error| if error.is_already_exists() { Ok(()) } else { Err(error) })
}

/// Returns the namespace of the ledgers: that of the manager's ServiceAccount.
pub fn namespace(shared: &Shared) -> &str {
    split_account(&shared.user).map_or("capsule-system", |(namespace, _)| namespace)
}

fn fits(budget: &Budget<'_>, current: &Amounts, delta: &Amounts) -> bool {
    delta.iter().all(|(name, amount)| amount.plus(get(current, name)) <= get(&budget.hard, name))
}

fn contended(budget: &Budget<'_>) -> Error {
    Error::Content(format!(
        "failed to update QuantityLedger {}: too many concurrent updates; try again",
        budget.ledger_name()
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_stored_reservation_with_a_uid_is_only_for_that_object() {
        let ledger = object::json::parse(include_bytes!("ledger.fixture.json")).unwrap();
        let reservations = ledger.sub("status").sub("resourceQuota").list("reservations");
        for (uid, expected) in [("0b9d6a1e-3c47-4f0a-8e52-91c7d4a6f3b8", [true, true]), ("another", [false, true])] {
            let (resource_version, amounts) = Default::default();
            let counted = Counted { uid: uid.to_owned(), resource_version, amounts, is_finished: false };
            assert_eq!(reservations.iter().map(|it| is_for(it, &counted)).collect::<Vec<_>>(), expected);
        }
    }
}
