//! The QuantityLedger of a budget: measured usage plus reservations for writes that were admitted since.
//!
//! The sum never understates the real usage, because the write that stores a measurement drops only the reservations
//! that it accounts for. Only the process that runs the controllers stores measurements, from watches that it opens when it
//! becomes the leader, so no measurement is older than the one before. Other replicas only add reservations.
//!
//! The namespace quota is the exception: every replica measures it, with one consistent list.

use super::usage::{Amounts, Counted, Usage, add, amounts, excess, get, object_id, to_map};
use super::{ALL_NAMESPACES, Budget, Source, custom};
use crate::api::subject::split_account;
use crate::api::{GROUP, LEDGERS, labels};
use crate::generated::{delete_unchanged, reference};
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
use tokio::sync::OwnedMutexGuard;
use tokio::time::Instant;

/// The lifetime of a reservation whose object never appears. API servers abandon a write after 34 seconds.
pub const LIFETIME: SignedDuration = SignedDuration::from_secs(40);
/// How often a reservation is attempted while other replicas write theirs.
pub const ATTEMPTS: usize = 20;
/// How many ledgers a process remembers.
const REMEMBERED: usize = 1024;
/// Marks a reservation that is for nothing but the create of the object with its UID. Capsule's CRD prunes it.
const IS_CREATE: &str = "isCreate";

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
    /// Whether the write creates the object with the UID in `object`.
    pub is_create: bool,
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
    let arrival = Instant::now();
    let _guard = lock(shared, budget).await;
    // A remembered ledger saves a read if it is newer than this request, or if the conditional write is going to verify it.
    let (time, known) = shared.known_ledgers.lock().get(&key(shared, budget)).cloned().unzip();
    let is_fresh = time.is_some_and(|time| time > arrival);
    let admits = |ledger: &Ledger| ledger.is_current && fits(budget, &ledger.allocated_before(claim), &claim.delta);
    let mut remembered = Some(Ledger::new(shared, budget, known)).filter(|it| is_fresh || !dry_run && admits(it));
    for _ in 0..ATTEMPTS {
        let mut ledger = match remembered.take() {
            Some(ledger) => ledger,
            None => {
                let (time, ledger) = (Instant::now(), Ledger::read(shared, budget).await?);
                if let Some(stored) = &ledger.stored {
                    remember(shared, budget, time, stored.clone());
                }
                ledger
            }
        };
        let current = match admits(&ledger) {
            true => ledger.allocated_before(claim),
            false => ledger.recount(shared, budget, claim).await?,
        };
        if !fits(budget, &current, &claim.delta) {
            return Ok(Reservation::Exceeded(current));
        }
        ledger.insert(claim, shared.now());
        if dry_run || ledger.write(shared, budget).await? {
            return Ok(Reservation::Granted);
        }
    }
    Err(contended(shared, budget))
}

/// Drops the reservation of a create that is going to be rejected.
pub async fn release(shared: &Shared, budget: &Budget<'_>, claim: &Claim) -> Result<(), Error> {
    let _guard = lock(shared, budget).await;
    for _ in 0..ATTEMPTS {
        let mut ledger = Ledger::read(shared, budget).await?;
        let is_own = |reservation: &mut Value| reservation.text("id") == claim.id && is_create_of(reservation, claim);
        if ledger.reservations.extract_if(.., is_own).count() == 0 || ledger.write(shared, budget).await? {
            return Ok(());
        }
    }
    Err(contended(shared, budget))
}

/// Measures a budget and updates its ledger. Also returns when to do so again if reservations remain.
pub async fn settle(shared: &Shared, budget: &Budget<'_>) -> Result<(Usage, Option<Duration>), Error> {
    let watches = match budget.source {
        Source::Namespaces => None,
        _ => Some(budget.open_watches(shared).await?),
    };
    let _guard = lock(shared, budget).await;
    for _ in 0..ATTEMPTS {
        let mut ledger = Ledger::read(shared, budget).await?;
        let usage = ledger.measure(shared, budget, watches.as_deref()).await?;
        let is_needed = ledger.stored.is_some() || matches!(budget.source, Source::Global | Source::Custom(_));
        if !is_needed || ledger.write(shared, budget).await? {
            return Ok((usage, (!ledger.reservations.is_empty()).then_some(Duration::from_millis(500))));
        }
    }
    Err(contended(shared, budget))
}

/// Returns whether a stored ledger has reservations.
pub fn has_reservations(ledger: &Value) -> bool {
    !ledger.sub("status").sub("resourceQuota").list("reservations").is_empty()
}

/// The CustomQuotas of a namespace share its lock, so that they use at most one thread and one request at a time. Every other
/// ledger has a lock of its own.
async fn lock(shared: &Shared, budget: &Budget<'_>) -> OwnedMutexGuard<()> {
    match budget.owner.namespace() {
        "" => shared.ledger_locks.lock(&key(shared, budget)).await,
        namespace => shared.ledger_locks.lock(namespace).await,
    }
}

/// Remembers the response to a request that was sent at `time`.
fn remember(shared: &Shared, budget: &Budget<'_>, time: Instant, ledger: Value) {
    let mut known = shared.known_ledgers.lock();
    if known.len() >= REMEMBERED {
        known.clear();
    }
    known.insert(key(shared, budget), (time, ledger));
}

fn key(shared: &Shared, budget: &Budget<'_>) -> String {
    let (namespace, name) = budget.ledger_location(namespace(shared));
    format!("{namespace}/{name}")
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
        let (namespace, name) = budget.ledger_location(namespace(shared));
        let stored = shared.client.api(&LEDGERS).find(namespace, &name).await?;
        Ok(Ledger::new(shared, budget, stored))
    }

    fn new(shared: &Shared, budget: &Budget<'_>, stored: Option<Value>) -> Self {
        let stored = stored.filter(|stored| belongs_to(stored, budget));
        let state = stored.as_ref().unwrap_or(&Value::Null).sub("status").sub("resourceQuota");
        let namespaces: Vec<String> = state.strings("namespaces").into_iter().map(str::to_owned).collect();
        let observed = state.int("observedGeneration");
        // Administrators add namespaces without a reservation.
        let is_current = !budget.counts_namespaces()
            && observed == generation(budget.owner)
            && namespaces == budget.namespaces(&shared.tenancy);
        let (used, reservations) = (amounts(state.members("used")), state.list("reservations").to_vec());
        Ledger { stored, is_current, generation: observed, namespaces, used, reservations }
    }

    /// Returns [`Ledger::allocated_before`] from the newest measurement that this process can take.
    async fn recount(&mut self, shared: &Shared, budget: &Budget<'_>, claim: &Claim) -> Result<Amounts, Error> {
        if budget.counts_namespaces() {
            self.measure(shared, budget, None).await?;
        } else if let Some(watches) = budget.synced_watches(shared).await? {
            self.measure(shared, budget, Some(&watches)).await?;
        } else if !self.is_current {
            // A list may be ahead of the leader's watches, so it must not drop stored reservations.
            let mut listed = self.clone();
            listed.measure(shared, budget, None).await?;
            return Ok(listed.allocated_before(claim));
        }
        Ok(self.allocated_before(claim))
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

    /// Returns the usage to which a claim adds its increase. That includes an earlier write of the same object that is
    /// not measured yet, but not an earlier attempt at the same write.
    fn allocated_before(&self, claim: &Claim) -> Amounts {
        let mut total = self.allocated(&claim.id);
        add(&mut total, &excess(&self.merge(claim).1, &claim.delta));
        total
    }

    /// Returns the usage and the increase to reserve. Repeated and competing claims for one object reserve their maximum.
    fn merge(&self, claim: &Claim) -> (Amounts, Amounts) {
        let Some(earlier) = self.reservations.iter().find(|reservation| reservation.text("id") == claim.id) else {
            return (claim.usage.clone(), claim.delta.clone());
        };
        let (mut usage, mut delta) = (amounts(earlier.members("usage")), amounts(earlier.members("delta")));
        let growth = excess(&claim.usage, &usage);
        add(&mut usage, &growth);
        add(&mut delta, &growth);
        let missing = excess(&claim.delta, &delta);
        add(&mut delta, &missing);
        (usage, delta)
    }

    fn insert(&mut self, claim: &Claim, now: Timestamp) {
        let (usage, delta) = self.merge(claim);
        let earlier: Vec<Value> = self.reservations.extract_if(.., |earlier| earlier.text("id") == claim.id).collect();
        let mut reservation = map! {
            "id" => claim.id.as_str(), "objectRef" => claim.object.clone(), "usage" => to_map(&usage), "delta" => to_map(&delta),
            "createdAt" => rfc3339(now), "updatedAt" => rfc3339(now), "expiresAt" => rfc3339(now.checked_add(LIFETIME).unwrap_or(now)),
        };
        if claim.is_create && earlier.iter().all(|earlier| is_create_of(earlier, claim)) {
            reservation.insert(IS_CREATE, true);
        }
        self.reservations.push(reservation.into());
    }

    /// Stores the ledger. Returns false if the caller has to start over.
    async fn write(&self, shared: &Shared, budget: &Budget<'_>) -> Result<bool, Error> {
        let Some(stored) = &self.stored else { return create(shared, budget).await.map(|()| false) };
        let allocated = self.allocated("");
        let reserved = excess(&allocated, &self.used);
        let state = map! {
            "initialized" => true, "observedGeneration" => self.generation, "namespaces" => self.namespaces.clone(),
            "used" => to_map(&self.used), "reserved" => to_map(&reserved),
            "allocated" => to_map(&allocated), "reservations" => self.reservations.clone(),
        };
        if *stored.sub("status").members("resourceQuota") == state {
            return Ok(true);
        }
        let mut updated = stored.clone();
        updated.set_at(&["status", "resourceQuota"], state.into());
        if budget.is_custom() {
            // Capsule reports the amounts of a custom quota here.
            for (field, amounts) in [("reserved", &reserved), ("allocated", &allocated)] {
                updated.set_at(&["status", field], get(amounts, custom::AMOUNT).to_string().into());
            }
        }
        let time = Instant::now();
        let written = match shared.client.api(&LEDGERS).update_status(&updated).await {
            Err(error) if error.is_conflict() || error.is_not_found() => return Ok(false),
            written => written?,
        };
        remember(shared, budget, time, written);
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
    let is_included = |own: &Counted| excess(&amounts(reservation.members("usage")), &own.amounts).is_empty();
    if own.is_some_and(|own| reservation.flag(IS_CREATE) || own.is_finished || is_included(own)) {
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
        Some(_) if is_expired && ![namespace, ALL_NAMESPACES].iter().any(|it| usage.by_namespace.contains_key(*it)) => {
            Ok(true)
        }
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

fn is_create_of(reservation: &Value, claim: &Claim) -> bool {
    reservation.flag(IS_CREATE) && reservation.sub("objectRef").text("uid") == claim.object.text("uid")
}

/// The name of a custom quota's ledger has no digest, so Capsule, a user or an earlier quota may have left one.
fn belongs_to(ledger: &Value, budget: &Budget<'_>) -> bool {
    !budget.is_custom()
        || ledger.sub("spec").sub("targetRef").text("uid") == budget.owner.meta_str("uid")
            && ledger.label(labels::MANAGED_BY) == Some(labels::CONTROLLER)
}

/// Takes a step towards an empty ledger: deletes one that is in its way, or creates it, or its namespace.
async fn create(shared: &Shared, budget: &Budget<'_>) -> Result<(), Error> {
    let (resource, owner, api) = (budget.owner_resource(), budget.owner, shared.client.api(&LEDGERS));
    let (namespace, name) = budget.ledger_location(namespace(shared));
    if budget.is_custom()
        && let Some(other) = api.find(namespace, &name).await?.filter(|other| !belongs_to(other, budget))
    {
        // If the cache is behind, the ledger may be that of the quota's successor.
        let live = shared.client.api(&resource).find(owner.namespace(), owner.name()).await?;
        let is_current = live.is_some_and(|live| live.meta_str("uid") == owner.meta_str("uid"));
        return if is_current { delete_unchanged(&api, &other).await } else { Ok(()) };
    }
    let mut target =
        map! { "apiGroup" => GROUP, "kind" => &*resource.kind, "name" => owner.name(), "uid" => owner.meta_str("uid") };
    if resource.namespaced {
        target.insert("namespace", namespace);
    }
    let metadata = map! {
        "name" => name, "labels" => map! { labels::MANAGED_BY => labels::CONTROLLER },
        "ownerReferences" => vec![reference(&resource, owner)],
    };
    let ledger = map! { "apiVersion" => LEDGERS.api_version(), "kind" => &*LEDGERS.kind, "metadata" => metadata, "spec" => map! { "targetRef" => target } };
    match resource.namespaced {
        true => ignore_existing(api.create(namespace, &ledger.into()).await),
        false => create_internal(shared, &LEDGERS, &ledger.into()).await,
    }
}

/// Creates an object in the manager's [`namespace`] unless it exists. If the namespace is missing, creates that instead.
pub async fn create_internal(shared: &Shared, resource: &Resource, object: &Value) -> Result<(), Error> {
    let mut created = shared.client.api(resource).create(namespace(shared), object).await;
    if created.as_ref().is_err_and(Error::is_not_found) {
        let object =
            map! { "apiVersion" => "v1", "kind" => "Namespace", "metadata" => map! { "name" => namespace(shared) } };
        created = shared.client.api(&NAMESPACES).create("", &object.into()).await;
    }
    ignore_existing(created)
}

fn ignore_existing(created: Result<Value, Error>) -> Result<(), Error> {
    created.map(drop).or_else(|error| if error.is_already_exists() { Ok(()) } else { Err(error) })
}

/// Returns the namespace of all ledgers but those of CustomQuotas: that of the manager's ServiceAccount.
pub fn namespace(shared: &Shared) -> &str {
    split_account(&shared.user).map_or("capsule-system", |(namespace, _)| namespace)
}

fn fits(budget: &Budget<'_>, current: &Amounts, delta: &Amounts) -> bool {
    delta.iter().all(|(name, amount)| amount.plus(get(current, name)) <= get(&budget.hard, name))
}

fn contended(shared: &Shared, budget: &Budget<'_>) -> Error {
    Error::Content(format!(
        "failed to update QuantityLedger {}: too many concurrent updates; try again",
        key(shared, budget)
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

    fn stored(fixture: &[u8]) -> Ledger {
        let state = object::json::parse(fixture).unwrap().sub("status").sub("resourceQuota").clone();
        let (used, reservations) = (amounts(state.members("used")), state.list("reservations").to_vec());
        Ledger { stored: None, is_current: true, generation: 1, namespaces: Vec::new(), used, reservations }
    }

    fn claim(uid: &str, usage: &str, delta: &str, is_create: bool) -> Claim {
        let [usage, delta] = [usage, delta].map(|amount| amounts(&map! { custom::AMOUNT => amount }));
        let id = object_id("", "persistentvolumeclaims", "solar-a", "data");
        Claim { id, object: map! { "uid" => uid }.into(), usage, delta, is_create }
    }

    #[test]
    fn only_a_marked_reservation_of_the_same_create_can_be_released() {
        let (uid, marked) = ("6f1c2d9e", stored(include_bytes!("custom-ledger.fixture.json")));
        for (next, expected) in [
            (claim(uid, "5Gi", "5Gi", true), true),
            (claim("other", "5Gi", "5Gi", true), false),
            (claim(uid, "6Gi", "1Gi", false), false),
        ] {
            let mut ledger = marked.clone();
            ledger.insert(&next, Timestamp::UNIX_EPOCH);
            assert_eq!(is_create_of(&ledger.reservations[0], &next), expected);
        }
        let unmarked = stored(include_bytes!("ledger.fixture.json")).reservations.remove(0);
        assert!(!is_create_of(&unmarked, &claim(unmarked.sub("objectRef").text("uid"), "1", "1", true)));
    }

    #[test]
    fn an_update_adds_to_the_unmeasured_create_of_its_object_and_a_retry_does_not() {
        let ledger = stored(include_bytes!("custom-ledger.fixture.json"));
        let before = |claim| get(&ledger.allocated_before(&claim), custom::AMOUNT).to_string();
        assert_eq!(before(claim("6f1c2d9e", "8Gi", "3Gi", false)), "7Gi");
        assert_eq!(before(claim("other", "5Gi", "5Gi", true)), "2Gi");
    }
}
