//! Passes the items that a run would prune through the deletion guard.

use object::Value;

use crate::item::Item;
use crate::keeper::{Work, manager};
use crate::plan::Release;
use crate::policy::Deletion;
use crate::prune::{Candidate, Cause, Guard, Reason, Verdict};
use crate::turns::in_turns;

/// The start of the message of a held item. The reason and the UID follow.
const HELD: &str = "deletion is held (";

impl Item {
    /// Returns the reason and the object's UID if the deletion guard holds this item.
    #[doc(hidden)]
    pub fn hold(&self) -> Option<(Reason, &str)> {
        let (reason, uid) = self.state.message.strip_prefix(HELD)?.split_once(')')?.0.split_once(", UID ")?;
        Some((Reason::read(reason), uid))
    }
}

impl Work<'_> {
    /// Splits unwanted items into those to release and those that are held. `inventory` is the number of items before the run.
    pub async fn screen(&self, guard: &Guard, unwanted: Vec<Item>, inventory: usize) -> (Vec<Item>, Vec<Item>) {
        if !guard.has_limits() && unwanted.iter().all(|item| item.hold().is_none()) {
            return (unwanted, Vec::new());
        }
        let (mut released, mut doomed) = (Vec::new(), Vec::<(Item, Value)>::new());
        let inspect = |item: Item| async move {
            let object = match self.plan_release(&item, &manager(self.parent, &item)).await {
                Ok(planned) if matches!(planned.release, Release::Delete { .. }) => planned.live,
                Ok(_) => None,
                // The next request may succeed, and delete it.
                Err(_) => Some(item.identity.to_object()),
            };
            (item, object)
        };
        let items = unwanted.into_iter().map(|item| (item.tenant.clone(), item));
        in_turns(items, self.keeper.shared.options.width.max(1), inspect, |(item, object)| match object {
            Some(object) => doomed.push((item, object)),
            None => released.push(item),
        })
        .await;
        let candidates = doomed.iter().map(|(item, object)| Candidate {
            cluster: "",
            key: item.identity.object(),
            uid: object.meta_str("uid"),
            object,
            cause: item.hold().map_or(Cause::Edit, |(reason, _)| Cause::Held(reason)),
        });
        let verdicts = guard.decide(&candidates.collect::<Vec<_>>(), &[], inventory);
        let mut held = Vec::new();
        for ((mut item, object), verdict) in doomed.into_iter().zip(verdicts) {
            match verdict {
                Verdict::Delete => released.push(item),
                Verdict::Release => {
                    item.state.policy.get_or_insert_default().deletion = Deletion::Orphan;
                    released.push(item);
                }
                Verdict::Hold(reason) => {
                    item.state.ready = None;
                    item.state.message = format!("{HELD}{}, UID {}): {reason}", reason.name(), object.meta_str("uid"));
                    held.push(item);
                }
            }
        }
        (released, held)
    }
}
