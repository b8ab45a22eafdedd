//! The annotations with which an Application requests automatic rollbacks.

use jiff::{SignedDuration, Timestamp};
use object::Value;

use super::error::Error;
use super::names::{AUTO_ROLLBACK, AUTO_ROLLBACK_PERIOD};
use super::rollouts::Record;

/// The terms of an Application's automatic rollbacks.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct AutoRollback {
    /// The time for which a rollout may make no progress before it fails.
    pub deadline: SignedDuration,
    /// The time after a success during which a failure still causes a rollback.
    pub period: SignedDuration,
}

impl AutoRollback {
    /// Returns whether an Application has valid terms for automatic rollbacks.
    pub fn is_requested(application: &Value) -> bool {
        Self::of(application).is_ok_and(|terms| terms.is_some())
    }

    /// Returns the terms of an Application, if it has any.
    ///
    /// # Errors
    ///
    /// A value is not a positive duration, or the period is given without the deadline.
    pub fn of(application: &Value) -> Result<Option<Self>, Error> {
        let read = |key: &str| {
            let Some(text) = application.annotation(key) else { return Ok(None) };
            let duration = text.parse().ok().filter(SignedDuration::is_positive);
            duration
                .map(Some)
                .ok_or_else(|| Error::Invalid(format!("annotation {key}: must be a duration such as 5m, not {text:?}")))
        };
        match (read(AUTO_ROLLBACK)?, read(AUTO_ROLLBACK_PERIOD)?) {
            (Some(deadline), period) => Ok(Some(AutoRollback { deadline, period: period.unwrap_or_default() })),
            (None, Some(_)) => Err(Error::Invalid(format!(
                "annotation {AUTO_ROLLBACK_PERIOD}: requires the annotation {AUTO_ROLLBACK}"
            ))),
            (None, None) => Ok(None),
        }
    }

    /// Returns whether the version with this record can be rolled back: only after an edit, and only once.
    pub fn applies_to(record: &Record) -> bool {
        record.is_selected_by_edit() && record.0.iter().all(|entry| !entry.is_reverted)
    }

    /// Returns for how much longer a failure of a version that has succeeded leads to a rollback.
    pub fn period_left(self, record: &Record, now: Timestamp) -> Option<SignedDuration> {
        self.probation_left(record, None, now).filter(|_| Self::applies_to(record))
    }

    /// Returns the rest of a period that begins with the success of an edit, or again at `restart`.
    pub fn probation_left(self, record: &Record, restart: Option<Timestamp>, now: Timestamp) -> Option<SignedDuration> {
        let start = restart.into_iter().fold(record.first_success()?, Timestamp::max);
        let left = self.period.saturating_sub(now.duration_since(start));
        (record.is_selected_by_edit() && left.is_positive()).then_some(left)
    }
}
