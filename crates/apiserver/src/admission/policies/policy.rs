//! The fields that validating and mutating policies share.

use super::params::ParamKind;
use crate::admission::matching::Criteria;
use object::Value;

/// Which requests a policy is about, and with which parameters.
#[derive(Debug)]
pub(super) struct Policy {
    /// Its name.
    pub name: String,
    /// Which requests it is about.
    pub criteria: Criteria,
    /// Whether an evaluation error rejects the request.
    pub required: bool,
    /// The kind of its parameters.
    pub param_kind: Option<ParamKind>,
}

impl Policy {
    fn read(policy: &Value) -> Self {
        let spec = policy.get("spec").unwrap_or(&Value::Null);
        Policy {
            name: policy.name().to_owned(),
            criteria: Criteria::of_policy(spec.get("matchConstraints").unwrap_or(&Value::Null)),
            required: spec.str_at(&["failurePolicy"]) != Some("Ignore"),
            param_kind: spec.get("paramKind").filter(|kind| !kind.is_null()).map(ParamKind::read),
        }
    }
}

/// A sort of policies.
pub(super) trait Sort: Sized {
    /// The key prefix of the policies.
    const POLICIES: &'static str;
    /// The key prefix of the bindings.
    const BINDINGS: &'static str;

    /// Parses a policy. `policy` has the shared fields.
    fn read(policy: Policy, spec: Value) -> Self;

    /// Returns the shared fields.
    fn policy(&self) -> &Policy;
}

/// Reads a policy of a sort.
pub(super) fn read<S: Sort>(policy: &Value) -> S {
    S::read(Policy::read(policy), policy.get("spec").cloned().unwrap_or_default())
}
