//! Long runs of writes to one object, regardless of their cause. They catch the loops that no detector recognizes.

use super::Call;
use super::series::{MAX_INTERVAL, REST};
use crate::analysis::call::hash;
use crate::analysis::client::{ClientId, Clients};
use crate::analysis::{Client, ObjectRef};
use serde::Serialize;
use std::collections::HashMap;

/// The number of streaks below which finished ones are not released.
const MIN_CAPACITY: usize = 1024;

/// An object that a client wrote many times without a pause. This is information, not a finding.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct BusyObject {
    /// The object. A name that ends in `*` stands for generated names.
    #[serde(flatten)]
    pub object: ObjectRef,
    /// The client.
    pub client: Client,
    /// The number of writes, including failed ones.
    pub writes: u64,
    /// The number of failed writes.
    pub failures: u64,
    /// The time from the first write to the last.
    pub seconds: f64,
    /// Whether the writes continued until the end of the server run.
    pub is_ongoing: bool,
}

#[derive(Clone, Copy)]
struct Streak {
    start: i64,
    end: i64,
    writes: u64,
    failures: u64,
}

/// The streaks of one run, by the hash of the client and the object. They outlast a deletion of the object.
#[derive(Default)]
pub(super) struct Streaks {
    current: HashMap<u64, Streak>,
    capacity: usize,
    longest: HashMap<u64, (ObjectRef, ClientId, Streak)>,
}

impl Streaks {
    /// Counts a write, and returns whether its streak has at least `minimum` writes.
    pub fn count(&mut self, call: Call<'_>, object: &ObjectRef, minimum: u64) -> bool {
        let (key, time) = (hash(&(call.identity, object)), call.request.time);
        let is_current = |streak: &Streak| time.saturating_sub(streak.end) <= MAX_INTERVAL;
        if self.current.len() >= self.capacity {
            self.current.retain(|_, streak| is_current(streak));
            self.capacity = MIN_CAPACITY.max(self.current.len() * 2);
        }
        let new = Streak { start: time, end: time, writes: 0, failures: 0 };
        let streak = self.current.entry(key).or_insert(new);
        if !is_current(streak) {
            *streak = new;
        }
        streak.end = streak.end.max(time);
        streak.writes += 1;
        streak.failures += u64::from(call.request.code >= 400);
        if streak.writes < minimum {
            return false;
        }
        let (_, _, longest) = self.longest.entry(key).or_insert_with(|| (object.clone(), call.client, *streak));
        if streak.writes > longest.writes {
            *longest = *streak;
        }
        true
    }

    /// Returns the long streaks of the selected clients, in a run that ended at the time `end`.
    pub fn finish(self, end: i64, clients: &Clients<'_>) -> impl Iterator<Item = BusyObject> {
        let selected = self.longest.into_values().filter(|(_, client, _)| clients.selects(&[*client]));
        selected.map(move |(object, client, streak)| BusyObject {
            object,
            client: clients.describe(clients.identity(client)),
            writes: streak.writes,
            failures: streak.failures,
            seconds: streak.end.saturating_sub(streak.start) as f64 / 1e6,
            is_ongoing: end.saturating_sub(streak.end) < REST,
        })
    }
}
