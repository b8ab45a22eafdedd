//! The error of an operation that can have a precondition.

use super::Error;

/// The reason why an operation failed.
#[derive(Debug, thiserror::Error)]
pub enum OperationError {
    /// The Application is no longer the one that the user saw. Nothing was written.
    #[error("conflict: {0}")]
    Conflict(String),
    /// Any other reason.
    #[error(transparent)]
    Failed(#[from] Error),
}

impl OperationError {
    /// Returns the HTTP status code that describes the error.
    pub fn code(&self) -> u16 {
        match self {
            OperationError::Conflict(_) => 409,
            OperationError::Failed(Error::NotServed | Error::NotFound { .. }) => 404,
            OperationError::Failed(Error::Rejected(_)) => 422,
            OperationError::Failed(Error::Request(error)) => match error.code() {
                code @ (401 | 403 | 404 | 409) => code,
                400 | 422 => 422,
                _ => 502,
            },
        }
    }

    pub(super) fn rejected(why: impl Into<String>) -> Self {
        Error::Rejected(why.into()).into()
    }
}

impl From<client::Error> for OperationError {
    fn from(error: client::Error) -> Self {
        Error::from(error).into()
    }
}

impl From<OperationError> for Error {
    fn from(error: OperationError) -> Self {
        match error {
            OperationError::Conflict(why) => Error::Rejected(why),
            OperationError::Failed(error) => error,
        }
    }
}
