//! The errors of this crate.

use std::path::{Path, PathBuf};

pub(crate) type Cause = Box<dyn std::error::Error + Send + Sync>;

/// Why an exploration or a comparison has no result.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// A manifest, a replay file or a trace is unusable.
    #[error("failed to read {}: {}", .0.display(), .1)]
    Input(PathBuf, Cause),
    /// An argument does not have the expected form.
    #[error("expected {0}")]
    Expected(&'static str),
    /// The machine could not provide a server, a file or a process.
    #[error("failed to prepare a run: {0}")]
    Rig(Cause),
    /// The server rejected a manifest of the setup.
    #[error("the setup failed: {0}")]
    Setup(Cause),
    /// The scenario fails without any perturbation.
    #[error("the undisturbed run failed: {reason}\n{output}")]
    Undisturbed {
        /// The cause and the remedy.
        reason: String,
        /// The operator's last output, with a heading.
        output: String,
    },
    /// A signal has ended the exploration.
    #[error("interrupted")]
    Interrupted,
}

/// The operator has exited because its own clock ended its lease, which says nothing about its work.
#[derive(Debug, thiserror::Error)]
#[error(
    "the operator keeps losing its leader election; turn that off, or lower --jobs if the machine is overloaded, \
    or allow it to update its Lease"
)]
pub(crate) struct LostElection;

/// The deadline of the exploration has ended a build or a run.
#[derive(Debug, thiserror::Error)]
#[error("--time is over")]
pub(crate) struct OutOfTime;

impl Error {
    pub(crate) fn is_out_of_time(&self) -> bool {
        matches!(self, Error::Rig(cause) if cause.is::<OutOfTime>())
    }

    pub(crate) fn is_lost_election(&self) -> bool {
        matches!(self, Error::Rig(cause) if cause.is::<LostElection>())
    }

    pub(crate) fn input(path: &Path, cause: impl Into<Cause>) -> Error {
        Error::Input(path.to_owned(), cause.into())
    }
}

impl From<std::io::Error> for Error {
    fn from(error: std::io::Error) -> Error {
        Error::Rig(error.into())
    }
}
