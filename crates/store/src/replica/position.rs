//! Reads for callers that derive their own state from the replica and update it incrementally.

use std::sync::Arc;

use super::Replica;
use crate::{Entry, Event, Key, ListOptions, Range, Revision};

/// A point in a replica's history.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Position {
    /// The number of resets so far. After a reset, the same revision can stand for different data.
    pub epoch: u64,
    /// The revision.
    pub revision: Revision,
}

/// The methods that take a [`Position`] return `None` if it is not in the retained history.
impl Replica {
    /// Returns the current position.
    pub fn position(&self) -> Position {
        let space = self.space.read();
        Position { epoch: space.epoch, revision: space.current() }
    }

    /// Returns the current position and the events in `range` since `since`, oldest first.
    pub fn events_since(&self, range: &Range, since: Position) -> Option<(Position, Vec<Arc<Event>>)> {
        let space = self.space.read();
        let events = space.events_after(space.retained(since)?).filter(|event| range.contains(&event.key));
        Some((Position { revision: space.current(), ..since }, events.cloned().collect()))
    }

    /// Returns all entries of `range` at a position.
    pub fn list_at(&self, range: &Range, at: Position) -> Option<Vec<Entry>> {
        let space = self.space.read();
        let options = ListOptions { at: Some(space.retained(at)?), ..ListOptions::default() };
        Some(space.list(range, &options).ok()?.entries)
    }

    /// Returns the entries of those `keys` that exist at a position.
    pub fn get_all(&self, keys: &[Key], at: Position) -> Option<Vec<Entry>> {
        let space = self.space.read();
        let at = space.retained(at)?;
        Some(keys.iter().filter_map(|key| space.get(key, Some(at)).ok()?).collect())
    }

    /// Returns whether `range` has a key after `key` at a position.
    pub fn has_key_after(&self, range: &Range, key: &str, at: Position) -> Option<bool> {
        let space = self.space.read();
        Some(space.visible(range, Some(key), space.retained(at)?).next().is_some())
    }
}
