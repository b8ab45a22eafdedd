//! The errors that the page displays.

use crate::types::{Failure, checked};
use application::internal::operations;
use object::{Value, map};

/// A failed request of the page. The code selects the state that the page shows, such as forbidden or disconnected.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{message}")]
pub(crate) struct Error {
    pub code: u16,
    pub message: String,
}

pub(crate) type Result<T> = std::result::Result<T, Error>;

/// The code for a cluster that does not respond or does not accept the credentials.
const UNREACHABLE: u16 = 502;

impl Error {
    pub fn new(code: u16, message: impl Into<String>) -> Error {
        Error { code, message: message.into() }
    }

    /// Converts the code of a cluster's response. The page reserves 401 for its own token.
    fn from_cluster(code: u16, message: String) -> Error {
        match code {
            401 => Error::new(UNREACHABLE, format!("the cluster rejected your credentials: {message}")),
            400..=599 => Error::new(code, message),
            _ => Error::new(UNREACHABLE, message),
        }
    }

    pub fn to_value(&self) -> Value {
        checked::<Failure>(map! { "code" => i64::from(self.code), "message" => self.message.as_str() }.into())
    }
}

impl From<client::Error> for Error {
    fn from(error: client::Error) -> Error {
        Error::from_cluster(error.code(), error.to_string())
    }
}

impl From<operations::Error> for Error {
    fn from(error: operations::Error) -> Error {
        Error::from_cluster(error.code(), error.to_string())
    }
}
