//! A deletion ends, unless a user holds it up.

use super::declarations::is_paused;
use super::{Facts, Invariant};
use crate::id::{CLAIM, CORDONED, CUSTOM_GROUP, Id, condition, is_terminating, items, label, text};
use crate::state::State;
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
        for (id, object) in state.all().filter(|(id, object)| is_due(object) && !is_mounted(state, id)) {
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
        || condition(object, "PrunePending") == "True"
        || object["spec"]["cordoned"] == true
        || label(object, CORDONED) == "true"
        || is_terminating(object) && finalizers.any(|it| it.starts_with(CUSTOM_GROUP))
}

fn is_mounted(state: &State, id: &Id) -> bool {
    let pods = state.of_kind("Pod").filter(|(pod, it)| pod.namespace == id.namespace && !is_terminating(it));
    let mut volumes = pods.flat_map(|(_, pod)| items(pod, "/spec/volumes"));
    id.kind == CLAIM && volumes.any(|volume| volume["persistentVolumeClaim"]["claimName"] == id.name)
}
