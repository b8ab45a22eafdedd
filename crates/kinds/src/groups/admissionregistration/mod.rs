//! The resources of the group `admissionregistration.k8s.io`. What their CEL expressions
//! say is checked elsewhere.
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

pub(crate) use mutating::{MUTATING_BINDINGS, MUTATING_POLICIES};

pub(crate) const RESOURCES: &[Resource] =
    &[webhook::MUTATING, policy::POLICIES, binding::BINDINGS, webhook::VALIDATING];

/// The alpha resources, which are served only if they are enabled.
pub(crate) const OPTIONAL: &[Resource] = &[mutating::POLICIES, mutating::BINDINGS];
