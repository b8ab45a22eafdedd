//! The trackers of the Applications that were reconciled last. An Application often changes several times in a row.

use std::collections::VecDeque;

use crate::tracker::{Tracker, Trackers};

/// The limit on the size of all retained manifests, as [`budget::size`] measures it.
const MAX_BYTES: usize = 4 << 20;
/// The size that is assumed for a tracker apart from its manifests.
const OVERHEAD: usize = 4 << 10;

/// Trackers by Application, oldest first, each with its size.
#[derive(Default)]
pub(super) struct RecentTrackers {
    all: VecDeque<(String, Vec<Tracker>, usize)>,
    bytes: usize,
}

impl RecentTrackers {
    /// Removes and returns the trackers of an Application. They may be outdated.
    pub fn take(&mut self, key: &str) -> Option<Vec<Tracker>> {
        let (_, trackers, bytes) = self.all.remove(self.all.iter().rposition(|(known, ..)| known == key)?)?;
        self.bytes -= bytes;
        Some(trackers)
    }

    /// Retains the trackers of an Application, which must be exactly as they are stored.
    pub fn put(&mut self, key: &str, Trackers { root, current, history, component_revisions }: Trackers) {
        self.take(key);
        let all = history.into_iter().chain(current).chain(root).chain(component_revisions);
        let trackers: Vec<Tracker> = all.filter(Tracker::is_stored).collect();
        let manifests = trackers.iter().flat_map(|tracker| &tracker.entries).filter_map(|entry| entry.raw.as_ref());
        let bytes = OVERHEAD + manifests.map(budget::size).sum::<usize>();
        if bytes > MAX_BYTES {
            return;
        }
        self.all.push_back((key.to_owned(), trackers, bytes));
        self.bytes += bytes;
        while self.bytes > MAX_BYTES
            && let Some((_, _, bytes)) = self.all.pop_front()
        {
            self.bytes -= bytes;
        }
    }
}
