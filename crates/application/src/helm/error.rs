//! The errors of Helm releases.

use crate::{dispatch, egress};

const BUSY: &str = "waiting for other Helm operations to finish";

pub(super) type Result<T, E = Error> = std::result::Result<T, E>;

/// The reason why a release was not installed, upgraded or uninstalled.
#[derive(Debug, thiserror::Error)]
pub(crate) enum Error {
    #[error(transparent)]
    Cluster(#[from] client::Error),
    #[error(transparent)]
    Dispatch(#[from] dispatch::Error),
    #[error("failed to download the chart: {0}")]
    Download(#[from] egress::Error),
    #[error("failed to run helm: {0}")]
    Process(#[from] std::io::Error),
    #[error("{BUSY}")]
    Busy,
    /// The properties, the chart or the state of the release are the cause.
    #[error("{0}")]
    Rejected(String),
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

/// Returns whether a rendering error only means that the limit on concurrent operations was reached.
pub(crate) fn is_busy(error: &str) -> bool {
    error.ends_with(BUSY)
}
