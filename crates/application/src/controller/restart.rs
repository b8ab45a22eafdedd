//! Restarts of a workflow: immediately, at a given time, or at an interval after each run.

use std::time::Duration;

use jiff::{SignedDuration, Timestamp};
use object::{Value, map};

use runtime::internal::controller::Error;

use super::edits::annotating;
use super::pass::Pass;
use crate::api::names;
use crate::api::status::Status;
use crate::workflow::{self, Run};

/// The field of the status with the time of the next run.
pub(super) const SCHEDULED: &str = "workflowRestartScheduledAt";

/// The value of the restart annotation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum RestartRequest {
    /// One more run, from this time on.
    At(Timestamp),
    /// A run at this interval after the end of each run.
    After(SignedDuration),
}

/// The requested and the scheduled restart of an Application.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Restart {
    requested: Option<RestartRequest>,
    noted: Option<Timestamp>,
}

impl Restart {
    /// Reads the annotation of an Application, and the scheduled time in its status.
    pub fn of(application: &Value, now: Timestamp) -> Self {
        let noted = application.at(&["status", SCHEDULED]).and_then(Value::as_str);
        let noted: Option<Timestamp> = noted.and_then(|time| time.parse().ok());
        let requested = |text: &str| match text {
            // A scheduled time that has passed may belong to this request.
            "true" => {
                let second = || Timestamp::from_second(now.as_second()).unwrap_or(now);
                Some(RestartRequest::At(noted.filter(|noted| *noted <= now).unwrap_or_else(second)))
            }
            text => {
                let time = text.parse().map(|time| RestartRequest::At(whole(time))).ok();
                time.or_else(|| workflow::duration(text).map(RestartRequest::After))
            }
        };
        Restart { requested: application.annotation(names::RESTART_WORKFLOW).and_then(requested), noted }
    }

    /// Returns the time of a requested run that the status does not have yet.
    pub fn unnoted(self) -> Option<Timestamp> {
        match self.requested {
            Some(RestartRequest::At(time)) if self.noted != Some(time) => Some(time),
            _ => None,
        }
    }

    /// Returns the time of the next run, if it is known.
    fn time(self) -> Option<Timestamp> {
        match self.requested {
            Some(RestartRequest::At(time)) => Some(time),
            Some(RestartRequest::After(_)) | None => self.noted,
        }
    }

    /// Returns whether the time of the next run has come.
    pub fn is_due(self, now: Timestamp) -> bool {
        self.time().is_some_and(|time| time <= now)
    }

    /// Identifies a due restart by its time and by the run that it replaces.
    pub fn id(self, replaced: &Run, now: Timestamp) -> Option<String> {
        let times = [self.time(), replaced.begun, replaced.ended].map(|time| time.unwrap_or_default().to_string());
        self.is_due(now).then(|| times.join(" "))
    }

    /// Returns whether the workflow has to be run or scheduled.
    pub fn is_open(self, now: Timestamp) -> bool {
        self.is_due(now)
            || match self.requested {
                Some(RestartRequest::At(_)) => true,
                Some(RestartRequest::After(_)) => self.noted.is_none(),
                None => false,
            }
    }

    /// Returns the time until the next run.
    pub fn wait(self, now: Timestamp) -> Option<Duration> {
        Some(Duration::try_from(self.time()?.duration_since(now)).unwrap_or_default())
    }

    /// Writes the time of the next run to a status, and returns the time until then. `ended` is the end of the latest run.
    pub fn note(self, status: &mut Status, ended: Option<Timestamp>, now: Timestamp) -> Option<Duration> {
        let time = match (self.time().filter(|time| *time > now), self.requested, ended) {
            (Some(time), _, _) => Some(time),
            (None, Some(RestartRequest::After(interval)), Some(ended)) => ended.checked_add(interval).ok(),
            _ => None,
        };
        let noted = time.map(whole);
        match noted {
            Some(time) => drop(status.fields.insert(SCHEDULED, time.to_string())),
            None => drop(status.fields.remove(SCHEDULED)),
        }
        Restart { requested: None, noted }.wait(now)
    }
}

/// Rounds a time up to whole seconds, which is the precision of a status.
fn whole(time: Timestamp) -> Timestamp {
    let second = time.as_second() + i64::from(time.subsec_nanosecond() > 0);
    Timestamp::from_second(second).unwrap_or(time)
}

impl Pass<'_> {
    /// Removes the annotation that has requested a single run. Call it once the status has the time of that run, which
    /// stays there until the status has the run itself. The request is thus neither lost nor repeated.
    pub async fn expire_restart(&self, restart: Restart) -> Result<(), Error> {
        let requested = self.application.annotation(names::RESTART_WORKFLOW);
        let remove = |latest: &Value| {
            let patch = annotating(map! { names::RESTART_WORKFLOW => Value::Null });
            let is_single = matches!(restart.requested, Some(RestartRequest::At(_)));
            (is_single && latest.annotation(names::RESTART_WORKFLOW) == requested).then_some(patch)
        };
        self.object.patch(remove).await
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_run_is_requested_immediately_at_a_time_or_at_an_interval() {
        let now = Timestamp::from_second(1000).unwrap_or_default();
        let later = "1970-01-01T00:20:00Z";
        for (annotation, noted, ended, is_due, is_open, next) in [
            ("", "", 900, false, false, ""),
            ("true", "", 900, true, true, ""),
            ("1970-01-01T00:10:00Z", "", 900, true, true, ""),
            (later, "", 900, false, true, later),
            ("1970-01-01T00:19:59.5Z", "", 900, false, true, later),
            ("", later, 900, false, false, later),
            ("", "1970-01-01T00:10:00Z", 900, true, true, ""),
            // From the end of the run that is over.
            ("10m", "", 600, false, true, later),
            ("10m", later, 600, false, false, later),
            ("10m", "1970-01-01T00:16:40Z", 600, true, true, later),
            ("soon", "", 900, false, false, ""),
        ] {
            let mut application = Value::default();
            for (path, text) in [
                (&["metadata", "annotations", names::RESTART_WORKFLOW][..], annotation),
                (&["status", SCHEDULED][..], noted),
            ] {
                if !text.is_empty() {
                    application.set_at(path, text.into());
                }
            }
            let restart = Restart::of(&application, now);
            assert_eq!((restart.is_due(now), restart.is_open(now)), (is_due, is_open), "{annotation:?} {noted:?}");
            let mut status = Status::of(&application, now);
            let wait = restart.note(&mut status, Timestamp::from_second(ended).ok(), now);
            assert_eq!(wait, (next == later).then_some(Duration::from_secs(200)), "{annotation:?} {noted:?}");
            let told = status.fields.get(SCHEDULED).and_then(Value::as_str).unwrap_or_default();
            assert_eq!(told, next, "{annotation:?} {noted:?}");
        }
    }

    #[test]
    fn a_request_is_scheduled_once() {
        let at = |second| Timestamp::from_second(second).unwrap_or_default();
        for (annotation, time) in
            [("true", at(1000)), ("1970-01-01T00:10:00Z", at(600)), ("1970-01-01T01:00:00.5Z", at(3601))]
        {
            let mut application = Value::default();
            application.set_at(&["metadata", "annotations", names::RESTART_WORKFLOW], annotation.into());
            let restart = Restart::of(&application, at(1000) + SignedDuration::from_millis(300));
            assert_eq!(restart.unnoted(), Some(time), "{annotation}");
            application.set_at(&["status", SCHEDULED], time.to_string().into());
            // Looked at again and again, later, and after the annotation is gone.
            for _ in 0..2 {
                let restart = Restart::of(&application, at(1005));
                assert_eq!((restart.unnoted(), restart.is_due(at(1005))), (None, time <= at(1005)), "{annotation}");
                application.remove_at(&["metadata", "annotations"]);
            }
        }
        // Another time takes the place of one that is noted.
        let mut application = Value::default();
        application.set_at(&["metadata", "annotations", names::RESTART_WORKFLOW], "true".into());
        application.set_at(&["status", SCHEDULED], at(5000).to_string().into());
        assert_eq!(Restart::of(&application, at(1000)).unnoted(), Some(at(1000)));
    }
}
