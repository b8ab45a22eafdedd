//! Operations that users perform on Applications. They return data and print nothing.

pub mod adopt;
pub(crate) mod applications;
mod change;
mod charts;
mod clusters;
mod compare;
pub mod delete;
pub mod detach;
pub mod diff;
pub mod dry_run;
pub mod endpoints;
pub(crate) mod error;
mod forecast;
pub(crate) mod held;
pub(crate) mod history;
pub(crate) mod inputs;
pub(crate) mod losses;
mod mask;
mod messages;
mod namespaced;
pub(crate) mod ownership;
pub(crate) mod pause;
mod pod;
pub mod resources;
pub(crate) mod review;
pub mod rollback;
pub(crate) mod seen;
pub(crate) mod semantics;
mod sensitive;
mod status;
pub(crate) mod summary;
pub(crate) mod wait;
pub mod workflow;

use client::Client;
use object::Value;
use runtime::internal::controller::{WriteError, retry_on_conflict};

use crate::api::kinds::APPLICATIONS;
use crate::api::metadata::Object;
use error::OperationError;

/// The field manager with which users' Applications are written.
pub const FIELD_MANAGER: &str = "stanchion-app";

/// The reason why an operation failed.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// A request failed.
    #[error(transparent)]
    Request(#[from] client::Error),
    /// The Application CRD is not installed.
    #[error("the server does not serve Applications; run `stanchion server --manager` or `stanchion manager`")]
    NotServed,
    /// The Application does not exist.
    #[error("application {name:?} not found in namespace {namespace:?}")]
    NotFound {
        /// Its namespace.
        namespace: String,
        /// Its name.
        name: String,
    },
    /// The input or the state of the Application does not allow the operation.
    #[error("{0}")]
    Rejected(String),
}

#[doc(hidden)]
impl From<crate::api::error::Error> for Error {
    fn from(error: crate::api::error::Error) -> Self {
        match error {
            crate::api::error::Error::Client(error) => Error::Request(error),
            error => Error::Rejected(error.to_string()),
        }
    }
}

/// Gets an Application.
///
/// # Errors
///
/// If it is not found, or the request fails.
pub async fn get(client: &Client, namespace: &str, name: &str) -> Result<Value, Error> {
    client.api(&APPLICATIONS).get(namespace, name).await.map_err(|error| match error {
        error if error.is_unserved() => Error::NotServed,
        error if error.is_not_found() => Error::NotFound { namespace: namespace.to_owned(), name: name.to_owned() },
        error => error.into(),
    })
}

/// Returns whether an object is an Application.
pub fn is_application(object: &Value) -> bool {
    object.kind() == "Application" && object.api_version() == APPLICATIONS.api_version()
}

/// Runs an update on the latest state of an Application, again if it conflicts with another write.
async fn update<T, E: Into<OperationError>, F: Future<Output = Result<T, E>>>(
    client: &Client,
    namespace: &str,
    name: &str,
    write: impl Fn(Value) -> F,
) -> Result<T, OperationError> {
    let write = &write;
    retry_on_conflict(|_| async move {
        let application = get(client, namespace, name).await.map_err(OperationError::from)?;
        write(application).await.map_err(|error| {
            let error: OperationError = error.into();
            let is_conflict = matches!(&error, OperationError::Failed(Error::Request(it)) if it.is_conflict());
            if is_conflict { WriteError::Conflict(error) } else { WriteError::Other(error) }
        })
    })
    .await
}

/// Converts a count to a JSON integer.
fn count(number: usize) -> i64 {
    i64::try_from(number).unwrap_or(i64::MAX)
}
