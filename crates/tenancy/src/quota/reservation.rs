//! A reservation in a ledger: the write that it is for, and when it is no longer needed.

use super::ALL_NAMESPACES;
use super::ledger::LIFETIME;
use super::usage::{Amounts, Counted, Usage, add, amounts, excess, object_id, to_map};
use crate::shared::Shared;
use crate::shared::watches::Watch;
use client::Error;
use jiff::Timestamp;
use kinds::read::Read;
use object::{Value, map};
use runtime::status::rfc3339;
use std::sync::Arc;

// Capsule's CRD prunes these three fields. A reservation without them is released later, and never earlier.
/// Marks a reservation that is for nothing but the create of the object with its UID.
const IS_CREATE: &str = "isCreate";
/// The newest resource version that one of the reserved updates replaces.
const BASE_VERSION: &str = "baseVersion";
/// Marks a reservation that combines an update with earlier writes.
const IS_MERGED: &str = "isMerged";

/// A write that increases usage.
#[derive(Clone)]
pub struct Claim {
    /// See [`object_id`].
    pub id: String,
    /// The reservation's `objectRef`.
    pub object: Value,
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
    pub(super) fn merge(&self, earlier: Option<&Value>) -> (Amounts, Amounts) {
        let Some(earlier) = earlier else { return (self.usage.clone(), self.delta.clone()) };
        let (mut usage, mut delta) = (amounts(earlier.members("usage")), amounts(earlier.members("delta")));
        let growth = excess(&self.usage, &usage);
        add(&mut usage, &growth);
        add(&mut delta, &growth);
        let missing = excess(&self.delta, &delta);
        add(&mut delta, &missing);
        (usage, delta)
    }

    /// Returns the reservation that replaces the `earlier` one for the same object.
    pub(super) fn to_reservation(&self, earlier: Option<&Value>, now: Timestamp) -> Value {
        let (usage, delta) = self.merge(earlier);
        let mut reservation = map! {
            "id" => self.id.as_str(), "objectRef" => self.object.clone(), "usage" => to_map(&usage), "delta" => to_map(&delta),
            "createdAt" => rfc3339(now), "updatedAt" => rfc3339(now), "expiresAt" => rfc3339(now.checked_add(LIFETIME).unwrap_or(now)),
        };
        match self.write {
            Write::Create if earlier.is_none_or(|earlier| self.is_alone_in(earlier)) => {
                reservation.insert(IS_CREATE, true);
            }
            // The object exists, so an earlier create of its name is over.
            Write::Update(version) => {
                let newest = earlier.and_then(base_version).map_or(version, |earlier| earlier.max(version));
                reservation.insert(BASE_VERSION, newest.to_string());
                if earlier.is_some() {
                    reservation.insert(IS_MERGED, true);
                }
            }
            Write::Create | Write::Unknown => {}
        }
        reservation.into()
    }

    /// Returns whether a reservation is for this write and no other.
    pub(super) fn is_alone_in(&self, reservation: &Value) -> bool {
        self.has_uid_of(reservation)
            && match self.write {
                Write::Create => reservation.flag(IS_CREATE),
                Write::Update(version) => base_version(reservation) == Some(version) && !reservation.flag(IS_MERGED),
                Write::Unknown => false,
            }
    }

    /// Returns whether a reservation is for this write, and otherwise only for earlier attempts at it.
    pub(super) fn is_last_in(&self, reservation: &Value) -> bool {
        self.has_uid_of(reservation)
            && match self.write {
                Write::Create => base_version(reservation).is_none(),
                Write::Update(version) => {
                    base_version(reservation).is_none_or(|base| base == version)
                        && excess(&amounts(reservation.members("delta")), &self.delta).is_empty()
                }
                Write::Unknown => false,
            }
    }

    fn has_uid_of(&self, reservation: &Value) -> bool {
        reservation.sub("objectRef").text("uid") == self.object.text("uid")
    }
}

/// Returns whether a reservation is no longer needed: `usage` includes its write, or the write can no longer add usage.
pub(super) async fn is_settled(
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
    if own.is_some_and(|own| is_superseded(reservation, own)) {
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

/// Returns whether the measured version of a reservation's object is the result of its write, or a later one.
fn is_superseded(reservation: &Value, own: &Counted) -> bool {
    let is_past = match (base_version(reservation), own.resource_version.parse::<u64>()) {
        (Some(base), Ok(measured)) => measured > base,
        _ => excess(&amounts(reservation.members("usage")), &own.amounts).is_empty(),
    };
    is_past || reservation.flag(IS_CREATE) || own.is_finished
}

/// Returns whether a reservation is for an object of its name. One without a UID is for any.
fn is_for(reservation: &Value, counted: &Counted) -> bool {
    let uid = reservation.sub("objectRef").text("uid");
    uid.is_empty() || counted.uid == uid
}

fn base_version(reservation: &Value) -> Option<u64> {
    reservation.text(BASE_VERSION).parse().ok()
}

#[cfg(test)]
pub(super) mod tests {
    use super::super::custom::AMOUNT;
    use super::*;

    const UID: &str = "6f1c2d9e";

    pub fn claim(name: &str, uid: &str, [usage, delta]: [&str; 2], write: Write) -> Claim {
        let [usage, delta] = [usage, delta].map(|amount| amounts(&map! { AMOUNT => amount }));
        let id = object_id("", "persistentvolumeclaims", "solar-a", name);
        Claim { id, object: map! { "uid" => uid }.into(), usage, delta, write }
    }

    fn stored(fixture: &[u8]) -> Vec<Value> {
        object::json::parse(fixture).unwrap().sub("status").sub("resourceQuota").list("reservations").to_vec()
    }

    fn counted(uid: &str, version: u64, amount: &str) -> Counted {
        let amounts = amounts(&map! { AMOUNT => amount });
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
        assert!(!claim("a", unmarked.sub("objectRef").text("uid"), ["1", "1"], Write::Create).is_alone_in(&unmarked));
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
        reservation.remove_at(&[BASE_VERSION]);
        assert!(is_superseded(&reservation, &counted(UID, 72, "5")));
        assert!(!is_superseded(&reservation, &counted(UID, 73, "1")));
    }
}
