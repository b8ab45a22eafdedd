//! The errors of rendering. All of them are permanent, because rendering performs no I/O.

use std::fmt::Display;

use crate::api::expression;
use crate::cue_template;
use crate::merge::three_way::MergeError;

/// The end of the message of [`Error::Deferred`].
pub(super) const DEFERRED: &str = "the template calls a provider, which happens only while the workflow runs";

/// The reason why a component, a step or a policy cannot be rendered.
#[derive(Debug, thiserror::Error)]
pub(crate) enum Error {
    #[error(transparent)]
    Cue(#[from] cue_template::Error),
    #[error(transparent)]
    Expression(#[from] expression::Error),
    #[error(transparent)]
    Template(#[from] template::Error),
    #[error(transparent)]
    Budget(#[from] budget::Exceeded),
    #[error(transparent)]
    Merge(#[from] MergeError),
    #[error(transparent)]
    JsonPatch(#[from] patch::json_patch::Error),
    /// The arguments of a provider call are invalid.
    #[error(transparent)]
    Call(Box<dyn std::error::Error + Send + Sync>),
    /// The input may be valid, but a provider call would have to be executed.
    #[error("{DEFERRED}")]
    Deferred,
    #[error("processing.http: the response is not JSON: {0}")]
    Response(object::json::Error),
    #[error("{kind} definition {name} not found")]
    DefinitionNotFound { kind: &'static str, name: String },
    #[error("Terraform is not supported")]
    Terraform,
    #[error("spec.schematic must have one of cue, cel and template")]
    NoSchematic,
    #[error("definition {0} renders no output")]
    NoOutput(String),
    #[error("output {0} not found")]
    OutputNotFound(String),
    #[error("a rendered object has no apiVersion, kind or name")]
    Anonymous,
    #[error("{0}: Required value")]
    Required(&'static str),
    #[error("{0} must be an object")]
    NotObject(String),
    /// A value does not fit its place. The message follows the path of that place.
    #[error("must be {expected}, not {found}")]
    Mismatch { expected: &'static str, found: String },
    #[error("must be {0}")]
    Expected(&'static str),
    #[error("a key must be a string, not a {0}")]
    Key(&'static str),
    #[error("a {0} cannot be part of a string")]
    Interpolation(&'static str),
    #[error("unterminated expression at offset {0}")]
    Unterminated(usize),
    #[error("nests too deeply")]
    TooDeep,
    #[error("unknown field; expected output, outputs, patch, patchOutputs, mergePatch, jsonPatch or errs")]
    UnknownField,
    /// A patch would change a value. The text has its path and both values.
    #[error("{0}")]
    Conflict(String),
    /// The messages in the template's `errs`.
    #[error("{}", .0.join("; "))]
    Reported(Vec<String>),
    /// The message of a validator that returns only text, such as that for JSON schemas.
    #[error("{0}")]
    Invalid(String),
    #[error("{context}: {source}")]
    Within { context: String, source: Box<Error> },
}

impl Error {
    /// Prefixes the error with the place or the part in which it has occurred.
    pub fn within(self, context: impl Display) -> Self {
        Error::Within { context: context.to_string(), source: Box::new(self) }
    }

    /// Returns the error for a value that is not an object.
    pub(super) fn not_an_object(found: &object::Value) -> Self {
        Error::Mismatch { expected: "an object", found: format!("a {}", found.type_name()) }
    }
}

impl From<cue::Error> for Error {
    fn from(error: cue::Error) -> Self {
        Error::Cue(error.into())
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
