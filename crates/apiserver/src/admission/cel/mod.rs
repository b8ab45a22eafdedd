//! CEL for admission requests, with the variables `object`, `oldObject`, `request` and `authorizer`. Objects have no
//! schema here, so type errors appear at run time.
//!
//! An [`Expression`] is compiled once. A [`Scope`] holds the values of the variables for a request. A [`Run`] evaluates
//! expressions within a cost limit for each and a budget for all, and evaluates a policy's `variables` on first use.

mod conditions;
mod devices;
mod expression;
mod patches;
mod run;
mod schemas;
mod types;
mod variables;
mod written;

pub(crate) use conditions::{ConditionsResult, evaluate_conditions};
pub(crate) use expression::{Expression, Names, compile, environment};
pub(crate) use patches::{JSON_PATCH, OBJECT};
pub(crate) use run::{OUT_OF_BUDGET, Run, Scope};
pub(crate) use schemas::{SchemaTypes, typed_environment};
pub(crate) use variables::{VariableTypes, Variables};
pub use written::WrittenExpressions;

/// The cost budget of all conditions of one webhook or policy.
pub(crate) const CONDITIONS_BUDGET: u64 = 2_500_000;

/// The cost budget of one policy's expressions for one request and parameter.
pub(crate) const POLICY_BUDGET: u64 = 10_000_000;
