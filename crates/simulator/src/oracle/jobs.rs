//! An Application's Job runs once per version, and once per restart.

use super::{Facts, Invariant};
use crate::id::{APPLICATION, HOOK, Id, annotation, condition, label};
use crate::scenario::Operation;
use crate::state::Commit;
use crate::user::Accepted;
use std::collections::{BTreeMap, BTreeSet};

#[derive(Default)]
pub struct Jobs {
    /// For each Application, the operations that can still start a run.
    requested: BTreeMap<Id, Requests>,
    /// The Jobs whose last run has not completed.
    incomplete: BTreeSet<Id>,
    /// Those that were so at the time of a restore, which runs them again.
    interrupted: BTreeSet<Id>,
}

#[derive(Default)]
struct Requests {
    /// The number of times that each release was applied.
    releases: BTreeMap<String, u32>,
    /// Restarts and rollbacks, which can run any release.
    others: u32,
}

impl Invariant for Jobs {
    fn operation(&mut self, _: &Facts, operation: &Operation, accepted: &Accepted) {
        let id = operation.id();
        // A Job that is deleted before it has finished is created again.
        if id.kind == "Job" {
            self.requested.entry(application_of(&id, &accepted.seen)).or_default().others += 1;
        }
        let requests = self.requested.entry(id).or_default();
        match operation {
            Operation::Apply(object) | Operation::Sync(object) => {
                *requests.releases.entry(label(object, "release").to_owned()).or_default() += 1;
            }
            Operation::Restart(_) | Operation::Rollback(_) => requests.others += 1,
            _ => {}
        }
    }

    fn commit(&mut self, &Facts { ledger, report, .. }: &Facts, commit: &Commit) {
        if ledger.is_restoring {
            self.interrupted.append(&mut self.incomplete);
        }
        let Some(job) = commit.after.as_deref().filter(|_| commit.id.kind == "Job") else { return };
        if condition(job, "Complete") == "True" {
            self.incomplete.remove(&commit.id);
        } else {
            self.incomplete.insert(commit.id.clone());
        }
        let Commit { id, before: None, .. } = commit else { return };
        let application = application_of(id, job);
        // Helm repeats an interrupted operation with its hooks.
        let hook = annotation(job, HOOK);
        let may_repeat = hook == "pre-delete" || !hook.is_empty() && report.has_faults();
        if self.interrupted.remove(id) || application.name.is_empty() || may_repeat {
            return;
        }
        report.count("checked Job run");
        let release = job["metadata"]["annotations"]["release"].as_str().unwrap_or_default();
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

fn application_of(id: &Id, job: &serde_json::Value) -> Id {
    id.sibling("Application", label(job, APPLICATION))
}
