//! The errors of applying objects and storing trackers.

use keeper::Identity;

/// The reason why an object or a tracker was not written. The public methods of this module return its text.
#[derive(Debug, thiserror::Error)]
pub(crate) enum Error {
    #[error("{}: {source}", described(object))]
    Request { object: Box<Identity>, source: client::Error },
    #[error("failed to store ResourceTracker {name}: {source}")]
    Tracker { name: String, source: client::Error },
    #[error("failed to record the objects: the Application has no ResourceTracker")]
    NoTracker,
    #[error("{} is being deleted", described(.0))]
    Terminating(Box<Identity>),
    #[error("{0}: another controller keeps reverting this object; backing off")]
    Contested(Box<Identity>),
    /// The cluster is unknown or cannot be read.
    #[error("{0}")]
    Cluster(String),
    /// The object's owner or a resource policy does not permit the write.
    #[error("{0}")]
    Denied(String),
    /// A manifest has no identity, or its kind is not served.
    #[error("{0}")]
    Manifest(String),
    #[error("{}: {reason}", described(object))]
    Merge { object: Box<Identity>, reason: String },
    #[error("{}", .0.iter().map(ToString::to_string).collect::<Vec<_>>().join("; "))]
    Several(Vec<Error>),
}

impl Error {
    /// Returns the error of a request for an object.
    pub fn request(object: &Identity, source: client::Error) -> Self {
        Error::Request { object: Box::new(object.clone()), source }
    }

    /// Returns whether the same write may succeed later without any change, as after a timeout.
    pub fn is_transient(&self) -> bool {
        let is_overload = |error: &client::Error| {
            // A webhook or etcd that does not respond in time is reported as an internal error.
            let timeouts = ["deadline exceeded", "timed out", "timeout"];
            matches!(error, client::Error::Transport(_))
                || matches!(error.code(), 429 | 502..=504)
                || error.reason() == "ServerTimeout"
                || error.code() == 500 && timeouts.iter().any(|text| error.to_string().contains(text))
        };
        match self {
            Error::Request { source, .. } => is_overload(source),
            Error::Tracker { source, .. } => is_overload(source) || source.is_conflict() || source.is_already_exists(),
            Error::Several(errors) => errors.iter().all(Error::is_transient),
            _ => false,
        }
    }

    /// Fails with all of `errors`, if there are any.
    pub fn check(errors: Vec<Error>) -> Result<(), Error> {
        if errors.is_empty() { Ok(()) } else { Err(Error::Several(errors)) }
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
