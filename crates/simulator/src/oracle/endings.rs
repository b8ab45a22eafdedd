//! A deletion ends, unless a user holds it up.

use super::declarations::is_paused;
use super::{Facts, Invariant};
use crate::id::{CUSTOM_GROUP, condition, is_terminating, items, text};
use serde_json::Value;

pub struct Endings;

impl Invariant for Endings {
    fn recovered(&mut self, &Facts { state, report, .. }: &Facts) {
        // A wait can pass from one object to any other, through parents, heirs and namespaces.
        if state.all().any(|(_, object)| can_delay_deletions(object)) {
            return;
        }
        report.count("checked end of deletions");
        // `keepFor` retains a permit as a record.
        let is_due = |object: &Value| is_terminating(object) && object["status"]["keepUntil"].is_null();
        for (id, object) in state.all().filter(|(_, object)| is_due(object)) {
            let detail = format!("{id} still has the finalizers {}", object["metadata"]["finalizers"]);
            report.violate(format!("stuck: {}", id.kind), detail);
        }
    }
}

fn can_delay_deletions(object: &Value) -> bool {
    let mut finalizers = items(object, "/metadata/finalizers").iter().filter_map(Value::as_str);
    // A replication waits for an heir that fails, and for the permissions of its own ServiceAccount.
    let is_failing = text(object, "/kind").ends_with("TenantResource")
        && condition(object, "Ready") == "False"
        && (!is_terminating(object) || object["spec"]["serviceAccount"].is_object());
    is_failing
        || is_paused(object)
        || object["spec"]["cordoned"] == true
        || is_terminating(object) && finalizers.any(|it| it.starts_with(CUSTOM_GROUP))
}
