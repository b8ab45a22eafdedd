//! The errors of resolving, rendering, applying and assessing an Application.

use keeper::Identity;
use runtime::internal::controller::{self, is_transient};

/// The reason why a part of a reconciliation failed. Released functions return its text.
#[doc(hidden)]
#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error(transparent)]
    Client(#[from] client::Error),
    #[error("{}: {source}", described(object))]
    Request { object: Box<Identity>, source: client::Error },
    #[error("failed to store ResourceTracker {name}: {source}")]
    Tracker { name: String, source: client::Error },
    #[error("failed to record the objects: the Application has no ResourceTracker")]
    NoTracker,
    #[error("{} is being deleted", described(.0))]
    Terminating(Box<Identity>),
    #[error("waiting until {until} for {} to be restored from a backup", described(object))]
    Restoring { object: Box<Identity>, until: jiff::Timestamp },
    #[error("waiting for {what}, because {cause}")]
    Unrestored { what: String, cause: keeper::internal::moves::Reassigned },
    #[error("waiting for {what}, because {cause}")]
    IncompleteRestore { what: String, cause: keeper::internal::velero::Incomplete },
    #[error("waiting for the namespace {0} to be restored or created, because it was a tenant's")]
    MissingNamespace(String),
    #[error("{0}: another controller keeps reverting this object; backing off")]
    Contested(Box<Identity>),
    #[error("{}: the server has dropped the field {field}; its CRD may lack it", described(object))]
    Dropped { object: Box<Identity>, field: String },
    /// The cluster is unknown or cannot be read.
    #[error("{0}")]
    Cluster(String),
    /// The object's owner or a resource policy does not permit the write.
    #[error("{0}")]
    Denied(String),
    /// The spec, a definition, a manifest or a stored record is invalid.
    #[error("{0}")]
    Invalid(String),
    /// A later stage has rejected its input. Retrying does not help until that changes.
    #[error(transparent)]
    Permanent(Box<dyn std::error::Error + Send + Sync>),
    #[error("{context}: {source}")]
    Within { context: String, source: Box<Error> },
    #[error("{}", .0.iter().map(ToString::to_string).collect::<Vec<_>>().join("; "))]
    Several(Vec<Error>),
}

impl Error {
    /// Returns the error of a request for an object.
    pub(crate) fn request(object: &Identity, source: client::Error) -> Self {
        Error::Request { object: Box::new(object.clone()), source }
    }

    /// Returns the error for a cause that no retry overcomes.
    pub(crate) fn permanent(cause: impl std::error::Error + Send + Sync + 'static) -> Self {
        Error::Permanent(Box::new(cause))
    }

    /// Returns an error that is prefixed with the part or the operation that failed.
    pub(crate) fn within(context: impl ToString, source: impl Into<Error>) -> Self {
        Error::Within { context: context.to_string(), source: Box::new(source.into()) }
    }

    /// Returns whether the same attempt may succeed later without any change, as after a timeout.
    pub fn is_transient(&self) -> bool {
        match self {
            Error::Client(source) | Error::Request { source, .. } => is_transient(source),
            Error::Tracker { source, .. } => is_transient(source) || source.is_already_exists(),
            Error::Restoring { .. }
            | Error::Unrestored { .. }
            | Error::IncompleteRestore { .. }
            | Error::MissingNamespace(_) => true,
            Error::Within { source, .. } => source.is_transient(),
            Error::Several(errors) => errors.iter().all(Error::is_transient),
            _ => false,
        }
    }

    /// Returns whether the runner retries the reconciliation. Any other error is reported in the status.
    pub(crate) fn is_retried(&self) -> bool {
        self.is_transient() || matches!(self, Error::Client(error) if !matches!(error, client::Error::Content(_)))
    }

    /// Fails with all of `errors`, if there are any.
    pub(crate) fn check(errors: Vec<Error>) -> Result<(), Error> {
        if errors.is_empty() { Ok(()) } else { Err(Error::Several(errors)) }
    }
}

impl From<controller::Error> for Error {
    fn from(error: controller::Error) -> Self {
        Error::Client(error.into())
    }
}

impl From<Error> for controller::Error {
    fn from(error: Error) -> Self {
        match error {
            Error::Client(error) => error.into(),
            error if error.is_transient() => controller::Error::transient(error),
            error => controller::Error::permanent(error),
        }
    }
}

impl From<crate::cue_template::Error> for Error {
    fn from(error: crate::cue_template::Error) -> Self {
        Error::permanent(error)
    }
}

impl From<String> for Error {
    fn from(message: String) -> Self {
        Error::Invalid(message)
    }
}

impl From<&str> for Error {
    fn from(message: &str) -> Self {
        Error::Invalid(message.to_owned())
    }
}

impl From<Error> for String {
    fn from(error: Error) -> Self {
        error.to_string()
    }
}

/// Returns `Kind namespace/name`.
pub(crate) fn described(id: &Identity) -> String {
    match id.namespace.as_str() {
        "" => format!("{} {}", id.kind.kind, id.name),
        namespace => format!("{} {namespace}/{}", id.kind.kind, id.name),
    }
}
