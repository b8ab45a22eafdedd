//! A workflow that has ended runs again only after an edit or a restart, or for a new cluster or changed values.

use super::{Facts, Invariant};
use crate::id::{condition, items, text};
use crate::state::Commit;
use serde_json::Value;

pub struct Reruns;

impl Invariant for Reruns {
    fn commit(&mut self, &Facts { report, .. }: &Facts, Commit { id, before, after }: &Commit) {
        let (Some(before), Some(after)) = (before, after) else { return };
        let status = &before["status"];
        let is_settled = status["workflow"]["finished"] == true
            && status["observedGeneration"] == before["metadata"]["generation"]
            && status["workflowRestartScheduledAt"].is_null()
            && condition(before, "ValuesChanged").is_empty();
        if id.kind != "Application" || !is_settled || selects_clusters(before) {
            return;
        }
        report.count("checked finished workflow");
        let is_same = |path: &str| text(before, path) == text(after, path);
        if is_same("/status/workflow/appRevision") && !is_same("/status/workflow/startTime") {
            report.violate("workflow repeated", format!("{id} ran its workflow again without an edit or a restart"));
        }
    }
}

fn selects_clusters(application: &Value) -> bool {
    items(application, "/spec/policies").iter().any(|policy| policy["properties"]["clusterLabelSelector"].is_object())
}
