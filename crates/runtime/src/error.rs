//! Why a reconciliation failed, which decides when it is repeated.

use object::Status;
use std::sync::Arc;
use std::time::Duration;

/// The delay before a permanent error is checked again, in case its cause is nothing that the controller watches.
const PERMANENT_DELAY: Duration = Duration::from_secs(300);
/// The delay after the first failure that followed a side effect. Each further one doubles it.
const EFFECT_DELAY: Duration = Duration::from_secs(10);
/// The longest delay that an error or a peer can demand.
const LONGEST_DELAY: Duration = Duration::from_secs(3600);

type Cause = Arc<dyn std::error::Error + Send + Sync>;

/// The error of a reconciliation. Its message is for people, and no code reads it.
#[derive(Clone, Debug, thiserror::Error)]
pub enum Error {
    /// A request failed. It is retried with backoff even if it was rejected, because no watch reports a new permission.
    #[error(transparent)]
    Request(#[from] client::Error),
    /// Another client changed the state on which a decision was based.
    #[error("{0} was changed by another client")]
    Stale(String),
    /// An object was deleted, or replaced by another one of the same name.
    #[error("{0} no longer exists")]
    Gone(String),
    /// The same attempt may succeed later.
    #[error("{cause}")]
    Transient {
        /// The cause of the failure.
        cause: Cause,
        /// The delay that the peer requested.
        retry_after: Option<Duration>,
    },
    /// Only an edit can help.
    #[error("{0}")]
    Permanent(Cause),
    /// Something was done that must not be repeated freely.
    #[error("{0}")]
    AfterEffect(Cause),
}

impl Error {
    /// Returns an error that is retried with backoff.
    pub fn transient(cause: impl Into<Box<dyn std::error::Error + Send + Sync>>) -> Self {
        Error::Transient { cause: cause.into().into(), retry_after: None }
    }

    /// Returns an error that waits for an edit.
    pub fn permanent(cause: impl Into<Box<dyn std::error::Error + Send + Sync>>) -> Self {
        Error::Permanent(cause.into().into())
    }

    /// Returns an error that is retried slowly.
    pub fn after_effect(cause: impl Into<Box<dyn std::error::Error + Send + Sync>>) -> Self {
        Error::AfterEffect(cause.into().into())
    }

    /// Returns whether the same attempt may succeed later without any change by a user.
    pub fn is_transient(&self) -> bool {
        match self {
            Error::Request(error) => is_transient(error),
            Error::Stale(_) | Error::Gone(_) | Error::Transient { .. } => true,
            Error::Permanent(_) | Error::AfterEffect(_) => false,
        }
    }

    /// Returns whether another writer was faster. Such an error reveals nothing about the object, and belongs in no
    /// status.
    pub fn is_race(&self) -> bool {
        match self {
            Error::Request(error) => is_race(error),
            Error::Stale(_) | Error::Gone(_) => true,
            Error::Transient { .. } | Error::Permanent(_) | Error::AfterEffect(_) => false,
        }
    }

    /// Returns whether the controller stopped by itself, because it saw that its state was out of date.
    pub(crate) fn is_interruption(&self) -> bool {
        matches!(self, Error::Stale(_) | Error::Gone(_))
    }

    /// Returns whether the next attempt is so far off that users must learn of the error at once.
    pub(crate) fn is_lasting(&self) -> bool {
        matches!(self, Error::Permanent(_) | Error::AfterEffect(_))
    }

    /// Returns the lower bound on the backoff, given the number of earlier failures.
    pub(crate) fn shortest_delay(&self, failures: u32) -> Duration {
        let delay = match self {
            Error::Request(error) => {
                let seconds = error.status().and_then(|it| it.details.as_ref()).map_or(0, |it| it.retry_after_seconds);
                Duration::from_secs(seconds.try_into().unwrap_or(0))
            }
            Error::Stale(_) | Error::Gone(_) => Duration::ZERO,
            Error::Transient { retry_after, .. } => retry_after.unwrap_or_default(),
            Error::Permanent(_) => PERMANENT_DELAY,
            Error::AfterEffect(_) => EFFECT_DELAY.saturating_mul(2u32.saturating_pow(failures)),
        };
        delay.min(LONGEST_DELAY)
    }
}

/// The released interfaces return the client's error.
impl From<Error> for client::Error {
    fn from(error: Error) -> Self {
        match error {
            Error::Request(error) => error,
            Error::Stale(_) | Error::Gone(_) => Status::new(409, "Conflict", error.to_string()).into(),
            Error::Transient { .. } => client::Error::Transport(error.to_string()),
            Error::Permanent(_) | Error::AfterEffect(_) => client::Error::Content(error.to_string()),
        }
    }
}

/// Accepts the outcome of a write whose object no longer exists.
pub fn ignore_gone<T>(outcome: Result<T, Error>) -> Result<(), Error> {
    match outcome {
        Ok(_) | Err(Error::Gone(_)) => Ok(()),
        Err(error) => Err(error),
    }
}

/// Returns whether a write failed because another client had created, changed or deleted its object or its namespace.
/// The event of that change is still to come. No event follows if the resource is not served, so that is no race.
pub fn is_race(error: &client::Error) -> bool {
    let is_deleted = error.is_not_found() && !error.is_unserved() || error.is_namespace_terminating();
    error.is_conflict() || error.is_already_exists() || is_deleted
}

/// Returns whether the same request may succeed later without any change by a user.
pub fn is_transient(error: &client::Error) -> bool {
    let Some(status) = error.status() else { return matches!(error, client::Error::Transport(_)) };
    match status.code {
        429 | 502..=504 => true,
        // A manifest that does not fit its schema gets a 500 without a reason too.
        500 => !status.reason.is_empty() || ["etcdserver", "rpc error"].iter().any(|s| status.message.starts_with(s)),
        409 => error.is_conflict() && !error.has_cause("FieldManagerConflict"),
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn mistakes_in_a_manifest_are_not_transient() {
        for (status, expected) in [
            (Status::internal("failed calling webhook"), true),
            (Status::timeout("late"), true),
            (Status::unknown("etcdserver: leader changed"), true),
            (Status::unknown("failed to create typed patch object"), false),
            (Status::bad_request("no"), false),
        ] {
            assert_eq!(is_transient(&status.clone().into()), expected, "{}", status.message);
        }
    }

    #[test]
    fn only_transient_errors_are_retried_at_once() {
        let busy = |seconds| Error::Request(Status::timeout("busy").retry_after(seconds).into());
        for (error, failures, seconds) in [
            (Error::transient("down"), 3, 0),
            (busy(7), 0, 7),
            (busy(-1), 0, 0),
            (Error::permanent("invalid"), 0, 300),
            (Error::after_effect("the hook failed"), 2, 40),
            (Error::after_effect("the hook failed"), 99, 3600),
        ] {
            assert_eq!(error.shortest_delay(failures).as_secs(), seconds, "{error}");
        }
    }
}
