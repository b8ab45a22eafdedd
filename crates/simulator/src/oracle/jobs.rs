//! An Application's Job runs once per version, and once per restart.

use super::{Facts, Invariant};
use crate::id::{Id, label};
use crate::scenario::Operation;
use crate::state::Commit;
use crate::user::Accepted;
use std::collections::BTreeMap;

#[derive(Default)]
pub struct Jobs {
    /// For each Application, the operations that can still start a run.
    requested: BTreeMap<Id, Requests>,
}

#[derive(Default)]
struct Requests {
    /// The number of times that each release was applied.
    releases: BTreeMap<String, u32>,
    /// Restarts and rollbacks, which can run any release.
    others: u32,
}

impl Invariant for Jobs {
    fn operation(&mut self, _: &Facts, operation: &Operation, _: &Accepted) {
        let requests = self.requested.entry(operation.id()).or_default();
        match operation {
            Operation::Apply(object) | Operation::Sync(object) => {
                *requests.releases.entry(label(object, "release").to_owned()).or_default() += 1;
            }
            Operation::Restart(_) | Operation::Rollback(_) => requests.others += 1,
            _ => {}
        }
    }

    fn commit(&mut self, &Facts { report, .. }: &Facts, commit: &Commit) {
        let Commit { id, before: None, after: Some(job) } = commit else { return };
        let application = label(job, "app.oam.dev/name");
        if id.kind != "Job" || application.is_empty() {
            return;
        }
        report.count("checked Job run");
        let release = job["metadata"]["annotations"]["release"].as_str().unwrap_or_default();
        let application =
            Id { kind: "Application".to_owned(), namespace: id.namespace.clone(), name: application.to_owned() };
        let Requests { releases, others } = self.requested.entry(application).or_default();
        let remaining = releases.get_mut(release).filter(|count| **count > 0).unwrap_or(others);
        match remaining.checked_sub(1) {
            Some(fewer) => *remaining = fewer,
            None => report.violate("repeated: Job", format!("{id} of release {release} ran again without a request")),
        }
    }

    fn recovered(&mut self, &Facts { state, .. }: &Facts) {
        self.requested.retain(|id, _| state.get(id).is_some_and(|it| it["status"]["workflow"]["finished"] != true));
    }
}
