//! Lets a parent decide again when a held object changes, for example when a user marks it to be kept. Other unfinished
//! releases are retried anyway.

use super::Index;
use crate::identity::ObjectKey;
use crate::seen::Seen;

impl Index {
    /// Returns a number that changes when a watch reports an object.
    pub fn last_report(&self, key: &ObjectKey) -> u64 {
        self.objects.get(key).map_or(0, |entry| entry.newest)
    }

    /// Records the state for which a deletion is held. `last_report` is from before that state was read.
    pub fn hold(&mut self, key: &ObjectKey, seen: Seen, last_report: u64) {
        let Some(entry) = self.objects.get_mut(key) else { return };
        entry.held = Some(Box::new(seen));
        if entry.newest != last_report {
            self.review_hold(key, None);
        }
    }

    /// Notifies the parents that hold an object, unless its `reported` state is known to make no difference.
    pub(super) fn review_hold(&mut self, key: &ObjectKey, reported: Option<&Seen>) {
        let Some(entry) = self.objects.get_mut(key) else { return };
        let is_outdated = |held: &Seen| reported.is_none_or(|it| it.is_after(held) && !it.differs_in_status_only(held));
        if entry.held.take_if(|held| is_outdated(held)).is_some() {
            for claim in entry.claims.iter().filter(|claim| claim.leaving.is_some()) {
                self.drifted.entry(claim.parent.clone()).or_default().insert(key.clone());
            }
        }
    }
}
