//! The errors of CUE templates. All of them are permanent, because an evaluation performs no I/O.

/// The reason why a template cannot be compiled, evaluated or applied as a patch.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error(transparent)]
    Cue(#[from] cue::Error),
    /// The messages in the template's `errs`, followed by its conflict if it has one.
    #[error("{}", .0.join("; "))]
    Reported(Vec<String>),
    #[error("rendering the Application exceeds the limit of {0} CUE steps; split it")]
    TooManySteps(u64),
    #[error("the template makes more than {0} provider calls")]
    TooManyCalls(usize),
    #[error("{path}: provider {provider:?} has no function {action:?}")]
    UnknownFunction { path: String, provider: String, action: String },
    #[error("{0}")]
    UnsupportedFunction(&'static str),
    #[error("{field}: {source}")]
    Call { field: String, source: Box<Error> },
    #[error("{0} is required")]
    Required(&'static str),
    #[error("{0} must be an integer")]
    NotInteger(&'static str),
    #[error("invalid base64: {0}")]
    Base64(#[from] base64::DecodeError),
    #[error("layout {0:?} is not supported; use RFC 3339")]
    TimeLayout(String),
    #[error(transparent)]
    Time(#[from] jiff::Error),
    #[error("the patch is empty")]
    EmptyPatch,
    #[error("{path}: the patch is nested too deeply")]
    DeepPatch { path: String },
    #[error("{path}: incompatible list lengths ({object} and {patch}); add a +patchKey marker or `...`")]
    ListLengths { path: String, object: usize, patch: usize },
    #[error("{0}")]
    InvalidJsonPatch(String),
    #[error("failed to apply the JSON patch: {0}")]
    JsonPatch(#[from] patch::json_patch::Error),
}

impl From<Error> for String {
    fn from(error: Error) -> Self {
        error.to_string()
    }
}
