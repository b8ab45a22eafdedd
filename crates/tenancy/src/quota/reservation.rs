//! A reservation in a ledger: the write that it is for, and when it is no longer needed.

use super::ALL_NAMESPACES;
use super::ledger::LIFETIME;
use super::usage::{Counted, Usage, object_id};
use crate::api::amounts::{Amounts, add, excess};
use crate::api::ledger::{ObjectRef, Reservation};
use crate::shared::Shared;
use crate::shared::watches::Watch;
use client::Error;
use jiff::Timestamp;
use runtime::status::rfc3339;
use std::sync::Arc;

/// A write that increases usage.
#[derive(Clone)]
pub struct Claim {
    /// See [`object_id`].
    pub id: String,
    pub object: ObjectRef,
    /// The object's usage after the write.
    pub usage: Amounts,
    /// The increase.
    pub delta: Amounts,
    pub write: Write,
}

/// How a write relates to the stored object.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Write {
    /// It creates the object with the claim's UID.
    Create,
    /// It can be stored only while the object has this resource version.
    Update(u64),
    /// The request has no UID or no numeric resource version.
    Unknown,
}

impl Claim {
    /// Returns whether the object belongs to a resource, given as `GROUP/PLURAL`.
    pub(super) fn is_of(&self, resource: &str) -> bool {
        self.id.strip_prefix(resource).is_some_and(|rest| rest.starts_with('/'))
    }

    /// Returns the usage and the increase to reserve. Repeated and competing claims for one object reserve their maximum.
    pub(super) fn merge(&self, earlier: Option<&Reservation>) -> (Amounts, Amounts) {
        let Some(earlier) = earlier else { return (self.usage.clone(), self.delta.clone()) };
        let (mut usage, mut delta) = (earlier.usage.clone(), earlier.delta.clone());
        let growth = excess(&self.usage, &usage);
        add(&mut usage, &growth);
        add(&mut delta, &growth);
        let missing = excess(&self.delta, &delta);
        add(&mut delta, &missing);
        (usage, delta)
    }

    /// Returns the reservation that replaces the `earlier` one for the same object.
    pub(super) fn to_reservation(&self, earlier: Option<&Reservation>, now: Timestamp) -> Reservation {
        let (usage, delta) = self.merge(earlier);
        // The object of an update exists, so an earlier create of its name is over.
        let base = match self.write {
            Write::Update(version) => Some(earlier.and_then(base_version).map_or(version, |it| it.max(version))),
            Write::Create | Write::Unknown => None,
        };
        Reservation {
            id: self.id.clone(),
            object_ref: self.object.clone(),
            usage,
            delta,
            created_at: rfc3339(now),
            updated_at: rfc3339(now),
            expires_at: rfc3339(now.checked_add(LIFETIME).unwrap_or(now)),
            is_create: self.write == Write::Create && earlier.is_none_or(|earlier| self.is_alone_in(earlier)),
            base_version: base.map(|version| version.to_string()),
            is_merged: base.is_some() && earlier.is_some(),
        }
    }

    /// Returns whether a reservation is for this write and no other.
    pub(super) fn is_alone_in(&self, reservation: &Reservation) -> bool {
        reservation.object_ref.uid == self.object.uid
            && match self.write {
                Write::Create => reservation.is_create,
                Write::Update(version) => base_version(reservation) == Some(version) && !reservation.is_merged,
                Write::Unknown => false,
            }
    }

    /// Returns whether a reservation is for this write, and otherwise only for earlier attempts at it.
    pub(super) fn is_last_in(&self, reservation: &Reservation) -> bool {
        reservation.object_ref.uid == self.object.uid
            && match self.write {
                Write::Create => base_version(reservation).is_none(),
                Write::Update(version) => {
                    base_version(reservation).is_none_or(|base| base == version)
                        && excess(&reservation.delta, &self.delta).is_empty()
                }
                Write::Unknown => false,
            }
    }
}

/// Returns whether a reservation is no longer needed: `usage` includes its write, or the write can no longer add usage.
pub(super) async fn is_settled(
    shared: &Shared,
    reservation: &Reservation,
    usage: &Usage,
    watches: &[Arc<Watch>],
    now: Timestamp,
) -> Result<bool, Error> {
    let Reservation { id, object_ref: ObjectRef { uid, namespace, name, .. }, .. } = reservation;
    let counted = usage.by_object.get(id);
    let own = counted.filter(|counted| is_for(reservation, counted));
    if own.is_some_and(|own| is_superseded(reservation, own)) {
        return Ok(true);
    }
    let is_expired = !reservation.expires_at.parse().is_ok_and(|expiry: Timestamp| expiry > now);
    // The server responds to such a create with AlreadyExists.
    let is_name_taken = counted.is_some() && own.is_none();
    let watch = watches.iter().find(|w| object_id(&w.resource.group, &w.resource.plural, namespace, name) == *id);
    match watch {
        None => Ok(is_expired || is_name_taken),
        Some(watch) if watch.was_deleted(uid) => Ok(true),
        // Its namespace has left the budget.
        Some(_)
            if is_expired
                && ![namespace.as_str(), ALL_NAMESPACES].iter().any(|it| usage.by_namespace.contains_key(*it)) =>
        {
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

/// Returns whether the measured version of a reservation's object is the result of its write, or a later one.
fn is_superseded(reservation: &Reservation, own: &Counted) -> bool {
    let is_past = match (base_version(reservation), own.resource_version.parse::<u64>()) {
        (Some(base), Ok(measured)) => measured > base,
        _ => excess(&reservation.usage, &own.amounts).is_empty(),
    };
    is_past || reservation.is_create || own.is_finished
}

/// Returns whether a reservation is for an object of its name. One without a UID is for any.
fn is_for(reservation: &Reservation, counted: &Counted) -> bool {
    reservation.object_ref.uid.is_empty() || reservation.object_ref.uid == counted.uid
}

fn base_version(reservation: &Reservation) -> Option<u64> {
    reservation.base_version.as_ref()?.parse().ok()
}

#[cfg(test)]
pub(super) mod tests {
    use super::*;
    use crate::api::ledger::State;

    const UID: &str = "6f1c2d9e";

    pub fn amount(text: &str) -> Amounts {
        super::super::custom::amounts(kinds::quantity::Quantity::parse(text).ok())
    }

    pub fn claim(name: &str, uid: &str, [usage, delta]: [&str; 2], write: Write) -> Claim {
        let [usage, delta] = [usage, delta].map(amount);
        let id = object_id("", "persistentvolumeclaims", "solar-a", name);
        Claim { id, object: ObjectRef { uid: uid.to_owned(), ..ObjectRef::default() }, usage, delta, write }
    }

    fn stored(fixture: &[u8]) -> Vec<Reservation> {
        State::of(&object::json::parse(fixture).unwrap()).reservations
    }

    fn counted(uid: &str, version: u64, text: &str) -> Counted {
        let amounts = amount(text);
        Counted { uid: uid.to_owned(), resource_version: version.to_string(), amounts, is_finished: false }
    }

    #[test]
    fn a_stored_reservation_with_a_uid_is_only_for_that_object() {
        let reservations = stored(include_bytes!("ledger.fixture.json"));
        for (uid, expected) in [("0b9d6a1e-3c47-4f0a-8e52-91c7d4a6f3b8", [true, true]), ("another", [false, true])] {
            assert_eq!(reservations.iter().map(|it| is_for(it, &counted(uid, 1, "1"))).collect::<Vec<_>>(), expected);
        }
    }

    #[test]
    fn a_reservation_that_another_write_shares_cannot_be_released() {
        let create = stored(include_bytes!("custom-ledger.fixture.json")).remove(0);
        let update = claim("data", UID, ["6Gi", "1Gi"], Write::Update(7));
        for (next, earlier, [is_alone, is_last]) in [
            (claim("data", UID, ["5Gi", "5Gi"], Write::Create), Some(&create), [true, true]),
            (claim("data", "other", ["5Gi", "5Gi"], Write::Create), Some(&create), [false, true]),
            (update.clone(), Some(&create), [false, false]),
            (update.clone(), None, [true, true]),
            (update.clone(), Some(&update.to_reservation(None, Timestamp::UNIX_EPOCH)), [false, true]),
        ] {
            let reservation = next.to_reservation(earlier, Timestamp::UNIX_EPOCH);
            assert_eq!([next.is_alone_in(&reservation), next.is_last_in(&reservation)], [is_alone, is_last]);
        }
        let unmarked = stored(include_bytes!("ledger.fixture.json")).remove(0);
        assert!(!claim("a", &unmarked.object_ref.uid, ["1", "1"], Write::Create).is_alone_in(&unmarked));
    }

    #[test]
    fn any_later_version_supersedes_an_update() {
        let mut reservation = stored(include_bytes!("update-ledger.fixture.json")).remove(0);
        for (version, amount, expected) in [(70, "5", false), (71, "1", false), (72, "5", true), (73, "1", true)] {
            assert_eq!(is_superseded(&reservation, &counted(UID, version, amount)), expected, "{version}");
        }
        // A delayed request for an older version does not lower the base.
        let delayed = claim("web", UID, ["2", "1"], Write::Update(60));
        assert_eq!(base_version(&delayed.to_reservation(Some(&reservation), Timestamp::UNIX_EPOCH)), Some(71));
        reservation.base_version = None;
        assert!(is_superseded(&reservation, &counted(UID, 72, "5")));
        assert!(!is_superseded(&reservation, &counted(UID, 73, "1")));
    }
}
