//! The errors of Helm releases.

use super::{auth, download, request};
use crate::dispatch;

pub(super) type Result<T, E = Error> = std::result::Result<T, E>;

/// The reason why a release was not installed, upgraded or uninstalled.
#[derive(Debug, thiserror::Error)]
pub(crate) enum Error {
    #[error(transparent)]
    Cluster(#[from] client::Error),
    #[error(transparent)]
    Dispatch(#[from] dispatch::Error),
    #[error(transparent)]
    Download(#[from] download::Error),
    #[error(transparent)]
    Arguments(#[from] request::Error),
    #[error("auth secret \"{secret}\" {fault}")]
    Credentials { secret: String, fault: auth::Fault },
    #[error("failed to run helm: {0}")]
    Process(#[from] std::io::Error),
    #[error("waiting for other Helm operations to finish")]
    Busy,
    /// An operation is running. The text describes what it waits for.
    #[error("{0}")]
    Running(String),
    /// An operation is delayed after an outage.
    #[error("{0}")]
    Waiting(String),
    /// An operation has failed after it had written, and is not repeated.
    #[error("{0}")]
    Failed(String),
    /// The properties, the chart or the state of the release are the cause.
    #[error("{0}")]
    Rejected(String),
}

impl Error {
    /// Returns whether a workflow step has to wait, rather than count a failure.
    pub fn is_transient(&self) -> bool {
        match self {
            Error::Busy | Error::Running(_) | Error::Waiting(_) | Error::Download(download::Error::Outage { .. }) => {
                true
            }
            Error::Cluster(error) => keeper::internal::is_transient(error),
            Error::Dispatch(error) => error.is_transient(),
            _ => false,
        }
    }
}

impl From<Error> for String {
    fn from(error: Error) -> Self {
        error.to_string()
    }
}

impl From<String> for Error {
    fn from(message: String) -> Self {
        Error::Rejected(message)
    }
}

impl From<&str> for Error {
    fn from(message: &str) -> Self {
        Error::Rejected(message.to_owned())
    }
}
