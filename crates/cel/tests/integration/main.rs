//! Integration tests of `cel`, in one executable so that they link once and run in parallel.

#![allow(clippy::unwrap_used, reason = "a panic in a helper fails the test")]

mod any_expression;
mod conformance;
mod conformance_parse;
mod deduced_types;
mod estimate_bounds_cost;
mod golden;
mod golden_syntax;
mod interpret;
mod parse_robustness;
mod recorded_values;
mod speed;
