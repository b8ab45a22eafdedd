//! The fields of a live CronJob that its health depends on.

use object::Value;

use super::metadata::Object;
use super::names;
use super::spec::list;

/// A view of a CronJob. Its times are in RFC 3339, so they can be compared as text.
pub(crate) struct CronJob<'a> {
    /// Whether an active Job blocks the next one.
    pub is_exclusive: bool,
    /// The UID of the latest Job that has not ended.
    pub active_job: Option<&'a str>,
    pub last_run: Option<&'a str>,
    pub last_success: Option<&'a str>,
    pub last_update: Option<&'a str>,
}

impl<'a> CronJob<'a> {
    /// Reads an object, if it is a CronJob.
    pub fn of(live: &'a Value) -> Option<Self> {
        // Each version labels the CronJob, even if Helm leaves its spec as it is.
        let is_update =
            |it: &&Value| it.at(&["fieldsV1", "f:spec"]).is_some() || it.str_at(&["manager"]) == Some(names::MANAGER);
        let updates = live.managed_fields().iter().filter(is_update);
        (live.kind() == "CronJob").then(|| CronJob {
            is_exclusive: live.str_at(&["spec", "concurrencyPolicy"]) == Some("Forbid"),
            active_job: list(live, &["status", "active"]).last().map(|job| job.str_at(&["uid"]).unwrap_or_default()),
            last_run: live.str_at(&["status", "lastScheduleTime"]),
            last_success: live.str_at(&["status", "lastSuccessfulTime"]),
            last_update: updates.filter_map(|it| it.str_at(&["time"])).max(),
        })
    }
}
