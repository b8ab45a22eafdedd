//! A workflow that has ended runs again only after an edit or a restart.

use super::Invariant;
use crate::id::text;
use crate::outcome::Report;
use crate::state::{Commit, State};

pub struct Reruns;

impl Invariant for Reruns {
    fn commit(&mut self, _: &State, Commit { id, before, after }: &Commit, report: &Report) {
        let (Some(before), Some(after)) = (before, after) else { return };
        let status = &before["status"];
        let is_settled = status["workflow"]["finished"] == true
            && status["observedGeneration"] == before["metadata"]["generation"]
            && status["workflowRestartScheduledAt"].is_null();
        if id.kind != "Application" || !is_settled {
            return;
        }
        report.count("checked finished workflow");
        let is_same = |path: &str| text(before, path) == text(after, path);
        if is_same("/status/workflow/appRevision") && !is_same("/status/workflow/startTime") {
            report.violate("workflow repeated", format!("{id} ran its workflow again without an edit or a restart"));
        }
    }
}
