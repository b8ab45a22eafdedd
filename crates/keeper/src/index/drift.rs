//! Detects drift by comparing watch events and lists with the responses to the keeper's own writes.

use std::collections::BTreeSet;
use std::sync::Arc;

use jiff::Timestamp;

use super::{Entry, Index};
use crate::identity::{Kind, ObjectKey};
use crate::seen::Seen;

impl Index {
    /// Records the start of a write. Until its end, a watch event may be caused by it.
    pub fn write_begins(&mut self, key: &ObjectKey) {
        if let Some(entry) = self.objects.get_mut(key) {
            entry.has_drifted &= entry.writing > 0;
            entry.writing += 1;
        }
    }

    /// Records the end of a write with its response, or with `None` after an error. Returns whether the object may have changed.
    pub fn write_ends(&mut self, key: &ObjectKey, written: Option<Seen>, now: Timestamp) -> bool {
        let Some(entry) = self.objects.get_mut(key) else { return false };
        entry.writing = entry.writing.saturating_sub(1);
        let reported = entry.during_write.take();
        // The writer tries again, but it restores only its own fields. The other parents still depend on the watch.
        if written.is_none() && entry.claims.len() > 1 {
            entry.gone_during_write = None;
            return reported.map(|seen| self.saw(key, *seen, now)).is_some();
        }
        let is_newer =
            |reported: &Seen, written: &Seen| reported.is_after(written) && !reported.differs_in_status_only(written);
        let is_gone = entry.gone_during_write.take().is_some_and(|gone| match (&gone, &written) {
            // A deletion before the write does not count, because the write has created the object again.
            (Some(gone), Some(written)) => gone.is_after(written),
            (_, written) => written.is_some(),
        });
        let changed = match (&reported, &written) {
            (Some(reported), Some(written)) => is_gone || is_newer(reported, written),
            _ => is_gone,
        };
        entry.clean = match (reported, written) {
            // The status has changed since the response.
            (Some(reported), Some(written)) if reported.is_known_after(&written) == Some(true) => Some(*reported),
            (_, written) => written,
        };
        if changed {
            self.drift(key, now);
        }
        changed
    }

    /// Records the state that a watch reports for an object.
    pub fn saw(&mut self, key: &ObjectKey, seen: Seen, now: Timestamp) {
        self.review_hold(key, Some(&seen));
        let Some(entry) = self.objects.get_mut(key) else { return };
        entry.report(Some(&seen));
        if entry.writing > 0 {
            entry.during_write = Some(Box::new(seen));
            return;
        }
        let Some(clean) = &mut entry.clean else { return };
        if !seen.is_after(clean) {
            return;
        }
        if seen.differs_in_status_only(clean) {
            *clean = seen;
        } else {
            self.drift(key, now);
        }
    }

    /// Records that an object is gone, or has lost its labels. `last` is its final state, if that is known.
    pub fn lost(&mut self, key: &ObjectKey, last: Option<Seen>, now: Timestamp) {
        self.review_hold(key, None);
        let Some(entry) = self.objects.get_mut(key) else { return };
        entry.report(last.as_ref());
        // A later write has created the object again.
        if let (Some(clean), Some(last)) = (&entry.clean, &last)
            && clean.is_known_after(last) == Some(true)
        {
            return;
        }
        if entry.writing > 0 {
            entry.gone_during_write = Some(last.map(Box::new));
        }
        if entry.is_expected || entry.claims.iter().any(|claim| claim.content != 0) {
            self.drift(key, now);
        }
    }

    /// Records the start of a list of a kind.
    pub fn list_begins(&mut self, kind: &Kind) {
        self.of_kind(kind).for_each(|(_, entry)| entry.is_listed = false);
    }

    /// Records an object of the list that is in progress.
    pub fn found(&mut self, key: &ObjectKey, seen: Seen, now: Timestamp) {
        if let Some(entry) = self.objects.get_mut(key) {
            entry.is_listed = true;
        }
        self.saw(key, seen, now);
    }

    /// Records that a list has ended at `version`, where a watch continues. The objects that it lacked are lost, unless they
    /// have been written since.
    pub fn list_ends(&mut self, kind: &Kind, version: &str, now: Timestamp) {
        let missing: Vec<Arc<ObjectKey>> =
            self.of_kind(kind).filter(|(_, entry)| !entry.is_listed).map(|(key, _)| key.clone()).collect();
        if let Some(watched) = self.kinds.get_mut(&(kind.group.clone(), kind.kind.clone())) {
            watched.is_live = true;
        }
        for key in missing {
            self.lost(&key, Some(Seen::missing(version)), now);
        }
    }

    /// Records that the watch of a kind may have missed events.
    pub fn watch_is_lost(&mut self, kind: &Kind) {
        if let Some(watched) = self.kinds.get_mut(&(kind.group.clone(), kind.kind.clone())) {
            watched.is_live = false;
        }
    }

    fn of_kind<'a>(&'a mut self, kind: &'a Kind) -> impl Iterator<Item = (&'a Arc<ObjectKey>, &'a mut Box<Entry>)> {
        self.objects.iter_mut().filter(|(key, _)| key.group == kind.group && key.kind == kind.kind)
    }

    /// Notifies the parents of an object that has drifted. If another actor keeps reverting it, that is delayed.
    fn drift(&mut self, key: &ObjectKey, now: Timestamp) {
        let Some(entry) = self.objects.get_mut(key) else { return };
        (entry.clean, entry.has_drifted) = (None, true);
        // The first parent to repair the object restores only its own fields.
        entry.claims.iter_mut().for_each(|claim| claim.disturbed = true);
        if let Some(until) = entry.fight.as_ref().and_then(|fight| fight.until(now)) {
            self.delayed.entry(until).or_default().push(key.clone());
            return;
        }
        for claim in entry.claims.iter().filter(|claim| claim.leaving.is_none()) {
            self.drifted.entry(claim.parent.clone()).or_default().insert(key.clone());
        }
    }

    /// Reports the delayed drifts that are due, and returns when the next one is.
    pub fn due(&mut self, now: Timestamp) -> Option<Timestamp> {
        while let Some(first) = self.delayed.first_entry().filter(|first| *first.key() <= now) {
            for key in first.remove() {
                self.drift(&key, now);
            }
        }
        self.delayed.keys().next().copied()
    }

    /// Takes the next parent with drifted objects.
    pub fn next_drift(&mut self) -> Option<(Arc<str>, BTreeSet<ObjectKey>)> {
        self.drifted.pop_first()
    }
}
