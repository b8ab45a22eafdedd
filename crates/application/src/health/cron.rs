//! The health of a CronJob. A Job from before its last update proves nothing, and the next one may be weeks away.

use object::Value;

use crate::api::cron_job::CronJob;
use crate::api::metadata::Object;
use crate::api::pod::has_ended;

/// Returns whether an object is a CronJob whose latest Job has ended without success.
pub(super) fn has_failed_run(live: &Value) -> bool {
    assessed(live)
        .is_some_and(|it| it.active_job.is_none() && it.last_run > it.last_success && it.last_run >= it.last_update)
}

/// Returns whether an object is a CronJob with a Job that has not ended. Only its Pods show whether it ever will.
pub(super) fn is_active(live: &Value) -> bool {
    assessed(live).is_some_and(|it| it.active_job.is_some())
}

/// Returns whether the health of a CronJob depends on one of its Pods.
pub(super) fn depends_on(live: &Value, pod: &Value) -> bool {
    !has_ended(pod) && CronJob::of(live).is_some_and(|it| matters(&it, pod.creation_timestamp()))
}

/// Returns the UID of the latest active Job of a CronJob, if its health depends on that Job and none of its `pods` is running.
pub(super) fn job_without_pods<'a>(live: &'a Value, pods: &[Value]) -> Option<&'a str> {
    let cron = assessed(live)?;
    let is_relevant = matters(&cron, cron.last_run?) && !pods.iter().any(|pod| depends_on(live, pod));
    cron.active_job.filter(|_| is_relevant)
}

/// Returns the time for which the latest Job was scheduled.
pub(super) fn last_run(live: &Value) -> Option<&str> {
    CronJob::of(live)?.last_run
}

/// A run from before the last update matters only if it blocks the next one.
fn matters(cron: &CronJob<'_>, started: &str) -> bool {
    cron.is_exclusive || Some(started) >= cron.last_update
}

fn assessed(live: &Value) -> Option<CronJob<'_>> {
    CronJob::of(live)
        .filter(|_| live.annotation(super::DISABLED) != Some("true") && super::resting_state(live).is_none())
}
