//! The health of a CronJob. A Job from before its last update proves nothing, and the next one may be weeks away.

use object::Value;

use crate::api::metadata::Object;
use crate::api::names;
use crate::api::pod::has_ended;
use crate::api::spec::list;

/// Returns whether an object is a CronJob whose latest Job has ended without success.
pub(super) fn has_failed_run(live: &Value) -> bool {
    let scheduled = last_run(live);
    is_assessed(live)
        && !is_active(live)
        && scheduled > live.str_at(&["status", "lastSuccessfulTime"])
        && scheduled >= last_update(live)
}

/// Returns whether an object is a CronJob with a Job that has not ended. Only its Pods show whether it ever will.
pub(super) fn is_active(live: &Value) -> bool {
    is_assessed(live) && !list(live, &["status", "active"]).is_empty()
}

/// Returns whether the health of a CronJob depends on one of its Pods.
pub(super) fn depends_on(live: &Value, pod: &Value) -> bool {
    !has_ended(pod) && matters(live, pod.creation_timestamp())
}

/// Returns the UID of the latest active Job of a CronJob, if its health depends on that Job and none of its `pods` is running.
pub(super) fn job_without_pods<'a>(live: &'a Value, pods: &[Value]) -> Option<&'a str> {
    let is_relevant =
        is_active(live) && matters(live, last_run(live)?) && !pods.iter().any(|pod| depends_on(live, pod));
    list(live, &["status", "active"]).last().filter(|_| is_relevant)?.str_at(&["uid"])
}

/// A run from before the last update matters only if it blocks the next one.
fn matters(live: &Value, started: &str) -> bool {
    live.str_at(&["spec", "concurrencyPolicy"]) == Some("Forbid") || Some(started) >= last_update(live)
}

/// Returns the time for which the latest Job was scheduled.
pub(super) fn last_run(live: &Value) -> Option<&str> {
    live.str_at(&["status", "lastScheduleTime"])
}

fn is_assessed(live: &Value) -> bool {
    live.kind() == "CronJob" && live.annotation(super::DISABLED) != Some("true") && super::resting_state(live).is_none()
}

fn last_update(live: &Value) -> Option<&str> {
    // Each version labels the CronJob, even if Helm leaves its spec as it is.
    let is_update =
        |it: &&Value| it.at(&["fieldsV1", "f:spec"]).is_some() || it.str_at(&["manager"]) == Some(names::MANAGER);
    list(live, &["metadata", "managedFields"]).iter().filter(is_update).filter_map(|it| it.str_at(&["time"])).max()
}
