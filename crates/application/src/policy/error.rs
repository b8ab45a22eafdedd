//! The errors of the built-in policies. Those about clusters can end without an edit, when a cluster joins or is labelled.

/// The reason why a policy is invalid, or selects no cluster.
#[derive(Debug, thiserror::Error)]
pub(crate) enum Error {
    #[error("{rule}.selector: an empty selector matches nothing; set at least one field")]
    EmptySelector { rule: String },
    #[error("{rule}.{field}: unknown {noun} {value:?}")]
    UnknownValue { rule: String, field: &'static str, noun: &'static str, value: String },
    #[error("{path}: unknown field {key:?}; supported fields: {}", supported.join(", "))]
    UnknownField { path: String, key: String, supported: Vec<&'static str> },
    #[error("{path}: must be {expected}")]
    WrongType { path: String, expected: &'static str },
    #[error("{path}: must be one of {allowed:?}")]
    NotAllowed { path: String, allowed: &'static [&'static str] },
    #[error("{kind} policy {policy} must not have empty properties")]
    NoProperties { kind: &'static str, policy: String },
    #[error("override policy {policy}: unknown field {key:?}")]
    UnknownOverride { policy: String, key: String },
    #[error("override policy {policy}: name {pattern:?}: {source}")]
    Pattern { policy: String, pattern: String, source: regexp::Error },
    #[error("policy {name} not found{suggestion}")]
    NotFound { name: String, suggestion: String },
    #[error("failed to get cluster {0}: no such cluster")]
    UnknownCluster(String),
    #[error("topology policy {policy}: failed to find any cluster matches given labels")]
    NoCluster { policy: String },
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
