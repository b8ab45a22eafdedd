//! The QuantityLedger of a budget: measured usage plus reservations for writes that were admitted since.
//!
//! The sum never understates the real usage. A measurement is taken after the ledger is read and is stored with that
//! resource version, and it drops only the reservations whose objects it counted, or that have expired. A request is
//! rejected only after a fresh measurement, so deleting an object frees its share immediately.

use super::usage::{Amounts, Usage, add, amounts, excess, get, to_map};
use super::{Budget, Source};
use crate::api::subject::split_account;
use crate::api::{GROUP, LEDGERS, labels};
use crate::generated::reference;
use crate::shared::Shared;
use client::resources::NAMESPACES;
use client::{Error, Queue, Resource};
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

/// A write that increases usage.
pub struct Claim {
    /// See [`object_id`](super::usage::object_id).
    pub id: String,
    /// The reservation's `objectRef`.
    pub object: Value,
    /// The object's usage after the write.
    pub usage: Amounts,
    /// The increase.
    pub delta: Amounts,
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
    let _guard = shared.ledger_locks.lock(budget.owner.name()).await;
    for _ in 0..ATTEMPTS {
        let mut ledger = Ledger::read(shared, budget).await?;
        if !ledger.is_current || !fits(budget, &ledger.allocated(&claim.id), &claim.delta) {
            let usage = ledger.measure(shared, budget).await?;
            // The server responds with AlreadyExists.
            if claim.is_create && usage.by_object.contains_key(&claim.id) {
                return Ok(Reservation::Granted);
            }
        }
        let current = ledger.allocated(&claim.id);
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
    let _guard = shared.ledger_locks.lock(budget.owner.name()).await;
    for _ in 0..ATTEMPTS {
        let mut ledger = Ledger::read(shared, budget).await?;
        let usage = ledger.measure(shared, budget).await?;
        let is_needed = ledger.stored.is_some() || budget.source == Source::Global;
        if !is_needed || ledger.write(shared, budget).await? {
            return Ok((usage, (!ledger.reservations.is_empty()).then_some(Duration::from_millis(500))));
        }
    }
    Err(contended(budget))
}

/// Drops the reservation of an object that is being deleted, in case no measurement has seen the object yet.
pub async fn settle_object(shared: &Shared, budget: &Budget<'_>, id: &str) -> Result<(), Error> {
    if Ledger::read(shared, budget).await?.reservations.iter().any(|reservation| reservation.text("id") == id) {
        settle(shared, budget).await?;
    }
    Ok(())
}

/// Opens a cache that enqueues the owner of each ledger that has reservations.
pub fn watch(shared: &Shared, tenants: Queue, global_quotas: Queue) -> Arc<client::Cache> {
    let selection = client::cache::Selection { namespace: namespace(shared).to_owned(), ..Default::default() };
    let cache = client::Cache::open(shared.client.api(&LEDGERS), selection);
    cache.subscribe(move |change| {
        let target = change.object().sub("spec").sub("targetRef");
        if !change.object().sub("status").sub("resourceQuota").list("reservations").is_empty() {
            let queue = if target.text("kind") == "Tenant" { &tenants } else { &global_quotas };
            queue.after(target.text("name").to_owned(), Duration::from_millis(50));
        }
    });
    cache
}

struct Ledger {
    stored: Option<Value>,
    /// Whether `used` was measured for the present limits and namespaces.
    is_current: bool,
    namespaces: Vec<String>,
    used: Amounts,
    reservations: Vec<Value>,
}

impl Ledger {
    async fn read(shared: &Shared, budget: &Budget<'_>) -> Result<Self, Error> {
        let stored = shared.client.api(&LEDGERS).find(namespace(shared), &budget.ledger_name()).await?;
        let state = stored.as_ref().unwrap_or(&Value::Null).sub("status").sub("resourceQuota");
        let namespaces = budget.namespaces(&shared.tenancy);
        // Administrators add namespaces without a reservation, and annotations do not change the generation.
        let is_current = matches!(budget.source, Source::Global | Source::Item(_))
            && state.int("observedGeneration") == generation(budget.owner)
            && state.strings("namespaces") == namespaces;
        let (used, reservations) = (amounts(state.members("used")), state.list("reservations").to_vec());
        Ok(Ledger { stored, is_current, namespaces, used, reservations })
    }

    async fn measure(&mut self, shared: &Shared, budget: &Budget<'_>) -> Result<Usage, Error> {
        let now = shared.now();
        let usage = budget.measure(shared, &self.namespaces).await?;
        self.reservations.retain(|reservation| {
            let counted = usage.by_object.get(reservation.text("id"));
            let is_counted =
                counted.is_some_and(|counted| excess(&amounts(reservation.members("usage")), counted).is_empty());
            !is_counted && reservation.text("expiresAt").parse().is_ok_and(|expiry: Timestamp| expiry > now)
        });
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
            "initialized" => true, "observedGeneration" => generation(budget.owner), "namespaces" => self.namespaces.clone(),
            "used" => to_map(&self.used), "reserved" => to_map(&excess(&allocated, &self.used)),
            "allocated" => to_map(&allocated), "reservations" => self.reservations.clone(),
        };
        if *stored.sub("status").members("resourceQuota") == state {
            return Ok(true);
        }
        let mut updated = stored.clone();
        updated.set_at(&["status", "resourceQuota"], state.into());
        match shared.client.api(&LEDGERS).update_status(&updated).await {
            Err(error) if error.is_conflict() || error.is_not_found() => Ok(false),
            written => written.map(|_| true),
        }
    }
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
