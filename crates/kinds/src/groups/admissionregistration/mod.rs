//! The resources of the group `admissionregistration.k8s.io`. Their CEL expressions are validated elsewhere.
//!
//! Source of rules, texts and their order: `pkg/apis/admissionregistration/validation/validation.go`.

mod binding;
mod expressions;
mod matching;
mod mutating;
mod policy;
#[cfg(test)]
mod tests;
mod webhook;

use crate::resource::Resource;
use object::Value;
use object::field::{FieldError, Path};
use object::internal::version::{Behavior, gate_enabled};

pub(crate) use mutating::{MUTATING_BINDINGS, MUTATING_POLICIES, optional};

pub(crate) const RESOURCES: &[Resource] =
    &[webhook::MUTATING, policy::POLICIES, binding::BINDINGS, webhook::VALIDATING];

const STATIC_SUFFIX: &str = ".static.k8s.io";
const RESERVED: &str = "names ending with \".static.k8s.io\" are reserved for static manifest-based configurations and \
                        cannot be managed via the API";

/// Rejects a new object of this group whose name is reserved for configuration files.
pub(crate) fn reserved_name(group: &str, object: &Value) -> Option<FieldError> {
    let is_reserved = group == "admissionregistration.k8s.io"
        && object.name().ends_with(STATIC_SUFFIX)
        && gate_enabled("ManifestBasedAdmissionControlConfig");
    is_reserved.then(|| FieldError::invalid(&Path::ROOT.child("metadata.name"), object.name(), RESERVED))
}

fn warnings(object: &Value, _: Option<&Value>) -> Vec<String> {
    let is_reserved = object.name().ends_with(STATIC_SUFFIX) && Behavior::StaticAdmissionNames.is_active();
    is_reserved.then(|| format!("metadata.name: {RESERVED}")).into_iter().collect()
}
