//! The errors of definitions and of definition files.

use crate::api::names::DEFINITION_REVISION;
use crate::cue_template;

/// The reason why a definition is invalid or cannot be used.
#[derive(Debug, thiserror::Error)]
pub(crate) enum Error {
    #[error(transparent)]
    Template(#[from] cue_template::Error),
    #[error("component {component}: {kind} definition {name} not found{suggestion}")]
    NotFound { component: String, kind: &'static str, name: String, suggestion: String },
    #[error("the file has no `template` field")]
    NoTemplate,
    #[error("besides `template`, the file must have exactly one struct, named after the definition")]
    NoHeader,
    #[error("{definition}.{field} must be {expected}")]
    Header { definition: String, field: String, expected: &'static str },
    #[error("spec.version and the annotation {DEFINITION_REVISION} are mutually exclusive")]
    TwoVersions,
    #[error("{}", super::revisions::immutable(.0))]
    Immutable(String),
}

impl From<cue::Error> for Error {
    fn from(error: cue::Error) -> Self {
        Error::Template(error.into())
    }
}

impl From<Error> for String {
    fn from(error: Error) -> Self {
        error.to_string()
    }
}

impl From<Error> for crate::api::error::Error {
    fn from(error: Error) -> Self {
        Self::permanent(error)
    }
}
