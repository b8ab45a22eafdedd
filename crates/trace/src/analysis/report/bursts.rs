//! Evidence of an update loop that other activity on the server keeps interrupting.
//!
//! In a busy suite, some change that could explain a write is never far away. A loop still shows between those changes,
//! as a burst of writes that give the same fields ever new values. The phases of a reconciliation, in contrast, recur.

use crate::analysis::call::hash;
use crate::record::Change;

/// The number of writes, without a possible cause between them, that make a burst.
const LENGTH: u32 = 4;
/// The number of recent writes in which a value counts as recurring.
const MEMORY: usize = 16;

/// The bursts and all writes between two edits of an object.
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Tally {
    pub bursts: u64,
    pub writes: u64,
}

/// The bursts of one client on one object.
#[derive(Default)]
pub(super) struct Bursts {
    /// The greatest tally so far.
    pub peak: Tally,
    tally: Tally,
    length: u32,
    causes: u64,
    paths: u64,
    recent_values: Vec<u64>,
}

impl Bursts {
    /// Adds a write. `causes` is the running total of the events that can explain one.
    pub fn observe<'a>(&mut self, changes: impl Iterator<Item = &'a Change>, causes: u64) {
        let (paths, values) =
            changes.fold((0, 0), |(p, v), change| (hash(&(p, &change.path)), hash(&(v, &change.new))));
        let continues = causes == self.causes && paths == self.paths && !self.recent_values.contains(&values);
        (self.causes, self.paths) = (causes, paths);
        self.length = if continues { self.length.saturating_add(1) } else { 1 };
        self.tally.bursts += u64::from(self.length == LENGTH);
        self.tally.writes += 1;
        self.peak = self.peak.max(self.tally);
        if self.recent_values.len() == MEMORY {
            self.recent_values.remove(0);
        }
        self.recent_values.push(values);
    }

    /// Ends the current burst.
    pub fn interrupt(&mut self) {
        self.length = 0;
    }

    /// Starts a new tally, because an edit of the object explains the writes that follow.
    pub fn restart(&mut self) {
        (self.length, self.tally) = (0, Tally::default());
    }
}
