//! Repeated writes without effect: no-op writes, conflicts, and creates of an object that exists.

use super::Call;
use super::activity::Activity;
use super::finding::{Kind, Symptom};
use super::series::{Series, find_or_push};
use crate::analysis::client::{ClientId, Identity};
use crate::analysis::faults::is_injected_error;

/// The ineffective writes to one object.
#[derive(Default)]
pub(super) struct Retries {
    /// The number of times that the object has changed.
    changes: u64,
    retries: Vec<Retry>,
}

struct Retry {
    kind: Kind,
    client: ClientId,
    identity: Identity,
    series: Series,
    /// The number of attempts since the client last changed the object.
    unresolved: u64,
}

impl Retries {
    /// Counts a write that changed nothing.
    pub fn unchanged(&mut self, call: Call<'_>, activity: &Activity) {
        self.resolve(call, |kind| kind == Kind::RepeatedConflict);
        // Deleting a terminating object again is the usual way to wait for it.
        if matches!(call.request.verb.as_str(), "update" | "patch") && !is_excused(call, activity) {
            self.repeat(Kind::NoOpWrite, call, activity.changes());
        }
    }

    /// Counts a 409.
    pub fn rejected(&mut self, call: Call<'_>, activity: &Activity) {
        let request = call.request;
        if request.dry_run || is_excused(call, activity) {
            return;
        }
        match request.reason.as_str() {
            "Conflict" if !request.name.is_empty() => self.repeat(Kind::RepeatedConflict, call, self.changes),
            // Suites create their namespace before each test, and ignore this error.
            "AlreadyExists" if request.resource != "namespaces" => {
                self.repeat(Kind::RepeatedCreate, call, activity.changes())
            }
            _ => {}
        }
    }

    /// Counts a change of the object.
    pub fn changed(&mut self, call: Call<'_>) {
        self.changes += 1;
        self.resolve(call, |_| true);
    }

    pub fn symptoms(&self, threshold: u64) -> impl Iterator<Item = Symptom> {
        self.retries.iter().filter_map(move |retry| {
            // Conflicts with other writers are normal, as long as the client eventually succeeds.
            let unresolved = if retry.kind == Kind::RepeatedConflict { retry.unresolved } else { 0 };
            let count = retry.series.peak.max(unresolved);
            (count >= threshold).then(|| Symptom::new(retry.kind, retry.client, count))
        })
    }

    fn repeat(&mut self, kind: Kind, Call { client, identity, .. }: Call<'_>, causes: u64) {
        let retry = find_or_push(
            &mut self.retries,
            |retry| retry.kind == kind && retry.client == client,
            || Retry { kind, client, identity, series: Series::default(), unresolved: 0 },
        );
        retry.series.repeat(causes);
        retry.unresolved += 1;
    }

    fn resolve(&mut self, call: Call<'_>, is_resolved: impl Fn(Kind) -> bool) {
        for retry in self.retries.iter_mut().filter(|retry| retry.identity == call.identity && is_resolved(retry.kind))
        {
            retry.series.interrupt();
            retry.unresolved = 0;
        }
    }
}

fn is_excused(call: Call<'_>, activity: &Activity) -> bool {
    is_injected_error(call.request) || activity.has_stale_cache(call)
}
