//! Fair queuing among the keys of one priority.

use super::Lane;
use std::collections::{BTreeMap, HashMap, VecDeque};
use std::sync::Arc;

/// The keys that are ready, by lane.
pub(super) struct Lanes<K> {
    lanes: HashMap<Arc<str>, State<K>>,
    /// The lanes that have a key and may use another worker, in the order in which they are served.
    turns: VecDeque<Arc<str>>,
    len: usize,
    busy: usize,
}

/// A lane that has queued or running keys.
struct State<K> {
    /// The queued keys, by sequence number.
    keys: BTreeMap<u64, K>,
    busy: usize,
    width: usize,
    has_turn: bool,
}

impl<K> Default for Lanes<K> {
    fn default() -> Self {
        Lanes { lanes: HashMap::new(), turns: VecDeque::new(), len: 0, busy: 0 }
    }
}

impl<K> Lanes<K> {
    /// Returns the number of queued keys.
    pub fn len(&self) -> usize {
        self.len
    }

    /// Returns the number of keys that occupy a worker.
    pub fn busy(&self) -> usize {
        self.busy
    }

    /// Returns whether [`Lanes::pop`] would return a key.
    pub fn has_turn(&self) -> bool {
        !self.turns.is_empty()
    }

    pub fn push(&mut self, key: K, Lane { name, width }: Lane, sequence: u64) {
        let new = || State { keys: BTreeMap::new(), busy: 0, width, has_turn: false };
        let lane = self.lanes.entry(name.clone()).or_insert_with(new);
        lane.width = width.max(1);
        lane.keys.insert(sequence, key);
        self.len += 1;
        self.update(name);
    }

    /// Removes a queued key.
    pub fn remove(&mut self, name: &Arc<str>, sequence: u64) -> Option<K> {
        let lane = self.lanes.get_mut(name)?;
        let key = lane.keys.remove(&sequence)?;
        self.len -= 1;
        if lane.keys.is_empty() && std::mem::take(&mut lane.has_turn) {
            self.turns.retain(|other| other != name);
        }
        self.update(name.clone());
        Some(key)
    }

    /// Returns the next key with its lane, in which it occupies a worker until [`Lanes::free`].
    pub fn pop(&mut self) -> Option<(K, Arc<str>)> {
        let name = self.turns.pop_front()?;
        let lane = self.lanes.get_mut(&name)?;
        lane.has_turn = false;
        let (_, key) = lane.keys.pop_first()?;
        lane.busy += 1;
        self.busy += 1;
        self.len -= 1;
        self.update(name.clone());
        Some((key, name))
    }

    /// Frees a worker of a lane.
    pub fn free(&mut self, name: Arc<str>) {
        if let Some(lane) = self.lanes.get_mut(&name) {
            lane.busy = lane.busy.saturating_sub(1);
            self.busy = self.busy.saturating_sub(1);
            self.update(name);
        }
    }

    /// Schedules a lane if it can use a turn, or removes it if it is idle.
    fn update(&mut self, name: Arc<str>) {
        let Some(lane) = self.lanes.get_mut(&name) else { return };
        if lane.keys.is_empty() && lane.busy == 0 {
            self.lanes.remove(&name);
        } else if !lane.has_turn && !lane.keys.is_empty() && lane.busy < lane.width {
            lane.has_turn = true;
            self.turns.push_back(name);
        }
    }
}
