//! The faults of a spec that resolving and validating it can find.

/// The reason why a spec cannot be deployed until it or a definition changes.
#[derive(Debug, thiserror::Error)]
pub(super) enum Fault {
    #[error("spec.components: Required value")]
    NoComponents,
    #[error("component {component:?}: missing parameters: {}", paths.join(","))]
    MissingParameters { component: String, paths: Vec<String> },
    #[error("{kind} {name}: dependsOn: {kind} {dependency} not found{suggestion}")]
    UnknownDependency { kind: &'static str, name: String, dependency: String, suggestion: String },
    #[error("dependsOn has a cycle among the {kind}s {}", names.join(", "))]
    Cycle { kind: &'static str, names: Vec<String> },
    #[error("step {step}: invalid {field} {text:?}; use a duration such as 30s, 5m or 1h")]
    Duration { step: String, field: &'static str, text: String },
    #[error("policy {0} is global and cannot be listed in spec.policies")]
    GlobalPolicy(String),
    #[error("output must be an object")]
    Output,
    #[error("{0}: must be an object")]
    OutputField(String),
    #[error("output.{0}: unknown field; supported fields: components, policies, workflow, labels, annotations and ctx")]
    UnknownOutput(String),
}

impl From<Fault> for crate::api::error::Error {
    fn from(error: Fault) -> Self {
        Self::permanent(error)
    }
}
