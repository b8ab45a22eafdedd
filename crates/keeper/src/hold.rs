//! Passes the items that a run would prune through the deletion guard.

use std::collections::HashMap;

use object::{Value, map};

use crate::identity::ObjectKey;
use crate::item::Item;
use crate::plan::{Heirs, Release};
use crate::policy::Deletion;
use crate::promise;
use crate::prune::{Candidate, Cause, Guard, Reason, Verdict};
use crate::run::{Work, manager};
use crate::turns::in_turns;

/// The start of the message of a held item. The reason and the UID follow. Release 0.3.0 stored only this message, and a
/// CRD from Capsule prunes the field, so its format must not change.
const HELD: &str = "deletion is held (";

/// A deletion that the guard holds until a user decides. It is stored in `status.hold` of an inventory's entry.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Hold {
    /// Why it is held.
    pub reason: Reason,
    /// The UID of the object.
    pub uid: String,
}

/// The held deletions of an inventory.
pub type Holds = HashMap<ObjectKey, Hold>;

impl Hold {
    /// Reads the hold of an entry of `processedItems`.
    pub fn read(entry: &Value) -> Option<Self> {
        let field = |key| entry.str_at(&["status", "hold", key]);
        let message = || entry.str_at(&["status", "message"])?.strip_prefix(HELD)?.split_once(')');
        let (reason, uid) = field("reason").zip(field("uid")).or_else(|| message()?.0.split_once(", UID "))?;
        Some(Hold { reason: Reason::read(reason), uid: uid.to_owned() })
    }

    /// Adds the hold to an entry of `processedItems`.
    pub fn write(&self, entry: &mut Value) {
        entry.set_at(&["status", "hold"], map! { "reason" => self.reason.name(), "uid" => self.uid.as_str() }.into());
    }
}

/// Whether the release of an item may delete its object.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Clearance {
    /// The guard allows that, or does not apply.
    MayDelete,
    /// No deletion was planned when the guard looked. If an heir has left since, the guard decides in the next run.
    Unjudged,
}

impl Clearance {
    /// Clears all of `items` for deletion.
    pub fn all(items: Vec<Item>) -> Vec<(Item, Clearance)> {
        items.into_iter().map(|item| (item, Clearance::MayDelete)).collect()
    }
}

impl Work<'_> {
    /// Splits unwanted items into those to release and those that are held, and updates `holds`. `inventory` is the
    /// number of items before the run.
    pub async fn screen(
        &self,
        guard: &Guard,
        unwanted: Vec<Item>,
        holds: &mut Holds,
        inventory: usize,
    ) -> (Vec<(Item, Clearance)>, Vec<Item>) {
        if !guard.has_limits() && holds.is_empty() {
            return (Clearance::all(unwanted), Vec::new());
        }
        let (mut released, mut doomed) = (Vec::new(), Vec::<(Item, Value)>::new());
        let known = &*holds;
        let inspect = |item: Item| async move {
            let object = match self.plan_release(&item, &manager(self.parent, &item)).await {
                Ok(planned) if matches!(planned.release, Release::Delete { .. }) => planned.live,
                // A decision about a held object applies even while an heir is awaited.
                Ok(planned) if planned.heirs == Heirs::Waiting && known.contains_key(&item.identity.object()) => {
                    planned.live.filter(|_| matches!(planned.release, Release::Wait(_)))
                }
                Ok(_) => None,
                // The next request may succeed, and delete it.
                Err(_) => Some(item.identity.to_object()),
            };
            (item, object)
        };
        let items = unwanted.into_iter().map(|item| (item.tenant.clone(), item));
        in_turns(items, self.keeper.shared.options.width.max(1), inspect, |(item, object)| match object {
            Some(object) => doomed.push((item, object)),
            None => released.push((item, Clearance::Unjudged)),
        })
        .await;
        let candidates = doomed.iter().map(|(item, object)| Candidate {
            cluster: "",
            key: item.identity.object(),
            uid: object.meta_str("uid"),
            object,
            cause: holds.get(&item.identity.object()).map_or(Cause::Edit, |hold| Cause::Held(hold.reason)),
        });
        let verdicts = guard.decide(&candidates.collect::<Vec<_>>(), &[], inventory);
        let mut held = Vec::new();
        for ((mut item, object), verdict) in doomed.into_iter().zip(verdicts) {
            let (key, uid) = (item.identity.object(), object.meta_str("uid"));
            holds.remove(&key);
            match verdict {
                Verdict::Delete => released.push((item, Clearance::MayDelete)),
                Verdict::Release => {
                    item.state.policy.get_or_insert_default().deletion = Deletion::Orphan;
                    released.push((item, Clearance::Unjudged));
                }
                Verdict::Hold(reason) => {
                    item.state.ready = None;
                    item.state.message = format!("{HELD}{}, UID {uid}): {reason}", reason.name());
                    holds.insert(key, Hold { reason, uid: uid.to_owned() });
                    held.push((item, object));
                }
            }
        }
        (released, self.observe_promises(held).await)
    }

    /// Records who has promised to keep held objects. They may be deleted long after such a declaration has vanished.
    async fn observe_promises(&self, held: Vec<(Item, Value)>) -> Vec<Item> {
        let mut items = Vec::with_capacity(held.len());
        let observe = |(mut item, object): (Item, Value)| async move {
            match self.declarers(&item, &object).await {
                Ok(declarers) => promise::observe(&mut item, &declarers),
                Err(error) => {
                    tracing::warn!(object = %item.identity, %error, "failed to find who declares a held object")
                }
            }
            item
        };
        let held = held.into_iter().map(|held| (held.0.tenant.clone(), held));
        in_turns(held, self.keeper.shared.options.width.max(1), observe, |item| items.push(item)).await;
        items
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_hold_is_read_from_its_field_or_from_the_message_of_an_earlier_release() {
        let stored = object::json::parse(include_bytes!("hold.fixture.json")).unwrap();
        let entries = stored.as_array().unwrap();
        let hold = |reason, uid: &str| Some(Hold { reason, uid: uid.to_owned() });
        let holds: Vec<_> = entries.iter().map(Hold::read).collect();
        assert_eq!(holds, [hold(Reason::NeedsConfirmation, "0b6e"), hold(Reason::LimitExceeded, "7c1f"), None]);
        let mut written = Item::read(&entries[1]).unwrap().to_value();
        holds[1].as_ref().unwrap().write(&mut written);
        assert_eq!(written, entries[1]);
    }
}
