//! A rollback without a target leaves the version that the Application declares, and returns to one that could run.

use super::rollouts::has_failing_component;
use super::{Facts, Invariant};
use crate::id::{HOLD, PUBLISH_VERSION, ROLLBACKS, annotation};
use crate::scenario::Semantics;
use crate::state::Commit;
use serde_json::Value;

#[derive(Default)]
pub struct Rollbacks {
    /// Whether a definition has changed, so that two versions can have the same spec.
    has_changed_definition: bool,
}

impl Invariant for Rollbacks {
    fn commit(&mut self, &Facts { ledger, report, .. }: &Facts, commit: &Commit) {
        let Commit { id, before: Some(before), after: Some(after) } = commit else { return };
        self.has_changed_definition |= id.kind == "ComponentDefinition" && commit.changes("/spec");
        let is_recorded = |after: &Value| !["", annotation(before, ROLLBACKS)].contains(&annotation(after, ROLLBACKS));
        // A version that cannot be rendered any more may be restored from its own revision.
        if id.kind != "Application" || !is_recorded(after) || before["status"]["status"] == "rendering" {
            return;
        }
        // A hold leaves the spec as it is.
        if !annotation(after, HOLD).is_empty() {
            return;
        }
        report.count("checked rollback");
        let has_same_pin = annotation(before, PUBLISH_VERSION) == annotation(after, PUBLISH_VERSION);
        if before["spec"] == after["spec"] && has_same_pin && !self.has_changed_definition {
            report.violate("rollback without effect", format!("{id} was rolled back to the version that it declared"));
        }
        // Under the rules of 0.4, a version succeeds without its Pods.
        if ledger.semantics == Semantics::V0_5 && has_failing_component(after) {
            report.violate("rollback to a failed version", format!("{id} was rolled back to Pods that never started"));
        }
    }
}
