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

/// Returns whether the health of a CronJob depends on one of its Pods. An earlier one matters if it blocks the next run.
pub(super) fn depends_on(live: &Value, pod: &Value) -> bool {
    let is_exclusive = live.str_at(&["spec", "concurrencyPolicy"]) == Some("Forbid");
    !has_ended(pod) && (is_exclusive || Some(pod.creation_timestamp()) >= last_update(live))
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
